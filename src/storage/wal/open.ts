/**
 * Opens an existing log for writing: etcd's `wal.Open` and `ReadAll`, and `Repair` if it is needed.
 *
 * Which segments does a restart read? A member reads its log twice:
 *
 * 1. It must first choose a snapshot, and may use only a snapshot that the log has recorded. So
 *    `readHistory` reads all segments, even those that a snapshot has made unnecessary, but keeps
 *    only a summary. It skips only the segments before a gap in the sequence numbers. etcd calls
 *    `ValidSnapshotEntries` for this.
 * 2. It then opens the log at that snapshot, here. This reads the last segment whose name has an
 *    index at or below the snapshot's index, and all later segments (`segmentsFrom`). The entries
 *    after the snapshot and the last hard state go to raft.
 *
 * Nothing is changed before all of these segments have been read and checked. So a log that is
 * rejected stays as it was, for whoever has to recover it.
 */
import { SECTOR_BYTES, SEGMENT_BYTES } from "../../base/limits.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import { parentPath } from "../../base/platform/paths.ts";
import {
  BEGINNING,
  checkLogArguments,
  checkSnapshotPoint,
  type SnapshotPoint,
} from "./arguments.ts";
import {
  closeSegments,
  listSegments,
  openFailure,
  openLocked,
  openSegments,
  withoutLastSlash,
  type OpenSegment,
} from "./segment-files.ts";
import { readContents, type ContentsOptions, type WalContents } from "./read.ts";
import type { LogEnd } from "./reading/reader.ts";
import { copyBytes, truncateDamagedTail, wasRepaired } from "./repair.ts";
import { segmentsFrom } from "./segment-names.ts";
import { removeStalePipelineFiles } from "./writing/segment-pipeline.ts";
import { WalWriter } from "./writer.ts";
import type { WalDependencies, WalOptions } from "./options.ts";
import { writeZeros } from "./writing/zeros.ts";

/** Options of `openWal`, in addition to those of the writer. */
export interface OpenOptions extends WalOptions, ContentsOptions {
  /**
   * Called after the log was read, and before anything is changed. If it throws, the opening fails
   * and the log stays unchanged.
   */
  readonly beforeChange?: ((contents: WalContents) => void | Promise<void>) | undefined;
}

/**
 * Opens a log for writing, and returns its writer and its contents after a snapshot. It locks and
 * reads the segments, and truncates a torn end. When it resolves, everything that was read is
 * durable.
 *
 * @param from the snapshot after which entries are returned; by default the beginning of the log
 * @throws WalError. If the error reports corruption, nothing was changed
 */
export function openWal(
  dependencies: WalDependencies,
  directory: string,
  from: SnapshotPoint = BEGINNING,
  options: OpenOptions = {},
): Promise<{ writer: WalWriter; contents: WalContents }> {
  return openWalWithin(Infinity, dependencies, directory, from, options);
}

/**
 * `openWal` with a memory budget, for a member. The package does not publish it.
 *
 * @param keptBytesMax if the segments between the first and the last have more bytes than this, the
 *   data of the entries stays on the disk. The entries are then `FiledEntry`s, which read their
 *   data from a segment when it is used (`filed-entry.ts`)
 */
export async function openWalWithin(
  keptBytesMax: number,
  dependencies: WalDependencies,
  directory: string,
  from: SnapshotPoint,
  options: OpenOptions,
): Promise<{ writer: WalWriter; contents: WalContents }> {
  checkLogArguments("openWal", dependencies, directory, "write");
  const snapshot = checkSnapshotPoint("openWal", from);
  const { disk, clock, log } = dependencies;

  // 1. Choose the segments by their names, and lock them.
  const names = segmentsFrom(directory, await listSegments(disk, directory), snapshot.index);
  const segments = await openSegments(names, ({ name }) => openLocked(disk, directory, name));
  try {
    // 2. Read and check every record, and give the caller its chance to reject the log.
    const { contents, end } = await readContents(
      clock,
      directory,
      segments,
      snapshot,
      options,
      keptBytesMax,
    );
    await options.beforeChange?.({ ...contents, repaired: undefined });

    // 3. Truncate a torn end, so that new records follow the last valid record.
    const lastSegment = segments.at(-1)!;
    if (await wasRepaired(disk, directory, end.damagedTail)) {
      log.warn("a repair has cut a torn end off the WAL: continuing after the last whole entry", {
        segment: lastSegment.name,
        "last-index": end.damagedTail!.lastIndex,
      });
    } else if (end.damagedTail !== undefined) {
      log.warn("the WAL has a damaged end", { ...end.damagedTail });
    }
    const repair = await truncateDamagedTail(disk, directory, lastSegment, end);

    // 4. Make durable what was read. The previous process may have died before it had synced its
    //    last records, the name of its last segment, or the name of the log's directory.
    const fileSize = await rewriteSegment(lastSegment, end, options.segmentBytes ?? SEGMENT_BYTES);
    await removeStalePipelineFiles(disk, directory);
    await disk.syncFolder(directory);
    await disk.syncFolder(parentPath(withoutLastSlash(directory)));

    // 5. Continue the log where the reader has stopped.
    const { metadata, crc, offset, hardState, rules } = end;
    const lastIndex = Math.max(end.lastIndex, snapshot.index);
    const start = { segments, metadata, crc, offset, fileSize, hardState, rules, lastIndex };
    const writer = new WalWriter(dependencies, directory, start, options);
    return { writer, contents: { ...contents, repaired: repair.changed ? repair : undefined } };
  } catch (error) {
    await closeSegments(segments);
    throw error instanceof DiskError ? openFailure(directory, error) : error;
  }
}

/**
 * Writes the valid bytes of the last segment again, fills the rest with zeros, and syncs the file.
 * Returns the new size of the file.
 *
 * A sync alone would not do. After a failed sync, the operating system may treat pages as clean
 * that never reached the disk. They read correctly until the next power failure. etcd only zeroes
 * the rest of the file.
 */
async function rewriteSegment(
  { file }: OpenSegment,
  end: LogEnd,
  segmentBytes: number,
): Promise<number> {
  // Even a full segment gets some zeros, so that the file does not end with a record. A last
  // segment that ends that way can look as if a crash had cut it short
  // (`damage/torn-or-corrupt.ts`).
  const nextSectorBoundary = Math.ceil((end.offset + 1) / SECTOR_BYTES) * SECTOR_BYTES;
  const fileSize = Math.max(segmentBytes, nextSectorBoundary);
  await copyBytes(file, file, end.offset);
  await writeZeros(file, end.offset, fileSize);
  await file.sync();
  return fileSize;
}
