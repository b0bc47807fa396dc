/**
 * `walnut log` prints what has happened in a cluster, and who did it, from the write-ahead log of a
 * data directory, an archive or a backup (docs/reference/history.md#walnut-log-and-walnut-history).
 * It changes nothing, so a member may be running on the directory.
 *
 * The log has the requests, but neither their outcomes nor their revisions. So `tools/history`
 * reads it in up to three passes: for the revisions if they are asked for, for the outcomes, and
 * for the output.
 *
 * The exit code is 1 if a part of the log is damaged or the command has failed, and otherwise 0.
 */
import { resolve } from "node:path";
import { maybeEntryDespiteClock } from "../../../backup/archive/arrival-times.ts";
import { utf8FromText } from "../../../base/binary/text.ts";
import { type KeyInterval, intervalOfKey, intervalOfPrefix } from "../../../base/key-ranges.ts";
import { fileTimes } from "../../../base/platform/node/file-times.ts";
import { readDatabaseBeside } from "../../doctor/directory/log-verdict.ts";
import { writeLog } from "../log-lines.ts";
import { type LogSource, logSourceOf } from "../../../readers/log/log-source.ts";
import { readOutcomes } from "../outcomes/read-outcomes.ts";
import { indexOfRevision, readRevisions } from "../revisions.ts";
import { logOf } from "../../../readers/source/source-parts.ts";
import type { NodePlatform, OwnContext } from "../../../cli/command/command.ts";
import type { Point } from "../../../cli/command/flag-values.ts";
import { isOutputLost, writePacedOutput } from "../../../cli/io/output.ts";
import { LOCAL_TIME, noteZoneFault } from "../../../cli/print/local-time.ts";
import { note } from "../../../cli/print/print.ts";
import { openBar } from "../../../cli/print/progress.ts";
import {
  type BackupFlags,
  backupPointOf,
  checkBackupFlags,
} from "../../../cli/sources/backup-flags.ts";
import type { LocalSource } from "../../../cli/sources/fetched-backup.ts";
import { withCurrentLog } from "../../../cli/sources/local-source.ts";
import { openView } from "../../../cli/sources/open-view.ts";
import { withoutSyncs, withScratch } from "../../../cli/sources/scratch.ts";
import { maybeSourceAt, sourceAt } from "../../../cli/sources/source.ts";

const EXIT_FAILED = 1;

interface LogFlags extends BackupFlags {
  readonly walDir?: string;
  readonly base?: string;
  readonly key?: string;
  readonly prefix?: string;
  readonly user?: string;
  readonly lease?: bigint;
  readonly member?: string;
  readonly from?: Point;
  readonly to?: Point;
  readonly revisions: boolean;
  readonly allOutcomes: boolean;
  readonly follow: boolean;
  readonly json: boolean;
  readonly showSecrets: boolean;
}

/** The log to read, with what each pass over it needs. */
interface OpenedLog {
  readonly dependencies: NodePlatform & { readonly timesOf: typeof fileTimes };
  readonly source: LogSource;
  /** The entries up to this index are known to be committed, because `db` has applied them. */
  readonly committedTo: number;
}

/** Runs the command, and returns its exit code. */
export async function log(
  context: OwnContext,
  [given]: [string],
  flags: LogFlags,
): Promise<number> {
  const platform = withoutSyncs(context.platform);
  const { from, to } = flags;
  if (from !== undefined && to !== undefined && isCertainlyAfter(from, to)) return rejectOrder();
  if (!flags.json) noteZoneFault();

  const source = await sourceAt(platform.disk, given);
  checkBackupFlags([source], flags, {
    "--base": flags.base,
    "--follow": flags.follow ? true : undefined,
  });

  // The outcomes of the requests depend on the state before them, so a backup must also supply a
  // snapshot from which that state can be replayed.
  const need = {
    kind: "log",
    from: backupPointOf(from),
    to: backupPointOf(to, "last"),
    isReplayed: true,
  } as const;
  return withCurrentLog(platform, source, flags, need, (local) => printLog(platform, local, flags));
}

async function printLog(
  platform: NodePlatform,
  local: LocalSource,
  flags: LogFlags,
): Promise<number> {
  const from = await correctForClock(platform, local, flags.from, "first");
  const to = await correctForClock(platform, local, flags.to, "last");
  const opened = await openLog(platform, local, flags);
  const { dependencies, source, committedTo } = opened;

  // 1. Replay the log for the revision of each entry.
  const revisions = flags.revisions ? await replayRevisions(opened, local) : undefined;

  // 2. Find the entries to show. A period without any entries is not in the wrong order.
  const fromIndex = await maybeIndexOf(opened, from);
  const toIndex = await maybeIndexOf(opened, to);
  const hasTime = flags.from?.kind === "time" || flags.to?.kind === "time";
  if (!hasTime && (fromIndex ?? 0) > (toIndex ?? Infinity)) return rejectOrder();

  const keys = maybeKeysOf(flags);
  const selection = {
    ...(keys === undefined ? {} : { keys }),
    ...(flags.user === undefined ? {} : { user: utf8FromText(flags.user) }),
    ...(flags.lease === undefined ? {} : { lease: flags.lease }),
    ...(fromIndex === undefined ? {} : { fromIndex }),
    ...(toIndex === undefined ? {} : { toIndex }),
    committedTo,
  };

  // 3. Find out which of those requests the server has rejected.
  const isThorough = flags.allOutcomes || flags.revisions;
  const { admission, isCutShort, problems } = await withScratch(
    "Checking",
    ({ scratch }, onProgress) =>
      readOutcomes(dependencies, source, { ...selection, isThorough, scratch, onProgress }),
    true,
  );
  for (const problem of problems) note(problem);
  if (isCutShort) {
    note(
      "this log is long, so outcomes that depend on keys are shown as unknown: add --all-outcomes",
    );
  }

  // 4. Print the lines. On a terminal, they show the progress themselves.
  using bar = process.stdout.isTTY ? undefined : openBar("Reading");
  const { damaged, isMemberUnknown } = await writeLog(
    { ...dependencies, timeText: LOCAL_TIME },
    source,
    {
      ...selection,
      ...(flags.member === undefined ? {} : { member: flags.member }),
      ...(from?.kind === "time" ? { fromMs: from.first } : {}),
      ...(to?.kind === "time" ? { toMs: to.last } : {}),
      ...(revisions === undefined ? {} : { revisionOf: (index) => revisions.of(index) }),
      admission,
      isExcerpt: local.isExcerpt === true,
      follow: flags.follow,
      json: flags.json,
      heading: true,
      showSecrets: flags.showSecrets,
    },
    {
      write: async (lines) => {
        await writePacedOutput(lines);
        return !isOutputLost();
      },
      note,
      progress: (bytesRead, bytesTotal) => bar?.show(bytesRead, bytesTotal),
    },
  );
  return damaged || local.hasGap || isMemberUnknown ? EXIT_FAILED : 0;
}

async function openLog(
  platform: NodePlatform,
  local: LocalSource,
  { walDir, base }: LogFlags,
): Promise<OpenedLog> {
  const { disk } = platform;
  const files = await logOf(disk, local.source, await maybeSourceAt(disk, walDir));
  const source: LogSource = {
    ...(await logSourceOf(disk, files)),
    ...local.members,
    viewOf: (path) => openView(disk, path),
    ...(base === undefined ? {} : { base: resolve(base) }),
  };
  const database = await readDatabaseBeside(platform, files.layout);
  return {
    dependencies: { ...platform, timesOf: fileTimes },
    source,
    committedTo: database.kind === "read" ? database.facts.consistentIndex : 0,
  };
}

/** Replays the log for `--revisions`, with a note if the replay covers only its later part. */
async function replayRevisions(
  { dependencies, source, committedTo }: OpenedLog,
  local: LocalSource,
): ReturnType<typeof readRevisions> {
  const revisions = await withScratch("Replaying", (options) =>
    readRevisions(dependencies, source, options, committedTo),
  );
  const startsAtSnapshot = revisions.firstIndex !== 1 && source.base !== undefined;
  const isBackup = local.timeline !== undefined;
  if (startsAtSnapshot && !isBackup) {
    note(`revisions are shown only for the entries after the snapshot ${source.base}`);
  }
  return revisions;
}

/** Returns the index for an index or a revision. A time is compared with each entry later. */
async function maybeIndexOf(
  { dependencies, source }: OpenedLog,
  point: Point | undefined,
): Promise<number | undefined> {
  if (point === undefined || point.kind === "time") return undefined;
  if (point.kind === "index") return point.index;
  return withScratch("Searching", (options) =>
    indexOfRevision(dependencies, source, point.revision, options),
  );
}

function maybeKeysOf({ key, prefix }: LogFlags): KeyInterval | undefined {
  if (key !== undefined) return intervalOfKey(utf8FromText(key));
  return prefix === undefined ? undefined : intervalOfPrefix(utf8FromText(prefix));
}

/**
 * Turns a time into an index if the clock was set back while an archive or a backup was written,
 * because its times are then out of order. Any other point is returned as it is.
 *
 * @param edge whether the point is the first or the last of the range
 * @throws ArchiveError
 */
async function correctForClock(
  { disk, clock }: NodePlatform,
  { source }: LocalSource,
  point: Point | undefined,
  edge: "first" | "last",
): Promise<Point | undefined> {
  if (point?.kind !== "time" || source.kind !== "archive") return point;
  const lastEntryBy = (ms: number): Promise<number | undefined> =>
    maybeEntryDespiteClock(disk, source.directory, ms, clock.wallNow());

  if (edge === "last") {
    const index = await lastEntryBy(point.last);
    return index === undefined ? point : { kind: "index", index };
  }
  const earlierIndex = await lastEntryBy(point.first - 1);
  return earlierIndex === undefined ? point : { kind: "index", index: earlierIndex + 1 };
}

/** Whether `from` is after `to`, as far as that can be seen without reading the log. */
function isCertainlyAfter(from: Point, to: Point): boolean {
  if (from.kind === "time" && to.kind === "time") return from.first > to.last;
  if (from.kind === "revision" && to.kind === "revision") return from.revision > to.revision;
  return from.kind === "index" && to.kind === "index" && from.index > to.index;
}

/** Reports that the range is in the wrong order, and returns the exit code. */
function rejectOrder(): number {
  note("--from is after --to: give the earlier point to --from, and times with their date");
  return EXIT_FAILED;
}
