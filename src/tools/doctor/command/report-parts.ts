/**
 * The parts of a text report that the forms of `doctor` and `check switch` share: checks, findings,
 * steps and incidents. Each part is a list of lines. Nothing here does I/O.
 */
import { columnsTable } from "../../../base/display/columns.ts";
import { escapeLine } from "../../../base/display/control-characters.ts";
import { counted } from "../../../base/display/counted.ts";
import type { Incident } from "../../../server/reports/incidents/incidents.ts";
import { isAlternative, type Problem, type Severity, type Step } from "../cluster/finding.ts";
import { type ClusterReport, uncheckedIn } from "../cluster/judge-cluster.ts";
import { paragraph } from "../../../cli/print/wrapped-text.ts";

/** How to print a report. */
export interface TextOptions {
  /** Sentences are wrapped at this width, which may be Infinity. Commands are never wrapped. */
  readonly width: number;
  /** A sentence about the printed commands. It is left out if the report has no commands. */
  readonly hint?: string | undefined;
}

/** The word with which a finding begins. */
export const SEVERITY_LABELS: Readonly<Record<Severity, string>> = {
  critical: "Critical",
  warning: "Warning",
  note: "Note",
};

/** A text report shows at most this many incidents. `--json` has all of them. */
const INCIDENTS_SHOWN_MAX = 30;

/** Joins the parts that have lines, with an empty line between them. */
export function joinParts(parts: readonly string[][]): string[] {
  return parts
    .filter((lines) => lines.length > 0)
    .flatMap((lines, position) => (position === 0 ? lines : ["", ...lines]));
}

/** Aligns rows in columns. Control characters are escaped, since cells may come from a server. */
export function tableLines(rows: readonly (readonly string[])[]): string[] {
  const escapedRows = rows.map((row) => row.map(escapeLine));
  return columnsTable(escapedRows).map((line) => line.trimEnd());
}

/** Returns a table with a row for each check: its name, its result, and what it has seen. */
export function checkLines(checks: ClusterReport<string>["checks"]): string[] {
  return tableLines(
    checks.map(({ check, result, seen }) => [check, result === "healthy" ? "ok" : result, seen]),
  );
}

/** Lists all that was not checked, whatever the verdict is. */
export function uncheckedLines(checks: ClusterReport<string>["checks"], width: number): string[] {
  const lines = uncheckedIn(checks).flatMap((line) => paragraph("  - ", line, width));
  return lines.length === 0 ? [] : ["Not checked:", ...lines];
}

/** Returns the summary of a finding, followed by its steps. */
export function findingLines({ severity, summary, steps }: Problem, width: number): string[] {
  return [
    ...paragraph("", `${SEVERITY_LABELS[severity]}: ${summary}`, width),
    ...stepLines(steps, width),
  ];
}

/**
 * Returns the steps with their commands. The steps are numbered if there are several. An
 * alternative has no number, and the steps that belong to it are indented.
 */
export function stepLines(steps: readonly Step[], width: number): string[] {
  return steps.flatMap(({ title, loses, template = [], commands }, position) => {
    const shellLines = [...template, ...commands];
    const label = stepLabel(steps, position);
    const commandIndent = " ".repeat(label.length + 2);
    return [
      ...paragraph(label, stepHeading(title, loses, shellLines), width),
      ...shellLines.map((line) => `${commandIndent}${line}`),
    ];
  });
}

/** Returns the text before the title of a step, including its indentation. */
function stepLabel(steps: readonly Step[], position: number): string {
  if (steps.length === 1 || isAlternative(steps[position]!)) return "  ";
  const followsAlternative = steps.slice(0, position).some(isAlternative);
  return followsAlternative ? "    Then: " : `  ${position + 1}. `;
}

/** Returns a title with what the step loses. It ends with a colon if commands follow. */
export function stepHeading(
  title: string,
  loses: string | null,
  commands: readonly string[],
): string {
  const loss = loses === null ? "" : ` (loses ${loses})`;
  return `${title}${loss}${commands.length === 0 ? "." : ":"}`;
}

/**
 * Returns the title and a paragraph for each incident, or no lines if there are no incidents. If
 * there are too many, the earliest stalls are left out first, and then the earliest of the rest.
 */
export function incidentLines(
  title: string,
  incidents: readonly Incident[],
  width: number,
): string[] {
  const stallsFirst = incidents.toSorted(
    (a, b) => Number(b.kind === "stall") - Number(a.kind === "stall"),
  );
  const hidden = stallsFirst.slice(0, -INCIDENTS_SHOWN_MAX);
  const lines = incidents
    .filter((incident) => !hidden.includes(incident))
    .flatMap(({ time, sentence }) => paragraph(`  ${timeOfDay(time)} `, sentence, width));
  if (lines.length === 0) return [];

  if (hidden.length > 0) lines.push(`  --json shows ${hidden.length} more.`);
  return [title, ...lines];
}

/** Formats milliseconds since 1970 as `HH:MM:SS` in UTC. */
export function timeOfDay(ms: number): string {
  return new Date(ms).toISOString().slice(11, 19);
}

/** Returns a text such as `1 critical problem, 2 warnings`. Notes are not counted. */
export function problemCounts(findings: readonly Problem[]): string {
  const criticalCount = findings.filter(({ severity }) => severity === "critical").length;
  const warningCount = findings.filter(({ severity }) => severity === "warning").length;

  const counts: string[] = [];
  if (criticalCount > 0) counts.push(counted(criticalCount, "critical problem"));
  if (warningCount > 0) counts.push(counted(warningCount, "warning"));
  return counts.join(", ");
}
