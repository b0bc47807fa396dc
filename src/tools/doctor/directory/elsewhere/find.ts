/**
 * Searches near a data directory for the files that it lacks. The search changes nothing.
 *
 * A wrong `--data-dir` or `--wal-dir` looks like a loss of data, and a repair would make that loss
 * real. So `walnut doctor` also tries other plausible "layouts", which are the paths of a directory
 * `member` and of its log. It reports each layout that has what the given layout lacks.
 */
import { CodedError } from "../../../../base/errors.ts";
import type { Disk } from "../../../../base/platform/disk.ts";
import type { Platform } from "../../../../base/platform/platform.ts";
import {
  type Layout,
  layoutOf,
  layoutOfMember,
} from "../../../../storage/data-directory/layout.ts";
import { walDirsNear, memberDirsNear } from "../../../../storage/data-directory/nearby.ts";
import { walExists } from "../../../../storage/wal/segment-files.ts";
import { judge } from "../../../../recovery/verdict/judge.ts";
import { lastKnownIndex } from "../../../../recovery/verdict/rules/loss.ts";
import { ownerOf } from "../../../../recovery/verdict/rules/membership.ts";
import { historyOf, isDatabaseForeign } from "../../../../recovery/verdict/rules/own-files.ts";
import {
  DirectoryError,
  readDirectory,
  readLayout,
  type DirectoryFacts,
  type ReadDirectoryOptions,
} from "../../../../recovery/verdict/read-directory.ts";
import { adviceFor, type MemberLocation } from "../../../../recovery/verdict/other-location.ts";

type Dependencies = Pick<Platform, "disk" | "clock">;

/** The given path is not a data directory, but the files of a member were found near it. */
export class MisplacedError extends DirectoryError {}

/**
 * Reads a directory as `readDirectory` does, and adds the fact `elsewhere` if missing files were
 * found nearby.
 *
 * @throws MisplacedError, and the errors of `readDirectory`
 */
export async function readWithNearbyDirectories(
  dependencies: Dependencies,
  path: string,
  options: ReadDirectoryOptions,
): Promise<DirectoryFacts> {
  let facts: DirectoryFacts;
  try {
    facts = await readDirectory(dependencies, path, options);
  } catch (error) {
    if (!(error instanceof DirectoryError)) throw error;
    throw (await maybeMisplacedError(dependencies, path, options, error)) ?? error;
  }

  const candidates = await candidateLayouts(dependencies.disk, facts);
  const elsewhere = await readLocations(dependencies, candidates, options, (candidate) =>
    hasMissingFiles(facts, candidate),
  );
  return elsewhere.length === 0 ? facts : { ...facts, elsewhere };
}

/**
 * Searches near a path that is not a data directory, and returns an error that names what was
 * found.
 */
async function maybeMisplacedError(
  dependencies: Dependencies,
  path: string,
  options: ReadDirectoryOptions,
  { code }: DirectoryError,
): Promise<MisplacedError | undefined> {
  const layout = layoutOf(path, options.walDir);
  const candidates = await nearbyMemberLayouts(dependencies.disk, layout);
  const locations = await readLocations(dependencies, candidates, options, () => true);
  if (locations.length === 0) return undefined;

  const advice = locations
    .map((location) => adviceFor(layout, location))
    .map(({ title, commands }) => `${title}: \`${commands.join(" && ")}\``);
  return new MisplacedError(
    code,
    [`${path} is no data directory: it has no subdirectory "member"`, ...advice].join(". "),
  );
}

/** Returns the layouts that may have what a directory lacks: other `member`s, or other logs. */
async function candidateLayouts(disk: Disk, facts: DirectoryFacts): Promise<Layout[]> {
  const { layout, log, db, walDir } = facts;
  // A running server uses this directory, so its paths are right.
  if (db.state === "locked") return [];

  // A data directory that contains its log is the right directory, even if it lacks `db`.
  const containsLog = log.state !== "missing" && walDir === undefined;
  // `lastKnownIndex` is 0 if no file shows that the member has ever had an entry.
  const lacksDb = db.state === "missing" || db.state === "empty" || lastKnownIndex(facts) === 0;
  if (lacksDb && !containsLog) {
    const memberLayouts = await nearbyMemberLayouts(disk, layout);
    if (memberLayouts.length > 0) return memberLayouts;
  }

  if (!lacksOwnLog(facts)) return [];
  const walDirs = await walDirsNear(disk, layout);
  return walDirs.map((nearbyWalDir) => layoutOf(layout.dataDir, nearbyWalDir));
}

/** Whether the log is missing, or does not fit `db`. */
function lacksOwnLog(facts: DirectoryFacts): boolean {
  if (facts.log.state === "missing") return true;
  // `refusal` is the error with which a start on these files would fail.
  const code = judge(facts).refusal?.code;
  return code === "LOG_BEHIND_DB" || code === "CLUSTER_MISMATCH";
}

/** Returns a layout for each `member` directory near the given layout, with its most likely log. */
async function nearbyMemberLayouts(disk: Disk, given: Layout): Promise<Layout[]> {
  const hasGivenLog = await walExists(disk, given.walDir);
  // The siblings of the data directory may belong to other members. So they are searched only if
  // the log exists, and the directory `member` that belongs to it does not.
  const includesSiblings = hasGivenLog && (await disk.stat(given.memberDir)) === undefined;

  const layouts: Layout[] = [];
  for (const memberDir of await memberDirsNear(disk, given, includesSiblings)) {
    const defaultLayout = layoutOfMember(memberDir);
    const movedWalDir = memberDir.startsWith(`${given.memberDir}.`)
      ? given.walDir + memberDir.slice(given.memberDir.length)
      : undefined;

    if (movedWalDir !== undefined && (await walExists(disk, movedWalDir))) {
      // The log was moved aside together with `member`, under the same suffix.
      layouts.push(layoutOfMember(memberDir, movedWalDir));
    } else if (!hasGivenLog) {
      layouts.push(defaultLayout);
    } else if ((await disk.stat(defaultLayout.walDir)) === undefined) {
      // This `member` has no log inside, so the log that the flags name may belong to it.
      layouts.push(layoutOfMember(memberDir, given.walDir));
    }
  }
  return layouts;
}

/** Whether `candidate` has the files that `facts` lacks. An old copy of the log does not count. */
function hasMissingFiles(facts: DirectoryFacts, candidate: DirectoryFacts): boolean {
  // If the given layout has a log, only a layout from which the member starts is better.
  if (facts.log.state !== "missing" && !judge(candidate).starts) return false;

  // If the given log is of another cluster, its indexes say nothing about the candidate.
  const isLogForeign = judge(facts).refusal?.code === "CLUSTER_MISMATCH";
  const neededIndex = lastKnownIndex(isLogForeign ? candidate : facts);
  return (historyOf(candidate)?.lastIndex ?? 0) >= neededIndex;
}

/** Reads each layout, and returns the accepted locations that have a member's data, newest first. */
async function readLocations(
  dependencies: Dependencies,
  layouts: readonly Layout[],
  options: ReadDirectoryOptions,
  accepts: (candidate: DirectoryFacts) => boolean,
): Promise<MemberLocation[]> {
  const locations: MemberLocation[] = [];
  for (const layout of layouts) {
    let candidate: DirectoryFacts;
    try {
      candidate = await readLayout(dependencies, layout, options);
    } catch (error) {
      // Files that cannot be read, such as those of another user, are not candidates.
      if (error instanceof CodedError) continue;
      throw error;
    }
    if (isDatabaseForeign(candidate, judge(candidate).refusal) || !accepts(candidate)) continue;

    const lastIndex = lastKnownIndex(candidate);
    if (lastIndex === 0) continue;
    locations.push({
      memberDir: layout.memberDir,
      walDir: layout.walDir,
      name: ownerOf(candidate)?.name || null,
      lastIndex,
    });
  }
  return locations.sort((a, b) => b.lastIndex - a.lastIndex);
}
