/**
 * Decides which cluster `walnut doctor` is checking, who its members are, and which endpoint
 * belongs to which member. It does no I/O.
 *
 * The endpoints need not agree. After a restore or a split, some may belong to another cluster, and
 * a member that is cut off may have an old member list. So the "roster" is the newest member list
 * of the cluster to which most endpoints belong. Any endpoint outside it is reported as a "stray".
 */
import { BUMPED_REVISION_MIN } from "../../../../base/limits.ts";
import { parseEndpoint } from "../../../../client/endpoint.ts";
import {
  isKnown,
  type MemberFacts,
  type AutopilotFacts,
  type StrayEndpoint,
  type Unknown,
} from "../../../../readers/cluster/facts.ts";
import type { Visit } from "../../../../readers/cluster/probe/endpoint-probe.ts";
import {
  advertisersOf,
  type Contact,
  isSameAddress,
  locate,
  urlsOfMissing,
} from "../../../../readers/cluster/probe/discovery.ts";
import { areSeparateServers } from "./same-ids.ts";

/**
 * What each URL has responded to the first requests (`EndpointProbe.visit`). A visit has the
 * member's progress as `sample`, and its copy of the member list as `list`.
 */
export type Visits = ReadonlyMap<string, Visit | Unknown>;

/** A member as the member list has it, without its state. */
export type ListedMember = Omit<MemberFacts, "state">;

/**
 * The members of the cluster that is being checked. `listProblem` says why the member list could
 * not be read, and is null if it was read.
 */
export interface Roster {
  readonly clusterId: string | null;
  readonly listProblem: string | null;
  readonly members: readonly ListedMember[];
}

/** Chooses the cluster, and takes its member list from the member that has applied the most. */
export function rosterOf(visits: Visits): Roster {
  const responses = [...visits.values()].filter(isKnown);
  const clusterId = chooseClusterId(responses);
  const ownVisits = responses
    .filter((visit) => belongsTo(clusterId, visit))
    .toSorted((a, b) => b.sample.appliedIndex - a.sample.appliedIndex);

  const list = ownVisits.map((visit) => visit.list).find(isKnown);
  if (list !== undefined) {
    const members = list.members.map(({ ID, name, peerURLs, clientURLs, isLearner }) => ({
      id: ID.toString(16),
      name,
      peerUrls: peerURLs,
      clientUrls: clientURLs,
      isLearner,
    }));
    return { clusterId: list.clusterId, listProblem: null, members: members.sort(byName) };
  }

  // Without a list, only the members that have responded are known, and only by their IDs.
  const isLearnerById = new Map(ownVisits.map(({ sample }) => [sample.id, sample.isLearner]));
  return {
    clusterId,
    listProblem: (ownVisits[0]?.list as Unknown | undefined)?.unknown ?? "no member responds",
    members: [...isLearnerById]
      .map(([id, isLearner]) => ({ id, name: "", peerUrls: [], clientUrls: [], isLearner }))
      .sort(byName),
  };
}

/** Returns the ID of the cluster to which most endpoints belong. The newer cluster wins a tie. */
function chooseClusterId(responses: readonly Visit[]): string | null {
  const endpointCount = (visit: Visit): number =>
    responses.filter((other) => clusterIdOf(other) === clusterIdOf(visit)).length;
  const [best] = responses.toSorted(
    (a, b) => endpointCount(b) - endpointCount(a) || recencyOf(b) - recencyOf(a),
  );
  return best === undefined ? null : clusterIdOf(best);
}

/**
 * Ranks the cluster of a member, with a higher number for the newer cluster. A cluster that has a
 * leader counts as the newest. Otherwise the cluster that was restored last is newer, and it has
 * the higher revision. Revisions from before any restore say nothing about that.
 */
function recencyOf({ sample }: Visit): number {
  if (sample.hasLeader) return Number.MAX_VALUE;
  return sample.revision < BUMPED_REVISION_MIN ? 0 : sample.revision;
}

/** Returns the untried client URLs of the members that have not responded yet. */
export function urlsToVisit(roster: Roster, visits: Visits): string[] {
  const triedUrls = [...visits.keys()];
  return urlsOfMissing(roster.members, contactsOf(roster, visits)).filter(
    (url) => !triedUrls.some((triedUrl) => isSameAddress(triedUrl, url)),
  );
}

/** Returns the first visit at which the member has responded, or the reason why there is none. */
export function visitOf(member: ListedMember, roster: Roster, visits: Visits): Visit | Unknown {
  const whereabouts = locate(member, roster.members, contactsOf(roster, visits));
  switch (whereabouts.kind) {
    case "answers":
      return whereabouts.contact.visit;
    case "shared":
      return notAsked(`several members advertise ${member.clientUrls.join(", ")}`);
    case "displaced":
      return notAsked(`another member of the cluster responds at ${whereabouts.urls.join(", ")}`);
    case "silent":
      return explainSilence(whereabouts.tried);
  }
}

/** A URL that was asked, with the result. */
interface VisitedContact extends Contact {
  readonly visit: Visit | Unknown;
}

function contactsOf({ clusterId }: Roster, visits: Visits): VisitedContact[] {
  return [...visits].map(([url, visit]) => {
    const memberId = isKnown(visit) && belongsTo(clusterId, visit) ? visit.sample.id : undefined;
    return { url, memberId, visit };
  });
}

function notAsked(reason: string): Unknown {
  const advice = "Name an address of each member in --endpoints, or run this check on each machine";
  return { unknown: `not asked, because ${reason}. ${advice}`, isUnasked: true };
}

/** Combines what has happened at each URL of a silent member into one reason. */
function explainSilence(tried: readonly VisitedContact[]): Unknown {
  const reasons = tried.map(({ url, visit }): Unknown =>
    isKnown(visit) ? { unknown: `${url}: another member responds, ${visit.sample.id}` } : visit,
  );
  // A fault at an open port shows that a process runs, so it says more than a closed port does.
  const faults = reasons.flatMap(({ connection }) => connection ?? []);
  return {
    unknown: reasons.map(({ unknown }) => unknown).join("; ") || "it has no client URL",
    connection: faults.find((fault) => fault !== "refused") ?? faults[0],
  };
}

/** Returns the endpoints that neither respond as a listed member, nor stand for a silent member. */
export function straysAmong(
  endpoints: readonly string[],
  roster: Roster,
  visits: Visits,
  autopilots: readonly AutopilotFacts[],
): StrayEndpoint[] {
  return endpoints.flatMap((endpoint): StrayEndpoint[] => {
    const autopilot = autopilots.find((each) => each.endpoint === endpoint);
    const member = memberAt(endpoint, roster, visits, autopilot?.name);
    const visit = visits.get(endpoint)!;
    if (!isKnown(visit)) return member === undefined ? [{ endpoint, answer: visit }] : [];

    const answer = { id: visit.sample.id, clusterId: clusterIdOf(visit) };
    if (member !== undefined) {
      // The first server that has responded with the member's ID counts as the member.
      const first = visitOf(member, roster, visits);
      const isSecondServer = isKnown(first) && areSeparateServers(first, visit);
      return isSecondServer ? [{ endpoint, answer, sameIdsAt: first.probe.endpoint }] : [];
    }

    const leftOverName = maybeLeftOverName(visit, roster, visits);
    return [{ endpoint, answer, ...(leftOverName !== undefined && { leftOverName }) }];
  });
}

/**
 * Returns the name of a stray member that is left over from a former cluster. That is so if the
 * checked cluster is newer, is at no lower revision, and lists a member at the stray's peer URL.
 */
function maybeLeftOverName(stray: Visit, roster: Roster, visits: Visits): string | undefined {
  const { list, sample } = stray;
  const isOutdated = [...visits.values()]
    .filter(isKnown)
    .filter((visit) => belongsTo(roster.clusterId, visit))
    .some(
      (visit) => recencyOf(visit) > recencyOf(stray) && visit.sample.revision >= sample.revision,
    );
  if (!isOutdated || !isKnown(list)) return undefined;

  const self = list.members.find(({ ID }) => ID.toString(16) === sample.id);
  if (self === undefined) return undefined;
  const isReplaced = roster.members.some(({ peerUrls }) =>
    peerUrls.some((url) => self.peerURLs.includes(url)),
  );
  return isReplaced ? self.name : undefined;
}

/**
 * Returns the listed member that responds at an endpoint. If the endpoint is silent, it returns the
 * silent member that the endpoint stands for, provided that only one member fits.
 *
 * @param reportedName the member name that autopilot reports at the endpoint, if it does
 */
export function memberAt(
  endpoint: string,
  roster: Roster,
  visits: Visits,
  reportedName?: string | null,
): ListedMember | undefined {
  const visit = visits.get(endpoint)!;
  if (isKnown(visit)) return roster.members.find((member) => isVisitOf(member, roster, visit));

  const isSilent = (member: ListedMember): boolean => !isKnown(visitOf(member, roster, visits));
  const advertisers = advertisersOf(endpoint, roster.members);
  if (advertisers.length === 1) return advertisers.find(isSilent);
  if (advertisers.length > 1) {
    return advertisers.find((member) => member.name === reportedName && isSilent(member));
  }

  // No member advertises the endpoint. Go by autopilot's name, or else by a similar host name.
  const candidates = roster.members.filter(({ name, clientUrls }) => {
    if (reportedName) return name === reportedName;
    return clientUrls.some((url) => isShortFor(endpoint, url) || isShortFor(url, endpoint));
  });
  return candidates.length === 1 ? candidates.find(isSilent) : undefined;
}

/**
 * Whether one URL abbreviates the host name of another, as `db-0.db:2379` does for
 * `db-0.db.default.svc:2379`. DNS cannot tell, because the name of a pod that is down has no
 * address.
 */
function isShortFor(shortUrl: string, fullUrl: string): boolean {
  const [, host, port] = /^(.+)(:\d+)$/.exec(parseEndpoint(shortUrl).target) ?? [];
  const { target } = parseEndpoint(fullUrl);
  return port !== undefined && target.startsWith(`${host}.`) && target.endsWith(port);
}

function isVisitOf(member: ListedMember, { clusterId }: Roster, visit: Visit): boolean {
  return visit.sample.id === member.id && belongsTo(clusterId, visit);
}

/**
 * Whether a visit may be to a member of this cluster. An unknown ID on either side counts as a
 * match, because the metrics do not name the cluster.
 */
function belongsTo(clusterId: string | null, visit: Visit): boolean {
  const visitedId = clusterIdOf(visit);
  return clusterId === null || visitedId === null || visitedId === clusterId;
}

function clusterIdOf({ sample, list }: Visit): string | null {
  return sample.clusterId ?? (isKnown(list) ? list.clusterId : null);
}

function byName(a: ListedMember, b: ListedMember): number {
  return a.name.localeCompare(b.name, "en", { numeric: true }) || a.id.localeCompare(b.id, "en");
}
