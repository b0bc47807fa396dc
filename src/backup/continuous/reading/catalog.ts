/**
 * The entry point for reading a backup: the catalog lists the timelines, and chooses the timeline
 * that has a point.
 *
 * A backup is read on a bad day, when some of its objects may be lost or damaged. So the readers in
 * this directory follow three rules:
 *
 * - They trust nothing in the storage, and check each object against its name and its neighbours.
 * - They work around damage that loses nothing. The copy in a manifest replaces a lost record, and
 *   an older snapshot replaces a damaged snapshot.
 * - If they detect damage that loses entries, they do not silently return an older state. Their
 *   error names the newest state that can be restored, and the command that restores it.
 *
 * `timeline.ts` reads the frames of one timeline. On top of it, `rebuild-from-timeline.ts` makes a
 * database, `fetch.ts` makes local files for the tools, and `verify.ts` checks every object.
 */
import { shellWord } from "../../../base/display/shell-word.ts";
import type { BackupEnd } from "../../service/contract.ts";
import { BackupError, isUnreadable } from "../../service/errors.ts";
import type { BackupDependencies } from "../dependencies.ts";
import { maybeSnapshotName, maybeTimelineOf, timelineKey } from "../format/keys.ts";
import { UNKNOWN_CLUSTER, type Position } from "../format/records.ts";
import { newestPointAdvice, timeText, verifyAdvice } from "./advice.ts";
import type { BackupPoint } from "./backup-point.ts";
import { unpackSnapshot } from "./download.ts";
import { missingObjectError } from "./objects.ts";
import type { ChosenTimeline, OpenedTimeline } from "./opened-timeline.ts";
import { listManifests, readRecordCopies } from "./timeline-record.ts";
import { headOrFault, noBackupError, Timeline } from "./timeline.ts";
import { maybeChosenDespiteClock } from "./wrong-clocks.ts";

/** An entry, and the time by which it had been applied. */
type DatedEntry = Pick<Position, "index" | "at">;

/** The timelines of a backup. The newest timeline and its end are fixed when the catalog is opened. */
export class Catalog {
  /** The timeline with the newest state. */
  readonly newest: OpenedTimeline;
  /**
   * The end of the backup as a writer sees it. It differs from the end of `newest` if the last
   * timeline has only a snapshot, and neither a record nor a frame.
   */
  readonly end: BackupEnd;
  readonly #dependencies: BackupDependencies;
  /** The result of `numbers`, which is listed once. */
  #numbers: Promise<number[]> | undefined;

  private constructor(dependencies: BackupDependencies, newest: OpenedTimeline, end: BackupEnd) {
    this.#dependencies = dependencies;
    this.newest = newest;
    this.end = end;
  }

  /**
   * Opens a backup. Returns undefined if there is none.
   *
   * @throws BackupError, but not for damage
   */
  static async maybeOpen(dependencies: BackupDependencies): Promise<Catalog | undefined> {
    const timeline = await Timeline.maybeNewest(dependencies);
    const recorded = timeline === undefined ? undefined : { timeline, end: await timeline.end() };
    const newest = (await maybeUnrecordedTimeline(dependencies, recorded)) ?? recorded;
    if (newest === undefined) return undefined;
    return new Catalog(dependencies, newest, (recorded ?? newest).end);
  }

  /**
   * Opens a backup that must exist.
   *
   * @throws BackupError, with `BACKUP_NOT_FOUND` if there is no backup
   */
  static async open(dependencies: BackupDependencies): Promise<Catalog> {
    const catalog = await Catalog.maybeOpen(dependencies);
    if (catalog === undefined) throw noBackupError(dependencies.store.url);
    return catalog;
  }

  /** Returns the numbers of all timelines, in ascending order. */
  numbers(): Promise<number[]> {
    this.#numbers ??= this.#listNumbers();
    return this.#numbers;
  }

  /**
   * Opens the timeline with this number.
   *
   * @throws BackupError, with `BACKUP_NOT_FOUND` if the backup has no such timeline
   */
  async timeline(number: number): Promise<OpenedTimeline> {
    if (number === this.newest.timeline.number) return this.newest;
    const numbers = await this.numbers();
    if (!numbers.includes(number)) {
      throw new BackupError(
        "BACKUP_NOT_FOUND",
        `${this.#dependencies.store.url} has no timeline ${number}: give --timeline one of ${numbers.join(", ")}`,
      );
    }
    const timeline = await Timeline.open(this.#dependencies, number);
    return { timeline, end: await timeline.end() };
  }

  /**
   * Chooses the timeline to read. That is the timeline `number`, if it is given. Otherwise it is
   * the timeline that was current at the point, if the point is a time, or else the newest
   * timeline.
   *
   * @throws BackupError
   */
  async choose(
    number: number | undefined,
    point: BackupPoint | undefined,
  ): Promise<ChosenTimeline> {
    let chosen = await this.#maybeChooseDespiteClock(number, point);
    if (chosen === undefined) {
      chosen =
        number === undefined
          ? await this.#chooseByPoint(point)
          : { ...(await this.timeline(number)), warnings: [] };
    }

    const { fault, record } = chosen.timeline;
    const usesCopyOfRecord = fault !== undefined && record.clusterId !== UNKNOWN_CLUSTER;
    if (!usesCopyOfRecord) return chosen;
    const warning = `${fault.detail}; using the copy in a manifest`;
    return { ...chosen, warnings: [warning, ...chosen.warnings] };
  }

  /**
   * Returns the last position that can be read, even if later objects are damaged. A restore of the
   * newest state reports such damage.
   *
   * @throws BackupError, with `BACKUP_DAMAGED` if no timeline has a known position
   */
  async lastPosition(): Promise<Position> {
    const newest = this.newest.timeline;
    for await (const opened of this.#timelinesBackFrom(newest.number)) {
      const position = await maybeEndPosition(opened);
      if (position === undefined) continue;

      // The newest snapshot may be ahead of the last frame that can be read.
      const snapshots = await opened.timeline.snapshots();
      const { index, at } = snapshots.at(-1) ?? position;
      return index > position.index ? { ...position, index, at } : position;
    }
    const advice = await this.adviceBefore(newest.number);
    throw new BackupError("BACKUP_DAMAGED", `${newest.fault!.detail}. ${advice}`);
  }

  /**
   * Returns the advice for a timeline that has no usable snapshot. It names the newest point in an
   * earlier timeline, after it has read everything that a restore of that point needs.
   */
  async adviceBefore(number: number): Promise<string> {
    const { url } = this.#dependencies.store;
    for await (const opened of this.#timelinesBackFrom(number - 1)) {
      const point = await maybeNewestRestorable(this.#dependencies, opened);
      if (point !== undefined) return newestPointAdvice(url, opened.timeline.number, point);
    }
    return `No state of timeline ${number} or an earlier one can be restored; ${verifyAdvice(url)}`;
  }

  /**
   * Returns the advice for a point that the timeline `number` lacks: a list of the other timelines.
   * Returns undefined if there are no others.
   */
  async maybeOthersAdvice(number: number): Promise<string | undefined> {
    const others = (await this.numbers()).filter((other) => other !== number);
    if (others.length === 0) return undefined;
    const list =
      others.length === 1 ? `timeline ${others[0]}` : `the timelines ${others.join(", ")}`;
    return `The backup also has ${list}, for --timeline; \`walnut archive verify ${shellWord(this.#dependencies.store.url)}\` shows their entries and times`;
  }

  /** Opens the timelines with numbers up to `lastNumber`, newest first. */
  async *#timelinesBackFrom(lastNumber: number): AsyncGenerator<OpenedTimeline> {
    const newestNumber = this.newest.timeline.number;
    if (lastNumber === newestNumber) yield this.newest;

    const numbers = await this.numbers();
    const olderNumbers = numbers.filter((number) => number <= lastNumber && number < newestNumber);
    for (const number of olderNumbers.reverse()) yield await this.timeline(number);
  }

  /** Chooses the timeline and the entry for a time, if the backup's times are out of order. */
  async #maybeChooseDespiteClock(
    number: number | undefined,
    point: BackupPoint | undefined,
  ): Promise<ChosenTimeline | undefined> {
    if (point === undefined || !("time" in point)) return undefined;
    const numbers = number === undefined ? await this.numbers() : [number];
    const timelines: OpenedTimeline[] = [];
    for (const candidate of numbers) timelines.push(await this.timeline(candidate));
    return maybeChosenDespiteClock(this.#dependencies, timelines, point.time);
  }

  async #chooseByPoint(point: BackupPoint | undefined): Promise<ChosenTimeline> {
    if (point !== undefined && "time" in point) return this.#chooseByTime(point.time);
    if (point === undefined || !("index" in point)) return { ...this.newest, warnings: [] };

    // A restored cluster begins again with entry 1, so an older timeline can have the same index.
    // The newest timeline is still chosen, but with a warning.
    const newestNumber = this.newest.timeline.number;
    for await (const older of this.#timelinesBackFrom(newestNumber - 1)) {
      const { start, number } = older.timeline.record;
      if (start.index > point.index) continue;
      const lastIndex = (await maybeEndPosition(older))?.index ?? 0;
      if (lastIndex < point.index) continue;

      const warning = `using timeline ${newestNumber}, the newest one. Timeline ${number} has an entry ${point.index}, too: for that, add --timeline ${number}`;
      return { ...this.newest, warnings: [warning] };
    }
    return { ...this.newest, warnings: [] };
  }

  /** Chooses the newest timeline that had begun by a time. */
  async #chooseByTime(time: number): Promise<ChosenTimeline> {
    let laterTimeline: Timeline | undefined;
    for await (const opened of this.#timelinesBackFrom(this.newest.timeline.number)) {
      const { start, clusterId } = opened.timeline.record;

      // The record's start may have a wrong time, from a first snapshot that retention has removed
      // since. So the time of the oldest remaining snapshot counts, too.
      const [oldestSnapshot = start] = await opened.timeline.snapshots();
      const hadBegun = oldestSnapshot.at <= time || start.at <= time;
      if (hadBegun) return { ...opened, warnings: await gapWarnings(opened, laterTimeline, time) };

      // If the record is lost, the start is unknown, so the time may belong to this timeline.
      if (clusterId === UNKNOWN_CLUSTER) return { ...opened, warnings: [] };
      laterTimeline = opened.timeline;
    }

    // The time is before all timelines. The reader of the oldest timeline will report how far back
    // the backup reaches.
    return { ...(await this.timeline(laterTimeline!.number)), warnings: [] };
  }

  async #listNumbers(): Promise<number[]> {
    const newest = this.newest.timeline.number;
    const numbers = new Set([...(await Timeline.numbers(this.#dependencies)), newest]);
    const oldest = Math.min(...numbers);

    // A number that is missing in between has lost its record. Its manifests still show it.
    const lacksRecords = numbers.size <= newest - oldest;
    if (lacksRecords) {
      for await (const { key } of this.#dependencies.store.list("snapshots/")) {
        if (maybeSnapshotName(key)?.isManifest === true) numbers.add(maybeTimelineOf(key)!);
      }
    }

    // Retention removes a timeline's record first, so objects from before the oldest record are
    // only leftovers.
    return [...numbers]
      .filter((number) => oldest <= number && number <= newest)
      .sort((a, b) => a - b);
  }
}

/**
 * Returns the position of a timeline's last frame, or the timeline's start if that frame cannot be
 * read. Returns undefined if the start is unknown, too.
 */
export async function maybeEndPosition({
  timeline,
  end,
}: OpenedTimeline): Promise<Position | undefined> {
  const head = await headOrFault(timeline, end);
  const position = head instanceof BackupError ? timeline.record.start : head.position;
  const isUnknown = timeline.record.clusterId === UNKNOWN_CLUSTER && position.index === 0;
  return isUnknown ? undefined : position;
}

/**
 * Returns the timeline after `previous`, if the storage has only its first snapshot. Either its
 * record was lost, or its cluster was lost before it had written the record.
 */
async function maybeUnrecordedTimeline(
  dependencies: BackupDependencies,
  previous: OpenedTimeline | undefined,
): Promise<OpenedTimeline | undefined> {
  const number = (previous?.timeline.number ?? 0) + 1;
  const snapshots = await listManifests(dependencies, number);
  if (snapshots.length === 0) return undefined;

  // Several clusters can prepare a timeline with the same number. A snapshot counts only if the
  // previous timeline was sealed for its cluster, which means that its last frame names that
  // cluster as the successor.
  const previousHead =
    previous === undefined ? undefined : await headOrFault(previous.timeline, previous.end);
  const successor = previousHead instanceof BackupError ? undefined : previousHead?.successor;
  for await (const record of readRecordCopies(dependencies, number, snapshots)) {
    if (previous !== undefined && record.clusterId !== successor) continue;
    const fault = missingObjectError(dependencies.store, timelineKey(number));
    const timeline = new Timeline(dependencies, record, fault);
    return { timeline, end: await timeline.end() };
  }
  return undefined;
}

/**
 * Returns a warning if a time lies between the end of a timeline and the start of the next one. The
 * cluster may have gone on without a backup then, unless the next timeline began with a restore.
 */
async function gapWarnings(
  opened: OpenedTimeline,
  laterTimeline: Timeline | undefined,
  time: number,
): Promise<string[]> {
  if (laterTimeline === undefined || laterTimeline.record.cause === "restore") return [];
  const position = await maybeEndPosition(opened);
  if (position === undefined || position.at >= time) return [];
  return [
    `timeline ${opened.timeline.number} ends at ${timeText(position.at)}, and timeline ${laterTimeline.number} begins at ` +
      `${timeText(laterTimeline.record.start.at)}: changes between them are not in the backup`,
  ];
}

/**
 * Reads a timeline from its newest usable snapshot up to the first damage, and returns the last
 * entry that it has reached. Returns undefined if no snapshot can be used.
 */
async function maybeNewestRestorable(
  dependencies: BackupDependencies,
  { timeline, end }: OpenedTimeline,
): Promise<DatedEntry | undefined> {
  const snapshots = await timeline.snapshots();
  for (const snapshot of snapshots.reverse()) {
    let reached: DatedEntry | undefined;
    try {
      await unpackSnapshot(dependencies, timeline, snapshot);
      reached = snapshot;
      for await (const frame of timeline.frames(snapshot, end)) {
        await timeline.entries(frame);
        reached = frame.header.position;
      }
    } catch (error) {
      if (!isUnreadable(error)) throw error;
    }
    if (reached !== undefined) return reached;
  }
  return undefined;
}
