/**
 * A revision identifies one change of one key. `main` counts the transactions that have changed
 * something, and `sub` counts the changes within one transaction, from 0.
 *
 * In the bucket `key`, the key of a change's row is its revision, in etcd's encoding. It has 17
 * bytes, or 18 if the change is a deletion:
 *
 * | bytes | meaning                          |
 * | ----- | -------------------------------- |
 * | 0-7   | main, big endian                 |
 * | 8     | `_` (0x5f)                       |
 * | 9-16  | sub, big endian                  |
 * | 17    | `t` (0x74), only for a tombstone |
 *
 * So the rows sort in the order of the changes. The keys `scheduledCompactRev` and
 * `finishedCompactRev` of the bucket `meta` hold a revision in the 17-byte form.
 *
 * Walnut keeps both parts in JavaScript numbers, which limits them to 2^53-1. Hot paths pass them
 * as two arguments, so that no object is allocated.
 */
import {
  readUint32BE,
  readUint64BE,
  writeUint32BE,
  writeUint64BE,
} from "../../../base/binary/bytes.ts";

export interface Revision {
  readonly main: number;
  readonly sub: number;
}

/** The revision of a new store, as in etcd. The first change therefore has main revision 2. */
export const FIRST_REVISION = 1;

export const REVISION_BYTES = 17;
export const TOMBSTONE_BYTES = 18;

const MAIN_BYTES = 8;
const SEPARATOR_OFFSET = 8;
const SUB_OFFSET = 9;
const SEPARATOR = 0x5f;
const TOMBSTONE_MARK = 0x74;

/** A 64-bit number is below 2^53 if its upper 32 bits are below this limit. */
const HIGH_WORD_LIMIT = 0x20_0000;

/**
 * Encodes a main revision alone, as the bound of a scan. It sorts after the rows of all lower main
 * revisions, and before the rows of `main`.
 */
export function mainRevisionBytes(main: number): Uint8Array {
  const bytes = new Uint8Array(MAIN_BYTES);
  writeUint64BE(bytes, 0, main);
  return bytes;
}

/** Returns the 17-byte form of a revision, like etcd's `RevToBytes`. */
export function revisionBytes(main: number, sub: number): Uint8Array {
  const bytes = new Uint8Array(REVISION_BYTES);
  writeRevision(bytes, main, sub);
  return bytes;
}

/** Returns the 18-byte form of a deletion's revision. It is written into `bytes` if that is given. */
export function tombstoneBytes(
  main: number,
  sub: number,
  bytes = new Uint8Array(TOMBSTONE_BYTES),
): Uint8Array {
  writeRevision(bytes, main, sub);
  bytes[REVISION_BYTES] = TOMBSTONE_MARK;
  return bytes;
}

/** Writes the 17-byte form of a revision at the beginning of `bytes`. */
export function writeRevision(bytes: Uint8Array, main: number, sub: number): void {
  writeUint64BE(bytes, 0, main);
  bytes[SEPARATOR_OFFSET] = SEPARATOR;
  // A sub revision nearly always fits into 32 bits, and then need not be split into two words.
  if (sub <= 0xffff_ffff) {
    writeUint32BE(bytes, SUB_OFFSET, 0);
    writeUint32BE(bytes, SUB_OFFSET + 4, sub);
  } else {
    writeUint64BE(bytes, SUB_OFFSET, sub);
  }
}

/** Reads the main revision of the row key at `start`. Throws `WIRE_OUT_OF_RANGE` above 2^53-1. */
export function mainOf(bytes: Uint8Array, start = 0): number {
  return readUint64BE(bytes, start);
}

/** Reads the sub revision of the row key at `start`. Throws `WIRE_OUT_OF_RANGE` above 2^53-1. */
export function subOf(bytes: Uint8Array, start = 0): number {
  return readUint64BE(bytes, start + SUB_OFFSET);
}

/** Whether the row key `bytes[start, end)` marks a deletion. */
export function isTombstoneKey(bytes: Uint8Array, start = 0, end = bytes.length): boolean {
  return end - start === TOMBSTONE_BYTES && bytes[start + REVISION_BYTES] === TOMBSTONE_MARK;
}

/** Whether `bytes[start, end)` is a well-formed row key, which `mainOf` and `subOf` can read. */
export function isRevisionKey(bytes: Uint8Array, start = 0, end = bytes.length): boolean {
  if (end - start !== REVISION_BYTES && !isTombstoneKey(bytes, start, end)) return false;
  if (bytes[start + SEPARATOR_OFFSET] !== SEPARATOR) return false;
  return (
    readUint32BE(bytes, start) < HIGH_WORD_LIMIT &&
    readUint32BE(bytes, start + SUB_OFFSET) < HIGH_WORD_LIMIT
  );
}

/** Formats a revision as `main/sub`, for messages. */
export function describeRevision(main: number, sub: number): string {
  return `${main}/${sub}`;
}
