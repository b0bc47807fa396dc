/**
 * Work that goes on only while a page asks for its result, so that a closed or hidden page costs
 * the cluster nothing.
 */
import { monotonicNow } from "../../../base/platform/node/real-time.ts";
import { sharedAbortController, pause } from "../../../client/timers.ts";

/** Pages ask at least once a second. */
const IDLE_MS = 5_000;

/** Receives errors that no server causes. */
export type OnBug = (error: unknown) => void;

/** Runs one piece of work at a time. */
export class Activity {
  readonly #work: (signal: AbortSignal) => Promise<void>;
  readonly #onBug: OnBug;
  #running: AbortController | undefined;
  #wantedAt = 0;
  #isClosed = false;

  /** @param work runs until its signal is aborted */
  constructor(work: (signal: AbortSignal) => Promise<void>, onBug: OnBug) {
    this.#work = work;
    this.#onBug = onBug;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** Starts the work, or lets it go on. */
  want(): void {
    this.#wantedAt = monotonicNow();
    if (this.#running !== undefined || this.#isClosed) return;
    const running = sharedAbortController();
    this.#running = running;
    void this.#endWhenIdle(running);
    this.#work(running.signal).catch((error: unknown) => {
      if (!running.signal.aborted) this.#onBug(error);
    });
  }

  /** Ends the work for good. */
  close(): void {
    this.#isClosed = true;
    this.#running?.abort();
  }

  async #endWhenIdle(running: AbortController): Promise<void> {
    const left = (): number => this.#wantedAt + IDLE_MS - monotonicNow();
    while (!running.signal.aborted && left() > 0) await pause(left(), running.signal);
    running.abort();
    this.#running = undefined;
  }
}
