/**
 * Autopilot makes a running cluster match the configured list of members, but some differences are
 * not safe to correct. It then waits, and tells a person what is wrong and what to do. This file
 * has those messages.
 */
import { waitForPerson, type Wait } from "../journal.ts";
import { isConclusive, namesOf, sharesUrl, type SurveyResponse } from "../survey.ts";
import { isListed } from "../wanted-list.ts";
import { listsWait, noAnswerWait, OTHER_TOOL_ADVICE, tlsWait, twoClustersWait } from "./waits.ts";
import { membersAt, nameAndId, votersOf, type ClusterFacts } from "./cluster-facts.ts";

/** Returns a wait if the list names no voter: members with such a list cannot find this cluster. */
export function foreignListWait(facts: ClusterFacts): Wait | undefined {
  if (votersOf(facts).some((member) => isListed(facts.list, member))) return undefined;
  return waitForPerson(
    "list-foreign",
    `the list ${facts.list.text} names no voter of this cluster. Keep at least one current voter on the list until the new members have joined`,
  );
}

/** Returns a wait if a listed voter has another list than this member. */
export function differingListsWait(facts: ClusterFacts): Wait | undefined {
  const listedVoters = votersOf(facts).filter((member) => isListed(facts.list, member));
  return listsWait(
    facts.list,
    listedVoters.flatMap(({ response }) => response ?? []),
  );
}

/** Returns a wait if members stay although they are not on the list. */
export function unlistedWait(facts: ClusterFacts): Wait | undefined {
  const unlisted = facts.members.filter((member) => !isListed(facts.list, member));
  if (unlisted.length === 0) return undefined;
  const listItems = facts.members.flatMap(({ name, peerUrls }) =>
    peerUrls.map((url) => `${name || "NAME"}=${url}`),
  );
  return waitForPerson(
    "list-incomplete",
    `not on this member's list: ${unlisted.map(nameAndId).join(", ")}. If they should stay, give all members the list ` +
      `${listItems.sort().join(",")}. If they should go, use \`member remove\`; for a member that was taken off the list, it is ` +
      `enough to give the voters the new list. ${OTHER_TOOL_ADVICE}`,
  );
}

/**
 * Returns a wait if a listed member belongs to another cluster, as after a wrong volume was
 * mounted.
 */
function otherClusterWait({
  responses,
  members,
  clusterId,
  selfId,
}: ClusterFacts): Wait | undefined {
  const foreignResponses = responses.filter(
    ({ cluster }) => cluster !== undefined && cluster.clusterId !== clusterId,
  );
  const ownClusterResponses = responses.filter(({ cluster }) => cluster?.clusterId === clusterId);
  const runningMembers = members.filter(
    (member) =>
      member.id === selfId || ownClusterResponses.some((response) => sharesUrl(response, member)),
  );
  return foreignResponses.length === 0
    ? undefined
    : twoClustersWait([...runningMembers, ...foreignResponses]);
}

/**
 * Returns a wait if a member serves, but not at its listed address. Without this wait, a person
 * would be told to start the "missing" member, and would start it a second time.
 */
export function wrongAddressWait({ members, responses, timing }: ClusterFacts): Wait | undefined {
  const silentAddresses = responses.filter(
    ({ report, cluster, tlsFailure }) => (report ?? cluster ?? tlsFailure) === undefined,
  );
  for (const address of silentAddresses) {
    const member = members.find(({ name }) => name === address.name);
    const listedUrls = address.peerUrls.join(",");
    if (member?.response?.cluster !== undefined && !sharesUrl(member.response, address)) {
      return waitForPerson(
        "wrong-address",
        `${address.name} serves at ${member.response.peerUrls.join(",")}, but this member's list has ${listedUrls} for it, where nothing responds. If that ` +
          `address is mistyped, correct the list on all machines before ${address.name} restarts. If ${address.name} is to move, stop it and start it there`,
      );
    }
    if ((member?.unreachedMs ?? 0) >= timing.givenUpMs) {
      return waitForPerson(
        "wrong-address",
        `${address.name} follows the leader, but does not respond at ${listedUrls}, its address on the list. Do not start it a second time. Compare its own ` +
          "list and peer URLs with that address, and restart it if they are mistyped. Otherwise check the firewall",
      );
    }
  }
  return undefined;
}

/**
 * Explains why the cluster differs from the list where no other rule has anything to do. This is
 * where a listed member that is merely down ends up: it is reported, and never removed.
 */
export function remainingDifferenceWait(facts: ClusterFacts): Wait | undefined {
  const { list, newcomers, responses } = facts;
  const listMismatchWait = listsWait(list, newcomers);
  if (listMismatchWait !== undefined) return listMismatchWait;

  const unauthorized = newcomers.filter(({ isAllowed }) => !isAllowed);
  if (unauthorized.length > 0) {
    return waitForPerson(
      "no-credentials",
      `${namesOf(unauthorized)} cannot join without the valid password of root: check --autopilot-root-password-file there`,
    );
  }

  const misplacedMemberWait = otherClusterWait(facts) ?? wrongAddressWait(facts);
  if (misplacedMemberWait !== undefined) return misplacedMemberWait;

  const isMissing = (response: SurveyResponse): boolean =>
    !isConclusive(response) &&
    membersAt(facts, response).every(({ silentMs }) => silentMs >= facts.timing.silentMs);
  const missing = responses.filter(isMissing);
  if (missing.length === 0) return undefined;
  return (
    tlsWait(missing) ??
    noAnswerWait(
      missing,
      ". Start each missing member: it rejoins the cluster with or without its data",
    )
  );
}
