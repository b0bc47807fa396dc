/**
 * The check `alarms` of `walnut doctor` reports etcd's alarms NOSPACE and CORRUPT, which stop
 * writes until they are cleared.
 */
import { type ClusterView, idsOf, namesOf } from "../cluster-view.ts";
import { isKnown } from "../../../../readers/cluster/facts.ts";
import { type Outcome, type Problem, type Step, step } from "../finding.ts";
import { checkHashes } from "./hashes.ts";
import { freeSpaceSteps } from "./space.ts";

/** Reports each type of active alarm. Alarms are replicated, so one member's report is enough. */
export function checkAlarms(cluster: ClusterView): Outcome {
  const areAlarmsKnown = cluster.responding.some(({ state }) => isKnown(state.alarms));
  if (!areAlarmsKnown) {
    return { seen: "", gaps: cluster.gaps(({ alarms }) => alarms, cluster.responding) };
  }

  const types = [...new Set(cluster.alarms.map(({ type }) => type))].sort();
  return {
    seen: types.join(", ") || "none",
    findings: types.map((type) => alarmProblem(cluster, type)),
  };
}

function alarmProblem(cluster: ClusterView, type: string): Problem {
  const alarms = cluster.alarms.filter((alarm) => alarm.type === type);
  const members = cluster.facts.members.filter(({ id }) =>
    alarms.some(({ member }) => member === id),
  );
  const forMembers = members.length === 0 ? "" : ` for ${namesOf(members)}`;
  const effect = type === "NOSPACE" ? "only reads and deletions are served" : "writes are rejected";
  return {
    code: `alarm-${type.toLowerCase()}`,
    severity: "critical",
    members: idsOf(members),
    summary: `The alarm ${type} is raised${forMembers}: ${effect}.`,
    steps: alarmSteps(cluster, type),
  };
}

function alarmSteps(cluster: ClusterView, type: string): Step[] {
  // Only a cluster with a leader can clear an alarm.
  if (!cluster.responding.some(({ state }) => state.hasLeader)) return [];
  return type === "NOSPACE" ? noSpaceSteps(cluster) : corruptSteps(cluster);
}

function noSpaceSteps(cluster: ClusterView): Step[] {
  // `alarm disarm` clears all alarms, and a corrupt cluster rejects a compaction.
  if (cluster.hasAlarm("CORRUPT")) {
    return [cluster.checkAgain("Deal with the alarm CORRUPT first. Then check again")];
  }
  return freeSpaceSteps(cluster, disarmStep(cluster, "Clear the alarm"));
}

/** Advises clearing the alarm CORRUPT only if the hashes of all voters are known to be equal. */
function corruptSteps(cluster: ClusterView): Step[] {
  // A gap is something that a check could not read, here the hash of a voter.
  const { findings = [], gaps = [] } = checkHashes(cluster);

  // If the members differ, the finding of the check `hashes` has the steps.
  if (findings.length > 0) return [];
  if (gaps.length > 0) {
    return [
      cluster.checkAgain(
        "Do not clear the alarm before the hashes of all voters are compared, which needs root. Check again",
      ),
    ];
  }
  return [disarmStep(cluster, "The hashes of all voters are equal now. Clear the alarm")];
}

function disarmStep(cluster: ClusterView, title: string): Step {
  return step(title, cluster.command(["alarm", "disarm"], cluster.contacts()));
}
