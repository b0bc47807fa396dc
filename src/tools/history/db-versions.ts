/**
 * Reads all versions of one key from a database file, for `walnut history`. Each version is a row
 * of the `key` bucket. This file scans that bucket instead of building the key index, so its memory
 * use does not grow with the database.
 */
import { utf8FromText } from "../../base/binary/text.ts";
import { CodedError, describeError } from "../../base/errors.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import type { Log } from "../../base/platform/log.ts";
import { decodeKeyValue } from "../../base/proto/fast/key-value.ts";
import { StoredKeyValue } from "../../base/proto/fast/stored-key-value.ts";
import { mebibytes } from "../../base/units.ts";
import type { ReadTransaction } from "../../storage/bolt/transaction.ts";
import { tableOf, withDatabaseFile } from "../../storage/data-directory/database-file.ts";
import { loadAppliedIndex } from "../../storage/data-directory/progress.ts";
import { isTombstoneKey, mainOf, revisionBytes } from "../../storage/mvcc/revisions/revision.ts";
import type { DbSource } from "../../readers/log/log-source.ts";
import type { KeyRow } from "./match-versions.ts";

/** Only the newest versions are kept, up to this number and this total size of their values. */
const ROWS_MAX = 50_000;
const VALUE_BYTES_MAX = mebibytes(48);

/** The scan yields to the event loop after this many rows. */
const ROWS_PER_SLICE = 50_000;

const KEY_BUCKET = utf8FromText("key");

interface DbDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
}

export interface KnownDbVersions {
  readonly kind: "known";
  /** The last entry that the database has applied. */
  readonly consistentIndex: number;
  /** The versions, oldest first. Of the versions up to the last compaction, only the newest is left. */
  readonly rows: readonly KeyRow[];
  /** Whether older versions were left out to save memory. */
  readonly hasOmittedRows: boolean;
}

export type DbVersions =
  | KnownDbVersions
  /** The database is missing or cannot be read. `why` is a clause that gives the reason. */
  | { readonly kind: "unknown"; readonly why: string };

export async function readDbVersions(
  dependencies: DbDependencies,
  source: DbSource,
  key: Uint8Array,
): Promise<DbVersions> {
  if (!(await hasDatabase(dependencies, source))) {
    return { kind: "unknown", why: `there is no ${source.db}` };
  }
  try {
    return await withRead(dependencies, source, async (read): Promise<DbVersions> => {
      const { rows, hasOmittedRows } = await scanForKey(dependencies.clock, read, key);
      const { consistentIndex } = loadAppliedIndex(tableOf(read));
      return { kind: "known", consistentIndex, rows, hasOmittedRows };
    });
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return { kind: "unknown", why: describeError(error) };
  }
}

/**
 * Returns the first key that a revision has changed. Returns undefined if the database does not
 * have the revision, or cannot be read.
 */
export async function keyAtRevision(
  dependencies: DbDependencies,
  source: DbSource,
  revision: number,
): Promise<Uint8Array | undefined> {
  if (!(await hasDatabase(dependencies, source))) return undefined;
  try {
    return await withRead(dependencies, source, (read) => {
      let key: Uint8Array | undefined;
      read.bucket(KEY_BUCKET)?.forEach(revisionBytes(revision, 0), undefined, (rowKey, value) => {
        if (mainOf(rowKey) === revision) key = decodeKeyValue(value.slice()).key;
        return false;
      });
      return key;
    });
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return undefined;
  }
}

async function hasDatabase({ disk }: DbDependencies, { db }: DbSource): Promise<boolean> {
  return (await disk.stat(db))?.kind === "file";
}

/**
 * Calls `work` in a read transaction. If the source has `viewOf`, the read uses that view, which
 * does not change while a member writes (`readers/log/log-source.ts`). If the read fails, it tries
 * again with a salvaged view, which has what is left of the damaged database.
 */
async function withRead<Value>(
  dependencies: DbDependencies,
  { db, viewOf }: DbSource,
  work: (read: ReadTransaction) => Value | Promise<Value>,
): Promise<Value> {
  const view = await viewOf?.(db);
  try {
    const disk = view?.disk ?? dependencies.disk;
    return await withDatabaseFile({ ...dependencies, disk }, db, work);
  } catch (error) {
    const salvaged = await view?.salvage?.(error);
    if (salvaged === undefined) throw error;
    return await withRead(dependencies, { db, viewOf: () => Promise.resolve(salvaged) }, work);
  } finally {
    await view?.close();
  }
}

/** Visits every row of the `key` bucket, and decodes only the rows of the wanted key. */
async function scanForKey(
  clock: Clock,
  read: ReadTransaction,
  key: Uint8Array,
): Promise<NewestRows> {
  const newestRows = new NewestRows();
  const bucket = read.bucket(KEY_BUCKET);
  if (bucket === undefined) return newestRows;

  const fields = new StoredKeyValue();
  let sliceStart: Uint8Array | undefined = new Uint8Array(0);
  while (sliceStart !== undefined) {
    let nextSliceStart: Uint8Array | undefined;
    let rowCount = 0;
    bucket.forEach(sliceStart, undefined, (rowKey, value) => {
      if (rowCount === ROWS_PER_SLICE) {
        nextSliceStart = rowKey.slice();
        return false;
      }
      rowCount++;
      fields.read(value);
      if (hasKey(fields, key)) newestRows.add(decodeRow(rowKey, value));
      return undefined;
    });
    sliceStart = nextSliceStart;
    await clock.yield();
  }
  return newestRows;
}

/** Whether an encoded key-value has this key. It compares in place, beginning with the last byte. */
function hasKey({ bytes, keyStart, keyEnd }: StoredKeyValue, key: Uint8Array): boolean {
  if (keyEnd - keyStart !== key.length) return false;
  for (let i = key.length - 1; i >= 0; i--) {
    if (bytes[keyStart + i] !== key[i]) return false;
  }
  return true;
}

function decodeRow(rowKey: Uint8Array, encoded: Uint8Array): KeyRow {
  const { createRevision, version, value, lease } = decodeKeyValue(encoded.slice());
  const deleted = isTombstoneKey(rowKey);
  return { revision: mainOf(rowKey), createRevision, version, value, lease, deleted };
}

/** Keeps the newest rows that fit into the limits, and always the newest row. */
class NewestRows {
  readonly rows: KeyRow[] = [];
  /** Whether an older row was dropped. */
  hasOmittedRows = false;
  #valueBytes = 0;

  add(row: KeyRow): void {
    this.rows.push(row);
    this.#valueBytes += row.value.length;
    while (this.#isOverLimit) {
      const oldest = this.rows.shift()!;
      this.#valueBytes -= oldest.value.length;
      this.hasOmittedRows = true;
    }
  }

  get #isOverLimit(): boolean {
    const rowCount = this.rows.length;
    return rowCount > ROWS_MAX || (this.#valueBytes > VALUE_BYTES_MAX && rowCount > 1);
  }
}
