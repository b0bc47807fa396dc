/**
 * Pauses the dialing of peers with which TLS keeps failing because of a certificate.
 *
 * A handshake costs both sides milliseconds, and each stream would retry ten times a second. So
 * after several failures in a row, an endpoint is not dialed until a second after its last failure.
 * The first response from the endpoint resets the count.
 *
 * A failure is either that the local member rejects the peer's certificate, or that the peer ends
 * the connection between the handshake and its first response. The second kind is only a suspicion:
 * a member that is killed also closes its connections without a response. That is why a single
 * failure causes no pause.
 */
import type { TLSSocket } from "node:tls";
import type { Clock } from "../../../base/platform/clock.ts";
import { TlsError } from "../../../net/tls/errors.ts";
import { alertIn } from "../../../net/tls/handshake-failure.ts";
import { PeerError } from "../errors.ts";

const PAUSE_MS = 1_000;
/** This is more than the number of connections that are opened to a peer at the same time. */
export const FAILURES_BEFORE_PAUSE = 10;

/** How long `maybeReason` reports a failure. */
const RECENT_MS = 3 * PAUSE_MS;
/** `maybeReason` reports a closed connection only after this many failures in a row. */
const CLOSED_CONNECTIONS_MIN = 3;

const CLOSED_REASON =
  "the connection was closed without a response: the peer may have rejected this member's certificate";

/** The failures in a row at one endpoint. */
interface Failures {
  readonly count: number;
  readonly lastFailedAt: number;
  readonly lastReason: string;
}

export class CertificateFailures {
  readonly #clock: Clock;
  /** The key is an endpoint: `HOST:PORT`, or the path of a unix socket. */
  readonly #failures = new Map<string, Failures>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @throws PeerError PEER_REFUSED with the last failure's reason, while dialing is paused */
  assertNotPaused(endpoint: string): void {
    const failures = this.#failures.get(endpoint);
    if (failures === undefined || failures.count < FAILURES_BEFORE_PAUSE) return;
    if (this.#clock.now() < failures.lastFailedAt + PAUSE_MS) {
      throw new PeerError("PEER_REFUSED", failures.lastReason);
    }
  }

  /** Returns why connections to an endpoint are failing now, if the cause is a certificate. */
  maybeReason(endpoint: string): string | undefined {
    const failures = this.#failures.get(endpoint);
    if (failures === undefined) return undefined;
    if (this.#clock.now() - failures.lastFailedAt > RECENT_MS) return undefined;

    const isUncertain =
      failures.lastReason === CLOSED_REASON && failures.count < CLOSED_CONNECTIONS_MIN;
    return isUncertain ? undefined : failures.lastReason;
  }

  /**
   * Watches a connection from the end of its handshake until its first response.
   *
   * @param listenForResponse must arrange that its argument is called when the peer first responds
   */
  watch(
    socket: TLSSocket,
    endpoint: string,
    listenForResponse: (onResponse: () => void) => void,
  ): void {
    const onError = (error: Error): void => {
      stopWatching();
      const reason = certificateReasonOf(error);
      if (reason !== undefined) this.#recordFailure(endpoint, reason);
    };
    const onEnd = (): void => {
      stopWatching();
      this.#recordFailure(endpoint, CLOSED_REASON);
    };
    const stopWatching = (): void => {
      socket.off("error", onError).off("end", onEnd);
    };

    socket.on("error", onError).on("end", onEnd);
    listenForResponse(() => {
      stopWatching();
      this.#failures.delete(endpoint);
    });
  }

  #recordFailure(endpoint: string, reason: string): void {
    const count = (this.#failures.get(endpoint)?.count ?? 0) + 1;
    this.#failures.set(endpoint, { count, lastFailedAt: this.#clock.now(), lastReason: reason });
  }
}

/** Describes an error that a certificate may have caused. Returns undefined for any other error. */
function certificateReasonOf(error: NodeJS.ErrnoException): string | undefined {
  if (error instanceof TlsError) return error.detail;
  if (error.code === "ECONNRESET" || error.code === "EPIPE") return CLOSED_REASON;
  return alertIn(error);
}
