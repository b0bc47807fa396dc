/**
 * Bounds for the times of entries, from the files of a data directory.
 *
 * An entry was written before its segment was last changed, and before the `.snap` file that
 * contains it was made: these are always true. It was written after the last change of the previous
 * segment, and after the `.snap` file whose record precedes it in the log. This is true only while
 * the files have their own times: copying gives them the time of the copy. Such a time is used only
 * if the next file had already been created, which a server does in advance and a copy does not, or
 * if the file is younger than its own last change, as after a copy that keeps times.
 */
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { parseSnapshotName } from "../../storage/snap/format.ts";
import { listSegments } from "../../storage/wal/segment-files.ts";
import type { SegmentName } from "../../storage/wal/segment-names.ts";
import { sourceOf, type LogSource } from "./log-source.ts";

/** Milliseconds since 1970. */
export interface FileTimes {
  readonly modifiedMs: number;
  /** 0 if the file system does not have it. */
  readonly createdMs: number;
}

/** Returns undefined for a file that does not exist. */
export type ReadFileTimes = (path: string) => Promise<FileTimes | undefined>;

/** Differences below this are no evidence: file systems round times. */
const GRAIN_MS = 100;
/** A copied file with its old time is older than itself by more than this. */
const KEPT_MS = 2_000;

interface DatedSegment {
  readonly sequence: number;
  /** The first entry that it can have. */
  readonly index: number;
  /** 0 if unknown. */
  readonly since: number;
  readonly until: number;
}

interface DatedSnapshot {
  readonly index: number;
  readonly madeMs: number;
  readonly isCertain: boolean;
}

/** The bounds that the files of one directory give. */
export class FileDates {
  readonly #segments: Map<number, DatedSegment>;
  readonly #snapshots: readonly DatedSnapshot[];
  readonly #timesOf: (segment: string) => ReturnType<ReadFileTimes>;

  private constructor(
    segments: readonly DatedSegment[],
    snapshots: readonly DatedSnapshot[],
    timesOf: (segment: string) => ReturnType<ReadFileTimes>,
  ) {
    this.#timesOf = timesOf;
    this.#segments = new Map(segments.map((segment) => [segment.sequence, segment]));
    this.#snapshots = snapshots;
  }

  static async read(
    disk: Disk,
    log: string | LogSource,
    timesOf: ReadFileTimes,
  ): Promise<FileDates> {
    const { walDir, snapDir } = sourceOf(log);
    const names = await listSegments(disk, walDir);
    const times: (FileTimes | undefined)[] = [];
    for (const { name } of names) times.push(await timesOf(joinPath(walDir, name)));
    const snapshots = await dateSnapshots(disk, snapDir, timesOf, times);
    return new FileDates(dateSegments(names, times), snapshots, (name) =>
      timesOf(joinPath(walDir, name)),
    );
  }

  /**
   * Reads the time of the last segment again, since a running member may have appended to it. Does
   * nothing for other segments.
   */
  async refresh({ name, sequence }: SegmentName): Promise<void> {
    const dated = this.#segments.get(sequence);
    if (dated === undefined || this.#segments.has(sequence + 1)) return;
    this.#segments.set(sequence, {
      ...dated,
      until: (await this.#timesOf(name))?.modifiedMs ?? Infinity,
    });
  }

  /** The time before which nothing in the segment was written, or 0. */
  segmentSince(sequence: number): number {
    return this.#segments.get(sequence)?.since ?? 0;
  }

  /** The first entry that the oldest segment can have. */
  get firstIndex(): number {
    return this.#segments.values().next().value?.index ?? 0;
  }

  /** An entry before which all others were written before this time: reading can begin there. */
  firstIndexSince(ms: number): number {
    for (const { until, index } of this.#segments.values()) if (until >= ms) return index;
    return [...this.#segments.values()].at(-1)?.index ?? 0;
  }

  /** The time after which the entry was not written; Infinity if unknown. */
  until(sequence: number, index: number): number {
    let until = this.#segments.get(sequence)?.until ?? Infinity;
    for (const snapshot of this.#snapshots) {
      if (snapshot.index >= index && snapshot.madeMs < until) until = snapshot.madeMs;
    }
    return until;
  }

  /**
   * The time after which everything was written that follows the record of this snapshot in the
   * log, or 0.
   */
  sinceSnapshot(index: number): number {
    const snapshot = this.#snapshots.find((candidate) => candidate.index === index);
    return snapshot?.isCertain === true ? snapshot.madeMs : 0;
  }
}

/** Exported for tests. */
export function dateSegments(
  names: readonly SegmentName[],
  times: readonly (FileTimes | undefined)[],
): DatedSegment[] {
  const dated: DatedSegment[] = [];
  let until = Infinity;
  for (let i = names.length - 1; i >= 0; i--) {
    until = Math.min(until, times[i]?.modifiedMs ?? Infinity);
    const before = i === 0 ? undefined : times[i - 1];
    const isCertain = before !== undefined && isOwnTime(before, times[i]);
    dated.push({
      sequence: names[i]!.sequence,
      index: names[i]!.index,
      since: isCertain ? before.modifiedMs : 0,
      until,
    });
  }
  return dated.reverse();
}

/** Whether `file` was last changed by its server. @param next a file to which the server wrote later */
function isOwnTime(file: FileTimes, next: FileTimes | undefined): boolean {
  if (file.createdMs === 0) return false;
  if (file.createdMs > file.modifiedMs + KEPT_MS) return true;
  if (next === undefined || next.createdMs === 0) return false;
  return (
    next.createdMs + GRAIN_MS < file.modifiedMs && file.modifiedMs + GRAIN_MS < next.modifiedMs
  );
}

async function dateSnapshots(
  disk: Disk,
  folder: string,
  timesOf: ReadFileTimes,
  segments: readonly (FileTimes | undefined)[],
): Promise<DatedSnapshot[]> {
  if ((await disk.stat(folder))?.kind !== "folder") return [];
  const dated: DatedSnapshot[] = [];
  for (const { name } of await disk.list(folder)) {
    const parsed = parseSnapshotName(name);
    const times = parsed === undefined ? undefined : await timesOf(joinPath(folder, name));
    if (parsed === undefined || times === undefined) continue;
    const isCertain = segments.some((segment) => isOwnTime(times, segment));
    dated.push({ index: parsed.index, madeMs: times.modifiedMs, isCertain });
  }
  return dated;
}
