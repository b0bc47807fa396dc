/** What autopilot cannot settle without a person. */
import { type ClusterView, counted, pilotName } from "../cluster-view.js";
import type { PilotFacts } from "../facts.js";
import { type Outcome, type Problem, step } from "../finding.js";

/** Members that wait for the same reason share a finding. */
export function checkAutopilot(cluster: ClusterView): Outcome {
  const pilots = cluster.facts.autopilot;
  const waits = pilots.flatMap((pilot) => pilot.waits.map((wait) => ({ pilot, ...wait })));
  const byReason = new Map<string, typeof waits>();
  for (const wait of waits.filter(({ needsPerson }) => needsPerson)) {
    const key = wait.reason ?? wait.name;
    byReason.set(key, [...(byReason.get(key) ?? []), wait]);
  }
  const findings = [...byReason.values()].map((same): Problem => {
    const { name, reason } = same[0]!;
    const waiting: PilotFacts[] = same.map(({ pilot }) => pilot);
    const start = `Autopilot on ${waiting.map(pilotName).join(", ")} waits for a person`;
    return {
      code: `autopilot-${name}`,
      severity: "warning",
      members: waiting.flatMap(({ memberId }) => memberId ?? []),
      summary: reason === null ? `${start} (${name}).` : `${start}: ${reason}.`,
      steps: reason === null ? [step('The reason and the way out are in the log there, at "autopilot waits"')] : [],
    };
  });
  const state = waits.length === 0 ? "nothing to do" : counted(waits.length, "wait");
  return { seen: `on ${counted(pilots.length, "member")}, ${state}`, findings };
}
