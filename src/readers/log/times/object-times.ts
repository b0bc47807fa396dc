/**
 * etcd's log entries have no times, so `walnut log` and `walnut history` show bounds for them
 * (`../entry-times.ts`). This file narrows those bounds with the times that Kubernetes writes into
 * its objects. The newest time in the object of an entry is called that entry's stamp.
 *
 * An object is written after its stamp, and so is every later entry. That gives lower bounds. If
 * the stamp was set for this very write, the entry and all earlier entries were written by then, or
 * a little later. That gives upper bounds.
 *
 * But stamps come from many clocks, and objects are sometimes copied with their old stamps. So only
 * stamps that agree are used:
 *
 * 1. Kubernetes renews its Lease objects every few seconds. The longest rising sequence of their
 *    stamps is taken as the clock of the cluster.
 * 2. Stamps that are far from that clock are ignored.
 * 3. If two remaining stamps contradict the order of the log, the first gives no lower bound, and
 *    the second gives no upper bound. The bounds then cover both clocks.
 */
import type { TimeBounds } from "../time-text.ts";

/** The newest time in the object of an entry. */
export interface Stamp {
  readonly index: number;
  /** The time in seconds since 1970, rounded down. */
  readonly seconds: number;
  /**
   * The kind of the write. The renewal of a `lease` and a `creation` set their own stamps. Any
   * other `change` may still carry the stamp of an earlier write.
   */
  readonly of: "lease" | "creation" | "change";
}

/** A stamp that is further than this from the cluster's clock is ignored. */
const SKEW_SECONDS = 10;

/** The longest time from a stamp to its entry: a second for rounding, and one for the way to etcd. */
const DELAY_SECONDS = 2;

/**
 * If there are at most this many stamps between two long pauses, they more likely come from a wrong
 * clock than from a short run of the cluster.
 */
const STRAY_STAMPS_MAX = 3;

/** An interval between two stamps is a pause if it is this many times longer than the median. */
const PAUSE_FACTOR = 3;

/** The time of the cluster, as the stamps show it. */
interface ClusterClock {
  /** Stamps whose times rise with their indexes. */
  readonly ticks: readonly Stamp[];
  /** The longest interval between two ticks that is still usual. */
  readonly pauseSeconds: number;
}

/** The bounds that the stamps in a part of a log give. */
export class ObjectTimes {
  /** The stamps that are lower bounds, and upper bounds. In both lists, indexes and times rise. */
  readonly #lowerStamps: readonly Stamp[];
  readonly #upperStamps: readonly Stamp[];

  /** @param stamps the stamps in the order of the log */
  constructor(stamps: readonly Stamp[]) {
    // If the leases give no clock, creations may help to give one.
    const clock =
      maybeClockOf(stamps.filter(({ of }) => of === "lease")) ??
      maybeClockOf(stamps.filter(({ of }) => of !== "change"));
    const trustedStamps = clock === undefined ? [] : stampsNearClock(stamps, clock);
    this.#lowerStamps = selectLowerBounds(trustedStamps);
    this.#upperStamps = selectUpperBounds(trustedStamps);
  }

  /**
   * Whether the cluster's clock is ahead, because it dates an entry much later than a time by which
   * that entry is known to have been written.
   */
  isAhead(index: number, writtenByMs: number): boolean {
    const { after } = this.narrow(index, { after: 0, before: Infinity });
    return after > writtenByMs + SKEW_SECONDS * 1000;
  }

  /**
   * Returns the bounds of an entry, narrowed by the stamps around it.
   *
   * @param certain the bounds from the member's own clock. Stamps count only within them
   */
  narrow(index: number, certain: TimeBounds): TimeBounds {
    const isLowerBound = (stamp: Stamp): boolean =>
      stamp.index <= index && stamp.seconds * 1000 < certain.before;
    const lower = this.#lowerStamps[countWhile(this.#lowerStamps, isLowerBound) - 1];
    const upper = this.#upperStamps[countWhile(this.#upperStamps, (stamp) => stamp.index < index)];

    const upperMs = ((upper?.seconds ?? Infinity) + DELAY_SECONDS) * 1000;
    return {
      after: Math.max(certain.after, (lower?.seconds ?? 0) * 1000),
      before: upperMs > certain.after ? Math.min(upperMs, certain.before) : certain.before,
    };
  }
}

/** Returns the first stamp of each second that no later lease or creation contradicts. */
function selectLowerBounds(stamps: readonly Stamp[]): Stamp[] {
  const uncontradicted: Stamp[] = [];
  let earliestLaterSeconds = Infinity;
  for (const stamp of stamps.toReversed()) {
    if (stamp.of !== "change") earliestLaterSeconds = Math.min(earliestLaterSeconds, stamp.seconds);
    if (stamp.seconds <= earliestLaterSeconds) uncontradicted.push(stamp);
  }

  const bounds: Stamp[] = [];
  for (const stamp of uncontradicted.reverse()) {
    if (stamp.seconds > (bounds.at(-1)?.seconds ?? 0)) bounds.push(stamp);
  }
  return bounds;
}

/**
 * Returns the last stamp of each second that was set for its own write, and is not older than an
 * earlier entry's stamp.
 */
function selectUpperBounds(stamps: readonly Stamp[]): Stamp[] {
  const bounds: Stamp[] = [];
  let newestSeconds = 0;
  for (const stamp of stamps) {
    // If a change is newer than all earlier stamps, it cannot carry the stamp of an earlier write.
    const isFreshChange = stamp.seconds > newestSeconds && bounds.length > 0;
    const isSetForWrite = stamp.of !== "change" || isFreshChange;
    if (isSetForWrite && stamp.seconds >= newestSeconds) {
      if (bounds.at(-1)?.seconds === stamp.seconds) bounds.pop();
      bounds.push(stamp);
    }
    newestSeconds = Math.max(newestSeconds, stamp.seconds);
  }
  return bounds;
}

/**
 * Finds the clock that most stamps agree with. Returns undefined if there are too few stamps, or if
 * most of them are in no order, as after a copy of all keys.
 */
function maybeClockOf(stamps: readonly Stamp[]): ClusterClock | undefined {
  const rising = longestRisingSequence(stamps);
  if (rising.length < 2) return undefined;

  // 1. Find out which intervals are usual.
  const intervals = rising.slice(1).map(({ seconds }, i) => seconds - rising[i]!.seconds);
  const medianInterval = intervals.toSorted((a, b) => a - b)[(intervals.length - 1) >> 1]!;
  const pauseSeconds = Math.max(SKEW_SECONDS, PAUSE_FACTOR * medianInterval);

  // 2. Split the sequence at its pauses, and drop the short runs.
  const runs: Stamp[][] = [[rising[0]!]];
  for (const [i, interval] of intervals.entries()) {
    if (interval > pauseSeconds) runs.push([]);
    runs.at(-1)!.push(rising[i + 1]!);
  }
  const ticks =
    runs.length === 1 ? rising : runs.filter((run) => run.length > STRAY_STAMPS_MAX).flat();

  const clock = { ticks, pauseSeconds };
  const hasMajority = stampsNearClock(stamps, clock).length * 2 > stamps.length;
  return hasMajority ? clock : undefined;
}

/** The last stamp of a rising sequence, linked to the stamps before it. */
interface SequenceEnd {
  readonly stamp: Stamp;
  readonly previous: SequenceEnd | undefined;
}

/**
 * Returns the longest subsequence whose times rise strictly. Each second counts once, so a burst of
 * writes has no more weight than a single write.
 */
function longestRisingSequence(stamps: readonly Stamp[]): Stamp[] {
  // `ends[n]` is the sequence of `n + 1` stamps that ends with the earliest time.
  const ends: SequenceEnd[] = [];
  for (const stamp of stamps) {
    const length = countWhile(ends, (end) => end.stamp.seconds < stamp.seconds);
    if (ends[length]?.stamp.seconds !== stamp.seconds) {
      ends[length] = { stamp, previous: ends[length - 1] };
    }
  }

  const sequence: Stamp[] = [];
  for (let end = ends.at(-1); end !== undefined; end = end.previous) sequence.push(end.stamp);
  return sequence.reverse();
}

/**
 * Returns the stamps that agree with the two ticks around their entries. Such a stamp is at most
 * `SKEW_SECONDS` outside those ticks, and at most a usual interval away from one of them.
 */
function stampsNearClock(stamps: readonly Stamp[], { ticks, pauseSeconds }: ClusterClock): Stamp[] {
  const nearStamps: Stamp[] = [];
  let nextTick = 0;
  for (const stamp of stamps) {
    while (nextTick < ticks.length && ticks[nextTick]!.index <= stamp.index) nextTick++;
    const secondsSinceTick = stamp.seconds - (ticks[nextTick - 1]?.seconds ?? -Infinity);
    const secondsUntilTick = (ticks[nextTick]?.seconds ?? Infinity) - stamp.seconds;
    const distance = Math.min(secondsSinceTick, secondsUntilTick);
    if (distance >= -SKEW_SECONDS && distance <= pauseSeconds) nearStamps.push(stamp);
  }
  return nearStamps;
}

/**
 * Counts, by binary search, the leading items for which `holds` is true. It must be false for all
 * later items.
 */
function countWhile<Item>(items: readonly Item[], holds: (item: Item) => boolean): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (holds(items[middle]!)) low = middle + 1;
    else high = middle;
  }
  return low;
}
