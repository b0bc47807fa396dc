/**
 * A member with autopilot has had no leader for a while. This file decides what it tells a person,
 * and whether it offers to go on alone if that person runs `walnut autopilot continue`.
 *
 * Going on alone is a forced start. A member never does that by itself, because a lost quorum looks
 * like a partition. It does not even offer it in these cases:
 *
 * | Situation                                                      | Wait                            |
 * | -------------------------------------------------------------- | ------------------------------- |
 * | A listed member runs in another cluster.                       | `two-clusters`                  |
 * | A member is there, but a certificate is rejected.              | `peer-tls`                      |
 * | The cluster has a leader that does not reach this member.      | `unreached`                     |
 * | A majority of the voters has its data.                         | `no-election` or `lists-differ` |
 * | Another member has a better log, and should be forced instead. | `no-quorum`                     |
 */
import { majorityOf } from "../../base/majority.ts";
import { compareLogEnds } from "../../storage/membership/forks.ts";
import { memberIdText, type Member } from "../../storage/membership/member.ts";
import type { BackupFacts } from "../history/backup-check.ts";
import { hasOtherHistory } from "../history/other-history.ts";
import { backupSide, ownSide, peerSide } from "../history/sides.ts";
import { waitForPerson, type Wait } from "../journal.ts";
import { forceChoice, offer, type Offerer } from "../orders/choices.ts";
import {
  isEmpty,
  maybeHistoryOf,
  namesOf,
  runningOf,
  sharesUrl,
  type SurveyResponse,
} from "../survey.ts";
import type { WantedList } from "../wanted-list.ts";
import { hasLeader, joinChoice, listsWait, tlsWait, twoClustersWait, type Self } from "./waits.ts";

/** What a member with data knows about the other members in one round. */
export interface QuorumFacts extends Offerer {
  readonly self: Self;
  readonly list: WantedList;
  /** The members according to this member's own log. */
  readonly members: readonly Member[];
  /** The responses from the other addresses of the list, and from the URLs of the other members. */
  readonly responses: readonly SurveyResponse[];
}

/** The cause of the wait that `walnut autopilot continue` answers with a forced start. */
export const NO_QUORUM = "no-quorum";

/**
 * Whether the response comes from a member that has data of this cluster, whether it runs or is
 * still starting.
 */
export function isOfCluster(clusterId: string, response: SurveyResponse): boolean {
  if (response.cluster !== undefined) return memberIdText(response.cluster.clusterId) === clusterId;
  return response.report?.history?.clusterId === clusterId;
}

/** Returns the other voters that have not answered with their data. */
function missingVoters({ own, members, responses }: QuorumFacts): Member[] {
  const present = responses.filter((response) => isOfCluster(own.clusterId, response));
  // A member without autopilot does not report its ID, so it is recognized by its URL.
  const isResponseOf = (member: Member, response: SurveyResponse): boolean =>
    response.report === undefined
      ? sharesUrl(member, response)
      : maybeHistoryOf(response)?.memberId === memberIdText(member.id);
  return members.filter(
    (member) =>
      !member.isLearner &&
      memberIdText(member.id) !== own.memberId &&
      !present.some((each) => isResponseOf(member, each)),
  );
}

/** Returns the other voters that have answered neither with their data nor as empty. */
export function silentVoters(facts: QuorumFacts): Member[] {
  return missingVoters(facts).filter(
    (voter) => !facts.responses.some((each) => isEmpty(each) && sharesUrl(voter, each)),
  );
}

/**
 * Returns why this member must not go on alone; undefined if it may.
 *
 * @param yieldsTo Breaks a tie. If two survivors have equal logs, only one may go on alone, so the
 *   member with the higher ID gives way. It does so only to members for whose response this
 *   function returns true.
 */
export function objectionToForce(
  facts: QuorumFacts,
  yieldsTo: (response: SurveyResponse) => boolean,
): Wait | undefined {
  const { own, members, responses } = facts;
  const tls = tlsWait(responses);
  if (tls !== undefined) return tls;

  const present = responses.filter((response) => isOfCluster(own.clusterId, response));
  const voters = members.filter(({ isLearner }) => !isLearner);
  const urls = voters.map((voter) => `${voter.name}=${voter.peerUrls.join(",")}`).join(",");
  const advice = `Make sure that the members reach each other at the URLs that the cluster has stored (${urls}), or give all of them the same new list`;

  // 1. The cluster may work, and only this member is cut off.
  const withLeader = present.filter(
    (response) => hasLeader(response) && memberIdText(runningOf(response)!.leader) !== own.memberId,
  );
  if (withLeader.length > 0) {
    return waitForPerson(
      "unreached",
      `the cluster has a leader, as ${namesOf(withLeader)} reports, but it does not reach this member. ${advice}`,
    );
  }

  // 2. A majority may be there. A member with another history gives no vote, even if it has a
  //    voter's ID.
  const sameHistoryResponses = responses.filter((response) => !hasOtherHistory(own, response));
  const presentVoterCount =
    voters.length - missingVoters({ ...facts, responses: sameHistoryResponses }).length;
  const isMajorityPresent =
    present.length > 0 && voters.length > 1 && presentVoterCount >= majorityOf(voters.length);
  if (isMajorityPresent) {
    const waiting = present.filter(({ cluster }) => cluster === undefined);
    const next =
      waiting.length === 0
        ? advice
        : `The start of ${namesOf(waiting)} has not finished: see the log there for the reason`;
    return waitForPerson(
      "no-election",
      `a majority of the voters has its data, but has elected no leader. ${next}`,
    );
  }

  // 3. The quorum is lost, but another survivor may be the better one to go on from.
  const betterSurvivor = present.find((response) => {
    const other = maybeHistoryOf(response);
    if (other === undefined) return false;
    const order = compareLogEnds(other.last, own.last);
    return order > 0 || (order === 0 && other.memberId < own.memberId && yieldsTo(response));
  });
  if (betterSurvivor === undefined) return undefined;
  return waitForPerson(
    NO_QUORUM,
    `${describeLostQuorum(facts)}. If a majority is gone for good, continue from ${namesOf([betterSurvivor])}, which has all the data that this member has: ` +
      "`walnut doctor --endpoints` with the client URLs prints the command",
  );
}

/** Says which members are missing and why, and that nothing is lost if they return. */
function describeLostQuorum(facts: QuorumFacts): string {
  const empty = facts.responses.filter(isEmpty);
  const forkedPeers = facts.responses.filter((response) => hasOtherHistory(facts.own, response));
  const silent = silentVoters(facts).filter(
    (voter) => !forkedPeers.some((response) => sharesUrl(voter, response)),
  );
  const clauses = [
    "this member finds no leader",
    ...silent.map(
      ({ name, peerUrls }) =>
        `${name || "a new member"} does not respond to it at ${peerUrls.join(",")}`,
    ),
  ];
  if (forkedPeers.length > 0) {
    clauses.push(`there is another history of this cluster at ${namesOf(forkedPeers)}`);
  }
  if (empty.length > 0) clauses.push(`there is no data at ${namesOf(empty)}`);
  return `${clauses.join("; ")}. Nothing is lost if a majority runs again on its own disks, so check the machines, their volumes and the network first`;
}

/**
 * Returns the wait of a member that has had no leader for longer than an election takes. It offers
 * a forced start if no row of the table at the top of this file applies.
 *
 * @param backup Undefined without a backup.
 */
export function decideLeaderless(facts: QuorumFacts, backup: BackupFacts | undefined): Wait {
  const { own, self, list, members, responses } = facts;
  const foreign = responses.filter(
    (response) => response.cluster !== undefined && !isOfCluster(own.clusterId, response),
  );
  if (foreign.length > 0) {
    const wait = twoClustersWait([self, ...foreign]);
    const serving = foreign.find(hasLeader);
    if (serving === undefined) return wait;
    const brief = { finding: wait.reason, sides: [ownSide(own, members), peerSide(serving)] };
    return offer(facts, wait.cause, brief, [joinChoice(namesOf([serving]))]);
  }

  const objection = objectionToForce(facts, () => true);
  if (objection?.cause === "no-election") return listsWait(list, responses) ?? objection;
  if (objection !== undefined) return objection;

  const sides = [
    ownSide(own, members),
    ...(backup?.end === undefined ? [] : [backupSide(backup.end)]),
  ];
  const aloneChoice = forceChoice(
    own,
    backup && `any newer entries of this member's history from the backup at ${backup.url}`,
  );
  return offer(facts, NO_QUORUM, { finding: describeLostQuorum(facts), sides }, [aloneChoice]);
}
