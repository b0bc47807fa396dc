/** Shows the progress of a long start on a terminal. */
import { monotonicNow } from "../../base/platform/node/real-time.ts";
import type { BootProgress } from "../../server/member/start/booted.ts";
import { type Bar, createBar } from "../../cli/print/progress.ts";

const PHASE_TITLES = { log: "Reading the log", keys: "Restoring keys" } as const;

/** A phase gets its bar only after this time, so that a quick start draws nothing. */
export const SHOWN_AFTER_MS = 1_000;

/**
 * Draws one bar for each long phase of the start. Call `close` before anything else is written to
 * the terminal, so that a bar has its line to itself.
 */
export class BootProgressBar {
  readonly #stream: NodeJS.WriteStream;
  readonly #now: () => number;

  /** The bar that is on the screen, if there is one. */
  #bar: Bar | undefined;
  #phase: BootProgress["phase"] | undefined;
  #phaseStartedAt = 0;

  /**
   * @param stream the terminal on which to draw
   * @param now returns a monotonic time in milliseconds
   */
  constructor(stream: NodeJS.WriteStream, now: () => number = monotonicNow) {
    this.#stream = stream;
    this.#now = now;
  }

  /** Updates the bar of the current phase. If the total is unknown, it shows only a count. */
  show({ phase, done, total }: BootProgress): void {
    if (phase !== this.#phase) {
      this.close();
      this.#phase = phase;
      this.#phaseStartedAt = this.#now();
    }
    if (this.#now() - this.#phaseStartedAt < SHOWN_AFTER_MS) return;

    if (this.#bar === undefined) {
      const gauge = total === undefined ? ": {value}" : " {bar} {percentage}% {eta_formatted}";
      const options = { stream: this.#stream, clearOnComplete: false };
      this.#bar = createBar(PHASE_TITLES[phase] + gauge, options);
    }
    this.#bar.show(done, total ?? 0);
  }

  /**
   * Ends the bar with a line break. Erasing it would leave escape codes before the next line of a
   * recorded log. A later `show` begins a new bar.
   */
  close(): void {
    this.#bar?.close();
    this.#bar = undefined;
  }
}
