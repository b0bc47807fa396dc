/**
 * Measures how exact the times of a log are, for the Timeline of `walnut open`. etcd logs no times,
 * so of many requests only a lower and an upper bound are known. This is a histogram of the widths
 * between those bounds.
 */
import { SECOND_MS } from "../../../../base/units.ts";

/** The upper limits of the histogram's buckets. The last bucket has no limit. */
const FINITE_LIMITS_SECONDS = [
  0, 1, 2, 3, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600, 21_600, 86_400,
];
const BUCKET_LIMITS_MS = [...FINITE_LIMITS_SECONDS.map((seconds) => seconds * SECOND_MS), Infinity];

export class TimeAccuracy {
  readonly #bucketCounts = BUCKET_LIMITS_MS.map(() => 0);

  /** @param widthMs the distance between the bounds of a time, which is 0 for an exact time */
  add(widthMs: number): void {
    let bucket = 0;
    while (widthMs > BUCKET_LIMITS_MS[bucket]!) bucket++;
    this.#bucketCounts[bucket]!++;
  }

  /**
   * Returns a quantile of the widths in milliseconds, rounded up to the limit of its bucket. For
   * example, nine in ten widths are at most `widthOf(0.9)`. Returns Infinity if no time was added.
   */
  widthOf(share: number): number {
    const totalCount = this.#bucketCounts.reduce((sum, count) => sum + count);
    const wantedCount = Math.max(1, share * totalCount);

    let countSoFar = 0;
    for (const [bucket, limitMs] of BUCKET_LIMITS_MS.entries()) {
      countSoFar += this.#bucketCounts[bucket]!;
      if (countSoFar >= wantedCount) return limitMs;
    }
    return Infinity;
  }
}
