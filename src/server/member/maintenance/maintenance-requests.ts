/**
 * Serves the requests of the Maintenance service: status, alarms, hashes, defragmentation and
 * snapshots. Only alarms go through the log. The other requests concern this member and its own
 * `db`.
 */
import { describeError } from "../../../base/errors.ts";
import { DAMAGED_DATABASE_ERROR } from "../../reports/status-errors.ts";
import type { Membership } from "../../../storage/membership/membership.ts";
import { storageVersionIn } from "../../../storage/membership/storage-version.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Log } from "../../../base/platform/log.ts";
import {
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmType,
  alarmTypeToJSON,
  type AlarmMember,
  type AlarmRequest,
  type AlarmResponse,
  type HashKVRequest,
  type HashKVResponse,
  type HashResponse,
  type StatusResponse,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { OwnVersion } from "../cluster/own-version.ts";
import type { CurrentTables } from "../tables/current-tables.ts";
import type { CallContext, DatabaseStream } from "../contract.ts";
import { quotaReachedError } from "../tables/quota.ts";
import type { Leadership } from "../cluster/leadership.ts";
import type { Lifecycle } from "../lifecycle.ts";
import type { LoggedRequests } from "../log/logged-requests.ts";
import type { Metrics } from "../metrics.ts";
import type { MemberOptions } from "../options.ts";
import type { LocalIdentity } from "../../../storage/membership/peer-transport.ts";
import { pagesUntilEnd } from "../snapshots/snapshot-pages.ts";
import type { DiskStall } from "../stalls/disk-stall.ts";

export interface MaintenanceRequestsDependencies {
  readonly localIdentity: LocalIdentity;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly options: Pick<MemberOptions, "quotaBytes">;
  readonly membership: Membership;
  readonly ownVersion: OwnVersion;
  readonly lifecycle: Lifecycle;
  readonly leadership: Leadership;
  readonly diskStall: DiskStall;
  readonly currentTables: CurrentTables;
  readonly loggedRequests: LoggedRequests;
}

export class MaintenanceRequests {
  readonly #dependencies: MaintenanceRequestsDependencies;

  constructor(dependencies: MaintenanceRequestsDependencies) {
    this.#dependencies = dependencies;
  }

  /** Lists, raises or disarms alarms, through the log. */
  async alarm(request: AlarmRequest, context?: CallContext): Promise<AlarmResponse> {
    const { loggedRequests } = this.#dependencies;
    const { response } = await loggedRequests.request({ alarm: request }, undefined, context);
    return loggedRequests.withHeader(response as AlarmResponse);
  }

  /** Returns the alarms that this member has applied, without asking the leader. */
  alarms(): readonly AlarmMember[] {
    return this.#dependencies.currentTables.tables.alarms.list();
  }

  /**
   * Call this instead of proposing a request that does not fit into the quota. It raises the
   * NOSPACE alarm, and then rejects with the error for the request.
   */
  async rejectForQuota(): Promise<never> {
    await this.alarm({
      memberID: this.#dependencies.localIdentity.memberId,
      action: AlarmAction.ACTIVATE,
      alarm: AlarmType.NOSPACE,
    });
    throw quotaReachedError(this.#dependencies.currentTables.quotaBytes);
  }

  /**
   * Raises the NOSPACE alarm in the background, after an applied request has not fit into the
   * quota.
   */
  raiseNoSpace(): void {
    const { currentTables, log, localIdentity } = this.#dependencies;
    if (currentTables.tables.alarms.has(AlarmType.NOSPACE)) return;
    log.warn("message exceeded backend quota; raising alarm", {
      "quota-size-bytes": currentTables.quotaBytes,
    });
    this.alarm({
      memberID: localIdentity.memberId,
      action: AlarmAction.ACTIVATE,
      alarm: AlarmType.NOSPACE,
    }).catch((error: unknown) =>
      log.warn("failed to raise the NOSPACE alarm", { error: describeError(error) }),
    );
  }

  /** Raises the CORRUPT alarm for a member, or with the ID 0 for the whole cluster. */
  async raiseCorrupt(memberID: bigint): Promise<void> {
    await this.alarm({ memberID, action: AlarmAction.ACTIVATE, alarm: AlarmType.CORRUPT });
  }

  /** Describes this member as it sees itself. No other member is asked. */
  status(): StatusResponse {
    const {
      currentTables,
      leadership,
      membership,
      options,
      loggedRequests,
      localIdentity,
      ownVersion,
      diskStall,
    } = this.#dependencies;
    const { backend, alarms } = currentTables.tables;

    const errors: string[] = [];
    if (!leadership.hasLeader) errors.push("etcdserver: no leader");
    const alarmSuffix = ownVersion.answers.alarmEndsWithSpace ? " " : "";
    for (const alarm of alarms.list()) errors.push(describeAlarm(alarm) + alarmSuffix);
    if (diskStall.isStalled) errors.push("walnut: the disk is stalled");
    if (backend.damage.current !== undefined) errors.push(DAMAGED_DATABASE_ERROR);

    return {
      header: loggedRequests.header(),
      version: ownVersion.behaviour.release,
      dbSize: backend.sizeBytes,
      leader: leadership.leader,
      raftIndex: currentTables.commitIndex,
      raftTerm: currentTables.appliedTerm,
      raftAppliedIndex: currentTables.appliedIndex,
      errors,
      dbSizeInUse: backend.sizeInUseBytes,
      isLearner: membership.member(localIdentity.memberId)?.isLearner ?? false,
      // The version is not read from `db`, which is closed while a snapshot from the leader
      // replaces it.
      storageVersion: storageVersionIn(membership.clusterVersion),
      dbSizeQuota: currentTables.quotaBytes ?? options.quotaBytes,
      downgradeInfo: {
        enabled: membership.downgrade.enabled,
        targetVersion: membership.downgrade.targetVersion,
      },
    };
  }

  /** Whether a wrong page checksum shows that the disk has lost a write to the `db` in use. */
  get hasSeenWrongSum(): boolean {
    const { damage } = this.#dependencies.currentTables.tables.backend;
    return damage.current?.code === "BOLT_PAGE_SUM";
  }

  /** Whether a read or a check has met a damaged page in the `db` in use. */
  get hasSeenDamagedPage(): boolean {
    const { damage } = this.#dependencies.currentTables.tables.backend;
    return damage.current !== undefined && !this.hasSeenWrongSum;
  }

  /** Serves the call Hash. Unlike HashKV, it also covers the other buckets of `db`, such as leases. */
  async hash(): Promise<HashResponse> {
    const { clock, currentTables, loggedRequests, metrics } = this.#dependencies;
    const startedAt = clock.now();
    const { hash, revision } = await currentTables.read(({ store }) => store.hash());
    metrics.observe("etcd_mvcc_hash_duration_seconds", (clock.now() - startedAt) / 1000);
    return { header: { ...loggedRequests.header(), revision }, hash };
  }

  /**
   * Serves the call HashKV, which returns a hash of the history of the keys up to a revision.
   * Revision 0 is the current revision.
   */
  async hashKv(request: HashKVRequest): Promise<HashKVResponse> {
    const { clock, currentTables, loggedRequests, metrics } = this.#dependencies;
    const startedAt = clock.now();
    const { hash, compactRevision, currentRevision } = await currentTables.read(({ store }) =>
      store.hashKv(request.revision),
    );
    metrics.observe("etcd_mvcc_hash_rev_duration_seconds", (clock.now() - startedAt) / 1000);
    return {
      header: { ...loggedRequests.header(), revision: currentRevision },
      hash,
      compactRevision,
      hashRevision: request.revision === 0 ? currentRevision : request.revision,
    };
  }

  /**
   * Rewrites `db` without its free pages. Running compactions are finished first, so that the copy
   * does not keep what is about to be deleted.
   *
   * Those compactions may have to wait for clients that still read the old history. If an operator
   * has requested the defragmentation, they wait only briefly for the responses of reads, because a
   * full database stops every writer. An automatic defragmentation never cuts a client off.
   */
  async defragment({ isAutomatic = false } = {}): Promise<void> {
    const { clock, currentTables, metrics } = this.#dependencies;
    const startedAt = clock.now();
    metrics.set("etcd_disk_defrag_inflight", 1);
    try {
      const { store } = currentTables.tables;
      if (store.isCompacting && isAutomatic) {
        const isUrgent = (): boolean => true;
        await store.finishCompactions(isUrgent);
      } else if (store.isCompacting) {
        await store.forceCompactions();
      }
      await currentTables.tables.backend.defragment();
    } finally {
      metrics.set("etcd_disk_defrag_inflight", 0);
    }
    metrics.observe("etcd_disk_backend_defrag_duration_seconds", (clock.now() - startedAt) / 1000);
  }

  /**
   * Opens a consistent copy of `db` as a stream, for `etcdctl snapshot save`.
   *
   * @param scratchBuffer a buffer that is reused for the chunks
   */
  async snapshot(scratchBuffer?: Uint8Array): Promise<DatabaseStream> {
    const { clock, currentTables, lifecycle, metrics } = this.#dependencies;
    lifecycle.assertRunning();
    const snapshot = await currentTables.read(({ backend }) => backend.snapshot());
    const startedAt = clock.now();
    const onEnd = (): void => {
      metrics.observe(
        "etcd_disk_backend_snapshot_duration_seconds",
        (clock.now() - startedAt) / 1000,
      );
    };
    const { backend } = currentTables.tables;
    return {
      totalBytes: snapshot.sizeBytes,
      chunks: pagesUntilEnd(snapshot, onEnd, scratchBuffer),
      writes: () => backend.puts,
    };
  }
}

/** Formats an alarm as etcd's status shows it, in protobuf's text format. */
function describeAlarm(alarm: AlarmMember): string {
  return `memberID:${alarm.memberID} alarm:${alarmTypeToJSON(alarm.alarm)}`;
}
