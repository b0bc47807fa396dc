/**
 * Reads and writes the notes about the backup in a member's own directory. The file name says which
 * note is meant: `RESTORE_NOTE_FILE` records that the member was restored from the backup, and
 * `REJECTION_NOTE_FILE` that another cluster was found to be using the backup.
 */
import { utf8FromText } from "../../../../base/binary/text.ts";
import { joinPath } from "../../../../base/platform/paths.ts";
import { publishFile } from "../../../../base/platform/publish.ts";
import { maybeReadText } from "../../../archive/layout.ts";
import type { BackupSource } from "../../../service/contract.ts";
import { isUnreadable } from "../../../service/errors.ts";
import type { BackupDependencies } from "../../dependencies.ts";
import {
  decodeBackupNote,
  encodeRecord,
  RECORD_BYTES_MAX,
  RESTORE_NOTE_FILE,
  type BackupNote,
} from "../../format/records.ts";

/** Returns undefined if the file does not exist. A damaged file is logged, and counts as missing. */
export async function maybeReadNote(
  { disk, log }: BackupDependencies,
  { memberDir }: Pick<BackupSource, "memberDir">,
  fileName = RESTORE_NOTE_FILE,
): Promise<BackupNote | undefined> {
  const path = joinPath(memberDir, fileName);
  const text = await maybeReadText(disk, path, RECORD_BYTES_MAX);
  if (text === undefined) return undefined;
  try {
    return decodeBackupNote(utf8FromText(text));
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    log.warn("ignoring a file that is not a note about the backup", { path });
    return undefined;
  }
}

/** Writes or replaces a note, atomically and durably. */
export function writeNote(
  { disk }: Pick<BackupDependencies, "disk">,
  { memberDir }: Pick<BackupSource, "memberDir">,
  note: BackupNote,
  fileName = RESTORE_NOTE_FILE,
): Promise<void> {
  const path = joinPath(memberDir, fileName);
  return publishFile(disk, `${path}.tmp`, path, (file) => file.write([encodeRecord(note)], 0));
}
