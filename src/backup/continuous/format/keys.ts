/**
 * The keys of a backup's objects (docs/internals/formats/backup.md). Most objects belong to a
 * timeline.
 *
 * Numbers are decimal, and are padded with zeros where a listing must have them in order. A bucket
 * may hold anything, so each `maybe…` parser accepts only the keys that Walnut writes, and returns
 * undefined for any other key.
 */

/**
 * The top-level directories that have a subdirectory for each timeline. An expired timeline is
 * removed from them in this order.
 */
export const OBJECT_DIRECTORIES = ["merged", "log", "rehearsals", "snapshots"] as const;
export type ObjectDirectory = (typeof OBJECT_DIRECTORIES)[number];

/** The prefix of the timelines' records. */
export const TIMELINES_PREFIX = "timelines/";
/** The object that a start writes twice, to test whether the bucket has conditional writes. */
export const PROBE_KEY = "conditional-write-check";
/** The object with the ages that retention has counted (`age-marks.ts`). */
export const RETENTION_KEY = "retention.json";
/** The question whether the backup's owner still runs, and its answer (`owner-check.ts`). */
export const QUESTION_KEY = "owner-question.json";
export const ANSWER_KEY = "owner-answer.json";

/** The keys of a timeline's snapshots have this many characters of its ID. */
const SHORT_ID_LENGTH = 8;

const paddedTimeline = (timeline: number): string => String(timeline).padStart(6, "0");
const padded = (value: number): string => String(value).padStart(15, "0");

/** Returns the prefix of one kind of objects of a timeline, such as `log/000001/`. */
export function prefixOf(directory: ObjectDirectory, timeline: number): string {
  return `${directory}/${paddedTimeline(timeline)}/`;
}

/** Returns the key of a `TimelineRecord`. */
export function timelineKey(timeline: number): string {
  return `${TIMELINES_PREFIX}${paddedTimeline(timeline)}.json`;
}

/** Returns the key of a timeline's `RehearsalRecord`. */
export function rehearsalKey(timeline: number): string {
  return `${prefixOf("rehearsals", timeline)}last.json`;
}

/**
 * Returns the key of a timeline's dispute record. The record says that a second cluster has served
 * with the timeline's cluster ID, but with another history. From then on, a member that cannot
 * compare its log with the backup's end is not assumed to have the same history.
 */
export function disputeKey(timeline: number): string {
  return `${prefixOf("rehearsals", timeline)}disputed.json`;
}

/** Returns the key of a single frame. */
export function logKey(timeline: number, sequence: number): string {
  return prefixOf("log", timeline) + padded(sequence);
}

/** Returns the beginning of a timeline's ID, as the keys of its snapshots have it. */
export function shortIdOf(timelineId: string): string {
  return timelineId.slice(0, SHORT_ID_LENGTH);
}

/** Matches the keys of a timeline's record, its rehearsal record and its dispute record. */
const RECORD_KEY = /^timelines\/\d{6}\.json$|^rehearsals\/\d{6}\/(?:last|disputed)\.json$/;

/** Returns the number of the timeline to which an object belongs. */
export function maybeTimelineOf(key: string): number | undefined {
  const belongsToTimeline =
    RECORD_KEY.test(key) ||
    maybeSequenceOf(key) !== undefined ||
    maybeMergedName(key) !== undefined ||
    maybeSnapshotName(key) !== undefined;
  return belongsToTimeline ? Number(/\d{6}/.exec(key)![0]) : undefined;
}

/** Parses the key of a single frame, and returns the frame's sequence number. */
export function maybeSequenceOf(key: string): number | undefined {
  const match = /^log\/\d{6}\/(\d{15})$/.exec(key);
  return match === null ? undefined : Number(match[1]);
}

/**
 * What the key of a merged object says: the object has the frames `first` to `last`, inclusive, and
 * ends with the entry `index`.
 */
export interface MergedName {
  readonly first: number;
  readonly last: number;
  readonly index: number;
}

export function mergedKey(timeline: number, { first, last, index }: MergedName): string {
  return `${prefixOf("merged", timeline)}${padded(first)}-${padded(last)}-${index}`;
}

export function maybeMergedName(key: string): MergedName | undefined {
  const match = /^merged\/\d{6}\/(\d{15})-(\d{15})-(0|[1-9]\d{0,14})$/.exec(key);
  if (match === null) return undefined;
  return { first: Number(match[1]), last: Number(match[2]), index: Number(match[3]) };
}

/** What the keys of a snapshot and of its manifest say. */
export interface SnapshotName {
  /** The last entry that the snapshot includes. */
  readonly index: number;
  /** The revision of the snapshot's keys. */
  readonly revision: number;
  /** The frame at which a restore continues. No earlier frame has an entry after `index`. */
  readonly sequence: number;
  /** When the snapshot was taken, in milliseconds since 1970. */
  readonly at: number;
  /**
   * The beginning of the ID of the snapshot's timeline. The number is not enough, because two
   * clusters can each prepare a timeline with the same number.
   */
  readonly shortTimelineId: string;
}

/** Returns what the keys of a snapshot and of its manifest have in common. */
function snapshotStem(
  timeline: number,
  { index, revision, sequence, at, shortTimelineId }: SnapshotName,
): string {
  return `${prefixOf("snapshots", timeline)}${padded(index)}-${revision}-${sequence}-${at}-${shortTimelineId}`;
}

/** Returns the key of a snapshot's `Manifest`. A snapshot counts only once its manifest exists. */
export function manifestKey(timeline: number, name: SnapshotName): string {
  return `${snapshotStem(timeline, name)}.json`;
}

/** Returns the key of the object that has a snapshot's data. */
export function snapshotKey(timeline: number, name: SnapshotName, isEncrypted: boolean): string {
  return `${snapshotStem(timeline, name)}.db.gz${isEncrypted ? ".age" : ""}`;
}

const NUMBER = String.raw`(0|[1-9]\d{0,14})`;
const SNAPSHOT_KEY = new RegExp(
  String.raw`^snapshots/\d{6}/(\d{15})-${NUMBER}-${NUMBER}-${NUMBER}-([0-9a-f]{8})\.(json|db\.gz|db\.gz\.age)$`,
);

/** Parses the key of a snapshot or of its manifest. */
export function maybeSnapshotName(
  key: string,
): (SnapshotName & { readonly isManifest: boolean }) | undefined {
  const match = SNAPSHOT_KEY.exec(key);
  if (match === null) return undefined;
  return {
    index: Number(match[1]),
    revision: Number(match[2]),
    sequence: Number(match[3]),
    at: Number(match[4]),
    shortTimelineId: match[5]!,
    isManifest: match[6] === "json",
  };
}
