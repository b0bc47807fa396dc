/**
 * Makes a large request wait for memory (docs/reference/settings.md#memory).
 *
 * Under a memory limit, many large requests at once could exhaust the memory. So this class stands
 * between a request's body and its reader. A small body passes through. Once a body turns out to be
 * large, the rest is read only after the budget has granted a reservation for all of it.
 */
import type { Reservation } from "../../base/platform/byte-budget.ts";
import { SMALL_REQUEST_BYTES, type WorkMemory } from "../../base/platform/work-memory.ts";
import { kibibytes } from "../../base/units.ts";
import type { HttpRequest } from "../../net/http/messages.ts";
import { GrpcError, GrpcStatus } from "../../net/grpc/status.ts";

/** The memory that a waiting request uses: about as much as its connection has read ahead. */
const READ_AHEAD_BYTES = kibibytes(192);

const TOO_MANY_WAITING = new GrpcError(
  GrpcStatus.unavailable,
  "walnut: too many large requests wait for memory; send this one again later",
);

export class RequestReservation {
  readonly #memory: WorkMemory;
  readonly #request: HttpRequest;
  readonly #bytesMax: number;
  /** Undefined while the body is small. */
  #reservation: Reservation | undefined;

  /** @param bytesMax the size limit of a body. A body without a length reserves that much. */
  constructor(memory: WorkMemory, request: HttpRequest, bytesMax: number) {
    this.#memory = memory;
    this.#request = request;
    this.#bytesMax = bytesMax;
  }

  /**
   * Yields the body like `HttpRequest.pieces`, but waits for memory when the body gets large.
   *
   * @throws GrpcError `UNAVAILABLE` if too many requests are waiting already
   */
  async *pieces(mustClientSend: () => boolean): AsyncGenerator<Uint8Array> {
    let receivedBytes = 0;
    let isRejected = false;
    for await (const piece of this.#request.pieces(mustClientSend)) {
      receivedBytes += piece.length;
      if (this.#reservation === undefined && receivedBytes > SMALL_REQUEST_BYTES) {
        const isGranted = await this.#tryReserve();
        isRejected = !isGranted;
      }
      this.#reservation?.onProgress(piece.length);

      // A rejected body is still read up to the size limit, and discarded. Many clients read the
      // response only when they have sent everything.
      if (!isRejected) yield piece;
      else if (receivedBytes > this.#bytesMax) break;
    }
    if (isRejected) throw TOO_MANY_WAITING;
  }

  /**
   * Call this when the request is complete. A silent client can then no longer lose the
   * reservation, which lasts until `release`.
   */
  onReceived(): void {
    this.#reservation?.unwatchClient();
  }

  release(): void {
    this.#reservation?.release();
  }

  /** Waits for the memory of the whole body. Returns false if too many requests are waiting. */
  async #tryReserve(): Promise<boolean> {
    const memory = this.#memory;
    const request = this.#request;
    const announcedBytes = Number(request.header("content-length"));
    const bytes = announcedBytes > 0 ? Math.min(announcedBytes, this.#bytesMax) : this.#bytesMax;
    const reservation = memory.requestReservation(request.peer, bytes);
    this.#reservation = reservation;
    if (!memory.mayWait(0)) return false;

    memory.waitingBytes += READ_AHEAD_BYTES;
    await reservation.take(bytes, request);
    memory.waitingBytes -= READ_AHEAD_BYTES;

    // A client that stops sending while other calls wait for memory is disconnected.
    reservation.watchClient(() => request.disconnect?.());
    return true;
  }
}
