/**
 * The check `authorities` of `walnut doctor`. It applies to members that issue their own
 * certificates, with the keys of the certificate authorities in their cluster directory
 * (`cluster-dir.ts`).
 *
 * `walnut authority` replaces a certificate authority in three steps: it adds the new authority,
 * switches to signing with it, and removes the old authority. A step that comes too early locks out
 * a member or a client. So this check reports whether the members have the same authorities, and
 * whether the next step is safe.
 */
import { COMMAND_ORGANIZATION, type UsedCertificate } from "../../../../base/certificates.ts";
import type { ClusterFacts } from "../cluster-facts.ts";
import { type ClusterView, namesOf } from "../cluster-view.ts";
import { type MemberFacts, securityPageOf } from "../../../../readers/cluster/facts.ts";
import { type Outcome, type Problem, step } from "../finding.ts";

const PORTS = ["peer", "client"] as const;
type Port = (typeof PORTS)[number];

/**
 * The authorities of one port for which a member has the private key, with the newest last.
 * `isSigner` marks the authority that signs new certificates.
 */
type Authorities = readonly { readonly id: string; readonly isSigner: boolean }[];

/** Whether the member issues its own certificates. The check applies if any member does. */
export function issuesCertificates(member: MemberFacts): boolean {
  return PORTS.some((port) => authoritiesOf(member, port).length > 0);
}

export function checkAuthorities(cluster: ClusterView): Outcome {
  const findings = PORTS.flatMap((port) => maybePortProblem(cluster, port) ?? []);
  const seen = findings.length === 0 ? "members issue their own certificates" : "being replaced";
  return { seen, findings, gaps: cluster.gaps() };
}

/**
 * Returns why the next step of a replacement could lock out a member or a client, in sentences
 * without the last full stop. Returns undefined if the step is safe.
 *
 * A member cannot see which authorities a client trusts. But a client that presents a certificate
 * of the new authority also trusts that authority, because it got both files together.
 *
 * @param expected the authorities that the last step has left in the cluster directory
 */
export function whyStepIsUnsafe(
  { members, listProblem, time }: ClusterFacts,
  port: Port,
  expected: Authorities,
): string | undefined {
  // 1. Every member must be known to have the result of the last step.
  if (listProblem !== null || members.length === 0) {
    return "The members could not be asked; `walnut doctor` says why";
  }
  const unknown = members.filter((member) => authoritiesOf(member, port).length === 0);
  if (unknown.length > 0) {
    return `The authorities of ${namesOf(unknown)} are unknown. Each member must respond, and issue its own certificates`;
  }
  const outdated = members.filter(
    (member) => keyOf(authoritiesOf(member, port)) !== keyOf(expected),
  );
  if (outdated.length > 0) {
    return `Copy the cluster directory to ${namesOf(outdated)}, where the ${port} authorities differ`;
  }
  // Only members use the peer port, so no client can be locked out there.
  if (port === "peer") return undefined;

  // 2. No client may depend on the old authority any more.
  const oldClients = clientsInUse(members).filter((certificate) =>
    dependsOnOldAuthority(certificate, expected.at(-1)!, time),
  );
  if (oldClients.length === 0) return undefined;
  const clients = [...new Set(oldClients.map(describeClient))].join(", ");
  return `These clients have used a certificate of the old authority: ${clients}. Give them new files with \`walnut certificate\`, and restart them`;
}

function dependsOnOldAuthority(
  { authorityId, subject, notAfter, connections }: UsedCertificate,
  newest: Authorities[number],
  now: string,
): boolean {
  // `authorityId` is null if none of the member's own authorities has signed the certificate.
  const isOfOldAuthority = authorityId !== null && authorityId !== newest.id;
  if (!isOfOldAuthority || notAfter <= now) return false;

  // A `walnut` command issues its own certificate at its start. So it matters only if it has been
  // running since before the switch.
  const isCommand = subject.startsWith(`O=${COMMAND_ORGANIZATION},`);
  return !isCommand || (newest.isSigner && connections > 0);
}

function describeClient({ subject, address, tokenUsers = [] }: UsedCertificate): string {
  const users = tokenUsers.length === 0 ? "" : ` (logged in as ${tokenUsers.join(", ")})`;
  return `${subject} at ${address}${users}`;
}

/**
 * Returns the client certificates that the members have seen, except those that have been replaced
 * since, perhaps at another member.
 *
 * Several clients may share a subject. So a certificate counts as replaced only if it has no open
 * connection, and was not used again after its successor had appeared.
 */
export function clientsInUse(members: readonly MemberFacts[]): UsedCertificate[] {
  const uses = members.flatMap((member) => securityPageOf(member)?.client.inUse ?? []);
  const firstUseOf = (certificate: UsedCertificate): string =>
    uses
      .filter((use) => isSameCertificate(use, certificate))
      .map(({ firstConnectedAt, connectedAt }) => firstConnectedAt ?? connectedAt)
      .sort()[0]!;
  const isReplaced = (use: UsedCertificate): boolean =>
    uses.some((other) => other.subject === use.subject && firstUseOf(other) > use.connectedAt);
  return uses.filter((use) => use.connections > 0 || !isReplaced(use));
}

function isSameCertificate(a: UsedCertificate, b: UsedCertificate): boolean {
  return a.subject === b.subject && a.authorityId === b.authorityId && a.notAfter === b.notAfter;
}

/** Reports that the members' authorities for a port differ, or that a replacement is under way. */
function maybePortProblem(cluster: ClusterView, port: Port): Problem | undefined {
  const issuers = cluster.facts.members.filter((member) => authoritiesOf(member, port).length > 0);
  if (issuers.length === 0) return undefined;

  const groups = [...Map.groupBy(issuers, (member) => keyOf(authoritiesOf(member, port))).values()];
  if (groups.length > 1) {
    return {
      code: "authorities-differ",
      severity: "warning",
      members: [],
      summary: `The ${port} authorities on ${groups.map(namesOf).join(" differ from those on ")}.`,
      steps: [
        cluster.checkAgain("Copy the newest cluster directory to all machines. Then check again"),
      ],
    };
  }

  const authorities = authoritiesOf(issuers[0]!, port);
  return authorities.length > 1 ? nextStepNote(cluster, port, authorities) : undefined;
}

/** Returns the note that says whether the next step of a replacement is safe. */
function nextStepNote(cluster: ClusterView, port: Port, authorities: Authorities): Problem {
  const subcommand = authorities.at(-1)!.isSigner ? "remove" : "switch";
  const action = `${subcommand === "switch" ? "switch to the new" : "remove the old"} ${port} authority`;
  const note = { severity: "note", members: [] } as const;

  const obstacle = whyStepIsUnsafe(cluster.facts, port, authorities);
  if (obstacle !== undefined) {
    return {
      ...note,
      code: "authority-step-unsafe",
      summary: `It is not safe yet to ${action}.`,
      steps: [cluster.checkAgain(`${obstacle}. Then check again`)],
    };
  }

  const caveat =
    port === "client" ? " A member knows only the clients of the last day since its start." : "";
  const title =
    "When that holds for both authorities, take the step, and copy the cluster directory to all machines";
  return {
    ...note,
    code: `authority-${subcommand}-safe`,
    summary: `It is safe to ${action}.${caveat}`,
    steps: [step(title, cluster.command(["authority", subcommand], []))],
  };
}

function authoritiesOf(member: MemberFacts, port: Port): Authorities {
  return securityPageOf(member)?.[port].authorities ?? [];
}

/** Returns a text that is equal for equal lists of authorities with the same signer. */
function keyOf(authorities: Authorities): string {
  return authorities.map(({ id, isSigner }) => `${id} ${isSigner}`).join();
}
