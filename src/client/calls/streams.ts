/**
 * Opens those calls of a `Client` that have a stream of responses: watches, lease renewals,
 * streamed ranges and snapshots. `unary-calls.ts` is the counterpart for calls with one response.
 */
import { WatchDefinition } from "../../base/proto/generated/etcdserverpb/watch.ts";
import type { ClientOptions } from "../client-options.ts";
import { asRpcError, isMemberFault } from "../errors.ts";
import { checkRequestSize, responseSizeError } from "../message-limits.ts";
import { monotonicNow } from "../timers.ts";
import type { WatchStreams } from "../watches/watch-stream.ts";
import type { Credentials } from "./login.ts";
import { MemberStream } from "./member-stream.ts";
import type { ClientParts } from "./unary-calls.ts";
import { type Method, type Service, wireFormatOf } from "./wire.ts";

export class Streams {
  readonly options: ClientOptions;
  readonly parts: ClientParts;

  constructor(options: ClientOptions, parts: ClientParts) {
    this.options = options;
    this.parts = parts;
  }

  /**
   * Opens a stream without a deadline, for watches or lease renewals. The stream requires a leader,
   * because a member without a leader would otherwise send neither responses nor an error.
   *
   * @returns the stream, and the credentials with which it was opened
   */
  async openLongLived(
    path: string,
    signal?: AbortSignal,
  ): Promise<{ call: MemberStream; credentials: Credentials }> {
    const { selection, login } = this.parts;
    const deadline = this.#callDeadline();

    // Connect before the login, so that an unreachable cluster is not reported as a failed login.
    await selection.choose(false, deadline, signal);
    const credentials = await login.credentials(deadline, signal);

    // Choose again, because the client may have left the first member during the login.
    const member = await selection.choose(false, deadline, signal);
    const call = member.channel.stream({
      path,
      metadata: credentials.requiringLeader,
      deadline: Infinity,
    });
    return { call: new MemberStream(member, call, path, selection), credentials };
  }

  /**
   * Returns a source of watch streams.
   *
   * @param readWithToken makes any unary call with the token, and so replaces an expired token
   */
  forWatches(readWithToken: () => Promise<unknown>): WatchStreams {
    const { options, parts } = this;
    const { path } = wireFormatOf(WatchDefinition, WatchDefinition.methods.watch, options);
    const open: WatchStreams["open"] = async (signal) => {
      const { call, credentials } = await this.openLongLived(path, signal);
      return {
        cancel: () => call.cancel(),
        write: (message) => call.write(checkRequestSize(message, options)),
        hasStaleToken: (reason) => parts.login.isStale(credentials, reason, readWithToken),
        responseSizeError: (bytes) => responseSizeError(bytes, options),
        [Symbol.asyncIterator]: () => call[Symbol.asyncIterator](),
      };
    };
    return { open, asError: asRpcError };
  }

  /**
   * Sends a read to any member, and yields its responses. If the member fails before the first
   * response, the read is sent again. There are at most as many attempts as endpoints.
   */
  async *fromAny<Request, Response>(
    service: Service,
    method: Method<Request, Response>,
    request: Request,
  ): AsyncGenerator<Response> {
    const { members, selection, login } = this.parts;
    const { path, encode, decode } = wireFormatOf(service, method, this.options);
    const message = encode(request);
    const deadline = this.#callDeadline();
    let attemptsLeft = members.all.length;
    let hasResponse = false;

    for (;;) {
      const member = await selection.choose(false, deadline);
      const { plain: metadata } = await login.credentials(deadline);
      const call = member.channel.stream({ path, metadata, deadline });
      const stream = new MemberStream(member, call, path, selection);
      stream.write(message);
      stream.end();

      try {
        for await (const part of stream) {
          // Another member would start from the beginning, so the read can no longer move.
          hasResponse = true;
          stream.pinToMember();
          yield decode(part);
        }
        return;
      } catch (error) {
        attemptsLeft--;
        const mayRetry =
          isMemberFault(error) && !hasResponse && attemptsLeft > 0 && monotonicNow() < deadline;
        if (!mayRetry) throw error;
      }
    }
  }

  /**
   * Sends a request to the member at an endpoint, and yields its responses.
   *
   * @param timeoutMs the timeout for all responses together
   */
  async *fromEndpoint<Request, Response>(
    endpoint: string,
    service: Service,
    method: Method<Request, Response>,
    request: Request,
    timeoutMs: number,
  ): AsyncGenerator<Response> {
    const { members, login } = this.parts;
    const { path, encode, decode } = wireFormatOf(service, method, this.options);
    const member = members.at(endpoint);
    const deadline = monotonicNow() + timeoutMs;

    // The responses may take long, but connecting gets no more time than an ordinary call.
    const startDeadline = Math.min(deadline, this.#callDeadline());
    await members.connect([member], members.connectDeadline(startDeadline), startDeadline);
    const { plain: metadata } = await login.credentials(deadline);

    const call = member.channel.stream({ path, metadata, deadline });
    const stream = new MemberStream(member, call, path, undefined);
    stream.write(encode(request));
    stream.end();
    for await (const part of stream) yield decode(part);
  }

  /** Returns the deadline of a call that starts now, in monotonic milliseconds. */
  #callDeadline(): number {
    return monotonicNow() + this.options.callTimeoutMs;
  }
}
