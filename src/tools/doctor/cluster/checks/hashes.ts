/**
 * The check `hashes` of `walnut doctor`: whether the members have the same data.
 *
 * It compares the voters' hashes at one revision, as etcd's own corruption check does. A learner
 * does not serve its hash. The check also compares the revisions of idle members at one applied
 * index. It advises replacing a member only if a majority of all voters agree with each other, and
 * differ from that member.
 */
import { counted } from "../../../../base/display/counted.ts";
import { groupsOf, maybeMajority } from "../../../../base/majority.ts";
import {
  type RespondingMember,
  type ClusterView,
  idsOf,
  nameOf,
  namesOf,
} from "../cluster-view.ts";
import { LONG_COMMAND } from "../../../../readers/cluster/command-lines.ts";
import { isKnown, type KeysHash } from "../../../../readers/cluster/facts.ts";
import { type Outcome, type Problem, type Step, step } from "../finding.ts";
import { moveDataAsideLines } from "../machine-lines.ts";
import { isDamaged } from "./lost-write.ts";

/** A difference between members that should be equal. */
interface Difference {
  /** The groups of members that are equal to each other, with the largest group first. */
  readonly groups: readonly (readonly RespondingMember[])[];
  /** A clause that says what differs. */
  readonly description: string;
}

export function checkHashes(cluster: ClusterView): Outcome {
  if (cluster.facts.listProblem === null && cluster.voters.length === 1) {
    return { seen: "one voter, nothing to compare" };
  }

  const compared = comparableVoters(cluster);
  const gaps = cluster.gaps(({ hash }) => hash, cluster.voters);
  const incomparable = cluster.respondingVoters.filter(
    (member) => isKnown(member.state.hash) && !compared.includes(member),
  );
  if (incomparable.length > 0) {
    gaps.push(`${namesOf(incomparable)}: no other member has a hash of the same revisions`);
  }

  const difference = maybeDifference(cluster);
  if (difference !== undefined) {
    return { seen: "differ", gaps, findings: [divergenceProblem(cluster, difference)] };
  }
  if (compared.length === 0) return { seen: "", gaps };
  return {
    seen: `equal on ${counted(compared.length, "voter")} at revision ${hashOf(compared[0]!).revision}`,
    gaps,
  };
}

/**
 * Returns the members whose data may be corrupt: a larger group of members contradicts them, or the
 * alarm CORRUPT names them.
 */
export function suspectedMembers(cluster: ClusterView): RespondingMember[] {
  const [largest = [], ...smaller] = maybeDifference(cluster)?.groups ?? [];
  const isTie = largest.length === smaller[0]?.length;
  const outvoted = isTie ? [] : smaller.flat();
  const alarmedIds = cluster.alarms
    .filter(({ type }) => type === "CORRUPT")
    .map(({ member }) => member);
  return cluster.responding.filter(
    (member) => outvoted.includes(member) || alarmedIds.includes(member.id),
  );
}

/** Returns the hash of a member whose hash is known. */
function hashOf({ state }: RespondingMember): KeysHash {
  return state.hash as KeysHash;
}

/** Returns the largest group of voters whose hashes cover the same revisions, if it has two or more. */
function comparableVoters(cluster: ClusterView): readonly RespondingMember[] {
  const hashed = cluster.respondingVoters.filter(({ state }) => isKnown(state.hash));
  const [largest = []] = groupsOf(
    hashed,
    (member) => `${hashOf(member).compactRevision}-${hashOf(member).revision}`,
  );
  return largest.length < 2 ? [] : largest;
}

function maybeDifference(cluster: ClusterView): Difference | undefined {
  return maybeHashDifference(cluster) ?? maybeRevisionDifference(cluster);
}

function maybeHashDifference(cluster: ClusterView): Difference | undefined {
  const groups = groupsOf(comparableVoters(cluster), (member) => hashOf(member).value);
  if (groups.length < 2) return undefined;

  const { revision } = hashOf(groups[0]![0]!);
  const hashes = groups.map((group) => `${hashOf(group[0]!).value} on ${namesOf(group)}`);
  return { groups, description: `at revision ${revision}, the hash is ${hashes.join("; ")}` };
}

/**
 * Compares the revisions of the idle members that have applied the same entries. This finds a
 * member that has missed the last writes, although its hash up to its own revision is right.
 */
function maybeRevisionDifference(cluster: ClusterView): Difference | undefined {
  // A steady member has applied all committed entries, and had the same index and revision both
  // times that it was asked.
  const steady = cluster.responding.filter(({ state }) => state.isSteady);
  const [atSameIndex = []] = groupsOf(steady, ({ state }) => state.appliedIndex);
  const groups = groupsOf(atSameIndex, ({ state }) => state.revision);
  if (groups.length < 2) return undefined;

  const { appliedIndex } = atSameIndex[0]!.state;
  const revisions = groups.map((group) => `${group[0]!.state.revision} on ${namesOf(group)}`);
  return {
    groups,
    description: `after entry ${appliedIndex}, the revision is ${revisions.join("; ")}`,
  };
}

function divergenceProblem(cluster: ClusterView, { groups, description }: Difference): Problem {
  const largest = groups[0]!;
  const smaller = groups.slice(1);
  const diffCommands = smaller.map((group) =>
    cluster.command(["diff", largest[0]!.state.endpoint, group[0]!.state.endpoint], []),
  );
  const compare = step("See which keys differ", ...diffCommands);
  const problem = { code: "members-differ", severity: "critical" } as const;
  const opening = `The members have different data: ${description}.`;

  // If a majority of all voters agrees, the remaining members are wrong.
  const agreeingVoters = largest.filter(({ isLearner }) => !isLearner);
  const hasMajority =
    cluster.facts.listProblem === null &&
    maybeMajority([agreeingVoters], cluster.voters.length) !== undefined;
  if (hasMajority) {
    const outvoted = smaller.flat();
    const rightMember =
      agreeingVoters.find((member) => cluster.representatives.includes(member)) ??
      agreeingVoters[0]!;
    const steps = outvoted.some(({ isLearner }) => isLearner) ? [] : [compare];
    steps.push(...replaceSteps(cluster, outvoted[0]!, rightMember, cluster.contacts(outvoted)));
    const summary = `${opening} A majority agrees, so replace ${namesOf(outvoted)}.`;
    return { ...problem, members: idsOf(outvoted), summary, steps };
  }

  // Otherwise the members that have found their own `db` damaged may explain the difference.
  const intactGroups = groups.filter((group) => !group.every(isDamaged));
  if (intactGroups.length === 1) {
    const damaged = groups.flat().filter(isDamaged);
    const summary = `${opening} The damaged db of ${namesOf(damaged)} explains that.`;
    return { ...problem, members: idsOf(damaged), summary, steps: [compare] };
  }

  const summary = `${opening} No majority of the voters is known to agree.`;
  const decide = step(
    "Decide whose data is right, and replace the other members; or restore a backup",
  );
  return { ...problem, members: idsOf(groups.flat()), summary, steps: [compare, decide] };
}

/**
 * Returns the steps that replace one member with wrong data. Further members must wait for the next
 * run of the check, because a cluster accepts only one learner at a time.
 *
 * @param rightMember a voter of the majority, from which a snapshot is saved, and which takes the
 *   leadership if `member` has it
 * @param contacts the members that receive the changes of the membership
 */
function replaceSteps(
  cluster: ClusterView,
  member: RespondingMember,
  rightMember: RespondingMember,
  contacts: readonly RespondingMember[],
): Step[] {
  const name = nameOf(member);
  if (cluster.hasAutopilot(member, "repair")) {
    return [
      cluster.checkAgain(
        `Autopilot replaces the data of ${name}, unless it says that it waits. Check again`,
      ),
    ];
  }

  const file = `before-replacing-${member.id}.db`;
  const moveLeader = step(
    "Move the leadership away from it",
    cluster.command(["move-leader", rightMember.id], [member]),
  );
  return [
    step(
      `Save a backup of ${nameOf(rightMember)}`,
      cluster.command(["snapshot", "save", file], [rightMember], LONG_COMMAND),
    ),
    ...(member.state.isLeader ? [moveLeader] : []),
    step(`Remove ${name}`, cluster.command(["member", "remove", member.id], contacts)),
    {
      ...step(`Stop ${name}, and move its data aside`),
      loses: "writes that only it has",
      template: moveDataAsideLines(member.id),
    },
    cluster.managesMembers
      ? step(
          `Start ${name}${cluster.runsEtcd(member) ? " with Walnut and" : " with"} --autopilot: it joins by itself`,
        )
      : cluster.addAgainStep(member, contacts),
    step(
      "This then prints the remaining steps, such as its promotion",
      cluster.command(["doctor"], contacts),
    ),
  ];
}
