/**
 * Keeps the size of each existing key and its value in memory, for Walnut's quotas, which limit the
 * size of the keys under a prefix (`server/member/quotas/`). That costs 4 bytes for each key, so a
 * store does it only on request (`Store.keepSizes`).
 *
 * Writes set their sizes as they happen, and `count` reads the sizes of all older keys from `db`.
 * `count` only ever sets the size of a key's newest key-value, and setting a size twice changes
 * nothing. So writes and compactions can continue while it runs.
 *
 * Invariant: the size of a key, which is stored under the key's row number in the key index, is
 * that of its newest key-value. It is 0 if the key is deleted, or if neither a write nor `count`
 * has reached it yet.
 */
import { decodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { BUCKETS, type Backend } from "../backend/backend.ts";
import type { KeyValueVisitor } from "../backend/bolt-interface.ts";
import { scanBucket } from "../backend/bucket-scan.ts";
import { type KeyIndex, type TextKeyRange, NO_ROW } from "../key-index/key-index.ts";
import { isTombstoneKey, mainOf, subOf } from "../revisions/revision.ts";
import { SizesByRow } from "./sizes-by-row.ts";

/**
 * About how much `db` needs for a key-value besides its key and its value: for its revisions, its
 * version, its lease, and its element header in the page.
 */
const KEY_VALUE_OVERHEAD_BYTES = 64;

/** Returns the size at which a key and its value are counted. */
export function bytesOfKeyValue(key: Uint8Array, value: Uint8Array): number {
  return key.length + value.length + KEY_VALUE_OVERHEAD_BYTES;
}

/**
 * Called after the size of a key has changed; `addedBytes` is negative if it has shrunk. The
 * listener must not write to the store, throw, or keep `key`.
 */
export type ResizeListener = (key: Uint8Array, addedBytes: number) => void;

export class LiveSizes {
  readonly #index: KeyIndex;
  readonly #onResize: ResizeListener;
  readonly #sizes = new SizesByRow();

  constructor(index: KeyIndex, onResize: ResizeListener) {
    this.#index = index;
    this.#onResize = onResize;
  }

  /** Returns the size of a key, or 0 if the key does not exist. */
  bytesOf(key: Uint8Array): number {
    const row = this.#index.find(key);
    return row === NO_ROW ? 0 : this.#sizes.get(row);
  }

  /**
   * Visits the keys of a range until `visit` returns false. Deleted keys that are not compacted yet
   * are visited with 0 bytes. `row` identifies a key until the next write.
   */
  visit(range: TextKeyRange, visit: (bytes: number, row: number) => boolean): void {
    this.#index.visitRows(range, (row) => visit(this.#sizes.get(row), row));
  }

  /** Records the new size of a key, which is 0 after a deletion. Only the store calls this. */
  set(row: number, key: Uint8Array, bytes: number): void {
    const previousBytes = this.#sizes.exchange(row, bytes);
    if (previousBytes !== bytes) this.#onResize(key, bytes - previousBytes);
  }

  /**
   * Reads the sizes of the key-values up to `revision` from `db`. It visits the rows in the order
   * in which they are stored, so that each page is read only once. Only the store calls this.
   */
  *count(backend: Backend, revision: number): CooperativeTask<void> {
    const index = this.#index;
    const countRow: KeyValueVisitor = (rowKey, start, end, stored, storedStart, storedEnd) => {
      const main = mainOf(rowKey, start);
      if (!isTombstoneKey(rowKey, start, end)) {
        const { key, value } = decodeKeyValue(stored.subarray(storedStart, storedEnd));
        const row = index.find(key);
        const isNewest =
          row !== NO_ROW && index.mainOf(row) === main && index.subOf(row) === subOf(rowKey, start);
        if (isNewest) this.set(row, key, bytesOfKeyValue(key, value));
      }
      return main <= revision;
    };
    yield* scanBucket(backend.reader(BUCKETS.key), countRow);
  }
}
