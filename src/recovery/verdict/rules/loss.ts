/**
 * Works out which log entries a member has lost, for the verdict of `walnut doctor`
 * (`../judge.ts`).
 *
 * Every file of a data directory shows that some entry has existed: the log its last entry and its
 * commit index, `db` its consistent index, and a snapshot its index. The highest of these is the
 * last known index. A repair that keeps fewer entries loses the rest. And if the end of the log is
 * gone, there may have been later entries that no file shows.
 *
 * That is a loss only if the member is its cluster's single voter. In a larger cluster, a majority
 * has every write that was acknowledged, and the leader sends the entries again.
 */
import { lossSummary } from "../../salvage/report-text.ts";
import type { DirectoryFacts } from "../read-directory.ts";
import type { Loss, Recovery } from "../verdict.ts";
import { hasOtherVoters, identityOf } from "./membership.ts";
import { contentOf, historyOf, ownContentOf, ownRemainsOf } from "./own-files.ts";

/** Returns the highest index that is known to have been in this member's log. */
export function lastKnownIndex(facts: DirectoryFacts): number {
  const { log } = facts;
  const history = historyOf(facts);
  const damagedTail = log.state === "ok" ? log.history.damagedTail : undefined;
  return Math.max(
    history?.lastIndex ?? 0,
    history?.hardState.commit ?? 0,
    damagedTail?.highestIndexSeen ?? 0,
    lastIndexInDatabase(facts),
    facts.appliedAtStop ?? 0,
    ...ownSnapshotIndexes(facts),
  );
}

/** Returns the last entry that `db` is known to have applied, however damaged the file is. */
function lastIndexInDatabase(facts: DirectoryFacts): number {
  const { previous, salvage } = facts;
  return Math.max(
    ownContentOf(facts)?.facts.consistentIndex ?? 0,
    ownRemainsOf(facts)?.consistentIndex ?? 0,
    previous?.start.abandoned?.consistentIndex ?? 0,
    salvage?.report.index ?? 0,
    salvage?.appliedIndexMin ?? 0,
  );
}

/** Returns the indexes of the `.snap` files that prove how far this member's log had come. */
function ownSnapshotIndexes(facts: DirectoryFacts): number[] {
  const ownId = identityOf(facts).member;
  const foreignContent = ownContentOf(facts) === undefined ? contentOf(facts) : undefined;
  const foreignIds = foreignContent?.facts.members ?? [];
  const cameWithForeignDatabase = (memberIds: readonly string[]): boolean =>
    ownId !== null && !memberIds.includes(ownId) && memberIds.some((id) => foreignIds.includes(id));

  return facts.snapshots
    .filter(({ state, isReceived }) => state !== "damaged" && !isReceived)
    .filter(({ members }) => !cameWithForeignDatabase(members))
    .map(({ index }) => index);
}

/**
 * Whether the last segment ends within a record. A crash cannot cause that, because it leaves the
 * zeros that were written in advance. So the file was truncated later.
 */
export function isLogTruncated({ start }: DirectoryFacts): boolean {
  return start?.log.damagedTail?.kind === "cut-record";
}

/** Returns what a successful start may lose without noticing it, or null if it loses nothing. */
export function findUnnoticedLoss(facts: DirectoryFacts, memberCount: number): Loss | null {
  if (facts.start === undefined || hasOtherVoters(facts, memberCount)) return null;
  if (!isLogTruncated(facts) || facts.appliedAtStop !== undefined) return null;

  const { lastIndex, damagedTail } = facts.start.log;
  return {
    entries: null,
    reason: `${damagedTail!.segment} was cut off in the middle of the entry after ${lastIndex}`,
  };
}

/**
 * Returns what is lost in a directory that does not start, or null if nothing is.
 *
 * @param recovery the best repair, or undefined if there is none
 */
export function findLoss(
  facts: DirectoryFacts,
  recovery: Recovery | undefined,
  memberCount: number,
): Loss | null {
  if (hasOtherVoters(facts, memberCount)) return null;
  if (recovery === undefined) return totalLoss(facts);

  const lostEntries = lossAfter(facts, recovery.reach);
  if (lostEntries !== null) return lostEntries;

  // A salvage may keep all entries, and still lose keys that were on the damaged pages.
  const lostKeys = recovery.from === "salvage" ? facts.salvage!.report.loss : null;
  return lostKeys === null ? null : { entries: null, reason: lossSummary(lostKeys) };
}

/** Describes the loss if no state is left with which a repair could begin. */
function totalLoss(facts: DirectoryFacts): Loss {
  const lastIndex = lastKnownIndex(facts);
  const firstLoggedIndex = historyOf(facts)?.ranges[0]?.low ?? 1;
  const logProblem =
    firstLoggedIndex > 1
      ? `the log begins at entry ${firstLoggedIndex}`
      : "the log does not have all keys";
  return {
    entries: lastIndex === 0 ? null : { low: 1, high: lastIndex },
    reason: `no db is usable, and ${logProblem}`,
  };
}

/** Returns what an only voter loses if it keeps the entries up to `reach`, or null for nothing. */
export function lossAfter(facts: DirectoryFacts, reach: number): Loss | null {
  const lastIndex = lastKnownIndex(facts);

  // All known entries are kept. But there may have been more.
  if (reach >= lastIndex) {
    if (isEndKnown(facts)) return null;
    const reason = `the end of the log is lost: entries after ${lastIndex} are lost, if there were any. If you know that the member was stopped in an orderly way with this db, there are none`;
    return { entries: null, reason };
  }

  // Later entries seem to be lost, but the evidence for them may be from an earlier cluster.
  if (mayBeFromBeforeRestore(facts, reach)) {
    const reason = `pages of db have writes that the log lacks: entries after ${reach} are lost, unless those pages are from before the restore`;
    return { entries: null, reason };
  }

  // Later entries are lost.
  const missing = reach + 1 === lastIndex ? `entry ${lastIndex}` : "all of these entries";
  const later = isEndKnown(facts) ? "" : ", and later ones are lost, too, if there were any";
  return {
    entries: { low: reach + 1, high: lastIndex },
    reason: `neither db nor the log has ${missing}${later}`,
  };
}

/**
 * Whether the directory was restored, and only pages outside the intact tree of a damaged `db` show
 * entries after `reach`. A snapshot that was saved under load has later writes in its free pages,
 * and a restore keeps these pages.
 */
function mayBeFromBeforeRestore(facts: DirectoryFacts, reach: number): boolean {
  const isRestored = (historyOf(facts)?.restoredAt ?? 0) > 0;
  if (!isRestored) return false;

  const factsWithoutThosePages = { ...facts, salvage: undefined, previous: undefined };
  return lastKnownIndex(factsWithoutThosePages) <= reach;
}

/**
 * Whether no entry can have followed the last known index. That is so if the log has an intact end
 * that is not behind `db`, or if the process that ran the member knows its last entry.
 */
function isEndKnown(facts: DirectoryFacts): boolean {
  if (facts.appliedAtStop !== undefined) return true;

  const history = historyOf(facts);
  if (history === undefined || history.endsInDamage || isLogTruncated(facts)) return false;
  return lastIndexInDatabase(facts) <= history.lastIndex;
}
