/** The archiver's metrics. */
import type { ArchiveFigures } from "./archiver.js";

export const ARCHIVE_METRICS = {
  walnut_archive_last_index: { kind: "gauge", help: "Last entry of the log in the archive." },
  walnut_archive_log_age_seconds: { kind: "gauge", help: "Time since the archive last had the whole log." },
  walnut_archive_snapshot_index: { kind: "gauge", help: "Last entry in the newest snapshot." },
  walnut_archive_snapshot_revision: { kind: "gauge", help: "Revision of the newest snapshot." },
  walnut_archive_snapshot_age_seconds: { kind: "gauge", help: "Time since the newest snapshot was saved." },
  walnut_archive_bytes_total: { kind: "counter", help: "Bytes archived.", labels: ["kind"] },
  walnut_archive_gaps: { kind: "gauge", help: "Ranges of entries that are missing in the archive." },
  walnut_archive_pending_files: {
    kind: "gauge",
    help: "Finished files that the archive command has not carried away.",
  },
  walnut_archive_failures_total: { kind: "counter", help: "Failed attempts.", labels: ["task"] },
} as const;

type Sample = readonly [name: keyof typeof ARCHIVE_METRICS, value: number, labels?: Record<string, string>];

/** @param now milliseconds since 1970 */
export function archiveSamples(figures: ArchiveFigures, now: number): Sample[] {
  const age = (at: number): number => (at === 0 ? Number.POSITIVE_INFINITY : Math.max(0, now - at) / 1000);
  return [
    ["walnut_archive_last_index", figures.lastIndex],
    ["walnut_archive_log_age_seconds", age(figures.copiedAt)],
    ["walnut_archive_snapshot_index", figures.snapshotIndex],
    ["walnut_archive_snapshot_revision", figures.snapshotRevision],
    ["walnut_archive_snapshot_age_seconds", age(figures.snapshotAt)],
    ["walnut_archive_bytes_total", figures.logBytes, { kind: "log" }],
    ["walnut_archive_bytes_total", figures.snapshotBytes, { kind: "snapshot" }],
    ["walnut_archive_gaps", figures.gaps],
    ["walnut_archive_pending_files", figures.pendingFiles],
    ...Object.entries(figures.failures).map(([task, n]): Sample => ["walnut_archive_failures_total", n, { task }]),
  ];
}
