/**
 * For each alert, a fault as Prometheus sees it, and as `walnut doctor` sees it. A test fails if an
 * alert has no case.
 */
import type { MemberEvent } from "../../../src/server/reports/incidents/events.ts";
import type { PartSpace } from "../../../src/server/reports/host-page.ts";
import type { BackupPage } from "../../../src/readers/cluster/facts.ts";
import type { CheckName } from "../../../src/tools/doctor/cluster/check-names.ts";
import type { ClusterFacts } from "../../../src/tools/doctor/cluster/cluster-facts.ts";
import {
  histogram,
  type MemberChange,
  sampleFacts,
  samplePilot,
} from "../../../src/tools/doctor/cluster/test-support/sample-facts.ts";

/**
 * The values of series in promtool's notation, one for each minute. A number stays the same. Time
 * begins at 0.
 */
export type Series = Readonly<Record<string, string | number>>;

export interface AlertCase {
  /** What differs from `HEALTHY`. */
  readonly series: Series;
  /** Other alerts that fire for it. */
  readonly also?: readonly string[];
  readonly facts: ClusterFacts;
  readonly finding: readonly [check: CheckName, code: string];
}

/** The alerts are evaluated at the end of this time. */
export const MINUTES = 70;
const DAY = 86_400;
const growing = (perMinute: number): string => `0+${perMinute}x${MINUTES}`;

const FSYNC = "etcd_disk_wal_fsync_duration_seconds";
const START = 'walnut_certificate_start_timestamp_seconds{port="peer",use="authority"}';
const EXPIRY = 'walnut_certificate_expiry_timestamp_seconds{port="peer",use="authority"}';
const PILOT = 'walnut_autopilot_needs_person{part="space"}';
const FREE_FOR_LOG = 'walnut_disk_free_bytes{part="log"}';
const FREE_FOR_DB = 'walnut_disk_free_bytes{part="db"}';
const SIZE = "etcd_mvcc_db_total_size_in_bytes";
const IN_USE = "etcd_mvcc_db_total_size_in_use_in_bytes";

const syncs = (all: number, slow: number): Series => ({
  [`${FSYNC}_bucket{le="0.064"}`]: growing(0),
  [`${FSYNC}_bucket{le="0.128"}`]: growing(all - slow),
  [`${FSYNC}_bucket{le="0.256"}`]: growing(all),
  [`${FSYNC}_bucket{le="+Inf"}`]: growing(all),
  [`${FSYNC}_count`]: growing(all),
});

/** A member for which no alert fires, although it is close to most limits. */
export const HEALTHY: Series = {
  up: 1,
  walnut_unreachable_members: "0x66 1x3",
  [FREE_FOR_LOG]: 65e6,
  [FREE_FOR_DB]: 2.4e9,
  process_start_time_seconds: "0x60 1 2x8",
  etcd_server_has_leader: 1,
  [PILOT]: 0,
  etcd_server_leader_changes_seen_total: "1x60 2 3 4x8",
  'walnut_stall_seconds_total{cause="disk"}': "0x60 6x9",
  'walnut_stall_seconds_total{cause="swap"}': 100,
  ...syncs(1000, 9),
  etcd_server_proposals_failed_total: "0x66 5x3",
  nodejs_eventloop_lag_p99_seconds: 0.09,
  process_open_fds: 800,
  process_max_fds: 1024,
  [SIZE]: 1.5e9,
  [IN_USE]: 1e9,
  etcd_server_quota_backend_bytes: 2e9,
  'walnut_prefix_quota_used_bytes{line="1"}': 79,
  'walnut_prefix_quota_limit_bytes{line="1"}': 100,
  [START]: -334 * DAY,
  [EXPIRY]: 31 * DAY,
  walnut_backup_on_duty: 1,
  walnut_backup_lag_seconds: 9,
  walnut_backup_rejected: 0,
  'walnut_backup_failing{task="log"}': 0,
  'walnut_backup_rehearsal_outcome{outcome="failed"}': 0,
  'walnut_backup_rehearsal_outcome{outcome="restored"}': 1,
  walnut_backup_gaps_total: 1,
  walnut_backup_rehearsal_age_seconds: DAY,
  walnut_backup_conditional_writes: 1,
};

/** Further members for which no alert fires. */
export const QUIET: Readonly<Record<string, Series>> = {
  "close to the limits": {},
  "without a quota": { etcd_server_quota_backend_bytes: 0, [PILOT]: "_" },
  "with free pages that autopilot will remove": { [SIZE]: 1.9e9, [IN_USE]: 1e8 },
  "small, and mostly free pages": { [SIZE]: 9e7, [IN_USE]: 1e6, [PILOT]: "_" },
  "with a database that fits into the rest of its disk": { [FREE_FOR_DB]: 0.83e9 },
  "idle, with a few slow syncs": syncs(0.5, 0.5),
  "with a certificate for a week, of which two days are left": {
    [START]: -5 * DAY,
    [EXPIRY]: 2 * DAY,
  },
};

const one = (change: MemberChange): ClusterFacts => sampleFacts([change, {}, {}]);
const CUT_OFF: Series = {
  'etcd_server_has_leader{instance="m3"}': 0,
  'walnut_backup_on_duty{instance="m3"}': 1,
  'walnut_backup_lag_seconds{instance="m3"}': 60,
};
const LOAD = { failedWrites: 0, recent: null, files: null };
const LEADERLESS = { hasLeader: false, isLeader: false, read: { failure: "no response in time" } };

/** One event in each of the last four minutes. */
function withEvents(eventAt: (at: number, term: number) => MemberEvent): ClusterFacts {
  const now = Date.parse(sampleFacts([]).time);
  const events = [4, 3, 2, 1].map((minutes) => eventAt(now - minutes * 60_000, 10 - minutes));
  return one({
    events: { clusterId: "c1", memberId: "a1", electionMs: 1000, now, names: {}, events },
  });
}

function withFreeSpace(space: Omit<PartSpace, "canCreateFiles">): ClusterFacts {
  return one({
    dbBytes: 1.5e9,
    dbBytesInUse: 1e9,
    host: { peerUrls: [], space: [{ ...space, canCreateFiles: true }] },
  });
}

function withAuthority(notAfter: string): ClusterFacts {
  return one({
    certificates: [{ port: "peer", use: "authority", notBefore: "2029-01-01T00:00:00Z", notAfter }],
  });
}

function withBackup(
  change: Partial<BackupPage>,
  leader: Partial<BackupPage> | null = change,
): ClusterFacts {
  const page: BackupPage = {
    url: "s3://bucket",
    duty: "none",
    isConditional: true,
    isEncrypted: true,
    recipientsId: null,
    restore: null,
    timeline: 1,
    lastIndex: 5000,
    lagSeconds: 0,
    uploadAgeSeconds: 1,
    snapshotAgeSeconds: 1,
    rehearsalAgeSeconds: 1,
    rehearsalOutcome: "restored",
    rehearsalOverdueSeconds: 0,
    problems: [],
  };
  return sampleFacts([
    { backup: leader && { ...page, duty: "leader", ...leader } },
    { backup: page },
    { backup: page },
  ]);
}

const failing = (code: string): ClusterFacts =>
  withBackup({ problems: [{ task: "log", code, reason: null }] });

export const ALERT_CASES: Readonly<Record<string, AlertCase>> = {
  WalnutMemberDown: {
    series: { 'up{instance="m2"}': 0, walnut_unreachable_members: 1 },
    facts: sampleFacts([{}, "down", {}]),
    finding: ["members", "member-down"],
  },
  WalnutMemberMissing: {
    series: { walnut_unreachable_members: 1 },
    facts: sampleFacts([{}, "down", {}]),
    finding: ["members", "member-down"],
  },
  WalnutNoMembers: {
    series: { up: 0 },
    also: ["WalnutMemberDown"],
    facts: sampleFacts(["down", "down", "down"]),
    finding: ["quorum", "no-answer"],
  },
  WalnutNoLeader: {
    series: { etcd_server_has_leader: 0, walnut_backup_lag_seconds: 11 },
    also: ["WalnutBackupLags"],
    facts: sampleFacts([LEADERLESS, "down", "down"]),
    finding: ["leader", "no-leader"],
  },
  WalnutMemberCutOff: {
    series: CUT_OFF,
    facts: sampleFacts([{}, {}, LEADERLESS]),
    finding: ["leader", "member-cut-off"],
  },
  WalnutNeedsPerson: {
    series: { [PILOT]: 1 },
    facts: sampleFacts([{}], {
      autopilot: [
        samplePilot(1, {
          waits: [
            {
              at: "2030-05-31T23:00:00Z",
              part: "members",
              name: "lists-differ",
              reason: null,
              needsPerson: true,
            },
          ],
        }),
      ],
    }),
    finding: ["autopilot", "autopilot-lists-differ"],
  },
  WalnutFrequentElections: {
    series: { etcd_server_leader_changes_seen_total: "1x59 2 3 4 5x7" },
    facts: withEvents((at, term) => ({
      kind: "leader",
      at,
      term,
      leader: "a1",
      former: "a2",
      formerTerm: term - 1,
      lostAt: at,
    })),
    finding: ["incidents", "frequent-elections"],
  },
  WalnutFrequentRestarts: {
    series: { process_start_time_seconds: "0x60 1 2 3x7" },
    facts: withEvents((at, term) => ({ kind: "start", at, term, isUnclean: true })),
    finding: ["incidents", "frequent-crashes"],
  },
  WalnutStalls: {
    series: { 'walnut_stall_seconds_total{cause="swap"}': "100x60 105x9" },
    facts: withEvents((at, term) => ({ kind: "stall", at, term, ms: 2750, cause: "swap" })),
    finding: ["incidents", "stalls"],
  },
  WalnutSlowDisk: {
    series: syncs(1000, 11),
    facts: one({ disk: { logSyncs: histogram(1000, 11), commits: histogram(9), isRecent: true } }),
    finding: ["disks", "disk-slow"],
  },
  WalnutWritesFail: {
    series: { etcd_server_proposals_failed_total: growing(1) },
    facts: one({
      load: { ...LOAD, failedWrites: 3, recent: { failingMinutes: 3, laggingMinutes: 0 } },
    }),
    finding: ["load", "writes-fail"],
  },
  WalnutTooLittleCpu: {
    series: { nodejs_eventloop_lag_p99_seconds: 0.11, ...syncs(1000, 11) },
    facts: one({ load: { ...LOAD, recent: { failingMinutes: 0, laggingMinutes: 10 } } }),
    finding: ["load", "too-little-cpu"],
  },
  WalnutManyOpenFiles: {
    series: { process_open_fds: 820 },
    facts: one({ load: { ...LOAD, files: { open: 820, max: 1024 } } }),
    finding: ["load", "many-open-files"],
  },
  WalnutDiskBelowQuota: {
    series: { [FREE_FOR_DB]: 0.81e9 },
    facts: withFreeSpace({ part: "db", freeBytes: 0.81e9, neededBytes: 16e6 }),
    finding: ["size", "disk-below-quota"],
  },
  WalnutDiskNearlyFull: {
    series: { [FREE_FOR_LOG]: 63e6 },
    facts: withFreeSpace({ part: "log", freeBytes: 63e6, neededBytes: 64e6 }),
    finding: ["size", "disk-nearly-full"],
  },
  WalnutQuotaNearlyFull: {
    series: { [SIZE]: 1.61e9, [IN_USE]: 1.61e9 },
    facts: one({ dbBytes: 1.61e9, dbBytesInUse: 1.61e9 }),
    finding: ["size", "near-quota"],
  },
  WalnutFileNearQuota: {
    series: { [SIZE]: 1.61e9, [PILOT]: "_" },
    facts: one({ dbBytes: 1.61e9, dbBytesInUse: 1e9 }),
    finding: ["size", "near-quota"],
  },
  WalnutFragmented: {
    series: { [SIZE]: 2e8, [IN_USE]: 0.99e8, [PILOT]: "_" },
    facts: one({ dbBytes: 2e8, dbBytesInUse: 0.99e8 }),
    finding: ["reclaimable", "free-pages"],
  },
  WalnutPrefixQuotaNearlyFull: {
    series: { 'walnut_prefix_quota_used_bytes{line="1"}': 81 },
    facts: one({ quotaLines: [{ line: 1, usedBytes: 81, limitBytes: 100 }] }),
    finding: ["quotas", "prefix-near-quota"],
  },
  WalnutCertificateExpires: {
    series: { [EXPIRY]: 30 * DAY },
    facts: withAuthority("2030-06-30T23:00:00Z"),
    finding: ["peer-certificates", "certificate-expires"],
  },
  WalnutCertificateExpired: {
    series: { [EXPIRY]: 60 },
    facts: withAuthority("2030-05-31T23:00:00Z"),
    finding: ["peer-certificates", "certificate-expired"],
  },
  WalnutBackupOffDuty: {
    series: { walnut_backup_on_duty: 0, ...CUT_OFF },
    also: ["WalnutMemberCutOff"],
    facts: withBackup({}, null),
    finding: ["backup", "backup-not-on-leader"],
  },
  WalnutBackupLags: {
    series: { walnut_backup_lag_seconds: 11 },
    facts: withBackup({ lagSeconds: 11 }),
    finding: ["backup", "backup-lags"],
  },
  WalnutBackupRejected: {
    series: { walnut_backup_rejected: 1 },
    facts: failing("BACKUP_OTHER_CLUSTER"),
    finding: ["backup", "backup-other-cluster"],
  },
  WalnutBackupFails: {
    series: { 'walnut_backup_failing{task="log"}': 1 },
    facts: failing("BACKUP_UNREACHABLE"),
    finding: ["backup", "backup-unreachable"],
  },
  WalnutBackupRehearsalFailed: {
    series: { 'walnut_backup_rehearsal_outcome{outcome="failed"}': 1 },
    facts: withBackup({ rehearsalOutcome: "failed" }),
    finding: ["backup", "backup-rehearsal-failed"],
  },
  WalnutBackupGap: {
    series: { walnut_backup_gaps_total: "0x12 1x57" },
    facts: withBackup({ gapAgeSeconds: 57 * 60 }),
    finding: ["backup", "backup-gap"],
  },
  WalnutBackupRehearsalOverdue: {
    series: { walnut_backup_rehearsal_age_seconds: `${2 * DAY}+60x${MINUTES}` },
    facts: withBackup({ rehearsalOverdueSeconds: DAY }),
    finding: ["backup", "backup-rehearsal-overdue"],
  },
  WalnutBackupWithoutConditionalWrites: {
    series: { walnut_backup_conditional_writes: 0 },
    facts: withBackup({ isConditional: false }),
    finding: ["backup", "backup-unconditional"],
  },
};
