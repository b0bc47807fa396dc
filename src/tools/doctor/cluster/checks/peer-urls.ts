/**
 * The part of `walnut doctor`'s check `members` that compares each member's peer URLs in the member
 * list with those in its settings.
 *
 * The two can drift apart: a restore without flags stores `http://localhost:2380`, and a new
 * address in the settings does not change the list. A cluster of one member works even with a wrong
 * peer URL, so the fault would show only when a second member is to join.
 */
import { hostOfUrl, isLoopback } from "../../../../base/addresses/addresses.ts";
import { type RespondingMember, type ClusterView, nameOf } from "../cluster-view.ts";
import { hostPageOf } from "../../../../readers/cluster/facts.ts";
import { type PartialOutcome, type Problem, step } from "../finding.ts";

/** The default of `--initial-advertise-peer-urls`. */
const DEFAULT_URL = "http://localhost:2380";

export function checkPeerUrls(cluster: ClusterView): PartialOutcome {
  // Servers with the same IDs have separate lists, and an update could reach the wrong one.
  const { listProblem, strayEndpoints } = cluster.facts;
  const hasSeveralLists = strayEndpoints.some(({ sameIdsAt }) => sameIdsAt !== undefined);
  if (listProblem !== null || hasSeveralLists) return { findings: [], gaps: [], limits: [] };
  const findings = cluster.responding.flatMap((member) => maybeMismatch(cluster, member) ?? []);

  // In a larger cluster, the members try each other's URLs all the time, so nothing is unchecked.
  if (!hasSingleStartedMember(cluster)) return { findings, gaps: [], limits: [] };

  const member = cluster.responding[0]!;
  // `host` is the member's report about its machine and its settings. It is null for etcd, and for
  // an earlier release. What no run of the check can find out is listed as a limit (`finding.ts`).
  const isAddressUnknown =
    member.state.host === null ||
    (differsFromList(member) && namesNoHost(configuredUrlsOf(member)));
  const limit = `${nameOf(member)}: whether a new member would reach it at ${member.peerUrls.join(", ")}`;
  return {
    findings,
    gaps: cluster.gaps(({ host }) => host ?? {}, [member]),
    limits: isAddressUnknown ? [limit] : [],
  };
}

function maybeMismatch(cluster: ClusterView, member: RespondingMember): Problem | undefined {
  const configuredUrls = configuredUrlsOf(member);
  if (!differsFromList(member) || namesNoHost(configuredUrls)) return undefined;

  const name = nameOf(member);
  const mayBeAlias = configuredUrls.some((url) =>
    member.peerUrls.some((listedUrl) => mayBeSameAddress(url, listedUrl)),
  );
  const flags = { "peer-urls": configuredUrls.join(",") };
  return {
    code: "peer-url-differs",
    severity: hasSingleStartedMember(cluster) && !mayBeAlias ? "warning" : "note",
    members: [member.id],
    summary: `The member list has the peer URL ${member.peerUrls.join(", ")} for ${name}, but its settings have ${configuredUrls.join(", ")}. Other members use the URL in the list, so none can join unless that URL leads to ${name}.`,
    steps: [
      step(
        "If the settings are right, correct the list",
        cluster.command(["member", "update", member.id], cluster.contacts(), { flags }),
      ),
      step(`Or, if the list is right, correct --initial-advertise-peer-urls, and restart ${name}`),
    ],
  };
}

/** Whether at most one member has ever started. */
function hasSingleStartedMember({ facts }: ClusterView): boolean {
  return facts.members.filter(({ clientUrls }) => clientUrls.length > 0).length <= 1;
}

/** Returns the peer URLs in the member's settings. The list is empty if it has not reported them. */
function configuredUrlsOf(member: RespondingMember): readonly string[] {
  return hostPageOf(member)?.peerUrls ?? [];
}

/**
 * Whether configured URLs say nothing about the member's address. That holds for the default,
 * because a member that has data does not need the flag. It also holds for an unspecified address
 * such as `0.0.0.0`, which many Compose files have.
 */
function namesNoHost(urls: readonly string[]): boolean {
  return urls.join() === DEFAULT_URL || urls.some((url) => /\/\/(?:0\.0\.0\.0|\[::\]):/.test(url));
}

/** Whether the member's settings have peer URLs, and the member list has none of them. */
function differsFromList(member: RespondingMember): boolean {
  const configuredUrls = configuredUrlsOf(member).map(normalizeUrl);
  const listedUrls = member.peerUrls.map(normalizeUrl);
  return configuredUrls.length > 0 && !configuredUrls.some((url) => listedUrls.includes(url));
}

/** Makes URLs comparable. It ignores case, and treats all loopback addresses as one host. */
function normalizeUrl(url: string): string {
  return isLoopback(hostOfUrl(url) ?? "") ? withoutHost(url) : url.toLowerCase();
}

function withoutHost(url: string): string {
  return url.replace(/\/\/.*:/, "//:");
}

/**
 * Whether two URLs differ only in that one has a host name where the other has an IP address. Only
 * the members' DNS could tell whether they are the same.
 */
function mayBeSameAddress(a: string, b: string): boolean {
  const hosts = [a, b].map((url) => hostOfUrl(url) ?? "localhost");
  const ipAddresses = hosts.filter((host) => /^[\d.]+$|:/.test(host));
  return withoutHost(a) === withoutHost(b) && ipAddresses.length === 1 && !hosts.some(isLoopback);
}
