/** The timeouts between members. docs/internals/formats/peer.md compares them with etcd's. */
import type { Clock, Timer } from "../../base/platform/clock.ts";

/**
 * On a connection between members, this is the timeout of a read, and of a write without progress,
 * as in etcd. An idle stream sends a heartbeat after each third of this time.
 */
const PEER_CONNECTION_TIMEOUT_MS = 5_000;

export interface PeerTimeouts {
  /** The time to resolve a peer's name and connect to it. */
  readonly dialMs: number;
  /** The time for a TLS handshake, both when dialing and when accepting. */
  readonly handshakeMs: number;
  /**
   * How long a read or a write on an open connection may go without progress. Operators set it with
   * `--raft-read-timeout`.
   */
  readonly connectionMs: number;
  /** The time for a small request to which a peer can respond at once. */
  readonly requestMs: number;
  /** The time for a request that needs consensus, or a computation on the peer. */
  readonly consensusMs: number;
}

/**
 * Derives all timeouts from a member's election timeout and read timeout. The timeouts of dialing
 * and of requests grow with the election timeout, because operators raise that for a slow network.
 */
export function peerTimeouts(
  electionMs = 1_000,
  connectionMs = PEER_CONNECTION_TIMEOUT_MS,
): PeerTimeouts {
  const consensusMs = 5_000 + 2 * electionMs;
  return {
    dialMs: 1_000 + electionMs,
    handshakeMs: 2 * connectionMs,
    connectionMs,
    requestMs: Math.max(10_000, consensusMs),
    consensusMs,
  };
}

/**
 * Like `clock.after`, but lets the event loop handle pending input before `run` is called.
 *
 * A timer also expires if this process was paused, although the peer has responded in time. The
 * response is then among the pending input, and its handler can still cancel the timer.
 */
export function afterSilence(clock: Clock, delayMs: number, run: () => void): Timer {
  let isCanceled = false;
  const runUnlessCanceled = (): void => {
    if (!isCanceled) run();
  };
  const timer = clock.after(delayMs, () => void clock.yield().then(runUnlessCanceled));
  return {
    cancel: () => {
      isCanceled = true;
      timer.cancel();
    },
  };
}

/**
 * How long a connection may be reused, depending on whether its last request was rejected or
 * served. Its IP address may belong to a different member by now, and only a new connection
 * resolves the peer's name again.
 */
export const CONNECTION_AGE_MS_MAX = { rejected: 2_000, served: 60_000 } as const;
