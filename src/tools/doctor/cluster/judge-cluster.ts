/**
 * Judges a running cluster of etcd or Walnut, for `walnut doctor --endpoints`
 * (docs/operate/diagnosis.md#is-the-cluster-healthy).
 *
 * `gather/` first reads the facts from the members. Everything else here only computes: each check
 * in `checks/` is a function from those facts to an `Outcome`, and this file combines the outcomes
 * into a report. `doctor` never changes the cluster. It only prints the commands that would.
 *
 * The report guards against two dangers:
 *
 * - A check that has seen nothing wrong may have seen nothing at all. So a check returns not only
 *   its "findings", the problems that it has seen, but also its "gaps": what it could not read, and
 *   why. A cluster without findings but with gaps is `incomplete`, never `healthy`.
 * - An operator takes the first step of the report. So each cause stands above its symptoms
 *   (`causes.ts`), and a step that loses data says so.
 *
 * To add a check, name it in `CHECK_NAMES`, write its function in `checks/`, and list it in
 * `CHECKS`.
 */
import { isCopyId } from "../../../storage/data-directory/copy-id.ts";
import type { Incident } from "../../../server/reports/incidents/incidents.ts";
import { causesFirst } from "./causes.ts";
import { CHECK_NAMES, type CheckName } from "./check-names.ts";
import { checkAuthorities, issuesCertificates } from "./checks/authorities.ts";
import { checkAutopilot } from "./checks/autopilot.ts";
import { checkBackup } from "./checks/backup.ts";
import { checkCertificates, checkPeerCertificates } from "./checks/certificates.ts";
import { checkDisks } from "./checks/disks.ts";
import { checkClusterDir, showsClusterDir } from "./checks/cluster-dir.ts";
import { checkHashes } from "./checks/hashes.ts";
import { checkIncidents, incidentsIn } from "./checks/incidents.ts";
import { checkLoad, showsLoad } from "./checks/load.ts";
import { checkLearners } from "./checks/learners.ts";
import { checkMembers } from "./checks/members.ts";
import { checkPermissions, deniedCallsOf } from "./checks/permissions.ts";
import { checkQuorum } from "./checks/quorum.ts";
import { checkQuotas, showsQuotas } from "./checks/quotas.ts";
import { checkLag, checkLeader } from "./checks/replication.ts";
import { checkAlarms } from "./checks/alarms.ts";
import { checkReclaimable, checkSize } from "./checks/space.ts";
import { checkTimeouts, showsTimeouts } from "./checks/timeouts.ts";
import { checkVersions } from "./checks/versions.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { type RespondingMember, ClusterView } from "./cluster-view.ts";
import type { Connection } from "../../../readers/cluster/command-lines.ts";
import { backupPageOf, isKnown } from "../../../readers/cluster/facts.ts";
import type { Finding, Outcome } from "./finding.ts";

const CHECKS: Readonly<Record<CheckName, (cluster: ClusterView) => Outcome>> = {
  quorum: checkQuorum,
  members: checkMembers,
  leader: checkLeader,
  incidents: checkIncidents,
  lag: checkLag,
  learners: checkLearners,
  alarms: checkAlarms,
  size: checkSize,
  reclaimable: checkReclaimable,
  quotas: checkQuotas,
  hashes: checkHashes,
  versions: checkVersions,
  certificates: checkCertificates,
  "peer-certificates": checkPeerCertificates,
  authorities: checkAuthorities,
  folder: checkClusterDir,
  permissions: checkPermissions,
  disks: checkDisks,
  load: checkLoad,
  timeouts: checkTimeouts,
  autopilot: checkAutopilot,
  backup: checkBackup,
};

/** The checks that run even if no member responds. An expired certificate may be the reason. */
const CHECKS_WITHOUT_MEMBERS: readonly CheckName[] = ["quorum", "certificates", "autopilot"];

/** `incomplete` means that no problem was found, but that something could not be checked. */
export type ClusterVerdict = "healthy" | "incomplete" | "warning" | "critical";

/** How one check has ended, as the report shows it. */
export interface CheckResult<Name = CheckName> {
  readonly check: Name;
  readonly result: ClusterVerdict | "skipped";
  /** What the check has seen, in a few words. It is empty if the check has seen nothing. */
  readonly seen: string;
  /** The check's gaps: what could not be checked this time, each with the reason. */
  readonly notChecked: readonly string[];
  /** The check's limits: what no run can see on these members. They do not change the result. */
  readonly notCovered: readonly string[];
}

/** The results of a list of checks. */
export interface ClusterReport<Name = CheckName> {
  /** The worst result of any check. */
  readonly verdict: ClusterVerdict;
  readonly checks: readonly CheckResult<Name>[];
  /** The findings with the most severe first, but each after the findings that explain it. */
  readonly findings: readonly Finding<Name>[];
}

/** The report on a running cluster, with its recent past. */
export interface JudgedCluster extends ClusterReport {
  /** The incidents of the last hour, oldest first. */
  readonly incidents: readonly Incident[];
}

/**
 * Runs all checks that apply to the cluster.
 *
 * @param connection the user's connection flags, which the commands of the findings repeat
 */
export function judgeCluster(facts: ClusterFacts, connection: Connection): JudgedCluster {
  const cluster = new ClusterView(facts, connection);

  // Only a member's metrics and its pages under `/walnut/` show whether an optional check applies.
  // If they cannot be read, a failing backup would look like no backup. So each such check then
  // reports a gap.
  const unreadable = cluster.responding.filter(({ state }) => state.pagesProblem !== null);
  const unreadableOutcome = {
    seen: "",
    gaps: cluster.gaps(({ pagesProblem }) => ({ unknown: pagesProblem }), unreadable),
  };

  const outcomes: [CheckName, Outcome | "skipped"][] = [];
  for (const check of CHECK_NAMES) {
    const isApplicable = applies(check, cluster);
    if (!isApplicable && unreadable.length === 0) continue;

    if (facts.skipped.includes(check)) {
      outcomes.push([check, "skipped"]);
    } else {
      outcomes.push([check, isApplicable ? runCheck(check, cluster) : unreadableOutcome]);
    }
  }
  return {
    ...reportOf(outcomes),
    incidents: facts.skipped.includes("incidents") ? [] : incidentsIn(cluster),
  };
}

/** Whether the facts show that the cluster has what a check examines. Most checks always apply. */
function applies(check: CheckName, cluster: ClusterView): boolean {
  const { members, autopilot, clusterId } = cluster.facts;
  // The check `backup` also applies to a cluster from `snapshot restore --copy`, which its ID
  // shows, because such a cluster is warned if it has no backup.
  const optionalChecks: Partial<Record<CheckName, () => boolean>> = {
    authorities: () => members.some(issuesCertificates),
    folder: () => members.some(showsClusterDir),
    quotas: () => members.some(showsQuotas),
    permissions: () => members.some((member) => deniedCallsOf(member).length > 0),
    load: () => members.some(showsLoad),
    timeouts: () => members.filter(showsTimeouts).length > 1,
    autopilot: () => autopilot.length > 0,
    backup: () =>
      members.some(backupPageOf) ||
      cluster.responding.some(lacksOnlyBackupPage) ||
      isCopyId(clusterId ?? ""),
  };
  return optionalChecks[check]?.() ?? true;
}

/**
 * Whether the member's backup page could not be read, although its metrics could. A leader's page
 * waits for the backup storage, so it can time out while the other pages do not.
 */
function lacksOnlyBackupPage({ state }: RespondingMember): boolean {
  return state.pagesProblem === null && state.backup !== null && !isKnown(state.backup);
}

function runCheck(check: CheckName, cluster: ClusterView): Outcome {
  if (cluster.responding.length === 0 && !CHECKS_WITHOUT_MEMBERS.includes(check)) {
    return { seen: "", gaps: ["no member responds"] };
  }
  return CHECKS[check](cluster);
}

/** Combines the outcomes of checks into a report. */
export function reportOf<Name extends string>(
  outcomes: readonly (readonly [Name, Outcome | "skipped"])[],
): ClusterReport<Name> {
  const checks: CheckResult<Name>[] = [];
  const findings: Finding<Name>[] = [];
  for (const [check, outcome] of outcomes) {
    if (outcome === "skipped") {
      checks.push({ check, result: "skipped", seen: "", notChecked: [], notCovered: [] });
      continue;
    }
    const { seen, findings: problems = [], gaps = [], limits = [] } = outcome;
    findings.push(...problems.map((problem) => ({ check, ...problem })));
    checks.push({
      check,
      result: verdictOf(problems, gaps.length > 0),
      seen,
      notChecked: [...new Set(gaps.map(withoutWaitReason))],
      notCovered: limits,
    });
  }

  const hasGaps = checks.some(({ notChecked }) => notChecked.length > 0);
  return { verdict: verdictOf(findings, hasGaps), checks, findings: causesFirst(findings) };
}

/**
 * Lists what was not checked, with the names of the affected checks. There is one line for each
 * reason rather than for each check, because a silent member is missing from most checks.
 */
export function uncheckedIn(checks: readonly CheckResult<string>[]): string[] {
  const reasonsOf = ({ result, notChecked, notCovered }: CheckResult<string>): readonly string[] =>
    result === "skipped" ? ["skipped"] : [...notChecked, ...notCovered];

  return [...new Set(checks.flatMap(reasonsOf))].map((reason) => {
    const names = checks
      .filter((result) => reasonsOf(result).includes(reason))
      .map(({ check }) => check);
    return `${reason} (${names.join(", ")})`;
  });
}

/**
 * Shortens a gap that says why a member's autopilot waits. Such a member gives that reason with
 * each request that it rejects, but the report needs it only once, among the findings.
 */
function withoutWaitReason(gap: string): string {
  return gap.replace(/(the member waits \([a-z-]+\)): .*/, "$1");
}

function verdictOf(
  findings: readonly Pick<Finding, "severity">[],
  hasGaps: boolean,
): ClusterVerdict {
  if (findings.some(({ severity }) => severity === "critical")) return "critical";
  if (findings.some(({ severity }) => severity === "warning")) return "warning";
  return hasGaps ? "incomplete" : "healthy";
}
