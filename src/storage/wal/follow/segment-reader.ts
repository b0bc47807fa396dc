/**
 * Reads the records of a WAL segment that a server may be writing at the same time.
 *
 * The reader accepts only complete records with a matching checksum. At anything else it stops, and
 * the next call tries the same offset again. The caller decides whether that was damage or a write
 * in progress.
 *
 * Records that were read can also vanish. A server that was killed, or has lost power, truncates
 * its incomplete last write at the next start and appends other records there. The checksum of a
 * record covers all records before it, so the header of the last record that was read shows whether
 * this has happened (`isUnchanged`). The reader can then go back to where the log is known to be
 * synced (`rewind`).
 */
import { equalBytes } from "../../../base/binary/bytes.ts";
import { mebibytes } from "../../../base/units.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import { decodeHardState } from "../../../base/proto/raft.ts";
import { decodeWalSnapshot } from "../../../base/proto/wal.ts";
import { chainCrc, RecordType } from "../format/encoder.ts";
import { firstNonZero, FrameParser } from "../format/frames.ts";
import { EntryFields } from "../format/entry-fields.ts";

/** This many bytes of a frame include its length field, and the record's type and checksum. */
const HEADER_BYTES = 16;
/** The size of a read of the preallocated space after the last record. */
const TAIL_CHUNK_BYTES = mebibytes(1);

/** Receives records in order, without an object for each. Arguments are valid only during a call. */
export interface RecordReceiver {
  /** Receives an entry, whose data is `bytes[entry.dataStart, entry.dataEnd)`. */
  onEntry(entry: EntryFields, bytes: Uint8Array): void;
  /** Receives the commit index of a hard state. */
  onCommit(index: number): void;
  onSnapshot(index: number, term: number): void;
  onMetadata(metadata: Uint8Array): void;
}

/** What follows a batch in the segment. */
export type BatchEnd =
  /** There may be more records, which the next call reads. */
  | "more"
  /** The file ends. */
  | "end"
  /** A length field of zero follows, so nothing has been written there. */
  | "zero"
  /** A record follows that is damaged, or is not written completely yet. */
  | "invalid";

/** The records that one call of `read` has passed to the receiver. */
export interface Batch {
  /**
   * The frames of the records, as the file has them. They are valid until the next call of the
   * reader. There is at least one frame if `end` is `more`.
   */
  readonly bytes: Uint8Array;
  /** The offset of the bytes in the segment. */
  readonly offset: number;
  readonly end: BatchEnd;
}

export class SegmentReader {
  /** The offset at which the last complete record ends, and at which the next read begins. */
  offset = 0;
  /**
   * The running checksum at `offset`. While it is undefined, the checksum that the next record
   * stores is trusted.
   */
  crc: number | undefined;
  /** The checksum with which the segment begins. Undefined until its first record has been read. */
  headCrc: number | undefined;
  /**
   * The offset up to which the server has synced the segment, as far as the records show. A server
   * begins a save only after it has synced the previous save. This never exceeds `offset`.
   */
  syncedOffset = 0;
  /** The running checksum at `syncedOffset`. */
  #syncedCrc: number | undefined;

  /**
   * The offset and the checksum after the last record that is not a hard state. The log is known to
   * be synced up to there when the next save begins. Hard states do not count, because a hard state
   * that changes only the commit index is not synced.
   */
  #lastSaveEnd = 0;
  #lastSaveCrc: number | undefined;
  /** Whether the last record is an entry. Entries in a row count as one save. */
  #isInSave = false;

  /** The first bytes of the last record that was read, for `isUnchanged`. */
  #lastHeader: { readonly offset: number; readonly bytes: Uint8Array } | undefined;
  #isBatchEnded = false;
  #scratch = new Uint8Array(0);
  readonly #receiver: RecordReceiver;
  readonly #parser = new FrameParser();
  readonly #entry = new EntryFields();

  constructor(receiver: RecordReceiver) {
    this.#receiver = receiver;
  }

  /**
   * Reads the next records from `offset` on, and passes them to the receiver.
   *
   * @param chunkBytes the number of bytes to read. If the first record is longer, it is read whole
   */
  async read(file: DiskFile, chunkBytes: number): Promise<Batch> {
    const bytesLeft = Math.max(0, (await file.size()) - this.offset);
    let wantedBytes = Math.min(bytesLeft, chunkBytes);
    for (;;) {
      const readBytes =
        wantedBytes === 0 ? 0 : await file.read(this.#scratchOf(wantedBytes), this.offset);
      const batch = this.#parseBatch(readBytes, bytesLeft);
      if (batch.end !== "more" || batch.bytes.length > 0) return batch;

      const hasFileShrunk = readBytes < wantedBytes;
      if (hasFileShrunk) return { ...batch, end: "invalid" };

      // The first record is longer than the chunk. The parser has checked its length against the
      // rest of the file, so a damaged length field cannot ask for more than that.
      wantedBytes = this.#parser.frameBytes;
    }
  }

  /** The receiver calls this to make the current record the last record of its batch. */
  endBatch(): void {
    this.#isBatchEnded = true;
  }

  /**
   * Continues at the beginning of a record, in this segment or in another segment. Everything
   * before that record counts as synced.
   *
   * @param crc the running checksum before the record, or undefined if it is unknown
   */
  moveTo(offset: number, crc: number | undefined): void {
    this.offset = offset;
    this.crc = crc;
    this.syncedOffset = offset;
    this.#syncedCrc = crc;
    this.#lastSaveEnd = offset;
    this.#lastSaveCrc = crc;
    this.#isInSave = false;
    this.#lastHeader = undefined;
  }

  /** Goes back to `syncedOffset`, before which a server replaces nothing. */
  rewind(): void {
    this.moveTo(this.syncedOffset, this.#syncedCrc);
  }

  /** Whether the file still has the record that was read last. */
  async isUnchanged(file: DiskFile): Promise<boolean> {
    const header = this.#lastHeader;
    if (header === undefined) return true;
    const found = new Uint8Array(header.bytes.length);
    await file.read(found, header.offset);
    return equalBytes(found, header.bytes);
  }

  /** Whether anything but zeros follows the last record that was read. */
  async hasBytesAfter(file: DiskFile): Promise<boolean> {
    const size = await file.size();
    for (let at = this.offset; at < size; at += TAIL_CHUNK_BYTES) {
      const chunk = this.#scratchOf(Math.min(TAIL_CHUNK_BYTES, size - at));
      const readBytes = await file.read(chunk, at);
      if (firstNonZero(chunk, 0, readBytes) < readBytes) return true;
    }
    return false;
  }

  /** Returns the first bytes of the reused buffer, which grows as needed. */
  #scratchOf(byteCount: number): Uint8Array {
    if (this.#scratch.length < byteCount) this.#scratch = new Uint8Array(byteCount);
    return this.#scratch.subarray(0, byteCount);
  }

  /**
   * Passes on the records in the first `readBytes` of the buffer, which were read at `offset`.
   *
   * @param bytesLeft the number of bytes from `offset` to the end of the file
   */
  #parseBatch(readBytes: number, bytesLeft: number): Batch {
    const parser = this.#parser;
    const bytes = this.#scratch;
    const { offset } = this;
    let at = 0;
    let lastFrameAt = 0;
    let end: BatchEnd = "more";
    this.#isBatchEnded = false;

    while (!this.#isBatchEnded) {
      const parsed = parser.parse(bytes, at, readBytes, bytesLeft - at);
      if (parsed !== "record") {
        end = parsed === "more" || parsed === "end" || parsed === "zero" ? parsed : "invalid";
        break;
      }
      if (!this.#continuesChecksum(bytes) || this.#passOn(bytes) === "invalid") {
        end = "invalid";
        break;
      }
      this.#advance();
      lastFrameAt = at;
      at += parser.frameBytes;
    }

    if (at > 0) {
      const headerBytes = bytes.slice(lastFrameAt, lastFrameAt + HEADER_BYTES);
      this.#lastHeader = { offset: offset + lastFrameAt, bytes: headerBytes };
    }
    return { bytes: bytes.subarray(0, at), offset, end };
  }

  /**
   * Whether the parser's record continues the running checksum. If that checksum is unknown, any
   * record is accepted, except that a segment must begin with a CRC record.
   */
  #continuesChecksum(bytes: Uint8Array): boolean {
    const { type, crc, dataStart, dataEnd } = this.#parser;
    if (this.crc === undefined) return this.offset > 0 || type === RecordType.crc;
    if (type === RecordType.crc) return crc === this.crc;
    return crc === chainCrc(this.crc, bytes, dataStart, dataEnd);
  }

  /**
   * Decodes the parser's record, and passes it to the receiver. The record is invalid if its data
   * does not fit its type, which the checksum does not cover.
   */
  #passOn(bytes: Uint8Array): "valid" | "invalid" {
    const { type, dataStart, dataEnd } = this.#parser;
    if (type === RecordType.entry) {
      // `decode` returns undefined for a valid entry, and otherwise what is wrong with it.
      if (this.#entry.decode(bytes, dataStart, dataEnd) !== undefined) return "invalid";
      this.#receiver.onEntry(this.#entry, bytes);
    } else if (type === RecordType.state) {
      const state = decodeOrUndefined(decodeHardState, bytes.subarray(dataStart, dataEnd));
      if (state === undefined) return "invalid";
      this.#receiver.onCommit(state.commit);
    } else if (type === RecordType.snapshot) {
      const snapshot = decodeOrUndefined(decodeWalSnapshot, bytes.subarray(dataStart, dataEnd));
      if (snapshot === undefined) return "invalid";
      this.#receiver.onSnapshot(snapshot.index, snapshot.term);
    } else if (type === RecordType.metadata) {
      this.#receiver.onMetadata(bytes.subarray(dataStart, dataEnd));
    }
    return "valid";
  }

  /** Moves past the parser's record, and notes what the record shows about the server's syncs. */
  #advance(): void {
    const { type, crc, frameBytes } = this.#parser;
    if (this.offset === 0) this.headCrc = crc;

    const beginsSave = type === RecordType.entry && !this.#isInSave;
    if (beginsSave) {
      this.syncedOffset = this.#lastSaveEnd;
      this.#syncedCrc = this.#lastSaveCrc;
    }
    this.#isInSave = type === RecordType.entry;

    this.offset += frameBytes;
    this.crc = crc;
    if (type !== RecordType.state) {
      this.#lastSaveEnd = this.offset;
      this.#lastSaveCrc = crc;
    }
  }
}

function decodeOrUndefined<Value>(
  decode: (data: Uint8Array) => Value,
  data: Uint8Array,
): Value | undefined {
  try {
    return decode(data);
  } catch {
    // The caller reports the record as invalid, for which it needs no reason.
    return undefined;
  }
}
