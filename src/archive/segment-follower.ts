/**
 * Reads a segment while a server writes it: only complete records with a matching checksum, as many as there are now.
 *
 * The end of a segment can change: a server that was killed, or lost power, truncates its torn end at the next start and continues there.
 * The checksum of each record covers all records before it. So before it continues, the follower compares the header of the last record that
 * it has read with the file: if they differ, the file was rewritten.
 *
 * Invariant: `firm <= offset`. The server had synced everything before `firm`, because it began another save after it.
 */
import { equalBytes } from "../base/bytes.js";
import { kibibytes } from "../base/units.js";
import type { DiskFile } from "../platform/disk.js";
import { decodeHardState } from "../proto/raft.js";
import { decodeWalSnapshot } from "../proto/wal.js";
import { chainCrc, RecordType } from "../wal/encoder.js";
import { FrameParser } from "../wal/frames.js";
import type { SegmentName } from "../wal/index.js";
import { EntryFields } from "../wal/log-rules.js";

/** Bytes that are read at once: few while the log is idle, more while there are new records. */
const PROBE_BYTES = kibibytes(16);
const CHUNK_BYTES = kibibytes(256);
/** The length field, and the type and checksum of a record. */
const HEADER_BYTES = 16;

/** Complete records. The bytes are valid until the next call. */
export interface Records {
  readonly bytes: Uint8Array;
  /** Position of the bytes in the segment. */
  readonly offset: number;
  /** Lowest index of the entries in them; undefined when there are none. */
  readonly firstIndex: number | undefined;
  /**
   * Entries `[low, high)` that are missing in the log, because the server received them in a snapshot from its leader; undefined when there
   * are none.
   */
  readonly missing: { readonly low: number; readonly high: number } | undefined;
}

export class SegmentFollower {
  /** End of the last complete record. */
  offset = 0;
  /** Everything before this offset had been synced by the server. */
  firm = 0;
  /** Checksum of the log up to here. */
  crc = 0;
  /** Checksum of the log before this segment; undefined until its head was read. */
  headCrc: number | undefined;
  metadata: Uint8Array | undefined;
  /** Index of the last entry or snapshot; of the last one before the segment when there is none in it yet. */
  lastIndex: number;
  /** Highest commit index in the segment; 0 when there is none yet. */
  commit = 0;
  /** Whether there are records after the head (checksum, metadata and state). The server had synced the segment's name before it wrote them. */
  hasBegun = false;
  #file: DiskFile;
  readonly #parser = new FrameParser();
  readonly #fields = new EntryFields();
  #chunk = new Uint8Array(PROBE_BYTES);
  #window = PROBE_BYTES;
  /** The start of the last record. */
  #lastHeader: { readonly offset: number; readonly bytes: Uint8Array } | undefined;
  #count = 0;
  /** End of the last record that is synced when the next save begins: any but a state, which may follow later. */
  #syncedEnd = 0;
  /** Whether the last record is an entry. Entries in a row count as one save. */
  #isInSave = false;

  constructor(file: DiskFile, segment: SegmentName) {
    this.#file = file;
    this.lastIndex = Math.max(0, segment.index - 1); // the first segment is named after index 0
  }

  /** Continues in another file with the same content up to here. */
  continueIn(file: DiskFile): void {
    this.#file = file;
  }

  /** Whether the file still has the record that was read last. */
  async isUnchanged(): Promise<boolean> {
    const last = this.#lastHeader;
    if (last === undefined) return true;
    const found = new Uint8Array(last.bytes.length);
    await this.#file.read(found, last.offset);
    return equalBytes(found, last.bytes);
  }

  /** The next complete records; undefined when there are none at the moment. */
  async next(): Promise<Records | undefined> {
    const left = (await this.#file.size()) - this.offset;
    if (left <= 0) return undefined;
    for (let window = this.#window; ;) {
      const wanted = Math.min(left, window);
      if (this.#chunk.length < wanted) this.#chunk = new Uint8Array(wanted);
      const count = await this.#file.read(this.#chunk.subarray(0, wanted), this.offset);
      const records = this.#read(count, left);
      this.#window = records === undefined ? PROBE_BYTES : CHUNK_BYTES;
      if (records !== undefined) return records;
      // A record that is longer than the window. Its length was checked against the size of the file.
      const needed = this.#parser.total;
      if (count < wanted || needed <= window || needed > left) return undefined;
      window = Math.max(needed, CHUNK_BYTES);
    }
  }

  #read(count: number, left: number): Records | undefined {
    const parser = this.#parser;
    const bytes = this.#chunk;
    const { offset } = this;
    let at = 0;
    let firstIndex: number | undefined;
    let missing: Records["missing"];
    while (parser.parse(bytes, at, count, left - at) === "record") {
      const { type, crc, dataStart, dataEnd, total } = parser;
      if (type !== RecordType.crc && chainCrc(this.crc, bytes, dataStart, dataEnd) !== crc) break;
      if (type === RecordType.entry && this.#fields.decode(bytes, dataStart, dataEnd) !== undefined) break;
      this.crc = crc;
      this.#count++;
      if (type === RecordType.entry) {
        const { index } = this.#fields;
        if (firstIndex === undefined || index < firstIndex) firstIndex = index;
        this.lastIndex = index;
        if (!this.#isInSave) this.firm = this.#syncedEnd;
        this.#isInSave = true;
        this.#syncedEnd = offset + at + total;
        this.hasBegun = true;
      } else {
        const data = bytes.subarray(dataStart, dataEnd);
        missing = this.#readOther(type, crc, data) ?? missing;
        if (type !== RecordType.state) this.#syncedEnd = offset + at + total;
      }
      this.#lastHeader = { offset: offset + at, bytes: bytes.slice(at, at + Math.min(HEADER_BYTES, total)) };
      at += total;
      if (missing !== undefined) break; // a second range would hide this one
    }
    if (at === 0) return undefined;
    this.offset = offset + at;
    return { bytes: bytes.subarray(0, at), offset, firstIndex, missing };
  }

  #readOther(type: number, crc: number, data: Uint8Array): Records["missing"] {
    this.#isInSave = false;
    if (type === RecordType.crc) {
      this.headCrc ??= crc;
    } else if (type === RecordType.metadata) {
      this.metadata ??= data.slice();
    } else if (type === RecordType.state) {
      this.commit = Math.max(this.commit, decodeHardState(data).commit);
      if (this.#count > 3) this.hasBegun = true;
    } else {
      this.hasBegun = true;
      const { index } = decodeWalSnapshot(data);
      const last = this.lastIndex;
      if (index <= last) return undefined;
      this.lastIndex = index;
      return { low: last + 1, high: index + 1 };
    }
    return undefined;
  }
}
