/**
 * Reads the contents of several members after the same entry, so that `walnut doctor` and `walnut
 * diff` can compare them.
 *
 * Members stop at different entries, and only their states after the same entry must be equal. So a
 * `db` that is behind is copied to a scratch file, and the missing entries are applied there, from
 * the log of any member that has them. The data directories are not changed.
 */
import { CodedError, describeError } from "../../../base/errors.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import { readDatabasePoint } from "../../../storage/data-directory/database-facts.ts";
import { reachFrom } from "../../../storage/wal/index-ranges.ts";
import { ReplayError } from "../../replay/errors.ts";
import { replay, type ReplayDependencies } from "../../replay/replay.ts";
import type { ExaminedDirectory } from "../clusters.ts";
import type { DatabaseContent } from "../read/read-database.ts";
import { historyOf, isDatabaseForeign } from "../rules/own-files.ts";
import { differencesOf, readDigest, type ContentDigest } from "./digest.ts";

/** The contents of the members after one entry. */
export interface Comparison {
  /** The index of that entry. */
  readonly index: number;
  readonly digests: ReadonlyMap<ExaminedDirectory, ContentDigest>;
  /** The members that will keep their `db`, but could not be compared, with the reason as a clause. */
  readonly omitted: ReadonlyMap<ExaminedDirectory, string>;
  /**
   * The content that results from the log alone. It is calculated only if the members differ, and
   * if some member's log is complete from entry 1.
   */
  readonly replayed: ContentDigest | undefined;
}

export interface ComparisonOptions {
  /** The path of a scratch file. It may be replaced, and the caller removes it. */
  readonly scratch: string;
  /**
   * Called before each member's `db` is read, with the number of members read so far, and the
   * number of all members with a usable `db`.
   */
  readonly onProgress?: (done: number, total: number) => void;
}

/** The last entry that a database has applied. The term is 0 for etcd 3.4, which stores none. */
type AppliedPosition = Pick<DatabaseContent["facts"], "consistentIndex" | "term">;

/** Returns the content of a member's `db`, if that is intact, its own, and has applied an entry. */
export function usableContentOf({
  facts,
  verdict,
}: ExaminedDirectory): DatabaseContent | undefined {
  const { db } = facts;
  if (db.state !== "ok" || db.content.facts.consistentIndex === 0) return undefined;
  return isDatabaseForeign(facts, verdict.refusal) ? undefined : db.content;
}

/** Reads the digests of the members. Returns undefined if fewer than two have a usable `db`. */
export async function readComparison(
  dependencies: ReplayDependencies,
  members: readonly ExaminedDirectory[],
  { scratch, onProgress }: ComparisonOptions,
): Promise<Comparison | undefined> {
  const usableMembers = members.filter((member) => usableContentOf(member) !== undefined);
  if (usableMembers.length < 2) return undefined;

  // 1. Choose the entry to compare at, and what the digests cover.
  const { target, comparedMembers } = chooseTarget(usableMembers, members);
  const index = target.consistentIndex;
  const compactRevision = Math.max(
    ...comparedMembers.map((member) => usableContentOf(member)!.compactRevision),
  );
  // The consistent index of etcd 3.4 covers only the keys.
  const comparesOnlyKeys = comparedMembers.some((member) => positionOf(member).term === 0);

  /** Brings a database, or the empty state if there is no `basePath`, to the target. */
  const digestFrom = async (baseIndex: number, basePath?: string): Promise<ContentDigest> => {
    const isBehind = baseIndex < index;
    if (isBehind) {
      const walDir = findLogBetween(members, baseIndex, target)!;
      await applyLog(dependencies, walDir, basePath, index, scratch);
    }
    const path = isBehind ? scratch : basePath!;
    const point = await readDatabasePoint(dependencies, path);
    const ignoredUpTo = Math.max(point.compactRevision, compactRevision);
    const digest = await readDigest(dependencies, path, ignoredUpTo);
    return comparesOnlyKeys ? { ...digest, leases: 0, auth: 0 } : digest;
  };

  // 2. List the members whose damaged `db` a repair will keep in part, so that the user compares
  //    them afterwards. The repair keeps every page that looks intact. etcd's pages have no
  //    checksum, so such a page may still hold a changed value.
  const omitted = new Map<ExaminedDirectory, string>();
  for (const member of members) {
    const from = member.verdict.recovery?.from;
    if (from === "previous" || from === "salvage") {
      omitted.set(member, "its db is damaged; compare again after the repair");
    }
  }

  // 3. Read the digest of each usable database.
  const digests = new Map<ExaminedDirectory, ContentDigest>();
  for (const [doneCount, member] of usableMembers.entries()) {
    onProgress?.(doneCount, usableMembers.length);
    const { consistentIndex } = positionOf(member);
    if (!comparedMembers.includes(member)) {
      const reason = `its db is at entry ${consistentIndex}, and no log has all entries between that and ${index}`;
      omitted.set(member, reason);
      continue;
    }
    const result = await digestOrReason(digestFrom(consistentIndex, member.facts.layout.dbPath));
    if (typeof result === "string") omitted.set(member, result);
    else digests.set(member, result);
  }

  // 4. If the members differ, a complete log can show which of them are right.
  const [firstDigest, ...otherDigests] = digests.values();
  const haveDiverged = otherDigests.some(
    (digest) => differencesOf(digest, firstDigest!).length > 0,
  );
  let replayed: ContentDigest | undefined;
  if (haveDiverged && findLogBetween(members, 0, target) !== undefined) {
    const result = await digestOrReason(digestFrom(0));
    if (typeof result !== "string") replayed = result;
  }
  return { index, digests, omitted, replayed };
}

function positionOf(usableMember: ExaminedDirectory): AppliedPosition {
  return usableContentOf(usableMember)!.facts;
}

/**
 * Chooses the position of one of the usable databases, and lists the members that can reach it. It
 * is the position that the most members can reach, and among such positions the newest.
 */
function chooseTarget(
  usableMembers: readonly ExaminedDirectory[],
  allMembers: readonly ExaminedDirectory[],
): { readonly target: AppliedPosition; readonly comparedMembers: readonly ExaminedDirectory[] } {
  const canReach = (member: ExaminedDirectory, target: AppliedPosition): boolean => {
    const { consistentIndex } = positionOf(member);
    if (consistentIndex === target.consistentIndex) return true;
    return findLogBetween(allMembers, consistentIndex, target) !== undefined;
  };
  const choices = usableMembers.map(positionOf).map((target) => ({
    target,
    comparedMembers: usableMembers.filter((member) => canReach(member, target)),
  }));
  choices.sort(
    (a, b) =>
      b.comparedMembers.length - a.comparedMembers.length ||
      b.target.consistentIndex - a.target.consistentIndex,
  );
  return choices[0]!;
}

/**
 * Returns the directory of an undamaged log that has the committed entries from `baseIndex + 1` to
 * the target. Returns undefined if no member has such a log.
 */
function findLogBetween(
  members: readonly ExaminedDirectory[],
  baseIndex: number,
  { consistentIndex: targetIndex, term }: AppliedPosition,
): string | undefined {
  if (baseIndex >= targetIndex) return undefined;

  const memberWithLog = members.find(({ facts }) => {
    const log = facts.log.state === "ok" ? historyOf(facts) : undefined;
    if (log === undefined || reachFrom(log.ranges, baseIndex) < targetIndex) return false;
    // The keys of a restore are in no entry.
    if (log.restoredAt > baseIndex) return false;

    // If the last entry has the right term, raft guarantees that all entries before it are the
    // committed entries. Without a term, the log's own commit index must cover them.
    return term === 0 ? log.hardState.commit >= targetIndex : log.termAt(targetIndex) === term;
  });
  return memberWithLog?.facts.layout.walDir;
}

/** Replays a log up to `index` into the scratch file, from a base or from the empty state. */
async function applyLog(
  dependencies: ReplayDependencies,
  walDir: string,
  basePath: string | undefined,
  index: number,
  scratchPath: string,
): Promise<void> {
  const replayed = await replay(dependencies, {
    walDir,
    database: scratchPath,
    to: { index },
    committedTo: index,
    pageSum: "check",
    ...(basePath === undefined ? {} : { base: basePath }),
  });
  if (replayed.reached) return;
  const detail = `${walDir} cannot be read after entry ${replayed.index}`;
  throw new ReplayError("REPLAY_NOT_REACHED", detail);
}

/**
 * Turns a failure, such as a full disk for the scratch file, into a text. The other members can
 * then still be compared.
 */
async function digestOrReason(reading: Promise<ContentDigest>): Promise<ContentDigest | string> {
  try {
    return await reading;
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    if (!(error instanceof DiskError)) return describeError(error);
    return `${describeError(error)}. TMPDIR selects the directory of the copy`;
  }
}
