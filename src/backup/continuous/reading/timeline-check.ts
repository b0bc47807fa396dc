/**
 * Checks every object of one timeline for `walnut archive verify`, and works out which of its
 * states can be restored. An object that no identity (private key) decrypts is still compared with
 * its checksum.
 */
import { BackupError, isUnreadable } from "../../service/errors.ts";
import type { BackupDependencies } from "../dependencies.ts";
import type { SnapshotName } from "../format/keys.ts";
import type { TimelineRecord } from "../format/records.ts";
import { noSnapshotError } from "./base-snapshot.ts";
import { checkSnapshot, unpackSnapshot, type DownloadListener } from "./download.ts";
import type { OpenedTimeline } from "./opened-timeline.ts";
import { logProgress, type ProgressListener } from "./progress.ts";
import { asFrameRange, type StoredFrame } from "./timeline.ts";
import { walkFrames } from "./walk.ts";

/**
 * A range of entries, `from` and `to` included. The state after each of them can be restored. The
 * times are in milliseconds since 1970.
 */
export interface RestorableRange {
  readonly from: number;
  readonly to: number;
  readonly fromTime: number;
  readonly toTime: number;
}

/** What the check of a timeline has found. */
export interface TimelineReport {
  readonly record: TimelineRecord;
  /** The complete snapshots, oldest first. */
  readonly snapshots: readonly (SnapshotName & { readonly isIntact: boolean })[];
  /** The stretches of entries without a gap, and the size of their frames. */
  readonly parts: readonly {
    readonly first: number;
    readonly last: number;
    readonly bytes: number;
  }[];
  readonly reachable: readonly RestorableRange[];
  /**
   * The ranges of entries that cannot be read, `low` and `high` included. `high` is undefined if a
   * range reaches the end of the timeline.
   */
  readonly missing: readonly { readonly low: number; readonly high: number | undefined }[];
  /** A sentence for each object that cannot be used. */
  readonly damage: readonly string[];
  /** The number of snapshots and frames that no identity opens. */
  readonly unopened: number;
}

/** A stretch of entries without a gap. `at` is the time of its last entry. */
interface LogPart {
  readonly first: number;
  last: number;
  bytes: number;
  at: number;
}

/**
 * Checks a timeline. If retention removes objects during the check, they look like damage, so the
 * check is then repeated.
 */
export async function checkTimeline(
  dependencies: BackupDependencies,
  opened: OpenedTimeline,
  onProgress: ProgressListener | undefined,
): Promise<TimelineReport> {
  for (;;) {
    const report = await new TimelineCheck(dependencies, opened, onProgress).run();
    const [oldestSnapshot] = report.snapshots;
    if (report.damage.length === 0 || oldestSnapshot === undefined) return report;

    // Retention removes a manifest before anything that its snapshot needs. So the damage is real
    // if the oldest snapshot is still listed.
    const snapshotsNow = await opened.timeline.snapshots();
    if (snapshotsNow.some(({ at }) => at === oldestSnapshot.at)) return report;
  }
}

/** One pass over the objects of a timeline. */
class TimelineCheck {
  readonly #dependencies: BackupDependencies;
  readonly #opened: OpenedTimeline;
  readonly #onProgress: ProgressListener | undefined;

  /** The sentences about damage. A set, because the same object can be read twice. */
  readonly #damage = new Set<string>();
  readonly #parts: LogPart[] = [];
  readonly #missing: TimelineReport["missing"][number][] = [];
  /** How many frames of each object the walk has checked, by the object's key. */
  readonly #checkedFrameCounts = new Map<string, number>();
  #unopenedCount = 0;

  constructor(
    dependencies: BackupDependencies,
    opened: OpenedTimeline,
    onProgress: ProgressListener | undefined,
  ) {
    this.#dependencies = dependencies;
    this.#opened = opened;
    this.#onProgress = onProgress;
  }

  async run(): Promise<TimelineReport> {
    const { timeline } = this.#opened;
    const names = await timeline.snapshots();
    const fault =
      names.length === 0 ? await noSnapshotError(this.#dependencies, timeline) : timeline.fault;
    if (fault !== undefined) this.#damage.add(fault.detail);

    const snapshots = [];
    for (const name of names) {
      const isIntact = await this.#passesOrNotesDamage(this.#checkSnapshot(name));
      snapshots.push({ ...name, isIntact });
    }
    if (names.length > 0) await this.#walkLog(names);
    await this.#checkRemainingObjects();

    return {
      record: timeline.record,
      snapshots,
      parts: this.#parts.map(({ first, last, bytes }) => ({ first, last, bytes })),
      reachable: this.#restorableRanges(snapshots.filter(({ isIntact }) => isIntact)),
      missing: this.#missing,
      damage: [...this.#damage],
      unopened: this.#unopenedCount,
    };
  }

  async #checkSnapshot(name: SnapshotName): Promise<void> {
    const dependencies = this.#dependencies;
    const { timeline } = this.#opened;
    const onBytes: DownloadListener = (progress) =>
      this.#onProgress?.({ phase: "snapshot", ...progress });
    if (await hasKeyFor(unpackSnapshot(dependencies, timeline, name, onBytes))) return;

    await checkSnapshot(dependencies, timeline, name, onBytes);
    this.#unopenedCount++;
  }

  /**
   * Checks the entries of a frame, and returns the last term that is known after it.
   *
   * @param previousTerm the term of the entry before the frame. Terms never decrease within one
   *   history.
   */
  async #checkFrame(frame: StoredFrame, previousTerm = 0): Promise<number> {
    const { first, position } = frame.header;
    const hasEntries = first <= position.index;
    if (!hasEntries) return previousTerm;

    const reading = this.#opened.timeline.entries(frame);
    if (!(await hasKeyFor(reading))) {
      this.#unopenedCount++;
      return previousTerm;
    }

    const entries = await reading;
    const firstTerm = entries[0]!.term;
    if (firstTerm < previousTerm) {
      throw new BackupError(
        "BACKUP_DAMAGED",
        `the term falls from ${previousTerm} to ${firstTerm} at entry ${first}, so the log joins two histories and may lack writes`,
      );
    }
    return entries.at(-1)!.term;
  }

  /** Reads the log from the oldest snapshot to the end, as restores would, and notes its gaps. */
  #walkLog(snapshots: readonly SnapshotName[]): Promise<void> {
    const { timeline, end } = this.#opened;
    const from = snapshots[0]!;
    let term = 0;
    return walkFrames(timeline, {
      from,
      end,
      snapshots,
      onFrame: async (frame) => {
        term = await this.#checkFrame(frame, term);
        this.#noteIntactFrame(frame);
        await this.#onProgress?.(logProgress(frame, from, end));
        return false;
      },
      onGap: ({ error, index, next }) => {
        term = 0;
        this.#damage.add(error.detail);
        this.#missing.push({ low: index + 1, high: next?.index });
      },
    });
  }

  #noteIntactFrame({ key, header, bytes }: StoredFrame): void {
    this.#checkedFrameCounts.set(key, (this.#checkedFrameCounts.get(key) ?? 0) + 1);

    const { index: last, at } = header.position;
    const part = this.#parts.at(-1);
    if (part?.last === header.first - 1) {
      part.last = last;
      part.at = at;
      part.bytes += bytes.length;
    } else {
      this.#parts.push({ first: header.first, last, at, bytes: bytes.length });
    }
  }

  /** Checks the objects of the log that the walk has not read completely. */
  async #checkRemainingObjects(): Promise<void> {
    const { timeline, end } = this.#opened;
    const unmerged = await timeline.allUnmerged();
    const merged = await timeline.merged();
    for (const { key, name } of [...merged, ...unmerged.map(asFrameRange)]) {
      const isAfterEnd = name.first > end.sequence;
      const isChecked = this.#checkedFrameCounts.get(key) === name.last + 1 - name.first;
      if (isAfterEnd || isChecked) continue;
      await this.#passesOrNotesDamage(this.#checkFrames(timeline.framesOf(key, name)));
    }
  }

  async #checkFrames(frames: AsyncIterable<StoredFrame>): Promise<void> {
    for await (const frame of frames) await this.#checkFrame(frame);
  }

  /**
   * Returns the states that can be restored: from each intact snapshot up to the next gap in the
   * log, or to its end.
   */
  #restorableRanges(intactSnapshots: readonly SnapshotName[]): RestorableRange[] {
    const ranges: RestorableRange[] = [];
    for (const { index, at } of intactSnapshots) {
      const isInPreviousRange = index <= (ranges.at(-1)?.to ?? -1);
      if (isInPreviousRange) continue;
      const part = this.#parts.find(({ first, last }) => first <= index + 1 && index < last);
      ranges.push({
        from: index,
        to: part?.last ?? index,
        fromTime: at,
        toTime: Math.max(at, part?.at ?? 0),
      });
    }
    return ranges;
  }

  /** Waits for a check. If the check finds damage, this notes the damage and returns false. */
  async #passesOrNotesDamage(check: Promise<void>): Promise<boolean> {
    try {
      await check;
      return true;
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      this.#damage.add(error.detail);
      return false;
    }
  }
}

/** Waits for the reading of an object. Returns false if it fails because no identity opens it. */
async function hasKeyFor(reading: Promise<unknown>): Promise<boolean> {
  try {
    await reading;
    return true;
  } catch (error) {
    if (error instanceof BackupError && error.code === "BACKUP_WRONG_KEY") return false;
    throw error;
  }
}
