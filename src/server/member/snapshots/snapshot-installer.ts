/** Replaces this member's state with a snapshot received from the leader, and notifies the parts that depend on it. */
import type { Proposals } from "../log/proposals.js";
import { describeError } from "../../../base/errors.js";
import type { Log } from "../../../base/platform/log.js";
import type { Snapshot } from "../../../base/proto/raft.js";
import type { SnapshotStore } from "../../../storage/snap/index.js";
import type { CurrentTables } from "../tables/current-tables.js";
import type { Metrics } from "../metrics.js";
import type { Membership } from "../../../storage/membership/membership.js";
import type { Access } from "../access/access.js";
import type { Publication } from "../cluster/publication.js";
import type { Ticks } from "../cluster/ticks.js";
import type { LinearizableReads } from "../keys/linearizable-reads.js";
import type { PeerLinks } from "../peers/peer-links.js";
import type { Snapshotter } from "./snapshotter.js";

export interface SnapshotInstallerDependencies {
  readonly current: CurrentTables;
  readonly snapshots: SnapshotStore;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly membership: Membership;
  readonly snapshotter: Snapshotter;
  readonly links: PeerLinks;
  readonly proposals: Proposals;
  readonly confirmations: LinearizableReads;
  readonly access: Access;
  readonly publication: Publication;
  readonly ticks: Ticks;
}

export class SnapshotInstaller {
  readonly #d: SnapshotInstallerDependencies;

  constructor(d: SnapshotInstallerDependencies) {
    this.#d = d;
  }

  /** Call it when the snapshot's part of the log is durable, and nothing is being applied. */
  async install(snapshot: Snapshot): Promise<void> {
    const { current, snapshots, log, metrics } = this.#d;
    const { index, term } = snapshot.metadata;
    log.info("applying snapshot", {
      "current-applied-index": current.appliedIndex,
      "incoming-leader-snapshot-index": index,
      "incoming-leader-snapshot-term": term,
    });
    metrics.set("etcd_server_snapshot_apply_in_progress_total", 1);
    try {
      await current.replace(snapshot);
    } finally {
      metrics.set("etcd_server_snapshot_apply_in_progress_total", 0);
    }
    this.#onInstalled(index);
    log.info("applied snapshot", { "incoming-leader-snapshot-index": index });
    await snapshots.releaseDatabases(index).catch((error: unknown) => {
      log.warn("failed to release snapshot databases", { error: describeError(error) }); // the next purge tries again
    });
  }

  /** The entries that the snapshot replaces were never applied here, so this makes up for what they would have caused. */
  #onInstalled(index: number): void {
    const { snapshotter, links, proposals, confirmations, access, publication, membership, ticks } = this.#d;
    snapshotter.onInstalled(index);
    links.sync();
    proposals.onSnapshotInstalled();
    confirmations.onApplied();
    access.onApplied();
    publication.onSnapshotInstalled();
    if (membership.isRemoved(membership.localId)) ticks.onRemoved();
  }
}
