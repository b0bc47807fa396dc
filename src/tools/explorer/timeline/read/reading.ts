/**
 * A reading fills the table behind the Timeline of `walnut open` with a change for each write
 * request (`change.ts`). Its source is the log and the database that the user has opened. It runs
 * in time slices, and the code that responds to the web page may look at its fields between any two
 * slices.
 *
 * The rows come from the entries of the log (`log-changes.ts`), or else from the revisions of the
 * database (`stored-revisions.ts`). A scan of the table then finds the mass deletions
 * (`deletions/`).
 */
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { CodedError } from "../../../../base/errors.ts";
import { fileTimes } from "../../../../base/platform/node/file-times.ts";
import { mebibytes } from "../../../../base/units.ts";
import { releaseMemory } from "../../../../readers/database/buffer-collector.ts";
import type { DatabaseFile } from "../../../../readers/database/database-file.ts";
import {
  type EntryDependencies,
  readEntries,
} from "../../../../readers/log/entries/read-entries.ts";
import type { LogSource } from "../../../../readers/log/log-source.ts";
import type { RemoteLog } from "../../../../readers/remote/remote-log.ts";
import type { DataSource } from "../../data-source.ts";
import { type ExplorerDependencies, isServerLocation } from "../../dependencies.ts";
import type { ChangeTable } from "./change-table.ts";
import { ChangeTables } from "./change-tables.ts";
import type { MassDeletion } from "./deletions/deletion.ts";
import { MassDeletionFinder } from "./deletions/mass-deletion-finder.ts";
import { ChangeReceiver, LogFacts, needsOutcome } from "./log-changes.ts";
import { readNewestRevisions } from "./newest-revisions.ts";
import { SlicedRead } from "./sliced-read.ts";
import { oldestRevision, readRevisions, RevisionCollector } from "./stored-revisions.ts";

/** The clock is read once for this many revisions or changes. */
const BATCH_SIZE = 8_000;
/** A scan leaves the pages of the table as garbage, which is collected once in this many changes. */
const CHANGES_PER_COLLECTION = 128_000;
/** The inference leaves garbage, too. It is collected at least once in this much of the log. */
const INFERRED_BYTES_PER_COLLECTION = mebibytes(8);
/** Times with wider bounds say nothing about the pauses between requests. */
const USEFUL_TIME_WIDTH_MS_MAX = 30_000;

/**
 * Where the changes come from. `files` stands for the log of the source, or for its database if it
 * has no log. `database` ignores the log, because the database can have older changes.
 */
export type ChangeSource = "files" | "database" | RemoteLog;

/** The part of the history that a database has. */
interface StoredHistory {
  /** The first and the last revision of which it has all changes. */
  readonly first: number;
  readonly last: number;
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
  /** The log that a running member serves, if the changes come from there. */
  readonly remoteLog: RemoteLog | undefined;
  tables: ChangeTables;
  readonly slices: SlicedRead;
  /** When the reading began, in milliseconds since 1970. */
  readonly startedAt: number;

  /** The facts of the log; undefined if the changes come from the database alone. */
  log: LogFacts | undefined;
  /** Undefined until the database has been opened. */
  stored: StoredHistory | undefined;
  /** Whether the table has only a server's newest revisions, because its copy is not finished. */
  isPreview = false;

  /** What has kept the reader of the log from working out more outcomes. */
  problems: readonly string[] = [];

  /** The mass deletions, the largest first. The list is empty until the reading is complete. */
  deletions: readonly MassDeletion[] = [];

  readonly #dependencies: ExplorerDependencies;
  #hasDerivedOutcomes = false;

  constructor(dependencies: ExplorerDependencies, source: DataSource, origin: ChangeSource) {
    this.#dependencies = dependencies;
    this.source = source;
    this.remoteLog = typeof origin === "string" ? undefined : origin;
    this.tables = new ChangeTables(source.scratchDirectory);
    this.startedAt = dependencies.clock.wallNow();
    this.slices = new SlicedRead(() => this.#read(origin));
  }

  get table(): ChangeTable {
    return this.tables.changes;
  }

  /** Whether the table has requests whose outcomes are still to be worked out. */
  get awaitsOutcomes(): boolean {
    return this.log?.lacksRecord === true && !this.#hasDerivedOutcomes;
  }

  async close(): Promise<void> {
    await this.slices.stop();
    this.tables.close();
  }

  async #read(origin: ChangeSource): Promise<void> {
    if (origin === "files") await this.#readFiles();
    else if (origin === "database") await this.#readDatabase();
    else await this.#readRemoteLog(origin);
    await this.#findMassDeletions();
  }

  async #readRemoteLog(log: RemoteLog): Promise<void> {
    // The reader may take a lost member for a damaged file, so its failure replaces any result.
    try {
      await this.#readLog({ disk: log.disk, timesOf: log.timesOf }, log.source);
    } catch (error) {
      throw log.failure ?? error;
    }
    if (log.failure !== undefined) throw log.failure;
  }

  async #readFiles(): Promise<void> {
    // `files` copies the database of a running member. That must precede the reading of the log, so
    // that the log has every entry that the copy has applied.
    const { log, db } = await this.source.files(this.slices.report);
    if (log === undefined) return this.#readDatabase();

    // An archive has no `.snap` file, so the names of the members come from its database.
    const isArchiveWithDatabase = db !== undefined && this.source.view.kind === "archive";
    const logSource = isArchiveWithDatabase ? { ...log, membersDb: log.db } : log;
    await this.#readLog({ disk: this.#dependencies.disk, timesOf: fileTimes }, logSource);

    if (db === undefined) return;
    try {
      await this.#readStoredHistory();
    } catch (error) {
      // The database only tells whether it has older changes than the log. Its own views report why
      // it cannot be read.
      if (!(error instanceof CodedError)) throw error;
    }
  }

  /**
   * Reads the log with the outcomes that the member has recorded. If some are missing, that table
   * is only a preview, because a replay or the inference can take a minute on a long log.
   */
  async #readLog(
    files: Pick<EntryDependencies, "disk" | "timesOf">,
    log: LogSource,
  ): Promise<void> {
    const dependencies = { ...this.#dependencies, ...files };
    this.log = new LogFacts();
    const receiver = new ChangeReceiver(this.tables, this.log, this.slices);
    await readEntries(dependencies, log, { scratch: undefined }, receiver);
    if (this.log.lacksRecord) await this.#replacePreview(dependencies, log);
  }

  /** Reads the log again, with all that can be worked out. The preview stays until that has ended. */
  async #replacePreview(dependencies: EntryDependencies, log: LogSource): Promise<void> {
    const { scratchDirectory } = this.source;
    const facts = new LogFacts();
    let collectedAt = 0;
    let spareTables = new ChangeTables(scratchDirectory);
    try {
      const { problems } = await readEntries(
        dependencies,
        log,
        {
          scratch: join(scratchDirectory, `outcomes-${randomUUID()}`),
          needsOutcome,
          onProgress: (done, total) => {
            // A pass over the log counts bytes. Other steps are collected after each slice.
            const isFarAhead = Math.abs(done - collectedAt) >= INFERRED_BYTES_PER_COLLECTION;
            if (isFarAhead || this.slices.isSliceOver) {
              collectedAt = done;
              releaseMemory();
            }
            return this.slices.pause("Working out the outcomes", done, total);
          },
        },
        new ChangeReceiver(spareTables, facts, this.slices),
      );
      [this.tables, spareTables] = [spareTables, this.tables];
      this.log = facts;
      this.problems = problems;
      this.#hasDerivedOutcomes = true;
    } finally {
      spareTables.close();
    }
  }

  /** Makes a change of each revision in the database. */
  async #readDatabase(): Promise<void> {
    await this.#showPreview();
    const { first, last } = await this.#readStoredHistory();
    this.tables.removeFrom(0);
    this.isPreview = false;

    let next = first;
    await this.#readInBatches("Reading the revisions", async (database) => {
      next = Math.max(next, oldestRevision(database));
      const batchLast = Math.min(last, next + BATCH_SIZE - 1);
      await readRevisions(database, this.tables, next, batchLast);

      next += BATCH_SIZE;
      return next > last ? undefined : { done: next - first, total: last - first };
    });
  }

  /** Gives the page a running server's newest revisions to show while the database is copied. */
  async #showPreview(): Promise<void> {
    const { location, hasServerSnapshot } = this.source;
    if (!isServerLocation(location) || hasServerSnapshot) return;

    const { client, endpoint } = location;
    const events = await readNewestRevisions(client, endpoint, this.#dependencies.previewMs);
    const collector = new RevisionCollector(this.tables);
    for (const event of events) collector.add(event);
    collector.flush();
    this.isPreview = this.table.length > 0;
    if (this.isPreview) await this.slices.endSliceBefore("Copying the database");
  }

  /** Sets `stored`, and returns it. For a running server, this downloads the snapshot. */
  async #readStoredHistory(): Promise<StoredHistory> {
    this.stored = await this.source.withDatabase(this.slices.report, (database) =>
      Promise.resolve({
        first: oldestRevision(database),
        last: database.revision,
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
      if (position % CHANGES_PER_COLLECTION === 0) releaseMemory();
      if (position % BATCH_SIZE === 0) {
        await this.slices.pause("Searching for mass deletions", position, table.length);
      }
      // A mass deletion is better shown with a doubt than not at all.
      const change = table.get(position);
      change.creates += change.presumedCreates;
      change.deletes += change.presumedDeletes;
      finder.add(position, change);
    }
    this.deletions = finder.finish();
  }
}
