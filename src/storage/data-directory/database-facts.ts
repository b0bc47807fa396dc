/**
 * Reads what a `db` says about itself: how far it has applied the log, its members, its versions
 * and its revision. This takes only a few pages, however large the file is. The rows are read
 * through a "table", which gets them by the name of their bucket (`database-file.ts`).
 *
 * The keys of the bucket `meta` are named in `storage/mvcc/backend/meta-keys.ts`, because the MVCC
 * store, which this module builds on, writes some of them.
 */
import { latin1FromBytes, utf8FromText } from "../../base/binary/text.ts";
import type { ReadTransaction } from "../bolt/transaction.ts";
import { readDowngrade, type Downgrade } from "../membership/downgrade.ts";
import { MembershipFormatError } from "../membership/member.ts";
import type { MembershipState } from "../membership/membership.ts";
import { readStorageVersion, readWrittenVersion } from "../membership/storage-version.ts";
import { readMembership } from "../membership/stored-members.ts";
import { BUCKETS } from "../mvcc/backend/backend.ts";
import { mainOf } from "../mvcc/revisions/revision.ts";
import { META_BUCKET, META_KEYS } from "../mvcc/backend/meta-keys.ts";
import {
  tableOf,
  withDatabaseFile,
  type FileDependencies,
  type ReadableTable,
} from "./database-file.ts";
import { loadAppliedIndex, loadProgress, type AppliedIndex } from "./progress.ts";

/** What a member needs from its database to decide how to start. `doctor` reads the same facts. */
export interface DatabaseFacts extends AppliedIndex {
  /** The IDs of the members, in hexadecimal. They are known even if a member is malformed. */
  readonly members: readonly string[];
  /** The IDs of the removed members, in hexadecimal. */
  readonly removedMembers: readonly string[];
  /** The decoded members and the cluster version. Undefined if a member is malformed. */
  readonly membership: MembershipState | undefined;
  /**
   * The voters in raft's configuration, if `db` stores it. etcd before 3.5.20 recorded a promotion
   * only there, so `membership` may still list such a voter as a learner.
   */
  readonly voters?: readonly bigint[] | undefined;
  /** The version of the file's format. Undefined for the format of 3.5. */
  readonly storageVersion: string | undefined;
  /** The version of the cluster that wrote the file. See `readWrittenVersion`. */
  readonly writtenVersion: string | undefined;
  readonly downgrade: Downgrade;
  /**
   * Whether the database has no keys and has applied no entry. etcd leaves such a file behind when
   * it fails to start without its `db`.
   */
  readonly isBlank: boolean;
  /**
   * Set if the file was rebuilt from the readable part of a damaged `db` (`recovery/salvage/`), and
   * the setting that enables authentication may have been lost. It stays set until a start has
   * decided whether to serve without authentication.
   */
  readonly hasLostAuth?: true;
}

/**
 * The consistent index and the revisions of a database. They can be read even if the members are
 * damaged.
 */
export interface DatabasePoint extends AppliedIndex {
  /** The revision at which a server would start. It is 1 if no key was ever written. */
  readonly revision: number;
  /**
   * The revision of the newest stored version of any key. It is below `revision` if the last change
   * was a deletion, and a compaction has removed its tombstone. It is 1 if no version is stored.
   */
  readonly storedRevision: number;
  /** The revision of the last scheduled compaction, or 0. The history is complete from there on. */
  readonly compactRevision: number;
}

/** Reads the facts of an open database. */
export function databaseFacts(table: ReadableTable): DatabaseFacts {
  const { consistentIndex, term, confState } = loadProgress(table);
  const hasKeys = hasAnyKey(table);
  const hasLostAuth = table.get(META_BUCKET, META_KEYS.lostAuth) !== undefined;
  return {
    consistentIndex,
    term,
    members: table.keys(BUCKETS.members).map((key) => latin1FromBytes(key)),
    removedMembers: table.keys(BUCKETS.membersRemoved).map((key) => latin1FromBytes(key)),
    membership: maybeReadMembership(table),
    voters: confState?.voters,
    storageVersion: readStorageVersion(table),
    writtenVersion: readWrittenVersion(table),
    downgrade: readDowngrade(table),
    isBlank: consistentIndex === 0 && !hasKeys,
    ...(hasLostAuth ? { hasLostAuth } : {}),
  };
}

/**
 * Opens a database file, and reads its facts.
 *
 * @throws the errors of `withDatabaseFile`
 */
export function readDatabaseFacts(
  dependencies: FileDependencies,
  path: string,
): Promise<DatabaseFacts> {
  return withDatabaseFile(dependencies, path, (transaction) => databaseFacts(tableOf(transaction)));
}

/** Reads the consistent index and the revisions of an open database. */
export function databasePoint(transaction: ReadTransaction): DatabasePoint {
  const table = tableOf(transaction);
  const revisionAt = (metaKey: Uint8Array): number => {
    const value = table.get(META_BUCKET, metaKey);
    return value === undefined ? 0 : mainOf(value);
  };
  const compactRevision = Math.max(
    revisionAt(META_KEYS.scheduledCompaction),
    revisionAt(META_KEYS.finishedCompaction),
  );

  // The bucket `key` is ordered by revision, so its last row is the newest version.
  const newestRowKey = transaction.bucket(utf8FromText(BUCKETS.key))?.lastKey();
  const storedRevision = newestRowKey === undefined ? 1 : mainOf(newestRowKey);

  const revision = Math.max(1, storedRevision, compactRevision);
  return { ...loadAppliedIndex(table), revision, storedRevision, compactRevision };
}

/**
 * Opens a database file, and reads its consistent index and its revisions.
 *
 * @throws the errors of `withDatabaseFile`
 */
export function readDatabasePoint(
  dependencies: FileDependencies,
  path: string,
): Promise<DatabasePoint> {
  return withDatabaseFile(dependencies, path, databasePoint);
}

function hasAnyKey(table: ReadableTable): boolean {
  let hasKey = false;
  table.forEach(BUCKETS.key, undefined, undefined, () => {
    hasKey = true;
    return false;
  });
  return hasKey;
}

/**
 * Reads the membership, or returns undefined if it is malformed. Most starts do not need the
 * members in `db`, so a malformed member is no reason to reject the file.
 */
function maybeReadMembership(table: ReadableTable): MembershipState | undefined {
  try {
    return readMembership(table);
  } catch (error) {
    if (error instanceof MembershipFormatError) return undefined;
    throw error;
  }
}
