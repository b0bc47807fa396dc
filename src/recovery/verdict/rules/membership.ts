/**
 * Works out to which member a data directory belongs, and who else is in its cluster.
 *
 * For `walnut doctor`, that decides what a damaged file means. A cluster's only voter has the only
 * copy of its writes, while any other member can get them back from its cluster. The members are
 * recorded in `db`, in the snapshots and in the log, and any of these may be damaged.
 */
import { majorityOf } from "../../../base/majority.ts";
import { EntryType } from "../../../base/proto/raft.ts";
import { decodeWalMetadata } from "../../../base/proto/wal.ts";
import { memberCountOf } from "../../../server/member/start/plan/member-ids.ts";
import { followConfChange } from "../../../storage/membership/logged-members.ts";
import { memberIdText, type Member } from "../../../storage/membership/member.ts";
import { withPromotions } from "../../../storage/membership/stored-members.ts";
import type { DirectoryFacts } from "../read-directory.ts";
import { decodeReadableMembers } from "../read/read-database.ts";
import type { Verdict } from "../verdict.ts";
import { historyOf, ownContentOf, ownRemainsOf } from "./own-files.ts";

/** The IDs of a directory's member and of its cluster, in hexadecimal. Null means unknown. */
interface Identity {
  readonly member: string | null;
  readonly cluster: string | null;
}

/**
 * Returns the members of the cluster. They come from `db`, or else from the newest snapshot and the
 * changes after it, or else from the log alone. The list is empty if no file has them.
 */
export function membersOf(facts: DirectoryFacts): readonly Member[] {
  const storedMembers = storedMembersOf(facts);
  return storedMembers.length > 0 ? storedMembers : facts.loggedMembers;
}

/** Returns the number of members, or 0 if it is unknown. It may be known from their IDs alone. */
export function countMembers(facts: DirectoryFacts): number {
  const storedCount = storedMembersOf(facts).length;
  if (storedCount > 0) return storedCount;

  const history = historyOf(facts);
  if (history !== undefined) return memberCountOf(history);
  return facts.snapshots.findLast(({ members }) => members.length > 0)?.members.length ?? 0;
}

/**
 * Returns whose directory this is. Only the log records that. Without a log, the cluster ID is
 * unknown, and the member is known only if the cluster has no other member.
 */
export function identityOf(facts: DirectoryFacts): Identity {
  const metadata = historyOf(facts)?.metadata;
  if (metadata !== undefined && metadata.length > 0) {
    const { nodeId, clusterId } = decodeWalMetadata(metadata);
    return { member: memberIdText(nodeId), cluster: memberIdText(clusterId) };
  }

  const members = membersOf(facts);
  return { member: members.length === 1 ? memberIdText(members[0]!.id) : null, cluster: null };
}

/** Returns the member to which the directory belongs, if the files show its ID and list it. */
export function ownerOf(facts: DirectoryFacts): Member | undefined {
  const ownId = identityOf(facts).member;
  return membersOf(facts).find(({ id }) => memberIdText(id) === ownId);
}

/**
 * Whether the member is the only voter. Learners make no difference, because an only voter
 * acknowledges a write before any learner has it.
 */
export function isOnlyVoter(facts: DirectoryFacts): boolean {
  const voters = membersOf(facts).filter(({ isLearner }) => !isLearner);
  if (voters.length !== 1) return false;

  // Without a log, nothing says whose damaged `db` this is, so it may be that of the voter.
  const mayBeVotersDatabase = identityOf(facts).member === null && facts.remains !== undefined;
  return mayBeVotersDatabase || voters[0]!.id === ownerOf(facts)?.id;
}

/** Whether the cluster has a voter besides this member, so that its writes have other copies. */
export function hasOtherVoters(facts: DirectoryFacts, memberCount: number): boolean {
  return memberCount > 1 && !isOnlyVoter(facts);
}

/**
 * Returns the number of voters as far as this directory knows them, and how many voters must run
 * besides its member for that member to serve.
 */
export function quorumOf(
  facts: DirectoryFacts,
  { memberCount }: Verdict,
): { voters: number; othersNeeded: number } {
  const learnerCount = membersOf(facts).filter(({ isLearner }) => isLearner).length;
  const voters = memberCount - learnerCount;
  const ownVotes = ownerOf(facts)?.isLearner === true ? 0 : 1;
  return { voters, othersNeeded: majorityOf(voters) - ownVotes };
}

/** Returns the members in `db`, or else the members that follow from the newest `.snap` file. */
function storedMembersOf(facts: DirectoryFacts): readonly Member[] {
  const membersInDatabase = ownContentOf(facts)?.members ?? membersInRemains(facts);
  return membersInDatabase.length > 0 ? membersInDatabase : membersFromSnapshot(facts);
}

/**
 * Returns the members in a `db` that cannot be opened. They are used only if that `db` is ahead of
 * the log's first range of entries, because the members may have changed in the lost entries.
 */
function membersInRemains(facts: DirectoryFacts): Member[] {
  const remains = ownRemainsOf(facts);
  if (remains === undefined) return [];

  const firstRangeEnd = historyOf(facts)?.ranges[0]?.high ?? 0;
  if (remains.consistentIndex <= firstRangeEnd) return [];
  return withPromotions(decodeReadableMembers(remains.records), remains.voters);
}

/** Returns the members of the newest `.snap` file, with the committed changes since then. */
function membersFromSnapshot(facts: DirectoryFacts): readonly Member[] {
  const { snapshots = [], unrecorded = [] } = facts.start ?? {};
  const [snapshot] = [...snapshots, ...unrecorded].sort((a, b) => b.index - a.index);
  if (snapshot === undefined) return [];

  const history = historyOf(facts);
  if (snapshot.members.length === 0 || history === undefined) return snapshot.members;

  const membersById = new Map(snapshot.members.map((member) => [member.id, member]));
  for (const { index, type, data } of history.changes) {
    const isCommittedSince = index > snapshot.index && index <= history.hardState.commit;
    if (isCommittedSince && type === EntryType.confChange) followConfChange(membersById, data);
  }
  return [...membersById.values()];
}
