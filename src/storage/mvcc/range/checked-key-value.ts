/**
 * Key-values are sent to clients as `db` stores them, without being decoded. So a damaged `db`
 * could return the value of another key unnoticed. These functions check at least that a stored
 * key-value has the key that the index expects.
 */
import { WireReader } from "../../../base/binary/wire.ts";
import { varintSize } from "../../../base/proto/fast/varint.ts";
import { corruptRowError } from "../errors.ts";
import type { KeyIndex } from "../key-index/key-index.ts";
import type { RangeSource } from "./range-query.ts";

/** The tag of the field `key`, which is the first field of an encoded `KeyValue`. */
const TAG_KEY = 0x0a;

/** Whether an encoded `KeyValue` has the key that the key index stores in `row`. */
export function isKeyValueOf(index: KeyIndex, row: number, keyValue: Uint8Array): boolean {
  const keyLength = index.keyLength(row);
  if (keyValue[0] !== TAG_KEY) return false;

  // A length below 128 takes a single byte, and is read without creating a reader.
  const storedLength = keyLength < 0x80 ? keyValue[1] : new WireReader(keyValue, 1).varint();
  if (storedLength !== keyLength) return false;

  const keyStart = 1 + varintSize(keyLength);
  return index.hasKey(row, keyValue, keyStart, keyStart + keyLength);
}

/**
 * Returns `stored`, which `db` has under the revision (`main`, `sub`) of the key in `row`.
 *
 * @throws MvccError `MVCC_CORRUPT` if the key-value is missing, or has another key
 */
export function checkedKeyValue(
  { index, backend }: RangeSource,
  stored: Uint8Array | undefined,
  row: number,
  main: number,
  sub: number,
): Uint8Array {
  if (stored === undefined) throw corruptRowError(backend.path, main, sub, "is missing");
  if (!isKeyValueOf(index, row, stored)) {
    const problem = "does not belong to the key that the index has for it";
    throw corruptRowError(backend.path, main, sub, problem);
  }
  return stored;
}
