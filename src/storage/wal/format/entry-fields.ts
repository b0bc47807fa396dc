/**
 * Decodes the raft entry in a WAL record without allocating anything. A restart decodes millions of
 * entries, so one `EntryFields` is reused for all of them, and the data stays in the reader's
 * buffer.
 */
import { EntryType } from "../../../base/proto/raft.ts";

/** The fields of the entry that was decoded last. */
export class EntryFields {
  type: EntryType = EntryType.normal;
  term = 0;
  index = 0;
  /** The entry's data is `bytes[dataStart, dataEnd)` of the bytes that `decode` was given. */
  dataStart = 0;
  dataEnd = 0;
  /** The offset of the next byte to decode. */
  #at = 0;

  /**
   * Decodes the entry in `bytes[start, end)` into the fields. Returns undefined if the entry is
   * valid, and otherwise what is wrong with it, for an error message.
   */
  decode(bytes: Uint8Array, start: number, end: number): string | undefined {
    // The fields must come in the order of their numbers. Field 1 (tag 0x08) is the type, and an
    // absent type means `normal`.
    let type: number = EntryType.normal;
    let at = start;
    if (end - at > 2 && bytes[at] === 0x08) {
      type = bytes[at + 1]!;
      at += 2;
    }

    // Fields 2 (tag 0x10) and 3 (tag 0x18) are the term and the index. They are never 0, so they
    // are never absent.
    if (end - at < 4 || bytes[at] !== 0x10) return "an entry without a term";
    if (type > EntryType.confChangeV2) return `an entry of unknown type ${type}`;
    this.type = type as EntryType;
    this.#at = at + 1;
    this.term = this.#readVarint(bytes, end);
    if (this.#at >= end || bytes[this.#at++] !== 0x18) return "an entry without an index";
    this.index = this.#readVarint(bytes, end);
    if (this.term > Number.MAX_SAFE_INTEGER || this.index > Number.MAX_SAFE_INTEGER) {
      return "an entry with a term or an index over 2^53-1";
    }

    // Field 4 (tag 0x22) is the data. It is optional, and must be the last field.
    if (this.#at === end) {
      this.dataStart = end;
      this.dataEnd = end;
      return undefined;
    }
    if (bytes[this.#at++] !== 0x22) return "an entry with an unknown field";
    const size = this.#readVarint(bytes, end);
    if (size !== end - this.#at) return `an entry with ${size} bytes of data in ${end - this.#at}`;
    this.dataStart = this.#at;
    this.dataEnd = end;
    return undefined;
  }

  /**
   * Reads the varint at `#at`, and moves past it. If the varint is too long, or continues past
   * `end`, the result is Infinity, which every check rejects.
   */
  #readVarint(bytes: Uint8Array, end: number): number {
    let at = this.#at;
    let value = bytes[at++]!;
    if (value > 0x7f) {
      value &= 0x7f;
      let scale = 1;
      for (;;) {
        scale *= 128;
        if (at >= end || scale > 2 ** 63) {
          value = Number.POSITIVE_INFINITY;
          break;
        }
        const byte = bytes[at++]!;
        value += (byte & 0x7f) * scale;
        if (byte < 0x80) break;
      }
    }
    this.#at = at;
    return value;
  }
}
