/**
 * Replaces a damaged `db` with its salvage, which is a new database made from what is still
 * readable (`recovery/salvage/salvage.ts`). The log stays as it is.
 *
 * The new file and the list of affected keys are durable before the old file is moved aside. If a
 * crash then leaves the directory without a `db`, the next repair completes the replacement.
 */
import { counted } from "../../base/display/counted.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import type { Layout } from "../../storage/data-directory/layout.ts";
import type { OnSalvageProgress } from "../salvage/pace.ts";
import { lossLines } from "../salvage/report-text.ts";
import { type SalvageDependencies, withSalvage } from "../salvage/salvage.ts";
import type { DirectoryFacts } from "../verdict/read-directory.ts";
import { readDamagedEnd } from "../../server/member/start/damaged-end.ts";
import { moveAside } from "./repair.ts";
import { salvageOptionsOf } from "../verdict/salvage/options.ts";

/** The suffix of the new file while it is written. A server removes `db.tmp*` when it starts. */
const UNFINISHED_SUFFIX = ".tmp.salvage";
/** The suffix of the new file when it is complete. */
const FINISHED_SUFFIX = ".salvaged";

/**
 * Salvages `db`, with the sources and the basis that `facts.salvage` names.
 *
 * @param setAside moves the damaged file out of the way
 * @returns lines that say what was done, and what is lost
 * @throws SalvageError, DiskError. The old `db` is then still in place, or `completeSalvage` can
 *   install the new file
 */
export async function installSalvage(
  dependencies: SalvageDependencies,
  facts: DirectoryFacts,
  onProgress?: OnSalvageProgress,
  setAside = moveAside,
): Promise<string[]> {
  const { disk } = dependencies;
  const { layout } = facts;

  // If this user may not read the file `damaged-end`, fail with that error before the first change.
  if (facts.markerError?.code === "DISK_DENIED") await readDamagedEnd(disk, layout);

  const options = {
    ...salvageOptionsOf(facts),
    sources: facts.salvage?.sources,
    basis: facts.salvage?.report.basis,
    onProgress,
  };
  return withSalvage(dependencies, options, async (salvage) => {
    // 1. Write the new file and the list of keys, and mark the file as complete.
    const { keyCount, base, loss } = salvage.report;
    await salvage.write(layout.dbPath + UNFINISHED_SUFFIX);
    const keyListPath = await salvage.writeKeyList(joinPath(layout.memberDir, "db"));
    await disk.rename(layout.dbPath + UNFINISHED_SUFFIX, layout.dbPath + FINISHED_SUFFIX);
    await disk.syncFolder(layout.snapDir);

    // 2. Exchange the files.
    const lines = [await setAside(disk, layout.dbPath)];
    await completeSalvage(disk, layout);

    lines.push(
      base === null
        ? `Wrote a new db with ${counted(keyCount!, "key")}.`
        : `Wrote a new db from ${base} and the log.`,
    );
    if (loss !== null) lines.push(...lossLines(loss));
    if (keyListPath !== null) lines.push(`All these keys are listed in ${keyListPath}.`);
    return lines;
  });
}

/**
 * Renames a complete salvage to `db`, if the old `db` has been moved aside. That is the last step
 * of a salvage, and also completes an interrupted one. Returns whether there was a file to rename.
 */
export async function completeSalvage(disk: Disk, { dbPath, snapDir }: Layout): Promise<boolean> {
  const finishedPath = dbPath + FINISHED_SUFFIX;
  if ((await disk.stat(dbPath)) !== undefined) return false;
  if ((await disk.stat(finishedPath)) === undefined) return false;

  await disk.rename(finishedPath, dbPath);
  await disk.syncFolder(snapDir);
  return true;
}
