/** What `walnut doctor --json` says about a directory, without a process for each. */
import { CodedError } from "../../../src/base/errors.js";
import { verdictJson } from "../../../src/cli/offline/doctor-report.js";
import { keepOwner } from "../../../src/cli/offline/keep-owner.js";
import { NodeClock, NodeDisk } from "../../../src/base/platform/node/index.js";
import { judge, type Verdict } from "../../../src/tools/doctor/judge.js";
import { readDirectory, type DirectoryFacts } from "../../../src/tools/doctor/read-directory.js";
import { completeRepair, repairDirectory } from "../../../src/tools/doctor/repair.js";
import { waysOut } from "../../../src/tools/doctor/ways-out.js";

/** The object that `walnut doctor --json` prints, as far as it is compared. */
export interface DoctorReport {
  readonly starts: boolean;
  readonly code: string | null;
  readonly verdict: "healthy" | "repairable" | "rebuildable" | "lossy";
  readonly lost: {
    readonly entries: { readonly low: number; readonly high: number } | null;
    readonly reason: string;
  } | null;
  readonly waysOut: readonly WayOut[];
}

/** A way to get a serving member again, with commands for a shell. */
export interface WayOut {
  readonly title: string;
  readonly loses: string | null;
  readonly commands: readonly string[];
}

/** A report, with what is needed to carry out the repair. */
export interface Diagnosis {
  readonly report: DoctorReport;
  readonly facts: DirectoryFacts;
  readonly verdict: Verdict;
}

const platform = { disk: new NodeDisk(), clock: new NodeClock() };

/** Returns the report, or the error with which the command fails. */
export async function diagnose(dataDir: string, walDir: string | undefined): Promise<Diagnosis | CodedError<string>> {
  try {
    const facts = await readDirectory(platform, dataDir, { walDir });
    const verdict = judge(facts);
    const report = JSON.parse(JSON.stringify(verdictJson(facts, verdict, waysOut(facts, verdict)))) as DoctorReport;
    return { report, facts, verdict };
  } catch (error) {
    if (error instanceof CodedError) return error as CodedError<string>;
    throw error;
  }
}

/** Does what `walnut doctor --fix --accept-loss` does. */
export async function repair({ facts, verdict }: Diagnosis): Promise<void> {
  if (await completeRepair(platform.disk, facts.layout)) return;
  await repairDirectory(platform, facts, verdict.recovery!);
  keepOwner(facts.layout);
}
