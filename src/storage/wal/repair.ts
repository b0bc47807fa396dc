/**
 * Truncates the torn end that a crash has left in the last segment (etcd's `wal.Repair`).
 *
 * A repair removes only what `damage/torn-or-corrupt.ts` has judged to be a torn write, and keeps a
 * copy of it. Corruption is never repaired, because that would drop acknowledged entries. `openWal`
 * repairs by itself, whereas etcd's start calls `Repair` after `ReadAll` has failed.
 */
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { checkLogArguments } from "./arguments.ts";
import { WalError } from "./errors.ts";
import {
  closeSegments,
  listSegments,
  openFailure,
  openLocked,
  openSegments,
  type OpenSegment,
} from "./segment-files.ts";
import type { WalDependencies } from "./options.ts";
import { ACCEPT_ALL_GAPS, readLog, type LogEnd } from "./reading/reader.ts";
import { brokenName, segmentsWithoutGap } from "./segment-names.ts";
import { START_CHUNK_BYTES } from "./reading/segment-stream.ts";
import type { DamagedTail } from "./damage/torn-or-corrupt.ts";
import { SummarySink } from "./verify.ts";

/**
 * What `repairWal`, or the opening of a log, found and removed at its end. Offsets and sizes are in
 * bytes.
 */
export interface RepairReport {
  /** The name of the last segment. */
  readonly segment: string;
  /** Whether anything was truncated. */
  readonly changed: boolean;
  /** The offset at which the last good record of the segment ends. */
  readonly offset: number;
  /** The size of the torn end, without the zeros after it. */
  readonly bytesRemoved: number;
  /** The name of the copy of the segment from before the repair, if anything was truncated. */
  readonly brokenCopy: string | undefined;
  readonly damagedTail: DamagedTail | undefined;
}

/**
 * Truncates the torn end of a log, and changes nothing else. A copy of the segment stays as
 * `NAME.broken`.
 *
 * @throws WalError if the log is damaged in any other way, which cannot be repaired
 */
export async function repairWal(
  dependencies: WalDependencies,
  directory: string,
): Promise<RepairReport> {
  checkLogArguments("repairWal", dependencies, directory, "write");
  const { disk, clock, log } = dependencies;
  const names = segmentsWithoutGap(await listSegments(disk, directory));
  if (names.length === 0) throw new WalError("WAL_NOT_FOUND", `there is no log in ${directory}`);
  const segments = await openSegments(names, ({ name }) => openLocked(disk, directory, name));
  try {
    // A repair does not know the snapshot from which the member starts, so it accepts any gap in
    // the indexes. It needs only the end of the log, and ignores what the sink collects.
    const options = { openAt: ACCEPT_ALL_GAPS };
    const { end } = await readLog(clock, segments, () => new SummarySink(), options);
    const report = await truncateDamagedTail(disk, directory, segments.at(-1)!, end);
    log.info("repaired", { ...report });
    return report;
  } catch (error) {
    throw error instanceof DiskError ? openFailure(directory, error) : error;
  } finally {
    await closeSegments(segments);
  }
}

/**
 * Copies the last segment to `NAME.broken`, and truncates it after its last good record. Does
 * nothing if only zeros follow that record.
 */
export async function truncateDamagedTail(
  disk: Disk,
  directory: string,
  segment: OpenSegment,
  end: LogEnd,
): Promise<RepairReport> {
  const { name, file } = segment;
  // The torn bytes are `[offset, dirtyEnd)`. Only zeros follow them.
  const { offset, dirtyEnd, damagedTail } = end;
  const bytesRemoved = dirtyEnd - offset;
  const report = { segment: name, offset, bytesRemoved, damagedTail };
  if (bytesRemoved === 0) return { ...report, changed: false, brokenCopy: undefined };

  // 1. Make the copy and its name durable before the original loses anything.
  const brokenCopy = brokenName(name);
  const copy = await disk.open(joinPath(directory, brokenCopy), "replace");
  try {
    await copyBytes(file, copy, dirtyEnd);
    await copy.sync();
  } finally {
    await copy.close();
  }
  await disk.syncFolder(directory);

  // 2. Truncate and sync, so that no crash can bring the torn bytes back behind new records.
  await file.truncate(offset);
  await file.sync();
  return { ...report, changed: true, brokenCopy };
}

/**
 * Whether the log's torn end has been cut off already. Such a log still reads as torn: a repair
 * leaves no zeros after the last record, so that the next start learns of the loss. The repair
 * shows only in its `.broken` copy of the segment, which still has the bytes that were cut off.
 */
export async function wasRepaired(
  disk: Disk,
  directory: string,
  tail: DamagedTail | undefined,
): Promise<boolean> {
  // A `short-file` is a segment that ends with its last record, without the usual zeros.
  if (tail?.kind !== "short-file") return false;
  const copy = await disk.stat(joinPath(directory, brokenName(tail.segment)));
  return copy !== undefined && copy.size > tail.offset;
}

/** Copies the first `size` bytes of a file to the same offsets of another file, or of itself. */
export async function copyBytes(from: DiskFile, to: DiskFile, size: number): Promise<void> {
  const buffer = new Uint8Array(Math.min(size, START_CHUNK_BYTES));
  for (let at = 0; at < size; at += buffer.length) {
    const piece = buffer.subarray(0, Math.min(buffer.length, size - at));
    const readBytes = await from.read(piece, at);
    if (readBytes !== piece.length) {
      const detail = `${from.path}: only ${readBytes} of ${piece.length} bytes could be read at byte ${at}`;
      throw new WalError("WAL_READ_IO", detail, { offset: at });
    }
    await to.write([piece], at);
  }
}
