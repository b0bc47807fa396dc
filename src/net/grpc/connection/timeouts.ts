/**
 * Ends a connection or a call whose client has stalled: before its first request, in the middle of
 * a frame or a request, or while a response waits to be read. The gRPC server runs these checks for
 * all its connections every `sweepMs` (a sweep), so they need no timers of their own. `GrpcLimits`
 * explains each timeout.
 */
import type { Http2Connection } from "../../http2/connection.ts";
import { ErrorCode } from "../../http2/frames.ts";
import type { Http2Stream } from "../../http2/stream.ts";
import { ServerCall } from "../calls/call.ts";
import type { GrpcLimits } from "../limits.ts";
import { GrpcError, GrpcStatus } from "../status.ts";
import type { ConnectionCall } from "./connection-settings.ts";

/** Calls are checked only once in this many sweeps: they are many, and their timeouts are long. */
const SWEEPS_PER_CALL_CHECK = 8;

export class Timeouts {
  readonly #limits: GrpcLimits;
  readonly #http2: Http2Connection<ConnectionCall>;
  readonly #connectedAt: number;

  /** How many DATA frames the connection had sent at `#lastProgressAt`. */
  #dataFramesAtLastProgress = 0;
  /** The time of the last sweep at which the connection had sent new data, or was not full. */
  #lastProgressAt: number;
  #sweepCount = 0;

  constructor(limits: GrpcLimits, http2: Http2Connection<ConnectionCall>, now: number) {
    this.#limits = limits;
    this.#http2 = http2;
    this.#connectedAt = now;
    this.#lastProgressAt = now;
  }

  /** Fails the connection if its setup, its first request or the rest of a frame is overdue. */
  checkProtocol(now: number): void {
    const limits = this.#limits;
    const ageMs = now - this.#connectedAt;
    const { partialSince } = this.#http2;

    if (!this.#http2.isEstablished && ageMs >= limits.greetingMs) {
      this.#http2.fail(ErrorCode.protocolError, "no SETTINGS received in time");
    } else if (!this.#http2.settingsAcknowledged && ageMs >= limits.settingsMs) {
      this.#http2.fail(ErrorCode.settingsTimeout, "SETTINGS not acknowledged in time");
    } else if (!this.#http2.hasServed && ageMs >= limits.firstRequestMs) {
      this.#http2.fail(ErrorCode.noError, "no request received in time");
    } else if (partialSince !== undefined && now - partialSince >= limits.frameMs) {
      this.#http2.fail(ErrorCode.enhanceYourCalm, "frame not completed in time");
    }
  }

  /**
   * Fails the connection if it has been full, and has sent no data, for `connectionStallMs`.
   *
   * @param isFull whether so much is queued that calls have to wait
   */
  checkSendProgress(now: number, isFull: boolean): void {
    const dataFrames = this.#http2.dataFramesSent;
    if (dataFrames !== this.#dataFramesAtLastProgress || !isFull) {
      this.#dataFramesAtLastProgress = dataFrames;
      this.#lastProgressAt = now;
    } else if (now - this.#lastProgressAt >= this.#limits.connectionStallMs) {
      this.#http2.fail(ErrorCode.enhanceYourCalm, "responses are not being read");
    }
  }

  /** Ends the calls whose client does not complete its request, or does not read its response. */
  checkCalls(now: number): void {
    const isCheckDue = this.#sweepCount % SWEEPS_PER_CALL_CHECK === 0;
    this.#sweepCount++;
    if (!isCheckDue) return;

    const { requestStallMs, answerStallMs } = this.#limits;
    for (const stream of this.#http2.streams()) {
      const call = stream.user;
      if (call === undefined || stream.closed) continue;

      const waitedMs = now - call.awaitingClientSince;
      if (call.isRunning) {
        if (waitedMs >= requestStallMs) endStalledRequest(call);
      } else if (waitedMs >= answerStallMs) {
        this.#resetUnlessBeingRead(stream);
      }
    }
  }

  /** Resets the stream of a call that ended long ago, unless the client is still reading it. */
  #resetUnlessBeingRead(stream: Http2Stream<ConnectionCall>): void {
    const { answerStallMs, sweepMs } = this.#limits;
    const isBeingRead = stream.heldBytes > 0 && stream.idleSweeps * sweepMs < answerStallMs;
    if (isBeingRead) return;
    // If the whole response was sent, the client has merely never ended its own side.
    this.#http2.reset(stream, stream.localEnded ? ErrorCode.noError : ErrorCode.cancel);
  }
}

function endStalledRequest(call: ConnectionCall): void {
  if (!(call instanceof ServerCall)) {
    call.cancel();
  } else if (call.isWaitingForMemory) {
    // The server has kept the window closed, so the client is not to blame, and may retry.
    call.rejectForMemory();
  } else {
    call.endWithError(new GrpcError(GrpcStatus.cancelled, "the request was not received in time"));
  }
}
