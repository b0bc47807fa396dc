/**
 * The behaviour that depends on the cluster version. All members of a cluster must agree on it,
 * whichever server version each member has.
 */
import { isOlderVersion } from "./compare.ts";

interface ClusterBehaviour {
  /**
   * Whether the puts of nested transactions count for the quota when an entry is applied, and are
   * rejected during the alarm NOSPACE.
   */
  readonly chargesNestedTxns: boolean;
  /** Whether entries about members also contain a v2 request, which is the only form that 3.4 reads. */
  readonly writesV2Requests: boolean;
  /**
   * Whether a leader raises this cluster version only if `--emulate` is set. Walnut cannot act as
   * 3.4, so it would otherwise upgrade such a cluster just by taking it over.
   */
  readonly risesOnlyOnRequest: boolean;
  /** Whether `db` has the key `storageVersion`. */
  readonly storesStorageVersion: boolean;
  /**
   * Whether a snapshot is taken when the cluster reaches this version. That keeps older entries
   * from being replayed: etcd 3.7 exits when it replays a v2 request, and 3.5 writes such a request
   * at each start.
   */
  readonly snapshotsAtUpgrade: boolean;
  /**
   * Whether `downgrade enable` lowers the cluster version at once. Otherwise the version falls when
   * the first member runs the older version.
   */
  readonly fallsAtDowngrade: boolean;
  /**
   * Whether a learner is still listed as a learner after its URLs have changed. In 3.5 it is then
   * listed as a voter, although it has no vote.
   */
  readonly updateKeepsLearner: boolean;
  /** Whether checkpoints of leases are always stored in `db`. Otherwise a flag decides. */
  readonly storesLeaseCheckpoints: boolean;
  /** Whether a member can start without a `.snap` file, by reading the members from `db`. */
  readonly startsWithoutSnapshotFile: boolean;
}

const V3_5: ClusterBehaviour = {
  chargesNestedTxns: false,
  writesV2Requests: false,
  risesOnlyOnRequest: false,
  storesStorageVersion: false,
  snapshotsAtUpgrade: false,
  fallsAtDowngrade: false,
  updateKeepsLearner: false,
  storesLeaseCheckpoints: false,
  startsWithoutSnapshotFile: false,
};

const V3_4: ClusterBehaviour = { ...V3_5, writesV2Requests: true, risesOnlyOnRequest: true };

const V3_6: ClusterBehaviour = {
  ...V3_5,
  chargesNestedTxns: true,
  storesStorageVersion: true,
  snapshotsAtUpgrade: true,
  fallsAtDowngrade: true,
  updateKeepsLearner: true,
  storesLeaseCheckpoints: true,
};

const V3_7: ClusterBehaviour = { ...V3_6, startsWithoutSnapshotFile: true };

/**
 * Returns the behaviour for a cluster version such as `3.5.0`. The version is undefined until the
 * cluster has decided on it. Members of any version are possible until then, so the oldest
 * behaviour applies.
 */
export function clusterBehaviour(clusterVersion: string | undefined): ClusterBehaviour {
  if (clusterVersion === undefined || isOlderVersion(clusterVersion, "3.5")) return V3_4;
  if (isOlderVersion(clusterVersion, "3.6")) return V3_5;
  if (isOlderVersion(clusterVersion, "3.7")) return V3_6;
  return V3_7;
}
