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
import { readKeyHistory } from "../../history/key-history.ts";
import { writeLog } from "../../history/log-lines.ts";
import type { LogSource } from "../../../readers/log/log-source.ts";
import { isRejected, type Marks } from "../../../readers/log/inference/marks.ts";
import type { SourceFiles } from "../data-source.ts";
import type { ExplorerDependencies, OnProgress, Wording } from "../dependencies.ts";
import {
  firstWrittenKey,
  mayChangeKeys,
  outcomeView,
  type RequestJson,
  requestText,
} from "../request-view.ts";
import { senderOf } from "../sender.ts";
import type { CommandsView, OutcomeView, RequestView } from "../views.ts";
import { zonedBounds } from "../zoned-time.ts";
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
  /** The outcome of each request in the log. */
  readonly marks: Marks;
}

/** A line of `walnut log --json`. It has either an exact `time`, or the bounds that are known. */
interface LogLine {
  readonly index: number;
  readonly time?: string;
  readonly after?: string;
  readonly before?: string;
  readonly memberName?: string;
  readonly user?: string;
  /** Describes a request of Kubernetes. */
  readonly summary?: string;
  readonly request: RequestJson | null;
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
  const lines = await readNearbyLines(dependencies, source.log, index, onProgress);

  // 3. Build the commands. If the directory alone is not enough, `recover` needs a snapshot, too.
  const target = await findRecoveryTarget(dependencies, source, index, lines, onProgress);
  if (target === undefined) {
    notes.push(
      "This point in time cannot be recovered from this directory alone: the log does not have every entry since a state that is known. " +
        "With an older snapshot, such as last night's backup, the command works.",
    );
  }
  const ways = [recoverCommands(source, index, target ?? `${index} --base backup.db`)];

  const request = lines.find((line) => line.index === index)?.request ?? {};
  const canUndo = mayChangeKeys(request) && !isRejected(source.marks.of(index));
  if (canUndo) ways.push(undoCommands(source, index));

  const requests = lines.map((line) => lineView(dependencies.wording, source.marks, line));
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

/** Runs the code of `walnut log --json` for the entries around an index, and parses its output. */
async function readNearbyLines(
  dependencies: ExplorerDependencies,
  log: LogSource,
  index: number,
  onProgress: OnProgress,
): Promise<LogLine[]> {
  const options = {
    fromIndex: Math.max(1, index - NEARBY_ENTRIES),
    toIndex: index + NEARBY_ENTRIES,
    // All these entries count as committed, so that `writeLog` marks none as uncommitted.
    committedTo: index + NEARBY_ENTRIES,
    json: true,
  };
  const timeText = dependencies.wording.time;

  let output = "";
  await writeLog({ ...dependencies, timesOf: fileTimes, timeText }, log, options, {
    write: (bytes) => {
      output += Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
      return Promise.resolve(true);
    },
    // Notes on damage are dropped, because the verdict and the chart already show the damage.
    note: () => undefined,
    progress: (done, total) => onProgress("Reading the log", done, total),
  });

  return output
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as LogLine);
}

function lineView(wording: Wording, marks: Marks, line: LogLine): RequestView & OutcomeView {
  const { index, time, memberName = "-", user = "", summary, request } = line;
  const after = time ?? line.after;
  const before = time ?? line.before;
  // In `TimeBounds`, 0 and Infinity stand for bounds that are not known.
  const bounds = {
    after: after === undefined ? 0 : Date.parse(after),
    before: before === undefined ? Infinity : Date.parse(before),
  };

  const hasElseBranch = (request?.txn?.failure?.length ?? 0) > 0;
  const showsBothBranches = summary === undefined && hasElseBranch;
  return {
    index,
    time: zonedBounds(bounds, wording.time),
    member: memberName,
    user: senderOf(user, request?.lease_revoke !== undefined),
    text: summary ?? requestText(wording, request ?? {}),
    ...outcomeView(marks.of(index), showsBothBranches),
  };
}

/**
 * Returns the value of `walnut recover --to` that gives the state after an entry. Returns undefined
 * if the directory alone cannot give that state.
 */
async function findRecoveryTarget(
  dependencies: ExplorerDependencies,
  source: PointInTimeSource,
  index: number,
  lines: readonly LogLine[],
  onProgress: OnProgress,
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
  const revision = await findRevisionAfter(dependencies, source, index, lines, onProgress);
  const isInDatabase = revision !== undefined && revision >= stored.compactRevision;
  return isInDatabase ? `rev:${revision}` : undefined;
}

/**
 * Returns the revision after an entry, or undefined if that is not certain.
 *
 * It is the revision of the last write up to the entry, or else the revision before the next write.
 * The log must have every entry between that write and the entry.
 */
async function findRevisionAfter(
  dependencies: ExplorerDependencies,
  { log, facts }: PointInTimeSource,
  index: number,
  lines: readonly LogLine[],
  onProgress: OnProgress,
): Promise<number | undefined> {
  const ranges = historyOf(facts)?.ranges ?? [];
  const writes = lines.filter(({ request }) => mayChangeKeys(request ?? {}));

  const lastWrite = writes.findLast((line) => line.index <= index);
  if (lastWrite !== undefined && reachFrom(ranges, lastWrite.index) >= index) {
    return findRevisionOfWrite(dependencies, log, lastWrite, onProgress);
  }

  const nextWrite = writes.find((line) => line.index > index);
  if (nextWrite === undefined || reachFrom(ranges, index) < nextWrite.index) return undefined;
  const nextRevision = await findRevisionOfWrite(dependencies, log, nextWrite, onProgress);
  return nextRevision === undefined ? undefined : nextRevision - 1;
}

/**
 * Returns the revision that a request has made, or undefined if that is not certain. It looks the
 * request up in the history of the first key that the request writes.
 */
async function findRevisionOfWrite(
  dependencies: ExplorerDependencies,
  log: LogSource,
  line: LogLine,
  onProgress: OnProgress,
): Promise<number | undefined> {
  const key = firstWrittenKey(line.request ?? {});
  if (key === undefined) return undefined;

  const { versions } = await readKeyHistory({ ...dependencies, timesOf: fileTimes }, log, key, {
    onProgress: (_step, done, total) => onProgress("Searching the revision", done, total),
  });
  const version = versions.find(({ entry, isCertain }) => isCertain && entry?.index === line.index);
  return version?.revision;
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
