/** The report on a running cluster as text and as JSON. Pure. */
import { counted } from "../../base/display/counted.ts";
import {
  backupOf,
  type ClusterFacts,
  isKnown,
  isUnasked,
  type MemberFacts,
  type AutopilotFacts,
  versionText,
} from "../../tools/doctor/cluster/facts.ts";
import { columnsTable } from "../../base/display/columns.ts";
import { escapeLine } from "../../base/display/control-characters.ts";
import { groupsOf } from "../../base/majority.ts";
import { type Incident, REPORTED_MS } from "../../base/incidents/incidents.ts";
import { humanBytes } from "../../base/display/human-bytes.ts";
import { autopilotName } from "../../tools/doctor/cluster/cluster-view.ts";
import { type Decision, foldFindings, foldIncidents } from "../../tools/doctor/cluster/fold.ts";
import {
  type ClusterReport,
  type JudgedCluster,
  uncheckedIn,
} from "../../tools/doctor/cluster/judge-cluster.ts";
import {
  actionSentence,
  plainWaits,
  waitSentence,
} from "../../tools/doctor/cluster/journal-sentences.ts";
import {
  isAlternative,
  type Problem,
  type Severity,
  type Step,
} from "../../tools/doctor/cluster/finding.ts";
import { choiceLines, factParts } from "../autopilot/wait-text.ts";
import { paragraph } from "../wrapped-text.ts";

/** How to print a report. */
export interface TextOptions {
  /** Sentences are wrapped at this width, which may be Infinity. Commands never are. */
  readonly width: number;
  /** Follows the findings, if they have commands. */
  readonly hint?: string | undefined;
}

const SEVERITIES: Readonly<Record<Severity, string>> = {
  critical: "Critical",
  warning: "Warning",
  note: "Note",
};

/** The report as one JSON object. */
export function reportJson(
  facts: ClusterFacts,
  { verdict, checks, findings, incidents }: JudgedCluster,
): object {
  const members = facts.members.map(({ state, ...member }) => {
    if (!isKnown(state)) {
      return {
        ...member,
        answers: false,
        wasAsked: state.isUnasked !== true,
        reason: state.unknown,
      };
    }
    const {
      endpoint,
      version,
      isLeader,
      commitIndex,
      appliedIndex,
      revision,
      dbBytes,
      dbBytesInUse,
      quota,
    } = state;
    const quotaBytes = isKnown(quota) ? quota.bytes : null;
    const indexes = { commitIndex, appliedIndex, revision };
    const versions = { version, walnutVersion: state.walnutVersion };
    return {
      ...member,
      answers: true,
      endpoint,
      ...versions,
      isLeader,
      ...indexes,
      dbBytes,
      dbBytesInUse,
      quotaBytes,
    };
  });
  const backup = facts.members.flatMap((member) => {
    const page = backupOf(member);
    return page === undefined ? [] : [{ memberId: member.id, ...page }];
  });
  const { time, clusterId: cluster, autopilot } = facts;
  return { time, cluster, verdict, members, checks, findings, incidents, autopilot, backup };
}

/** The full report as text for a person. */
export function reportText(
  facts: ClusterFacts,
  report: JudgedCluster,
  { width, hint }: TextOptions,
): string[] {
  const hasCommands = report.findings.some(({ steps }) =>
    steps.some(({ commands }) => commands.length > 0),
  );
  return joinParts([
    [`Cluster ${facts.clusterId ?? `at ${facts.endpoints.join(", ")}`}`],
    memberLines(facts),
    checkLines(report.checks),
    incidentLines("In the last hour (UTC):", report.incidents, width),
    ...autopilotSections(facts).map(({ title, rows }) => [
      title,
      ...rows.flatMap((row) => paragraph("  - ", row, width)),
    ]),
    ...report.findings.map((finding) =>
      finding.brief ? fullWaitLines(finding, width) : findingLines(finding, width),
    ),
    hasCommands && hint !== undefined ? [hint] : [],
    gapLines(report.checks, width),
    [conclusion(report)],
  ]);
}

/**
 * For a terminal: the verdict, each problem with its next step, the members, and the newest
 * incidents.
 */
export function briefText(
  facts: ClusterFacts,
  report: JudgedCluster,
  { width, hint }: TextOptions,
): string[] {
  const findings = foldFindings(facts, report.findings);
  const hasCommands = findings.some(({ steps }) =>
    steps.some(({ commands }) => commands.length > 0),
  );
  // A member that does not answer already has a finding, which explains why some checks are
  // incomplete.
  const allAnswer =
    facts.members.length > 0 &&
    facts.members.every((each) => isKnown(each.state) || isUnasked(each));
  const incidents = foldIncidents(report.incidents);
  const part =
    incidents.length > BRIEF_INCIDENTS
      ? `, the newest ${BRIEF_INCIDENTS} of ${incidents.length}`
      : "";
  return joinParts([
    [conclusion({ ...report, findings })],
    ...findings.map((finding) => briefFinding(finding, width)),
    hasCommands && hint !== undefined ? [hint] : [],
    allAnswer || report.verdict === "incomplete" ? gapLines(report.checks, width) : [],
    memberLines(facts, ["ID", "applied"]),
    incidentLines(`In the last hour (UTC)${part}:`, incidents.slice(-BRIEF_INCIDENTS), width),
    [...pilotSentences(facts), "Add --all to see every check, step and event."].flatMap((text) =>
      paragraph("", text, width),
    ),
  ]);
}

const EFFECTS: Readonly<Record<string, string>> = {
  "no-answer": "no member serves",
  "no-election": "there is no leader",
};

/**
 * For a member that waits for a choice: the cause, one line for what follows from it, the facts,
 * and last the choices.
 */
export function decisionText(
  { wait, alike, symptoms, others }: Decision,
  facts: ClusterFacts,
  report: JudgedCluster,
  width: number,
): string[] {
  const unchecked = report.checks.filter(({ notChecked }) => notChecked.length > 0).length;
  const effects = [
    ...new Set(symptoms.map(({ code }) => EFFECTS[code] ?? "there are more findings")),
    ...(unchecked === 0 ? [] : [`${counted(unchecked, "check")} could not be made`]),
  ];
  const waiting = alike.flatMap(
    ({ steps }) => steps.find(({ choice }) => choice)?.choice?.member ?? [],
  );
  const sentences = [
    `Not healthy. ${wait.brief!.finding}.`,
    `${effects.length === 0 ? "" : `As a result, ${effects.join(", and ")}. `}Add --all to see everything.`,
    ...(alike.length === 0
      ? []
      : [
          `The same wait is on ${waiting.join(", ") || "other members"}; --all has the commands for each.`,
        ]),
    ...others.map(({ severity, summary }) => `Also (${severity}): ${summary}`),
    // Nothing else tells a person why the wait has outlasted their command.
    ...recentActions(facts)
      .filter(({ name }) => name === "drop-order")
      .slice(-1)
      .map(
        ({ lead, rest, at }) =>
          `At ${new Date(at).toISOString().slice(11, 19)} UTC, ${lead}${rest}`,
      ),
  ];
  return joinParts([
    sentences.flatMap((text) => paragraph("", text, width)),
    ...waitParts(wait, width, false),
  ]);
}

function fullWaitLines(wait: Problem, width: number): string[] {
  return joinParts([
    paragraph("", `${SEVERITIES[wait.severity]}: ${wait.brief!.finding}.`, width),
    ...waitParts(wait, width, true),
  ]);
}

/** @param isFull whether each choice also says all that it does */
function waitParts({ brief, steps }: Problem, width: number, isFull: boolean): string[][] {
  const [sides, advice, question] = factParts(brief!, width);
  const listed = brief!.cure === undefined ? steps : steps.slice(1); // `advice` has the first one
  const first = listed.find(({ choice }) => choice);
  const parts = listed.flatMap((step) => {
    if (step.choice === undefined) {
      return [stepLines([step], width + 2).map((line) => line.slice(2))];
    }
    const { member, when, loses, command, effect } = step.choice;
    const where = `To choose, run one command on ${member}'s machine. It asks first. In Kubernetes, use \`kubectl exec -it\`.`;
    const lines = [
      ...choiceLines(when, loses, command, width),
      ...(isFull ? paragraph("  ", `It ${effect}.`, width) : []),
    ];
    return step === first ? [[...question, ...paragraph("", where, width)], lines] : [lines];
  });
  return [sides, advice, ...parts];
}

const BRIEF_INCIDENTS = 4;

/**
 * A step that loses data is never shown without its alternatives. Neither is a way out that only a
 * person can choose.
 */
function briefFinding(finding: Problem, width: number): string[] {
  const [next, ...later] = finding.steps;
  if (later.length < 2 || next!.loses !== null || finding.code === "backup-other-cluster") {
    return findingLines(finding, width);
  }
  const ways = later.filter(isAlternative).length;
  const more = isAlternative(later[0]!)
    ? counted(ways, "alternative")
    : `${later.length} further steps`;
  return [...findingLines({ ...finding, steps: [next!] }, width), `  --all shows ${more}.`];
}

/** The actions of the last hour, the newest last. */
function recentActions({
  autopilot,
  time,
}: ClusterFacts): { name: string; lead: string; rest: string; at: number }[] {
  return autopilot
    .flatMap((pilot) =>
      pilot.actions.map((row) => ({
        ...actionSentence(autopilotName(pilot), row),
        name: row.name,
        at: Date.parse(row.at),
      })),
    )
    .filter(({ at }) => at >= Date.parse(time) - REPORTED_MS)
    .sort((a, b) => a.at - b.at);
}

/** The last action of the last hour, and one wait for each cause. */
function pilotSentences(facts: ClusterFacts): string[] {
  const waits = facts.autopilot.flatMap((pilot) =>
    pilot.waits
      .filter(({ needsPerson, unreached }) => !needsPerson && !(pilot.isServing && unreached))
      .map((row) => ({ ...waitSentence(autopilotName(pilot), row), name: row.name })),
  );
  return [
    ...recentActions(facts)
      .slice(-1)
      .map(
        ({ lead, at }) =>
          `Autopilot's last action, at ${new Date(at).toISOString().slice(11, 19)} UTC: ${lead}.`,
      ),
    ...groupsOf(waits, ({ name }) => name).map(
      ([first]) => `Autopilot waits: ${first!.lead}${first!.rest}`,
    ),
  ];
}

/** The most incidents in the text report; `--json` has all of them. */
const INCIDENTS_SHOWN = 30;

/** Nothing without incidents. Where there are too many, the early stalls are left out first. */
export function incidentLines(
  title: string,
  incidents: readonly Incident[],
  width: number,
): string[] {
  const byRank = incidents.toSorted(
    (a, b) => Number(b.kind === "stall") - Number(a.kind === "stall"),
  );
  const hidden = byRank.slice(0, -INCIDENTS_SHOWN);
  const lines = incidents
    .filter((incident) => !hidden.includes(incident))
    .flatMap(({ time, sentence }) =>
      paragraph(`  ${new Date(time).toISOString().slice(11, 19)} `, sentence, width),
    );
  const more = hidden.length === 0 ? [] : [`  --json shows ${hidden.length} more.`];
  return lines.length === 0 ? [] : [title, ...lines, ...more];
}

/** A table with a row for each check. */
export function checkLines(checks: ClusterReport<string>["checks"]): string[] {
  return columns(
    checks.map(({ check, result, seen }) => [check, result === "healthy" ? "ok" : result, seen]),
  );
}

/** Puts an empty line between the parts that have lines. */
export function joinParts(parts: readonly string[][]): string[] {
  return parts
    .filter((lines) => lines.length > 0)
    .flatMap((lines, i) => (i === 0 ? lines : ["", ...lines]));
}

function memberLines({ members }: ClusterFacts, hidden: readonly string[] = []): string[] {
  const heading = ["member", "ID", "endpoint", "role", "version", "applied", "db"];
  const rows = [heading, ...members.map(memberRow)].map((row) =>
    row.filter((_, i) => !hidden.includes(heading[i]!)),
  );
  return members.length === 0 ? [] : columns(rows);
}

function memberRow({ name, id, clientUrls, isLearner, state }: MemberFacts): string[] {
  if (!isKnown(state)) {
    const silence = state.isUnasked === true ? "not asked" : "no response";
    return [
      name || "-",
      id,
      clientUrls[0] ?? "-",
      clientUrls.length === 0 ? "not started" : silence,
    ];
  }
  let role = "no leader";
  if (state.isLeader) role = "leader";
  else if (isLearner) role = "learner";
  else if (state.hasLeader) role = "follower";
  return [
    name || "-",
    id,
    state.endpoint,
    role,
    versionText(state),
    String(state.appliedIndex),
    humanBytes(state.dbBytes),
  ];
}

function columns(rows: readonly (readonly string[])[]): string[] {
  return columnsTable(rows.map((row) => row.map(escapeLine))).map((line) => line.trimEnd());
}

/** A finding with its steps. */
export function findingLines({ severity, summary, steps }: Problem, width: number): string[] {
  return [
    ...paragraph("", `${SEVERITIES[severity]}: ${summary}`, width),
    ...stepLines(steps, width),
  ];
}

/**
 * Steps with their commands, numbered if there are several. An alternative has no number, and its
 * further steps are indented.
 */
export function stepLines(steps: readonly Step[], width: number): string[] {
  return steps.flatMap(({ title, loses, template = [], commands: exact }, i) => {
    const commands = [...template, ...exact];
    const next = steps.slice(0, i).some(isAlternative) ? "    Then: " : `  ${i + 1}. `;
    const start = steps.length === 1 || isAlternative(steps[i]!) ? "  " : next;
    const text = `${title}${loses === null ? "" : ` (loses ${loses})`}${commands.length === 0 ? "." : ":"}`;
    return [
      ...paragraph(start, text, width),
      ...commands.map((command) => `${" ".repeat(start.length + 2)}${command}`),
    ];
  });
}

/** Everything that was not checked, whatever the verdict is. */
export function gapLines(checks: ClusterReport<string>["checks"], width: number): string[] {
  const lines = uncheckedIn(checks).flatMap((line) => paragraph("  - ", line, width));
  return lines.length === 0 ? [] : ["Not checked:", ...lines];
}

function conclusion({ verdict, findings }: ClusterReport): string {
  if (verdict === "healthy") return "Healthy.";
  if (verdict === "incomplete") return "No problem was found, but not everything could be checked.";
  return `Not healthy: ${problemCounts(findings)}.`;
}

/** For example `1 critical problem, 2 warnings`. */
export function problemCounts(findings: readonly Problem[]): string {
  const count = (level: Severity): number =>
    findings.filter(({ severity }) => severity === level).length;
  const critical = count("critical") === 0 ? [] : [counted(count("critical"), "critical problem")];
  const warnings = count("warning") === 0 ? [] : [counted(count("warning"), "warning")];
  return [...critical, ...warnings].join(", ");
}

/** The most actions in the text report, over all members; `--json` has more. */
const ACTIONS_SHOWN = 10;

/** A title, and a sentence for each row, the newest last. Without rows it is left out. */
export interface Section {
  readonly title: string;
  readonly rows: readonly string[];
}

/**
 * The sections on autopilot's actions and waits. Waits that need a person are reported as findings
 * instead.
 */
function autopilotSections(facts: ClusterFacts): Section[] {
  const rowsOf = (
    sentenceOf: typeof actionSentence,
    select: (pilot: AutopilotFacts) => AutopilotFacts["actions"],
  ): string[] =>
    facts.autopilot
      .flatMap((pilot) => select(pilot).map((row) => ({ pilot, ...row })))
      .sort((a, b) => Date.parse(a.at) - Date.parse(b.at))
      .map(({ at, pilot, ...row }) => {
        const { lead, rest } = sentenceOf(autopilotName(pilot), row);
        return `${at.replace(/\.\d+Z$/, "Z")} ${lead}${rest}`;
      });
  return [
    {
      title: "Autopilot did lately:",
      rows: rowsOf(actionSentence, ({ actions }) => actions).slice(-ACTIONS_SHOWN),
    },
    {
      title: "Autopilot waits:",
      rows: rowsOf(waitSentence, (pilot) => plainWaits(facts, pilot)),
    },
  ].filter(({ rows }) => rows.length > 0);
}
