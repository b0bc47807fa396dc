/**
 * Deduces the history of the keys, so that `walnut undo` can find their old values. This is needed
 * if the log cannot be replayed, because its beginning is purged and the history in the member's
 * database, `db`, is compacted.
 *
 * The remaining entries still have the values that they put, and the reader of the log says what
 * each of them did (`readers/log/entries/`). So the key history is made of two parts:
 *
 * 1. The seeds, which are the versions from before the log that `db` and a backup have
 *    (`seeds.ts`).
 * 2. The writes of each entry (`log-changes.ts`).
 *
 * Where the outcome of an entry is open, its keys get a `Doubt`, which says why a value may be
 * wrong. That does not happen where the member has recorded its outcomes.
 *
 * Only one stretch of the log is read (`sources.ts`). The files of this directory number its
 * entries by their position: 1 is the first entry, and 0 stands for everything before it.
 */
import type { EntryReceiver } from "../../../readers/log/entries/log-entry.ts";
import { readEntries } from "../../../readers/log/entries/read-entries.ts";
import type { ReplayDependencies, ReplayProgress } from "../../../recovery/replay/replay.ts";
import { DeducedHistory } from "./deduced-history.ts";
import { KnownKeys } from "./known-keys.ts";
import { LogChanges, revisionsBefore } from "./log-changes.ts";
import { type ReadLog, type Seeds, writeSeeds } from "./seeds.ts";
import { type DeductionSources, selectSources, type SourceOptions } from "./sources.ts";

export interface DeducedOptions extends SourceOptions {
  /** The paths of two scratch files. The caller removes the files. */
  readonly scratch: readonly [string, string];
  readonly onProgress: (progress: ReplayProgress) => void;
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
  const sources = await selectSources(dependencies, options);
  if (sources === undefined) return;

  const keys = await KnownKeys.create(dependencies, options.scratch[0]);
  try {
    const changes = await writeChanges(dependencies, options, sources, keys);
    await visit(new DeducedHistory(sources, changes, dependencies.memoryLimitBytes?.()));
  } finally {
    await keys.close();
  }
}

async function writeChanges(
  dependencies: ReplayDependencies,
  options: DeducedOptions,
  sources: DeductionSources,
  keys: KnownKeys,
): Promise<LogChanges> {
  const readLog: ReadLog = (onEntries) => readStretch(dependencies, options, sources, onEntries);
  const begin = async (revisions: Seeds["endRevisions"]): Promise<LogChanges> =>
    new LogChanges(
      keys,
      sources,
      await writeSeeds(dependencies, keys, sources, readLog, revisions),
    );

  // The seeds wait for the first entry, whose revision says which rows are older than the log.
  let changes: LogChanges | undefined;
  await readLog(async (entries) => {
    changes ??= await begin(revisionsBefore(entries[0]!.outcome));
    for (const entry of entries) await changes.follow(entry);
  });
  const revision = sources.database?.revision ?? 1;
  return changes ?? begin([revision, revision]);
}

async function readStretch(
  dependencies: ReplayDependencies,
  { scratch: [, scratch], onProgress }: DeducedOptions,
  { log, stretch }: DeductionSources,
  onEntries: EntryReceiver["onEntries"],
): Promise<void> {
  if (log === undefined) return;
  const showProgress = (bytesDone: number, bytesTotal: number): void =>
    onProgress({ phase: "log", bytesDone, bytesTotal });
  const onPause: EntryReceiver["onPause"] = ({ bytesRead, bytesTotal }) => {
    showProgress(bytesRead, bytesTotal);
    return true;
  };

  // The times of the entries are not needed.
  const timesOf = (): Promise<undefined> => Promise.resolve(undefined);
  const options = {
    fromIndex: stretch.first,
    toIndex: stretch.last,
    scratch,
    onProgress: showProgress,
  };
  await readEntries({ ...dependencies, timesOf }, log, options, { onEntries, onPause });
}
