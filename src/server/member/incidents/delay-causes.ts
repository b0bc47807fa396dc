/**
 * Divides the time that a member has lost among the possible causes, by the system's counters.
 *
 * Invariant: time is given to a cause only as far as a counter shows it. The rest is `unknown`.
 */
import { STALL_CAUSES, type StallCause } from "../../reports/incidents/events.ts";
import type { Sample } from "./counter-sampler.ts";

/** The share of a delay that a cause must explain to be named as its cause. */
const CAUSE_SHARE = 0.6;
/** The longest time that one major page fault is assumed to take. */
const FAULT_MS_MAX = 10;
/** The causes whose counters are exact. The times of the other causes are estimates, and overlap. */
const EXACT_CAUSES = ["cpu-limit", "cpu-busy", "pause"] as const;
/** The causes that cannot overlap with a pause. A paused process neither works nor loads pages. */
const DISTINCT_FROM_PAUSE = [...EXACT_CAUSES, "swap", "client"] as const;

/** The milliseconds of a delay that each cause accounts for. */
export type TimeByCause = Record<StallCause, number>;

/** The time that was lost at one tick, and the evidence about it. */
export interface LostTime {
  readonly lostMs: number;
  /** Whether the tick itself was late. Otherwise the thread ran on time, and only the disk was slow. */
  readonly isLate: boolean;
  /** False if the member is embedded in another program. */
  readonly ownsProcess: boolean;
  /** The last sample before the tick. */
  readonly before: Sample;
  /** The sample that was taken at the tick. */
  readonly after: Sample;
}

export function noTimeByCause(): TimeByCause {
  return Object.fromEntries(STALL_CAUSES.map((cause) => [cause, 0])) as TimeByCause;
}

/**
 * Adds the time that was lost at one tick to `times`. Each cause takes what its counter shows, as
 * far as time is left. The most certain cause comes first.
 */
export function addLostTime(
  times: TimeByCause,
  { lostMs, isLate, ownsProcess, before, after }: LostTime,
): void {
  const growthOf = (counter: keyof Sample): number => Math.max(0, after[counter] - before[counter]);
  let leftMs = lostMs;
  const charge = (cause: StallCause, ms: number): void => {
    const chargedMs = Math.max(0, Math.min(leftMs, ms));
    times[cause] += chargedMs;
    leftMs -= chargedMs;
  };

  // On a system without the thread's times, they stay 0.
  const isLateWithThreadTimes = isLate && after.ranMs > 0;

  // Throttling also holds back the threads that write, and counts as waiting for a processor. But
  // it has made this thread late only as far as the thread has asked for a processor. Beyond that,
  // other programs of the control group were throttled.
  const throttledMsMax = isLateWithThreadTimes ? growthOf("waitedMs") : Infinity;
  charge("cpu-limit", Math.min(growthOf("throttledMs"), throttledMsMax));
  charge("cpu-busy", growthOf("waitedMs") - growthOf("throttledMs"));

  // In a pause, the event loop has slept past its timer, although it could have had a processor.
  if (isLateWithThreadTimes) {
    const activeMs = growthOf("at") - growthOf("idleMs");
    charge("pause", leftMs - activeMs);
  }

  charge("swap", growthOf("majorFaults") * FAULT_MS_MAX);
  if (isLate) charge("client", growthOf("ranMs"));

  // A blocked thread may as well be frozen, or wait for the reader of its log. And in another
  // program, a write may wait for Node's thread pool. Those cases need the host's counter as proof.
  const isOwnSlowWrite = !isLate && ownsProcess;
  const hasHostWaitedForDisk = growthOf("ioMs") >= CAUSE_SHARE * leftMs;
  if (isOwnSlowWrite || hasHostWaitedForDisk) charge("disk", leftMs);

  charge("unknown", leftMs);
}

/**
 * Returns the cause that explains most of a delay, or `unknown` if no cause explains enough.
 *
 * Garbage collections and SIGSTOP are counted an event loop iteration late. So they are not charged
 * tick by tick, but here, from the samples around the whole delay.
 *
 * @param lateMs the total time by which the delay's ticks were late
 */
export function mainCauseOf(
  charged: TimeByCause,
  before: Sample,
  after: Sample,
  lateMs: number,
): StallCause {
  const times = { ...charged };
  const move = (from: StallCause, to: StallCause, msMax: number): void => {
    const movedMs = Math.min(charged[from], msMax);
    times[to] += movedMs;
    times[from] -= movedMs;
  };

  // A collection looks like work for a client, and a stopped process can look like a blocked
  // thread.
  move("client", "collection", after.collectedMs - before.collectedMs);
  const wasStopped = after.continues > before.continues;
  if (wasStopped) {
    for (const blocked of ["unknown", "swap", "disk"] as const) move(blocked, "pause", lateMs);
  }

  const totalMs = STALL_CAUSES.reduce((total, cause) => total + times[cause], 0);
  return STALL_CAUSES.find((cause) => times[cause] >= CAUSE_SHARE * totalMs) ?? "unknown";
}

/** Whether another cause, which cannot overlap with `mainCause`, alone accounts for `msMin`. */
export function hasRivalCause(mainCause: StallCause, times: TimeByCause, msMin: number): boolean {
  if (mainCause === "unknown") return false;
  const rivals = mainCause === "pause" ? DISTINCT_FROM_PAUSE : EXACT_CAUSES;
  return rivals.some((rival) => rival !== mainCause && times[rival] >= msMin);
}
