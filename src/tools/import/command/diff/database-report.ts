/**
 * The lines and the JSON that `walnut diff` prints for two databases. They never contain a value,
 * because a value may be a secret.
 */
import { humanBytes } from "../../../../base/display/human-bytes.ts";
import type { MemberDifference } from "../../../../recovery/verdict/members/compare-two-members.ts";
import type { KeyDifference } from "../../diff/compare-keys.ts";
import { type DatabaseFile, historyText } from "../../../../readers/database/database-file.ts";
import type { HistoryRelation } from "../../diff/diff.ts";
import { base64, shownKey } from "../../../../cli/print/print.ts";
import { DIFFERENCE_LABELS } from "./outcome.ts";

/** The report lists at most this many changes of each database's first diverging revision. */
const CHANGES_SHOWN_MAX = 3;

/**
 * Returns the lines before the keys: the two databases, and how their histories relate.
 *
 * @param members set if `a` and `b` are two members whose contents differ after the same log entry
 * @param uncommitted a side whose history diverges only after its last known commit
 */
export function summaryLines(
  a: DatabaseFile,
  b: DatabaseFile,
  { kind, revision, changes, sameIndex }: HistoryRelation,
  members: MemberDifference | undefined,
  uncommitted: "a" | "b" | undefined,
): string[] {
  const describe = (side: DatabaseFile): string => `${side.name}: ${historyText(side)}`;
  const revisionsUpTo = (last: number): string =>
    last === revision + 1 ? `revision ${last}` : `revisions ${revision + 1} to ${last}`;
  const verdicts: Readonly<Record<HistoryRelation["kind"], string>> = {
    same: `Both are at revision ${revision}.`,
    "a-ahead": `a continues the history of b, with ${revisionsUpTo(a.revision)}.`,
    "b-ahead": `b continues the history of a, with ${revisionsUpTo(b.revision)}.`,
    parted: `The histories diverge at revision ${revision}:`,
    unknown: `Whether one continues the other is unknown: revisions after ${revision} were compacted.`,
  };

  const lines = [`a  ${describe(a)}`, `b  ${describe(b)}`, ""];
  if (members !== undefined) {
    lines.push(...memberLines(members));
  } else if (uncommitted !== undefined) {
    lines.push(
      `This is no sign of corruption: the log of ${uncommitted} does not show a commit of revision ${revision}. A member drops its failed writes when it rejoins.`,
    );
  } else if (sameIndex !== undefined) {
    lines.push(
      `Both have applied the log up to entry ${sameIndex}, but are at different revisions: one has diverged.`,
    );
  }
  // For members that have diverged, a sentence such as "Both are at revision 5" would mislead.
  const haveHistoriesDiverged = kind === "parted";
  if (members === undefined || haveHistoriesDiverged) lines.push(verdicts[kind]);
  if (changes !== undefined) {
    lines.push(...changeLines("a", changes.a), ...changeLines("b", changes.b));
  }
  return [...lines, ""];
}

/** Says how two members have diverged, and which of them to replace. */
function memberLines({ index, differences, wrong }: MemberDifference): string[] {
  const finding = `The members have diverged: after entry ${index}, b has ${differences.join(", and ")}.`;
  if (wrong === null) {
    return [
      finding,
      "These two members do not show which of them is right. Give walnut doctor the directories of all members.",
    ];
  }
  const right = wrong === "a" ? "b" : "a";
  return [
    finding,
    `The log gives the content of ${right}, so replace ${wrong}: walnut doctor with both directories prints the commands.`,
  ];
}

/** Lists the changes that only this side has made in the revision at which the histories diverge. */
function changeLines(
  side: string,
  changes: NonNullable<HistoryRelation["changes"]>["a"],
): string[] {
  if (changes.length === 0) return [`  ${side}  no such change`];
  const lines = changes
    .slice(0, CHANGES_SHOWN_MAX)
    .map(({ key, value, isDeletion }) =>
      isDeletion
        ? `  ${side}  del ${shownKey(key)}`
        : `  ${side}  put ${shownKey(key)}, ${humanBytes(value.length)}`,
    );
  const more = changes.length - CHANGES_SHOWN_MAX;
  return more > 0 ? [...lines, `  ${side}  and ${more} more`] : lines;
}

/** Returns the line for a key. Each field that differs is shown as `name A | B`. */
export function differenceLine({ kind, key, a, b }: KeyDifference): string {
  const line = `${DIFFERENCE_LABELS[kind].padEnd(9)}  ${shownKey(key)}`;
  if (a === undefined || b === undefined) {
    const { value, modRevision } = (a ?? b)!;
    return `${line}  ${humanBytes(value.length)}, revision ${modRevision}`;
  }

  const fields = [
    ["revision", a.modRevision, b.modRevision],
    ["created", a.createRevision, b.createRevision],
    ["version", a.version, b.version],
    ["lease", a.lease.toString(16), b.lease.toString(16)],
  ] as const;
  const details = fields
    .filter(([, left, right]) => left !== right)
    .map(([name, left, right]) => `${name} ${left} | ${right}`);
  if (kind === "value") details.unshift(describeValues(a.value, b.value));
  return `${line}  ${details.join(", ")}`;
}

/** Returns the sizes of two values, and the offset at which they begin to differ. */
function describeValues(a: Uint8Array, b: Uint8Array): string {
  const offset = a.findIndex((byte, i) => byte !== b[i]);
  const sizes =
    a.length === b.length
      ? humanBytes(a.length)
      : `${humanBytes(a.length)} | ${humanBytes(b.length)}`;
  return `${sizes}, different from byte ${offset < 0 ? a.length : offset}`;
}

/** Returns the JSON line that corresponds to `summaryLines`. */
export function summaryJson(
  a: DatabaseFile,
  b: DatabaseFile,
  { kind, revision }: HistoryRelation,
  members: MemberDifference | undefined,
  uncommitted: "a" | "b" | undefined,
): string {
  const side = ({ name, revision: last, compactRevision, applied }: DatabaseFile): object => ({
    name,
    revision: last,
    compactRevision,
    consistentIndex: applied.consistentIndex,
  });
  return JSON.stringify({
    type: "summary",
    history: members === undefined ? kind : "parted",
    revision,
    a: side(a),
    b: side(b),
    members,
    uncommitted,
  });
}

/** Returns the JSON line that corresponds to `differenceLine`. */
export function differenceJson({ kind, key, a, b }: KeyDifference): string {
  const side = (keyValue: KeyDifference["a"]): object | undefined =>
    keyValue && {
      valueBytes: keyValue.value.length,
      createRevision: keyValue.createRevision,
      modRevision: keyValue.modRevision,
      version: keyValue.version,
      lease: keyValue.lease.toString(16),
    };
  return JSON.stringify({
    type: "key",
    key: base64(key),
    difference: kind,
    a: side(a),
    b: side(b),
  });
}
