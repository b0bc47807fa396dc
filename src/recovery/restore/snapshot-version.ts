/** Rejects a snapshot of a newer etcd during the restore, and not only at the member's start. */
import { isOlderVersion, minorVersion } from "../../base/versions/compare.ts";
import { NEWEST_VERSION } from "../../base/versions/server.ts";
import type { BoltDatabase } from "../../storage/bolt/database.ts";
import { tableOf } from "../../storage/data-directory/database-file.ts";
import {
  readClusterVersion,
  readStorageVersion,
} from "../../storage/membership/storage-version.ts";
import { RestoreError } from "./errors.ts";

/**
 * Throws if the storage version or the cluster version is newer than Walnut knows. `--emulate`
 * cannot help, because it would only change the label of an unknown format.
 *
 * @throws RestoreError `RESTORE_SNAPSHOT_NEWER`
 */
export function checkSnapshotVersion(database: BoltDatabase, snapshotPath: string): void {
  const newerVersion = versionsIn(database).find((version) =>
    isOlderVersion(NEWEST_VERSION, version),
  );
  if (newerVersion === undefined) return;

  const version = minorVersion(newerVersion);
  throw new RestoreError("RESTORE_SNAPSHOT_NEWER", {
    finding: `${snapshotPath} has version ${version}, but Walnut serves versions up to ${NEWEST_VERSION}`,
    advice:
      `Restore it with etcd ${version}, downgrade that cluster to ${NEWEST_VERSION} ` +
      "(`etcdctl downgrade enable`, one minor version at a time), and save a new snapshot",
  });
}

function versionsIn(database: BoltDatabase): string[] {
  const transaction = database.beginRead();
  try {
    const table = tableOf(transaction);
    return [readStorageVersion(table), readClusterVersion(table)].filter(
      (version) => version !== undefined,
    );
  } finally {
    transaction.end();
  }
}
