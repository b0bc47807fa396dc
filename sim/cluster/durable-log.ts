/**
 * The durable part of a member's log, read from the disk: the entries and the state that survive
 * any power failure.
 *
 * It follows the syncs of the disk and reads only the newly durable part, which is fast enough for
 * every run. The only code that it shares with the log's writer is the parser of frames, so that a
 * member's statements are checked independently against its disk.
 *
 * A segment counts only when its name is durable, too; a file with another name (the next segment)
 * does not.
 */
import { crc32c, crc32cOfRange } from "../../src/base/binary/crc32c.ts";
import { parentPath } from "../../src/base/platform/paths.ts";
import {
  decodeEntry,
  decodeHardState,
  EMPTY_HARD_STATE,
  EntryType,
  type HardState,
} from "../../src/base/proto/raft.ts";
import { decodeWalSnapshot } from "../../src/base/proto/wal.ts";
import { FrameParser } from "../../src/storage/wal/format/frames.ts";
import { segmentsAmong } from "../../src/storage/wal/segment-names.ts";
import type { SimDisk } from "../disk.ts";
import type { DiskOperation, Inode } from "../disk-state.ts";
import { ROOT } from "../disk-state.ts";

/** The compared properties of an entry: two entries with the same index and term must be equal. */
export interface EntryMark {
  readonly term: number;
  /** Checksum of type and data. */
  readonly hash: number;
  readonly type: EntryType;
  readonly data: Uint8Array;
}

export type LogRecord =
  | {
      readonly kind: "entry";
      readonly index: number;
      readonly mark: EntryMark;
      readonly changesMembers: boolean;
    }
  | { readonly kind: "state"; readonly state: HardState }
  | { readonly kind: "snapshot"; readonly index: number; readonly term: number };

export interface SnapshotMark {
  readonly index: number;
  readonly term: number;
}

export type ReplacedBy = "entry" | "snapshot";

/** A segment, read up to the last valid frame. */
interface SegmentRead {
  offset: number;
  crc: number;
  readonly records: LogRecord[];
}

const RECORD_ENTRY = 2;
const RECORD_STATE = 3;
const RECORD_CRC = 4;
const RECORD_SNAPSHOT = 5;

export class DurableLog {
  readonly #walPath: readonly string[];
  readonly #folders: readonly string[];
  readonly #onReplaced: (by: ReplacedBy) => void;
  readonly #parser = new FrameParser();
  #segments = new Map<Inode, SegmentRead>();
  /** The current segment: the last one with a durable name. */
  #tail: Inode | undefined;
  #entries = new Map<number, EntryMark>();
  #lastIndex = 0;
  #lastTerm = 0;
  #snapshotIndex = 0;
  #snapshots: SnapshotMark[] = [];
  #changeIndex = 0;
  #state: HardState = EMPTY_HARD_STATE;

  /**
   * @param walDir the folder of the segments
   * @param onReplaced called for each record that replaces entries of another term
   */
  constructor(walDir: string, onReplaced: (by: ReplacedBy) => void = () => undefined) {
    this.#onReplaced = onReplaced;
    this.#folders = [walDir, parentPath(walDir)];
    this.#walPath = walDir.split("/").filter((part) => part !== "");
  }

  /** Index of the last durable entry or snapshot; 0 when there is none. */
  get lastIndex(): number {
    return this.#lastIndex;
  }

  /** The term of the last durable entry or snapshot; 0 when there is none. */
  get lastTerm(): number {
    return this.#lastTerm;
  }

  /** Index of the newest snapshot that is recorded in the log. */
  get snapshotIndex(): number {
    return this.#snapshotIndex;
  }

  /**
   * The newest valid snapshot: it is recorded in the log, and not after its commit index. `{ 0, 0
   * }` when there is none.
   */
  get snapshotInUse(): SnapshotMark {
    const { commit } = this.#state;
    // Not the last record: a leader's snapshot may be older than the member's own ones, when its
    // commit index was updated late.
    return this.#snapshots.reduce(
      (best, each) => (each.index <= commit && each.index >= best.index ? each : best),
      NONE,
    );
  }

  /** Index of the last entry that changes the members; 0 when there is none. */
  get changeIndex(): number {
    return this.#changeIndex;
  }

  get state(): HardState {
    return this.#state;
  }

  /** The entry at an index; undefined when the log does not have it (any more). */
  entryAt(index: number): EntryMark | undefined {
    return this.#entries.get(index);
  }

  /** All entries in the log, in no particular order. */
  entries(): IterableIterator<[index: number, mark: EntryMark]> {
    return this.#entries.entries();
  }

  /**
   * Whether there are only zeros after the last record: anything else would be read as a part of
   * the log later.
   */
  endsWithZeros(disk: SimDisk): boolean {
    const content = this.#tail === undefined ? undefined : disk.durable.files.get(this.#tail);
    if (content === undefined) return true;
    const { offset } = this.#segments.get(this.#tail!)!;
    const bytes = new Uint8Array(Math.max(0, content.size - offset));
    content.read(bytes, offset);
    return bytes.every((byte) => byte === 0);
  }

  /** Reads a disk from the beginning, after a crash. */
  load(disk: SimDisk): void {
    this.#segments.clear();
    this.#reload(disk);
  }

  /** Processes one operation of the disk. Returns the entries that it made durable. */
  follow(disk: SimDisk, operation: DiskOperation): readonly LogRecord[] {
    if (operation.kind === "datasync" || operation.kind === "sync") {
      if (operation.inode !== this.#tail) return NOTHING;
      return this.#readOn(disk, operation.inode);
    }
    // The folder itself, or its parent, which makes the name of a new log durable.
    if (operation.kind === "sync-folder" && this.#folders.includes(operation.path)) {
      this.#reload(disk);
    } else if (operation.kind === "damage") this.load(disk);
    return NOTHING;
  }

  #readOn(disk: SimDisk, inode: Inode): readonly LogRecord[] {
    const segment = this.#segments.get(inode)!;
    const before = segment.records.length;
    this.#readSegment(disk, inode, segment);
    const fresh = segment.records.slice(before);
    for (const record of fresh) {
      if (record.kind === "entry") {
        const known = this.#entries.get(record.index);
        if (known !== undefined && known.term !== record.mark.term) this.#onReplaced("entry");
      } else if (record.kind === "snapshot" && this.#isReplacedBy(record)) {
        this.#onReplaced("snapshot");
      }
      this.#take(record);
    }
    return fresh;
  }

  #reload(disk: SimDisk): void {
    let folder: Inode | undefined = ROOT;
    for (const part of this.#walPath) {
      folder = folder && disk.durable.folders.get(folder)?.get(part);
    }
    const names = folder === undefined ? undefined : disk.durable.folders.get(folder);
    this.#entries = new Map();
    this.#lastIndex = 0;
    this.#lastTerm = 0;
    this.#snapshotIndex = 0;
    this.#snapshots = [];
    this.#changeIndex = 0;
    this.#state = EMPTY_HARD_STATE;
    this.#tail = undefined;
    const kept = new Map<Inode, SegmentRead>();
    for (const { name } of segmentsAmong([...(names?.keys() ?? [])])) {
      const inode = names!.get(name)!;
      const segment = this.#segments.get(inode) ?? { offset: 0, crc: 0, records: [] };
      kept.set(inode, segment);
      this.#readSegment(disk, inode, segment);
      for (const record of segment.records) this.#take(record);
      this.#tail = inode;
    }
    this.#segments = kept;
  }

  #take(record: LogRecord): void {
    if (record.kind === "state") {
      this.#state = record.state;
    } else if (record.kind === "snapshot") {
      this.#snapshotIndex = Math.max(this.#snapshotIndex, record.index);
      if (record.index > 0) this.#snapshots.push({ index: record.index, term: record.term });
      if (record.index <= this.#lastIndex && !this.#isReplacedBy(record)) return;
      this.#entries.clear();
      this.#changeIndex = 0;
      this.#lastIndex = record.index;
      this.#lastTerm = record.term;
    } else {
      for (let index = record.index + 1; index <= this.#lastIndex; index++) {
        this.#entries.delete(index);
      }
      this.#entries.set(record.index, record.mark);
      this.#lastIndex = record.index;
      this.#lastTerm = record.mark.term;
      if (record.changesMembers) this.#changeIndex = record.index;
      else if (this.#changeIndex >= record.index) this.#changeIndex = 0;
    }
  }

  /**
   * A snapshot with another term than the entry at its index was received from a leader: the
   * entries were never committed.
   */
  #isReplacedBy({ index, term }: SnapshotMark): boolean {
    const known = this.#entries.get(index);
    return known !== undefined && known.term !== term;
  }

  #readSegment(disk: SimDisk, inode: Inode, segment: SegmentRead): void {
    const content = disk.durable.files.get(inode);
    if (content === undefined) return;
    const left = content.size - segment.offset;
    if (left <= 0) return;
    const bytes = new Uint8Array(left);
    content.read(bytes, segment.offset);
    const parser = this.#parser;
    let at = 0;
    while (parser.parse(bytes, at, left, left - at) === "record") {
      const { type, dataStart, dataEnd, crc } = parser;
      if (type === RECORD_CRC) segment.crc = crc;
      else {
        const expected = crc32cOfRange(segment.crc, bytes, dataStart, dataEnd) >>> 0;
        if (expected !== crc) break;
        segment.crc = expected;
        const record = recordOf(type, bytes.subarray(dataStart, dataEnd));
        if (record !== undefined) segment.records.push(record);
      }
      at += parser.frameBytes;
    }
    segment.offset += at;
  }
}

const NOTHING: readonly LogRecord[] = [];
const NONE: SnapshotMark = { index: 0, term: 0 };

function recordOf(type: number, data: Uint8Array): LogRecord | undefined {
  if (type === RECORD_ENTRY) {
    const entry = decodeEntry(data);
    const mark = {
      term: entry.term,
      hash: crc32c(entry.type, entry.data),
      type: entry.type,
      data: entry.data,
    };
    return {
      kind: "entry",
      index: entry.index,
      mark,
      changesMembers: entry.type !== EntryType.normal,
    };
  }
  if (type === RECORD_STATE) return { kind: "state", state: decodeHardState(data) };
  if (type !== RECORD_SNAPSHOT) return undefined;
  const { index, term } = decodeWalSnapshot(data);
  return { kind: "snapshot", index, term };
}
