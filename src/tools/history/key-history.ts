/**
 * Implements `walnut history`: finds all versions of one key that a data directory still knows, and
 * the request that made each version.
 *
 * The member's database, `db`, has the versions since the last compaction, but not who made them.
 * The log has the requests, but not their results. Nothing links the two, so these methods are
 * tried, the cheapest first:
 *
 * 1. Match the versions with the requests by their order and their values (`match-versions.ts`).
 *    That is enough if it explains every version and every request.
 * 2. Replay the log (`replay-key.ts`). That is exact, and also finds compacted versions. But it is
 *    slow, and the log must begin at entry 1 or continue an older snapshot.
 * 3. Work out which requests were rejected (`outcomes/read-outcomes.ts`), and match again. Whatever
 *    stays uncertain is marked as such.
 */
import { intervalOfKey } from "../../base/key-ranges.ts";
import { type KeyFacts, UNKNOWN_KEY } from "../../recovery/inference/compares.ts";
import { effectsOn } from "../../recovery/inference/writes.ts";
import { readDbVersions, type KnownDbVersions } from "./db-versions.ts";
import { versionOfRow, type KeyVersion } from "./key-version.ts";
import {
  sourceOf,
  type DbSource,
  type LogSource,
  type HistoryOptions,
} from "../../readers/log/log-source.ts";
import { factsAfter, matchVersions } from "./match-versions.ts";
import { isRejected, type Marks, outcomeOf } from "../../readers/log/inference/marks.ts";
import { readOutcomes } from "./outcomes/read-outcomes.ts";
import { maybeReplayKey } from "./replay-key.ts";
import {
  readTouching,
  type TouchingDependencies,
  type TouchingEntries,
  type TouchingEntry,
} from "./touching-entries.ts";

/** The note on unclear entries lists at most this many indexes. */
const LISTED_INDEXES_MAX = 10;

const OMITTED_ROWS_NOTE = "Older versions in db were left out.";

export interface KeyHistory {
  /** The versions, oldest first. */
  readonly versions: readonly KeyVersion[];
  /** Sentences for the user about what is missing or uncertain. */
  readonly notes: readonly string[];
}

export interface KeyHistoryOptions extends HistoryOptions {
  /**
   * Skips the replay of the whole log, which can take minutes. The outcomes of the requests are
   * still worked out.
   */
  readonly skipsReplay?: boolean;
}

/** The result of matching the versions in `db` with the entries of the log. */
interface MatchedHistory {
  readonly versions: readonly KeyVersion[];
  /** The entries that may or may not have made one of the versions in `db`. */
  readonly unclearIndexes: readonly number[];
  /** Whether each version in `db` has its entry, and no other entry can have changed the key. */
  readonly isComplete: boolean;
}

/**
 * Reads the history of a key from a log and its `db`.
 *
 * @param from the source, or only the path of the log's directory
 * @throws WalError `WAL_NOT_FOUND`
 */
export async function readKeyHistory(
  dependencies: TouchingDependencies,
  from: string | LogSource,
  key: Uint8Array,
  options: KeyHistoryOptions,
): Promise<KeyHistory> {
  const source = sourceOf(from);
  const { scratch } = options;
  const onLogProgress = (done: number, total: number): void =>
    options.onProgress("log", done, total);

  const db = await readDbVersions(dependencies, source, key);
  const committedTo = db.kind === "known" ? db.consistentIndex : 0;
  const log = await readTouching(dependencies, source, key, committedTo, onLogProgress);
  const notes = notesOnLog(log);

  // 1. Match.
  let { entries } = log;
  let matched = db.kind === "known" ? matchHistory(key, db, entries) : undefined;
  if (matched?.isComplete === true) return { versions: matched.versions, notes };

  // 2. Replay. A replay reads the key only after each entry that `log` lists, so that list must be
  //    complete.
  if (scratch !== undefined && options.skipsReplay !== true && !log.hasOmittedEntries) {
    const versions = await maybeReplayKey(dependencies, source, key, log, {
      scratch,
      committedTo,
      onProgress: (done, total) => options.onProgress("replay", done, total),
    });
    if (versions !== undefined) return { versions, notes };
  }

  // 3. Match again, with the outcomes of the requests.
  if (scratch !== undefined && entries.length > 0) {
    const outcomeOptions = { keys: intervalOfKey(key), scratch, onProgress: onLogProgress };
    const { admission } = await readOutcomes(dependencies, source, outcomeOptions);
    entries = withOutcomes(entries, admission.marks);
    if (db.kind === "known") matched = matchHistory(key, db, entries);
  }

  if (db.kind === "unknown") {
    notes.push(`The versions in db were not read: ${db.why}.`);
  } else if (db.hasOmittedRows) {
    notes.push(OMITTED_ROWS_NOTE);
  }
  if (matched === undefined) return { versions: inferVersions(key, entries, UNKNOWN_KEY), notes };
  if (matched.unclearIndexes.length > 0) notes.push(noteOnUnclearEntries(matched.unclearIndexes));
  return { versions: matched.versions, notes };
}

/**
 * Reads the versions of a key from a database that has no log, such as a snapshot file. If the
 * database cannot be read, the result says why.
 */
export async function readStoredHistory(
  dependencies: TouchingDependencies,
  source: DbSource,
  key: Uint8Array,
): Promise<KeyHistory | { readonly why: string }> {
  const db = await readDbVersions(dependencies, source, key);
  if (db.kind === "unknown") return db;
  const notes = [
    "A database has no requests: give a data directory or an archive to see who made the versions.",
  ];
  if (db.hasOmittedRows) notes.push(OMITTED_ROWS_NOTE);
  return { versions: db.rows.map((row) => versionOfRow(row, undefined)), notes };
}

/**
 * Builds the history in three parts: the compacted versions, which only the log has; the versions
 * in `db` (its rows) with their entries; and the versions from the entries that `db` has not
 * applied yet.
 */
function matchHistory(
  key: Uint8Array,
  { rows, consistentIndex }: KnownDbVersions,
  entries: readonly TouchingEntry[],
): MatchedHistory {
  const appliedEntries = entries.filter(({ index }) => index <= consistentIndex);
  const laterEntries = entries.slice(appliedEntries.length);

  const entriesByRow = new Map<number, TouchingEntry>();
  const olderEntries: TouchingEntry[] = [];
  const unclearIndexes: number[] = [];
  for (const [position, match] of matchVersions(key, rows, appliedEntries).entries()) {
    const entry = appliedEntries[position]!;
    // An `older` entry has made a version that a compaction has removed from `db`. An entry of the
    // kind `perhaps` has either done that or changed nothing (`match-entries.ts`).
    switch (match.kind) {
      case "row":
        entriesByRow.set(match.row, entry);
        break;
      case "older":
      case "perhaps":
        olderEntries.push(entry);
        break;
      case "unclear":
        unclearIndexes.push(entry.index);
        break;
      case "nothing":
        break;
    }
  }

  const versions = [
    ...inferVersions(key, olderEntries, UNKNOWN_KEY),
    ...rows.map((row, position) => versionOfRow(row, entriesByRow.get(position))),
    ...inferVersions(key, laterEntries, factsAfter(rows.at(-1))),
  ];
  const unmatchedEntryCount = olderEntries.length + unclearIndexes.length + laterEntries.length;
  const isComplete = unmatchedEntryCount === 0 && entriesByRow.size === rows.length;
  return { versions, unclearIndexes, isComplete };
}

/**
 * Infers versions from the requests alone, for entries whose results are not in `db`.
 *
 * @param initialFacts what is known about the key before the first entry
 */
function inferVersions(
  key: Uint8Array,
  entries: readonly TouchingEntry[],
  initialFacts: KeyFacts,
): KeyVersion[] {
  const versions: KeyVersion[] = [];
  let facts = initialFacts;
  for (const entry of entries) {
    // These are all things that the request can have done to the key: nothing, a deletion, or one
    // of its puts.
    const effects = effectsOn(key, entry.request, facts, entry.applied);
    const changes = effects.filter((effect) => effect !== "nothing");
    if (changes.length === 0) continue;

    // If the request can have changed the key in several ways, the version stays blank.
    const onlyChange = changes.length === 1 ? changes[0] : undefined;
    const put = onlyChange === "delete" ? undefined : onlyChange;
    versions.push({
      revision: undefined,
      version: undefined,
      deleted: onlyChange === "delete",
      value: put === undefined || put.ignoreValue ? undefined : put.value,
      lease: put === undefined || put.ignoreLease ? undefined : put.lease,
      entry,
      isCertain: effects.length === 1 && !entry.mayBeRejected,
    });
    facts = UNKNOWN_KEY;
  }
  return versions;
}

/**
 * Drops the entries that were rejected, and adds the known outcomes to the other entries.
 *
 * @param marks what is known about the outcome of each entry (`outcomes/marks.ts`)
 */
function withOutcomes(entries: readonly TouchingEntry[], marks: Marks): TouchingEntry[] {
  return entries.flatMap((entry): TouchingEntry[] => {
    const mark = marks.of(entry.index);
    if (isRejected(mark)) return [];
    if (mark === "unknown") return [entry];

    const admitted = { ...entry, mayBeRejected: false };
    const outcome = outcomeOf(mark);
    return [outcome.outcome === "applied" ? { ...admitted, applied: outcome } : admitted];
  });
}

function notesOnLog(log: TouchingEntries): string[] {
  const notes: string[] = [];
  if (log.hasOmittedEntries) notes.push("Older entries of the log were left out.");
  if (log.isDamaged) notes.push("A part of the log is damaged: requests can be missing.");
  if (log.firstReplaced !== undefined) {
    notes.push(
      `A leader's snapshot replaced requests that may have changed the key, first entry ${log.firstReplaced}: use another member's directory.`,
    );
  }
  if (log.firstIndex > 1) {
    notes.push(`The log begins at entry ${log.firstIndex}: older requests are not known.`);
  }
  return notes;
}

function noteOnUnclearEntries(indexes: readonly number[]): string {
  const listed = indexes.slice(0, LISTED_INDEXES_MAX).join(", ");
  const ellipsis = indexes.length > LISTED_INDEXES_MAX ? ", …" : "";
  return (
    `Whether these entries changed the key is not certain: ${listed}${ellipsis}. ` +
    "Their conditions depend on other keys, on permissions or on leases."
  );
}
