/**
 * `walnut doctor`: will a member start on this directory; if not, why, what is lost, and what to
 * do. Only `--fix` writes.
 *
 * Exit codes: 0 healthy; 2 starts, and repairs itself without a visible loss; 3 does not start,
 * cannot serve or has diverged, but nothing is lost; 4 data is lost, or may be; 1 the command
 * failed. Of several directories the highest one counts.
 */
import { resolve, join } from "node:path";
import { existsSync, lchownSync, lstatSync, readdirSync, statSync } from "node:fs";
import { CodedError, describeError } from "../../base/errors.ts";
import { type Examined, inferOwner } from "../../recovery/verdict/clusters.ts";
import { judge } from "../../recovery/verdict/judge.ts";
import type { VerdictKind } from "../../recovery/verdict/verdict.ts";
import {
  type JudgedTogether,
  type TogetherOptions,
  judgeTogether,
} from "../../tools/doctor/directory/members/judge-together.ts";
import { type WayOut, waysOut } from "../../tools/doctor/directory/ways-out.ts";
import { directoryPathOf } from "../../tools/inspect/source-parts.ts";
import type { Layout } from "../../storage/data-directory/layout.ts";
import type { Owner } from "../../recovery/verdict/read/read-file-system.ts";
import {
  MisplacedError,
  readWithNearbyDirectories,
} from "../../tools/doctor/directory/elsewhere/find.ts";
import { clusterWays } from "../../tools/doctor/directory/ways/new-cluster.ts";
import type { KnownBackup } from "../../tools/doctor/directory/ways/new-directory.ts";
import { withoutEndpointsVariable } from "../../tools/doctor/directory/ways/way-out.ts";
import { readDirectory } from "../../recovery/verdict/read-directory.ts";
import type { SalvageOptions } from "../../recovery/salvage/salvage.ts";
import { withSalvageFacts } from "../../recovery/verdict/salvage/read-salvage.ts";
import { fixDirectory, type FixOptions } from "../../tools/doctor/directory/fix.ts";
import { maybeAdministratorDir } from "../cluster-dir/layout.ts";
import { cleanEnvironment } from "../environment.ts";
import type { NodePlatform, OwnContext } from "../command-line/command.ts";
import { note, print } from "../print/print.ts";
import { withBars } from "../print/progress.ts";
import { withReadingBar } from "../print/reading-bar.ts";
import { basisOf, type BasisFlags, sourceDatabases, withSalvageBars } from "../db/salvage-flags.ts";
import { withScratch } from "../sources/scratch.ts";
import { sourceAt } from "../sources/source.ts";
import { type ClusterFlags, doctorOfCluster } from "./cluster.ts";
import { clusterJson, clusterText } from "./members-report.ts";
import { pastLines, readIncidents } from "./directory-events.ts";
import {
  BASIS_IGNORED,
  ignoresBasis,
  ignoresSources,
  SOURCES_IGNORED,
  whyNotFixed,
} from "./fix.ts";
import { backupLines, verdictJson, verdictText } from "./directory-report.ts";

const EXIT_CODES: Readonly<Record<VerdictKind, number>> = {
  healthy: 0,
  repairable: 2,
  doubtful: 4,
  blocked: 3,
  diverged: 3,
  rebuildable: 3,
  lossy: 4,
};
const EXIT_FAILED = 1;
/** A member that `--fix` has repaired can be compared only then, and may turn out to have diverged. */
const FIX_ROUNDS = 2;

interface DoctorOptions extends ClusterFlags, BasisFlags {
  readonly clusterDir?: string;
  readonly walDir?: string;
  readonly noSearch: boolean;
  readonly fix: boolean;
  readonly acceptLoss: boolean;
  readonly from?: readonly string[];
}

/** The parser refuses them beside `--endpoints`, but does not see the endpoints of `--cluster-dir`. */
const DIRECTORY_FLAGS = [
  "--wal-dir",
  "--no-search",
  "--fix",
  "--accept-loss",
  "--keep-db",
  "--all-pages",
  "--from",
];

export function doctor(
  { platform, givenFlags, reject }: OwnContext,
  dirs: string[],
  flags: DoctorOptions,
): Promise<number> {
  const isCluster = flags.endpoints !== undefined;
  if (isCluster === dirs.length > 0) {
    reject(
      "name either data directories, or a running cluster with --endpoints URL or --cluster-dir",
    );
  }
  if (isCluster && givenFlags.some((flag) => DIRECTORY_FLAGS.includes(flag))) {
    reject("a running cluster is only checked; name a data directory for flags such as --fix");
  }
  if (!isCluster && flags.skip !== undefined) reject("--skip needs --endpoints");
  if (basisOf(flags) !== undefined && dirs.length > 1) {
    reject("--keep-db and --all-pages need exactly one directory");
  }
  return isCluster ? doctorOfCluster(flags) : doctorOfDirectories(platform, dirs, flags);
}

/** What `--fix` has done, by directory. */
type Done = Map<string, string[]>;

/**
 * The salvages that `--fix` has carried out, by directory: their reports are still wanted when the
 * directory is healthy.
 */
type Salvaged = Map<string, NonNullable<Examined["facts"]["salvage"]>>;

const AFTER_LOSS =
  "The report below is about the repaired files. It does not count what the repair has given up.";

type Unreadable = TogetherOptions["unreadable"][number];

async function doctorOfDirectories(
  platform: NodePlatform,
  dirs: readonly string[],
  options: DoctorOptions,
): Promise<number> {
  if (options.walDir !== undefined && dirs.length > 1) {
    note("--wal-dir can only be used with one directory");
    return EXIT_FAILED;
  }
  const walDir = options.walDir === undefined ? undefined : resolve(options.walDir);
  const sources = await sourceDatabases(platform.disk, options.from);
  const basis = basisOf(options);
  const examine = (dir: string): Promise<Examined> =>
    read(platform, dir, walDir, { sources, basis }, !options.noSearch);
  const salvaged: Salvaged = new Map();
  const examined: Examined[] = [];
  const unreadable: Unreadable[] = [];
  const done: Done = new Map();
  let judged: JudgedTogether = { examined, clusters: [] };
  let hasFailed = false;
  const fixOrKeep = async (each: Examined): Promise<Examined> => {
    if (basis !== undefined && ignoresBasis(each)) return each;
    try {
      const acceptsLoss = options.acceptLoss && !(sources.length > 0 && ignoresSources(each));
      const after = await fix(platform, each, { acceptLoss: acceptsLoss }, done, examine);
      const { facts, verdict } = each;
      if (verdict.recovery?.from === "salvage" && after.facts.db.state === "ok") {
        salvaged.set(facts.directory, facts.salvage!);
      }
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
        if (examined.every(({ facts }) => facts.directory !== found.facts.directory)) {
          examined.push(found);
        }
      } catch (error) {
        const code = noteFailure(error);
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
    // Last, because the commands for one directory depend on the others. Also after a bug, because
    // `--fix` may have moved files.
    await report(platform, judged, done, salvaged, hasFailed, options);
  }
  if (unreadable.length > 0 || hasFailed) return EXIT_FAILED;
  if (
    sources.length > 0 &&
    salvaged.size === 0 &&
    judged.examined.every(({ facts }) => facts.salvage === undefined)
  ) {
    note(
      "--from was not read, because it serves only a salvage of db. To see which copy is the newest, name both directories: walnut doctor DIR COPY",
    );
  }
  return Math.max(...judged.examined.map(exitCodeOf));
}

function exitCodeOf({ facts, verdict: { kind, lost } }: Examined): number {
  // A comparison that has found the member to differ has settled its signs.
  const mayHaveLost = lost !== null || (facts.signs.length > 0 && kind !== "diverged");
  return EXIT_CODES[mayHaveLost ? "lossy" : kind];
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
  return withScratch(
    "Comparing",
    ({ scratch }, onProgress) =>
      judgeTogether(platform, examined, { scratch, onProgress, unreadable }),
    true,
  );
}

/** The store is asked only if there are ways out to rank. */
async function backupsOf(
  platform: NodePlatform,
  { examined, clusters }: JudgedTogether,
  options: DoctorOptions,
): Promise<Map<Examined["facts"], KnownBackup>> {
  const clusterDir = maybeAdministratorDir(options.clusterDir, cleanEnvironment());
  const isNeeded =
    examined.some(({ verdict }) => verdict.kind === "rebuildable" || verdict.kind === "lossy") ||
    clusters.some((cluster) => clusterWays(cluster, platform.clock).length > 0);
  if (clusterDir === undefined || !isNeeded) return new Map();
  const directories = examined.map(({ facts }) => facts);
  return (await import("./known-backup.ts")).findBackups(platform, clusterDir, directories);
}

async function report(
  platform: NodePlatform,
  { examined, clusters }: JudgedTogether,
  allDone: Done,
  salvaged: Salvaged,
  hasFailed: boolean,
  options: DoctorOptions,
): Promise<void> {
  const forShell = (ways: WayOut[]): WayOut[] =>
    process.env["ETCDCTL_ENDPOINTS"] === undefined ? ways : ways.map(withoutEndpointsVariable);
  const { disk } = platform;
  const backups = await backupsOf(platform, { examined, clusters }, options);
  const waysOfCluster = (cluster: (typeof clusters)[number]): WayOut[] =>
    forShell(
      clusterWays(
        cluster,
        platform.clock,
        cluster.members.flatMap(({ facts }) => backups.get(facts) ?? [])[0],
      ),
    );
  for (const [position, each] of examined.entries()) {
    const { facts, verdict } = each;
    const done = allDone.get(facts.directory) ?? [];
    const cluster = clusters.find(({ members }) => members.includes(each));
    const backup = backups.get(facts);
    const ways = forShell(waysOut(facts, verdict, inferOwner(facts, examined), backup));
    const incidents = await readIncidents(disk, cluster?.members ?? [each]);
    const why =
      options.from?.length && !hasFailed && ignoresSources(each)
        ? SOURCES_IGNORED
        : whyNotFixed(each, hasFailed);
    const isBasisIgnored = basisOf(options) !== undefined && !hasFailed && ignoresBasis(each);
    const reason = isBasisIgnored ? BASIS_IGNORED : why;
    const notFixed = options.fix && done.length === 0 ? reason : null;
    if (options.json) {
      const together =
        cluster === undefined ? {} : { together: clusterJson(cluster, waysOfCluster(cluster)) };
      const fixed = options.fix ? { done, notFixed } : {};
      const salvage = salvaged.get(facts.directory);
      print(
        JSON.stringify({
          ...verdictJson(salvage === undefined ? facts : { ...facts, salvage }, verdict, ways),
          incidents,
          ...together,
          ...fixed,
        }),
      );
      continue;
    }
    if (position > 0) print("");
    const outcome = notFixed === null ? done : [notFixed];
    const further = [...backupLines(backup), ...(cluster ? [] : pastLines(incidents))];
    const text = verdictText(facts, verdict, ways, cluster !== undefined, further);
    const heading = done.length > 0 && options.acceptLoss ? [AFTER_LOSS, ""] : [];
    print(...outcome, ...(outcome.length > 0 ? [""] : []), ...heading, ...text);
  }
  for (const cluster of options.json ? [] : clusters) {
    const past = pastLines(await readIncidents(disk, cluster.members));
    print(...past, "", ...clusterText(cluster, waysOfCluster(cluster)));
  }
}

async function read(
  platform: NodePlatform,
  dir: string,
  walDir: string | undefined,
  salvage: Pick<SalvageOptions, "sources" | "basis">,
  searches: boolean,
): Promise<Examined> {
  const found = await withReadingBar("Reading db", 2, (disk) =>
    withBars({ log: "Reading the log" }, (show) =>
      (searches ? readWithNearbyDirectories : readDirectory)({ ...platform, disk }, dir, {
        walDir,
        onProgress: (what, done, total) => {
          if (what === "log") show(what, done, total);
        },
      }),
    ),
  );
  const facts = await withSalvageBars((onProgress) =>
    withSalvageFacts(platform, found, { ...salvage, onProgress }),
  );
  return { facts: searches ? facts : { ...facts, skipsSearch: true }, verdict: judge(facts) };
}

/** Returns the same object if nothing was changed. */
async function fix(
  platform: NodePlatform,
  before: Examined,
  consent: Pick<FixOptions, "acceptLoss">,
  done: Done,
  examine: (dir: string) => Promise<Examined>,
): Promise<Examined> {
  const { directory } = before.facts;
  return withSalvageBars((onSalvageProgress, closeBar) =>
    fixDirectory(platform, before, {
      ...consent,
      onSalvageProgress,
      examine: () => {
        closeBar();
        return examine(directory);
      },
      keepOwner: ({ layout, fileSystem }) => keepOwner(layout, fileSystem.owner),
      onDone: (sentence) => done.getOrInsert(directory, []).push(sentence),
    }),
  );
}

/**
 * Does nothing for other users, who create files with the right owner.
 *
 * @param owner the user of the server; by default the owner of the data directory
 * @returns whether a file has changed its owner
 */
function keepOwner({ dataDir, memberDir, walDir }: Layout, owner?: Owner): boolean {
  if (process.getuid?.() !== 0) return false;
  const { uid, gid } = owner ?? statSync(dataDir);
  let hasChanged = false;
  const give = (path: string): void => {
    const found = lstatSync(path);
    if (found.uid === 0 && uid !== 0) {
      lchownSync(path, uid, gid);
      hasChanged = true;
    }
    if (found.isDirectory()) for (const name of readdirSync(path)) give(join(path, name));
  };
  for (const folder of new Set([memberDir, walDir])) if (existsSync(folder)) give(folder);
  return hasChanged;
}
