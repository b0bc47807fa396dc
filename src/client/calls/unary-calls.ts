/**
 * Sends those calls of a `Client` that have one request and one response, and decides when to send
 * them again.
 *
 * The danger is a write that is executed twice, or that is reported as rejected although it was
 * executed. A lost response does not show whether its request had an effect. So:
 *
 * - A write is sent again only if it certainly had no effect, or if its caller says that it is
 *   idempotent.
 * - If an earlier attempt of a write may have had an effect, a later rejection does not hide that.
 *   The call fails with the error of the uncertain attempt.
 * - A read is sent again when its member cannot serve, even while it still waits for the response.
 * - If the token is invalid, or older than the last change of users and roles, the client logs in
 *   again and repeats the call.
 */
import { GrpcStatus } from "../../net/grpc/status.ts";
import {
  type CallOptions,
  type ClientOptions,
  REQUEST_OPTIONS,
  type RequestOptions,
} from "../client-options.ts";
import {
  asRpcError,
  hadNoEffect,
  isMemberFault,
  isTransient,
  reasonOf,
  RpcError,
  UnsentError,
} from "../errors.ts";
import type { Member } from "../members/member.ts";
import type { Members } from "../members/members.ts";
import type { OpenCall } from "../members/open-calls.ts";
import type { Selection } from "../members/selection.ts";
import { checkOptions } from "../options.ts";
import { monotonicNow, pause } from "../timers.ts";
import { ANONYMOUS, type Credentials, type Login, TOKEN_RENEWALS_MAX } from "./login.ts";
import { areCallsTraced, type CallTrace, traceCall } from "./tracing.ts";
import { isReadMethod, isReadRequest, type Method, type Service, wireFormatOf } from "./wire.ts";

/** The parts of a client that calls and streams share. */
export interface ClientParts {
  readonly members: Members;
  readonly selection: Selection;
  readonly login: Login;
}

/** The longest wait of a call for a leader. etcd holds a request that long if it has no leader. */
export const LEADER_WAIT_MS = 7_000;

/** The first retry is sent at once. Each later retry waits this much longer than the last. */
const RETRY_STEP_MS = 50;

/** A call gives up after this many failures for each endpoint of the client. */
const FAILURES_PER_ENDPOINT_MAX = 2;

/**
 * A timeout counts against the member only after a wait of this length. A shorter timeout says more
 * about the caller than about the member.
 */
const FAULT_WAIT_MS_MIN = 1_000;

/** One call of a program, across all its attempts. */
interface Call<Response> {
  readonly methodName: string;
  readonly path: string;
  /** The encoded request. */
  readonly message: Uint8Array;
  readonly decode: (bytes: Uint8Array) => Response;
  readonly oversize: Method<unknown, Response>["oversize"];
  /** The deadline for all attempts together, in monotonic milliseconds. */
  readonly deadline: number;
  readonly signal: AbortSignal | undefined;
  /** Whether the caller allows the request to be executed twice. */
  readonly isIdempotent: boolean;
  /**
   * Whether the request changes nothing. For a method that can write, this is undefined until the
   * function `isRead` has decoded the request.
   */
  isRead: boolean | undefined;
  /** How often the call was repeated with a new token. */
  tokenRenewals: number;
  /** The object for the tracing channel. It is undefined if that channel has no subscribers. */
  readonly trace: CallTrace | undefined;
}

export class UnaryCalls {
  readonly #options: ClientOptions;
  readonly #members: Members;
  readonly #selection: Selection;
  readonly #login: Login;

  constructor(options: ClientOptions, { members, selection, login }: ClientParts) {
    this.#options = options;
    this.#members = members;
    this.#selection = selection;
    this.#login = login;
  }

  /**
   * Calls any member that can serve, and retries as far as the rules at the top of this file allow.
   *
   * @param isKnownRead marks a method that changes nothing, but is not among etcd's own reads
   */
  async toAny<Request, Response>(
    service: Service,
    method: Method<Request, Response>,
    request: Request,
    options: RequestOptions = {},
    isKnownRead = false,
  ): Promise<Response> {
    checkOptions(options, REQUEST_OPTIONS, method.name);
    const call = this.#prepareCall(service, method, request, options);
    if (isKnownRead) call.isRead = true;

    if (call.trace === undefined) return this.#sendToAny(call);
    return traceCall(call.trace, () => this.#sendToAny(call));
  }

  /**
   * Calls the member at an endpoint, which need not be among the client's endpoints. The call is
   * repeated only if its token is rejected.
   */
  async toEndpoint<Request, Response>(
    endpoint: string,
    service: Service,
    method: Method<Request, Response>,
    request: Request,
    options: CallOptions = {},
  ): Promise<Response> {
    const call = this.#prepareCall(service, method, request, options);
    const send = (): Promise<Response> => this.#sendToMember(this.#members.at(endpoint), call);
    return call.trace === undefined ? send() : traceCall(call.trace, send);
  }

  /** Encodes the request, and sets the deadline of the call. */
  #prepareCall<Request, Response>(
    service: Service,
    method: Method<Request, Response>,
    request: Request,
    { timeoutMs = this.#options.callTimeoutMs, signal, idempotent = false }: RequestOptions,
  ): Call<Response> {
    const { name, oversize } = method;
    const { path, encode, decode } = wireFormatOf(service, method, this.#options);
    const message = encode(request);
    const trace = areCallsTraced() ? newTrace(service, name, message) : undefined;
    return {
      methodName: name,
      path,
      message,
      decode: trace === undefined ? decode : withSizeTracing(decode, trace),
      oversize,
      deadline: monotonicNow() + timeoutMs,
      signal,
      isIdempotent: idempotent,
      isRead: isReadMethod(name) ? true : undefined,
      tokenRenewals: 0,
      trace,
    };
  }

  async #sendToMember<Response>(member: Member, call: Call<Response>): Promise<Response> {
    const { deadline, signal } = call;
    await this.#members.connect([member], deadline, deadline, signal);
    for (;;) {
      const credentials = await this.#login.credentials(deadline, signal);
      try {
        return await this.#sendOnce(member, call, credentials, false);
      } catch (error) {
        if (!this.#shouldRenewToken(call, error)) throw error;
        this.#dropToken(call, credentials);
      }
    }
  }

  async #sendToAny<Response>(call: Call<Response>): Promise<Response> {
    const { deadline, signal } = call;
    const selection = this.#selection;
    let failureCount = 0;
    /** The error of the last attempt that may have had an effect. */
    let uncertainError: RpcError | undefined;

    try {
      for (;;) {
        // 1. Choose a member. Most calls find it without an `await`.
        const needsLeader = goesThroughLog(call);
        let member = selection.maybeChooseNow(needsLeader);
        if (member === undefined) member = await selection.choose(needsLeader, deadline, signal);

        // 2. Get a token. The login itself needs none.
        const isLogin = call.methodName === "Authenticate";
        let credentials = isLogin ? ANONYMOUS : this.#login.cachedCredentials;
        if (credentials === undefined) {
          credentials = await this.#login.credentials(deadline, signal);
          // The client may have left the member during the login.
          member = await selection.choose(needsLeader, deadline, signal);
        }

        // 3. Send the request, and decide about a retry if it fails.
        try {
          return await this.#sendOnce(member, call, credentials, true);
        } catch (error) {
          if (this.#shouldRenewToken(call, error)) {
            this.#dropToken(call, credentials);
            continue;
          }
          if (!isMemberFault(error) || signal?.aborted === true) throw error;

          const mayHaveWritten = !hadNoEffect(error) && !isRead(call);
          if (mayHaveWritten) uncertainError = error;
          failureCount++;
          const shouldRetry = await this.#waitForRetry(call, error, failureCount);
          if (!shouldRetry) throw error;
        }
      }
    } catch (error) {
      // The caller must not be told "no effect" if an earlier attempt may have had an effect.
      const claimsNoEffect =
        error instanceof RpcError && hadNoEffect(error) && signal?.aborted !== true;
      if (claimsNoEffect && uncertainError !== undefined) throw uncertainError;
      throw error;
    }
  }

  /**
   * Decides whether a call is sent again after a fault of its member, and waits until the next
   * attempt is worthwhile.
   *
   * @returns false if the call must fail with this error
   */
  async #waitForRetry(
    call: Call<unknown>,
    error: RpcError,
    failureCount: number,
  ): Promise<boolean> {
    const { deadline, signal } = call;
    if (!isSafeToRetry(call, error)) return false;

    // With one endpoint, a write that has reached the member is not sent there again.
    const mayHelp = this.#selection.hasChoice || isRead(call) || error instanceof UnsentError;
    if (!mayHelp) return false;
    if (failureCount >= FAILURES_PER_ENDPOINT_MAX * this.#members.all.length) return false;

    const pauseMs = (failureCount - 1) * RETRY_STEP_MS;
    if (monotonicNow() + pauseMs >= deadline) return false;
    if (pauseMs > 0) await pause(pauseMs, signal);

    const waitsForLeader = goesThroughLog(call) && reasonOf(error) === "NO_LEADER";
    if (!waitsForLeader) return true;

    // The write is sent again only to a member that has passed a health probe. With little time
    // left, a certain rejection could otherwise become an uncertain timeout.
    const leaderDeadline = Math.min(deadline, monotonicNow() + LEADER_WAIT_MS);
    const servingMember = await this.#selection.waitForServingMember(leaderDeadline, signal);
    return servingMember !== undefined;
  }

  #shouldRenewToken(call: Call<unknown>, error: unknown): boolean {
    return this.#login.mayNewTokenHelp(error) && call.tokenRenewals < TOKEN_RENEWALS_MAX;
  }

  /** Drops a rejected token, so that the call's next attempt gets a new token. */
  #dropToken(call: Call<unknown>, credentials: Credentials): void {
    call.tokenRenewals++;
    this.#login.forget(credentials);
  }

  /**
   * Makes one attempt of a call.
   *
   * @param isSelected whether the `Selection` has chosen the member. The selection is then told if
   *   the member is slow or fails.
   * @throws UnsentError if the member has failed before the request was sent; RpcError; the
   *   signal's reason
   */
  async #sendOnce<Response>(
    member: Member,
    call: Call<Response>,
    credentials: Credentials,
    isSelected: boolean,
  ): Promise<Response> {
    const { path, message, decode, oversize, deadline, signal, trace } = call;
    signal?.throwIfAborted();
    if (trace !== undefined) {
      trace.endpoint = member.name;
      trace.attempts++;
    }

    // If there are other members, a write requires a leader. A member without a leader would
    // otherwise hold the write until its timeout, and leave its outcome unknown.
    const canFailOver = isSelected && this.#selection.hasChoice;
    const requiresLeader = canFailOver && goesThroughLog(call);
    const metadata = requiresLeader ? credentials.requiringLeader : credentials.plain;
    const attempt = member.channel.call({ path, metadata, message, decode, oversize, deadline });

    // If the client leaves the member, end the attempt only if the call can be repeated. A write
    // that was sent keeps waiting, because only its response shows whether it had an effect.
    const onMemberLeft = (error: RpcError): void => {
      const canBeRepeated = !attempt.wasSent || call.isIdempotent || isRead(call);
      if (canBeRepeated) attempt.abort(error);
    };
    const openCall: OpenCall | undefined = canFailOver
      ? { member, waitingSince: monotonicNow(), onMemberLeft }
      : undefined;
    if (openCall !== undefined) this.#selection.track(openCall);

    const onAbort = (): void => attempt.abort(signal!.reason as Error);
    signal?.addEventListener("abort", onAbort);

    try {
      return await attempt.response;
    } catch (thrown) {
      signal?.throwIfAborted();
      const error = asRpcError(thrown);
      if (!isMemberFault(error)) throw error;

      if (openCall !== undefined) this.#reportToSelection(openCall, error);
      if (attempt.wasSent) throw error;
      throw new UnsentError(error.status, error.text, { cause: error.cause });
    } finally {
      if (openCall !== undefined) this.#selection.untrack(openCall);
      signal?.removeEventListener("abort", onAbort);
    }
  }

  /** Tells the selection that an attempt has failed at its member. */
  #reportToSelection({ member, waitingSince }: OpenCall, error: RpcError): void {
    const isEarlyTimeout =
      error.status === GrpcStatus.deadlineExceeded &&
      monotonicNow() - waitingSince < FAULT_WAIT_MS_MIN;
    if (isEarlyTimeout) {
      this.#selection.reportDoubt(member);
    } else {
      this.#selection.reportFault(member, error);
    }
  }
}

/** Whether the request changes nothing. It may decode the request, and remembers the result. */
function isRead(call: Call<unknown>): boolean {
  call.isRead ??= isReadRequest(call.methodName, call.message);
  return call.isRead;
}

/** Whether a call may be sent again after a fault of its member. */
function isSafeToRetry(call: Call<unknown>, error: RpcError): boolean {
  if (isRead(call)) return true;
  // The one fault that is not transient is the alarm CORRUPT, which stops the writes of all
  // members.
  if (!isTransient(error)) return false;
  return call.isIdempotent || hadNoEffect(error);
}

/**
 * Whether the request goes through the raft log, and so needs a leader. A transaction counts as a
 * write until a failure has made `isRead` decode it.
 */
function goesThroughLog(call: Call<unknown>): boolean {
  return call.isRead !== true && call.methodName !== "Defragment";
}

/** Returns a decoder that also records the size of the response in the trace. */
function withSizeTracing<Response>(
  decode: Call<Response>["decode"],
  trace: CallTrace,
): Call<Response>["decode"] {
  return (bytes) => {
    trace.responseBytes = bytes.length;
    return decode(bytes);
  };
}

function newTrace(service: Service, methodName: string, request: Uint8Array): CallTrace {
  return {
    service: service.fullName,
    method: methodName,
    requestBytes: request.length,
    responseBytes: undefined,
    endpoint: undefined,
    attempts: 0,
  };
}
