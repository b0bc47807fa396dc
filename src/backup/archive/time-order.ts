/**
 * Finds the entry for a point in time, in a backup or an archive whose clock was not always right.
 *
 * The order of the entries is certain, but their recorded times are not. If a clock was set back, a
 * binary search by time could silently return the wrong state. So this file ignores times that are
 * plainly wrong, and reports a time that the clock has shown twice as ambiguous.
 *
 * It does no I/O. All times are in milliseconds since 1970.
 */

/**
 * A step back up to this size does not count. It is the usual difference between the members'
 * clocks, or the time that the copy for a snapshot takes.
 */
const CLOCK_TOLERANCE_MS = 5 * 60_000;

/** A point of a history, with the time that the clock showed there. */
export interface Dated {
  readonly at: number;
}

/** The result of a search by time. */
export type Selection<Point> =
  | { readonly kind: "found"; readonly point: Point }
  /** The history has no credible point up to that time. */
  | { readonly kind: "too-early" }
  /** The clock showed that time at both points, and nothing says when it was right. */
  | { readonly kind: "ambiguous"; readonly first: Point; readonly last: Point };

/**
 * Whether the clock was never set back by more than the tolerance.
 *
 * @param points in the order of their entries
 */
export function isInOrder(points: readonly Dated[]): boolean {
  return points.every(
    ({ at }, position) => position === 0 || at >= points[position - 1]!.at - CLOCK_TOLERANCE_MS,
  );
}

/**
 * Selects the last point up to a time.
 *
 * @param points in the order of their entries
 * @param now the time by the reader's clock
 */
export function selectByTime<Point extends Dated>(
  points: readonly Point[],
  time: number,
  now: number,
): Selection<Point> {
  const credible = crediblePoints(points, time, now);
  const firstLater = credible.findIndex(({ at }) => at > time);
  if (firstLater === 0 || credible.length === 0) return { kind: "too-early" };

  // There are two candidates: the point at which the clock first passes the time, and the last
  // point that is not after the time. They are the same if the clock never went back.
  const firstCandidate = firstLater < 0 ? credible.length - 1 : firstLater - 1;
  const lastCandidate = credible.findLastIndex(({ at }) => at <= time);

  // The clock may have been behind at the first candidate. An earlier point then has a time that is
  // closer to the requested time.
  const closest = credible
    .slice(0, firstCandidate + 1)
    .reduce((best, point) => (point.at >= best.at ? point : best));

  if (isInOrder([closest, ...credible.slice(firstCandidate, lastCandidate + 1)])) {
    return { kind: "found", point: credible[firstCandidate]! };
  }
  return { kind: "ambiguous", first: closest, last: credible[lastCandidate]! };
}

/** Drops the points whose times are plainly wrong: in the future, or before the history began. */
function crediblePoints<Point extends Dated>(
  points: readonly Point[],
  requestedTime: number,
  now: number,
): Point[] {
  const latestTime = now + CLOCK_TOLERANCE_MS;
  // If the requested time is in the future, too, it may be the reader's clock that is wrong.
  const trustsOwnClock = requestedTime <= latestTime;
  const pastPoints = trustsOwnClock ? points.filter(({ at }) => at <= latestTime) : points;
  return pastPoints.filter(({ at }) => at >= pastPoints[0]!.at - CLOCK_TOLERANCE_MS);
}
