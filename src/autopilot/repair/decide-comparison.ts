/**
 * Decides what autopilot does after a member has compared the hash of its keys with those of the
 * other members (`comparisons.ts`). Each member makes its own comparison, and repairs only itself,
 * if it runs with autopilot's part `repair`. The first row that applies decides:
 *
 * ```text
 * result                                          decision
 * this member's hash is unknown                   compare again
 * no hash has a majority of the voters, and
 *   the known hashes are equal                    compare again
 *   missing voters could complete a majority      wait for them, until that is overdue
 *   otherwise                                     raise CORRUPT, and then wait for a person
 * this member differs from the majority           stop, and be repaired
 * a member without the part `repair` differs      wait for a person
 * there is no CORRUPT alarm                       nothing
 * another member still differs                    wait until it is repaired
 * the alarm names a repaired or removed member    clear the alarm
 * otherwise                                       wait for a person: the alarm's cause is unknown
 * ```
 */
import { majorityOf, maybeMajority } from "../../base/majority.ts";
import { memberIdText, type Member } from "../../storage/membership/member.ts";
import { waitForPerson, waitFor, type Wait } from "../journal.ts";
import { namesOf } from "../survey.ts";
import { groupsByHash, type Hashes } from "./hashes.ts";

export interface ComparisonFacts {
  readonly selfId: bigint;
  readonly members: readonly Member[];
  /** The IDs of the other members that have the part `repair`. */
  readonly repairing: readonly bigint[];
  readonly hashes: Hashes;
  /** The IDs that CORRUPT alarms name; 0n for the whole cluster. */
  readonly alarms: readonly bigint[];
  /**
   * The IDs in `alarms` of members that were removed, and of this member if it was repaired
   * recently.
   */
  readonly repaired: readonly bigint[];
  /**
   * Whether hashes have differed without a majority for so long that the missing voters are no
   * longer waited for.
   */
  readonly isOverdue: boolean;
}

export type Comparison =
  /** Too few hashes could be compared. The comparison is repeated soon. */
  | { readonly kind: "unknown" }
  /** `repair` stops this member for a repair. `alarm` raises CORRUPT for the whole cluster. */
  | { readonly kind: "repair" | "alarm"; readonly reason: string }
  /** The CORRUPT alarm that names this ID is cleared. */
  | { readonly kind: "disarm"; readonly id: bigint; readonly reason: string }
  | Wait;

/** Returns undefined if this member has the hash of a majority, and nothing is to be done. */
export function decideComparison(facts: ComparisonFacts): Comparison | undefined {
  const { selfId, members, hashes, alarms } = facts;
  if (!hashes.has(selfId)) return { kind: "unknown" };

  const voters = members.filter(({ isLearner }) => !isLearner);
  const groups = groupsByHash(voters, hashes);
  const majority = maybeMajority(groups, voters.length);
  if (majority === undefined) return decideWithoutMajority(facts, voters, groups[0] ?? []);

  const majorityHash = hashes.get(majority[0]!.id);
  const differing = members.filter(({ id }) => hashes.has(id) && hashes.get(id) !== majorityHash);
  if (differing.some(({ id }) => id === selfId)) {
    return {
      kind: "repair",
      reason: `the keys of this member differ from those of a majority, ${namesOf(majority)}`,
    };
  }
  const withoutRepair = differing.filter(({ id }) => !facts.repairing.includes(id));
  if (withoutRepair.length > 0) {
    return waitForPerson(
      "other-differs",
      `the keys of ${namesOf(withoutRepair)} differ from those of a majority, and it does not repair itself. Replace that member`,
    );
  }

  if (alarms.length === 0) return undefined;
  if (differing.length > 0) {
    return waitFor(
      "other-differs",
      `the CORRUPT alarm stays until ${namesOf(differing)} is repaired`,
    );
  }
  const id = alarms.find((each) => facts.repaired.includes(each));
  if (id !== undefined) {
    const reason = `the CORRUPT alarm names ${memberIdText(id)}, which was repaired or removed, and the members have the same keys`;
    return { kind: "disarm", id, reason };
  }
  return waitForPerson(
    "corrupt-alarm",
    "a majority has the same keys, but the CORRUPT alarm is active. If the alarm remains after the member that it names is repaired, " +
      "check the cluster with `walnut doctor --endpoints`, and clear the alarm with `walnut alarm disarm`",
  );
}

function decideWithoutMajority(
  facts: ComparisonFacts,
  voters: readonly Member[],
  largestGroup: readonly Member[],
): Comparison {
  const missing = voters.filter(({ id }) => !facts.hashes.has(id));
  const largestPossibleGroup = largestGroup.length + missing.length;
  if (largestPossibleGroup === voters.length) return { kind: "unknown" };

  // The alarm stops all writes, so first wait for voters that may still show which hash is right.
  if (largestPossibleGroup >= majorityOf(voters.length) && !facts.isOverdue) {
    return waitFor(
      "undecided",
      `the keys of the members differ; only ${namesOf(missing)} can tell which are right`,
    );
  }

  const reason = "the keys of the members differ, and no majority has the same keys";
  if (facts.alarms.length === 0) return { kind: "alarm", reason };
  return waitForPerson(
    "no-majority",
    `${reason}. Stop them and run \`walnut doctor\` with their data directories, or restore the cluster from a snapshot`,
  );
}
