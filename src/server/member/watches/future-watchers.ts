/**
 * Ends the watchers that start far in the future.
 *
 * A recovery takes its revision from the clock, and so normally lands above all revisions that
 * clients have seen (`recovery/revision-bump/revision-bump.ts`). After a wrong clock, or if a
 * bumped history is given up, the cluster continues below them. A client that resumes its watch
 * would then miss every change, perhaps for years. So its watcher ends as compacted, and the client
 * reads its keys again. In etcd, the watcher waits.
 *
 * The store's own revision proves nothing, because this member may only lag behind its cluster. A
 * linearizable read decides, and until then the watcher waits like any other.
 */
import { CodedError } from "../../../base/errors.ts";
import { BUMPED_REVISION_MIN } from "../../../base/limits.ts";
import type { Clock, Timer } from "../../../base/platform/clock.ts";
import type { Watcher } from "../../../storage/mvcc/watch/watcher.ts";
import type { Watchers } from "../../../storage/mvcc/watch/watchers.ts";
import type { LinearizableReads } from "../keys/linearizable-reads.ts";
import type { FailureHandler } from "../lifecycle.ts";

/** A watcher may start this far ahead of the cluster. */
const REVISIONS_AHEAD_MAX = 1_000_000;

/**
 * The limit for a watcher that starts at a bumped revision. It is smaller, because two bumped
 * histories can lie close together: as close as the two snapshots from which they were restored.
 */
const BUMPED_REVISIONS_AHEAD_MAX = 10_000;

/**
 * No revision bump gets this far, so a watcher that starts here is meant to wait for ever. `etcd
 * grpc-proxy` uses such a watcher to notice the loss of the leader.
 */
const UNREACHABLE_REVISION = Number.MAX_SAFE_INTEGER;

/** The pause after a read that has failed. */
const RETRY_MS = 500;

export interface FutureWatchersDependencies {
  readonly clock: Clock;
  readonly linearizableReads: Pick<LinearizableReads, "wait">;
  readonly failureHandler: FailureHandler;
}

type StoreWatchers = Pick<Watchers, "revision" | "endAsCompacted">;

export class FutureWatchers {
  readonly #dependencies: FutureWatchersDependencies;
  readonly #watchers: StoreWatchers;

  /** The watchers that are far ahead of this member's store, and that no read has judged yet. */
  readonly #suspects = new Set<Watcher>();
  /** True during a read, and during the pause after a failed read. */
  #isChecking = false;
  #retryTimer: Timer | undefined;

  constructor(dependencies: FutureWatchersDependencies, watchers: StoreWatchers) {
    this.#dependencies = dependencies;
    this.#watchers = watchers;
  }

  /** Call this for each new watcher. */
  onCreated(watcher: Watcher): void {
    if (!this.#isFarAhead(watcher)) return;
    this.#suspects.add(watcher);
    if (!this.#isChecking) this.#beginCheck();
  }

  onCanceled(watcher: Watcher): void {
    this.#suspects.delete(watcher);
  }

  /** Call this when all watchers are canceled for good. */
  stop(): void {
    this.#retryTimer?.cancel();
  }

  #beginCheck(): void {
    this.#isChecking = this.#suspects.size > 0;
    if (!this.#isChecking) return;
    this.#checkWithOneRead().catch((error: unknown) =>
      this.#dependencies.failureHandler.fail(error),
    );
  }

  async #checkWithOneRead(): Promise<void> {
    const { clock, linearizableReads } = this.#dependencies;
    // A watcher that arrives later needs the next read: its client may have seen a newer revision.
    const suspects = [...this.#suspects];
    try {
      await linearizableReads.wait();
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      // The member has no quorum at present, or is stopping.
      this.#isChecking = this.#suspects.size > 0;
      if (this.#isChecking) this.#retryTimer = clock.after(RETRY_MS, () => this.#beginCheck());
      return;
    }

    for (const watcher of suspects) {
      const isActive = this.#suspects.delete(watcher);
      if (isActive && this.#isFarAhead(watcher)) this.#watchers.endAsCompacted(watcher);
    }
    this.#beginCheck();
  }

  #isFarAhead({ options: { startRevision } }: Watcher): boolean {
    if (startRevision >= UNREACHABLE_REVISION) return false;
    const isBumped = startRevision >= BUMPED_REVISION_MIN;
    const aheadMax = isBumped ? BUMPED_REVISIONS_AHEAD_MAX : REVISIONS_AHEAD_MAX;
    return startRevision > this.#watchers.revision + aheadMax;
  }
}
