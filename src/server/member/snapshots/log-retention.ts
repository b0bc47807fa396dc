/**
 * Decides how much of the log a member keeps: the entries in raft's storage, and the WAL's
 * segments.
 *
 * ## When a segment may be deleted
 *
 * A segment is first _released_, and later _purged_. It is released (`WalWriter.releaseTo`, etcd's
 * `ReleaseLockTo`) when both of these are true:
 *
 * 1. A restart does not need it. All its entries lie before a snapshot whose record is synced in
 *    the WAL, so `db` has their effects.
 * 2. No follower can be sent its entries, because raft's storage has dropped them all. etcd has no
 *    such condition, since it keeps those entries in memory. Walnut reads them from the segments.
 *
 * A snapshot from the leader meets both conditions at once, so the Ready loop itself releases the
 * segments that precede such a snapshot.
 *
 * The `Purger` then deletes released segments, oldest first, while there are more than `--max-wals`
 * segments. A member with a backup keeps more (`segment-reserve.ts`).
 *
 * ## When an entry is dropped from raft's storage
 *
 * Applied entries are kept for slow followers, which would otherwise need a whole snapshot. A
 * member keeps what its followers may need, as far as it can afford to.
 *
 * - Any follower may need the newest entries: the `--snapshot-catchup-entries` before the last
 *   snapshot and all later ones, as in etcd, but within a limit in bytes (`kept-entries.ts`). The
 *   receiver of a snapshot needs all entries that it lacks (`catching-up.ts`).
 * - The member cannot afford entries whose segments take too much of the disk
 *   (`segment-reserve.ts`), or whose number exceeds what its memory limit allows.
 */
import type { Clock } from "../../../base/platform/clock.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import type { Log } from "../../../base/platform/log.ts";
import type { Entry } from "../../../base/proto/raft.ts";
import type { MemoryStorage } from "../../../raft/storage.ts";
import { layoutOf } from "../../../storage/data-directory/layout.ts";
import type { Membership } from "../../../storage/membership/membership.ts";
import { listSegments } from "../../../storage/wal/segment-files.ts";
import type { WalWriter } from "../../../storage/wal/writer.ts";
import type { OwnVersion } from "../cluster/own-version.ts";
import type { MemberOptions } from "../options.ts";
import type { CurrentTables } from "../tables/current-tables.ts";
import { FreeSpaceProbe } from "./free-space-probe.ts";
import { ENTRY_OVERHEAD_BYTES, KeptEntries } from "./kept-entries.ts";
import {
  maybeFirstAffordableIndex,
  type ReserveFacts,
  segmentsKeptForBackup,
} from "./segment-reserve.ts";
import type { SnapshotExchange } from "./snapshot-exchange.ts";

export interface LogRetentionDependencies {
  readonly wal: WalWriter;
  readonly storage: MemoryStorage;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
  readonly membership: Membership;
  readonly ownVersion: OwnVersion;
  readonly currentTables: CurrentTables;
  readonly snapshotExchange: SnapshotExchange;
}

export class LogRetention {
  readonly #dependencies: LogRetentionDependencies;
  readonly #options: MemberOptions;
  readonly #freeSpace: FreeSpaceProbe;
  /** The limit in bytes on the entries that are kept for slow followers. */
  readonly #keptForFollowers: KeptEntries;
  /**
   * The number of entries that the memory limit allows for the receiver of a snapshot. Their size
   * does not count, because their data is only in the WAL.
   */
  readonly #receiverEntriesMax: number;
  /** Index of the newest local snapshot that this process has recorded in the WAL, or 0. */
  #recordedSnapshotIndex = 0;

  constructor(dependencies: LogRetentionDependencies, options: MemberOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#freeSpace = new FreeSpaceProbe(dependencies);
    this.#keptForFollowers = new KeptEntries(options);

    const { workBytes = Infinity, keptEntryBytes = 0 } = options;
    this.#receiverEntriesMax = Math.floor((keptEntryBytes + 2 * workBytes) / ENTRY_OVERHEAD_BYTES);
  }

  /** The size of all entries that were applied since the member's start. */
  get appliedBytes(): number {
    return this.#keptForFollowers.appliedBytes;
  }

  /** Counts applied entries. Returns whether it is time to call `dropExcessBytes`. */
  onApplied(entries: readonly Entry[]): boolean {
    return this.#keptForFollowers.onApplied(entries);
  }

  /**
   * Called when the record of a local snapshot is synced. Drops the entries that no follower is
   * likely to need, and releases the segments that are no longer needed.
   *
   * @param unsendableUpTo entries up to this index are dropped even if a follower needs them
   */
  onSnapshotRecorded(index: number, unsendableUpTo: number): void {
    const { storage, log } = this.#dependencies;
    this.#recordedSnapshotIndex = index;

    const unneededUpTo = this.#sparingReceivers(index - this.#options.catchUpEntries);
    const compactIndex = Math.max(1, unneededUpTo, Math.min(index, unsendableUpTo));
    if (compactIndex >= storage.firstIndex()) {
      storage.compact(compactIndex);
      log.info("compacted Raft logs", { "compact-index": compactIndex });
    }
    this.#releaseSegments();
  }

  /** Drops the oldest entries if the kept entries exceed their limit in bytes. */
  dropExcessBytes(): void {
    const { membership, currentTables, storage } = this.#dependencies;
    const hasOtherMembers = membership.members().length > 1;
    const databaseBytes = currentTables.tables.backend.sizeInUseBytes;
    const excessUpTo = this.#keptForFollowers.droppableUpTo(hasOtherMembers, databaseBytes);
    if (excessUpTo < storage.firstIndex()) return;

    const index = this.#sparingReceivers(excessUpTo);
    if (index < storage.firstIndex()) return;

    // Raft's storage needs a snapshot that covers the dropped entries. This snapshot is in no file,
    // which does no harm: a follower is sent the current state, whichever snapshot raft asks for.
    if (index > storage.snapshot().metadata.index) {
      storage.createSnapshot(index, currentTables.confState);
    }
    this.dropUpTo(index);
  }

  /**
   * Drops the entries up to and including `index` from raft's storage, and releases the segments
   * that were kept only for those entries.
   */
  dropUpTo(index: number): void {
    this.#dependencies.storage.compact(index);
    this.#releaseSegments();
  }

  /**
   * Runs before each purge. Releases the segments that the disk cannot afford, and returns the
   * number of segments that the purge must keep.
   */
  async preparePurge(): Promise<number> {
    const { disk, currentTables, ownVersion } = this.#dependencies;
    const { dataDir, segmentBytes, segmentsKept, hasBackup } = this.#options;
    if (disk.space === undefined) return segmentsKept;

    const { walDir } = layoutOf(dataDir, this.#options.walDir);
    const { length: segmentCount } = await listSegments(disk, walDir);
    if (segmentCount <= segmentsKept) return segmentsKept;

    const freeBytes = await this.#freeSpace.freeBytesAt(walDir);
    // The log may have grown during a slow measurement, so the segments are listed again.
    const segments = await listSegments(disk, walDir);
    const facts = { segments, freeBytes, segmentBytes, segmentsKept };

    this.#dropUnaffordableEntries(facts);
    if (hasBackup !== true) return segmentsKept;

    const firstIndexForBackup =
      currentTables.appliedIndex - snapshotCountOf(this.#options, ownVersion);
    return segmentsKeptForBackup(facts, firstIndexForBackup);
  }

  /** Lowers the index of the last entry to drop, so that receivers of snapshots keep theirs. */
  #sparingReceivers(index: number): number {
    const { snapshotExchange, currentTables } = this.#dependencies;
    const unaffordableUpTo = currentTables.appliedIndex - this.#receiverEntriesMax;
    const keptAfterIndex = Math.max(snapshotExchange.neededAfterIndex(), unaffordableUpTo);
    return Math.min(index, keptAfterIndex);
  }

  /** Releases the segments that meet both conditions in this file's header. */
  #releaseSegments(): void {
    const { wal, storage } = this.#dependencies;
    const neededByRestartFrom = this.#recordedSnapshotIndex;
    const neededByFollowersFrom = storage.firstIndex();
    wal.releaseTo(Math.min(neededByRestartFrom, neededByFollowersFrom));
  }

  /** Drops the entries whose segments the disk cannot afford, whoever needs them. */
  #dropUnaffordableEntries(facts: ReserveFacts): void {
    const { storage, snapshotExchange, log } = this.#dependencies;
    const firstAffordableIndex = maybeFirstAffordableIndex(facts);
    if (firstAffordableIndex === undefined) return;

    // The segments after the last recorded snapshot stay in any case.
    const index = Math.min(firstAffordableIndex, this.#recordedSnapshotIndex);
    if (index < storage.firstIndex()) return;

    if (index > snapshotExchange.neededAfterIndex()) {
      log.warn(
        "dropped WAL entries that a member needs to catch up, so it may need another snapshot",
        {
          reason: "the WAL's disk has no space to spare, or has failed to report its free space",
          advice: "free some space on that disk",
          "free-bytes": facts.freeBytes,
        },
      );
    }
    this.dropUpTo(index);
  }
}

/** Returns `--snapshot-count`, whose default depends on the version that the member acts as. */
export function snapshotCountOf(options: MemberOptions, ownVersion: OwnVersion): number {
  return options.snapshotCount ?? ownVersion.behaviour.snapshotCount;
}
