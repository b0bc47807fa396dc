/**
 * Parses the JSON page `/walnut/backup`, on which a member reports on its continuous backup
 * (docs/operate/backup.md), for `walnut doctor`. A member of another release may lack some fields,
 * so a missing or malformed field gets a neutral value instead of failing the page.
 */
import {
  count,
  fieldsOf,
  fits,
  maybeJson,
  object,
  optional,
  text as anyText,
  textOf,
} from "../../../base/input/json.ts";
import type { Rejection } from "../../../server/reports/backup-rejection.ts";
import type { BackupPage, BackupProblem } from "../facts.ts";

const readRestore = object({ at: count, stateAt: count, index: count });
const readSeen = object({ timeline: count, index: count });
const readRejection = object<Rejection<string>>({
  cause: anyText,
  finding: optional(anyText),
  revision: optional(count),
});

/** Returns null if the text is some other page, such as that of a proxy. */
export function parseBackupPage(text: string): BackupPage | null {
  const page = fieldsOf(maybeJson(text));
  const { duty, problems, isConditional, isEncrypted, restore, seen } = page;
  if (typeof duty !== "string" || !Array.isArray(problems)) return null;

  const numberField = (name: string): number | null =>
    typeof page[name] === "number" ? page[name] : null;
  return {
    url: textOf(page["url"]),
    duty,
    isConditional: typeof isConditional === "boolean" ? isConditional : null,
    isEncrypted: typeof isEncrypted === "boolean" ? isEncrypted : null,
    recipientsId: textOf(page["recipientsId"]),
    restore: fits(readRestore, restore) ? (restore as BackupPage["restore"]) : null,
    timeline: numberField("timeline") ?? 0,
    lastIndex: numberField("lastIndex") ?? 0,
    lagSeconds: numberField("lagSeconds") ?? 0,
    uploadAgeSeconds: numberField("uploadAgeSeconds"),
    snapshotAgeSeconds: numberField("snapshotAgeSeconds"),
    rehearsalAgeSeconds: numberField("rehearsalAgeSeconds"),
    rehearsalOutcome: textOf(page["rehearsalOutcome"]),
    rehearsalOverdueSeconds: numberField("rehearsalOverdueSeconds") ?? 0,
    gapAgeSeconds: numberField("gapAgeSeconds"),
    seen: fits(readSeen, seen) ? (seen as NonNullable<BackupPage["seen"]>) : null,
    stored: textOf(page["stored"]),
    problems: problems.map(parseProblem),
  };
}

function parseProblem(value: unknown): BackupProblem {
  const { task, code, reason, rejection } = fieldsOf(value);
  return {
    task: textOf(task) ?? "",
    code: textOf(code) ?? "",
    reason: textOf(reason),
    ...(fits(readRejection, rejection) && { rejection: readRejection(rejection, "rejection") }),
  };
}
