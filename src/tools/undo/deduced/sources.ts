/**
 * When `walnut undo` cannot replay a log, it infers the history of the keys (`deduce.ts`). This
 * file selects the inputs for that: the databases, and one stretch of the log, which is a sequence
 * of entries with no damage and no gap.
 */
import { utf8FromText } from "../../../base/binary/text.ts";
import { lastAppliedIndex, type BaseFile } from "../../../recovery/replay/base-files.ts";
import type { ReplayDependencies } from "../../../recovery/replay/replay.ts";
import { tableOf, withDatabaseFile } from "../../../storage/data-directory/database-file.ts";
import { BUCKETS } from "../../../storage/mvcc/backend/backend.ts";
import { stretchesOf, type Stretch } from "./log-stretch.ts";

export interface DeductionSources {
  /** The entries that are followed. */
  readonly stretch: Stretch;
  /**
   * The databases whose last applied entry is in the stretch or just before it, oldest first. The
   * oldest database has the most versions from before the stretch.
   */
  readonly databases: readonly BaseFile[];
  /** The newest database that ends earlier, so that entries are missing between it and the log. */
  readonly backup: BaseFile | undefined;
  /** An index up to which entries are known to be committed. */
  readonly committedTo: number;
  /** Whether authentication is enabled in the newest database. */
  readonly hasAuth: boolean;
}

/**
 * Selects the stretch of the log that has the wanted entry, or else the next or the last stretch.
 * Without a log, the stretch is empty, and lies at the end of the newest database.
 *
 * @returns undefined if there is a log, but it has no entries
 */
export async function selectSources(
  dependencies: ReplayDependencies,
  walDir: string | undefined,
  candidates: readonly BaseFile[],
  wantedIndex = Infinity,
): Promise<DeductionSources | undefined> {
  const sorted = candidates.toSorted((a, b) => a.revision - b.revision);
  const newest = sorted.at(-1);
  const appliedIndex = newest?.consistentIndex ?? 0;
  const stretches =
    walDir === undefined
      ? [{ first: appliedIndex + 1, last: appliedIndex }]
      : await stretchesOf(dependencies, walDir);
  const stretch = stretches.find(({ last }) => wantedIndex <= last) ?? stretches.at(-1);
  if (stretch === undefined) return undefined;

  const indexBefore = stretch.first - 1;
  // A consistent index of 0 does not show where in the log the database ends.
  const databases = sorted.filter(
    ({ consistentIndex: index }) => index > 0 && index >= indexBefore && index <= stretch.last,
  );
  const backupRevisionMax = databases[0]?.revision ?? Infinity;
  const backup = sorted.findLast(
    ({ consistentIndex, revision }) =>
      consistentIndex < indexBefore && revision <= backupRevisionMax,
  );

  // In a cluster with one member, an entry is committed as soon as it is durable.
  const cluster = newest === undefined ? undefined : await readCluster(dependencies, newest.path);
  const committedTo = cluster?.hasOneMember === true ? Infinity : lastAppliedIndex(sorted);
  return { stretch, databases, backup, committedTo, hasAuth: cluster?.hasAuth ?? false };
}

function readCluster(
  dependencies: ReplayDependencies,
  databasePath: string,
): Promise<{ hasAuth: boolean; hasOneMember: boolean }> {
  return withDatabaseFile(dependencies, databasePath, (read) => {
    const table = tableOf(read);
    const hasAuth = table.get(BUCKETS.auth, utf8FromText("authEnabled"))?.[0] === 1;
    return { hasAuth, hasOneMember: table.keys(BUCKETS.members).length === 1 };
  });
}
