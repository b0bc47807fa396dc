/**
 * Keeps a fault that recurs many times a second, such as the requests of a member of another
 * cluster, from flooding the log.
 */
import type { Clock } from "./clock.ts";
import type { Log, LogFields } from "./log.ts";

const INTERVAL_MS = 60_000;
/**
 * Once an interval has had this many different causes, further warnings are grouped by their
 * message alone.
 */
const CAUSES_MAX = 100;

/**
 * A log that writes a warning or an error only once a minute for each cause. A cause is the
 * combination of message, sender and error text.
 *
 * Repetitions are logged at the level `debug`. The first line of a cause in the next interval has
 * their number in the field `omitted-repetitions`.
 */
export class RepeatedWarnings implements Pick<Log, "warn" | "error" | "debug"> {
  readonly #log: Log;
  readonly #clock: Pick<Clock, "now">;
  #intervalStartedAt = -Infinity;
  /** For each cause in the current interval, how often it was repeated after its first line. */
  #repetitions = new Map<string, number>();
  /** The same counts for the previous interval. */
  #earlierRepetitions = new Map<string, number>();

  constructor(log: Log, clock: Pick<Clock, "now">) {
    this.#log = log;
    this.#clock = clock;
  }

  warn(message: string, fields: LogFields = {}): void {
    this.#write("warn", message, fields);
  }

  error(message: string, fields: LogFields = {}): void {
    this.#write("error", message, fields);
  }

  debug(message: string, fields?: LogFields): void {
    this.#log.debug(message, fields);
  }

  #write(level: "warn" | "error", message: string, fields: LogFields): void {
    this.#maybeStartInterval();
    const cause = causeOf(message, fields);
    const isTracked = this.#repetitions.has(cause) || this.#repetitions.size < CAUSES_MAX;
    const key = isTracked ? cause : message;

    const repetitions = this.#repetitions.get(key);
    if (repetitions !== undefined) {
      this.#repetitions.set(key, repetitions + 1);
      this.debug(message, fields);
      return;
    }

    this.#repetitions.set(key, 0);
    const omitted = this.#earlierRepetitions.get(key) ?? 0;
    const allFields = omitted === 0 ? fields : { ...fields, "omitted-repetitions": omitted };
    this.#log[level](message, allFields);
  }

  #maybeStartInterval(): void {
    const now = this.#clock.now();
    if (now - this.#intervalStartedAt < INTERVAL_MS) return;
    this.#intervalStartedAt = now;
    this.#earlierRepetitions = this.#repetitions;
    this.#repetitions = new Map();
  }
}

/** Returns a key that is equal for all repetitions of a warning. */
function causeOf(message: string, fields: LogFields): string {
  // The port differs for each connection of a sender.
  const host = String(fields["remote-addr"]).replace(/:\d+$/, "");
  // Go's text for an expired certificate contains the current time.
  const error = String(fields["error"]).replace(/current time \S+/, "");
  return [message, host, fields["remote-peer-id"], fields["removed-member-id"], error]
    .map(String)
    .join("\n");
}
