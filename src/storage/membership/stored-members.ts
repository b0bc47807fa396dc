/** Reads the membership from the buckets of `db`, which have it as of the consistent index. */
import type { BucketTable } from "../../base/collections/bucket-table.ts";
import { latin1FromBytes } from "../../base/binary/text.ts";
import { compareIds } from "../../base/compare-ids.ts";
import { EMPTY_CONF_STATE, type ConfState } from "../../base/proto/raft.ts";
import { MEMBERS_BUCKET, MEMBERS_REMOVED_BUCKET } from "./buckets.ts";
import { decodeMember, parseMemberId, type Member } from "./member.ts";
import type { MembershipState } from "./membership.ts";
import { readClusterVersion } from "./storage-version.ts";

/**
 * Reads the members, the IDs of the removed members and the cluster version.
 *
 * @throws MembershipFormatError
 */
export function readMembership(table: Pick<BucketTable, "get" | "keys">): MembershipState {
  const members = table
    .keys(MEMBERS_BUCKET)
    .map((key) => decodeMember(table.get(MEMBERS_BUCKET, key)!));
  const removed = table
    .keys(MEMBERS_REMOVED_BUCKET)
    .map((key) => parseMemberId(latin1FromBytes(key)));
  return { members, removed, clusterVersion: readClusterVersion(table) };
}

/** Returns the raft configuration that consists of these members. */
export function confStateOfMembers(members: readonly Member[]): ConfState {
  const voters = members.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
  const learners = members.filter(({ isLearner }) => isLearner).map(({ id }) => id);
  return {
    ...EMPTY_CONF_STATE,
    voters: voters.sort(compareIds),
    learners: learners.sort(compareIds),
  };
}

/**
 * Returns the members, with each member in `voters` marked as a voter. etcd before 3.5.20 stored a
 * promotion only in raft's configuration, so the bucket `members` may still call a voter a
 * learner.
 *
 * @param voters the voters of the raft configuration that `db` stores
 */
export function withPromotions(
  members: readonly Member[],
  voters: readonly bigint[] = [],
): Member[] {
  return members.map((member) =>
    voters.includes(member.id) ? { ...member, isLearner: false } : member,
  );
}
