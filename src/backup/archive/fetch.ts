/**
 * `walnut archive fetch` fetches the files that the archiver of Walnut up to 0.7.0 has copied to
 * other storage, with the user's `--restore-command`. It fetches the list of the files first, and
 * then the files that a recovery needs.
 *
 * A _partial copy_ is a copy of a segment, or of its arrival times, from when that file was still
 * growing (`carried-list.ts`). It gets the name of the finished file, so that all tools read it. An
 * empty file of that name in `partial/` marks it, so that the next fetch replaces it. The marker is
 * durable before the copy appears, and is removed only after the finished file has replaced the
 * copy.
 */
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath, parentPath } from "../../base/platform/paths.ts";
import { makeDirectories } from "../../base/platform/make-directories.ts";
import { parseSegmentName } from "../../storage/wal/segment-names.ts";
import { finishedName, isCarriedName, isPartial, pathInArchive } from "./carried-list.ts";
import { bestSnapshot } from "./coverage.ts";
import { ArchiveError } from "./errors.ts";
import {
  CARRIED_FILE,
  listNames,
  maybeReadText,
  parseSnapshotName,
  PARTIAL_DIRECTORY,
  segmentOfTimes,
  SNAPSHOTS_DIRECTORY,
  TIMES_DIRECTORY,
  UNFINISHED_SUFFIX,
  WAL_DIRECTORY,
} from "./layout.ts";
import { readState, writeState } from "./state.ts";

/** The number of characters that an error shows of an invalid line of the list. */
const SHOWN_CHARS_MAX = 100;

/**
 * Runs the restore command, which copies the file `name` to `path`. It rejects if the command
 * fails. The path is relative to the archive's directory.
 */
export type RunCommand = (path: string, name: string) => Promise<void>;

/** The names of the files that a fetch has dealt with. */
export interface FetchedFiles {
  readonly fetched: readonly string[];
  /** The files that were in the directory already. */
  readonly present: readonly string[];
}

/**
 * Fetches the needed files that the directory lacks. Fetched files stay if a command fails, so a
 * second run continues where the first has stopped.
 *
 * @param from the earliest entry after which the state must be recoverable. Without it, only the
 *   states from the newest snapshot on must be.
 * @throws ArchiveError `ARCHIVE_NOT_FOUND`, `ARCHIVE_FETCH_FAILED`, `ARCHIVE_LIST_INVALID`
 */
export async function fetchArchive(
  disk: Disk,
  archive: string,
  run: RunCommand,
  from: number | undefined,
  onFile: (done: number, total: number) => void = () => undefined,
): Promise<FetchedFiles> {
  await makeDirectories(disk, archive);
  for (const directory of [
    WAL_DIRECTORY,
    TIMES_DIRECTORY,
    SNAPSHOTS_DIRECTORY,
    PARTIAL_DIRECTORY,
  ]) {
    await disk.makeFolder(joinPath(archive, directory));
  }

  // 1. Choose the files. A partial copy from an earlier fetch is always fetched again.
  const listedNames = await fetchList(disk, archive, run);
  const markerDirectory = joinPath(archive, PARTIAL_DIRECTORY);
  const markedNames = new Set(await listNames(disk, markerDirectory));
  const neededNames = new Set(neededFiles(listedNames.map(finishedName), from));
  const wantedNames = listedNames.filter(
    (name) => neededNames.has(finishedName(name)) || markedNames.has(finishedName(name)),
  );

  // 2. Fetch each file that is not complete in the directory yet.
  const fetched: string[] = [];
  const present: string[] = [];
  for (const [position, name] of wantedNames.entries()) {
    onFile(position, wantedNames.length);
    const finished = finishedName(name);
    const path = joinPath(archive, pathInArchive(finished));
    const isMarked = markedNames.has(finished);
    if (!isMarked && (await disk.stat(path)) !== undefined) {
      present.push(name);
      continue;
    }

    const markerPath = joinPath(markerDirectory, finished);
    if (isPartial(name)) await createMarker(disk, markerPath);
    await publish(disk, await fetchTemporary(disk, archive, run, name));
    if (!isPartial(name) && isMarked) await disk.removeFile(markerPath);
    fetched.push(name);
  }
  onFile(wantedNames.length, wantedNames.length);

  // 3. Write `archive.json`, by which the tools recognize an archive.
  if ((await readState(disk, archive)) === undefined) {
    await writeState(disk, archive, {
      format: 1,
      memberId: "",
      clusterId: "",
      snapshotAt: 0,
      gaps: [],
    });
  }
  return { fetched, present };
}

/**
 * Returns the files among `names` that are needed to recover any state from the entry `from` on:
 * the last snapshot up to that entry, and all later files. Without `from`, that is the newest
 * snapshot. Without such a snapshot, all files are needed.
 */
export function neededFiles(names: readonly string[], from: number | undefined): string[] {
  const snapshots = names
    .map(parseSnapshotName)
    .filter((snapshot) => snapshot !== undefined)
    .sort((a, b) => a.index - b.index);
  const segments = names
    .map(parseSegmentName)
    .filter((segment) => segment !== undefined)
    .sort((a, b) => a.sequence - b.sequence);
  const base = bestSnapshot(snapshots, from === undefined ? undefined : { index: from });
  if (base === undefined) return [...names];

  // Readers also need the segment with the last entry of the snapshot. So a segment is too old only
  // if the next segment begins at that entry or earlier.
  const oldSegments = segments.filter(
    (_segment, position) => (segments[position + 1]?.index ?? Infinity) <= base.index,
  );
  const oldSnapshots = snapshots.filter(({ index }) => index < base.index);
  const oldNames = new Set([...oldSnapshots, ...oldSegments].map(({ name }) => name));

  // A file with arrival times is needed if its segment is.
  return names.filter((name) => !oldNames.has(segmentOfTimes(name)?.name ?? name));
}

/**
 * Fetches `carried.txt`, and returns the names in it. The list comes from other storage, so it is
 * checked before it is used or replaces the list in the directory.
 */
async function fetchList(disk: Disk, archive: string, run: RunCommand): Promise<string[]> {
  const temporary = await fetchTemporary(disk, archive, run, CARRIED_FILE);
  const lines = (await maybeReadText(disk, temporary))?.split("\n") ?? [];
  const invalidAt = lines.findIndex((line) => line !== "" && !isCarriedName(line));
  if (invalidAt >= 0) {
    await disk.removeFile(temporary);
    const quote = JSON.stringify(lines[invalidAt]!.slice(0, SHOWN_CHARS_MAX));
    throw new ArchiveError(
      "ARCHIVE_LIST_INVALID",
      `line ${invalidAt + 1} of the fetched ${CARRIED_FILE} is not the name of an archive's file: ${quote}. ` +
        "Nothing was fetched. Check that --restore-command copies the file %f to the path %p. If it does, the list in the storage was " +
        "damaged or changed: remove the line there, then run `walnut archive fetch` again",
    );
  }
  await publish(disk, temporary);
  return lines.filter((line) => line !== "");
}

/** Lets the command write a file under a temporary name, and returns its path. */
async function fetchTemporary(
  disk: Disk,
  archive: string,
  run: RunCommand,
  name: string,
): Promise<string> {
  const path = pathInArchive(finishedName(name));
  const temporary = joinPath(archive, path + UNFINISHED_SUFFIX);
  // A file that an interrupted command has left must not be taken for this command's result.
  if ((await disk.stat(temporary)) !== undefined) await disk.removeFile(temporary);
  try {
    await run(path + UNFINISHED_SUFFIX, name);
  } catch (error) {
    throw new ArchiveError(
      "ARCHIVE_FETCH_FAILED",
      `cannot fetch ${name}: ${error instanceof Error ? error.message : String(error)}. ` +
        "Check that --restore-command copies the file %f to the path %p, then run `walnut archive fetch` again: it continues",
    );
  }
  if ((await disk.stat(temporary))?.kind !== "file") {
    throw new ArchiveError(
      "ARCHIVE_NOT_FOUND",
      `the restore command succeeded for ${name}, but did not write ${temporary}`,
    );
  }
  return temporary;
}

/** Durably creates the empty file that marks a partial copy. */
async function createMarker(disk: Disk, path: string): Promise<void> {
  const file = await disk.open(path, "replace");
  await file.close();
  await disk.syncFolder(parentPath(path));
}

/** Syncs a fetched file, and then gives it its final name, so that it never appears incomplete. */
async function publish(disk: Disk, temporary: string): Promise<void> {
  const file = await disk.open(temporary, "write");
  try {
    await file.sync();
  } finally {
    await file.close();
  }
  await disk.rename(temporary, temporary.slice(0, -UNFINISHED_SUFFIX.length));
  await disk.syncFolder(parentPath(temporary));
}
