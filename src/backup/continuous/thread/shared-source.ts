/**
 * Serves a member's status and snapshots (its `BackupSource`) to the backup's worker thread. It
 * runs in the member's thread, and has two jobs:
 *
 * - It holds back the status of an idle member, like a long poll, until there is news: a new role,
 *   or an entry that the writer has not handled. Checking for news in this thread is cheap, but a
 *   message between the threads is not.
 * - It keeps the snapshots that the worker is reading, and closes them if the worker ends. A
 *   snapshot that stayed open would keep `db` from reusing its free pages.
 */
import type { Clock, Timer } from "../../../base/platform/clock.ts";
import type { BackupSource, HandledStatus, SourceStatus } from "../../service/contract.ts";

/** A status waits for news for up to this many checks, at this interval. */
const NEWS_CHECKS_MAX = 8;
const NEWS_CHECK_MS = 100;

export class SharedSource {
  readonly source: BackupSource;
  readonly #clock: Clock;
  readonly #checkTimer: Timer;
  /** The streams of the open snapshots, by the IDs that the worker has given them. */
  readonly #openSnapshots = new Map<number, AsyncIterator<Uint8Array>>();
  /** Wakes the call of `status` that waits for the next check, if there is one. */
  #wakeStatus: (() => void) | undefined;
  #isEnding = false;

  constructor(source: BackupSource, clock: Clock) {
    this.source = source;
    this.#clock = clock;
    this.#checkTimer = clock.every(NEWS_CHECK_MS, () => this.#wakeStatus?.());
  }

  /**
   * Returns the member's status. With `handled`, it first waits for news, for less than a second,
   * and sets `quietAt` to the last time without any. Only one call at a time may have `handled`.
   */
  async status(handled?: HandledStatus): Promise<SourceStatus> {
    if (handled === undefined) return this.source.status();

    let quietAt = 0;
    for (let waitCount = 0; this.source.hasNews?.(handled) === false; waitCount++) {
      quietAt = Math.floor(this.#clock.wallNow());
      if (waitCount === NEWS_CHECKS_MAX || this.#isEnding) break;
      const nextCheck = Promise.withResolvers<void>();
      this.#wakeStatus = nextCheck.resolve;
      await nextCheck.promise;
      this.#wakeStatus = undefined;
    }

    const status = await this.source.status();
    return quietAt > 0 ? { ...status, quietAt } : status;
  }

  /** Stops holding back the status, so that the last upload at a stop does not wait for it. */
  onEnding(): void {
    this.#isEnding = true;
    this.#checkTimer.cancel();
    this.#wakeStatus?.();
  }

  /**
   * Returns the next part of a snapshot, or undefined at its end. The first call with an ID opens
   * the snapshot. The part is a copy, so that it can be transferred to the worker.
   */
  async nextPart(snapshotId: number): Promise<Uint8Array | undefined> {
    const parts = this.#openSnapshots.getOrInsertComputed(snapshotId, () =>
      this.source.snapshot()[Symbol.asyncIterator](),
    );
    const next = await parts.next();
    return next.done === true ? undefined : new Uint8Array(next.value);
  }

  /** Closes a snapshot, if it is open. */
  release(snapshotId: number): void {
    const parts = this.#openSnapshots.get(snapshotId);
    this.#openSnapshots.delete(snapshotId);
    // An error is dropped, because nobody needs the snapshot any more.
    parts?.return?.().catch(() => undefined);
  }

  /** Stops the timer, and closes all snapshots. */
  releaseAll(): void {
    this.onEnding();
    for (const snapshotId of this.#openSnapshots.keys()) this.release(snapshotId);
  }
}
