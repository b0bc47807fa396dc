/**
 * One scan of the history serves many watchers that are behind, and these often need the same
 * events: they watch the same keys, with the same options, from the same revision on. Such watchers
 * form a batch. The scan finds and stores each event once for the whole batch, and so the event is
 * also encoded only once.
 */
import { WATCH_SCAN_BYTES_MAX } from "../../../../base/limits.ts";
import { eventFieldSize } from "../../../../base/proto/fast/watch-responses.ts";
import type { CooperativeTask } from "../../../../base/cooperative-task.ts";
import type { TextKeyRange } from "../../key-index/key-index.ts";
import { PackedEvents } from "../packed-events.ts";
import type { WatchEvent } from "../watch-event.ts";
import type { Watcher } from "../watcher.ts";

/** A loop that only sorts watchers into groups pauses after this many watchers. */
export const WATCHERS_PER_STEP = 4_096;

/**
 * Events that are larger than this in total are encoded into blocks (`PackedEvents`), however few
 * they are.
 */
const UNPACKED_BYTES_MAX = WATCH_SCAN_BYTES_MAX / 2;

/** The number of combinations of the three options in `optionBitsOf`. */
const OPTION_COMBINATIONS = 8;

/** Why a scan has dropped the events of a batch. */
export type DropReason =
  /** The events do not fit into memory beside those of the other batches. A later scan retries. */
  | { readonly kind: "postponed" }
  /**
   * While `revision` was read, the events of this batch alone have exceeded the memory that a
   * watcher's events may take (`WatchLimits.batchBytesMax`).
   */
  | { readonly kind: "tooLarge"; readonly revision: number };

export class WatcherBatch {
  readonly range: TextKeyRange;
  /** The first revision whose events the batch needs. */
  readonly nextRevision: number;
  /** The first watcher stands for all of them wherever their options matter. */
  readonly watchers: [Watcher, ...Watcher[]];
  /** The events found so far. */
  events: WatchEvent[] | PackedEvents = [];
  /** The encoded size of the events that were added. */
  bytes = 0;
  /** Undefined unless the events were dropped. The scan then adds no more events to the batch. */
  dropReason: DropReason | undefined;
  /** Whether an event's previous key-value could not be read. `events` then has only that event. */
  #isUnreadable = false;

  constructor(firstWatcher: Watcher, nextRevision = firstWatcher.nextRevision) {
    this.range = firstWatcher.range;
    this.nextRevision = nextRevision;
    this.watchers = [firstWatcher];
  }

  /** Whether a watcher needs the same events, given that it has the same `range.key` and options. */
  matches(watcher: Watcher): boolean {
    return watcher.range.end === this.range.end && watcher.nextRevision === this.nextRevision;
  }

  /** Whether the batch takes events of this revision. */
  needsRevision(revision: number): boolean {
    return this.nextRevision <= revision && this.dropReason === undefined;
  }

  /**
   * Adds an event, and returns its encoded size. Returns 0 if the previous key-value of this event,
   * or of an earlier event, could not be read.
   *
   * @param unpackedEventsMax the events are packed when there are more than this many
   */
  add(event: WatchEvent, unpackedEventsMax: number): number {
    if (this.#isUnreadable) return 0;
    const { withPrevious } = this.watchers[0].options;

    let size: number;
    try {
      size = event.size(withPrevious);
    } catch {
      // The previous key-value cannot be read. Encoding the event throws the same error when it is
      // sent, which ends the stream with the reason.
      this.#isUnreadable = true;
      this.events = [event];
      return 0;
    }
    this.bytes += size;

    if (this.events instanceof PackedEvents) {
      this.events.add(event, withPrevious);
    } else {
      this.events.push(event);
      const isLarge = this.events.length > unpackedEventsMax || this.bytes > UNPACKED_BYTES_MAX;
      if (isLarge) this.maybePack();
    }
    return size;
  }

  /**
   * Packs the events and returns them. Unlike event objects, packed events keep no page of `db` in
   * memory. Returns undefined if the previous key-value of an event could not be read.
   */
  maybePack(): PackedEvents | undefined {
    if (this.#isUnreadable) return undefined;
    if (this.events instanceof PackedEvents) return this.events;

    const { withPrevious } = this.watchers[0].options;
    let packedBytes = 0;
    for (const event of this.events) packedBytes += eventFieldSize(event.size(withPrevious));

    const packedEvents = new PackedEvents(packedBytes);
    for (const event of this.events) packedEvents.add(event, withPrevious);
    this.events = packedEvents;
    return packedEvents;
  }

  /** Frees the events of the batch. */
  drop(reason: DropReason): void {
    this.dropReason = reason;
    this.events = [];
  }
}

/**
 * Groups watchers into batches. A watcher is compared only with the last batch that has its
 * `range.key` and its options. That is enough, because watchers that fell behind together are
 * adjacent.
 */
export function* batchesOf(watchers: readonly Watcher[]): CooperativeTask<WatcherBatch[]> {
  const batches: WatcherBatch[] = [];
  const lastBatchesByOptions = Array.from(
    { length: OPTION_COMBINATIONS },
    () => new Map<string, WatcherBatch>(),
  );

  for (const [position, watcher] of watchers.entries()) {
    if (position > 0 && position % WATCHERS_PER_STEP === 0) yield;
    const lastBatchByKey = lastBatchesByOptions[optionBitsOf(watcher)]!;
    const lastBatch = lastBatchByKey.get(watcher.range.key);
    if (lastBatch?.matches(watcher) === true) {
      lastBatch.watchers.push(watcher);
    } else {
      const batch = new WatcherBatch(watcher);
      batches.push(batch);
      lastBatchByKey.set(watcher.range.key, batch);
    }
  }
  return batches;
}

/** Combines the options that decide which event a change becomes into a number below 8. */
function optionBitsOf({ options }: Watcher): number {
  return (
    (options.withoutPuts ? 1 : 0) +
    (options.withoutDeletes ? 2 : 0) +
    (options.withPrevious ? 4 : 0)
  );
}
