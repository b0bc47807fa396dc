/**
 * Reads one timeline: a history of one cluster without gaps. Nothing in the store is trusted: each frame is checked for its timeline, its
 * number and its first entry. A writer may add, merge and remove objects meanwhile.
 */
import type { Entry } from "../../../base/proto/raft.js";
import { BackupError, isUnreadable, type BackupEnd } from "../../../server/backup/index.js";
import type { BackupDependencies } from "../dependencies.js";
import { decodeEntries } from "../format/entries.js";
import { damaged, splitFrames, type Frame } from "../format/frame.js";
import {
  folderOf,
  logKey,
  manifestKey,
  maybeMergedName,
  maybeSequenceOf,
  maybeSnapshotName,
  maybeTimelineOf,
  ownerOf,
  timelineKey,
  TIMELINES_FOLDER,
  type MergedName,
  type SnapshotName,
} from "../format/keys.js";
import {
  decodeManifest,
  decodeTimelineRecord,
  type Manifest,
  type Position,
  type TimelineRecord,
} from "../format/records.js";
import type { StoredObject } from "../object-store.js";
import { inOrder, joinParts, listNamed, maybeRecord, missing, withUrl } from "./objects.js";

export type TimelineDependencies = Pick<BackupDependencies, "store" | "codec" | "sha256">;

/** The last frame; the timeline's start, with the sequence 0, if there is none. */
export interface Head {
  readonly sequence: number;
  readonly position: Position;
  /** Set if the timeline is sealed. */
  readonly successor: string | undefined;
  readonly cause?: TimelineRecord["cause"] | undefined;
}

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

export class Timeline {
  readonly record: TimelineRecord;
  readonly #d: TimelineDependencies;

  constructor(d: TimelineDependencies, record: TimelineRecord) {
    this.#d = d;
    this.record = record;
  }

  /** The numbers of all timelines, ascending. */
  static async numbers({ store }: TimelineDependencies): Promise<number[]> {
    return (await listNamed(store, TIMELINES_FOLDER, maybeTimelineOf)).map(({ name }) => name);
  }

  /** @throws BackupError */
  static async open(d: TimelineDependencies, number: number): Promise<Timeline> {
    const key = timelineKey(number);
    const record = await maybeRecord(d.store, key, decodeTimelineRecord);
    if (record === undefined) throw missing(d.store, key);
    if (record.number !== number) throw withUrl(d.store, key, damaged(`it is the record of timeline ${record.number}`));
    return new Timeline(d, record);
  }

  /** Undefined only if there is no backup at all. @throws BackupError, also for objects of a timeline whose record is missing */
  static async maybeNewest(d: TimelineDependencies): Promise<Timeline | undefined> {
    const newest = (await Timeline.numbers(d)).at(-1);
    // A timeline has frames only after its record was written. Without this check, the loss of a record would make an older state the newest.
    const after = newest === undefined ? undefined : `${folderOf("log", newest)}~`;
    for await (const { key } of d.store.list("log/", after)) {
      if (maybeSequenceOf(key) !== undefined) return Timeline.open(d, maybeTimelineOf(key)!);
    }
    return newest === undefined ? undefined : Timeline.open(d, newest);
  }

  get number(): number {
    return this.record.number;
  }

  /** The complete snapshots, oldest first. */
  async snapshots(): Promise<SnapshotName[]> {
    const all = await listNamed(this.#d.store, folderOf("snapshots", this.number), maybeSnapshotName);
    return all
      .map(({ name }) => name)
      .filter(({ isManifest, owner }) => isManifest && owner === ownerOf(this.record.id))
      .sort((a, b) => a.index - b.index || a.at - b.at);
  }

  /** @throws BackupError */
  async manifest(name: SnapshotName): Promise<Manifest> {
    const { store } = this.#d;
    const key = manifestKey(this.number, name);
    const manifest = await maybeRecord(store, key, decodeManifest);
    if (manifest === undefined) throw missing(store, key);
    if (manifest.timelineId === this.record.id && manifest.index === name.index) return manifest;
    throw withUrl(store, key, damaged("it belongs to another snapshot"));
  }

  merged(): Promise<(StoredObject & { readonly name: MergedName })[]> {
    return listNamed(this.#d.store, folderOf("merged", this.number), maybeMergedName);
  }

  /** The objects with one frame, by its sequence. */
  unmerged(from = 1): Promise<(StoredObject & { readonly name: number })[]> {
    const after = from > 1 ? logKey(this.number, from - 1) : undefined;
    return listNamed(this.#d.store, folderOf("log", this.number), maybeSequenceOf, after);
  }

  /** The last frame that there must be, by the listings. The newest frame is never merged, so one follows each merged object. */
  async end(): Promise<BackupEnd> {
    const afterMerged = (await this.merged()).reduce((last, { name }) => Math.max(last, name.last + 1), 0);
    const sequence = Math.max(afterMerged, (await this.unmerged(afterMerged)).at(-1)?.name ?? 0);
    return { timelineId: this.record.id, sequence };
  }

  /** @throws BackupError */
  async head({ sequence }: Pick<BackupEnd, "sequence">): Promise<Head> {
    if (sequence === 0) return { sequence, position: this.record.start, successor: undefined };
    const { position, successor, cause } = (await this.frame(sequence)).header;
    return { sequence, position, successor, cause };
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
    for await (const frame of this.#framesInSequence(from.sequence, end.sequence)) {
      const { first, position } = frame.header;
      if (position.index <= index && index === from.index) continue;
      if (index === from.index ? first > index + 1 : first !== index + 1)
        throw withUrl(this.#d.store, frame.key, damaged(`it begins with entry ${first}, and ${index + 1} is needed`));
      if (position.index > index) yield frame;
      index = position.index;
    }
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

  async *#framesInSequence(first: number, last: number): AsyncGenerator<StoredFrame> {
    let next = first;
    // A frame that is missing may have been merged since the listing, so it counts as missing only if a new listing does not help.
    for (let stuckAt = 0; next <= last; stuckAt = next) {
      for (const { key, name } of await this.merged()) {
        if (next < name.first || next > name.last) continue;
        for await (const frame of this.#framesOf(key, name)) {
          if (frame.header.sequence < next) continue;
          yield frame;
          if (++next > last) return;
        }
      }
      for await (const frame of inOrder(range(next, last), READS_IN_FLIGHT_MAX, (at) => this.#maybeFrame(at))) {
        if (frame === undefined) break;
        yield frame;
        next++;
      }
      if (next === stuckAt) throw missing(this.#d.store, logKey(this.number, next));
    }
  }

  async #maybeFrame(sequence: number): Promise<StoredFrame | undefined> {
    let found: StoredFrame | undefined;
    for await (const frame of this.#framesOf(logKey(this.number, sequence), { first: sequence, last: sequence }))
      found = frame;
    return found;
  }

  /** None if the object does not exist. */
  async *#framesOf(key: string, { first, last }: Pick<MergedName, "first" | "last">): AsyncGenerator<StoredFrame> {
    const { store, sha256 } = this.#d;
    const parts = await store.read(key);
    if (parts === undefined) return;
    let next = first;
    try {
      for await (const frame of splitFrames(parts, sha256)) {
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
  throw new BackupError(
    "BACKUP_NOT_FOUND",
    `there is no backup at ${d.store.url}: name the URL of --backup-url or --to`,
  );
}
