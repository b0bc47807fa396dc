/** For commands that read a damaged database as far as that is possible: they name the damage, and do not exit with 0. */
import type { OnDamage } from "../../tools/database-view/index.js";
import { damageLines, lossLines } from "../../recovery/salvage/report-text.js";
import type { NodePlatform } from "../command-line/command.js";
import { note } from "../print/print.js";

/** A platform with which damage is no error. */
export type ReadingPlatform = NodePlatform & { readonly onDamage?: OnDamage };

/** @param exitDamaged the exit code if `work` has read a damaged database */
export async function withDamageNotes(
  platform: NodePlatform,
  exitDamaged: number,
  work: (platform: ReadingPlatform) => Promise<number>,
): Promise<number> {
  const damaged = new Set<string>();
  const onDamage: OnDamage = (name, report) => {
    if (damaged.has(name)) return;
    damaged.add(name);
    const loss =
      report.loss === null
        ? ["All keys were found."]
        : lossLines({ ...report.loss, opensAccess: false, tables: [], compactedAt: null });
    const lines = [...damageLines(report), ...loss].map((line) => `  ${line}`);
    note([`${name} is damaged. This output is of what can still be read in it.`, ...lines].join("\n"));
  };
  const code = await work({ ...platform, onDamage });
  return damaged.size > 0 ? exitDamaged : code;
}
