/**
 * The notes at the end of the output of `walnut undo`. They say what may surprise the user, and
 * what is missing from the plan, which is the list of keys to put back with their old values.
 */
import { textFromUtf8 } from "../../../base/binary/text.ts";
import { counted } from "../../../base/display/counted.ts";
import type { UndoPlan, Warning } from "../plan.ts";
import { shownKey } from "../../../cli/print/print.ts";
import type { PlanCounts } from "./plan-counts.ts";
import { commandOf, type UndoRequest } from "./request.ts";

/**
 * Returns the notes for a plan whose old values had to be deduced, because the history before the
 * log is missing (`tools/undo/deduced/deduce.ts`). The notes say which values and keys are unknown
 * or uncertain, and how the user may find more.
 */
export function gapNotes(plan: UndoPlan, counts: PlanCounts, request: UndoRequest): string[] {
  const { gap, isIncomplete, from } = plan;
  if (gap === undefined) return [];
  const { firstIndex, backup, unlistedCount } = gap;
  const logStart = `entry ${firstIndex}, where the log begins`;
  const advice =
    backup === undefined
      ? "add a backup from before the mistake, with --base FILE"
      : `a backup that is newer than ${backup.name} may have more`;

  const notes: string[] = [];
  if (counts.unknown > 0) {
    const cause = gap.hasOpenOutcomes
      ? `is from before ${logStart}, or depends on a request whose outcome is not known`
      : `was written before ${logStart}, and db is compacted`;
    notes.push(`the old value of ${counted(counts.unknown, "key")} ${cause}: ${advice}`);
  }

  const beginsInGap = from.index === undefined && backup !== undefined;
  if (isIncomplete && beginsInGap) {
    const points = { from: { revision: backup.revision + 1 }, to: { index: firstIndex - 1 } };
    const allRequests = { except: undefined, onlyUser: undefined };
    const command = commandOf({ ...request, ...allRequests, isSingle: false, points });
    notes.push(
      `the requests before ${logStart}, are not known one by one. This lists all changes between the backup and the log:\n  ${command}`,
    );
  } else if (isIncomplete && unlistedCount !== undefined) {
    notes.push(
      `the list lacks ${counted(unlistedCount, "deleted key")}, last written before ${logStart}: ${advice}`,
    );
  } else if (isIncomplete) {
    notes.push(
      `keys that were last written before ${logStart}, may be missing from the list: ${advice}`,
    );
  }

  if (counts.byDoubt.backup > 0) {
    notes.push(
      `${counted(counts.byDoubt.backup, "old value")} from ${backup?.name} may be outdated: changes between that backup and ${logStart}, are not known, and only --include-uncertain writes such a value`,
    );
  }
  if (counts.byDoubt.request > 0) {
    notes.push(
      `for ${counted(counts.byDoubt.request, "old value")} it is not certain which requests have changed the key. \`walnut history\` shows the other versions, and only --include-uncertain writes such a value`,
    );
  }
  return notes;
}

/** Returns the note for a warning about a Kubernetes object. */
export function warningNote({ kind, key }: Warning, request: UndoRequest): string {
  const name = shownKey(key);
  switch (kind) {
    case "terminating": {
      const command = commandOf({
        ...request,
        prefix: undefined,
        onlyKey: undefined,
        onlyKeyHex: undefined,
        onlyUser: undefined,
        onlyDeletes: false,
        except: undefined,
        points: undefined,
        namespace: textFromUtf8(key).split("/").at(-1),
      });
      return `the old value of ${name} is a terminating namespace, which Kubernetes deletes again. This undoes its whole deletion:\n  ${command}`;
    }
    case "deleted-volume":
      return `${name} was deleted: only the object comes back. With the reclaim policy Delete, the data on the volume is probably gone`;
    case "unreadable-volume":
      return `${name} may have been bound to the namespace, but is left out: its old value is encrypted or not known`;
  }
}
