/**
 * Merges the backup's small objects and removes its expired objects, as `decide-upkeep.ts` plans
 * it.
 *
 * Upkeep needs no encryption key, because a merged object is just its frames in a row. It may be
 * interrupted anywhere, and two writers may run it at once.
 */
import type { BackupDependencies } from "../../dependencies.ts";
import {
  OBJECT_DIRECTORIES,
  prefixOf,
  maybeTimelineOf,
  mergedKey,
  timelineKey,
} from "../../format/keys.ts";
import { inOrder, listNamed, undefinedIfUnreadable } from "../../reading/objects.ts";
import { Timeline, type StoredFrame } from "../../reading/timeline.ts";
import type { BackupTiming } from "../options.ts";
import type { Pace } from "../pacer.ts";
import { ABANDONED_MS, decideUpkeep, mayBeOlder } from "./decide-upkeep.ts";
import { completeSnapshots, type Listing } from "./listing.ts";
import { RetentionAges } from "./retention-ages.ts";

const READS_IN_FLIGHT_MAX = 4;

export class Upkeep {
  readonly #dependencies: BackupDependencies;
  readonly #timing: BackupTiming;
  /** Undefined if everything is kept for ever. */
  readonly #ages: RetentionAges | undefined;

  /** When each merged object and snapshot was first seen, by its key, on the monotonic clock. */
  #firstSeenAt = new Map<string, number>();
  /** The timeline of those objects. Another backup at the same URL can have the same keys. */
  #seenTimelineId: string | undefined;

  constructor(dependencies: BackupDependencies, timing: BackupTiming) {
    // However short the retention time is, writers rely on frames staying for an interval of upkeep
    // (`log/frame-appender.ts`).
    const keepMs =
      timing.keepMs === undefined ? undefined : Math.max(timing.keepMs, timing.upkeepMs);
    this.#dependencies = dependencies;
    this.#timing = { ...timing, keepMs };
    this.#ages = keepMs === undefined ? undefined : new RetentionAges(dependencies, keepMs);
  }

  /**
   * Call it when this member stops maintaining the timeline. Other leaders may write the backup
   * from then on, but what this member has seen remains true.
   */
  onTermEnded(): void {
    this.#ages?.onTermEnded();
  }

  /**
   * Removes and merges objects of the timeline that is being written.
   *
   * @param firstNeededSequence the first frame that a restore of the newest state reads
   * @throws BackupError, `BACKUP_DAMAGED` if such a restore would meet a damaged frame. No later
   *   frame is merged then, so that the next leader finds the damage, too.
   */
  async run(
    timeline: Timeline,
    listing: Listing,
    firstNeededSequence: number,
    pace: Pace,
  ): Promise<void> {
    const { store, clock } = this.#dependencies;
    const newestSnapshot = completeSnapshots(listing).at(-1);
    if (newestSnapshot !== undefined) {
      await this.#ages?.advance(timeline.record, newestSnapshot.name.index);
    }

    const expiredMark = this.#ages?.expired;
    const plan = decideUpkeep({
      ...listing,
      expiredIndex: expiredMark?.timelineId === timeline.record.id ? expiredMark.index : -1,
      settled: this.#updateSettledKeys(timeline, listing),
      now: clock.wallNow(),
      timing: this.#timing,
    });

    for (const keys of plan.removals) {
      if (keys.length > 0) await store.remove(keys);
    }

    // Each merge checks that its frames continue the entries before them, if those are known.
    const groups = plan.merges.map((group) => group.map(({ name }) => name));
    const firstSequence = groups[0]?.[0];
    const mergedBefore = listing.merged.find(({ name }) => name.last + 1 === firstSequence);
    let lastIndex = mergedBefore?.name.index;
    for (const sequences of groups) {
      lastIndex = await this.#merge(timeline, sequences, lastIndex, firstNeededSequence, pace);
    }
  }

  /**
   * Removes the timelines that ended before the retention time, and what interrupted writes have
   * left.
   *
   * @throws BackupError
   */
  async sweep(): Promise<void> {
    const { store, clock } = this.#dependencies;
    const { keepMs } = this.#timing;
    if (keepMs !== undefined) await this.#removeExpiredTimelines(keepMs);
    // This comes last, because it needs a permission of its own, which the member may lack.
    await store.removeUnfinished(clock.wallNow() - ABANDONED_MS);
  }

  /** Notes the listed objects, and returns the keys that were first seen a whole interval ago. */
  #updateSettledKeys(timeline: Timeline, listing: Listing): Set<string> {
    if (timeline.record.id !== this.#seenTimelineId) this.#firstSeenAt.clear();
    this.#seenTimelineId = timeline.record.id;

    const now = this.#dependencies.clock.now();
    const firstSeenAt = new Map<string, number>();
    const settledKeys = new Set<string>();
    for (const { key } of [...listing.merged, ...listing.snapshots]) {
      const seenAt = this.#firstSeenAt.get(key) ?? now;
      firstSeenAt.set(key, seenAt);
      if (now - seenAt >= this.#timing.upkeepMs) settledKeys.add(key);
    }
    this.#firstSeenAt = firstSeenAt;
    return settledKeys;
  }

  async #removeExpiredTimelines(keepMs: number): Promise<void> {
    const { store, clock, log } = this.#dependencies;
    const listedNumbers = await Timeline.numbers(this.#dependencies);
    const firstNeeded = await this.#firstNeededTimeline(listedNumbers);

    // 1. Remove the records first, so that no timeline is listed with only a part of its objects. A
    //    timeline ended when the next timeline began.
    const keptNumbers = [...listedNumbers];
    while (keptNumbers[0]! < firstNeeded) {
      const nextTimeline = await Timeline.open(this.#dependencies, keptNumbers[1]!);
      if (!mayBeOlder(nextTimeline.record.start.at, clock.wallNow(), keepMs)) break;
      const number = keptNumbers.shift()!;
      log.info("removing an old timeline from the backup", { timeline: number });
      await store.remove([timelineKey(number)]);
    }

    // 2. Find the timelines whose objects can go. A missing record alone does not show that a
    //    timeline is expired, because the record may have been lost. Snapshots are removed last, so
    //    they show what an interrupted removal has left.
    const firstKept = Math.min(keptNumbers[0] ?? 0, firstNeeded);
    if (firstKept <= 1) return;
    const snapshots = await listNamed(store, "snapshots/", maybeTimelineOf);
    const knownNumbers = [...listedNumbers, ...snapshots.map(({ name }) => name)];
    const expiredNumbers = new Set(knownNumbers.filter((number) => number < firstKept));

    // 3. Remove their objects.
    for (const number of expiredNumbers) {
      for (const directory of OBJECT_DIRECTORIES) {
        const objects = await listNamed(store, prefixOf(directory, number), maybeTimelineOf);
        if (objects.length > 0) await store.remove(objects.map(({ key }) => key));
      }
    }
  }

  /**
   * Returns the timeline that is known to have begun before the retention time, if it still has a
   * snapshot. The timelines before it are not needed. Returns 0 if all timelines must stay.
   */
  async #firstNeededTimeline(numbers: readonly number[]): Promise<number> {
    const expiredMark = this.#ages?.expired;
    if (expiredMark === undefined) return 0;
    if (expiredMark.timeline === 1 || !numbers.includes(expiredMark.timeline)) return 0;

    const timeline = await Timeline.open(this.#dependencies, expiredMark.timeline);
    if (timeline.record.id !== expiredMark.timelineId) return 0;
    const snapshots = await timeline.snapshots();
    return snapshots.length > 0 ? timeline.number : 0;
  }

  /**
   * Merges consecutive frames into one object. Damage before `firstNeededSequence` only splits them
   * into several objects, and later damage is thrown.
   *
   * @param indexBefore the last entry before the first frame, if it is known
   * @returns the last entry of the last frame, or undefined if that frame cannot be read
   */
  async #merge(
    timeline: Timeline,
    sequences: readonly number[],
    indexBefore: number | undefined,
    firstNeededSequence: number,
    pace: Pace,
  ): Promise<number | undefined> {
    const readFrame = (sequence: number): Promise<StoredFrame | undefined> =>
      sequence < firstNeededSequence
        ? timeline.frame(sequence).catch(undefinedIfUnreadable)
        : timeline.frame(sequence);

    const run: StoredFrame[] = [];
    let lastIndex = indexBefore;
    for await (const frame of inOrder(sequences, READS_IN_FLIGHT_MAX, readFrame)) {
      if (frame === undefined) {
        await this.#writeMerged(timeline, run.splice(0));
      } else {
        if (lastIndex !== undefined && frame.header.first !== lastIndex + 1) {
          if (frame.header.sequence > firstNeededSequence) {
            throw timeline.gapBefore(frame, lastIndex);
          }
          await this.#writeMerged(timeline, run.splice(0));
        }
        run.push(frame);
      }
      lastIndex = frame?.header.position.index;
      await pace(frame?.bytes.length ?? 0);
    }
    await this.#writeMerged(timeline, run);
    return lastIndex;
  }

  /** Writes consecutive frames as one merged object, if there are any. */
  async #writeMerged(timeline: Timeline, run: readonly StoredFrame[]): Promise<void> {
    const { store, clock } = this.#dependencies;
    if (run.length === 0) return;

    const first = run[0]!.header.sequence;
    const { sequence: last, position } = run.at(-1)!.header;
    const key = mergedKey(timeline.number, { first, last, index: position.index });
    const parts = run.map(({ bytes }) => bytes);
    const size = parts.reduce((total, part) => total + part.length, 0);
    await store.write(key, parts, size);
    this.#firstSeenAt.set(key, clock.now());
  }
}
