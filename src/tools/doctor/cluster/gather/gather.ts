/**
 * Gathers the facts (`../../../../readers/cluster/facts.ts`) of a running cluster of etcd or
 * Walnut, which `walnut doctor --endpoints` then judges.
 *
 * It is used on a cluster in trouble, so it must neither add to that trouble nor hang:
 *
 * - It only reads. The login is the only request that a member writes to its log.
 * - It works in a fixed number of rounds, and each round asks all its members at once. So it ends
 *   within 11 times the longer of the dial timeout and the call timeout, whatever the members do,
 *   and however many there are.
 */
import { isCopyId } from "../../../../storage/data-directory/copy-id.ts";
import { wallNow } from "../../../../base/platform/node/real-time.ts";
import { usesTls } from "../../../../client/http-page.ts";
import type { ClientOptions } from "../../../../client/client.ts";
import {
  type CertificateFacts,
  isKnown,
  type Journal,
  type AutopilotFacts,
  type Unknown,
} from "../../../../readers/cluster/facts.ts";
import { EndpointProbe, type Visit } from "../../../../readers/cluster/probe/endpoint-probe.ts";
import { isDowngrade, logIn, withoutUser } from "../../../../readers/cluster/probe/log-in.ts";
import type { CheckName } from "../check-names.ts";
import type { ClusterFacts } from "../cluster-facts.ts";
import { readClientCertificates, readPeerCertificates } from "./read-certificates.ts";
import { readStates } from "./read-states.ts";
import {
  memberAt,
  type Roster,
  rosterOf,
  straysAmong,
  urlsToVisit,
  visitOf,
  type Visits,
} from "./roster.ts";

/**
 * Asks the client's endpoints, and the client URLs of the members that are not among them. Whatever
 * a member does is returned as a fact, and never thrown.
 *
 * @param skipped the checks whose facts need not be gathered
 * @param getsToken decides whether the user's token may be sent to a URL
 * @throws LoginError for a wrong name or password
 */
export async function gatherFacts(
  client: ClientOptions,
  skipped: readonly CheckName[] = [],
  getsToken = (url: string): boolean => !isDowngrade(url, client),
): Promise<ClusterFacts> {
  const endpoints = [...new Set(client.endpoints.map((endpoint) => asUrl(endpoint, client)))];

  // 1. Get one token for all members. This takes at most one timeout.
  const login = await logIn({ ...client, endpoints });

  const probes: EndpointProbe[] = [];
  const visitAll = async (urls: readonly string[]): Promise<[string, Visit | Unknown][]> => {
    const newProbes = urls.map(
      (url) => new EndpointProbe(url, getsToken(url) ? login.options : withoutUser(client)),
    );
    probes.push(...newProbes);
    return Promise.all(newProbes.map(async (probe) => [probe.endpoint, await probe.visit()]));
  };

  try {
    // 2. Visit the user's endpoints, and learn the member list, the roster. A visit is the first
    //    round of requests to one URL (`readers/cluster/probe/endpoint-probe.ts`). This takes at most three timeouts.
    const endpointVisits = new Map(await visitAll(endpoints));
    const roster = rosterOf(endpointVisits);

    // 3. Visit the members that have not responded yet, in at most three timeouts.
    const furtherVisits = await visitAll(urlsToVisit(roster, endpointVisits));
    const visits = new Map([...endpointVisits, ...furtherVisits]);
    const memberVisits = roster.members.map((member) => visitOf(member, roster, visits));

    // 4. Read the remaining facts, in at most four timeouts. Autopilot's journals are read even if
    //    its check is skipped, because the steps of other checks depend on them.
    const mayHaveSeveralMembers = roster.members.length > 1 || roster.listProblem !== null;
    const [states, certificates, autopilots] = await Promise.all([
      readStates(memberVisits, mayHaveSeveralMembers && !skipped.includes("hashes")),
      readCertificates(roster, visits, client, skipped),
      readAutopilots(probes, roster, visits),
    ]);

    const commitIndexes = memberVisits.filter(isKnown).map(({ sample }) => sample.commitIndex);
    return {
      time: new Date(wallNow()).toISOString(),
      endpoints,
      skipped,
      clusterId: roster.clusterId,
      loginProblem: login.problem,
      listProblem: roster.listProblem,
      members: roster.members.map((member, i) => ({ ...member, state: states[i]! })),
      strayEndpoints: straysAmong(endpoints, roster, visits, autopilots),
      committedBefore: Math.max(0, ...commitIndexes),
      certificates,
      autopilot: distinctAutopilots(autopilots),
    };
  } finally {
    for (const probe of probes) probe.close();
  }
}

/**
 * Adds the scheme to an endpoint that has none. The printed commands need it: `walnut diff` takes
 * an address without a scheme for a path.
 */
export function asUrl(endpoint: string, client: ClientOptions): string {
  if (/^unixs?:|:\/\//.test(endpoint)) return endpoint;
  return `${usesTls(endpoint, client) ? "https" : "http"}://${endpoint}`;
}

/**
 * Reads autopilot's journal at each endpoint, and finds the member to which each belongs. A journal
 * lists what autopilot has done, and what it waits for (`readers/cluster/probe/journal.ts`).
 */
async function readAutopilots(
  probes: readonly EndpointProbe[],
  roster: Roster,
  visits: Visits,
): Promise<AutopilotFacts[]> {
  const responses = await Promise.all(
    probes.map(async (probe) => {
      const journal = await probe.journal();
      const { endpoint } = probe;
      return { endpoint, journal, member: memberAt(endpoint, roster, visits, journal?.name) };
    }),
  );

  return responses.flatMap(({ endpoint, journal, member: ownMember }) => {
    if (journal === undefined) return [];

    // If this endpoint does not identify the process, another endpoint of the same process may.
    const member =
      ownMember ??
      responses.find(
        (other) => other.member !== undefined && isSameWaitingProcess(journal, other.journal),
      )?.member;
    const name = journal.name ?? (member?.name || null);
    return [{ ...journal, name, endpoint, memberId: member?.id ?? null }];
  });
}

/**
 * Whether two journals come from the same waiting process. A process may hide its name from an
 * unauthenticated client, but the millisecond at which a wait began identifies it, too.
 */
function isSameWaitingProcess(a: Journal, b: Journal | undefined): boolean {
  if (b === undefined || a.isServing || b.isServing || a.name !== b.name) return false;
  return a.waits.some(({ at, name }) =>
    b.waits.some((wait) => wait.at === at && wait.name === name),
  );
}

/**
 * Keeps one journal of a member that has responded at several endpoints. A process that waits with
 * a copy of a serving member's files has the same ID, but is a different process, and is kept too.
 */
function distinctAutopilots(autopilots: readonly AutopilotFacts[]): AutopilotFacts[] {
  return autopilots.filter((autopilot) => {
    const { memberId, isServing } = autopilot;
    const first = autopilots.find(
      (each) => each.memberId === memberId && each.isServing === isServing,
    );
    return memberId === null || first === autopilot;
  });
}

async function readCertificates(
  roster: Roster,
  visits: Visits,
  client: ClientOptions,
  skipped: readonly CheckName[],
): Promise<CertificateFacts[]> {
  const clientUrls = skipped.includes("certificates") ? [] : [...visits.keys()];
  const peerUrls = skipped.includes("peer-certificates") ? [] : peerUrlsToRead(roster);
  const lists = await Promise.all([
    readClientCertificates(clientUrls, client),
    readPeerCertificates(peerUrls, client),
  ]);
  return lists.flat();
}

/** Returns the peer URLs of the members that have ever started. */
function peerUrlsToRead({ members, clusterId }: Roster): string[] {
  // A drill, which is a trial restore of a single member with `--copy`, has no peer port. Its peer
  // URL may be that of another cluster.
  const isDrill = members.length === 1 && isCopyId(clusterId ?? "");
  if (isDrill) return [];
  return members
    .filter(({ clientUrls }) => clientUrls.length > 0)
    .flatMap(({ peerUrls }) => peerUrls);
}
