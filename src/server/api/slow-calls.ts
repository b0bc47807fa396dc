/**
 * Logs slow unary calls, like etcd's warning `request stats`. A line has the method, the client and
 * the duration. It lacks the request's content, which is no longer available when the call ends.
 * The member logs that content itself if a request is slow to apply.
 *
 * A port has only one observer of calls, so this class wraps another observer and forwards
 * everything to it. For a fast call, it adds one comparison.
 */
import { formatDuration } from "../../base/go/go-values.ts";
import { LineSampler } from "../member/keys/line-sampler.ts";
import type {
  CallObserver,
  HandlerKind,
  HandlerTable,
  MessageCounters,
} from "../../net/grpc/handler.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Log } from "../../base/platform/log.ts";

/** Unary calls that take longer are logged as warnings (as in etcd). */
const SLOW_CALL_MS = 300;

/** Counters that do nothing, for a wrapped observer that does not count messages. */
const NO_COUNTERS: MessageCounters = {
  received: { add: () => undefined },
  sent: { add: () => undefined },
};

export class SlowCalls implements CallObserver {
  readonly #wrapped: CallObserver;
  readonly #clock: Pick<Clock, "now" | "wallNow">;
  readonly #log: Log;
  readonly #slowMs: number;
  /** Thins out the lines when many calls are slow at once. */
  readonly #sampler = new LineSampler();

  /**
   * @param wrapped is notified of every call
   * @param slowMs a call that takes longer than this is logged
   */
  constructor(
    wrapped: CallObserver,
    { clock, log }: { readonly clock: Pick<Clock, "now" | "wallNow">; readonly log: Log },
    slowMs = SLOW_CALL_MS,
  ) {
    this.#wrapped = wrapped;
    this.#clock = clock;
    this.#log = log;
    this.#slowMs = slowMs;
  }

  serves(handlers: HandlerTable): void {
    this.#wrapped.serves?.(handlers);
  }

  messagesOf(path: string, kind: HandlerKind): MessageCounters {
    return this.#wrapped.messagesOf?.(path, kind) ?? NO_COUNTERS;
  }

  started(path: string, kind: HandlerKind): void {
    this.#wrapped.started(path, kind);
  }

  ended(path: string, kind: HandlerKind, status: number, tookMs: number, peer: string): void {
    this.#wrapped.ended(path, kind, status, tookMs, peer);
    if (tookMs > this.#slowMs && kind === "unary") this.#logSlowCall(path, tookMs, peer);
  }

  #logSlowCall(path: string, tookMs: number, peer: string): void {
    if (!this.#sampler.admits(this.#clock.now())) return;
    this.#log.warn("request stats", {
      "start time": new Date(this.#clock.wallNow() - tookMs).toISOString(),
      "time spent": formatDuration(tookMs),
      remote: peer,
      "response type": path,
    });
  }
}
