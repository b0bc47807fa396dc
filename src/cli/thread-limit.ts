/**
 * Fits Node's thread pool into the limit of threads. Node starts the whole pool at its first use,
 * and aborts without a message if Linux refuses one thread.
 */
import { readdirSync } from "node:fs";
import { CodedError } from "../base/errors.ts";
import { cgroupDirectories } from "../base/platform/node/process/cgroup.ts";
import type { ReadText } from "./server/memory/cgroup.ts";
import { maybeRead } from "./server/memory/limit.ts";

/** The threads of the executable before its pool. Node as a program has one more, for its debugger. */
export const RUNTIME_THREADS = 6;
/** Left beside the pool, for the backup's thread and a child process. */
const SPARE_THREADS = 2;
/** With this many left, no limit matters to the default pool. */
const AMPLE_THREADS = 2048;
const NODE_POOL_THREADS = 4;
/** `CAP_SYS_ADMIN` and `CAP_SYS_RESOURCE`, either of which lifts the limit of a user. */
const EXEMPTING_CAPABILITIES = (1 << 21) | (1 << 24);

/** The limit that leaves a process the fewest threads. */
export interface ThreadLimit {
  /** The setting and its value, in the words of an administrator. */
  readonly setting: string;
  readonly max: number;
  /** How many more threads the process can start. */
  readonly room: number;
}

/** Undefined if there is none that matters, or if the system does not show it. */
export function threadLimitOf(
  pid: number | "self",
  read: ReadText = maybeRead,
  processes = (): string[] => readdirSync("/proc"),
): ThreadLimit | undefined {
  const ofGroups = cgroupDirectories(
    read(`/proc/${pid}/cgroup`) ?? "",
    read("/proc/self/mountinfo") ?? "",
    "pids",
  ).map((folder) => {
    const max = Number.parseInt(read(`${folder}/pids.max`) ?? "");
    const setting = `TasksMax=${max}, or the container's limit of processes (${folder}/pids.max)`;
    return { setting, max, room: max - Number(read(`${folder}/pids.current`)) };
  });
  return [...ofGroups, ...limitOfUser(pid, read, processes)]
    .filter(({ room }) => room < AMPLE_THREADS)
    .toSorted((a, b) => a.room - b.room)[0];
}

/** This limit counts the threads of all processes of the user. */
function limitOfUser(
  pid: number | "self",
  read: ReadText,
  processes: () => string[],
): ThreadLimit[] {
  const field = (text: string | undefined, name: string): string =>
    new RegExp(`^${name}\\s+(\\S+)`, "m").exec(text ?? "")?.[1] ?? "";
  const max = Number.parseInt(field(read(`/proc/${pid}/limits`), "Max processes"));
  const onMachine = Number(/\/(\d+)/.exec(read("/proc/loadavg") ?? "")?.[1] ?? 0);
  if (!(max - onMachine < AMPLE_THREADS)) return [];
  const status = read(`/proc/${pid}/status`);
  const uid = field(status, "Uid:");
  const isPrivileged =
    uid === "0" ||
    (Number.parseInt(field(status, "CapEff:").slice(-8), 16) & EXEMPTING_CAPABILITIES) !== 0;
  // But not the root of a user namespace.
  if (isPrivileged && /^\s*0\s+0\s/.test(read(`/proc/${pid}/uid_map`) ?? "0 0 ")) return [];
  const used = processes()
    .map((name) => (Number(name) > 0 ? read(`/proc/${name}/status`) : undefined))
    .reduce(
      (sum, other) => sum + (field(other, "Uid:") === uid ? Number(field(other, "Threads:")) : 0),
      0,
    );
  return [{ setting: `LimitNPROC=${max} (ulimit -u)`, max, room: max - used }];
}

/** The size of the pool where this many threads are left; 0 if there can be none. */
export function poolThreads(wanted: number, room: number): number {
  return room < 1 ? 0 : Math.max(1, Math.min(wanted, room - SPARE_THREADS));
}

/** How to get the whole pool. */
export function threadAdvice({ max, room }: ThreadLimit, wanted: number): string {
  return `raise the limit to ${max - room + wanted + SPARE_THREADS} or more`;
}

/**
 * Call it before the pool is used.
 *
 * @returns the fields of a warning if the pool is smaller than it should be
 * @throws CodedError `THREAD_LIMIT` if no thread is left
 */
export function fitThreadPool(): Readonly<Record<string, string | number>> | undefined {
  const limit = threadLimitOf("self");
  const wanted = Number.parseInt(process.env["UV_THREADPOOL_SIZE"] ?? `${NODE_POOL_THREADS}`) || 1;
  const threads = poolThreads(wanted, limit?.room ?? Infinity);
  if (limit === undefined || threads === wanted) return undefined;
  const advice = threadAdvice(limit, wanted);
  if (threads === 0) {
    throw new ThreadLimitError(
      "THREAD_LIMIT",
      `no thread is left under ${limit.setting}: ${advice}`,
    );
  }
  process.env["UV_THREADPOOL_SIZE"] = String(threads);
  return { limit: limit.setting, threads, advice };
}

class ThreadLimitError extends CodedError<"THREAD_LIMIT"> {
  override readonly name = "ThreadLimitError";
}
