/**
 * Changes the storage version of a stopped member, as `etcdutl migrate` does.
 * `storage/membership/storage-version.ts` describes how the version is stored.
 *
 * `db` stays locked from the first read to the end, so no member can run on the directory
 * meanwhile. The only write is one transaction after all checks, so a crash leaves either the old
 * version or the new version.
 */
import type { BucketTable } from "../../base/collections/bucket-table.ts";
import { WireReader } from "../../base/binary/wire.ts";
import { textFromUtf8 } from "../../base/binary/text.ts";
import { openBolt } from "../../storage/bolt/open.ts";
import { writableTableOf } from "../../storage/data-directory/database-file.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import { META_KEYS } from "../../storage/mvcc/backend/meta-keys.ts";
import {
  alignStorageVersion,
  readStorageVersion,
  storageVersionIn,
} from "../../storage/membership/storage-version.ts";
import { BUCKETS } from "../../storage/mvcc/backend/backend.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import type { Log } from "../../base/platform/log.ts";
import { decodeRaftRequest } from "../../base/proto/raft-request.ts";
import { EntryType, type Entry } from "../../base/proto/raft.ts";
import { isOlderVersion } from "../../base/versions/compare.ts";
import { readWal } from "../../storage/wal/read.ts";
import { validSnapshotEntries } from "../../storage/wal/verify.ts";
import { RestoreError } from "./errors.ts";
import { mustExist } from "./status.ts";

/** The options of `migrateStorage`. Versions have the form `3.6.0`. */
export interface MigrateOptions {
  readonly dataDir: string;
  /** The storage version to change to. */
  readonly target: string;
  /** The newest version whose format is known. */
  readonly newest: string;
  /** Stores the target version even if the checks reject the conversion. */
  readonly force: boolean;
}

/** The result of `migrateStorage`. */
export interface Migration {
  /** The storage version before the migration. */
  readonly before: string;
  /** Why the checks have rejected the conversion, if `force` has overridden them. */
  readonly overridden: string | undefined;
}

/**
 * The protobuf tag of `downgrade_version_test`, which is field 9900 of `InternalRaftRequest`. It is
 * the only request that 3.6 and 3.7 have added.
 */
const TAG_VERSION_TEST = 9900 * 8 + 2;
/** The tag of that request's field 1, which is a version. */
const TAG_VERSION = 0x0a;
/** The first version that knows that request. */
const VERSION_TEST_SINCE = "3.6.0";

/**
 * Changes the storage version. It writes nothing if `db` has the target version already.
 *
 * @throws RestoreError `RESTORE_SNAPSHOT_MISSING`, `RESTORE_MIGRATION_REFUSED`
 * @throws BoltError, such as `BOLT_LOCKED`
 * @throws WalError
 */
export async function migrateStorage(
  dependencies: { readonly disk: Disk; readonly clock: Clock; readonly log: Log },
  { dataDir, target, newest, force }: MigrateOptions,
): Promise<Migration> {
  const { dbPath, walDir } = layoutOf(dataDir);
  await mustExist(dependencies.disk, dbPath);
  const database = await openBolt(dependencies, dbPath, { create: false });
  const transaction = database.beginWrite();
  let hasBegunCommit = false;
  try {
    const table = writableTableOf(transaction);
    const before = detectVersion(table);
    if (before === target) return { before, overridden: undefined };

    // Check the versions, and the entries that the member will read at its next start.
    const snapshotRecords = await validSnapshotEntries(dependencies, walDir);
    const snapshot = snapshotRecords.at(-1) ?? { index: 0, term: 0 };
    const { entries } = await readWal(dependencies, walDir, snapshot);
    const obstacle =
      maybeVersionObstacle(before, target, newest) ?? maybeLogObstacle(before, target, entries);
    if (obstacle !== undefined && !force) {
      throw new RestoreError("RESTORE_MIGRATION_REFUSED", obstacle);
    }

    alignStorageVersion(table, target);
    hasBegunCommit = true;
    await transaction.commit();
    return { before, overridden: obstacle };
  } finally {
    if (!hasBegunCommit) transaction.rollback();
    await database.close();
  }
}

/**
 * Returns the storage version of a `db`. A `db` that stores no version is of 3.5 if it has a term.
 * Otherwise it is of 3.4 or older, and cannot be migrated.
 */
function detectVersion(table: Pick<BucketTable, "get">): string {
  const storedVersion = readStorageVersion(table);
  if (storedVersion !== undefined) return storedVersion;

  const hasTerm = table.get(BUCKETS.meta, META_KEYS.term)?.some((byte) => byte !== 0) === true;
  if (hasTerm) return storageVersionIn(undefined);
  throw new RestoreError("RESTORE_MIGRATION_REFUSED", "missing term information");
}

/** Returns etcdutl's error text, unless all formats from `before` to `target` are known. */
function maybeVersionObstacle(before: string, target: string, newest: string): string | undefined {
  const planError = (reason: string): string => `cannot create migration plan: ${reason}`;
  const [major, minor] = before.split(".");
  if (major !== target.split(".")[0]) {
    return planError("changing major storage version is not supported");
  }

  const isDowngrade = isOlderVersion(target, before);
  if (isDowngrade) {
    if (!isOlderVersion(newest, before)) return undefined;
    return planError(`version "${before}" is not supported`);
  }

  if (!isOlderVersion(newest, target)) return undefined;
  const firstUnknownMinor = Math.max(Number(minor), Number(newest.split(".")[1])) + 1;
  return planError(`version "${major}.${firstUnknownMinor}.0" is not supported`);
}

/** Returns etcdutl's error text for a downgrade to a version that cannot read all `entries`. */
function maybeLogObstacle(
  before: string,
  target: string,
  entries: readonly Entry[],
): string | undefined {
  const isDowngrade = isOlderVersion(target, before);
  if (!isDowngrade) return undefined;

  let neededVersion = target;
  for (const version of entries.flatMap(versionsNeededBy)) {
    if (isOlderVersion(neededVersion, version)) neededVersion = version;
  }
  if (neededVersion === target) return undefined;
  return `cannot downgrade storage, WAL contains newer entries, as the target version (${target}) is lower than the version (${neededVersion}) detected from WAL logs`;
}

/** Returns the versions that a member must have reached to apply an entry. Most need none. */
function versionsNeededBy({ type, data }: Entry): string[] {
  const isV3Request = type === EntryType.normal && decodeRaftRequest(data).kind === "v3";
  if (!isV3Request) return [];

  const versionTest = maybeField(data, TAG_VERSION_TEST);
  if (versionTest === undefined) return [];

  const namedVersion = maybeField(versionTest, TAG_VERSION);
  if (namedVersion === undefined) return [VERSION_TEST_SINCE];
  return [VERSION_TEST_SINCE, textFromUtf8(namedVersion)];
}

/** Returns the bytes of the first field of a protobuf message that has this tag. */
function maybeField(message: Uint8Array, wantedTag: number): Uint8Array | undefined {
  const reader = new WireReader(message);
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === wantedTag) return reader.bytes();
    reader.skip(tag);
  }
  return undefined;
}
