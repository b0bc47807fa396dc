/** Lists, opens and closes the segments in the directory of a log. */
import { describeError } from "../../base/errors.ts";
import type { Disk, DiskEntry, DiskFile } from "../../base/platform/disk.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { WalError } from "./errors.ts";
import { segmentsAmong, segmentsFrom, type SegmentName } from "./segment-names.ts";

/** A segment whose file is open. */
export interface OpenSegment extends SegmentName {
  readonly file: DiskFile;
  /** The size of the file when it was opened, including any preallocated zeros. */
  readonly size: number;
}

/** Whether the directory holds a log, that is, a file that ends in `.wal` (etcd's `wal.Exist`). */
export async function walExists(disk: Disk, directory: string): Promise<boolean> {
  if ((await disk.stat(directory))?.kind !== "folder") return false;
  return (await disk.list(directory)).some(({ name }) => name.endsWith(".wal"));
}

/**
 * Returns the segments in a directory, oldest first. A directory that does not exist has none.
 *
 * @throws WalError `WAL_READ_IO`, also if a pipe or a device has the name of a segment
 */
export async function listSegments(disk: Disk, directory: string): Promise<SegmentName[]> {
  const entries = await listDirectory(disk, directory);
  // The kind `other` includes links, which may well lead to a regular file.
  const irregularNames = entries.filter(({ kind }) => kind === "other").map(({ name }) => name);
  for (const { name } of segmentsAmong(irregularNames)) {
    await rejectSpecialFile(disk, directory, name);
  }
  return segmentsAmong(entries.map(({ name }) => name));
}

/** Throws for a pipe, a socket or a device. Opening a named pipe would wait for ever. */
async function rejectSpecialFile(disk: Disk, directory: string, name: string): Promise<void> {
  const path = joinPath(directory, name);
  if ((await disk.stat(path))?.kind !== "other") return;
  const detail = `${path} has the name of a segment, but is a pipe, a socket or a device; move it out of the directory`;
  throw new WalError("WAL_READ_IO", detail, { segment: name });
}

async function listDirectory(disk: Disk, directory: string): Promise<readonly DiskEntry[]> {
  try {
    return await disk.list(directory);
  } catch (error) {
    if (error instanceof DiskError && error.code === "DISK_NOT_FOUND") return [];
    throw new WalError(
      "WAL_READ_IO",
      `${directory} cannot be listed (${describeError(error)})`,
      {},
      { cause: error },
    );
  }
}

/** Removes `/` and `/.` from the end of a path, so that a suffix such as `.tmp` can be added. */
export function withoutLastSlash(directory: string): string {
  return directory.replace(/(?<=[^/])(\/\.?)+$/, "");
}

/** Opens the segments that hold all entries after `index`, without locks (etcd's `OpenForRead`). */
export async function openForReading(
  disk: Disk,
  directory: string,
  index: number,
): Promise<OpenSegment[]> {
  const names = segmentsFrom(directory, await listSegments(disk, directory), index);
  return openSegments(names, ({ name }) => disk.open(joinPath(directory, name), "read"));
}

/**
 * Opens each segment with `open`, and finds its size. If one segment fails, all are closed again.
 *
 * @throws WalError `WAL_READ_IO`, or the `WalError` that `open` has thrown
 */
export async function openSegments(
  names: readonly SegmentName[],
  open: (name: SegmentName) => Promise<DiskFile>,
): Promise<OpenSegment[]> {
  const opened: OpenSegment[] = [];
  try {
    for (const name of names) {
      const file = await open(name);
      try {
        opened.push({ ...name, file, size: await file.size() });
      } catch (error) {
        await file.close();
        throw error;
      }
    }
    return opened;
  } catch (error) {
    await closeSegments(opened);
    if (error instanceof WalError) throw error;
    const failedName = names[opened.length]!.name;
    throw new WalError(
      "WAL_READ_IO",
      `${failedName} cannot be opened (${describeError(error)}); check the disk and the permissions and start again`,
      { segment: failedName },
      { cause: error },
    );
  }
}

export async function closeSegments(segments: readonly OpenSegment[]): Promise<void> {
  for (const { file } of segments) await file.close();
}

/**
 * Opens a segment for writing, and locks it.
 *
 * @throws WalError `WAL_LOCKED` if another process holds the lock
 */
export async function openLocked(disk: Disk, directory: string, name: string): Promise<DiskFile> {
  const file = await disk.open(joinPath(directory, name), "write");
  if (file.tryLock("segment")) return file;
  await file.close();
  throw new WalError(
    "WAL_LOCKED",
    `${joinPath(directory, name)} is locked by another process (Walnut or etcd); stop that process first: only one may use a data directory`,
    { segment: name },
  );
}

/** Returns the error for a disk that fails while a log is opened or repaired. */
export function openFailure(directory: string, error: DiskError): WalError {
  return new WalError(
    "WAL_WRITE_FAILED",
    `${directory} cannot be opened for writing (${error.message}); check the disk and start again`,
    {},
    { cause: error },
  );
}
