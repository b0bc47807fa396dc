/**
 * Interprets the names in `carried.txt`. That file lists the files that the archiver of Walnut up
 * to 0.7.0 has copied to other storage, with a command that the user gave it. `walnut archive
 * fetch` reads the list to get them back.
 *
 * The segment that was still growing, and its arrival times, were copied repeatedly, alternating
 * between `NAME.partial1` and `NAME.partial2`. The list names only the newest complete copy, until
 * the finished file replaces it.
 */
import { joinPath } from "../../base/platform/paths.ts";
import { parseSegmentName } from "../../storage/wal/segment-names.ts";
import {
  CARRIED_FILE,
  parseSnapshotName,
  segmentOfTimes,
  SNAPSHOTS_DIRECTORY,
  TIMES_DIRECTORY,
  WAL_DIRECTORY,
} from "./layout.ts";

const PARTIAL_SUFFIX = /\.partial[12]$/;

/** Whether a name is that of a partial copy. */
export function isPartial(name: string): boolean {
  return PARTIAL_SUFFIX.test(name);
}

/** Returns the name without the suffix of a partial copy. */
export function finishedName(name: string): string {
  return name.replace(PARTIAL_SUFFIX, "");
}

/** Returns the path of a finished file, relative to the archive's directory. */
export function pathInArchive(name: string): string {
  if (name === CARRIED_FILE) return name;
  if (parseSnapshotName(name) !== undefined) return joinPath(SNAPSHOTS_DIRECTORY, name);
  return joinPath(segmentOfTimes(name) === undefined ? WAL_DIRECTORY : TIMES_DIRECTORY, name);
}

/**
 * Whether a line of the list is the name of an archive's file. The list comes from other storage,
 * so no other line may become a part of a path or a command.
 */
export function isCarriedName(name: string): boolean {
  const finished = finishedName(name);
  return (
    parseSnapshotName(name) !== undefined ||
    parseSegmentName(finished) !== undefined ||
    segmentOfTimes(finished) !== undefined
  );
}
