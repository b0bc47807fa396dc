/**
 * Derives bounds for the times of log entries from the times of the files in a data directory.
 * etcd's entries have no times of their own, so `walnut log` and `walnut history` need these bounds
 * (`entry-times.ts`).
 *
 * The upper bounds always hold. An entry was written before its segment was last modified, and
 * before any `.snap` file that covers it was made.
 *
 * The lower bounds need care. An entry was written after the previous segment was last modified,
 * and after the `.snap` file whose record precedes it in the log was made. But a copy usually gives
 * a file the time of the copy, which is too late. So a modification time becomes a lower bound only
 * if there is evidence that the server has set it (`hasServerTime`).
 *
 * All times are in milliseconds since 1970.
 */
import type { Disk } from "../../../base/platform/disk.ts";
import { joinPath } from "../../../base/platform/paths.ts";
import { parseSnapshotName } from "../../../storage/snap/format.ts";
import { listSegments } from "../../../storage/wal/segment-files.ts";
import type { SegmentName } from "../../../storage/wal/segment-names.ts";
import { sourceOf, type LogSource } from "../log-source.ts";

/** A smaller difference between two times is no evidence, because file systems round times. */
const ROUNDING_MS = 100;

/** A file counts as a copy with its old time if it was created this long after its last change. */
const COPY_DELAY_MS_MIN = 2_000;

export interface FileTimes {
  readonly modifiedMs: number;
  /** It is 0 if the file system does not record when files are created. */
  readonly createdMs: number;
}

/** Reads the times of a file. Returns undefined if the file does not exist. */
export type ReadFileTimes = (path: string) => Promise<FileTimes | undefined>;

interface DatedSegment {
  readonly sequence: number;
  /** The first entry that the segment can have. */
  readonly index: number;
  /** The segment's entries were written after this time. It is 0 if it is not known. */
  readonly since: number;
  /** The segment's entries were written before this time. It is Infinity if it is not known. */
  readonly until: number;
}

interface DatedSnapshot {
  readonly index: number;
  readonly modifiedMs: number;
  /** Whether the server has set `modifiedMs`, so that it is also a lower bound for later entries. */
  readonly isLowerBound: boolean;
}

/** The bounds that the files of one data directory give. */
export class FileDates {
  /** The segments by their sequence numbers, oldest first. */
  readonly #segments: Map<number, DatedSegment>;
  readonly #snapshots: readonly DatedSnapshot[];
  readonly #walDir: string;
  readonly #timesOf: ReadFileTimes;

  private constructor(
    segments: readonly DatedSegment[],
    snapshots: readonly DatedSnapshot[],
    walDir: string,
    timesOf: ReadFileTimes,
  ) {
    this.#segments = new Map(segments.map((segment) => [segment.sequence, segment]));
    this.#snapshots = snapshots;
    this.#walDir = walDir;
    this.#timesOf = timesOf;
  }

  /** Reads the times of all segments and `.snap` files. */
  static async read(
    disk: Disk,
    log: string | LogSource,
    timesOf: ReadFileTimes,
  ): Promise<FileDates> {
    const { walDir, snapDir } = sourceOf(log);
    const names = await listSegments(disk, walDir);
    const segmentTimes: (FileTimes | undefined)[] = [];
    for (const { name } of names) segmentTimes.push(await timesOf(joinPath(walDir, name)));
    const snapshots = await dateSnapshots(disk, snapDir, timesOf, segmentTimes);
    return new FileDates(dateSegments(names, segmentTimes), snapshots, walDir, timesOf);
  }

  /** The first entry that the oldest segment can have. */
  get firstIndex(): number {
    return this.#segments.values().next().value?.index ?? 0;
  }

  /**
   * Reads the time of the newest segment again, since a running member may have appended to it. It
   * does nothing for any other segment.
   */
  async refresh({ name, sequence }: SegmentName): Promise<void> {
    const segment = this.#segments.get(sequence);
    if (segment === undefined || this.#segments.has(sequence + 1)) return;
    const times = await this.#timesOf(joinPath(this.#walDir, name));
    this.#segments.set(sequence, { ...segment, until: times?.modifiedMs ?? Infinity });
  }

  /** Returns the index at which a search for a time can begin. All earlier entries are older. */
  firstIndexSince(ms: number): number {
    const segments = [...this.#segments.values()];
    const segment = segments.find(({ until }) => until >= ms) ?? segments.at(-1);
    return segment?.index ?? 0;
  }

  /** Whether a reading from this entry on leaves out the oldest segment. */
  skipsSegments(fromIndex: number): boolean {
    const [, secondSegment] = this.#segments.values();
    return secondSegment !== undefined && fromIndex >= secondSegment.index;
  }

  /** Returns a time after which all entries of a segment were written, or 0. */
  segmentSince(sequence: number): number {
    return this.#segments.get(sequence)?.since ?? 0;
  }

  /** Returns a time after which all entries that follow a snapshot's record were written, or 0. */
  sinceSnapshot(index: number): number {
    const snapshot = this.#snapshots.find((candidate) => candidate.index === index);
    return snapshot?.isLowerBound === true ? snapshot.modifiedMs : 0;
  }

  /** Returns a time by which an entry of a segment had been written, or Infinity. */
  until(sequence: number, index: number): number {
    let until = this.#segments.get(sequence)?.until ?? Infinity;
    for (const snapshot of this.#snapshots) {
      if (snapshot.index >= index && snapshot.modifiedMs < until) until = snapshot.modifiedMs;
    }
    return until;
  }
}

/** Computes the bounds of segments, given oldest first, from the times of their files. */
export function dateSegments(
  names: readonly SegmentName[],
  times: readonly (FileTimes | undefined)[],
): DatedSegment[] {
  // This goes backwards, because the upper bound of a segment also holds for all earlier segments.
  const segments: DatedSegment[] = [];
  let until = Infinity;
  for (let i = names.length - 1; i >= 0; i--) {
    const { sequence, index } = names[i]!;
    until = Math.min(until, times[i]?.modifiedMs ?? Infinity);
    const previous = i === 0 ? undefined : times[i - 1];
    const hasLowerBound = previous !== undefined && hasServerTime(previous, times[i]);
    segments.push({ sequence, index, since: hasLowerBound ? previous.modifiedMs : 0, until });
  }
  return segments.reverse();
}

/**
 * Whether there is evidence that a file's modification time is that of the server's last write, and
 * not the time at which the file was copied.
 *
 * @param next a file that the server may have written to later
 */
function hasServerTime(file: FileTimes, next: FileTimes | undefined): boolean {
  if (file.createdMs === 0) return false;

  // A file that was created after its last change is a copy that has kept the original time.
  if (file.createdMs > file.modifiedMs + COPY_DELAY_MS_MIN) return true;

  // A server creates its next segment in advance, whereas a copy makes one file after the other.
  if (next === undefined || next.createdMs === 0) return false;
  const wasCreatedInAdvance = next.createdMs + ROUNDING_MS < file.modifiedMs;
  return wasCreatedInAdvance && file.modifiedMs + ROUNDING_MS < next.modifiedMs;
}

async function dateSnapshots(
  disk: Disk,
  snapDir: string,
  timesOf: ReadFileTimes,
  segmentTimes: readonly (FileTimes | undefined)[],
): Promise<DatedSnapshot[]> {
  if ((await disk.stat(snapDir))?.kind !== "folder") return [];
  const snapshots: DatedSnapshot[] = [];
  for (const { name } of await disk.list(snapDir)) {
    const parsedName = parseSnapshotName(name);
    if (parsedName === undefined) continue;
    const times = await timesOf(joinPath(snapDir, name));
    if (times === undefined) continue;

    const isLowerBound = segmentTimes.some((segment) => hasServerTime(times, segment));
    snapshots.push({ index: parsedName.index, modifiedMs: times.modifiedMs, isLowerBound });
  }
  return snapshots;
}
