/**
 * Limits the rate of the backup's long tasks, and lets them be canceled. Cancellation is
 * cooperative: a task ends at its next call of `pace` or `check`.
 */
import type { Clock } from "../../../base/platform/clock.ts";
import { BackupError } from "../../service/errors.ts";
import { Throttle } from "./throttle.ts";

/**
 * A task calls this with the number of bytes that it has just handled. The call waits if the task
 * is too fast, and throws if the task is canceled.
 */
export type Pace = (bytes: number) => Promise<void>;

export class Pacer {
  readonly #clock: Clock;
  readonly #throttle: Throttle;
  /** Each of these functions ends one running `pause`. */
  readonly #pauseEnders = new Set<() => void>();
  #isCanceled = false;

  constructor(clock: Clock, bytesPerSecondMax: number) {
    this.#clock = clock;
    this.#throttle = new Throttle(clock, bytesPerSecondMax);
  }

  get isCanceled(): boolean {
    return this.#isCanceled;
  }

  readonly pace: Pace = async (bytes) => {
    await this.#throttle.spend(bytes);
    this.check();
  };

  /** Throws the BackupError `BACKUP_STOPPED` if `cancel` was called. */
  check(): void {
    if (this.#isCanceled) throw new BackupError("BACKUP_STOPPED", "the work was canceled");
  }

  /** Resolves after `ms`, or as soon as the pacer is canceled. It never rejects. */
  pause(ms: number): Promise<void> {
    if (this.#isCanceled) return Promise.resolve();
    return new Promise((resolve) => {
      const endPause = (): void => {
        timer.cancel();
        this.#pauseEnders.delete(endPause);
        resolve();
      };
      const timer = this.#clock.after(ms, endPause, "process");
      this.#pauseEnders.add(endPause);
    });
  }

  cancel(): void {
    this.#isCanceled = true;
    for (const endPause of this.#pauseEnders) endPause();
  }
}
