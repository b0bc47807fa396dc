/**
 * Reads the entries after a snapshot into memory (etcd's `ReadAll`). `readLog` checks each record
 * on the way, and passes it to a `ContentsSink`, which collects the entries.
 */
import type { Clock } from "../../base/platform/clock.ts";
import { EMPTY_HARD_STATE, type Entry, type HardState } from "../../base/proto/raft.ts";
import {
  BEGINNING,
  checkLogArguments,
  checkSnapshotPoint,
  type SnapshotPoint,
} from "./arguments.ts";
import { ContentsSink } from "./reading/contents-sink.ts";
import { closeSegments, openForReading, type OpenSegment } from "./segment-files.ts";
import type { WalOptions } from "./options.ts";
import {
  readLog,
  type LogEnd,
  type OnProgress,
  type ReadDependencies,
  type SegmentOffset,
} from "./reading/reader.ts";
import type { RepairReport } from "./repair.ts";
import { START_CHUNK_BYTES } from "./reading/segment-stream.ts";
import type { DamagedTail } from "./damage/torn-or-corrupt.ts";

/** What a member needs from its log to start: everything after the snapshot. */
export interface WalContents {
  /** The metadata that the log was created with. */
  readonly metadata: Uint8Array;
  /** The last hard state in the log. All its fields are zero if the log has none. */
  readonly hardState: HardState;
  /**
   * The entries after the snapshot, each index once. They are plain values, which can be copied and
   * sent to other threads. The `data` of neighbouring entries may be views of one buffer of at most
   * 64 KiB, so do not transfer that buffer.
   */
  readonly entries: Entry[];
  /** Set if a crash may have torn the end of the log. The entries end before the damage. */
  readonly damagedTail: DamagedTail | undefined;
  /** Set if `openWal` has truncated the end of the last segment. */
  readonly repaired: RepairReport | undefined;
}

/** How the entries of a log are read. */
export interface ContentsOptions extends Pick<WalOptions, "segmentBytes"> {
  readonly onProgress?: OnProgress | undefined;
  /**
   * The end of the log that an earlier read has found, with only preallocated zeros after it. Those
   * zeros are then not read again. See `ReadOptions` in `reading/reader.ts`.
   */
  readonly zerosFrom?: SegmentOffset | undefined;
}

/**
 * Reads the entries after a snapshot, without changing or locking anything. This is etcd's
 * `OpenForRead` and `ReadAll`.
 *
 * @param from the snapshot; by default the beginning of the log
 * @throws WalError
 */
export async function readWal(
  dependencies: ReadDependencies,
  directory: string,
  from: SnapshotPoint = BEGINNING,
  options: Pick<ContentsOptions, "onProgress" | "segmentBytes"> = {},
): Promise<WalContents> {
  checkLogArguments("readWal", dependencies, directory);
  const snapshot = checkSnapshotPoint("readWal", from);
  const { disk, clock } = dependencies;
  const segments = await openForReading(disk, directory, snapshot.index);
  try {
    const { contents } = await readContents(clock, directory, segments, snapshot, options);
    return { ...contents, repaired: undefined };
  } finally {
    await closeSegments(segments);
  }
}

/**
 * Reads the entries after a snapshot from open segments, and finds where the log ends.
 *
 * @param keptBytesMax if the segments between the first and the last have more bytes than this, the
 *   data of the entries stays on the disk, and the entries are `FiledEntry`s, which read it from
 *   there when it is used (`filed-entry.ts`)
 */
export async function readContents(
  clock: Clock,
  directory: string,
  segments: readonly OpenSegment[],
  snapshot: SnapshotPoint,
  options: ContentsOptions,
  keptBytesMax = Infinity,
): Promise<{ contents: Omit<WalContents, "repaired">; end: LogEnd }> {
  const { onProgress, segmentBytes, zerosFrom } = options;
  const middleSegmentsBytes = segments.slice(1, -1).reduce((total, { size }) => total + size, 0);
  const dataLocation = middleSegmentsBytes <= keptBytesMax ? "memory" : "segment";
  const makeSink = (): ContentsSink => new ContentsSink(snapshot, dataLocation);
  const { sink, end } = await readLog(clock, segments, makeSink, {
    openAt: snapshot.index,
    onProgress,
    segmentBytes,
    zerosFrom,
    chunkBytesMax: START_CHUNK_BYTES,
  });
  // The log must have a record of the snapshot, or the two do not belong together.
  sink.match.requireFound(directory, segments[0]!.name);

  const { metadata, hardState, damagedTail } = end;
  const { entries } = sink;
  return {
    contents: { metadata, hardState: hardState ?? EMPTY_HARD_STATE, entries, damagedTail },
    end,
  };
}
