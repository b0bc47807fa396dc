/**
 * A watch that survives reconnects: when its stream is lost, it continues at the same revision on any endpoint that
 * answers.
 *
 * Invariants: it has a stream of its own; events arrive in order, without gaps and without duplicates; a watch that the
 * server cancels is not reopened.
 */
import type { WatchCreateRequest, WatchResponse } from "../base/proto/index.js";
import { isClosed } from "./errors.js";
import { ALL_WATCHES, type Subscription, WatchStream, type WatchStreams } from "./watch-stream.js";

/** Called at each connection, when the server has confirmed the watch, and when the connection is lost. */
export interface WatchObserver {
  connected(confirmation: WatchResponse): void;
  disconnected(error: Error): void;
}

export class Watch {
  readonly #stream: WatchStream<Subscription>;
  readonly #subscription: Subscription;
  readonly #observer: WatchObserver | undefined;
  readonly #showsProgress: boolean;
  #closed = false;

  constructor(request: WatchCreateRequest, streams: WatchStreams, observer?: WatchObserver) {
    this.#stream = new WatchStream(streams, (error) => observer?.disconnected(error));
    // Progress notifications keep the revision at which a quiet watch continues ahead of compactions.
    this.#subscription = { request: { ...request, progressNotify: true }, next: request.startRevision };
    this.#showsProgress = request.progressNotify;
    this.#observer = observer;
  }

  /**
   * The server's answers, without the confirmation that the watcher was created. A cancellation by the server is the
   * last one; after `close`, or when the client is closed, there are no more.
   *
   * @throws RpcError when the stream fails with an error that a retry cannot fix
   */
  async *answers(): AsyncGenerator<WatchResponse> {
    if (this.#closed) return;
    this.#stream.add(this.#subscription);
    try {
      for await (const [, answer] of this.#stream.answers()) {
        if (this.#closed) return;
        if (answer.created && !answer.canceled) this.#observer?.connected(answer);
        else if (this.#showsProgress || !isNotification(answer)) yield answer;
        if (answer.canceled) return;
      }
    } catch (error) {
      if (!isClosed(error)) throw error;
    } finally {
      this.#stream.remove(this.#subscription);
    }
  }

  /** Requests the revision up to which all events were sent; it arrives as an answer if the stream is open. */
  requestProgress(): void {
    this.#stream.requestProgress();
  }

  close(): void {
    this.#closed = true;
    this.#stream.remove(this.#subscription);
  }
}

/** Whether the server reports progress by itself. */
function isNotification({ events, canceled, watchId }: WatchResponse): boolean {
  return events.length === 0 && !canceled && watchId !== ALL_WATCHES;
}
