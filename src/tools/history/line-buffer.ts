/**
 * Collects the output lines of `walnut log` as bytes in one buffer. A log has millions of lines, so
 * they are encoded in place instead of being joined as strings.
 */
import { utf8FromText } from "../../base/binary/text.ts";
import { quote, TEXT_BYTES_MAX } from "../../readers/log/describe-request.ts";

const INITIAL_BYTES = 1024 * 1024;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const SPACE = 0x20;
const TILDE = 0x7e;
const DIGIT_ZERO = 0x30;
const DIGITS_MAX = 20;

export class LineBuffer {
  #bytes = new Uint8Array(INITIAL_BYTES);
  /** The number of bytes in use. */
  #length = 0;

  /** Removes and returns all that was added. */
  take(): Uint8Array {
    const taken = this.#bytes.slice(0, this.#length);
    this.#length = 0;
    return taken;
  }

  /** Adds text as UTF-8. */
  text(text: string): void {
    const { length } = text;
    this.#reserve(3 * length);
    const bytes = this.#bytes;
    let offset = this.#length;
    for (let i = 0; i < length; i++) {
      const code = text.charCodeAt(i);
      if (code < 0x80) {
        bytes[offset++] = code;
      } else if (code < 0x800) {
        bytes[offset++] = 0xc0 | (code >> 6);
        bytes[offset++] = 0x80 | (code & 0x3f);
      } else if (code < 0xd800 || code >= 0xe000) {
        bytes[offset++] = 0xe0 | (code >> 12);
        bytes[offset++] = 0x80 | ((code >> 6) & 0x3f);
        bytes[offset++] = 0x80 | (code & 0x3f);
      } else {
        // Surrogates are rare, so the general encoder takes the rest of the text.
        this.#length = offset;
        this.bytes(utf8FromText(text.slice(i)));
        return;
      }
    }
    this.#length = offset;
  }

  /** Adds bytes as they are. */
  bytes(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  /** Adds a non-negative integer, right-aligned in a column of `width` characters. */
  number(value: number, width: number): void {
    this.#reserve(width + DIGITS_MAX);
    let digitCount = 1;
    for (let limit = 10; value >= limit; limit *= 10) digitCount++;
    const end = this.#length + Math.max(width, digitCount);
    const digitsStart = end - digitCount;

    let rest = value;
    for (let offset = end - 1; offset >= this.#length; offset--) {
      this.#bytes[offset] = offset < digitsStart ? SPACE : DIGIT_ZERO + (rest % 10);
      rest = Math.floor(rest / 10);
    }
    this.#length = end;
  }

  /**
   * Adds the text that `quote` returns for `bytes[start, end)`. Printable ASCII is copied directly,
   * without making a string.
   */
  quoted(
    bytes: Uint8Array,
    start: number,
    end: number,
    shownBytesMax: number = TEXT_BYTES_MAX,
  ): void {
    const shownEnd = Math.min(end, start + shownBytesMax);
    this.#reserve(2 * (shownEnd - start) + 2);
    const target = this.#bytes;
    let offset = this.#length;
    target[offset++] = QUOTE;
    for (let i = start; i < shownEnd; i++) {
      const byte = bytes[i]!;
      if (byte < SPACE || byte > TILDE) {
        // `#length` has not moved yet, so this overwrites the bytes that were copied so far.
        this.text(quote(bytes.subarray(start, end), shownBytesMax));
        return;
      }
      if (byte === QUOTE || byte === BACKSLASH) target[offset++] = BACKSLASH;
      target[offset++] = byte;
    }
    target[offset++] = QUOTE;
    this.#length = offset;
    if (end > shownEnd) this.text(`… (${end - start} bytes)`);
  }

  /** Makes sure that `size` more bytes fit. It may replace `#bytes`. */
  #reserve(size: number): void {
    if (this.#length + size <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(this.#length + size, 2 * this.#bytes.length));
    grown.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = grown;
  }
}
