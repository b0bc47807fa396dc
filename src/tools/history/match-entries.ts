/**
 * Finds the log entry that made each row of the member's database, `db`, without replaying the log.
 * For `walnut history`, a row is a version of one key. For the Timeline page of the web interface,
 * `walnut open`, it is a revision.
 *
 * Rows and entries are in the same order, and each entry adds one row or none. After the last entry
 * that `db` has applied, all rows exist. So the question for each entry is how many rows existed
 * before it. Two walks answer that:
 *
 * 1. The backward walk keeps every row count from which the later entries can lead to the last row.
 * 2. The forward walk drops the row counts that the earlier entries cannot lead to.
 *
 * An entry is matched with a row only if a single possibility is left.
 */

/** One thing that an entry can have done, given as the row counts before and after the entry. */
export interface Step {
  readonly before: number;
  readonly after: number;
  /** Whether the entry changes something. If it adds no row, that row was compacted since. */
  readonly changes: boolean;
  /** A step is a surprise if it is possible, but the earlier requests suggest another step. */
  readonly isSurprise?: boolean;
}

/**
 * What an entry has done:
 *
 * - `row`: it has made the row at this position.
 * - `older`: it has made a change that is older than all rows of `db`.
 * - `perhaps`: it has made such an older change, or no change.
 * - `nothing`: it has changed nothing.
 * - `unclear`: there are several other possibilities, or none.
 */
export type Match =
  | { readonly kind: "row"; readonly row: number }
  | { readonly kind: "older" | "perhaps" | "nothing" | "unclear" };

/** Both lists have one element for each entry. */
export interface Matches {
  readonly matches: readonly Match[];
  /** The row count before each entry. It is undefined unless exactly one count is possible. */
  readonly counts: readonly (number | undefined)[];
}

/**
 * Maps each row count that is possible between two entries to the fewest surprising steps that are
 * needed to get from there to the last row.
 */
type SurprisesByRowCount = ReadonlyMap<number, number>;

/**
 * A row count is dropped if its surprises exceed those of the best row count by more than this.
 * Otherwise it would always stay possible that thousands of consecutive transactions have failed,
 * and that all rows are older than the log.
 */
const SURPRISES_MAX = 16;

/**
 * Matches entries with rows. Both are numbered from 0.
 *
 * @param stepsFrom returns what an entry can have done if `before` rows existed
 * @param hasOlderEntries whether the log has earlier entries, which may still rule out row counts.
 *   If not, the first entry begins at the row counts that need the fewest surprises
 */
export function matchEntries(
  entryCount: number,
  rowCount: number,
  stepsFrom: (entry: number, before: number) => readonly Step[],
  hasOlderEntries = false,
): Matches {
  // 1. Walk backwards, and keep for each entry the steps from which the last row can be reached.
  const stepsByEntry: (readonly Step[])[] = Array.from({ length: entryCount });
  let surprises: SurprisesByRowCount = new Map([[rowCount, 0]]);
  for (let entry = entryCount - 1; entry >= 0; entry--) {
    const steps: Step[] = [];
    for (const after of surprises.keys()) {
      for (let before = Math.max(0, after - 1); before <= after; before++) {
        for (const step of stepsFrom(entry, before)) {
          if (step.after === after) steps.push(step);
        }
      }
    }
    surprises = surprisesBefore(steps, surprises);
    stepsByEntry[entry] = steps.filter(({ before }) => surprises.has(before));
  }

  // 2. Walk forwards, and keep only the steps that begin at a row count that was reached.
  const allowedSurprises = hasOlderEntries ? Infinity : Math.min(...surprises.values());
  let reachedCounts = new Set(
    surprises.keys().filter((count) => surprises.get(count)! <= allowedSurprises),
  );
  const matches: Match[] = [];
  const counts: (number | undefined)[] = [];
  for (const steps of stepsByEntry) {
    const reachedSteps = steps.filter(({ before }) => reachedCounts.has(before));
    matches.push(matchOf(reachedSteps));
    counts.push(reachedCounts.size === 1 ? reachedSteps[0]?.before : undefined);
    reachedCounts = new Set(reachedSteps.map(({ after }) => after));
  }
  return { matches, counts };
}

/** Returns the possible row counts before an entry, given its steps and the row counts after it. */
function surprisesBefore(steps: readonly Step[], later: SurprisesByRowCount): SurprisesByRowCount {
  const surprises = new Map<number, number>();
  let fewest = Infinity;
  for (const { before, after, isSurprise } of steps) {
    const needed = later.get(after)! + (isSurprise === true ? 1 : 0);
    surprises.set(before, Math.min(needed, surprises.get(before) ?? needed));
    fewest = Math.min(fewest, needed);
  }

  for (const [rowCount, needed] of surprises) {
    if (needed > fewest + SURPRISES_MAX) surprises.delete(rowCount);
  }
  return surprises;
}

/** Sums up the steps that are left for an entry. */
function matchOf(steps: readonly Step[]): Match {
  const [first] = steps;
  if (first === undefined) return { kind: "unclear" };
  if (steps.every(({ changes }) => !changes)) return { kind: "nothing" };

  const mayChangeNothing = steps.some(({ changes }) => !changes);
  if (mayChangeNothing) {
    const isBeforeAllRows = steps.every(({ after }) => after === 0);
    return { kind: isBeforeAllRows ? "perhaps" : "unclear" };
  }

  // The entry has certainly made a change.
  if (steps.some(({ after }) => after !== first.after)) return { kind: "unclear" };
  if (steps.every(({ before, after }) => after === before + 1)) {
    return { kind: "row", row: first.after - 1 };
  }
  if (steps.every(({ before, after }) => after === before)) return { kind: "older" };
  return { kind: "unclear" };
}
