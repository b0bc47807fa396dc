/**
 * Finds out whether the files that a directory lacks only lie elsewhere than the flags say. Changes
 * nothing.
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

/** The path is no data directory, but its member is not gone: there are files near it. */
export class MisplacedError extends DirectoryError {}

/** `readDirectory` with the fact `elsewhere`. @throws as that does; MisplacedError */
export async function readWithNearbyFolders(
  d: Dependencies,
  path: string,
  options: ReadDirectoryOptions,
): Promise<DirectoryFacts> {
  const facts = await readDirectory(d, path, options).catch(async (error: unknown) => {
    if (!(error instanceof DirectoryError)) throw error;
    const layout = layoutOf(path, options.walDir);
    const places = await placesAmong(d, await otherMembers(d.disk, layout), options, () => true);
    if (places.length === 0) throw error;
    const advice = places
      .map((place) => adviceFor(layout, place))
      .map(({ title, commands }) => `${title}: \`${commands.join(" && ")}\``);
    throw new MisplacedError(
      error.code,
      [`${path} is no data directory: it has no subdirectory "member"`, ...advice].join(". "),
    );
  });
  const elsewhere = await placesAmong(d, await candidatesFor(d.disk, facts), options, (other) =>
    completes(facts, other),
  );
  return elsewhere.length === 0 ? facts : { ...facts, elsewhere };
}

async function candidatesFor(disk: Disk, facts: DirectoryFacts): Promise<Layout[]> {
  const { layout, log, db, walDir } = facts;
  if (db.state === "locked") return [];
  const lacksDb = db.state === "missing" || db.state === "empty" || lastKnownIndex(facts) === 0;
  // A directory that has its log inside is the right one.
  const members =
    lacksDb && (log.state === "missing" || walDir !== undefined)
      ? await otherMembers(disk, layout)
      : [];
  const lacksLog =
    log.state === "missing" ||
    /^(?:LOG_BEHIND_DB|CLUSTER_MISMATCH)$/.test(judge(facts).refusal?.code ?? "");
  const logs = lacksLog && members.length === 0 ? await walDirsNear(disk, layout) : [];
  return [...members, ...logs.map((folder) => layoutOf(layout.dataDir, folder))];
}

/**
 * Each with the log that was moved aside with it, or else with the log of the flags, or else with
 * its own.
 */
async function otherMembers(disk: Disk, given: Layout): Promise<Layout[]> {
  const hasLog = await walExists(disk, given.walDir);
  const found: Layout[] = [];
  for (const folder of await memberDirsNear(
    disk,
    given,
    hasLog && (await disk.stat(given.memberDir)) === undefined,
  )) {
    const own = layoutOfMember(folder);
    const aside = folder.startsWith(`${given.memberDir}.`)
      ? given.walDir + folder.slice(given.memberDir.length)
      : undefined;
    if (aside !== undefined && (await walExists(disk, aside))) {
      found.push(layoutOfMember(folder, aside));
    } else if (!hasLog) found.push(own);
    else if ((await disk.stat(own.walDir)) === undefined) {
      found.push(layoutOfMember(folder, given.walDir));
    }
  }
  return found;
}

/** Whether another reading has what this one lacks. An old copy of the log does not. */
function completes(facts: DirectoryFacts, other: DirectoryFacts): boolean {
  if (facts.log.state !== "missing" && !judge(other).starts) return false;
  const isForeign = judge(facts).refusal?.code === "CLUSTER_MISMATCH";
  return (historyOf(other)?.lastIndex ?? 0) >= lastKnownIndex(isForeign ? other : facts);
}

/** The newest first. */
async function placesAmong(
  d: Dependencies,
  layouts: readonly Layout[],
  options: ReadDirectoryOptions,
  accepts: (other: DirectoryFacts) => boolean,
): Promise<MemberLocation[]> {
  const places: MemberLocation[] = [];
  for (const layout of layouts) {
    const other = await readLayout(d, layout, options).catch((error: unknown) => {
      if (error instanceof CodedError) return undefined; // for example the files of another user
      throw error;
    });
    if (other === undefined || isDatabaseForeign(other, judge(other).refusal) || !accepts(other)) {
      continue;
    }
    const lastIndex = lastKnownIndex(other);
    if (lastIndex > 0) {
      places.push({
        memberDir: layout.memberDir,
        walDir: layout.walDir,
        name: ownerOf(other)?.name || null,
        lastIndex,
      });
    }
  }
  return places.sort((a, b) => b.lastIndex - a.lastIndex);
}
