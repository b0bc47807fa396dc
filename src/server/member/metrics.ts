/**
 * The metrics of a member, under etcd's names, so that etcd's dashboards work. The member only
 * counts; the program that runs it decides how the metrics are exported. Each version of etcd shows
 * only some of these metrics (`absentMetrics` in `base/versions/responses.ts`).
 */

/** What an exporter must know about a metric. */
export interface MetricDescription {
  readonly kind: "counter" | "gauge" | "histogram";
  readonly help: string;
  readonly labels?: readonly string[];
  /** The upper bounds of a histogram's buckets, in the metric's unit. */
  readonly buckets?: readonly number[];
}

/** Returns `count` bounds, beginning with `start`. Each is `factor` times the bound before it. */
function exponential(start: number, factor: number, count: number): number[] {
  return Array.from({ length: count }, (_, power) => start * factor ** power);
}

export const METRICS = {
  etcd_server_has_leader: { kind: "gauge", help: "Whether a leader is known: 1, or 0." },
  etcd_server_is_leader: { kind: "gauge", help: "Whether this member is the leader: 1, or 0." },
  etcd_server_is_learner: { kind: "gauge", help: "Whether this member is a learner: 1, or 0." },
  etcd_server_learner_promote_successes: {
    kind: "counter",
    help: "Learners that this member promoted as leader.",
  },
  etcd_server_learner_promote_failures: {
    kind: "counter",
    help: "Learners that this member did not promote as leader, by reason.",
    labels: ["Reason"],
  },
  etcd_server_leader_changes_seen_total: {
    kind: "counter",
    help: "Leader changes seen by this member.",
  },
  etcd_server_id: { kind: "gauge", help: "1 for this member's ID.", labels: ["server_id"] },
  etcd_server_version: {
    kind: "gauge",
    help: "1 for the etcd version that this member implements.",
    labels: ["server_version"],
  },
  etcd_server_go_version: {
    kind: "gauge",
    help: "1 for the version of the runtime, which is Node.",
    labels: ["server_go_version"],
  },
  etcd_cluster_version: {
    kind: "gauge",
    help: "1 for the cluster's version.",
    labels: ["cluster_version"],
  },
  etcd_server_proposals_committed_total: {
    kind: "gauge",
    help: "Index of the last committed entry.",
  },
  etcd_server_proposals_applied_total: { kind: "gauge", help: "Index of the last applied entry." },
  etcd_server_proposals_pending: { kind: "gauge", help: "Proposals that wait to be applied." },
  etcd_server_proposals_failed_total: { kind: "counter", help: "Proposals that failed." },
  walnut_proposals_resent_total: {
    kind: "counter",
    help: "Proposals that were sent to the same leader again, after a connection broke.",
  },
  walnut_proposals_repeated_total: {
    kind: "counter",
    help: "Proposals that were lost with a leader, and made again.",
  },
  walnut_prefix_quota_used_bytes: {
    kind: "gauge",
    help: "Bytes of the keys and values of a prefix with a quota, or of its largest child, plus 64 for each key, by line of the quota file.",
    labels: ["line"],
  },
  walnut_prefix_quota_limit_bytes: {
    kind: "gauge",
    help: "The quota of a prefix, by line of the quota file; 0 for a line that was removed.",
    labels: ["line"],
  },
  walnut_prefix_quota_rejected_total: {
    kind: "counter",
    help: "Writes that were rejected because a prefix is full, by line of the quota file.",
    labels: ["line"],
  },
  walnut_stalls_total: {
    kind: "counter",
    help: "Delays of this member by at least half an election timeout, by cause.",
    labels: ["cause"],
  },
  walnut_stall_seconds_total: {
    kind: "counter",
    help: "The length of those delays, by cause.",
    labels: ["cause"],
  },
  walnut_switch_warning: {
    kind: "gauge",
    help: "1 if the member has warned of something that worked with etcd.",
    labels: ["code"],
  },
  walnut_replication_stuck_seconds: {
    kind: "gauge",
    help: "How long this leader's entries have not reached members that respond to its heartbeats.",
  },
  walnut_replication_step_down_timestamp_seconds: {
    kind: "gauge",
    help: "When this member last stepped down for that reason; 0 if it never has.",
  },
  etcd_server_apply_duration_seconds: {
    kind: "histogram",
    help: "Time to apply a request. Requests applied in one batch count with equal shares of its time.",
    labels: ["version", "op", "success"],
    buckets: exponential(0.0001, 2, 20),
  },
  etcd_server_range_duration_seconds: {
    kind: "histogram",
    help: "Time to read a range from the store.",
    labels: ["success"],
    buckets: exponential(0.0001, 2, 20),
  },
  etcd_server_request_duration_seconds: {
    kind: "histogram",
    help: "Time from the start of a request to its response, by type.",
    labels: ["type", "success"],
    buckets: exponential(0.001, 2, 14),
  },
  etcd_debugging_server_alarms: {
    kind: "gauge",
    help: "Whether an alarm of a member is active: 1, or 0.",
    labels: ["server_id", "alarm_type"],
  },
  etcd_network_known_peers: {
    kind: "gauge",
    help: "1 for each member of the cluster, 0 for each removed one.",
    labels: ["Local", "Remote"],
  },
  walnut_unreachable_members: {
    kind: "gauge",
    help: "Members of the cluster to which this one has no connection.",
  },
  etcd_server_slow_apply_total: {
    kind: "counter",
    help: "Requests that took over 100 ms to apply.",
  },
  etcd_server_slow_read_indexes_total: {
    kind: "counter",
    help: "Read index responses that arrived too late.",
  },
  etcd_server_read_indexes_failed_total: {
    kind: "counter",
    help: "Read index requests that failed.",
  },
  etcd_server_quota_backend_bytes: { kind: "gauge", help: "Limit of db's size." },
  etcd_server_health_success: { kind: "counter", help: "Health checks passed." },
  etcd_server_health_failures: { kind: "counter", help: "Health checks failed." },
  etcd_server_client_requests_total: {
    kind: "counter",
    help: "Client requests by kind and API version.",
    labels: ["type", "client_api_version"],
  },
  etcd_server_heartbeat_send_failures_total: {
    kind: "counter",
    help: "Heartbeats that this member, as leader, sent too late, counted per follower.",
  },
  etcd_server_snapshot_apply_in_progress_total: {
    kind: "gauge",
    help: "Whether a leader's snapshot is being installed: 1, or 0.",
  },
  etcd_server_healthcheck: {
    kind: "gauge",
    help: "Result of the last check of its name: 1 for success, or 0.",
    labels: ["type", "name"],
  },
  etcd_server_healthchecks_total: {
    kind: "counter",
    help: "Checks below /livez and /readyz, by result.",
    labels: ["type", "name", "status"],
  },
  etcd_disk_wal_fsync_duration_seconds: {
    kind: "histogram",
    help: "Time of the log's fsyncs.",
    buckets: exponential(0.001, 2, 14),
  },
  etcd_disk_wal_write_duration_seconds: {
    kind: "histogram",
    help: "Time to encode a log record. Writing and syncing it count as fsync.",
    buckets: exponential(0.001, 2, 14),
  },
  etcd_disk_wal_write_bytes_total: { kind: "gauge", help: "Bytes written to the log." },
  etcd_disk_backend_commit_duration_seconds: {
    kind: "histogram",
    help: "Time to commit a transaction to db.",
    buckets: exponential(0.001, 2, 14),
  },
  etcd_debugging_disk_backend_commit_spill_duration_seconds: {
    kind: "histogram",
    help: "Time to merge, split and place the pages of a commit.",
    buckets: exponential(0.001, 2, 14),
  },
  etcd_debugging_disk_backend_commit_write_duration_seconds: {
    kind: "histogram",
    help: "Time to write and sync the pages of a commit.",
    buckets: exponential(0.001, 2, 14),
  },
  etcd_disk_backend_defrag_duration_seconds: {
    kind: "histogram",
    help: "Time to defragment db.",
    buckets: exponential(0.1, 2, 13),
  },
  etcd_disk_backend_snapshot_duration_seconds: {
    kind: "histogram",
    help: "Time to stream db.",
    buckets: exponential(0.01, 2, 17),
  },
  etcd_debugging_snap_save_marshalling_duration_seconds: {
    kind: "histogram",
    help: "Time to encode a snapshot file.",
    buckets: exponential(0.001, 2, 14),
  },
  etcd_debugging_snap_save_total_duration_seconds: {
    kind: "histogram",
    help: "Time to save a snapshot file, with its sync.",
    buckets: exponential(0.001, 2, 14),
  },
  etcd_snap_fsync_duration_seconds: {
    kind: "histogram",
    help: "Time to write and sync a snapshot file.",
    buckets: exponential(0.001, 2, 14),
  },
  etcd_snap_db_fsync_duration_seconds: {
    kind: "histogram",
    help: "Time to sync a database that was received from a leader.",
    buckets: exponential(0.001, 2, 14),
  },
  etcd_snap_db_save_total_duration_seconds: {
    kind: "histogram",
    help: "Time to receive and save a database from a leader.",
    buckets: exponential(0.1, 2, 10),
  },
  etcd_disk_defrag_inflight: { kind: "gauge", help: "Whether a defragmentation runs: 1, or 0." },
  etcd_mvcc_db_total_size_in_bytes: { kind: "gauge", help: "Size of db." },
  etcd_mvcc_db_total_size_in_use_in_bytes: { kind: "gauge", help: "Bytes of db that are in use." },
  etcd_mvcc_db_open_read_transactions: { kind: "gauge", help: "Open read transactions of db." },
  etcd_mvcc_hash_duration_seconds: {
    kind: "histogram",
    help: "Time to hash all of db.",
    buckets: exponential(0.01, 2, 15),
  },
  etcd_mvcc_hash_rev_duration_seconds: {
    kind: "histogram",
    help: "Time to hash the keys at a revision.",
    buckets: exponential(0.01, 2, 15),
  },
  etcd_mvcc_put_total: { kind: "counter", help: "Puts." },
  etcd_mvcc_delete_total: { kind: "counter", help: "Deletes." },
  etcd_mvcc_range_total: { kind: "counter", help: "Ranges." },
  etcd_mvcc_txn_total: { kind: "counter", help: "Transactions." },
  etcd_debugging_mvcc_range_total: { kind: "counter", help: "Ranges." },
  etcd_debugging_mvcc_total_put_size_in_bytes: {
    kind: "gauge",
    help: "Bytes of keys and values that were put.",
  },
  etcd_debugging_lease_granted_total: { kind: "counter", help: "Leases granted." },
  etcd_debugging_lease_ttl_total: {
    kind: "histogram",
    help: "TTLs of granted leases, in seconds.",
    buckets: exponential(1, 2, 24),
  },
  etcd_debugging_lease_revoked_total: { kind: "counter", help: "Leases revoked." },
  etcd_debugging_lease_renewed_total: {
    kind: "counter",
    help: "Leases renewed by this member as leader.",
  },
  etcd_debugging_server_lease_expired_total: {
    kind: "counter",
    help: "Expired leases that this member revoked.",
  },
  etcd_debugging_mvcc_watch_stream_total: { kind: "gauge", help: "Watch streams." },
  etcd_debugging_mvcc_watcher_total: { kind: "gauge", help: "Watchers." },
  etcd_debugging_mvcc_slow_watcher_total: { kind: "gauge", help: "Watchers with unsent events." },
  etcd_debugging_mvcc_events_total: { kind: "counter", help: "Events sent to watchers." },
  etcd_debugging_mvcc_pending_events_total: {
    kind: "gauge",
    help: "Events held in memory for slow watchers: always 0, because they are read from db when needed.",
  },
  etcd_debugging_server_watch_send_loop_watch_stream_duration_seconds: {
    kind: "histogram",
    help: "Time to encode and queue a watch response with events.",
    buckets: exponential(0.001, 2, 14),
  },
  etcd_debugging_server_watch_send_loop_watch_stream_duration_per_event_seconds: {
    kind: "histogram",
    help: "Time to encode and queue a watch response, divided by its number of events.",
    buckets: exponential(0.001, 2, 14),
  },
  etcd_debugging_server_watch_send_loop_control_stream_duration_seconds: {
    kind: "histogram",
    help: "Time to encode and queue a watch response without events.",
    buckets: exponential(0.001, 2, 14),
  },
  etcd_debugging_server_watch_send_loop_progress_duration_seconds: {
    kind: "histogram",
    help: "Time to send the periodic progress notifications of a watch stream.",
    buckets: exponential(0.001, 2, 14),
  },
  etcd_debugging_auth_revision: { kind: "gauge", help: "The current revision of auth store." },
  etcd_debugging_mvcc_keys_total: { kind: "gauge", help: "Keys." },
  etcd_debugging_mvcc_current_revision: { kind: "gauge", help: "The store's revision." },
  etcd_debugging_mvcc_compact_revision: {
    kind: "gauge",
    help: "The revision of the last compaction.",
  },
  etcd_debugging_mvcc_db_compaction_total_duration_milliseconds: {
    kind: "histogram",
    help: "Time of compactions, including the pauses between batches.",
    buckets: exponential(100, 2, 14),
  },
  etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds: {
    kind: "histogram",
    help: "Time for which a compaction batch blocked other work.",
    buckets: exponential(1, 2, 13),
  },
  etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds: {
    kind: "histogram",
    help: "Time to compact the key index.",
    buckets: exponential(0.5, 2, 14),
  },
  etcd_debugging_mvcc_db_compaction_keys_total: {
    kind: "counter",
    help: "Revisions deleted by compactions.",
  },
  etcd_debugging_mvcc_db_compaction_last: {
    kind: "gauge",
    help: "Time at which the last compaction ended, in seconds since 1970.",
  },
  etcd_network_server_stream_failures_total: {
    kind: "counter",
    help: "Streams that failed because of the client's connection or messages.",
    labels: ["Type", "API"],
  },
  etcd_debugging_store_expires_total: {
    kind: "counter",
    help: "Keys of the v2 API that expired: always 0.",
  },
  etcd_debugging_store_watch_requests_total: {
    kind: "counter",
    help: "Watches of the v2 API: always 0.",
  },
  etcd_debugging_store_watchers: { kind: "gauge", help: "Watchers of the v2 API: always 0." },
} as const satisfies Record<string, MetricDescription>;

export type MetricName = keyof typeof METRICS;

/**
 * A counter with fixed labels. A hot path keeps this object, so that it need not look the counter
 * up for each request.
 */
export interface Tally {
  add(by: number): void;
}

/** A histogram with fixed labels. Like a `Tally`, it is looked up only once. */
export interface Observations {
  /** @param times how often this value was observed; once by default */
  observe(value: number, times?: number): void;
}

/**
 * Receives the metrics. Calls are cheap and never throw. An object of labels must not change after
 * a call, because it identifies its series.
 */
export interface Metrics {
  /** Returns the counter with these labels. */
  tally(name: MetricName, labels?: Readonly<Record<string, string>>): Tally;
  /** Returns the histogram with these labels. */
  observations(name: MetricName, labels?: Readonly<Record<string, string>>): Observations;
  /** Adds to a counter. */
  count(name: MetricName, by?: number, labels?: Readonly<Record<string, string>>): void;
  /** Sets a gauge, or a counter whose total is kept elsewhere. */
  set(name: MetricName, value: number, labels?: Readonly<Record<string, string>>): void;
  /** Adds an observation to a histogram, in the unit of its name. */
  observe(name: MetricName, value: number, labels?: Readonly<Record<string, string>>): void;
  /**
   * Registers `refresh`, which is called before each scrape to update metrics that are read from a
   * state.
   */
  beforeScrape(refresh: () => void): void;
}

/** Discards all metrics. */
export const noMetrics: Metrics = {
  tally: () => ({ add: () => undefined }),
  observations: () => ({ observe: () => undefined }),
  count: () => undefined,
  set: () => undefined,
  observe: () => undefined,
  beforeScrape: () => undefined,
};
