/**
 * Turns the delay that `Delays` reports at each tick into stall events.
 *
 * An event is recorded as soon as its stall is known, and is updated in place while the stall
 * lasts. A delay usually gives one event. If its cause changes, the event ends, and a new event
 * covers the rest of the delay.
 */
import type { MemberEvent } from "../../reports/incidents/events.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Delay } from "./delays.ts";
import { truncateEventText } from "./event-log.ts";

/** The methods of the `Recorder` that this class calls. */
export interface StallListener {
  /** Called for a new event, whose length and cause may still change. */
  onStall(stall: MemberEvent<"stall">): void;
  /** Called when an event is complete. */
  onEnd(stall: MemberEvent<"stall">): void;
  /** See `Recording.maybeBusiestClient`. */
  maybeBusiestClient(ms: number): string | undefined;
}

export class StallEvents {
  readonly #clock: Pick<Clock, "now" | "wallNow">;
  readonly #listener: StallListener;

  /** The event of the stall that is going on. */
  #openStall: MemberEvent<"stall"> | undefined;
  /**
   * Whether two ticks in a row have found the same cause for `#openStall`. One tick is not enough,
   * since some counters lag by an event loop iteration.
   */
  #isCauseSettled = false;
  /** The part of the present delay that earlier events cover. */
  #coveredMs = 0;

  constructor(clock: Pick<Clock, "now" | "wallNow">, listener: StallListener) {
    this.#clock = clock;
    this.#listener = listener;
  }

  /** Whether a stall is going on. */
  get isOpen(): boolean {
    return this.#openStall !== undefined;
  }

  /**
   * Begins, updates or ends the event of a delay.
   *
   * @param now the time of the tick, on the monotonic clock
   * @param term the term to record in a new event
   */
  onDelay(delay: Delay, now: number, term: number): void {
    const { since, ms, lackedCpu, isMixed } = delay;

    // A busy thread is blamed on a client only if one client stands out.
    const wasBusy = delay.cause === "client";
    const client = wasBusy ? this.#listener.maybeBusiestClient(now - since) : undefined;
    const cause = wasBusy && client === undefined ? "unknown" : delay.cause;

    // End the open event if the delay has grown, and no longer has the event's settled cause.
    const previous = this.#openStall;
    const isSameCause = cause === previous?.cause && lackedCpu === previous.lackedCpu;
    if (previous === undefined) {
      this.#coveredMs = 0;
    } else if (this.#isCauseSettled && !isSameCause) {
      const hasGrown = Math.round(ms) > this.#coveredMs + previous.ms;
      if (hasGrown) this.#end(previous);
    }
    const isCauseKnown = cause !== "unknown" || lackedCpu === true;
    this.#isCauseSettled = isSameCause && isCauseKnown;

    // Read the clock again, because a throttled member may have lost seconds since the tick began.
    const at = Math.round(this.#clock.wallNow() - (this.#clock.now() - since) + this.#coveredMs);
    const stall = this.#openStall ?? { kind: "stall", at, term, ms, cause };
    this.#openStall = stall;
    stall.ms = Math.round(ms) - this.#coveredMs;
    stall.cause = cause;
    stall.lackedCpu = lackedCpu;
    stall.isMixed = isMixed;
    stall.client = client === undefined ? undefined : truncateEventText(client);

    if (stall !== previous) this.#listener.onStall(stall);
    if (delay.isOver) this.#end(stall);
  }

  #end(stall: MemberEvent<"stall">): void {
    this.#openStall = undefined;
    this.#coveredMs += stall.ms;
    this.#listener.onEnd(stall);
  }
}
