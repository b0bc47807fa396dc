/**
 * The version that this member acts as at the moment. Without `--emulate` it follows the cluster version in `db`. Entries that are only applied again
 * after a start do not change it, because the leader decides with what the members report.
 *
 * While the cluster is undecided, the member keeps its version, and stores it as the storage version for the next start.
 */
import type { BucketTable } from "../../base/bucket-table.js";
import type { Membership } from "../../membership/membership.js";
import type { PeerVersions } from "../../membership/peer-transport.js";
import { alignStorageVersion, readClusterVersion, storageVersionIn } from "../../membership/storage-version.js";
import {
  clusterVersionFor,
  isDecidedVersion,
  SERVERS,
  serverVersionOf,
  type EtcdVersion,
  type ServerBehaviour,
} from "../../versions/index.js";

type Table = Pick<BucketTable, "get" | "put" | "delete">;

export class OwnVersion {
  readonly #setting: EtcdVersion | undefined;
  readonly #membership: Pick<Membership, "clusterVersion">;
  #version: EtcdVersion;

  constructor(setting: EtcdVersion | undefined, membership: Pick<Membership, "clusterVersion">, atStart: EtcdVersion) {
    this.#setting = setting;
    this.#membership = membership;
    this.#version = atStart;
  }

  get version(): EtcdVersion {
    return this.#version;
  }

  get behaviour(): ServerBehaviour {
    return SERVERS[this.#version];
  }

  /** Call when `db` gets this cluster version. */
  onClusterVersion(clusterVersion: string, table: Table): void {
    const isDecided = isDecidedVersion(clusterVersion);
    if (isDecided) this.#version = serverVersionOf(this.#setting, clusterVersion);
    alignStorageVersion(table, isDecided ? clusterVersion : clusterVersionFor(this.#version));
  }

  /** Call for each `db` that is opened. It also repairs the storage version, which etcd changes some time after the cluster version. */
  onDatabase(table: Table): void {
    const clusterVersion = readClusterVersion(table);
    if (clusterVersion !== undefined) this.onClusterVersion(clusterVersion, table);
  }

  /** The answer to `/version`. */
  report(): PeerVersions {
    const { clusterVersion } = this.#membership;
    const { release, reportsStorageVersion } = this.behaviour;
    const versions = { server: release, cluster: clusterVersion ?? "not_decided" };
    if (!reportsStorageVersion) return versions;
    return { ...versions, storage: clusterVersion === undefined ? "unknown" : storageVersionIn(clusterVersion) };
  }
}
