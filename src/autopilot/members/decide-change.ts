/**
 * Decides autopilot's next change of the membership. Each change brings a running cluster closer to
 * _the list_: the members that it should have (`../wanted-list.ts`). An _empty process_ is a member
 * that has started without data.
 *
 * Only the leader changes the members, because only it knows which members keep up. It makes one
 * change per round, which is autopilot's periodic check. It changes no member while it lacks a
 * majority of working voters, while its list names no voter, or while a listed voter has another
 * list. Otherwise the first row that applies decides. The times are for an election timeout of 1
 * s.
 *
 * | Situation                                                            | Change                  |
 * | -------------------------------------------------------------------- | ----------------------- |
 * | A voter runs with its data at the new URLs that the list has for it. | update its URLs         |
 * | The leader is not on the list.                                       | transfer the leadership |
 * | An empty process has the name or URL of a member, silent for 2 s.    | remove that member      |
 * | A listed learner has kept up for 2 s.                                | promote it              |
 * | A listed learner is stuck, and another member waits to join.         | remove the learner      |
 * | A member was taken off the list, or was added by hand and abandoned. | remove it               |
 * | An empty process is on the list, and there is no learner.            | add it as a learner     |
 * | A voter has a higher leader priority.                                | transfer the leadership |
 *
 * An empty process counts only if it runs the part `members` with the leader's list, and has sent
 * the password of root where that is needed. A member is silent if it responds to neither
 * heartbeats nor questions.
 *
 * So the _replacement_ of a member that has lost its data takes three changes, in separate rounds:
 * the old ID is removed, the empty process is added as a learner under a new ID, and the learner is
 * promoted. It begins only when the empty process has answered. A listed voter that is merely down
 * is never removed.
 *
 * Invariants:
 *
 * - A change needs a majority of working voters, both before and after it.
 * - A voter that responds to the leader is removed only if a majority has taken it off the list.
 * - A new member is always a learner, with an ID that was never used.
 */
import { majorityOf } from "../../base/majority.ts";
import { memberIdText, type Member } from "../../storage/membership/member.ts";
import { waitForPerson, waitFor, type Wait } from "../journal.ts";
import { namesOf, sharesUrl } from "../survey.ts";
import { isListed } from "../wanted-list.ts";
import {
  differingListsWait,
  foreignListWait,
  remainingDifferenceWait,
  unlistedWait,
  wrongAddressWait,
} from "./change-waits.ts";
import {
  admissibleNewcomers,
  isAlive,
  isListOfMajority,
  isNewcomerWaiting,
  isUnwanted,
  membersAt,
  nameAndId,
  runsMembersPart,
  unconfirmedVoters,
  votersOf,
  workingVoters,
  type Change,
  type ClusterFacts,
} from "./cluster-facts.ts";
import { handOverIfUnlisted, handOverToPriority, transferPauseMs } from "./decide-transfer.ts";
import { listsWait, managesMembers, quorumWait } from "./waits.ts";

/** A rule proposes a change, explains why its change must wait, or finds nothing to do. */
type Rule = (facts: ClusterFacts) => Change | Wait | undefined;

/**
 * The leader's rules, in the order of the table above. The last rule only explains. The table's
 * last row is not among them, because `decideChange` applies it even if the list may be wrong.
 */
const RULES: readonly Rule[] = [
  updateMovedVoter,
  handOverIfUnlisted,
  removeReplacedMember,
  promoteOrGiveUpLearner,
  removeUnlisted,
  addNewcomer,
  remainingDifferenceWait,
];

/**
 * Returns the next change, or the reason to wait; undefined if the cluster matches the list and the
 * settings.
 */
export function decideChange(facts: ClusterFacts): Change | Wait | undefined {
  if (facts.leader !== facts.selfId) return decideAsFollower(facts);

  const hasWorkingMajority = workingVoters(facts).length >= majorityOf(votersOf(facts).length);
  if (!hasWorkingMajority) return quorumWait(facts.newcomers);

  const decision = untrustedListWait(facts) ?? firstChangeOrWait(facts, RULES);
  if (decision !== undefined && decision.kind !== "wait") return decision;

  // Even while a change of the members must wait, the leadership may go to a voter with a higher
  // priority.
  return handOverToPriority(facts, decision !== undefined) ?? decision;
}

/** Returns a wait if this member's list may be wrong, so that no rule must act on it. */
function untrustedListWait(facts: ClusterFacts): Wait | undefined {
  const foreignList = foreignListWait(facts);
  if (foreignList !== undefined) return foreignList;

  const differingLists = differingListsWait(facts);
  if (differingLists === undefined) return undefined;
  // If the lists differ because of a mistyped address, report that address.
  return wrongAddressWait(facts) ?? differingLists;
}

/**
 * Returns the first change that a rule proposes, or else the first wait. So if the change for one
 * member must wait, the change for another member is still made.
 */
function firstChangeOrWait(facts: ClusterFacts, rules: readonly Rule[]): Change | Wait | undefined {
  const results = rules.flatMap((rule) => rule(facts) ?? []);
  return results.find(({ kind }) => kind !== "wait") ?? results[0];
}

/**
 * Removes the old ID of a member that has come back without its data. The member has forgotten its
 * votes and its writes, so it must not return under that ID. `addNewcomer` then adds it under a new
 * ID.
 *
 * While the old ID still responds, the empty process may be a second process with the same name, so
 * nothing is removed.
 */
function removeReplacedMember(facts: ClusterFacts): Change | Wait | undefined {
  // These members hold the name or a URL that a newcomer needs.
  const holders = admissibleNewcomers(facts).flatMap((newcomer) => membersAt(facts, newcomer));
  const deadHolder = holders.find((holder) => !isAlive(facts, holder));
  if (deadHolder !== undefined) {
    return {
      kind: "remove",
      id: deadHolder.id,
      reason: `${nameAndId(deadHolder)} does not respond, and a member without data has started in its place`,
    };
  }

  const [livingHolder] = holders;
  if (livingHolder === undefined) return undefined;
  return waitFor(
    "old-id-alive",
    `an empty member has the name or URL of ${nameAndId(livingHolder)}, which still responds`,
  );
}

/**
 * Promotes a listed learner once it keeps up with the log, because a voter that lags would hold up
 * writes. Learners are added one at a time, so a learner that is stuck is removed if it blocks a
 * newcomer.
 */
function promoteOrGiveUpLearner(facts: ClusterFacts): Change | Wait | undefined {
  const { timing, list, members } = facts;
  const learners = members.filter((member) => member.isLearner && isListed(list, member));

  // A learner has client URLs once it has started and published them.
  const ready = learners.find(
    ({ clientUrls, keptUpMs }) => clientUrls.length > 0 && keptUpMs >= timing.stableMs,
  );
  if (ready !== undefined) {
    return { kind: "promote", id: ready.id, reason: `${nameAndId(ready)} keeps up with the log` };
  }

  // The time to catch up doubles with each removed learner. Otherwise two slow learners would
  // displace each other for ever.
  const catchUpMs = timing.catchUpMs * 2 ** facts.learnersGivenUp;
  const stuck = learners.find(
    ({ silentMs, knownMs }) => silentMs >= timing.givenUpMs || knownMs >= catchUpMs,
  );
  if (isNewcomerWaiting(facts) && stuck !== undefined) {
    return {
      kind: "give-up",
      id: stuck.id,
      reason: `the learner ${nameAndId(stuck)} does not catch up, and another member is waiting to join`,
    };
  }

  const [learner] = learners;
  if (learner === undefined) return undefined;
  return waitFor(
    "learner",
    `the learner ${memberIdText(learner.id)} is promoted when it keeps up with the log`,
  );
}

/** Stores the new peer URLs of a voter that has moved, as `member update` does. */
function updateMovedVoter(facts: ClusterFacts): Change | undefined {
  if (!isListOfMajority(facts)) return undefined;
  for (const voter of votersOf(facts)) {
    const peerUrls = facts.moved.get(voter.id);
    if (peerUrls === undefined) continue;
    // The cluster rejects a URL that another member still has.
    const isUrlTaken = facts.members.some((other) => sharesUrl(other, { ...voter, peerUrls }));
    if (isUrlTaken) continue;

    const reason = `${nameAndId(voter)} runs with its data at ${peerUrls.join(",")}, as the list says, and no longer at ${voter.peerUrls.join(",")}`;
    return { kind: "update", id: voter.id, peerUrls, reason };
  }
  return undefined;
}

/** Removes a member that `isUnwanted`, once all remaining voters have confirmed the list. */
function removeUnlisted(facts: ClusterFacts): Change | Wait | undefined {
  const { list, members, selfId } = facts;
  const unlisted = members.filter((member) => isUnwanted(facts, member));
  if (unlisted.length === 0) return unlistedWait(facts);

  const names = namesOf(unlisted);
  const unconfirmed = unconfirmedVoters(facts);
  if (unconfirmed.length > 0) {
    return waitForPerson(
      "list-unconfirmed",
      `not on the list: ${names}. Removal needs the same list on all voters that remain, also on ${namesOf(unconfirmed)}`,
    );
  }
  const removal = (member: Member): Change => ({
    kind: "remove",
    id: member.id,
    reason: `${nameAndId(member)} is not on the list`,
  });

  // A learner or a dead voter adds nothing to a quorum, so it goes at once.
  const dispensable = unlisted.find((member) => member.isLearner || !isAlive(facts, member));
  if (dispensable !== undefined) return removal(dispensable);

  // A living voter goes only while there are more voters than the list has members, so that new
  // members join first, and only if a majority of the remaining voters works.
  const voters = votersOf(facts);
  const wait = waitFor(
    "successor",
    `not on the list: ${names}. A working voter stays until enough listed members work`,
  );
  if (voters.length <= list.addresses.length) return wait;
  const leaving = unlisted.find(({ id }) => id !== selfId);
  // A leader does not remove itself: `handOverIfUnlisted` passes that job to the next leader.
  if (leaving === undefined) return undefined;
  const remaining = workingVoters(facts).filter(({ id }) => id !== leaving.id);
  return remaining.length < majorityOf(voters.length - 1) ? wait : removal(leaving);
}

/**
 * Adds an empty, listed process as a learner, if no member has its name or URL, and there is no
 * other learner.
 */
function addNewcomer(facts: ClusterFacts): Change | undefined {
  if (facts.members.some(({ isLearner }) => isLearner)) return undefined;
  const newcomer = admissibleNewcomers(facts).find((each) => membersAt(facts, each).length === 0);
  if (newcomer === undefined) return undefined;
  const { process, peerUrls, name } = newcomer;
  return {
    kind: "add",
    id: process,
    peerUrls,
    reason: `${name} is on the list of members and has no data; it is added as the learner ${memberIdText(process)}`,
  };
}

/**
 * Decides for a member that does not lead. It leaves the changes to the leader, unless that leader
 * lacks the part `members`. Then one follower asks for the leadership as soon as there is something
 * to change.
 */
function decideAsFollower(facts: ClusterFacts): Change | Wait | undefined {
  const { members, leader, selfId, list } = facts;
  if (members.some(({ id, isLearner }) => id === selfId && isLearner)) {
    return waitFor("learner", "this member is a learner, and serves clients once it is promoted");
  }

  const leaderFacts = members.find(({ id }) => id === leader);
  if (leaderFacts?.response?.cluster === undefined || managesMembers(leaderFacts.response)) {
    return undefined;
  }

  // Only the first of the voters that could do the work asks, so that they do not compete.
  const candidates = votersOf(facts).filter(
    (member) => isListed(list, member) && (member.id === selfId || runsMembersPart(member)),
  );
  if (candidates[0]?.id !== selfId) return undefined;

  const differingLists = differingListsWait(facts);
  if (differingLists !== undefined) return differingLists;
  if (!isChangeNeeded(facts)) return listsWait(list, facts.newcomers) ?? unlistedWait(facts);

  const reason = `the membership must be changed, but the leader ${nameAndId(leaderFacts)} runs without --autopilot=members`;
  return facts.sinceTransferMs < transferPauseMs(facts)
    ? waitFor("leadership", reason)
    : { kind: "transfer", id: selfId, reason };
}

/** Whether a leader with the part `members` would have a member to add, promote or remove. */
function isChangeNeeded(facts: ClusterFacts): boolean {
  const { members, list } = facts;
  const hasNewcomer = admissibleNewcomers(facts).length > 0;
  const hasRunningLearner = members.some(
    (member) =>
      member.isLearner && isListed(list, member) && member.response?.cluster !== undefined,
  );
  const hasRemovableMember =
    members.some((member) => isUnwanted(facts, member)) && unconfirmedVoters(facts).length === 0;
  return hasNewcomer || hasRunningLearner || hasRemovableMember;
}
