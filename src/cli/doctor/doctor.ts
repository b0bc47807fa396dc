/**
 * `walnut doctor`: will a member start on this directory; if not, why, what is lost, and what to do. Only `--fix` writes.
 *
 * Exit codes: 0 healthy; 2 starts, and repairs itself without a loss; 3 does not start, cannot serve or has diverged, but nothing is lost;
 * 4 data is lost; 1 the command failed. Of several directories the highest one counts.
 */
import { resolve } from "node:path";
import type { Command } from "commander";
import { CodedError, describeError } from "../../base/errors.js";
import type { Examined } from "../../recovery/verdict/clusters.js";
import type { Verdict, VerdictKind } from "../../recovery/verdict/judge.js";
import type { JudgedTogether, TogetherOptions } from "../../tools/doctor/directory/members/judge-together.js";
import type { WayOut } from "../../tools/doctor/directory/ways-out.js";
import { directoryPathOf } from "../../tools/inspect/source-parts.js";
import { addClusterFlags } from "./cluster-flags.js";
import { addCommand, type NodePlatform, type OfflineContext } from "../command-line/offline-command.js";
import { note, print } from "../print/print.js";
import { withBar } from "../print/progress.js";
import { addFromFlag, sourceDatabases, withSalvageBars } from "../db/salvage-flags.js";
import { withScratch } from "../sources/scratch.js";
import { sourceAt } from "../sources/source.js";

const EXIT_CODES: Readonly<Record<VerdictKind, number>> = {
  healthy: 0,
  repairable: 2,
  blocked: 3,
  diverged: 3,
  rebuildable: 3,
  lossy: 4,
};
const EXIT_FAILED = 1;
/** A member that `--fix` has repaired can be compared only then, and may turn out to have diverged. */
const FIX_ROUNDS = 2;

interface DoctorOptions {
  readonly walDir?: string;
  readonly search: boolean;
  readonly json: boolean;
  readonly fix: boolean;
  readonly acceptLoss: boolean;
  readonly from?: readonly string[];
}

/** Adds `doctor`. */
export function registerDoctor(program: Command, { platform, exit }: OfflineContext): void {
  const command = addCommand(program, "doctor")
    .argument("[dir...]", "data directories of stopped members, of etcd or Walnut, or parts of them")
    .option("--wal-dir <dir>", "the separate directory of the write-ahead log, if the server has one")
    .option("--no-search", "do not look for missing files near the directory")
    .option("--json", "print a JSON object for each directory", false)
    .option("--fix", "repair the directory if nothing is lost by it; the old files are kept", false)
    .option("--accept-loss", "with --fix: also repair a directory that has lost data", false);
  addClusterFlags(addFromFlag(command)).action(async (dirs: string[], options: DoctorOptions) => {
    if (dirs.length > 0) exit(await doctor(platform, dirs, options));
    else exit(await (await import("./cluster.js")).doctorOfCluster(options));
  });
}

/** What `--fix` has done, by directory. */
type Done = Map<string, string[]>;

/** The salvages that `--fix` has carried out, by directory: their reports are still wanted when the directory is healthy. */
type Salvaged = Map<string, NonNullable<Examined["facts"]["salvage"]>>;

type Unreadable = TogetherOptions["unreadable"][number];

async function doctor(platform: NodePlatform, dirs: readonly string[], options: DoctorOptions): Promise<number> {
  if (options.walDir !== undefined && dirs.length > 1) {
    note("--wal-dir can only be used with one directory");
    return EXIT_FAILED;
  }
  const walDir = options.walDir === undefined ? undefined : resolve(options.walDir);
  const sources = await sourceDatabases(platform.disk, options.from);
  const examine = (dir: string): Promise<Examined> => read(platform, dir, walDir, sources, options.search);
  const salvaged: Salvaged = new Map();
  const examined: Examined[] = [];
  const unreadable: Unreadable[] = [];
  const done: Done = new Map();
  let judged: JudgedTogether = { examined, clusters: [] };
  let hasFailed = false;
  const fixOrKeep = async (each: Examined): Promise<Examined> => {
    try {
      const after = await fix(platform, each, options.acceptLoss, done, examine);
      const { facts, verdict } = each;
      if (verdict.recovery?.from === "salvage" && after.facts.db.state === "ok")
        salvaged.set(facts.directory, facts.salvage!);
      return after;
    } catch (error) {
      noteFailure(error);
      hasFailed = true;
      return examine(each.facts.directory);
    }
  };
  try {
    for (const dir of dirs) {
      try {
        const found = await examine(directoryPathOf(await sourceAt(platform.disk, dir, "never")));
        if (examined.every(({ facts }) => facts.directory !== found.facts.directory)) examined.push(found);
      } catch (error) {
        const code = noteFailure(error);
        const { MisplacedError } = await import("../../tools/doctor/directory/elsewhere/find.js");
        unreadable.push({
          path: resolve(dir),
          isGone: code.endsWith("_NOT_FOUND"),
          isMisplaced: error instanceof MisplacedError,
        });
      }
    }
    for (let round = 0; ; round++) {
      judged = await compare(platform, examined, unreadable);
      if (!options.fix || round === FIX_ROUNDS || hasFailed) break;
      let hasChanged = false;
      // Copies first, while their sources are as they were compared.
      const isCopy = ({ verdict }: Examined): number => Number(verdict.recovery?.from === "member");
      for (const each of judged.examined.toSorted((a, b) => isCopy(b) - isCopy(a))) {
        const after = await fixOrKeep(each);
        if (after === each) continue;
        examined[judged.examined.indexOf(each)] = after;
        hasChanged = true;
      }
      if (!hasChanged) break;
    }
  } finally {
    // Last, because the commands for one directory depend on the others. Also after a bug, because `--fix` may have moved files.
    await report(judged, done, salvaged, hasFailed, options);
  }
  if (unreadable.length > 0 || hasFailed) return EXIT_FAILED;
  return Math.max(...judged.examined.map(({ verdict }) => exitCodeOf(verdict)));
}

function exitCodeOf({ kind, lost }: Verdict): number {
  return EXIT_CODES[lost === null ? kind : "lossy"];
}

/** Prints an error of the environment, and returns its code. @throws any other error */
function noteFailure(error: unknown): string {
  if (!(error instanceof CodedError)) throw error;
  note(describeError(error));
  return String(error.code);
}

async function compare(
  platform: NodePlatform,
  examined: readonly Examined[],
  unreadable: readonly Unreadable[],
): Promise<JudgedTogether> {
  if (examined.length + unreadable.length < 2) return { examined: [...examined], clusters: [] };
  const { judgeTogether } = await import("../../tools/doctor/directory/members/judge-together.js");
  return withScratch(
    "Comparing",
    ({ scratch }, onProgress) => judgeTogether(platform, examined, { scratch, onProgress, unreadable }),
    true,
  );
}

async function report(
  { examined, clusters }: JudgedTogether,
  allDone: Done,
  salvaged: Salvaged,
  hasFailed: boolean,
  options: DoctorOptions,
): Promise<void> {
  const { inferOwner } = await import("../../recovery/verdict/clusters.js");
  const { waysOut } = await import("../../tools/doctor/directory/ways-out.js");
  const { clusterJson, clusterText } = await import("./members-report.js");
  const { whyNotFixed } = await import("./fix.js");
  const { verdictJson, verdictText } = await import("./directory-report.js");
  const { clusterWays } = await import("../../tools/doctor/directory/ways/new-cluster.js");
  const { withoutEndpointsVariable } = await import("../../tools/doctor/directory/ways/way-out.js");
  const forShell = (ways: WayOut[]): WayOut[] =>
    process.env["ETCDCTL_ENDPOINTS"] === undefined ? ways : ways.map(withoutEndpointsVariable);
  for (const [position, each] of examined.entries()) {
    const { facts, verdict } = each;
    const done = allDone.get(facts.directory) ?? [];
    const cluster = clusters.find(({ members }) => members.includes(each));
    const ways = forShell(waysOut(facts, verdict, inferOwner(facts, examined)));
    const notFixed = options.fix && done.length === 0 ? whyNotFixed(each, hasFailed) : null;
    if (options.json) {
      const together = cluster === undefined ? {} : { together: clusterJson(cluster, forShell(clusterWays(cluster))) };
      const fixed = options.fix ? { done, notFixed } : {};
      const salvage = salvaged.get(facts.directory);
      print(
        JSON.stringify({
          ...verdictJson(salvage === undefined ? facts : { ...facts, salvage }, verdict, ways),
          ...together,
          ...fixed,
        }),
      );
      continue;
    }
    if (position > 0) print("");
    const outcome = notFixed === null ? done : [notFixed];
    print(...outcome, ...(outcome.length > 0 ? [""] : []), ...verdictText(facts, verdict, ways, cluster !== undefined));
  }
  if (!options.json) for (const cluster of clusters) print("", ...clusterText(cluster, forShell(clusterWays(cluster))));
}

async function read(
  platform: NodePlatform,
  dir: string,
  walDir: string | undefined,
  sources: readonly string[],
  searches: boolean,
): Promise<Examined> {
  const { readWithNearbyFolders } = await import("../../tools/doctor/directory/elsewhere/find.js");
  const { judge } = await import("../../recovery/verdict/judge.js");
  const { readDirectory } = await import("../../recovery/verdict/read-directory.js");
  const { withSalvageFacts } = await import("../../recovery/verdict/salvage/read-salvage.js");
  const found = await withBar("Reading", (show) =>
    (searches ? readWithNearbyFolders : readDirectory)(platform, dir, {
      walDir,
      onProgress: (_, done, total) => {
        if (total > 0) show(done, total);
      },
    }),
  );
  const facts = await withSalvageBars((onProgress) => withSalvageFacts(platform, found, { sources, onProgress }));
  return { facts: searches ? facts : { ...facts, skipsSearch: true }, verdict: judge(facts) };
}

/** Returns the same object if nothing was changed. */
async function fix(
  platform: NodePlatform,
  before: Examined,
  acceptLoss: boolean,
  done: Done,
  examine: (dir: string) => Promise<Examined>,
): Promise<Examined> {
  const { fixDirectory } = await import("../../tools/doctor/directory/fix.js");
  const { keepOwner } = await import("./keep-owner.js");
  const { directory } = before.facts;
  return withSalvageBars((onSalvageProgress, closeBar) =>
    fixDirectory(platform, before, {
      acceptLoss,
      onSalvageProgress,
      examine: () => {
        closeBar();
        return examine(directory);
      },
      keepOwner: ({ layout, fileSystem }) => keepOwner(layout, fileSystem.owner),
      onDone: (sentence) => done.set(directory, [...(done.get(directory) ?? []), sentence]),
    }),
  );
}
