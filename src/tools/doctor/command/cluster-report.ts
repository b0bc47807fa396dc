/**
 * Formats the report on a running cluster. It has three forms: JSON, the full text for pipes and
 * `--all`, and a brief text for a terminal. Nothing here does I/O.
 */
import { counted } from "../../../base/display/counted.ts";
import { humanBytes } from "../../../base/display/human-bytes.ts";
import {
  backupPageOf,
  isKnown,
  isUnasked,
  type MemberFacts,
  versionText,
} from "../../../readers/cluster/facts.ts";
import type { ClusterFacts } from "../cluster/cluster-facts.ts";
import { isAlternative, type Problem } from "../cluster/finding.ts";
import { foldFindings, foldIncidents } from "../cluster/fold.ts";
import type { ClusterReport, JudgedCluster } from "../cluster/judge-cluster.ts";
import { paragraph } from "../../../cli/print/wrapped-text.ts";
import { autopilotSections, briefAutopilotSentences, fullWaitLines } from "./autopilot-report.ts";
import {
  checkLines,
  findingLines,
  incidentLines,
  joinParts,
  problemCounts,
  tableLines,
  type TextOptions,
  uncheckedLines,
} from "./report-parts.ts";

/** The brief report shows at most this many incidents. */
const BRIEF_INCIDENTS_MAX = 4;

const MEMBER_COLUMNS = ["member", "ID", "endpoint", "role", "version", "applied", "db"];

/** Returns the report as one JSON object (docs/reference/json.md). */
export function reportJson(
  facts: ClusterFacts,
  { verdict, checks, findings, incidents }: JudgedCluster,
): object {
  const members = facts.members.map(memberJson);
  const backup = facts.members.flatMap((member) => {
    const page = backupPageOf(member);
    return page === undefined ? [] : [{ memberId: member.id, ...page }];
  });
  const { time, clusterId: cluster, autopilot } = facts;
  return { time, cluster, verdict, members, checks, findings, incidents, autopilot, backup };
}

function memberJson({ state, ...member }: MemberFacts): object {
  if (!isKnown(state)) {
    return { ...member, answers: false, wasAsked: state.isUnasked !== true, reason: state.unknown };
  }
  return {
    ...member,
    answers: true,
    endpoint: state.endpoint,
    version: state.version,
    walnutVersion: state.walnutVersion,
    isLeader: state.isLeader,
    commitIndex: state.commitIndex,
    appliedIndex: state.appliedIndex,
    revision: state.revision,
    dbBytes: state.dbBytes,
    dbBytesInUse: state.dbBytesInUse,
    quotaBytes: isKnown(state.quota) ? state.quota.bytes : null,
  };
}

/** Returns the full report, with every check and every step. The verdict is its last line. */
export function reportText(
  facts: ClusterFacts,
  report: JudgedCluster,
  { width, hint }: TextOptions,
): string[] {
  const clusterName = facts.clusterId ?? `at ${facts.endpoints.join(", ")}`;
  return joinParts([
    [`Cluster ${clusterName}`],
    memberLines(facts),
    checkLines(report.checks),
    incidentLines("In the last hour (UTC):", report.incidents, width),
    ...autopilotSections(facts, width),
    ...report.findings.map((finding) =>
      finding.brief ? fullWaitLines(finding, width) : findingLines(finding, width),
    ),
    hintLines(report.findings, hint),
    uncheckedLines(report.checks, width),
    [conclusion(report)],
  ]);
}

/**
 * Returns the report for a terminal: the verdict, each problem with its next step, the members, and
 * the newest incidents.
 */
export function briefText(
  facts: ClusterFacts,
  report: JudgedCluster,
  { width, hint }: TextOptions,
): string[] {
  const findings = foldFindings(facts, report.findings);

  // A member that does not respond has a finding, which already explains the incomplete checks.
  const allRespond =
    facts.members.length > 0 &&
    facts.members.every((member) => isKnown(member.state) || isUnasked(member));
  const showsUnchecked = allRespond || report.verdict === "incomplete";

  const incidents = foldIncidents(report.incidents);
  const excerpt =
    incidents.length > BRIEF_INCIDENTS_MAX
      ? `, the newest ${BRIEF_INCIDENTS_MAX} of ${incidents.length}`
      : "";
  const newestIncidents = incidents.slice(-BRIEF_INCIDENTS_MAX);

  const lastSentences = [
    ...briefAutopilotSentences(facts),
    "Add --all to see every check, step and event.",
  ];
  return joinParts([
    [conclusion({ ...report, findings })],
    ...findings.map((finding) => briefFindingLines(finding, width)),
    hintLines(findings, hint),
    showsUnchecked ? uncheckedLines(report.checks, width) : [],
    memberLines(facts, ["ID", "applied"]),
    incidentLines(`In the last hour (UTC)${excerpt}:`, newestIncidents, width),
    lastSentences.flatMap((text) => paragraph("", text, width)),
  ]);
}

/**
 * Returns a finding with only its next step, if at least two more steps would follow.
 *
 * A step that loses data is never shown without its alternatives. Nor are the ways out of a backup
 * that belongs to another cluster, since only a person can choose between them.
 */
function briefFindingLines(finding: Problem, width: number): string[] {
  const [nextStep, ...laterSteps] = finding.steps;
  const showsAllSteps =
    laterSteps.length < 2 || nextStep!.loses !== null || finding.code === "backup-other-cluster";
  if (showsAllSteps) return findingLines(finding, width);

  const hidden = isAlternative(laterSteps[0]!)
    ? counted(laterSteps.filter(isAlternative).length, "alternative")
    : `${laterSteps.length} further steps`;
  return [...findingLines({ ...finding, steps: [nextStep!] }, width), `  --all shows ${hidden}.`];
}

function hintLines(findings: readonly Problem[], hint: string | undefined): string[] {
  const hasCommands = findings.some(({ steps }) =>
    steps.some(({ commands }) => commands.length > 0),
  );
  return hasCommands && hint !== undefined ? [hint] : [];
}

function conclusion({ verdict, findings }: ClusterReport): string {
  if (verdict === "healthy") return "Healthy.";
  if (verdict === "incomplete") return "No problem was found, but not everything could be checked.";
  return `Not healthy: ${problemCounts(findings)}.`;
}

/** Returns the table of the members, or no lines if no member is known. */
function memberLines({ members }: ClusterFacts, hiddenColumns: readonly string[] = []): string[] {
  if (members.length === 0) return [];
  const rows = [MEMBER_COLUMNS, ...members.map(memberRow)];
  return tableLines(
    rows.map((row) => row.filter((_, column) => !hiddenColumns.includes(MEMBER_COLUMNS[column]!))),
  );
}

/** Returns the cells for `MEMBER_COLUMNS`. The row of a silent member ends with its role. */
function memberRow(member: MemberFacts): string[] {
  const { id, clientUrls, state } = member;
  const name = member.name || "-";
  if (!isKnown(state)) return [name, id, clientUrls[0] ?? "-", roleOf(member)];
  return [
    name,
    id,
    state.endpoint,
    roleOf(member),
    versionText(state),
    String(state.appliedIndex),
    humanBytes(state.dbBytes),
  ];
}

/** Returns the member's role in raft, or why that role is not known. */
function roleOf({ clientUrls, isLearner, state }: MemberFacts): string {
  if (!isKnown(state)) {
    if (clientUrls.length === 0) return "not started";
    return state.isUnasked === true ? "not asked" : "no response";
  }
  if (state.isLeader) return "leader";
  if (isLearner) return "learner";
  return state.hasLeader ? "follower" : "no leader";
}
