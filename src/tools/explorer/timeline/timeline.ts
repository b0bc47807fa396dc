/**
 * The Timeline is a tab on the web page of `walnut open`. It shows what changed when, marks the
 * deletions of many keys at once, and gives the `walnut undo` command for any range of changes.
 *
 * The log has each request with its time and its user, and `readers/log/entries/` adds what the
 * request did. `read/reading.ts` makes a table of that, with a row for each request. Without a log,
 * the rows are the revisions of the database. The page requests four JSON objects, called views.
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
import {
  type ActivityOptions,
  activityView,
  asSentence,
  type ReadingAge,
} from "./activity-view.ts";
import { readLogFilesView } from "./log-files-view.ts";
import { NoLogError } from "./no-log-error.ts";
import {
  activityOptionsOf,
  type ChangeOrigin,
  changeOriginOf,
  pointInTimeOf,
  rangeOptionsOf,
} from "./parameters.ts";
import { type PointInTime, readPointInTimeView } from "./point-in-time-view.ts";
import { type RangeOptions, readRangeView } from "./range-view.ts";
import { Reading } from "./read/reading.ts";
import { ServerBackup } from "./server-backup.ts";
import { ServerLog } from "./server-log.ts";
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
  readonly #serverLog: ServerLog;
  readonly #backup: ServerBackup;
  /** A `Reading` is a table of changes with the work that fills it. */
  readonly #readings = new Map<ChangeOrigin, Reading>();

  constructor(dependencies: ExplorerDependencies, source: DataSource, owner: TimelineOwner) {
    this.#dependencies = dependencies;
    this.#source = source;
    this.#owner = owner;
    this.#serverLog = new ServerLog(source.location);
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
   * Opens the server's log or fetches its backup, if the request needs that. Call this before the
   * read enters the explorer's queue, so that a bucket that hangs does not hold up the other
   * views.
   */
  async prepare(parameters: URLSearchParams, onProgress: OnProgress): Promise<void> {
    const origin = changeOriginOf(parameters);
    if (origin === "database") return;
    const hasServerLog = origin === "log" && (await this.#serverLog.state()).kind === "open";
    if (!hasServerLog) await this.#backup.maybeSource(onProgress);
  }

  /** Drops all that has been read, so that the next views show the present state of the source. */
  async forget(): Promise<void> {
    const readings = [...this.#readings.values()];
    this.#readings.clear();
    for (const reading of readings) await reading.close();
    await this.#serverLog.forget();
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
    const age = await this.#ageOf(reading);
    const view = activityView(this.#dependencies.wording, reading, options, age);
    const { location } = this.#source;
    if (origin === "database" || !isServerLocation(location)) return view;

    const warnings = await this.#serverWarnings(origin, reading);
    return {
      ...view,
      warnings: warnings.map(asSentence),
      hasServer: reading.log !== undefined,
      hasBackup: reading.remoteLog !== undefined && location.fetchBackup !== undefined,
    };
  }

  /** Says what the reading of a running server lacks, and why. */
  async #serverWarnings(origin: ChangeOrigin, { remoteLog }: Reading): Promise<readonly string[]> {
    if (remoteLog?.isCurrent === true) return [];
    if (remoteLog !== undefined) {
      return ["the member cannot reach a majority, so its log may lack the newest requests"];
    }

    const backup = this.#backup.state;
    if (backup.kind === "fetched") return backup.warnings;
    const warnings: string[] = [];
    const log = origin === "log" ? await this.#serverLog.state() : undefined;
    if (log?.kind === "failed") {
      warnings.push(`times and users are missing, because the log cannot be read. ${log.problem}`);
    }
    if (backup.kind === "failed") {
      warnings.push(
        `the cluster's backup, which has times and users, cannot be read. ${backup.problem}`,
      );
    }
    return warnings;
  }

  /** If the chart is still being read, the range covers only what has been read so far. */
  async #readRange(
    origin: ChangeOrigin,
    options: RangeOptions,
    onProgress: OnProgress,
  ): Promise<RangeView> {
    const reading = this.#readings.get(origin) ?? (await this.#readToEnd(origin, onProgress));
    const backup = this.#backup.state;
    const isFromBackup = backup.kind === "fetched" && reading.source === backup.source;
    const undoOrigin = {
      location: this.#source.location,
      backupFlags: isFromBackup ? backup.undoFlags : undefined,
      member: reading.remoteLog?.endpoint,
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

    const { table } = await this.#readToEnd("log", onProgress);
    const source = { ...this.#owner.directory(), log, db, facts, table };
    return readPointInTimeView(this.#dependencies, source, point, onProgress);
  }

  /** Reads one more slice. A failed reading is dropped, so the next request starts over. */
  async #readSlice(origin: ChangeOrigin, onProgress: OnProgress): Promise<Reading> {
    const reading = this.#readings.get(origin) ?? (await this.#newReading(origin));
    this.#readings.set(origin, reading);
    try {
      await reading.slices.advance(SLICE_MS, onProgress);
      return reading;
    } catch (error) {
      this.#readings.delete(origin);
      await reading.close();
      if (reading.remoteLog !== undefined) await this.#serverLog.forget();
      throw error;
    }
  }

  async #newReading(origin: ChangeOrigin): Promise<Reading> {
    if (origin === "database") return new Reading(this.#dependencies, this.#source, "database");
    const server = origin === "log" ? await this.#serverLog.state() : undefined;
    if (server?.kind === "open") return new Reading(this.#dependencies, this.#source, server.log);

    const backupSource = await this.#backup.maybeSource();
    return new Reading(this.#dependencies, backupSource ?? this.#source, "files");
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
    // A database is as old as its copy, which another view may have made earlier. A log is not
    // copied, so it is as old as the reading.
    const { how, time } = await reading.source.asOf();
    const isOfLog = reading.log !== undefined && how !== "fetched";
    const asOf = { how, time: isOfLog ? reading.startedAt : time, revision: null };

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
    const subject = log === undefined ? "history" : "log";
    return `A copy of the running server's ${subject} as of ${timeAndEnd}`;
  }
  if (how === "fetched") return `The backup as fetched at ${timeAndEnd}`;
  if (how === "written") return `A database file as of ${timeAndEnd}`;

  const subject = log === undefined ? "history in db" : "log";
  if (source.isInUse) return `A copy of the running member's ${subject} as of ${timeAndEnd}`;
  return `The ${subject} as of ${timeAndEnd}`;
}
