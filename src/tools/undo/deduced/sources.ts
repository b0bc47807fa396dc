/**
 * Selects the inputs of a deduced key history (`deduce.ts`): the databases, and one stretch of the
 * log, which is a sequence of committed entries without a gap.
 */
import { parentPath } from "../../../base/platform/paths.ts";
import { readFinalEntries } from "../../../readers/log/entries/final-entries.ts";
import { type LogSource, sourceOf } from "../../../readers/log/log-source.ts";
import { lastAppliedIndex, type BaseFile } from "../../../recovery/replay/base-files.ts";
import type { ReplayDependencies } from "../../../recovery/replay/replay.ts";
import { layoutOfMember } from "../../../storage/data-directory/layout.ts";

/** The indexes of the first and the last entry of a stretch. It is empty if `first > last`. */
export interface Stretch {
  readonly first: number;
  readonly last: number;
}

export interface SourceOptions {
  /** The directory of the log. Without it, the newest database is only compared with a backup. */
  readonly walDir: string | undefined;
  readonly snapDir: string | undefined;
  readonly databases: readonly BaseFile[];
  /** If the log has gaps, the stretch with this entry is used, or else the next or the last one. */
  readonly index: number | undefined;
}

export interface DeductionSources {
  readonly log: LogSource | undefined;
  readonly stretch: Stretch;
  /**
   * The oldest database whose last applied entry is in the stretch or just before it. It has the
   * most versions from before the stretch.
   */
  readonly database: BaseFile | undefined;
  /** The newest database that ends earlier, so that entries are missing between it and the log. */
  readonly backup: BaseFile | undefined;
}

/**
 * Without a log, the stretch is empty, and lies at the end of the newest database.
 *
 * @returns undefined if there is a log, but it has no entries
 */
export async function selectSources(
  dependencies: ReplayDependencies,
  { walDir, snapDir, databases, index = Infinity }: SourceOptions,
): Promise<DeductionSources | undefined> {
  const sorted = databases.toSorted(
    (a, b) => a.revision - b.revision || a.consistentIndex - b.consistentIndex,
  );
  const log = walDir === undefined ? undefined : logSourceOf(walDir, snapDir, sorted);
  const appliedIndex = sorted.at(-1)?.consistentIndex ?? 0;
  const stretches =
    log === undefined
      ? [{ first: appliedIndex + 1, last: appliedIndex }]
      : await stretchesOf(dependencies, log);
  const stretch = stretches.find(({ last }) => index <= last) ?? stretches.at(-1);
  if (stretch === undefined) return undefined;

  const indexBefore = stretch.first - 1;
  // A consistent index of 0 does not show where in the log the database ends.
  const own = sorted.filter(
    ({ consistentIndex: last }) => last > 0 && last >= indexBefore && last <= stretch.last,
  );
  const [database] = own;
  const backup = sorted.findLast(
    ({ consistentIndex, revision }) =>
      consistentIndex < indexBefore && revision <= (database?.revision ?? Infinity),
  );
  const files = { base: database?.path, db: own.at(-1)?.path ?? NO_DATABASE };
  return { log: log && { ...log, ...files }, stretch, database, backup };
}

/** A path at which there is no file. */
const NO_DATABASE = "";

/** The record of outcomes lies beside `snap`, also if the log has a directory of its own. */
function logSourceOf(
  walDir: string,
  snapDir = sourceOf(walDir).snapDir,
  databases: readonly BaseFile[],
): LogSource {
  const newest = databases.at(-1);
  // This database shows which entries are committed at least. The log usually goes on beyond it.
  const appliedIndex = lastAppliedIndex(databases);
  const applied = databases.find(({ consistentIndex }) => consistentIndex === appliedIndex);
  return {
    walDir,
    snapDir,
    outcomesDir: layoutOfMember(parentPath(snapDir)).outcomesDir,
    db: applied?.path ?? NO_DATABASE,
    ...(newest === undefined ? {} : { membersDb: newest.path }),
  };
}

async function stretchesOf(dependencies: ReplayDependencies, log: LogSource): Promise<Stretch[]> {
  const stretches: { first: number; last: number }[] = [];
  await readFinalEntries(
    dependencies,
    log,
    {},
    {
      onEntries: (entries) => {
        for (const { index, isCommitted } of entries) {
          if (!isCommitted) return;
          const current = stretches.at(-1);
          if (current?.last === index - 1) current.last = index;
          else stretches.push({ first: index, last: index });
        }
      },
    },
  );
  return stretches;
}

/** Returns the position of an entry in a stretch. The first entry has position 1. */
export function positionIn(stretch: Stretch, index: number): number {
  return index - stretch.first + 1;
}

/** Returns the index of the entry at a position of a stretch. */
export function indexAt(stretch: Stretch, position: number): number {
  return stretch.first + position - 1;
}
