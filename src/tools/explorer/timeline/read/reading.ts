/**
 * A reading fills the table behind the Timeline of `walnut open` with a change for each write
 * request (`change.ts`). Its source is the log and the database that the user has opened. It runs
 * in time slices, and the code that responds to the web page may look at its fields between any two
 * slices.
 *
 * A source with a log is read in four passes:
 *
 * 1. `tools/history` finds out which requests were applied and which were rejected.
 * 2. The log gives a row for each request, with its time, its sender and an estimate of what it did
 *    (`log-changes.ts`).
 * 3. The revisions in `db` replace the estimates, from the newest back to the last compaction
 *    (`result-matcher.ts`).
 * 4. A scan of the table finds the mass deletions (`deletions/`).
 *
 * Without a log, each revision of the database becomes a row, and pass 4 follows.
 */
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { CodedError, describeError } from "../../../../base/errors.ts";
import { releaseMemory } from "../../../../readers/database/buffer-collector.ts";
import type { DatabaseFile } from "../../../../readers/database/database-file.ts";
import type { LogSource } from "../../../../readers/log/log-source.ts";
import { MemberNames } from "../../../../readers/log/entries/member-names.ts";
import type { Admission } from "../../../../readers/log/inference/admission.ts";
import { readOutcomes } from "../../../history/outcomes/read-outcomes.ts";
import type { DataSource } from "../../data-source.ts";
import { type ExplorerDependencies, isServerLocation } from "../../dependencies.ts";
import { ChangeTable } from "./change-table.ts";
import { Change } from "./change.ts";
import type { MassDeletion } from "./deletions/deletion.ts";
import { MassDeletionFinder } from "./deletions/mass-deletion-finder.ts";
import { LogFacts, readLogChanges } from "./log-changes.ts";
import { readNewestRevisions } from "./newest-revisions.ts";
import { MATCH_BATCH_MAX, ResultMatcher } from "./result-matcher.ts";
import { SlicedRead } from "./sliced-read.ts";
import {
  copyRevisionTo,
  oldestRevision,
  readRevisions,
  type RevisionCounts,
} from "./stored-revisions.ts";

/** The clock is read once for this many revisions or changes. */
const BATCH_SIZE = 8_000;
/**
 * Pass 2 tracks all existing keys (`live-keys.ts`). After a log with more changes than this, their
 * memory is worth a garbage collection.
 */
const LARGE_LOG_CHANGES = 100_000;
/** Times with wider bounds say nothing about the pauses between requests. */
const USEFUL_TIME_WIDTH_MS_MAX = 30_000;

/**
 * Where the changes come from. `log` falls back to the database if the source has no log.
 * `database` ignores the log, because the database can have older changes than the log.
 */
export type ChangeOrigin = "log" | "database";

/** The part of the history that a database has. */
interface StoredHistory {
  /** The first and the last revision of which it has all changes. */
  readonly first: number;
  readonly last: number;
  /** The index of the last entry that it has applied. */
  readonly consistentIndex: number;
  /** False if it is damage, and not a compaction, that hides the revisions before `first`. */
  readonly isCompactionKnown: boolean;
}

/** Reads one batch. It returns the progress so far, or undefined if there is no further batch. */
type ReadBatch = (
  database: DatabaseFile,
) => Promise<{ readonly done: number; readonly total: number } | undefined>;

/** Nothing is read before the first call of `slices.advance`. Close the reading after use. */
export class Reading {
  readonly source: DataSource;
  readonly table: ChangeTable;
  readonly slices: SlicedRead;
  /** When the reading began, in milliseconds since 1970. */
  readonly startedAt: number;

  /** The facts of the log; undefined if the changes come from the database alone. */
  log: LogFacts | undefined;
  /** Undefined until the database has been opened. */
  stored: StoredHistory | undefined;
  /** Whether the table has only a server's newest revisions, because its copy is not finished. */
  isPreview = false;

  /** Knows which requests of the log have exact results. It is undefined until pass 3 begins. */
  matcher: ResultMatcher | undefined;
  /** Why pass 3 could not use the database, as a part of a sentence. */
  databaseProblem: string | undefined;

  /** The mass deletions, the largest first. The list is empty until the reading is complete. */
  deletions: readonly MassDeletion[] = [];

  readonly #dependencies: ExplorerDependencies;

  constructor(dependencies: ExplorerDependencies, source: DataSource, origin: ChangeOrigin) {
    this.#dependencies = dependencies;
    this.source = source;
    this.table = new ChangeTable(source.scratchDirectory);
    this.startedAt = dependencies.clock.wallNow();
    this.slices = new SlicedRead(() => this.#read(origin));
  }

  /** Returns whether all changes at the positions `[start, end)` have exact counts and revisions. */
  isExact(start: number, end: number): boolean {
    if (this.log === undefined) return end <= this.table.length;
    return this.matcher?.hasResults(start, end) ?? false;
  }

  async close(): Promise<void> {
    await this.slices.stop();
    this.table.close();
  }

  async #read(origin: ChangeOrigin): Promise<void> {
    // `files` copies the database of a running member. That must precede the reading of the log, so
    // that the log has every entry that the copy has applied.
    const { log, db } = await this.source.files(this.slices.report);
    if (log !== undefined && origin === "log") {
      await this.#readLog(log, db);
    } else {
      await this.#readDatabase();
    }
    await this.#findMassDeletions();
  }

  /** Runs the passes 1 to 3. */
  async #readLog(log: LogSource, db: string | undefined): Promise<void> {
    const facts = new LogFacts(await this.#readMemberNames(log, db));
    this.log = facts;
    facts.admission = await this.#readOutcomes(log, db);

    await readLogChanges(this.#dependencies, log, { table: this.table, facts }, this.slices);
    if (this.table.length > LARGE_LOG_CHANGES) releaseMemory();

    if (db === undefined) {
      this.databaseProblem = "there is none";
      return;
    }
    try {
      await this.#matchResults(facts);
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      this.databaseProblem = describeError(error);
    }
  }

  async #readMemberNames(log: LogSource, db: string | undefined): Promise<MemberNames> {
    // An archive has no `.snap` file, so the names come from its database.
    const isArchiveWithDatabase = db !== undefined && this.source.view.kind === "archive";
    const files = isArchiveWithDatabase ? { ...log, membersDb: log.db } : log;
    try {
      return await MemberNames.read(this.#dependencies, files);
    } catch (error) {
      // The Timeline works without names. If the database is damaged, pass 3 reports that.
      if (!(error instanceof CodedError)) throw error;
      return new MemberNames();
    }
  }

  async #readOutcomes(log: LogSource, db: string | undefined): Promise<Admission> {
    const step = "Working out the outcomes";
    const files = { ...log, db: db ?? log.db };
    const { admission } = await readOutcomes(this.#dependencies, files, {
      scratch: join(this.source.scratchDirectory, `outcomes-${randomUUID()}`),
      onProgress: (done, total) => this.slices.report(step, done, total),
      onPause: (done, total) => this.slices.pause(step, done, total),
    });
    return admission;
  }

  /** Replaces the estimates by the results in `db`, as far back as that is possible. */
  async #matchResults(log: LogFacts): Promise<void> {
    const { table } = this;
    const { consistentIndex, last: lastRevision } = await this.#readStoredHistory();
    if (consistentIndex > log.last) {
      this.databaseProblem = `it has the entries up to ${consistentIndex}, and the log ends with ${log.last}`;
      return;
    }

    // Matching goes backwards from the last entry that `db` has applied, and cannot cross a gap.
    const lastGap = log.gaps.findLast(({ first }) => first <= consistentIndex);
    const end = table.countBelow("index", consistentIndex + 1);
    const lowestStart = table.countBelow("index", lastGap?.last ?? 0);
    const matcher = new ResultMatcher(table, lowestStart, end, lastRevision);
    this.matcher = matcher;

    await this.#readInBatches("Reading the results in db", async (database) => {
      // The server may have run and compacted between two slices, so ask for the oldest revision
      // anew.
      const newest = matcher.revisionBeforeStart;
      const oldest = Math.max(oldestRevision(database), newest - MATCH_BATCH_MAX + 1);
      const revisions = await readRevisions(database, oldest, newest);

      const hasMatched = matcher.matchOlderBatch(revisions);
      return hasMatched ? { done: end - matcher.start, total: end } : undefined;
    });
  }

  /** Makes a change of each revision in the database. */
  async #readDatabase(): Promise<void> {
    await this.#showPreview();
    const { first, last } = await this.#readStoredHistory();
    this.table.truncate(0);
    this.isPreview = false;

    let next = first;
    await this.#readInBatches("Reading the revisions", async (database) => {
      next = Math.max(next, oldestRevision(database));
      const batchLast = Math.min(last, next + BATCH_SIZE - 1);
      this.#addRevisions(await readRevisions(database, next, batchLast));

      next += BATCH_SIZE;
      return next > last ? undefined : { done: next - first, total: last - first };
    });
  }

  /** Gives the page a running server's newest revisions to show while the database is copied. */
  async #showPreview(): Promise<void> {
    const { location, hasServerSnapshot } = this.source;
    if (!isServerLocation(location) || hasServerSnapshot) return;

    const { client, endpoint } = location;
    this.#addRevisions(await readNewestRevisions(client, endpoint, this.#dependencies.previewMs));
    this.isPreview = this.table.length > 0;
    if (this.isPreview) await this.slices.endSliceBefore("Copying the database");
  }

  #addRevisions(revisions: readonly RevisionCounts[]): void {
    for (const stored of revisions) {
      const change = new Change(stored.revision);
      copyRevisionTo(change, stored);
      this.table.push(change);
    }
  }

  /** Sets `stored`, and returns it. For a running server, this downloads the snapshot. */
  async #readStoredHistory(): Promise<StoredHistory> {
    this.stored = await this.source.withDatabase(this.slices.report, (database) =>
      Promise.resolve({
        first: oldestRevision(database),
        last: database.revision,
        consistentIndex: database.applied.consistentIndex,
        isCompactionKnown: database.isCompactionKnown,
      }),
    );
    return this.stored;
  }

  /**
   * Calls `readBatch` until it returns undefined. The database is opened for each slice and closed
   * before the pause, so that its server can start while the reading is paused.
   */
  async #readInBatches(step: string, readBatch: ReadBatch): Promise<void> {
    const readSlice: ReadBatch = async (database) => {
      for (;;) {
        const progress = await readBatch(database);
        if (progress === undefined || this.slices.isSliceOver) return progress;
      }
    };

    for (;;) {
      const progress = await this.source.withDatabase(this.slices.report, readSlice);
      if (progress === undefined) return;
      await this.slices.pause(step, progress.done, progress.total);
    }
  }

  async #findMassDeletions(): Promise<void> {
    const { table } = this;
    // For nine in ten requests, the bounds of the time are at most this far apart.
    const usualWidthMs = this.log?.timeAccuracy.widthOf(0.9) ?? Infinity;
    const finder = new MassDeletionFinder(usualWidthMs <= USEFUL_TIME_WIDTH_MS_MAX);

    for (let position = 0; position < table.length; position++) {
      if (position % BATCH_SIZE === 0) {
        await this.slices.pause("Searching for mass deletions", position, table.length);
      }
      // The finder takes a deletion of unknown size for a mass deletion, unless `db` rules that
      // out.
      const change = table.get(position);
      if (this.matcher?.isProvenSmall(position) === true) change.isLowerBound = false;
      finder.add(position, change);
    }
    this.deletions = finder.finish();
  }
}
