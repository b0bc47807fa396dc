/**
 * What the page shows of the doctor's facts: findings, the backup and autopilot. Texts of servers
 * have no control characters. No I/O.
 */
import { escapeLine } from "../../../../base/display/control-characters.ts";
import { uploaders } from "../../../doctor/cluster/checks/backup.ts";
import { quotasOf } from "../../../doctor/cluster/checks/quotas.ts";
import { ClusterView, namesOf, autopilotName } from "../../../doctor/cluster/cluster-view.ts";
import { commandLine, type Connection } from "../../../doctor/cluster/command-lines.ts";
import { backupOf, type ClusterFacts, isKnown } from "../../../doctor/cluster/facts.ts";
import type { Finding } from "../../../doctor/cluster/finding.ts";
import { foldFindings, foldIncidents } from "../../../doctor/cluster/fold.ts";
import { judgeCluster, uncheckedIn } from "../../../doctor/cluster/judge-cluster.ts";
import {
  actionSentence,
  plainWaits,
  waitSentence,
} from "../../../doctor/cluster/journal-sentences.ts";
import type { CheckupView, FindingView, PilotRowView } from "../views.ts";

const PILOT_ROWS_MAX = 20;

const escaped = (text: string | null): string | null => text && escapeLine(text);

/** Judges the facts. */
export function checkupView(facts: ClusterFacts, connection: Connection): CheckupView {
  const { verdict, findings, checks, incidents } = judgeCluster(facts, connection);
  const time = Date.parse(facts.time);
  const login = facts.loginProblem === null ? [] : [`login: ${facts.loginProblem}`];
  return {
    time,
    verdict,
    findings: foldFindings(facts, findings).map(findingView),
    checks: checks.map(({ check, result, seen }) => ({
      name: check,
      result,
      seen: escapeLine(seen),
    })),
    scope: escaped(scopeOf(facts)),
    gaps: [...login, ...uncheckedIn(checks.filter(({ result }) => result !== "skipped"))].map(
      escapeLine,
    ),
    command: commandLine(connection, ["doctor"], facts.endpoints),
    backup: backupView(new ClusterView(facts, connection), time),
    autopilot: facts.autopilot.length === 0 ? null : pilotRows(facts),
    incidents: foldIncidents(incidents)
      .map(({ time, kind, sentence }) => ({ time, kind, sentence: escapeLine(sentence) }))
      .reverse(),
    quotas: quotasOf(facts).map((quota) => ({ ...quota, prefix: escapeLine(quota.prefix) })),
  };
}

function scopeOf({ members }: ClusterFacts): string | null {
  const answering = members.filter(({ state }) => isKnown(state));
  const silent = members.filter(({ state }) => !isKnown(state));
  if (answering.length === 0 || silent.length === 0) return null;
  return `These results are for ${namesOf(answering)}, because ${namesOf(silent)} could not be checked.`;
}

function findingView({ severity, summary, steps }: Finding): FindingView {
  return {
    severity,
    summary: escapeLine(summary),
    steps: steps.map(({ title, loses, commands, template = [] }) => ({
      title: escapeLine(title),
      loses: escaped(loses),
      commands: [...template, ...commands].map(escapeLine),
    })),
  };
}

function backupView(cluster: ClusterView, time: number): CheckupView["backup"] {
  const { members } = cluster.facts;
  const page = uploaders(cluster)[0]?.page;
  if (page === undefined) {
    if (members.some(backupOf)) {
      return cluster.leader === undefined && cluster.serving.length > 0 ? "unknown" : "idle";
    }
    return members.some(({ state }) => isKnown(state) && state.backup === null)
      ? "none"
      : "unknown";
  }
  const at = (ageSeconds: number | null): number | null =>
    ageSeconds === null ? null : time - ageSeconds * 1000;
  return {
    url: escaped(page.url),
    lagSeconds: page.lagSeconds,
    uploadedAt: at(page.uploadAgeSeconds),
    snapshotAt: at(page.snapshotAgeSeconds),
    isFromLeader: page.duty === "leader",
    rehearsedAt: at(page.rehearsalAgeSeconds),
    rehearsalOutcome: escaped(page.rehearsalOutcome),
  };
}

/** Waits for a person are findings instead. A bootstrap is one row, although each member reports it. */
function pilotRows(facts: ClusterFacts): PilotRowView[] {
  const rows = facts.autopilot
    .flatMap((pilot) =>
      [...pilot.actions, ...plainWaits(facts, pilot)].map((row, i) => {
        const [member, name, reason] = [
          escapeLine(autopilotName(pilot)),
          escapeLine(row.name),
          escaped(row.reason),
        ];
        const isWait = i >= pilot.actions.length;
        const { lead, rest } = (isWait ? waitSentence : actionSentence)(autopilotName(pilot), row);
        const sentence = { lead: escapeLine(lead), rest: escapeLine(rest) };
        return { time: Date.parse(row.at) || 0, member, name, reason, isWait, ...sentence };
      }),
    )
    .sort((a, b) => Number(b.isWait) - Number(a.isWait) || b.time - a.time);
  const bootstrap = rows.find(({ name }) => name === "found");
  return rows.filter((row) => row.name !== "found" || row === bootstrap).slice(0, PILOT_ROWS_MAX);
}
