/**
 * Copies a `db`, even while a running server has it locked and writes to it.
 *
 * A copy that overlaps a commit could mix the pages of two transactions. But bolt never overwrites
 * a page of the newest committed transaction, and each commit changes one of the two meta pages. So
 * a copy is consistent if the meta pages are the same before and after it. If they have changed,
 * the copy begins again.
 */
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import { mebibytes } from "../../base/units.ts";
import { decodeMeta, META_END, PAGE_BYTES_MAX, PAGE_BYTES_MIN } from "../bolt/format/format.ts";

/** Reports the progress of a copy after each chunk. A new attempt counts from zero again. */
export type OnCopyProgress = (bytesDone: number, bytesTotal: number) => void;

/** The most attempts to copy the file of a running server. */
const COPY_ATTEMPTS_MAX = 20;
const CHUNK_BYTES = mebibytes(4);

/**
 * A saved snapshot is a database followed by its SHA-256. The size of a database is a multiple of
 * its page size, and so of a sector. A remainder of `DIGEST_BYTES` therefore reveals the digest.
 */
const DIGEST_BYTES = 32;
const SECTOR_BYTES = 512;

/**
 * Whether a server has this `db` open, and so holds its lock.
 *
 * @throws DiskError
 */
export async function isDatabaseInUse(disk: Disk, path: string): Promise<boolean> {
  const file = await disk.open(path, "read");
  try {
    return !file.tryLock("database-shared");
  } finally {
    await file.close();
  }
}

/**
 * Copies a `db`, or the database in a saved snapshot without its digest. The copy replaces any file
 * at `targetPath`, and is not synced.
 *
 * @returns false if a server changes the file faster than it can be copied. The target is useless
 *   then.
 * @throws DiskError
 */
export async function copyDatabaseFile(
  disk: Disk,
  sourcePath: string,
  targetPath: string,
  onProgress?: OnCopyProgress,
): Promise<boolean> {
  const source = await disk.open(sourcePath, "read");
  try {
    // A running server holds the exclusive lock, so this attempt then fails. If it succeeds, the
    // shared lock keeps a server from starting during the copy.
    const isServerRunning = !source.tryLock("database-shared");
    const target = await disk.open(targetPath, "replace");
    try {
      if (isServerRunning) return await copyRunningDatabase(source, target, onProgress);

      // The result can be ignored: if the file has become shorter, opening the copy detects that.
      await copyOnce(source, target, onProgress);
      return true;
    } finally {
      await target.close();
    }
  } finally {
    await source.close();
  }
}

/**
 * Copies the `db` of a running server between two open files, and begins again after each commit.
 *
 * @returns false if no attempt has produced a consistent copy
 */
export async function copyRunningDatabase(
  source: DiskFile,
  target: DiskFile,
  onProgress?: OnCopyProgress,
): Promise<boolean> {
  for (let attempt = 0; attempt < COPY_ATTEMPTS_MAX; attempt++) {
    const idsBefore = await readTransactionIds(source);
    if (idsBefore === undefined) continue;

    const isUnchanged = async (): Promise<boolean> =>
      (await readTransactionIds(source)) === idsBefore;
    const isComplete = await copyOnce(source, target, onProgress, isUnchanged);
    if (isComplete) return true;
  }
  return false;
}

/**
 * Makes one attempt to copy the database, and returns whether it has reached the end.
 *
 * @param isUnchanged called after each chunk. The attempt ends early if it returns false.
 */
async function copyOnce(
  source: DiskFile,
  target: DiskFile,
  onProgress: OnCopyProgress | undefined,
  isUnchanged?: () => Promise<boolean>,
): Promise<boolean> {
  // Each attempt reads the size again, because a commit may have grown the file.
  const fileBytes = await source.size();
  const hasDigest = fileBytes % SECTOR_BYTES === DIGEST_BYTES;
  const databaseBytes = hasDigest ? fileBytes - DIGEST_BYTES : fileBytes;

  const buffer = new Uint8Array(Math.min(CHUNK_BYTES, databaseBytes));
  let offset = 0;
  while (offset < databaseBytes) {
    const chunkBytes = Math.min(buffer.length, databaseBytes - offset);
    const bytesRead = await source.read(buffer.subarray(0, chunkBytes), offset);
    if (bytesRead === 0) return false;
    await target.write([buffer.subarray(0, bytesRead)], offset);
    offset += bytesRead;

    const hasChanged = (await isUnchanged?.()) === false;
    if (hasChanged) return false;
    onProgress?.(offset, databaseBytes);
  }
  return true;
}

/**
 * Returns the transaction IDs of both meta pages, as a text that every commit changes. Returns
 * undefined if either page is invalid, as it may be while a commit is writing it.
 */
async function readTransactionIds(file: DiskFile): Promise<string | undefined> {
  const firstMeta = await maybeReadMeta(file, 0);
  if (firstMeta === undefined) return undefined;
  const secondMeta = await maybeReadMeta(file, firstMeta.pageSize);
  if (secondMeta === undefined) return undefined;
  return `${firstMeta.txid} ${secondMeta.txid}`;
}

/** Reads the meta page at an offset. Returns undefined if there is no valid meta page. */
async function maybeReadMeta(
  file: DiskFile,
  offset: number,
): Promise<{ pageSize: number; txid: number } | undefined> {
  const bytes = new Uint8Array(META_END);
  const bytesRead = await file.read(bytes, offset);
  const decoded = decodeMeta(bytes.subarray(0, bytesRead));
  if (decoded.kind !== "meta") return undefined;

  const { pageSize, txid } = decoded.meta;
  const hasValidPageSize = pageSize >= PAGE_BYTES_MIN && pageSize <= PAGE_BYTES_MAX;
  return hasValidPageSize ? { pageSize, txid } : undefined;
}
