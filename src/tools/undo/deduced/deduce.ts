/**
 * Deduces the history of the keys, so that `walnut undo` can find their old values. This is needed
 * if the log cannot be replayed, because its beginning is purged and the history in the member's
 * database, `db`, is compacted.
 *
 * The remaining entries still have the values that they put. What they lack is their results: a
 * transaction may have failed its compares, and any request may have been rejected. Two kinds of
 * knowledge settle that, and each of them improves the other:
 *
 * - The state of a key decides the compares on it, and so what a request did (`log-pass.ts`).
 * - Each request that changes a key raises the revision by one. So known revisions, from a database
 *   or from a later compare, show which requests took effect (`revision-bounds.ts`).
 *
 * Therefore the log is read several times. The first pass knows no key, and counts the revisions
 * back from `db`. Each further pass begins with seeds, which are the versions from before the log
 * that `db` and a backup have (`databases.ts`). It uses the revisions of the pass before to decide
 * what was left open. The last pass becomes the key history (`../key-history.ts`).
 *
 * Where a result stays open, a pass takes the likely one, and marks the written value with a
 * `Doubt`, which says why the value may be wrong.
 *
 * Only one stretch of the log is read, which is a sequence of entries with no damage and no gap
 * (`log-stretch.ts`). The files of this directory number entries by their position: 1 is the first
 * entry that is read, and 0 stands for everything before it.
 */
import type { BaseFile } from "../../../recovery/replay/base-files.ts";
import type { ReplayDependencies, ReplayProgress } from "../../../recovery/replay/replay.ts";
import { matchDatabaseRows, writeSeeds } from "./databases.ts";
import { DeducedHistory, type PassResult } from "./deduced-history.ts";
import { KnownKeys } from "./known-keys.ts";
import { LogPass } from "./log-pass.ts";
import { entryCountOf, positionIn, requestsOf } from "./log-stretch.ts";
import { RevisionEvidence, type RevisionBounds } from "./revision-bounds.ts";
import { selectSources, type DeductionSources } from "./sources.ts";

/** The limit for the passes after the first. They end earlier if a pass finds no new revision. */
const SEEDED_PASSES_MAX = 3;

export interface DeducedOptions {
  /** The directory of the log. Without it, the newest database is only compared with a backup. */
  readonly walDir: string | undefined;
  readonly databases: readonly BaseFile[];
  /**
   * If the log has gaps, the key history covers the part with this entry, or else the next or the
   * last part.
   */
  readonly index: number | undefined;
  /** The paths of two scratch files. The caller removes the files. */
  readonly scratch: readonly [string, string];
  readonly onProgress: (progress: ReplayProgress) => void;
}

/** What a pass knows about the revisions when it starts. */
interface PriorKnowledge {
  /** The lowest and the highest possible revision after each entry. */
  readonly bounds: RevisionBounds;
  /**
   * After this position, a key that neither the seeds nor the log have shown is known to be
   * missing. It is Infinity if there is no such position.
   */
  readonly completeAfter: number;
  /** A revision that the cluster had reached before the first entry. */
  readonly startRevisionMin: number;
}

/**
 * Deduces the key history and calls `visit` with it, unless the log has no entries. The key history
 * is valid until `visit` has ended.
 *
 * @throws WalError `WAL_NOT_FOUND`
 * @throws BoltError, MvccError if a database is damaged
 */
export async function withDeducedHistory(
  dependencies: ReplayDependencies,
  options: DeducedOptions,
  visit: (keyHistory: DeducedHistory) => Promise<void>,
): Promise<void> {
  const { walDir, databases, index, scratch } = options;
  const sources = await selectSources(dependencies, walDir, databases, index);
  if (sources === undefined) return;

  // The keys of the first pass stay open, because every later pass chooses its seeds with them.
  const unseededKeys = await KnownKeys.create(dependencies, scratch[0]);
  try {
    // The first pass knows nothing: bounds that come from no evidence allow any revision.
    const unseeded = await runPass(dependencies, options, sources, unseededKeys, {
      bounds: new RevisionEvidence(entryCountOf(sources.stretch)).solve(),
      completeAfter: Infinity,
      startRevisionMin: 1,
    });
    await visitAfterSeededPasses(dependencies, options, sources, unseeded, visit);
  } finally {
    await unseededKeys.close();
  }
}

/**
 * Repeats the seeded pass while it finds new revisions, and visits the key history of the last
 * pass.
 */
async function visitAfterSeededPasses(
  dependencies: ReplayDependencies,
  options: DeducedOptions,
  sources: DeductionSources,
  unseeded: PassResult,
  visit: (keyHistory: DeducedHistory) => Promise<void>,
): Promise<void> {
  let { bounds } = unseeded;
  for (let passCount = 1; ; passCount++) {
    const keys = await KnownKeys.create(dependencies, options.scratch[1]);
    try {
      const seeds = await writeSeeds(dependencies, keys, {
        database: sources.databases[0],
        backup: sources.backup,
        unseededPass: unseeded.pass,
        bounds,
      });
      const result = await runPass(dependencies, options, sources, keys, {
        bounds,
        completeAfter: positionOfCompleteness(sources, bounds),
        startRevisionMin: seeds.revisions.at(-1) ?? 1,
      });

      const isLastPass = passCount === SEEDED_PASSES_MAX || !result.bounds.isBetterThan(bounds);
      if (isLastPass) {
        await visit(new DeducedHistory(sources, seeds, result, dependencies.memoryLimitBytes?.()));
        return;
      }
      bounds = result.bounds;
    } finally {
      await keys.close();
    }
  }
}

/**
 * Returns the position after which every key that exists is known from the seeds or the log.
 *
 * A database has each version that was current at its compact revision or later. So this is the
 * position by which the oldest database's compact revision was certainly reached.
 */
function positionOfCompleteness(
  { databases: [database], stretch }: DeductionSources,
  bounds: RevisionBounds,
): number {
  if (database === undefined) return Infinity;
  const { last } = bounds.positionsOf(database.compactRevision);
  // `last` is -1 if the bounds do not show such a position. But the database has certainly reached
  // that revision by its own last entry.
  return last < 0 ? positionIn(stretch, database.consistentIndex) : last;
}

/** Follows all entries once, writes their effects into `keys`, and works out their revisions. */
async function runPass(
  dependencies: ReplayDependencies,
  { walDir, onProgress }: DeducedOptions,
  { stretch, databases, committedTo, hasAuth }: DeductionSources,
  keys: KnownKeys,
  { bounds, completeAfter, startRevisionMin }: PriorKnowledge,
): Promise<PassResult> {
  const entryCount = entryCountOf(stretch);
  const pass = new LogPass(keys, { entryCount, hasAuth, bounds, completeAfter });

  // 1. Follow the entries. At the last entry that the oldest database has applied, its rows show
  //    the revisions of the values that the pass has at that position. Without a database, that
  //    position is -1, which no entry has.
  const [oldest] = databases;
  const matchPosition = oldest === undefined ? -1 : positionIn(stretch, oldest.consistentIndex);
  let creationSteps = new Set<number>();
  if (walDir !== undefined) {
    const batches = requestsOf(dependencies, {
      walDir,
      stretch,
      committedTo,
      onProgress: (bytesDone, bytesTotal) => onProgress({ phase: "log", bytesDone, bytesTotal }),
    });
    for await (const requests of batches) {
      for (const request of requests) {
        await pass.follow(request);
        if (pass.position === matchPosition) {
          creationSteps = await matchDatabaseRows(dependencies, oldest!, pass);
        }
      }
    }
  }

  // 2. Each database shows the revision after its last applied entry. That makes the entry an
  //    anchor, from which the revisions of other entries are counted.
  for (const { consistentIndex, revision } of databases) {
    pass.evidence.addAnchor(positionIn(stretch, consistentIndex), revision, "database");
  }
  return { pass, creationSteps, bounds: pass.evidence.solve(startRevisionMin) };
}
