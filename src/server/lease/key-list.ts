/**
 * A copy of the keys of one lease, which a revocation sorts and deletes. All keys share one buffer:
 * a lease may have a million keys, and a buffer for each would cost more than all other work.
 */
import { keyWord, sortRows } from "../../base/collections/sort-rows.ts";
import type { CooperativeTask } from "../../base/cooperative-task.ts";

export class KeyList {
  readonly #bytes: Uint8Array;
  readonly #bounds: Float64Array;

  /** The key at position `i` is `bytes[bounds[i], bounds[i + 1])`. */
  constructor(bytes: Uint8Array, bounds: Float64Array) {
    this.#bytes = bytes;
    this.#bounds = bounds;
  }

  /** Returns a view of a key. The caller must not change its bytes. */
  keyAt(position: number): Uint8Array {
    return this.#bytes.subarray(this.#bounds[position], this.#bounds[position + 1]);
  }

  /** Returns the positions of all keys, in ascending order of the keys. The sort can pause. */
  *sortedPositions(): CooperativeTask<Int32Array> {
    const bytes = this.#bytes;
    const bounds = this.#bounds;
    const positions = new Int32Array(bounds.length - 1).map((_, i) => i);
    if (positions.length > 1) {
      yield* sortRows(positions, (i, offset) =>
        keyWord(bytes, bounds[i]! + offset, bounds[i + 1]!),
      );
    }
    return positions;
  }
}
