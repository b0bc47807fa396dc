/**
 * A watch that survives reconnects. Every watch of `walnut/client` and `walnut/etcd3` is a `Watch`.
 *
 * A watch remembers one number, `next`: the first revision of which it may have missed an event.
 * When its stream is lost, it resumes at that revision, on any endpoint that responds. If `next`
 * were too high, events would be skipped. If it is too low, it may have been compacted, which ends
 * the watch. So the client raises `next` as soon as it has proof, and never without proof.
 *
 * - This file buffers the responses for the watch's reader.
 * - `shared-watches.ts` puts the watches of a client on streams, and moves them between streams.
 * - `watch-stream.ts` runs one gRPC stream, and `watch-route.ts` is one watch on one stream.
 * - `watch-progress.ts` decides which progress responses are proof.
 * - `watch-restores.ts` ends a watch whose cluster was restored to an older revision.
 *
 * Invariants:
 *
 * - Events arrive in order, without gaps and without duplicates.
 * - A watch that the server cancels is not reopened, unless an expired token is the cause.
 * - A watch whose reader is slow leaves its stream until the reader has caught up, so that its
 *   memory stays bounded.
 */
import { exactNumber } from "../../base/input/exact-integers.ts";
import type {
  WatchCreateRequest,
  WatchResponse,
} from "../../base/proto/generated/etcdserverpb/watch.ts";
import { mebibytes } from "../../base/units.ts";
import { isClosed } from "../errors.ts";
import { SharedWatches } from "./shared-watches.ts";
import type { Subscription, WatchAnswer } from "./watch-route.ts";
import { ALL_WATCHES, type WatchStreams } from "./watch-stream.ts";

/** A watch pauses when its reader is behind by more than this. */
const UNREAD_BYTES_MAX = mebibytes(16);

/** An estimate of the memory that a decoded response or event takes besides its encoded bytes. */
const OBJECT_OVERHEAD_BYTES = 500;

/** An observer is told when a watch connects and when it loses its connection. */
export interface WatchObserver {
  /** Called when the server has confirmed the watch, at first and after each lost connection. */
  connected(confirmation: WatchResponse): void;
  disconnected(error: Error): void;
}

/** What the reader of a watch gets: a response, or the error with which a connection was lost. */
type WatchUpdate = WatchAnswer | Error;

type WatchState =
  /** The watch is on no stream, because nobody reads it, or because too much is unread. */
  | { readonly kind: "paused" }
  /** The watch is on a stream, or on its way to the next stream. */
  | { readonly kind: "watching" }
  /** The program has closed the watch, or the server has canceled it. */
  | { readonly kind: "ended" }
  /** The watch cannot continue on any stream. */
  | { readonly kind: "failed"; readonly error: Error };

export class Watch {
  readonly #sharedWatches: SharedWatches;
  readonly #request: WatchCreateRequest;
  readonly #subscription: Subscription;
  readonly #observer: WatchObserver | undefined;
  #state: WatchState = { kind: "paused" };

  /** The updates that wait for the reader. They outlast a loop over `answers` that is left. */
  readonly #unreadUpdates: { readonly update: WatchUpdate; readonly bytes: number }[] = [];
  #unreadBytes = 0;
  /** Ends the wait of `read`. */
  #wakeReader: (() => void) | undefined;

  /**
   * Whether a confirmation was queued for the reader since the last lost connection. A planned move
   * to another stream does not count as a lost connection.
   */
  #isConnected = false;
  #resumedAt = 0;

  /** @param streams if this is no `SharedWatches`, the watch has a stream of its own */
  constructor(
    request: WatchCreateRequest,
    streams: SharedWatches | WatchStreams,
    observer?: WatchObserver,
  ) {
    this.#sharedWatches = streams instanceof SharedWatches ? streams : new SharedWatches(streams);
    this.#request = request;
    this.#observer = observer;
    this.#subscription = {
      // Progress notifications are always requested, because they keep `next` current. Walnut sends
      // a notification before it compacts, and older versions of etcd give no other proof.
      request: { ...request, progressNotify: true },
      next: exactNumber(request.startRevision ?? 0, "the start revision of a watch"),
      storeRevision: 0,
      receive: (update, bytes) => this.#receive(update, bytes),
      fail: (error) => this.#end({ kind: "failed", error }),
    };
  }

  /** The revision at which the watch would resume on a new stream. */
  get next(): number {
    return this.#subscription.next;
  }

  /** The value that `next` had at the last confirmation that was queued for the reader. */
  get resumedAt(): number {
    return this.#resumedAt;
  }

  /**
   * Yields the server's responses, without the confirmations that the watch was created. If the
   * server cancels the watch, its cancellation is the last response. The loop also ends after
   * `close`, and when the client is closed.
   *
   * @throws RpcError when the stream fails with an error that a retry cannot fix
   */
  async *answers(): AsyncGenerator<WatchAnswer> {
    try {
      for (;;) {
        const update = await this.read();
        if (update === undefined) return;

        if (update instanceof Error) {
          this.#observer?.disconnected(update);
        } else if (update.created && !update.canceled) {
          this.#observer?.connected(update);
        } else {
          yield update;
        }
      }
    } catch (error) {
      // Closing the client is the normal end of its watches.
      if (!isClosed(error)) throw error;
    } finally {
      this.#pause();
    }
  }

  /**
   * Returns the next response or confirmation, or the error with which a connection was lost.
   * Returns undefined when the watch has ended. Calls must not overlap.
   *
   * @throws RpcError when the stream fails with an error that a retry cannot fix
   */
  async read(): Promise<WatchAnswer | Error | undefined> {
    while (this.#unreadUpdates.length === 0) {
      if (this.#state.kind === "failed") throw this.#state.error;
      if (this.#state.kind === "ended") return undefined;

      const woken = new Promise<void>((resolve) => {
        this.#wakeReader = resolve;
      });
      if (this.#state.kind === "paused") {
        this.#state = { kind: "watching" };
        this.#sharedWatches.add(this.#subscription);
      }
      await woken;
    }

    const { update, bytes } = this.#unreadUpdates.shift()!;
    this.#unreadBytes -= bytes;
    return update;
  }

  /**
   * Asks the server for the revision up to which it has sent all events. The revision arrives as a
   * response without events. Nothing is requested unless the watch's stream is open.
   */
  requestProgress(): void {
    this.#sharedWatches.requestProgress(this.#subscription);
  }

  /** Ends the watch, and drops the responses that are still unread. */
  close(): void {
    this.#unreadUpdates.length = 0;
    this.finish();
  }

  /** Ends the watch. The reader still gets the responses that have already arrived. */
  finish(): void {
    this.#end({ kind: "ended" });
  }

  #receive(update: WatchUpdate, bytes: number): void {
    if (update instanceof Error) {
      this.#onDisconnected(update);
    } else if (this.#isForReader(update)) {
      this.#onResponse(update, bytes);
    }
  }

  #onDisconnected(error: Error): void {
    this.#isConnected = false;
    // Of several errors in a row, only the newest is kept, so that a long outage takes no memory.
    if (this.#unreadUpdates.at(-1)?.update instanceof Error) this.#unreadUpdates.pop();
    this.#enqueue(error, 0);
  }

  /**
   * Whether the reader gets a response. It gets neither the confirmation after a planned move to
   * another stream, nor progress notifications that it has not asked for.
   */
  #isForReader({ created, canceled, events, watchId }: WatchResponse): boolean {
    if (canceled) return true;
    if (created) return !this.#isConnected;
    const isProgressNotification = events.length === 0 && watchId !== ALL_WATCHES;
    return !isProgressNotification || this.#request.progressNotify;
  }

  #onResponse(response: WatchResponse, bytes: number): void {
    if (response.created) {
      this.#isConnected = true;
      this.#resumedAt = this.next;
    }

    // The watch has another ID on each stream. The reader sees only the ID in its own request.
    if (response.watchId !== ALL_WATCHES) response.watchId = this.#request.watchId;
    this.#enqueue(response, bytes + OBJECT_OVERHEAD_BYTES * (1 + response.events.length));
    if (response.canceled) this.finish();
  }

  #enqueue(update: WatchUpdate, bytes: number): void {
    // The limit is checked before this update is counted, because one large response does not show
    // that the reader is slow.
    if (this.#unreadBytes > UNREAD_BYTES_MAX) this.#pause();
    this.#unreadUpdates.push({ update, bytes });
    this.#unreadBytes += bytes;
    this.#wakeReader?.();
  }

  /** Leaves the stream. `read` resumes the watch when nothing is unread any more. */
  #pause(): void {
    if (this.#state.kind !== "watching") return;
    this.#state = { kind: "paused" };
    this.#sharedWatches.remove(this.#subscription);
  }

  #end(finalState: WatchState): void {
    this.#state = finalState;
    this.#sharedWatches.remove(this.#subscription);
    this.#wakeReader?.();
  }
}
