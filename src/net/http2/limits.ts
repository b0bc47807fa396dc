/**
 * The limits of a single HTTP/2 connection, with their reasons. Several of them stop a known
 * attack, whose name is given. `flood-guard.ts` explains the budgets for reset streams and for
 * control frames, and `net/grpc/limits.ts` has the timeouts.
 */
import { invariant } from "../../base/errors.ts";
import { kibibytes, mebibytes } from "../../base/units.ts";
import { DEFAULT_HEADER_TABLE_BYTES, DEFAULT_WINDOW_BYTES } from "./frames.ts";

/** Limits of a connection, against clients that use too much memory or time. Sizes are in bytes. */
export interface Http2Limits {
  /**
   * The number of concurrent streams, sent as SETTINGS_MAX_CONCURRENT_STREAMS. A reset stream still
   * counts while its handler is running, which stops the "rapid reset" attack.
   */
  readonly streamsMax: number;

  /**
   * The receive window of a new stream, sent as SETTINGS_INITIAL_WINDOW_SIZE. Together with
   * `streamsMax`, it limits the memory of incomplete requests. The server grants the windows for
   * larger messages one after the other.
   */
  readonly streamWindowBytes: number;

  /**
   * The receive window of the connection. It limits only the data in transit, because it is
   * refilled without waiting for the data to be consumed. grpc-go's window grows to the same size.
   */
  readonly connectionWindowBytes: number;

  /**
   * The size of an encoded field block with all its CONTINUATION frames, which stops a
   * "continuation flood". A client's token has 1 to 4 KiB. etcd accepts 16 MiB without TLS, and 1
   * MiB with TLS. Decoding a block of the default size takes about 10 ms.
   */
  readonly headerBlockBytesMax: number;

  /**
   * The number of CONTINUATION frames that any field block may have. One more is allowed for each 4
   * KiB of the block. Regular clients fill their frames, so this stops only a flood of empty
   * frames.
   */
  readonly continuationsMax: number;

  /**
   * The size of a decoded field list, sent as SETTINGS_MAX_HEADER_LIST_SIZE. Each field counts with
   * 32 additional bytes. A list is also limited to 64 KiB plus eight times its encoded size, so
   * that a small block cannot refer to a large value many times (a "header bomb").
   */
  readonly headerListBytesMax: number;

  /** The number of fields in a list. The default is the most that fit into the largest list. */
  readonly headerFieldsMax: number;

  /** The size of the dynamic HPACK table for requests, sent as SETTINGS_HEADER_TABLE_SIZE. */
  readonly headerTableBytes: number;

  /** The number of entries in a SETTINGS frame. The protocol defines six settings. */
  readonly settingsMax: number;

  /** When this much output waits for the socket, streams queue their data instead of adding it. */
  readonly outputMarkBytes: number;

  /**
   * When more output than this waits for the socket, the connection ends. Responses stop at
   * `outputMarkBytes`, so the rest was caused by the client's control frames.
   */
  readonly outputBytesMax: number;

  /** When a stream's queue has reached this size, `send` returns false. */
  readonly streamQueueMarkBytes: number;

  /**
   * The burst of the budget for reset streams. It counts resets by the client ("rapid reset"), and
   * resets by the server because of the client's errors ("MadeYouReset"). Each complete response
   * refunds one reset. A client may cancel a stream for free once it has received content or has
   * waited for it.
   */
  readonly resetsBurst: number;
  /** The refill rate of the budget for reset streams. */
  readonly resetsPerSecond: number;

  /**
   * The burst of the budget for control frames. The costs are:
   *
   * - 20 for SETTINGS, because they change every stream;
   * - 5 for PING, because it needs an acknowledgement;
   * - 1 for PRIORITY, WINDOW_UPDATE, empty DATA, an unknown type, or RST_STREAM on a closed stream.
   *
   * A request with very many fields is charged, too. Each sent DATA frame refunds 2, and the first
   * PING after it is free.
   */
  readonly controlsBurst: number;
  /** The refill rate of the budget for control frames. */
  readonly controlsPerSecond: number;
}

/** The default limits. */
export const HTTP2_LIMITS: Http2Limits = {
  streamsMax: 100_000,
  streamWindowBytes: DEFAULT_WINDOW_BYTES,
  connectionWindowBytes: mebibytes(16),
  headerBlockBytesMax: mebibytes(2),
  continuationsMax: 8,
  headerListBytesMax: mebibytes(2),
  headerFieldsMax: 65_536,
  headerTableBytes: DEFAULT_HEADER_TABLE_BYTES,
  settingsMax: 64,
  outputMarkBytes: kibibytes(128),
  outputBytesMax: mebibytes(1),
  streamQueueMarkBytes: kibibytes(64),
  resetsBurst: 1_000,
  resetsPerSecond: 200,
  controlsBurst: 4_000,
  controlsPerSecond: 1_000,
};

/** The limits that also apply to the client side of a connection. */
export type Http2ClientLimits = Pick<
  Http2Limits,
  | "streamWindowBytes"
  | "connectionWindowBytes"
  | "headerBlockBytesMax"
  | "headerListBytesMax"
  | "headerFieldsMax"
  | "outputMarkBytes"
  | "streamQueueMarkBytes"
>;

/**
 * The limits of a client. A client trusts its server more than a server trusts its clients, so its
 * streams have large windows, and a large response needs few round trips.
 */
export const HTTP2_CLIENT_LIMITS: Http2ClientLimits = {
  streamWindowBytes: mebibytes(1),
  connectionWindowBytes: mebibytes(16),
  headerBlockBytesMax: mebibytes(1),
  headerListBytesMax: mebibytes(1),
  headerFieldsMax: 4_096,
  outputMarkBytes: kibibytes(256),
  streamQueueMarkBytes: kibibytes(64),
};

invariant(
  HTTP2_LIMITS.headerBlockBytesMax >= HTTP2_LIMITS.headerListBytesMax,
  "the largest list must be allowed without compression",
);
