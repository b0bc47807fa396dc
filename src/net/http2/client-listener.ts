/** The events that the client side of a connection reports to the code that uses it. */
import type { FieldBlock } from "./fields.ts";
import type { Http2Stream } from "./stream.ts";

/** Why a stream has ended before the server had sent a complete response. */
export type EarlyEnd =
  /** The server has not processed the request, so it may be sent again on another connection. */
  | { readonly kind: "refused" }
  /** The server has reset the stream with an `ErrorCode` other than REFUSED_STREAM. */
  | { readonly kind: "reset"; readonly code: number }
  /** The response violates the protocol or a limit, so the client has reset the stream. */
  | { readonly kind: "invalid"; readonly text: string }
  /** The connection has ended. The server may have processed the request. */
  | { readonly kind: "lost" };

/** The content of a server's GOAWAY frame, after which the server accepts no new streams. */
export interface Goaway {
  readonly code: number;
  /** The start of the frame's debug data, with `?` for each byte that is not printable ASCII. */
  readonly text: string;
}

/** Receives the events of an `Http2ClientConnection`. Its methods are called synchronously. */
export interface Http2ClientListener<User> {
  /** Called for each SETTINGS frame of the server. More streams may be allowed afterwards. */
  onSettings(): void;

  /**
   * Called with the headers of a response. `ended` means that the response has nothing else.
   * Informational responses (1xx) are skipped.
   */
  onResponseHeaders(stream: Http2Stream<User>, fields: FieldBlock, ended: boolean): void;

  /**
   * Called with the next content of a response, which is the range `[start, end)` of `bytes` and
   * may be empty. The connection does not reuse `bytes`. `ended` means that the response is
   * complete.
   */
  onData(
    stream: Http2Stream<User>,
    bytes: Uint8Array,
    start: number,
    end: number,
    ended: boolean,
  ): void;

  /** Called when a response has ended with trailers. */
  onTrailers(stream: Http2Stream<User>, fields: FieldBlock): void;

  /** Called when a stream has ended without a complete response. */
  onEarlyEnd(stream: Http2Stream<User>, end: EarlyEnd): void;

  /** Called when a stream's queue is empty again, after `send` has returned false. */
  onDrain(stream: Http2Stream<User>): void;

  /** Called when the server acknowledges a PING. */
  onPong(): void;

  /** Called for a GOAWAY, before the streams that the server has not processed are ended. */
  onGoaway(goaway: Goaway): void;
}
