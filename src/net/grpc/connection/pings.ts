/**
 * The HTTP/2 pings on a connection of the gRPC server, in both directions. As in grpc-go, the
 * server disconnects a client that sends too many pings, and a silent client that does not respond
 * to a keepalive ping.
 */
import type { Http2Connection } from "../../http2/connection.ts";
import { ErrorCode } from "../../http2/frames.ts";
import type { ConnectionCall, ConnectionSettings } from "./connection-settings.ts";

/** How many strikes are tolerated, as in grpc-go. A strike is a ping that has come too early. */
const PING_STRIKES_MAX = 2;

/**
 * The minimum interval between the pings of a client without active calls. etcd does not permit
 * such pings, and grpc-go then applies an interval of 2 hours.
 */
const PING_GAP_IDLE_MS_MIN = 7_200_000;

/** The payload of the server's keepalive ping. Its last byte identifies it. */
const KEEP_ALIVE_PING = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 1);

export class Pings {
  readonly #settings: ConnectionSettings;
  readonly #http2: Http2Connection<ConnectionCall>;

  #strikeCount = 0;
  #lastClientPingAt = -Infinity;
  /** How many response frames the server had sent when the client's last ping arrived. */
  #responseFramesAtLastPing = 0;

  #lastInputAt: number;
  /** When the server sent its keepalive ping. Undefined unless that ping is outstanding. */
  #keepAlivePingAt: number | undefined;

  constructor(settings: ConnectionSettings, http2: Http2Connection<ConnectionCall>, now: number) {
    this.#settings = settings;
    this.#http2 = http2;
    this.#lastInputAt = now;
  }

  /** Called for any input, since all input shows that the client is alive. */
  onInput(now: number): void {
    this.#lastInputAt = now;
  }

  /**
   * Applies grpc-go's rule to a ping from the client. A ping that comes too early is a strike, and
   * the first ping after any response frame clears the strikes.
   */
  onPing(now: number): void {
    const responseFrames = this.#http2.answerFramesSent;
    const gapMs = now - this.#lastClientPingAt;
    this.#lastClientPingAt = now;
    if (responseFrames !== this.#responseFramesAtLastPing) {
      this.#responseFramesAtLastPing = responseFrames;
      this.#strikeCount = 0;
      return;
    }

    const isIdle = this.#http2.streamCount === 0;
    const gapMsMin = isIdle ? PING_GAP_IDLE_MS_MIN : this.#settings.pingGapMsMin;
    if (gapMs >= gapMsMin) return;
    this.#strikeCount++;
    if (this.#strikeCount > PING_STRIKES_MAX) {
      this.#http2.fail(ErrorCode.enhanceYourCalm, "too_many_pings");
    }
  }

  /** Called when the client acknowledges any ping of the server. */
  onPong(payload: Uint8Array): void {
    if (payload[7] === KEEP_ALIVE_PING[7]) this.#keepAlivePingAt = undefined;
  }

  /** Pings a silent client. Returns "dead" if the client has stayed silent too long after that. */
  sweep(now: number): "alive" | "dead" {
    const { keepAliveMs, keepAliveTimeoutMs } = this.#settings;
    const pingAt = this.#keepAlivePingAt;

    if (pingAt === undefined) {
      if (now - this.#lastInputAt >= keepAliveMs && this.#http2.isEstablished) {
        this.#keepAlivePingAt = now;
        this.#http2.ping(KEEP_ALIVE_PING);
      }
      return "alive";
    }

    if (this.#lastInputAt > pingAt) {
      this.#keepAlivePingAt = undefined;
      return "alive";
    }
    return now - pingAt >= keepAliveTimeoutMs ? "dead" : "alive";
  }
}
