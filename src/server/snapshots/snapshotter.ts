/**
 * Takes snapshots of this member's own state, so that old log segments can be deleted.
 *
 * The order of effects, each step durable before the next: `db` with its consistent index; the `.snap` file; the snapshot record in the
 * log; then old segments are released. A crash after any step leaves a directory that opens, because a `.snap` file without a record in the log is
 * never loaded.
 */
import type { Backend } from "../../mvcc/index.js";
import type { MembershipState } from "../../membership/membership.js";
import type { Log } from "../../platform/log.js";
import type { ConfState } from "../../proto/raft.js";
import type { MemoryStorage } from "../../raft/index.js";
import type { SnapshotStore } from "../../snap/index.js";
import type { WalWriter } from "../../wal/index.js";
import type { MemberOptions } from "../options.js";
import type { SnapshotData } from "./snapshot-data.js";

export interface SnapshotterDependencies {
  /** The current `db`; a received snapshot replaces it. */
  readonly backend: () => Backend;
  readonly snapshots: SnapshotStore;
  readonly wal: WalWriter;
  readonly storage: MemoryStorage;
  readonly data: SnapshotData;
  readonly log: Log;
  /** Applied entries between two snapshots. */
  readonly snapshotCount: () => number;
  /** What is logged when a snapshot is durable. */
  readonly savedMessage: () => string;
  /**
   * Whether entries before a snapshot may be dropped from memory. False while a snapshot is being sent, because its receiver needs the entries after
   * it.
   */
  readonly mayCompact: () => boolean;
  /** Called when a snapshot was demanded while another one was running, which may not contain the change it was demanded for. */
  readonly onRequestedAgain: () => void;
}

/** The state after the last entry of a batch. */
export interface AppliedState {
  readonly index: number;
  readonly confState: ConfState;
  readonly state: () => MembershipState;
  /** Writes the consistent index into the open transaction of `db`. */
  readonly saveProgress: () => void;
}

export class Snapshotter {
  readonly #dependencies: SnapshotterDependencies;
  readonly #options: MemberOptions;
  /** Index of the newest snapshot, finished or in progress. */
  #index: number;
  #running: Promise<void> | undefined;
  #isRequested = false;
  /** No other member may be sent the entries up to this index. */
  #privateUpTo = 0;
  #purging: Promise<void> | undefined;

  constructor(dependencies: SnapshotterDependencies, options: MemberOptions, index: number) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#index = index;
  }

  /** Forces a snapshot at the next opportunity, even if few entries were applied since the last one. */
  requestSnapshot(): void {
    this.#isRequested = true;
  }

  /** Takes a snapshot as soon as this entry is applied, and then keeps no entry up to it for followers. */
  dropEntriesUpTo(index: number): void {
    this.#privateUpTo = index;
  }

  /** Starts a snapshot if enough entries were applied since the last one. A failure stops the member. */
  maybeSnapshot(applied: AppliedState, onFailure: (error: unknown) => void): void {
    const snapshotCount = this.#dependencies.snapshotCount();
    const isDue = applied.index - this.#index > snapshotCount;
    const mustDrop = this.#index < this.#privateUpTo && this.#privateUpTo <= applied.index;
    const isRequested = mustDrop || (this.#isRequested && applied.index > this.#index);
    if (mustDrop) this.#isRequested = true; // so that it follows a running one
    if (this.#running !== undefined || !(isDue || isRequested)) return;
    this.#isRequested = false;
    this.#dependencies.log.info("triggering snapshot", {
      "local-member-applied-index": applied.index,
      "local-member-snapshot-index": this.#index,
      "local-member-snapshot-count": snapshotCount,
    });
    this.#index = applied.index;
    this.#running = this.#snapshot(applied)
      .catch(onFailure)
      .finally(() => {
        this.#running = undefined;
        if (this.#isRequested) this.#dependencies.onRequestedAgain();
      });
  }

  async #snapshot({ index, confState, state, saveProgress }: AppliedState): Promise<void> {
    const { backend, snapshots, wal, storage, log } = this.#dependencies;
    const data = this.#dependencies.data.encode(state());
    saveProgress(); // needed if the last entries changed nothing, so that no commit is pending
    await backend().commitNow(); // db first: entries before a snapshot are deleted because db has their effects
    const snapshot = storage.createSnapshot(index, confState, data);
    await snapshots.save(snapshot); // then the file ...
    const { term } = snapshot.metadata;
    await wal.saveSnapshot({ index, term, confState }); // ... then the record that makes it valid
    wal.releaseTo(index); // only now may older segments be deleted
    log.info(this.#dependencies.savedMessage(), { "snapshot-index": index });
    if (!this.#dependencies.mayCompact()) return;
    // Entries that slow followers may still need stay in memory.
    const compactTo = Math.max(1, index - this.#options.catchUpEntries, Math.min(index, this.#privateUpTo));
    if (compactTo >= storage.firstIndex()) {
      storage.compact(compactTo);
      log.info("compacted Raft logs", { "compact-index": compactTo });
    }
  }

  /** A received snapshot counts like one taken here. */
  onInstalled(index: number): void {
    this.#index = Math.max(this.#index, index);
  }

  /** Resolves when no snapshot is being taken. */
  async idle(): Promise<void> {
    while (this.#running !== undefined) await this.#running; // another one may have started meanwhile
  }

  /** Deletes old snapshots, then old segments, keeping the configured numbers. */
  purge(): Promise<void> {
    this.#purging ??= this.#purge().finally(() => (this.#purging = undefined));
    return this.#purging;
  }

  async #purge(): Promise<void> {
    const { snapshots, wal } = this.#dependencies;
    if (this.#options.snapshotsKept > 0) await snapshots.purge(this.#options.snapshotsKept);
    if (this.#options.segmentsKept > 0) await wal.purge(this.#options.segmentsKept);
  }

  /** Resolves when no snapshot and no purge is in progress. */
  async stop(): Promise<void> {
    await this.idle();
    await this.#purging?.catch(() => undefined); // it was reported where it was started
  }
}
