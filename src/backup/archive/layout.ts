/**
 * The files of an archive.
 *
 * An _archive_ is a local directory with snapshots and WAL segments, from which the tools read a
 * cluster's past. It has one of two origins. Walnut up to 0.7.0 wrote its backups in this form. And
 * a command that reads a continuous backup first fetches the part that it needs into this form
 * (`continuous/reading/fetch.ts`).
 *
 * | file                          | content                                                                                  |
 * | ----------------------------- | ---------------------------------------------------------------------------------------- |
 * | `wal/SEQUENCE-INDEX.wal`      | segments of the log under their own names                                                |
 * | `times/SEQUENCE-INDEX.txt`    | when the entries of that segment arrived (`arrival-times.ts`)                            |
 * | `snapshots/INDEX-REVISION.db` | the database with all entries up to INDEX, and its SHA-256, as `snapshot save` writes it |
 * | `archive.json`                | the member and its cluster, and the time of the last snapshot                            |
 * | `carried.txt`                 | names of the files that the archiver has copied to other storage (`carried-list.ts`)     |
 * | `partial/`                    | a marker for each partial copy that was fetched (`fetch.ts`)                             |
 *
 * All numbers in names have 16 hexadecimal digits. Files whose names end with `.tmp` are
 * incomplete.
 */
import { hexText, textFromUtf8 } from "../../base/binary/text.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { parseSegmentName, type SegmentName } from "../../storage/wal/segment-names.ts";

export const WAL_DIRECTORY = "wal";
export const TIMES_DIRECTORY = "times";
export const SNAPSHOTS_DIRECTORY = "snapshots";
export const PARTIAL_DIRECTORY = "partial";
export const STATE_FILE = "archive.json";
export const CARRIED_FILE = "carried.txt";

/** Suffix of a file that is being written. */
export const UNFINISHED_SUFFIX = ".tmp";

/**
 * A snapshot's file name and its parts: the last entry that the snapshot contains, and the revision
 * of its keys.
 */
export interface SnapshotName {
  readonly name: string;
  readonly index: number;
  readonly revision: number;
}

const SNAPSHOT_PATTERN = /^([0-9a-f]{16})-([0-9a-f]{16})\.db$/;

/** Returns the file name for the snapshot of an entry and a revision. */
export function snapshotName(index: number, revision: number): SnapshotName {
  return { name: `${hexText(index, 16)}-${hexText(revision, 16)}.db`, index, revision };
}

/** Parses a file name. Returns undefined if it is not the name of a snapshot. */
export function parseSnapshotName(name: string): SnapshotName | undefined {
  const match = SNAPSHOT_PATTERN.exec(name);
  if (match === null) return undefined;
  return { name, index: Number.parseInt(match[1]!, 16), revision: Number.parseInt(match[2]!, 16) };
}

/** Returns the name of the file with the arrival times of a segment. */
export function timesName(segment: Pick<SegmentName, "name">): string {
  return segment.name.replace(/\.wal$/, ".txt");
}

/** Returns the segment to which a file with arrival times belongs, or undefined for other files. */
export function segmentOfTimes(name: string): SegmentName | undefined {
  return name.endsWith(".txt") ? parseSegmentName(name.replace(/\.txt$/, ".wal")) : undefined;
}

/** Lists the snapshots of an archive, oldest first. A missing directory counts as empty. */
export async function listSnapshots(disk: Disk, archive: string): Promise<SnapshotName[]> {
  const names = await listNames(disk, joinPath(archive, SNAPSHOTS_DIRECTORY));
  return names
    .map(parseSnapshotName)
    .filter((snapshot) => snapshot !== undefined)
    .sort((a, b) => a.index - b.index || a.revision - b.revision);
}

/** Lists the segments that have a file with arrival times, oldest first. */
export async function listTimes(disk: Disk, archive: string): Promise<SegmentName[]> {
  const names = await listNames(disk, joinPath(archive, TIMES_DIRECTORY));
  return names
    .map(segmentOfTimes)
    .filter((segment) => segment !== undefined)
    .sort((a, b) => a.sequence - b.sequence);
}

/** Lists the names in a directory. A missing directory counts as empty. */
export async function listNames(disk: Disk, directory: string): Promise<string[]> {
  try {
    return (await disk.list(directory)).map(({ name }) => name);
  } catch (error) {
    if (error instanceof DiskError && error.code === "DISK_NOT_FOUND") return [];
    throw error;
  }
}

/** Reads a file, or its last `bytesMax` bytes, as text. Returns undefined if it does not exist. */
export async function maybeReadText(
  disk: Disk,
  path: string,
  bytesMax = Infinity,
): Promise<string | undefined> {
  if ((await disk.stat(path)) === undefined) return undefined;
  const file = await disk.open(path, "read");
  try {
    const size = await file.size();
    const bytes = new Uint8Array(Math.min(size, bytesMax));
    const bytesRead = await file.read(bytes, size - bytes.length);
    return textFromUtf8(bytes.subarray(0, bytesRead));
  } finally {
    await file.close();
  }
}
