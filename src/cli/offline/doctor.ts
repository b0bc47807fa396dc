/**
 * `walnut doctor`: will a member start on this directory; if not, why, what is lost, and what to do. Only `--fix` writes.
 *
 * Exit codes: 0 healthy; 2 starts, and repairs itself without a loss; 3 does not start, but nothing is lost; 4 data is lost; 1 the command
 * failed. Of several directories the highest one counts.
 */
import { resolve } from "node:path";
import type { Command } from "commander";
import { CodedError, describeError } from "../../base/errors.js";
import type { Examined } from "../../tools/doctor/clusters.js";
import type { VerdictKind } from "../../tools/doctor/judge.js";
import { directoryPathOf } from "../../tools/inspect/source-parts.js";
import { addClusterFlags } from "../cluster-doctor/flags.js";
import { addCommand, type NodePlatform, type OfflineContext } from "./offline-command.js";
import { note, print } from "./print.js";
import { openBar } from "./progress-bar.js";
import { sourceAt } from "./source.js";

const EXIT_CODES: Readonly<Record<VerdictKind, number>> = { healthy: 0, repairable: 2, rebuildable: 3, lossy: 4 };
const EXIT_FAILED = 1;

interface DoctorOptions {
  readonly walDir?: string;
  readonly json: boolean;
  readonly fix: boolean;
  readonly acceptLoss: boolean;
}

/** Adds `doctor`. */
export function registerDoctor(program: Command, { platform, exit }: OfflineContext): void {
  const command = addCommand(program, "doctor")
    .argument("[dir...]", "data directories of stopped members, of etcd or Walnut, or parts of them")
    .option("--wal-dir <dir>", "the separate directory of the write-ahead log, if the server has one")
    .option("--json", "print a JSON object for each directory", false)
    .option("--fix", "repair the directory if nothing is lost by it; the old files are kept", false)
    .option("--accept-loss", "with --fix: also repair a directory that has lost data", false);
  addClusterFlags(command).action(async (dirs: string[], options: DoctorOptions) => {
    if (dirs.length > 0) exit(await doctor(platform, dirs, options));
    else exit(await (await import("../cluster-doctor/run.js")).doctorOfCluster(options));
  });
}

/** A directory after `--fix`, if that was given. */
interface Treated extends Examined {
  /** What `--fix` has done. */
  readonly done: readonly string[];
}

async function doctor(platform: NodePlatform, dirs: readonly string[], options: DoctorOptions): Promise<number> {
  if (options.walDir !== undefined && dirs.length > 1) {
    note("--wal-dir can only be used with one directory");
    return EXIT_FAILED;
  }
  const { compareMembers } = await import("./doctor-cluster.js");
  const examined: Treated[] = [];
  const unreadable: string[] = [];
  try {
    for (const dir of dirs) {
      try {
        examined.push(await examine(platform, dir, options));
      } catch (error) {
        if (!(error instanceof CodedError)) throw error;
        note(describeError(error));
        unreadable.push(resolve(dir));
      }
    }
  } finally {
    // Last, because the commands for one directory depend on the others. Also after a bug, because `--fix` may have moved files.
    await report(examined, options);
  }
  if (!options.json && dirs.length > 1) print(...compareMembers(examined, unreadable));
  return unreadable.length > 0 ? EXIT_FAILED : Math.max(...examined.map(({ verdict }) => EXIT_CODES[verdict.kind]));
}

async function examine(platform: NodePlatform, dir: string, options: DoctorOptions): Promise<Treated> {
  const walDir = options.walDir === undefined ? undefined : resolve(options.walDir);
  const before = await read(platform, directoryPathOf(await sourceAt(platform.disk, dir)), walDir);
  const done = options.fix ? await fix(platform, before, options.acceptLoss) : [];
  return { ...(done.length > 0 ? await read(platform, before.facts.directory, walDir) : before), done };
}

async function report(examined: readonly Treated[], options: DoctorOptions): Promise<void> {
  const { inferOwner } = await import("../../tools/doctor/clusters.js");
  const { waysOut } = await import("../../tools/doctor/ways-out.js");
  const { whyNotFixed } = await import("./doctor-fix.js");
  const { verdictJson, verdictText } = await import("./doctor-report.js");
  for (const [position, { facts, verdict, done }] of examined.entries()) {
    const ways = waysOut(facts, verdict, inferOwner(facts, examined));
    const notFixed = options.fix && done.length === 0 ? whyNotFixed({ facts, verdict }) : null;
    if (options.json) {
      print(JSON.stringify({ ...verdictJson(facts, verdict, ways), ...(options.fix ? { done, notFixed } : {}) }));
      continue;
    }
    if (position > 0) print("");
    const outcome = notFixed === null ? done : [notFixed];
    print(...outcome, ...(outcome.length > 0 ? [""] : []), ...verdictText(facts, verdict, ways));
  }
}

async function read(platform: NodePlatform, dir: string, walDir: string | undefined): Promise<Examined> {
  const { judge } = await import("../../tools/doctor/judge.js");
  const { readDirectory } = await import("../../tools/doctor/read-directory.js");
  const bar = openBar("Reading");
  try {
    const facts = await readDirectory(platform, dir, {
      walDir,
      onProgress: (_, done, total) => {
        if (total > 0) bar?.show(done, total);
      },
    });
    return { facts, verdict: judge(facts) };
  } finally {
    bar?.close();
  }
}

/** Returns what was done; nothing when there is no way without a loss. */
async function fix(platform: NodePlatform, { facts, verdict }: Examined, acceptLoss: boolean): Promise<string[]> {
  const { completeRepair, repairDirectory } = await import("../../tools/doctor/repair.js");
  if (await completeRepair(platform.disk, facts.layout)) return ["Completed a repair that had been interrupted."];
  const { recovery, lost } = verdict;
  if (recovery === undefined || (lost !== null && !acceptLoss)) return [];
  const done = await repairDirectory(platform, facts, recovery);
  const { keepOwner } = await import("./keep-owner.js");
  keepOwner(facts.layout);
  return done;
}
