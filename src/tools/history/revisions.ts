/** Which entry of a log made which revision. */
import { ReplayError } from "../../recovery/replay/errors.ts";
import { replay, type ReplayOptions } from "../../recovery/replay/replay.ts";
import { keyAtRevision } from "./db-versions.ts";
import { HistoryError } from "./errors.ts";
import { readKeyHistory, type HistoryOptions } from "./key-history.ts";
import { sourceOf, type LogSource } from "./log-source.ts";
import type { TouchingDependencies } from "./touching-entries.ts";

/** The revisions that entries made. */
export class Revisions {
  /**
   * The first entry that was replayed; 0 if there was none. The revisions of earlier ones are not
   * known.
   */
  firstIndex = 0;
  /**
   * Runs of consecutive entries that all changed keys, so that a log of millions of puts needs few
   * elements.
   */
  readonly #runs: { readonly index: number; readonly revision: number; count: number }[] = [];

  /** Call it in the order of the log. */
  add(index: number, revision: number): void {
    const last = this.#runs.at(-1);
    if (
      last !== undefined &&
      index === last.index + last.count &&
      revision === last.revision + last.count
    ) {
      last.count++;
    } else this.#runs.push({ index, revision, count: 1 });
  }

  /** The revision that the entry made; undefined if it changed nothing, or that is not known. */
  of(index: number): number | undefined {
    let low = 0;
    let high = this.#runs.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#runs[middle]!.index <= index) low = middle + 1;
      else high = middle;
    }
    const run = this.#runs[low - 1];
    return run === undefined || index >= run.index + run.count
      ? undefined
      : run.revision + index - run.index;
  }
}

const WAYS_OUT =
  "`walnut history DIR KEY` shows the revisions of one key. " +
  "With --base SNAPSHOT, or in an archive, the revisions after the snapshot are known";

/**
 * Replays the log for the revision of each entry.
 *
 * @throws HistoryError `HISTORY_REVISIONS_UNKNOWN` if the log neither begins at entry 1 nor
 *   continues the base
 */
export async function readRevisions(
  d: TouchingDependencies,
  log: string | LogSource,
  { scratch, onProgress }: Required<HistoryOptions>,
  committedTo: number,
): Promise<Revisions> {
  const revisions = new Revisions();
  try {
    await replaySource(d, sourceOf(log), {
      database: scratch,
      committedTo,
      onProgress: ({ bytesDone, bytesTotal }) => onProgress("replay", bytesDone, bytesTotal),
      onEntry: ({ entry, hasChanges, revision }) => {
        revisions.firstIndex ||= entry.index;
        if (hasChanges) revisions.add(entry.index, revision);
      },
    });
  } catch (error) {
    if (!(error instanceof ReplayError)) throw error;
    const detail = `the log cannot be replayed for its revisions: ${error.detail}. ${WAYS_OUT}`;
    throw new HistoryError("HISTORY_REVISIONS_UNKNOWN", detail, { cause: error });
  }
  return revisions;
}

/**
 * The entry that made a revision.
 *
 * @throws HistoryError `HISTORY_REVISION_NOT_FOUND`
 */
export async function indexOfRevision(
  d: TouchingDependencies,
  log: string | LogSource,
  revision: number,
  options: Required<HistoryOptions>,
): Promise<number> {
  const source = sourceOf(log);
  const key = await keyAtRevision(d, source, revision);
  if (key !== undefined) {
    const { versions } = await readKeyHistory(d, source, key, options);
    const found = versions.find((version) => version.revision === revision)?.entry;
    if (found !== undefined) return found.index;
  }
  try {
    // A base can have the revision already. Its last entry is then not always the one that made it.
    let index = revision === 1 ? 0 : undefined; // an empty database has revision 1
    await replaySource(d, source, {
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
    `the log has no entry of which it is certain that it made revision ${revision}: give an index or a time. ${WAYS_OUT}`,
  );
}

/** Replays from entry 1, which covers more entries; from the base if the log does not allow that. */
async function replaySource(
  d: TouchingDependencies,
  { walDir, base }: LogSource,
  options: Omit<ReplayOptions, "walDir" | "base">,
): Promise<void> {
  try {
    await replay(d, { ...options, walDir });
  } catch (error) {
    if (
      base === undefined ||
      !(error instanceof ReplayError) ||
      error.code !== "REPLAY_BASE_MISSING"
    ) {
      throw error;
    }
    await replay(d, { ...options, walDir, base });
  }
}
