/**
 * `walnut log`: what happened in a cluster, and who did it, from the log of a data directory.
 * Changes nothing; a member may be running on it.
 *
 * Exit codes: 0; 1 a part of the log is damaged, or the command failed.
 */
import { resolve } from "node:path";
import { utf8FromText } from "../../base/binary/text.ts";
import { readDatabaseBeside } from "../../tools/doctor/directory/log-verdict.ts";
import { intervalOfKey, intervalOfPrefix } from "../../tools/history/key-interval.ts";
import { writeLog } from "../../tools/history/log-lines.ts";
import { type LogSource, logSourceOf } from "../../tools/history/log-source.ts";
import { readOutcomes } from "../../tools/history/outcomes/read-outcomes.ts";
import { indexOfRevision, readRevisions } from "../../tools/history/revisions.ts";
import { logOf } from "../../tools/inspect/source-parts.ts";
import { fileTimes } from "../../base/platform/node/file-times.ts";
import { maybeEntryDespiteClock } from "../../backup/archive/arrival-times.ts";
import { isOutputLost, writePacedOutput } from "../output.ts";
import {
  type BackupFlags,
  type Local,
  maybeSourceAt,
  openView,
  sourceAt,
} from "../sources/source.ts";
import { checkBackupFlags, withCurrentLog, backupPointOf } from "../sources/sources.ts";
import { LOCAL_TIME, noteZoneFault } from "../print/local-time.ts";
import type { NodePlatform, OwnContext } from "../command-line/command.ts";
import type { Point } from "../command-line/flag-values.ts";
import { note } from "../print/print.ts";
import { openBar } from "../print/progress.ts";
import { withoutSyncs, withScratch } from "../sources/scratch.ts";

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

export async function log(context: OwnContext, [dir]: [string], flags: LogFlags): Promise<number> {
  const platform = withoutSyncs(context.platform);
  const { from, to } = flags;
  if (from !== undefined && to !== undefined && isAfter(from, to)) return rejectOrder();
  if (!flags.json) noteZoneFault();
  const source = await sourceAt(platform.disk, dir);
  checkBackupFlags([source], flags, {
    "--base": flags.base,
    "--follow": flags.follow || undefined,
  });
  // The outcomes of the requests depend on the state before them, which a snapshot has.
  const need = {
    kind: "log",
    from: backupPointOf(from),
    to: backupPointOf(to, "last"),
    isReplayed: true,
  } as const;
  return withCurrentLog(platform, source, flags, need, (local) => printLog(platform, local, flags));
}

async function printLog(platform: NodePlatform, local: Local, flags: LogFlags): Promise<number> {
  const from = await despiteClock(platform, local, flags.from, "first");
  const to = await despiteClock(platform, local, flags.to, "last");
  const { disk } = platform;
  const found = await logOf(disk, local.source, await maybeSourceAt(disk, flags.walDir));
  const source: LogSource = {
    ...(await logSourceOf(disk, found)),
    ...local.members,
    viewOf: (path) => openView(disk, path),
    ...(flags.base === undefined ? {} : { base: resolve(flags.base) }),
  };
  const beside = await readDatabaseBeside(platform, found.layout);
  let keys;
  if (flags.key !== undefined) keys = intervalOfKey(utf8FromText(flags.key));
  else if (flags.prefix !== undefined) keys = intervalOfPrefix(utf8FromText(flags.prefix));
  const committedTo = "facts" in beside ? beside.facts.consistentIndex : 0;
  const d = { ...platform, timesOf: fileTimes };
  const revisions = flags.revisions
    ? await withScratch("Replaying", (options) => readRevisions(d, source, options, committedTo))
    : undefined;
  if (
    revisions !== undefined &&
    revisions.firstIndex !== 1 &&
    source.base !== undefined &&
    local.timeline === undefined
  ) {
    note(`revisions are shown only for the entries after the snapshot ${source.base}`);
  }
  const indexOf = async (point: Point | undefined): Promise<number | undefined> => {
    if (point?.kind !== "revision") return point?.kind === "index" ? point.index : undefined;
    return withScratch("Searching", (options) =>
      indexOfRevision(d, source, point.revision, options),
    );
  };
  const [fromIndex, toIndex] = [await indexOf(from), await indexOf(to)];
  // A span of time may have no entries.
  const hasTime = flags.from?.kind === "time" || flags.to?.kind === "time";
  if (!hasTime && (fromIndex ?? 0) > (toIndex ?? Infinity)) return rejectOrder();
  const selection = {
    ...(keys === undefined ? {} : { keys }),
    ...(flags.user === undefined ? {} : { user: utf8FromText(flags.user) }),
    ...(flags.lease === undefined ? {} : { lease: flags.lease }),
    ...(fromIndex === undefined ? {} : { fromIndex }),
    ...(toIndex === undefined ? {} : { toIndex }),
    committedTo,
  };
  const isThorough = flags.allOutcomes || flags.revisions;
  const { admission, isCutShort, problems } = await withScratch(
    "Checking",
    ({ scratch }, onProgress) =>
      readOutcomes(d, source, { ...selection, isThorough, scratch, onProgress }),
    true,
  );
  for (const problem of problems) note(problem);
  if (isCutShort) {
    note(
      "this log is long, so outcomes that depend on keys are shown as unknown: add --all-outcomes",
    );
  }
  using bar = process.stdout.isTTY ? undefined : openBar("Reading");
  const { damaged, isMemberUnknown } = await writeLog(
    { ...d, timeText: LOCAL_TIME },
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

/**
 * Turns a time into an index if the times of an archive or a backup are out of order. @throws
 * ArchiveError
 */
async function despiteClock(
  { disk, clock }: NodePlatform,
  { source }: Local,
  point: Point | undefined,
  end: "first" | "last",
): Promise<Point | undefined> {
  if (point?.kind !== "time" || source.kind !== "archive") return point;
  const step = end === "first" ? 1 : 0;
  const index = await maybeEntryDespiteClock(
    disk,
    source.directory,
    point[end] - step,
    clock.wallNow(),
  );
  return index === undefined ? point : { kind: "index", index: index + step };
}

/** Whether that is certain without reading the log. */
function isAfter(from: Point, to: Point): boolean {
  if (from.kind === "time" && to.kind === "time") return from.first > to.last;
  if (from.kind === "revision" && to.kind === "revision") return from.revision > to.revision;
  return from.kind === "index" && to.kind === "index" && from.index > to.index;
}

function rejectOrder(): number {
  note("--from is after --to: give the earlier point to --from, and times with their date");
  return EXIT_FAILED;
}
