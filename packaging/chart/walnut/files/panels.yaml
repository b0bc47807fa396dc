# The panels of the dashboard, three in a row. JOB stands for the selector of the release's members.
- title: Leader
  unit: none
  expr: etcd_server_is_leader{JOB}
- title: Leader changes in 15 minutes
  unit: none
  expr: increase(etcd_server_leader_changes_seen_total{JOB}[15m])
- title: Autopilot waits for a person
  unit: none
  expr: walnut_autopilot_needs_person{JOB}
  legend: "{{pod}} {{part}}"
- title: Calls
  unit: reqps
  expr: sum by (grpc_method) (rate(grpc_server_started_total{JOB}[5m])) > 0
  legend: "{{grpc_method}}"
- title: Failed proposals
  unit: ops
  expr: rate(etcd_server_proposals_failed_total{JOB}[5m])
- title: Watchers
  unit: none
  expr: etcd_debugging_mvcc_watcher_total{JOB}
- title: Log sync, 99th percentile
  unit: s
  expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{JOB}[5m]))
- title: Database commit, 99th percentile
  unit: s
  expr: histogram_quantile(0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket{JOB}[5m]))
- title: Event loop lag, 99th percentile
  unit: s
  expr: nodejs_eventloop_lag_p99_seconds{JOB}
- title: Database size, of the quota
  unit: percentunit
  expr: etcd_mvcc_db_total_size_in_bytes{JOB} / etcd_server_quota_backend_bytes{JOB}
- title: Memory
  unit: bytes
  expr: process_resident_memory_bytes{JOB}
- title: CPU cores
  unit: none
  expr: rate(process_cpu_seconds_total{JOB}[5m])
- title: Backup lag
  unit: s
  expr: walnut_backup_lag_seconds{JOB}
  needsBackup: true
- title: Backup uploads
  unit: Bps
  expr: sum by (kind) (rate(walnut_backup_uploaded_bytes_total{JOB}[5m]))
  legend: "{{kind}}"
  needsBackup: true
- title: Age of the last rehearsal
  unit: s
  expr: walnut_backup_rehearsal_age_seconds{JOB}
  needsBackup: true
