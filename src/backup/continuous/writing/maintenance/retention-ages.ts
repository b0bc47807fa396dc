/**
 * Counts the ages of snapshots in running time (`format/age-marks.ts`), and keeps them in the
 * bucket, so that each leader continues the count.
 *
 * An age must never be too high, or retention would remove objects too early. So a writer adds only
 * its own running time since it has read the ages. That holds whatever two writers overwrite, and
 * also if the object is lost.
 *
 * A leader whose term ends between two passes of upkeep has added nothing, so frequent elections
 * could stop retention. Therefore each member goes on counting as a follower. When it leads again,
 * it raises the stored ages to its own count.
 */
import type { BackupDependencies } from "../../dependencies.ts";
import { advanceMarks, maybeExpiredMark } from "../../format/age-marks.ts";
import { RETENTION_KEY } from "../../format/keys.ts";
import { decodeRetention, type RetentionMark, type TimelineRecord } from "../../format/records.ts";
import { maybeRecord, undefinedIfUnreadable, writeRecord } from "../../reading/objects.ts";

/** The marks, with their ages `at` a time of the monotonic clock. */
interface Count {
  readonly marks: readonly RetentionMark[];
  readonly at: number;
}

export class RetentionAges {
  readonly #dependencies: BackupDependencies;
  readonly #keepMs: number;
  /** The result of the last `advance`. */
  #lastCount: Count | undefined;
  /** Whether another leader may have changed the stored marks since this member read them. */
  #mustRead = true;

  constructor(dependencies: BackupDependencies, keepMs: number) {
    this.#dependencies = dependencies;
    this.#keepMs = keepMs;
  }

  /** The mark of the newest snapshot that is known to be older than the retention time. */
  get expired(): RetentionMark | undefined {
    return maybeExpiredMark(this.#lastCount?.marks ?? [], this.#keepMs);
  }

  /** Call it when another member may become the leader. */
  onTermEnded(): void {
    this.#mustRead = true;
  }

  /**
   * Adds the running time since the last call, marks the newest snapshot, and stores the marks if
   * they have changed.
   *
   * @param index the last entry of the timeline's newest complete snapshot
   * @throws BackupError
   */
  async advance(
    { number: timeline, id: timelineId }: TimelineRecord,
    index: number,
  ): Promise<void> {
    const { store, clock } = this.#dependencies;
    const storedMarks = this.#mustRead ? await this.#read() : this.#lastCount!.marks;
    const now = clock.now();
    const agedMarks = withOwnAges(storedMarks, this.#ownMarksAt(now));

    const lastMark = storedMarks.at(-1);
    const isMarked = lastMark?.timelineId === timelineId && lastMark.index === index;
    const newMark = isMarked ? undefined : { timeline, timelineId, index, ageMs: 0 };
    const marks = advanceMarks(agedMarks, 0, newMark, this.#keepMs);
    this.#lastCount = { marks, at: now };
    this.#mustRead = false;

    const hasChanged = JSON.stringify(marks) !== JSON.stringify(storedMarks);
    if (hasChanged) await writeRecord(store, RETENTION_KEY, { marks });
  }

  /** Returns the marks that this member has counted, with their ages at this time. */
  #ownMarksAt(now: number): RetentionMark[] {
    if (this.#lastCount === undefined) return [];
    const { marks, at } = this.#lastCount;
    return advanceMarks(marks, now - at, undefined, this.#keepMs);
  }

  /** Reads the stored marks. If they are lost or damaged, the count begins anew. */
  async #read(): Promise<readonly RetentionMark[]> {
    const { store } = this.#dependencies;
    const record = await maybeRecord(store, RETENTION_KEY, decodeRetention).catch(
      undefinedIfUnreadable,
    );
    return record?.marks ?? [];
  }
}

/** Raises the stored ages to this member's count. Both are lower bounds, so the higher age holds. */
function withOwnAges(
  storedMarks: readonly RetentionMark[],
  ownMarks: readonly RetentionMark[],
): RetentionMark[] {
  return storedMarks.map((mark) => {
    const ownMark = ownMarks.find(
      ({ timelineId, index }) => timelineId === mark.timelineId && index === mark.index,
    );
    return { ...mark, ageMs: Math.max(mark.ageMs, ownMark?.ageMs ?? 0) };
  });
}
