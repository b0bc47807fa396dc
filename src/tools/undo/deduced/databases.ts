/**
 * When `walnut undo` cannot replay a log because its beginning is purged, it infers the old values
 * in several passes through that log (`deduce.ts`). This file reads from databases what the log
 * lacks: the versions of keys from before the log, which are called seeds, and the revisions of
 * some entries.
 *
 * A pass stores each change of a key as a record, and numbers these changes as steps
 * (`known-keys.ts`). Entries are numbered by their position: 1 is the first entry that is read, and
 * 0 stands for everything before it.
 *
 * A record that may be wrong has a doubt, which names the cause (`../key-history.ts`). The doubt
 * `backup` means that the record is from a backup, and that the key may have changed since.
 */
import { equalBytes } from "../../../base/binary/bytes.ts";
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { decodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { BaseFile } from "../../../recovery/replay/base-files.ts";
import {
  type FileDependencies,
  tableOf,
  withDatabaseFile,
} from "../../../storage/data-directory/database-file.ts";
import { BUCKETS } from "../../../storage/mvcc/backend/backend.ts";
import { containsKey } from "../../../storage/mvcc/key-index/text-ranges.ts";
import { isTombstoneKey, mainOf } from "../../../storage/mvcc/revisions/revision.ts";
import { keyValueAt, type Doubt, type Steps } from "../key-history.ts";
import {
  decodeRecord,
  MISSING_RECORD,
  type KeyRecord,
  type KnownKeys,
  type StoredRecord,
} from "./known-keys.ts";
import type { LogPass } from "./log-pass.ts";
import type { RevisionBounds } from "./revision-bounds.ts";

const BATCH_ROWS = 256;
/** An empty `end` selects all keys from `key` on. */
const ALL_KEYS = { key: "\0", end: "" };

/** A row of a database's `key` bucket: one version of a key, or its deletion. */
interface DatabaseRow {
  readonly revision: number;
  readonly isTombstone: boolean;
  readonly keyValue: KeyValue;
}

export interface SeedOptions {
  /** A database that has applied a part of the log, or that ends where the log begins. */
  readonly database: BaseFile | undefined;
  /** A database that ends before the log begins, so that its values may be outdated. */
  readonly backup: BaseFile | undefined;
  /** A finished pass without seeds, which shows the keys that the log itself changes. */
  readonly unseededPass: LogPass;
  /** The lowest and the highest possible revision after each position (`revision-bounds.ts`). */
  readonly bounds: RevisionBounds;
}

/** Describes the steps from before the log. */
export interface Seeds {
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
  options: SeedOptions,
): Promise<Seeds> {
  const { database, backup, bounds } = options;
  const revisions: number[] = [];
  const addSeed = (row: DatabaseRow, doubt: Doubt | undefined): Promise<void> | undefined => {
    revisions.push(Math.max(row.revision, revisions.at(-1) ?? 0));
    return keys.set(row.keyValue.key, recordOfRow(row, doubt));
  };

  // 1. Add all rows of the backup. They are in doubt, because entries after them are missing.
  if (backup !== undefined) {
    await visitRows(dependencies, backup.path, Infinity, (row) => addSeed(row, "backup"));
  }

  // 2. Add the rows of the database that are older than the log.
  if (database !== undefined) {
    await visitRows(dependencies, database.path, bounds.high(0), (row) =>
      mayBeFromLog(row, keys, options) ? undefined : addSeed(row, undefined),
    );
  }

  // 3. Add a deletion for each key that has vanished between the backup and the log.
  const firstDeletionStep = keys.store.revision + 1;
  if (backup !== undefined && database !== undefined) {
    for (const record of keys.within(ALL_KEYS)) {
      const isOnlyInBackup = record.exists && record.doubt === "backup";
      if (isOnlyInBackup && wasDeletedBeforeLog(record, options)) {
        await keys.set(record.key, MISSING_RECORD);
      }
    }
  }
  return { revisions, deletions: { first: firstDeletionStep, last: keys.store.revision } };
}

/**
 * Decides about a key that the backup has, but the database's rows from before the log do not. The
 * key was deleted before the log, unless an entry of the log may have deleted or overwritten it.
 */
function wasDeletedBeforeLog(
  { key, lease }: StoredRecord,
  { unseededPass: pass, bounds }: SeedOptions,
): boolean {
  if (pass.deletedRanges.has(latin1FromBytes(key)) || pass.hasRevoked(lease)) return false;

  const firstStep = pass.keys.get(key)?.firstStep;
  if (firstStep === undefined) return true;

  // If the key's first change in the log has created it, the key was missing before.
  const firstRecord = decodeRecord(keyValueAt(pass.keys.store, key, firstStep)!);
  const isCreation = firstRecord.previous === "missing";
  return isCreation && bounds.hasChanged(pass.positionOf(firstStep)) === true;
}

/**
 * Whether an entry of the log may have made a row, so that the row must not become a seed. The
 * revision at which the log begins is known only within bounds, so the row's revision may not
 * tell.
 */
function mayBeFromLog(
  { revision, isTombstone, keyValue: { key } }: DatabaseRow,
  keys: KnownKeys,
  { unseededPass: pass, bounds }: SeedOptions,
): boolean {
  if (revision <= bounds.low(0)) return false;
  const isEarlyEnough = (position: number): boolean => bounds.low(position) <= revision;

  const record = pass.keys.get(key);
  if (record !== undefined && isEarlyEnough(pass.positionOf(record.firstStep))) return true;
  if (!isTombstone) return false;

  // The deletion of a range or of a lease leaves no record for a key that the pass did not know.
  // Such a deletion is called blind. Its `range` is undefined if it has revoked a lease.
  const isLeaseRevoked = pass.hasRevoked(keys.get(key)?.lease ?? 0n);
  const keyText = latin1FromBytes(key);
  return pass.blindDeletions.some(({ position, range }) => {
    if (!isEarlyEnough(position)) return false;
    return range === undefined ? isLeaseRevoked : containsKey(range, keyText);
  });
}

/**
 * Makes a seed from a row. `KeyRecord` explains the fields. The row's mod revision is known, so a
 * request that compares with an older revision is recognized. The seed therefore counts as
 * chained.
 */
function recordOfRow(row: DatabaseRow, doubt: Doubt | undefined): KeyRecord {
  const { revision, isTombstone, keyValue } = row;
  if (isTombstone) return { ...MISSING_RECORD, revision, doubt, isChained: true };

  const { value, lease, version, createRevision } = keyValue;
  return {
    exists: true,
    value,
    lease,
    doubt,
    previous: version === 1 ? "missing" : undefined,
    revision,
    revisionAbove: 0,
    isChained: true,
    version,
    createRevision,
  };
}

/**
 * Compares the rows of a database with the newest record of each key. If a row has the value that
 * an entry wrote, the row's revision is noted as the revision of that entry, which makes the entry
 * an anchor: an entry from which the revisions of its neighbours are counted
 * (`revision-bounds.ts`). The pass must have stopped at the database's consistent index.
 *
 * @returns the steps that have created their keys, where the requests alone do not show that
 */
export async function matchDatabaseRows(
  dependencies: FileDependencies,
  database: BaseFile,
  pass: LogPass,
): Promise<Set<number>> {
  const creationSteps = new Set<number>();
  await visitRows(dependencies, database.path, Infinity, (row): undefined => {
    const record = pass.keys.get(row.keyValue.key);
    if (record === undefined) return;
    const position = pass.positionOf(record.step);
    // At position 0, the record is a seed, which no entry of the log has made.
    if (position === 0 || !isRowOfRecord(row, record, pass.keys)) return;

    // If a newer row of the key matches too, its anchor replaces this anchor.
    pass.evidence.addAnchor(position, row.revision, "row");

    // If the key has had as many versions as it has records, its first record has created it.
    const hasRecordForEachVersion = !row.isTombstone && row.keyValue.version === record.recordCount;
    const isVersionUnknown = record.version === 0;
    if (hasRecordForEachVersion && isVersionUnknown) creationSteps.add(record.firstStep);
  });
  return creationSteps;
}

/** Whether a row of the database shows the change that a record describes. */
function isRowOfRecord(row: DatabaseRow, record: StoredRecord, keys: KnownKeys): boolean {
  if (row.isTombstone) return !record.exists && hasFoundKey(record, keys);
  return record.value !== undefined && equalBytes(record.value, row.keyValue.value);
}

/**
 * Whether the deletion in a record is known to have found its key. If it is not, a tombstone in the
 * database may belong to an earlier deletion that the log does not show, since all tombstones of a
 * key look alike.
 */
function hasFoundKey({ key, step, isChained }: StoredRecord, { store }: KnownKeys): boolean {
  const before = keyValueAt(store, key, step - 1);
  // A record is chained if it ends a series of writes that have each compared the key's mod
  // revision (`KeyRecord.isChained`). That counts as proof, as does a certain record before it.
  return isChained || (before !== undefined && decodeRecord(before).doubt === undefined);
}

/** Visits the rows up to a revision, oldest first. If `visit` returns a promise, it is awaited. */
function visitRows(
  dependencies: FileDependencies,
  path: string,
  revisionMax: number,
  visit: (row: DatabaseRow) => Promise<void> | undefined,
): Promise<void> {
  return withDatabaseFile(dependencies, path, async (read) => {
    const table = tableOf(read);

    // `forEach` cannot wait for a promise, so the rows are collected in batches.
    let batchStart: Uint8Array | undefined = new Uint8Array(0);
    while (batchStart !== undefined) {
      const rows: DatabaseRow[] = [];
      let nextBatchStart: Uint8Array | undefined;
      table.forEach(BUCKETS.key, batchStart, undefined, (rowKey, value) => {
        const revision = mainOf(rowKey);
        if (revision > revisionMax) return false;
        if (rows.length === BATCH_ROWS) {
          nextBatchStart = rowKey.slice();
          return false;
        }
        // A row without a value is no change of a key. It only records a revision bump.
        if (value.length > 0) {
          const keyValue = decodeKeyValue(value.slice());
          rows.push({ revision, isTombstone: isTombstoneKey(rowKey), keyValue });
        }
        return true;
      });

      for (const row of rows) await visit(row);
      batchStart = nextBatchStart;
    }
  });
}
