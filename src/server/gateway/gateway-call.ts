/**
 * A call of the JSON gateway, as its handler sees it. The handler cannot tell it from a gRPC call:
 * its metadata and its deadline are derived from the HTTP headers, as grpc-gateway does for etcd.
 */
import { TIMER_MS_MAX } from "../../base/units.ts";
import type {
  CallMeter,
  ClientSecurity,
  MessageInParts,
  UnaryCall,
} from "../../net/grpc/handler.ts";
import type { HttpRequest } from "../../net/http/messages.ts";
import { GrpcError, GrpcStatus } from "../../net/grpc/status.ts";
import type { Clock, Timer } from "../../base/platform/clock.ts";

/** The metadata `grpcgateway-NAME` has the value of the HTTP header NAME. */
const FORWARDED_PREFIX = "grpcgateway-";
/** The HTTP header `Grpc-Metadata-NAME` sets the metadata NAME. */
const METADATA_PREFIX = "grpc-metadata-";

/** The milliseconds in each unit of the header `Grpc-Timeout`. */
const TIMEOUT_UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};

/**
 * A call with a shorter timeout fails at once. It fails in etcd, too, because its timeout expires
 * before the call starts.
 */
const TIMEOUT_MS_MIN = 0.01;

const CALL_ENDED = new Error("the call has ended");
const DEADLINE_EXCEEDED = new GrpcError(GrpcStatus.deadlineExceeded, "context deadline exceeded");

/**
 * Returns the milliseconds of a request's `Grpc-Timeout`, or undefined if it is missing or 0.
 *
 * @throws GrpcError `INVALID_ARGUMENT` with grpc-gateway's text, if the header is malformed
 * @throws GrpcError `DEADLINE_EXCEEDED` if the timeout is negative or too short
 */
export function timeoutOf(request: Pick<HttpRequest, "header">): number | undefined {
  const text = request.header("grpc-timeout");
  if (text === undefined || text === "") return undefined;

  const amount = text.slice(0, -1);
  const unitMs = TIMEOUT_UNIT_MS[text.slice(-1)];
  if (unitMs === undefined || !/^[+-]?\d{1,18}$/.test(amount)) {
    throw new GrpcError(GrpcStatus.invalidArgument, `invalid grpc-timeout: ${text}`);
  }

  const timeoutMs = Number(amount) * unitMs;
  if (timeoutMs === 0) return undefined;
  if (timeoutMs < TIMEOUT_MS_MIN) throw DEADLINE_EXCEEDED;
  return timeoutMs;
}

/** The error of a call whose client has disconnected. No client ever receives it. */
export const CLIENT_CANCELED = new GrpcError(GrpcStatus.cancelled, "context canceled");

/**
 * A call ends exactly once: with a response, with an error, when its client disconnects, or when
 * its deadline passes. `UnaryCall` documents the members that handlers use.
 */
export class GatewayCall implements UnaryCall {
  readonly path: string;
  readonly receivedAt: number;
  meter: CallMeter | undefined;

  // The code that runs the handler sets these three callbacks.

  /** Called with the response of a unary call. */
  onResponse: (message: Uint8Array | MessageInParts) => void = () => undefined;
  /**
   * Called when the call fails: with the handler's error, for an expired deadline, or with
   * `CLIENT_CANCELED`.
   */
  onFailure: (error: unknown) => void = () => undefined;
  /**
   * Called first for each error. If it starts a retry of the handler, it returns true, and the call
   * goes on.
   */
  maybeRetry: (error: unknown) => boolean = () => false;

  readonly #request: HttpRequest;
  readonly #clock: Clock;
  /** The time (`Clock.now`) at which the call expires. It is `Infinity` without a timeout. */
  readonly #deadline: number;
  readonly #deadlineTimer: Timer | undefined;
  /** Created on demand, because few handlers need a signal. */
  #controller: AbortController | undefined;
  #hasEnded = false;

  /** If the client has already disconnected, the call is ended from the start. */
  constructor(path: string, request: HttpRequest, timeoutMs: number | undefined, clock: Clock) {
    this.path = path;
    this.#request = request;
    this.#clock = clock;
    this.receivedAt = clock.now();

    this.#deadline = this.receivedAt + (timeoutMs ?? Infinity);
    if (timeoutMs !== undefined) {
      this.#deadlineTimer = clock.after(Math.min(timeoutMs, TIMER_MS_MAX), () =>
        this.fail(DEADLINE_EXCEEDED),
      );
    }

    if (request.signal.aborted) this.end();
    else request.signal.addEventListener("abort", () => this.fail(CLIENT_CANCELED), { once: true });
  }

  get peer(): string {
    return this.#request.peer;
  }

  get security(): ClientSecurity | undefined {
    return this.#request.security;
  }

  get signal(): AbortSignal {
    if (this.#hasEnded) return AbortSignal.abort(CALL_ENDED);
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  get isAbandoned(): boolean {
    return this.#hasEnded || this.#clock.now() >= this.#deadline;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  metadata(name: string): string | undefined {
    // As in etcd, this metadata marks a call whose certificate does not name its user, because it
    // may be the certificate of a proxy. `--gateway-cert-auth` removes the mark.
    if (name === "grpcgateway-accept") {
      if (this.security?.gatewayCertAuth === true) return undefined;
      return this.#request.header("accept") ?? "*/*";
    }
    if (name.startsWith(FORWARDED_PREFIX)) {
      return this.#request.header(name.slice(FORWARDED_PREFIX.length));
    }

    const value = this.#request.header(METADATA_PREFIX + name);
    if (value !== undefined) return value;
    // This is the only header that is passed on under its own name.
    return name === "authorization" ? this.#request.header(name) : undefined;
  }

  binaryMetadata(name: string): readonly Uint8Array[] {
    const text = this.metadata(name);
    return text === undefined ? [] : [Buffer.from(text, "base64")];
  }

  answer(message: Uint8Array): void {
    if (this.#hasEnded) return;
    this.end();
    this.onResponse(message);
  }

  answerInParts(message: MessageInParts): void {
    if (this.#hasEnded) {
      message.room?.release();
      return;
    }
    this.end();
    this.onResponse(message);
  }

  fail(error: unknown): void {
    if (this.#hasEnded) return;
    const isRetried = this.maybeRetry(error);
    if (isRetried) return;
    this.end();
    this.onFailure(error);
  }

  /** Ends the call, and aborts its signal. It calls neither `onResponse` nor `onFailure`. */
  end(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#deadlineTimer?.cancel();
    this.#controller?.abort(CALL_ENDED);
  }
}
