/**
 * Commands such as `export` and `history` read as much of a damaged database as they can. Their
 * output must then not pass for complete, so they name the damage in a note, and do not exit with 0.
 */
import type { Disk } from "../../base/platform/disk.ts";
import {
  describeFindings,
  type FileLocation,
  type Findings,
  readFindings,
} from "../../recovery/restore/findings.ts";
import { damageLines, lossLines } from "../../recovery/salvage/report-text.ts";
import type { SalvageReport } from "../../recovery/salvage/report.ts";
import type { OnDamage } from "../../readers/database/salvaged-file.ts";
import type { NodePlatform } from "../command/command.ts";
import { note } from "../print/print.ts";
import { withSha256 } from "./with-sha256.ts";

/** A platform with which a damaged database is reported and salvaged, instead of being an error. */
export type ReadingPlatform = NodePlatform & {
  /** Called with the report of a salvage, when a reader has met damage. */
  readonly onDamage?: OnDamage;
  /** Prints a note on any other reason why the output lacks writes, and makes the command fail. */
  readonly onIncomplete: (text: string) => void;
  /**
   * Checks a database for a lost write, which reading alone does not notice, and reports it.
   *
   * @param view a disk on which the file can be read under its path
   */
  readonly checkFile: (file: FileLocation, view: Disk) => Promise<void>;
  /**
   * Forgets which files were checked and reported, which otherwise happens once for each file. Call
   * it before the files are read anew, since they may have been replaced.
   */
  readonly forgetChecks: () => void;
};

/** Prints a note for each finding about a database, and returns whether there was any. */
export function noteFindings(name: string, findings: Findings): boolean {
  const lines = describeFindings(name, findings);
  for (const line of lines) note(line);
  return lines.length > 0;
}

/**
 * Runs `work` with a `ReadingPlatform`. Returns `exitDamaged` if `work` has read a damaged
 * database, and otherwise the exit code of `work`.
 */
export async function withDamageNotes(
  platform: NodePlatform,
  exitDamaged: number,
  work: (platform: ReadingPlatform) => Promise<number>,
): Promise<number> {
  let hasFoundDamage = false;
  const salvagedFiles = new Set<string>();
  const checkedFiles = new Set<string>();

  const onDamage: OnDamage = (name, report) => {
    if (salvagedFiles.has(name)) return;
    salvagedFiles.add(name);
    hasFoundDamage = true;
    note(describeDamage(name, report));
  };
  const onIncomplete = (text: string): void => {
    hasFoundDamage = true;
    note(text);
  };
  const checkFile = async (file: FileLocation, view: Disk): Promise<void> => {
    const { path } = file;
    if (salvagedFiles.has(path) || checkedFiles.has(path)) return;
    checkedFiles.add(path);

    const copy = { disk: view, path };
    const findings = await readFindings(withSha256(platform), { ...file, copy });
    const hasFindings = noteFindings(path, findings);
    if (hasFindings) hasFoundDamage = true;
  };
  const forgetChecks = (): void => {
    salvagedFiles.clear();
    checkedFiles.clear();
  };

  const exitCode = await work({ ...platform, onDamage, onIncomplete, checkFile, forgetChecks });
  return hasFoundDamage ? exitDamaged : exitCode;
}

/** Describes the damage and the lost keys. Other losses, such as those of users, are left out. */
function describeDamage(name: string, report: SalvageReport): string {
  const { loss } = report;
  const details = [...damageLines(report)];
  if (loss === null) {
    details.push("All keys were found.");
  } else {
    details.push(...lossLines({ ...loss, opensAccess: false, tables: [], compactedAt: null }));
    if (loss.isUnbounded) details.push("Any other key may be missing or out of date, too.");
  }
  const heading = `${name} is damaged. This output is of what can still be read in it.`;
  return [heading, ...details.map((line) => `  ${line}`)].join("\n");
}
