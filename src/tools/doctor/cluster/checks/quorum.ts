/** Whether a majority of the voters works together, and the way back if it does not. */
import { type Answering, type ClusterView, counted, idsOf, nameOf, namesOf, pilotName } from "../cluster-view.js";
import { LONG_COMMAND } from "../command-lines.js";
import { isKnown, type MemberFacts, type PilotChoice, type PilotFacts } from "../facts.js";
import { type Outcome, type Step, step } from "../finding.js";
import { COPY_DIRECTORY, FORCE_WITH_KUBEADM, FORCE_WITH_SYSTEMD, UNFORCE_WITH_KUBEADM } from "../machine-lines.js";
import { choiceStep } from "./autopilot.js";
import { suspects } from "./hashes.js";

const IF_NO_START = "If one does not start, run `walnut doctor` on its data directory";

/** The waits of autopilot that show another cause for a missing leader than lost members. */
const OTHER_CAUSES = [
  "peer-tls",
  "no-election",
  "unreached",
  "two-clusters",
  "duplicate",
  "other-name",
  "forked",
  "replaced",
  "behind-backup",
  "backup-unread",
];

/** A confirmed read proves the quorum. Members that do not answer disprove nothing: only this machine may be cut off from them. */
export function checkQuorum(cluster: ClusterView): Outcome {
  const { answering, answeringVoters, voters, majority, facts } = cluster;
  if (answering.length === 0) return noAnswer(cluster);
  const hasList = facts.listProblem === null;
  const seen = hasList
    ? `${answeringVoters.length} of ${counted(voters.length, "voter answers", "voters answer")}, ${majority} needed`
    : counted(answering.length, "member answers", "members answer");
  if (cluster.serving.length > 0) return { seen };
  if (answering.some(({ state }) => state.hasLeader)) return { seen, ...unconfirmed(cluster) };
  const waits = facts.autopilot.flatMap((pilot) => pilot.waits);
  if (waits.some(({ name, choices }) => OTHER_CAUSES.includes(name) || (name === "no-answer" && choices?.length)))
    return { seen, ...explainedByAutopilot(cluster) };
  // Of the members that reach each other, only one offers to continue.
  if ((hasList && answeringVoters.length >= majority) || offersToContinue(cluster).length > 1)
    return { seen, ...noElection(cluster) };
  return { seen, ...lost(cluster, seen) };
}

function noAnswer(cluster: ClusterView): Outcome {
  const { strayEndpoints, members } = cluster.facts;
  const waiting = cluster.facts.autopilot.filter(({ isServing }) => !isServing);
  const failures = [
    ...members.filter(({ id }) => !waiting.some(({ memberId }) => memberId === id)).map(({ state }) => state),
    ...strayEndpoints
      .filter((stray) => !waiting.some(({ endpoint }) => endpoint === stray.endpoint))
      .map(({ answer }) => answer),
  ].flatMap((fact) => ("unknown" in fact ? [fact] : []));
  const silent = failures.map(({ unknown }) => unknown);
  const steps =
    waiting.length > 0
      ? [cluster.checkAgain("See what autopilot waits for, and start the members that are down. Then check again")]
      : failures.length > 0 && failures.every(({ connection }) => connection === "tls")
        ? [step("The members are running, but TLS fails. Correct that as described, and check again")]
        : [
            step("Check the URLs, and whether they need TLS (https://, --cacert, --cert, --key) or a user (--user)"),
            cluster.checkAgain(
              `Start the members that are down: one that has started without a quorum does not answer. ${IF_NO_START}. Then check again`,
            ),
            step("If a majority is lost for good, stop the others and run `walnut doctor` on their data directories"),
          ];
  const summary =
    waiting.length === 0
      ? `No member answers: ${silent.join("; ")}.`
      : `No member serves: ${[`autopilot waits on ${waiting.map(pilotName).join(", ")}`, ...silent].join("; ")}.`;
  return { seen: "", findings: [{ code: "no-answer", severity: "critical", members: [], summary, steps }] };
}

function unconfirmed(cluster: ClusterView): Omit<Outcome, "seen"> {
  const failures = cluster.answering.flatMap(({ state: { read } }) => (isKnown(read) ? [read.failure] : []));
  if (failures.length === 0) return { gaps: cluster.gaps(({ read }) => read, cluster.answering) };
  const summary = `There is a leader, but no member has served a linearizable read: ${failures[0]}.`;
  const steps = [
    cluster.checkAgain("An election may just have ended. Check again"),
    step("If this stays, look for a disk that hangs, and for lost packets between the members"),
  ];
  return { findings: [{ code: "reads-fail", severity: "critical", members: [], summary, steps }] };
}

function explainedByAutopilot(cluster: ClusterView): Omit<Outcome, "seen"> {
  const isTls = cluster.facts.autopilot.some(({ waits }) => waits.some(({ name }) => name === "peer-tls"));
  const cause = isTls
    ? "The members run, but a peer certificate is rejected: it may have expired. No data is lost"
    : "Autopilot has found the cause";
  const summary = `There is no leader, so writes and linearizable reads fail. ${cause}.`;
  const steps = [cluster.checkAgain("Follow the findings of autopilot in this report. Then check again")];
  return {
    findings: [{ code: "no-election", severity: "critical", members: idsOf(cluster.answering), summary, steps }],
  };
}

/** The members that have compared their logs with those that they reach, and would go on alone. */
function offersToContinue({ facts }: ClusterView): { readonly pilot: PilotFacts; readonly choice: PilotChoice }[] {
  return facts.autopilot.flatMap((pilot) => {
    const choice = pilot.waits
      .find(({ name }) => name === "no-quorum")
      ?.choices?.find(({ kind }) => kind === "continue");
    return choice === undefined ? [] : [{ pilot, choice }];
  });
}

function noElection(cluster: ClusterView): Omit<Outcome, "seen"> {
  const voters = cluster.answeringVoters;
  const urls = voters.flatMap(({ peerUrls }) => peerUrls).join(", ") || "their peer URLs";
  const isMajority = cluster.facts.listProblem === null && voters.length >= cluster.majority;
  const who = isMajority
    ? "A majority of the voters is running, but has"
    : "Several members run with their data, but do not reach each other, and have";
  const summary = `${who} elected no leader. Writes and linearizable reads fail.`;
  const steps = [
    cluster.checkAgain(
      `Make sure that the members reach each other at ${urls}, and accept each other's certificates: their logs say why not. Then check again`,
    ),
  ];
  return { findings: [{ code: "no-election", severity: "critical", members: idsOf(voters), summary, steps }] };
}

function lost(cluster: ClusterView, seen: string): Omit<Outcome, "seen"> {
  const { facts, majority, answeringVoters } = cluster;
  const best = bestSurvivor(cluster);
  const down = cluster.silent.filter(({ isLearner }) => !isLearner);
  const hidden = cluster.silent.filter((member) => cluster.isConnected(member));
  const start =
    facts.listProblem === null
      ? `Start ${namesOf(down)}, or repair the network; the cluster recovers by itself with ${counted(majority - answeringVoters.length, "more voter")}`
      : "Start the members that are down, or repair the network; the cluster then recovers by itself";
  const among =
    facts.listProblem === null ? ` (${best.state.endpoint})` : ", of those in --endpoints (name all members there)";
  const summary =
    `The quorum is lost: ${seen}, and there is no leader. Writes and linearizable reads fail. ` +
    `The best survivor is ${nameOf(best)}${among}: it has committed entry ${best.state.commitIndex}, revision ${best.state.revision}.` +
    (suspects(cluster).includes(best) ? " Its data may be corrupt: prefer a recent backup." : "") +
    (hidden.length === 0 ? "" : ` There may be more entries on ${namesOf(hidden)}, running without an answer.`);
  const empty = cluster.managesMembers
    ? " A member counts only with its own data: autopilot cannot replace one without a quorum."
    : "";
  const steps = [
    cluster.checkAgain(`${start}.${empty} ${IF_NO_START}. Then check again`),
    ...(cluster.hasAutopilot(best, "members") ? continueAlone(cluster, best) : newCluster(cluster, best)),
  ];
  return { findings: [{ code: "quorum-lost", severity: "critical", members: [best.id], summary, steps }] };
}

/** `--force-new-cluster` keeps the committed entries, so the commit index decides. Intact data counts more; a voter wins a tie. */
function bestSurvivor(cluster: ClusterView): Answering {
  const corrupt = suspects(cluster);
  const offering = offersToContinue(cluster)[0]?.pilot.memberId;
  return cluster.answering.toSorted(
    (a, b) =>
      Number(corrupt.includes(a)) - Number(corrupt.includes(b)) ||
      Number(b.id === offering) - Number(a.id === offering) ||
      b.state.commitIndex - a.state.commitIndex ||
      Number(a.isLearner) - Number(b.isLearner) ||
      b.state.appliedIndex - a.state.appliedIndex,
  )[0]!;
}

function continueAlone(cluster: ClusterView, best: Answering): Step[] {
  const pilot = cluster.pilotOf(best)!;
  const offered = offersToContinue(cluster).find((each) => each.pilot === pilot)?.choice;
  // A member that waits during its start rejects a command that it has not offered.
  if (offered === undefined && !pilot.isServing && pilot.waits.some(({ name }) => name !== "election"))
    return [cluster.checkAgain(`Or do what autopilot on ${pilotName(pilot)} says in this report. Then check again`)];
  return [
    step(
      "Go on only if a majority is lost for good. A member that is merely cut off must be stopped first: there would be two clusters",
    ),
    choiceStep(pilot, offered ?? { kind: "continue", command: null, effect: null }),
    cluster.checkAgain("Start the other members as always: they join by themselves. Then check again"),
  ];
}

function newCluster(cluster: ClusterView, best: Answering): Step[] {
  const name = nameOf(best);
  const others = cluster.facts.members.filter((member) => member !== best);
  const hasList = cluster.facts.listProblem === null;
  const how = best.isLearner ? ", with Walnut, because etcd fails to do that on a learner" : "";
  return [
    step(
      `Go on only if a majority is lost for good. Stop ${hasList ? namesOf(others) : "all other members"}, and make sure that none of them starts again with its old data directory: there would be two clusters`,
    ),
    backUp(cluster, best),
    {
      title: `Restart ${name} once with --force-new-cluster${how}. With --config-file, add force-new-cluster: true to that file instead`,
      loses: `writes after entry ${best.state.commitIndex}, if only the lost members have any`,
      template: [...FORCE_WITH_SYSTEMD, ...FORCE_WITH_KUBEADM],
      commands: [],
    },
    step(`Check that ${name} is the only member`, cluster.command(["member", "list"], [best])),
    {
      ...step("If the flag is in a file, remove it: each start with it removes the other members"),
      template: UNFORCE_WITH_KUBEADM,
    },
    ...addOthers(cluster, best, others),
  ];
}

function addOthers(cluster: ClusterView, best: Answering, others: readonly MemberFacts[]): Step[] {
  const promote = step(
    "When it runs, promote it with the command that this prints",
    cluster.command(["doctor"], [best]),
  );
  if (cluster.facts.listProblem !== null) return [addUnknown(cluster, best), promote];
  return others.filter((member) => member.name !== "").flatMap((member) => [cluster.addAgain(member, [best]), promote]);
}

function addUnknown(cluster: ClusterView, best: Answering): Step {
  const flags = { learner: "", "peer-urls": "URLS" };
  return {
    ...step(
      "Add the other members again, one at a time. Start each with an empty data directory and the settings that this prints",
    ),
    template: [
      "# Replace NAME and URLS with the name and the peer URLs of the member.",
      cluster.command(["member", "add", "NAME"], [best], { flags }),
    ],
  };
}

function backUp(cluster: ClusterView, best: Answering): Step {
  // A snapshot needs the same rights as a hash, and a learner serves neither.
  if (!isKnown(best.state.hash))
    return { ...step(`Stop ${nameOf(best)}, and copy its data directory as a backup`), template: COPY_DIRECTORY };
  const options = { ...LONG_COMMAND, withoutUser: cluster.facts.loginProblem !== null };
  const file = `survivor-${best.id}-${best.state.appliedIndex}.db`;
  return step(`Save a backup of ${nameOf(best)}`, cluster.command(["snapshot", "save", file], [best], options));
}
