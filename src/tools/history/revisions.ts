/**
 * Translates for `walnut log` between the indexes of entries and the revisions that they have made.
 * The log does not record revisions. They come from a replay, or from the history of one key in the
 * member's database, `db`.
 */
import { ReplayError } from "../../recovery/replay/errors.ts";
import { replay, type ReplayOptions } from "../../recovery/replay/replay.ts";
import { keyAtRevision } from "./db-versions.ts";
import { HistoryError } from "./errors.ts";
import { readKeyHistory } from "./key-history.ts";
import { sourceOf, type LogSource, type HistoryOptions } from "../../readers/log/log-source.ts";
import type { TouchingDependencies } from "./touching-entries.ts";

/** Consecutive entries that have each made a revision, beginning with `index` and `revision`. */
interface RevisionRun {
  readonly index: number;
  readonly revision: number;
  count: number;
}

/** Maps the index of each replayed entry to the revision that it has made. */
export class Revisions {
  /** The first entry that was replayed, or 0. The revisions of earlier entries are not known. */
  firstIndex = 0;
  /** The revisions are kept as runs, so that a log with millions of puts needs little memory. */
  readonly #runs: RevisionRun[] = [];

  /** Notes that an entry has made a revision. Call it in the order of the log. */
  add(index: number, revision: number): void {
    const run = this.#runs.at(-1);
    const continuesRun =
      run !== undefined && index === run.index + run.count && revision === run.revision + run.count;
    if (continuesRun) {
      run.count++;
    } else {
      this.#runs.push({ index, revision, count: 1 });
    }
  }

  /** Returns the revision that an entry has made, or undefined if it made none or was not replayed. */
  of(index: number): number | undefined {
    // Search for the last run that begins at or before the entry.
    let low = 0;
    let high = this.#runs.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#runs[middle]!.index <= index) low = middle + 1;
      else high = middle;
    }

    const run = this.#runs[low - 1];
    if (run === undefined || index >= run.index + run.count) return undefined;
    return run.revision + index - run.index;
  }
}

const REVISIONS_ADVICE =
  "`walnut history DIR KEY` shows the revisions of one key. " +
  "With --base SNAPSHOT, or in an archive, the revisions after the snapshot are known";

/**
 * Replays the log to learn the revision of each entry.
 *
 * @param committedTo an index up to which entries are known to be committed
 * @throws HistoryError `HISTORY_REVISIONS_UNKNOWN` if the log neither begins at entry 1 nor
 *   continues the source's `base` database
 */
export async function readRevisions(
  dependencies: TouchingDependencies,
  log: string | LogSource,
  { scratch, onProgress }: Required<HistoryOptions>,
  committedTo: number,
): Promise<Revisions> {
  const revisions = new Revisions();
  try {
    await replaySource(dependencies, sourceOf(log), {
      database: scratch,
      committedTo,
      onProgress: ({ bytesDone, bytesTotal }) => onProgress("replay", bytesDone, bytesTotal),
      onEntry: ({ entry, hasChanges, revision }) => {
        if (revisions.firstIndex === 0) revisions.firstIndex = entry.index;
        if (hasChanges) revisions.add(entry.index, revision);
      },
    });
  } catch (error) {
    if (!(error instanceof ReplayError)) throw error;
    const detail = `the log cannot be replayed for its revisions: ${error.detail}. ${REVISIONS_ADVICE}`;
    throw new HistoryError("HISTORY_REVISIONS_UNKNOWN", detail, { cause: error });
  }
  return revisions;
}

/**
 * Returns the index of the entry that has made a revision.
 *
 * @throws HistoryError `HISTORY_REVISION_NOT_FOUND`
 */
export async function indexOfRevision(
  dependencies: TouchingDependencies,
  log: string | LogSource,
  revision: number,
  options: Required<HistoryOptions>,
): Promise<number> {
  const source = sourceOf(log);

  // 1. If `db` still has the revision, the history of one of its keys may name the entry.
  const key = await keyAtRevision(dependencies, source, revision);
  if (key !== undefined) {
    const { versions } = await readKeyHistory(dependencies, source, key, options);
    const entry = versions.find((version) => version.revision === revision)?.entry;
    if (entry !== undefined) return entry.index;
  }

  // 2. Otherwise replay up to the revision. Only an entry that the replay applies counts. If the
  //    database from which it starts already has the revision, that database's last entry need not
  //    have made it.
  try {
    // An empty database has revision 1 before its first entry.
    let index = revision === 1 ? 0 : undefined;
    await replaySource(dependencies, source, {
      database: options.scratch,
      to: { revision },
      onEntry: (applied) => {
        if (applied.hasChanges && applied.revision === revision) index = applied.entry.index;
      },
    });
    if (index !== undefined) return index;
  } catch (error) {
    if (!(error instanceof ReplayError)) throw error;
  }
  throw new HistoryError(
    "HISTORY_REVISION_NOT_FOUND",
    `no entry of the log is known to have made revision ${revision}: give an index or a time. ${REVISIONS_ADVICE}`,
  );
}

/** Replays from entry 1, which covers the most entries. If that is purged, it starts from the base. */
async function replaySource(
  dependencies: TouchingDependencies,
  { walDir, base }: LogSource,
  options: Omit<ReplayOptions, "walDir" | "base">,
): Promise<void> {
  try {
    await replay(dependencies, { ...options, walDir });
  } catch (error) {
    const needsBase = error instanceof ReplayError && error.code === "REPLAY_BASE_MISSING";
    if (!needsBase || base === undefined) throw error;
    await replay(dependencies, { ...options, walDir, base });
  }
}
