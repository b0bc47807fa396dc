/**
 * Chooses how `walnut doctor --fix` or autopilot repairs a data directory from its own files. The
 * options are, in this order:
 *
 * 1. If `db` is damaged or foreign (from another cluster), and the log has everything, move `db`
 *    aside and keep the log.
 * 2. Begin with the intact state from which the log reaches furthest, and write a new log.
 * 3. Salvage the damaged `db`, but only if that keeps more entries than the other options.
 *
 * The options are compared by their `reach`: the index of the last entry that they keep. A member
 * that may have lost entries or a vote must not vote until its log has reached the index
 * `healedAt`.
 */
import { EntryType } from "../../../base/proto/raft.ts";
import { memberIds } from "../../../server/member/start/plan/member-ids.ts";
import type { SnapshotFacts } from "../../../server/member/start/plan/start-facts.ts";
import type { StartPlan } from "../../../server/member/start/plan/start-plan.ts";
import { followConfChange } from "../../../storage/membership/logged-members.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import { reachOfLogAlone } from "../../../storage/wal/history.ts";
import type { LogHistory } from "../../../storage/wal/history/log-history.ts";
import { reachFrom } from "../../../storage/wal/index-ranges.ts";
import type { DirectoryFacts } from "../read-directory.ts";
import type { DatabaseContent } from "../read/read-database.ts";
import type { Refusal } from "../refusal.ts";
import type { Recovery } from "../verdict.ts";
import { isLogTruncated, lastKnownIndex } from "./loss.ts";
import { identityOf, membersOf } from "./membership.ts";
import { contentOf, historyOf, isDatabaseForeign, ownContentOf } from "./own-files.ts";
import { maybePlan } from "./predict-start.ts";

/** A state with which a repair can begin, and the last entry that it has applied. */
type IntactState = Pick<Recovery, "from" | "index">;

/** Returns the best repair for a directory that does not start, or undefined if there is none. */
export function chooseRecovery(
  facts: DirectoryFacts,
  refusal: Refusal,
  memberCount: number,
): Recovery | undefined {
  const isForeign = isDatabaseForeign(facts, refusal);
  const exactRecovery =
    maybeRebuildFromLog(facts, isForeign, memberCount) ??
    maybeNewLog(facts, isForeign, memberCount);
  return maybeBetterSalvage(facts, exactRecovery, memberCount) ?? exactRecovery;
}

/** Option 1: returns the repair that only moves a bad `db` aside, if that is enough. */
function maybeRebuildFromLog(
  facts: DirectoryFacts,
  isDbForeign: boolean,
  memberCount: number,
): Recovery | undefined {
  const { db, log, start } = facts;
  const isDbBad = isDbForeign || db.state === "damaged";
  if (!isDbBad || start === undefined || log.state !== "ok") return undefined;

  const plan = maybePlan({ ...start, db: undefined });
  if (plan === undefined) return undefined;

  // A log that lacks entries must be written anew, because that records the loss. In a larger
  // cluster, the start itself records a damaged end.
  const reach = start.log.lastIndex;
  if (reach < lastKnownIndex(facts)) return undefined;
  if (memberCount <= 1 && isLogTruncated(facts)) return undefined;

  const healedAt = plan.damagedEnd?.healedAt;
  return { from: "without-db", keepsLog: true, index: 0, reach, healedAt };
}

/** Option 2: returns the repair that begins with the best intact state, and writes a new log. */
function maybeNewLog(
  facts: DirectoryFacts,
  isDbForeign: boolean,
  memberCount: number,
): Recovery | undefined {
  // The new log needs the cluster ID, which only the old log has. It can be calculated only for a
  // cluster of one member.
  if (identityOf(facts).cluster === null && memberCount !== 1) return undefined;

  const ranges = historyOf(facts)?.ranges ?? [];
  const healedAt = memberCount > 1 ? lastKnownIndex(facts) + 1 : undefined;
  let best: Recovery | undefined;
  for (const state of listIntactStates(facts, isDbForeign)) {
    const reach = reachFrom(ranges, state.index);
    const isBetter = best === undefined || reach > best.reach;
    if (isBetter) best = { ...state, keepsLog: false, reach, healedAt };
  }
  return best;
}

/** Lists the states with which a repair can begin. Among equally good states, the first wins. */
function listIntactStates(facts: DirectoryFacts, isDbForeign: boolean): IntactState[] {
  const { db, previous, start } = facts;
  const history = historyOf(facts);

  const states: IntactState[] = [];
  if (!isDbForeign && db.state === "ok" && db.content.facts.consistentIndex > 0) {
    states.push({ from: "db", index: db.content.facts.consistentIndex });
  }
  if (!isDbForeign && previous !== undefined) {
    states.push({ from: "previous", index: previous.content.facts.consistentIndex });
  }
  if (start?.received !== undefined) {
    states.push({ from: "received", index: start.received.consistentIndex });
  }
  if (reachOfLogAlone(history) > 0 && !losesMembershipChange(facts, history!)) {
    states.push({ from: "log", index: 0 });
  }
  return states;
}

/**
 * Whether a rebuild from the log alone would bring back an earlier list of members. The first
 * member of a cluster that has grown since would then lead a cluster of its own.
 */
function losesMembershipChange(facts: DirectoryFacts, history: LogHistory): boolean {
  const reach = reachOfLogAlone(history);
  const members = membersOf(facts);
  if (reach >= lastKnownIndex(facts) || members.length === 0) return false;

  const keptChanges = history.changes.filter(({ index }) => index <= reach);
  const rebuiltIds = memberIds(undefined, keptChanges);
  return rebuiltIds.length !== members.length || members.some(({ id }) => !rebuiltIds.includes(id));
}

/** Option 3: returns the salvage of `db`, if there is one that is better than `exactRecovery`. */
function maybeBetterSalvage(
  facts: DirectoryFacts,
  exactRecovery: Recovery | undefined,
  memberCount: number,
): Recovery | undefined {
  if (facts.salvage === undefined) return undefined;
  const { index, loss } = facts.salvage.report;

  // In a larger cluster, a member that has lost keys would differ from the other members. And a
  // member without a log does not know its cluster ID.
  if (memberCount > 1 && (loss !== null || identityOf(facts).cluster === null)) return undefined;

  const reach = reachFrom(historyOf(facts)?.ranges ?? [], index);
  if (exactRecovery !== undefined) {
    // The exact recovery may keep every entry that the other files show, so that only the damaged
    // `db` has later entries. The salvage could then gain very few entries, and lose many older
    // revisions. In that case, it is chosen only if it gains more entries than it loses revisions.
    const factsWithoutDamagedDb = { ...facts, remains: undefined, salvage: undefined };
    const keepsAllOtherEntries = exactRecovery.reach === lastKnownIndex(factsWithoutDamagedDb);
    const lostRanges = keepsAllOtherEntries ? (loss?.revisions ?? []) : [];
    const lostRevisionCount = lostRanges.reduce(
      (count, { low, high }) => count + high - low + 1,
      0,
    );
    const gainedEntryCount = reach - exactRecovery.reach;
    if (gainedEntryCount <= lostRevisionCount) return undefined;
  }

  // The log is repaired after `db`, in a second step. If it has lost entries, the member must get
  // them back before it votes, as after any other repair.
  const lastIndex = lastKnownIndex(facts);
  const log = facts.log.state === "ok" ? facts.log.history : undefined;
  const isLogWhole =
    log !== undefined && log.damagedTail === undefined && log.lastIndex >= lastIndex;
  const healedAt = memberCount > 1 && !isLogWhole ? lastIndex + 1 : undefined;
  return { from: "salvage", keepsLog: true, index, reach, healedAt };
}

/**
 * For a directory in which Walnut starts, returns the repair after which etcd starts, too. Walnut's
 * start repairs some damage by itself, on which etcd's start may fail. This repair does the same
 * work in advance, and loses nothing. Returns undefined if etcd needs no help.
 *
 * @param fallsBack whether Walnut's start goes back to the previous transaction of `db`
 */
export function maybeRepairForEtcd(
  facts: DirectoryFacts,
  plan: StartPlan,
  fallsBack: boolean,
): Recovery | undefined {
  const { lastIndex, damagedTail } = facts.start!.log;
  const isStuck = isEtcdStuck(facts);
  // A short file does not count, because cutting off a torn end leaves a short file itself.
  const hasTornEnd = damagedTail !== undefined && damagedTail.kind !== "short-file";
  const needsRepair = fallsBack || (plan.database !== "received" && (isStuck || hasTornEnd));
  if (!needsRepair) return undefined;

  const index = contentOf(facts)?.facts.consistentIndex ?? 0;
  const newestState = index > 0 ? "db" : "log";
  return {
    from: fallsBack ? "previous" : newestState,
    keepsLog: !isStuck,
    index,
    reach: Math.max(index, lastIndex),
    healedAt: plan.damagedEnd?.healedAt,
  };
}

/**
 * Whether etcd cannot start because `db` is behind the newest snapshot. etcd then needs a database
 * from the leader. Unlike Walnut, it does not go back to an older snapshot.
 */
export function isEtcdStuck(facts: DirectoryFacts): boolean {
  const start = facts.previous?.start ?? facts.start;
  if (start?.received !== undefined) return false;

  const consistentIndex = contentOf(facts)?.facts.consistentIndex ?? 0;
  return facts.snapshots.some(({ state, index }) => state === "usable" && index > consistentIndex);
}

/**
 * Whether the files disagree on whether the cluster has a single voter, or on which member that is.
 *
 * This can happen if entries are missing after `db`, and later entries or snapshots show other
 * voters than `db` does. Neither side proves anything: a logged change may have been rejected, and
 * another change may be lost. No repair is safe then, because it could drop the only copy of some
 * writes, or make a second leader.
 */
export function areMembersInDoubt(facts: DirectoryFacts): boolean {
  const content = ownContentOf(facts);
  if (content === undefined || content.members.length === 0) return false;

  // There is no doubt if the log leads from the database to the last known entry.
  const baseIndex = facts.start?.received?.consistentIndex ?? content.facts.consistentIndex;
  const reach = reachFrom(historyOf(facts)?.ranges ?? [], baseIndex);
  if (reach >= lastKnownIndex(facts)) return false;

  const onlyVoters = votersSince(facts, content).map((ids) =>
    ids.length === 1 ? ids[0] : "several",
  );
  return new Set(onlyVoters).size > 1;
}

/** Lists the voters according to `db`, and according to each later change and each later snapshot. */
function votersSince(facts: DirectoryFacts, content: DatabaseContent): (readonly bigint[])[] {
  const { consistentIndex } = content.facts;
  const history = historyOf(facts);
  const membersById = new Map(content.members.map((member) => [member.id, member]));
  const currentVoters = (): bigint[] =>
    [...membersById.values()].filter(({ isLearner }) => !isLearner).map(({ id }) => id);

  const voterLists: (readonly bigint[])[] = [currentVoters()];
  for (const { index, type, data } of history?.changes ?? []) {
    if (index <= consistentIndex || type !== EntryType.confChange) continue;
    followConfChange(membersById, data);
    voterLists.push(currentVoters());
  }

  // A `.snap` file that the log does not know counts only if it names a member of this cluster.
  const ownId = identityOf(facts).member;
  const isOfThisCluster = ({ confState }: SnapshotFacts): boolean =>
    memberIds(confState, []).some((id) => memberIdText(id) === ownId || membersById.has(id));
  const snapshots = [
    ...(facts.start?.snapshots ?? []),
    ...(facts.start?.unrecorded ?? []).filter(isOfThisCluster),
    ...(history?.snapshots ?? []),
  ];
  for (const { index, confState } of snapshots) {
    if (index > consistentIndex && confState !== undefined) voterLists.push(confState.voters);
  }
  return voterLists;
}
