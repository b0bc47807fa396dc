/**
 * The part of `walnut doctor`'s certificate checks that reports ports which other machines can use
 * without a certificate or a password. An open port has only the severity `note`, because a
 * firewall may protect it.
 */
import { isOnNetwork } from "../../../../base/addresses/addresses.ts";
import { type ClusterView, idsOf, namesOf } from "../cluster-view.ts";
import { isKnown, type MemberFacts, securityPageOf } from "../../../../readers/cluster/facts.ts";
import { type Problem, step } from "../finding.ts";

const REMEDIES = {
  client: "Require client certificates or enable authentication",
  peer: "Require certificates of members, or let only members through a firewall",
} as const;

/** Reports the members on which this port is open to the network, in one finding. */
export function openPortProblems({ facts }: ClusterView, port: "client" | "peer"): Problem[] {
  const members = facts.members.filter((member) => openUrlsOf(member, port).length > 0);
  if (members.length === 0) return [];

  const urls = [...new Set(members.flatMap((member) => openUrlsOf(member, port)))].join(", ");
  const summary = `The ${port} port of ${namesOf(members)} is open to the network (${urls}). Anybody who can reach it can read and change all keys.`;
  const steps = [
    step(
      `${REMEDIES[port]}. docs/start/secure-cluster.md shows how to move a running cluster to TLS`,
    ),
  ];
  return [{ code: `${port}-port-open`, severity: "note", members: idsOf(members), summary, steps }];
}

/** Returns the URLs of a member's port that other machines can use without any credentials. */
function openUrlsOf(member: MemberFacts, port: "client" | "peer"): readonly string[] {
  const page = securityPageOf(member);
  if (page !== undefined) return page[port].openUrls;

  // Without the member's report at `/walnut/security`, as with etcd, the listen URLs are unknown.
  // Judge the advertised URLs.
  const { state, peerUrls, clientUrls } = member;
  const isPlainHttp = (url: string): boolean => url.startsWith("http:");
  if (port === "peer") return peerUrls.filter(isPlainHttp).filter(isOnNetwork);
  // `servesAnybody` is set if the member has served a read without a certificate and a user.
  if (!isKnown(state) || !state.servesAnybody) return [];
  return [state.endpoint, ...clientUrls.filter(isPlainHttp)].filter(isOnNetwork);
}

/**
 * Reports the last steps of a move to TLS, which are easily forgotten: closing the port without
 * TLS, and enabling authentication. This concerns only members that issue their own certificates.
 */
export function unfinishedTlsMoveProblems(cluster: ClusterView): Problem[] {
  return [...cluster.facts.members.flatMap(plainPortProblems), ...disabledAuthProblems(cluster)];
}

function plainPortProblems(member: MemberFacts): Problem[] {
  const page = securityPageOf(member);
  const issuesCertificates = page !== undefined && page.client.authorities.length > 0;
  if (!issuesCertificates || page.plainClientUrls.length === 0) return [];

  const summary = `${namesOf([member])} also serves clients without TLS and without a certificate, at ${page.plainClientUrls.join(", ")}.`;
  const steps = [
    step(
      "Unless that is intended, remove --allow-http, --listen-client-urls or their variables, and restart the member",
    ),
  ];
  return [{ code: "client-port-plain", severity: "note", members: [member.id], summary, steps }];
}

function disabledAuthProblems(cluster: ClusterView): Problem[] {
  const pages = cluster.facts.members.flatMap((member) => securityPageOf(member) ?? []);
  const isDisabled = pages.some(
    ({ isAuthEnabled, client }) => !isAuthEnabled && client.authorities.length > 0,
  );
  if (!isDisabled) return [];

  // A cluster directory (`cluster-dir.ts`), which a page reports as `folder`, enables
  // authentication. So either somebody has disabled it, or a move to TLS is still under way, which
  // a port without TLS shows.
  const isAuthExpected =
    pages.some(({ folder }) => folder !== undefined) &&
    pages.every(({ plainClientUrls }) => plainClientUrls.length === 0);
  let summary =
    "Authentication is disabled, so each client with a certificate can read and change all keys.";
  if (isAuthExpected) {
    summary +=
      " A member does not start again in this state, unless it has --initial-root-password-file=none.";
  }

  const enable = step(
    "When each client has a user, add root unless it exists, and enable authentication. A cluster directory has a password for root",
    cluster.command(["user", "add", "root"], cluster.contacts()),
    cluster.command(["auth", "enable"], cluster.contacts()),
  );
  const severity = isAuthExpected ? "warning" : "note";
  return [{ code: "authentication-disabled", severity, members: [], summary, steps: [enable] }];
}
