/**
 * The tree sum detects a write that the disk has lost. bbolt has nothing like it.
 *
 * A disk can lose the write of one page, and keep the older bytes there. Those bytes are
 * well-formed, and their own checksum is right. So each meta page stores the sum of the checksums
 * of all its branches and leaves, modulo 2^32. A commit adds the pages that it writes, and
 * subtracts the pages that it frees. Whoever reads the whole tree adds the checksums up again, and
 * compares.
 *
 * A wrong sum stays wrong when the stale page is replaced, because that commit subtracts a
 * different checksum from the one that was added. That is intended: the keys of the lost write are
 * still missing.
 */
import { readUint32LE } from "../../../base/binary/bytes.ts";
import { crc32c } from "../../../base/binary/crc32c.ts";
import { invariant } from "../../../base/errors.ts";
import { BoltError } from "../errors.ts";
import { hasSealMark, hex32, type TreeSum } from "./format.ts";

/**
 * What a page adds to the tree sum. It is an object because the checksum of a changed page is known
 * only when the page is encoded, and the next transaction may free the page before that.
 */
export interface PageChecksum {
  value: number | undefined;
}

/**
 * The checksum of pages that do not count: the free list, and the leaf of an inline bucket, which
 * is a part of its parent's page.
 */
export const NO_CHECKSUM: Readonly<PageChecksum> = { value: 0 };

/**
 * Returns what the page in `bytes[start, end)` adds to the tree sum, as a signed integer. That is
 * the checksum in its seal. The seal is not verified here. A page from bbolt has no seal, and
 * counts with the CRC-32C of all its bytes.
 */
export function checksumOf(bytes: Uint8Array, id: number, start = 0, end = bytes.length): number {
  if (hasSealMark(bytes, id, end)) return readUint32LE(bytes, end - 4) | 0;
  return crc32c(0, bytes.subarray(start, end)) | 0;
}

/** Adds up checksums, modulo 2^32. All their pages must have been encoded. */
export function addUp(checksums: readonly PageChecksum[]): number {
  let sum = 0;
  for (const { value } of checksums) {
    invariant(value !== undefined, "commits are encoded in their order");
    sum = (sum + value) | 0;
  }
  return sum;
}

/** Returns the tree sum after a commit. A file that has no sum stays without one. */
export function sumAfter(
  before: TreeSum | undefined,
  written: readonly PageChecksum[],
  freed: readonly PageChecksum[],
): TreeSum | undefined {
  if (before === undefined) return undefined;
  const value = (before.value + addUp(written) - addUp(freed)) | 0;
  return { value, isAdopted: before.isAdopted };
}

/** Returns the error `BOLT_PAGE_SUM` if a meta page has a tree sum, and `found` differs from it. */
export function maybeWrongSum(
  path: string,
  stored: TreeSum | undefined,
  found: number,
): BoltError | undefined {
  if (stored === undefined || stored.value === found) return undefined;
  const mismatch = `the page checksum is ${hex32(found >>> 0)}, expected ${hex32(stored.value >>> 0)}`;
  return new BoltError(
    "BOLT_PAGE_SUM",
    { path },
    `one of its pages is not the one that was written: ${mismatch}`,
  );
}
