/** Gives a command the log of the running cluster that its command line names. */
import { tmpdir } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { isMemberFault } from "../../client/errors.ts";
import { RemoteLogError } from "../../readers/remote/errors.ts";
import { RemoteLog } from "../../readers/remote/remote-log.ts";
import type { NodePlatform } from "../command/command.ts";
import { type Clients, clientsOf, parseEndpoints } from "../connection/client-flags.ts";
import { badArguments } from "../io/failure.ts";
import { note } from "../print/print.ts";

/** A follower that finds no member tries again after this time. */
const RETRY_PAUSE_MS = 250;

/** The flags for a connection, and those that make no sense for a running cluster. */
export interface RunningLogFlags {
  readonly walDir?: string | undefined;
  readonly timeline?: number | undefined;
}

export interface RunningLogOptions {
  /** Set it if the log is read many times. Its bytes are then kept in the temporary directory. */
  readonly keepsCopies?: boolean;
}

/**
 * Opens the log of one of these members. The caller must close it.
 *
 * @param endpoints URLs with commas between them
 * @throws RemoteLogError, RpcError
 */
export function openRunningLog(
  { disk }: Pick<NodePlatform, "disk">,
  endpoints: string,
  clients: Clients,
  { keepsCopies = false }: RunningLogOptions = {},
): Promise<RemoteLog> {
  return RemoteLog.open(parseEndpoints(endpoints), {
    localDisk: disk,
    temporaryDirectory: tmpdir(),
    keepsCopies,
    openClient: (url) => clients.open(url),
    callTimeoutMs: clients.options.callTimeoutMs,
  });
}

/** Runs `work` with a log, and closes it. A failure of the member replaces the result of `work`. */
export async function usingLog<Value>(
  log: RemoteLog,
  work: (log: RemoteLog) => Promise<Value>,
): Promise<Value> {
  if (!log.isCurrent) {
    note(`${log.endpoint} has no quorum or is a learner, so it may lack the newest requests`);
  }
  try {
    const value = await work(log);
    if (log.failure !== undefined) throw log.failure;
    return value;
  } catch (error) {
    throw log.failure ?? error;
  } finally {
    await log.close();
  }
}

/**
 * Runs `work` with the log of a running cluster.
 *
 * With `follows`, a lost member does not end the command. `work` is then called again, with the log
 * of any member, as soon as one responds. It must go on after the last entry that it has handled.
 *
 * @throws RemoteLogError, RpcError
 */
export async function withRunningLog<Value>(
  platform: NodePlatform,
  endpoints: string,
  flags: RunningLogFlags,
  options: RunningLogOptions & { readonly follows?: boolean },
  work: (log: RemoteLog) => Promise<Value>,
): Promise<Value> {
  rejectFileFlags(flags);
  const clients = await clientsOf({ ...flags, endpoints: undefined });
  const open = (): Promise<RemoteLog> => openRunningLog(platform, endpoints, clients, options);
  try {
    for (let log = await open(); ; log = await openSuccessor(log, open)) {
      try {
        return await usingLog(log, work);
      } catch (error) {
        if (!isMemberLost(error)) throw error;
        if (options.follows !== true) {
          error.addAdvice("Run the command again");
          throw error;
        }
        note(`${error.detail}: looking for a member to go on with`);
      }
    }
  } finally {
    clients.close();
  }
}

/** @throws CommandFailure for a flag that would be ignored, because the source is a cluster */
export function rejectFileFlags({ walDir, timeline }: RunningLogFlags): void {
  if (walDir !== undefined) throw badArguments("--wal-dir needs a data directory as the source");
  if (timeline !== undefined) throw badArguments("--timeline needs a backup as the source");
}

/** Waits until a member serves a log that continues the log of the lost member. */
async function openSuccessor(lost: RemoteLog, open: () => Promise<RemoteLog>): Promise<RemoteLog> {
  for (; ; await pause(RETRY_PAUSE_MS)) {
    const log = await open().catch((error: unknown) => {
      // During an upgrade, the only member that is up may be one that does not serve its log.
      const isNotServed = error instanceof RemoteLogError && error.code === "LOG_NOT_SERVED";
      if (isMemberFault(error) || isMemberLost(error) || isNotServed) return undefined;
      throw error;
    });
    if (log === undefined) continue;

    const isSameCluster = log.clusterId === lost.clusterId;
    if (isSameCluster && log.appliedIndex >= lost.appliedIndex) {
      note(`going on with ${log.endpoint}`);
      return log;
    }
    await log.close();
    if (isSameCluster && !log.isCurrent) continue;
    const detail = `the log of ${log.endpoint} does not continue that of ${lost.endpoint}, as after a restore: run the command again`;
    throw new RemoteLogError("LOG_OTHER_HISTORY", detail);
  }
}

function isMemberLost(error: unknown): error is RemoteLogError {
  return error instanceof RemoteLogError && error.code === "LOG_MEMBER_LOST";
}
