/** The order of the IDs of members, in which raft, the membership and the v2 store list them. */

/** Compares two IDs, for a sort in ascending order. */
export function compareIds(a: bigint, b: bigint): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}
