/**
 * Gives the final entries of a log, each with its time, member, user and outcome. `walnut log`,
 * `history`, `undo` and the Timeline all read a log through this file, so they cannot disagree.
 *
 * An outcome comes from the first of these that covers its entry:
 *
 * 1. The member's record (`final-entries.ts`). Walnut writes it as it applies the log.
 * 2. A replay, if there is a state to start from (`replayed-outcomes.ts`).
 * 3. The inference, for what etcd or an earlier release has applied (`../inference/`).
 *
 * The last two are slow, and need a database. So they run only when the reading meets an entry that
 * the record lacks, and whose outcome the caller needs.
 */
import { silentLog } from "../../../base/platform/log.ts";
import { liveCopyOf } from "../../../recovery/replay/base-files.ts";
import { withHeldLog } from "../../../recovery/replay/held-log.ts";
import type { ReplayDependencies } from "../../../recovery/replay/replay.ts";
import { type InferredOutcomes, inferOutcomes } from "../inference/infer-outcomes.ts";
import type { LogSource } from "../log-source.ts";
import { EntryTimes } from "../times/entry-times.ts";
import { FileDates, type ReadFileTimes } from "../times/file-dates.ts";
import { readFinalEntries } from "./final-entries.ts";
import type { EntryRange, EntryReceiver, LogEntry, LogExtent } from "./log-entry.ts";
import { MemberNames } from "./member-names.ts";
import { type ReplayedOutcomes, replayOutcomes } from "./replayed-outcomes.ts";

export interface EntryDependencies extends ReplayDependencies {
  readonly timesOf: ReadFileTimes;
}

export interface EntryOptions extends EntryRange {
  /**
   * Skips the segments that have ended before this time, in milliseconds since 1970. The reading
   * may still begin with older entries.
   */
  readonly fromMs?: number | undefined;
  /**
   * Whether an entry is worth a replay or an inference. Other entries are handed over, too, but
   * their outcomes may stay open. It can be asked about an entry several times, and without its
   * time.
   */
  readonly needsOutcome?: ((entry: LogEntry) => boolean) | undefined;
  /** Whether a log of any size is replayed. */
  readonly isThorough?: boolean | undefined;
  /** Whether the inference leaves out its slow passes over a long log. */
  readonly isQuick?: boolean | undefined;
  /**
   * The path of a scratch file. Further files are made beside it, and all are removed at the end.
   * Without a path, outcomes come only from the record.
   */
  readonly scratch: string | undefined;
  /** Reports the progress of a replay or an inference. They wait for a returned promise. */
  readonly onProgress?: ((done: number, total: number) => void | Promise<void>) | undefined;
}

/** What is known before the first entry. */
export interface ReadingStart {
  /** The names of the members. They follow the entries that are handed over. */
  readonly names: MemberNames;
  /** Whether the first entries have exact times, and not only bounds. */
  readonly hasExactTimes: boolean;
  /** Whether older segments are left out, because of `fromIndex` or `fromMs`. */
  readonly skipsSegments: boolean;
}

export interface ReadEntries extends LogExtent {
  readonly names: MemberNames;
  /** Whether a replay or passes of the inference were left out, because the log is long. */
  readonly isCutShort: boolean;
  /** Sentences for the user about the files that could not be read. */
  readonly problems: readonly string[];
}

/** @throws WalError `WAL_NOT_FOUND` */
export async function readEntries(
  dependencies: EntryDependencies,
  source: LogSource,
  options: EntryOptions,
  receiver: EntryReceiver & { onStart?(start: ReadingStart): void | Promise<void> },
): Promise<ReadEntries> {
  const files = await FileDates.read(dependencies.disk, source, dependencies.timesOf);
  const fromIndex = Math.max(options.fromIndex ?? 0, files.firstIndexSince(options.fromMs ?? 0));
  const times = await EntryTimes.read(dependencies, source, files, fromIndex);
  const names = await MemberNames.read({ ...dependencies, log: silentLog }, source);
  const skipsSegments = files.skipsSegments(fromIndex);
  await receiver.onStart?.({ names, hasExactTimes: times.areExact, skipsSegments });

  const derivation = new Derivation(dependencies, source, options);
  const extent = await readFinalEntries(
    dependencies,
    source,
    // The oldest segment can begin with entries that replace earlier ones, below the index in its
    // name.
    { ...options, fromIndex: skipsSegments ? fromIndex : options.fromIndex, times, names },
    {
      onEntries: async (entries) => receiver.onEntries(await derivation.complete(entries)),
      onGap: (gap) => receiver.onGap?.(gap),
      onDamage: (damage) => receiver.onDamage?.(damage),
      onRestore: () => receiver.onRestore?.(),
      onReplaced: (range) => receiver.onReplaced?.(range),
      onCaughtUp: () => receiver.onCaughtUp?.(),
      onPause: (position) => receiver.onPause?.(position) ?? true,
    },
  );
  return { ...extent, names, ...derivation.summary };
}

/** The results of the replay and of the inference. */
interface DerivedOutcomes {
  readonly replayed: ReplayedOutcomes;
  readonly inferred: InferredOutcomes;
}

/** Supplies the outcomes that the record lacks. */
class Derivation {
  readonly #dependencies: ReplayDependencies;
  readonly #source: LogSource;
  readonly #options: EntryOptions;
  /** It is undefined until an entry has needed it. */
  #derived: DerivedOutcomes | undefined;

  constructor(dependencies: ReplayDependencies, source: LogSource, options: EntryOptions) {
    this.#dependencies = dependencies;
    this.#source = source;
    this.#options = options;
  }

  get summary(): Pick<ReadEntries, "isCutShort" | "problems"> {
    if (this.#derived === undefined) return { isCutShort: false, problems: [] };
    const { replayed, inferred } = this.#derived;
    const problems = new Set([...inferred.problems, ...replayed.problems]);
    return { isCutShort: replayed.isCutShort || inferred.isCutShort, problems: [...problems] };
  }

  /** Returns the entries with all that is known about their outcomes. */
  async complete(entries: readonly LogEntry[]): Promise<readonly LogEntry[]> {
    const { scratch, needsOutcome = () => true, follow = false } = this.#options;
    const lacksOutcome = (entry: LogEntry): boolean =>
      !entry.isRecorded && (entry.isCommitted || follow);
    if (scratch === undefined || !entries.some(lacksOutcome)) return entries;

    if (this.#derived === undefined) {
      const first = entries.find((entry) => lacksOutcome(entry) && needsOutcome(entry));
      if (first === undefined) return entries;
      this.#derived = await this.#derive(scratch, first.index);
    }

    const { replayed, inferred } = this.#derived;
    return entries.map((entry) => {
      if (!lacksOutcome(entry)) return entry;
      return { ...entry, outcome: replayed.maybeOutcomeOf(entry) ?? inferred.outcomeOf(entry) };
    });
  }

  /** Works out the outcomes from the entry `fromIndex` on. */
  #derive(scratch: string, fromIndex: number): Promise<DerivedOutcomes> {
    const source = this.#source;
    const { onProgress = () => undefined } = this.#options;
    const options = { ...this.#options, scratch, fromIndex, onProgress };

    // The log is read several times. Holding it keeps its segments readable, even if a running
    // server purges them meanwhile.
    return withHeldLog(this.#dependencies, source.walDir, async (dependencies) => {
      try {
        // The inference comes first, because it finds out how far a replay can be believed.
        const inferred = await inferOutcomes(dependencies, source, options);
        const replayed = await replayOutcomes(dependencies, source, inferred, options);
        return { replayed, inferred };
      } finally {
        for (const path of [scratch, liveCopyOf(scratch)]) {
          // The file usually does not exist.
          await dependencies.disk.removeFile(path).catch(() => undefined);
        }
      }
    });
  }
}
