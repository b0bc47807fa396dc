/**
 * Makes a compaction wait for readers that still need the history that it will delete.
 *
 * etcd reads a range at once, inside a bolt read transaction. Walnut reads large results bit by bit
 * from the live store, so a compaction could delete rows under a reader. Three kinds of readers
 * delay a compaction:
 *
 * - A read that takes several event loop iterations registers its revision, which is called a hold.
 *   The server itself ends that read, so a compaction waits for a hold without a limit.
 * - A response that is read from `db` while it is sent has a revision pin, which is like a hold but
 *   can expire (`revision-pins.ts`). Its client sets the pace, so the wait has limits.
 * - A watcher that has fallen behind gets a limited time to catch up.
 *
 * The limits exist because a server that cannot compact runs out of space.
 */
import { CLIENT_STALL_MS } from "../../../base/platform/byte-budget.ts";
import type { Clock, Timer } from "../../../base/platform/clock.ts";
import { type CompactionState, RevisionPins } from "./revision-pins.ts";

/**
 * Returns whether a compaction at `revision` would delete events that a watcher still needs. Only
 * watchers that were once synced, and have fallen behind since, count.
 *
 * @param withFullReceivers whether to count watchers that are behind because their client's stream
 *   is full. Otherwise only watchers that the server itself has delayed count
 */
export type NeedsHistory = (revision: number, withFullReceivers: boolean) => boolean;

/** The state of the `Compactor` that decides how long to wait. */
export interface WaitingCompactor extends CompactionState {
  /** The number of compactions that are queued or running. */
  readonly unfinishedCount: number;
  /** Whether a caller is in a hurry for the compactions to end. */
  readonly isUrgent: boolean;
  /** Whether `db` is close to its quota. */
  readonly isNearlyFull: boolean;
}

/** A waiting compaction checks this often whether it may go on. */
const POLL_INTERVAL_MS = 100;

/** A compaction waits at most a minute for watchers, and as long for the responses of reads. */
const LONG_WAIT_POLLS = 600;

/**
 * A compaction waits only 2 s for watchers with a full stream, whose clients may never read on. It
 * waits as long for the responses of reads once a defragmentation needs it to end. That is within
 * the 5 s after which `etcdctl compact --physical` and `etcdctl defrag` give up.
 */
const SHORT_WAIT_POLLS = 20;

/**
 * If more compactions than this are unfinished, none of them waits for watchers. An overloaded
 * server must still free space.
 */
const UNFINISHED_COMPACTIONS_MAX = 3;

/** A read in time slices that needs the history from `revision` on, until `released` resolves. */
interface Hold {
  readonly revision: number;
  readonly released: Promise<void>;
}

export class CompactionWaits {
  /** The revision pins of responses to reads. */
  readonly readPins: RevisionPins;
  /**
   * The revision pins of responses to writes, which get more time. A client can repeat a read, but
   * the response to a write may be the only copy of what the write has deleted.
   */
  readonly writePins: RevisionPins;
  /**
   * Asks the watchers whether they still need the history. It is undefined while the store has no
   * watchers attached.
   */
  needsHistory: NeedsHistory | undefined;

  readonly #clock: Clock;
  readonly #compactor: WaitingCompactor;
  readonly #holds = new Set<Hold>();
  /** Ends the current pause early. It is undefined between pauses. */
  #endPause: (() => void) | undefined;

  constructor(clock: Clock, compactor: WaitingCompactor) {
    this.#clock = clock;
    this.#compactor = compactor;
    // The pin of a read expires once it has not been used for `CLIENT_STALL_MS`, which is 5 s.
    this.readPins = new RevisionPins(clock, compactor, () => CLIENT_STALL_MS);
    this.writePins = new RevisionPins(clock, compactor, () => this.#writePinIdleMsMax());
  }

  /** The holds that have not been released. A hold leaves the set when it is released. */
  get holds(): ReadonlySet<Hold> {
    return this.#holds;
  }

  /**
   * Keeps compactions above `revision` from removing anything, until the returned function is
   * called.
   */
  hold(revision: number): () => void {
    const { promise: released, resolve } = Promise.withResolvers<void>();
    const hold = { revision, released };
    this.#holds.add(hold);
    return () => {
      this.#holds.delete(hold);
      resolve();
    };
  }

  /** Whether a compaction at `revision` would delete events that a watcher still needs. */
  isNeededByWatchers(revision: number, withFullReceivers: boolean): boolean {
    return this.needsHistory?.(revision, withFullReceivers) === true;
  }

  /** Waits until no watcher needs the history up to `revision`, or until a limit is reached. */
  async waitForWatchers(revision: number): Promise<void> {
    const compactor = this.#compactor;
    let pollsForFullReceivers = 0;

    for (let polls = 0; polls < LONG_WAIT_POLLS; polls++) {
      if (compactor.isClosed || compactor.unfinishedCount > UNFINISHED_COMPACTIONS_MAX) return;

      // Watchers with a full stream get `SHORT_WAIT_POLLS`. A poll counts against that limit only
      // if the server itself delays no watcher, so that its delays do not use up a client's time.
      const isServerBehind = this.isNeededByWatchers(revision, false);
      if (!isServerBehind) {
        if (pollsForFullReceivers >= SHORT_WAIT_POLLS || compactor.isUrgent) return;
        if (!this.isNeededByWatchers(revision, true)) return;
        pollsForFullReceivers++;
      }
      await this.pause(POLL_INTERVAL_MS);
    }
  }

  /** Whether a compaction at `revision` could delete rows that an unsent response still needs. */
  isNeededByResponses(revision: number): boolean {
    return this.readPins.hasPinBelow(revision) || this.writePins.hasPinBelow(revision);
  }

  /**
   * Waits until no response has a pin below `revision`. The wait is long, because etcd delivers
   * every response that it has begun. After a minute the pins of reads are revoked, and the pins of
   * writes only if `db` is nearly full. Urgency does not shorten this wait; only
   * `shortenWaitForReads` does.
   *
   * A response without its pin continues, and fails only if it reaches a row that has been deleted.
   * Later compactions do not wait for it again, because their history could fill the database.
   */
  async waitForResponses(revision: number): Promise<void> {
    const compactor = this.#compactor;
    for (let polls = 1; !compactor.isClosed && this.isNeededByResponses(revision); polls++) {
      await this.pause(POLL_INTERVAL_MS);
      if (polls < LONG_WAIT_POLLS || compactor.isClosed) continue;

      this.readPins.revokeBelow(revision);
      // A full `db` rejects all writes, and one slow client must not cause that.
      if (compactor.isNearlyFull) this.writePins.revokeBelow(revision);
    }
  }

  /** Revokes the pins of reads below `revision` in 2 s, unless the returned timer is cancelled. */
  shortenWaitForReads(revision: number): Timer {
    const delayMs = SHORT_WAIT_POLLS * POLL_INTERVAL_MS;
    return this.#clock.after(delayMs, () => this.readPins.revokeBelow(revision), "process");
  }

  /** Waits for `pauseMs`, or until `interruptPause`. A closed compactor does not pause. */
  async pause(pauseMs: number): Promise<void> {
    if (this.#compactor.isClosed) return;
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    // With "process", the pending timer keeps the process alive while the compaction waits.
    const timer = this.#clock.after(pauseMs, resolve, "process");
    this.#endPause = () => {
      timer.cancel();
      resolve();
    };
    await ended;
    this.#endPause = undefined;
  }

  interruptPause(): void {
    this.#endPause?.();
  }

  /**
   * How long the response to a write may go unread before its pin expires. The time is short in a
   * nearly full database, where every writer would soon wait for one client that has paused.
   */
  #writePinIdleMsMax(): number {
    return this.#compactor.isNearlyFull ? CLIENT_STALL_MS : LONG_WAIT_POLLS * POLL_INTERVAL_MS;
  }
}
