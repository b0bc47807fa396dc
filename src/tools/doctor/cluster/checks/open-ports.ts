/**
 * Ports that other machines can use without a certificate or a password. They are notes, because a
 * firewall may protect them.
 */
import { isOnNetwork } from "../../../../base/addresses/addresses.ts";
import { type ClusterView, idsOf, namesOf } from "../cluster-view.ts";
import { isKnown, type MemberFacts, securityOf } from "../facts.ts";
import { type Problem, step } from "../finding.ts";

const WAYS_OUT = {
  client: "Require client certificates or enable authentication",
  peer: "Require certificates of members, or let only members through a firewall",
} as const;

export function openPortProblems({ facts }: ClusterView, port: "client" | "peer"): Problem[] {
  const open = facts.members.filter((member) => openUrls(member, port).length > 0);
  if (open.length === 0) return [];
  const urls = [...new Set(open.flatMap((member) => openUrls(member, port)))].join(", ");
  const summary = `The ${port} port of ${namesOf(open)} is open to the network (${urls}). Anybody who can reach it can read and change all keys.`;
  const steps = [
    step(
      `${WAYS_OUT[port]}. docs/start/secure-cluster.md shows how to move a running cluster to TLS`,
    ),
  ];
  return [{ code: `${port}-port-open`, severity: "note", members: idsOf(open), summary, steps }];
}

/** etcd does not tell where it listens, so its advertised URLs are judged. */
function openUrls(member: MemberFacts, port: "client" | "peer"): readonly string[] {
  const { state, peerUrls, clientUrls } = member;
  const page = securityOf(member);
  if (page !== undefined) return page[port].openUrls;
  if (port === "peer") return peerUrls.filter((url) => url.startsWith("http:") && isOnNetwork(url));
  if (!isKnown(state) || !state.servesAnybody) return [];
  return [state.endpoint, ...clientUrls.filter((url) => url.startsWith("http:"))].filter(
    isOnNetwork,
  );
}

/**
 * What is left to do for members that issue their certificates. The last steps of a move to TLS are
 * easily forgotten.
 */
export function unfinishedMoveProblems(cluster: ClusterView): Problem[] {
  return [...cluster.facts.members.flatMap(plainPortProblems), ...disabledAuthProblems(cluster)];
}

function plainPortProblems(member: MemberFacts): Problem[] {
  const page = securityOf(member);
  if (
    page === undefined ||
    page.client.authorities.length === 0 ||
    page.plainClientUrls.length === 0
  ) {
    return [];
  }
  const summary = `${namesOf([member])} also serves clients without TLS and without a certificate, at ${page.plainClientUrls.join(", ")}.`;
  const steps = [
    step(
      "Unless that is intended, remove --allow-http, --listen-client-urls or their variables, and restart the member",
    ),
  ];
  return [{ code: "client-port-plain", severity: "note", members: [member.id], summary, steps }];
}

function disabledAuthProblems(cluster: ClusterView): Problem[] {
  const pages = cluster.facts.members.flatMap((member) => securityOf(member) ?? []);
  if (!pages.some(({ isAuthEnabled, client }) => !isAuthEnabled && client.authorities.length > 0)) {
    return [];
  }
  const commands = [
    ["user", "add", "root"],
    ["auth", "enable"],
  ].map((words) => cluster.command(words, cluster.contacts()));
  const title =
    "When each client has a user, add root unless it exists, and enable authentication. A cluster directory has a password for root";
  // A cluster directory enables it, so somebody has disabled it, or has not finished a move to TLS.
  const isExpected =
    pages.some(({ folder }) => folder !== undefined) &&
    pages.every((page) => page.plainClientUrls.length === 0);
  const summary =
    "Authentication is disabled, so each client with a certificate can read and change all keys." +
    (isExpected
      ? " A member does not start again in this state, unless it has --initial-root-password-file=none."
      : "");
  const severity = isExpected ? "warning" : "note";
  return [
    {
      code: "authentication-disabled",
      severity,
      members: [],
      summary,
      steps: [step(title, ...commands)],
    },
  ];
}
