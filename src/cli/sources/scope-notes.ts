/** Notes that warn the user when the output covers more or less than the given path suggests. */
import { counted } from "../../base/display/counted.ts";
import { CodedError, describeError } from "../../base/errors.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { NodeClock } from "../../base/platform/node/clock.ts";
import type { UnappliedRequests } from "../../recovery/restore/unapplied.ts";
import {
  maybeDatabaseFile,
  maybeLogOf,
  maybePartText,
  snapshotAdvice,
} from "../../readers/source/source-parts.ts";
import type { Source } from "../../readers/source/source.ts";
import { note } from "../print/print.ts";

/** Prints a note if the user has named only one file of a log, but the command reads all of it. */
export function noteWholeLog(source: Source): void {
  const part = maybePartText(source);
  if (part === undefined || !("layout" in source)) return;
  note(
    `${source.given} is only ${part}: this output is of the whole log in ${source.layout.walDir}`,
  );
}

/**
 * Passes a note to `onNote` if the user has named a data directory whose log has writes that `db`
 * lacks, as after a crash. It is for commands that read only `db`.
 *
 * @param separateLog the source that `--wal-dir` names
 */
export async function noteUnapplied(
  disk: Disk,
  source: Source,
  onNote: (text: string) => void,
  separateLog?: Source,
): Promise<void> {
  if (source.kind !== "directory") return;
  const { dbPath } = source.layout;

  let unapplied: UnappliedRequests | undefined;
  try {
    unapplied = await maybeUnappliedIn(disk, source, separateLog);
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    onNote(`it is unknown whether ${dbPath} has all writes of its log: ${describeError(error)}`);
  }
  if (unapplied === undefined) return;

  const { consistentIndex, count, lastIndex } = unapplied;
  onNote(
    `${dbPath} is behind its log, as after a crash: it ends with entry ${consistentIndex}, and the log has ` +
      `${counted(count, "later write")}, up to entry ${lastIndex}. Its keys may be old or missing. ` +
      `To apply the log, start the member, or ${snapshotAdvice(source)}`,
  );
}

/** Whether the user has named a data directory whose log is known to have writes that `db` lacks. */
export async function isBehindLog(disk: Disk, source: Source): Promise<boolean> {
  try {
    return (await maybeUnappliedIn(disk, source)) !== undefined;
  } catch (error) {
    // `noteUnapplied` reports a log that cannot be read.
    if (error instanceof CodedError) return false;
    throw error;
  }
}

/** Returns undefined if `db` is not behind, has no log, or is the file that the user has named. */
async function maybeUnappliedIn(
  disk: Disk,
  source: Source,
  separateLog?: Source,
): Promise<UnappliedRequests | undefined> {
  if (source.kind !== "directory" || maybeDatabaseFile(source) !== undefined) return undefined;
  if ((await disk.stat(source.layout.dbPath)) === undefined) return undefined;
  const log = await maybeLogOf(disk, source, separateLog);
  if (log === undefined) return undefined;

  const { maybeUnapplied } = await import("../../recovery/restore/unapplied.ts");
  return maybeUnapplied({ disk, clock: new NodeClock() }, log.layout);
}
