/**
 * Sends the responses of the KV service that may contain many key-values.
 *
 * A small response is joined into one buffer. A large response is handed to the transport in parts,
 * which are generated as the client reads. So it is never in memory twice, and does not block the
 * event loop.
 *
 * Under a memory limit, each call here also has a reservation in the budget for responses
 * (docs/internals/memory.md). A large response waits until its reservation is granted. Without a
 * limit, the reservation is undefined.
 */
import {
  type Call,
  joinParts,
  type MessageInParts,
  type UnaryCall,
} from "../../../net/grpc/handler.ts";
import { maybeTooLargeToSend } from "../../../net/grpc/framing.ts";
import type { Reservation } from "../../../base/platform/byte-budget.ts";
import { runInSlices } from "../../../base/platform/slices.ts";
import { SMALL_RESPONSE_BYTES } from "../../../base/platform/work-memory.ts";
import {
  type MessageInParts as ResponseInParts,
  writeTxnMessage,
  deleteRangeMessage,
  rangeMessage,
  rangeStreamMessage,
  readTxnMessage,
} from "../../../base/proto/fast/large-responses.ts";
import type {
  DeleteRangeResponse,
  RangeRequest,
  TxnRequest,
  TxnResponse,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { MemberServices } from "../../member/services.ts";
import { contextOf, type ServiceDependencies } from "../request-handling.ts";

/**
 * Without a memory limit, a message up to this size is joined into one buffer, so that it can share
 * a write to the socket with other messages.
 */
const JOINED_BYTES_MAX = 16 * 1024;

/**
 * Reads a range, and ends the call with the response or the error.
 *
 * @param isConfirmed whether the call has already waited for its read index
 */
export function sendRange(
  member: MemberServices,
  call: UnaryCall,
  request: RangeRequest,
  isConfirmed = false,
): void {
  const reservation = newReservation(member, call);
  const response = member.reads.readRange(request, contextOf(call), { reservation, isConfirmed });
  void sendWhenReady(member, call, response.then(rangeMessage), reservation);
}

/** Runs a read-only transaction, and ends the call with the response or the error. */
export function sendReadTxn(member: MemberServices, call: UnaryCall, request: TxnRequest): void {
  const reservation = newReservation(member, call);
  const response = member.reads.readTxn(request, contextOf(call), reservation);
  void sendWhenReady(member, call, response.then(readTxnMessage), reservation);
}

/** Sends the response of a writing transaction for which `isLargeTxn` is true. */
export function sendWriteTxn(
  { member, clock }: ServiceDependencies,
  call: UnaryCall,
  response: TxnResponse,
): void {
  const message = runInSlices(writeTxnMessage(response), clock);
  void sendWhenReady(member, call, message, newReservation(member, call));
}

/** Waits for a deletion, and ends the call with the response or the error. */
export function sendDeleteRange(
  { member, clock }: ServiceDependencies,
  call: UnaryCall,
  deletion: Promise<DeleteRangeResponse>,
): void {
  const message = deletion.then((response) => runInSlices(deleteRangeMessage(response), clock));
  void sendWhenReady(member, call, message, newReservation(member, call));
}

/**
 * Sends an encoded response without waiting. If the response is large and the memory budget has
 * nothing to spare, this sends nothing and returns false.
 */
export function trySend(member: MemberServices, call: UnaryCall, response: Uint8Array): boolean {
  if (response.length <= SMALL_RESPONSE_BYTES || member.memory === undefined) {
    call.answer(response);
    return true;
  }

  const reservation = member.memory.responses.reservationFor(call.peer);
  if (!reservation.tryKeep(response.length)) return false;
  call.answerInParts({ size: response.length, parts: () => [response], room: reservation });
  return true;
}

/**
 * Reads a range in pieces, and yields the messages of RangeStream. All messages share one
 * reservation, so that the stream waits for memory only once.
 */
export async function* rangeStreamMessages(
  member: MemberServices,
  call: Call,
  request: RangeRequest,
): AsyncGenerator<Uint8Array | MessageInParts> {
  const reservation = newReservation(member, call);
  try {
    for await (const piece of member.reads.readRangeStream(request, contextOf(call), reservation)) {
      const message = rangeStreamMessage(piece);
      discardOnRelease(reservation, message);
      if (reservation !== undefined && needsMoreMemory(message, reservation)) {
        await reservation.take(member.reads.sendingBytes(), call);
      }

      if (reservation === undefined && message.size <= JOINED_BYTES_MAX) {
        yield joinParts(message);
      } else {
        yield { ...message, room: reservation };
      }
      // The transport has taken the piece, so return the memory that was kept for its key-values.
      reservation?.giveBack(reservation.keptBytes);
    }
  } finally {
    reservation?.release();
  }
}

/**
 * Waits for a response, and sends it whole or in parts. An error fails the call, so the returned
 * promise never rejects. The reservation is released here, or by the transport after the last
 * part.
 */
async function sendWhenReady(
  member: MemberServices,
  call: UnaryCall,
  response: Promise<ResponseInParts>,
  reservation: Reservation | undefined,
): Promise<void> {
  try {
    const message = await response;
    discardOnRelease(reservation, message);

    // The gRPC transport checks the size, too. But a call must not wait for memory only to fail
    // afterwards, and the gateway has the same limit.
    const tooLargeError = maybeTooLargeToSend(message.size);
    if (tooLargeError !== undefined) {
      message.discard?.();
      throw tooLargeError;
    }

    // A small response is sent whole, and needs no reservation.
    const wholeBytesMax = reservation === undefined ? JOINED_BYTES_MAX : SMALL_RESPONSE_BYTES;
    if (message.size <= wholeBytesMax) {
      const whole = joinParts(message);
      reservation?.release();
      call.answer(whole);
      return;
    }

    if (reservation !== undefined && needsMoreMemory(message, reservation)) {
      await reservation.take(Math.min(message.size, member.reads.sendingBytes()), call);
    }
    call.answerInParts({ ...message, room: reservation });
  } catch (error) {
    reservation?.release();
    call.fail(error);
  }
}

/** Creates an empty reservation for a call. Returns undefined if the member has no memory limit. */
function newReservation({ memory }: MemberServices, { peer }: Call): Reservation | undefined {
  return memory?.responses.reservationFor(peer);
}

/**
 * Discards a message when its reservation is released.
 *
 * A message pins the revision of its unsent key-values, and that pin delays compactions. The
 * reservation is released however the call ends. So a client that has gone delays no compaction,
 * whichever part it was reading.
 */
function discardOnRelease(reservation: Reservation | undefined, message: ResponseInParts): void {
  reservation?.whenReleased(() => message.discard?.());
}

/**
 * Whether a message must wait for more memory before it is sent. It need not wait if it exceeds the
 * bytes that its reservation already keeps by no more than a small response.
 */
function needsMoreMemory({ size }: MessageInParts, { keptBytes }: Reservation): boolean {
  return size - keptBytes > SMALL_RESPONSE_BYTES;
}
