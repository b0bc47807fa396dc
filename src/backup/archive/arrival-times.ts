/**
 * Translates between the entries of an archive and the times at which they arrived, so that a
 * command can take a time in place of an index.
 *
 * etcd's entries have no timestamp, so the writer of an archive or a backup notes the time whenever
 * it finds new entries. For each segment, an archive has a text file with a line for each range of
 * entries:
 *
 *     FIRST LAST TIME WITHIN
 *
 * The entries FIRST to LAST arrived at TIME, in milliseconds since 1970, or at most WITHIN
 * milliseconds earlier. A later line replaces earlier lines for the same entries, because a new
 * leader can replace entries that were not committed. A last line without a line break is
 * incomplete.
 */
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import type { SegmentName } from "../../storage/wal/segment-names.ts";
import { ArchiveError } from "./errors.ts";
import { listTimes, maybeReadText, TIMES_DIRECTORY, timesName } from "./layout.ts";
import { isInOrder, selectByTime } from "./time-order.ts";

const LINE_BYTES_MAX = 100;
const LINE_PATTERN = /^(\d+) (\d+) (\d+) (\d+)\n/gm;

/** The entries `first` to `last` arrived between `after` and `before`, in milliseconds since 1970. */
export interface Arrival {
  readonly first: number;
  readonly last: number;
  readonly after: number;
  readonly before: number;
}

/** An entry, and the time by which it had arrived. */
interface DatedEntry {
  readonly index: number;
  readonly at: number;
}

/** Returns the line of the file for an arrival. */
export function formatArrival({ first, last, after, before }: Arrival): string {
  return `${first} ${last} ${before} ${before - after}\n`;
}

/**
 * Reads the arrival times of one segment. The list is empty if the segment has no such file.
 *
 * @param bytesMax limits the read to so many bytes at the file's end
 */
export async function readArrivals(
  disk: Disk,
  archive: string,
  segment: Pick<SegmentName, "name">,
  bytesMax = Infinity,
): Promise<Arrival[]> {
  const path = joinPath(archive, TIMES_DIRECTORY, timesName(segment));
  return parseArrivals((await maybeReadText(disk, path, bytesMax)) ?? "");
}

/** Returns when an entry arrived, or undefined if the archive does not know it. */
export async function timeOfEntry(
  disk: Disk,
  archive: string,
  index: number,
): Promise<Arrival | undefined> {
  const segments = await listTimes(disk, archive);
  const segment = segments.findLast((candidate) => candidate.index <= index);
  if (segment === undefined) return undefined;

  const arrivals = await readArrivals(disk, archive, segment);
  return arrivals.findLast(({ first, last }) => first <= index && index <= last);
}

/** Returns the newest arrival of the archive, or undefined if it has none. */
export async function lastArrival(disk: Disk, archive: string): Promise<Arrival | undefined> {
  const segments = await listTimes(disk, archive);
  for (const segment of segments.toReversed()) {
    const arrivals = await readArrivals(disk, archive, segment, 2 * LINE_BYTES_MAX);
    if (arrivals.length > 0) return arrivals.at(-1);
  }
  return undefined;
}

/**
 * Returns the last entry that had certainly arrived by a time. A recovery to that time ends there.
 *
 * @param now the time by the reader's clock
 * @throws ArchiveError `ARCHIVE_NOT_FOUND` if the archive has no entry from before that time, or if
 *   the time is ambiguous
 */
export async function entryAt(
  disk: Disk,
  archive: string,
  time: number,
  now = Infinity,
): Promise<number> {
  const indexDespiteClock = await maybeEntryDespiteClock(disk, archive, time, now);
  const index = indexDespiteClock ?? (await searchOrderedTimes(disk, archive, time));
  const isTooEarly = index === undefined || indexDespiteClock === 0;
  if (!isTooEarly) return index;

  const hasTimes = (await listTimes(disk, archive)).length > 0;
  throw new ArchiveError(
    "ARCHIVE_NOT_FOUND",
    hasTimes
      ? `${archive} has no entries from before that time: \`walnut archive verify\` shows which points in time can be recovered`
      : `${archive} is not an archive: only \`walnut archive\` notes when entries arrive. Give an index or a revision instead of a time`,
  );
}

/**
 * Returns the last entry that had arrived by a time, if the clock was set back while the archive
 * was written. Returns 0 if the time is too early for such an archive, and undefined if the times
 * are in order.
 *
 * @param now the time by the reader's clock
 * @throws ArchiveError `ARCHIVE_NOT_FOUND` if the clock showed that time more than once
 */
export async function maybeEntryDespiteClock(
  disk: Disk,
  archive: string,
  time: number,
  now: number,
): Promise<number | undefined> {
  const points: DatedEntry[] = [];
  for (const segment of await listTimes(disk, archive)) {
    const arrivals = await readArrivals(disk, archive, segment);
    for (const point of decisivePoints(arrivals, time)) points.push(point);
  }
  if (isInOrder(points)) return undefined;

  const selection = selectByTime(points, time, now);
  switch (selection.kind) {
    case "found":
      return selection.point.index;
    case "too-early":
      return 0;
    case "ambiguous":
      throw new ArchiveError(
        "ARCHIVE_NOT_FOUND",
        `a clock was set back while ${archive} was written, so that time may mean entry ${selection.first.index} or entry ` +
          `${selection.last.index}: look at the entries with \`walnut log\`, and give an index instead of the time`,
      );
  }
}

/**
 * Reduces a segment's arrivals to the points that matter in a search for `time`, since an archive
 * can have millions of lines. It keeps both ends of the segment, and the points on both sides of
 * each step at which the clock passes the time or jumps.
 */
function decisivePoints(arrivals: readonly Arrival[], time: number): DatedEntry[] {
  const points = arrivals.map(({ last, before }) => ({ index: last, at: before }));
  const isDecisiveStep = (from: DatedEntry | undefined, to: DatedEntry | undefined): boolean => {
    if (from === undefined || to === undefined) return true;
    const isFromLater = from.at > time;
    const isToLater = to.at > time;
    // `isInOrder` detects only a step back. Checking the step in both directions also detects a
    // jump forward.
    return isFromLater !== isToLater || !isInOrder([from, to, from]);
  };
  return points.filter(
    (point, position) =>
      isDecisiveStep(points[position - 1], point) || isDecisiveStep(point, points[position + 1]),
  );
}

/**
 * Returns the last entry that had certainly arrived by a time, or undefined if there is none. It is
 * a binary search over the segments, so it reads few files, and the times must be in order.
 */
async function searchOrderedTimes(
  disk: Disk,
  archive: string,
  time: number,
): Promise<number | undefined> {
  const segments = await listTimes(disk, archive);
  let foundIndex: number | undefined;
  let low = 0;
  let high = segments.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    const arrivals = await readArrivals(disk, archive, segments[middle]!);
    const arrival = arrivals.findLast(({ before }) => before <= time);
    if (arrival === undefined) {
      high = middle;
    } else {
      foundIndex = arrival.last;
      low = middle + 1;
    }
  }
  return foundIndex;
}

/** Parses a file. Invalid lines are ignored, because a power failure can damage the last lines. */
function parseArrivals(text: string): Arrival[] {
  const arrivals: Arrival[] = [];
  for (const [, first, last, before, within] of text.matchAll(LINE_PATTERN)) {
    arrivals.push({
      first: Number(first),
      last: Number(last),
      after: Number(before) - Number(within),
      before: Number(before),
    });
  }
  return arrivals;
}
