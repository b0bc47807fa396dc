/**
 * The arithmetic of majorities, like etcd's package `quorum`. It answers two questions: up to which
 * index has a majority acknowledged the log, and has a majority granted a vote?
 *
 * The `majority` functions take one set of voters. The `joint` functions take the two sets of a
 * joint configuration, which must both agree. An empty set agrees to everything, so the `joint`
 * functions also serve an ordinary configuration, whose outgoing set is empty.
 */
import { compareIds } from "../../base/compare-ids.ts";
import { majorityOf } from "../../base/majority.ts";

/** Voter IDs in ascending order, without duplicates. */
export type VoterSet = readonly bigint[];

/**
 * The voters of a configuration. `incoming` has the current voters. In a joint configuration,
 * `outgoing` has the voters from before the change. Otherwise it is empty.
 */
export interface JointVoters {
  readonly incoming: VoterSet;
  readonly outgoing: VoterSet;
}

/**
 * Returns the highest index that a voter has acknowledged. Undefined means that the voter has not
 * responded yet, and counts as zero.
 */
export type AckedIndex = (voter: bigint) => number | undefined;

/** The state of a vote. It is `pending` while the missing votes can still decide it either way. */
export type VoteResult = "pending" | "lost" | "won";

/**
 * Returns the highest index that a majority of `voters` has acknowledged, or infinity if there are
 * no voters.
 */
export function majorityCommittedIndex(voters: VoterSet, acked: AckedIndex): number {
  const count = voters.length;
  if (count === 1) return acked(voters[0]!) ?? 0;
  if (count === 0) return Number.POSITIVE_INFINITY;
  // In ascending order, the last `majorityOf(count)` indexes belong to a majority. Every voter of
  // that majority has reached the lowest of these indexes.
  const indexes = voters.map((voter) => acked(voter) ?? 0).sort((a, b) => a - b);
  return indexes[count - majorityOf(count)]!;
}

/** Returns the highest index that a majority of each set of voters has acknowledged. */
export function jointCommittedIndex(voters: JointVoters, acked: AckedIndex): number {
  const incomingIndex = majorityCommittedIndex(voters.incoming, acked);
  if (voters.outgoing.length === 0) return incomingIndex;
  return Math.min(incomingIndex, majorityCommittedIndex(voters.outgoing, acked));
}

/**
 * Returns the result of a vote in one set of voters. A voter that is not in `votes` has not voted
 * yet.
 */
export function majorityVoteResult(
  voters: VoterSet,
  votes: ReadonlyMap<bigint, boolean>,
): VoteResult {
  if (voters.length === 0) return "won";
  let grantedCount = 0;
  let missingCount = 0;
  for (const voter of voters) {
    const vote = votes.get(voter);
    if (vote === undefined) {
      missingCount++;
    } else if (vote) {
      grantedCount++;
    }
  }

  const majority = majorityOf(voters.length);
  if (grantedCount >= majority) return "won";
  return grantedCount + missingCount >= majority ? "pending" : "lost";
}

/** Returns the result of a vote in both sets. It is won if both are won, and lost if either is lost. */
export function jointVoteResult(
  voters: JointVoters,
  votes: ReadonlyMap<bigint, boolean>,
): VoteResult {
  const incoming = majorityVoteResult(voters.incoming, votes);
  const outgoing = majorityVoteResult(voters.outgoing, votes);
  if (incoming === outgoing) return incoming;
  return incoming === "lost" || outgoing === "lost" ? "lost" : "pending";
}

/** Returns the voters of both sets, in ascending order and without duplicates. */
export function allVoters(voters: JointVoters): VoterSet {
  if (voters.outgoing.length === 0) return voters.incoming;
  return sortedIds(new Set([...voters.incoming, ...voters.outgoing]));
}

/** Returns the IDs in ascending order, as a new array. */
export function sortedIds(ids: Iterable<bigint>): bigint[] {
  return [...ids].sort(compareIds);
}

// ---- text ----

/** Formats a set with hexadecimal IDs, such as `(1 2 a)`. */
export function describeVoterSet(voters: VoterSet): string {
  return `(${voters.map((id) => id.toString(16)).join(" ")})`;
}

/** Formats both sets, such as `(1 2)&&(3)`. An empty outgoing set is left out. */
export function describeJointVoters(voters: JointVoters): string {
  const incoming = describeVoterSet(voters.incoming);
  return voters.outgoing.length === 0
    ? incoming
    : `${incoming}&&${describeVoterSet(voters.outgoing)}`;
}
