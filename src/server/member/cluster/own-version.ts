/**
 * Tracks which version of etcd this member acts as. An etcd binary has one version, but Walnut can
 * act as several.
 *
 * With `--emulate`, the flag decides. Otherwise the member follows the cluster version in `db`:
 *
 * - Entries that are only applied again after a restart do not change its version. The leader
 *   decides the cluster version from what the members report, so it must not see an old version.
 * - After a canceled downgrade, the member acts as the version from before the downgrade, so that
 *   the leader raises the cluster version again.
 * - While the cluster version is undecided, the member keeps its version, and stores it as the
 *   storage version for the next start.
 */
import type { BucketTable } from "../../../base/collections/bucket-table.ts";
import type { Membership } from "../../../storage/membership/membership.ts";
import type { PeerVersions } from "../../../storage/membership/peer-transport.ts";
import {
  alignStorageVersion,
  readClusterVersion,
  storageVersionIn,
} from "../../../storage/membership/storage-version.ts";
import { type ResponseBehaviour, RESPONSE_BEHAVIOURS } from "../../../base/versions/responses.ts";
import { nextVersion } from "../../../base/versions/compare.ts";
import {
  clusterVersionFor,
  type EtcdVersion,
  isDecidedVersion,
  type ServerBehaviour,
  SERVERS,
  serverVersionOf,
} from "../../../base/versions/server.ts";

/** The access to `db` that is needed to read and write the versions stored there. */
type Table = Pick<BucketTable, "get" | "put" | "delete">;

export class OwnVersion {
  /** The value of `--emulate`, if the flag is set. */
  readonly #emulatedVersion: EtcdVersion | undefined;
  readonly #membership: Pick<Membership, "clusterVersion" | "downgrade">;
  /** The version to act as, unless a canceled downgrade overrides it. */
  #version: EtcdVersion;
  #beforeDowngrade: string | undefined;

  constructor(
    emulatedVersion: EtcdVersion | undefined,
    membership: Pick<Membership, "clusterVersion" | "downgrade">,
    versionAtStart: EtcdVersion,
  ) {
    this.#emulatedVersion = emulatedVersion;
    this.#membership = membership;
    this.#version = versionAtStart;
  }

  /** The version that this member acts as now. */
  get version(): EtcdVersion {
    const { returnsTo } = this.#membership.downgrade;
    if (returnsTo === undefined) return this.#version;
    return serverVersionOf(this.#emulatedVersion, returnsTo);
  }

  /**
   * The cluster version before a downgrade that has lowered this process's version, if any.
   *
   * With etcd, a downgrade can be canceled until the members are restarted. Walnut completes a
   * downgrade without a restart, and remembers this version so that it can still be canceled.
   */
  get beforeDowngrade(): string | undefined {
    return this.#beforeDowngrade;
  }

  /** How a server of this version behaves, where the versions differ. */
  get behaviour(): ServerBehaviour {
    return SERVERS[this.version];
  }

  /** How this version responds to clients, where the versions differ. */
  get answers(): ResponseBehaviour {
    return RESPONSE_BEHAVIOURS[this.version];
  }

  /** Call it when a cluster version is written to `db`. It also updates the storage version. */
  onClusterVersion(clusterVersion: string, table: Table): void {
    if (!isDecidedVersion(clusterVersion)) {
      alignStorageVersion(table, clusterVersionFor(this.#version));
      return;
    }

    const version = serverVersionOf(this.#emulatedVersion, clusterVersion);
    if (version !== this.#version) {
      const { enabled, targetVersion } = this.#membership.downgrade;
      const isDowngrade = enabled && targetVersion === clusterVersion;
      this.#version = version;
      this.#beforeDowngrade = isDowngrade ? nextVersion(clusterVersion) : undefined;
    }
    alignStorageVersion(table, clusterVersion);
  }

  /**
   * Call it for each `db` that is opened. It also repairs the storage version, which etcd changes
   * only some time after the cluster version.
   */
  onDatabase(table: Table): void {
    const clusterVersion = readClusterVersion(table);
    if (clusterVersion !== undefined) this.onClusterVersion(clusterVersion, table);
  }

  /** Returns the response to `/version`. */
  report(): PeerVersions {
    const { clusterVersion } = this.#membership;
    const { release, reportsStorageVersion } = this.behaviour;
    const versions = { server: release, cluster: clusterVersion ?? "not_decided" };
    if (!reportsStorageVersion) return versions;
    return {
      ...versions,
      storage: clusterVersion === undefined ? "unknown" : storageVersionIn(clusterVersion),
    };
  }
}
