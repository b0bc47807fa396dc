/**
 * The verdict on a data directory: whether a start succeeds, what is lost, and the ways out. Pure:
 * it decides with the facts only.
 *
 * Whether a start succeeds is the decision of `planStart`, which the server calls, too. What can be
 * saved follows from one rule: a state with the effects of all entries up to some index, and all
 * entries after it, give the state at the end of these entries. `db` is such a state; so is its
 * previous transaction, a database that a leader sent, and the empty state at the beginning of a
 * complete log.
 */
import { majorityOf } from "../../base/majority.ts";
import { followConfChange } from "../../storage/membership/logged-members.ts";
import { decodeMember, memberIdText, type Member } from "../../storage/membership/member.ts";
import { withPromotions } from "../../storage/membership/stored-members.ts";
import { EntryType } from "../../base/proto/raft.ts";
import { decodeWalMetadata } from "../../base/proto/wal.ts";
import { reachFrom, type IndexRange } from "../../storage/wal/index-ranges.ts";
import { reachOfLogAlone } from "../../storage/wal/history.ts";
import type { LogHistory } from "../../storage/wal/history/log-history.ts";
import { memberCountOf, memberIds } from "../../server/member/start/plan/member-ids.ts";
import {
  checkUnused,
  planStart,
  type StartPlan,
} from "../../server/member/start/plan/start-plan.ts";
import {
  isDatabaseOfAnother,
  isLogOfAnother,
} from "../../server/member/start/plan/mismatched-files.ts";
import type { SnapshotFacts, StartFacts } from "../../server/member/start/plan/start-facts.ts";
import { lossSummary } from "../salvage/report-text.ts";
import type { Remains, StoredMembership } from "../salvage/stored-membership.ts";
import { findConditions, type Condition } from "./conditions.ts";
import { orNothing, type DatabaseContent, type Refusal } from "./read-database.ts";
import { refusalOf, type DirectoryFacts } from "./read-directory.ts";

/**
 * All but `doubtful` and `lossy` say only that no loss can be seen. `unchecked.ts` lists what the
 * files cannot show.
 *
 * - `healthy` a start finds nothing to repair
 * - `repairable` it succeeds, and repairs the directory without a visible loss
 * - `doubtful` it succeeds, but `db` has a sign of damage. The other kinds may come with such
 *   `signs`, too
 * - `blocked` the files are intact, but one of the `conditions` keeps the member from serving
 * - `diverged` its content differs from that of other members
 * - `rebuildable` it fails, but nothing is lost
 * - `lossy` entries are lost, or may be
 */
export type VerdictKind =
  | "healthy"
  | "repairable"
  | "doubtful"
  | "blocked"
  | "diverged"
  | "rebuildable"
  | "lossy";

/** What is lost. `entries` is null when their indexes are not known. */
export interface Loss {
  readonly entries: IndexRange | null;
  readonly reason: string;
}

/** How `--fix` repairs a directory. */
export interface Recovery {
  /**
   * The state to begin with: `db`, its `previous` transaction, a database that a leader sent
   * (`received`), the `db` of another `member`, or the empty state (`log`). `without-db`: `db` is
   * moved aside, and the next start makes it from the log. `salvage`: what is left of a damaged
   * `db`.
   */
  readonly from: "db" | "previous" | "received" | "member" | "log" | "without-db" | "salvage";
  /** Whether the log stays, but for a torn end. Otherwise a new one begins at `index`. */
  readonly keepsLog: boolean;
  /** For `member`: its `db`, and the directories that were compared to choose it. */
  readonly source?: {
    readonly path: string;
    readonly content: DatabaseContent;
    readonly compared: readonly string[];
  };
  /** Last entry whose effects are in that state. */
  readonly index: number;
  /** Last entry that can be kept. */
  readonly reach: number;
  /**
   * Index that the log must reach before the member may vote, because entries or a vote may be
   * missing; undefined if nothing is.
   */
  readonly healedAt: number | undefined;
}

/** The verdict on one directory. */
export interface Verdict {
  readonly starts: boolean;
  /** Why it does not start. */
  readonly refusal: Refusal | undefined;
  readonly plan: StartPlan | undefined;
  /** Whether the start uses the transaction of `db` before the newest one. */
  readonly fallsBack: boolean;
  readonly kind: VerdictKind;
  /** What is wrong apart from damage to the files. */
  readonly conditions: readonly Condition[];
  readonly lost: Loss | null;
  /** Number of members in the cluster; 0 when unknown. */
  readonly memberCount: number;
  /** Undefined when both Walnut and etcd start without help, or nothing can be saved. */
  readonly recovery: Recovery | undefined;
}

/** Refusals for which the data are intact. */
export const IS_INTACT = /^(DATA_DIR_LOCKED|DATA_DIR_UNUSABLE|DATA_DIR_NEWER|CLUSTER_DOWNGRADING)$/;

export function judge(facts: DirectoryFacts): Verdict {
  const verdict = judgeFiles(facts);
  if (facts.elsewhere !== undefined) {
    const conditions = [{ kind: "elsewhere", places: facts.elsewhere } as const];
    return { ...verdict, kind: "blocked", conditions, lost: null, recovery: undefined };
  }
  const isUsable = !IS_INTACT.test(verdict.refusal?.code ?? "");
  const judged = withConditions(verdict, isUsable ? findConditions(facts) : []);
  const seemsSound = judged.kind === "healthy" || judged.kind === "repairable";
  return seemsSound && facts.signs.length > 0 ? { ...judged, kind: "doubtful" } : judged;
}

/** The verdict with further conditions. Those of the files, if they are worse, determine its kind. */
export function withConditions(verdict: Verdict, conditions: readonly Condition[]): Verdict {
  if (conditions.length === 0) return verdict;
  const kind = ["healthy", "repairable", "doubtful"].includes(verdict.kind)
    ? "blocked"
    : verdict.kind;
  return { ...verdict, kind, conditions: [...verdict.conditions, ...conditions] };
}

/** Whether a start succeeds, and has something to repair first. */
export function repairsItself({ plan, fallsBack }: Pick<Verdict, "plan" | "fallsBack">): boolean {
  return (
    plan !== undefined &&
    (fallsBack || plan.end !== "whole" || plan.rebuilds || plan.database === "received")
  );
}

function judgeFiles(facts: DirectoryFacts): Verdict {
  const { plan, refusal, fallsBack = false } = attempt(facts);
  const memberCount = countMembers(facts);
  const common = {
    starts: refusal === undefined,
    refusal,
    plan,
    fallsBack,
    conditions: [],
    memberCount,
    recovery: undefined,
  };
  const unnoticed = refusal === undefined ? findUnnoticedLoss(facts, memberCount) : null;
  if (unnoticed !== null) return { ...common, kind: "lossy", lost: unnoticed };
  if (refusal === undefined && plan !== undefined) {
    const recovery = findRepairForEtcd(facts, plan, fallsBack);
    return {
      ...common,
      kind: repairsItself(common) ? "repairable" : "healthy",
      lost: null,
      recovery,
    };
  }
  if (refusal === undefined) {
    const reason =
      `${facts.db.state === "ok" ? "there is no log, and db has no entries" : "there is neither a log nor a db"}: ` +
      "a start creates a new member without data. If it was part of a cluster, replace it there " +
      "(member remove, member add)";
    return { ...common, kind: "lossy", lost: { entries: null, reason } };
  }
  if (IS_INTACT.test(refusal.code)) {
    return {
      ...common,
      kind: refusal.code === "DATA_DIR_LOCKED" ? "healthy" : "rebuildable",
      lost: null,
    };
  }
  if (areMembersInDoubt(facts)) {
    const reach = Math.max(
      contentOf(facts)!.facts.consistentIndex,
      reachOfLogAlone(historyOf(facts)),
    );
    return { ...common, kind: "lossy", lost: lossAfter(facts, reach) };
  }
  const recovery = orSalvage(facts, findRecovery(facts, refusal, memberCount), memberCount);
  const lost = findLoss(facts, recovery, memberCount);
  return { ...common, recovery, lost, kind: lost === null ? "rebuildable" : "lossy" };
}

/** The outcome of a start. */
interface Attempt {
  readonly plan?: StartPlan;
  readonly refusal?: Refusal;
  readonly fallsBack?: boolean;
}

/**
 * As `boot`: if the damage of `db` is what stops the start, it is tried again with the previous
 * transaction.
 */
function attempt(facts: DirectoryFacts): Attempt {
  const { db, log, previous, marker } = facts;
  const first = attemptNewest(facts);
  if (db.state !== "damaged" || first.refusal !== db.refusal || log.state !== "ok") return first;
  const plan = previous && maybePlan(previous.start);
  if (plan === undefined) return first;
  return marker === undefined ? { plan, fallsBack: true } : { refusal: marker };
}

/** Undefined if the start is refused. */
export function maybePlan(start: StartFacts): StartPlan | undefined {
  try {
    return planStart(start);
  } catch (error) {
    refusalOf(error);
    return undefined;
  }
}

/** What a start does, in the order in which it reads the files. */
function attemptNewest(facts: DirectoryFacts): Attempt {
  const { db, log, layout, start, marker, snapshots } = facts;
  if (db.state === "locked") {
    return {
      refusal: {
        code: "DATA_DIR_LOCKED",
        detail: `${layout.dbPath} is locked: a server uses the directory`,
      },
    };
  }
  const unreadable = db.state === "damaged" && db.content === undefined ? db.refusal : undefined;
  try {
    if (start === undefined) {
      const indexes = snapshots.map(({ index }) => index);
      checkUnused(layout, 0, indexes);
      if (unreadable !== undefined) return { refusal: unreadable };
      checkUnused(layout, contentOf(facts)?.facts.consistentIndex ?? 0, indexes);
      return db.state === "damaged" ? { refusal: db.refusal } : {};
    }
    if (unreadable !== undefined) return { refusal: unreadable };
    if (log.state === "damaged") return { refusal: log.refusal };
    const plan = planStart(start);
    if (marker !== undefined) return { refusal: marker };
    if (db.state === "damaged" && plan.database !== "received") return { refusal: db.refusal };
    return { plan };
  } catch (error) {
    return { refusal: refusalOf(error) };
  }
}

/** What is in `db`, even if a part of it is damaged; in its previous transaction, if that is whole. */
export function contentOf({ db, previous }: DirectoryFacts): DatabaseContent | undefined {
  return (
    previous?.content ?? (db.state === "ok" || db.state === "damaged" ? db.content : undefined)
  );
}

/** The same, if it does not belong to another cluster than the log and the snapshots. */
export function ownContentOf(facts: DirectoryFacts): DatabaseContent | undefined {
  const content = contentOf(facts);
  return content === undefined || isOfAnotherCluster(facts, content.facts) ? undefined : content;
}

function ownRemainsOf(facts: DirectoryFacts): Remains | undefined {
  return facts.remains === undefined || isOfAnotherCluster(facts, facts.remains)
    ? undefined
    : facts.remains;
}

/** Whether a database with these members belongs to another cluster than the log and the snapshots. */
export function isOfAnotherCluster(facts: DirectoryFacts, db: StoredMembership): boolean {
  const history = historyOf(facts);
  const known = [...db.members, ...db.removedMembers];
  const expected = [
    ...facts.snapshots.flatMap(({ members }) => members),
    ...(history?.snapshots ?? []).flatMap(({ confState }) =>
      memberIds(confState, []).map(memberIdText),
    ),
  ];
  if (known.length > 0 && expected.length > 0 && !expected.some((id) => known.includes(id))) {
    return true;
  }
  if (history === undefined || history.metadata.length === 0) return false;
  // A snapshot that was copied with a foreign `db` must not outvote those which show that this
  // member had joined by then.
  const self = memberIdText(decodeWalMetadata(history.metadata).nodeId);
  const readable = facts.snapshots.filter(({ members }) => members.length > 0);
  const own = readable.filter(({ members }) => members.includes(self));
  const hadJoined =
    own.length >= majorityOf(readable.length) &&
    own.some(({ index }) => index <= db.consistentIndex);
  if (hadJoined && known.length > 0 && !known.includes(self)) return true;
  const before = facts.start?.snapshots.find(({ index }) => index <= db.consistentIndex);
  return isDatabaseOfAnother(history, db, before);
}

/**
 * Everything that can be read in the log; undefined when there is none, or when it belongs to
 * another member.
 */
export function historyOf({ log, start }: DirectoryFacts): LogHistory | undefined {
  if (log.state === "missing") return undefined;
  if (start !== undefined && log.history.metadata.length > 0 && isLogOfAnother(start)) {
    return undefined;
  }
  return log.state === "ok" ? log.salvage : log.history;
}

function countMembers(facts: DirectoryFacts): number {
  const history = historyOf(facts);
  const known = storedMembersOf(facts).length;
  if (known > 0) return known;
  if (history !== undefined) return memberCountOf(history);
  return facts.snapshots.findLast(({ members }) => members.length > 0)?.members.length ?? 0;
}

/**
 * The members of the cluster according to `db`, or else to the newest snapshot and the changes
 * after it, or else to the log.
 */
export function membersOf(facts: DirectoryFacts): readonly Member[] {
  const stored = storedMembersOf(facts);
  return stored.length > 0 ? stored : facts.loggedMembers;
}

/** The members in the remains of `db`, if they may have changed in entries that the log has lost. */
function membersBeyondLog(facts: DirectoryFacts): Member[] {
  const { records = [], voters, consistentIndex = 0 } = ownRemainsOf(facts) ?? {};
  if (consistentIndex <= (historyOf(facts)?.ranges[0]?.high ?? 0)) return [];
  const members = records.flatMap((record) => orNothing(() => decodeMember(record)));
  return withPromotions(members, voters);
}

function storedMembersOf(facts: DirectoryFacts): readonly Member[] {
  const inDb = ownContentOf(facts)?.members ?? membersBeyondLog(facts);
  if (inDb.length > 0) return inDb;
  const { snapshots = [], unrecorded = [] } = facts.start ?? {};
  const newest = [...snapshots, ...unrecorded].sort((a, b) => b.index - a.index)[0];
  const history = historyOf(facts);
  if (newest === undefined || newest.members.length === 0 || history === undefined) {
    return newest?.members ?? [];
  }
  // The cluster may have grown or shrunk since.
  const members = new Map(newest.members.map((member) => [member.id, member]));
  for (const { index, type, data } of history.changes) {
    const isCommittedSince = index > newest.index && index <= history.hardState.commit;
    if (isCommittedSince && type === EntryType.confChange) followConfChange(members, data);
  }
  return [...members.values()];
}

/** Does what Walnut's start would do, where etcd cannot, or may not. Nothing is lost by it. */
function findRepairForEtcd(
  facts: DirectoryFacts,
  plan: StartPlan,
  fallsBack: boolean,
): Recovery | undefined {
  const index = contentOf(facts)?.facts.consistentIndex ?? 0;
  const { lastIndex, damagedTail } = facts.start!.log;
  const isStuck = isEtcdStuck(facts);
  // The cut itself leaves a short file.
  const isTorn = damagedTail !== undefined && damagedTail.kind !== "short-file";
  if (!fallsBack && (plan.database === "received" || (!isStuck && !isTorn))) return undefined;
  const newestSource = index > 0 ? "db" : "log";
  return {
    from: fallsBack ? "previous" : newestSource,
    keepsLog: !isStuck,
    index,
    reach: Math.max(index, lastIndex),
    healedAt: plan.damagedEnd?.healedAt,
  };
}

/**
 * Whether etcd would need a database that the leader sent: unlike Walnut, it does not go back to an
 * older snapshot.
 */
export function isEtcdStuck(facts: DirectoryFacts): boolean {
  const newest = Math.max(
    0,
    ...facts.snapshots.filter(({ state }) => state === "usable").map(({ index }) => index),
  );
  const { received } = facts.previous?.start ?? facts.start ?? {};
  return received === undefined && (contentOf(facts)?.facts.consistentIndex ?? 0) < newest;
}

function findRecovery(
  facts: DirectoryFacts,
  refusal: Refusal,
  memberCount: number,
): Recovery | undefined {
  const { db, start } = facts;
  const history = historyOf(facts);
  const end = lastKnownIndex(facts);
  const isForeign = isDatabaseForeign(facts, refusal);
  const healedAt = memberCount > 1 ? end + 1 : undefined;
  if (start !== undefined && facts.log.state === "ok" && (isForeign || db.state === "damaged")) {
    const plan = maybePlan({ ...start, db: undefined });
    const reach = start.log.lastIndex;
    // A log that lacks entries is written anew, which records the loss. In a cluster, the start
    // itself does that for a torn end.
    if (plan !== undefined && end <= reach && (memberCount > 1 || !isCutOff(facts))) {
      return {
        from: "without-db",
        keepsLog: true,
        index: 0,
        reach,
        healedAt: plan.damagedEnd?.healedAt,
      };
    }
  }
  const states: { readonly from: Recovery["from"]; readonly index: number }[] = [];
  const own = isForeign || db.state !== "ok" ? undefined : db.content.facts;
  if (own !== undefined && own.consistentIndex > 0) {
    states.push({ from: "db", index: own.consistentIndex });
  }
  if (!isForeign && facts.previous !== undefined) {
    states.push({ from: "previous", index: facts.previous.content.facts.consistentIndex });
  }
  if (start?.received !== undefined) {
    states.push({ from: "received", index: start.received.consistentIndex });
  }
  if (reachOfLogAlone(history) > 0 && !losesChangeOfMembers(facts, history!)) {
    states.push({ from: "log", index: 0 });
  }
  // Without a log the ID of the cluster is unknown. Only a cluster of one can do without it.
  if (identityOf(facts).cluster === null && memberCount !== 1) return undefined;
  let best: Recovery | undefined;
  for (const state of states) {
    const reach = reachFrom(history?.ranges ?? [], state.index);
    if (best !== undefined && reach <= best.reach) continue;
    best = { ...state, keepsLog: false, reach, healedAt };
  }
  return best;
}

/**
 * Whether `db` is outdated, and later files disagree with it on whether there is an only voter, and
 * who that is. Neither side proves it: a logged change may have been rejected, and another one may
 * be lost. A repair could then drop the only copy of writes, or make a second leader.
 */
export function areMembersInDoubt(facts: DirectoryFacts): boolean {
  const [content, history] = [ownContentOf(facts), historyOf(facts)];
  if (content === undefined || content.members.length === 0) return false;
  const { snapshots = [], unrecorded = [], received } = facts.start ?? {};
  const { consistentIndex } = content.facts;
  if (
    reachFrom(history?.ranges ?? [], received?.consistentIndex ?? consistentIndex) >=
    lastKnownIndex(facts)
  ) {
    return false;
  }
  const members = new Map(content.members.map((member) => [member.id, member]));
  const voters = (): bigint[] =>
    [...members.values()].filter(({ isLearner }) => !isLearner).map(({ id }) => id);
  const lists: (readonly bigint[])[] = [voters()];
  for (const { index, type, data } of history?.changes ?? []) {
    if (index <= consistentIndex || type !== EntryType.confChange) continue;
    followConfChange(members, data);
    lists.push(voters());
  }
  const isRelated = ({ confState }: SnapshotFacts): boolean =>
    memberIds(confState, []).some(
      (id) => memberIdText(id) === identityOf(facts).member || members.has(id),
    );
  for (const { index, confState } of [
    ...snapshots,
    ...unrecorded.filter(isRelated),
    ...(history?.snapshots ?? []),
  ]) {
    if (index > consistentIndex && confState !== undefined) lists.push(confState.voters);
  }
  return new Set(lists.map((ids) => (ids.length === 1 ? ids[0] : "several"))).size > 1;
}

/**
 * Whether the log alone would bring back earlier members. The founder of a cluster that has grown
 * would then lead alone.
 */
function losesChangeOfMembers(facts: DirectoryFacts, history: LogHistory): boolean {
  const [reach, members] = [reachOfLogAlone(history), membersOf(facts)];
  if (reach >= lastKnownIndex(facts) || members.length === 0) return false;
  const kept = memberIds(
    undefined,
    history.changes.filter(({ index }) => index <= reach),
  );
  return kept.length !== members.length || members.some(({ id }) => !kept.includes(id));
}

/**
 * A salvage, if it keeps more entries than `other`. With a loss, a member of a larger cluster would
 * differ from the others.
 */
function orSalvage(
  facts: DirectoryFacts,
  other: Recovery | undefined,
  memberCount: number,
): Recovery | undefined {
  if (facts.salvage === undefined) return other;
  const { index, loss } = facts.salvage.report;
  if (memberCount > 1 && (loss !== null || identityOf(facts).cluster === null)) return other;
  const reach = reachFrom(historyOf(facts)?.ranges ?? [], index);
  const lostRevisions =
    loss?.revisions.reduce((sum, { low, high }) => sum + high - low + 1, 0) ?? 0;
  // If only the remains of db show later entries, those may be very few, so they must outnumber the
  // lost revisions.
  const isNearEnd =
    other?.reach === lastKnownIndex({ ...facts, remains: undefined, salvage: undefined });
  if (other !== undefined && other.reach >= reach - (isNearEnd ? lostRevisions : 0)) return other;
  // The log is repaired after db. If it has lost entries, the leader must be changed, as for any
  // other repair.
  const end = lastKnownIndex(facts);
  const log = facts.log.state === "ok" ? facts.log.history : undefined;
  const isWhole = log !== undefined && log.damagedTail === undefined && log.lastIndex >= end;
  return {
    from: "salvage",
    keepsLog: true,
    index,
    reach,
    healedAt: memberCount > 1 && !isWhole ? end + 1 : undefined,
  };
}

/**
 * Whether `db` was replaced by that of another cluster. Where the log was replaced, `db` is the
 * member's own.
 */
export function isDatabaseForeign(facts: DirectoryFacts, refusal: Refusal | undefined): boolean {
  if (contentOf(facts) !== ownContentOf(facts)) return true;
  return refusal?.code === "CLUSTER_MISMATCH" && historyOf(facts) !== undefined;
}

/** The highest index that is known to have existed. */
export function lastKnownIndex(facts: DirectoryFacts): number {
  const history = historyOf(facts);
  const { lastIndex = 0, hardState } = history ?? {};
  const missing =
    facts.log.state === "ok" ? (facts.log.history.damagedTail?.highestIndexSeen ?? 0) : 0;
  const snapshots = ownSnapshots(facts);
  return Math.max(
    lastIndex,
    hardState?.commit ?? 0,
    missing,
    lastIndexInDatabase(facts),
    facts.appliedAtStop ?? 0,
    ...snapshots,
  );
}

/** The last entry that `db` is known to have applied, however damaged it is. */
function lastIndexInDatabase(facts: DirectoryFacts): number {
  const { previous, salvage } = facts;
  const states = [ownContentOf(facts)?.facts, ownRemainsOf(facts), previous?.start.abandoned];
  return Math.max(
    salvage?.report.index ?? 0,
    salvage?.appliedIndexMin ?? 0,
    ...states.map((each) => each?.consistentIndex ?? 0),
  );
}

/** The indexes of the snapshots that this member made: the log had these entries. */
function ownSnapshots(facts: DirectoryFacts): number[] {
  const foreign = ownContentOf(facts) === undefined ? (contentOf(facts)?.facts.members ?? []) : [];
  const self = identityOf(facts).member;
  const cameWithDb = (members: readonly string[]): boolean =>
    self !== null && !members.includes(self) && members.some((id) => foreign.includes(id));
  return facts.snapshots
    .filter(
      ({ state, isReceived, members }) =>
        state !== "damaged" && !isReceived && !cameWithDb(members),
    )
    .map(({ index }) => index);
}

/** What a start loses without noticing it; null for nothing. */
function findUnnoticedLoss(facts: DirectoryFacts, memberCount: number): Loss | null {
  if (facts.start === undefined || (memberCount > 1 && !isOnlyVoter(facts))) return null;
  const { lastIndex, damagedTail } = facts.start.log;
  if (!isCutOff(facts) || facts.appliedAtStop !== undefined) return null;
  return {
    entries: null,
    reason: `${damagedTail!.segment} was cut off in the middle of the entry after ${lastIndex}`,
  };
}

/**
 * Whether the log's file ends within a record. A crash leaves the zeros that were written in
 * advance, so the file was truncated later.
 */
function isCutOff({ start }: DirectoryFacts): boolean {
  return start?.log.damagedTail?.kind === "cut-record";
}

function findLoss(
  facts: DirectoryFacts,
  recovery: Recovery | undefined,
  memberCount: number,
): Loss | null {
  // A majority of the members has every entry that was acknowledged.
  if (memberCount > 1 && !isOnlyVoter(facts)) return null;
  if (recovery !== undefined) {
    const keys = recovery.from === "salvage" ? facts.salvage!.report.loss : null;
    return (
      lossAfter(facts, recovery.reach) ?? (keys && { entries: null, reason: lossSummary(keys) })
    );
  }
  const end = lastKnownIndex(facts);
  const low = historyOf(facts)?.ranges[0]?.low ?? 1;
  const log = low > 1 ? `the log begins at entry ${low}` : "the log does not have all keys";
  return {
    entries: end === 0 ? null : { low: 1, high: end },
    reason: `no db is usable, and ${log}`,
  };
}

/** Whether the member is the only voter: it acknowledges a write before a learner has it. */
export function isOnlyVoter(facts: DirectoryFacts): boolean {
  const voters = membersOf(facts).filter(({ isLearner }) => !isLearner);
  // Without a log, the remains of db may be those of the voter.
  const owner =
    identityOf(facts).member === null && facts.remains !== undefined ? voters[0] : ownerOf(facts);
  return voters.length === 1 && voters[0]!.id === owner?.id;
}

/** What a cluster of one loses if it keeps the entries up to `reach`; null for nothing. */
export function lossAfter(facts: DirectoryFacts, reach: number): Loss | null {
  const end = lastKnownIndex(facts);
  if (reach < end && mayBeFromBeforeRestore(facts, reach)) {
    const reason = `pages of db have writes that the log lacks: entries after ${reach} are lost, unless those pages are from before the restore`;
    return { entries: null, reason };
  }
  if (reach < end) {
    const later = isEndKnown(facts) ? "" : ", and later ones are lost, too, if there were any";
    const reason = `neither db nor the log has ${reach + 1 === end ? `entry ${end}` : "all of these entries"}${later}`;
    return { entries: { low: reach + 1, high: end }, reason };
  }
  if (isEndKnown(facts)) return null;
  const reason = `the end of the log is lost: entries after ${end} are lost, if there were any. If you know that the member was stopped in an orderly way with this db, there are none`;
  return { entries: null, reason };
}

/**
 * Whether only loose pages show entries after `reach`. A snapshot that was saved under load has
 * later writes in its free pages, and a restore keeps them.
 */
function mayBeFromBeforeRestore(facts: DirectoryFacts, reach: number): boolean {
  const isRestored = (historyOf(facts)?.restoredAt ?? 0) > 0;
  return (
    isRestored && lastKnownIndex({ ...facts, salvage: undefined, previous: undefined }) <= reach
  );
}

/** Whether the log has an end that can be seen, or the member's own process knows the last entry. */
function isEndKnown(facts: DirectoryFacts): boolean {
  if (facts.appliedAtStop !== undefined) return true;
  const history = historyOf(facts);
  if (history === undefined || history.endsInDamage || isCutOff(facts)) return false;
  return lastIndexInDatabase(facts) <= history.lastIndex;
}

/**
 * The member and the cluster, in hexadecimal: from the log, or else from the `db` of a cluster of
 * one.
 */
export function identityOf(facts: DirectoryFacts): {
  readonly member: string | null;
  readonly cluster: string | null;
} {
  const metadata = historyOf(facts)?.metadata ?? new Uint8Array(0);
  if (metadata.length > 0) {
    const { nodeId, clusterId } = decodeWalMetadata(metadata);
    return { member: memberIdText(nodeId), cluster: memberIdText(clusterId) };
  }
  const members = membersOf(facts);
  return { member: members.length === 1 ? memberIdText(members[0]!.id) : null, cluster: null };
}

/** The member to which the directory belongs, as far as it is known from the log and `db`. */
export function ownerOf(facts: DirectoryFacts): Member | undefined {
  const { member } = identityOf(facts);
  return membersOf(facts).find(({ id }) => memberIdText(id) === member);
}

/**
 * The voting members as far as this directory knows them, and how many of them must run beside its
 * member for it to serve.
 */
export function quorumOf(
  facts: DirectoryFacts,
  { memberCount }: Verdict,
): { voters: number; othersNeeded: number } {
  const voters = memberCount - membersOf(facts).filter(({ isLearner }) => isLearner).length;
  const majority = majorityOf(voters);
  return { voters, othersNeeded: ownerOf(facts)?.isLearner === true ? majority : majority - 1 };
}
