/**
 * Lowers the priority of V8's background threads, which collect garbage and compile, below that of the event loop.
 *
 * Linux wakes such a thread on the processor of the thread that woke it. A compilation takes 2 to 4 ms, and the event loop waits for it
 * after a disk write of 0.1 ms, even while another processor is idle: with one put in flight, one in a hundred took 2 to 4 ms. With a lower
 * priority they are preempted immediately. But on a busy host they then hardly run, and the event loop waits for them in each garbage
 * collection. So the `walnut` command does not do this.
 */
import { readdirSync, readFileSync } from "node:fs";
import { getPriority, setPriority } from "node:os";

/** About a tenth of the event loop's share when both need the same processor; all of an idle one. */
const NICER_BY = 10;
const NICENESS_MAX = 19;
/** Node 20 does not name its threads. The scheduler of delayed tasks and the four workers are the first to be started. */
const FIRST_THREADS = 5;

/**
 * Lowers the priority of V8's threads in this process. Has no effect where the system does not support or allow it.
 *
 * @deprecated On a host that has other work, it makes garbage collections several times as long.
 * @returns the number of threads with a lower priority
 */
export function lowerRuntimeThreads(): number {
  if (process.platform !== "linux") return 0;
  try {
    const threads = runtimeThreads(process.pid);
    const niceness = Math.min(NICENESS_MAX, getPriority(process.pid) + NICER_BY);
    for (const id of threads) setPriority(id, niceness); // Linux accepts a thread's ID here, and changes only that thread
    return threads.length;
  } catch {
    return 0; // no /proc, or a sandbox forbids the call: the server works without it
  }
}

function runtimeThreads(processId: number): number[] {
  const folder = `/proc/${processId}/task`;
  const others = readdirSync(folder)
    .map(Number)
    .filter((id) => id !== processId)
    .sort((a, b) => a - b);
  const named = others.filter((id) => readFileSync(`${folder}/${id}/comm`, "latin1").startsWith("V8Worker"));
  return named.length > 0 ? named : others.slice(0, FIRST_THREADS);
}
