# JOB stands for the selector of the release's members.
- alert: WalnutMemberDown
  expr: up{JOB} == 0
  for: 5m
  labels: { severity: warning }
  annotations:
    summary: "{{ $labels.pod }} does not respond."
- alert: WalnutNoMembers
  expr: absent(up{JOB} == 1)
  for: 5m
  labels: { severity: critical }
  annotations:
    summary: "No member responds."
- alert: WalnutNoLeader
  expr: etcd_server_has_leader{JOB} == 0
  for: 1m
  labels: { severity: critical }
  annotations:
    summary: "{{ $labels.pod }} has no leader: it does not reach a majority of the members."
    description: >-
      Bring the other pods and their volumes back if you can: that loses nothing. If most volumes are lost for good, run
      `kubectl exec -it POD -- walnut autopilot continue /var/lib/etcd/data` once, in a pod that still has its data.
      It shows what would be lost, and asks first.
- alert: WalnutNeedsPerson
  expr: walnut_autopilot_needs_person{JOB} == 1
  for: 5m
  labels: { severity: critical }
  annotations:
    summary: "Autopilot on {{ $labels.pod }} waits for a person. Its log has the reason."
- alert: WalnutFrequentElections
  expr: increase(etcd_server_leader_changes_seen_total{JOB}[15m]) > 3
  for: 5m
  labels: { severity: warning }
  annotations:
    summary: "{{ $labels.pod }} sees frequent elections: the network, the disk or the CPU is too slow."
- alert: WalnutSlowDisk
  expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{JOB}[5m])) > 0.1
  for: 10m
  labels: { severity: warning }
  annotations:
    summary: "{{ $labels.pod }} takes longer than a heartbeat interval to sync its log."
- alert: WalnutWritesFail
  expr: rate(etcd_server_proposals_failed_total{JOB}[5m]) > 0
  for: 15m
  labels: { severity: warning }
  annotations:
    summary: "Writes to {{ $labels.pod }} are failing."
- alert: WalnutQuotaNearlyFull
  expr: etcd_mvcc_db_total_size_in_use_in_bytes{JOB} / etcd_server_quota_backend_bytes{JOB} > 0.8
  for: 10m
  labels: { severity: warning }
  annotations:
    summary: "The data of {{ $labels.pod }} fills more than 80 % of the quota."
- alert: WalnutTooLittleCpu
  expr: nodejs_eventloop_lag_p99_seconds{JOB} > 0.1
  for: 10m
  labels: { severity: warning }
  annotations:
    summary: "{{ $labels.pod }} has too little CPU time."
