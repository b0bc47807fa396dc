/**
 * Reads that check a log as strictly as opening it does, but keep no entries and change nothing:
 * the counterparts of etcd's `wal.Verify` and `ValidSnapshotEntries`, which check less.
 */
import { joinPath } from "../../base/platform/paths.ts";
import { EMPTY_HARD_STATE, type EntryType, type HardState } from "../../base/proto/raft.ts";
import type { WalSnapshot } from "../../base/proto/wal.ts";
import {
  BEGINNING,
  checkLogArguments,
  checkSnapshotPoint,
  type SnapshotPoint,
} from "./arguments.ts";
import { WalError } from "./errors.ts";
import { closeSegments, listSegments, openForReading, openSegments } from "./segment-files.ts";
import { IndexRanges, type IndexRange } from "./index-ranges.ts";
import {
  ACCEPT_ALL_GAPS,
  readLog,
  type LogCounts,
  type OnProgress,
  type ReadDependencies,
  type RecordSink,
  type SegmentOffset,
} from "./reading/reader.ts";
import { segmentsWithoutGap, type SegmentName } from "./segment-names.ts";
import { SnapshotMatch } from "./reading/snapshot-match.ts";
import type { DamagedTail } from "./damage/torn-or-corrupt.ts";

/** The contents of a valid log, as `verifyWal` returns them. */
export interface VerifyReport extends LogCounts {
  readonly hardState: HardState;
  readonly metadata: Uint8Array;
  /** The index of the first entry record that was read. Undefined if there was none. */
  readonly firstIndex: number | undefined;
  /** The index of the last entry, or of a later snapshot. */
  readonly lastIndex: number;
  /** The entries in the log, in order. The entries between two ranges are only in a snapshot. */
  readonly ranges: readonly IndexRange[];
  /** Set if a crash may have torn the end of the log. */
  readonly damagedTail: DamagedTail | undefined;
}

/**
 * Checks a log from a snapshot on as strictly as opening does, without keeping its entries. This is
 * the counterpart of etcd's `wal.Verify`, which does not decode entries, and so misses a gap in
 * their indexes.
 *
 * @throws WalError for any corruption. A torn end is no error, and is in the report
 */
export async function verifyWal(
  dependencies: ReadDependencies,
  directory: string,
  from: SnapshotPoint = BEGINNING,
  onProgress?: OnProgress,
): Promise<VerifyReport> {
  checkLogArguments("verifyWal", dependencies, directory);
  const snapshot = checkSnapshotPoint("verifyWal", from);
  const { disk, clock } = dependencies;
  const segments = await openForReading(disk, directory, snapshot.index);
  try {
    const options = { openAt: snapshot.index, onProgress };
    const { sink, end } = await readLog(clock, segments, () => new SummarySink(snapshot), options);
    // The log must have a record of the snapshot, or the two do not belong together.
    sink.match!.requireFound(directory, segments[0]!.name);

    const { metadata, hardState, lastIndex, damagedTail } = end;
    const { firstIndex, indexes } = sink;
    return {
      ...end.counts,
      metadata,
      hardState: hardState ?? EMPTY_HARD_STATE,
      firstIndex,
      lastIndex,
      ranges: indexes.ranges,
      damagedTail,
    };
  } finally {
    await closeSegments(segments);
  }
}

/**
 * Returns the snapshots from which a member may start, in log order (etcd's
 * `ValidSnapshotEntries`). These are the snapshots that the log records, up to its commit index. A
 * snapshot beyond that index came from a leader, and the member crashed before it saved the hard
 * state that commits the snapshot.
 *
 * It reads all segments, except those before a gap, which a power failure during a purge may leave.
 */
export async function validSnapshotEntries(
  dependencies: ReadDependencies,
  directory: string,
): Promise<WalSnapshot[]> {
  checkLogArguments("validSnapshotEntries", dependencies, directory);
  const { disk, clock } = dependencies;
  const names = segmentsWithoutGap(await listSegments(disk, directory));
  if (names.length === 0) throw new WalError("WAL_NOT_FOUND", `there is no log in ${directory}`);
  const segments = await openSegments(names, ({ name }) =>
    disk.open(joinPath(directory, name), "read"),
  );
  try {
    const options = { openAt: ACCEPT_ALL_GAPS };
    const { sink, end } = await readLog(clock, segments, () => new SummarySink(), options);
    const commit = end.hardState?.commit ?? 0;
    return sink.snapshots.filter(({ index }) => index <= commit);
  } finally {
    await closeSegments(segments);
  }
}

/**
 * Returns the torn end of the last of these segments, as a start would find it, or undefined if the
 * end is intact.
 *
 * @throws WalError if the log is corrupted
 */
export async function findDamagedTail(
  dependencies: ReadDependencies,
  directory: string,
  names: readonly SegmentName[],
): Promise<DamagedTail | undefined> {
  const segments = await openSegments(names, ({ name }) =>
    dependencies.disk.open(joinPath(directory, name), "read"),
  );
  try {
    const options = { openAt: ACCEPT_ALL_GAPS };
    const { end } = await readLog(dependencies.clock, segments, () => new SummarySink(), options);
    return end.damagedTail;
  } finally {
    await closeSegments(segments);
  }
}

/**
 * Collects the snapshot records and the ranges of indexes of a log, but none of its entries. It is
 * a sink for `readLog`.
 */
export class SummarySink implements RecordSink {
  readonly snapshots: WalSnapshot[] = [];
  readonly match: SnapshotMatch | undefined;
  readonly indexes = new IndexRanges();
  /** The index of the first entry record. */
  firstIndex: number | undefined;

  /** @param snapshot a snapshot whose record `match` looks for */
  constructor(snapshot?: SnapshotPoint) {
    this.match = snapshot === undefined ? undefined : new SnapshotMatch(snapshot);
  }

  entry(_type: EntryType, _term: number, index: number): string | undefined {
    this.firstIndex ??= index;
    this.indexes.add(index);
    return undefined;
  }

  state(): void {
    // Only the last hard state counts, and the reader keeps that.
  }

  dropAfter(index: number): void {
    this.indexes.dropAfter(index);
  }

  snapshot(snapshot: WalSnapshot, position: SegmentOffset): void {
    this.snapshots.push(snapshot);
    this.match?.onRecord(snapshot, position);
  }
}
