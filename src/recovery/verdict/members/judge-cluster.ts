/**
 * When `walnut doctor` is given the data directories of several members, it first reaches a verdict
 * on each (`../judge.ts`). This file then judges them together, without any I/O.
 *
 * Several directories show what a single directory cannot: whether the members have the same
 * content, and whether enough voters are left for a quorum. They also allow another repair, because
 * a member without a usable state can get a copy of another member's `db`. So this file revises the
 * verdict on each directory, and adds an outlook for the cluster.
 */
import { majorityOf } from "../../../base/majority.ts";
import type { Member } from "../../../storage/membership/member.ts";
import type { ClusterDirectories, ExaminedDirectory } from "../clusters.ts";
import type { Condition } from "../conditions.ts";
import { withConditions } from "../judge.ts";
import { areMembersInDoubt } from "../rules/choose-recovery.ts";
import { identityOf, membersOf, ownerOf } from "../rules/membership.ts";
import { contentOf, historyOf } from "../rules/own-files.ts";
import type { RecoverySource, Verdict } from "../verdict.ts";
import { agreementOf, type Agreement } from "./agreement.ts";
import { copyRecovery } from "./copy-recovery.ts";
import { usableContentOf, type Comparison } from "./read-comparison.ts";

/** Whether the cluster can get a quorum again. The first case that applies is the outlook. */
export type Outlook =
  /** Two directories have the log of the same member. */
  | "copies"
  /** The members differ, and nothing shows which of them are right. */
  | "undecided"
  /** Enough voters are running, or can start. */
  | "majority"
  /** Enough voters can start once they are repaired. */
  | "after-repair"
  /** Too few voters can start, but a member's files were found at another path. */
  | "elsewhere"
  /** There are enough voters only with members whose directories were not examined. */
  | "check-others"
  /** There are too few voters even with these members. */
  | "no-majority";

/** What is known about the paths that the user has named, but that belong to no cluster. */
export interface UnassignedPaths {
  /** The paths whose cluster is unknown. */
  readonly unknown: readonly string[];
  /** How many of these paths are missing or empty. Each counts as a member that is gone. */
  readonly gone: number;
  /** Whether the files for any of the named paths were found elsewhere. */
  readonly hasMisplaced: boolean;
}

/** The result of comparing the members' contents. Members are named by their directories. */
interface ComparisonSummary {
  /** The entry after which the members were compared. */
  readonly index: number;
  readonly outcome: Agreement["outcome"];
  readonly compared: readonly string[];
  readonly right: readonly string[];
  readonly omitted: readonly { readonly directory: string; readonly reason: string }[];
}

/** The verdict on a cluster. */
export interface ClusterVerdict {
  /** The cluster ID in hexadecimal, or null if no directory has a log. */
  readonly id: string | null;
  /** All directories, with their revised verdicts. */
  readonly members: readonly ExaminedDirectory[];
  readonly memberCount: number;
  readonly voterCount: number;
  /** The number of voters that make a quorum. */
  readonly majority: number;
  readonly outlook: Outlook;
  /** The items of `members` that are running, or can start with all their data. */
  readonly sound: readonly ExaminedDirectory[];
  /** The sound member with the most up-to-date log, if there is any. */
  readonly newest: ExaminedDirectory | undefined;
  /** The directories that belong to one and the same member, if there are such copies. */
  readonly copies: readonly ExaminedDirectory[];
  /** The named paths whose cluster is unknown. */
  readonly unknown: readonly string[];
  /** It is undefined if fewer than two members have a usable `db`. */
  readonly comparison: ComparisonSummary | undefined;
}

/** Matches the errors of a member that has all its data, but needs another owner or version. */
const KEEPS_DATA_CODES = /^(DATA_DIR_|CLUSTER_DOWNGRADING)/;

/**
 * Returns the verdict on a cluster, with the revised verdict on each of its directories.
 *
 * @param comparison undefined if fewer than two members have a usable `db`
 */
export function judgeCluster(
  { id, directories }: ClusterDirectories,
  comparison: Comparison | undefined,
  { unknown, gone, hasMisplaced }: UnassignedPaths,
): ClusterVerdict {
  // 1. Mark the members that have diverged, and offer a `db` to the members that need one.
  const agreement = comparison === undefined ? undefined : agreementOf(comparison);
  const copies = findCopies(directories);
  const source = copies.length === 0 ? chooseSource(directories, agreement) : undefined;
  const revised = directories.map((member) => {
    const verdict = withDivergence(member, agreement, comparison?.index ?? 0);
    return withCopiedDatabase({ ...member, verdict }, source);
  });

  // 2. Count the voters. A directory whose member is unknown counts as that of a voter.
  const listedMembers = newestMemberList(directories);
  const memberCount =
    listedMembers.length > 0
      ? listedMembers.length
      : Math.max(...directories.map(({ verdict }) => verdict.memberCount));
  const voterCount = memberCount - listedMembers.filter(({ isLearner }) => isLearner).length;
  const majority = majorityOf(voterCount);
  const examinedVoters = revised.filter(({ facts }) => {
    const owner = ownerOf(facts);
    if (owner === undefined) return true;
    return listedMembers.some((member) => member.id === owner.id && !member.isLearner);
  });
  const soundCount = examinedVoters.filter(isSound).length;
  const repairableCount = examinedVoters.filter(isRepairable).length;
  const unexaminedCount = Math.max(0, voterCount - examinedVoters.length - gone);
  const possibleCount = repairableCount + unexaminedCount;

  // 3. Choose the outlook. Without a majority, every member is blocked.
  let outlook: Outlook;
  if (copies.length > 0) outlook = "copies";
  else if (agreement?.outcome === "undecided") outlook = "undecided";
  else if (soundCount >= majority) outlook = "majority";
  else if (repairableCount >= majority) outlook = "after-repair";
  else if (hasMisplaced) outlook = "elsewhere";
  else if (possibleCount >= majority) outlook = "check-others";
  else outlook = "no-majority";

  const conditions: Condition[] =
    outlook === "no-majority"
      ? [{ kind: "no-quorum", left: possibleCount, voters: voterCount }]
      : [];
  const members = revised.map((member) => ({
    ...member,
    verdict: withConditions(member.verdict, conditions),
  }));
  const sound = members.filter(isSound);
  return {
    id,
    members,
    memberCount,
    voterCount,
    majority,
    outlook,
    sound,
    newest: sound.toSorted(mostUpToDateFirst)[0],
    copies,
    unknown,
    comparison: comparison === undefined ? undefined : summarize(comparison, agreement!),
  };
}

/** Whether a server has the directory open. */
export function isRunning({ verdict }: ExaminedDirectory): boolean {
  return verdict.refusal?.code === "DATA_DIR_LOCKED";
}

/** Returns the paths of the members' data directories. */
export function directoriesOf(members: readonly ExaminedDirectory[]): string[] {
  return members.map(({ facts }) => facts.directory);
}

/** Returns the term and the index of the last entry that a member has, in its log or in `db`. */
export function progressOf({ facts }: ExaminedDirectory): {
  readonly term: number;
  readonly index: number;
} {
  const history = historyOf(facts);
  const db = contentOf(facts)?.facts;
  const index = Math.max(history?.lastIndex ?? 0, db?.consistentIndex ?? 0);
  const termInLog = history?.termAt(index) ?? 0;
  const termInDb = db?.consistentIndex === index ? db.term : 0;
  return { term: Math.max(termInLog, termInDb), index };
}

/** Orders members as raft does in an election: by the last term, and then by the last index. */
export function mostUpToDateFirst(a: ExaminedDirectory, b: ExaminedDirectory): number {
  const progressA = progressOf(a);
  const progressB = progressOf(b);
  return progressB.term - progressA.term || progressB.index - progressA.index;
}

/** Returns the cluster's members according to the most up-to-date directory that lists any. */
function newestMemberList(directories: readonly ExaminedDirectory[]): readonly Member[] {
  const memberLists = directories.toSorted(mostUpToDateFirst).map(({ facts }) => membersOf(facts));
  return memberLists.find((members) => members.length > 0) ?? [];
}

/** Whether a member is running, or can start with all its data. */
function isSound(member: ExaminedDirectory): boolean {
  if (isRunning(member)) return true;
  const { starts, kind } = member.verdict;
  return member.facts.elsewhere === undefined && starts && kind !== "lossy" && kind !== "diverged";
}

/** Whether a member is sound, has a repair, or needs only another owner or another version. */
function isRepairable(member: ExaminedDirectory): boolean {
  const { recovery, refusal } = member.verdict;
  return isSound(member) || recovery !== undefined || KEEPS_DATA_CODES.test(refusal?.code ?? "");
}

/** Returns the directories of the first member that has more than one directory. */
function findCopies(directories: readonly ExaminedDirectory[]): ExaminedDirectory[] {
  const ownerIds = directories.map(({ facts }) => identityOf(facts).member);
  const repeatedId = ownerIds.find(
    (id, position) => id !== null && ownerIds.indexOf(id) < position,
  );
  if (repeatedId === undefined) return [];
  return directories.filter((_, position) => ownerIds[position] === repeatedId);
}

/**
 * Returns the verdict on a member, changed to `diverged` if the comparison has found it different.
 *
 * @param index the entry after which the members were compared
 */
function withDivergence(
  member: ExaminedDirectory,
  agreement: Agreement | undefined,
  index: number,
): Verdict {
  const disagreement = agreement?.different.get(member);
  if (disagreement === undefined) return member.verdict;

  const isDecided = agreement!.outcome !== "undecided";
  const condition: Condition = {
    kind: "diverged",
    index,
    differences: disagreement.differences,
    others: directoriesOf(disagreement.others),
    isDecided,
  };
  const reason = "the members have different contents, and it cannot be told which is right";
  return {
    ...withConditions(member.verdict, [condition]),
    kind: "diverged",
    lost: isDecided ? null : { entries: null, reason },
    // A repair from the member's own `db` would keep the wrong content.
    recovery: undefined,
  };
}

/** Returns the newest usable `db` that the comparison has not put in doubt, if there is any. */
function chooseSource(
  directories: readonly ExaminedDirectory[],
  agreement: Agreement | undefined,
): RecoverySource | undefined {
  const indexOf = (member: ExaminedDirectory): number =>
    usableContentOf(member)?.facts.consistentIndex ?? 0;
  const [newest] = (agreement?.right ?? directories)
    .filter((member) => indexOf(member) > 0)
    .sort((a, b) => indexOf(b) - indexOf(a));
  if (newest === undefined) return undefined;
  return {
    path: newest.facts.layout.dbPath,
    content: usableContentOf(newest)!,
    compared: directoriesOf(directories),
  };
}

/** Gives a member the repair that copies `source`, if it needs that repair and can use it. */
function withCopiedDatabase(
  member: ExaminedDirectory,
  source: RecoverySource | undefined,
): ExaminedDirectory {
  if (source === undefined || !needsDatabase(member)) return member;
  const recovery = copyRecovery(source, member.facts);
  if (recovery === undefined) return member;
  return { ...member, verdict: { ...member.verdict, recovery } };
}

/** Whether a member's own files give no right state, but its log says whose directory it is. */
function needsDatabase(member: ExaminedDirectory): boolean {
  const { facts, verdict } = member;
  if (identityOf(facts).cluster === null || facts.elsewhere !== undefined) return false;
  // The member may have gone on without the other members, and have writes that they lack.
  if (areMembersInDoubt(facts)) return false;
  return verdict.kind === "diverged" || (!verdict.starts && !isRepairable(member));
}

function summarize(comparison: Comparison, agreement: Agreement): ComparisonSummary {
  return {
    index: comparison.index,
    outcome: agreement.outcome,
    compared: directoriesOf([...comparison.digests.keys()]),
    right: directoriesOf(agreement.right),
    omitted: [...comparison.omitted].map(([{ facts }, reason]) => ({
      directory: facts.directory,
      reason,
    })),
  };
}
