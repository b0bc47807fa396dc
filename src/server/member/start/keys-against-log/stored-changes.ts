/**
 * Reads the newest changes in a `db`, for the comparison with the log in `match-log.ts`. On the way
 * it checks every row of the bucket `key`.
 */
import { crc32c, crc32cOfRange } from "../../../../base/binary/crc32c.ts";
import { bytesFromLatin1, latin1FromBytes, utf8FromText } from "../../../../base/binary/text.ts";
import type { Clock } from "../../../../base/platform/clock.ts";
import { runInSlices } from "../../../../base/platform/slices.ts";
import { decodeKeyValue } from "../../../../base/proto/fast/key-value.ts";
import { StoredKeyValue } from "../../../../base/proto/fast/stored-key-value.ts";
import { Lease } from "../../../../base/proto/generated/leasepb/lease.ts";
import { Page } from "../../../../storage/bolt/format/page.ts";
import type { ReadTransaction } from "../../../../storage/bolt/transaction.ts";
import { databasePoint } from "../../../../storage/data-directory/database-facts.ts";
import { tableOf } from "../../../../storage/data-directory/database-file.ts";
import { BUCKETS } from "../../../../storage/mvcc/backend/backend.ts";
import { scanBucket } from "../../../../storage/mvcc/backend/bucket-scan.ts";
import { RevisionSequence } from "../../../../storage/mvcc/revisions/revision-sequence.ts";
import {
  isTombstoneKey,
  mainOf,
  revisionBytes,
  subOf,
} from "../../../../storage/mvcc/revisions/revision.ts";
import { readStoredRevision } from "../../../../storage/mvcc/revisions/stored-revision.ts";
import { APPLIED_ENTRIES_MAX, type LogEffects, type PossibleEffects } from "./entry-effects.ts";

/**
 * One change of a key, as a row of the bucket `key` shows it. For a put, `key` and `value` are
 * CRC-32C checksums, and `value` is undefined if the stored value may be torn. A deletion has the
 * key's bytes, because they must be compared with ranges.
 */
export type StoredChange =
  | { readonly kind: "put"; readonly key: number; readonly value: number | undefined }
  | { readonly kind: "delete"; readonly key: Uint8Array };

/** The end of the history in a `db`, and the other facts that the comparison needs. */
export interface StoredChanges {
  /** The first change of each of the newest revisions after the compaction, oldest first. */
  readonly changes: readonly StoredChange[];
  /**
   * The first change of the newest revision, if that revision is the compaction's. `changes` is
   * empty then. A salvage puts the keys of many entries into that revision, so `isOnlyRow` says
   * whether it has a single change.
   */
  readonly atCompaction?:
    | { readonly change: StoredChange; readonly isOnlyRow: boolean }
    | undefined;
  /** Whether `changes` covers every revision that there ever was. */
  readonly isWholeHistory: boolean;
  /**
   * The mod revisions of the keys that applied entries compare, by the key as Latin-1 text. A key
   * that does not exist is missing, or has the value 0.
   */
  readonly modRevisions: ReadonlyMap<string, number>;
  /**
   * The IDs of the leases. Undefined if the leases are stored in the same page as the consistent
   * index, because they then belong to the same transaction, and need no comparison.
   */
  readonly leases: ReadonlySet<bigint> | undefined;
  /** Whether any write may have been rejected, by an alarm or for lack of permission. */
  readonly mayRejectWrites: boolean;
}

/** An empty store has revision 1, so the first change has this revision. */
const FIRST_CHANGE_REVISION = 2;

/**
 * Reads the newest changes of a transaction. Returns undefined if a revision after the compaction
 * is missing.
 *
 * @param path the file's path, for errors
 * @throws MvccError, WireError or BoltError for a damaged row
 */
export async function readStoredChanges(
  clock: Clock,
  path: string,
  read: ReadTransaction,
  { applied }: LogEffects,
): Promise<StoredChanges | undefined> {
  const table = tableOf(read);
  const { revision, compactRevision } = databasePoint(read);
  const modRevisions = await checkRows(clock, path, read, compactRevision, comparedKeys(applied));
  if (modRevisions === undefined) return undefined;

  // Read no more revisions than entries were read, and none that the compaction has thinned out. If
  // that leaves no revision, read the newest revision, which becomes `atCompaction`.
  const firstRevision = Math.max(1, compactRevision, revision - APPLIED_ENTRIES_MAX) + 1;
  const startKey = revisionBytes(Math.min(firstRevision, revision), 0);
  const changes: StoredChange[] = [];
  let rowCount = 0;
  table.forEach(BUCKETS.key, startKey, undefined, (revisionKey, stored) => {
    rowCount++;
    if (subOf(revisionKey) === 0) changes.push(changeOf(revisionKey, stored));
  });
  const compactedChange = firstRevision > revision ? changes.pop() : undefined;

  return {
    changes,
    atCompaction:
      compactedChange === undefined
        ? undefined
        : { change: compactedChange, isOnlyRow: rowCount === 1 },
    isWholeHistory: firstRevision === FIRST_CHANGE_REVISION,
    modRevisions,
    leases: readLeaseIds(read),
    mayRejectWrites:
      table.keys(BUCKETS.alarm).length > 0 || table.keys(BUCKETS.authUsers).length > 0,
  };
}

/** Returns the change in a row of the bucket `key`. The result keeps no view of the row's bytes. */
export function changeOf(revisionKey: Uint8Array, stored: Uint8Array): StoredChange {
  const { key, value } = decodeKeyValue(stored);
  if (isTombstoneKey(revisionKey)) return { kind: "delete", key: Uint8Array.from(key) };
  return { kind: "put", key: crc32c(0, key), value: crc32c(0, value) };
}

/** Decodes all leases, and returns the value of `StoredChanges.leases`. */
function readLeaseIds(read: ReadTransaction): Set<bigint> | undefined {
  const ids = new Set<bigint>();
  tableOf(read).forEach(BUCKETS.lease, undefined, undefined, (_, stored) => {
    ids.add(Lease.decode(stored).ID);
  });

  // A small bucket is stored inline, and has no page of its own.
  const root = read.bucket(utf8FromText(BUCKETS.lease))?.rootPage();
  const hasOwnPages = root instanceof Page && root.id > 0;
  return hasOwnPages ? ids : undefined;
}

/** Returns the keys whose mod revisions decide whether these entries write. */
function comparedKeys(entries: readonly PossibleEffects[]): Set<string> {
  const keys = new Set<string>();
  for (const { writes } of entries) {
    if (typeof writes === "object") keys.add(writes.key);
  }
  return keys;
}

/**
 * Decodes every row of the bucket `key`, and checks that no revision after the compaction is
 * missing. Returns the mod revisions of `wantedKeys`, or undefined if a revision is missing.
 */
async function checkRows(
  clock: Clock,
  path: string,
  read: ReadTransaction,
  compactRevision: number,
  wantedKeys: ReadonlySet<string>,
): Promise<Map<string, number> | undefined> {
  const rows = read.bucket(utf8FromText(BUCKETS.key));
  if (rows === undefined) return undefined;

  const modRevisions = new Map<string, number>();
  const keyValue = new StoredKeyValue();
  const sequence = new RevisionSequence(compactRevision);
  const result = { hasGap: false };
  // Making a string of every key would be slow, so the keys are first compared by checksum.
  const wantedChecksums = new Set([...wantedKeys].map((key) => crc32c(0, bytesFromLatin1(key))));

  // The visitor returns true to go on. A row's key is its revision, and its value is the key-value.
  const scan = scanBucket(rows, (key, keyStart, keyEnd, value, valueStart, valueEnd) => {
    readStoredRevision(path, key, keyStart, keyEnd, value, valueStart, valueEnd, keyValue);
    const revision = mainOf(key, keyStart);
    const isInSequence = sequence.advance(revision, subOf(key, keyStart), valueEnd - valueStart);
    if (!isInSequence) result.hasGap = true;
    if (wantedKeys.size === 0) return true;

    const checksum = crc32cOfRange(0, keyValue.bytes, keyValue.keyStart, keyValue.keyEnd) >>> 0;
    if (!wantedChecksums.has(checksum)) return true;

    const keyText = latin1FromBytes(keyValue.bytes.subarray(keyValue.keyStart, keyValue.keyEnd));
    if (wantedKeys.has(keyText)) {
      modRevisions.set(keyText, isTombstoneKey(key, keyStart, keyEnd) ? 0 : revision);
    }
    return true;
  });
  await runInSlices(scan, clock);
  return result.hasGap ? undefined : modRevisions;
}
