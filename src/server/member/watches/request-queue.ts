/**
 * Runs the requests of one watch stream in the order in which the client has sent them.
 *
 * Nearly every request ends at once, and the queue stays empty. But the creation of a watcher may
 * have to wait for a permission check. Later requests then wait behind it: a cancellation, for
 * example, must not overtake the creation of its watcher.
 *
 * The queue is bounded. When it is half full, the receiver is asked to stop reading requests. If it
 * overflows nevertheless, the stream ends.
 */
import { RequestError } from "../errors.ts";
import type { WatchStreamReceiver } from "./watch-contract.ts";

/**
 * This many requests of one watch stream may wait until the member has applied the entry that
 * created the caller's token.
 */
const WATCH_REQUESTS_WAITING_MAX = 1_000;

/** Carries out a request. Returns a promise if the request has not ended yet. */
type RunRequest = () => void | Promise<void>;

/** The stream whose requests are queued. */
export interface RequestQueueOwner {
  readonly isClosed: boolean;
  end(error: unknown): void;
}

export class RequestQueue {
  readonly #stream: RequestQueueOwner;
  readonly #receiver: Pick<WatchStreamReceiver, "onBacklog">;
  /** The first request is running, and the others wait for it. */
  #requests: RunRequest[] = [];
  /** What `onBacklog` has been told last. */
  #hasBacklog = false;

  constructor(stream: RequestQueueOwner, receiver: Pick<WatchStreamReceiver, "onBacklog">) {
    this.#stream = stream;
    this.#receiver = receiver;
  }

  /** Runs a request now, or after the requests before it. Does nothing if the stream is closed. */
  submit(run: RunRequest): void {
    if (this.#stream.isClosed) return;
    if (this.#requests.length > 0) {
      this.#enqueue(run);
      return;
    }

    const unfinished = run();
    if (unfinished === undefined) return;
    this.#requests.push(run);
    void unfinished.then(
      () => this.#onFirstEnded(),
      (error: unknown) => this.#stream.end(error),
    );
  }

  #enqueue(run: RunRequest): void {
    this.#requests.push(run);
    if (this.#requests.length >= WATCH_REQUESTS_WAITING_MAX / 2) this.#setBacklog(true);
    if (this.#requests.length > WATCH_REQUESTS_WAITING_MAX) {
      this.#stream.end(
        new RequestError(
          "SERVER_TOO_MANY_REQUESTS",
          "too many requests of one stream wait for the check of its token",
        ),
      );
    }
  }

  /** Submits the waiting requests again. If one of them must wait, the rest queue up behind it. */
  #onFirstEnded(): void {
    const waitingRequests = this.#requests.slice(1);
    this.#requests = [];
    for (const run of waitingRequests) this.submit(run);
    if (this.#requests.length === 0) this.#setBacklog(false);
  }

  #setBacklog(hasBacklog: boolean): void {
    if (this.#hasBacklog === hasBacklog || this.#stream.isClosed) return;
    this.#hasBacklog = hasBacklog;
    this.#receiver.onBacklog?.(hasBacklog);
  }
}
