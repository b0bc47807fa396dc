/**
 * `walnut archive verify`. Exit codes: 0 everything can be recovered, 4 something is lost or the
 * backup is stale, 1 the command failed.
 */
import { createHash } from "node:crypto";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { counted } from "../../base/display/counted.ts";
import { ArchiveError } from "../../backup/archive/errors.ts";
import { type ArchiveReport, verifyArchive } from "../../backup/archive/verify.ts";
import { WAL_DIRECTORY } from "../../backup/archive/layout.ts";
import { describeWrongKind } from "../../tools/inspect/source-parts.ts";
import type { Source } from "../../tools/inspect/source.ts";
import { humanBytes } from "../../base/display/human-bytes.ts";
import { withTemporaryDirectory } from "../process/temporary-directories.ts";
import type { VerifyFlags } from "./flags.ts";
import { ageClause } from "../print/backup-age.ts";
import { print } from "../print/print.ts";
import { withBar } from "../print/progress.ts";
import { sourceAt } from "../sources/source.ts";
import type { OwnContext } from "../command-line/command.ts";

const EXIT_LOST = 4;

/** Prints the report and returns the exit code. */
export async function archiveVerify(
  { platform }: OwnContext,
  [path]: [string],
  flags: VerifyFlags,
): Promise<number> {
  const { scratch, json } = flags;
  const source = await sourceAt(platform.disk, path, "never");
  const archive = source.kind === "backup" ? source.given : archiveFolderOf(source);
  const verify = async (folder: string): Promise<boolean> => {
    if (source.kind === "backup") {
      return (await import("./verify-backup.ts")).printBackupReport(
        platform,
        archive,
        folder,
        flags,
      );
    }
    const report = await withBar("Verifying", (show) =>
      verifyArchive({ ...platform, sha256: () => createHash("sha256") }, archive, {
        scratch: folder,
        onProgress: (_step, done, total) => show(done, total),
      }),
    );
    print(...(json === true ? jsonLines(report) : textLines(archive, report)));
    return report.isComplete && report.recovered?.warnings === undefined;
  };
  const parent = scratch === undefined ? tmpdir() : resolve(scratch);
  return (await withTemporaryDirectory(verify, () => makeScratch(parent))) ? 0 : EXIT_LOST;
}

function archiveFolderOf(source: Source): string {
  if (source.kind === "archive") return source.directory;
  // An archive of which only the log is left looks like the folder `member`.
  const hasOnlyLog =
    source.kind === "directory" && source.layout.walDir === join(source.path, WAL_DIRECTORY);
  if (source.kind === "unknown" || hasOnlyLog) return source.path;
  const wayOut =
    "give the URL that `walnut archive` was given with --to, or the folder of an archive in the older format";
  throw new ArchiveError("ARCHIVE_NOT_FOUND", describeWrongKind(source, "an archive", wayOut));
}

function makeScratch(parent: string): string {
  try {
    return mkdtempSync(join(parent, "walnut-verify-"));
  } catch (error) {
    throw new ArchiveError(
      "ARCHIVE_FLAG_UNUSABLE",
      `cannot create a folder in ${parent} (${(error as NodeJS.ErrnoException).code}): name a writable folder with --scratch`,
    );
  }
}

function textLines(archive: string, report: ArchiveReport): string[] {
  const { state, parts, missing, damage, snapshots, reachable, recovered, isComplete } = report;
  const bytes = parts.reduce((sum, part) => sum + part.bytes, 0);
  const segments = parts.reduce((sum, part) => sum + part.segments, 0);
  const ranges = parts
    .filter(({ first, last }) => first <= last)
    .map(({ first, last }) => `${first} to ${last}`);
  const owner =
    state === undefined || state.memberId === ""
      ? ""
      : `  member ${state.memberId} of cluster ${state.clusterId}`;
  const newestAt = reachable.at(-1)?.toTime;
  const broken = snapshots.filter(({ isIntact }) => !isIntact);
  return [
    `${archive}${owner}`,
    "",
    `  log        entries ${ranges.join(", ") || "none"}; ${counted(segments, "segment")}, ${humanBytes(bytes)}`,
    `  snapshots  ${snapshots.length === 0 ? "none" : `${snapshots.length}, the newest after entry ${snapshots.at(-1)!.index}`}`,
    "",
    ...reachable.map(
      ({ from, to, fromTime, toTime }) =>
        `Can be recovered: the state after each entry from ${from} to ${to}${timeSpan(fromTime, toTime)}.`,
    ),
    ...missing.map(({ low, high }) =>
      low > high
        ? `The log is interrupted after entry ${high}.`
        : `Missing: entries ${low} to ${high}.`,
    ),
    ...damage.map(({ segment, offset }) => `Damaged: wal/${segment} from byte ${offset} on.`),
    ...broken.map(({ name }) => `Damaged: snapshots/${name}; its SHA-256 does not match.`),
    ...describeRecovered(recovered),
    ...(newestAt === undefined
      ? []
      : [`The newest entry that can be recovered ${ageClause(newestAt, Date.now())}.`]),
    ...(recovered?.warnings ?? []),
    ...(isComplete
      ? []
      : [
          "",
          "Moments in the missing or damaged parts cannot be recovered. Later ones need only a newer snapshot.",
        ]),
  ];
}

function describeRecovered(recovered: ArchiveReport["recovered"]): string[] {
  if (recovered === undefined) {
    return [
      "Nothing can be recovered: there is no snapshot, and the log does not begin at entry 1.",
    ];
  }
  const { index, revision, hash, bases, agree } = recovered;
  const state = `the state after entry ${index} (revision ${revision}, hash ${hash})`;
  const names = bases.map((base) =>
    base === undefined ? "the beginning of the log" : `the snapshot of entry ${base.index}`,
  );
  if (!agree) {
    return [
      `The log and the snapshots contradict each other: ${names.join(" and ")} lead to different states after entry ${index}.`,
    ];
  }
  return [
    names.length === 1
      ? `Recovered as a test: ${state}, from ${names[0]}.`
      : `Recovered as a test: ${state}, from ${names.join(" and from ")}, with the same result.`,
  ];
}

/** One object for each fact, with its kind. */
function jsonLines(report: ArchiveReport): string[] {
  const { state, parts, missing, damage, snapshots, reachable, recovered, isComplete } = report;
  const bases = recovered?.bases.map((base) => base?.index ?? 0);
  return [
    { kind: "archive", memberId: state?.memberId, clusterId: state?.clusterId, isComplete },
    ...parts.map((part) => ({ kind: "log", ...part })),
    ...snapshots.map((snapshot) => ({ kind: "snapshot", ...snapshot })),
    ...reachable.map((range) => ({ kind: "reachable", ...range })),
    ...missing.map((range) => ({ kind: "missing", ...range })),
    ...damage.map((place) => ({ kind: "damage", ...place })),
    ...(recovered === undefined ? [] : [{ kind: "recovered", ...recovered, bases }]),
  ].map((object) => JSON.stringify(object));
}

function timeSpan(from: number | undefined, to: number | undefined): string {
  return from === undefined || to === undefined
    ? ""
    : ` (${formatTime(from)} to ${formatTime(to)})`;
}

/** In UTC, with seconds. */
function formatTime(time: number): string {
  return `${new Date(time).toISOString().slice(0, 19)}Z`;
}
