/**
 * Copies the open segment and its times for the archive command, which needs files that do not change while it reads them. The copies are
 * not synced: they are made again after a crash, and a sync would delay a server on the same disk.
 */
import { utf8FromText } from "../../base/binary/text.js";
import { joinPath, type Disk } from "../../base/platform/disk.js";
import { SegmentFollower } from "../../storage/wal/follow/segment-follower.js";
import type { SegmentName } from "../../storage/wal/index.js";
import { formatArrival, readArrivals } from "./arrival-times.js";
import { listNames, PARTIAL_FOLDER, WAL_FOLDER } from "./layout.js";
import { END } from "./segment-copy.js";
import type { Throttle } from "./throttle.js";

/** Copies the arrival times of a segment to `partial/NAME`. */
export async function copyOpenTimes(disk: Disk, archive: string, segment: SegmentName, name: string): Promise<void> {
  const text = (await readArrivals(disk, archive, segment)).map(formatArrival).join("");
  const copy = await disk.open(joinPath(archive, PARTIAL_FOLDER, name), "replace");
  try {
    if (text !== "") await copy.write([utf8FromText(text)], 0);
  } finally {
    await copy.close();
  }
}

/** Copies the complete records of a segment to `partial/NAME`. */
export async function copyOpenSegment(
  disk: Disk,
  archive: string,
  segment: SegmentName,
  name: string,
  throttle: Throttle,
): Promise<void> {
  const source = await disk.open(joinPath(archive, WAL_FOLDER, segment.name), "read");
  try {
    const copy = await disk.open(joinPath(archive, PARTIAL_FOLDER, name), "replace");
    try {
      const follower = new SegmentFollower(source, segment);
      for (let records = await follower.next(); records !== undefined; records = await follower.next()) {
        await copy.write([records.bytes], records.offset);
        await throttle.spend(records.bytes.length);
      }
      await copy.write([END], follower.position.offset);
    } finally {
      await copy.close();
    }
  } finally {
    await source.close();
  }
}

/** Empties the folder `partial`. */
export async function removePartials(disk: Disk, archive: string): Promise<void> {
  const folder = joinPath(archive, PARTIAL_FOLDER);
  for (const name of await listNames(disk, folder)) await disk.removeFile(joinPath(folder, name));
}
