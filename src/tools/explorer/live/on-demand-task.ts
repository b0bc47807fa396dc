/**
 * A background task of `walnut open`, such as polling the members, that runs only while some
 * browser page asks for its result. A page that is closed or hidden stops asking, and then costs
 * the cluster nothing.
 */
import { monotonicNow } from "../../../base/platform/node/real-time.ts";
import { pause, sharedAbortController } from "../../../client/timers.ts";

/** A task ends this long after the last demand. A visible page asks at least once a second. */
const IDLE_MS_MAX = 5_000;

/** Receives an unexpected error of a task. It is a bug, and not the failure of a server. */
export type OnBug = (error: unknown) => void;

export class OnDemandTask {
  readonly #work: (signal: AbortSignal) => Promise<void>;
  readonly #onBug: OnBug;

  /** Ends the current run of the work. It is undefined while the task is idle. */
  #currentRun: AbortController | undefined;
  /** The monotonic time of the last call of `demand`. */
  #demandedAt = 0;
  #isClosed = false;

  /** @param work runs until its signal is aborted. It is called anew after each idle period. */
  constructor(work: (signal: AbortSignal) => Promise<void>, onBug: OnBug) {
    this.#work = work;
    this.#onBug = onBug;
  }

  get isRunning(): boolean {
    return this.#currentRun !== undefined;
  }

  /** Starts the work if it is not running, and keeps it running for `IDLE_MS_MAX` from now. */
  demand(): void {
    this.#demandedAt = monotonicNow();
    if (this.#currentRun !== undefined || this.#isClosed) return;

    const run = sharedAbortController();
    this.#currentRun = run;
    void this.#endWhenIdle(run);
    this.#work(run.signal).catch((error: unknown) => {
      // An abort makes the calls in flight fail, which is no bug.
      if (!run.signal.aborted) this.#onBug(error);
    });
  }

  /** Ends the work. Later demands are ignored. */
  close(): void {
    this.#isClosed = true;
    this.#currentRun?.abort();
  }

  async #endWhenIdle(run: AbortController): Promise<void> {
    while (!run.signal.aborted) {
      const remainingMs = this.#demandedAt + IDLE_MS_MAX - monotonicNow();
      if (remainingMs <= 0) break;
      await pause(remainingMs, run.signal);
    }
    run.abort();
    this.#currentRun = undefined;
  }
}
