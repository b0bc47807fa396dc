/**
 * Describes one point in time of a data directory, which is the state after a log entry, for the
 * Timeline of `walnut open`. The web page requests it as the view `moment`. It has the requests
 * around that entry, and the commands that recover the database as it was then.
 */
import { shellPath } from "../../../base/display/shell-word.ts";
import { fileTimes } from "../../../base/platform/node/file-times.ts";
import type { DirectoryFacts } from "../../../recovery/verdict/read-directory.ts";
import { historyOf } from "../../../recovery/verdict/rules/own-files.ts";
import { readDatabasePoint } from "../../../storage/data-directory/database-facts.ts";
import { reachFrom } from "../../../storage/wal/index-ranges.ts";
import { indexAtTime } from "../../../readers/log/times/index-at-time.ts";
import type { LogEntry } from "../../../readers/log/entries/log-entry.ts";
import { readEntries } from "../../../readers/log/entries/read-entries.ts";
import type { LogSource } from "../../../readers/log/log-source.ts";
import type { SourceFiles } from "../data-source.ts";
import type { ExplorerDependencies, OnProgress, Wording } from "../dependencies.ts";
import { requestView } from "../request-view.ts";
import type { CommandsView } from "../views.ts";
import type { ChangeTable } from "./read/change-table.ts";
import { type Change, mayHaveChangedKeys, revisionBefore } from "./read/change.ts";
import { maybeDecodeRequest } from "./read/log-changes.ts";
import { outcomeView } from "./read/outcome-views.ts";
import type { PointInTimeView } from "./views.ts";

/** The view shows this many entries before the chosen entry, and as many after it. */
const NEARBY_ENTRIES = 6;

/** A point in time is named by the index of an entry, or by milliseconds since 1970. */
export type PointInTime = { readonly index: number } | { readonly time: number };

/** A data directory that has a log, and what other views have already found out about it. */
interface PointInTimeSource extends SourceFiles {
  readonly log: LogSource;
  /** The paths that the user has opened. The commands name them. */
  readonly path: string;
  readonly walDir: string | undefined;
  readonly facts: DirectoryFacts;
  /** The changes of the whole log. */
  readonly table: ChangeTable;
}

/** A point outside the log is moved to the first or the last entry. */
export async function readPointInTimeView(
  dependencies: ExplorerDependencies,
  source: PointInTimeSource,
  point: PointInTime,
  onProgress: OnProgress,
): Promise<PointInTimeView> {
  // 1. Find the entry.
  const { index: wantedIndex, notes } =
    "index" in point
      ? { index: point.index, notes: [] }
      : await findEntryAtTime(dependencies, source, point.time, onProgress);
  // These are the ranges of consecutive entries that the log has. Each includes both its ends.
  const ranges = historyOf(source.facts)?.ranges ?? [];
  const firstIndex = ranges[0]?.low ?? 1;
  const lastIndex = ranges.at(-1)?.high ?? wantedIndex;
  const index = Math.max(firstIndex, Math.min(wantedIndex, lastIndex));

  // 2. Read the requests around it.
  const entries = await readNearbyEntries(dependencies, source.log, index, onProgress);

  // 3. Build the commands. If the directory alone is not enough, `recover` needs a snapshot, too.
  const target = await findRecoveryTarget(dependencies, source, index);
  if (target === undefined) {
    notes.push(
      "This point in time cannot be recovered from this directory alone: the log does not have every entry since a state that is known. " +
        "With an older snapshot, such as last night's backup, the command works.",
    );
  }
  const ways = [recoverCommands(source, index, target ?? `${index} --base backup.db`)];

  const change = maybeChangeOf(source.table, index);
  if (change !== undefined && mayHaveChangedKeys(change)) ways.push(undoCommands(source, index));

  const requests = entries.flatMap((entry) => entryViews(dependencies.wording, source, entry));
  return { index, requests, ways, notes };
}

/**
 * Finds the last entry up to a time. If the log's times leave several candidates, it returns the
 * earliest, with a note that says so.
 */
async function findEntryAtTime(
  dependencies: ExplorerDependencies,
  { log, facts }: PointInTimeSource,
  time: number,
  onProgress: OnProgress,
): Promise<{ readonly index: number; readonly notes: string[] }> {
  const { low, high } = await indexAtTime(
    { ...dependencies, timesOf: fileTimes },
    log.walDir,
    time,
    (done, total) => onProgress("Searching the time", done, total),
  );
  const firstIndex = historyOf(facts)?.ranges[0]?.low ?? 1;
  const index = Math.max(firstIndex, low);

  const notes: string[] = [];
  if (high < firstIndex) {
    notes.push("The log has no request from before that time. This is its first entry.");
  } else if (low !== high) {
    notes.push(
      `The log has no exact times: the last request up to then is one of the entries ${index} to ${high}.`,
    );
  }
  return { index, notes };
}

/** Reads the entries around an index. They have only the outcomes that the member has recorded. */
async function readNearbyEntries(
  dependencies: ExplorerDependencies,
  log: LogSource,
  index: number,
  onProgress: OnProgress,
): Promise<LogEntry[]> {
  const options = {
    fromIndex: Math.max(1, index - NEARBY_ENTRIES),
    toIndex: index + NEARBY_ENTRIES,
    scratch: undefined,
  };
  const nearby: LogEntry[] = [];
  await readEntries({ ...dependencies, timesOf: fileTimes }, log, options, {
    onEntries: (entries) => void nearby.push(...entries),
    onPause: ({ bytesRead, bytesTotal }) => {
      onProgress("Reading the log", bytesRead, bytesTotal);
      return true;
    },
  });
  return nearby;
}

function maybeChangeOf(table: ChangeTable, index: number): Change | undefined {
  const position = table.countBelow("index", index);
  const change = position < table.length ? table.get(position) : undefined;
  return change?.index === index ? change : undefined;
}

/** Describes the request of an entry. An entry without a request of a client has no view. */
function entryViews(
  wording: Wording,
  { table }: PointInTimeSource,
  entry: LogEntry,
): PointInTimeView["requests"] {
  const request = entry.parts === undefined ? undefined : maybeDecodeRequest(entry.data);
  if (request === undefined) return [];

  // The table has the outcomes that were worked out, too, but only for the writes.
  const outcome =
    maybeChangeOf(table, entry.index)?.outcome ??
    outcomeView(entry.outcome, request.txn !== undefined);
  // The text lists the writes of both branches, so it must say which of them ran.
  const hasSkippedElse = outcome.succeeded === true && (request.txn?.failure.length ?? 0) > 0;
  const outcomeText = hasSkippedElse ? "conditions met" : outcome.outcomeText;
  return [
    {
      ...requestView(wording, { ...entry, request }),
      ...outcome,
      outcomeText,
    },
  ];
}

/**
 * Returns the value of `walnut recover --to` that gives the state after an entry. Returns undefined
 * if the directory alone cannot give that state.
 */
async function findRecoveryTarget(
  dependencies: ExplorerDependencies,
  source: PointInTimeSource,
  index: number,
): Promise<string | undefined> {
  const history = historyOf(source.facts);
  if (history === undefined) return undefined;

  // A database that cannot be read counts as missing. The verdict reports its damage.
  const { db } = source;
  const stored =
    db === undefined ? undefined : await readDatabasePoint(dependencies, db).catch(() => undefined);

  // 1. `recover` can replay the log forwards from a known state: the empty state of a cluster that
  //    was never restored, or the state of `db`. `restoredAt` is 0 unless `snapshot restore` has
  //    begun the log. `reachFrom` returns the last entry that follows an index without a gap.
  const baseIndexes: number[] = [];
  if (history.restoredAt === 0 && history.ranges[0]?.low === 1) baseIndexes.push(0);
  if (stored !== undefined && stored.consistentIndex > 0) baseIndexes.push(stored.consistentIndex);
  const isReachable = baseIndexes.some(
    (baseIndex) => baseIndex <= index && index <= reachFrom(history.ranges, baseIndex),
  );
  if (isReachable) return String(index);

  // 2. It can also take `db` back to an older revision, unless that revision is compacted.
  if (stored === undefined) return undefined;
  const revision = maybeRevisionAfter(source, index);
  const isInDatabase = revision !== undefined && revision >= stored.compactRevision;
  return isInDatabase ? `rev:${revision}` : undefined;
}

/**
 * Returns the revision after an entry, or undefined if that is not certain.
 *
 * It is the revision of the last write up to the entry, or else the revision before the next write.
 * The log must have every entry between that write and the entry.
 */
function maybeRevisionAfter(
  { table, facts }: PointInTimeSource,
  index: number,
): number | undefined {
  const ranges = historyOf(facts)?.ranges ?? [];
  const position = table.countBelow("index", index + 1);

  const last = position > 0 ? table.get(position - 1) : undefined;
  if (last !== undefined && last.revision > 0 && reachFrom(ranges, last.index) >= index) {
    return last.revision;
  }

  const next = position < table.length ? table.get(position) : undefined;
  if (next === undefined || reachFrom(ranges, index) < next.index) return undefined;
  return revisionBefore(next) || undefined;
}

/** @param target the words that follow `--to` */
function recoverCommands(source: PointInTimeSource, index: number, target: string): CommandsView {
  const outputFile = `recovered-${index}.db`;
  return {
    title:
      "Write the database as it was after this entry, and create from it the directory of a new cluster with one member",
    loses: null,
    commands: [
      `walnut recover ${directoryArguments(source)} --to ${target} -o ${outputFile}`,
      `walnut snapshot restore ${outputFile} --data-dir recovered-${index}.etcd`,
    ],
  };
}

function undoCommands(source: PointInTimeSource, index: number): CommandsView {
  return {
    title:
      "List what the request of this entry deleted or overwrote; with --endpoints URL, put it back",
    loses: null,
    commands: [`walnut undo ${directoryArguments(source)} --index ${index}`],
  };
}

function directoryArguments({ path, walDir }: PointInTimeSource): string {
  if (walDir === undefined) return shellPath(path);
  return `${shellPath(path)} --wal-dir ${shellPath(walDir)}`;
}
