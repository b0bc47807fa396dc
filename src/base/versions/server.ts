/**
 * The version that a member acts as, and the defaults that follow from it.
 *
 * This directory has the tables of what etcd 3.5, 3.6 and 3.7 do differently
 * (docs/reference/differences.md). Other modules read these tables, and never compare versions to
 * choose a behaviour.
 *
 * - The cluster version decides everything that reaches the log, `db` and other members:
 *   `cluster.ts`.
 * - The server version decides defaults and responses: this file, `flags.ts`, `gates.ts` and
 *   `responses.ts`.
 * - The commands of `etcdctl` and `etcdutl` have a version of their own: `commands.ts`.
 */
import { isOlderVersion } from "./compare.ts";

/** The versions of etcd that Walnut can act as, the oldest first. */
export const ETCD_VERSIONS = ["3.5", "3.6", "3.7"] as const;
/** A version of etcd that Walnut can act as. */
export type EtcdVersion = (typeof ETCD_VERSIONS)[number];

export const OLDEST_VERSION: EtcdVersion = "3.5";
export const NEWEST_VERSION: EtcdVersion = "3.7";
/** The version of a new cluster without `--emulate`. */
export const NEW_CLUSTER_VERSION: EtcdVersion = "3.6";
/** The cluster version while some member has never reported its version (etcd's value). */
export const UNDECIDED_CLUSTER_VERSION = "3.0.0";

/** The behaviour that depends on the server version, which is the version that a member acts as. */
export interface ServerBehaviour {
  /** The release of etcd that the member reports, and with which the tests compare Walnut. */
  readonly release: string;
  /** Default of `--snapshot-count`. */
  readonly snapshotCount: number;
  /** The message in the log when the member has written a snapshot of its state. */
  readonly snapshotSavedMessage: string;
  /** Whether `/version` has the field `storage`. */
  readonly reportsStorageVersion: boolean;
  /** Whether the response to Downgrade has the cluster version as `3.6`, and not as `3.6.0`. */
  readonly shortensDowngradeVersion: boolean;
  /** Whether it is an error to cancel a downgrade while none is in progress. */
  readonly rejectsNeedlessCancel: boolean;
  /**
   * Whether a restored member takes the cluster version from `db`. Otherwise it has no cluster
   * version until the leader proposes one.
   */
  readonly keepsRestoredVersion: boolean;
  /** Whether the bootstrap entries of a new cluster leave out their request ID, which is 0. */
  readonly omitsBootstrapRequestId: boolean;
  /** Whether a member fails to start in a cluster with more learners than `--max-learners`. */
  readonly checksLearnersAtStart: boolean;
  /** Whether the response to a peer's request for a hash has the field `hash_revision`. */
  readonly reportsHashRevisionToPeers: boolean;
  /**
   * Whether the alarm CORRUPT that a leader raises has the ID of the member that differs. Otherwise
   * its member ID is 0.
   */
  readonly namesCorruptMembers: boolean;
}

const V3_5: ServerBehaviour = {
  release: "3.5.30",
  snapshotCount: 100_000,
  snapshotSavedMessage: "saved snapshot",
  reportsStorageVersion: false,
  shortensDowngradeVersion: false,
  rejectsNeedlessCancel: true,
  keepsRestoredVersion: false,
  omitsBootstrapRequestId: false,
  checksLearnersAtStart: false,
  reportsHashRevisionToPeers: false,
  namesCorruptMembers: false,
};

const V3_6: ServerBehaviour = {
  release: "3.6.14",
  snapshotCount: 10_000,
  snapshotSavedMessage: "saved snapshot to disk",
  reportsStorageVersion: true,
  shortensDowngradeVersion: true,
  rejectsNeedlessCancel: false,
  keepsRestoredVersion: true,
  omitsBootstrapRequestId: false,
  checksLearnersAtStart: true,
  reportsHashRevisionToPeers: true,
  namesCorruptMembers: true,
};

const V3_7: ServerBehaviour = { ...V3_6, release: "3.7.1", omitsBootstrapRequestId: true };

/** The behaviour of each server version. */
export const SERVERS: Readonly<Record<EtcdVersion, ServerBehaviour>> = {
  "3.5": V3_5,
  "3.6": V3_6,
  "3.7": V3_7,
};

export function isEtcdVersion(text: string): text is EtcdVersion {
  return (ETCD_VERSIONS as readonly string[]).includes(text);
}

/** Whether the members have agreed on this cluster version. */
export function isDecidedVersion(clusterVersion: string | undefined): boolean {
  return clusterVersion !== undefined && clusterVersion !== UNDECIDED_CLUSTER_VERSION;
}

/** Returns the version of a cluster whose members all have this server version: `3.6.0` for `3.6`. */
export function clusterVersionFor(version: EtcdVersion): string {
  return `${version}.0`;
}

/**
 * Returns the version that a member acts as. Without a setting, this is the cluster's version. A
 * newer version would upgrade the cluster, and the etcd that wrote the data directory could then no
 * longer start on it.
 *
 * @param setting The value of `--emulate`.
 * @param clusterVersion A version such as `3.5.0`, or undefined in a new cluster.
 */
export function serverVersionOf(
  setting: EtcdVersion | undefined,
  clusterVersion: string | undefined,
): EtcdVersion {
  if (setting !== undefined) return setting;
  if (clusterVersion === undefined || clusterVersion === UNDECIDED_CLUSTER_VERSION) {
    return NEW_CLUSTER_VERSION;
  }
  return (
    ETCD_VERSIONS.findLast((version) => !isOlderVersion(clusterVersion, version)) ?? OLDEST_VERSION
  );
}
