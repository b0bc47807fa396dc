/** Reads and writes `archive.json`, which has the facts that the archived files do not show. */
import { maybeJson } from "../../base/input/json.ts";
import { utf8FromText } from "../../base/binary/text.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { publishFile } from "../../base/platform/publish.ts";
import { ArchiveError } from "./errors.ts";
import { STATE_FILE, UNFINISHED_SUFFIX, maybeReadText } from "./layout.ts";

/**
 * Entries `[low, high)` that are in no segment of the archive. Later states can be recovered only
 * from a snapshot after the gap.
 */
export interface Gap {
  readonly low: number;
  readonly high: number;
  /** When the archiver found the gap, in milliseconds since 1970. */
  readonly foundAt: number;
}

/** The content of `archive.json`. */
export interface ArchiveState {
  readonly format: 1;
  /** Both IDs are hexadecimal, as in `walnut member list`. They are empty in a fetched archive. */
  readonly memberId: string;
  readonly clusterId: string;
  /** Time of the last snapshot in milliseconds since 1970; 0 when there is none. */
  readonly snapshotAt: number;
  readonly gaps: readonly Gap[];
}

/**
 * Reads the state. Returns undefined if the directory has no such file.
 *
 * @throws ArchiveError `ARCHIVE_NOT_FOUND` if the file is damaged, or is not an archive's
 */
export async function readState(disk: Disk, archive: string): Promise<ArchiveState | undefined> {
  const path = joinPath(archive, STATE_FILE);
  const text = await maybeReadText(disk, path);
  if (text === undefined) return undefined;
  const state = maybeJson(text) as ArchiveState | undefined;
  if (state?.format === 1 && Array.isArray(state.gaps)) return state;
  throw new ArchiveError(
    "ARCHIVE_NOT_FOUND",
    `${path} is not the state of an archive: name the archive's directory`,
  );
}

/** Replaces the state durably. */
export async function writeState(disk: Disk, archive: string, state: ArchiveState): Promise<void> {
  const path = joinPath(archive, STATE_FILE);
  const text = `${JSON.stringify(state, undefined, 2)}\n`;
  await publishFile(disk, path + UNFINISHED_SUFFIX, path, (file) =>
    file.write([utf8FromText(text)], 0),
  );
}
