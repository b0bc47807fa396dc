/** Notes that warn the user when the output covers more or less than the given path suggests. */
import { counted } from "../../base/display/counted.ts";
import { CodedError, describeError } from "../../base/errors.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { NodeClock } from "../../base/platform/node/clock.ts";
import {
  maybeDatabaseFile,
  maybeLogOf,
  maybePartText,
  snapshotAdvice,
} from "../../tools/inspect/source-parts.ts";
import type { Source } from "../../tools/inspect/source.ts";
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
  if (source.kind !== "directory" || maybeDatabaseFile(source) !== undefined) return;
  if ((await disk.stat(source.layout.dbPath)) === undefined) return;
  const text = await maybeLagText(disk, source, separateLog);
  if (text !== undefined) onNote(text);
}

/**
 * Says how far `db` is behind its log, or why that is unknown. Returns undefined if `db` is not
 * behind, or has no log.
 */
async function maybeLagText(
  disk: Disk,
  source: Extract<Source, { layout: unknown }>,
  separateLog: Source | undefined,
): Promise<string | undefined> {
  const { maybeUnapplied } = await import("../../recovery/restore/unapplied.ts");
  const { dbPath } = source.layout;
  try {
    const log = await maybeLogOf(disk, source, separateLog);
    if (log === undefined) return undefined;
    const unapplied = await maybeUnapplied({ disk, clock: new NodeClock() }, log.layout);
    if (unapplied === undefined) return undefined;

    const { consistentIndex, count, lastIndex } = unapplied;
    return (
      `${dbPath} is behind its log, as after a crash: it ends with entry ${consistentIndex}, and the log has ` +
      `${counted(count, "later write")}, up to entry ${lastIndex}. Its keys may be old or missing. ` +
      "Only writes that are committed can be applied. " +
      `To apply the log, start the member, or ${snapshotAdvice(source)}`
    );
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return `it is unknown whether ${dbPath} has all writes of its log: ${describeError(error)}`;
  }
}
