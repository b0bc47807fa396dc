/** Reads and checks one row of the bucket `key`: for a starting store, and for tools that report what it would find. */
import type { StoredPair } from "../../base/proto/fast/stored-pair.js";
import { corruptError, damagedError } from "./errors.js";
import { isRevisionKey, isTombstoneKey, mainOf, subOf } from "./revision.js";

/**
 * Reads the pair `value[valueStart, valueEnd)` of the revision `key[start, end)` into `pair`. Passed as positions, because creating views would
 * cost time.
 *
 * @param path of the database, for errors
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
  pair: StoredPair,
): void {
  if (!isRevisionKey(key, start, end)) {
    throw damagedError(path, `a key of ${end - start} bytes in the bucket key`);
  }
  try {
    pair.read(value, valueStart, valueEnd);
  } catch (error) {
    throw corruptError(path, mainOf(key, start), subOf(key, start), "does not decode", error);
  }
  // A row without a value is what `etcdutl snapshot restore --bump-revision` leaves: it raises the revision, and has no key.
  if (pair.modRevision === mainOf(key, start) || valueEnd === valueStart || isTombstoneKey(key, start, end)) return;
  const what = `has a value with mod revision ${pair.modRevision}`;
  throw corruptError(path, mainOf(key, start), subOf(key, start), what);
}
