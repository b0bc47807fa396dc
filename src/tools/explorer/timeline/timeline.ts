/**
 * The Timeline is a tab on the web page of `walnut open`. It shows what changed when, marks the
 * deletions of many keys at once, and gives the `walnut undo` command for any range of changes.
 *
 * No single file says what each request did. The log has the requests with their times and users,
 * but not their results: it does not say how many keys a deletion found. The database has the
 * results since the last compaction, but neither times nor users. `read/reading.ts` joins the two
 * into one table with a row for each request. The page requests four JSON objects, called views.
 * `activity` and `range` are computed from that table. The other two use the facts about the log
 * that were collected with it:
 *
 * - `activity` is the chart (`activity-view.ts`).
 * - `range` lists the requests in a range, with the command that undoes them (`range-view.ts`).
 * - `moment` gives the command that recovers a point in time (`point-in-time-view.ts`).
 * - `timeline` shows the files of the log (`log-files-view.ts`).
 *
 * A log can have millions of entries, so it is read in slices. Each request for `activity` reads
 * one more slice and returns the chart so far, and the page repeats the request until all is read.
 * The table is then kept until `forget`.
 */
import type { DataSource } from "../data-source.ts";
import {
  type ExplorerDependencies,
  isServerLocation,
  type OnProgress,
  type ViewRead,
  type Wording,
} from "../dependencies.ts";
import type { ViewRequest } from "../parameters.ts";
import type { Examination } from "../verdict-view.ts";
import type { AsOf } from "../views.ts";
import { zonedTime } from "../zoned-time.ts";
import { type ActivityOptions, activityView, type ReadingAge } from "./activity-view.ts";
import { readLogFilesView } from "./log-files-view.ts";
import { NoLogError } from "./no-log-error.ts";
import { activityOptionsOf, changeOriginOf, pointInTimeOf, rangeOptionsOf } from "./parameters.ts";
import { type PointInTime, readPointInTimeView } from "./point-in-time-view.ts";
import { type RangeOptions, readRangeView } from "./range-view.ts";
import { type ChangeOrigin, Reading } from "./read/reading.ts";
import { ServerBackup } from "./server-backup.ts";
import type { ActivityView, PointInTimeView, RangeView, TimelineView } from "./views.ts";

/** A request for the chart reads for about this long before it returns what there is. */
const SLICE_MS = 400;

/** The paths of a data directory. `walDir` is set if the log is outside of it. */
export interface DirectoryPaths {
  readonly path: string;
  readonly walDir: string | undefined;
}

/**
 * The methods of the `Explorer` that the Timeline calls. Both throw unless the source is a data
 * directory.
 */
interface TimelineOwner {
  /** Returns the paths of the data directory. */
  directory(): DirectoryPaths;
  /** Returns what `doctor` finds in the data directory. The result is cached. */
  examine(onProgress: OnProgress): Promise<Examination>;
}

/** Reads the Timeline's views. The caller must not run two reads at the same time. */
export class Timeline {
  readonly #dependencies: ExplorerDependencies;
  readonly #source: DataSource;
  readonly #owner: TimelineOwner;
  readonly #backup: ServerBackup;
  /**
   * A `Reading` is a table of changes with the work that fills it. There is at most one from the
   * log, and one from the database alone.
   */
  readonly #readings = new Map<ChangeOrigin, Reading>();

  constructor(dependencies: ExplorerDependencies, source: DataSource, owner: TimelineOwner) {
    this.#dependencies = dependencies;
    this.#source = source;
    this.#owner = owner;
    this.#backup = new ServerBackup(dependencies, source);
  }

  /**
   * Returns the function that reads a view. Returns undefined if the view is not the Timeline's, or
   * if a parameter is invalid.
   */
  maybeReadFor({ view, parameters }: ViewRequest): ViewRead | undefined {
    const origin = changeOriginOf(parameters);
    switch (view) {
      case "activity": {
        const options = activityOptionsOf(parameters);
        if (options === undefined) return undefined;
        return (onProgress) => this.#readActivity(origin, options, onProgress);
      }
      case "range": {
        const options = rangeOptionsOf(parameters);
        if (options === undefined) return undefined;
        return (onProgress) => this.#readRange(origin, options, onProgress);
      }
      case "moment": {
        const point = pointInTimeOf(parameters);
        if (point === undefined) return undefined;
        return (onProgress) => this.#readPointInTime(point, onProgress);
      }
      case "timeline":
        return (onProgress) => this.#readLogFiles(onProgress);
      default:
        return undefined;
    }
  }

  /**
   * Fetches the server's backup, if the request needs it. Call this before the read enters the
   * explorer's queue, so that a bucket that hangs does not hold up the other views.
   */
  async prepare(parameters: URLSearchParams, onProgress: OnProgress): Promise<void> {
    if (changeOriginOf(parameters) === "log") await this.#backup.maybeSource(onProgress);
  }

  /** Drops all that has been read, so that the next views show the present state of the source. */
  async forget(): Promise<void> {
    const readings = [...this.#readings.values()];
    this.#readings.clear();
    for (const reading of readings) await reading.close();
    this.#backup.forget();
  }

  /** Removes the files of the backup. Call `forget` first, which ends the reads of these files. */
  close(): Promise<void> {
    return this.#backup.close();
  }

  async #readActivity(
    origin: ChangeOrigin,
    options: ActivityOptions,
    onProgress: OnProgress,
  ): Promise<ActivityView> {
    const reading = await this.#readSlice(origin, onProgress);
    const backup = this.#backup.state;
    const age = await this.#ageOf(reading);
    const view = activityView(this.#dependencies.wording, reading, options, age);
    if (origin === "database") return view;

    switch (backup.kind) {
      case "none":
        return view;
      case "fetched":
        return { ...view, warnings: backup.warnings.map(asSentence), hasServer: true };
      case "failed": {
        const warning = asSentence(`times and users need the cluster's backup. ${backup.problem}`);
        return { ...view, warnings: [warning] };
      }
    }
  }

  /** If the chart is still being read, the range covers only what has been read so far. */
  async #readRange(
    origin: ChangeOrigin,
    options: RangeOptions,
    onProgress: OnProgress,
  ): Promise<RangeView> {
    const reading = this.#readings.get(origin) ?? (await this.#readToEnd(origin, onProgress));
    const backup = this.#backup.state;
    const isFromBackup = origin === "log" && backup.kind === "fetched";
    const undoOrigin = {
      location: this.#source.location,
      backupFlags: isFromBackup ? backup.undoFlags : undefined,
    };
    return readRangeView(this.#dependencies, reading, undoOrigin, options, onProgress);
  }

  async #readLogFiles(onProgress: OnProgress): Promise<TimelineView> {
    const { facts } = await this.#owner.examine(onProgress);
    if (facts.log.state === "missing") throw new NoLogError(facts.layout.walDir);

    const { log } = await this.#readToEnd("log", onProgress);
    if (log === undefined) throw new NoLogError(facts.layout.walDir);
    return readLogFilesView(this.#dependencies, log, facts);
  }

  async #readPointInTime(point: PointInTime, onProgress: OnProgress): Promise<PointInTimeView> {
    const { facts } = await this.#owner.examine(onProgress);
    const { log, db } = await this.#source.files(onProgress);
    if (log === undefined) throw new NoLogError(facts.layout.walDir);

    const reading = await this.#readToEnd("log", onProgress);
    const { marks } = reading.log!.admission;
    const source = { ...this.#owner.directory(), log, db, facts, marks };
    return readPointInTimeView(this.#dependencies, source, point, onProgress);
  }

  /** Reads one more slice. A failed reading is dropped, so the next request starts over. */
  async #readSlice(origin: ChangeOrigin, onProgress: OnProgress): Promise<Reading> {
    const backupSource = origin === "log" ? await this.#backup.maybeSource() : undefined;
    const reading = this.#readings.getOrInsertComputed(
      origin,
      () => new Reading(this.#dependencies, backupSource ?? this.#source, origin),
    );
    try {
      await reading.slices.advance(SLICE_MS, onProgress);
      return reading;
    } catch (error) {
      this.#readings.delete(origin);
      await reading.close();
      throw error;
    }
  }

  async #readToEnd(origin: ChangeOrigin, onProgress: OnProgress): Promise<Reading> {
    for (;;) {
      const reading = await this.#readSlice(origin, onProgress);
      const { progress } = reading.slices;
      if (progress === undefined) return reading;
      onProgress(progress.step, progress.done, progress.total);
    }
  }

  /** Returns what a reading is based on, and how old that is. */
  async #ageOf(reading: Reading): Promise<ReadingAge> {
    // A database is as old as its copy, which another view may have made earlier. A log on disk is
    // not copied, so it is as old as the reading.
    const { how, time } = await reading.source.asOf();
    const isOfLocalLog = reading.log !== undefined && how !== "fetched";
    const asOf = { how, time: isOfLocalLog ? reading.startedAt : time, revision: null };

    // Reload fetches a server's backup again, unlike a backup that the user has opened. So the page
    // must treat a server's backup like a copy.
    return {
      copy: describeReading(reading, asOf, this.#dependencies.wording),
      asOf: isServerLocation(this.#source.location) ? { ...asOf, how: "copy" } : asOf,
    };
  }
}

/** Returns a text such as `The log as of 2026-12-21 14:02:11 UTC, up to entry 812`. */
function describeReading(
  { log, stored, slices, source }: Reading,
  { how, time }: AsOf,
  wording: Wording,
): string {
  const end = log === undefined ? `revision ${stored?.last ?? 0}` : `entry ${log.last}`;
  const isComplete = slices.progress === undefined;
  const isEndKnown = isComplete && (log !== undefined || stored?.isCompactionKnown === true);
  const timeAndEnd = zonedTime(time, wording.time) + (isEndKnown ? `, up to ${end}` : "");

  if (isServerLocation(source.location)) {
    return `A copy of the running server's history as of ${timeAndEnd}`;
  }
  if (how === "fetched") return `The backup as fetched at ${timeAndEnd}`;
  if (how === "written") return `A database file as of ${timeAndEnd}`;

  const subject = log === undefined ? "history in db" : "log";
  if (source.isInUse) return `A copy of the running member's ${subject} as of ${timeAndEnd}`;
  return `The ${subject} as of ${timeAndEnd}`;
}

/** Gives a message of the command line a capital letter and a full stop. */
function asSentence(text: string): string {
  return `${text[0]!.toUpperCase()}${text.slice(1).replace(/\.$/, "")}.`;
}
