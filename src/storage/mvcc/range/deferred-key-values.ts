/**
 * The key-values of a range that are too large for the memory that is reserved for its response.
 *
 * A gRPC message begins with its length, which must be known before anything is sent. So the range
 * has read all key-values once, but has kept only their sizes. The key-values are read from `db`
 * again, part by part, while the response is sent. A stored revision never changes, so both reads
 * find the same bytes. A revision pin (`compaction/revision-pins.ts`) asks compactions to wait in
 * the meantime.
 */
import { WireReader } from "../../../base/binary/wire.ts";
import { invariant } from "../../../base/errors.ts";
import { decodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import type { RevisionPin } from "../compaction/revision-pins.ts";
import { SPARE_BLOCK_BYTES } from "./key-value-blocks.ts";
import type { EncodedKeyValues } from "./range-query.ts";

/** A part is read without a pause, and each of its key-values may be on a page of its own. */
const KEY_VALUES_PER_PART_MAX = 512;

/** Reads the key-values `[start, end)` of the response from `db`. */
type ReadPart = (start: number, end: number) => EncodedKeyValues;

export class DeferredKeyValues implements EncodedKeyValues {
  readonly length: number;
  readonly bytes: number;
  readonly #sizes: Uint32Array;
  readonly #readPart: ReadPart;
  readonly #pin: RevisionPin;

  /**
   * @param sizes the size of each key-value as a field of the response, in the response's order
   * @param bytes the total of `sizes`
   */
  constructor(sizes: Uint32Array, bytes: number, readPart: ReadPart, pin: RevisionPin) {
    this.length = sizes.length;
    this.bytes = bytes;
    this.#sizes = sizes;
    this.#readPart = readPart;
    this.#pin = pin;
  }

  /**
   * Reads each part when it is requested, and releases the revision pin at the end.
   *
   * @throws MvccError `MVCC_COMPACTED` or `MVCC_CLOSED` if the key-values are gone, `MVCC_CORRUPT`
   */
  *parts(): Generator<Uint8Array> {
    try {
      let start = 0;
      while (start < this.length) {
        const { end, bytes } = this.#partFrom(start);
        const keyValues = this.#pin.read(() => this.#readPart(start, end));
        invariant(keyValues.bytes === bytes, "key-values keep their size when read again");
        yield* keyValues.parts();
        start = end;
      }
    } finally {
      this.discard();
    }
  }

  *decode(): CooperativeTask<KeyValue[]> {
    const keyValues: KeyValue[] = [];
    for (const part of this.parts()) {
      // The next part may overwrite this part, so the decoded key-values need a copy.
      keyValues.push(...keyValuesIn(part.slice()));
      yield;
    }
    return keyValues;
  }

  discard(): void {
    this.#pin.end();
  }

  /**
   * Chooses the next part: as many key-values as fit into one reusable block (`SPARE_BLOCK_BYTES`),
   * but at least one.
   */
  #partFrom(start: number): { readonly end: number; readonly bytes: number } {
    const endMax = Math.min(this.length, start + KEY_VALUES_PER_PART_MAX);
    let bytes = this.#sizes[start]!;
    let end = start + 1;
    while (end < endMax && bytes + this.#sizes[end]! <= SPARE_BLOCK_BYTES) {
      bytes += this.#sizes[end]!;
      end++;
    }
    return { end, bytes };
  }
}

/** Decodes the key-values in a part of a response. Their keys and values are views of `part`. */
export function* keyValuesIn(part: Uint8Array): Generator<KeyValue> {
  const reader = new WireReader(part);
  while (!reader.done) {
    reader.tag();
    yield decodeKeyValue(reader.bytes());
  }
}
