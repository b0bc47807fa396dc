/**
 * Shrinks Node's thread pool to fit the limits that Linux sets on threads.
 *
 * Node starts the whole pool at its first use, and aborts without a message if Linux denies one of
 * the threads. Two kinds of limit can cause that: `pids.max` of a control group, which systemd's
 * `TasksMax` and containers set, and the limit on all processes of a user (`ulimit -u`).
 */
import { readdirSync } from "node:fs";
import { CodedError } from "../../base/errors.ts";
import { cgroupDirectories } from "../../base/platform/node/process/cgroup.ts";
import { maybeRead, type ReadText } from "../../base/platform/node/maybe-read.ts";

/**
 * The threads that the single executable has before its pool starts. The program `node` has one
 * more, for its debugger.
 */
export const RUNTIME_THREADS = 6;

/** The threads that the pool leaves unused: for the backup's thread and for a child process. */
const SPARE_THREADS = 2;

/** A limit that leaves at least this many threads cannot matter to the pool, and is ignored. */
const AMPLE_THREADS = 2048;

/** The size of the pool if `UV_THREADPOOL_SIZE` is not set. */
const NODE_POOL_THREADS = 4;

/** `CAP_SYS_ADMIN` and `CAP_SYS_RESOURCE`. Either exempts a process from the limit of its user. */
const EXEMPTING_CAPABILITIES = (1 << 21) | (1 << 24);

/** A limit on the number of threads. */
export interface ThreadLimit {
  /** The setting and its value, as an administrator knows them. Messages quote this text. */
  readonly setting: string;
  readonly max: number;
  /** How many more threads the process can start. */
  readonly availableThreads: number;
}

class ThreadLimitError extends CodedError<"THREAD_LIMIT"> {
  override readonly name = "ThreadLimitError";
}

/**
 * Reduces `UV_THREADPOOL_SIZE` if the pool would exceed a limit. Call it before the pool is used.
 *
 * @returns the fields of a warning for the log if the pool was reduced, or else undefined
 * @throws CodedError `THREAD_LIMIT` if no thread is left for the pool
 */
export function fitThreadPool(): Readonly<Record<string, string | number>> | undefined {
  const limit = threadLimitOf("self");
  if (limit === undefined) return undefined;

  const configuredSize = process.env["UV_THREADPOOL_SIZE"] ?? `${NODE_POOL_THREADS}`;
  const wantedThreads = Number.parseInt(configuredSize) || 1;
  const threads = poolThreads(wantedThreads, limit.availableThreads);
  if (threads === wantedThreads) return undefined;

  const advice = threadAdvice(limit, wantedThreads);
  if (threads === 0) {
    throw new ThreadLimitError(
      "THREAD_LIMIT",
      `no thread is left under ${limit.setting}: ${advice}`,
    );
  }
  process.env["UV_THREADPOOL_SIZE"] = String(threads);
  return { limit: limit.setting, threads, advice };
}

/**
 * Returns the size of the pool for a process that can start `availableThreads` more. The pool
 * leaves the spare threads unused, but takes at least one thread. Returns 0 if none is available.
 */
export function poolThreads(wantedThreads: number, availableThreads: number): number {
  if (availableThreads < 1) return 0;
  return Math.max(1, Math.min(wantedThreads, availableThreads - SPARE_THREADS));
}

/** Returns the advice that names the lowest limit under which the whole pool fits. */
export function threadAdvice(limit: ThreadLimit, wantedThreads: number): string {
  const usedThreads = limit.max - limit.availableThreads;
  return `raise the limit to ${usedThreads + wantedThreads + SPARE_THREADS} or more`;
}

/**
 * Returns the limit that leaves a process the fewest threads. Returns undefined if all limits are
 * ample, or if the system does not show them.
 *
 * @param listProc lists the names in `/proc`
 */
export function threadLimitOf(
  pid: number | "self",
  read: ReadText = maybeRead,
  listProc = (): string[] => readdirSync("/proc"),
): ThreadLimit | undefined {
  const limits = controlGroupLimits(pid, read);
  const userLimit = maybeUserLimit(pid, read, listProc);
  if (userLimit !== undefined) limits.push(userLimit);

  // The filter also drops the control groups without a limit, whose numbers are NaN.
  const tightLimits = limits.filter((limit) => limit.availableThreads < AMPLE_THREADS);
  return tightLimits.toSorted((a, b) => a.availableThreads - b.availableThreads)[0];
}

/** Returns the limits of the process's control group, and of all groups above it. */
function controlGroupLimits(pid: number | "self", read: ReadText): ThreadLimit[] {
  const groups = read(`/proc/${pid}/cgroup`) ?? "";
  const mounts = read("/proc/self/mountinfo") ?? "";
  return cgroupDirectories(groups, mounts, "pids").map((directory) => {
    const max = Number.parseInt(read(`${directory}/pids.max`) ?? "");
    const usedThreads = Number(read(`${directory}/pids.current`));
    const setting = `TasksMax=${max}, or the container's limit of processes (${directory}/pids.max)`;
    return { setting, max, availableThreads: max - usedThreads };
  });
}

/**
 * Returns the limit of the process's user, which counts the threads of all processes of that user.
 * Returns undefined if the limit cannot matter, or does not apply to this process.
 */
function maybeUserLimit(
  pid: number | "self",
  read: ReadText,
  listProc: () => string[],
): ThreadLimit | undefined {
  // Counting the user's threads reads a file for each process. That is skipped if the limit would
  // be ample even for all threads of the machine. `max` is NaN if there is no limit.
  const max = Number.parseInt(procField(read(`/proc/${pid}/limits`), "Max processes"));
  const machineThreads = Number(/\/(\d+)/.exec(read("/proc/loadavg") ?? "")?.[1] ?? 0);
  const mayBeTight = max - machineThreads < AMPLE_THREADS;
  if (!mayBeTight) return undefined;

  // Root and privileged processes are exempt, but not inside a user namespace.
  const status = read(`/proc/${pid}/status`);
  const uid = procField(status, "Uid:");
  const capabilities = Number.parseInt(procField(status, "CapEff:").slice(-8), 16);
  const isPrivileged = uid === "0" || (capabilities & EXEMPTING_CAPABILITIES) !== 0;
  if (isPrivileged && isRootRealRoot(pid, read)) return undefined;

  const usedThreads = countThreadsOfUser(uid, read, listProc);
  return { setting: `LimitNPROC=${max} (ulimit -u)`, max, availableThreads: max - usedThreads };
}

/** Whether user 0 in the process's user namespace is also user 0 outside it. */
function isRootRealRoot(pid: number | "self", read: ReadText): boolean {
  const uidMap = read(`/proc/${pid}/uid_map`);
  return uidMap === undefined || /^\s*0\s+0\s/.test(uidMap);
}

function countThreadsOfUser(uid: string, read: ReadText, listProc: () => string[]): number {
  let threadCount = 0;
  for (const pid of listProc().filter((name) => Number(name) > 0)) {
    const status = read(`/proc/${pid}/status`);
    if (procField(status, "Uid:") === uid) threadCount += Number(procField(status, "Threads:"));
  }
  return threadCount;
}

/** Returns the first value on the line that begins with `name` in a file of `/proc`, or else "". */
function procField(content: string | undefined, name: string): string {
  return new RegExp(`^${name}\\s+(\\S+)`, "m").exec(content ?? "")?.[1] ?? "";
}
