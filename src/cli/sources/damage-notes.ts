/**
 * For commands that read a damaged database as far as that is possible: they name the damage, and
 * do not exit with 0.
 */
import type { OnDamage } from "../../tools/database-view/salvaged-file.ts";
import { damageLines, lossLines } from "../../recovery/salvage/report-text.ts";
import type { NodePlatform } from "../command-line/command.ts";
import { note } from "../print/print.ts";
import {
  describeFindings,
  readFindings,
  type FileLocation,
  type Findings,
} from "../../recovery/restore/findings.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { withSha256 } from "./with-sha256.ts";

/** A platform with which damage is no error. */
export type ReadingPlatform = NodePlatform & {
  readonly onDamage?: OnDamage;
  /**
   * Reports a lost write, which reading alone does not notice. @param view a disk that has the file
   * under its name
   */
  readonly checkFile: (file: FileLocation, view: Disk) => Promise<void>;
  /**
   * Each file is checked and reported once. Call this before files are read anew, since they may
   * have been replaced.
   */
  readonly forgetChecks: () => void;
};

/** Prints a line for each finding, and returns whether there was one. */
export function noteFindings(name: string, findings: Findings): boolean {
  const lines = describeFindings(name, findings);
  for (const line of lines) note(line);
  return lines.length > 0;
}

/** @param exitDamaged the exit code if `work` has read a damaged database */
export async function withDamageNotes(
  platform: NodePlatform,
  exitDamaged: number,
  work: (platform: ReadingPlatform) => Promise<number>,
): Promise<number> {
  let hasFoundDamage = false;
  const damaged = new Set<string>();
  const onDamage: OnDamage = (name, report) => {
    if (damaged.has(name)) return;
    damaged.add(name);
    hasFoundDamage = true;
    const loss =
      report.loss === null
        ? ["All keys were found."]
        : lossLines({ ...report.loss, opensAccess: false, tables: [], compactedAt: null });
    if (report.loss?.isUnbounded) loss.push("Any other key may be missing or out of date, too.");
    const lines = [...damageLines(report), ...loss].map((line) => `  ${line}`);
    note(
      [`${name} is damaged. This output is of what can still be read in it.`, ...lines].join("\n"),
    );
  };
  const checked = new Set<string>();
  const checkFile = async (file: FileLocation, view: Disk): Promise<void> => {
    const { path } = file;
    if (damaged.has(path) || checked.has(path)) return;
    checked.add(path);
    if (
      noteFindings(
        path,
        await readFindings(withSha256(platform), { ...file, copy: { disk: view, path } }),
      )
    ) {
      hasFoundDamage = true;
    }
  };
  const forgetChecks = (): void => {
    damaged.clear();
    checked.clear();
  };
  const code = await work({ ...platform, onDamage, checkFile, forgetChecks });
  return hasFoundDamage ? exitDamaged : code;
}
