/**
 * What databases add to a log without its beginning: the keys from before it, and the revisions of
 * some of its entries.
 */
import { equalBytes } from "../../../base/binary/bytes.ts";
import { decodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { latin1FromBytes, utf8FromText } from "../../../base/binary/text.ts";
import {
  type FileDependencies,
  tableOf,
  withDatabaseFile,
} from "../../../storage/data-directory/database-file.ts";
import { BUCKETS } from "../../../storage/mvcc/backend/backend.ts";
import { isTombstoneKey, mainOf } from "../../../storage/mvcc/revisions/revision.ts";
import type { BaseFile } from "../../../recovery/replay/base-files.ts";
import { pairAt, type Doubt, type Steps } from "../timeline.ts";
import {
  MISSING,
  recordOf,
  type KeyRecord,
  type KnownKeys,
  type StoredRecord,
} from "./known-keys.ts";
import type { LogPass } from "./log-pass.ts";
import type { RevisionBounds } from "./revision-bounds.ts";
import { hasKey } from "./spans.ts";

interface Row {
  readonly revision: number;
  readonly deleted: boolean;
  readonly pair: KeyValue;
}

export interface SeedOptions {
  /** A database that has applied a part of the log, or ends where it begins. */
  readonly database: BaseFile | undefined;
  /** One that ends earlier. */
  readonly backup: BaseFile | undefined;
  /** A pass without seeds: it has the keys that the log changes. */
  readonly unseeded: LogPass;
  readonly bounds: RevisionBounds;
}

/** The steps from before the log. */
export interface Seeds {
  /** By step, from 2 on: the highest revision up to it. */
  readonly revisions: readonly number[];
  /** The last steps: deletions between the backup and the log, whose revisions are not known. */
  readonly deletions: Steps;
}

const ROWS_AT_ONCE = 256;
const ALL_KEYS = { key: "\0", end: "" };

/** Writes what is known of the keys before the first entry. */
export async function seed(
  d: FileDependencies,
  keys: KnownKeys,
  options: SeedOptions,
): Promise<Seeds> {
  const { database, backup, bounds } = options;
  const revisions: number[] = [];
  const add = (row: Row, doubt: Doubt | undefined): Promise<void> | undefined => {
    revisions.push(Math.max(row.revision, revisions.at(-1) ?? 0));
    return keys.set(row.pair.key, recordOfRow(row, doubt));
  };
  if (backup !== undefined) await visitRows(d, backup.path, Infinity, (row) => add(row, "backup"));
  if (database !== undefined) {
    await visitRows(d, database.path, bounds.high(0), (row) =>
      mayBeOfLog(row, keys, options) ? undefined : add(row, undefined),
    );
  }
  const first = keys.store.revision + 1;
  for (const record of backup === undefined || database === undefined
    ? []
    : keys.within(ALL_KEYS)) {
    if (record.exists && record.doubt === "backup" && wasDeleted(record, options)) {
      await keys.set(record.key, MISSING);
    }
  }
  return { revisions, deletions: { first, last: keys.store.revision } };
}

/** For a key that the backup has and the database has not: whether that happened before the log. */
function wasDeleted({ key, lease }: StoredRecord, { unseeded, bounds }: SeedOptions): boolean {
  if (unseeded.deleted.has(latin1FromBytes(key)) || unseeded.hasRevoked(lease)) return false;
  const step = unseeded.keys.get(key)?.firstStep;
  if (step === undefined) return true;
  const isCreation = recordOf(pairAt(unseeded.keys.store, key, step)!).previous === "missing";
  return isCreation && bounds.hasChanged(unseeded.positionOf(step)) === true;
}

/** Near the beginning of the log, the revision of a row may not show on which side it is. */
function mayBeOfLog(
  { revision, deleted, pair }: Row,
  keys: KnownKeys,
  { unseeded, bounds }: SeedOptions,
): boolean {
  if (revision <= bounds.low(0)) return false;
  const isEarly = (position: number): boolean => bounds.low(position) <= revision;
  const changed = unseeded.keys.get(pair.key);
  if (changed !== undefined && isEarly(unseeded.positionOf(changed.firstStep))) return true;
  if (!deleted) return false;
  const isRevoked = unseeded.hasRevoked(keys.get(pair.key)?.lease ?? 0n);
  const key = latin1FromBytes(pair.key);
  return unseeded.blindDeletions.some(
    ({ position, span }) =>
      isEarly(position) && (span === undefined ? isRevoked : hasKey(span, key)),
  );
}

function recordOfRow({ revision, deleted, pair }: Row, doubt: Doubt | undefined): KeyRecord {
  if (deleted) return { ...MISSING, revision, doubt, isChained: true };
  const { value, lease, version, createRevision } = pair;
  const previous = version === 1 ? "missing" : undefined;
  return {
    exists: true,
    value,
    lease,
    doubt,
    previous,
    revision,
    revisionAbove: 0,
    isChained: true,
    version,
    createRevision,
  };
}

/**
 * Finds the entries that made the rows of a database. The pass must be at its consistent index.
 *
 * @returns the first steps of keys that the log has created, where the requests do not show that
 */
export async function matchRows(
  d: FileDependencies,
  database: BaseFile,
  pass: LogPass,
): Promise<Set<number>> {
  const creations = new Set<number>();
  await visitRows(d, database.path, Infinity, ({ revision, deleted, pair }) => {
    const record = pass.keys.get(pair.key);
    const position = record === undefined ? 0 : pass.positionOf(record.step);
    if (record === undefined || position === 0) return undefined;
    if (
      deleted ? record.exists : record.value === undefined || !equalBytes(record.value, pair.value)
    ) {
      return undefined;
    }
    if (deleted && !hasFoundKey(record, pass.keys)) return undefined;
    pass.evidence.addAnchor(position, revision, "row"); // a newer row of the key replaces it
    if (!deleted && record.version === 0 && pair.version === record.count) {
      creations.add(record.firstStep);
    }
    return undefined;
  });
  return creations;
}

/**
 * All deletions of a key look alike, so a row belongs to one only if that cannot have come after
 * another, which the log does not show.
 */
function hasFoundKey({ key, step, isChained }: StoredRecord, { store }: KnownKeys): boolean {
  const before = pairAt(store, key, step - 1);
  return isChained || (before !== undefined && recordOf(before).doubt === undefined);
}

/** What the passes need to know about the cluster. */
export function readCluster(
  d: FileDependencies,
  path: string,
): Promise<{ hasAuth: boolean; isSingle: boolean }> {
  return withDatabaseFile(d, path, (read) => {
    const table = tableOf(read);
    const hasAuth = table.get(BUCKETS.auth, utf8FromText("authEnabled"))?.[0] === 1;
    return { hasAuth, isSingle: table.keys(BUCKETS.members).length === 1 };
  });
}

/** Visits the rows up to a revision, oldest first, and waits for a promise that `visit` returns. */
function visitRows(
  d: FileDependencies,
  path: string,
  revisionMax: number,
  visit: (row: Row) => Promise<void> | undefined,
): Promise<void> {
  return withDatabaseFile(d, path, async (read) => {
    const table = tableOf(read);
    let from: Uint8Array | undefined = new Uint8Array(0);
    while (from !== undefined) {
      const rows: Row[] = [];
      let next: Uint8Array | undefined;
      table.forEach(BUCKETS.key, from, undefined, (name, value) => {
        if (mainOf(name) > revisionMax) return false;
        if (rows.length === ROWS_AT_ONCE) next = name.slice();
        else if (value.length > 0) {
          rows.push({
            revision: mainOf(name),
            deleted: isTombstoneKey(name),
            pair: decodeKeyValue(value.slice()),
          });
        }
        return next === undefined;
      });
      for (const row of rows) await visit(row);
      from = next;
    }
  });
}
