/** Everything that `--fix` does to one directory, in the order in which one step makes the next one possible. */
import type { Platform } from "../../../base/platform/index.js";
import type { OnSalvageProgress } from "../../../recovery/salvage/index.js";
import type { Examined } from "../../../recovery/verdict/clusters.js";
import { conditionOf } from "../../../recovery/verdict/conditions.js";
import { keepDatabase } from "../../../recovery/verdict/keep-database.js";
import type { DirectoryFacts } from "../../../recovery/verdict/read-directory.js";
import { completeRepair, repairDirectory, type RepairOptions } from "../../../recovery/verdict/repair.js";
import { completeSalvage, installSalvage } from "../../../recovery/verdict/salvage/install.js";
import { isSalvageUnplaced } from "./salvage/ways.js";

export interface FixOptions extends RepairOptions {
  readonly acceptLoss: boolean;
  /** Replaces a wrong sum of `db`, and does nothing else. */
  readonly keepsDb?: boolean;
  /** Reads the directory again. */
  readonly examine: () => Promise<Examined>;
  /** Gives the files to the user of the server, if this process may. Returns whether it has changed any. */
  readonly keepOwner: (facts: DirectoryFacts) => boolean;
  /** Called with a sentence for each change, also if a later step fails. */
  readonly onDone: (sentence: string) => void;
  readonly onSalvageProgress?: OnSalvageProgress;
}

/** An interrupted repair, temporary files, a salvage, other damage, and what etcd needs after that. */
const STEPS_MAX = 5;

/** Returns the directory as it is afterwards. @throws as `repairDirectory` */
export async function fixDirectory(
  platform: Pick<Platform, "disk" | "clock">,
  before: Examined,
  options: FixOptions,
): Promise<Examined> {
  let examined = before;
  for (let step = 0; step < STEPS_MAX; step++) {
    const done = await nextStep(platform, examined, options).catch((error: unknown) => {
      options.keepOwner(examined.facts);
      throw error;
    });
    const hasWrongOwner = conditionOf(examined.verdict.conditions, "owner") !== undefined;
    if ((done.length > 0 || hasWrongOwner) && options.keepOwner(examined.facts) && hasWrongOwner) {
      done.push(`Gave the files to user ${examined.facts.fileSystem.owner!.uid}.`);
    }
    if (done.length === 0) break;
    for (const sentence of done) options.onDone(sentence);
    examined = await options.examine();
  }
  return examined;
}

/** Returns what was done; nothing when there is no way without a loss. */
async function nextStep(
  platform: Pick<Platform, "disk" | "clock">,
  { facts, verdict }: Examined,
  options: FixOptions,
): Promise<string[]> {
  const { disk } = platform;
  // A member that starts goes back to its previous transaction, and so recovers what a kept db would lack.
  if (options.keepsDb === true) return !verdict.starts && facts.startsIfKept ? keepDatabase(platform, facts) : [];
  if ((await completeRepair(disk, facts.layout)) || (await completeSalvage(disk, facts.layout)))
    return ["Completed a repair that had been interrupted."];
  const { recovery, lost, conditions } = verdict;
  if (conditionOf(conditions, "disk-full") !== undefined) {
    const { leftovers } = facts.fileSystem;
    for (const path of leftovers) await disk.removeTree(path);
    return leftovers.map((path) => `Removed ${path}, a temporary file of the server.`);
  }
  if (recovery === undefined || (lost !== null && !options.acceptLoss)) return [];
  if (isSalvageUnplaced(facts, verdict)) return [];
  if (recovery.from === "salvage") return installSalvage(platform, facts, options.onSalvageProgress);
  return repairDirectory(platform, facts, recovery, options);
}
