# JOB stands for the selector of the release's members, and AGE_MAX for twice the seconds between two rehearsals.
- alert: WalnutBackupOffDuty
  expr: max by (job) (walnut_backup_on_duty{JOB}) == 0
  for: 1m
  labels: { severity: critical }
  annotations:
    summary: "No member uploads the log."
- alert: WalnutBackupLags
  expr: walnut_backup_lag_seconds{JOB} > 10
  for: 1m
  labels: { severity: warning }
  annotations:
    summary: "The backup is more than 10 seconds behind {{ $labels.pod }}."
- alert: WalnutBackupRejected
  expr: walnut_backup_rejected{JOB} == 1
  labels: { severity: critical }
  annotations:
    summary: "The backup URL has the backup of another cluster."
- alert: WalnutBackupFails
  expr: walnut_backup_failing{JOB} == 1
  for: 15m
  labels: { severity: warning }
  annotations:
    summary: "The backup's task {{ $labels.task }} fails on {{ $labels.pod }}."
- alert: WalnutBackupRehearsalFailed
  expr: walnut_backup_rehearsal_outcome{JOB, outcome="failed"} == 1
  labels: { severity: critical }
  annotations:
    summary: "The last rehearsal of a restore has failed."
- alert: WalnutBackupGap
  expr: increase(walnut_backup_gaps_total{JOB}[1h]) > 0
  labels: { severity: warning }
  annotations:
    summary: "Entries were deleted before they were uploaded. Some moments cannot be restored."
- alert: WalnutBackupRehearsalOverdue
  expr: walnut_backup_rehearsal_age_seconds{JOB} > AGE_MAX
  for: 1h
  labels: { severity: warning }
  annotations:
    summary: "No restore has been rehearsed for more than twice the interval."
- alert: WalnutBackupWithoutConditionalWrites
  expr: walnut_backup_conditional_writes{JOB} == 0
  labels: { severity: warning }
  annotations:
    summary: "The backup's store has no conditional writes, so two writers can overwrite each other's objects."
