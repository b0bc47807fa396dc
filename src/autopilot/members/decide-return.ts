/**
 * Decides whether a member that starts with data may take part in raft, or must first wait for
 * other members or for a person.
 *
 * The member's directory may be an old copy, which has forgotten entries that it acknowledged, or
 * its history may have been replaced since. From the inside, such a directory looks like one that
 * was merely switched off. Only another member or the backup can tell the difference. The first row
 * that applies decides:
 *
 * | Situation                                                      | Decision                  |
 * | -------------------------------------------------------------- | ------------------------- |
 * | Another process responds at this member's URL.                 | wait: `duplicate`         |
 * | The directory belongs to another listed member.                | wait: `other-name`        |
 * | The member of this directory runs at another URL.              | wait: `duplicate`         |
 * | A forced start was asked for, but is needless or harmful.      | skip the force            |
 * | A member reports that this member was removed.                 | removed                   |
 * | Another history serves, and lacks entries of this member.      | wait: `forked`            |
 * | Another history serves, and has all entries of this member.    | outdated                  |
 * | A member knows that this member had more entries.              | outdated                  |
 * | The cluster serves, and this member is one of several voters.  | start                     |
 * | A running cluster has replaced this one.                       | wait: `replaced`          |
 * | It would serve alone, and a listed member has another cluster. | wait: `two-clusters`      |
 * | It is the only voter, and listed members are silent.           | wait: `no-answer`         |
 * | The backup differs from this member's log.                     | see `decide-by-backup.ts` |
 * | Nothing objects.                                               | start, or force if asked  |
 */
import { parseMemberId } from "../../storage/membership/member.ts";
import { isContained, relate } from "../../backup/service/histories.ts";
import { hasOtherHistory, maybeOtherHistory } from "../history/other-history.ts";
import { ownSide, peerSide } from "../history/sides.ts";
import { waitForPerson, type Wait } from "../journal.ts";
import { continueChoice, offer, setAsideChoice } from "../orders/choices.ts";
import type { MemberHistory } from "../report.ts";
import {
  isConclusive,
  maybeHistoryOf,
  runningOf,
  sharesUrl,
  type SurveyResponse,
} from "../survey.ts";
import { asksOwner } from "./backup-choices.ts";
import { isOfCluster, objectionToForce, silentVoters } from "./decide-quorum.ts";
import {
  duplicateWait,
  hasLeader,
  joinChoice,
  noAnswerWait,
  otherSideWait,
  tlsWait,
  twoClustersWait,
} from "./waits.ts";
import { BEFORE_FORCE, decideByBackup } from "./decide-by-backup.ts";
import { isEarly, type ReturnDecision, type ReturnFacts } from "./return-facts.ts";

/** Returns the removal if a member of this cluster has answered that this member was removed. */
export function removalAmong(
  responses: readonly SurveyResponse[],
  clusterId: bigint,
): { readonly kind: "removed"; readonly reason: string } | undefined {
  const reporter = responses.find((response) => {
    const peer = runningOf(response);
    return peer?.clusterId === clusterId && peer.asker.isRemoved;
  });
  return (
    reporter && { kind: "removed", reason: `${reporter.name} reports that this member was removed` }
  );
}

/** Whether another member with this member's history has a leader. */
export function hasOwnHistoryLeader(
  own: MemberHistory,
  responses: readonly SurveyResponse[],
): boolean {
  return responses.some(
    (response) =>
      hasLeader(response) &&
      isOfCluster(own.clusterId, response) &&
      !hasOtherHistory(own, response),
  );
}

/** Applies the table at the top of this file. */
export function decideReturn(allFacts: ReturnFacts): ReturnDecision {
  const duplicate = duplicateWait(allFacts.self, allFacts.responses);
  if (duplicate !== undefined) return duplicate;

  const facts = { ...allFacts, responses: relevantResponses(allFacts) };
  return (
    otherNameWait(facts) ??
    copyWait(facts) ??
    skipNeedlessForce(facts) ??
    decideByMembers(facts) ??
    decideByBackup(facts) ??
    startOrForce(facts)
  );
}

/**
 * Returns the responses that the decision uses. This member's own response is left out. If a member
 * with this member's history has a leader, the members with other histories are left out too.
 */
function relevantResponses({ self, own, responses }: ReturnFacts): SurveyResponse[] {
  const isSelf = (response: SurveyResponse): boolean =>
    response.report?.process === self.process ||
    (response.name === self.name && !isConclusive(response));
  const others = responses.filter((response) => !isSelf(response));
  if (!hasOwnHistoryLeader(own, others)) return others;
  return others.filter((response) => !hasOtherHistory(own, response));
}

/**
 * Returns a wait if the directory belongs to another listed member, as when disks are swapped or
 * copied. With a copy, this member would take the original's ID.
 */
function otherNameWait(facts: ReturnFacts): Wait | undefined {
  const { self, list, own, responses, formerName: name } = facts;
  if (name === self.name) return undefined;
  const isListedElsewhere = list.addresses.some(
    (address) => address.name === name && !sharesUrl(address, self),
  );
  if (!isListedElsewhere) return undefined;

  // If a waiting member has this member's directory, the disks are swapped. If the directory's
  // member serves elsewhere, this directory is a copy.
  const ownId = facts.members.find((member) => member.name === self.name)?.id;
  const holder = responses.find((response) => {
    const other = maybeHistoryOf(response);
    return (
      other?.clusterId === own.clusterId &&
      parseMemberId(other.memberId) === ownId &&
      response.cluster === undefined
    );
  });
  const isCopy = responses.some(
    (response) => hasLeader(response) && maybeHistoryOf(response)?.memberId === own.memberId,
  );

  const advice =
    holder === undefined || isCopy
      ? `Check --name and the volumes: each member needs its own name, address and directory. If this directory is only a copy, start ${name} on the original first`
      : `${holder.name} has the directory of ${self.name}, so the disks are swapped. Nothing is lost. Stop these members, give each its own disk back, ` +
        "and start them with unchanged settings";
  const finding = `this member is ${self.name}, but its data directory is that of ${name}`;
  const join = setAsideChoice({
    condition: "If this directory is only a copy",
    member: "joins",
    others: "the others",
  });
  return offer(facts, "other-name", { finding, sides: [], advice }, isCopy ? [join] : []);
}

/**
 * Returns a wait if members that do not run yet have the data of other clusters, as after a restore
 * on each machine.
 */
function severalClustersWait(
  facts: ReturnFacts,
  waiting: readonly SurveyResponse[],
): Wait | undefined {
  const { self, own, members } = facts;
  const others = waiting.filter(
    (response) => maybeHistoryOf(response) !== undefined && !isOfCluster(own.clusterId, response),
  );
  if (others.length === 0) return undefined;

  // Suggest to keep the member with the highest revision. Names break a tie, so that all members
  // suggest the same.
  const sides = [
    { name: self.name, ...own },
    ...others.map((each) => ({ name: each.name, ...maybeHistoryOf(each)! })),
  ];
  const { name } = sides.sort((a, b) => b.revision - a.revision || (a.name < b.name ? -1 : 1))[0]!;
  const brief = {
    finding:
      "the listed members have the data of different clusters, as after a restore on more than one of them",
    sides: [ownSide(own, members), ...others.map(peerSide)],
    advice: `Keep the data of one member, and run \`walnut autopilot set-aside\` on the others. No member has a higher revision than ${name}`,
  };
  return offer(facts, "two-clusters", brief, name === self.name ? [] : [joinChoice(name)]);
}

/**
 * Returns a wait if the member that this directory belongs to already runs at another URL, so that
 * this directory is a copy.
 */
function copyWait({ own, members, responses }: ReturnFacts): Wait | undefined {
  const id = parseMemberId(own.memberId);
  const stored = members.find((member) => member.id === id);
  const original = responses.find((response) => {
    if (response.cluster === undefined || !isOfCluster(own.clusterId, response)) return false;
    // A member without autopilot does not report its ID, so it is recognized by its URL.
    if (response.report === undefined) return stored !== undefined && sharesUrl(stored, response);
    return runningOf(response)!.memberId === id;
  });
  if (original === undefined) return undefined;
  return waitForPerson(
    "duplicate",
    `this directory is a copy of the member that runs at ${original.peerUrls.join(",")}. Stop one of the two. To make a separate cluster ` +
      "of the copy, start it once with --force-new-cluster, and without --autopilot and --backup-url",
  );
}

/**
 * Cancels a requested forced start if `objectionToForce` finds a reason against it. One such reason
 * is another member with an equal log and a lower ID, but here only if that member is still
 * starting too.
 */
function skipNeedlessForce(facts: ReturnFacts): ReturnDecision | undefined {
  if (facts.force === undefined) return undefined;
  const objection = objectionToForce(facts, ({ cluster }) => cluster === undefined);
  if (objection === undefined) return undefined;
  const reasons: Partial<Record<Wait["cause"], string>> = {
    unreached: "the other members have a leader",
    "no-election": "a majority of the voters runs",
  };
  return { kind: "skip-force", reason: reasons[objection.cause] ?? objection.reason };
}

/**
 * Decides from the responses of the other members alone. Returns undefined if they settle nothing,
 * so that the backup is checked next.
 */
function decideByMembers(facts: ReturnFacts): ReturnDecision | undefined {
  const { self, own, isOnlyVoter, responses, force } = facts;
  const removal = removalAmong(responses, parseMemberId(own.clusterId));
  if (removal !== undefined) return removal;

  // 1. Look for another history of this cluster that serves.
  const peers = responses.filter(
    (response) => response.cluster !== undefined && isOfCluster(own.clusterId, response),
  );
  const byOtherHistory = decideByOtherHistory(facts, peers);
  if (byOtherHistory !== undefined) return byOtherHistory;

  // 2. Ask the running members of this member's own history whether its log is an old copy.
  const sameHistoryPeers = peers.filter(
    (response) => !isForcedOut(own, response) && !hasOtherHistory(own, response),
  );
  const outdated = maybeOutdated(facts, sameHistoryPeers);
  if (outdated !== undefined) return outdated;

  // 3. If the cluster serves, start without a check of the backup, so that a failure of the backup
  //    storage never keeps a member out. A peer whose autopilot does not manage members reports no
  //    history, and is assumed to serve.
  const isServed = sameHistoryPeers.some(
    (response) => hasLeader(response) || response.report?.history === undefined,
  );
  const wouldServeAlone = isOnlyVoter || force !== undefined;
  if (isServed && !wouldServeAlone) return { kind: "start" };

  // 4. Look for another cluster that has replaced this one.
  const foreign = responses.filter(
    (response) => response.cluster !== undefined && !peers.includes(response),
  );
  const successor = foreign.find(
    (response) => relate(own, maybeHistoryOf(response)) === "replaced",
  );
  if (successor !== undefined) return otherSideWait(facts, "replaced", successor);

  // 5. A sole voter needs no votes, so no election would stop it from serving old data. It must
  //    therefore also check the listed members that have another cluster, or are silent.
  if (!wouldServeAlone) return undefined;
  if (foreign.length > 0) return twoClustersWait([self, ...foreign]);
  return silentMembersWait(facts);
}

/** Whether a forced start in this member's history has removed the member that has answered. */
function isForcedOut(own: MemberHistory, response: SurveyResponse): boolean {
  const memberId = maybeHistoryOf(response)?.memberId ?? "";
  return own.forks?.some(({ removed }) => removed.includes(memberId)) === true;
}

/**
 * Decides what to do when another history of this cluster has a leader. This member's files are
 * outdated if that history contains all their entries. Otherwise a person must choose.
 *
 * @param peers The running members with this member's cluster ID.
 */
function decideByOtherHistory(
  facts: ReturnFacts,
  peers: readonly SurveyResponse[],
): ReturnDecision | undefined {
  const { own, isOnlyVoter, responses } = facts;
  const forked = peers.find(
    (response) => isOnlyVoter && hasLeader(response) && isForcedOut(own, response),
  );
  if (forked !== undefined) return otherSideWait(facts, "forked", forked);

  const other = maybeOtherHistory(own, responses);
  if (other === undefined) return undefined;
  if (!isContained(relate(own, maybeHistoryOf(other)))) {
    return otherSideWait(facts, "forked", other);
  }
  return {
    kind: "outdated",
    reason: `${other.name} serves a history that was forced after this member's last entry`,
  };
}

/**
 * Returns `outdated` if one of the peers knows that this member once had an entry beyond the end of
 * its log.
 */
function maybeOutdated(
  { own, isOnlyVoter }: ReturnFacts,
  peers: readonly SurveyResponse[],
): ReturnDecision | undefined {
  const lastIndex = own.last.index;
  for (const response of peers) {
    const peer = runningOf(response);
    // No entry is committed without the only voter, so that voter had whatever a peer has stored.
    const knownIndex = Math.max(
      peer?.asker.storedIndex ?? 0,
      isOnlyVoter ? (peer?.storedIndex ?? 0) : 0,
    );
    if (knownIndex > lastIndex) {
      return {
        kind: "outdated",
        reason: `the log ends at entry ${lastIndex}, but ${response.name} knows that this member had entry ${knownIndex}`,
      };
    }
  }
  return undefined;
}

/**
 * Returns a wait if the only voter has listed members that do not respond. It does not wait if its
 * cluster has ever removed a member, if a person has told it to go on, or if a forced start was
 * asked for.
 */
function silentMembersWait(facts: ReturnFacts): Wait | undefined {
  const { list, responses, hasRemovedAny, mayServeAlone, force } = facts;
  if (hasRemovedAny || mayServeAlone || force !== undefined) return undefined;

  const silent = responses.filter(
    (response) =>
      !isConclusive(response) && list.addresses.some((address) => sharesUrl(address, response)),
  );
  if (silent.length === 0) return undefined;
  return tlsWait(silent) ?? severalClustersWait(facts, silent) ?? longerListWait(facts, silent);
}

/**
 * Returns the wait of the only voter for silent members on its list. Its directory may be a copy
 * from before they joined, so they may have newer data.
 */
function longerListWait(facts: ReturnFacts, silent: readonly SurveyResponse[]): Wait {
  const advice =
    "If they have never run, take them off the list of members: this member then serves, and nothing is lost. Otherwise start them, " +
    "because this directory could be a copy from before they joined";
  if (isEarly(facts)) return noAnswerWait(silent, `. ${advice}`);
  const aloneChoice = continueChoice({
    condition: "If they are gone for good, or must stay on the list",
    loses: "any writes that they have, if they have ever run",
    more: "It does not wait for the others",
    unlessOwnerRuns: facts.backup !== "none" && asksOwner("no-answer"),
  });
  return offer(
    facts,
    "no-answer",
    { finding: noAnswerWait(silent, "").reason, sides: [], advice },
    [aloneChoice],
  );
}

/**
 * Decides when nothing objects to the start. A forced start that removes other voters first gives
 * them some time to respond.
 */
function startOrForce(facts: ReturnFacts): ReturnDecision {
  const { force, waitedMs, timing } = facts;
  if (force === undefined) return { kind: "start" };
  if (facts.isOnlyVoter) return { kind: "force" };

  // After a power cut, the others may only be slower to boot, so a start with
  // `--force-new-cluster` waits longer. `walnut autopilot continue` comes from a person who has
  // looked at them.
  const pauseMs =
    force === "flag" && silentVoters(facts).length > 0 ? timing.givenUpMs : timing.silentMs;
  return waitedMs >= pauseMs ? { kind: "force" } : BEFORE_FORCE;
}
