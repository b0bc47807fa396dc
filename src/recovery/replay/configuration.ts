/**
 * Works out raft's configuration (the voters and learners) at the consistent index of a `db`. A
 * replay or a repair needs it to continue from that `db`. This file does no I/O.
 *
 * `db` records the members twice, and neither record is always right:
 *
 * - After a restore, the key `confState` describes the old cluster until the members change.
 * - In the bucket `members`, some versions of etcd leave a removed member, or a wrong role.
 */
import type { ConfState } from "../../base/proto/raft.ts";
import { memberIds } from "../../server/member/start/plan/member-ids.ts";
import type { Member } from "../../storage/membership/member.ts";
import { confStateOfMembers } from "../../storage/membership/stored-members.ts";
import { reachFrom } from "../../storage/wal/index-ranges.ts";
import type { LogHistory } from "../../storage/wal/history/log-history.ts";

/** What a `db` stores about its cluster. */
export interface StoredConfiguration {
  readonly consistentIndex: number;
  /** The content of the bucket `members`. */
  readonly members: readonly Member[];
  /** The value of the key `confState`, which etcd stores only since 3.5. */
  readonly confState: ConfState | undefined;
}

type MembershipLog = Pick<LogHistory, "snapshots" | "changes" | "ranges">;

/**
 * Returns the stored `confState` if the log confirms its members, or if the bucket is empty.
 * Otherwise it returns the members of the bucket, with the roles that `confState` gives them.
 */
export function confStateOfDatabase(
  db: StoredConfiguration,
  log: MembershipLog | undefined,
): ConfState {
  const { confState, members } = db;
  if (confState === undefined || confState.voters.length === 0) return confStateOfMembers(members);
  if (members.length === 0) return confState;
  if (hasExactly(confState, loggedMemberIdsAt(log, db.consistentIndex))) return confState;

  const isLearner = (member: Member): boolean => {
    if (confState.learners.includes(member.id)) return true;
    return member.isLearner && !confState.voters.includes(member.id);
  };
  return confStateOfMembers(members.map((member) => ({ ...member, isLearner: isLearner(member) })));
}

/** Whether the two records name different members, so that the log is worth reading. */
export function isContradictory({ confState, members }: StoredConfiguration): boolean {
  const idsInBucket = members.map(({ id }) => id);
  return confState !== undefined && !hasExactly(confState, idsInBucket);
}

/** Whether a configuration has these members and no others, in whatever role. */
function hasExactly(confState: ConfState, ids: readonly bigint[]): boolean {
  const configuredIds = memberIds(confState, []);
  return configuredIds.length === ids.length && configuredIds.every((id) => ids.includes(id));
}

/** Returns the members after the entry `lastIndex`, or none if the log does not show them. */
function loggedMemberIdsAt(log: MembershipLog | undefined, lastIndex: number): bigint[] {
  if (log === undefined) return [];

  // Begin with the newest snapshot record that has a configuration, or else with entry 1.
  const snapshot = log.snapshots.findLast(
    ({ index, confState }) => index <= lastIndex && confState !== undefined,
  );
  if (snapshot === undefined && reachFrom(log.ranges, 0) < lastIndex) return [];

  const snapshotIndex = snapshot?.index ?? 0;
  const changes = log.changes.filter(({ index }) => index > snapshotIndex && index <= lastIndex);
  return memberIds(snapshot?.confState, changes);
}
