/**
 * Keeps one `Member` for each address that a client uses, and waits for connections to them.
 * `selection.ts` decides which member gets the calls.
 */
import { GrpcError, GrpcStatus } from "../../net/grpc/status.ts";
import type { ClientOptions } from "../client-options.ts";
import { parseEndpoint, splitEndpoints } from "../endpoint.ts";
import { asRpcError, UnsentError } from "../errors.ts";
import { sharedAbortController, monotonicNow } from "../timers.ts";
import { UnreachableError } from "../unreachable.ts";
import { Member } from "./member.ts";

export class Members {
  readonly #options: ClientOptions;
  /**
   * Every member in use, including those that are not among the client's endpoints, but were named
   * in a call such as `status(endpoint)`.
   */
  readonly #byTarget = new Map<string, Member>();
  /** The value of `all`, which is computed at its first use. */
  #all: readonly Member[] | undefined;
  #isClosed = false;

  constructor(options: ClientOptions) {
    this.#options = options;
  }

  /** The members at the client's own endpoints, in their order and without duplicates. */
  get all(): readonly Member[] {
    if (this.#all === undefined) {
      const members = splitEndpoints(this.#options.endpoints).map((endpoint) => this.at(endpoint));
      this.#all = [...new Set(members)];
    }
    return this.#all;
  }

  /**
   * Returns the member at an endpoint, and creates it if the address is new.
   *
   * @throws TypeError if a program without types has left the endpoint out
   */
  at(endpointText: string): Member {
    if (typeof endpointText !== "string") {
      throw new TypeError(
        'this call goes to one member: give its URL first, as in status("http://127.0.0.1:2379")',
      );
    }

    const endpoint = parseEndpoint(endpointText);
    return this.#byTarget.getOrInsertComputed(endpoint.target, () => {
      const member = new Member(endpoint, this.#options);
      if (this.#isClosed) member.channel.close();
      return member;
    });
  }

  /** Returns until when a call that starts now may wait for a connection. */
  connectDeadline(callDeadline: number): number {
    const { connectTimeoutMs } = this.#options;
    return Math.min(callDeadline, monotonicNow() + (connectTimeoutMs ?? Number.POSITIVE_INFINITY));
  }

  /**
   * Waits until any of the members is connected. All are tried at once, so that an unreachable
   * member delays nothing.
   *
   * If each member has no address or rejects the client's TLS settings, waiting cannot help. The
   * wait then ends early, with the error that the deadline would bring.
   *
   * @param deadline the call's deadline, or an earlier deadline from `connectDeadline`
   * @throws UnreachableError at the call's deadline; RpcError at an earlier deadline, or if the
   *   client is closed; Error if the settings of the connections are invalid; the signal's reason
   */
  async connect(
    members: readonly Member[],
    deadline: number,
    callDeadline: number,
    signal?: AbortSignal,
  ): Promise<void> {
    const isConnected = await connectToAny(members, deadline, signal);
    if (isConnected) return;

    const unreachable = new UnreachableError(members.map((member) => member.connectionAttempt));
    unreachable.isRejected = areAllRejected(members);
    if (deadline >= callDeadline) throw unreachable;

    // It is `connectTimeoutMs` that has ended the wait, and not the timeout of the call.
    const endpoints = members.map(({ name }) => name).join(", ");
    const timeLimit = unreachable.isRejected ? "" : ` within ${this.#options.connectTimeoutMs} ms`;
    const text = `no connection to ${endpoints}${timeLimit}: ${unreachable.reason}`;
    throw new UnsentError(GrpcStatus.unavailable, text, { cause: unreachable });
  }

  close(): void {
    this.#isClosed = true;
    for (const { channel } of this.#byTarget.values()) channel.close();
  }
}

/** Whether each member has no address, or has certainly rejected the client's TLS settings. */
function areAllRejected(members: readonly Member[]): boolean {
  return members.every(({ channel }) => channel.isRejected);
}

/**
 * Returns true as soon as any member is connected. Returns false at the deadline, or when
 * `areAllRejected` shows that waiting cannot help.
 *
 * @throws the error of a closed channel or of invalid settings; the signal's reason
 */
async function connectToAny(
  members: readonly Member[],
  deadline: number,
  signal?: AbortSignal,
): Promise<boolean> {
  const waits = sharedAbortController();
  const stopWaits = (): void => waits.abort();
  const onFailure = (): void => {
    if (areAllRejected(members)) stopWaits();
  };
  signal?.addEventListener("abort", stopWaits);

  try {
    signal?.throwIfAborted();
    await Promise.any(
      members.map(({ channel }) => channel.whenReady(deadline, waits.signal, onFailure)),
    );
    return true;
  } catch (error) {
    signal?.throwIfAborted();
    if (waits.signal.aborted) return false;

    const otherError: unknown = (error as AggregateError).errors.find((each) => !isTimeout(each));
    if (otherError !== undefined) throw asRpcError(otherError);
    return false;
  } finally {
    signal?.removeEventListener("abort", stopWaits);
    // One connection is enough, so end the waits for the other members.
    stopWaits();
  }
}

function isTimeout(error: unknown): boolean {
  return error instanceof GrpcError && error.status === GrpcStatus.deadlineExceeded;
}
