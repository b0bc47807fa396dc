/**
 * Reads an encoded message whose parts are generated one after another, without joining them. A
 * field may begin in one part and end in a later part. The message comes from the member's own
 * handlers, so invalid input is a bug.
 */
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import { WireType } from "../../../base/binary/wire.ts";
import { invariant } from "../../../base/errors.ts";

export class PartReader {
  /** The number of bytes of the message that have been read. */
  offset = 0;

  readonly #parts: Iterator<Uint8Array>;
  #part: Uint8Array = EMPTY_BYTES;
  #offsetInPart = 0;

  constructor(parts: Iterable<Uint8Array>) {
    this.#parts = parts[Symbol.iterator]();
  }

  /** Reads a varint that is a tag or a length, and therefore a safe integer. */
  varint(): number {
    let value = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = this.#readByte();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
  }

  /** Returns the bytes of a varint field's value, without decoding them. */
  varintBytes(tag: number): Uint8Array {
    invariant(tag % 8 === WireType.varint, "responses have no fields of a fixed size");
    const bytes = [this.#readByte()];
    while (bytes.at(-1)! >= 0x80) bytes.push(this.#readByte());
    return Uint8Array.from(bytes);
  }

  /** Reads `count` bytes. The result may be a borrowed view, which is valid until the next read. */
  bytes(count: number): Uint8Array {
    if (count <= this.#part.length - this.#offsetInPart) return this.#take(count);

    const joined = Buffer.allocUnsafe(count);
    let copiedBytes = 0;
    while (copiedBytes < count) {
      this.#skipFinishedParts();
      const bytes = this.#take(
        Math.min(count - copiedBytes, this.#part.length - this.#offsetInPart),
      );
      joined.set(bytes, copiedBytes);
      copiedBytes += bytes.length;
    }
    return joined;
  }

  /** Returns a view of the next bytes, which must lie within the current part. */
  #take(count: number): Uint8Array {
    this.offset += count;
    const start = this.#offsetInPart;
    this.#offsetInPart += count;
    return this.#part.subarray(start, this.#offsetInPart);
  }

  #readByte(): number {
    this.#skipFinishedParts();
    this.offset++;
    const byte = this.#part[this.#offsetInPart]!;
    this.#offsetInPart++;
    return byte;
  }

  /** Moves on to the next part that is not empty, if the current part is used up. */
  #skipFinishedParts(): void {
    while (this.#offsetInPart === this.#part.length) {
      const next = this.#parts.next();
      invariant(next.done !== true, "the parts of a message have its announced size");
      this.#part = next.value;
      this.#offsetInPart = 0;
    }
  }
}
