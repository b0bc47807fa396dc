/** Counts majorities, and finds the group of members whose data has a majority. */

/** Returns the smallest number of voters that is more than half of them. */
export function majorityOf(voterCount: number): number {
  return Math.floor(voterCount / 2) + 1;
}

/**
 * Groups the items that have the same key. The largest group comes first, and groups of equal size
 * keep the order of their first items.
 */
export function groupsOf<Item>(items: Iterable<Item>, keyOf: (item: Item) => unknown): Item[][] {
  const groups = Map.groupBy(items, (item) => keyOf(item));
  return [...groups.values()].sort((a, b) => b.length - a.length);
}

/**
 * Decides between groups of members whose hashes differ. Returns the group that has a majority even
 * if every missing voter is against it, or undefined if there is no such group.
 *
 * @param voterCount The number of all voters, including those that are in no group.
 * @param votesOf Counts the votes of a group. By default, each item has one vote.
 */
export function maybeMajority<Group extends readonly unknown[]>(
  groups: readonly Group[],
  voterCount: number,
  votesOf = (group: Group): number => group.length,
): Group | undefined {
  return groups.find((group) => votesOf(group) >= majorityOf(voterCount));
}
