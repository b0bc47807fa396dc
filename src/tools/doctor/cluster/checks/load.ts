/**
 * The check `load` of `walnut doctor`: whether the members cope with their load. It reports writes
 * that keep failing, too little CPU time, and too many open files.
 */
import { counted } from "../../../../base/display/counted.ts";
import { RECENT_MINUTES } from "../../../../base/limits.ts";
import { type RespondingMember, type ClusterView, nameOf } from "../cluster-view.ts";
import { isKnown, type Load, type MemberFacts } from "../../../../readers/cluster/facts.ts";
import { type Outcome, type Problem, type Step, step } from "../finding.ts";

/**
 * A member counts the recent minutes in which a proposal has failed, and the minutes in which its
 * event loop has lagged. These are the lowest counts for which the alerts `WalnutWritesFail` and
 * `WalnutTooLittleCpu` fire. A start or a single election stays below them.
 */
const FAILING_MINUTES_MIN = 3;
const LAGGING_MINUTES_MIN = 10;

const OPEN_FILES_SHARE_MAX = 0.8;

/** Whether the member's metrics show its load. The check applies if those of any member do. */
export function showsLoad({ state }: MemberFacts): boolean {
  return isKnown(state) && isKnown(state.load);
}

export function checkLoad(cluster: ClusterView): Outcome {
  const loads = cluster.responding.flatMap((member) =>
    isKnown(member.state.load) ? [{ member, load: member.state.load }] : [],
  );
  const failedWrites = loads.reduce((total, { load }) => total + load.failedWrites, 0);
  return {
    seen:
      failedWrites === 0
        ? "no failed writes"
        : `${counted(failedWrites, "failed write")} since the members started`,
    findings: loads.flatMap(({ member, load }) => loadProblems(cluster, member, load)),
    gaps: cluster.gaps(({ load }) => load),
  };
}

function loadProblems(
  cluster: ClusterView,
  member: RespondingMember,
  { recent, files }: Load,
): Problem[] {
  const name = nameOf(member);
  const topStep = (title: string): Step => step(title, cluster.command(["top"], [member]));
  const problems: Problem[] = [];

  if (recent !== null && recent.failingMinutes >= FAILING_MINUTES_MIN) {
    problems.push({
      code: "writes-fail",
      severity: "warning",
      members: [member.id],
      summary: `Writes through ${name} timed out ${minutesText(recent.failingMinutes)}.`,
      steps: [topStep("Read its log, and see what its clients do")],
    });
  }

  if (recent !== null && recent.laggingMinutes >= LAGGING_MINUTES_MIN) {
    problems.push({
      code: "too-little-cpu",
      severity: "warning",
      members: [member.id],
      summary: `${name} has too little CPU time: its work waited for more than 100 ms ${minutesText(recent.laggingMinutes)}.`,
      steps: [
        step(`Raise the CPU limit of ${name}, or move other programs off its machine`),
        topStep("If it already uses a whole core, see which clients cause the load"),
      ],
    });
  }

  if (files !== null && files.open > files.max * OPEN_FILES_SHARE_MAX) {
    problems.push({
      code: "many-open-files",
      severity: "warning",
      members: [member.id],
      summary: `${name} has ${files.open} of at most ${files.max} files open. At the limit, it rejects new connections.`,
      steps: [
        step(
          "Look for a client that does not close its connections, or raise the limit (LimitNOFILE, or ulimit -n)",
        ),
      ],
    });
  }
  return problems;
}

function minutesText(minutes: number): string {
  return `in ${Math.min(minutes, RECENT_MINUTES)} of the last ${RECENT_MINUTES} minutes`;
}
