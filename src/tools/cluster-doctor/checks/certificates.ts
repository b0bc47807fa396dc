/** Whether certificates are valid now, and for long enough. */
import { type ClusterView, counted } from "../cluster-view.js";
import { type CertificateFacts, isKnown, type Unknown } from "../facts.js";
import type { Outcome, Problem } from "../finding.js";

const DAY_MS = 24 * 3_600_000;
const NOTICE_MS = 30 * DAY_MS;
/** A short-lived certificate is reported only in this last part of its life: a program renews it before. */
const NOTICE_SHARE = 0.2;

const RENEWALS: Readonly<Record<CertificateFacts["use"], string>> = {
  server: "Replace the member's files of --cert-file and --key-file; it reads them at the next connection",
  peer: "Replace the member's files of --peer-cert-file and --peer-key-file; it reads them at the next connection",
  client: "Replace the files of --cert and --key, also for other clients that use them",
  authority:
    "Issue a new certificate for the authority, give it to all members and clients, and restart the members one at a time",
};

type Validity = Exclude<CertificateFacts["validity"], Unknown>;

/** Those of the client URLs, and of the flags `--cert` and `--cacert`. */
export function checkCertificates(cluster: ClusterView): Outcome {
  const outcome = judge(cluster, (use) => use !== "peer");
  return cluster.facts.listProblem === null ? outcome : withUnlisted(cluster, outcome);
}

/** Those of the peer URLs: a check of its own, because a firewall often hides these ports. */
export function checkPeerCertificates(cluster: ClusterView): Outcome {
  if (cluster.facts.listProblem !== null) return withUnlisted(cluster, { seen: "" });
  return judge(cluster, (use) => use === "peer");
}

function withUnlisted(cluster: ClusterView, outcome: Outcome): Outcome {
  const unlisted = cluster.answering.length === 0 ? ["no member answers"] : cluster.gaps(undefined, []);
  return { ...outcome, gaps: [...(outcome.gaps ?? []), ...unlisted] };
}

function judge(cluster: ClusterView, isWanted: (use: CertificateFacts["use"]) => boolean): Outcome {
  const certificates = cluster.facts.certificates.filter(({ use }) => isWanted(use));
  if (certificates.length === 0) return { seen: "no TLS" };
  const ends = certificates.flatMap(({ validity }) => (isKnown(validity) ? [validity.notAfter] : [])).sort();
  return {
    seen: ends.length === 0 ? "" : `the first ends on ${ends[0]!.slice(0, 10)}`,
    findings: certificates.flatMap((each) =>
      isKnown(each.validity) ? (problemOf(cluster, each, each.validity) ?? []) : [],
    ),
    gaps: certificates.flatMap(({ validity }) => (isKnown(validity) ? [] : [validity.unknown])),
  };
}

function problemOf(cluster: ClusterView, { use, place }: CertificateFacts, validity: Validity): Problem | undefined {
  const { subject, notBefore, notAfter } = validity;
  const [now, from, until] = [cluster.facts.time, notBefore, notAfter].map(Date.parse) as [number, number, number];
  const owners = cluster.facts.members.filter(
    ({ peerUrls, clientUrls, state }) =>
      [...peerUrls, ...clientUrls].includes(place) || (isKnown(state) && state.endpoint === place),
  );
  const problem = (code: string, severity: Problem["severity"], what: string, remedy: string): Problem => ({
    code,
    severity,
    members: owners.map(({ id }) => id),
    summary: `The certificate ${subject === "" ? "" : `${subject} `}of ${place} ${what}.`,
    steps: [cluster.checkAgain(`${remedy}. Then check again`)],
  });
  if (now > until) return problem("certificate-expired", "critical", `expired at ${notAfter}`, RENEWALS[use]);
  if (now < from) {
    const remedy = "Correct the clock of this machine, or of the one that issued the certificate";
    return problem("certificate-not-yet-valid", "critical", `is not valid before ${notBefore}`, remedy);
  }
  const left = until - now;
  if (left > Math.min(NOTICE_MS, (until - from) * NOTICE_SHARE)) return undefined;
  const span = left < DAY_MS ? "less than a day" : counted(Math.floor(left / DAY_MS), "day");
  return problem("certificate-expires", "warning", `expires in ${span}, at ${notAfter}`, RENEWALS[use]);
}
