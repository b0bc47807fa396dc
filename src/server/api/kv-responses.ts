/** Sends answers that may have many pairs: small ones as one message, large ones in parts. */
import type { MessageInParts, UnaryCall } from "../../net/grpc/handler.js";
import type { Clock } from "../../base/platform/clock.js";
import { runInSlices } from "../../base/platform/slices.js";
import {
  writeTxnMessage,
  deleteRangeMessage,
  rangeMessage,
  readTxnMessage,
} from "../../base/proto/fast/large-responses.js";
import type { DeleteRangeResponse, TxnResponse } from "../../base/proto/generated/etcdserverpb/kv.js";
import type { EncodedRangeResponse, EncodedTxnResponse } from "../member/contract.js";

/** Messages up to this size are joined, so that they share a write with others. */
const JOINED_BYTES_MAX = 16 * 1024;

export function sendRange(call: UnaryCall, answer: Promise<EncodedRangeResponse>): void {
  send(call, answer.then(rangeMessage));
}

export function sendReadTxn(call: UnaryCall, answer: Promise<EncodedTxnResponse>): void {
  send(call, answer.then(readTxnMessage));
}

/** @param answer one for which `isLargeTxn` is true */
export function sendWriteTxn(call: UnaryCall, answer: TxnResponse, clock: Clock): void {
  send(call, runInSlices(writeTxnMessage(answer), clock));
}

export function sendDeleteRange(call: UnaryCall, answer: Promise<DeleteRangeResponse>, clock: Clock): void {
  send(
    call,
    answer.then((response) => runInSlices(deleteRangeMessage(response), clock)),
  );
}

function send(call: UnaryCall, message: Promise<MessageInParts>): void {
  message
    .then((found) => {
      if (found.size > JOINED_BYTES_MAX) call.answerInParts(found);
      else call.answer(joined(found));
    })
    .catch((error: unknown) => call.fail(error));
}

function joined(message: MessageInParts): Uint8Array {
  const whole = new Uint8Array(message.size);
  let at = 0;
  for (const part of message.parts()) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}
