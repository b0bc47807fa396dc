/**
 * What the `Applier` needs from its owner, and what it reports back. The owner is a running member
 * (`CurrentTables`), or a replay of a log (`recovery/replay/`).
 */
import type { BucketTable } from "../../../base/collections/bucket-table.ts";
import type { Log } from "../../../base/platform/log.ts";
import type { ConfChange, ConfState } from "../../../base/proto/raft.ts";
import type { Progress } from "../../../storage/data-directory/progress.ts";
import type { Membership } from "../../../storage/membership/membership.ts";
import type { Backend } from "../../../storage/mvcc/backend/backend.ts";
import type { Store } from "../../../storage/mvcc/store.ts";
import type { OutcomeWriter } from "../../../storage/outcomes/writer.ts";
import type { Alarms } from "../../alarm/alarms.ts";
import type { Leases } from "../../lease/leases.ts";
import type { OwnVersion } from "../cluster/own-version.ts";
import type { SnapshotData } from "../snapshots/snapshot-data.ts";
import type { AppliedRequests } from "./applied-requests.ts";
import type { AuthApplier } from "./auth-applier.ts";
import type { OutcomeReceiver } from "./outcome.ts";

export interface ApplierDependencies {
  readonly store: Store;
  readonly leases: Leases;
  readonly alarms: Alarms;
  readonly auth: AuthApplier;
  /** Counts the applied requests for the metrics. */
  readonly appliedRequests: AppliedRequests;
  readonly membership: Membership;
  /** Keeps the keys of the v2 API. Undefined if the owner only wants the resulting `db`. */
  readonly snapshotData?: SnapshotData;
  /** The buckets of `db`, in the open transaction. */
  readonly table: BucketTable & Pick<Backend, "sizeBytes" | "prepare">;
  readonly outcomes: OutcomeReceiver;
  /** Gets what each fresh entry did. Undefined for a replay, which asks `Applier.lastOutcome`. */
  readonly outcomeWriter?: Pick<OutcomeWriter, "add">;
  /**
   * The etcd version whose responses this member gives, 3.5 by default. The choice never changes
   * the tables, so the members of a cluster may differ in it.
   */
  readonly ownVersion?: Pick<OwnVersion, "answers">;
  readonly log: Log;
}

/** The effects of entries outside the tables. On a running member, `EntryEffects` has them. */
export interface ApplierEvents {
  /** Passes a valid configuration change to raft, and returns the new configuration. */
  changeConfiguration(change: ConfChange): ConfState;
  /** Tells raft that a configuration change had no effect, so that raft accepts the next change. */
  dropConfiguration(): void;
  /** A configuration change has been applied to raft and to the list of members. */
  onMembershipChanged(change: ConfChange): void;
  /**
   * The cluster version is about to be set. Throws if this member does not support the version.
   *
   * @param isNew false if `db` already has the effects of the entry
   */
  onClusterVersion(version: string, isNew: boolean): void;
  /**
   * The empty entry with which a leader begins its term was applied. An entry of an earlier term
   * that has not been applied by now will never be applied.
   */
  onTermBegun(term: number): void;
  /** A request that did not fit into the quota was applied. The NOSPACE alarm must be raised. */
  onQuotaExceeded(): void;
  onLeaseGranted(ttlSeconds: number): void;
  onLeaseRevoked(id: bigint): void;
  /** Users or roles have changed in a way that may have taken a permission from a caller. */
  onAccessChanged?(): void;
  /**
   * The history before `revision` was compacted.
   *
   * @param isOfAutopilot whether autopilot has proposed the compaction (see `Space.compact`)
   */
  onCompaction?(revision: number, isOfAutopilot: boolean): void;
  /** This member was removed from the cluster and must stop. */
  onRemoved(): void;
}

/** Where the applier begins. Index, term and configuration are those of the last raft snapshot. */
export interface ApplierStart {
  /** The first entry to apply is `index + 1`. */
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
  /** How far `db` has got, which may be further than the snapshot. */
  readonly progress: Progress;
}

export interface ApplierOptions {
  /** Undefined if there is no quota. */
  readonly quotaBytes: number | undefined;
  /** See `QuotaGuard.allowsOverrun`. Like the quota itself, it never changes what is applied. */
  readonly allowsOverrun?: (dbBytes: number) => boolean;
  /**
   * Index of the entry with which a forced start makes this member a voter
   * (`storage/membership/forced-voter.ts`), or 0 if there is none. An earlier entry that removes
   * this member, or the last voter, does not stop the member.
   */
  readonly forcedAt: number;
}
