/** The archiver's metrics page, in the format of Prometheus. */
import type { ArchiveFigures } from "./archiver.js";

/** Name, type and help of each metric, and its value by label. */
type Metric = readonly [
  name: string,
  type: "gauge" | "counter",
  help: string,
  ...values: [label: string, value: number][],
];

/** @param now milliseconds since 1970 */
export function metricsPage(figures: ArchiveFigures, now: number): string {
  const age = (at: number): number => (at === 0 ? Number.POSITIVE_INFINITY : Math.max(0, now - at) / 1000);
  const failures = Object.entries(figures.failures).map(([task, count]): [string, number] => [
    `{task="${task}"}`,
    count,
  ]);
  const metrics: Metric[] = [
    ["last_index", "gauge", "Last entry of the log in the archive.", ["", figures.lastIndex]],
    ["log_age_seconds", "gauge", "Time since the archive last had the whole log.", ["", age(figures.copiedAt)]],
    ["snapshot_index", "gauge", "Last entry in the newest snapshot.", ["", figures.snapshotIndex]],
    ["snapshot_revision", "gauge", "Revision of the newest snapshot.", ["", figures.snapshotRevision]],
    ["snapshot_age_seconds", "gauge", "Time since the newest snapshot was saved.", ["", age(figures.snapshotAt)]],
    [
      "bytes_total",
      "counter",
      "Bytes archived.",
      ['{kind="log"}', figures.logBytes],
      ['{kind="snapshot"}', figures.snapshotBytes],
    ],
    ["gaps", "gauge", "Ranges of entries that are missing in the archive.", ["", figures.gaps]],
    [
      "pending_files",
      "gauge",
      "Finished files that the archive command has not carried away.",
      ["", figures.pendingFiles],
    ],
    ["failures_total", "counter", "Failed attempts.", ...failures],
  ];
  return metrics
    .map(([name, type, help, ...values]) => {
      const full = `walnut_archive_${name}`;
      const lines = values.map(([label, value]) => `${full}${label} ${value === Infinity ? "+Inf" : value}\n`);
      return `# HELP ${full} ${help}\n# TYPE ${full} ${type}\n${lines.join("")}`;
    })
    .join("");
}
