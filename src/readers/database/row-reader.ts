/**
 * Fetches the values for commands such as `walnut export`, which first scan a database for its keys
 * and sort them. It reads rows of etcd's bucket `key` directly from the file, at the offsets at
 * which the scan has found them. Searching the B+tree for each row would get slower as the file
 * grows, because its branch pages would no longer fit into the cache.
 *
 * Bypassing the tree is safe, because the scan has checked the pages, and the file does not change
 * (`stable-file.ts`).
 */
import { ELEMENT_BYTES, readUint64LE } from "../../storage/bolt/format/format.ts";
import { mainOf, REVISION_BYTES, subOf } from "../../storage/mvcc/revisions/revision.ts";
import type { DiskFile } from "../../base/platform/disk.ts";
import type { KeySummary } from "./key-run.ts";

/** Rows with at most this many bytes between them are read with one system call. */
const GAP_BYTES_MAX = 1024;

/**
 * A version that is not a deletion, and whose offset is known. `main` and `sub` are the two parts
 * of its revision. That revision is the key of its row, and begins at `offset`.
 */
export type LocatedRow = Pick<KeySummary, "main" | "sub" | "newestBytes"> & {
  readonly offset: number;
};

/** The bytes `[start, end)` of the file, which are read with one system call. */
interface FileRange {
  readonly start: number;
  end: number;
  /** The rows in this range, as indexes into the caller's list. */
  readonly rowIndexes: number[];
}

/**
 * Returns the offset in the file of byte `at` of a leaf page. Returns undefined for the leaf of an
 * inline bucket, which is stored inside another page and has the page ID 0.
 */
export function maybeOffsetOf(leaf: Uint8Array, at: number, pageSize: number): number | undefined {
  const pageId = readUint64LE(leaf, 0);
  return pageId === 0 ? undefined : pageId * pageSize + at;
}

/**
 * Returns the encoded `KeyValue` of each row, in the order of `rows`, as views of one new buffer.
 * An item is undefined if the file does not have the expected revision at the row's offset.
 */
export function readRows(file: DiskFile, rows: readonly LocatedRow[]): (Uint8Array | undefined)[] {
  const ranges = rangesCovering(rows);
  const buffer = new Uint8Array(ranges.reduce((bytes, { start, end }) => bytes + end - start, 0));
  const encodedRows = rows.map((): Uint8Array | undefined => undefined);

  // The ranges lie one after another in the buffer. The current range begins at `at`.
  let at = 0;
  for (const { start, end, rowIndexes } of ranges) {
    const bytesRead = file.readNow(buffer.subarray(at, at + end - start), start);
    for (const index of rowIndexes) {
      const row = rows[index]!;
      const rowStart = at + row.offset - start;
      const rowEnd = at + endOf(row) - start;
      const isExpectedRow =
        rowEnd <= at + bytesRead &&
        mainOf(buffer, rowStart) === row.main &&
        subOf(buffer, rowStart) === row.sub;
      if (isExpectedRow) encodedRows[index] = buffer.subarray(rowStart + REVISION_BYTES, rowEnd);
    }
    at += end - start;
  }
  return encodedRows;
}

/** Groups rows that are close to each other in the file, and returns the ranges in file order. */
function rangesCovering(rows: readonly LocatedRow[]): FileRange[] {
  const indexesByOffset = rows.map((_, i) => i).sort((a, b) => rows[a]!.offset - rows[b]!.offset);
  const ranges: FileRange[] = [];
  let lastRange: FileRange | undefined;
  for (const index of indexesByOffset) {
    const row = rows[index]!;
    if (lastRange !== undefined && row.offset - lastRange.end <= GAP_BYTES_MAX) {
      lastRange.end = endOf(row);
      lastRange.rowIndexes.push(index);
    } else {
      lastRange = { start: row.offset, end: endOf(row), rowIndexes: [index] };
      ranges.push(lastRange);
    }
  }
  return ranges;
}

/**
 * Returns the offset after a row. `newestBytes` also counts the row's element header, which bbolt
 * stores apart from the row, at the start of the page.
 */
function endOf({ offset, newestBytes }: LocatedRow): number {
  return offset + newestBytes - ELEMENT_BYTES;
}
