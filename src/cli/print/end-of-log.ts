/** Describes the end of a replayed log, for the commands that read the state after it. */
import { counted } from "../../base/display/counted.ts";
import type { Recovered } from "../../recovery/replay/recover.ts";

/** Says what is uncertain about the last entries of the log. */
export function endOfLogLines(recovered: Recovered): string[] {
  const { uncommittedEntries, committedRevision, logFault, damagedEnd } = recovered;
  const lines: string[] = [];
  if (uncommittedEntries !== undefined) {
    lines.push(
      `That includes ${counted(uncommittedEntries, "entry", "entries")} after revision ${committedRevision!}, whose commit this log does not show. Such a write may have been acknowledged, or may have failed.`,
    );
  }
  if (logFault !== undefined) lines.push(`Later entries are left out, because ${logFault}.`);
  if (damagedEnd !== undefined) lines.push(`The end of the log is not whole: ${damagedEnd}.`);
  return lines;
}
