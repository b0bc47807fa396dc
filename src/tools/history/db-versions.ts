/** Reads all versions of one key from a database. Memory use does not grow with the database. */
import { CodedError, describeError } from "../../base/errors.ts";
import { utf8FromText } from "../../base/binary/text.ts";
import type { ReadTransaction } from "../../storage/bolt/transaction.ts";
import { tableOf, withDatabaseFile } from "../../storage/data-directory/database-file.ts";
import { loadAppliedIndex } from "../../storage/data-directory/progress.ts";
import { isTombstoneKey, mainOf, revisionBytes } from "../../storage/mvcc/revisions/revision.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import type { Log } from "../../base/platform/log.ts";
import { decodeKeyValue } from "../../base/proto/fast/key-value.ts";
import { StoredKeyValue } from "../../base/proto/fast/stored-key-value.ts";
import type { KeyRow } from "./match-versions.ts";
import type { DbSource } from "./log-source.ts";

interface DbDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
}

export type DbVersions =
  | {
      readonly kind: "known";
      /** The last entry whose effects the database has. */
      readonly consistentIndex: number;
      /** Oldest first. Before the last compaction, only the version that was current then is left. */
      readonly rows: readonly KeyRow[];
      /** Older versions than these were left out, to save memory. */
      readonly isCut: boolean;
    }
  /** `why` is a clause. */
  | { readonly kind: "unknown"; readonly why: string };

/** Total size of the values that are kept. */
const VALUE_BYTES_MAX = 48 * 1024 * 1024;
const ROWS_MAX = 50_000;
/** Revisions between two yields to the event loop. */
const ROWS_PER_TURN = 50_000;

export async function readDbVersions(
  d: DbDependencies,
  source: DbSource,
  key: Uint8Array,
): Promise<DbVersions> {
  if ((await d.disk.stat(source.db))?.kind !== "file") {
    return { kind: "unknown", why: `there is no ${source.db}` };
  }
  try {
    return await withRead(d, source, async (read): Promise<DbVersions> => {
      const rows = new NewestRows();
      const bucket = read.bucket(utf8FromText("key"));
      const pair = new StoredKeyValue();
      let from: Uint8Array | undefined = bucket === undefined ? undefined : new Uint8Array(0);
      while (from !== undefined) {
        let next: Uint8Array | undefined;
        let count = 0;
        bucket?.forEach(from, undefined, (revision, value) => {
          if (++count > ROWS_PER_TURN) {
            next = revision.slice();
            return false;
          }
          pair.read(value);
          if (isKey(pair, key)) rows.add(rowOf(revision, value));
          return undefined;
        });
        from = next;
        await d.clock.yield();
      }
      const { consistentIndex } = loadAppliedIndex(tableOf(read));
      return { kind: "known", consistentIndex, rows: rows.rows, isCut: rows.isCut };
    });
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return { kind: "unknown", why: describeError(error) };
  }
}

/**
 * The first key that was changed at the revision; undefined if the database does not have it, or
 * cannot be read.
 */
export async function keyAtRevision(
  d: DbDependencies,
  source: DbSource,
  revision: number,
): Promise<Uint8Array | undefined> {
  if ((await d.disk.stat(source.db))?.kind !== "file") return undefined;
  try {
    return await withRead(d, source, (read) => {
      let key: Uint8Array | undefined;
      read
        .bucket(utf8FromText("key"))
        ?.forEach(revisionBytes(revision, 0), undefined, (row, value) => {
          if (mainOf(row) === revision) key = decodeKeyValue(value.slice()).key;
          return false;
        });
      return key;
    });
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return undefined;
  }
}

async function withRead<Value>(
  d: DbDependencies,
  { db, viewOf }: DbSource,
  work: (read: ReadTransaction) => Value | Promise<Value>,
): Promise<Value> {
  const view = await viewOf?.(db);
  try {
    return await withDatabaseFile({ ...d, disk: view?.disk ?? d.disk }, db, work);
  } catch (error) {
    const rest = await view?.salvage?.(error);
    if (rest === undefined) throw error;
    return await withRead(d, { db, viewOf: () => Promise.resolve(rest) }, work);
  } finally {
    await view?.close();
  }
}

function isKey({ bytes, keyStart, keyEnd }: StoredKeyValue, key: Uint8Array): boolean {
  if (keyEnd - keyStart !== key.length) return false;
  for (let i = key.length - 1; i >= 0; i--) if (bytes[keyStart + i] !== key[i]) return false;
  return true;
}

function rowOf(revision: Uint8Array, stored: Uint8Array): KeyRow {
  const { createRevision, version, value, lease } = decodeKeyValue(stored.slice());
  const deleted = isTombstoneKey(revision);
  return { revision: mainOf(revision), createRevision, version, value, lease, deleted };
}

class NewestRows {
  readonly rows: KeyRow[] = [];
  isCut = false;
  #bytes = 0;

  add(row: KeyRow): void {
    this.rows.push(row);
    this.#bytes += row.value.length;
    while (this.rows.length > ROWS_MAX || (this.#bytes > VALUE_BYTES_MAX && this.rows.length > 1)) {
      this.#bytes -= this.rows.shift()!.value.length;
      this.isCut = true;
    }
  }
}
