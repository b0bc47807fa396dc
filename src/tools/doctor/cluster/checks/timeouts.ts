/**
 * The check `timeouts` of `walnut doctor`: whether the members have the same election timeout and
 * heartbeat interval. Only Walnut reports these settings.
 */
import { groupsOf } from "../../../../base/majority.ts";
import { type RespondingMember, type ClusterView, idsOf, namesOf } from "../cluster-view.ts";
import { isKnown, type MemberFacts } from "../../../../readers/cluster/facts.ts";
import { type Outcome, step } from "../finding.ts";

/** Whether a member has reported its timeouts. The check applies if at least two members have. */
export function showsTimeouts({ state }: MemberFacts): boolean {
  return isKnown(state) && state.timeouts !== null;
}

export function checkTimeouts(cluster: ClusterView): Outcome {
  const members = cluster.responding.filter(showsTimeouts);
  const groups = groupsOf(members, timeoutFlagsOf);
  const gaps = cluster.gaps();
  if (groups.length === 1) return { seen: `equal on ${namesOf(members)}`, gaps };

  const settings = groups.map((group) => `${timeoutFlagsOf(group[0]!)} on ${namesOf(group)}`);
  const summary = `The members have different timeouts, which can cause needless elections and slow failovers: ${settings.join("; ")}.`;
  const steps = [
    step("Give all members the same values, and restart those that change, one at a time"),
  ];
  return {
    seen: "differ",
    findings: [
      { code: "timeouts-differ", severity: "warning", members: idsOf(members), summary, steps },
    ],
    gaps,
  };
}

/** Writes the timeouts that a member has reported as the flags that set them. */
function timeoutFlagsOf({ state: { timeouts } }: RespondingMember): string {
  return `--election-timeout=${timeouts!.electionMs} --heartbeat-interval=${timeouts!.heartbeatMs}`;
}
