/**
 * The part of `walnut doctor`'s check `quorum` for a cluster in which too few voters respond to
 * elect a leader.
 *
 * The first advice is always to bring members back, which loses nothing. The alternative makes a
 * new cluster of the best survivor: the responding member from which that cluster loses least. That
 * may lose writes, and gives two clusters if the lost members return, so its first step makes sure
 * that they cannot.
 */
import { counted } from "../../../../base/display/counted.ts";
import {
  type RespondingMember,
  type ClusterView,
  idsOf,
  nameOf,
  namesOf,
  autopilotName,
} from "../cluster-view.ts";
import { LONG_COMMAND } from "../../../../readers/cluster/command-lines.ts";
import {
  isKnown,
  isUnasked,
  type MemberFacts,
  type AutopilotChoice,
  type AutopilotFacts,
  type Unknown,
} from "../../../../readers/cluster/facts.ts";
import { type Problem, type Step, step } from "../finding.ts";
import {
  COPY_DIRECTORY,
  FORCE_WITH_KUBEADM,
  FORCE_WITH_SYSTEMD,
  UNFORCE_WITH_KUBEADM,
} from "../machine-lines.ts";
import { choiceStep } from "./autopilot.ts";
import { suspectedMembers } from "./hashes.ts";
import { PROMOTE_TITLE, reviveStep } from "./members.ts";

/** Follows the names in a step that starts members which may only be cut off. */
export const OR_REPAIR_NETWORK = ", or repair the network";

/**
 * The offer of a member's autopilot to go on without the members that it cannot reach.
 * `autopilot.ts` explains autopilot and its waits.
 */
interface ContinueOffer {
  readonly autopilot: AutopilotFacts;
  readonly choice: AutopilotChoice;
}

/**
 * Returns the members' offers of `walnut autopilot continue`. A member makes that offer after it
 * has compared its log with the logs of the members that it reaches.
 */
export function offersToContinue({ facts }: ClusterView): ContinueOffer[] {
  return facts.autopilot.flatMap((autopilot) => {
    const wait = autopilot.waits.find(({ name }) => name === "no-quorum");
    const choice = wait?.choices?.find(({ kind }) => kind === "continue");
    return choice === undefined ? [] : [{ autopilot, choice }];
  });
}

/**
 * Reports that the quorum is lost, or may be.
 *
 * @param responses a clause that says how many members respond
 */
export function lostQuorumProblem(cluster: ClusterView, responses: string): Problem {
  const survivor = bestSurvivor(cluster);
  // `members` is the part of autopilot that manages the membership.
  const lastResort = cluster.hasAutopilot(survivor, "members")
    ? continueAloneSteps(cluster, survivor)
    : forceNewClusterSteps(cluster, survivor);

  // The voters that could not be asked, because no URL is known to lead to them, may complete a
  // quorum.
  const unasked = cluster.voters.filter(isUnasked);
  const mayHaveQuorum =
    unasked.length > 0 && cluster.respondingVoters.length + unasked.length >= cluster.majority;
  if (mayHaveQuorum) {
    const askedNames = namesOf(cluster.responding);
    const unaskedNames = namesOf(unasked);
    const askOthers = `Run this check on the machines of ${unaskedNames}. Start the members that are down. If the others have a leader, repair the network of ${askedNames}`;
    return {
      code: "quorum-unknown",
      severity: "critical",
      members: idsOf(cluster.responding),
      summary: `There is no leader on ${askedNames}, so writes and linearizable reads fail there. Whether the cluster has a quorum is unknown, because ${unaskedNames} could not be asked.`,
      steps: [step(askOthers), ...lastResort],
    };
  }

  return {
    code: "quorum-lost",
    severity: "critical",
    members: [survivor.id],
    summary:
      `The quorum is lost: ${responses}, and there is no leader. Writes and linearizable reads fail. ` +
      describeSurvivor(cluster, survivor),
    steps: [...regainQuorumSteps(cluster, survivor), ...lastResort],
  };
}

/**
 * Chooses the member from which a new cluster loses least. The criteria, by priority, are:
 *
 * 1. Its data is not suspected to be corrupt.
 * 2. Its autopilot offers to continue.
 * 3. It has the highest commit index. A member does not report where its log ends.
 * 4. It is a voter.
 * 5. It has applied the most entries.
 */
function bestSurvivor(cluster: ClusterView): RespondingMember {
  const suspected = suspectedMembers(cluster);
  const offeringId = offersToContinue(cluster)[0]?.autopilot.memberId;
  return cluster.responding.toSorted(
    (a, b) =>
      Number(suspected.includes(a)) - Number(suspected.includes(b)) ||
      Number(b.id === offeringId) - Number(a.id === offeringId) ||
      b.state.commitIndex - a.state.commitIndex ||
      Number(a.isLearner) - Number(b.isLearner) ||
      b.state.appliedIndex - a.state.appliedIndex,
  )[0]!;
}

/** Names the best survivor, and any reason to doubt that choice, in sentences. */
function describeSurvivor(cluster: ClusterView, survivor: RespondingMember): string {
  const { endpoint, commitIndex, revision } = survivor.state;
  const qualifier =
    cluster.facts.listProblem === null
      ? ` (${endpoint})`
      : ", of those in --endpoints (name all members there)";
  let text = `The best survivor is ${nameOf(survivor)}${qualifier}: it has committed entry ${commitIndex}, revision ${revision}.`;

  if (suspectedMembers(cluster).includes(survivor)) {
    text += " Its data may be corrupt: prefer a recent backup.";
  }
  if (survivor.state.switchWarnings.includes("force-flag-ignored")) {
    text += " It has ignored --force-new-cluster, because its previous start had that flag too.";
  }
  const runningSilently = cluster.silent.filter((member) => cluster.isConnected(member));
  if (runningSilently.length > 0) {
    text += ` There may be more entries on ${namesOf(runningSilently)}, running without a response.`;
  }
  return text;
}

/** Returns the steps that bring enough of the missing members back. */
function regainQuorumSteps(cluster: ClusterView, survivor: RespondingMember): Step[] {
  const { facts } = cluster;
  const absentNames = cluster.absentNames;

  // If a process has the port of a missing member, a plain start does not help.
  const absentMembers = cluster.silent.filter((member) => absentNames.includes(nameOf(member)));
  const isAnyPortOpen = absentMembers.some(({ state }) => {
    const { connection } = state as Unknown;
    return connection === "tls" || connection === "other-protocol";
  });
  if (isAnyPortOpen) return absentMembers.map((member) => reviveStep(cluster, member));

  // All missing members may be running already, while their autopilot waits.
  const waiting = facts.autopilot.filter(
    ({ isServing, memberId }) => !isServing && memberId !== survivor.id,
  );
  if (absentNames.length === 0 && waiting.length > 0) {
    const areAllStuck = waiting.every(({ waits }) => waits.some(({ needsPerson }) => needsPerson));
    const advice = areAllStuck
      ? `Restart ${waiting.map(autopilotName).join(" and ")} on the newest data of their own, if that still exists`
      : "Wait for the members that are starting";
    return [cluster.checkAgain(`${advice}. Then check again`)];
  }

  let remark = `${OR_REPAIR_NETWORK}; the cluster recovers by itself`;
  if (facts.listProblem === null) {
    remark += ` with ${counted(cluster.majority - cluster.respondingVoters.length, "more voter")}`;
  }
  if (cluster.managesMembers) remark += ". A member counts only with its own data";
  return [cluster.startStep(absentNames, remark)];
}

/** Returns the last resort for a survivor with autopilot: `walnut autopilot continue`. */
function continueAloneSteps(cluster: ClusterView, survivor: RespondingMember): Step[] {
  const autopilot = cluster.autopilotOf(survivor)!;
  const offered = offersToContinue(cluster).find((offer) => offer.autopilot === autopilot)?.choice;

  // A member that waits during its start rejects a command that it has not offered.
  const waitsDuringStart =
    !autopilot.isServing && autopilot.waits.some(({ name }) => name !== "election");
  if (offered === undefined && waitsDuringStart) return [];

  return [
    step(
      "Or, only if a majority is lost for good, first stop any member that is cut off, or you get two clusters",
    ),
    choiceStep(autopilot, offered ?? { kind: "continue", command: null, effect: null }),
    cluster.checkAgain("Once the other members run, they join by themselves. Check again"),
  ];
}

/** Returns the last resort for a survivor without autopilot: etcd's `--force-new-cluster`. */
function forceNewClusterSteps(cluster: ClusterView, survivor: RespondingMember): Step[] {
  const name = nameOf(survivor);
  const otherMembers = cluster.facts.members.filter((member) => member !== survivor);
  const otherNames =
    cluster.facts.listProblem === null ? namesOf(otherMembers) : "all other members";
  const learnerCaveat = survivor.isLearner
    ? ", with Walnut, because etcd fails to do that on a learner"
    : "";
  return [
    step(
      `Or, only if a majority is lost for good, stop ${otherNames}, and make sure that none of them starts again with its old data directory: there would be two clusters`,
    ),
    backupStep(cluster, survivor),
    {
      title: `Restart ${name} once with --force-new-cluster${learnerCaveat}. With --config-file, add force-new-cluster: true to that file instead. If its last start had that flag too, first delete member/autopilot.json in its data directory`,
      loses: `writes after entry ${survivor.state.commitIndex}, if only the lost members have any`,
      template: [...FORCE_WITH_SYSTEMD, ...FORCE_WITH_KUBEADM],
      commands: [],
    },
    step(`Check that ${name} is the only member`, cluster.command(["member", "list"], [survivor])),
    {
      ...step("If the flag is in a file, remove it: each start with it removes the other members"),
      template: UNFORCE_WITH_KUBEADM,
    },
    ...addMembersSteps(cluster, survivor, otherMembers),
  ];
}

/** Returns the step that saves the survivor's data before the new cluster changes it. */
function backupStep(cluster: ClusterView, survivor: RespondingMember): Step {
  // A snapshot needs the same rights as a hash, so a known hash shows that the user may save a
  // snapshot. A learner is never asked for a hash, so its data directory is copied instead.
  const canSaveSnapshot = isKnown(survivor.state.hash);
  if (!canSaveSnapshot) {
    return {
      ...step(`Stop ${nameOf(survivor)}, and copy its data directory as a backup`),
      template: COPY_DIRECTORY,
    };
  }

  const flags = { ...LONG_COMMAND.flags, "allow-stale": "" };
  const options = { flags, withoutUser: cluster.facts.loginProblem !== null };
  const file = `survivor-${survivor.id}-${survivor.state.appliedIndex}.db`;
  return step(
    `Save a backup of ${nameOf(survivor)}`,
    cluster.command(["snapshot", "save", file], [survivor], options),
  );
}

/** Returns the steps that add the former members to the new cluster, one at a time. */
function addMembersSteps(
  cluster: ClusterView,
  survivor: RespondingMember,
  formerMembers: readonly MemberFacts[],
): Step[] {
  const promote = step(PROMOTE_TITLE, cluster.command(["doctor"], [survivor]));
  if (cluster.facts.listProblem !== null) {
    return [addUnknownMembersStep(cluster, survivor), promote];
  }
  // A member without a name was added but has never started, and is not added again.
  return formerMembers
    .filter((member) => member.name !== "")
    .flatMap((member) => [cluster.addAgainStep(member, [survivor]), promote]);
}

/** Returns the step that adds members whose names and URLs are unknown, with placeholders. */
function addUnknownMembersStep(cluster: ClusterView, survivor: RespondingMember): Step {
  const flags = { learner: "", "peer-urls": "URLS" };
  return {
    ...step(
      "Add the other members again, one at a time. Start each with an empty data directory and the settings that this prints",
    ),
    template: [
      "# Replace NAME and URLS with the name and the peer URLs of the member.",
      cluster.command(["member", "add", "NAME"], [survivor], { flags }),
    ],
  };
}
