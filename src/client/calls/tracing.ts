/**
 * Publishes what the client does on `node:diagnostics_channel`: its calls, its streams, and its
 * choice of a member.
 *
 * Invariants:
 *
 * - No event contains a request or a response, so no event shows a key, a value, a password or a
 *   token.
 * - Without subscribers, no event is created.
 */
import { channel, tracingChannel } from "node:diagnostics_channel";

/**
 * A call with one response, on the tracing channel `walnut.client.call`. All events of one call
 * have the same object.
 */
export interface CallTrace {
  /** The gRPC service, such as `etcdserverpb.KV`. */
  readonly service: string;
  /** The gRPC method, such as `Put`. */
  readonly method: string;
  /** Size of the encoded request. */
  readonly requestBytes: number;
  /** Size of the encoded response, when the call has succeeded. */
  responseBytes: number | undefined;
  /** The URL of the last attempt; undefined before the first attempt. */
  endpoint: string | undefined;
  /** How often the request was sent so far. */
  attempts: number;
  /** Why the call has failed: an `RpcError`, or the reason of its signal. */
  readonly error?: unknown;
}

/** A stream was opened or has ended, on the channel `walnut.client.stream`. */
export interface StreamTrace {
  readonly event: "open" | "close";
  /** The gRPC service, such as `etcdserverpb.Watch`. */
  readonly service: string;
  /** The gRPC method: `Watch`, `LeaseKeepAlive`, `RangeStream` or `Snapshot`. */
  readonly method: string;
  readonly endpoint: string;
  /** What has ended the stream; undefined if it was complete, or no longer needed. */
  readonly error: Error | undefined;
}

/** The client has chosen a member, on the channel `walnut.client.member`. */
export interface MemberTrace {
  readonly endpoint: string;
  /** The member that the client has left; undefined for the first choice. */
  readonly previous: string | undefined;
  /** Why the client has left that member, such as `etcdserver: no leader`. */
  readonly reason: string | undefined;
}

const callEvents = tracingChannel<object, CallTrace>("walnut.client.call");
export const streamEvents = channel("walnut.client.stream");
export const memberEvents = channel("walnut.client.member");

/**
 * Whether anybody subscribes to the events of calls. Each of the five channels is asked, because on
 * Bun, a tracing channel has no `hasSubscribers` of its own.
 */
export function areCallsTraced(): boolean {
  const { start, end, asyncStart, asyncEnd, error } = callEvents;
  return (
    start.hasSubscribers ||
    end.hasSubscribers ||
    asyncStart.hasSubscribers ||
    asyncEnd.hasSubscribers ||
    error.hasSubscribers
  );
}

/**
 * Runs a call, and publishes its events. The response is not returned through `tracePromise`,
 * because that function would add the response to the trace.
 */
export async function traceCall<Response>(
  trace: CallTrace,
  call: () => Promise<Response>,
): Promise<Response> {
  let response!: Response;
  await callEvents.tracePromise(async () => {
    response = await call();
  }, trace);
  return response;
}
