/**
 * Lets a lock or an election `await` the next change of a key range.
 *
 * The member pushes the events of a watcher into callbacks. This class queues them until `next` is
 * called. It needs no polling and no timer: a waiting `next` is woken by a change, by the end of
 * the watch stream, or by the caller's cancellation.
 */
import type { TextKeyRange } from "../../storage/mvcc/key-index/key-index.ts";
import type { WatchEvents } from "../../storage/mvcc/watch/packed-events.ts";
import type { Watcher } from "../../storage/mvcc/watch/watcher.ts";
import type { AbortSignalLike, CallContext } from "../member/contract.ts";
import { RequestError } from "../member/errors.ts";
import type {
  WatchNotice,
  WatchStream,
  WatchStreamReceiver,
} from "../member/watches/watch-contract.ts";
import { ConcurrencyError } from "./errors.ts";
import type { MemberCalls } from "./requests.ts";

/**
 * This many watch responses are queued for a client that observes an election and does not read.
 * Later events stay in the MVCC store, and are read from there.
 */
export const OBSERVER_RESPONSES_QUEUED_MAX = 16;

export interface ChangesOptions {
  readonly range: TextKeyRange;
  /** The first revision whose changes are reported. */
  readonly startRevision: number;
  /** The kind of changes that are reported. */
  readonly only: "deletions" | "puts" | "all";
  /** Whether the stream ends when the cluster has had no leader for a while. */
  readonly requiresLeader?: boolean;
}

export type ChangeBatch =
  /** The events of one watch response. `revision` is the store's, and may be newer than they are. */
  | { readonly kind: "changes"; readonly events: WatchEvents; readonly revision: number }
  /** Changes were compacted before they were read. Read the current state, and watch from there. */
  | { readonly kind: "compacted" };

/** A watch stream with a single watcher. Dispose of it to close the stream. */
export class Changes implements WatchStreamReceiver {
  readonly #stream: WatchStream;
  readonly #signal: AbortSignalLike | undefined;

  /** The batches that `next` has not returned yet, oldest first. */
  readonly #unreadBatches: ChangeBatch[] = [];
  /** The first reason for which the stream has ended. Undefined while it is open. */
  #end: { readonly error: unknown } | undefined;
  /** Whether the member was asked to hold back events, because too many batches are unread. */
  #isPaused = false;
  /** Resumes a waiting `next`. */
  #wakeReader: () => void = () => undefined;

  constructor(member: MemberCalls, options: ChangesOptions, context: CallContext) {
    const { range, startRevision, only, requiresLeader = false } = options;
    this.#signal = context.signal;
    if (this.#signal?.aborted === true) {
      this.#onAbort();
    } else {
      this.#signal?.addEventListener("abort", this.#onAbort, { once: true });
    }

    this.#stream = member.watches.open(this, { requiresLeader }, context);
    this.#stream.create({
      span: range,
      startRevision,
      withoutPuts: only === "deletions",
      withoutDeletes: only === "puts",
      withPrevious: false,
      inFragments: false,
      reportsProgress: false,
      watchId: 0,
    });
  }

  /**
   * Waits for the next batch. If the stream has ended, its unread batches come before its error.
   *
   * @throws ConcurrencyError `WATCH_REFUSED` if the caller may not watch the keys
   * @throws AuthError if the caller loses that permission later
   * @throws RequestError if the member ends the stream, or the caller cancels
   */
  async next(): Promise<ChangeBatch> {
    for (;;) {
      const batch = this.#unreadBatches.shift();
      if (batch !== undefined) {
        this.#resumeIfAllRead();
        return batch;
      }
      if (this.#end !== undefined) throw this.#end.error;

      const { promise, resolve } = Promise.withResolvers<void>();
      this.#wakeReader = resolve;
      await promise;
    }
  }

  [Symbol.dispose](): void {
    this.#signal?.removeEventListener("abort", this.#onAbort);
    this.#stream.close();
  }

  #resumeIfAllRead(): void {
    if (!this.#isPaused || this.#unreadBatches.length > 0) return;
    this.#isPaused = false;
    this.#stream.resume();
  }

  readonly #onAbort = (): void => {
    this.onEnd(new RequestError("SERVER_CANCELED", "the caller canceled the request"));
  };

  // The rest is `WatchStreamReceiver`, which only the member calls.

  /**
   * Whether the member may deliver more events. A result of false is recorded in `#isPaused`,
   * because the member then delivers nothing until `resume` is called.
   */
  get isReady(): boolean {
    this.#isPaused = this.#unreadBatches.length >= OBSERVER_RESPONSES_QUEUED_MAX;
    return !this.#isPaused;
  }

  onEvents(_watcher: Watcher, events: WatchEvents, revision: number): void {
    this.#unreadBatches.push({ kind: "changes", events, revision });
    this.#wakeReader();
  }

  onNotice({ created, canceled, compactRevision, rejection }: WatchNotice): void {
    if (!canceled) return;

    if (compactRevision !== 0) {
      this.#unreadBatches.push({ kind: "compacted" });
      this.#wakeReader();
    } else if (created) {
      // A notice with both `created` and `canceled` rejects the creation of the watcher.
      const options = { cause: rejection };
      this.onEnd(new ConcurrencyError("WATCH_REFUSED", "the keys may not be watched", options));
    } else {
      // The watcher was running, and the caller has lost its permission.
      this.onEnd(rejection);
    }
  }

  onEnd(error: unknown): void {
    this.#end ??= { error };
    this.#wakeReader();
  }
}
