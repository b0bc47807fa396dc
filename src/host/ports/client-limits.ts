/** The limits of the client ports: calls per connection, keepalive pings, and connections per port. */
import { PEER_CONNECTIONS_MAX } from "../../base/limits.ts";
import { openFilesMax } from "../../base/platform/node/process/open-files.ts";
import type { Platform } from "../../base/platform/platform.ts";
import type { PortLimits } from "../../net/grpc/port.ts";
import type { ClientPortOptions } from "../../server/api/client-port.ts";

/**
 * This many file descriptors are reserved for the member's WAL, `db` and listeners, as in etcd.
 * Otherwise a client could open so many connections that the WAL cannot create its next segment,
 * and the member would fail.
 */
const RESERVED_FILE_DESCRIPTORS = 150;

/** Limits of client connections, as in etcd's flags of these names. */
export interface ClientLimits {
  /** Maximum number of concurrent calls on a connection; 100,000 by default. */
  readonly maxConcurrentStreams?: number | undefined;
  /**
   * Minimum interval between the keepalive pings of a client; 0 selects gRPC's default of five
   * minutes.
   */
  readonly keepAliveMinMs?: number | undefined;
  /**
   * Idle time before a keepalive ping is sent. Unless both this option and `keepAliveTimeoutMs` are
   * above 0, both have their defaults.
   */
  readonly keepAliveIntervalMs?: number | undefined;
  /** Time to wait for the response to a ping before the connection is closed. */
  readonly keepAliveTimeoutMs?: number | undefined;
}

/** gRPC's default for the minimum interval between pings, which applies where etcd sets none. */
const GRPC_KEEP_ALIVE_MIN_MS = 300_000;
/** Minimum interval between warnings that connections are rejected. */
const WARNING_INTERVAL_MS = 60_000;
/** Clients get at least this share of the file descriptors, even if the reserve needs more. */
const CLIENT_FILES_SHARE_MIN = 1 / 4;

/** Converts the limits to options of the gRPC server. As in etcd, a time of 0 selects a default. */
export function grpcLimitsOf(limits: ClientLimits = {}): ClientPortOptions {
  const { maxConcurrentStreams, keepAliveMinMs } = limits;
  const { keepAliveIntervalMs = 0, keepAliveTimeoutMs = 0 } = limits;
  let options: ClientPortOptions = {};
  if (maxConcurrentStreams !== undefined) {
    options = { ...options, streamsMax: maxConcurrentStreams };
  }
  if (keepAliveMinMs !== undefined) {
    const pingGapMsMin = keepAliveMinMs > 0 ? keepAliveMinMs : GRPC_KEEP_ALIVE_MIN_MS;
    options = { ...options, pingGapMsMin };
  }
  if (keepAliveIntervalMs > 0 && keepAliveTimeoutMs > 0) {
    options = { ...options, keepAliveMs: keepAliveIntervalMs, keepAliveTimeoutMs };
  }
  return options;
}

/**
 * Returns the limit of connections for each client port. Every connection takes a file descriptor,
 * and enough descriptors must be left for the WAL and for the other members. The ports get equal
 * shares of the rest. There is no limit if the process's limit of open files is unknown.
 */
export function connectionLimits(
  portCount: number,
  servesPeers: boolean,
  { clock, log }: Platform,
): PortLimits {
  const filesMax = openFilesMax();
  if (filesMax === undefined) return {};
  const reservedFiles = RESERVED_FILE_DESCRIPTORS + (servesPeers ? PEER_CONNECTIONS_MAX : 0);
  const clientFiles = Math.max(filesMax - reservedFiles, filesMax * CLIENT_FILES_SHARE_MIN);
  const connectionsMax = Math.max(1, Math.floor(clientFiles / portCount));

  let warnedAt = -Infinity;
  const onFull = (): void => {
    if (clock.now() - warnedAt < WARNING_INTERVAL_MS) return;
    warnedAt = clock.now();
    log.warn("client connections are rejected: the limit of open files is reached (ulimit -n)", {
      "max-connections": connectionsMax,
    });
  };
  return { connectionsMax, onFull };
}
