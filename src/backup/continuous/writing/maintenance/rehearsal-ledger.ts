/**
 * Keeps the record of the backup's rehearsals (trial restores) in the bucket, where the next leader
 * finds it.
 *
 * A rehearsal that gets its member killed would do the same to each next leader, and a killed
 * member can record nothing. So a rehearsal is marked as unfinished before it begins, and the mark
 * postpones the next one. A member that outlives its rehearsal takes the mark back, also if it has
 * lost the leadership or is stopping. The next leader may read the record before that, so it reads
 * a marked record again, and reports only a mark that stays.
 */
import { formatDuration } from "../../../../base/go/go-values.ts";
import type { Rehearsal } from "../../../service/contract.ts";
import { BackupError } from "../../../service/errors.ts";
import type { BackupDependencies } from "../../dependencies.ts";
import { rehearsalKey } from "../../format/keys.ts";
import {
  decodeRehearsal,
  type RehearsalRecord,
  type UnfinishedRehearsals,
} from "../../format/records.ts";
import { maybeRecord, undefinedIfUnreadable, writeRecord } from "../../reading/objects.ts";
import type { BackupTiming } from "../options.ts";
import { pauseAfterUnfinished } from "./decide-due.ts";

/** The previous leader has this many upload intervals to take its mark back. */
const WITHDRAWAL_INTERVALS = 10;

/** What this leader knows of the mark that it found in the bucket. */
type FoundMark =
  /** The record has not been read yet. */
  | { readonly kind: "unread" }
  /** The member that wrote the mark may still take it back. The time is on the monotonic clock. */
  | { readonly kind: "fresh"; readonly firstSeenAt: number }
  /** The mark has stayed, and was reported. */
  | { readonly kind: "reported" }
  /** There was no mark, or this leader has written the record since. */
  | { readonly kind: "none" };

export class RehearsalLedger {
  readonly #timing: BackupTiming;
  readonly #dependencies: BackupDependencies;
  readonly #key: string;

  #lastRehearsal: Rehearsal | undefined;
  #unfinished: UnfinishedRehearsals | undefined;
  #foundMark: FoundMark = { kind: "unread" };
  /** The write of this leader's own mark. It is defined while the rehearsal runs. */
  #markWrite: Promise<void> | undefined;
  /** The record for a rehearsal that has ended, until it is written. */
  #unsavedRecord: RehearsalRecord | undefined;

  constructor(timelineNumber: number, timing: BackupTiming, dependencies: BackupDependencies) {
    this.#timing = timing;
    this.#dependencies = dependencies;
    this.#key = rehearsalKey(timelineNumber);
  }

  /** The last rehearsal that had an outcome. */
  get lastRehearsal(): Rehearsal | undefined {
    return this.#lastRehearsal;
  }

  /** The unfinished rehearsals of earlier leaders, or of earlier processes of this member. */
  get unfinished(): UnfinishedRehearsals | undefined {
    return this.#unfinished;
  }

  /**
   * Reads the record, unless no other leader can change it any more.
   *
   * @throws BackupError
   */
  async refresh(): Promise<void> {
    const before = this.#foundMark;
    if (before.kind === "none") return;
    const { store } = this.#dependencies;
    const record = await maybeRecord(store, this.#key, decodeRehearsal).catch(
      undefinedIfUnreadable,
    );
    // A rehearsal that has begun meanwhile makes the record out of date.
    if (this.#foundMark !== before) return;

    const { at, outcome, index, unfinished } = record ?? {};
    if (at !== undefined && outcome !== undefined && index !== undefined) {
      this.#lastRehearsal = { at, outcome, index };
    }
    this.#unfinished = unfinished;
    if (unfinished === undefined) {
      this.#foundMark = { kind: "none" };
    } else {
      this.#onMarkFound(unfinished);
    }
  }

  /**
   * Marks a rehearsal as unfinished. The rehearsal may begin when this resolves.
   *
   * @throws BackupError
   */
  onBeginning(): Promise<void> {
    const { clock, store } = this.#dependencies;
    this.#foundMark = { kind: "none" };
    this.#unsavedRecord = undefined;
    const unfinished = {
      count: (this.#unfinished?.count ?? 0) + 1,
      at: Math.floor(clock.wallNow()),
    };
    const record: RehearsalRecord = { ...this.#lastRehearsal, unfinished };
    this.#markWrite = writeRecord(store, this.#key, record);
    return this.#markWrite;
  }

  /** Records the outcome of the rehearsal. */
  async onOutcome(result: Omit<Rehearsal, "at">): Promise<void> {
    this.#markWrite = undefined;
    this.#unfinished = undefined;
    this.#lastRehearsal = { ...result, at: Math.floor(this.#dependencies.clock.wallNow()) };
    this.#unsavedRecord = this.#lastRehearsal;
    await this.#trySave();
  }

  /** Takes the mark back, if a rehearsal has ended without an outcome, or is being canceled. */
  async onAbandoned(): Promise<void> {
    const markWrite = this.#markWrite;
    this.#markWrite = undefined;
    if (markWrite !== undefined) {
      // The rehearsal reports a failure of that write. The mark may have been stored all the same.
      await Promise.allSettled([markWrite]);
      this.#unsavedRecord = { ...this.#lastRehearsal, unfinished: this.#unfinished };
    }
    await this.#trySave();
  }

  /** Leaves the record as it is, even if it has this leader's mark. */
  dropPendingWrites(): void {
    this.#markWrite = undefined;
    this.#unsavedRecord = undefined;
  }

  /**
   * Writes the record, if an earlier write of it has failed or is still due.
   *
   * @throws BackupError
   */
  async save(): Promise<void> {
    const record = this.#unsavedRecord;
    if (record === undefined) return;
    await writeRecord(this.#dependencies.store, this.#key, record);
    if (this.#unsavedRecord === record) this.#unsavedRecord = undefined;
  }

  async #trySave(): Promise<void> {
    try {
      await this.save();
    } catch (error) {
      // Upkeep tries again, and reports the error. After the last attempt of a former leader, the
      // mark stays and postpones the next rehearsal.
      if (!(error instanceof BackupError)) throw error;
    }
  }

  /** Warns once about a mark that its writer has had time to take back. */
  #onMarkFound(unfinished: UnfinishedRehearsals): void {
    const { clock, log } = this.#dependencies;
    const mark = this.#foundMark;
    if (mark.kind === "unread") this.#foundMark = { kind: "fresh", firstSeenAt: clock.now() };
    if (mark.kind !== "fresh") return;
    if (clock.now() - mark.firstSeenAt < WITHDRAWAL_INTERVALS * this.#timing.uploadMs) return;

    this.#foundMark = { kind: "reported" };
    if (this.#timing.rehearsalMs === undefined) return;
    log.warn(
      "the last rehearsal of a restore never ended, so the next one is postponed. If its member was killed for lack of memory, give the members more",
      {
        unfinished: unfinished.count,
        pause: formatDuration(pauseAfterUnfinished(unfinished, this.#timing)),
      },
    );
  }
}
