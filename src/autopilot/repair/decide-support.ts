/**
 * Before autopilot replaces the files of a damaged member, it must know that the cluster can do
 * without them. This file decides that.
 *
 * The cluster can if a majority of the voters, not counting this member, has a leader, has just
 * checked its own files, and has the same keys. These voters are the _supporters_ of the repair.
 * Without them, the damaged files may be the best that is left. And if the member copied the `db`
 * of a member with wrong keys, those two could outvote a member with the right keys.
 */
import { majorityOf, maybeMajority } from "../../base/majority.ts";
import type { Member } from "../../storage/membership/member.ts";
import { waitForPerson, waitFor, type Wait } from "../journal.ts";
import type { Running } from "../report.ts";
import { namesOf, runningOf, type SurveyResponse, type MemberAddress } from "../survey.ts";
import { isSameMember } from "../wanted-list.ts";
import { groupsByHash, type Hashes } from "./hashes.ts";

export interface SupportFacts {
  readonly self: MemberAddress;
  /** What is wrong with this member, as a clause. */
  readonly finding: string;
  /** The command line of `walnut doctor` for this member. */
  readonly doctor: string;
  /**
   * The responses of the other members of this cluster. They were asked to confirm their quorum,
   * and to check their files (`Question.confirm` and `Question.check`).
   */
  readonly responses: readonly SurveyResponse[];
  /** The hashes of the other members' keys; undefined until a `Compare` has asked for them. */
  readonly hashes: Hashes | undefined;
  /** Whether a quorum has been missing for longer than an election takes. */
  readonly isOverdue: boolean;
}

/** Another voter, with its response. */
export interface Supporter extends Member {
  readonly response: SurveyResponse;
}

/** The result if a majority supports the repair. */
export interface Supported {
  readonly kind: "supported";
  /** The state of the cluster, as reported by a member that has just confirmed its quorum. */
  readonly view: Running;
  /** The supporters that can send their `db` and have all committed entries. The leader comes last. */
  readonly sources: readonly Supporter[];
  /** Whether one of the supporters can add a member. */
  readonly canAdd: boolean;
  /** Whether all known hashes of the sound voters are equal. */
  readonly isUnanimous: boolean;
}

/** A request to the caller: it must read the hashes of these peers, and then decide again. */
export interface Compare {
  readonly kind: "compare";
  readonly clusterId: bigint;
  readonly peers: readonly Member[];
}

/**
 * Returns the state of a voter's files. A voter that does not check its files, such as one without
 * autopilot, counts as `sound`, which means undamaged.
 */
function fileStateOf({ response }: Supporter): string {
  return response.report?.repair?.files ?? "sound";
}

/** Returns the voters in `view` that have responded, other than this member. */
export function votersAmong(
  { self, responses }: Pick<SupportFacts, "self" | "responses">,
  view: Running,
): Supporter[] {
  return view.members.flatMap((member) => {
    const response = responses.find(
      (each) => each.cluster !== undefined && isSameMember(each, member),
    );
    if (response === undefined || member.isLearner || isSameMember(member, self)) return [];
    // The process at the member's address may run under another ID.
    const hasSameId = (runningOf(response)?.memberId ?? member.id) === member.id;
    return hasSameId ? [{ ...member, response }] : [];
  });
}

export function isSound(voter: Supporter): boolean {
  return fileStateOf(voter) === "sound";
}

/**
 * Returns the wait for a missing majority. It asks for a person once the majority has been missing
 * for longer than an election takes.
 */
function noQuorumWait({ finding, doctor, isOverdue }: SupportFacts): Wait {
  const reason = `${finding}. Nothing is changed until a majority without this member runs, one of them with autopilot`;
  if (!isOverdue) return waitFor("no-quorum", reason);
  const wayOut = `If the other members do not return, stop the members that do not serve: ${doctor} prints the ways out. Give it the data directories of the other members, too, for more options`;
  return waitForPerson("no-quorum", `${reason}. ${wayOut}`);
}

export function decideSupport(facts: SupportFacts): Supported | Compare | Wait {
  const { finding, responses, hashes } = facts;

  // 1. A majority without this member must respond, and have a leader.
  const view = responses.map(runningOf).find((peer) => peer?.hasQuorum === true);
  if (view === undefined) return noQuorumWait(facts);
  const voterCount = view.members.filter(({ isLearner }) => !isLearner).length;
  const quorum = majorityOf(voterCount);
  const voters = votersAmong(facts, view);
  if (voters.length < quorum) return noQuorumWait(facts);

  // 2. A majority must have found its own files sound.
  const soundVoters = voters.filter(isSound);
  const damagedVoters = voters.filter((voter) => fileStateOf(voter) === "damaged");
  if (voters.length - damagedVoters.length < quorum) {
    return waitForPerson(
      "others-damaged",
      `${finding}, and the files of ${namesOf(damagedVoters)} are damaged, too. Nothing is changed. Save a snapshot of a sound member now, and ` +
        `check the disks. Then stop the damaged members: ${facts.doctor} prints the ways out`,
    );
  }
  const checkingWait = waitFor(
    "checking",
    `${finding}. The other members check their own files and keys first`,
  );
  if (soundVoters.length < quorum) return checkingWait;

  // 3. A majority of the voters must be sound and have the same hash.
  if (hashes === undefined) {
    return { kind: "compare", clusterId: view.clusterId, peers: soundVoters };
  }
  const groups = groupsByHash(soundVoters, hashes);
  const group = maybeMajority(groups, voterCount);
  const isUnanimous = groups.length < 2;
  if (group === undefined) {
    if (isUnanimous) return checkingWait;
    return waitForPerson(
      "others-differ",
      `${finding}, and the keys of the other members differ. Nothing is changed. Stop all members, and run \`walnut doctor\` with their directories`,
    );
  }

  // 4. Find out what the supporters can do for this member.
  const supportersWith = (part: string): Supporter[] =>
    group.filter(({ response }) => response.report?.parts.includes(part));
  const senders = supportersWith("repair");
  const sources = senders
    .filter(({ response }) => runningOf(response)!.hasQuorum)
    .toSorted((a, b) => Number(a.id === view.leader) - Number(b.id === view.leader));
  if (sources.length === 0 && senders.length > 0) return noQuorumWait(facts);
  const canAdd = supportersWith("members").length > 0;
  return { kind: "supported", view, sources, canAdd, isUnanimous };
}
