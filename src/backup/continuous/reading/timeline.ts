/**
 * Reads one timeline: a history of one cluster without gaps. Nothing in the store is trusted: each
 * frame is checked for its timeline, its number and its first entry. A writer may add, merge and
 * remove objects meanwhile.
 */
import type { Entry } from "../../../base/proto/raft.ts";
import type { BackupEnd } from "../../service/contract.ts";
import { BackupError, isUnreadable } from "../../service/errors.ts";
import type { BackupDependencies } from "../dependencies.ts";
import { decodeEntries } from "../format/entries.ts";
import { damaged, splitFrames, splitFramesFrom, type Frame } from "../format/frame.ts";
import {
  prefixOf,
  logKey,
  manifestKey,
  maybeMergedName,
  maybeSequenceOf,
  maybeTimelineOf,
  shortIdOf,
  TIMELINES_PREFIX,
  type MergedName,
  type SnapshotName,
} from "../format/keys.ts";
import {
  decodeManifest,
  type FrameHeader,
  type Manifest,
  type TimelineRecord,
} from "../format/records.ts";
import type { StoredObject } from "../object-store.ts";
import {
  inOrder,
  joinParts,
  listNamed,
  maybeRecord,
  missing,
  undefinedIfUnreadable,
  withUrl,
} from "./objects.ts";
import { findRecord, listManifests } from "./timeline-record.ts";

export type TimelineDependencies = Pick<BackupDependencies, "store" | "codec" | "sha256">;

/** The last frame; the timeline's start, with the sequence 0, if there is none. */
export type Head = Pick<FrameHeader, "sequence" | "position" | "successor" | "cause" | "isForTwin">;

/**
 * Where reading begins: no frame before `sequence` has an entry after `index`. A `SnapshotName` is
 * one.
 */
export interface Cursor {
  readonly sequence: number;
  readonly index: number;
}

/** A frame, and the object that has it. */
export interface StoredFrame extends Frame {
  readonly key: string;
}

/** How far a reader that begins at a snapshot has come. */
type Reading =
  /** All frames so far had only entries that the snapshot has. */
  | { readonly kind: "within-snapshot" }
  /**
   * Some of those frames cannot be read. The next readable one shows whether that has cost an
   * entry.
   */
  | { readonly kind: "passing-over"; readonly fault: BackupError }
  /** Every further frame is needed. */
  | { readonly kind: "beyond-snapshot" };

/** The frames `[next, last]` are still to be read. */
interface Progress {
  next: number;
  readonly last: number;
  /** Why the current pass could not read the frame `next`, if an object has it. */
  fault: BackupError | undefined;
}

const READS_IN_FLIGHT_MAX = 8;
/** More frames than two passes of upkeep merge. */
const LOOK_BACK_FRAMES = 1024;

export class Timeline {
  readonly record: TimelineRecord;
  /**
   * Set if the stored record cannot be used. `record` is then a copy from a manifest, or what the
   * frames show.
   */
  readonly fault: BackupError | undefined;
  readonly #d: TimelineDependencies;

  constructor(d: TimelineDependencies, record: TimelineRecord, fault?: BackupError) {
    this.#d = d;
    this.record = record;
    this.fault = fault;
  }

  /** The numbers of all timelines, ascending. */
  static async numbers({ store }: TimelineDependencies): Promise<number[]> {
    return (await listNamed(store, TIMELINES_PREFIX, maybeTimelineOf)).map(({ name }) => name);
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
    // A timeline has frames only after its record was written. Without this check, the loss of a
    // record would make an older state the newest.
    return logged > newest ? Timeline.open(d, logged) : recorded;
  }

  get number(): number {
    return this.record.number;
  }

  /** The complete snapshots, oldest first. */
  async snapshots(): Promise<SnapshotName[]> {
    return (await listManifests(this.#d, this.number)).filter(
      ({ shortTimelineId }) => shortTimelineId === shortIdOf(this.record.id),
    );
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
    return listNamed(this.#d.store, prefixOf("merged", this.number), maybeMergedName);
  }

  /**
   * The objects with one frame, by its sequence. In a versioned bucket, each removed frame after
   * `from` slows the listing.
   */
  unmerged(from: number): Promise<(StoredObject & { readonly name: number })[]> {
    const after = from > 1 ? logKey(this.number, from - 1) : undefined;
    return listNamed(this.#d.store, prefixOf("log", this.number), maybeSequenceOf, after);
  }

  /** The objects with one frame, from where upkeep has stopped removing them. */
  async allUnmerged(): Promise<(StoredObject & { readonly name: number })[]> {
    const known = await this.#knownSequence("oldest");
    // A listing that begins with the very frame that was asked for may have begun too late.
    for (let lookBack = LOOK_BACK_FRAMES; ; lookBack *= 4) {
      const from = known - lookBack;
      const frames = await this.unmerged(from);
      if (frames[0]?.name !== from) return frames;
    }
  }

  /** The last frame that there must be, by the listings. */
  async end(): Promise<BackupEnd> {
    const known = await this.#knownSequence("newest");
    const later = await this.unmerged(known);
    return { timelineId: this.record.id, sequence: later.at(-1)?.name ?? known };
  }

  /**
   * The last frame that the merged objects and one snapshot show. The newest frame is never merged,
   * so one follows each merged object. The frames before a snapshot count even if they are lost:
   * later entries under their numbers would be skipped by readers of that snapshot.
   */
  async #knownSequence(which: "oldest" | "newest"): Promise<number> {
    const [merged, snapshots] = await Promise.all([this.merged(), this.snapshots()]);
    const snapshot = which === "oldest" ? snapshots[0] : snapshots.at(-1);
    const beforeSnapshot = snapshot === undefined ? 0 : snapshot.sequence - 1;
    return merged.reduce((last, { name }) => Math.max(last, name.last + 1), beforeSnapshot);
  }

  /**
   * A snapshot is committed after the frames before it. If the frames up to `end` do not reach it,
   * they are lost or the snapshot is newer than `end`.
   *
   * @param index the last entry that was found
   * @throws BackupError
   */
  async checkEnd(end: BackupEnd, snapshot: Cursor, index: number): Promise<void> {
    const afterEnd = end.sequence + 1;
    if (snapshot.sequence === afterEnd) await this.#checkNotReused(end, index);
    const reachesSnapshot = snapshot.sequence <= afterEnd && snapshot.index <= index;
    if (reachesSnapshot) return;
    const hasGrown = (await this.end()).sequence > end.sequence;
    if (!hasGrown) throw missing(this.#d.store, logKey(this.number, afterEnd));
  }

  /** After the loss of the newest frames, a writer of an earlier release uses their numbers again. */
  async #checkNotReused(end: BackupEnd, index: number): Promise<void> {
    const last = (await this.allUnmerged()).findLast(({ name }) => name <= end.sequence);
    if (last === undefined) return;
    const frame = await this.#maybeFrame(last.name).catch(undefinedIfUnreadable);
    if (frame === undefined || frame.header.position.index <= index) return;
    const reuse = `it has entries after ${index}, but its number is from before the snapshot`;
    throw withUrl(this.#d.store, frame.key, damaged(reuse));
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
   * The frames that have entries after `from.index`, without a gap. The first may also have earlier
   * ones.
   *
   * @throws BackupError, after all frames before the fault
   */
  async *frames(from: Cursor, end: BackupEnd): AsyncGenerator<StoredFrame> {
    let reached = from.index;
    for await (const frame of this.#framesFrom(from, end.sequence)) {
      const { first, position } = frame.header;
      const hasNewEntries = position.index > reached;
      // Until the first frame with new entries, frames may overlap with the snapshot.
      const mayOverlap = reached === from.index;
      if (mayOverlap && !hasNewEntries) continue;
      const follows = mayOverlap ? first <= reached + 1 : first === reached + 1;
      if (!follows) throw this.gapBefore(frame, reached);
      if (hasNewEntries) yield frame;
      reached = position.index;
    }
  }

  /** The error for a frame that does not follow this entry. */
  gapBefore({ key, header }: StoredFrame, index: number): BackupError {
    return withUrl(
      this.#d.store,
      key,
      damaged(`it begins with entry ${header.first}, and ${index + 1} is needed`),
    );
  }

  /** @throws BackupError `BACKUP_DAMAGED`, `BACKUP_WRONG_KEY` */
  async entries({ header, payload, key }: StoredFrame): Promise<Entry[]> {
    const { codec, store } = this.#d;
    try {
      const plain = await joinParts(codec.unpack([payload], header.isEncrypted), header.plainBytes);
      return decodeEntries(header, plain);
    } catch (error) {
      throw withUrl(store, key, error);
    }
  }

  /**
   * The first frames after a snapshot's position may have only entries that the snapshot has. Their
   * loss costs nothing, so an unreadable one is passed over, if the next readable frame shows that
   * no later entry was in it.
   */
  async *#framesFrom(from: Cursor, last: number): AsyncGenerator<StoredFrame> {
    let next = from.sequence;
    let state: Reading = { kind: "within-snapshot" };
    for (;;) {
      try {
        for await (const frame of this.#framesInSequence(next, last)) {
          const { sequence, first, position, successor } = frame.header;
          const isSeal = successor !== undefined;
          // A seal after a damaged frame does not know that frame's entries.
          const mayFollowLoss = first > from.index + 1 || isSeal;
          const before: Reading = state;
          if (position.index > from.index || isSeal) state = { kind: "beyond-snapshot" };
          if (before.kind === "passing-over" && mayFollowLoss) throw before.fault;
          if (state.kind === "passing-over") state = { kind: "within-snapshot" };
          next = sequence + 1;
          yield frame;
        }
        return;
      } catch (error) {
        if (!isUnreadable(error) || state.kind === "beyond-snapshot") throw error;
        const fault: BackupError = state.kind === "passing-over" ? state.fault : error;
        state = { kind: "passing-over", fault };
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

  /**
   * Reads the frames `[first, last]` in passes: first from the merged objects, then from the single
   * ones. A frame that is missing may have been merged since the listing, and one that is damaged
   * may be in another object, too. So only a whole pass without progress is a failure.
   */
  async *#framesInSequence(first: number, last: number): AsyncGenerator<StoredFrame> {
    const progress: Progress = { next: first, last, fault: undefined };
    let nextAfterPreviousPass = 0;
    while (progress.next <= last) {
      progress.fault = undefined;
      yield* this.#mergedFrames(progress);
      yield* this.#singleFrames(progress);
      if (progress.next === nextAfterPreviousPass) throw this.#stuck(progress);
      nextAfterPreviousPass = progress.next;
    }
  }

  #stuck({ next, fault }: Progress): BackupError {
    return fault ?? missing(this.#d.store, logKey(this.number, next));
  }

  /** Advances as far as merged objects have the next frame. */
  async *#mergedFrames(progress: Progress): AsyncGenerator<StoredFrame> {
    for (const { key, name } of await this.merged()) {
      if (progress.next < name.first || progress.next > name.last) continue;
      try {
        for await (const frame of this.framesOf(key, name, progress.next)) {
          yield frame;
          progress.fault = undefined;
          progress.next++;
          if (progress.next > progress.last) return;
        }
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        // Damage after the object's last frame has cost nothing.
        if (progress.next <= name.last) progress.fault = error;
      }
    }
  }

  /** Advances as far as the next frame has an object of its own. */
  async *#singleFrames(progress: Progress): AsyncGenerator<StoredFrame> {
    const sequences = range(progress.next, progress.last);
    try {
      for await (const frame of inOrder(sequences, READS_IN_FLIGHT_MAX, (sequence) =>
        this.#maybeFrame(sequence),
      )) {
        if (frame === undefined) return;
        yield frame;
        progress.next++;
      }
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      progress.fault = error;
    }
  }

  /** Reads the object to its end, so that bytes after its frame count as damage. */
  async #maybeFrame(sequence: number): Promise<StoredFrame | undefined> {
    const key = logKey(this.number, sequence);
    let found: StoredFrame | undefined;
    for await (const frame of this.framesOf(key, { first: sequence, last: sequence })) {
      found = frame;
    }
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
        if (sequence !== next || sequence > last) {
          throw damaged(`it is out of order: it has frame ${sequence}`);
        }
        next++;
        yield { ...frame, key };
      }
      if (next <= last) throw damaged(`it is truncated before frame ${next}`);
    } catch (error) {
      throw withUrl(store, key, error);
    }
  }
}

/**
 * The listing starts at a recent frame, because MinIO passes all delete markers for one that starts
 * after its last key.
 */
async function lastWithFrames(d: TimelineDependencies, newest: number): Promise<number> {
  const merging = listNamed(d.store, prefixOf("merged", newest), maybeMergedName);
  const [merged, snapshots] = await Promise.all([merging, listManifests(d, newest)]);
  const lastMerged = merged.at(-1)?.name.last ?? 0;
  // The listing should still include the last frame before the snapshot.
  const beforeSnapshot = (snapshots.at(-1)?.sequence ?? 0) - 2;
  const after = logKey(newest, Math.max(lastMerged, beforeSnapshot));
  const timelines = await listNamed(d.store, "log/", maybeTimelineOf, after);
  return timelines.at(-1)?.name ?? 0;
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
  const other = /^file:/i.test(url)
    ? "; for a data directory or the folder of an archive, leave out file://"
    : "";
  return new BackupError(
    "BACKUP_NOT_FOUND",
    `there is no backup at ${url}: use the URL that was given to --backup-url or --to${other}`,
  );
}
