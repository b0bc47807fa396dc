/**
 * `walnut log` prints what has happened in a cluster, and who did it, from the write-ahead log of a
 * running cluster, a data directory, an archive or a backup
 * (docs/reference/history.md#walnut-log-and-walnut-history). It changes nothing, so a member may be
 * running on the directory.
 *
 * The exit code is 1 if a part of the log is damaged or the command has failed, and otherwise 0.
 */
import { resolve } from "node:path";
import { maybeEntryDespiteClock } from "../../../backup/archive/arrival-times.ts";
import { utf8FromText } from "../../../base/binary/text.ts";
import { type KeyInterval, intervalOfKey, intervalOfPrefix } from "../../../base/key-ranges.ts";
import { fileTimes } from "../../../base/platform/node/file-times.ts";
import { RangeRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { NodePlatform, OwnContext } from "../../../cli/command/command.ts";
import type { Point } from "../../../cli/command/flag-values.ts";
import type { ClusterNameFlags } from "../../../cli/connection/named-cluster.ts";
import { badArguments } from "../../../cli/io/failure.ts";
import { isOutputLost, writePacedOutput } from "../../../cli/io/output.ts";
import { LOCAL_TIME, noteZoneFault } from "../../../cli/print/local-time.ts";
import { note } from "../../../cli/print/print.ts";
import {
  type BackupFlags,
  backupPointOf,
  checkBackupFlags,
} from "../../../cli/sources/backup-flags.ts";
import type { LocalSource } from "../../../cli/sources/fetched-backup.ts";
import { withCurrentLog } from "../../../cli/sources/local-source.ts";
import { openView } from "../../../cli/sources/open-view.ts";
import { withoutSyncs, withScratch } from "../../../cli/sources/scratch.ts";
import { maybeSourceAt, sourceOrClusterAt } from "../../../cli/sources/source.ts";
import { maybeClusterDir } from "../../../config/cluster-dir/layout.ts";
import { findRevision } from "../../../readers/log/entries/revision-search.ts";
import { type LogSource, logSourceOf } from "../../../readers/log/log-source.ts";
import type { RemoteLog } from "../../../readers/remote/remote-log.ts";
import { logOf } from "../../../readers/source/source-parts.ts";
import type { Source } from "../../../readers/source/source.ts";
import { HistoryError } from "../errors.ts";
import { LogPrinter, type LogSummary, type OpenedLog } from "../log-lines.ts";
import type { ReadValue } from "../value-tracker.ts";

const EXIT_FAILED = 1;

interface LogFlags extends BackupFlags, ClusterNameFlags {
  readonly walDir?: string;
  readonly base?: string;
  readonly [connectionFlag: string]: unknown;
  readonly key?: string | undefined;
  readonly onlyKey?: string | undefined;
  readonly prefix?: string;
  readonly namespace?: string;
  readonly user?: string | undefined;
  readonly onlyUser?: string | undefined;
  readonly lease?: bigint;
  readonly member?: string;
  readonly from?: Point;
  readonly to?: Point;
  readonly changes: boolean;
  readonly revisions: boolean;
  readonly allOutcomes: boolean;
  readonly follow: boolean;
  readonly json: boolean;
  readonly showSecrets: boolean;
}

/** The wanted part of a log. */
interface Range {
  readonly from?: Point | undefined;
  readonly to?: Point | undefined;
  /** Whether the files are only that part of a backup. */
  readonly isExcerpt?: boolean | undefined;
}

/** What one run of the command works with. */
interface Run {
  readonly platform: NodePlatform;
  readonly flags: LogFlags;
  readonly scratch: string;
  readonly showProgress: (done: number, total: number) => void;
}

/** Runs the command, and returns its exit code. */
export async function log(
  context: OwnContext,
  [given]: [string],
  givenFlags: LogFlags,
): Promise<number> {
  const platform = withoutSyncs(context.platform);
  const { from, to, endpoints, clusterDir } = givenFlags;
  if (from !== undefined && to !== undefined && isCertainlyAfter(from, to)) return rejectOrder();
  if (!givenFlags.json) noteZoneFault();

  const source = await sourceOrClusterAt(platform.disk, given, { endpoints, clusterDir });
  const flags = resolveSelection(givenFlags, source);
  const withRun = (print: (run: Run) => Promise<number>): Promise<number> =>
    withScratch(
      "Reading",
      ({ scratch }, showProgress) => print({ platform, flags, scratch, showProgress }),
      true,
    );

  if (source.kind === "server") return withRun((run) => printRunningLog(run, source.given));
  checkBackupFlags([source], flags, {
    "--base": flags.base,
    "--follow": flags.follow ? true : undefined,
  });

  // A backup has no record of outcomes, so it must also supply a snapshot for a replay.
  const need = {
    kind: "log",
    from: backupPointOf(from),
    to: backupPointOf(to, "last"),
    isReplayed: true,
  } as const;
  return withCurrentLog(platform, source, flags, need, (local) =>
    withRun((run) => printLocalLog(run, local)),
  );
}

/**
 * Decides whether `--key` and `--user` select requests, or belong to the connection.
 *
 * Files need no connection. A private key comes with its certificate. A login is for a cluster that
 * is named by its URLs. A cluster directory has a certificate, so a login needs `--password`
 * there.
 */
function resolveSelection(flags: LogFlags, source: Source): LogFlags {
  const { key, onlyKey, cert, user, onlyUser, password, endpoints, clusterDir } = flags;
  let resolved = flags;
  // The flags name the cluster, even where the command then reads that cluster's backup.
  const isCluster = source.kind === "server" || flags.ownBackup === "implied";
  const isPrivateKey = isCluster && cert !== undefined;
  if (key !== undefined && !isPrivateKey) {
    if (onlyKey !== undefined) throw badArguments("give only one of --key and --only-key");
    resolved = { ...resolved, key: undefined, onlyKey: key };
  }

  const hasUrls = endpoints !== undefined || maybeClusterDir(clusterDir, process.env) === undefined;
  const isLogin = isCluster && (hasUrls || password !== undefined);
  if (user !== undefined && !isLogin) {
    if (onlyUser !== undefined) throw badArguments("this source needs no login: leave out --user");
    resolved = { ...resolved, user: undefined, onlyUser: user };
  }
  return resolved;
}

async function printLocalLog(run: Run, local: LocalSource): Promise<number> {
  const { platform, flags } = run;
  const { disk } = platform;
  const files = await logOf(disk, local.source, await maybeSourceAt(disk, flags.walDir));
  const source: LogSource = {
    ...(await logSourceOf(disk, files)),
    ...local.members,
    ...baseOf(flags),
    viewOf: (path) => openView(disk, path),
  };
  const dependencies = { ...platform, timesOf: fileTimes };

  const from = await correctForClock(platform, local, flags.from, "first");
  const to = await correctForClock(platform, local, flags.to, "last");
  const opened = { dependencies, source };
  const printer = await maybeMakePrinter(run, opened, { from, to, isExcerpt: local.isExcerpt });
  if (printer === undefined) return rejectOrder();

  const exitCode = exitCodeOf(await printer.print(opened));
  return local.hasGap ? EXIT_FAILED : exitCode;
}

async function printRunningLog(run: Run, endpoints: string): Promise<number> {
  const { platform, flags } = run;
  const { withRunningLog } = await import("../../../cli/sources/running-log.ts");

  // If a followed member is lost, the same printer goes on with the log of another member.
  let printer: LogPrinter | undefined;
  return withRunningLog(platform, endpoints, flags, { follows: flags.follow }, async (remote) => {
    const opened = openedOf(run, remote);
    printer ??= await maybeMakePrinter(run, opened, flags);
    return printer === undefined ? rejectOrder() : exitCodeOf(await printer.print(opened));
  });
}

function openedOf(run: Run, remote: RemoteLog): OpenedLog {
  return {
    dependencies: { ...run.platform, disk: remote.disk, timesOf: remote.timesOf },
    source: { ...remote.source, ...baseOf(run.flags) },
    readValue: valueReaderOf(remote),
    otherLogs: (read) => remote.readOthers((other) => read(openedOf(run, other))),
  };
}

/** Returns undefined if the range is in the wrong order. */
async function maybeMakePrinter(
  run: Run,
  opened: OpenedLog,
  { from, to, isExcerpt = false }: Range,
): Promise<LogPrinter | undefined> {
  const { flags, scratch, showProgress } = run;
  const fromIndex = await maybeIndexOf(run, opened, from, "first");
  const toIndex = await maybeIndexOf(run, opened, to, "last");
  // A period without any entries is not in the wrong order.
  const hasTime = flags.from?.kind === "time" || flags.to?.kind === "time";
  if (!hasTime && (fromIndex ?? 0) > (toIndex ?? Infinity)) return undefined;

  const { namespace, lease, member, follow, json, showSecrets } = flags;
  const options = {
    keys: maybeKeysOf(flags),
    namespace,
    user: flags.onlyUser,
    lease,
    member,
    fromIndex,
    toIndex,
    fromMs: from?.kind === "time" ? from.first : undefined,
    toMs: to?.kind === "time" ? to.last : undefined,
    follow,
    json,
    heading: true,
    showSecrets,
    showsChanges: flags.changes,
    isExcerpt,
    isThorough: flags.allOutcomes || flags.revisions,
    scratch,
  };
  return new LogPrinter(options, {
    timeText: LOCAL_TIME,
    write: async (lines) => {
      await writePacedOutput(lines);
      return !isOutputLost();
    },
    note,
    progress: (phase, done, total) => {
      // On a terminal, the lines show the progress of the reading themselves.
      if (phase === "outcomes" || !process.stdout.isTTY) showProgress(done, total);
    },
  });
}

/**
 * Returns the index for an index or a revision. A time is compared with each entry later.
 *
 * @param edge whether the point is the first or the last of the range
 * @throws HistoryError `HISTORY_REVISION_NOT_FOUND`
 */
async function maybeIndexOf(
  { scratch, showProgress }: Run,
  { dependencies, source }: OpenedLog,
  point: Point | undefined,
  edge: "first" | "last",
): Promise<number | undefined> {
  if (point === undefined || point.kind === "time") return undefined;
  if (point.kind === "index") return point.index;

  const { revision } = point;
  // An empty database has revision 1 before its first entry.
  if (revision === 1) return 0;
  const options = { scratch, onProgress: showProgress };
  const place = await findRevision(dependencies, source, revision, options);
  if (place.kind === "entry") return place.index;
  if (place.kind === "older" && edge === "first") return place.firstIndex - 1;

  let detail = `no entry of the log is known to have made revision ${revision}: give an index or a time, or an older snapshot in --base`;
  if (place.kind === "older") detail = `the log begins after revision ${revision}: read a backup`;
  if (place.kind === "newer") {
    detail = `the log ends at revision ${place.lastRevision}, before revision ${revision}`;
  }
  throw new HistoryError("HISTORY_REVISION_NOT_FOUND", detail);
}

/** Asks the member for the old values that are older than its log. */
function valueReaderOf({ client }: RemoteLog): ReadValue {
  return async (key, revision) => {
    const request = RangeRequest.fromPartial({ key, revision, serializable: true });
    // The revision may be compacted. A lost member shows at the next read of its log.
    const response = await client.range(request).catch(() => undefined);
    return response?.kvs[0]?.value;
  };
}

function baseOf({ base }: LogFlags): Pick<LogSource, "base"> {
  return base === undefined ? {} : { base: resolve(base) };
}

function exitCodeOf({ isDamaged, isMemberUnknown }: LogSummary): number {
  return isDamaged || isMemberUnknown ? EXIT_FAILED : 0;
}

function maybeKeysOf({ onlyKey, prefix }: LogFlags): KeyInterval | undefined {
  if (onlyKey !== undefined) return intervalOfKey(utf8FromText(onlyKey));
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
