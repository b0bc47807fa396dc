/**
 * Turns the bytes of one WAL segment into records for `scanWal` (`../scan.ts`), and skips what
 * cannot be read.
 *
 * After damage, neither the offset of the next frame nor the running checksum is known. The scanner
 * tries every multiple of 8 bytes, and resumes where it finds two frames in a row of which the
 * second continues the checksum of the first.
 */
import { describeError } from "../../../base/errors.ts";
import { decodeHardState, type Entry, type HardState } from "../../../base/proto/raft.ts";
import { decodeWalSnapshot, type WalSnapshot } from "../../../base/proto/wal.ts";
import {
  chainCrc,
  checksumText,
  FRAME_ALIGNMENT,
  FRAME_HEADER_BYTES,
  RecordType,
} from "../format/encoder.ts";
import { EntryFields } from "../format/entry-fields.ts";
import { firstNonZero, FrameParser, type ParseResult } from "../format/frames.ts";
import type { SegmentName } from "../segment-names.ts";
import type { SegmentStream } from "./segment-stream.ts";

/** The bytes of a segment that a record or a damaged part takes. */
interface SegmentRange {
  readonly segment: string;
  readonly offset: number;
  /** The size of the whole frame. For damage, it reaches to where the scan continues. */
  readonly size: number;
}

/** A record with its position, or a damaged part of a segment. Offsets and sizes are in bytes. */
export type ScannedRecord = SegmentRange &
  (
    | { readonly kind: "crc"; readonly crc: number }
    | { readonly kind: "metadata"; readonly metadata: Uint8Array }
    | { readonly kind: "entry"; readonly entry: Entry }
    | { readonly kind: "state"; readonly hardState: HardState }
    | { readonly kind: "snapshot"; readonly snapshot: WalSnapshot }
    /** The next start truncates damage that is `torn`, and fails at damage that is `corrupt`. */
    | { readonly kind: "damage"; readonly verdict: "torn" | "corrupt"; readonly why: string }
  );

export class SegmentScanner {
  /** The running checksum. While it is undefined, the checksum of the next record is trusted. */
  crc: number | undefined;
  readonly #segment: SegmentName;
  readonly #size: number;
  readonly #parser = new FrameParser();
  readonly #fields = new EntryFields();
  /** The beginning of the damage that is being skipped. It is reported when its end is known. */
  #damage: { readonly offset: number; readonly why: string } | undefined;

  /** @param crc the checksum with which the previous segment has ended, if that is known */
  constructor(segment: SegmentName, size: number, crc: number | undefined) {
    this.#segment = segment;
    this.#size = size;
    this.crc = crc;
  }

  /**
   * Returns the records in the stream's available bytes, and consumes those bytes. All damage gets
   * the verdict `corrupt`.
   *
   * @param isLastChunk whether the available bytes reach to the end of the file
   */
  *records(stream: SegmentStream, isLastChunk: boolean): Generator<ScannedRecord> {
    for (;;) {
      // Damage ends at the next readable frame, or with the file.
      if (this.#damage !== undefined) {
        const hasFoundFrame = this.#skipToNextFrame(stream, isLastChunk);
        if (hasFoundFrame || isLastChunk) yield this.#endDamage(stream.offset);
        if (!hasFoundFrame) return;
      }

      const { bytes, at, end, offset } = stream;
      const parsed = this.#parser.parse(bytes, at, end, this.#size - offset);
      if (parsed === "end" || (parsed === "more" && !isLastChunk)) return;

      // Zeros up to the end of the available bytes are space that was never written.
      if (parsed === "zero" && firstNonZero(bytes, at, end) === end) {
        stream.at = at + Math.floor((end - at) / FRAME_ALIGNMENT) * FRAME_ALIGNMENT;
        if (stream.at === at || isLastChunk) return;
        continue;
      }

      const why = parsed === "record" ? this.#continueChecksum(bytes) : describeBadFrame(parsed);
      if (why === undefined) {
        yield this.#decodeRecord(bytes, offset);
        stream.at = at + this.#parser.frameBytes;
      } else {
        this.#damage = { offset, why };
        stream.at = Math.min(end, at + FRAME_ALIGNMENT);
      }
    }
  }

  /** Continues `crc` with the parser's record. If the checksums differ, it returns a description. */
  #continueChecksum(bytes: Uint8Array): string | undefined {
    const { type, crc: storedCrc, dataStart, dataEnd } = this.#parser;
    const previousCrc = this.crc;
    if (previousCrc !== undefined && type === RecordType.crc) {
      if (previousCrc !== storedCrc) {
        this.crc = undefined;
        return `the previous segments end with checksum ${checksumText(previousCrc)}, this one continues ${checksumText(storedCrc)}`;
      }
    } else if (previousCrc !== undefined) {
      const computedCrc = chainCrc(previousCrc, bytes, dataStart, dataEnd);
      if (computedCrc !== storedCrc) {
        return `the stored checksum is ${checksumText(storedCrc)}, the computed one is ${checksumText(computedCrc)}`;
      }
    }
    this.crc = storedCrc;
    return undefined;
  }

  /**
   * Moves the stream to the next pair of frames of which the second continues the checksum of the
   * first. Returns false if the available bytes have no such pair.
   */
  #skipToNextFrame(stream: SegmentStream, isLastChunk: boolean): boolean {
    const { bytes, end } = stream;
    const parser = this.#parser;
    for (; stream.at + FRAME_HEADER_BYTES <= end; stream.at += FRAME_ALIGNMENT) {
      // Every record begins with the tag 0x08, which rules out most offsets cheaply.
      const at = stream.at;
      const recordStart = at + FRAME_HEADER_BYTES;
      if (recordStart + FRAME_ALIGNMENT <= end && bytes[recordStart] !== 0x08) continue;

      const bytesLeft = this.#size - stream.offset;
      const first = parser.parse(bytes, at, end, bytesLeft);
      if (first === "more" && !isLastChunk) return false;
      if (first !== "record") continue;

      const { crc, frameBytes } = parser;
      const second = parser.parse(bytes, at + frameBytes, end, bytesLeft - frameBytes);
      if (second === "more" && !isLastChunk) return false;
      if (second !== "record" || parser.type === RecordType.crc) continue;
      if (chainCrc(crc, bytes, parser.dataStart, parser.dataEnd) !== parser.crc) continue;

      // The checksum before the first frame is unknown, so the one that it stores is trusted.
      this.crc = undefined;
      return true;
    }
    return false;
  }

  /** Returns the record for the damage that was being skipped, and that ends at `endOffset`. */
  #endDamage(endOffset: number): ScannedRecord {
    const { offset, why } = this.#damage!;
    this.#damage = undefined;
    const size = endOffset - offset;
    return { segment: this.#segment.name, offset, size, kind: "damage", verdict: "corrupt", why };
  }

  /** Decodes the parser's record. Data that does not fit the record's type is damage. */
  #decodeRecord(bytes: Uint8Array, offset: number): ScannedRecord {
    const { type, dataStart, dataEnd, frameBytes, crc } = this.#parser;
    if (type === RecordType.entry) return this.#decodeEntry(bytes, offset);

    const range = { segment: this.#segment.name, offset, size: frameBytes };
    const data = bytes.subarray(dataStart, dataEnd);
    try {
      if (type === RecordType.crc) return { ...range, kind: "crc", crc };
      if (type === RecordType.metadata) return { ...range, kind: "metadata", metadata: data };
      if (type === RecordType.state) {
        return { ...range, kind: "state", hardState: decodeHardState(data) };
      }
      return { ...range, kind: "snapshot", snapshot: decodeWalSnapshot(data) };
    } catch (error) {
      return { ...range, kind: "damage", verdict: "corrupt", why: describeError(error) };
    }
  }

  /** Almost all records are entries, so this creates only one view, and spreads no object. */
  #decodeEntry(bytes: Uint8Array, offset: number): ScannedRecord {
    const { dataStart, dataEnd, frameBytes: size } = this.#parser;
    const segment = this.#segment.name;
    const fields = this.#fields;
    const why = fields.decode(bytes, dataStart, dataEnd);
    if (why !== undefined) {
      return { segment, offset, size, kind: "damage", verdict: "corrupt", why };
    }
    const { type, term, index } = fields;
    const data = bytes.subarray(fields.dataStart, fields.dataEnd);
    return { segment, offset, size, kind: "entry", entry: { type, term, index, data } };
  }
}

function describeBadFrame(parsed: Exclude<ParseResult, "record" | "end">): string {
  switch (parsed) {
    case "zero":
      return "a length field of zero, followed by bytes that are not zero";
    case "partial-length":
      return "the file ends inside a length field";
    case "oversize":
      return "the length field exceeds the rest of the file";
    case "bad-length":
      return "the length field is not valid";
    case "bad-padding":
      return "the padding is not zero";
    case "bad-record":
    case "more":
      return "the record is not valid";
  }
}
