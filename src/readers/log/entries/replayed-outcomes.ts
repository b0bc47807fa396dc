/**
 * Replays a log for the outcomes that its record lacks. A replay starts from its base, which is the
 * empty state before entry 1, or a database that the log continues.
 *
 * A replay shows what Walnut's applier does with the entries, and that is not always what happened.
 * So it is believed only within two limits:
 *
 * - It ends before the first entry that etcd may have treated otherwise (`replayableTo`).
 * - Where recorded and unrecorded entries meet, it must have the recorded revision. If it does not,
 *   everything since its last agreement with the record is dropped.
 */
import { CodedError, describeError } from "../../../base/errors.ts";
import { EntryType } from "../../../base/proto/raft.ts";
import { mebibytes } from "../../../base/units.ts";
import type { BaseFile } from "../../../recovery/replay/base-files.ts";
import { replay, type ReplayDependencies } from "../../../recovery/replay/replay.ts";
import { BlockEncoder, decodeBlocks, decodeOutcomes } from "../../../storage/outcomes/format.ts";
import type { Outcome } from "../../../storage/outcomes/outcome.ts";
import type { InferredOutcomes } from "../inference/infer-outcomes.ts";
import type { LogSource } from "../log-source.ts";
import { readFinalEntries } from "./final-entries.ts";
import { type KnownOutcome, knownOutcomeOf } from "./known-outcome.ts";
import type { LogEntry } from "./log-entry.ts";

/** A larger replay takes more than a few seconds, so it is done only with `isThorough`. */
const REPLAYED_ENTRIES_MAX = 200_000;
const REPLAYED_BYTES_MAX = mebibytes(512);

/** The options mean the same as in `EntryOptions`. */
interface ReplayOutcomesOptions {
  readonly fromIndex: number;
  readonly toIndex?: number | undefined;
  readonly needsOutcome?: ((entry: LogEntry) => boolean) | undefined;
  readonly isThorough?: boolean | undefined;
  readonly scratch: string;
  readonly onProgress: (done: number, total: number) => void | Promise<void>;
}

/** Consecutive outcomes, in the compact format of the record. */
interface ReplayedBlock {
  readonly firstIndex: number;
  /** Outcomes after this entry are not believed. */
  readonly lastIndex: number;
  readonly bytes: Uint8Array;
}

export class ReplayedOutcomes {
  /** Whether a replay was skipped for its size. */
  isCutShort = false;
  /** Sentences for the user about the replays that have failed. */
  readonly problems: string[] = [];

  /** The blocks that are still needed, by ascending index, and the outcomes of the first. */
  readonly #blocks: ReplayedBlock[] = [];
  #headOutcomes: readonly Outcome[] | undefined;

  add(block: ReplayedBlock): void {
    this.#blocks.push(block);
  }

  /** Returns the outcome of an entry if it was replayed. Ask in the order of the log. */
  maybeOutcomeOf({ index, type }: Pick<LogEntry, "index" | "type">): KnownOutcome | undefined {
    while (this.#blocks.length > 0 && this.#blocks[0]!.lastIndex < index) {
      this.#blocks.shift();
      this.#headOutcomes = undefined;
    }
    const [block] = this.#blocks;
    // A replay takes the members from its base, so it cannot judge their changes.
    if (block === undefined || index < block.firstIndex || type !== EntryType.normal) {
      return undefined;
    }

    this.#headOutcomes ??= decodeOutcomes(decodeBlocks(block.bytes)[0]!);
    return knownOutcomeOf(this.#headOutcomes[index - block.firstIndex]!);
  }
}

/** What a first pass over the log has found. */
interface Survey {
  readonly firstIndex: number;
  /** The last entry to replay: the last that needs its outcome, or the recorded entry after it. */
  readonly lastIndex: number;
  /** The size of the entries up to there. */
  readonly entryBytes: number;
  /** The recorded revisions after the entries that lie next to an unrecorded entry. */
  readonly anchors: ReadonlyMap<number, number>;
}

/**
 * Replays from the newest base before `fromIndex`. If that replay cannot cover all entries, later
 * bases cover the rest. A replay that fails is only a problem, since the requests can be shown
 * without their outcomes.
 */
export async function replayOutcomes(
  dependencies: ReplayDependencies,
  source: LogSource,
  inferred: InferredOutcomes,
  options: ReplayOutcomesOptions,
): Promise<ReplayedOutcomes> {
  const outcomes = new ReplayedOutcomes();
  const survey = await surveyLog(dependencies, source, options);
  // The base `undefined` stands for entry 1. The log must continue a base without a gap.
  const bases = [undefined, ...inferred.databases].filter(
    (base) => appliedIndexOf(base) >= survey.firstIndex - 1,
  );

  let nextIndex = options.fromIndex;
  for (const [position, base] of bases.entries()) {
    const baseIndex = appliedIndexOf(base);
    const lastIndex = Math.min(survey.lastIndex, inferred.replayableTo(baseIndex));
    const hasCloserBase = bases
      .slice(position + 1)
      .some((next) => appliedIndexOf(next) < nextIndex);
    if (lastIndex < nextIndex || lastIndex <= baseIndex || hasCloserBase) continue;

    const baseBytes = base === undefined ? 0 : (await dependencies.disk.stat(base.path))?.size;
    const isLarge =
      lastIndex - baseIndex > REPLAYED_ENTRIES_MAX ||
      survey.entryBytes + (baseBytes ?? 0) > REPLAYED_BYTES_MAX;
    if (isLarge && options.isThorough !== true) {
      outcomes.isCutShort = true;
      continue;
    }

    try {
      const range = { ...options, fromIndex: nextIndex, toIndex: lastIndex };
      for (const block of await replayFrom(dependencies, source, base, survey, range)) {
        outcomes.add(block);
        nextIndex = block.lastIndex + 1;
      }
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      outcomes.problems.push(
        `the outcomes of some requests are not known: ${describeError(error)}`,
      );
    }
  }
  return outcomes;
}

function appliedIndexOf(base: BaseFile | undefined): number {
  return base?.consistentIndex ?? 0;
}

async function surveyLog(
  dependencies: ReplayDependencies,
  source: LogSource,
  { toIndex = Infinity, needsOutcome = () => true, onProgress }: ReplayOutcomesOptions,
): Promise<Survey> {
  const anchors = new Map<number, number>();
  let end = { lastIndex: 0, entryBytes: 0 };
  let entryBytes = 0;
  let previous: LogEntry | undefined;

  const onEntry = (entry: LogEntry): void => {
    const { index, isRecorded } = entry;
    entryBytes += entry.data.length;
    if (previous !== undefined && previous.isRecorded !== isRecorded) {
      const anchor = isRecorded ? entry : previous;
      anchors.set(anchor.index, anchor.outcome.revision!);
    }

    const isNeeded = !isRecorded && entry.isCommitted && index <= toIndex && needsOutcome(entry);
    const isNextAnchor = isRecorded && end.lastIndex > 0 && !anchors.has(end.lastIndex);
    if (isNeeded || isNextAnchor) end = { lastIndex: index, entryBytes };
    previous = entry;
  };

  const { firstIndex } = await readFinalEntries(
    dependencies,
    source,
    { toIndex: toIndex + 1 },
    {
      onEntries: (entries) => entries.forEach(onEntry),
      onPause: async ({ bytesRead, bytesTotal }) => {
        await onProgress(bytesRead, bytesTotal);
        return true;
      },
    },
  );
  return { firstIndex, ...end, anchors };
}

/** Replays up to `toIndex`. Returns the outcomes from `fromIndex` on that can be believed. */
async function replayFrom(
  dependencies: ReplayDependencies,
  { walDir }: LogSource,
  base: BaseFile | undefined,
  { anchors }: Survey,
  { fromIndex, toIndex, scratch, onProgress }: ReplayOutcomesOptions & { readonly toIndex: number },
): Promise<ReplayedBlock[]> {
  const blocks: { readonly firstIndex: number; lastIndex: number; encoder: BlockEncoder }[] = [];
  let agreedIndex = 0;
  let isContradicted = false;
  let pause: void | Promise<void>;

  await replay(dependencies, {
    walDir,
    database: scratch,
    ...(base === undefined ? {} : { base: base.path }),
    to: { index: toIndex },
    // The survey has found all these entries to be committed.
    committedTo: toIndex,
    onProgress: ({ bytesDone, bytesTotal }) => {
      pause = onProgress(bytesDone, bytesTotal);
    },
    onEntry: ({ entry, outcome: outcomeOf }) => {
      const outcome = outcomeOf();
      const { index } = entry;
      const recordedRevision = anchors.get(index);
      if (recordedRevision !== undefined && !isContradicted) {
        isContradicted = recordedRevision !== outcome.revision;
        if (!isContradicted) agreedIndex = index;
      }

      if (index >= fromIndex) {
        if (blocks.at(-1)?.encoder.isFull !== false) {
          const revisionBefore = outcome.hasChanges ? outcome.revision - 1 : outcome.revision;
          const encoder = new BlockEncoder(index, revisionBefore);
          blocks.push({ firstIndex: index, lastIndex: index, encoder });
        }
        const block = blocks.at(-1)!;
        block.encoder.add(entry, outcome);
        block.lastIndex = index;
      }

      const wait = pause;
      pause = undefined;
      return wait;
    },
  });

  const believedTo = isContradicted ? agreedIndex : toIndex;
  return blocks
    .filter(({ firstIndex }) => firstIndex <= believedTo)
    .map(({ firstIndex, lastIndex, encoder }) => ({
      firstIndex,
      lastIndex: Math.min(lastIndex, believedTo),
      bytes: encoder.encode(),
    }));
}
