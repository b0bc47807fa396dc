/**
 * Records the revisions that `walnut import` has created, so that it can print the `walnut undo`
 * commands that revert exactly these. Other clients may write between two transactions of the
 * import, and their revisions must stay.
 */
import type { Change } from "./plan.ts";

/** The prefix of a range is cut at this length, because it ends up in a command line. */
const PREFIX_BYTES_MAX = 1_000;

/** Consecutive revisions of the import. Both `from` and `to` are included. */
export interface WrittenRange {
  readonly from: number;
  readonly to: number;
  /** A prefix that all keys of these revisions have. */
  readonly prefix: Uint8Array;
}

export class WrittenRevisions {
  #keyCount = 0;
  readonly #revisions: number[] = [];
  readonly #ranges: WrittenRange[] = [];

  /** The number of keys that have been written. */
  get keyCount(): number {
    return this.#keyCount;
  }

  /** The revision of each transaction, in order. */
  get revisions(): readonly number[] {
    return this.#revisions;
  }

  /** The same revisions as ranges. A revision of another client ends a range. */
  get ranges(): readonly WrittenRange[] {
    return this.#ranges;
  }

  /** Records a written transaction. Its changes must be sorted by key. */
  add(revision: number, changes: readonly Change[]): void {
    this.#keyCount += changes.length;
    this.#revisions.push(revision);

    // The keys are sorted, so all of them share what the first and the last key share.
    const prefix = commonPrefix(changes[0]!.key, changes.at(-1)!.key);
    const last = this.#ranges.at(-1);
    if (last?.to === revision - 1) {
      const extended = { from: last.from, to: revision, prefix: commonPrefix(last.prefix, prefix) };
      this.#ranges[this.#ranges.length - 1] = extended;
    } else {
      this.#ranges.push({ from: revision, to: revision, prefix });
    }
  }
}

/** Returns a copy of the bytes with which both keys begin, up to `PREFIX_BYTES_MAX`. */
function commonPrefix(a: Uint8Array, b: Uint8Array): Uint8Array {
  let length = 0;
  while (length < Math.min(a.length, PREFIX_BYTES_MAX) && a[length] === b[length]) length++;
  return Uint8Array.from(a.subarray(0, length));
}
