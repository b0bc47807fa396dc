/**
 * The names of WAL segments, and the choice of segments by their names alone.
 *
 * A segment is named `SEQUENCE-INDEX.wal`, with 16 hexadecimal digits for each number:
 *
 * - The sequence number counts the segments of the log from 0, so it shows a missing segment.
 * - The index is the last index of the log plus 1 when the segment was begun, and 0 in the first
 *   segment. No older segment has a valid entry at or above that index. The segment itself can have
 *   lower indexes, where a new leader has overwritten entries that were not committed.
 */
import { hexText } from "../../base/binary/text.ts";
import { WalError } from "./errors.ts";

/** A segment's file name, and the two numbers in it. */
export interface SegmentName {
  readonly name: string;
  /** The number of the segment in its log, from 0. */
  readonly sequence: number;
  /** The index of the log's next entry when the segment was begun; 0 for the first segment. */
  readonly index: number;
}

const PATTERN = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/;

/** Returns the file name of a segment (etcd's `walName`). */
export function segmentName(sequence: number, index: number): string {
  return `${hexText(sequence, 16)}-${hexText(index, 16)}.wal`;
}

/** Returns the numbers in a segment's file name, or undefined for any other name. */
export function parseSegmentName(name: string): SegmentName | undefined {
  const match = PATTERN.exec(name);
  if (match === null) return undefined;
  const sequence = Number.parseInt(match[1]!, 16);
  const index = Number.parseInt(match[2]!, 16);
  if (!Number.isSafeInteger(sequence) || !Number.isSafeInteger(index)) return undefined;
  return { name, sequence, index };
}

const BROKEN_SUFFIX = ".broken";

/** Returns the name of the copy that a repair makes of a segment. */
export const brokenName = (segment: string): string => `${segment}${BROKEN_SUFFIX}`;

/** If `name` is that of a repair's copy, returns the segment of which the copy was made. */
export function maybeBrokenSegment(name: string): SegmentName | undefined {
  if (!name.endsWith(BROKEN_SUFFIX)) return undefined;
  return parseSegmentName(name.slice(0, -BROKEN_SUFFIX.length));
}

/** Returns the segments among some file names, ordered by their sequence numbers. */
export function segmentsAmong(names: readonly string[]): SegmentName[] {
  const segments: SegmentName[] = [];
  for (const name of names) {
    const segment = parseSegmentName(name);
    if (segment !== undefined) segments.push(segment);
  }
  return segments.sort((a, b) => a.sequence - b.sequence);
}

/**
 * The lenient form of `segmentsFrom`, for tools that show whatever is left of a log. It returns all
 * segments if `index` is older than the oldest segment, and does not check for gaps.
 */
export function segmentsHolding(
  segments: readonly SegmentName[],
  index: number,
): readonly SegmentName[] {
  let first = segments.length - 1;
  while (first > 0 && segments[first]!.index > index) first--;
  return segments.slice(first);
}

/**
 * Returns the segments that hold all entries after `index`: the last segment that begins at or
 * before `index`, and all later segments (etcd's `selectWALFiles`).
 *
 * @param segments all segments of the log, oldest first
 * @throws WalError `WAL_NOT_FOUND` if no segment begins early enough; `WAL_GAP` if the sequence
 *   numbers of the chosen segments are not consecutive
 */
export function segmentsFrom(
  directory: string,
  segments: readonly SegmentName[],
  index: number,
): SegmentName[] {
  if (segments.length === 0) {
    throw new WalError(
      "WAL_NOT_FOUND",
      `there is no log in ${directory}: it holds no file that ends in .wal`,
    );
  }
  let first = segments.length - 1;
  while (first >= 0 && segments[first]!.index > index) first--;
  if (first < 0) {
    const oldest = segments[0]!;
    const finding = `no segment in ${directory} holds entries from index ${index} on: the oldest one, ${oldest.name}, begins at ${oldest.index}`;
    const advice = "put the older segments back, or restore this member from a snapshot";
    throw new WalError("WAL_NOT_FOUND", { finding, advice }, { segment: oldest.name, offset: 0 });
  }
  const chosen = segments.slice(first);
  for (let i = 1; i < chosen.length; i++) requireConsecutive(directory, chosen[i - 1]!, chosen[i]!);
  return chosen;
}

/** Throws unless `after` has the sequence number that follows that of `before`. */
function requireConsecutive(directory: string, before: SegmentName, after: SegmentName): void {
  if (after.sequence === before.sequence + 1) return;
  if (after.sequence === before.sequence) {
    const finding = `${directory} holds two segments of sequence ${after.sequence}, ${before.name} and ${after.name}`;
    const advice = "one of them belongs to another log";
    throw new WalError("WAL_GAP", { finding, advice }, { segment: after.name, offset: 0 });
  }
  const finding = `segment ${before.sequence + 1} is missing in ${directory}: ${before.name} is followed by ${after.name}`;
  const advice = "put the missing file back, or restore this member from a snapshot";
  throw new WalError(
    "WAL_GAP",
    { finding, advice },
    { segment: after.name, offset: 0, missing: { low: before.index, high: after.index } },
  );
}

/**
 * Returns the newest segments whose sequence numbers are consecutive. A power failure during a
 * purge can leave older segments before a gap. A purge deletes only segments that a snapshot has
 * made unnecessary (`retention.ts`), so nobody needs them.
 */
export function segmentsWithoutGap(segments: readonly SegmentName[]): SegmentName[] {
  let first = segments.length - 1;
  while (first > 0 && segments[first - 1]!.sequence === segments[first]!.sequence - 1) first--;
  return segments.slice(Math.max(first, 0));
}
