/**
 * Makes the plan of `walnut undo` from a running cluster, and carries it out. The source is the
 * first of these that the cluster gives this caller, and that can answer:
 *
 * 1. The history of the keys, which etcd serves too, and to any user who may read them
 *    (`../server/server-plan.ts`). It knows only revisions, back to the last compaction. It comes
 *    first, because only the wanted keys are read.
 * 2. A member's log, with a snapshot of its `db`. This is the same as reading its data directory.
 * 3. A snapshot. It reaches no further than the history of the keys, but has each change, and the
 *    order of Kubernetes' objects.
 *
 * All copies are temporary files without a name.
 */
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { type CodedError, InvariantError } from "../../../base/errors.ts";
import { hasLatin1Prefix } from "../../../base/key-ranges.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import type { Client } from "../../../client/client.ts";
import { isRejection, RpcError } from "../../../client/errors.ts";
import { ViewError } from "../../../readers/database/errors.ts";
import { diskWithFile } from "../../../readers/database/one-file-disk.ts";
import { fetchSnapshot } from "../../../readers/database/server-snapshot.ts";
import { isLogWithheld, lacksRoleRoot } from "../../../readers/remote/errors.ts";
import type { RemoteLog } from "../../../readers/remote/remote-log.ts";
import { ReplayError } from "../../../recovery/replay/errors.ts";
import { DEFAULT_ROOT } from "../kubernetes/objects.ts";
import type { UndoPlan } from "../plan.ts";
import { isBehindCompaction, visitServerPlan } from "../server/server-plan.ts";
import type { NodePlatform } from "../../../cli/command/command.ts";
import { type Clients, clientsOf } from "../../../cli/connection/client-flags.ts";
import { withBar } from "../../../cli/print/progress.ts";
import { openRunningLog, rejectFileFlags, usingLog } from "../../../cli/sources/running-log.ts";
import { entryUpTo } from "../../history/command/entry-up-to.ts";
import { carryOut } from "./carry-out.ts";
import { type UndoJob, undoFromFiles } from "./from-files.ts";
import { maybeSinglePoint, pointsOf } from "./points.ts";
import type { UndoFlags, UndoRequest } from "./request.ts";
import { checkClusterId } from "./same-cluster.ts";
import type { Selection } from "./selection-flags.ts";

export interface ClusterCommand {
  /** The URL of one member, or several URLs with commas between them. */
  readonly url: string;
  /** The source argument as it was typed, if there is one. */
  readonly argument: string | undefined;
  readonly flags: UndoFlags;
  readonly selection: Selection;
}

interface Connected extends ClusterCommand {
  readonly platform: NodePlatform;
  readonly clients: Clients;
  readonly reader: Client;
  readonly writer: Client | undefined;
}

/** Returns false if a key was skipped, or may be missing from the plan. */
export async function undoFromCluster(
  platform: NodePlatform,
  command: ClusterCommand,
): Promise<boolean> {
  const { url, flags } = command;
  rejectFileFlags(flags);
  const clients = await clientsOf({ ...flags, endpoints: undefined });
  try {
    const reader = clients.open(url);
    const writer = await maybeOpenWriter(clients, reader, command);
    const cluster = { ...command, platform, clients, reader, writer };

    let log: RemoteLog;
    try {
      log = await openRunningLog(platform, url, clients, { keepsCopies: true });
    } catch (error) {
      if (!isLogWithheld(error) || needsLog(flags)) throw error;
      return await undoWithoutLog(cluster, error);
    }
    // The log is closed first, because its copies take the space that a snapshot needs.
    const result = await usingLog(log, () => undoWithLog(cluster, log));
    return typeof result === "boolean" ? result : await undoWithoutLog(cluster, result);
  } finally {
    clients.close();
  }
}

/** Only `--endpoints` makes the command write. An environment variable with endpoints never does. */
async function maybeOpenWriter(
  clients: Clients,
  reader: Client,
  { url, flags: { endpoints } }: ClusterCommand,
): Promise<Client | undefined> {
  if (endpoints === undefined) return undefined;
  if (endpoints === url) return reader;
  const writer = clients.open(endpoints);
  const { header: readerHeader } = await reader.memberList(false);
  const { header: writerHeader } = await writer.memberList(false);
  checkClusterId(
    { name: endpoints, clusterId: writerHeader?.clusterId },
    { name: url, clusterId: readerHeader?.clusterId },
  );
  return writer;
}

/** Returns the error of the temporary directory, if the undo has to do without a copy of the log. */
async function undoWithLog(
  cluster: Connected,
  log: RemoteLog,
): Promise<boolean | DiskError | ViewError> {
  const { flags } = cluster;
  // Without a quorum, the keys cannot be read, but the log can.
  if (log.isCurrent && !needsLog(flags) && !needsEachChange(flags)) {
    try {
      return await undoFromHistory(cluster, await jobWithoutLog(cluster), true);
    } catch (error) {
      if (!isBehindCompaction(error)) throw error;
    }
  }

  try {
    // Everything is fetched in advance, so that no plan is made from a log that has broken off.
    await withBar("Fetching", (show) => log.disk.fetchAll(show));
  } catch (error) {
    if (!isTemporaryFileError(error) || needsLog(flags)) throw error;
    return error;
  }
  return undoFromLog(cluster, log);
}

async function undoFromLog(cluster: Connected, log: RemoteLog): Promise<boolean> {
  const { flags } = cluster;
  const platform = { ...cluster.platform, disk: log.disk, timesOf: log.timesOf };
  const { walDir, snapDir } = log.source;
  const scheme = cluster.clients.options.tls === undefined ? "http://" : "https://";
  const memberUrl = log.endpoint.includes("://") ? log.endpoint : scheme + log.endpoint;
  const points = await pointsOf(flags, (ms, use) =>
    entryUpTo(platform, memberUrl, walDir, ms, use),
  );
  const base = flags.base === undefined ? {} : { base: resolve(flags.base) };
  return undoFromFiles(
    platform,
    { walDir, snapDir, ...base, log: log.source },
    jobOf(cluster, points),
  );
}

/** @param reason why the log is not read */
async function undoWithoutLog(cluster: Connected, reason: CodedError<string>): Promise<boolean> {
  const { flags } = cluster;
  const job = await jobWithoutLog(cluster);
  // A user who lacks the role root gets no snapshot either, and the member would report the attempt.
  const mayHaveSnapshot = !lacksRoleRoot(reason.cause);
  try {
    if (!needsEachChange(flags)) return await undoFromHistory(cluster, job, mayHaveSnapshot);
    return await undoFromSnapshot(cluster, job, await fetchDatabase(cluster));
  } catch (error) {
    const isOutOfReach = error instanceof ReplayError && error.code === "REPLAY_NOT_REACHED";
    if (isOutOfReach) error.addAdvice(`The cluster's log was not read: ${reason.detail}`);
    throw error;
  }
}

async function undoFromHistory(
  cluster: Connected,
  job: UndoJob,
  mayHaveSnapshot: boolean,
): Promise<boolean> {
  const { platform, url, reader, selection } = cluster;
  const temporary = { disk: platform.disk, directory: tmpdir() };
  const options = { url, points: job.request.points, ...selection };
  let isComplete = true;
  await visitServerPlan(temporary, reader, options, async (plan) => {
    const wantsSnapshot = mayHaveSnapshot && hasKubernetesKeys(plan);
    const snapshot = wantsSnapshot ? await maybeFetchDatabase(cluster) : undefined;
    isComplete =
      snapshot === undefined
        ? await carryOut(plan, job.writer, job.request)
        : await undoFromSnapshot(cluster, job, snapshot);
  });
  return isComplete;
}

/** Closes the snapshot at its end. */
async function undoFromSnapshot(
  { platform, url }: Connected,
  job: UndoJob,
  snapshot: DiskFile,
): Promise<boolean> {
  const base = `the snapshot of ${url}`;
  const disk = diskWithFile(platform.disk, base, snapshot);
  try {
    const sources = { walDir: undefined, snapDir: undefined, base, log: undefined };
    return await undoFromFiles({ ...platform, disk }, sources, job);
  } finally {
    await snapshot.close();
  }
}

async function fetchDatabase({ platform, url, clients, reader }: Connected): Promise<DiskFile> {
  const endpoint = await clients.currentOf(url);
  const temporary = { disk: platform.disk, temporaryDirectory: tmpdir() };
  return withBar("Fetching", (show) => fetchSnapshot(reader, endpoint, temporary, show));
}

/** Returns undefined if the caller may not have a snapshot, or has no space for it. */
async function maybeFetchDatabase(cluster: Connected): Promise<DiskFile | undefined> {
  try {
    return await fetchDatabase(cluster);
  } catch (error) {
    const isDenied = error instanceof RpcError && isRejection(error);
    if (isDenied || isTemporaryFileError(error)) return undefined;
    throw error;
  }
}

async function jobWithoutLog(cluster: Connected): Promise<UndoJob> {
  const points = await pointsOf(cluster.flags, () => {
    throw new InvariantError("only a log has times");
  });
  return jobOf(cluster, points);
}

function jobOf(cluster: Connected, points: UndoRequest["points"]): UndoJob {
  const { url, argument, flags, selection, writer } = cluster;
  const request: UndoRequest = {
    ...flags,
    source: argument,
    points,
    isSingle: maybeSinglePoint(flags) !== undefined,
    timeline: undefined,
    suggestedEndpoints: url,
  };
  return { request, selection, writer };
}

/** Whether the flags name an index, a time or a user, which no database has. */
function needsLog({ index, onlyUser, from, to }: UndoFlags): boolean {
  if (index !== undefined || onlyUser !== undefined) return true;
  const points = [from, to].filter((point) => point !== undefined && point !== "end");
  return points.some(({ kind }) => kind !== "revision");
}

/** Whether the flags need more than the keys before and after the range. */
function needsEachChange({ except, onlyDeletes, namespace, base }: UndoFlags): boolean {
  return onlyDeletes === true || (except ?? namespace ?? base) !== undefined;
}

/** Whether a `Plan` would sort some of the keys as Kubernetes objects. */
function hasKubernetesKeys(plan: UndoPlan): boolean {
  return Iterator.from(plan.outlines()).some(({ key }) => hasLatin1Prefix(key, DEFAULT_ROOT));
}

/** Whether the temporary directory is missing, read-only or full. */
function isTemporaryFileError(error: unknown): error is DiskError | ViewError {
  return (
    error instanceof DiskError || (error instanceof ViewError && error.code === "VIEW_NO_SPACE")
  );
}
