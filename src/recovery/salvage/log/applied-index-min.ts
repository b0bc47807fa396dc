/**
 * Works out how far a damaged `db` must have applied the log, from the revisions of its surviving
 * rows (puts and deletions) alone. A salvage (`../salvage.ts`) uses this to detect lost entries.
 *
 * The log may have lost its end, too. Normally the applied index in `db` reveals that, but this
 * index is lost with the newest root page. The rows still show it: an entry that writes makes at
 * most one revision, and any other entry makes none. So each revision that the log's entries cannot
 * have made stands for an entry that the log has lost.
 */
import { reachOfLogAlone } from "../../../storage/wal/history.ts";
import type { ReadDependencies } from "../../../storage/wal/reading/reader.ts";
import { borrowLeaf, hasLostEnd, type State } from "../file/state.ts";
import type { Survey } from "../file/survey.ts";
import type { Pace } from "../pace.ts";
import { rowsOf, type Row } from "../row.ts";
import {
  entryMatcherFor,
  logRangeAround,
  mayWrite,
  RequestReader,
  type SalvageLog,
} from "./requests.ts";

/** A point in the history whose applied index and revision are both known. */
type CountingOrigin = Pick<State, "appliedIndex" | "revision">;

const EMPTY_STORE: CountingOrigin = { appliedIndex: 0, revision: 1 };

/** Whether the salvage keeps an earlier state, and relies on the log for all rows after it. */
export function keepsEarlierState({ age, state }: Survey): boolean {
  return age === "earlier" && !hasLostEnd(state);
}

/**
 * Returns a lower bound for the index that the file had applied, or 0 if its rows show nothing. A
 * result above the log's last index means that the log has lost entries.
 *
 * @param base an intact source that the log continues, if there is one
 */
export async function readAppliedIndexMin(
  dependencies: ReadDependencies,
  survey: Survey,
  log: SalvageLog,
  base: State | undefined,
  pace: Pace,
): Promise<number> {
  const { state, orphans, age } = survey;
  const origin = chooseOrigin(survey, log, base);
  if (origin === undefined) return 0;

  // Each revision since the origin has needed an entry.
  const newestRevision = orphans.reduce((max, { to }) => Math.max(max, to.main), state.revision);
  const revisionCount = newestRevision - origin.revision;
  if (revisionCount <= 0) return 0;
  const indexByRevisions = origin.appliedIndex + revisionCount;

  // Reading the log can give a higher bound. But the newest root already has the exact index, and a
  // log cannot be read across a gap.
  const range = logRangeAround(log, origin.appliedIndex);
  if (age === "newest" || range?.high !== log.history.lastIndex) return indexByRevisions;

  // Counting can miss a loss: a logged write that changed nothing is counted in place of a lost
  // write. So also require that some entry matches the newest row. Skip that check if the salvage
  // keeps an earlier transaction, since a crash may have torn the rows after it.
  const newestRows = origin === state ? [] : lastRowsOfOrphans(survey, newestRevision);
  const matchers = newestRows.map(entryMatcherFor);
  let isNewestRowLogged = matchers.length === 0;
  let writeCount = 0;
  const reader = new RequestReader(dependencies, log.walDir, range, pace);
  const lastReadIndex = await reader.visit(origin.appliedIndex + 1, (entry) => {
    if (mayWrite(entry)) writeCount++;
    if (!isNewestRowLogged) isNewestRowLogged = matchers.some((matches) => matches(entry));
  });

  // The entries after a damaged record were not read, and each of them may be a write.
  const unreadCount = range.high - lastReadIndex;
  const unexplainedCount = Math.max(revisionCount - writeCount, isNewestRowLogged ? 0 : 1);
  const lostCount = unexplainedCount - unreadCount;
  return lostCount > 0 ? range.high + lostCount : indexByRevisions;
}

/** Returns the point from which revisions and entries are counted, if there is one. */
function chooseOrigin(
  survey: Survey,
  log: SalvageLog,
  base: State | undefined,
): CountingOrigin | undefined {
  if (keepsEarlierState(survey)) return survey.state;
  if (base !== undefined) return base;
  return reachOfLogAlone(log.history) > 0 ? EMPTY_STORE : undefined;
}

/** Returns the last row of each orphan that ends with this main revision. */
function lastRowsOfOrphans({ state, orphans }: Survey, revision: number): Row[] {
  return orphans
    .filter(({ to }) => to.main === revision)
    .map((orphan) => rowsOf(borrowLeaf(state.file, orphan).copy(), "copy").at(-1)!)
    .filter(({ main }) => main === revision);
}
