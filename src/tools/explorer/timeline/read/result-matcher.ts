/**
 * Finds the revision that each request has made, and replaces the request's estimated counts by the
 * exact counts in `db`. The counts are the numbers of created, updated and deleted keys that the
 * Timeline of `walnut open` shows.
 *
 * A revision does not name its log entry. But requests and revisions have the same order, and the
 * last entry that `db` has applied leads to its last revision. So the matcher works backwards from
 * there, in batches. `possible-steps.ts` says which revision a request can have made, and
 * `matchEntries` of `tools/history` finds the assignments that fit.
 *
 * The matcher never guesses between two assignments. A request for which several remain is called
 * unclear, and keeps its estimate.
 */
import { type Match, matchEntries } from "../../../history/match-entries.ts";
import type { ChangeTable } from "./change-table.ts";
import type { Change } from "./change.ts";
import { MASS_DELETION_KEYS_MIN } from "./deletions/deletion.ts";
import { possibleSteps } from "./possible-steps.ts";
import { copyRevisionTo, EMPTY_REVISION, type StoredRevision } from "./stored-revisions.ts";

/**
 * A batch has at most this many requests, and as many revisions. In the worst case, its time and
 * memory grow with the square of this number.
 */
export const MATCH_BATCH_MAX = 2_048;

/**
 * For each request of a batch, the number of the batch's revisions that existed before it. It is
 * undefined where that is not certain.
 */
type RevisionsBefore = readonly (number | undefined)[];

export class ResultMatcher {
  /**
   * The changes at the positions `[start, end)` have been matched, and have exact results unless
   * they are unclear. Each batch lowers `start`.
   */
  start: number;
  readonly end: number;
  /** The revision of the database before the change at `start`. The next batch ends with it. */
  revisionBeforeStart: number;

  readonly #table: ChangeTable;
  readonly #lowestStart: number;
  readonly #unclearPositions: number[] = [];
  /** The positions for which `isProvenSmall` is true. */
  readonly #smallPositions = new Set<number>();

  /**
   * The positions `[lowestStart, end)` must come from consecutive entries, without a gap in the
   * log, up to the last entry that the database has applied.
   *
   * @param revision the revision of that database
   */
  constructor(table: ChangeTable, lowestStart: number, end: number, revision: number) {
    this.#table = table;
    this.#lowestStart = lowestStart;
    this.start = end;
    this.end = end;
    this.revisionBeforeStart = revision;
  }

  /** Returns whether all changes at the positions `[start, end)` have exact results. */
  hasResults(start: number, end: number): boolean {
    if (start < this.start || end > this.end) return false;
    return !this.#unclearPositions.some((position) => start <= position && position < end);
  }

  /**
   * Returns whether a change is an unclear deletion of unknown size, which is no mass deletion
   * whichever revision it has made.
   */
  isProvenSmall(position: number): boolean {
    return this.#smallPositions.has(position);
  }

  /**
   * Matches the batch of requests before `start`. Returns false if it can match none of them. Older
   * requests cannot be matched then, either.
   *
   * @param revisions the `MATCH_BATCH_MAX` revisions up to `revisionBeforeStart`, or as many of
   *   them as the database has
   */
  matchOlderBatch(revisions: readonly StoredRevision[]): boolean {
    // `baseRevision` is the revision before the first revision of the batch.
    const baseRevision = this.revisionBeforeStart - revisions.length;
    const isCompacted = revisions.length === 0 && baseRevision > EMPTY_REVISION;
    const lacksRevisions = revisions.length > 0 && revisions[0]!.revision !== baseRevision + 1;
    if (isCompacted || lacksRevisions) return false;

    // 1. Match the requests of the batch with its revisions.
    const batchStart = Math.max(this.#lowestStart, this.start - MATCH_BATCH_MAX);
    const hasOlderRequests = batchStart > this.#lowestStart;
    const changes = this.#table.slice(batchStart, this.start);
    const { matches, counts: revisionsBefore } = matchEntries(
      changes.length,
      revisions.length,
      (request, before) => possibleSteps(changes[request]!, revisions, baseRevision, before),
      hasOlderRequests,
    );

    // 2. Find the oldest request before which the revision is certain. The next batch ends there.
    const firstCertain = revisionsBefore.findIndex((count, request) =>
      isRevisionCertain(count, matches[request]!, baseRevision),
    );
    if (firstCertain < 0) return false;

    // 3. Store the results from that request on. A match of the kind `row` names the revision that
    //    the request has made, and `nothing` means that it has made none.
    for (let request = firstCertain; request < changes.length; request++) {
      const position = batchStart + request;
      const change = changes[request]!;
      const match = matches[request]!;
      const count = revisionsBefore[request];

      if (match.kind === "row") {
        this.#storeRevision(position, change, revisions[match.row]!);
      } else if (match.kind === "nothing" && count !== undefined) {
        this.#storeNoEffect(position, change, baseRevision + count);
      } else {
        this.#unclearPositions.push(position);
        if (change.isLowerBound && !mayDeleteMany(revisions, revisionsBefore, request)) {
          this.#smallPositions.add(position);
        }
      }
    }

    this.start = batchStart + firstCertain;
    this.revisionBeforeStart = baseRevision + revisionsBefore[firstCertain]!;
    return true;
  }

  #storeRevision(position: number, change: Change, stored: StoredRevision): void {
    copyRevisionTo(change, stored);
    change.isLowerBound = false;
    this.#table.setResult(position, change);
  }

  /** @param revision the revision of the database before the request, and so also after it */
  #storeNoEffect(position: number, change: Change, revision: number): void {
    change.revision = revision;
    change.creates = 0;
    change.updates = 0;
    change.deletes = 0;
    change.isLowerBound = false;
    this.#table.setResult(position, change);
  }
}

/**
 * Returns whether the revision before a request is certain to be `baseRevision + count`.
 *
 * A count of 0 only says that none of the batch's revisions existed yet. The database may then have
 * been at any older revision, unless there is no older one, or the request made the batch's first
 * revision.
 */
function isRevisionCertain(count: number | undefined, match: Match, baseRevision: number): boolean {
  if (count === undefined) return false;
  return count > 0 || baseRevision === EMPTY_REVISION || match.kind === "row";
}

/**
 * Returns whether an unclear request can have made a revision that deleted many keys. Its
 * candidates are the revisions between the nearest certain counts before and after it.
 *
 * @param request the position of the request in its batch
 */
export function mayDeleteMany(
  revisions: readonly Pick<StoredRevision, "deletes">[],
  revisionsBefore: RevisionsBefore,
  request: number,
): boolean {
  const start = revisionsBefore.findLast((count, i) => i <= request && count !== undefined);
  const end = revisionsBefore.find((count, i) => i > request && count !== undefined);
  return revisions.slice(start, end).some(({ deletes }) => deletes >= MASS_DELETION_KEYS_MIN);
}
