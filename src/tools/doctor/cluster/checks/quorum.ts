/**
 * The check `quorum` of `walnut doctor`: whether a majority of the voters works together, and how
 * to regain the quorum if not.
 *
 * One linearizable read proves the quorum. Members that do not respond do not disprove it, because
 * only this machine may be unable to reach them. If no member serves a read, the check tells these
 * cases apart, because `--force-new-cluster` is right only in the last of them:
 *
 * - `no-answer`: No member responds.
 * - `reads-fail`: There is a leader, but reads fail.
 * - `no-election`: Enough members run, or autopilot (`autopilot.ts`) shows another cause, but there
 *   is no leader.
 * - `quorum-unknown`, `quorum-lost`: Too few voters respond. `lost-quorum.ts` has the steps.
 */
import { counted } from "../../../../base/display/counted.ts";
import { BLOCKING_WAITS, matchesCode } from "../causes.ts";
import { type ClusterView, idsOf, autopilotName } from "../cluster-view.ts";
import { isKnown, type JournalWait, type Unknown } from "../../../../readers/cluster/facts.ts";
import { type Outcome, type Problem, type Step, step } from "../finding.ts";
import { READ_WAIT_REASON_STEP } from "./autopilot.ts";
import { lostQuorumProblem, offersToContinue, OR_REPAIR_NETWORK } from "./lost-quorum.ts";

export function checkQuorum(cluster: ClusterView): Outcome {
  if (cluster.responding.length === 0) return { seen: "", findings: [noResponseProblem(cluster)] };

  const hasList = cluster.facts.listProblem === null;
  const doesMajorityRespond = hasList && cluster.respondingVoters.length >= cluster.majority;
  const seen = describeResponses(cluster);

  // A member counts as serving if it has served a linearizable read.
  if (cluster.serving.length > 0) {
    return { seen: hasList && !doesMajorityRespond ? "a quorum has confirmed a read" : seen };
  }
  if (cluster.responding.some(({ state }) => state.hasLeader)) {
    return checkFailedReads(cluster, seen);
  }

  const waits = cluster.facts.autopilot.flatMap((autopilot) => autopilot.waits);
  if (waits.some(blocksElection)) {
    return { seen, findings: [blockedElectionProblem(cluster, waits)] };
  }

  // Of the members that reach each other, only one offers `walnut autopilot continue`, which goes
  // on without the missing members. So several offers show that members run with their data, but
  // are cut off from each other.
  if (doesMajorityRespond || offersToContinue(cluster).length > 1) {
    return { seen, findings: [noElectionProblem(cluster, doesMajorityRespond)] };
  }
  return { seen, findings: [lostQuorumProblem(cluster, seen)] };
}

function describeResponses(cluster: ClusterView): string {
  if (cluster.facts.listProblem !== null) {
    return counted(cluster.responding.length, "member responds", "members respond");
  }
  const voters = counted(cluster.voters.length, "voter responds", "voters respond");
  return `${cluster.respondingVoters.length} of ${voters}, ${cluster.majority} needed`;
}

/** Reports that no member responds. Some processes may still report that their autopilot waits. */
function noResponseProblem(cluster: ClusterView): Problem {
  const { strayEndpoints, members, autopilot } = cluster.facts;
  const waiting = autopilot.filter(({ isServing }) => !isServing);
  const failures = [
    ...members
      .filter(({ id }) => !waiting.some(({ memberId }) => memberId === id))
      .map(({ state }) => state),
    ...strayEndpoints
      .filter((stray) => !waiting.some(({ endpoint }) => endpoint === stray.endpoint))
      .map(({ answer }) => answer),
  ].filter((fact): fact is Unknown => !isKnown(fact));
  const reasons = failures.map(({ unknown }) => unknown);

  const problem = { code: "no-answer", severity: "critical", members: [] } as const;
  if (waiting.length === 0) {
    const summary = `No member responds: ${reasons.join("; ")}.`;
    return { ...problem, summary, steps: connectionSteps(cluster, failures) };
  }
  const waitReason = `autopilot waits on ${waiting.map(autopilotName).join(", ")}`;
  const summary = `No member serves: ${[waitReason, ...reasons].join("; ")}.`;
  return { ...problem, summary, steps: waitingClusterSteps(cluster) };
}

/** Returns the steps for a cluster of which no process responds, by how the connections failed. */
function connectionSteps(cluster: ClusterView, failures: readonly Unknown[]): Step[] {
  const faults = failures.map(({ connection }) => connection);
  if (faults.length > 0 && faults.every((fault) => fault === "tls")) {
    return [
      step("The members are running, but TLS fails. Correct that as described, and check again"),
    ];
  }
  if (faults.includes("other-protocol")) {
    return [
      step(
        "A port has another protocol. Correct the URL, or free the port: `ss -ltnp` names its program",
      ),
    ];
  }

  const readLogs = step(
    "The cause is unknown. Read the members' logs: one that has started without a quorum does not respond, as when it has ignored a left-over --force-new-cluster",
  );
  return [
    faults.includes("refused") ? cluster.startStep([]) : readLogs,
    step(
      "Or, if a majority is lost for good, stop the others and run `walnut doctor` on their data directories",
    ),
  ];
}

/** Returns the steps for a cluster in which every process that runs is waiting. */
function waitingClusterSteps(cluster: ClusterView): Step[] {
  // These are the members on autopilot's list of members that it cannot reach.
  const names = cluster.unreachedNames;
  if (names === undefined) {
    return [cluster.absentNames.length > 0 ? cluster.startStep() : READ_WAIT_REASON_STEP];
  }

  const takeOffList = `Or, if a machine is gone for good, take ${names} off the list of members on the others. Empty members then restore their backup, if they have one`;
  return [
    cluster.startStep([names], OR_REPAIR_NETWORK),
    { ...step(takeOffList), loses: `any writes that are only on ${names}` },
  ];
}

/**
 * Judges a cluster that has a leader, but has served no read. If no read could be tried, the quorum
 * only counts as not checked.
 */
function checkFailedReads(cluster: ClusterView, seen: string): Outcome {
  const failures = cluster.responding.flatMap(({ state: { read } }) =>
    isKnown(read) ? [read.failure] : [],
  );
  if (failures.length === 0) {
    return { seen, gaps: cluster.gaps(({ read }) => read, cluster.responding) };
  }

  const problem: Problem = {
    code: "reads-fail",
    severity: "critical",
    members: [],
    summary: `There is a leader, but no member has served a linearizable read: ${failures[0]}.`,
    steps: [cluster.checkAgain("Read the leader's log, and check again")],
  };
  return { seen, findings: [problem] };
}

/**
 * Whether a wait of autopilot explains why there is no leader. A wait is a reason why autopilot
 * cannot act, and its choices are the commands that it offers to a person. In the wait `no-answer`,
 * a member waits for other members to respond. If that wait has a choice, the member is the only
 * voter, and does not start without them.
 */
function blocksElection({ name, choices = [] }: JournalWait): boolean {
  return matchesCode(BLOCKING_WAITS, name) || (name === "no-answer" && choices.length > 0);
}

function blockedElectionProblem(cluster: ClusterView, waits: readonly JournalWait[]): Problem {
  const cause = waits.some(({ name }) => name === "peer-tls")
    ? "a peer certificate is rejected"
    : "autopilot waits";
  return {
    code: "no-election",
    severity: "critical",
    members: idsOf(cluster.responding),
    summary: `There is no leader, because ${cause}. Writes and linearizable reads fail.`,
    steps: cluster.absentNames.length > 0 ? [cluster.startStep()] : [],
  };
}

/** Reports members that run, but do not reach each other. */
function noElectionProblem(cluster: ClusterView, doesMajorityRespond: boolean): Problem {
  const voters = cluster.respondingVoters;
  const urls = voters.flatMap(({ peerUrls }) => peerUrls).join(", ") || "their peer URLs";
  const opening = doesMajorityRespond
    ? "A majority of the voters is running, but has"
    : "Several members run with their data, but do not reach each other, and have";
  const readLogs = `Read in their logs why the members do not reach each other at ${urls}. Then check again`;
  return {
    code: "no-election",
    severity: "critical",
    members: idsOf(voters),
    summary: `${opening} elected no leader. Writes and linearizable reads fail.`,
    steps: [cluster.checkAgain(readLogs)],
  };
}
