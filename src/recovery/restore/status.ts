/**
 * Calculates the status and the hash of a snapshot, or of any `db` that no server has open. The
 * values are the same as those of `etcdutl snapshot status` and `etcdutl hashkv`. The file is only
 * read.
 */
import { EMPTY_BYTES } from "../../base/binary/bytes.ts";
import { latin1FromBytes } from "../../base/binary/text.ts";
import { boltStats } from "../../storage/bolt/check/offline.ts";
import type { ReadTransaction } from "../../storage/bolt/transaction.ts";
import { tableOf, withDatabaseFile } from "../../storage/data-directory/database-file.ts";
import { readStorageVersion } from "../../storage/membership/storage-version.ts";
import type { KeyValueVisitor } from "../../storage/mvcc/backend/bolt-interface.ts";
import { KeyValueChecksum } from "../../storage/mvcc/hashes/key-value-checksum.ts";
import { BUCKETS } from "../../storage/mvcc/backend/backend.ts";
import { ClosedStore, type HistoryHash } from "../../storage/mvcc/hashes/closed-store.ts";
import { mainOf } from "../../storage/mvcc/revisions/revision.ts";
import type { FileMemory } from "../../base/platform/file-memory.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import type { Log } from "../../base/platform/log.ts";
import type { CommandBehaviour } from "../../base/versions/commands.ts";
import { RestoreError } from "./errors.ts";

interface Dependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
  /** Provides the memory for the key index. By default, the index is in the process's memory. */
  readonly openLargeMemory?: () => FileMemory;
}

/** What `snapshot status` prints. */
export interface SnapshotStatus {
  /** The CRC-32C of each bucket's name and all its keys and values, in order. */
  readonly hash: number;
  /** The revision of the last row in the bucket `key`. */
  readonly revision: number;
  /** The number of rows in all buckets, or the number of keys that exist at `revision`. */
  readonly totalKeys: number;
  readonly totalBytes: number;
  /** The storage version. It is empty for the format of 3.5, which stores none. */
  readonly version: string;
}

/**
 * Checks the whole file, and then returns its status.
 *
 * @param counted what `totalKeys` counts. The versions of etcdutl differ in that
 * @throws RestoreError `RESTORE_SNAPSHOT_MISSING`, or `RESTORE_SNAPSHOT_INVALID` with all problems
 * @throws BoltError if the file is not a bolt file
 */
export async function snapshotStatus(
  dependencies: Dependencies,
  path: string,
  counted: CommandBehaviour["snapshotCounts"] = "rows",
): Promise<SnapshotStatus> {
  await mustExist(dependencies.disk, path);
  const { problems } = await boltStats(dependencies, path);
  if (problems.length > 0) throw integrityError(problems);

  return withDatabaseFile(dependencies, path, async (read) => {
    const { hash, revision, rowCount } = scanAllBuckets(read);
    let totalKeys = rowCount;
    if (counted !== "rows") {
      totalKeys = await withStore(dependencies, read, path, (store) => store.keyCount);
    }
    const version = readStorageVersion(tableOf(read)) ?? "";
    return { hash, revision, totalKeys, totalBytes: read.sizeBytes, version };
  });
}

function integrityError(
  problems: readonly { readonly code: string; readonly detail: string }[],
): RestoreError {
  const problemLines = problems.map(({ code, detail }) => `${code}: ${detail}`).join("\n");
  const isOnlyLostWrite = problems.every(({ code }) => code === "BOLT_PAGE_SUM");
  const advice = isOnlyLostWrite
    ? "\nIf you have no other snapshot, keep this one: a restore accepts it with a warning"
    : "";
  return new RestoreError(
    "RESTORE_SNAPSHOT_INVALID",
    `snapshot file integrity check failed. ${problems.length} errors found.\n${problemLines}${advice}`,
  );
}

function scanAllBuckets(read: ReadTransaction): {
  readonly hash: number;
  readonly revision: number;
  readonly rowCount: number;
} {
  const checksum = new KeyValueChecksum();
  let revision = 0;
  let rowCount = 0;
  for (const name of read.buckets()) {
    checksum.addBytes(name);
    const isKeyBucket = latin1FromBytes(name) === BUCKETS.key;
    const visit: KeyValueVisitor = (key, keyStart, keyEnd, value, valueStart, valueEnd) => {
      checksum.add(key, keyStart, keyEnd, value, valueStart, valueEnd);
      if (isKeyBucket) revision = mainOf(key.subarray(keyStart, keyEnd));
      rowCount++;
    };
    read.bucket(name)?.forEachLent(EMPTY_BYTES, visit, checksum.flush);
  }
  return { hash: checksum.value, revision, rowCount };
}

/**
 * Returns the hash of the key history, which `endpoint hashkv` shows for a member with this `db`.
 *
 * @param revision the revision up to which the history is hashed; 0 means the newest revision
 * @throws RestoreError `RESTORE_SNAPSHOT_MISSING`
 * @throws MvccError `MVCC_COMPACTED`, `MVCC_FUTURE_REVISION`, `MVCC_CORRUPT`
 * @throws BoltError
 */
export async function snapshotHashKv(
  dependencies: Dependencies,
  path: string,
  revision: number,
): Promise<HistoryHash> {
  await mustExist(dependencies.disk, path);
  return withDatabaseFile(dependencies, path, (read) =>
    withStore(dependencies, read, path, (store) => store.hashKv(revision)),
  );
}

/** Builds the key index of a database, and frees its memory when `work` has ended. */
async function withStore<Value>(
  dependencies: Dependencies,
  read: ReadTransaction,
  path: string,
  work: (store: ClosedStore) => Value | Promise<Value>,
): Promise<Value> {
  const memory = dependencies.openLargeMemory?.();
  try {
    const store = await ClosedStore.read(dependencies.clock, read, path, memory?.allocate);
    return await work(store);
  } finally {
    memory?.close();
  }
}

/** @throws RestoreError `RESTORE_SNAPSHOT_MISSING`, with etcdutl's text, if `path` is missing */
export async function mustExist(disk: Disk, path: string): Promise<void> {
  if ((await disk.stat(path)) !== undefined) return;
  throw new RestoreError("RESTORE_SNAPSHOT_MISSING", `stat ${path}: no such file or directory`);
}
