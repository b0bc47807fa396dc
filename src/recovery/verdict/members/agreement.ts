/**
 * `walnut doctor` and `walnut diff` compare the databases of several members after the same log
 * entry (`read-comparison.ts`). If the contents differ, this file decides which members are right.
 *
 * A log that is complete from entry 1 gives the right content by itself, so it decides if it agrees
 * with any member. Only otherwise does the majority decide, because a corrupt leader may have sent
 * its `db` to a second member.
 */
import { maybeMajority } from "../../../base/majority.ts";
import type { ExaminedDirectory } from "../clusters.ts";
import { identityOf } from "../rules/membership.ts";
import { differencesOf } from "./digest.ts";
import type { Comparison } from "./read-comparison.ts";

/** How a member differs from a group of other members. */
interface Disagreement {
  /** The members that are right. If those are unknown, it is a group with another content. */
  readonly others: readonly ExaminedDirectory[];
  /** A phrase for each part of the content that differs. */
  readonly differences: string[];
}

/** The conclusion from a comparison of members. */
export interface Agreement {
  /**
   * `equal` means that all compared members have the same content. Otherwise the value says what
   * has shown which members are right: the `log`, a `majority`, or nothing.
   */
  readonly outcome: "equal" | "log" | "majority" | "undecided";
  /** The members with the right content. The list is empty if the outcome is `undecided`. */
  readonly right: readonly ExaminedDirectory[];
  /** All other compared members. */
  readonly different: ReadonlyMap<ExaminedDirectory, Disagreement>;
}

export function agreementOf({ digests, replayed }: Comparison): Agreement {
  const differencesBetween = (a: ExaminedDirectory, b: ExaminedDirectory): string[] =>
    differencesOf(digests.get(a)!, digests.get(b)!);

  // 1. Group the members with equal contents.
  const groups: ExaminedDirectory[][] = [];
  for (const member of digests.keys()) {
    const group = groups.find(([first]) => differencesBetween(member, first!).length === 0);
    if (group === undefined) groups.push([member]);
    else group.push(member);
  }
  if (groups.length < 2) return { outcome: "equal", right: groups[0] ?? [], different: new Map() };

  // 2. Find the right group. At least two voters are assumed. Otherwise, if all directories are
  //    copies of one member, each of them would count as a majority.
  const agreesWithLog = ([first]: ExaminedDirectory[]): boolean =>
    replayed !== undefined && differencesOf(digests.get(first!)!, replayed).length === 0;
  const groupOfLog = groups.find(agreesWithLog);
  const voteCount = Math.max(2, countDistinctMembers([...digests.keys()]));
  const rightGroup = groupOfLog ?? maybeMajority(groups, voteCount, countDistinctMembers);

  // 3. Describe how each member of the other groups differs.
  const different = new Map<ExaminedDirectory, Disagreement>();
  for (const group of groups) {
    if (group === rightGroup) continue;
    const others = rightGroup ?? groups.find((otherGroup) => otherGroup !== group)!;
    for (const member of group) {
      different.set(member, { others, differences: differencesBetween(member, others[0]!) });
    }
  }

  if (rightGroup === undefined) return { outcome: "undecided", right: [], different };
  return { outcome: groupOfLog === undefined ? "majority" : "log", right: rightGroup, different };
}

/** Counts the votes of some directories. A copy of a member's directory has no second vote. */
function countDistinctMembers(directories: readonly ExaminedDirectory[]): number {
  return new Set(directories.map(({ facts }) => identityOf(facts).member ?? facts.directory)).size;
}
