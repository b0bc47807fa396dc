/**
 * Turns the facts that `walnut doctor --endpoints` gathers into a checkup, which the web page of
 * `walnut open` shows on its tab Cluster: the findings, the state of the backup, and what members
 * with `--autopilot` have done on their own. It escapes the control characters in all texts that
 * come from servers. This file does no I/O.
 */
import { escapeLine } from "../../../../base/display/control-characters.ts";
import { SECOND_MS } from "../../../../base/units.ts";
import { uploaders } from "../../../doctor/cluster/checks/backup.ts";
import { quotasOf } from "../../../doctor/cluster/checks/quotas.ts";
import type { ClusterFacts } from "../../../doctor/cluster/cluster-facts.ts";
import { ClusterView, namesOf, autopilotName } from "../../../doctor/cluster/cluster-view.ts";
import { commandLine, type Connection } from "../../../../readers/cluster/command-lines.ts";
import { backupPageOf, isKnown } from "../../../../readers/cluster/facts.ts";
import type { Finding } from "../../../doctor/cluster/finding.ts";
import { foldFindings, foldIncidents } from "../../../doctor/cluster/fold.ts";
import { judgeCluster, uncheckedIn } from "../../../doctor/cluster/judge-cluster.ts";
import {
  actionSentence,
  waitsNeedingNoPerson,
  waitSentence,
} from "../../../doctor/cluster/journal-sentences.ts";
import type { CheckupView, FindingView, AutopilotRowView } from "../views.ts";

const AUTOPILOT_ROWS_MAX = 20;
/** The name of the action with which autopilot bootstraps a new cluster. */
const BOOTSTRAP_ACTION = "found";

/** What the autopilot of one member reports. */
type MemberAutopilot = ClusterFacts["autopilot"][number];

/** Judges the facts as `doctor` does, and returns the result. */
export function checkupView(facts: ClusterFacts, connection: Connection): CheckupView {
  const { verdict, findings, checks, incidents } = judgeCluster(facts, connection);
  const checkedAt = Date.parse(facts.time);

  // The checks that the page skips on purpose are not reported as gaps.
  const loginGaps = facts.loginProblem === null ? [] : [`login: ${facts.loginProblem}`];
  const checkGaps = uncheckedIn(checks.filter(({ result }) => result !== "skipped"));

  return {
    time: checkedAt,
    verdict,
    // Folding merges what several members have in common, and drops findings that are only symptoms
    // of other findings (`doctor/cluster/fold.ts`).
    findings: foldFindings(facts, findings).map(findingView),
    checks: checks.map(({ check, result, seen }) => ({
      name: check,
      result,
      seen: escapeLine(seen),
    })),
    scope: escapeUnlessNull(scopeSentence(facts)),
    gaps: [...loginGaps, ...checkGaps].map(escapeLine),
    command: commandLine(connection, ["doctor"], facts.endpoints),
    backup: backupView(new ClusterView(facts, connection), checkedAt),
    autopilot: facts.autopilot.length === 0 ? null : autopilotRows(facts),
    incidents: foldIncidents(incidents)
      .map(({ time, kind, sentence }) => ({ time, kind, sentence: escapeLine(sentence) }))
      .reverse(),
    quotas: quotasOf(facts).map((quota) => ({ ...quota, prefix: escapeLine(quota.prefix) })),
  };
}

/** Says which members were checked. Returns null if all of them were, or none. */
function scopeSentence({ members }: ClusterFacts): string | null {
  const checked = members.filter(({ state }) => isKnown(state));
  const unchecked = members.filter(({ state }) => !isKnown(state));
  if (checked.length === 0 || unchecked.length === 0) return null;
  return `These results are for ${namesOf(checked)}, because ${namesOf(unchecked)} could not be checked.`;
}

function findingView({ severity, summary, steps }: Finding): FindingView {
  return {
    severity,
    summary: escapeLine(summary),
    steps: steps.map(({ title, loses, commands, template = [] }) => ({
      title: escapeLine(title),
      loses: escapeUnlessNull(loses),
      // A `template` has shell lines that the user must adapt. They run before `commands`.
      commands: [...template, ...commands].map(escapeLine),
    })),
  };
}

/** @param checkedAt the time to which the ages in the members' reports refer */
function backupView(cluster: ClusterView, checkedAt: number): CheckupView["backup"] {
  // `page` is the report on its backup that a member serves over HTTP.
  const report = uploaders(cluster)[0]?.page;
  if (report === undefined) return backupStateWithoutUploader(cluster);

  const timeOfAge = (ageSeconds: number | null): number | null =>
    ageSeconds === null ? null : checkedAt - ageSeconds * SECOND_MS;
  return {
    url: escapeUnlessNull(report.url),
    lagSeconds: report.lagSeconds,
    uploadedAt: timeOfAge(report.uploadAgeSeconds),
    snapshotAt: timeOfAge(report.snapshotAgeSeconds),
    isFromLeader: report.duty === "leader",
    rehearsedAt: timeOfAge(report.rehearsalAgeSeconds),
    rehearsalOutcome: escapeUnlessNull(report.rehearsalOutcome),
  };
}

/** Says why none of the checked members uploads a backup. */
function backupStateWithoutUploader(cluster: ClusterView): "none" | "idle" | "unknown" {
  const { members } = cluster.facts;
  if (members.some(backupPageOf)) {
    // Members that serve have a leader. If that leader was not checked, it may well be uploading.
    const isLeaderUnchecked = cluster.leader === undefined && cluster.serving.length > 0;
    return isLeaderUnchecked ? "unknown" : "idle";
  }

  // `backup` is null for a member that runs without `--backup-url`.
  const reportsNoBackup = members.some(({ state }) => isKnown(state) && state.backup === null);
  return reportsNoBackup ? "none" : "unknown";
}

/** Lists the waits of all members and then their actions, each the newest first. */
function autopilotRows(facts: ClusterFacts): AutopilotRowView[] {
  const rows = facts.autopilot
    .flatMap((autopilot) => rowsOfAutopilot(facts, autopilot))
    .sort((a, b) => Number(b.isWait) - Number(a.isWait) || b.time - a.time);

  // Each member reports the bootstrap of the cluster, but one row is enough.
  const bootstrapRow = rows.find(({ name }) => name === BOOTSTRAP_ACTION);
  return rows
    .filter((row) => row.name !== BOOTSTRAP_ACTION || row === bootstrapRow)
    .slice(0, AUTOPILOT_ROWS_MAX);
}

/**
 * Lists the actions and the waits of one member. A wait is something that keeps autopilot from
 * acting. A wait that only a person can end is left out, because the findings show it.
 */
function rowsOfAutopilot(facts: ClusterFacts, autopilot: MemberAutopilot): AutopilotRowView[] {
  const member = autopilotName(autopilot);
  const rowOf = (event: MemberAutopilot["actions"][number], isWait: boolean): AutopilotRowView => {
    const { lead, rest } = isWait ? waitSentence(member, event) : actionSentence(member, event);
    const time = Date.parse(event.at);
    return {
      time: Number.isNaN(time) ? 0 : time,
      member: escapeLine(member),
      name: escapeLine(event.name),
      reason: escapeUnlessNull(event.reason),
      isWait,
      lead: escapeLine(lead),
      rest: escapeLine(rest),
    };
  };
  return [
    ...autopilot.actions.map((action) => rowOf(action, false)),
    ...waitsNeedingNoPerson(facts, autopilot).map((wait) => rowOf(wait, true)),
  ];
}

function escapeUnlessNull(text: string | null): string | null {
  return text === null ? null : escapeLine(text);
}
