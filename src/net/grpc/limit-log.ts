/**
 * Logs that a client has reached a limit. Such a client sees only that its calls wait or fail, so
 * the server's log must name the cause. The warnings are rate-limited, since a client may reach a
 * limit with every call.
 */
import type { Log, LogFields } from "../../base/platform/log.ts";

/** In each interval, a message is logged once per client, and for at most `CLIENTS_MAX` clients. */
const INTERVAL_MS = 60_000;
const CLIENTS_MAX = 10;

const MESSAGES = {
  streams:
    "client has reached the limit of concurrent streams; its further calls wait until one ends",
  requests:
    "rejected a call, because too many requests of its connection are incomplete or waiting",
  metadata: "rejected a call, because running calls have too much metadata",
  unread: "reset streams whose responses the client does not read, to free memory",
  waiting:
    "rejected a call, because too many large requests wait for memory; the client may send it again",
  stalled:
    "reset a call whose client neither sends nor reads, because other calls wait for its memory",
  lost: "reset a call, because the rest of its response could not be read",
  closed: "closed a client connection that exceeded a limit",
} as const;

/** The reason for a warning. */
export type LimitKind = keyof typeof MESSAGES;

/** The current interval of one message, and the clients for which it has been logged. */
interface Interval {
  readonly startedAt: number;
  readonly clients: Set<string>;
}

export class LimitLog {
  readonly #log: Log;
  readonly #intervals = new Map<LimitKind, Interval>();

  constructor(log: Log) {
    this.#log = log;
  }

  /** Logs a warning unless the rate limit suppresses it. `now` is in monotonic milliseconds. */
  report(kind: LimitKind, client: string, now: number, fields: LogFields): void {
    let interval = this.#intervals.get(kind);
    if (interval === undefined || now - interval.startedAt >= INTERVAL_MS) {
      interval = { startedAt: now, clients: new Set() };
      this.#intervals.set(kind, interval);
    }

    if (interval.clients.size >= CLIENTS_MAX || interval.clients.has(client)) return;
    interval.clients.add(client);
    this.#log.warn(MESSAGES[kind], { "remote-addr": client, ...fields });
  }
}
