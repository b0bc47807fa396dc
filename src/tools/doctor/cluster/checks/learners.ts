/**
 * The check `learners` of `walnut doctor`: whether a learner is ready for its promotion. A learner
 * may be a standby on purpose, so the finding has the lowest severity, `note`. The check `lag`
 * reports the learners that are behind.
 */
import { counted } from "../../../../base/display/counted.ts";
import { type RespondingMember, type ClusterView, nameOf, namesOf } from "../cluster-view.ts";
import type { MemberFacts } from "../../../../readers/cluster/facts.ts";
import { type Outcome, type Problem, step } from "../finding.ts";
import { entriesBehind, LAG_ENTRIES_MAX } from "./replication.ts";

/** As in etcd, a leader promotes only a learner that has at least this share of its log. */
const PROMOTION_LOG_SHARE = 0.9;

export function checkLearners(cluster: ClusterView): Outcome {
  const learners = cluster.facts.members.filter(({ isLearner }) => isLearner);
  const readyLearners = cluster.responding.filter(
    (member) => member.isLearner && member.state.hasLeader && hasCaughtUp(cluster, member),
  );
  const hasQuorum = cluster.serving.length > 0;
  return {
    seen: describeLearners(cluster, learners),
    findings: hasQuorum ? readyLearners.map((learner) => promotionNote(cluster, learner)) : [],
    gaps: cluster.gaps(undefined, learners),
  };
}

function describeLearners({ facts }: ClusterView, learners: readonly MemberFacts[]): string {
  if (learners.length > 0) return `${counted(learners.length, "learner")}: ${namesOf(learners)}`;
  return facts.listProblem === null ? "none" : "";
}

function hasCaughtUp(cluster: ClusterView, learner: RespondingMember): boolean {
  // `committedBefore` is the highest commit index that any member had when the check began.
  const hasEnoughOfLog =
    learner.state.appliedIndex >= PROMOTION_LOG_SHARE * cluster.facts.committedBefore;
  return hasEnoughOfLog && entriesBehind(cluster, learner) <= LAG_ENTRIES_MAX;
}

function promotionNote(cluster: ClusterView, learner: RespondingMember): Problem {
  const lag = entriesBehind(cluster, learner);
  const progress =
    lag === 0
      ? "has caught up"
      : `is ${counted(lag, "entry", "entries")} behind, which is close enough`;
  // Autopilot (`autopilot.ts`) may manage the members, by a list of those that should exist.
  const promotion = cluster.managesMembers
    ? cluster.checkAgain(
        "Autopilot promotes it if it is on the list, and removes it otherwise. Check again",
      )
    : step("Promote it", cluster.command(["member", "promote", learner.id], cluster.contacts()));
  return {
    code: "learner-ready",
    severity: "note",
    members: [learner.id],
    summary: `The learner ${nameOf(learner)} ${progress}. It does not vote until it is promoted.`,
    steps: [promotion],
  };
}
