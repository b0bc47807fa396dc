/**
 * Decides which states an archive can recover, and from which snapshot. A state can be recovered if
 * the archive has a snapshot before it, and all entries between the two. This file does no I/O.
 *
 * A _part_ of an archive's log is a run of entries without a gap.
 */
import type { SnapshotName } from "./layout.ts";
import type { LogPart } from "./read-log.ts";

/** A range of entries, `from` and `to` included. The state after each of them can be recovered. */
export interface RecoverableRange {
  readonly from: number;
  readonly to: number;
}

/** A state to recover: the state after an entry, or at a revision. */
export type RecoveryPoint = { readonly index: number } | { readonly revision: number };

/** A range of entries that are not in the archive, `low` and `high` included. */
export interface MissingEntries {
  readonly low: number;
  readonly high: number;
}

/**
 * Returns the ranges that can be recovered. Ranges that touch or overlap are joined.
 *
 * @param parts oldest first
 * @param snapshots oldest first
 */
export function reachableRanges(
  parts: readonly LogPart[],
  snapshots: readonly SnapshotName[],
): RecoverableRange[] {
  const baseIndexes = snapshots.map(({ index }) => index);
  // A log that begins with the first entry needs no snapshot.
  if (parts[0]?.first === 1) baseIndexes.unshift(0);

  const ranges: RecoverableRange[] = [];
  for (const baseIndex of baseIndexes) {
    const part = parts.find(({ first, last }) => first <= baseIndex + 1 && baseIndex <= last);
    const from = Math.max(1, baseIndex);
    const to = part?.last ?? baseIndex;

    const previous = ranges.at(-1);
    if (previous !== undefined && from <= previous.to + 1) {
      ranges[ranges.length - 1] = { from: previous.from, to: Math.max(previous.to, to) };
    } else {
      ranges.push({ from, to });
    }
  }
  return ranges;
}

/**
 * Returns the newest snapshot at or before a point, or undefined if there is none. Without a point,
 * it returns the newest snapshot of all.
 */
export function bestSnapshot(
  snapshots: readonly SnapshotName[],
  to: RecoveryPoint | undefined,
): SnapshotName | undefined {
  if (to === undefined) return snapshots.at(-1);
  if ("index" in to) return snapshots.findLast(({ index }) => index <= to.index);
  return snapshots.findLast(({ revision }) => revision <= to.revision);
}

/**
 * Returns the entries that are missing between the oldest snapshot and the log, and between the
 * parts of the log.
 *
 * @param parts oldest first
 * @param snapshots oldest first
 */
export function missingEntries(
  parts: readonly LogPart[],
  snapshots: readonly SnapshotName[],
): MissingEntries[] {
  const missing: MissingEntries[] = [];
  const [oldestPart] = parts;
  const [oldestSnapshot] = snapshots;
  if (oldestPart === undefined) return missing;

  if (oldestSnapshot !== undefined && oldestSnapshot.index + 1 < oldestPart.first) {
    missing.push({ low: oldestSnapshot.index + 1, high: oldestPart.first - 1 });
  }
  for (let position = 1; position < parts.length; position++) {
    missing.push({ low: parts[position - 1]!.last + 1, high: parts[position]!.first - 1 });
  }
  return missing;
}
