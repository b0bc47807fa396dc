# Prometheus rules for a Walnut cluster that is scraped as the job "walnut". docs/operate/monitoring.md explains them.
groups:
  - name: walnut
    rules:
      - alert: WalnutMemberDown
        expr: up{job="walnut"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not respond."
          runbook_url: docs/operate/monitoring.md#a-member-is-down
      # Prometheus has no target for a pod without an address, so only the other members can tell that it is missing.
      - alert: WalnutMemberMissing
        expr: min by (job) (walnut_unreachable_members{job="walnut"}) > 0 unless on (job) up{job="walnut"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The members cannot reach one of them, such as a pod that is Pending. `walnut doctor` names it."
          runbook_url: docs/operate/monitoring.md#a-member-is-down
      - alert: WalnutNoMembers
        expr: absent(up{job="walnut"} == 1)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "No member responds."
          runbook_url: docs/recover/quorum-is-lost.md
      - alert: WalnutNoLeader
        expr: etcd_server_has_leader{job="walnut"} == 0 unless on (job) etcd_server_has_leader{job="walnut"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no leader, nor has any other member that responds."
          description: >-
            Bring the other members and their disks back if you can: that loses nothing. If most disks are lost for good,
            `walnut doctor` prints how to continue from a member that still has its data. With the Helm chart, run
            `kubectl exec -it POD -- walnut autopilot continue /var/lib/etcd/data` once, in such a pod.
            It shows what would be lost, and asks first.
          runbook_url: docs/recover/quorum-is-lost.md
      - alert: WalnutMemberCutOff
        expr: etcd_server_has_leader{job="walnut"} == 0 and on (job) etcd_server_has_leader{job="walnut"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no leader, although other members have one. Its clients cannot write."
          runbook_url: docs/operate/monitoring.md#a-member-is-cut-off
      - alert: WalnutNeedsPerson
        expr: walnut_autopilot_needs_person{job="walnut"} == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Autopilot on {{ $labels.instance }} waits for a person. Run `walnut doctor`, which also asks the other members."
          runbook_url: docs/operate/autopilot.md#when-you-must-decide
      - alert: WalnutFrequentElections
        expr: increase(etcd_server_leader_changes_seen_total{job="walnut"}[15m]) > 3
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} sees frequent elections. `walnut doctor` names their causes."
          runbook_url: docs/operate/diagnosis.md#why-did-the-leader-change
      - alert: WalnutFrequentRestarts
        expr: changes(process_start_time_seconds{job="walnut"}[15m]) > 2
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times in 15 minutes."
          runbook_url: docs/operate/diagnosis.md#crash
      # It fires for the total of a member's stalls, with the label of the largest cause.
      - alert: WalnutStalls
        expr: >-
          topk without (cause) (1, increase(walnut_stall_seconds_total{job="walnut"}[15m]))
          and ignoring (cause) sum without (cause) (increase(walnut_stall_seconds_total{job="walnut"}[15m])) > 10
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} was stalled for more than 10 seconds in 15 minutes. Main cause: {{ $labels.cause }}."
          runbook_url: docs/operate/diagnosis.md#{{ $labels.cause }}
      # 0.128 is the bound of a bucket. One slow sync of an idle member says nothing about its disk.
      # The duration includes waiting for a processor, for which WalnutTooLittleCpu fires.
      - alert: WalnutSlowDisk
        expr: >-
          histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="walnut"}[5m])) > 0.128
          and increase(etcd_disk_wal_fsync_duration_seconds_count{job="walnut"}[5m])
          - ignoring (le) increase(etcd_disk_wal_fsync_duration_seconds_bucket{job="walnut", le="0.128"}[5m]) >= 4
          unless on (job, instance) min_over_time(nodejs_eventloop_lag_p99_seconds{job="walnut"}[10m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} takes longer than a heartbeat interval to sync its log."
          runbook_url: docs/operate/monitoring.md#the-disk-is-slow
      - alert: WalnutWritesFail
        expr: rate(etcd_server_proposals_failed_total{job="walnut"}[5m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Writes to {{ $labels.instance }} are failing."
          runbook_url: docs/operate/monitoring.md#writes-fail
      - alert: WalnutTooLittleCpu
        expr: nodejs_eventloop_lag_p99_seconds{job="walnut"} > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has too little CPU time."
          runbook_url: docs/operate/monitoring.md#a-member-has-too-little-cpu-time
      - alert: WalnutManyOpenFiles
        expr: process_open_fds{job="walnut"} / process_max_fds{job="walnut"} > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses more than 80 % of its limit of open files."
          runbook_url: docs/operate/monitoring.md#many-files-are-open
      # 64e6 is a segment of the log, and two of them are reserved beside the database.
      - alert: WalnutDiskBelowQuota
        expr: >-
          walnut_disk_free_bytes{job="walnut", part="db"} - 5 * 64e6 + ignoring (part) etcd_mvcc_db_total_size_in_bytes{job="walnut"}
          < ignoring (part) (etcd_server_quota_backend_bytes{job="walnut"} > 0)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} would be full before its database reaches the quota."
          runbook_url: docs/operate/monitoring.md#the-disk-is-too-small
      - alert: WalnutDiskNearlyFull
        expr: walnut_disk_free_bytes{job="walnut", part="log"} < 64e6 or on (job, instance) walnut_disk_free_bytes{job="walnut", part="db"} < 16e6
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} has no room for its {{ $labels.part }} to grow. The member is about to stop."
          runbook_url: docs/operate/monitoring.md#the-disk-is-too-small
      - alert: WalnutQuotaNearlyFull
        expr: >-
          etcd_mvcc_db_total_size_in_use_in_bytes{job="walnut"}
          / (etcd_server_quota_backend_bytes{job="walnut"} > 0) > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The data of {{ $labels.instance }} fills more than 80 % of the quota."
          runbook_url: docs/recover/damaged-disk.md#the-database-is-full
      # This alert and the next leave out members whose autopilot defragments them.
      - alert: WalnutFileNearQuota
        expr: >-
          etcd_mvcc_db_total_size_in_bytes{job="walnut"} / (etcd_server_quota_backend_bytes{job="walnut"} > 0) > 0.8
          unless on (job, instance) walnut_autopilot_needs_person{job="walnut", part="space"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The database file of {{ $labels.instance }} has more than 80 % of the quota."
          runbook_url: docs/recover/damaged-disk.md#the-database-is-full
      - alert: WalnutFragmented
        expr: >-
          etcd_mvcc_db_total_size_in_bytes{job="walnut"} - etcd_mvcc_db_total_size_in_use_in_bytes{job="walnut"}
          > clamp_min(etcd_mvcc_db_total_size_in_bytes{job="walnut"} / 2, 100e6)
          unless on (job, instance) walnut_autopilot_needs_person{job="walnut", part="space"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "More than half of the database file of {{ $labels.instance }} is free pages."
          runbook_url: docs/reference/autopilot.md#compact-and-defragment
      - alert: WalnutPrefixQuotaNearlyFull
        expr: walnut_prefix_quota_used_bytes{job="walnut"} / (walnut_prefix_quota_limit_bytes{job="walnut"} > 0) > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The prefix in line {{ $labels.line }} of the quota file of {{ $labels.instance }} has more than 80 % of its quota."
          runbook_url: docs/operate/prefix-quotas.md#when-a-prefix-is-full
      # 30 days before, or in the last fifth of a short life: until then, a program may still renew it.
      - alert: WalnutCertificateExpires
        expr: >-
          walnut_certificate_expiry_timestamp_seconds{job="walnut"} - time() > 0
          < clamp_max((walnut_certificate_expiry_timestamp_seconds{job="walnut"}
          - walnut_certificate_start_timestamp_seconds{job="walnut"}) / 5, 30 * 86400)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.use }} certificate of the {{ $labels.port }} port of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          runbook_url: docs/operate/monitoring.md#a-certificate-expires
      - alert: WalnutCertificateExpired
        expr: walnut_certificate_expiry_timestamp_seconds{job="walnut"} <= time()
        labels: { severity: critical }
        annotations:
          summary: "The {{ $labels.use }} certificate of the {{ $labels.port }} port of {{ $labels.instance }} has expired."
          runbook_url: docs/operate/monitoring.md#a-certificate-expires
  - name: walnut-backup
    rules:
      # This alert and the next leave out a member that is cut off: it stands in for a leader whose uploads it does not see.
      - alert: WalnutBackupOffDuty
        expr: >-
          max by (job) (walnut_backup_on_duty{job="walnut"} unless on (job, instance)
          (etcd_server_has_leader{job="walnut"} == 0 and on (job) etcd_server_has_leader{job="walnut"} == 1)) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No member uploads the log."
          runbook_url: docs/operate/monitoring.md#no-member-uploads-the-backup
      - alert: WalnutBackupLags
        expr: >-
          walnut_backup_lag_seconds{job="walnut"} > 10 unless on (job, instance)
          (etcd_server_has_leader{job="walnut"} == 0 and on (job) etcd_server_has_leader{job="walnut"} == 1)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The backup is more than 10 seconds behind {{ $labels.instance }}."
          runbook_url: docs/operate/backup.md#when-the-backup-fails
      - alert: WalnutBackupRejected
        expr: walnut_backup_rejected{job="walnut"} == 1
        labels: { severity: critical }
        annotations:
          summary: "The backup URL has the backup of another cluster."
          runbook_url: docs/operate/backup.md#one-cluster-for-each-url
      - alert: WalnutBackupFails
        expr: walnut_backup_failing{job="walnut"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The backup's task {{ $labels.task }} fails on {{ $labels.instance }}."
          runbook_url: docs/operate/backup.md#when-the-backup-fails
      - alert: WalnutBackupRehearsalFailed
        expr: walnut_backup_rehearsal_outcome{job="walnut", outcome="failed"} == 1
        labels: { severity: critical }
        annotations:
          summary: "The last rehearsal of a restore has failed."
          runbook_url: docs/operate/backup.md#check-the-backup
      - alert: WalnutBackupGap
        expr: increase(walnut_backup_gaps_total{job="walnut"}[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Entries or objects of the backup were lost. Some moments cannot be restored."
          runbook_url: docs/operate/backup.md#when-the-backup-fails
      # The number is twice the default of --backup-rehearsal-interval, in seconds.
      - alert: WalnutBackupRehearsalOverdue
        expr: walnut_backup_rehearsal_age_seconds{job="walnut"} > 172800
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "No restore has been rehearsed for more than twice the interval."
          runbook_url: docs/operate/backup.md#check-the-backup
      - alert: WalnutBackupWithoutConditionalWrites
        expr: walnut_backup_conditional_writes{job="walnut"} == 0
        labels: { severity: warning }
        annotations:
          summary: "The backup's store has no conditional writes, so two writers can overwrite each other's objects."
          runbook_url: docs/operate/backup-stores.md#choose-a-service
