/**
 * Reads from databases what the log lacks: the versions of keys from before its first entry. They
 * are called seeds, and are the first steps of a deduced key history (`deduce.ts`).
 */
import type { EntryReceiver } from "../../../readers/log/entries/log-entry.ts";
import { requestOf } from "../../../readers/log/inference/request-paths.ts";
import type { FileDependencies } from "../../../storage/data-directory/database-file.ts";
import { type DatabaseRow, visitRows } from "../../../storage/data-directory/database-rows.ts";
import type { Doubt, Steps } from "../key-history.ts";
import { doubtedRecord, MISSING_RECORD, type KeyRecord, type KnownKeys } from "./known-keys.ts";
import { pathTaken } from "./path-taken.ts";
import type { DeductionSources } from "./sources.ts";

/** An empty `end` selects all keys from `key` on. */
const ALL_KEYS = { key: "\0", end: "" };

/** What the first write of the log to a key can have found. */
const UNTOUCHED = 0;
const FOUND_NOTHING = 1;
const MAY_HAVE_FOUND_KEY = 2;

/** Reads the stretch of the log with its outcomes. */
export type ReadLog = (onEntries: EntryReceiver["onEntries"]) => Promise<void>;

/** Describes the steps from before the log. */
export interface Seeds {
  /** The lowest and the highest possible revision before the log's first entry. */
  readonly endRevisions: readonly [low: number, high: number];
  /**
   * For each seeded row, the highest revision among that row and all rows before it. The first
   * element belongs to step 2, which is the first change of an empty store.
   */
  readonly revisions: readonly number[];
  /** The steps after these rows: deletions between the backup and the log, at unknown revisions. */
  readonly deletions: Steps;
}

/** Writes into an empty `keys` what is known about the keys before the log's first entry. */
export async function writeSeeds(
  dependencies: FileDependencies,
  keys: KnownKeys,
  sources: DeductionSources,
  readLog: ReadLog,
  endRevisions: Seeds["endRevisions"],
): Promise<Seeds> {
  const { database, backup } = sources;
  const revisions: number[] = [];
  const addRows = (path: string, revisionMax: number, recordOf: (row: DatabaseRow) => KeyRecord) =>
    visitRows(dependencies, path, revisionMax, async (rows) => {
      for (const row of rows) {
        revisions.push(Math.max(row.revision, revisions.at(-1) ?? 0));
        await keys.set(row.keyValue.key, recordOf(row));
      }
    });

  // 1. Add all rows of the backup. They are in doubt, because entries after them are missing.
  if (backup !== undefined) {
    await addRows(backup.path, Infinity, (row) => recordOfRow(row, "backup"));
  }

  // 2. Add the rows of the database that are older than the log. A row is in doubt if one of the
  //    log's first requests, whose outcomes are open, may have made it.
  const [low, high] = endRevisions;
  if (database !== undefined) {
    await addRows(database.path, high, (row) => {
      if (row.revision <= low) return recordOfRow(row, undefined);
      return row.isTombstone
        ? doubtedRecord(keys.get(row.keyValue.key))
        : recordOfRow(row, "request");
    });
  }

  // 3. Add a deletion for each key that only the backup has, unless the log may have replaced it.
  const firstDeletionStep = keys.store.revision + 1;
  if (backup !== undefined && database !== undefined) {
    const firstWrites = await readFirstWrites(keys, readLog);
    for (const { key, step, exists, doubt } of keys.within(ALL_KEYS)) {
      if (exists && doubt === "backup" && firstWrites[step] !== MAY_HAVE_FOUND_KEY) {
        await keys.set(key, MISSING_RECORD);
      }
    }
  }
  const deletions = { first: firstDeletionStep, last: keys.store.revision };
  return { endRevisions, revisions, deletions };
}

/** Returns, by the step of each key's seed, what the log's first write to that key can have found. */
async function readFirstWrites(keys: KnownKeys, readLog: ReadLog): Promise<Uint8Array> {
  const firstWrites = new Uint8Array(keys.store.revision + 1).fill(UNTOUCHED);
  await readLog((entries) => {
    for (const entry of entries) {
      const { outcome } = entry;
      if (outcome.hasChanges === false) continue;
      for (const [i, write] of pathTaken(requestOf(entry), outcome).writes.entries()) {
        const found = outcome.foundCounts[i] === 0 ? FOUND_NOTHING : MAY_HAVE_FOUND_KEY;
        for (const { step } of keys.targetsOf(write)) firstWrites[step] ||= found;
      }
    }
  });
  return firstWrites;
}

function recordOfRow(row: DatabaseRow, doubt: Doubt | undefined): KeyRecord {
  const { revision, isTombstone, keyValue } = row;
  if (isTombstone) return { ...MISSING_RECORD, revision, doubt };
  const { value, lease, version } = keyValue;
  const previous = version === 1 ? "missing" : undefined;
  return { exists: true, value, lease, doubt, previous, revision };
}
