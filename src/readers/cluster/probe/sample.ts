/**
 * A sample is the progress of a member at one instant, as `walnut doctor` reads it: its indexes,
 * its revision, and whether it has a leader. It comes from etcd's `Status` call, or else from the
 * metrics, which need no user but have fewer facts.
 */
import type { StatusResponse } from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { Alarm, MemberState } from "../facts.ts";
import type { Metrics } from "./metrics.ts";

/** The values that both the status and the metrics have, and a few that only the status has. */
export interface Sample extends Pick<
  MemberState,
  | "version"
  | "hasLeader"
  | "isLeader"
  | "commitIndex"
  | "appliedIndex"
  | "revision"
  | "dbBytes"
  | "dbBytesInUse"
  | "isStalled"
> {
  readonly id: string;
  readonly isLearner: boolean;
  /** Null in a sample from the metrics. */
  readonly clusterId: string | null;
  /** Undefined in a sample from the metrics. */
  readonly alarms: readonly Alarm[] | undefined;
  /** The quota of `db`. Only the status has it, and only since etcd 3.6. */
  readonly quotaBytes: number | undefined;
}

/**
 * Makes a sample from a status. It takes the alarms from the status' errors, because etcd would
 * write a request for the list of alarms to its log.
 */
export function sampleOfStatus(status: StatusResponse): Sample {
  const { memberId = 0n, clusterId = 0n, revision = 0 } = status.header ?? {};
  return {
    id: memberId.toString(16),
    clusterId: clusterId.toString(16),
    version: status.version,
    isLearner: status.isLearner,
    hasLeader: status.leader !== 0n,
    isLeader: status.leader === memberId,
    commitIndex: status.raftIndex,
    appliedIndex: status.raftAppliedIndex,
    revision,
    dbBytes: status.dbSize,
    dbBytesInUse: status.dbSizeInUse,
    isStalled: status.errors.includes("walnut: the disk is stalled"),
    alarms: status.errors.flatMap((error) => maybeAlarm(error) ?? []),
    quotaBytes: status.dbSizeQuota === 0 ? undefined : status.dbSizeQuota,
  };
}

/** Parses an error such as `memberID:123 alarm:NOSPACE`. The text has no ID if the ID is 0. */
function maybeAlarm(error: string): Alarm | undefined {
  const [, decimalId = "0", type] = /^(?:memberID:(\d+) +)?alarm:(\w+)/.exec(error) ?? [];
  if (type === undefined) return undefined;
  return { type, member: decimalId === "0" ? null : BigInt(decimalId).toString(16) };
}

/** Makes a sample from the metrics. Returns undefined if they lack a value that a sample needs. */
export function sampleOfMetrics(metrics: Metrics): Sample | undefined {
  const [id] = metrics.activeLabelValues("etcd_server_id", "server_id");
  const [version] = metrics.activeLabelValues("etcd_server_version", "server_version");
  const hasLeader = metrics.value("etcd_server_has_leader");
  if (id === undefined || version === undefined || hasLeader === undefined) return undefined;

  const commitIndex = metrics.value("etcd_server_proposals_committed_total");
  const appliedIndex = metrics.value("etcd_server_proposals_applied_total");
  const revision = metrics.value("etcd_debugging_mvcc_current_revision");
  if (commitIndex === undefined || appliedIndex === undefined || revision === undefined) {
    return undefined;
  }

  const dbBytes = metrics.value("etcd_mvcc_db_total_size_in_bytes");
  const dbBytesInUse = metrics.value("etcd_mvcc_db_total_size_in_use_in_bytes");
  if (dbBytes === undefined || dbBytesInUse === undefined) return undefined;

  return {
    id,
    version,
    commitIndex,
    appliedIndex,
    revision,
    dbBytes,
    dbBytesInUse,
    hasLeader: hasLeader === 1,
    isLeader: metrics.value("etcd_server_is_leader") === 1,
    isLearner: metrics.value("etcd_server_is_learner") === 1,
    isStalled: false,
    clusterId: null,
    alarms: undefined,
    quotaBytes: undefined,
  };
}
