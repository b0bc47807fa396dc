/** Names a state in a backup, and finds the snapshots from which that state can be rebuilt. */
import type { SnapshotName } from "../format/keys.ts";

/**
 * A state in a backup: the state after an entry, after the entry that made a revision, or at a time
 * in milliseconds since 1970.
 */
export type BackupPoint =
  | { readonly index: number }
  | { readonly revision: number }
  | { readonly time: number };

/**
 * Returns the snapshots from which a point can be reached. Without a point, it returns all of them.
 *
 * @param snapshots oldest first, as is the result
 */
export function snapshotsBefore(
  snapshots: readonly SnapshotName[],
  point: BackupPoint | undefined,
): SnapshotName[] {
  if (point === undefined) return [...snapshots];
  if ("index" in point) return snapshots.filter(({ index }) => index <= point.index);
  if ("time" in point) return snapshots.filter(({ at }) => at <= point.time);

  // A snapshot with that very revision may also contain later entries, which changed no key. So it
  // is used only if it is the oldest snapshot.
  return snapshots.filter(
    ({ revision }, position) =>
      revision < point.revision || (position === 0 && revision === point.revision),
  );
}
