/**
 * The facts from which autopilot decides on a change of the membership (`decide-change.ts`). A
 * running member gathers them in each round, which is its periodic survey of the other members.
 *
 * The functions here interpret the facts: which voters work, who is alive, who may join, and who
 * must go. "The list" is the list of the members that the cluster should have
 * (`../wanted-list.ts`).
 */
import { majorityOf } from "../../base/majority.ts";
import { memberIdText, type Member } from "../../storage/membership/member.ts";
import { type Timing } from "../settings.ts";
import { namesOf, type SurveyResponse, type MemberAddress } from "../survey.ts";
import { isListed, isSameMember, type WantedList } from "../wanted-list.ts";
import { managesMembers } from "./waits.ts";

/**
 * A member of the cluster, with what this member has observed of it. Only the leader knows the
 * times. They are 0 on a follower, and for the leader itself.
 */
export interface MemberFacts extends Member {
  /** Time since the member last responded to a heartbeat, or since the leader learned of it. */
  readonly silentMs: number;
  /** How long the member has kept up with the log without a break. */
  readonly keptUpMs: number;
  /** Time since the leader learned of the member, in the current term. */
  readonly knownMs: number;
  /**
   * The member's response in this round; undefined if it gave none. A response at its URLs does not
   * count if it came from another member, or from another, empty process.
   */
  readonly response: SurveyResponse | undefined;
  /**
   * How long the member has been responding to raft's heartbeats, but not to the questions that
   * autopilot sends to its peer URLs.
   */
  readonly unreachedMs?: number | undefined;
}

/**
 * An empty process at an address of the list. It is a new member, or a member that has lost its
 * data.
 */
export interface Newcomer extends SurveyResponse {
  /** Its `Report.process`, which becomes its member ID. */
  readonly process: bigint;
  /** Whether the newcomer has presented the password of root, or does not need it. */
  readonly isAllowed: boolean;
}

/** What a running member knows in one round, while the cluster has a leader. */
export interface ClusterFacts {
  readonly timing: Timing;
  readonly list: WantedList;
  readonly clusterId: bigint;
  readonly selfId: bigint;
  /** This member's `--autopilot-leader-priority`. */
  readonly leaderPriority: number;
  /** The ID of the leader. A member without a leader uses `decideLeaderless`. */
  readonly leader: bigint;
  /**
   * The peer URLs that were ever on the list of this member, or of a member that now has the same
   * list. They tell a member that was taken off the list from a member that was never on it.
   */
  readonly listedUrls: readonly string[];
  /** The new peer URLs of the members that have moved, by member ID; see `movedMembers`. */
  readonly moved: ReadonlyMap<bigint, readonly string[]>;
  /** The cluster's current members, including this member. */
  readonly members: readonly MemberFacts[];
  /** The newcomers whose `process` was never used as a member ID, the longest waiting first. */
  readonly newcomers: readonly Newcomer[];
  /** The responses from all other addresses of the list. */
  readonly responses: readonly SurveyResponse[];
  /**
   * How often this member has asked for a transfer of leadership within the last hour. Each
   * transfer doubles the pause before the next.
   */
  readonly transfers: number;
  /**
   * How often this member has removed a stuck learner within the last hour. Each removal doubles
   * the time that the next learner gets to catch up.
   */
  readonly learnersGivenUp: number;
  /** Time since this member last asked for a transfer. */
  readonly sinceTransferMs: number;
}

/**
 * An action on the member `id`, with the reason for the journal. `add` adds a learner, `update`
 * stores new peer URLs, `give-up` removes a learner that is stuck, and `transfer` makes the member
 * the leader.
 */
export type Change =
  | {
      readonly kind: "add" | "update";
      readonly id: bigint;
      readonly peerUrls: readonly string[];
      readonly reason: string;
    }
  | {
      readonly kind: "promote" | "remove" | "give-up" | "transfer";
      readonly id: bigint;
      readonly reason: string;
    };

export const votersOf = ({ members }: ClusterFacts): MemberFacts[] =>
  members.filter(({ isLearner }) => !isLearner);

/** Returns the voters that have answered a recent heartbeat, and the leader itself. */
export const workingVoters = (facts: ClusterFacts): MemberFacts[] =>
  votersOf(facts).filter(({ silentMs }) => silentMs < facts.timing.workingMs);

/** Names a member in a reason. */
export const nameAndId = (member: Member): string =>
  `${namesOf([member])} (${memberIdText(member.id)})`;

/**
 * Whether there is any sign that the member's process runs: it has answered a heartbeat within
 * `Timing.silentMs`, or a question in this round.
 */
export function isAlive({ timing }: ClusterFacts, { silentMs, response }: MemberFacts): boolean {
  return (
    silentMs < timing.silentMs || response?.cluster !== undefined || response?.report !== undefined
  );
}

/**
 * Returns the newcomers that may be added: they are authorized, run the part `members`, and have
 * the same list as this member.
 */
export function admissibleNewcomers({ newcomers, list }: ClusterFacts): Newcomer[] {
  return newcomers.filter(
    (each) => each.isAllowed && managesMembers(each) && each.report!.list === list.text,
  );
}

/** Returns the members that have the name or a URL of this address. */
export const membersAt = ({ members }: ClusterFacts, address: MemberAddress): MemberFacts[] =>
  members.filter((member) => isSameMember(member, address));

/**
 * Whether a newcomer is ready to be added. It may still have to wait, because the cluster gets only
 * one learner at a time.
 */
export const isNewcomerWaiting = (facts: ClusterFacts): boolean =>
  admissibleNewcomers(facts).some((newcomer) => membersAt(facts, newcomer).length === 0);

/** Whether the member has answered that it runs, with the part `members`. */
export const runsMembersPart = ({ response }: MemberFacts): boolean =>
  response?.cluster !== undefined && managesMembers(response);

/** Whether the member is known to have this member's list. */
function hasSameList({ list, selfId }: ClusterFacts, member: MemberFacts): boolean {
  return (
    member.id === selfId || (runsMembersPart(member) && member.response!.report!.list === list.text)
  );
}

/**
 * Whether a majority of the voters has this member's list. The settings of one member never decide
 * for the cluster.
 */
export function isListOfMajority(facts: ClusterFacts): boolean {
  const voters = votersOf(facts);
  return voters.filter((voter) => hasSameList(facts, voter)).length >= majorityOf(voters.length);
}

/**
 * Returns the listed voters that have not confirmed in this round that they have this member's
 * list.
 */
export function unconfirmedVoters(facts: ClusterFacts): MemberFacts[] {
  return votersOf(facts).filter(
    (member) => isListed(facts.list, member) && !hasSameList(facts, member),
  );
}

/**
 * Whether an unlisted member that does not respond, such as one that was added by hand, must be
 * removed.
 *
 * Whoever has added it may be about to start it, so a learner stays until it keeps a listed member
 * from joining. But a voter that has never started raises the quorum, and after the next failure
 * nobody could remove it. So such a voter is removed after `Timing.givenUpMs`.
 */
function isAbandoned(facts: ClusterFacts, member: MemberFacts): boolean {
  if (isAlive(facts, member)) return false;
  const { givenUpMs } = facts.timing;
  if (member.isLearner) return isNewcomerWaiting(facts) && member.silentMs >= givenUpMs;
  // A member publishes its client URLs when it first starts.
  const hasNeverStarted = member.clientUrls.length === 0;
  return hasNeverStarted && member.knownMs >= givenUpMs;
}

/**
 * Whether a member is to be removed: a majority has a list without it, and it was either taken off
 * that list or is abandoned.
 *
 * It is not enough that the member is missing from the list. A list that never had it may be a
 * default, or date from the first start.
 */
export function isUnwanted(facts: ClusterFacts, member: MemberFacts): boolean {
  if (isListed(facts.list, member) || !isListOfMajority(facts)) return false;
  const wasListed = member.peerUrls.some((url) => facts.listedUrls.includes(url));
  return wasListed || isAbandoned(facts, member);
}
