/** Merges small objects and removes old ones. It needs no key, and may be interrupted anywhere or run by two writers at once. */
import { isUnreadable, type BackupError } from "../../../service/index.js";
import type { BackupDependencies } from "../../dependencies.js";
import { DATA_FOLDERS, maybeTimelineOf, mergedKey, timelineKey } from "../../format/keys.js";
import { inOrder } from "../../reading/objects.js";
import { Timeline, type StoredFrame } from "../../reading/timeline.js";
import { ABANDONED_MS, decideUpkeep, mayBeOlder } from "./decide-upkeep.js";
import { completeSnapshots, type Listing } from "./listing.js";
import { RetentionAges } from "./retention-ages.js";
import type { BackupTiming } from "../options.js";
import type { Pace } from "../pacer.js";

const READS_IN_FLIGHT_MAX = 4;
/** Keys that are removed at a time. */
const REMOVED_KEYS_MAX = 1000;

/** A frame that could not be merged. */
export interface Damage {
  readonly sequence: number;
  readonly error: BackupError;
}

export class Upkeep {
  readonly #d: BackupDependencies;
  readonly #timing: BackupTiming;
  /** Undefined if everything is kept for ever. */
  readonly #ages: RetentionAges | undefined;
  /** When each merged object and snapshot was first seen, on the monotonic clock. */
  #seenAt = new Map<string, number>();

  constructor(d: BackupDependencies, timing: BackupTiming) {
    this.#d = d;
    // Writers rely on frames staying for an interval (`log/chain.ts`).
    this.#timing = {
      ...timing,
      keepMs: timing.keepMs === undefined ? undefined : Math.max(timing.keepMs, timing.upkeepMs),
    };
    this.#ages = this.#timing.keepMs === undefined ? undefined : new RetentionAges(d, this.#timing.keepMs);
  }

  /** One pass over the timeline that is being written. @throws BackupError */
  async run(timeline: Timeline, listing: Listing, pace: Pace): Promise<Damage[]> {
    const { store, clock } = this.#d;
    const timing = this.#timing;
    const newest = completeSnapshots(listing).at(-1);
    if (newest !== undefined) await this.#ages?.advance(timeline.record, newest.name.index);
    const expired = this.#ages?.expired;
    const now = clock.now();
    this.#seenAt = new Map(
      [...listing.merged, ...listing.snapshots].map(({ key }) => [key, this.#seenAt.get(key) ?? now]),
    );
    const settled = new Set([...this.#seenAt].flatMap(([key, at]) => (now - at >= timing.upkeepMs ? [key] : [])));
    const plan = decideUpkeep({
      ...listing,
      expiredIndex: expired?.timelineId === timeline.record.id ? expired.index : -1,
      settled,
      now: clock.wallNow(),
      timing,
    });
    for (const keys of plan.removals) if (keys.length > 0) await store.remove(keys);
    const damage: Damage[] = [];
    for (const group of plan.merges) {
      await this.#merge(
        timeline,
        group.map(({ name }) => name),
        pace,
        damage,
      );
    }
    return damage;
  }

  /** Removes the timelines that ended before the retention time, and what interrupted writes have left. @throws BackupError */
  async sweep(): Promise<void> {
    const { store, clock } = this.#d;
    const { keepMs } = this.#timing;
    if (keepMs !== undefined) await this.#removeOldTimelines(keepMs);
    await store.removeUnfinished(clock.wallNow() - ABANDONED_MS); // last, because it needs a permission of its own
  }

  async #removeOldTimelines(keepMs: number): Promise<void> {
    const { store, clock } = this.#d;
    const numbers = await Timeline.numbers(this.#d);
    const firstNeeded = await this.#firstNeededTimeline(numbers);
    // The record goes first, so that no timeline is listed with a part of its objects.
    while (
      numbers[0]! < firstNeeded &&
      mayBeOlder((await Timeline.open(this.#d, numbers[1]!)).record.start.at, clock.wallNow(), keepMs)
    ) {
      this.#d.log.info("removing an old timeline from the backup", { timeline: numbers[0] });
      await store.remove([timelineKey(numbers.shift()!)]);
    }
    // A missing record alone does not show that a timeline is old: the record may have been lost.
    const firstKept = Math.min(numbers[0] ?? 0, firstNeeded);
    if (firstKept > 1) for (const folder of DATA_FOLDERS) await this.#removeBefore(`${folder}/`, firstKept);
  }

  /** The newest timeline that is known to have begun before the retention time, and still has a snapshot; 0 if there is none. */
  async #firstNeededTimeline(numbers: readonly number[]): Promise<number> {
    const expired = this.#ages?.expired;
    if (expired === undefined || expired.timeline === 1 || !numbers.includes(expired.timeline)) return 0;
    const timeline = await Timeline.open(this.#d, expired.timeline);
    return timeline.record.id === expired.timelineId && (await timeline.snapshots()).length > 0 ? timeline.number : 0;
  }

  async #removeBefore(folder: string, timeline: number): Promise<void> {
    const { store } = this.#d;
    const keys: string[] = [];
    for await (const { key } of store.list(folder)) {
      const number = maybeTimelineOf(key);
      if (number === undefined || number >= timeline) continue;
      if (keys.push(key) === REMOVED_KEYS_MAX) await store.remove(keys.splice(0));
    }
    if (keys.length > 0) await store.remove(keys);
  }

  /** A frame that cannot be read stays as it is, and divides the group. */
  async #merge(timeline: Timeline, sequences: readonly number[], pace: Pace, damage: Damage[]): Promise<void> {
    const read = (sequence: number): Promise<StoredFrame | undefined> =>
      timeline.frame(sequence).catch((error: unknown) => {
        if (!isUnreadable(error)) throw error;
        damage.push({ sequence, error });
        return undefined;
      });
    let run: StoredFrame[] = [];
    for await (const frame of inOrder(sequences, READS_IN_FLIGHT_MAX, read)) {
      if (
        frame === undefined ||
        frame.header.first !== (run.at(-1)?.header.position.index ?? frame.header.first - 1) + 1
      ) {
        await this.#write(timeline, run);
        run = [];
      }
      if (frame !== undefined) run.push(frame);
      await pace(frame?.bytes.length ?? 0);
    }
    await this.#write(timeline, run);
  }

  async #write(timeline: Timeline, run: readonly StoredFrame[]): Promise<void> {
    const { store, clock } = this.#d;
    if (run.length === 0) return;
    const { sequence: last, position } = run.at(-1)!.header;
    const key = mergedKey(timeline.number, { first: run[0]!.header.sequence, last, index: position.index });
    await store.write(
      key,
      run.map(({ bytes }) => bytes),
      run.reduce((sum, { bytes }) => sum + bytes.length, 0),
    );
    this.#seenAt.set(key, clock.now());
  }
}
