/** Reads the entries after a snapshot into memory (etcd's `ReadAll`). `reader.ts` checks each record on the way. */
import { EMPTY_BYTES } from "../../base/binary/bytes.js";
import type { Clock } from "../../base/platform/clock.js";
import { EMPTY_HARD_STATE, type Entry, type EntryType, type HardState } from "../../base/proto/raft.js";
import type { WalSnapshot } from "../../base/proto/wal.js";
import { BEGINNING, checkLogPlace, exactPoint, type SnapshotPoint } from "./arguments.js";
import { FiledEntry } from "./filed-entry.js";
import { openForReading } from "./folder.js";
import {
  closeAll,
  readLog,
  type DamagedTail,
  type LogEnd,
  type OnProgress,
  type OpenSegment,
  type ReadDependencies,
  type RecordSink,
  type SegmentOffset,
} from "./reader.js";
import type { RepairReport } from "./repair.js";
import { START_CHUNK_BYTES } from "./segment-stream.js";
import { SnapshotMatch } from "./snapshot-match.js";
import type { WalOptions } from "./writer.js";

/** What a member needs from its log to start: everything after the snapshot. */
export interface WalContents {
  readonly metadata: Uint8Array;
  /** The last one in the log; all zero when there was none. */
  readonly hardState: HardState;
  /** The entries after the snapshot, each index once. They are plain values, which can be copied and sent to other threads. */
  readonly entries: Entry[];
  readonly damagedTail: DamagedTail | undefined;
  /** Set when the end of the last segment was truncated. */
  readonly repaired: RepairReport | undefined;
}

/** How the entries of a log are read. */
export interface ContentsOptions extends Pick<WalOptions, "segmentBytes"> {
  readonly onProgress?: OnProgress | undefined;
  /** See `ReadOptions`. */
  readonly zerosFrom?: SegmentOffset | undefined;
  /** If the segments between the first and the last have more bytes, the data of entries is read on each access, until its segment is released. */
  readonly keptBytesMax?: number | undefined;
  /** Returns entries whose `data` is a getter of their class, which saves time and memory, but which no copy has. */
  readonly lazyEntries?: boolean | undefined;
}

/**
 * Reads the entries after a snapshot; changes nothing and takes no locks.
 *
 * @param from the snapshot; by default the beginning of the log
 * @throws WalError
 */
export async function readWal(
  dependencies: ReadDependencies,
  folder: string,
  from: SnapshotPoint = BEGINNING,
  options: Pick<ContentsOptions, "onProgress" | "segmentBytes"> = {},
): Promise<WalContents> {
  checkLogPlace("readWal", dependencies, folder);
  const at = exactPoint("readWal", from);
  const segments = await openForReading(dependencies.disk, folder, at.index);
  try {
    const { contents } = await readContents(dependencies.clock, folder, segments, at, options);
    return { ...contents, repaired: undefined };
  } finally {
    await closeAll(segments);
  }
}

/** Reads the entries after the snapshot `at` from open segments, and finds where the log ends. */
export async function readContents(
  clock: Clock,
  folder: string,
  segments: readonly OpenSegment[],
  at: SnapshotPoint,
  options: ContentsOptions,
): Promise<{ contents: Omit<WalContents, "repaired">; end: LogEnd }> {
  const { onProgress, segmentBytes, zerosFrom, keptBytesMax = Infinity } = options;
  const keepsBytes = segments.slice(1, -1).reduce((sum, { size }) => sum + size, 0) <= keptBytesMax;
  const reading = { openAt: at.index, onProgress, segmentBytes, zerosFrom, chunkBytesMax: START_CHUNK_BYTES };
  const { sink, end } = await readLog(clock, segments, () => new ContentsSink(at, keepsBytes), reading);
  sink.match.require(folder, segments[0]!.name);
  const { metadata, hardState, damagedTail } = end;
  const entries = options.lazyEntries === true ? sink.entries : sink.entries.map(plainEntry);
  return { contents: { metadata, hardState: hardState ?? EMPTY_HARD_STATE, entries, damagedTail }, end };
}

/** An entry whose fields are all its own, so that a spread or `structuredClone` copies them. */
function plainEntry(entry: Entry): Entry {
  const { type, term, index } = entry;
  // A view would be cloned with the whole chunk around it.
  if (!(entry instanceof FiledEntry)) return { type, term, index, data: new Uint8Array(entry.data) };
  // With `keptBytesMax`, the caller has asked for data that stays on the disk.
  return {
    type,
    term,
    index,
    get data() {
      return entry.data;
    },
  };
}

/**
 * An entry inside a chunk of a segment. A view costs a hundred bytes and a considerable part of the read time, so it is created on
 * first access and kept: much of a log is never accessed again.
 */
class ReadEntry implements Entry {
  readonly type: EntryType;
  readonly term: number;
  readonly index: number;
  /** The chunk; after the first access only the entry's data. */
  #bytes: Uint8Array;
  /** Where the data begins in the chunk; -1 after the first access. */
  #start: number;
  readonly #size: number;

  constructor(type: EntryType, term: number, index: number, bytes: Uint8Array, start: number, size: number) {
    this.type = type;
    this.term = term;
    this.index = index;
    this.#bytes = bytes;
    this.#start = start;
    this.#size = size;
  }

  get data(): Uint8Array {
    if (this.#start >= 0) {
      this.#bytes = this.#bytes.subarray(this.#start, this.#start + this.#size);
      this.#start = -1;
    }
    return this.#bytes;
  }
}

/** Collects the entries after a snapshot. An entry replaces all those from its index on, even when its index is below the snapshot. */
class ContentsSink implements RecordSink {
  readonly keepsBytes: boolean;
  readonly entries: Entry[] = [];
  readonly match: SnapshotMatch;
  readonly #base: number;

  constructor(at: SnapshotPoint, keepsBytes: boolean) {
    this.keepsBytes = keepsBytes;
    this.match = new SnapshotMatch(at);
    this.#base = at.index + 1;
  }

  entry(
    type: EntryType,
    term: number,
    index: number,
    bytes: Uint8Array,
    dataStart: number,
    dataEnd: number,
    segment: OpenSegment,
    bytesOffset: number,
  ): string | undefined {
    const entries = this.entries;
    const position = index - this.#base;
    if (position !== entries.length) {
      if (position > entries.length) return `entries ${this.#base + entries.length} to ${index - 1} are missing`;
      entries.length = Math.max(0, position);
      if (position < 0) return undefined;
    }
    const entry =
      dataStart === dataEnd
        ? new ReadEntry(type, term, index, EMPTY_BYTES, 0, 0)
        : this.keepsBytes
          ? new ReadEntry(type, term, index, bytes, dataStart, dataEnd - dataStart)
          : new FiledEntry(
              { type, term, index, data: bytes.subarray(dataStart, dataEnd) },
              segment,
              bytesOffset + dataStart,
            );
    entries.push(entry);
    return undefined;
  }

  state(): void {
    // The reader keeps the last one.
  }

  dropAfter(index: number): void {
    this.entries.length = Math.min(this.entries.length, Math.max(0, index + 1 - this.#base));
  }

  snapshot(snapshot: WalSnapshot, place: { readonly segment: string; readonly offset: number }): void {
    this.match.see(snapshot, place);
  }
}
