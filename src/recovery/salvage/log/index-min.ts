/** How far a damaged file had applied the log, by its revisions alone. Without its root, nothing else shows that the log has lost its end. */
import { reachOfLogAlone } from "../../../storage/wal/history.js";
import type { ReadDependencies } from "../../../storage/wal/index.js";
import type { State } from "../file/state.js";
import type { Survey } from "../file/survey.js";
import type { Pace } from "../pace.js";
import { mayWrite, rangeAround, RequestReader, type SalvageLog } from "./requests.js";

const EMPTY = { index: 0, revision: 1 };

/**
 * An entry that writes makes at most one revision, and any other entry none. So each revision that the log cannot have made needs a later entry.
 *
 * @param base a whole database that the log continues; needed unless the log begins with an empty store
 * @returns 0 if the revisions show nothing
 */
export async function readIndexMin(
  d: ReadDependencies,
  { state, orphans, age }: Survey,
  log: SalvageLog,
  base: State | undefined,
  pace: Pace,
): Promise<number> {
  const origin = base ?? (reachOfLogAlone(log.history) > 0 ? EMPTY : undefined);
  if (origin === undefined) return 0;
  const ofTree = Number.isFinite(state.revision) ? state.revision : 0;
  const revisions = orphans.reduce((last, { to }) => Math.max(last, to.main), ofTree) - origin.revision;
  if (revisions <= 0) return 0;
  const range = rangeAround(log, origin.index);
  // The newest root has the exact index, and a log cannot be read across a gap.
  if (age === "newest" || range?.high !== log.history.lastIndex) return origin.index + revisions;
  let writes = 0;
  await new RequestReader(d, log.walFolder, range, pace).visit(origin.index + 1, (logged) => {
    if (mayWrite(logged)) writes++;
  });
  return revisions > writes ? range.high + revisions - writes : origin.index + revisions;
}
