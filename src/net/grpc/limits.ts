/**
 * The timeouts, in milliseconds, and the memory limits that the gRPC server applies to a client
 * connection. `net/http2/limits.ts` has the limits that need no clock.
 *
 * Like etcd, the server does not close a connection for being idle: a client may keep it open for
 * days, and keepalive pings check that the client is alive. So each timeout applies only while the
 * client owes something: its preface, the rest of a request, or the reading of a response.
 */
import { SLICE_MS_MAX } from "../../base/limits.ts";
import { kibibytes, mebibytes } from "../../base/units.ts";
import { HTTP2_LIMITS, type Http2Limits } from "../http2/limits.ts";

export interface GrpcLimits {
  /** The limits of HTTP/2. `streamsMax` is an option of the server. */
  readonly http2: Omit<Http2Limits, "streamsMax">;
  /** The interval between sweeps. A sweep checks the timeouts of all connections. */
  readonly sweepMs: number;
  /** The timeout for a connection's first bytes, from which the port detects the protocol. */
  readonly firstBytesMs: number;
  readonly tlsHandshakeMs: number;
  /** The timeout for the client's HTTP/2 preface and SETTINGS. */
  readonly greetingMs: number;
  /** The timeout for the client to acknowledge the server's SETTINGS. */
  readonly settingsMs: number;
  /** The timeout for the first request. Closing a connection that was never used does no harm. */
  readonly firstRequestMs: number;
  /** The timeout for completing a frame or a field block. It ends slow drip attacks. */
  readonly frameMs: number;
  /**
   * How long a client may be silent in the middle of a message, or before the single request of a
   * call.
   */
  readonly requestStallMs: number;
  /** How long the stream of an ended call is kept while the client reads nothing of it. */
  readonly answerStallMs: number;
  /**
   * How long a connection is kept while it makes no progress: more than `queuedBytesMax` wait for
   * its window and no data is sent, or a write to its socket does not finish. It also replaces
   * `unreadStallMs` for a method without waiting calls.
   */
  readonly connectionStallMs: number;
  /**
   * How long a closing connection waits for the client to close its side. A shutdown waits equally
   * long for the client to acknowledge its ping.
   */
  readonly lingerMs: number;
  /** How long a client may keep sending after its call has ended, before the stream is reset. */
  readonly lateClientMs: number;
  /** How long an unread stream above `unreadBytesMax` is kept while calls of its method wait. */
  readonly unreadStallMs: number;
  /**
   * The limit for the queued responses of one connection. Above it, a method's requests are not
   * started unless that method has at most a sixteenth of the limit queued.
   *
   * Unread streams do not count. A stream is unread if its window has stayed closed from one sweep
   * to the next.
   */
  readonly queuedBytesMax: number;
  /**
   * The limit for one method's responses on the unread streams of a connection. The largest stream
   * does not count. Above the limit, the method's requests wait, and the streams are reset after a
   * while. This ends zero-window attacks.
   */
  readonly unreadBytesMax: number;
  /**
   * The limit for the queued messages of one connection that can be generated again. Above it, such
   * messages are dropped from memory until the client reads them.
   */
  readonly repeatableBytesMax: number;
  /**
   * How many calls of one method with large responses a connection runs at once. Further calls wait
   * in order.
   */
  readonly runningCallsMax: number;
  /**
   * The limit for the large messages that one connection is receiving. Each message is granted its
   * memory as a whole, in the order of arrival.
   */
  readonly gatheredBytesMax: number;
  /**
   * The limit for all other requests of one connection that are incomplete or wait to be run. A
   * call that would exceed it is rejected.
   */
  readonly requestBytesMax: number;
  /**
   * The limit for the large metadata of all connections together. A call that would exceed it is
   * rejected with a code that clients retry.
   */
  readonly fieldBytesMax: number;
  /**
   * The time slice that all connections share in one event loop iteration, for reading input and
   * sending queued responses. After it, other work runs, such as heartbeats.
   */
  readonly turnMs: number;
  /** The largest output buffer that is kept after its write, for reuse by any connection. */
  readonly spareBytesMax: number;
}

/** The time that grpc-go's server gives a new connection. */
const CONNECTING_MS = 120_000;

export const GRPC_LIMITS: GrpcLimits = {
  http2: HTTP2_LIMITS,
  sweepMs: 1_000,
  firstBytesMs: CONNECTING_MS,
  tlsHandshakeMs: CONNECTING_MS,
  greetingMs: CONNECTING_MS,
  settingsMs: CONNECTING_MS,
  firstRequestMs: 300_000,
  frameMs: 60_000,
  requestStallMs: 60_000,
  answerStallMs: 120_000,
  connectionStallMs: 60_000,
  lingerMs: 1_000,
  lateClientMs: 100,
  unreadStallMs: 10_000,
  queuedBytesMax: mebibytes(16),
  unreadBytesMax: mebibytes(64),
  repeatableBytesMax: mebibytes(32),
  runningCallsMax: 1_000,
  gatheredBytesMax: mebibytes(16),
  requestBytesMax: mebibytes(256),
  fieldBytesMax: mebibytes(32),
  // Applying entries and collecting garbage may follow in the same iteration.
  turnMs: SLICE_MS_MAX / 2,
  spareBytesMax: kibibytes(256),
};
