/** What the page shows of the doctor's facts: findings, the backup and autopilot. Texts of servers have no control characters. No I/O. */
import { escapeLine } from "../../../../base/control-characters.js";
import {
  backupOf,
  type ClusterFacts,
  commandLine,
  type Connection,
  type Finding,
  isKnown,
  judgeCluster,
  pilotName,
} from "../../../cluster-doctor/index.js";
import type { CheckupView, FindingView, PilotRowView } from "../views.js";

const PILOT_ROWS_MAX = 20;

const escaped = (text: string | null): string | null => text && escapeLine(text);

/** Judges the facts. */
export function checkupView(facts: ClusterFacts, connection: Connection): CheckupView {
  const { verdict, findings, checks } = judgeCluster(facts, connection);
  const time = Date.parse(facts.time);
  const login = facts.loginProblem === null ? [] : [`login: ${facts.loginProblem}`];
  const gaps = checks.flatMap(({ check, notChecked }) => notChecked.map((why) => ({ check, why })));
  const checksOf = (why: string): string[] => gaps.filter((gap) => gap.why === why).map(({ check }) => check);
  const reasons = [...new Set(gaps.map(({ why }) => why))].map((why) => `${why} (${checksOf(why).join(", ")})`);
  return {
    time,
    verdict,
    findings: findings.map(findingView),
    checks: checks.map(({ check, result, seen }) => ({ name: check, result, seen: escapeLine(seen) })),
    gaps: [...login, ...reasons].map(escapeLine),
    command: commandLine(connection, ["doctor"], facts.endpoints),
    backup: backupView(facts, time),
    autopilot: facts.autopilot.length === 0 ? null : pilotRows(facts),
  };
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

function backupView({ members }: ClusterFacts, time: number): CheckupView["backup"] {
  const pages = members.flatMap((member) => backupOf(member) ?? []);
  const page = pages.find(({ duty }) => duty === "leader") ?? pages.find(({ duty }) => duty === "stand-in");
  if (page === undefined) {
    if (pages.length > 0) return "idle";
    return members.some(({ state }) => isKnown(state) && state.backup === null) ? "none" : "unknown";
  }
  const at = (ageSeconds: number | null): number | null => (ageSeconds === null ? null : time - ageSeconds * 1000);
  return {
    url: escaped(page.url),
    lagSeconds: page.lagSeconds,
    uploadedAt: at(page.uploadAgeSeconds),
    snapshotAt: at(page.snapshotAgeSeconds),
    rehearsedAt: at(page.rehearsalAgeSeconds),
    rehearsalOutcome: escaped(page.rehearsalOutcome),
  };
}

function pilotRows({ autopilot }: ClusterFacts): PilotRowView[] {
  return autopilot
    .flatMap((pilot) =>
      [...pilot.actions, ...pilot.waits].map((row, i) => ({
        time: Date.parse(row.at) || 0,
        member: escapeLine(pilotName(pilot)),
        name: escapeLine(row.name),
        reason: escaped(row.reason),
        isWait: i >= pilot.actions.length,
      })),
    )
    .sort((a, b) => Number(b.isWait) - Number(a.isWait) || b.time - a.time)
    .slice(0, PILOT_ROWS_MAX);
}
