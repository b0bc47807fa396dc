/**
 * A moment on the timeline: the requests around it, and the command that recovers the database as
 * it was then.
 */
import { shellPath } from "../../../base/display/shell-word.ts";
import { readDatabasePoint } from "../../../storage/data-directory/database-facts.ts";
import { indexAtTime } from "../../history/index-at-time.ts";
import { readKeyHistory } from "../../history/key-history.ts";
import { writeLog } from "../../history/log-lines.ts";
import type { LogSource } from "../../history/log-source.ts";
import { isRejected, type Marks } from "../../history/outcomes/marks.ts";
import { zonedBounds } from "../zoned-time.ts";
import { fileTimes } from "../../../base/platform/node/file-times.ts";
import { historyOf } from "../../../recovery/verdict/rules/own-files.ts";
import type { DirectoryFacts } from "../../../recovery/verdict/read-directory.ts";
import { reachFrom } from "../../../storage/wal/index-ranges.ts";
import type { SourceFiles } from "../data-source.ts";
import type { ExplorerDependencies, OnProgress } from "../dependencies.ts";
import {
  changedKey,
  mayChangeKeys,
  outcomeView,
  type RequestJson,
  requestText,
} from "../request-view.ts";
import { senderOf } from "../sender.ts";
import type { CommandsView, RequestView } from "../views.ts";
import type { MomentView } from "./views.ts";

/** Entries before and after the moment that are shown. */
const NEAR = 6;

/** Where the log and the database are. */
export interface MomentSource extends SourceFiles {
  readonly log: LogSource;
  readonly path: string;
  readonly walDir: string | undefined;
  readonly facts: DirectoryFacts;
  readonly marks: Marks;
}

/** A line of `walnut log --json`. */
interface Line {
  readonly index: number;
  readonly time?: string;
  readonly after?: string;
  readonly before?: string;
  readonly memberName?: string;
  readonly user?: string;
  readonly summary?: string;
  readonly request: RequestJson | null;
}

/** @param at an entry, or milliseconds since 1970 */
export async function readMoment(
  d: ExplorerDependencies,
  source: MomentSource,
  at: { readonly index: number } | { readonly time: number },
  onProgress: OnProgress,
): Promise<MomentView> {
  const notes: string[] = [];
  const wanted = "index" in at ? at.index : await findTime(d, source, at.time, notes, onProgress);
  const ranges = historyOf(source.facts)?.ranges ?? [];
  const index = Math.max(ranges[0]?.low ?? 1, Math.min(wanted, ranges.at(-1)?.high ?? wanted));
  const lines = await readNear(d, source.log, index, onProgress);
  const target = await reachOf(d, source, index, lines, onProgress);
  if (target === undefined) {
    notes.push(
      "This moment cannot be recovered from this directory alone: the log does not have every entry since a state that is known. " +
        "With an older snapshot, such as last night's backup, the command works.",
    );
  }
  const request = lines.find((line) => line.index === index)?.request ?? {};
  return {
    index,
    requests: lines.map((line) => {
      const isBranchShown =
        line.summary === undefined && (line.request?.txn?.failure?.length ?? 0) > 0;
      return { ...requestOf(d, line), ...outcomeView(source.marks.of(line.index), isBranchShown) };
    }),
    ways: [
      recoverWay(source, index, target === undefined ? `${index} --base backup.db` : target),
      ...(mayChangeKeys(request) && !isRejected(source.marks.of(index))
        ? [undoWay(source, index)]
        : []),
    ],
    notes,
  };
}

async function findTime(
  d: ExplorerDependencies,
  { log, facts }: MomentSource,
  time: number,
  notes: string[],
  onProgress: OnProgress,
): Promise<number> {
  const dated = { ...d, timesOf: fileTimes };
  const { low, high } = await indexAtTime(dated, log.walDir, time, (done, total) =>
    onProgress("Searching the time", done, total),
  );
  const first = historyOf(facts)?.ranges[0]?.low ?? 1;
  if (high < first) {
    notes.push("The log has no request from before that time. This is its first entry.");
  } else if (low !== high) {
    notes.push(
      `The log has no exact times: the last request up to then is one of the entries ${Math.max(first, low)} to ${high}.`,
    );
  }
  return Math.max(first, low);
}

async function readNear(
  d: ExplorerDependencies,
  log: LogSource,
  index: number,
  onProgress: OnProgress,
): Promise<Line[]> {
  let text = "";
  const options = {
    fromIndex: Math.max(1, index - NEAR),
    toIndex: index + NEAR,
    committedTo: index + NEAR,
    json: true,
  };
  await writeLog({ ...d, timesOf: fileTimes, timeText: d.wording.time }, log, options, {
    write: (bytes) => {
      text += Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
      return Promise.resolve(true);
    },
    note: () => undefined, // the verdict and the timeline show damage
    progress: (done, total) => onProgress("Reading the log", done, total),
  });
  return text
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as Line);
}

function requestOf({ wording }: ExplorerDependencies, line: Line): RequestView {
  const { index, time, after, before, memberName = "-", user = "", request } = line;
  const msOf = (bound: string | undefined, unknown: number): number =>
    bound === undefined ? unknown : Date.parse(bound);
  const bounds = { after: msOf(time ?? after, 0), before: msOf(time ?? before, Infinity) };
  return {
    index,
    time: zonedBounds(bounds, wording.time),
    member: memberName,
    user: senderOf(user, request?.lease_revoke !== undefined),
    text: line.summary ?? requestText(wording, request ?? {}),
  };
}

// ---- the command ----------------------------------------------------------------------------------------------------

/** The point for `recover` that gives the state after the entry; undefined if there is none. */
async function reachOf(
  d: ExplorerDependencies,
  source: MomentSource,
  index: number,
  lines: readonly Line[],
  onProgress: OnProgress,
): Promise<string | undefined> {
  const log = historyOf(source.facts);
  if (log === undefined) return undefined;
  const { db } = source;
  // damaged: the verdict says so.
  const stored =
    db === undefined ? undefined : await readDatabasePoint(d, db).catch(() => undefined);
  const starts = log.restoredAt === 0 && log.ranges[0]?.low === 1 ? [0] : [];
  if (stored !== undefined && stored.consistentIndex > 0) starts.push(stored.consistentIndex);
  const isReplayed = starts.some((start) => start < index && reachFrom(log.ranges, start) >= index);
  if (isReplayed || starts.includes(index)) return String(index);
  if (stored === undefined) return undefined;
  const revision = await revisionAfter(d, source, index, lines, onProgress);
  const isStored = revision !== undefined && revision >= stored.compactRevision;
  return isStored ? `rev:${revision}` : undefined;
}

/**
 * The revision after an entry, if it is certain: that of the last request up to it that changed a
 * key, or the one before the next such request. No entry between them may be missing.
 */
async function revisionAfter(
  d: ExplorerDependencies,
  { log, facts }: MomentSource,
  index: number,
  lines: readonly Line[],
  onProgress: OnProgress,
): Promise<number | undefined> {
  const ranges = historyOf(facts)?.ranges ?? [];
  const changing = lines.filter(({ request }) => mayChangeKeys(request ?? {}));
  const last = changing.findLast((line) => line.index <= index);
  if (last !== undefined && reachFrom(ranges, last.index) >= index) {
    return revisionOf(d, log, last, onProgress);
  }
  const next = changing.find((line) => line.index > index);
  if (next === undefined || reachFrom(ranges, index) < next.index) return undefined;
  const revision = await revisionOf(d, log, next, onProgress);
  return revision === undefined ? undefined : revision - 1;
}

/** The revision that a request made; undefined if that is not certain. */
async function revisionOf(
  d: ExplorerDependencies,
  log: LogSource,
  line: Line,
  onProgress: OnProgress,
): Promise<number | undefined> {
  const key = changedKey(line.request ?? {});
  if (key === undefined) return undefined;
  const { versions } = await readKeyHistory({ ...d, timesOf: fileTimes }, log, key, {
    onProgress: (_step, done, total) => onProgress("Searching the revision", done, total),
  });
  return versions.find(({ entry, isCertain }) => isCertain && entry?.index === line.index)
    ?.revision;
}

function recoverWay(source: MomentSource, index: number, target: string): CommandsView {
  const output = `recovered-${index}.db`;
  return {
    title:
      "Write the database as it was after this entry, and create from it the directory of a new cluster with one member",
    loses: null,
    commands: [
      `walnut recover ${directoryWords(source)} --to ${target} -o ${output}`,
      `walnut snapshot restore ${output} --data-dir recovered-${index}.etcd`,
    ],
  };
}

function undoWay(source: MomentSource, index: number): CommandsView {
  return {
    title:
      "List what the request of this entry deleted or overwrote; with --endpoints URL, put it back",
    loses: null,
    commands: [`walnut undo ${directoryWords(source)} --index ${index}`],
  };
}

function directoryWords({ path, walDir }: MomentSource): string {
  return `${shellPath(path)}${walDir === undefined ? "" : ` --wal-dir ${shellPath(walDir)}`}`;
}
