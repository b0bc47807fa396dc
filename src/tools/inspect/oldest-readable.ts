/** Where the reading of a whole log begins. */
import {
  listSegments,
  validSnapshotEntries,
  type ReadDependencies,
  type SnapshotPoint,
} from "../../storage/wal/index.js";

/** The point from which a log can be read completely: its beginning, or the oldest snapshot after which it has all entries. */
export async function oldestReadable(dependencies: ReadDependencies, folder: string): Promise<SnapshotPoint> {
  const [oldest] = await listSegments(dependencies.disk, folder);
  if (oldest === undefined || oldest.index === 0) return { index: 0, term: 0 };
  const snapshots = await validSnapshotEntries(dependencies, folder);
  const reachable = snapshots.filter(({ index }) => index >= oldest.index).sort((a, b) => a.index - b.index);
  const [first] = reachable;
  return first === undefined ? { index: 0, term: 0 } : { index: first.index, term: first.term };
}
