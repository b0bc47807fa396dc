/**
 * Creates an empty database file. bbolt's `DB.init` writes the first pages in place, so a crash can
 * leave a file that cannot be opened. Walnut writes them under a temporary name, and then renames
 * the file.
 */
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import { parentPath } from "../../base/platform/paths.ts";
import { claimFile } from "../../base/platform/publish.ts";
import { BoltError } from "./errors.ts";
import {
  describeInvalidPageSize,
  encodeMeta,
  INITIAL_PAGES,
  PageKind,
  sealPage,
  SEQUENCE_ZERO,
  writePageHeader,
} from "./format/format.ts";
import { checksumOf } from "./format/tree-sum.ts";

/** The suffix of the temporary file. etcd, too, removes `db.tmp*` when it starts. */
const TEMPORARY_SUFFIX = ".tmp.create";
const BEING_CREATED = "another process is creating the database; stop it first";

/** The pages of a new file, after its two meta pages. */
const FREE_LIST_ID = 2;
const ROOT_ID = 3;

/**
 * Creates the file if it does not exist. An empty file counts as missing, because that is what
 * bbolt leaves if it crashes during creation.
 *
 * @param isWorkingCopy whether the caller will sync and rename the file when it is complete. It is
 *   then written in place. Its directory is not synced. That directory may have other files that
 *   must be durable, so a failed sync of it is serious, but the caller would take the error for a
 *   harmless failure of the copy
 */
export async function createIfMissing(
  disk: Disk,
  path: string,
  pageSize: number,
  isWorkingCopy: boolean,
): Promise<void> {
  const pageSizeFault = describeInvalidPageSize(pageSize);
  if (pageSizeFault !== undefined) {
    throw new BoltError("BOLT_OUT_OF_RANGE", { path }, pageSizeFault);
  }

  const existing = await disk.stat(path);
  if (existing !== undefined) {
    if (existing.size > 0) return;
    await rejectIfLocked(disk, path);
  }
  if (!isWorkingCopy) return createDurably(disk, path, pageSize);

  const file = await disk.open(path, "replace");
  try {
    await writeInitialPages(file, pageSize);
  } finally {
    await file.close();
  }
}

/** Throws if another process has locked an empty file, which it may be about to write. */
async function rejectIfLocked(disk: Disk, path: string): Promise<void> {
  const file = await disk.open(path, "write");
  try {
    if (!file.tryLock("database")) throw new BoltError("BOLT_LOCKED", { path }, BEING_CREATED);
  } finally {
    await file.close();
  }
}

/**
 * Creates the file atomically. Of two concurrent callers, only one does so, because a second file
 * would replace a file that may already have commits.
 */
async function createDurably(disk: Disk, path: string, pageSize: number): Promise<void> {
  const temporaryPath = path + TEMPORARY_SUFFIX;
  const file = await claimFile(disk, temporaryPath, "database");
  if (file === undefined) throw new BoltError("BOLT_LOCKED", { path }, BEING_CREATED);

  let isRenamed = false;
  try {
    // Another caller may have finished the file before this caller got the lock.
    const existing = await disk.stat(path);
    if (existing !== undefined && existing.size > 0) return;

    await file.truncate(0);
    await writeInitialPages(file, pageSize);
    await file.sync();
    await disk.rename(temporaryPath, path);
    isRenamed = true;
    await disk.syncFolder(parentPath(path));
  } finally {
    // A failure to clean up must not hide the error that has led here.
    if (!isRenamed) await disk.removeFile(temporaryPath).catch(() => undefined);
    await file.close();
  }
}

/**
 * Writes the pages of a new file one by one. After a single write, Linux would count all of them as
 * written whenever a commit rewrites a meta page (see `WRITE_BYTES_MAX` in
 * `commit/page-writer.ts`).
 */
async function writeInitialPages(file: DiskFile, pageSize: number): Promise<void> {
  const bytes = encodeInitialPages(pageSize);
  for (let offset = 0; offset < bytes.length; offset += pageSize) {
    await file.write([bytes.subarray(offset, offset + pageSize)], offset);
  }
}

/**
 * Encodes two meta pages, an empty free list and an empty root leaf.
 *
 * Unlike bbolt, it seals the last two pages. The meta pages record that all pages are sealed, and
 * store the sum of the checksums of the tree's pages (`format/tree-sum.ts`).
 */
function encodeInitialPages(pageSize: number): Uint8Array {
  const bytes = new Uint8Array(INITIAL_PAGES * pageSize);
  const pageAt = (id: number): Uint8Array => bytes.subarray(id * pageSize, (id + 1) * pageSize);
  const encodeEmptyPage = (id: number, kind: number): void => {
    writePageHeader(pageAt(id), { id, kind, count: 0, pageCount: 1 });
    sealPage(pageAt(id), id);
  };

  encodeEmptyPage(FREE_LIST_ID, PageKind.freeList);
  encodeEmptyPage(ROOT_ID, PageKind.leaf);
  for (const txid of [0, 1]) {
    encodeMeta(pageAt(txid), txid, {
      pageSize,
      root: ROOT_ID,
      sequence: SEQUENCE_ZERO,
      freeList: FREE_LIST_ID,
      highWater: INITIAL_PAGES,
      txid,
      isAllSealed: true,
      // The root is the tree's only page. A sum is "adopted" only if it was first computed from an
      // existing file.
      treeSum: { value: checksumOf(pageAt(ROOT_ID), ROOT_ID), isAdopted: false },
    });
  }
  return bytes;
}
