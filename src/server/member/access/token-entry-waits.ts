/**
 * Lets a call wait for the log entry that has created its simple token.
 *
 * A token that another member has issued may arrive before its entry is applied here. The token
 * contains the entry's index, and the call waits until that entry is applied, as in etcd, but only
 * up to a timeout.
 *
 * The entry may not exist: a restored cluster begins a new log, and clients keep their tokens. A
 * token is issued only after its entry is committed. So the wait also ends when a read index shows
 * that this member has applied everything that was committed when the call arrived.
 */
import type { Clock } from "../../../base/platform/clock.ts";
import type { CallContext } from "../contract.ts";
import { RequestError } from "../errors.ts";
import type { LinearizableReads } from "../keys/linearizable-reads.ts";
import type { CurrentTables } from "../tables/current-tables.ts";

/**
 * The most calls that may wait. Clients can invent tokens with high indexes, while a call with a
 * valid token waits only briefly, on a member that is behind.
 */
const WAITERS_MAX = 1_000;

export interface TokenEntryWaitsDependencies {
  readonly currentTables: Pick<CurrentTables, "appliedIndex">;
  readonly linearizableReads: Pick<LinearizableReads, "waitWithCallback">;
  readonly clock: Pick<Clock, "after">;
}

/** A call that waits for the entry at `index`. */
interface Waiter {
  readonly index: number;
  /** Ends the wait. Further calls have no effect. */
  readonly resume: () => void;
}

export class TokenEntryWaits {
  readonly #dependencies: TokenEntryWaitsDependencies;
  readonly #timeoutMs: number;
  readonly #waiters = new Set<Waiter>();

  constructor(dependencies: TokenEntryWaitsDependencies, timeoutMs: number) {
    this.#dependencies = dependencies;
    this.#timeoutMs = timeoutMs;
  }

  /** Whether so many calls are waiting that the caller must reject a further token at once. */
  get isFull(): boolean {
    return this.#waiters.size >= WAITERS_MAX;
  }

  /**
   * Resolves when the entry is applied or known not to exist, the call is canceled, or the timeout
   * has passed. It never rejects: the caller looks its token up again in every case.
   */
  waitFor(index: number, { signal }: CallContext): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const waiter: Waiter = {
      index,
      resume: () => {
        this.#waiters.delete(waiter);
        timer.cancel();
        signal?.removeEventListener("abort", waiter.resume);
        resolve();
      },
    };
    const timer = this.#dependencies.clock.after(this.#timeoutMs, waiter.resume);
    signal?.addEventListener("abort", waiter.resume, { once: true });
    this.#waiters.add(waiter);
    this.#resumeWhenCaughtUp(waiter);
    return promise;
  }

  /** Works like `waitFor`, for a signed token, which does not name its entry. */
  waitUntilCaughtUp(context: CallContext): Promise<void> {
    return this.waitFor(Infinity, context);
  }

  /** Resumes the calls whose entries have been applied. */
  onApplied(): void {
    if (this.#waiters.size === 0) return;
    const { appliedIndex } = this.#dependencies.currentTables;
    for (const waiter of this.#waiters) {
      if (waiter.index <= appliedIndex) waiter.resume();
    }
  }

  resumeAll(): void {
    for (const waiter of this.#waiters) waiter.resume();
  }

  /** Resumes a call when this member has applied everything that is committed now. */
  #resumeWhenCaughtUp(waiter: Waiter): void {
    this.#dependencies.linearizableReads.waitWithCallback({
      resolve: waiter.resume,
      reject: (error) => {
        // A read index that fails says nothing about the token, so ask for another read index.
        const isStopped = error instanceof RequestError && error.code === "SERVER_STOPPED";
        if (!isStopped && this.#waiters.has(waiter)) this.#resumeWhenCaughtUp(waiter);
      },
    });
  }
}
