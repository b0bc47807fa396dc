/** What only the leader does for the timeline that it writes: snapshots, upkeep and rehearsals. */
import { formatDuration } from "../../../base/go-duration.js";
import {
  BackupError,
  isUnreadable,
  type BackupSource,
  type Rehearsal,
  type SourceStatus,
} from "../../../server/backup/index.js";
import type { BackupDependencies } from "../dependencies.js";
import { rehearsalKey, timelineKey } from "../format/keys.js";
import { decodeRehearsal, decodeTimelineRecord, encodeRecord } from "../format/records.js";
import { maybeRecord } from "../reading/objects.js";
import type { Timeline } from "../reading/timeline.js";
import type { Chain } from "./chain.js";
import { isRehearsalDue, isSnapshotDue, type LastSnapshot } from "./decide-due.js";
import type { BackupOptions } from "./options.js";
import { rehearse } from "./rehearsal.js";
import type { Scratch } from "./scratch.js";
import { commitSnapshot, copySource, uploadSnapshot, type DatabaseCopy, type Place } from "./snapshots.js";
import type { Tasks } from "./tasks.js";
import { Upkeep } from "./upkeep.js";
import { Work } from "./work.js";

/** The writer of the log. */
export interface ChainHolder {
  /** Undefined while it attaches. */
  readonly chain: Chain | undefined;
  /** The store is not as it thinks. */
  attachAgain(): void;
  onSnapshotUploaded(bytes: number): void;
}

export interface KeeperDependencies extends BackupDependencies {
  readonly options: BackupOptions;
  readonly source: BackupSource;
  readonly tasks: Tasks;
  readonly scratch: Scratch;
  readonly holder: ChainHolder;
}

type PlacedCopy = DatabaseCopy & { readonly place: Place };

export class Keeper {
  readonly timeline: Timeline;
  /** Undefined before it was read; `null` if there is none that can be relied on. */
  snapshot: LastSnapshot | null | undefined;
  rehearsal: Rehearsal | undefined;
  readonly #d: KeeperDependencies;
  readonly #work: Work;
  readonly #upkeep: Upkeep;
  /** The last pass, on the monotonic clock, and the head then. */
  #pass = { at: -Infinity, sweptAt: -Infinity, sequence: 0, hasMore: true };
  /** A copy whose upload has failed. */
  #copy: PlacedCopy | undefined;
  #failedRehearsals = 0;

  constructor(d: KeeperDependencies, timeline: Timeline) {
    this.#d = d;
    this.timeline = timeline;
    this.#work = new Work(d.clock, d.options.bytesPerSecondMax);
    this.#upkeep = new Upkeep(d, d.options);
  }

  /** Begins what is due. */
  onTick(status: SourceStatus, { head }: Chain): void {
    const { clock, options, tasks } = this.#d;
    const sincePass = clock.now() - this.#pass.at;
    const hasWork = this.#pass.hasMore || head.sequence !== this.#pass.sequence;
    if (sincePass >= (hasWork ? options.upkeepMs : options.snapshotMsMax))
      tasks.begin("upkeep", () => this.#keepUp(head.sequence));
    // They share the room for one copy of `db`.
    if (this.snapshot === undefined || tasks.isRunning("snapshot") || tasks.isRunning("rehearsal")) return;
    const now = clock.wallNow();
    if (isSnapshotDue(this.snapshot, head.position, status.databaseBytes, now, options)) {
      tasks.begin("snapshot", () => this.#takeSnapshot(status));
    } else if (isRehearsalDue(this.rehearsal, this.#failedRehearsals, this.timeline.record.start.at, now, options)) {
      tasks.begin("rehearsal", () => this.#rehearse(status));
    }
  }

  /** Cancels its tasks. */
  end(): void {
    const { tasks, scratch } = this.#d;
    this.#work.cancel();
    for (const task of ["snapshot", "upkeep", "rehearsal"] as const) tasks.forget(task);
    if (this.#copy !== undefined) void scratch.remove(this.#copy.path);
  }

  async #keepUp(sequence: number): Promise<void> {
    const { clock, options, holder, log } = this.#d;
    if (!(await this.#checkRecord()) || (await this.timeline.end()).sequence < sequence) holder.attachAgain();
    else if (sequence === this.#pass.sequence && this.snapshot !== undefined) holder.attachAgain(); // an idle writer would not notice a seal
    await this.#readLast();
    const { hasMore, damage } = await this.#upkeep.run(this.timeline, this.#work.pace);
    for (const { sequence: at, error } of damage) {
      log.warn("an object of the backup cannot be merged", { error: error.message });
      if (this.snapshot && this.snapshot.sequence <= at) this.snapshot = null; // only a later one leads past it
    }
    let { sweptAt } = this.#pass;
    if (clock.now() - sweptAt >= Math.min(options.snapshotMsMax, options.keepMs ?? Infinity)) {
      await this.#upkeep.sweep();
      sweptAt = clock.now();
    }
    this.#pass = { at: clock.now(), sweptAt, sequence, hasMore };
  }

  /** Writes the timeline's record again if it was lost. Returns false if it is that of another backup. */
  async #checkRecord(): Promise<boolean> {
    const { store, log } = this.#d;
    const { record } = this.timeline;
    const key = timelineKey(record.number);
    const found = await maybeRecord(store, key, decodeTimelineRecord).catch(undefinedIfUnreadable);
    if (found !== undefined) return found.id === record.id;
    log.warn("the record of the backup's timeline is missing or damaged, and is written again", {
      timeline: record.number,
    });
    const bytes = encodeRecord(record);
    await store.write(key, [bytes], bytes.length);
    return true;
  }

  /** An earlier leader may have done these, and the objects may have been removed since. */
  async #readLast(): Promise<void> {
    const { store, codec } = this.#d;
    const { timeline, snapshot: known } = this;
    const name = (await timeline.snapshots()).at(-1);
    if (known === null || (known !== undefined && name?.at === known.at)) return;
    const manifest = name && (await timeline.manifest(name).catch(undefinedIfUnreadable));
    this.rehearsal ??= await maybeRecord(store, rehearsalKey(timeline.number), decodeRehearsal).catch(
      undefinedIfUnreadable,
    );
    if (this.snapshot !== known) return; // one was committed meanwhile
    this.snapshot = name && manifest?.isEncrypted === codec.encrypts ? { ...name, logBytes: manifest.logBytes } : null;
  }

  async #takeSnapshot(status: SourceStatus): Promise<void> {
    const d = this.#d;
    const began = d.clock.now();
    const copy = await this.#freshCopy(status);
    const uploaded = await uploadSnapshot(d, this.timeline.record, copy, copy.place, this.#work.pace);
    // The log vouches for the snapshot: it could not have been written by another cluster with this ID.
    await this.#untilDurable(copy.index);
    await commitSnapshot(d, uploaded);
    this.snapshot = { ...uploaded.name, logBytes: copy.place.logBytes };
    this.#copy = undefined;
    await d.scratch.remove(copy.path);
    d.holder.onSnapshotUploaded(uploaded.manifest.bytes);
    const { index, revision } = copy;
    d.log.info("uploaded a snapshot", {
      index,
      revision,
      bytes: uploaded.manifest.bytes,
      took: formatDuration(d.clock.now() - began),
    });
  }

  async #freshCopy({ databaseBytes }: SourceStatus): Promise<PlacedCopy> {
    const { clock, options, scratch, source } = this.#d;
    if (this.#copy !== undefined && clock.wallNow() - this.#copy.at < options.snapshotMsMin) return this.#copy;
    if (this.#copy !== undefined) await scratch.remove(this.#copy.path);
    this.#copy = undefined;
    const path = await scratch.pathFor(databaseBytes);
    try {
      const copy = await copySource(this.#d, source, path, this.#work.pace);
      const place = await (await this.#untilDurable(0)).placeAfter(copy.index);
      this.#work.check();
      return (this.#copy = { ...copy, place });
    } catch (error) {
      await scratch.remove(path);
      throw error;
    }
  }

  async #rehearse({ databaseBytes }: SourceStatus): Promise<void> {
    const { clock, log, scratch, source } = this.#d;
    const began = clock.now();
    const database = await scratch.pathFor(databaseBytes);
    const untilDurable = async (index: number): Promise<void> => void (await this.#untilDurable(index));
    try {
      const result = await rehearse(this.#d, {
        source,
        timeline: this.timeline,
        database,
        untilDurable,
        pace: this.#work.pace,
      });
      this.#failedRehearsals = 0;
      log.info("rehearsed a restore", { ...result, took: formatDuration(clock.now() - began) });
      await this.#noteRehearsal(result);
    } catch (error) {
      if (!isUnreadable(error) && !(error instanceof BackupError && error.code === "BACKUP_DIFFERS")) throw error;
      this.#failedRehearsals++;
      this.snapshot = null;
      await this.#noteRehearsal({ outcome: "failed", index: 0 });
      error.addAdvice("A new snapshot is uploaded");
      throw error;
    } finally {
      await scratch.remove(database);
    }
  }

  async #noteRehearsal(result: Omit<Rehearsal, "at">): Promise<void> {
    const { clock, store } = this.#d;
    this.rehearsal = { ...result, at: Math.floor(clock.wallNow()) };
    const bytes = encodeRecord(this.rehearsal);
    await store.write(rehearsalKey(this.timeline.number), [bytes], bytes.length);
  }

  async #untilDurable(index: number): Promise<Chain> {
    for (const { holder, options } = this.#d; ; await this.#work.pause(options.uploadMs / 4)) {
      this.#work.check();
      const { chain } = holder;
      if (chain !== undefined && chain.head.position.index >= index) return chain;
    }
  }
}

function undefinedIfUnreadable(error: unknown): undefined {
  if (isUnreadable(error)) return undefined;
  throw error;
}
