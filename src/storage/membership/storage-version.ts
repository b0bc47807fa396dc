/**
 * The storage version, which says in which format a `db` is written. Since 3.6, etcd stores it with
 * the same value as the cluster version:
 *
 *     bucket meta, key storageVersion    3.6.0
 *
 * This key is the only difference between the formats of 3.5, 3.6 and 3.7. A member of 3.5 neither
 * writes nor reads it, so a `db` without the key has the format of 3.5.
 *
 * When a cluster goes down to 3.5, its members must delete the key. A stale value would block a
 * later upgrade, because etcd 3.6 does not start on a `db` whose storage version is 3.7.
 */
import type { BucketTable } from "../../base/collections/bucket-table.ts";
import { latin1FromBytes, utf8FromText } from "../../base/binary/text.ts";
import { META_BUCKET, META_KEYS } from "../mvcc/backend/meta-keys.ts";
import { CLUSTER_BUCKET, CLUSTER_VERSION_KEY, DOWNGRADE_KEY } from "./buckets.ts";
import { clusterBehaviour } from "../../base/versions/cluster.ts";
import { isOlderVersion } from "../../base/versions/compare.ts";
import {
  clusterVersionFor,
  type EtcdVersion,
  isDecidedVersion,
} from "../../base/versions/server.ts";

/** The version of a `db` that stores no storage version. */
const IMPLIED_VERSION = "3.5.0";

/** Reads the storage version, such as `3.6.0`. Returns undefined for the format of 3.5. */
export function readStorageVersion(table: Pick<BucketTable, "get">): string | undefined {
  const stored = table.get(META_BUCKET, META_KEYS.storageVersion);
  return stored === undefined ? undefined : latin1FromBytes(stored);
}

/** Returns the storage version, stored or implied, of a `db` in a cluster of this version. */
export function storageVersionIn(clusterVersion: string | undefined): string {
  if (clusterVersion === undefined) return IMPLIED_VERSION;
  return clusterBehaviour(clusterVersion).storesStorageVersion ? clusterVersion : IMPLIED_VERSION;
}

/** Reads the cluster version from `db`. Returns undefined if none is stored. */
export function readClusterVersion(table: Pick<BucketTable, "get">): string | undefined {
  const stored = table.get(CLUSTER_BUCKET, CLUSTER_VERSION_KEY);
  return stored === undefined ? undefined : latin1FromBytes(stored);
}

/**
 * Returns the version of the cluster that wrote `db`, or undefined if `db` stores no version at
 * all.
 *
 * That is normally the cluster version. A cluster that has not decided on its version has the
 * version `3.0.0`, and the storage version then stands in for it
 * (`server/member/cluster/own-version.ts`).
 */
export function readWrittenVersion(table: Pick<BucketTable, "get">): string | undefined {
  const clusterVersion = readClusterVersion(table);
  if (isDecidedVersion(clusterVersion)) return clusterVersion;

  const storageVersion = readStorageVersion(table);
  if (storageVersion !== undefined) return storageVersion;
  return clusterVersion === undefined ? undefined : IMPLIED_VERSION;
}

/**
 * Prepares the versions in a restored `db` for the initial members of a new cluster. The `db` keeps
 * its version and gets the matching storage version. A downgrade of the old cluster is deleted.
 *
 * @param versionMax the newest version that the `db` may keep. A newer `db` is lowered to it.
 */
export function prepareRestoredVersion(
  table: Pick<BucketTable, "get" | "put" | "delete">,
  versionMax?: EtcdVersion,
): void {
  let version = readWrittenVersion(table) ?? IMPLIED_VERSION;
  if (versionMax !== undefined && isOlderVersion(versionMax, version)) {
    version = clusterVersionFor(versionMax);
    // An undecided cluster version stays as it is. Only the storage version is lowered then.
    if (isDecidedVersion(readClusterVersion(table))) {
      table.put(CLUSTER_BUCKET, CLUSTER_VERSION_KEY, utf8FromText(version));
    }
  }

  // A stored downgrade belonged to the old cluster.
  if (table.get(CLUSTER_BUCKET, DOWNGRADE_KEY) !== undefined) {
    table.delete(CLUSTER_BUCKET, DOWNGRADE_KEY);
  }

  alignStorageVersion(table, version);
}

/** Makes the storage version match a cluster version. In a cluster of 3.5, it deletes the key. */
export function alignStorageVersion(
  table: Pick<BucketTable, "get" | "put" | "delete">,
  clusterVersion: string,
): void {
  const storedVersion = readStorageVersion(table);
  if (!clusterBehaviour(clusterVersion).storesStorageVersion) {
    if (storedVersion !== undefined) table.delete(META_BUCKET, META_KEYS.storageVersion);
  } else if (storedVersion !== clusterVersion) {
    table.put(META_BUCKET, META_KEYS.storageVersion, utf8FromText(clusterVersion));
  }
}
