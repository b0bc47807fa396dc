/** The events that the server side of a connection reports to the code that uses it. */
import type { FieldBlock } from "./fields.ts";
import type { Http2Stream } from "./stream.ts";

/**
 * Receives the events of a connection. Its methods are called synchronously, and may call the
 * connection, for example to respond.
 */
export interface Http2Listener<User> {
  /**
   * Returns whether to serve this request even if it violates a rule that a server may ignore:
   * `FieldBlock.breach`, or a content-length that differs from the content. Without this method,
   * the stream of such a request is reset.
   */
  toleratesBreach?(fields: FieldBlock): boolean;

  /**
   * Returns whether `receive` must return early, so that other work can run. Without this method,
   * `receive` processes all of its input.
   */
  mustPause?(): boolean;

  /**
   * Called when a limit makes further requests wait or fail. `streams` is the limit of concurrent
   * streams, and `fields` is the shared memory for large field lists.
   */
  onLimit?(limit: "streams" | "fields"): void;

  /** Called with the valid headers of a new request. `ended` means that it has no content. */
  onRequest(stream: Http2Stream<User>, fields: FieldBlock, ended: boolean): void;

  /**
   * Called with the next content of a request, which is the range `[start, end)` of `bytes` and may
   * be empty. The connection does not reuse `bytes`. `ended` means that the request is complete.
   */
  onData(
    stream: Http2Stream<User>,
    bytes: Uint8Array,
    start: number,
    end: number,
    ended: boolean,
  ): void;

  /** Called when a request has ended with trailers. */
  onTrailers(stream: Http2Stream<User>, fields: FieldBlock): void;

  /**
   * Called when a stream has ended early: the client has reset it or violated the protocol on it,
   * its `BodyInParts` has failed, or the connection has ended.
   */
  onReset(stream: Http2Stream<User>): void;

  /**
   * Called when a stream's queue is empty again, after `send` has returned false, or after
   * `sendInParts` or `sendOnDemand`. It is not called once `finish` has been called.
   */
  onDrain(stream: Http2Stream<User>): void;

  /** Called for a PING of the client, which the connection has already acknowledged. */
  onPing(): void;

  /** Called when the client acknowledges a PING, with the payload of that PING. */
  onPong(payload: Uint8Array): void;
}

/** The methods that every `Http2Listener` must have. */
export const REQUIRED_LISTENER_METHODS = [
  "onRequest",
  "onData",
  "onTrailers",
  "onReset",
  "onDrain",
  "onPing",
  "onPong",
] as const;
