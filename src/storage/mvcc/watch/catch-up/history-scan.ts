/**
 * One scan of the history in `db`, for many watchers that are behind. It reads each change once,
 * and adds its event to every batch that wants it. A batch is a group of watchers that need the
 * same events (`watcher-batch.ts`). The first watcher of a batch stands for all of them. The scan
 * sends nothing.
 *
 * A scan ends when it has found about as many events as one event loop iteration may send, or has
 * reached a limit on bytes or changes. But a watcher must get all changes of a revision together,
 * and a revision may have hundreds of thousands. So a scan consists of steps. It can pause within a
 * revision, and keeps the events that it has found until it continues. A step also ends at a page
 * miss: a read that needs an uncached page starts to fetch it, and stops instead of blocking
 * (`bolt/page-miss.ts`).
 *
 * Invariants:
 *
 * - A step reads a bounded number of changes, however many changes a revision has.
 * - A scan ends only between two revisions.
 * - Compactions wait while a scan is paused. So the changes that it has yet to read, and their
 *   previous key-values, stay in `db`.
 */
import { latin1FromBytes } from "../../../../base/binary/text.ts";
import { Arena } from "../../../../base/collections/arena.ts";
import { WATCH_RESPONSE_BYTES_MAX, WATCH_SCAN_BYTES_MAX } from "../../../../base/limits.ts";
import {
  decodeKeyValue,
  encodeKeyValueInto,
  keyValueSize,
} from "../../../../base/proto/fast/key-value.ts";
import { StoredKeyValue } from "../../../../base/proto/fast/stored-key-value.ts";
import type { CooperativeTask } from "../../../../base/cooperative-task.ts";
import { tryNonBlocking, PageMiss } from "../../../bolt/page-miss.ts";
import type { HistoryVisitor } from "../../store.ts";
import { WatchEvent, type FindPrevious } from "../watch-event.ts";
import type { WatchLimits } from "../watch-limits.ts";
import { holdHistoryFrom, type History } from "../watched-store.ts";
import { WATCHERS_PER_STEP, type WatcherBatch } from "./watcher-batch.ts";
import { WatcherGroups } from "../watcher-groups.ts";
import type { WatchReceiver } from "../watcher.ts";

/**
 * A batch keeps up to this many events as objects, which are joined when they are sent. More events
 * are encoded into blocks (`PackedEvents`), which copies each event only once.
 */
const UNPACKED_EVENTS_MAX = 32;

/** Creating an event, with its previous key-value, costs as much as reading this many changes. */
const EVENT_COST_IN_CHANGES = 3;

/** After a page miss, the previous key-values of up to this many changes are fetched together. */
const PREFETCHED_CHANGES_MAX = 256;

/**
 * From this sub revision on, the previous key-values of a revision are likely to share pages, so
 * those pages are worth caching.
 */
const MANY_CHANGES_MIN = 128;

export interface HistoryScanOptions {
  /** The first revision to read. */
  readonly from: number;
  /** The last revision that may be read. By default it is the newest revision. */
  readonly to?: number;
  /**
   * The compact revision at a time when the history to read was known to be complete. Previous
   * key-values from before this revision count as compacted.
   */
  readonly compactRevision: number;
  readonly limits: WatchLimits;
  /**
   * The scan ends with the revision in which it reaches this number of changes, even if it has
   * found few events. By default it is the number of changes of one step.
   */
  readonly changesMax?: number;
}

/** `paused` means that the scan needs another step. */
type StepResult = "paused" | "finished";

export class HistoryScan {
  readonly #history: History;
  readonly #batches: readonly WatcherBatch[];
  readonly #options: HistoryScanOptions;
  readonly #findPrevious: FindPrevious;
  readonly #batchesByKey = new WatcherGroups<WatcherBatch>();
  /** Whether any batch wants previous key-values. */
  #needsPrevious = false;

  /** The fields of the change that `#parseChange` has seen last. */
  readonly #currentChange = new StoredKeyValue();
  /** Holds the key-values of deletions. A buffer for each would cost more than finding the event. */
  readonly #deletionArena = new Arena();

  /** The main and sub revision of the next change to read. */
  #nextMain: number;
  #nextSub = 0;
  /** The result of the scan: the first revision that it has not read. */
  #endRevision = 0;
  /**
   * How many steps in a row have ended with a page miss before their first change. After too many,
   * `tryNonBlocking` lets a step block on the disk, so that it is certain to make progress.
   */
  #missCount = 0;

  // These counters decide when a step ends. Each step resets them.
  #stepChangeCount = 0;
  /** The events that this step has found, counted for each batch. */
  #stepEventCount = 0;
  #stepEventBytes = 0;

  // These counters decide when the scan ends.
  /** How many changes the scan may still read, as of the beginning of this step. */
  #changesLeft: number;
  /** The events that the scan has found, counted for each watcher. */
  #deliveryCount = 0;
  #deliveryBytes = 0;
  /**
   * The limit of `#deliveryBytes`. A receiver (a client's watch stream) accepts about one response
   * at a time, so finding more events would be wasted work.
   */
  #deliveryBytesMax = 0;
  /** The size of the events, counted once for each change that any watcher gets. */
  #distinctEventBytes = 0;

  /** The size of the events that all batches hold. It decides when a batch is dropped. */
  #heldBytes = 0;

  constructor(history: History, batches: readonly WatcherBatch[], options: HistoryScanOptions) {
    this.#history = history;
    this.#batches = batches;
    this.#options = options;
    this.#nextMain = options.from;
    this.#changesLeft = options.changesMax ?? options.limits.changesPerStepMax;
    this.#findPrevious = (key, revision) => {
      const isOneOfMany = this.#nextSub >= MANY_CHANGES_MIN;
      return history.keyValueBefore(key, revision, options.compactRevision, isOneOfMany);
    };
  }

  /** Runs the scan, which fills the batches. Returns the first revision that it has not read. */
  *read(): CooperativeTask<number> {
    // A scan that ends in its first step need not hold compactions back, because no compaction can
    // run meanwhile.
    const steps = this.#readInSteps();
    const firstStep = steps.next();
    if (firstStep.done === true) return firstStep.value;

    const releaseHold = holdHistoryFrom(this.#history, this.#options.from);
    try {
      yield firstStep.value;
      return yield* steps;
    } finally {
      releaseHold();
    }
  }

  *#readInSteps(): CooperativeTask<number> {
    yield* this.#indexBatches();

    for (;;) {
      const result = tryNonBlocking(() => this.#readStep(), this.#missCount);
      if (result === "finished") return this.#endRevision;

      const hasMadeProgress = this.#stepChangeCount > 0;
      this.#missCount = hasMadeProgress ? 0 : this.#missCount + 1;
      this.#changesLeft -= this.#stepChangeCount;

      if (result instanceof PageMiss) {
        // End the scan with the revision that is being read, so that the events found so far are
        // sent soon.
        if (hasMadeProgress) this.#changesLeft = 0;
        yield this.#prefetch(result);
      } else {
        yield;
      }
    }
  }

  /** Fills `#batchesByKey`, and sets the fields that depend on the watchers. */
  *#indexBatches(): CooperativeTask<void> {
    const receivers = new Set<WatchReceiver>();
    let stepWatcherCount = 0;
    for (const batch of this.#batches) {
      this.#batchesByKey.add(batch);
      if (batch.watchers[0].options.withPrevious) this.#needsPrevious = true;
      for (const { receiver } of batch.watchers) receivers.add(receiver);

      stepWatcherCount += batch.watchers.length;
      if (stepWatcherCount >= WATCHERS_PER_STEP) {
        stepWatcherCount = 0;
        yield;
      }
    }

    const acceptedBytes = receivers.size * WATCH_RESPONSE_BYTES_MAX;
    this.#deliveryBytesMax = Math.min(WATCH_SCAN_BYTES_MAX, acceptedBytes);
  }

  /**
   * Waits for a missed page, and fetches the previous key-values of the next changes along with it.
   * Each wait takes several event loop iterations, and each of those may add many changes to the
   * history. So a scan that waited for one page at a time might never catch up.
   */
  async #prefetch(miss: PageMiss): Promise<void> {
    const fetches = [miss.fetched];
    let changeCount = 0;
    let bytes = 0;

    const fetchPrevious: HistoryVisitor = (revision, isDeletion, value, start, end) => {
      const key = this.#parseChange(value, start, end);
      const batches = this.#batchesByKey.watchersOf(key);
      const event = this.#eventNeedingPrevious(
        batches,
        key,
        revision,
        isDeletion,
        value,
        start,
        end,
      );
      if (event !== undefined) {
        const previousMiss = event.tryPrevious();
        if (previousMiss !== undefined) fetches.push(previousMiss.fetched);
        const isPreviousKnown = previousMiss === undefined;
        bytes += event.size(isPreviousKnown);
      }
      changeCount++;
      return changeCount < PREFETCHED_CHANGES_MAX && bytes < WATCH_SCAN_BYTES_MAX;
    };

    try {
      if (this.#needsPrevious) {
        tryNonBlocking(() =>
          this.#history.visitHistory(this.#nextMain, fetchPrevious, this.#nextSub),
        );
      }
    } catch {
      // If the scan needs the page that has failed here, it gets the same error again.
    }
    await Promise.all(fetches);
  }

  /**
   * Reads changes until the step or the scan is over. A page miss may interrupt it at any change,
   * and the next step then begins with that change.
   */
  #readStep(): StepResult {
    const { to: lastRevision = Infinity, limits } = this.#options;
    this.#stepChangeCount = 0;
    this.#stepEventCount = 0;
    this.#stepEventBytes = 0;
    // This is the result if the scan reads to the end of the history.
    this.#endRevision = Math.min(lastRevision, this.#history.revision) + 1;

    let isPaused = false;
    const readChange: HistoryVisitor = (revision, isDeletion, value, start, end, sub) => {
      const beginsRevision = revision > this.#nextMain;
      if (beginsRevision) {
        // A scan ends only here, because a watcher gets all changes of a revision or none.
        if (revision > lastRevision || this.#hasFoundEnough) {
          this.#endRevision = Math.min(lastRevision + 1, revision);
          return false;
        }
        this.#nextMain = revision;
        this.#nextSub = sub;
        isPaused = this.#stepChangeCount >= limits.changesPerStepMax;
      } else {
        isPaused = this.#isStepOver;
      }
      if (isPaused) return false;

      this.#addToBatches(revision, isDeletion, value, start, end);
      this.#stepChangeCount++;
      this.#nextSub = sub + 1;
      return true;
    };

    this.#history.visitHistory(this.#nextMain, readChange, this.#nextSub);
    return isPaused ? "paused" : "finished";
  }

  /** Whether the step has done so much work that it must pause within a revision. */
  get #isStepOver(): boolean {
    const { changesPerStepMax, deliveriesPerIterationMax } = this.#options.limits;
    // Batches share the event of a change, so a step creates at most one event for each change.
    const createdEventCount = Math.min(this.#stepEventCount, this.#stepChangeCount);
    return (
      this.#stepChangeCount + EVENT_COST_IN_CHANGES * createdEventCount >= changesPerStepMax ||
      this.#stepEventCount >= deliveriesPerIterationMax ||
      this.#stepEventBytes >= WATCH_SCAN_BYTES_MAX
    );
  }

  /** Whether the scan has read or found enough to end before the next revision. */
  get #hasFoundEnough(): boolean {
    return (
      this.#stepChangeCount >= this.#changesLeft ||
      this.#deliveryCount >= this.#options.limits.deliveriesPerIterationMax ||
      this.#distinctEventBytes >= WATCH_RESPONSE_BYTES_MAX ||
      this.#deliveryBytes >= this.#deliveryBytesMax
    );
  }

  /**
   * Adds the change that is stored in `value[start, end)` to the batches that want it.
   *
   * @throws PageMiss if its previous key-value is needed and in no cache. No batch has changed
   *   then.
   */
  #addToBatches(
    revision: number,
    isDeletion: boolean,
    value: Uint8Array,
    start: number,
    end: number,
  ): void {
    const key = this.#parseChange(value, start, end);
    const batches = this.#batchesByKey.watchersOf(key);
    if (batches.length === 0) return;

    // Look up the previous key-value first, so that the change can be read again after a miss.
    let event = this.#eventNeedingPrevious(batches, key, revision, isDeletion, value, start, end);
    const miss = event?.tryPrevious(this.#missCount);
    if (miss !== undefined) miss.throw();

    // The second limit applies only if the steps are configured to be tiny.
    const unpackedEventsMax = Math.min(
      UNPACKED_EVENTS_MAX,
      2 * this.#options.limits.changesPerStepMax,
    );
    let eventBytes = 0;
    for (const batch of batches) {
      if (!batch.needsRevision(revision)) continue;
      event ??= this.#createEvent(key, revision, isDeletion, value, start, end);
      if (!batch.watchers[0].wants(event)) continue;

      eventBytes = batch.add(event, unpackedEventsMax);
      this.#stepEventCount++;
      this.#stepEventBytes += eventBytes;
      this.#deliveryCount += batch.watchers.length;
      this.#deliveryBytes += eventBytes * batch.watchers.length;
      this.#heldBytes += eventBytes;
      this.#dropIfTooLarge(batch, revision);
    }
    this.#distinctEventBytes += eventBytes;
  }

  /** Reads the change in `value[start, end)` into `#currentChange`, and returns its key. */
  #parseChange(value: Uint8Array, start: number, end: number): string {
    const change = this.#currentChange;
    change.read(value, start, end);
    return latin1FromBytes(change.bytes, change.keyStart, change.keyEnd);
  }

  /**
   * Returns the event of the current change if any of the batches wants it with its previous
   * key-value, and otherwise undefined.
   */
  #eventNeedingPrevious(
    batches: readonly WatcherBatch[],
    key: string,
    revision: number,
    isDeletion: boolean,
    value: Uint8Array,
    start: number,
    end: number,
  ): WatchEvent | undefined {
    if (!this.#needsPrevious) return undefined;
    let event: WatchEvent | undefined;
    for (const batch of batches) {
      const watcher = batch.watchers[0];
      if (!batch.needsRevision(revision) || !watcher.options.withPrevious) continue;
      event ??= this.#createEvent(key, revision, isDeletion, value, start, end);
      if (watcher.wants(event)) return event;
    }
    return undefined;
  }

  /**
   * Enforces the memory limit after a batch has grown. A batch that exceeds the limit by itself is
   * too large, which ends its watchers. Otherwise, the batch is postponed to a later scan if all
   * batches together exceed a quarter of the limit. The first batch is never postponed, so that
   * every scan makes progress.
   */
  #dropIfTooLarge(batch: WatcherBatch, revision: number): void {
    const { batchBytesMax = Infinity } = this.#options.limits;
    if (batch.bytes > batchBytesMax) {
      batch.drop({ kind: "tooLarge", revision });
      this.#heldBytes -= batch.bytes;
    } else if (this.#heldBytes > batchBytesMax / 4 && batch !== this.#batches[0]) {
      batch.drop({ kind: "postponed" });
      this.#heldBytes -= batch.bytes;
    }
  }

  /** Creates the event of the change that `#parseChange` has just read. */
  #createEvent(
    key: string,
    revision: number,
    isDeletion: boolean,
    value: Uint8Array,
    start: number,
    end: number,
  ): WatchEvent {
    const { createRevision, modRevision } = this.#currentChange;
    const stored = value.subarray(start, end);
    const keyValue = isDeletion ? this.#keyValueOfDeletion(stored, revision) : stored;
    const isCreation = !isDeletion && createRevision === modRevision;
    return new WatchEvent(key, revision, isDeletion, keyValue, isCreation, this.#findPrevious);
  }

  /** Adds the mod revision to a deletion. Its event needs that, but `db` stores only its key. */
  #keyValueOfDeletion(stored: Uint8Array, revision: number): Uint8Array {
    const keyValue = decodeKeyValue(stored);
    keyValue.modRevision = revision;
    const encoded = this.#deletionArena.take(keyValueSize(keyValue));
    encodeKeyValueInto(encoded, 0, keyValue);
    return encoded;
  }
}
