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
import type { ReadTransaction } from "../../storage/bolt/transaction.ts";
import { tableOf, withDatabaseFile } from "../../storage/data-directory/database-file.ts";
import { loadAppliedIndex } from "../../storage/data-directory/progress.ts";
import { readCompactionMarks } from "../../storage/mvcc/compaction/compaction-marks.ts";
import { isTombstoneKey, mainOf } from "../../storage/mvcc/revisions/revision.ts";
import type { DbSource } from "../../readers/log/log-source.ts";
import type { StoredVersions } from "./join-versions.ts";
import { storedDeletion, storedPut, type StoredVersion } from "./key-version.ts";
import { NewestItems } from "./newest-items.ts";

/** The scan yields to the event loop after this many rows. */
const ROWS_PER_SLICE = 50_000;

const KEY_BUCKET = utf8FromText("key");

export interface DbDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
}

/** If the database is missing or cannot be read, `why` is a clause that gives the reason. */
export type DbVersions = StoredVersions | { readonly why: string };

export async function readDbVersions(
  dependencies: DbDependencies,
  source: DbSource,
  key: Uint8Array,
): Promise<DbVersions> {
  if (!(await hasDatabase(dependencies, source))) {
    return { why: `there is no ${source.db}` };
  }
  try {
    return await withRead(dependencies, source, async (read): Promise<DbVersions> => {
      const versions = await scanForKey(dependencies.clock, read, key);
      const table = tableOf(read);
      const { scheduled = 0 } = readCompactionMarks({ ...table, path: source.db });
      return versions.result(loadAppliedIndex(table).consistentIndex, scheduled);
    });
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return { why: describeError(error) };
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
): Promise<NewestVersions> {
  const versions = new NewestVersions();
  const bucket = read.bucket(KEY_BUCKET);
  if (bucket === undefined) return versions;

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
      if (hasKey(fields, key)) versions.add(decodeRow(rowKey, value));
      return undefined;
    });
    sliceStart = nextSliceStart;
    await clock.yield();
  }
  return versions;
}

/** Whether an encoded key-value has this key. It compares in place, beginning with the last byte. */
function hasKey({ bytes, keyStart, keyEnd }: StoredKeyValue, key: Uint8Array): boolean {
  if (keyEnd - keyStart !== key.length) return false;
  for (let i = key.length - 1; i >= 0; i--) {
    if (bytes[keyStart + i] !== key[i]) return false;
  }
  return true;
}

function decodeRow(rowKey: Uint8Array, encoded: Uint8Array): StoredVersion {
  if (isTombstoneKey(rowKey)) return storedDeletion(mainOf(rowKey));
  return storedPut(decodeKeyValue(encoded));
}

/** Collects the stored versions of a key, oldest first. */
export class NewestVersions {
  readonly #versions = new NewestItems<StoredVersion>(({ value }) => value?.length ?? 0);

  /** If a transaction writes the key twice, no reader sees the first version, so it is dropped. */
  add(version: StoredVersion): void {
    this.#versions.popWhile(({ revision }) => revision === version.revision);
    this.#versions.push(version);
  }

  result(consistentIndex: number, compactRevision: number): StoredVersions {
    const { items: versions, lastOmitted } = this.#versions;
    const hasOmittedVersions = lastOmitted !== undefined;
    const oldestRevision = versions[0]?.revision ?? Infinity;
    const completeAfter = Math.min(oldestRevision, hasOmittedVersions ? Infinity : compactRevision);
    return { versions, consistentIndex, completeAfter, hasOmittedVersions };
  }
}
