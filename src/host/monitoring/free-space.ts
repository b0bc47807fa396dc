/**
 * Measures the free space on the disks of a member's WAL and `db`. The figures go into a metric,
 * the page `/walnut/host`, and a warning at the member's start.
 *
 * A measurement may hang with its disk. It must then neither use up Node's thread pool, nor keep a
 * scrape from returning the other metrics.
 */
import { dbGrowthBytes, isDiskBelowQuota, SMALL_DISK_ADVICE } from "../../base/disk-space.ts";
import { humanBytes } from "../../base/display/human-bytes.ts";
import type { Platform } from "../../base/platform/platform.ts";
import type { PartSpace } from "../../server/reports/host-page.ts";
import type { PrometheusMetrics } from "../../server/api/metrics.ts";
import type { Member } from "../../server/member/member.ts";
import type { MemberOptions } from "../../server/member/options.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";

export const FREE_SPACE_METRICS = {
  walnut_disk_free_bytes: {
    kind: "gauge",
    help: "Free space on the disk of the log, and of db.",
    labels: ["part"],
  },
} as const;

/** A scrape waits this long for the disk. The other metrics are needed most when a disk hangs. */
const SCRAPE_WAIT_MS = 200;

type FreeSpaceDependencies = Pick<Platform, "disk" | "clock" | "log">;
type FreeSpaceOptions = Pick<MemberOptions, "dataDir" | "walDir" | "segmentBytes">;

export class FreeSpace {
  readonly #dependencies: FreeSpaceDependencies;
  readonly #options: FreeSpaceOptions;
  /** The running measurement. All callers share it, so a disk that hangs blocks only one thread. */
  #measurement: Promise<PartSpace[]> | undefined;
  /**
   * The scrapes' shared wait for the running measurement. After a timeout it stays resolved until
   * the measurement ends, so a disk that hangs delays only the first scrapes.
   */
  #scrapeWait: Promise<void> | undefined;

  constructor(dependencies: FreeSpaceDependencies, options: FreeSpaceOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /**
   * Returns the space for the parts `log` (the WAL) and `db`. A part is left out if its disk does
   * not report its space.
   *
   * @throws DiskError
   */
  measure(): Promise<PartSpace[]> {
    this.#measurement ??= this.#measureParts().finally(() => {
      this.#measurement = undefined;
    });
    return this.#measurement;
  }

  /**
   * Updates `walnut_disk_free_bytes`. Call it before a scrape. If the disk fails or is slow, the
   * metric keeps its last value.
   */
  updateMetric(metrics: Pick<PrometheusMetrics, "set">): Promise<void> {
    if (this.#scrapeWait !== undefined) return this.#scrapeWait;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#scrapeWait = promise;

    const timeout = this.#dependencies.clock.after(SCRAPE_WAIT_MS, resolve);
    void this.#measureIgnoringErrors().then((parts) => {
      for (const { part, freeBytes } of parts) {
        metrics.set("walnut_disk_free_bytes", freeBytes, { part });
      }
      timeout.cancel();
      this.#scrapeWait = undefined;
      resolve();
    });
    return promise;
  }

  /**
   * Logs a warning if the disk would be full before `db` reaches its quota. It never rejects, so a
   * start need not wait for it.
   */
  async warnIfBelowQuota(space: Pick<Member["space"], "quotaBytes" | "fileBytes">): Promise<void> {
    const { quotaBytes, fileBytes } = space;
    const { dataDir, segmentBytes } = this.#options;
    const parts = await this.#measureIgnoringErrors();
    const freeBytes = parts.find(({ part }) => part === "db")?.freeBytes ?? Infinity;
    if (!isDiskBelowQuota({ quotaBytes, fileBytes, freeBytes, segmentBytes })) return;

    this.#dependencies.log.warn(
      "the disk has too little free space for the quota, and the member stops when the disk is full",
      {
        "data-dir": dataDir,
        free: humanBytes(freeBytes),
        "db-size": humanBytes(fileBytes),
        quota: humanBytes(quotaBytes),
        advice: SMALL_DISK_ADVICE,
      },
    );
  }

  /** Returns no parts if the disk fails. The page `/walnut/host` reports that error to `doctor`. */
  #measureIgnoringErrors(): Promise<PartSpace[]> {
    return this.measure().catch(() => []);
  }

  async #measureParts(): Promise<PartSpace[]> {
    const { dataDir, walDir, segmentBytes } = this.#options;
    const layout = layoutOf(dataDir, walDir);
    // `neededBytes` is the space that the part takes when it next grows.
    const parts = [
      { part: "log", directory: layout.walDir, neededBytes: segmentBytes },
      { part: "db", directory: layout.snapDir, neededBytes: dbGrowthBytes(segmentBytes) },
    ];

    const measuredParts: PartSpace[] = [];
    for (const { part, directory, neededBytes } of parts) {
      const space = await this.#dependencies.disk.space?.(directory);
      if (space === undefined || space.freeBytes === Infinity) continue;
      const freeBytes = Math.min(space.freeBytes, Number.MAX_SAFE_INTEGER);
      measuredParts.push({ part, freeBytes, neededBytes, canCreateFiles: space.canCreateFiles });
    }
    return measuredParts;
  }
}
