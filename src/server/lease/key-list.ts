/** A copy of the keys of a lease in one buffer: a lease may have a million, and a buffer for each would cost more than all other work. */
import { latin1FromBytes } from "../../base/binary/text.js";
import { copyBytes } from "../../base/collections/byte-heap.js";
import { keyWord, sortRows } from "../../base/collections/sort-rows.js";
import { TAG_LEASE_KEYS } from "../../base/proto/fast/lease-keys.js";
import { varintSize, writeVarint } from "../../base/proto/fast/varint.js";
import type { Steps } from "../../base/steps.js";

const KEYS_PER_STEP = 4_096;

export class KeyList {
  readonly #bytes: Uint8Array;
  readonly #bounds: Float64Array;

  /** Key `i` is `bytes[bounds[i], bounds[i + 1])`. */
  constructor(bytes: Uint8Array, bounds: Float64Array) {
    this.#bytes = bytes;
    this.#bounds = bounds;
  }

  /** One character per byte. */
  textAt(i: number): string {
    return latin1FromBytes(this.#bytes, this.#bounds[i], this.#bounds[i + 1]);
  }

  /** The numbers of the keys, in ascending order of the keys. */
  *order(): Steps<Int32Array> {
    const [bytes, bounds] = [this.#bytes, this.#bounds];
    const order = new Int32Array(bounds.length - 1).map((_, i) => i);
    if (order.length > 1) yield* sortRows(order, (i, at) => keyWord(bytes, bounds[i]! + at, bounds[i + 1]!));
    return order;
  }

  /** The keys in ascending order, as the fields `keys` of a `LeaseTimeToLiveResponse`. */
  *encode(): Steps<Uint8Array> {
    const fields = new Uint8Array(this.#fieldBytes());
    const order = yield* this.order();
    for (let from = 0, end = 0; from < order.length; from += KEYS_PER_STEP) {
      if (from > 0) yield;
      end = this.#write(order.subarray(from, from + KEYS_PER_STEP), fields, end);
    }
    return fields;
  }

  #fieldBytes(): number {
    let size = 0;
    for (let i = 1; i < this.#bounds.length; i++) {
      const length = this.#bounds[i]! - this.#bounds[i - 1]!;
      size += 1 + varintSize(length) + length;
    }
    return size;
  }

  /** Returns the end of the written fields. */
  #write(numbers: Int32Array, fields: Uint8Array, start: number): number {
    let at = start;
    for (const i of numbers) {
      const size = this.#bounds[i + 1]! - this.#bounds[i]!;
      fields[at] = TAG_LEASE_KEYS;
      at = writeVarint(fields, at + 1, size);
      copyBytes(this.#bytes, this.#bounds[i]!, size, fields, at);
      at += size;
    }
    return at;
  }
}
