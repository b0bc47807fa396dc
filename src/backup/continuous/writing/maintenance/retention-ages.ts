/**
 * Keeps the ages for retention in the store, so that each leader continues the count. A writer adds only its own running time since it has read
 * them. So whatever two writers overwrite, and if the object is lost, an age is never too high.
 */
import { advanceMarks, maybeExpiredMark } from "../../format/age-marks.js";
import type { BackupDependencies } from "../../dependencies.js";
import { RETENTION_KEY } from "../../format/keys.js";
import { decodeRetention, type RetentionMark, type TimelineRecord } from "../../format/records.js";
import { maybeRecord, undefinedIfUnreadable, writeRecord } from "../../reading/objects.js";

export class RetentionAges {
  readonly #d: BackupDependencies;
  readonly #keepMs: number;
  /** The marks, and up to when they are counted, on the monotonic clock. */
  #counted: { readonly marks: readonly RetentionMark[]; readonly at: number } | undefined;

  constructor(d: BackupDependencies, keepMs: number) {
    this.#d = d;
    this.#keepMs = keepMs;
  }

  /** The newest snapshot that is known to be older than the retention time. */
  get expired(): RetentionMark | undefined {
    return maybeExpiredMark(this.#counted?.marks ?? [], this.#keepMs);
  }

  /** @param index the last entry of the timeline's newest complete snapshot @throws BackupError */
  async advance({ number: timeline, id: timelineId }: TimelineRecord, index: number): Promise<void> {
    const { store, clock } = this.#d;
    const before = (this.#counted ??= { marks: await this.#read(), at: clock.now() });
    const [last, at] = [before.marks.at(-1), clock.now()];
    const added =
      last?.timelineId === timelineId && last.index === index ? undefined : { timeline, timelineId, index, ageMs: 0 };
    const marks = advanceMarks(before.marks, at - before.at, added, this.#keepMs);
    this.#counted = { marks, at };
    if (JSON.stringify(marks) !== JSON.stringify(before.marks)) await writeRecord(store, RETENTION_KEY, { marks });
  }

  async #read(): Promise<readonly RetentionMark[]> {
    return (await maybeRecord(this.#d.store, RETENTION_KEY, decodeRetention).catch(undefinedIfUnreadable))?.marks ?? [];
  }
}
