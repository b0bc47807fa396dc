/** Whether every member of the list runs, and whether learners wait for their promotion. */
import { REVOKED_CLIENTS_FILE } from "../../../../base/security-page.js";
import { type Answering, type ClusterView, counted, nameOf, namesOf, pilotName } from "../cluster-view.js";
import { isKnown, type MemberFacts, type StrayEndpoint, type Unknown } from "../facts.js";
import { type Outcome, type Problem, step } from "../finding.js";
import { entriesBehind, LAG_ENTRIES_MAX } from "./replication.js";

/** Members that do not answer, and endpoints that belong to no member. */
export function checkMembers(cluster: ClusterView): Outcome {
  const { facts, answering, silent } = cluster;
  const found = [
    ...silent.map((member) => isSilent(cluster, member)),
    ...facts.strayEndpoints.map((stray) => isStray(cluster, stray)),
  ];
  const findings = found.filter(({ summary }, at) => found.findIndex((each) => each.summary === summary) === at);
  const gaps = [
    ...(facts.loginProblem === null ? [] : [`as the user, who could not log in: ${facts.loginProblem}`]),
    ...(facts.listProblem === null ? [] : [`the member list: ${facts.listProblem}`]),
  ];
  const seen = facts.listProblem === null ? `${answering.length} of ${facts.members.length} answer` : "";
  return { seen: silent.length === 0 && seen !== "" ? "all answer" : seen, findings, gaps };
}

const why = ({ state }: MemberFacts): string => (state as Unknown).unknown;

function isSilent(cluster: ClusterView, member: MemberFacts): Problem {
  // A member on old data waits under its former ID.
  const pilot =
    cluster.pilotOf(member) ?? cluster.facts.autopilot.find(({ endpoint }) => member.clientUrls.includes(endpoint));
  if (pilot?.isServing === false) return isWaiting(cluster, member);
  if (member.clientUrls.length === 0) return neverStarted(cluster, member);
  return cluster.isConnected(member) ? isUnreachable(cluster, member) : isDown(cluster, member);
}

function isWaiting(cluster: ClusterView, member: MemberFacts): Problem {
  return {
    code: "member-waits",
    severity: "warning",
    members: [member.id],
    summary: `${nameOf(member)} runs with autopilot, but does not serve yet.`,
    steps: cluster.serving.length > 0 ? [cluster.checkAgain("See what autopilot waits for. Then check again")] : [],
  };
}

/** The unreachable member may be a part of the quorum, so its removal is not offered. */
function isUnreachable(cluster: ClusterView, member: MemberFacts): Problem {
  const name = nameOf(member);
  // A member that hangs, or has no file descriptor left, sends no certificate.
  const shakesHands = cluster.facts.certificates.some(
    ({ place, validity }) => member.clientUrls.includes(place) && isKnown(validity),
  );
  const remedy =
    shakesHands && cluster.hasClusterDir === true
      ? `read in its log why it rejects clients. If its ${REVOKED_CLIENTS_FILE} is empty or damaged, copy that file again`
      : "read its log: it may have too many open files. If the log names no cause, the process may hang: restart it";
  const title = `Make sure that this machine reaches the client URL of ${name}. If it does, ${remedy}. Then check again`;
  return {
    code: "member-unreachable",
    severity: "warning",
    members: [member.id],
    summary: `${name} is connected to other members, but does not answer: ${why(member)}.`,
    steps: cluster.serving.length > 0 ? [cluster.checkAgain(title)] : [],
  };
}

function isDown(cluster: ClusterView, member: MemberFacts): Problem {
  const name = nameOf(member);
  const contacts = cluster.contacts();
  const spare =
    cluster.answeringVoters.filter(({ state }) => state.hasLeader && !state.isStalled).length - cluster.majority;
  const hasQuorum = cluster.serving.length > 0;
  const risk = hasQuorum && spare === 0 && !member.isLearner ? " If one more voter fails, the quorum is lost." : "";
  // Only a closed port shows that no process runs.
  const start =
    (member.state as Unknown).connection === "refused"
      ? `Start ${name}`
      : `The process of ${name} hangs or is paused, or its machine cannot be reached. Resume the process, or kill it and start it again`;
  const byHand = [
    cluster.checkAgain(`${start}. If it does not start, run \`walnut doctor\` on its data directory. Then check again`),
    step(
      `Only if ${name} or its data is lost for good, remove it`,
      cluster.command(["member", "remove", member.id], contacts),
    ),
    cluster.addAgain(member, contacts),
    cluster.checkAgain("When it runs, promote it with the command that this prints"),
  ];
  const byAutopilot = [
    cluster.checkAgain(
      `${start}. If its data is lost, start it with ${cluster.hasClusterDir === true ? "" : "--autopilot and "}an empty data directory: it joins by itself. Then check again`,
    ),
    step("Or, if it is to leave the cluster, take it off the list of members"),
  ];
  const steps = cluster.managesMembers ? byAutopilot : byHand;
  return {
    code: "member-down",
    severity: "warning",
    members: [member.id],
    summary: `${name} does not answer: ${why(member)}.${risk}`,
    steps: hasQuorum ? steps : [], // the members cannot be changed then; the finding on the quorum has the steps
  };
}

function neverStarted(cluster: ClusterView, member: MemberFacts): Problem {
  // Only the members of a new cluster have a name before their first start.
  const how = member.name === "" ? " with an empty data directory and --initial-cluster-state=existing" : "";
  const remove = cluster.command(["member", "remove", member.id], cluster.contacts());
  const byHand = [
    cluster.checkAgain(`Start it${how}. Then check again`),
    ...(cluster.serving.length === 0 ? [] : [step("Or, if it was added by mistake, remove it", remove)]),
  ];
  const byAutopilot =
    "A member that autopilot has just added needs a moment. Otherwise start it with --autopilot, or take it off the list. Then check again";
  return {
    code: "member-not-started",
    severity: "warning",
    members: [member.id],
    summary: `Member ${nameOf(member)} (${member.peerUrls.join(", ")}) has never started.`,
    steps: cluster.managesMembers ? [cluster.checkAgain(byAutopilot)] : byHand,
  };
}

function isStray(cluster: ClusterView, { endpoint, answer }: StrayEndpoint): Problem {
  const list = step("Compare it with the member list", cluster.command(["member", "list"], cluster.contacts()));
  const steps = cluster.facts.listProblem === null ? [list] : [];
  const pilot = cluster.facts.autopilot.find((each) => each.endpoint === endpoint);
  if (pilot?.isServing === false) {
    const summary = `${pilotName(pilot)} runs with autopilot, but does not serve yet.`;
    return { code: "member-waits", severity: "warning", members: [], summary, steps: [] };
  }
  if (!isKnown(answer)) {
    const summary = `An endpoint does not answer: ${answer.unknown}.`;
    return { code: "endpoint-down", severity: "warning", members: [], summary, steps };
  }
  const isForeign = answer.clusterId !== null && answer.clusterId !== cluster.facts.clusterId;
  const whose = isForeign ? `of another cluster, ${answer.clusterId}` : "which is not in the member list";
  return {
    code: "endpoint-foreign",
    severity: "critical",
    members: [answer.id],
    summary: `${endpoint} answers as member ${answer.id}, ${whose}. Clients with these endpoints see different data.`,
    steps: [...steps, step("Remove the endpoint from the clients, or stop that member")],
  };
}

/** A learner may be a standby on purpose, so one that keeps up is only a note. `checkLag` reports the others. */
export function checkLearners(cluster: ClusterView): Outcome {
  const learners = cluster.facts.members.filter(({ isLearner }) => isLearner);
  const none = cluster.facts.listProblem === null ? "none" : "";
  const ready = cluster.answering.filter(
    (member) => member.isLearner && member.state.hasLeader && entriesBehind(cluster, member) <= LAG_ENTRIES_MAX,
  );
  return {
    seen: learners.length === 0 ? none : `${counted(learners.length, "learner")}: ${namesOf(learners)}`,
    findings: cluster.serving.length === 0 ? [] : ready.map((member) => canBePromoted(cluster, member)),
    gaps: cluster.gaps(undefined, learners),
  };
}

function canBePromoted(cluster: ClusterView, learner: Answering): Problem {
  return {
    code: "learner-ready",
    severity: "note",
    members: [learner.id],
    summary: `The learner ${nameOf(learner)} has caught up. It does not vote until it is promoted.`,
    steps: [
      cluster.managesMembers
        ? cluster.checkAgain("Autopilot promotes it if it is on the list, and removes it otherwise. Check again")
        : step("Promote it", cluster.command(["member", "promote", learner.id], cluster.contacts())),
    ],
  };
}
