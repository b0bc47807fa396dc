/**
 * Summarizes a whole log without keeping its entries: which indexes, snapshots and configuration
 * changes it has, and how it ends.
 *
 * A member reads this summary before it opens its log, to choose the snapshot from which it starts
 * and to see whether it can start at all. etcd's start calls `ValidSnapshotEntries` at that point.
 * `walnut doctor` judges a data directory by the same summary.
 *
 * `readHistory` is as strict as opening the log, and rejects corruption. `salvageHistory` makes the
 * same summary from what is left of a corrupted log (`history/salvage-history.ts`).
 */
import { joinPath } from "../../base/platform/paths.ts";
import type { EntryType } from "../../base/proto/raft.ts";
import type { WalSnapshot } from "../../base/proto/wal.ts";
import { WalError } from "./errors.ts";
import { closeSegments, listSegments, openSegments, type OpenSegment } from "./segment-files.ts";
import { HistorySink } from "./history/history-sink.ts";
import { reachFrom } from "./index-ranges.ts";
import {
  ACCEPT_ALL_GAPS,
  readLog,
  type OnProgress,
  type ReadDependencies,
} from "./reading/reader.ts";
import { segmentsWithoutGap } from "./segment-names.ts";
import { SegmentSummaries, type SegmentSummary } from "./history/segment-summary.ts";
import type { LogHistory } from "./history/log-history.ts";

/** Options of `readHistory`. `ReadOptions` in `reading/reader.ts` explains the first three. */
export interface HistoryOptions {
  readonly onProgress?: OnProgress | undefined;
  readonly segmentBytes?: number | undefined;
  readonly chunkBytesMax?: number | undefined;
  /**
   * Missing entries after this index are an error. By default all gaps are accepted, because only
   * the choice of a snapshot shows whether a gap matters.
   */
  readonly openAt?: number;
}

/**
 * Reads and summarizes a log, and changes nothing. It ignores the segments before a gap, which a
 * power failure during a purge may leave.
 *
 * @throws WalError if there is no log, or if it is corrupted
 */
export async function readHistory(
  dependencies: ReadDependencies,
  directory: string,
  options: HistoryOptions = {},
): Promise<LogHistory> {
  const makeSink = (firstIndex: number): HistorySink => new HistorySink(firstIndex);
  const { history } = await readIntoSink(dependencies, directory, options, makeSink);
  return history;
}

/** Like `readHistory`, but it also returns a summary of each segment. */
export async function readHistoryBySegment(
  dependencies: ReadDependencies,
  directory: string,
  options: HistoryOptions = {},
): Promise<{ readonly history: LogHistory; readonly summaries: readonly SegmentSummary[] }> {
  const makeSink = (firstIndex: number): HistoryBySegment => new HistoryBySegment(firstIndex);
  const { history, sink } = await readIntoSink(dependencies, directory, options, makeSink);
  return { history, summaries: sink.segments.summaries() };
}

/**
 * Returns the index up to which `db` can be rebuilt from the log alone, by applying the entries
 * from index 1 on. It is 0 if entry 1 is missing, or if `snapshot restore` has begun the log.
 */
export function reachOfLogAlone(
  history: Pick<LogHistory, "ranges" | "restoredAt"> | undefined,
): number {
  // `restoredAt` is 0 unless a restore has begun the log. The restored keys are in no entry.
  return history?.restoredAt === 0 ? reachFrom(history.ranges, 0) : 0;
}

/**
 * Passes all records of a log to a sink, which builds the summary. The reader may need two passes,
 * and calls `makeSink` for each, with the index in the first segment's name.
 */
async function readIntoSink<Sink extends HistorySink>(
  { disk, clock }: ReadDependencies,
  directory: string,
  options: HistoryOptions,
  makeSink: (firstIndex: number) => Sink,
): Promise<{ readonly history: LogHistory; readonly sink: Sink }> {
  const allSegments = await listSegments(disk, directory);
  const names = segmentsWithoutGap(allSegments);
  if (names.length === 0) throw new WalError("WAL_NOT_FOUND", `there is no log in ${directory}`);
  const segments = await openSegments(names, ({ name }) =>
    disk.open(joinPath(directory, name), "read"),
  );
  try {
    const { openAt = ACCEPT_ALL_GAPS } = options;
    const firstIndex = names[0]!.index;
    const readOptions = { ...options, openAt };
    const { sink, end } = await readLog(clock, segments, () => makeSink(firstIndex), readOptions);

    const { metadata, damagedTail, counts } = end;
    const history = {
      ...sink.summary(),
      allSegments,
      segments: names,
      metadata,
      damagedTail,
      counts,
    };
    if (damagedTail !== undefined) return { history, sink };
    const cleanEnd = { segment: names.at(-1)!.name, offset: end.offset };
    return { history: { ...history, end: cleanEnd }, sink };
  } finally {
    await closeSegments(segments);
  }
}

/** A `HistorySink` that also summarizes each segment, so that one read of the log gives both. */
class HistoryBySegment extends HistorySink {
  readonly segments = new SegmentSummaries();

  override entry(
    type: EntryType,
    term: number,
    index: number,
    bytes: Uint8Array,
    dataStart: number,
    dataEnd: number,
  ): string | undefined {
    this.segments.entry(type, term, index);
    return super.entry(type, term, index, bytes, dataStart, dataEnd);
  }

  override snapshot(snapshot: WalSnapshot): void {
    this.segments.snapshot(snapshot);
    super.snapshot(snapshot);
  }

  override dropAfter(index: number): void {
    // `HistorySink` needs no such call: it finds the discarded entries from the snapshot itself.
    this.segments.dropAfter(index);
  }

  endSegment(segment: OpenSegment, usedBytes: number): void {
    this.segments.endSegment(segment, usedBytes);
  }
}
