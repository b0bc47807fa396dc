/**
 * Decides whether a row of the bucket `key` is valid. A starting store and the tools that inspect
 * or salvage a file share this rule, so that a tool predicts what a start would reject.
 *
 * A row is valid if its key is a revision, its value decodes as a `KeyValue`, and the mod revision
 * in that value is the main revision in the key. A tombstone and a row with an empty value need no
 * mod revision.
 */
import { CodedError } from "../../../base/errors.ts";
import { StoredKeyValue } from "../../../base/proto/fast/stored-key-value.ts";
import type { Page } from "../../bolt/format/page.ts";
import { corruptRowError, corruptDatabaseError } from "../errors.ts";
import { isRevisionKey, isTombstoneKey, mainOf, subOf } from "./revision.ts";

/**
 * Checks the row with the key `key[start, end)` and the value `value[valueStart, valueEnd)`, and
 * decodes that value into `keyValue`. The bytes are passed with offsets, because creating views
 * would slow down a start.
 *
 * @param path the database's path, for error messages
 * @throws MvccError `MVCC_CORRUPT`
 */
export function readStoredRevision(
  path: string,
  key: Uint8Array,
  start: number,
  end: number,
  value: Uint8Array,
  valueStart: number,
  valueEnd: number,
  keyValue: StoredKeyValue,
): void {
  if (!isRevisionKey(key, start, end)) {
    throw corruptDatabaseError(path, `a key of ${end - start} bytes in the bucket key`);
  }
  const main = mainOf(key, start);

  try {
    keyValue.read(value, valueStart, valueEnd);
  } catch (error) {
    throw corruptRowError(path, main, subOf(key, start), "does not decode", error);
  }
  if (keyValue.modRevision === main) return;

  // Two kinds of rows have no mod revision: a tombstone, and the row without a value by which
  // `etcdutl snapshot restore --bump-revision` raises the revision.
  const isRevisionBump = valueEnd === valueStart;
  if (isRevisionBump || isTombstoneKey(key, start, end)) return;

  const finding = `has a value with mod revision ${keyValue.modRevision}`;
  throw corruptRowError(path, main, subOf(key, start), finding);
}

/** Receives the key-values that are decoded only to be checked. */
const scratchKeyValue = new StoredKeyValue();

/** Whether a server would accept this key and value as a row of the bucket `key`. */
export function isValidRow(key: Uint8Array, value: Uint8Array): boolean {
  try {
    readStoredRevision("", key, 0, key.length, value, 0, value.length, scratchKeyValue);
    return true;
  } catch (error) {
    if (error instanceof CodedError) return false;
    throw error;
  }
}

/** Whether all elements of a leaf page are valid rows, so that it is an intact page of `key`. */
export function hasOnlyValidRows(leaf: Page): boolean {
  for (let index = 0; index < leaf.count; index++) {
    if (leaf.isBucketAt(index) || !isValidRow(leaf.keyAt(index), leaf.valueAt(index))) return false;
  }
  return true;
}
