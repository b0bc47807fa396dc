/**
 * Extracts the facts for `walnut doctor` that only a member's `/metrics` has. Walnut's Prometheus
 * alerts use the same metrics.
 */
import {
  isKnown,
  type Load,
  type MemberState,
  type OwnCertificate,
  type Unknown,
} from "../../../../readers/cluster/facts.ts";
import type { Metrics } from "../../../../readers/cluster/probe/metrics.ts";

type Measurements = Pick<MemberState, "disk" | "load" | "timeouts" | "certificates" | "quotaLines">;

/** Takes the place of a fact whose metric the member does not have. */
export const NOT_IN_METRICS: Unknown = { unknown: "/metrics does not have it" };

export function measurementsOf(metrics: Metrics | Unknown): Measurements {
  if (!isKnown(metrics)) {
    return { disk: metrics, load: metrics, timeouts: null, certificates: [], quotaLines: [] };
  }
  return {
    disk: diskOf(metrics),
    load: loadOf(metrics),
    timeouts: timeoutsOf(metrics),
    certificates: certificatesOf(metrics),
    quotaLines: quotaLinesOf(metrics),
  };
}

/** Prefers Walnut's histograms of the last 15 minutes to etcd's, which count since the start. */
function diskOf(metrics: Metrics): MemberState["disk"] {
  const recentSyncs = metrics.recentHistogram("walnut_recent_wal_fsyncs");
  const recentCommits = metrics.recentHistogram("walnut_recent_backend_commits");
  if (recentSyncs !== undefined && recentCommits !== undefined) {
    return { logSyncs: recentSyncs, commits: recentCommits, isRecent: true };
  }

  const logSyncs = metrics.histogram("etcd_disk_wal_fsync_duration_seconds");
  const commits = metrics.histogram("etcd_disk_backend_commit_duration_seconds");
  if (logSyncs === undefined || commits === undefined) return NOT_IN_METRICS;
  return { logSyncs, commits, isRecent: false };
}

function loadOf(metrics: Metrics): Load | Unknown {
  const failedWrites = metrics.value("etcd_server_proposals_failed_total");
  if (failedWrites === undefined) return NOT_IN_METRICS;

  const failingMinutes = metrics.value("walnut_recent_failing_minutes");
  const laggingMinutes = metrics.value("walnut_recent_lagging_minutes") ?? 0;
  const open = metrics.value("process_open_fds");
  const max = metrics.value("process_max_fds");
  return {
    failedWrites,
    recent: failingMinutes === undefined ? null : { failingMinutes, laggingMinutes },
    files: open === undefined || max === undefined ? null : { open, max },
  };
}

function timeoutsOf(metrics: Metrics): MemberState["timeouts"] {
  const electionSeconds = metrics.value("walnut_election_timeout_seconds");
  const heartbeatSeconds = metrics.value("walnut_heartbeat_interval_seconds");
  if (electionSeconds === undefined || heartbeatSeconds === undefined) return null;
  return {
    electionMs: Math.round(electionSeconds * 1000),
    heartbeatMs: Math.round(heartbeatSeconds * 1000),
  };
}

function certificatesOf(metrics: Metrics): OwnCertificate[] {
  const periods = metrics.pairs(
    "walnut_certificate_start_timestamp_seconds",
    "walnut_certificate_expiry_timestamp_seconds",
  );
  return periods.flatMap(([{ port = "", use = "" }, startSeconds, expirySeconds]) => {
    const notBefore = maybeIsoTime(startSeconds);
    const notAfter = maybeIsoTime(expirySeconds);
    if (notBefore === undefined || notAfter === undefined) return [];
    return [{ port, use, notBefore, notAfter }];
  });
}

/** Converts seconds since 1970 to ISO 8601. Returns undefined for a number that is no valid time. */
function maybeIsoTime(seconds: number): string | undefined {
  const text = new Date(seconds * 1000).toJSON() as string | null;
  return text?.replace(".000", "");
}

function quotaLinesOf(metrics: Metrics): MemberState["quotaLines"] {
  return metrics
    .pairs("walnut_prefix_quota_used_bytes", "walnut_prefix_quota_limit_bytes")
    .map(([{ line }, usedBytes, limitBytes]) => ({ line: Number(line), usedBytes, limitBytes }))
    .filter(({ limitBytes }) => limitBytes > 0);
}
