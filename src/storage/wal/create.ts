/**
 * Creates a log (etcd's `wal.Create`).
 *
 * A member that finds a log restarts, and a member that finds none bootstraps. So a crash must
 * never leave half of a log. The log is therefore built in `DIRECTORY.tmp`, and appears whole when
 * that directory is renamed. Unlike etcd, Walnut also syncs the temporary directory before that.
 *
 * Two processes may try to create the same log. The lock on the first segment decides which of them
 * goes on, and only the holder of that lock removes anything.
 */
import { checkBytes, equalBytes } from "../../base/binary/bytes.ts";
import { describeError } from "../../base/errors.ts";
import { SEGMENT_BYTES } from "../../base/limits.ts";
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import { joinPath, parentPath } from "../../base/platform/paths.ts";
import { claimFile, renameLockedDirectory } from "../../base/platform/publish.ts";
import { BEGINNING, checkLogArguments } from "./arguments.ts";
import { RecordEncoder } from "./format/encoder.ts";
import { WalError } from "./errors.ts";
import { walExists, withoutLastSlash } from "./segment-files.ts";
import { openWal } from "./open.ts";
import type { WalContents } from "./read.ts";
import { segmentName } from "./segment-names.ts";
import { removeStalePipelineFiles } from "./writing/segment-pipeline.ts";
import { WalWriter } from "./writer.ts";
import type { WalDependencies, WalOptions } from "./options.ts";
import { writeZeros } from "./writing/zeros.ts";

/**
 * Creates a log and opens it for writing. The parent of its directory must exist.
 *
 * @param metadata identifies the member and the cluster. It is written at the head of each segment
 * @throws WalError `WAL_EXISTS`; `WAL_LOCKED` while another call creates the log;
 *   `WAL_WRITE_FAILED`
 * @throws DiskError `DISK_UNSUPPORTED` if the directory is a mount point
 */
export async function createWal(
  dependencies: WalDependencies,
  directory: string,
  metadata: Uint8Array,
  options: WalOptions = {},
): Promise<WalWriter> {
  checkLogArguments("createWal", dependencies, directory, "write");
  const { disk } = dependencies;
  checkBytes(metadata, "the metadata");
  directory = withoutLastSlash(directory);
  await requireMissingOrEmptyDirectory(disk, directory);
  const temporaryDirectory = `${directory}.tmp`;
  const name = segmentName(0, 0);
  const segmentBytes = options.segmentBytes ?? SEGMENT_BYTES;

  // The first segment begins with checksum 0, the metadata, and a snapshot record of index 0. With
  // that record, a log without any real snapshot is opened like every other log.
  const encoder = new RecordEncoder(0);
  encoder.crcRecord();
  encoder.metadata(metadata);
  encoder.snapshot({ index: 0, term: 0, confState: undefined });

  /** The first segment, while this call holds its lock. */
  let file: DiskFile | undefined;
  let isRenamed = false;
  // Some file systems cannot rename a directory while a file in it is open. Step 5 then calls this
  // function.
  const giveUpLock = async (): Promise<void> => {
    const lockedFile = file;
    file = undefined;
    await lockedFile?.close();
  };
  try {
    // 1. Take the lock, and check again that no other process has created the log meanwhile.
    const isNewDirectory = await disk.makeFolder(temporaryDirectory);
    if (!isNewDirectory) await requireOnlyLeftovers(disk, temporaryDirectory);
    file = await claimFile(disk, joinPath(temporaryDirectory, name), "segment");
    if (file === undefined) {
      throw new WalError("WAL_LOCKED", `${directory} is being created by another call`, {
        segment: name,
      });
    }
    await requireMissingOrEmptyDirectory(disk, directory);

    // 2. Remove what a crash during an earlier attempt may have left.
    await file.truncate(0);
    for (const leftover of await disk.list(temporaryDirectory)) {
      if (leftover.name === name) continue;
      await disk.removeTree(joinPath(temporaryDirectory, leftover.name));
    }

    // 3. Preallocate the segment, which detects a full disk, and write its first records.
    await writeZeros(file, encoder.length, segmentBytes);
    await file.write([encoder.view()], 0);

    // 4. Sync the records, and then the segment's name. Both must be durable before the rename.
    await file.sync();
    await disk.syncFolder(temporaryDirectory);

    // 5. Rename the directory. Once its parent is synced, the log exists for good.
    await renameLockedDirectory(() => disk.rename(temporaryDirectory, directory), giveUpLock);
    isRenamed = true;
    await disk.syncFolder(parentPath(directory));
  } catch (error) {
    // Errors of the clean-up are ignored, because the first failure is the one to report.
    encoder.release();
    if (isRenamed) {
      await setAside(disk, directory);
    } else if (file !== undefined) {
      await disk.removeTree(temporaryDirectory).catch(() => undefined);
    }
    await file?.close().catch(() => undefined);

    // If the temporary directory has vanished, another process may have renamed it into the log.
    if (error instanceof DiskError && error.code === "DISK_NOT_FOUND") {
      await requireMissingOrEmptyDirectory(disk, directory);
    }
    if (error instanceof WalError) throw error;
    throw new WalError(
      "WAL_WRITE_FAILED",
      `${directory} could not be created (${describeError(error)})`,
      { segment: name },
      { cause: error },
    );
  }

  // If the lock was given up for the rename, the log must be opened and locked again.
  if (file === undefined) {
    encoder.release();
    const beforeChange = (found: WalContents): void => requireAsCreated(directory, found, metadata);
    const opened = await openWal(dependencies, directory, BEGINNING, { ...options, beforeChange });
    return opened.writer;
  }

  const start = {
    segments: [{ name, sequence: 0, index: 0, file }],
    metadata,
    crc: encoder.crc,
    offset: encoder.length,
    fileSize: Math.max(segmentBytes, encoder.length),
    hardState: undefined,
    lastIndex: 0,
  };
  encoder.release();
  return new WalWriter(dependencies, directory, start, options);
}

/**
 * Throws unless the log is still as this call has created it. While the segment was not locked,
 * another process may have replaced it or written to it.
 */
function requireAsCreated(directory: string, found: WalContents, metadata: Uint8Array): void {
  // A hard state of term 0 means that none was saved.
  const isUnused = found.entries.length === 0 && found.hardState.term === 0;
  if (isUnused && equalBytes(found.metadata, metadata)) return;
  const finding = `another process has written to ${directory} while it was created`;
  throw new WalError("WAL_EXISTS", {
    finding,
    advice: "open that log, or move the directory away",
  });
}

/** Throws if the temporary directory has a file that no earlier attempt can have left. */
async function requireOnlyLeftovers(disk: Disk, temporaryDirectory: string): Promise<void> {
  const files = await disk.list(temporaryDirectory);
  const foreignFile = files.find(({ name }) => !/\.(wal|tmp)$/.test(name));
  if (foreignFile === undefined) return;
  const finding = `a log is created in ${temporaryDirectory}, which contains ${foreignFile.name}`;
  throw new WalError("WAL_EXISTS", { finding, advice: "move that directory away" });
}

/**
 * Throws unless a rename can put the new log at `directory`, which must be missing or empty. The
 * preallocated files that a crash has left in a directory without segments are removed. Any other
 * file may be the user's, and stays.
 */
async function requireMissingOrEmptyDirectory(disk: Disk, directory: string): Promise<void> {
  if ((await disk.stat(directory)) === undefined) return;
  if ((await disk.isMountPoint?.(directory)) === true) {
    const inside = joinPath(directory, "wal");
    const detail = `cannot create a log in ${directory}: it is a mount point, and a log is created and repaired by renaming its directory; use a directory inside the volume, such as --wal-dir ${inside}`;
    throw new DiskError("DISK_UNSUPPORTED", directory, detail);
  }
  if (!(await walExists(disk, directory))) await removeStalePipelineFiles(disk, directory);
  const [occupant] = await disk.list(directory);
  if (occupant === undefined) return;
  const finding = `cannot create a log in ${directory}: it contains ${occupant.name}`;
  const advice = "open that log, or move the directory away";
  throw new WalError("WAL_EXISTS", { finding, advice });
}

/**
 * Renames a log whose creation has failed after the rename (etcd's `cleanupWAL`). Such a log may
 * not be durable, so the next start must not find it.
 */
async function setAside(disk: Disk, directory: string): Promise<void> {
  for (let i = 0; await disk.stat(directory).catch(() => undefined); i++) {
    try {
      await disk.rename(directory, `${directory}.broken.${i}`);
    } catch (error) {
      // Any other error means that the disk has failed, and nothing more can be done.
      const isNameTaken = error instanceof DiskError && error.code === "DISK_EXISTS";
      if (!isNameTaken) return;
    }
  }
}
