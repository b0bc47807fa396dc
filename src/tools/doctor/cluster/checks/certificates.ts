/**
 * The checks `certificates` and `peer-certificates` of `walnut doctor`: whether each certificate is
 * valid now and for long enough, and whether it could sign other certificates. These checks also
 * report unprotected ports (`open-ports.ts`) and missing revocations (`revocations.ts`).
 */
import { counted } from "../../../../base/display/counted.ts";
import { DAY_MS } from "../../../../base/units.ts";
import { type RespondingMember, type ClusterView, idsOf, nameOf } from "../cluster-view.ts";
import {
  type CertificateFacts,
  type CertificateUse,
  isKnown,
  type MemberFacts,
  type OwnCertificate,
  securityPageOf,
  type Unknown,
} from "../../../../readers/cluster/facts.ts";
import type { Outcome, Problem, Severity } from "../finding.ts";
import { clientsInUse } from "./authorities.ts";
import { unfinishedTlsMoveProblems, openPortProblems } from "./open-ports.ts";
import { revocationProblems } from "./revocations.ts";

/** A certificate is reported this long before it expires. */
const NOTICE_MS = 30 * DAY_MS;
/**
 * A short-lived certificate is reported only in this last share of its life, because a program
 * normally renews it earlier.
 */
const NOTICE_SHARE = 0.2;

/**
 * How to renew a certificate, by its use. `client` is the user's own certificate, and `seen` is
 * that of any client which a member has seen.
 */
const RENEWALS: Readonly<Record<CertificateUse, string>> = {
  server:
    "Replace the member's files of --cert-file and --key-file; it reads them at the next connection",
  peer: "Replace the member's files of --peer-cert-file and --peer-key-file; it reads them at the next connection",
  outgoing:
    "Replace the member's files of --peer-client-cert-file and --peer-client-key-file; it reads them at the next connection",
  client: "Replace the files of --cert and --key, also for other clients that use them",
  seen: "Give that client a new certificate",
  authority:
    "Issue a new certificate for the authority, give it to all members and clients, and restart the members one at a time",
};

/**
 * The renewals that are different in a cluster that has a cluster directory, with whose keys the
 * members issue their own certificates (`cluster-dir.ts`).
 */
const RENEWALS_WITH_CLUSTER_DIR: Partial<typeof RENEWALS> = {
  seen: "Give that client a new certificate; `walnut certificate NAME --force` writes one",
  authority:
    "Replace the authorities of the cluster directory; `walnut authority --help` has the steps",
};

type Port = "client" | "peer";
type Validity = Exclude<CertificateFacts["validity"], Unknown>;

/**
 * Checks the certificates of the client URLs, of the flags `--cert` and `--cacert`, and of the
 * clients that the members have seen.
 */
export function checkCertificates(cluster: ClusterView): Outcome {
  const outcome = checkPort(cluster, "client");
  // `listProblem` says why the member list could not be read. A gap is something that the check
  // could not read (`finding.ts`).
  if (cluster.facts.listProblem !== null) return withGaps(outcome, missingListGaps(cluster));

  const hasTls = cluster.facts.certificates.some(({ use }) => use === "server");
  return hasTls ? withGaps(outcome, cluster.unaskedGaps) : outcome;
}

/**
 * Checks the certificates of the peer URLs. This is a check of its own, so that it can be skipped
 * where a firewall hides the peer ports.
 */
export function checkPeerCertificates(cluster: ClusterView): Outcome {
  if (cluster.facts.listProblem !== null) return { seen: "", gaps: missingListGaps(cluster) };
  return checkPort(cluster, "peer");
}

function withGaps(outcome: Outcome, gaps: readonly string[]): Outcome {
  return { ...outcome, gaps: [...(outcome.gaps ?? []), ...gaps] };
}

/** Says what could not be checked without the member list, which has the members' URLs. */
function missingListGaps(cluster: ClusterView): string[] {
  return cluster.responding.length === 0 ? ["no member responds"] : cluster.gaps(undefined, []);
}

function checkPort(cluster: ClusterView, port: Port): Outcome {
  const protectionProblems = openPortProblems(cluster, port);
  if (port === "client") protectionProblems.push(...unfinishedTlsMoveProblems(cluster));

  const certificates = collectCertificates(cluster, port);
  if (certificates.length === 0) return { seen: "no TLS", findings: protectionProblems };

  const findings: Problem[] = [];
  const gaps: string[] = [];
  const expiryTimes: string[] = [];
  for (const certificate of certificates) {
    const { validity } = certificate;
    if (!isKnown(validity)) {
      gaps.push(validity.unknown);
      continue;
    }
    expiryTimes.push(validity.notAfter);
    const problem = maybeCertificateProblem(cluster, certificate, validity);
    if (problem !== undefined) findings.push(problem);
  }
  findings.push(...protectionProblems);
  if (port === "client") findings.push(...revocationProblems(cluster));

  const [firstExpiry] = expiryTimes.sort();
  const seen = firstExpiry === undefined ? "" : `the first ends on ${firstExpiry.slice(0, 10)}`;
  return { seen, findings, gaps };
}

/**
 * Collects the certificates of a port from all sources. A member that issues its own certificate
 * also renews it, so its authority is checked in the place of that certificate while it is valid.
 */
function collectCertificates(cluster: ClusterView, port: Port): CertificateFacts[] {
  const { facts } = cluster;
  const signers = facts.members.flatMap((member) =>
    (securityPageOf(member)?.[port].authorities ?? [])
      .filter(({ isSigner }) => isSigner)
      .map((authority) => ({ member, authority })),
  );

  // 1. Take the certificates from the handshakes and from the user's flags.
  const selfRenewingUrls = signers.flatMap(({ member }) => [
    ...member.peerUrls,
    ...member.clientUrls,
  ]);
  const renewsItself = ({ place, validity }: CertificateFacts): boolean =>
    selfRenewingUrls.includes(place) &&
    isKnown(validity) &&
    validity.notBefore < facts.time &&
    facts.time < validity.notAfter;
  const certificates = facts.certificates.filter((certificate) => {
    const ownPort = certificate.use === "peer" ? "peer" : "client";
    return ownPort === port && !renewsItself(certificate);
  });
  const hasMatch = (matches: (validity: Validity) => boolean): boolean =>
    certificates.some(({ validity }) => isKnown(validity) && matches(validity));

  // 2. Add the authorities and the clients that the members report at `/walnut/security`.
  const addUnlessListed = (
    use: CertificateUse,
    place: string,
    validity: Validity,
    canSign: boolean,
  ): void => {
    const isListed = hasMatch(
      ({ subject, notAfter }) => subject === validity.subject && notAfter === validity.notAfter,
    );
    if (!isListed) certificates.push({ use, place, validity, canSign });
  };
  for (const { authority } of signers) {
    addUnlessListed("authority", `the ${port} port`, authority, false);
  }
  const clients = port === "client" ? clientsInUse(facts.members) : [];
  for (const client of clients) {
    addUnlessListed(
      "seen",
      `the client at ${client.address || "a unix socket"}`,
      client,
      client.canSign,
    );
  }

  // 3. Add the certificates from the members' metrics. These have no subject, so only the time of
  //    expiry shows whether a certificate is listed already.
  for (const member of cluster.responding) {
    for (const reported of member.state.certificates) {
      if (reported.port !== port) continue;
      if (hasMatch(({ notAfter }) => Date.parse(notAfter) === Date.parse(reported.notAfter))) {
        continue;
      }
      const certificate = maybeCertificateFromMetrics(member, port, reported);
      if (certificate !== undefined) certificates.push(certificate);
    }
  }
  return certificates;
}

/**
 * Describes a certificate from a member's metrics. Only the peer port connects to other members, so
 * a certificate with the use `client` is ignored at the client port.
 */
function maybeCertificateFromMetrics(
  member: RespondingMember,
  port: Port,
  { use, notBefore, notAfter }: OwnCertificate,
): CertificateFacts | undefined {
  const place = `the ${port} port of ${nameOf(member)}`;
  const validity = { subject: "", notBefore, notAfter };
  if (use === "authority") return { use, place: `the authority that ${place} trusts`, validity };
  if (use === "server") return { use: port === "peer" ? "peer" : "server", place, validity };
  if (port === "client") return undefined;
  return { use: "outgoing", place: `${nameOf(member)} for connections to peers`, validity };
}

/** Returns the most urgent problem of one certificate, if it has any. */
function maybeCertificateProblem(
  cluster: ClusterView,
  { use, place, canSign }: CertificateFacts,
  { subject, notBefore, notAfter }: Validity,
): Problem | undefined {
  const now = Date.parse(cluster.facts.time);
  const validFrom = Date.parse(notBefore);
  const validUntil = Date.parse(notAfter);
  const owners = cluster.facts.members.filter((member) => hasUrl(member, place));
  const renewal = renewalAdvice(cluster, use, owners);
  const problem = (
    code: string,
    severity: Severity,
    predicate: string,
    remedy: string,
  ): Problem => ({
    code,
    severity,
    members: idsOf(owners),
    summary: `The certificate ${subject === "" ? "" : `${subject} `}of ${place} ${predicate}.`,
    steps: [cluster.checkAgain(`${remedy}. Then check again`)],
  });

  if (now > validUntil) {
    const isOwnClockAhead =
      cluster.wrongClock === "this machine" && isAnyMemberClockBefore(cluster, validUntil);
    const remedy = isOwnClockAhead ? "Correct the clock of this machine" : renewal;
    // The expired certificate of some other client affects only that client.
    const severity = use === "seen" ? "warning" : "critical";
    return problem("certificate-expired", severity, `expired at ${notAfter}`, remedy);
  }

  if (now < validFrom) {
    const remedy = `Correct the clock of ${suspectedClock(cluster)}`;
    return problem(
      "certificate-not-yet-valid",
      "critical",
      `is not valid before ${notBefore}`,
      remedy,
    );
  }

  const remainingMs = validUntil - now;
  const noticeMs = Math.min(NOTICE_MS, (validUntil - validFrom) * NOTICE_SHARE);
  if (remainingMs > noticeMs) {
    if (canSign !== true) return undefined;
    const predicate =
      "can sign other certificates (CA:TRUE), so whoever has its key may be able to make one for root or for a member";
    return problem(
      "certificate-can-sign",
      "warning",
      predicate,
      `Issue it with CA:FALSE. ${renewal}`,
    );
  }

  const remaining =
    remainingMs < DAY_MS ? "less than a day" : counted(Math.floor(remainingMs / DAY_MS), "day");
  return problem(
    "certificate-expires",
    "warning",
    `expires in ${remaining}, at ${notAfter}`,
    renewal,
  );
}

function hasUrl({ peerUrls, clientUrls, state }: MemberFacts, url: string): boolean {
  if (peerUrls.includes(url) || clientUrls.includes(url)) return true;
  return isKnown(state) && state.endpoint === url;
}

/** Says how to get a valid certificate. `owners` are the members whose ports present it. */
function renewalAdvice(
  cluster: ClusterView,
  use: CertificateUse,
  owners: readonly MemberFacts[],
): string {
  // A member whose clock is behind can issue itself a certificate that has expired already.
  const lateOwner = owners.find((owner) => cluster.hasLateClock(owner));
  if (lateOwner !== undefined) {
    return `Correct the clock of ${nameOf(lateOwner)}, which has dated it`;
  }
  if (cluster.hasClusterDir === true) return RENEWALS_WITH_CLUSTER_DIR[use] ?? RENEWALS[use];
  return RENEWALS[use];
}

/**
 * Whether the clock of any member has not passed `time` yet. `events.aheadMs` says how far a
 * member's clock is ahead of this machine's.
 */
function isAnyMemberClockBefore(cluster: ClusterView, time: number): boolean {
  const now = Date.parse(cluster.facts.time);
  return cluster.responding.some(
    ({ state: { events } }) =>
      events !== null && isKnown(events) && now + (events.aheadMs ?? 0) <= time,
  );
}

/** Names the machine whose clock is likely to be wrong if a certificate is not valid yet. */
function suspectedClock({ wrongClock }: ClusterView): string {
  // `wrongClock` is undefined if no member has reported its time, and null if the clocks agree.
  if (wrongClock === undefined) return "this machine, or of the one that issued the certificate";
  return wrongClock ?? "the machine that issued the certificate";
}
