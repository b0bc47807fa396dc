/**
 * `walnut db salvage` writes what is left of a damaged snapshot or `db` to a new snapshot file
 * (docs/reference/recovery.md#salvage). The source is never changed.
 *
 * Exit codes: 0 if the file was written; 4 if it was not, because data is lost and `--accept-loss`
 * is missing; and 1 if the source has no damaged page, or the command has failed.
 */
import { resolve } from "node:path";
import { counted } from "../../base/display/counted.ts";
import { parentPath } from "../../base/platform/paths.ts";
import { maybeDatabaseFile } from "../../readers/source/source-parts.ts";
import { SalvageError } from "../../recovery/salvage/errors.ts";
import {
  BASIS_FLAGS,
  BASIS_TEXTS,
  damageLines,
  salvageJson,
  salvageLines,
} from "../../recovery/salvage/report-text.ts";
import type { SalvageReport } from "../../recovery/salvage/report.ts";
import { type Salvage, type SalvageOptions, withSalvage } from "../../recovery/salvage/salvage.ts";
import { isOnlyVoter } from "../../recovery/verdict/rules/membership.ts";
import { historyOf } from "../../recovery/verdict/rules/own-files.ts";
import { readDirectory } from "../../recovery/verdict/read-directory.ts";
import { salvageOptionsOf } from "../../recovery/verdict/salvage/options.ts";
import { appendDigest } from "../../recovery/replay/recover.ts";
import { withUnfinishedFile } from "../../cli/process/temporary-directories.ts";
import type { NodePlatform, OwnContext } from "../../cli/command/command.ts";
import { note, print } from "../../cli/print/print.ts";
import { restoreAdvice } from "../../cli/print/restore-advice.ts";
import { databasePath, sourceAt } from "../../cli/sources/source.ts";
import { withSha256 } from "../../cli/sources/with-sha256.ts";
import { basisOf, type BasisFlags, sourceDatabases, withSalvageBars } from "./salvage-flags.ts";

const EXIT_FAILED = 1;
const EXIT_LOSSY = 4;

const NOTHING_LOST = [
  "Nothing is lost.",
  "Not checked: whether there were later writes, of which neither this file nor its log has a trace; whether the other pages are right, if etcd or an earlier release has written them.",
];
const NOT_WRITTEN =
  "Nothing was written. Add --from with a snapshot file or the directory of another member to lose less, or --accept-loss.";

interface SalvageFlags extends BasisFlags {
  readonly output: string;
  /** Other copies of the database, from which the salvage fills its gaps. */
  readonly from?: readonly string[];
  readonly walDir?: string;
  readonly acceptLoss: boolean;
  readonly json: boolean;
}

interface SalvageResult {
  readonly report: SalvageReport;
  /** The report for the basis that was not chosen, if there is a choice. */
  readonly otherReport: SalvageReport | undefined;
  readonly isWritten: boolean;
  /** The path of the file that lists the affected keys, or null if none was written. */
  readonly keyList: string | null;
}

/** Runs the command, and returns its exit code. */
export async function dbSalvage(
  { platform }: OwnContext,
  [given]: [string],
  flags: SalvageFlags,
): Promise<number> {
  const { disk } = platform;
  const output = resolve(flags.output);
  if ((await disk.stat(output)) !== undefined) {
    const detail = `${output} exists: remove it, or choose another name`;
    throw new SalvageError("SALVAGE_OUTPUT_EXISTS", detail);
  }

  const options = {
    ...(await sourceOptions(platform, given, flags)),
    sources: await sourceDatabases(disk, flags.from),
    basis: basisOf(flags),
  };
  const result = await withSalvageBars((onProgress) =>
    withSalvage(platform, { ...options, onProgress }, (salvage) =>
      writeIfAccepted(platform, salvage, output, flags),
    ),
  );

  const { report, otherReport, isWritten, keyList } = result;
  if (report.damage.length === 0) {
    note(
      `${options.path} has no damaged page. If its SHA-256 is wrong, a value has changed unnoticed: find it with walnut diff and another backup`,
    );
    return EXIT_FAILED;
  }
  if (flags.json) {
    const written = { output: isWritten ? output : null, keyList };
    print(JSON.stringify({ ...written, ...salvageJson(report, otherReport) }));
  } else {
    print(...resultLines(result, flags.output));
  }
  return isWritten ? 0 : EXIT_LOSSY;
}

/**
 * Returns the options that depend on the source. A data directory also supplies its log, up to the
 * last committed entry.
 */
async function sourceOptions(
  platform: NodePlatform,
  given: string,
  { walDir }: SalvageFlags,
): Promise<SalvageOptions> {
  const source = await sourceAt(platform.disk, given, "existing");
  const path = await databasePath(platform.disk, source, note);
  if (source.kind !== "directory" || maybeDatabaseFile(source) !== undefined) return { path };

  const facts = await readDirectory(platform, source.path, {
    walDir: walDir === undefined ? undefined : resolve(walDir),
  });
  const options = salvageOptionsOf(facts);
  const history = historyOf(facts);
  // The only voter of a cluster has committed all entries in its log.
  const isAlone = options.cluster?.members.length === 1 || isOnlyVoter(facts);
  return { ...options, upTo: isAlone ? history?.lastIndex : history?.hardState.commit };
}

/** Writes the snapshot if the salvage loses nothing, or the user has accepted the loss. */
async function writeIfAccepted(
  platform: NodePlatform,
  salvage: Salvage,
  output: string,
  { acceptLoss }: SalvageFlags,
): Promise<SalvageResult> {
  const { report } = salvage;
  const reports = { report, otherReport: salvage.other?.report };

  // A file without a damaged page is not rewritten. Its new checksum would make changed bytes look
  // right.
  const isAccepted = report.damage.length > 0 && (report.loss === null || acceptLoss);
  if (!isAccepted) return { ...reports, isWritten: false, keyList: null };

  const unfinished = `${output}.part`;
  const keyList = await withUnfinishedFile(unfinished, () =>
    writeSnapshot(platform, salvage, unfinished, output),
  );
  return { ...reports, isWritten: true, keyList };
}

/**
 * Writes the snapshot under a temporary name, and renames it when it is complete. Returns the path
 * of the list of keys, if there is one.
 */
async function writeSnapshot(
  platform: NodePlatform,
  salvage: Salvage,
  unfinished: string,
  output: string,
): Promise<string | null> {
  const { disk } = platform;
  try {
    await salvage.write(unfinished);
    await appendDigest(withSha256(platform), unfinished);
    const keyList = await salvage.writeKeyList(output);
    await disk.rename(unfinished, output);
    await disk.syncFolder(parentPath(output));
    return keyList;
  } catch (error) {
    // A failure of the removal is ignored, so that the first failure is reported.
    await disk.removeFile(unfinished).catch(() => undefined);
    throw error;
  }
}

/** @param output the path of the new snapshot, as the user has typed it */
function resultLines(
  { report, otherReport, isWritten, keyList }: SalvageResult,
  output: string,
): string[] {
  const lines = [...damageLines(report), "", ...salvageLines(report)];
  if (report.loss === null) lines.push(...NOTHING_LOST);
  if (otherReport !== undefined) lines.push(describeOtherBasis(otherReport));
  lines.push("");
  if (!isWritten) return [...lines, NOT_WRITTEN];

  const keyListHint = keyList === null ? "" : ` All these keys are listed in ${keyList}.`;
  return [...lines, `Wrote ${output}.${keyListHint}`, ...restoreAdvice(output)];
}

function describeOtherBasis({ basis, keyCount }: SalvageReport): string {
  const keys = keyCount === null ? "its keys" : counted(keyCount, "key");
  return `With ${BASIS_FLAGS[basis!]}, a salvage takes ${keys} ${BASIS_TEXTS[basis!]}.`;
}
