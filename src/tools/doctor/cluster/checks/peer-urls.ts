/**
 * Whether the member list has the peer URLs of each member's settings. A restore without flags
 * stores `http://localhost:2380`, and a new address changes nothing in the list. The only member of
 * a cluster serves all the same, so the fault shows only when a second one is to join.
 */
import { hostOfUrl, isLoopback } from "../../../../base/addresses/addresses.ts";
import { type Answering, type ClusterView, nameOf } from "../cluster-view.ts";
import { hostOf } from "../facts.ts";
import { type Outcome, type Problem, step } from "../finding.ts";

/**
 * The flag's default. A member that has data needs no --initial-advertise-peer-urls, so the default
 * says nothing about its address.
 */
const DEFAULT_URL = "http://localhost:2380";

/** An unspecified address, as in many Compose files, says nothing either. */
const namesNoHost = (urls: readonly string[]): boolean =>
  urls.join() === DEFAULT_URL || urls.some((url) => /\/\/(?:0\.0\.0\.0|\[::\]):/.test(url));

export function checkPeerUrls(cluster: ClusterView): Required<Omit<Outcome, "seen">> {
  if (cluster.facts.listProblem !== null) return { findings: [], gaps: [], limits: [] };
  const findings = cluster.answering.flatMap((member) => maybeMismatch(cluster, member) ?? []);
  // In a larger cluster, the members try each other's URLs all the time.
  if (!isAlone(cluster)) return { findings, gaps: [], limits: [] };
  const member = cluster.answering[0]!;
  const isUntold =
    member.state.host === null || (differs(member) && namesNoHost(settingsOf(member)));
  const limit = `${nameOf(member)}: whether a new member would reach it at ${member.peerUrls.join(", ")}`;
  return {
    findings,
    gaps: cluster.gaps(({ host }) => host ?? {}, [member]),
    limits: isUntold ? [limit] : [],
  };
}

/** Whether only one member has ever started. */
const isAlone = ({ facts }: ClusterView): boolean =>
  facts.members.filter(({ clientUrls }) => clientUrls.length > 0).length <= 1;

const settingsOf = (member: Answering): readonly string[] => hostOf(member)?.peerUrls ?? [];

/** Whether the settings have peer URLs, and the member list has none of them. */
function differs(member: Answering): boolean {
  const plain = (url: string): string =>
    isLoopback(hostOfUrl(url) ?? "") ? withoutHost(url) : url.toLowerCase();
  const stored = member.peerUrls.map(plain);
  return (
    settingsOf(member).length > 0 && !settingsOf(member).some((url) => stored.includes(plain(url)))
  );
}

const withoutHost = (url: string): string => url.replace(/\/\/.*:/, "//:");

/**
 * Whether one URL has a host name where the other has an IP address. Only the members' DNS could
 * tell whether they are the same.
 */
function mayBeSame(a: string, b: string): boolean {
  const hosts = [a, b].map((url) => hostOfUrl(url) ?? "localhost");
  const addresses = hosts.filter((host) => /^[\d.]+$|:/.test(host));
  return withoutHost(a) === withoutHost(b) && addresses.length === 1 && !hosts.some(isLoopback);
}

function maybeMismatch(cluster: ClusterView, member: Answering): Problem | undefined {
  const [name, own] = [nameOf(member), settingsOf(member)];
  if (!differs(member) || namesNoHost(own)) return undefined;
  const isAlias = own.some((url) => member.peerUrls.some((stored) => mayBeSame(url, stored)));
  const flags = { "peer-urls": own.join(",") };
  return {
    code: "peer-url-differs",
    severity: isAlone(cluster) && !isAlias ? "warning" : "note",
    members: [member.id],
    summary: `The member list has the peer URL ${member.peerUrls.join(", ")} for ${name}, but its settings have ${own.join(", ")}. Other members use the URL in the list, so none can join unless that URL leads to ${name}.`,
    steps: [
      step(
        "If the settings are right, correct the list",
        cluster.command(["member", "update", member.id], cluster.contacts(), { flags }),
      ),
      step(`Or, if the list is right, correct --initial-advertise-peer-urls, and restart ${name}`),
    ],
  };
}
