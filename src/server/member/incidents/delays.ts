/**
 * Measures at each tick whether the member is delayed, and by what. A member is delayed while its
 * ticks are late, or while an operation waits for the disk.
 *
 * A delay opens at the first such tick, and ends after a few calm ticks in a row. It is reported
 * once it amounts to half an election timeout, which makes it a stall. `counter-sampler.ts`
 * collects the evidence, and `delay-causes.ts` weighs it.
 */
import type { StallCause } from "../../reports/incidents/events.ts";
import type { ThreadCounters } from "../../../base/platform/thread-counters.ts";
import { CounterSampler, type Sample } from "./counter-sampler.ts";
import {
  addLostTime,
  hasRivalCause,
  mainCauseOf,
  noTimeByCause,
  type TimeByCause,
} from "./delay-causes.ts";

/** Number of calm ticks in a row that end a delay. */
const CALM_TICKS = 3;
/** A delay is closed at this length, so that a longer delay is reported in parts. */
const DELAY_MS_MAX = 60_000;

/** What is known of a delay so far. */
export interface Delay {
  /** When the delay began, on the monotonic clock. */
  readonly since: number;
  /** Its length, up to the last tick that was delayed. */
  readonly ms: number;
  /**
   * Its main cause. Here, `client` only says that the thread was working. `StallEvents` checks
   * whether one client is to blame.
   */
  readonly cause: StallCause;
  /**
   * Set if the thread waited for a processor, but the counters cannot show why. In a container, the
   * cause may be other programs, or the CPU limit of a hidden parent control group. `cause` is then
   * `unknown`.
   */
  readonly lackedCpu?: true;
  /**
   * Set if the delay began with a cause other than `cause`, which alone lasted for an election
   * timeout.
   */
  readonly isMixed?: true;
  /** Whether this is the last report of the delay. */
  readonly isOver: boolean;
}

export interface DelaysOptions {
  readonly heartbeatMs: number;
  readonly electionMs: number;
  /** False if the member is embedded in another program. */
  readonly ownsProcess: boolean;
}

/** The measurements of a delay that has not ended. */
interface OpenDelay {
  readonly since: number;
  /** The time of the last tick that was delayed. */
  until: number;
  /** The last sample before the delay. */
  readonly sampleBefore: Sample;
  readonly timeByCause: TimeByCause;
  /** A copy of `timeByCause` from the tick at which the delay reached an election timeout. */
  timeByCauseAtOnset: TimeByCause | undefined;
  /** The total time by which the delay's ticks were late. */
  lateMs: number;
  /** The longest wait for the disk during the delay. */
  diskWaitMsMax: number;
  /** Number of calm ticks since `until`. */
  calmTicks: number;
}

export class Delays {
  /** The total time by which all ticks so far were late. */
  lateMs = 0;

  readonly #counters: ThreadCounters;
  readonly #options: DelaysOptions;
  readonly #sampler: CounterSampler;
  #lastTickAt: number;
  #openDelay: OpenDelay | undefined;

  constructor(counters: ThreadCounters, options: DelaysOptions, now: number) {
    this.#counters = counters;
    this.#options = options;
    this.#sampler = new CounterSampler(counters, options.heartbeatMs, now);
    this.#lastTickAt = now;
  }

  /** Whether a delay is open, even if it is still too short to be reported. */
  get isDelayed(): boolean {
    return this.#openDelay !== undefined;
  }

  /**
   * Measures a tick.
   *
   * @param diskWaitMs how long a disk operation has been pending: see `DiskStall.waitMs`
   * @returns the present delay, at each tick from when it is long enough to be a stall
   */
  onTick(now: number, diskWaitMs: number): Delay | undefined {
    const { heartbeatMs } = this.#options;
    const gapMs = now - this.#lastTickAt;
    const isLate = gapMs > 2 * heartbeatMs;
    const lateMs = isLate ? gapMs - heartbeatMs : 0;
    this.#lastTickAt = now;
    this.lateMs += lateMs;

    if (isLate || diskWaitMs > 0) {
      const open = this.#recordDelayedTick(now, gapMs, lateMs, diskWaitMs);
      return this.#maybeReport(open);
    }
    if (this.#openDelay !== undefined) {
      this.#sampler.takeSample(now, false);
      this.#openDelay.calmTicks++;
      return this.#maybeReport(this.#openDelay);
    }
    this.#sampler.onCalmTick(now);
    return undefined;
  }

  /** Adds a tick to the open delay, or opens a delay with it. Returns that delay. */
  #recordDelayedTick(now: number, gapMs: number, lateMs: number, diskWaitMs: number): OpenDelay {
    const { electionMs, ownsProcess } = this.#options;
    const before = this.#sampler.latest;
    this.#sampler.takeSample(now, true);
    const after = this.#sampler.latest;

    // If the tick is on time, the whole interval was lost to the disk.
    const isLate = lateMs > 0;
    const lostMs = isLate ? lateMs : gapMs;
    const open = this.#openDelay ?? newDelay(now - lostMs, before);
    this.#openDelay = open;

    addLostTime(open.timeByCause, { lostMs, isLate, ownsProcess, before, after });
    if (now - open.since >= electionMs) open.timeByCauseAtOnset ??= { ...open.timeByCause };
    open.until = now;
    open.calmTicks = 0;
    open.lateMs += lateMs;
    open.diskWaitMsMax = Math.max(open.diskWaitMsMax, diskWaitMs);
    return open;
  }

  /** Closes the delay if it is over. Returns its report, unless it is too short to be a stall. */
  #maybeReport(open: OpenDelay): Delay | undefined {
    const { electionMs } = this.#options;
    const { since, lateMs, timeByCauseAtOnset } = open;
    const ms = open.until - since;
    const isOver = open.calmTicks >= CALM_TICKS || ms >= DELAY_MS_MAX;
    if (isOver) this.#openDelay = undefined;

    const isStall = Math.max(lateMs, open.diskWaitMsMax) >= electionMs / 2;
    if (!isStall) return undefined;

    const cause = mainCauseOf(open.timeByCause, open.sampleBefore, this.#sampler.latest, lateMs);
    const isMixed =
      timeByCauseAtOnset !== undefined && hasRivalCause(cause, timeByCauseAtOnset, electionMs);
    const delay = { since, ms, cause, isOver, ...(isMixed && { isMixed }) };
    if (cause === "cpu-busy" && this.#counters.hidesLimits) {
      return { ...delay, cause: "unknown", lackedCpu: true };
    }
    return delay;
  }
}

function newDelay(since: number, sampleBefore: Sample): OpenDelay {
  return {
    since,
    until: since,
    sampleBefore,
    timeByCause: noTimeByCause(),
    timeByCauseAtOnset: undefined,
    lateMs: 0,
    diskWaitMsMax: 0,
    calmTicks: 0,
  };
}
