/**
 * Opens WAL segments for a tool that reads them while a server runs. The server can purge (delete)
 * an old segment at any time, also after the reader has listed the segment and before the reader
 * opens it.
 */
import type { Disk, DiskFile } from "../../../base/platform/disk.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import { joinPath } from "../../../base/platform/paths.ts";
import { listSegments } from "../segment-files.ts";
import type { SegmentName } from "../segment-names.ts";

/**
 * Opens a segment for reading. Returns undefined if the segment has been purged.
 *
 * @throws DiskError, including `DISK_NOT_FOUND` where no purge explains the missing file: for a
 *   broken link, or if no later segment is left
 */
export async function maybeOpenSegment(
  disk: Disk,
  directory: string,
  segment: SegmentName,
): Promise<DiskFile | undefined> {
  try {
    return await disk.open(joinPath(directory, segment.name), "read");
  } catch (error) {
    if (!(error instanceof DiskError) || error.code !== "DISK_NOT_FOUND") throw error;
    // A purge deletes the oldest segments first, so only newer segments can be left.
    const [oldest] = await listSegments(disk, directory);
    const isPurged = oldest !== undefined && oldest.sequence > segment.sequence;
    if (isPurged) return undefined;
    throw error;
  }
}
