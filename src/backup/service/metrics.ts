/** The metrics of a backup, which are the same for a member and for the archiver. */
import type { BackupState } from "./contract.ts";

/** The type, the help text and the labels of each metric. */
export const BACKUP_METRICS = {
  walnut_backup_on_duty: { kind: "gauge", help: "Whether this process uploads the log: 1, or 0." },
  walnut_backup_lag_seconds: {
    kind: "gauge",
    help: "Time since the backup last had all applied entries; 0 if this process is not the uploader.",
  },
  walnut_backup_upload_age_seconds: {
    kind: "gauge",
    help: "Age of the newest durable upload; NaN if this process is not the uploader.",
  },
  walnut_backup_snapshot_age_seconds: {
    kind: "gauge",
    help: "Age of the newest snapshot; NaN if this process is not the uploader.",
  },
  walnut_backup_rehearsal_age_seconds: {
    kind: "gauge",
    help: "Age of the last rehearsal; NaN if this process is not the uploader.",
  },
  walnut_backup_rehearsal_outcome: {
    kind: "gauge",
    help: "1 for the outcome of the last rehearsal, and 0 for the others.",
    labels: ["outcome"],
  },
  walnut_backup_last_index: {
    kind: "gauge",
    help: "Last entry in the backup; 0 if this process is not the uploader.",
  },
  walnut_backup_timeline: {
    kind: "gauge",
    help: "Number of the timeline that is written; 0 if this process is not the uploader.",
  },
  walnut_backup_uploaded_bytes_total: {
    kind: "counter",
    help: "Bytes uploaded.",
    labels: ["kind"],
  },
  walnut_backup_failures_total: { kind: "counter", help: "Failed attempts.", labels: ["task"] },
  walnut_backup_failing: {
    kind: "gauge",
    help: "Whether the last attempt of a task has failed: 1, or 0.",
    labels: ["task"],
  },
  walnut_backup_gaps_total: {
    kind: "counter",
    help: "Times that entries or objects of the backup were found lost.",
  },
  walnut_backup_rejected: {
    kind: "gauge",
    help: "Whether the URL has the backup of another cluster: 1, or 0.",
  },
  walnut_backup_conditional_writes: {
    kind: "gauge",
    help: "Whether the backup storage has conditional writes: 1, or 0; NaN until it has responded.",
  },
} as const;

/** The current value of one metric, for one set of labels. */
export type BackupSample = readonly [
  name: keyof typeof BACKUP_METRICS,
  value: number,
  labels?: Readonly<Record<string, string>>,
];

/**
 * Returns how far the backup is behind. The writes of this period would be lost with the disks. The
 * lag is 0 for a process that does not upload, and before the lag is known.
 *
 * @param now in milliseconds since 1970
 */
export function lagMsOf({ role, completeAt }: BackupState, now: number): number {
  return role === "none" || completeAt === 0 ? 0 : Math.max(0, now - completeAt);
}

/**
 * Returns the current values of all metrics.
 *
 * @param now in milliseconds since 1970
 */
export function backupSamples(state: BackupState, now: number): BackupSample[] {
  const { role, rehearsal, problems, isConditional } = state;

  // Only the leader knows the ages. An age is infinite if the leader knows of no such event.
  const age = (at = 0): number => {
    if (role !== "leader") return Number.NaN;
    return at === 0 ? Infinity : Math.max(0, now - at) / 1000;
  };

  return [
    ["walnut_backup_on_duty", Number(role !== "none")],
    ["walnut_backup_lag_seconds", lagMsOf(state, now) / 1000],
    ["walnut_backup_upload_age_seconds", age(state.uploadedAt)],
    ["walnut_backup_snapshot_age_seconds", age(state.snapshotAt)],
    ["walnut_backup_rehearsal_age_seconds", age(rehearsal?.at)],
    ...["restored", "checked", "failed"].map((outcome): BackupSample => [
      "walnut_backup_rehearsal_outcome",
      Number(rehearsal?.outcome === outcome),
      { outcome },
    ]),
    ["walnut_backup_last_index", state.durableIndex],
    ["walnut_backup_timeline", state.timeline],
    ...Object.entries(state.uploadedBytes).map(([kind, bytes]): BackupSample => [
      "walnut_backup_uploaded_bytes_total",
      bytes,
      { kind },
    ]),
    ...Object.entries(state.failures).flatMap(([task, count]): BackupSample[] => [
      ["walnut_backup_failures_total", count, { task }],
      [
        "walnut_backup_failing",
        Number(problems.some((problem) => problem.task === task)),
        { task },
      ],
    ]),
    ["walnut_backup_gaps_total", state.gaps],
    [
      "walnut_backup_rejected",
      Number(problems.some(({ code }) => code === "BACKUP_OTHER_CLUSTER")),
    ],
    ["walnut_backup_conditional_writes", Number(isConditional)],
  ];
}
