/**
 * The check `members` of `walnut doctor`: whether every listed member runs, and every endpoint
 * belongs to a member. It also reports calls from another cluster (`rejected-peers.ts`) and wrong
 * peer URLs (`peer-urls.ts`).
 *
 * A member that does not respond is called "silent". Its removal is offered only as an alternative
 * to starting it, and never for a member to which another member is connected. A member is
 * "waiting" if its process runs with autopilot (`autopilot.ts`), but does not serve yet. An
 * endpoint that belongs to no listed member is a "stray".
 */
import { type ClusterView, nameOf, autopilotName } from "../cluster-view.ts";
import {
  isKnown,
  isUnasked,
  type MemberFacts,
  type StrayEndpoint,
  type Unknown,
} from "../../../../readers/cluster/facts.ts";
import { type Outcome, type Problem, type Step, step } from "../finding.ts";
import { READ_WAIT_REASON_STEP } from "./autopilot.ts";
import { isDamaged } from "./lost-write.ts";
import { checkPeerUrls } from "./peer-urls.ts";
import { checkRejectedPeers } from "./rejected-peers.ts";

/** The title of the step that follows the addition of a learner. Its command is `walnut doctor`. */
export const PROMOTE_TITLE = "When it runs, promote it with the command that this prints";

/** With autopilot, a member leaves the cluster when it is no longer on autopilot's list. */
const TAKE_OFF_LIST = step("Or, if it is to leave the cluster, take it off the list of members");

export function checkMembers(cluster: ClusterView): Outcome {
  const { facts } = cluster;
  const peerUrls = checkPeerUrls(cluster);
  const rejectedPeers = checkRejectedPeers(cluster);

  // A member that could not be asked is only listed as not checked, unless something shows that it
  // does not serve.
  const notServing = cluster.silent.filter(
    (member) => !cluster.isUnchecked(member) || cluster.isWaiting(member),
  );
  const problems = [
    ...notServing.map((member) => silentMemberProblem(cluster, member)),
    ...facts.strayEndpoints.map((stray) => strayEndpointProblem(cluster, stray)),
    ...rejectedPeers.findings,
    ...peerUrls.findings,
  ];
  // A waiting process may have been found both as a member and at a stray endpoint.
  const findings = problems.filter(
    ({ summary }, i) => problems.findIndex((problem) => problem.summary === summary) === i,
  );

  const gaps: string[] = [];
  if (facts.loginProblem !== null) {
    gaps.push(`as the user, who could not log in: ${facts.loginProblem}`);
  }
  if (facts.listProblem !== null) gaps.push(`the member list: ${facts.listProblem}`);
  gaps.push(...cluster.unaskedGaps, ...rejectedPeers.gaps, ...peerUrls.gaps);

  const limits = [...rejectedPeers.limits, ...peerUrls.limits];
  return { seen: describeResponses(cluster), findings, gaps, limits };
}

function describeResponses(cluster: ClusterView): string {
  if (cluster.facts.listProblem !== null) return "";
  if (cluster.silent.length === 0) return "all respond";
  return `${cluster.responding.length} of ${cluster.facts.members.length} respond`;
}

function silentMemberProblem(cluster: ClusterView, member: MemberFacts): Problem {
  const name = nameOf(member);
  if (cluster.isWaiting(member)) return waitingProblem(name, [member.id]);
  // A member publishes its client URLs at its first start.
  if (member.clientUrls.length === 0) return neverStartedProblem(cluster, member);

  const reason = reasonOfSilence(cluster, member);
  const warning = { severity: "warning", members: [member.id] } as const;

  // A connected member may be part of the quorum, so its removal is not offered.
  if (cluster.isConnected(member)) {
    const summary = `${name} is connected to other members, but does not respond: ${reason}.`;
    return {
      code: "member-unreachable",
      ...warning,
      summary,
      steps: [reviveStep(cluster, member)],
    };
  }

  let summary = isUnasked(member)
    ? `No member that responds has a connection to ${name}.`
    : `${name} does not respond: ${reason}.`;

  // Without a quorum the membership cannot be changed, and the check `quorum` has the steps.
  const hasQuorum = cluster.serving.length > 0;
  if (!hasQuorum) return { code: "member-down", ...warning, summary, steps: [] };

  if (!member.isLearner && hasNoSpareVoter(cluster)) {
    summary += " If one more voter fails, the quorum is lost.";
  }
  const steps = [reviveStep(cluster, member), ...replaceSteps(cluster, member)];
  return { code: "member-down", ...warning, summary, steps };
}

/**
 * Returns the error of the request to a silent member. Such an error ends with a guess at the
 * cause. If the real cause is known, the guess would contradict it, and is cut off.
 */
function reasonOfSilence(cluster: ClusterView, member: MemberFacts): string {
  const { unknown: error } = member.state as Unknown;
  const isCauseKnown =
    cluster.hasLateClock(member) || cluster.maybeOtherAuthority(member) !== undefined;
  return isCauseKnown ? error.split(/[.,] /)[0]! : error;
}

/** Whether the working voters are just a majority, and no silent voter may be working as well. */
function hasNoSpareVoter(cluster: ClusterView): boolean {
  const working = cluster.respondingVoters.filter(
    ({ state }) => state.hasLeader && !state.isStalled,
  );
  return working.length === cluster.majority && cluster.doubtfulVoters.length === 0;
}

function waitingProblem(name: string, memberIds: readonly string[]): Problem {
  const summary = `${name} runs with autopilot, but does not serve yet.`;
  return {
    code: "member-waits",
    severity: "warning",
    members: memberIds,
    summary,
    steps: [READ_WAIT_REASON_STEP],
  };
}

/** Returns the step that brings a silent member back, according to what its port has shown. */
export function reviveStep(cluster: ClusterView, member: MemberFacts): Step {
  const name = nameOf(member);
  const urls = member.clientUrls.join(", ");
  const { connection } = member.state as Unknown;
  const advise = (title: string): Step => cluster.checkAgain(`${title}. Then check again`);

  // TLS fails, and the member's certificate shows why.
  if (cluster.hasLateClock(member)) {
    return advise(`Correct the clock of ${name}: its certificate shows that it is behind`);
  }
  const authority = cluster.maybeOtherAuthority(member);
  if (authority !== undefined) {
    const files = cluster.hasClusterDir === true ? "cluster directory" : "authorities";
    const evidence = `its certificate is from ${authority}, and the other members use another authority`;
    return advise(`Copy the current ${files} to ${name}: ${evidence}`);
  }

  if (isUnasked(member)) return cluster.startStep([name], ", or repair its network");

  // The member's process runs.
  if (connection === "tls") {
    return advise(`${name} runs, but TLS fails. Read its log, at "rejected connection"`);
  }
  if (cluster.isConnected(member)) {
    const { leader } = cluster;
    if (leader !== undefined && isDamaged(leader)) {
      return advise(
        `Move the leadership first: ${name} may wait for a snapshot, which ${nameOf(leader)} cannot give it`,
      );
    }
    return advise(`The cause is unknown. Read the log of ${name}, and try ${urls} there`);
  }

  // Nothing shows that it runs. Its port is closed, or another program may have the port.
  if (connection === "refused") return cluster.startStep([name]);
  const hasStrayAtUrl = cluster.facts.strayEndpoints.some(({ endpoint }) =>
    member.clientUrls.includes(endpoint),
  );
  if (connection === "other-protocol" || hasStrayAtUrl) {
    return advise(
      `Free the port of ${urls} if \`ss -ltnp\` shows another program there, and start ${name}`,
    );
  }
  return advise(
    `The cause is unknown. Read the log of ${name}, and see there with \`ss -ltnp\` who has its port`,
  );
}

/** Returns the alternatives for a member that is down, and whose data may be lost. */
function replaceSteps(cluster: ClusterView, member: MemberFacts): Step[] {
  const name = nameOf(member);
  if (cluster.managesMembers) {
    return [
      step(`Or, if its data is lost, start ${name} ${emptyStartClause(cluster)}`),
      TAKE_OFF_LIST,
    ];
  }

  const contacts = cluster.contacts();
  const remove = cluster.command(["member", "remove", member.id], contacts);
  return [
    step(`Or, only if ${name} or its data is lost for good, remove it`, remove),
    cluster.addAgainStep(member, contacts),
    cluster.checkAgain(PROMOTE_TITLE),
  ];
}

/** Says how to start a member so that autopilot adds it. A cluster directory enables autopilot. */
function emptyStartClause({ hasClusterDir }: ClusterView): string {
  return `with ${hasClusterDir === true ? "" : "--autopilot and "}a new, empty data directory: it joins by itself`;
}

function neverStartedProblem(cluster: ClusterView, member: MemberFacts): Problem {
  return {
    code: "member-not-started",
    severity: "warning",
    members: [member.id],
    summary: `Member ${nameOf(member)} (${member.peerUrls.join(", ")}) has never started.`,
    steps: firstStartSteps(cluster, member),
  };
}

function firstStartSteps(cluster: ClusterView, member: MemberFacts): Step[] {
  // Only the initial members of a cluster have a name before their first start.
  const wasAddedLater = member.name === "";
  if (cluster.managesMembers && member.isLearner && wasAddedLater) {
    return [cluster.checkAgain("Autopilot is adding it. Check again")];
  }

  const hasQuorum = cluster.serving.length > 0;
  let settings = "";
  if (hasQuorum && cluster.managesMembers) {
    settings = ` ${emptyStartClause(cluster)}`;
  } else if (wasAddedLater) {
    settings = " with an empty data directory and --initial-cluster-state=existing";
  }
  const name = wasAddedLater ? `the member at ${member.peerUrls.join(",")}` : member.name;
  const start = {
    ...cluster.startStep([name], settings),
    // Any of these settings starts the member with an empty data directory.
    loses: settings === "" ? null : "any writes that only its old files have",
  };

  if (!hasQuorum) return [start];
  if (cluster.managesMembers) return [start, TAKE_OFF_LIST];
  const remove = cluster.command(["member", "remove", member.id], cluster.contacts());
  return [start, step("Or, if it was added by mistake, remove it", remove)];
}

/**
 * Reports an endpoint that belongs to no listed member. It has a `leftOverName` if its member is
 * left over from a former cluster, which the checked cluster has replaced.
 */
function strayEndpointProblem(cluster: ClusterView, stray: StrayEndpoint): Problem {
  const { endpoint, answer: responder, leftOverName, sameIdsAt } = stray;
  const autopilot = cluster.facts.autopilot.find((each) => each.endpoint === endpoint);
  if (autopilot?.isServing === false) return waitingProblem(autopilotName(autopilot), []);

  if (!isKnown(responder)) {
    const summary = `An endpoint does not respond: ${responder.unknown}.`;
    const steps = silentEndpointSteps(cluster);
    return { code: "endpoint-down", severity: "warning", members: [], summary, steps };
  }

  if (sameIdsAt !== undefined) {
    return {
      code: "endpoint-foreign",
      severity: "critical",
      members: [responder.id],
      summary: `${endpoint} and ${sameIdsAt} are separate servers, although both respond as member ${responder.id} of one cluster. That happens if a disk is cloned, or if each machine restores a snapshot without --name and --initial-cluster. Clients with these endpoints may see different data.`,
      steps: [
        step(
          "Compare their keys, and stop each server but the one with the right data. Keep their files: they may have other writes. Then add the stopped machines as new, empty members",
        ),
      ],
    };
  }

  const isForeign = responder.clusterId !== null && responder.clusterId !== cluster.facts.clusterId;
  const origin = isForeign
    ? `of another cluster, ${responder.clusterId}`
    : "which is not in the member list";
  const chooseCluster = step(
    "See which cluster has the right data. Then stop the other one, or keep clients from it",
  );
  return {
    code: "endpoint-foreign",
    severity: "critical",
    members: [responder.id],
    summary: `${endpoint} responds as member ${responder.id}, ${origin}. Clients with these endpoints see different data.`,
    steps: [leftOverName ? stopLeftOverStep(cluster) : chooseCluster],
  };
}

function silentEndpointSteps(cluster: ClusterView): Step[] {
  if (cluster.facts.listProblem !== null) return [];
  // These are the members that autopilot should maintain, but cannot reach.
  const names = cluster.unreachedNames;
  return [names ? cluster.startStep([names]) : step("Compare it with the member list")];
}

/** Returns the step that stops the members of a former cluster which still run. */
export function stopLeftOverStep(cluster: ClusterView): Step {
  const names = cluster.facts.strayEndpoints
    .flatMap(({ leftOverName }) => leftOverName || [])
    .join(" and ");
  const instruction =
    names === ""
      ? "If such a member still runs, stop it"
      : `Stop ${names}, left over from another cluster`;
  return cluster.checkAgain(
    `${instruction}. Keep its files: they may have later writes. Then check again in a minute`,
  );
}
