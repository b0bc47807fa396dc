/** Formats the report of `check switch` as text and as JSON. Nothing here does I/O. */
import { escapeLine } from "../../../base/display/control-characters.ts";
import { isKnown } from "../../../readers/cluster/facts.ts";
import type { Step } from "../../doctor/cluster/finding.ts";
import type { ClusterReport } from "../../doctor/cluster/judge-cluster.ts";
import {
  checkLines,
  findingLines,
  joinParts,
  problemCounts,
  stepLines,
  type TextOptions,
  uncheckedLines,
} from "../../doctor/command/report-parts.ts";
import type { SwitchFacts } from "./facts.ts";
import type { Plan } from "./plan.ts";

/** The report, as `--json` prints it. */
export interface SwitchReport extends Plan, Omit<ClusterReport<string>, "verdict"> {
  readonly verdict: "ready" | "incomplete" | "warning" | "critical";
  readonly pid: number;
  readonly service: SwitchFacts["service"]["kind"];
  /** Null if the member has not responded, or was not asked because its settings are rejected. */
  readonly member: { readonly name: string; readonly id: string; readonly version: string } | null;
}

/** Combines the results of the checks with the plan. */
export function switchReport(
  { etcd, service, member }: SwitchFacts,
  judged: ClusterReport<string>,
  plan: Plan,
): SwitchReport {
  const own = isKnown(member) ? member.own : undefined;
  return {
    pid: etcd.pid,
    service: service.kind,
    member: own === undefined ? null : { name: own.name, id: own.id, version: own.state.version },
    ...judged,
    verdict: judged.verdict === "healthy" ? "ready" : judged.verdict,
    ...plan,
  };
}

/** Returns the report as lines of text. The verdict is the last line. */
export function switchText(report: SwitchReport, { width, hint }: TextOptions): string[] {
  const { checks, findings, verdict } = report;
  const section = (title: string, steps: readonly Step[]): string[] =>
    steps.length === 0 ? [] : [title, ...stepLines(steps, width)];
  const switchTitle =
    verdict === "ready"
      ? "To switch this member:"
      : "To switch this member, after you have dealt with the above:";
  const showsHint = hint !== undefined && report.switch.length > 0;

  return joinParts([
    [escapeLine(heading(report))],
    checkLines(checks),
    ...findings.map((finding) => findingLines(finding, width)),
    uncheckedLines(checks, width),
    section(switchTitle, report.switch),
    section("To go back:", report.goBack),
    showsHint ? [hint] : [],
    [conclusion(report)],
  ]);
}

function heading({ pid, member }: SwitchReport): string {
  if (member === null) return `Process ${pid}`;
  return `Member ${member.name || member.id}, etcd ${member.version}, process ${pid}`;
}

function conclusion({ verdict, findings }: SwitchReport): string {
  switch (verdict) {
    case "ready":
      return "Ready.";
    case "incomplete":
      return "No problem was found, but not everything could be checked.";
    case "warning":
      return `Ready only when you have dealt with ${problemCounts(findings)}.`;
    case "critical":
      return `Not ready: ${problemCounts(findings)}.`;
  }
}
