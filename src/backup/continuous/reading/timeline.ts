/**
 * Reads one timeline of a backup. A timeline is a history of one cluster without gaps: some
 * snapshots, and the log after them in frames with consecutive sequence numbers.
 *
 * A frame is first uploaded as an object of its own. Later the upkeep joins runs of frames into a
 * _merged_ object, and removes the single objects. So a frame may be in either place or in both,
 * and may move while it is read.
 *
 * Nothing in the storage is trusted. Each frame is checked for its timeline, its sequence number
 * and its first entry.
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

import {
  inOrder,
  joinParts,
  listNamed,
  maybeRecord,
  missingObjectError,
  undefinedIfUnreadable,
  withUrl,
  type NamedObject,
} from "./objects.ts";
import { findRecord, listManifests } from "./timeline-record.ts";

export type TimelineDependencies = Pick<BackupDependencies, "store" | "codec" | "sha256">;

/**
 * The end of a timeline, as the header of its last frame shows it. Without a frame, it is the
 * timeline's start, with the sequence number 0.
 */
export type Head = Pick<FrameHeader, "sequence" | "position" | "successor" | "cause" | "isForTwin">;

/**
 * A position from which reading begins. The entries up to `index` are known already, and no frame
 * before `sequence` has a later entry. Every `SnapshotName` is a cursor.
 */
export interface Cursor {
  readonly sequence: number;
  readonly index: number;
}

/** A frame, and the key of the object from which it was read. */
export interface StoredFrame extends Frame {
  readonly key: string;
}

/** The sequence numbers of the first and the last frame of an object. */
type FrameRange = Pick<MergedName, "first" | "last">;

/** How far a reader that begins at a snapshot has come. */
type ReadPhase =
  /** All frames so far had only entries that the snapshot has, too. */
  | { readonly kind: "within-snapshot" }
  /**
   * A frame was unreadable before the reader had passed the snapshot. The next readable frame shows
   * whether an entry was lost.
   */
  | { readonly kind: "skipping-damage"; readonly fault: BackupError }
  /** Every further frame is needed. */
  | { readonly kind: "beyond-snapshot" };

/** The state of `#framesInSequence`. The frames `[next, last]` are still to be read. */
interface Scan {
  next: number;
  readonly last: number;
  /** Why the current pass could not read the frame `next`, if an object has that frame. */
  fault: BackupError | undefined;
}

/** Single frames are small, so several are requested at a time. */
const READS_IN_FLIGHT_MAX = 8;
/** How far back `allUnmerged` looks at first. Two passes of upkeep merge fewer frames than this. */
const LOOK_BACK_FRAMES = 1024;

export class Timeline {
  readonly record: TimelineRecord;
  /**
   * Why the stored record cannot be used, if that is so. `record` is then a copy from a manifest,
   * or a placeholder with the cluster ID `UNKNOWN_CLUSTER`.
   */
  readonly fault: BackupError | undefined;
  readonly #dependencies: TimelineDependencies;

  constructor(dependencies: TimelineDependencies, record: TimelineRecord, fault?: BackupError) {
    this.#dependencies = dependencies;
    this.record = record;
    this.fault = fault;
  }

  /** Lists the numbers of the timelines that have a stored record, in ascending order. */
  static async numbers({ store }: TimelineDependencies): Promise<number[]> {
    const records = await listNamed(store, TIMELINES_PREFIX, maybeTimelineOf);
    return records.map(({ name }) => name);
  }

  /**
   * Opens a timeline that is known to exist.
   *
   * @throws BackupError, but not for damage
   */
  static async open(dependencies: TimelineDependencies, number: number): Promise<Timeline> {
    const { record, fault } = await findRecord(dependencies, number);
    return new Timeline(dependencies, record, fault);
  }

  /**
   * Opens the newest timeline. Returns undefined if the storage has neither a record nor a frame.
   *
   * @throws BackupError, but not for damage
   */
  static async maybeNewest(dependencies: TimelineDependencies): Promise<Timeline | undefined> {
    const lastRecorded = (await Timeline.numbers(dependencies)).at(-1) ?? 0;
    const opening = lastRecorded === 0 ? undefined : Timeline.open(dependencies, lastRecorded);
    const [lastWithFrames, recorded] = await Promise.all([
      lastTimelineWithFrames(dependencies, lastRecorded),
      opening,
    ]);

    // A timeline has frames only after its record was written, so frames with a later number show
    // that a record was lost. Without this check, an older state would pass for the newest state.
    if (lastWithFrames > lastRecorded) return Timeline.open(dependencies, lastWithFrames);
    return recorded;
  }

  get number(): number {
    return this.record.number;
  }

  /** Lists the complete snapshots of this timeline, oldest first. */
  async snapshots(): Promise<SnapshotName[]> {
    const snapshots = await listManifests(this.#dependencies, this.number);
    return snapshots.filter(({ shortTimelineId }) => shortTimelineId === shortIdOf(this.record.id));
  }

  /**
   * Reads the manifest of a snapshot.
   *
   * @throws BackupError
   */
  async manifest(name: SnapshotName): Promise<Manifest> {
    const { store } = this.#dependencies;
    const key = manifestKey(this.number, name);
    const manifest = await maybeRecord(store, key, decodeManifest);
    if (manifest === undefined) throw missingObjectError(store, key);
    if (manifest.timeline.id === this.record.id && manifest.index === name.index) return manifest;
    throw withUrl(store, key, damaged("it belongs to another snapshot"));
  }

  /** Lists the merged objects, in the order of their frames. */
  merged(): Promise<NamedObject<MergedName>[]> {
    return listNamed(this.#dependencies.store, prefixOf("merged", this.number), maybeMergedName);
  }

  /**
   * Lists the objects with a single frame, from the sequence number `from` on. In a versioned
   * bucket, each removed frame after `from` slows the listing down.
   */
  unmerged(from: number): Promise<NamedObject<number>[]> {
    const after = from > 1 ? logKey(this.number, from - 1) : undefined;
    const prefix = prefixOf("log", this.number);
    return listNamed(this.#dependencies.store, prefix, maybeSequenceOf, after);
  }

  /**
   * Lists the objects with a single frame, from where upkeep has stopped removing them. It avoids
   * the long run of removed frames before that point, which slows the listing down in a versioned
   * bucket.
   */
  async allUnmerged(): Promise<NamedObject<number>[]> {
    const knownSequence = await this.#knownSequence("oldest");
    for (let lookBack = LOOK_BACK_FRAMES; ; lookBack *= 4) {
      const from = knownSequence - lookBack;
      const objects = await this.unmerged(from);
      // A listing that begins with the very frame that was asked for may have begun too late.
      if (objects[0]?.name !== from) return objects;
    }
  }

  /** Finds the last frame that must exist, according to the listings. That frame may be lost. */
  async end(): Promise<BackupEnd> {
    const knownSequence = await this.#knownSequence("newest");
    const laterObjects = await this.unmerged(knownSequence);
    return { timelineId: this.record.id, sequence: laterObjects.at(-1)?.name ?? knownSequence };
  }

  /**
   * Returns the last frame whose existence follows from the merged objects, and from the oldest or
   * the newest snapshot.
   *
   * The newest frame is never merged, so a frame follows each merged object. The frames before a
   * snapshot count even if they are lost. If a writer used their numbers again, the readers of that
   * snapshot would skip its entries.
   */
  async #knownSequence(whichSnapshot: "oldest" | "newest"): Promise<number> {
    const [merged, snapshots] = await Promise.all([this.merged(), this.snapshots()]);
    const snapshot = whichSnapshot === "oldest" ? snapshots[0] : snapshots.at(-1);
    const beforeSnapshot = snapshot === undefined ? 0 : snapshot.sequence - 1;
    return merged.reduce((last, { name }) => Math.max(last, name.last + 1), beforeSnapshot);
  }

  /**
   * Checks that a reader that has read all frames up to `end` has missed no later frames.
   *
   * A snapshot is completed only after the frames before it. So if the frames do not reach a
   * snapshot, either frames are lost, or the snapshot was taken after `end` was found.
   *
   * @param lastIndex the last entry that the reader has reached
   * @throws BackupError, with `BACKUP_DAMAGED` if frames are lost
   */
  async checkEnd(end: BackupEnd, snapshot: Cursor, lastIndex: number): Promise<void> {
    const afterEnd = end.sequence + 1;
    if (snapshot.sequence === afterEnd) await this.#checkNumbersNotReused(end, lastIndex);

    const reachesSnapshot = snapshot.sequence <= afterEnd && snapshot.index <= lastIndex;
    if (reachesSnapshot) return;
    const hasGrown = (await this.end()).sequence > end.sequence;
    if (!hasGrown) {
      throw missingObjectError(this.#dependencies.store, logKey(this.number, afterEnd));
    }
  }

  /**
   * Checks that the last frame up to `end` has no entries after `lastIndex`. After the loss of the
   * newest frames, a writer of an earlier release uses their numbers again. A reader that begins at
   * the snapshot would silently miss those entries.
   */
  async #checkNumbersNotReused(end: BackupEnd, lastIndex: number): Promise<void> {
    const objects = await this.allUnmerged();
    const lastObject = objects.findLast(({ name }) => name <= end.sequence);
    if (lastObject === undefined) return;

    const frame = await this.#maybeSingleFrame(lastObject.name).catch(undefinedIfUnreadable);
    if (frame === undefined || frame.header.position.index <= lastIndex) return;
    const clause = `it has entries after ${lastIndex}, but its number is from before the snapshot`;
    throw withUrl(this.#dependencies.store, frame.key, damaged(clause));
  }

  /**
   * Reads the header of the frame at an end of the timeline.
   *
   * @throws BackupError
   */
  async head({ sequence }: Pick<BackupEnd, "sequence">): Promise<Head> {
    if (sequence === 0) return { sequence, position: this.record.start, successor: undefined };
    const { position, successor, cause, isForTwin } = (await this.frame(sequence)).header;
    return { sequence, position, successor, cause, isForTwin };
  }

  /**
   * Reads a frame that still has an object of its own.
   *
   * @throws BackupError
   */
  async frame(sequence: number): Promise<StoredFrame> {
    const frame = await this.#maybeSingleFrame(sequence);
    if (frame === undefined) {
      throw missingObjectError(this.#dependencies.store, logKey(this.number, sequence));
    }
    return frame;
  }

  /**
   * Reads the frames that have entries after `from.index`, up to `end`, and checks that their
   * entries follow each other without a gap. The first frame may also have earlier entries.
   *
   * @throws BackupError, after it has yielded all frames before the fault
   */
  async *frames(from: Cursor, end: BackupEnd): AsyncGenerator<StoredFrame> {
    let lastIndex = from.index;
    for await (const frame of this.#framesFrom(from, end.sequence)) {
      const { first, position } = frame.header;
      const hasNewEntries = position.index > lastIndex;

      // Until the first frame with new entries, frames may overlap with the snapshot.
      const mayOverlap = lastIndex === from.index;
      if (mayOverlap && !hasNewEntries) continue;
      const follows = mayOverlap ? first <= lastIndex + 1 : first === lastIndex + 1;
      if (!follows) throw this.gapBefore(frame, lastIndex);

      if (hasNewEntries) yield frame;
      lastIndex = position.index;
    }
  }

  /** Returns the error for a frame that does not begin right after the entry `index`. */
  gapBefore({ key, header }: StoredFrame, index: number): BackupError {
    const clause = `it begins with entry ${header.first}, and ${index + 1} is needed`;
    return withUrl(this.#dependencies.store, key, damaged(clause));
  }

  /**
   * Decrypts, decompresses and decodes the entries of a frame.
   *
   * @throws BackupError `BACKUP_DAMAGED`, `BACKUP_WRONG_KEY`
   */
  async entries({ header, payload, key }: StoredFrame): Promise<Entry[]> {
    const { codec, store } = this.#dependencies;
    try {
      const plain = await joinParts(codec.unpack([payload], header.isEncrypted), header.plainBytes);
      return decodeEntries(header, plain);
    } catch (error) {
      throw withUrl(store, key, error);
    }
  }

  /**
   * Reads the frames from a cursor on, and skips damage that costs no entry.
   *
   * The first frames after a snapshot's cursor may have only entries that the snapshot has, too. So
   * an unreadable frame there is skipped, if the next readable frame shows that it had no later
   * entry.
   */
  async *#framesFrom(from: Cursor, lastSequence: number): AsyncGenerator<StoredFrame> {
    let nextSequence = from.sequence;
    let phase: ReadPhase = { kind: "within-snapshot" };
    for (;;) {
      try {
        for await (const frame of this.#framesInSequence(nextSequence, lastSequence)) {
          const { sequence, first, position, successor } = frame.header;
          const isSeal = successor !== undefined;
          const skippedFault: BackupError | undefined =
            phase.kind === "skipping-damage" ? phase.fault : undefined;
          if (position.index > from.index || isSeal) {
            phase = { kind: "beyond-snapshot" };
          }

          if (skippedFault !== undefined) {
            // A seal, the empty frame that ends a timeline, proves nothing, because its writer may
            // not have read the damaged frame either.
            const mayHaveLostEntries = first > from.index + 1 || isSeal;
            if (mayHaveLostEntries) throw skippedFault;
            if (phase.kind !== "beyond-snapshot") phase = { kind: "within-snapshot" };
          }

          nextSequence = sequence + 1;
          yield frame;
        }
        return;
      } catch (error) {
        if (!isUnreadable(error) || phase.kind === "beyond-snapshot") throw error;

        // Go on with the next object. If entries turn out to be lost, the first fault is reported.
        const fault: BackupError = phase.kind === "skipping-damage" ? phase.fault : error;
        phase = { kind: "skipping-damage", fault };
        nextSequence = await this.#firstListedAfter(nextSequence);
        if (nextSequence > lastSequence) throw fault;
      }
    }
  }

  /** Returns the first frame of the next object after a frame, or `Infinity` if there is none. */
  async #firstListedAfter(sequence: number): Promise<number> {
    const [single] = await this.unmerged(sequence + 1);
    const merged = (await this.merged()).find(({ name }) => name.first > sequence);
    return Math.min(single?.name ?? Infinity, merged?.name.first ?? Infinity);
  }

  /**
   * Reads the frames `[first, last]` in passes. Each pass takes what it can from the merged
   * objects, and then from the single objects.
   *
   * A frame that is missing may have been merged since the listing, and a frame that is damaged may
   * be in another object, too. So only a whole repeated pass without progress is a failure.
   */
  async *#framesInSequence(first: number, last: number): AsyncGenerator<StoredFrame> {
    const scan: Scan = { next: first, last, fault: undefined };
    let nextAfterPreviousPass = 0;
    while (scan.next <= last) {
      scan.fault = undefined;
      yield* this.#mergedFrames(scan);
      yield* this.#singleFrames(scan);
      if (scan.next === nextAfterPreviousPass) throw this.#errorOfStuckScan(scan);
      nextAfterPreviousPass = scan.next;
    }
  }

  #errorOfStuckScan({ next, fault }: Scan): BackupError {
    return fault ?? missingObjectError(this.#dependencies.store, logKey(this.number, next));
  }

  /** Advances a scan for as long as a merged object has the next frame. */
  async *#mergedFrames(scan: Scan): AsyncGenerator<StoredFrame> {
    for (const { key, name } of await this.merged()) {
      if (scan.next < name.first || scan.next > name.last) continue;
      try {
        for await (const frame of this.framesOf(key, name, scan.next)) {
          yield frame;
          scan.fault = undefined;
          scan.next++;
          if (scan.next > scan.last) return;
        }
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        // Damage after the object's last frame has cost nothing.
        if (scan.next <= name.last) scan.fault = error;
      }
    }
  }

  /** Advances a scan for as long as the next frame has an object of its own. */
  async *#singleFrames(scan: Scan): AsyncGenerator<StoredFrame> {
    const frames = inOrder(range(scan.next, scan.last), READS_IN_FLIGHT_MAX, (sequence) =>
      this.#maybeSingleFrame(sequence),
    );
    try {
      for await (const frame of frames) {
        if (frame === undefined) return;
        yield frame;
        scan.next++;
      }
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      scan.fault = error;
    }
  }

  /**
   * Reads a frame from its own object, or returns undefined if that does not exist. The object is
   * read to its end, so that bytes after the frame count as damage.
   */
  async #maybeSingleFrame(sequence: number): Promise<StoredFrame | undefined> {
    const key = logKey(this.number, sequence);
    let onlyFrame: StoredFrame | undefined;
    for await (const frame of this.framesOf(key, { first: sequence, last: sequence })) {
      onlyFrame = frame;
    }
    return onlyFrame;
  }

  /**
   * Reads the frames of one object, and checks that they are the frames `first` to `last` of this
   * timeline. It yields nothing if the object does not exist.
   *
   * @param from the first frame to yield. Earlier frames are skipped, and may be damaged.
   * @throws BackupError, after it has yielded all frames before the fault
   */
  async *framesOf(
    key: string,
    { first, last }: FrameRange,
    from = first,
  ): AsyncGenerator<StoredFrame> {
    const { store, sha256 } = this.#dependencies;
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

/** Describes an object with a single frame as a merged object is described, by a range of frames. */
export function asFrameRange({ key, name }: NamedObject<number>): {
  key: string;
  name: FrameRange;
} {
  return { key, name: { first: name, last: name } };
}

/**
 * Returns the number of the last timeline that has frames, if that is `lastRecorded` or a later
 * timeline. Otherwise it returns 0.
 *
 * The listing starts at a recent frame of `lastRecorded`, and not after that timeline. A listing
 * that starts after the last key is slow in MinIO, which then passes over all delete markers.
 */
async function lastTimelineWithFrames(
  dependencies: TimelineDependencies,
  lastRecorded: number,
): Promise<number> {
  const { store } = dependencies;
  const [merged, snapshots] = await Promise.all([
    listNamed(store, prefixOf("merged", lastRecorded), maybeMergedName),
    listManifests(dependencies, lastRecorded),
  ]);
  const lastMerged = merged.at(-1)?.name.last ?? 0;
  // The listing should still include the last frame before the snapshot.
  const beforeSnapshot = (snapshots.at(-1)?.sequence ?? 0) - 2;
  const after = logKey(lastRecorded, Math.max(lastMerged, beforeSnapshot));
  const frames = await listNamed(store, "log/", maybeTimelineOf, after);
  return frames.at(-1)?.name ?? 0;
}

/** Yields the numbers from `first` to `last`, both included. */
function* range(first: number, last: number): Generator<number> {
  for (let number = first; number <= last; number++) yield number;
}

/** Reads the head of a timeline. If the last frame is lost or damaged, it returns that error. */
export function headOrFault(timeline: Timeline, end: BackupEnd): Promise<Head | BackupError> {
  return timeline.head(end).catch((error: unknown) => {
    if (isUnreadable(error)) return error;
    throw error;
  });
}

/**
 * Opens the newest timeline of a backup that must exist.
 *
 * @throws BackupError, with `BACKUP_NOT_FOUND` if there is no backup
 */
export async function mustHaveTimeline(dependencies: TimelineDependencies): Promise<Timeline> {
  const timeline = await Timeline.maybeNewest(dependencies);
  if (timeline === undefined) throw noBackupError(dependencies.store.url);
  return timeline;
}

/** Returns the error for a URL at which there is no backup. */
export function noBackupError(url: string): BackupError {
  const fileHint = /^file:/i.test(url)
    ? "; for a data directory or the directory of an archive, leave out file://"
    : "";
  return new BackupError(
    "BACKUP_NOT_FOUND",
    `there is no backup at ${url}: use the URL that was given to --backup-url or --to${fileHint}`,
  );
}
