/**
 * `walnut db salvage`: writes what is left of a damaged snapshot or `db` to a new snapshot file.
 * The source stays as it is.
 *
 * Exit codes: 0 the file was written; 4 it was not, because data is lost and `--accept-loss` is
 * missing; 1 the command failed.
 */
import { createHash } from "node:crypto";
import { resolve } from "node:path";
import { counted } from "../../base/display/counted.ts";
import { parentPath } from "../../base/platform/paths.ts";
import { maybeDatabaseFile } from "../../tools/inspect/source-parts.ts";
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
import { withUnfinishedFile } from "../process/temporary-directories.ts";
import type { NodePlatform, OwnContext } from "../command-line/command.ts";
import { readDatabasePoint } from "../../storage/data-directory/database-facts.ts";
import { note, print } from "../print/print.ts";
import { restoreAdvice } from "../print/restore-advice.ts";
import { databasePath, sourceAt } from "../sources/source.ts";
import { basisOf, type BasisFlags, sourceDatabases, withSalvageBars } from "./salvage-flags.ts";

const EXIT_FAILED = 1;
const EXIT_LOSSY = 4;

interface SalvageFlags extends BasisFlags {
  readonly output: string;
  readonly from?: readonly string[];
  readonly walDir?: string;
  readonly acceptLoss: boolean;
  readonly json: boolean;
}

export async function dbSalvage(
  { platform }: OwnContext,
  [given]: [string],
  flags: SalvageFlags,
): Promise<number> {
  const { disk } = platform;
  const output = resolve(flags.output);
  if ((await disk.stat(output)) !== undefined) {
    throw new SalvageError(
      "SALVAGE_OUTPUT_EXISTS",
      `${output} exists: remove it, or choose another name`,
    );
  }
  const options = {
    ...(await optionsOf(platform, given, flags)),
    sources: await sourceDatabases(disk, flags.from),
  };
  const isAccepted = ({ damage, loss }: SalvageReport): boolean =>
    damage.length > 0 && (loss === null || flags.acceptLoss);
  const { report, other, keyList } = await withSalvageBars((onProgress) =>
    withSalvage(platform, { ...options, basis: basisOf(flags), onProgress }, async (salvage) => ({
      report: salvage.report,
      other: salvage.other?.report,
      keyList: isAccepted(salvage.report)
        ? await withUnfinishedFile(`${output}.part`, () => write(platform, salvage, output))
        : null,
    })),
  );
  if (report.damage.length === 0) {
    // A new checksum would make changed bytes look right.
    note(
      `${options.path} has no damaged page. If its checksum is wrong, a value has changed unnoticed: find it with walnut diff and another backup`,
    );
    return EXIT_FAILED;
  }
  const isWritten = isAccepted(report);
  if (flags.json) {
    print(
      JSON.stringify({ output: isWritten ? output : null, keyList, ...salvageJson(report, other) }),
    );
  } else {
    print(
      ...damageLines(report),
      "",
      ...salvageLines(report),
      ...(report.loss === null ? NOTHING_LOST : []),
      ...(other === undefined ? [] : [otherLine(other)]),
      "",
      ...(isWritten ? await nextSteps(platform, flags.output, keyList) : NOT_WRITTEN),
    );
  }
  return isWritten ? 0 : EXIT_LOSSY;
}

const NOTHING_LOST = [
  "Nothing is lost.",
  "Not checked: whether there were later writes, of which neither this file nor its log has a trace; whether the other pages are right, if etcd or an earlier release has written them.",
];
const NOT_WRITTEN = [
  "Nothing was written. Add --from with a snapshot file or the directory of another member to lose less, or --accept-loss.",
];

function otherLine({ basis, keyCount }: SalvageReport): string {
  const keys = keyCount === null ? "its keys" : counted(keyCount, "key");
  return `With ${BASIS_FLAGS[basis!]}, a salvage takes ${keys} ${BASIS_TEXTS[basis!]}.`;
}

async function nextSteps(
  platform: NodePlatform,
  output: string,
  keyList: string | null,
): Promise<string[]> {
  const { revision } = await readDatabasePoint(platform, resolve(output));
  return [
    `Wrote ${output}.${keyList === null ? "" : ` All these keys are listed in ${keyList}.`}`,
    ...restoreAdvice(output, revision, platform.clock),
  ];
}

/** A data directory also gives its log, up to the last committed entry. */
async function optionsOf(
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
  // The only voter has committed whatever is in its log.
  const isAlone = options.cluster?.members.length === 1 || isOnlyVoter(facts);
  return { ...options, upTo: isAlone ? history?.lastIndex : history?.hardState.commit };
}

/** Returns the path of the list of keys, if there is one. */
async function write(
  platform: NodePlatform,
  salvage: Salvage,
  output: string,
): Promise<string | null> {
  const { disk } = platform;
  const unfinished = `${output}.part`;
  try {
    await salvage.write(unfinished);
    await appendDigest({ ...platform, sha256: () => createHash("sha256") }, unfinished);
    const keyList = await salvage.writeKeyList(output);
    await disk.rename(unfinished, output);
    await disk.syncFolder(parentPath(output));
    return keyList;
  } catch (error) {
    // The first failure is the one to report.
    await disk.removeFile(unfinished).catch(() => undefined);
    throw error;
  }
}
