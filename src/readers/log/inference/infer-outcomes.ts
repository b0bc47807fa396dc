/**
 * Infers the outcomes of the entries that a member has not recorded, because etcd or an earlier
 * release has applied them. A replay cannot tell them either, once the log's beginning is purged.
 *
 * The inference proves what it can, and leaves the rest open. It has three kinds of evidence:
 *
 * - Users, alarms and leases show whether a request was admitted (`admission.ts`).
 * - The versions of a key decide the compares on it, and so the branches (`log-pass.ts`).
 * - Each request that changes a key raises the revision by one. So known revisions show which
 *   requests took effect (`revision-bounds.ts`). They come from the record, from `db`, which has
 *   the rows of each revision since its last compaction, and from runs of compares that confirm
 *   each other. Those runs are the one assumption that is made (`revision-runs.ts`).
 *
 * Each kind improves the others, so the log is read in several passes, until one shows little that
 * is new. Memory grows by some bytes for each entry, and for a limited number of keys.
 *
 * The files of this directory number the entries of a stretch (`stretch.ts`) by their position: 1
 * is its first entry, and 0 stands for everything before it.
 */
import { CodedError, describeError } from "../../../base/errors.ts";
import { RequestField } from "../../../base/proto/entry-parts.ts";
import { kibibytes } from "../../../base/units.ts";
import { type BaseFile, liveCopyOf, readOrCopy } from "../../../recovery/replay/base-files.ts";
import type { ReplayDependencies } from "../../../recovery/replay/replay.ts";
import { tableOf, withDatabaseFile } from "../../../storage/data-directory/database-file.ts";
import { visitRows } from "../../../storage/data-directory/database-rows.ts";
import { readFinalEntries } from "../entries/final-entries.ts";
import { type KnownOutcome, OPEN_OUTCOME } from "../entries/known-outcome.ts";
import type { EntryRange, LogEntry } from "../entries/log-entry.ts";
import type { LogSource } from "../log-source.ts";
import { Admission } from "./admission.ts";
import { outcomeOfMark } from "./evidence.ts";
import { KnownState } from "./known-state.ts";
import { pathsOf, requestOf } from "./request-paths.ts";
import { Contradiction } from "./revision-bounds.ts";
import { Stretch } from "./stretch.ts";

/** A followed key takes about 1 KiB, and all of them may take an eighth of the memory. */
const MEMORY_BYTES_PER_KEY = kibibytes(8);
const KEYS_MAX = 250_000;

/** The passes over this many entries take several seconds. */
const QUICK_ENTRIES_MAX = 50_000;

/**
 * The first entries of a stretch often stay open, so the passes begin this far before the wanted
 * ones.
 */
const LEAD_ENTRIES = 10_000;

const APPLIED_PUT: KnownOutcome = { ...OPEN_OUTCOME, verdict: "applied", hasChanges: true };

export interface InferOptions {
  /** The first entry whose outcome is wanted. */
  readonly fromIndex: number;
  /** The path of a scratch file. The caller removes it, and its `liveCopyOf`. */
  readonly scratch: string;
  /** Whether a long log gets only its admissions inferred, which takes one pass. */
  readonly isQuick?: boolean | undefined;
  /** The inference waits for a returned promise. */
  readonly onProgress: (done: number, total: number) => void | Promise<void>;
}

export interface InferredOutcomes {
  /** Ask in the order of the log. The entry may have been appended after the inference. */
  outcomeOf(entry: LogEntry): KnownOutcome;
  /**
   * Returns the last entry up to which a replay shows what really happened, if it starts from the
   * database with this consistent index. The index 0 stands for a replay from entry 1.
   */
  replayableTo(baseIndex: number): number;
  /** The source's databases, oldest first. */
  readonly databases: readonly BaseFile[];
  /** Whether `isQuick` has left passes out. */
  readonly isCutShort: boolean;
  /** Sentences for the user about the files that could not be used. */
  readonly problems: readonly string[];
}

export async function inferOutcomes(
  dependencies: ReplayDependencies,
  source: LogSource,
  options: InferOptions,
): Promise<InferredOutcomes> {
  const inference = new Inference(dependencies, source, options);
  await inference.run();
  return inference;
}

class Inference implements InferredOutcomes {
  readonly databases: BaseFile[] = [];
  readonly problems: string[] = [];
  isCutShort = false;

  readonly #dependencies: ReplayDependencies;
  readonly #source: LogSource;
  readonly #options: InferOptions;
  readonly #stretches: Stretch[] = [];
  #admission = new Admission([]);
  /** The entries after this one were appended later, and are only checked for their admission. */
  #surveyedIndex = 0;

  constructor(dependencies: ReplayDependencies, source: LogSource, options: InferOptions) {
    this.#dependencies = dependencies;
    this.#source = source;
    this.#options = options;
  }

  async run(): Promise<void> {
    // The databases are read first, so that the log of a running member has all their entries.
    await this.#findDatabases();
    await this.#survey(new Map());

    // Some outcomes depend on whether etcd or Walnut received the request. If the entry from a
    // process's start is purged, only many of its request IDs show that it was Walnut, for which
    // `senders` has `clock`. A second survey knows that from the first entry on.
    const { lacksSender, senders } = this.#admission;
    if (lacksSender && senders.values().some((sender) => sender === "clock")) {
      await this.#survey(senders);
    }

    for (const stretch of this.#stretches) {
      if (!stretch.needsPass) continue;
      try {
        await this.#prepare(stretch);
        while (stretch.needsPass) await this.#runPass(stretch);
      } catch (error) {
        if (!(error instanceof Contradiction)) throw error;
        stretch.giveUp();
        const index = stretch.firstIndex + error.position - 1;
        this.#noteProblem(`the log and the database do not fit together near entry ${index}`);
      }
    }
  }

  outcomeOf(entry: LogEntry): KnownOutcome {
    const { index } = entry;
    const stretch = this.#stretches.find((each) => each.has(index));
    const mark =
      index > this.#surveyedIndex ? this.#admission.follow(entry) : this.#admission.marks.of(index);
    // A long log has millions of these, and decoding them would tell nothing more.
    const isAppliedPut = mark === "applied" && entry.parts?.kind === RequestField.put;
    if (stretch === undefined && isAppliedPut) return APPLIED_PUT;

    const request = requestOf(entry);
    return stretch?.outcomeOf(index, request, mark) ?? outcomeOfMark(mark, pathsOf(request));
  }

  replayableTo(baseIndex: number): number {
    return this.#admission.replayableTo(baseIndex);
  }

  /** Finds the databases that have a consistent index, oldest first. */
  async #findDatabases(): Promise<void> {
    const dependencies = this.#dependencies;
    for (const path of new Set([this.#source.base, this.#source.db])) {
      if (path === undefined || (await dependencies.disk.stat(path))?.kind !== "file") continue;
      try {
        const file = await readOrCopy(dependencies, path, liveCopyOf(this.#options.scratch));
        if (file.consistentIndex > 0) this.databases.push(file);
      } catch (error) {
        this.#noteError(error);
      }
    }
    this.databases.sort((a, b) => a.consistentIndex - b.consistentIndex);
  }

  /** Reads a fresh state from each database, because a survey changes it. Drops unreadable ones. */
  async #readStates(): Promise<KnownState[]> {
    const states: KnownState[] = [];
    for (const file of this.databases.splice(0)) {
      try {
        states.push(
          await withDatabaseFile(
            this.#dependencies,
            file.path,
            (read) => new KnownState(tableOf(read)),
          ),
        );
        this.databases.push(file);
      } catch (error) {
        this.#noteError(error);
      }
    }
    return states;
  }

  /** Reads the log, to find its stretches and its keys, and which requests were admitted. */
  async #survey(senders: Admission["senders"]): Promise<void> {
    this.#admission = new Admission([new KnownState(), ...(await this.#readStates())], senders);
    const stretches = this.#stretches;
    stretches.length = 0;
    const appliedIndex = this.databases.at(-1)?.consistentIndex ?? 0;
    const memoryBytes = this.#dependencies.memoryLimitBytes?.() ?? Infinity;
    let keysLeft = Math.min(KEYS_MAX, memoryBytes / MEMORY_BYTES_PER_KEY);
    let entriesLeft = this.#options.isQuick === true ? QUICK_ENTRIES_MAX : Infinity;

    const onEntry = (entry: LogEntry): void => {
      const { index, term, isCommitted } = entry;
      if (!isCommitted && index > appliedIndex) return;
      this.#admission.follow(entry);
      this.#surveyedIndex = index;
      if (index < this.#options.fromIndex - LEAD_ENTRIES) return;
      entriesLeft--;
      if (entriesLeft < 0) return;
      if (stretches.at(-1)?.lastIndex !== index - 1) {
        keysLeft -= stretches.at(-1)?.keyCount ?? 0;
        stretches.push(new Stretch(index, keysLeft));
      }
      stretches.at(-1)!.survey(term, requestOf(entry), recordOf(entry));
    };
    await this.#readLog({}, onEntry, () => {
      this.#admission.onRestore();
      for (const stretch of stretches) stretch.startsEmpty = false;
    });
    this.#admission.end();

    this.isCutShort = entriesLeft < 0;
    if (this.isCutShort) stretches.length = 0;
  }

  async #prepare(stretch: Stretch): Promise<void> {
    const database = stretch.prepare(this.databases);
    if (database === undefined) return;
    try {
      await visitRows(this.#dependencies, database.path, Infinity, (rows) => {
        for (const row of rows) stretch.addRow(row);
        return this.#options.onProgress(rows.at(-1)?.revision ?? 0, database.revision);
      });
    } catch (error) {
      // A part of the rows would look as if the other keys were missing.
      this.#noteError(error);
      stretch.prepare([]);
    }
  }

  async #runPass(stretch: Stretch): Promise<void> {
    const { marks } = this.#admission;
    let nextIndex = stretch.firstIndex;
    stretch.beginPass();
    await this.#readLog({ fromIndex: nextIndex, toIndex: stretch.lastIndex }, (entry) => {
      if (entry.index !== nextIndex) return;
      nextIndex++;
      stretch.follow(requestOf(entry), marks.of(entry.index), recordOf(entry));
    });
    stretch.endPass();
  }

  async #readLog(
    range: EntryRange,
    onEntry: (entry: LogEntry) => void,
    onRestore?: () => void,
  ): Promise<void> {
    await readFinalEntries(this.#dependencies, this.#source, range, {
      onEntries: (entries) => entries.forEach((entry) => onEntry(entry)),
      onRestore: () => onRestore?.(),
      onPause: async ({ bytesRead, bytesTotal }) => {
        await this.#options.onProgress(bytesRead, bytesTotal);
        return true;
      },
    });
  }

  /** The requests can be shown without their outcomes, so a damaged database is no failure. */
  #noteError(error: unknown): void {
    if (!(error instanceof CodedError)) throw error;
    this.#noteProblem(describeError(error));
  }

  #noteProblem(reason: string): void {
    this.problems.push(`the outcomes of some requests are not known: ${reason}`);
  }
}

function recordOf({ isRecorded, outcome }: LogEntry): KnownOutcome | undefined {
  return isRecorded ? outcome : undefined;
}
