/**
 * Prints the report of `walnut archive verify` for an archive of Walnut 0.7.0 or earlier. Such an
 * archive is a directory with copies of a member's log segments, and with snapshots.
 */
import { type ArchiveReport, verifyArchive } from "../../backup/archive/verify.ts";
import { counted } from "../../base/display/counted.ts";
import type { NodePlatform } from "../../cli/command/command.ts";
import { humanBytes } from "../../base/display/human-bytes.ts";
import { ageClause } from "../../cli/print/backup-age.ts";
import { print } from "../../cli/print/print.ts";
import { withBar } from "../../cli/print/progress.ts";
import { withSha256 } from "../../cli/sources/with-sha256.ts";
import type { VerifyFlags } from "./flags.ts";

/**
 * Verifies the archive, and prints what can be recovered from it.
 *
 * @param scratch an empty directory
 * @returns whether the archive is complete, and its test recovery had no warnings
 */
export async function printArchiveReport(
  platform: NodePlatform,
  archive: string,
  scratch: string,
  { json }: VerifyFlags,
): Promise<boolean> {
  const report = await withBar("Verifying", (show) =>
    verifyArchive(withSha256(platform), archive, {
      scratch,
      onProgress: (_step, done, total) => show(done, total),
    }),
  );
  print(...(json === true ? jsonLines(report) : textLines(archive, report)));
  return report.isComplete && report.recovered?.warnings === undefined;
}

function textLines(archive: string, report: ArchiveReport): string[] {
  const { state, reachable, recovered, isComplete } = report;
  const hasOwner = state !== undefined && state.memberId !== "";
  const lines = [
    hasOwner ? `${archive}  member ${state.memberId} of cluster ${state.clusterId}` : archive,
    "",
    `  log        ${describeLog(report)}`,
    `  snapshots  ${describeSnapshots(report)}`,
    "",
    ...rangeLines(report),
    describeTestRecovery(recovered),
  ];

  const newestTime = reachable.at(-1)?.toTime;
  if (newestTime !== undefined) {
    lines.push(`The newest entry that can be recovered ${ageClause(newestTime, Date.now())}.`);
  }
  lines.push(...(recovered?.warnings ?? []));
  if (!isComplete) {
    lines.push(
      "",
      "Points in time in the missing or damaged parts cannot be recovered. Later ones need only a newer snapshot.",
    );
  }
  return lines;
}

function describeLog({ parts }: ArchiveReport): string {
  const bytes = parts.reduce((total, part) => total + part.bytes, 0);
  const segmentCount = parts.reduce((total, part) => total + part.segments, 0);
  const ranges = parts
    .filter(({ first, last }) => first <= last)
    .map(({ first, last }) => `${first} to ${last}`);
  return `entries ${ranges.join(", ") || "none"}; ${counted(segmentCount, "segment")}, ${humanBytes(bytes)}`;
}

function describeSnapshots({ snapshots }: ArchiveReport): string {
  const newest = snapshots.at(-1);
  if (newest === undefined) return "none";
  return `${snapshots.length}, the newest after entry ${newest.index}`;
}

/** Lists the entries that can be recovered, the entries that are missing, and the damaged files. */
function rangeLines({ reachable, missing, damage, snapshots }: ArchiveReport): string[] {
  const damagedSnapshots = snapshots.filter(({ isIntact }) => !isIntact);
  return [
    ...reachable.map(
      ({ from, to, fromTime, toTime }) =>
        `Can be recovered: the state after each entry from ${from} to ${to}${periodText(fromTime, toTime)}.`,
    ),
    ...missing.map(({ low, high }) =>
      low > high
        ? `The log is interrupted after entry ${high}.`
        : `Missing: entries ${low} to ${high}.`,
    ),
    ...damage.map(({ segment, offset }) => `Damaged: wal/${segment} from byte ${offset} on.`),
    ...damagedSnapshots.map(
      ({ name }) => `Damaged: snapshots/${name}; its SHA-256 does not match.`,
    ),
  ];
}

function describeTestRecovery(recovered: ArchiveReport["recovered"]): string {
  if (recovered === undefined) {
    return "Nothing can be recovered: there is no snapshot, and the log does not begin at entry 1.";
  }
  const { index, revision, hash, bases, agree } = recovered;
  const names = bases.map((base) =>
    base === undefined ? "the beginning of the log" : `the snapshot of entry ${base.index}`,
  );
  if (!agree) {
    return `The log and the snapshots contradict each other: ${names.join(" and ")} lead to different states after entry ${index}.`;
  }

  const state = `the state after entry ${index} (revision ${revision}, hash ${hash})`;
  const agreement = names.length === 1 ? "" : ", with the same result";
  return `Recovered as a test: ${state}, from ${names.join(" and from ")}${agreement}.`;
}

/** Returns one line of JSON for each fact. Its field `kind` says what the fact is about. */
function jsonLines(report: ArchiveReport): string[] {
  const { state, parts, missing, damage, snapshots, reachable, recovered, isComplete } = report;
  const bases = recovered?.bases.map((base) => base?.index ?? 0);
  const facts = [
    { kind: "archive", memberId: state?.memberId, clusterId: state?.clusterId, isComplete },
    ...parts.map((part) => ({ kind: "log", ...part })),
    ...snapshots.map((snapshot) => ({ kind: "snapshot", ...snapshot })),
    ...reachable.map((range) => ({ kind: "reachable", ...range })),
    ...missing.map((range) => ({ kind: "missing", ...range })),
    ...damage.map((location) => ({ kind: "damage", ...location })),
    ...(recovered === undefined ? [] : [{ kind: "recovered", ...recovered, bases }]),
  ];
  return facts.map((fact) => JSON.stringify(fact));
}

/** Returns ` (FROM to TO)`, or an empty string unless both times are known. */
function periodText(fromMs: number | undefined, toMs: number | undefined): string {
  if (fromMs === undefined || toMs === undefined) return "";
  return ` (${timeText(fromMs)} to ${timeText(toMs)})`;
}

/** Formats a time in UTC, to the second. */
function timeText(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 19)}Z`;
}
