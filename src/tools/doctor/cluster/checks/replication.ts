/**
 * The checks `leader` and `lag` of `walnut doctor`: whether all members follow one leader, and keep
 * up with it.
 */
import { counted } from "../../../../base/display/counted.ts";
import {
  type RespondingMember,
  type ClusterView,
  idsOf,
  nameOf,
  namesOf,
} from "../cluster-view.ts";
import { isKnown } from "../../../../readers/cluster/facts.ts";
import { type Outcome, type Problem, step } from "../finding.ts";

/**
 * A member lags if it is more than this many entries behind. That is a fifth of the 5,000 entries
 * that a leader keeps for slow followers. Beyond those, the leader must send its whole database.
 */
export const LAG_ENTRIES_MAX = 1000;

/** A leader's entries count as stuck once they have not reached the followers for this long. */
const STUCK_SECONDS_MIN = 2;

/**
 * A leader that has stepped down because of stuck entries is reported for this long. Stepping down
 * does not end the fault: large writes through the member still fail.
 */
const STEP_DOWN_SHOWN_SECONDS = 3_600;

/**
 * Returns the number of committed entries that a member has not applied. It counts only those that
 * were committed before the member's state was read, so that later writes do not look like lag.
 */
export function entriesBehind(cluster: ClusterView, member: RespondingMember): number {
  return Math.max(0, cluster.facts.committedBefore - member.state.appliedIndex);
}

/** Reports members without a leader, several leaders, and a leader whose entries are stuck. */
export function checkLeader(cluster: ClusterView): Outcome {
  const leaders = cluster.responding.filter(({ state }) => state.isLeader);
  const leaderless = cluster.responding.filter(({ state }) => !state.hasLeader);
  const gaps = cluster.gaps();

  // If no member has a leader, the check `quorum` has the steps.
  if (leaderless.length === cluster.responding.length) {
    const summary = "No member that responds has a leader.";
    const members = idsOf(leaderless);
    return {
      seen: "none",
      gaps,
      findings: [{ code: "no-leader", severity: "critical", members, summary, steps: [] }],
    };
  }

  return {
    seen: leaders.length === 0 ? "a member that has not responded" : namesOf(leaders),
    findings: [
      ...(leaders.length > 1 ? [severalLeadersProblem(cluster, leaders)] : []),
      ...cluster.responding.flatMap((member) => maybeStuckEntriesProblem(cluster, member) ?? []),
      ...leaderless.map((member) => cutOffProblem(cluster, member)),
    ],
    gaps,
  };
}

/**
 * Reports a member whose heartbeats reach the other members while its entries do not, now or within
 * the last hour. That happens on a network which drops only large packets.
 */
function maybeStuckEntriesProblem(
  cluster: ClusterView,
  member: RespondingMember,
): Problem | undefined {
  const { stuckSeconds, steppedDownAt } = member.state.replication;
  const name = nameOf(member);
  const cause = "its heartbeats reach the other members, but its entries do not";
  const advice = `Check that large packets pass from ${name} to the others, for example with ping -M do -s 1472`;
  const problem = { members: [member.id], steps: [step(advice)] };

  if (stuckSeconds >= STUCK_SECONDS_MIN && member === cluster.leader) {
    const summary = `No write has succeeded for ${Math.round(stuckSeconds)} seconds. ${name} leads, and ${cause}.`;
    return { ...problem, code: "entries-stuck", severity: "critical", summary };
  }

  // `steppedDownAt` is in seconds since 1970. It is 0, and so long ago, if that never happened.
  const secondsSinceStepDown = Date.parse(cluster.facts.time) / 1000 - steppedDownAt;
  if (secondsSinceStepDown > STEP_DOWN_SHOWN_SECONDS) return undefined;
  const summary = `${name} gave up the leadership within the last hour, because ${cause}.`;
  return { ...problem, code: "entries-were-stuck", severity: "warning", summary };
}

function severalLeadersProblem(
  cluster: ClusterView,
  leaders: readonly RespondingMember[],
): Problem {
  const listCommands = leaders.map((leader) => cluster.command(["member", "list"], [leader]));
  return {
    code: "several-leaders",
    severity: "critical",
    members: idsOf(leaders),
    summary: `${namesOf(leaders)} each claim to be the leader.`,
    steps: [
      cluster.checkAgain("That can last for a moment after an election. Check again"),
      step(
        "If it stays, the cluster is split, and each side accepts writes. See who is on which side, and stop one side, which gives up its writes",
        ...listCommands,
      ),
    ],
  };
}

function cutOffProblem(cluster: ClusterView, member: RespondingMember): Problem {
  const name = nameOf(member);
  const atUrls = member.peerUrls.length === 0 ? "" : ` at ${member.peerUrls.join(", ")}`;
  return {
    code: "member-cut-off",
    severity: "warning",
    members: [member.id],
    summary: `${name} has no leader, although other members have one. Its clients cannot write.`,
    steps: [
      cluster.checkAgain(
        `Make sure that ${name} reaches the other members, and that they reach it${atUrls}: its log says why not. Then check again`,
      ),
    ],
  };
}

/** Reports members that are far behind, or that cannot serve a read although other members can. */
export function checkLag(cluster: ClusterView): Outcome {
  const largestLag = Math.max(
    ...cluster.responding.map((member) => entriesBehind(cluster, member)),
  );
  return {
    seen: `at most ${counted(largestLag, "entry", "entries")}`,
    findings: cluster.responding.flatMap((member) => maybeLagProblem(cluster, member) ?? []),
    gaps: cluster.gaps(),
  };
}

function maybeLagProblem(cluster: ClusterView, member: RespondingMember): Problem | undefined {
  const { read, hasLeader } = member.state;
  const lag = entriesBehind(cluster, member);

  // Other checks report a read that fails for lack of a leader or of a quorum.
  const shouldServe = hasLeader && cluster.serving.length > 0;
  const readFailure = shouldServe && isKnown(read) ? read.failure : null;
  if (lag <= LAG_ENTRIES_MAX && readFailure === null) return undefined;

  const name = nameOf(member);
  const clauses: string[] = [];
  if (lag > 0) clauses.push(`is ${counted(lag, "entry", "entries")} behind`);
  if (readFailure !== null) clauses.push(`has not served a linearizable read: ${readFailure}`);
  return {
    code: "member-lags",
    severity: "warning",
    members: [member.id],
    summary: `${name} ${clauses.join(", and ")}.`,
    steps: [
      cluster.checkAgain(
        `If ${name} does not catch up, read its log and that of the leader. Check again`,
      ),
    ],
  };
}
