/**
 * Reads one timeline: a history of one cluster without gaps. Nothing in the store is trusted: each frame is checked for its timeline, its
 * number and its first entry. A writer may add, merge and remove objects meanwhile.
 */
import type { Entry } from "../../../base/proto/raft.js";
import { BackupError, isUnreadable, type BackupEnd } from "../../service/index.js";
import type { BackupDependencies } from "../dependencies.js";
import { decodeEntries } from "../format/entries.js";
import { damaged, splitFrames, splitFramesFrom, type Frame } from "../format/frame.js";
import {
  folderOf,
  logKey,
  manifestKey,
  maybeMergedName,
  maybeSequenceOf,
  maybeTimelineOf,
  ownerOf,
  TIMELINES_FOLDER,
  type MergedName,
  type SnapshotName,
} from "../format/keys.js";
import { decodeManifest, type FrameHeader, type Manifest, type TimelineRecord } from "../format/records.js";
import type { StoredObject } from "../object-store.js";
import { inOrder, joinParts, listNamed, maybeRecord, missing, undefinedIfUnreadable, withUrl } from "./objects.js";
import { findRecord, listManifests } from "./timeline-record.js";

export type TimelineDependencies = Pick<BackupDependencies, "store" | "codec" | "sha256">;

/** The last frame; the timeline's start, with the sequence 0, if there is none. */
export type Head = Pick<FrameHeader, "sequence" | "position" | "successor" | "cause" | "isForTwin">;

/** Where reading begins: no frame before `sequence` has an entry after `index`. A `SnapshotName` is one. */
export interface Cursor {
  readonly sequence: number;
  readonly index: number;
}

/** A frame, and the object that has it. */
export interface StoredFrame extends Frame {
  readonly key: string;
}

const READS_IN_FLIGHT_MAX = 8;
/** More frames than two passes of upkeep merge. */
const LOOK_BACK_FRAMES = 1024;

export class Timeline {
  readonly record: TimelineRecord;
  /** Set if the stored record cannot be used. `record` is then a copy from a manifest, or what the frames show. */
  readonly fault: BackupError | undefined;
  readonly #d: TimelineDependencies;

  constructor(d: TimelineDependencies, record: TimelineRecord, fault?: BackupError) {
    this.#d = d;
    this.record = record;
    this.fault = fault;
  }

  /** The numbers of all timelines, ascending. */
  static async numbers({ store }: TimelineDependencies): Promise<number[]> {
    return (await listNamed(store, TIMELINES_FOLDER, maybeTimelineOf)).map(({ name }) => name);
  }

  /** For a timeline that is known to exist. @throws BackupError, but not for damage */
  static async open(d: TimelineDependencies, number: number): Promise<Timeline> {
    const { record, fault } = await findRecord(d, number);
    return new Timeline(d, record, fault);
  }

  /** Undefined only if there is no backup at all. @throws BackupError, but not for damage */
  static async maybeNewest(d: TimelineDependencies): Promise<Timeline | undefined> {
    const newest = (await Timeline.numbers(d)).at(-1) ?? 0;
    const opening = newest === 0 ? undefined : Timeline.open(d, newest);
    const [logged, recorded] = await Promise.all([lastWithFrames(d, newest), opening]);
    // A timeline has frames only after its record was written. Without this check, the loss of a record would make an older state the newest.
    return logged > newest ? Timeline.open(d, logged) : recorded;
  }

  get number(): number {
    return this.record.number;
  }

  /** The complete snapshots, oldest first. */
  async snapshots(): Promise<SnapshotName[]> {
    return (await listManifests(this.#d, this.number)).filter(({ owner }) => owner === ownerOf(this.record.id));
  }

  /** @throws BackupError */
  async manifest(name: SnapshotName): Promise<Manifest> {
    const { store } = this.#d;
    const key = manifestKey(this.number, name);
    const manifest = await maybeRecord(store, key, decodeManifest);
    if (manifest === undefined) throw missing(store, key);
    if (manifest.timeline.id === this.record.id && manifest.index === name.index) return manifest;
    throw withUrl(store, key, damaged("it belongs to another snapshot"));
  }

  merged(): Promise<(StoredObject & { readonly name: MergedName })[]> {
    return listNamed(this.#d.store, folderOf("merged", this.number), maybeMergedName);
  }

  /** The objects with one frame, by its sequence. In a versioned bucket, each removed frame after `from` slows the listing. */
  unmerged(from: number): Promise<(StoredObject & { readonly name: number })[]> {
    const after = from > 1 ? logKey(this.number, from - 1) : undefined;
    return listNamed(this.#d.store, folderOf("log", this.number), maybeSequenceOf, after);
  }

  /** The objects with one frame, from where upkeep has stopped removing them. */
  async allUnmerged(): Promise<(StoredObject & { readonly name: number })[]> {
    const known = await this.#knownSequence(0);
    for (let back = LOOK_BACK_FRAMES; ; back *= 4) {
      const frames = await this.unmerged(known - back);
      if (frames[0]?.name !== known - back) return frames;
    }
  }

  /** The last frame that there must be, by the listings. */
  async end(): Promise<BackupEnd> {
    const known = await this.#knownSequence(-1);
    return { timelineId: this.record.id, sequence: (await this.unmerged(known)).at(-1)?.name ?? known };
  }

  /**
   * The last frame that the merged objects and one snapshot show. The newest frame is never merged, so one follows each merged object. The frames
   * before a snapshot count even if they are lost: later entries under their numbers would be skipped by readers of that snapshot.
   */
  async #knownSequence(snapshotAt: 0 | -1): Promise<number> {
    const [merged, snapshots] = await Promise.all([this.merged(), this.snapshots()]);
    const beforeSnapshot = (snapshots.at(snapshotAt)?.sequence ?? 1) - 1;
    return merged.reduce((last, { name }) => Math.max(last, name.last + 1), beforeSnapshot);
  }

  /**
   * A snapshot is committed after the frames before it. If the frames up to `end` do not reach it, they are lost or the snapshot is newer than `end`.
   *
   * @param index the last entry that was found
   * @throws BackupError
   */
  async checkEnd(end: BackupEnd, snapshot: Cursor, index: number): Promise<void> {
    if (snapshot.sequence === end.sequence + 1) await this.#checkNotReused(end, index);
    if (snapshot.sequence <= end.sequence + 1 && snapshot.index <= index) return;
    if ((await this.end()).sequence <= end.sequence)
      throw missing(this.#d.store, logKey(this.number, end.sequence + 1));
  }

  /** After the loss of the newest frames, a writer of an earlier release uses their numbers again. */
  async #checkNotReused(end: BackupEnd, index: number): Promise<void> {
    const last = (await this.allUnmerged()).findLast(({ name }) => name <= end.sequence);
    const frame = last && (await this.#maybeFrame(last.name).catch(undefinedIfUnreadable));
    const reuse = `it has entries after ${index}, but its number is from before the snapshot`;
    if (frame && frame.header.position.index > index) throw withUrl(this.#d.store, frame.key, damaged(reuse));
  }

  /** @throws BackupError */
  async head({ sequence }: Pick<BackupEnd, "sequence">): Promise<Head> {
    if (sequence === 0) return { sequence, position: this.record.start, successor: undefined };
    const { position, successor, cause, isForTwin } = (await this.frame(sequence)).header;
    return { sequence, position, successor, cause, isForTwin };
  }

  /** A frame that was not merged and removed yet. @throws BackupError */
  async frame(sequence: number): Promise<StoredFrame> {
    const frame = await this.#maybeFrame(sequence);
    if (frame === undefined) throw missing(this.#d.store, logKey(this.number, sequence));
    return frame;
  }

  /**
   * The frames that have entries after `from.index`, without a gap. The first may also have earlier ones.
   *
   * @throws BackupError, after all frames before the fault
   */
  async *frames(from: Cursor, end: BackupEnd): AsyncGenerator<StoredFrame> {
    let { index } = from;
    for await (const frame of this.#framesFrom(from, end.sequence)) {
      const { first, position } = frame.header;
      if (position.index <= index && index === from.index) continue;
      if (index === from.index ? first > index + 1 : first !== index + 1) throw this.gapBefore(frame, index);
      if (position.index > index) yield frame;
      index = position.index;
    }
  }

  /** The error for a frame that does not follow this entry. */
  gapBefore({ key, header }: StoredFrame, index: number): BackupError {
    return withUrl(this.#d.store, key, damaged(`it begins with entry ${header.first}, and ${index + 1} is needed`));
  }

  /** @throws BackupError `BACKUP_DAMAGED`, `BACKUP_WRONG_KEY` */
  async entries({ header, payload, key }: StoredFrame): Promise<Entry[]> {
    const { codec, store } = this.#d;
    try {
      return decodeEntries(header, await joinParts(codec.unpack([payload], header.isEncrypted), header.plainBytes));
    } catch (error) {
      throw withUrl(store, key, error);
    }
  }

  /** The first frames after a snapshot's position may have only entries that the snapshot has. Their loss costs nothing. */
  async *#framesFrom(from: Cursor, last: number): AsyncGenerator<StoredFrame> {
    let fault: BackupError | undefined;
    let isNeeded = false;
    for (let next = from.sequence; ;) {
      try {
        for await (const frame of this.#framesInSequence(next, last)) {
          const { sequence, first, position, successor } = frame.header;
          const followsFault = fault !== undefined && !isNeeded;
          // A seal after a damaged frame does not know that frame's entries.
          isNeeded ||= position.index > from.index || successor !== undefined;
          if (followsFault && (first > from.index + 1 || successor !== undefined)) throw fault!;
          [fault, next] = [undefined, sequence + 1];
          yield frame;
        }
        return;
      } catch (error) {
        if (!isUnreadable(error) || isNeeded) throw error;
        fault ??= error;
        next = await this.#firstListedAfter(next);
        if (next > last) throw fault;
      }
    }
  }

  /** The first frame of the next object; `Infinity` if there is none. */
  async #firstListedAfter(sequence: number): Promise<number> {
    const [single] = await this.unmerged(sequence + 1);
    const merged = (await this.merged()).find(({ name }) => name.first > sequence);
    return Math.min(single?.name ?? Infinity, merged?.name.first ?? Infinity);
  }

  async *#framesInSequence(first: number, last: number): AsyncGenerator<StoredFrame> {
    let next = first;
    // A frame that is missing may have been merged since the listing, so it counts as missing only if a new listing does not help. One that is
    // damaged may be in another object, too.
    for (let stuckAt = 0; next <= last; stuckAt = next) {
      let fault: BackupError | undefined;
      for (const { key, name } of await this.merged()) {
        if (next < name.first || next > name.last) continue;
        try {
          for await (const frame of this.framesOf(key, name, next)) {
            yield frame;
            fault = undefined;
            if (++next > last) return;
          }
        } catch (error) {
          if (!isUnreadable(error)) throw error;
          if (next <= name.last) fault = error;
        }
      }
      try {
        for await (const frame of inOrder(range(next, last), READS_IN_FLIGHT_MAX, (at) => this.#maybeFrame(at))) {
          if (frame === undefined) break;
          yield frame;
          next++;
        }
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        fault = error;
      }
      if (next === stuckAt) throw fault ?? missing(this.#d.store, logKey(this.number, next));
    }
  }

  async #maybeFrame(sequence: number): Promise<StoredFrame | undefined> {
    let found: StoredFrame | undefined;
    for await (found of this.framesOf(logKey(this.number, sequence), { first: sequence, last: sequence }));
    return found;
  }

  /**
   * The frames of one object; none if it does not exist.
   *
   * @param from earlier frames are skipped, and may be damaged
   * @throws BackupError, after all frames before the fault
   */
  async *framesOf(
    key: string,
    { first, last }: Pick<MergedName, "first" | "last">,
    from = first,
  ): AsyncGenerator<StoredFrame> {
    const { store, sha256 } = this.#d;
    const parts = await store.read(key);
    if (parts === undefined) return;
    let next = from;
    try {
      const frames =
        from === first
          ? splitFrames(parts, sha256)
          : splitFramesFrom(parts, sha256, { timelineId: this.record.id, sequence: from });
      for await (const frame of frames) {
        const { timelineId, sequence } = frame.header;
        if (timelineId !== this.record.id) throw damaged("it belongs to another backup");
        if (sequence !== next || next++ > last) throw damaged(`it is out of order: it has frame ${sequence}`);
        yield { ...frame, key };
      }
      if (next <= last) throw damaged(`it is truncated before frame ${next}`);
    } catch (error) {
      throw withUrl(store, key, error);
    }
  }
}

/** The listing starts at a recent frame, because MinIO passes all delete markers for one that starts after its last key. */
async function lastWithFrames(d: TimelineDependencies, newest: number): Promise<number> {
  const merging = listNamed(d.store, folderOf("merged", newest), maybeMergedName);
  const [merged, snapshots] = await Promise.all([merging, listManifests(d, newest)]);
  const after = logKey(newest, Math.max(merged.at(-1)?.name.last ?? 0, (snapshots.at(-1)?.sequence ?? 0) - 2));
  return (await listNamed(d.store, "log/", maybeTimelineOf, after)).at(-1)?.name ?? 0;
}

function* range(first: number, last: number): Generator<number> {
  for (let at = first; at <= last; at++) yield at;
}

/** The head, or why it cannot be read. */
export function headOrFault(timeline: Timeline, end: BackupEnd): Promise<Head | BackupError> {
  return timeline.head(end).catch((error: unknown) => {
    if (isUnreadable(error)) return error;
    throw error;
  });
}

/** @throws BackupError `BACKUP_NOT_FOUND` */
export async function mustHaveTimeline(d: TimelineDependencies): Promise<Timeline> {
  const timeline = await Timeline.maybeNewest(d);
  if (timeline !== undefined) return timeline;
  throw noBackup(d.store.url);
}

export function noBackup(url: string): BackupError {
  const other = /^file:/i.test(url) ? "; for a data directory or the folder of an archive, leave out file://" : "";
  return new BackupError(
    "BACKUP_NOT_FOUND",
    `there is no backup at ${url}: use the URL that was given to --backup-url or --to${other}`,
  );
}
