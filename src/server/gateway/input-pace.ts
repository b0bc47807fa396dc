/** Limits the time that the large requests of all clients take in one turn of the event loop, which also has to send heartbeats. */
import { SLICE_MS_MAX } from "../../base/limits.js";
import type { Clock } from "../../base/platform/clock.js";

/** Smaller pieces never wait, so that small requests overtake large ones. */
const PIECE_BYTES_MIN = 8_192;

export class InputPace {
  readonly #clock: Pick<Clock, "now" | "yield">;
  /** When this turn's first large piece came. */
  #beganAt: number | undefined;
  #lastWait = Promise.resolve();

  constructor(clock: Pick<Clock, "now" | "yield">) {
    this.#clock = clock;
  }

  /** Returns undefined if the reader of such a piece may go on. Those that wait continue in their order, one in each turn. */
  maybeWait(pieceBytes: number): Promise<void> | undefined {
    if (pieceBytes < PIECE_BYTES_MIN) return undefined;
    const now = this.#clock.now();
    if (this.#beganAt === undefined) {
      this.#beganAt = now;
      void this.#clock.yield().then(() => (this.#beganAt = undefined));
    }
    if (now - this.#beganAt < SLICE_MS_MAX) return undefined;
    return (this.#lastWait = this.#lastWait.then(() => this.#clock.yield()));
  }
}
