/**
 * Injects faults into bidirectional streams. On a stream of lease renewals, each request counts as
 * a call. On a watch stream, the whole stream does:
 *
 * | effect        | lease renewals               | watches                      |
 * | ------------- | ---------------------------- | ---------------------------- |
 * | reject        | a request ends the stream    | the stream is not opened     |
 * | delay         | each request is delayed      | each response is delayed     |
 * | lose-response | a response breaks the stream | a response breaks the stream |
 *
 * The messages of a stream keep their order, so a message also waits behind a delayed message.
 */
import { concatBytes } from "../../base/binary/bytes.ts";
import type { Call, MessagePieces, MessageStream } from "../../net/grpc/handler.ts";
import { KEEP_ALIVE_PATH } from "../leases/lease-holders.ts";
import { overriding } from "../overriding.ts";
import type { Delays } from "../time/delays.ts";
import type { ActiveFaults, FaultEffect } from "./active-faults.ts";

export function serveBidirectional(
  faults: ActiveFaults,
  path: string,
  handle: (stream: MessageStream, call: Call) => void,
  stream: MessageStream,
  call: Call,
): void {
  const isRenewalStream = path === KEEP_ALIVE_PATH;
  if (!isRenewalStream) {
    const effect = faults.takeEffect(path, ({ kind }) => kind === "reject");
    if (effect?.kind === "reject") throw effect.error;
  }

  const affectsResponses = ({ kind }: FaultEffect): boolean =>
    kind === "lose-response" || (kind === "delay" && !isRenewalStream);
  const responseQueue = new MessageQueue(faults.delays, stream, call);
  const faultyStream = withFaultyResponses(stream, responseQueue, () =>
    faults.takeEffect(path, affectsResponses),
  );
  handle(faultyStream, call);
  if (call.signal.aborted) return;

  const removeStream = faults.addStream(path, (error) => stream.end(error));
  call.signal.addEventListener("abort", removeStream, { once: true });
  if (isRenewalStream) interceptRequests(faults, path, stream, call);
}

/** Delays or rejects the requests of a stream whose handler has already set its callbacks. */
function interceptRequests(
  faults: ActiveFaults,
  path: string,
  stream: MessageStream,
  call: Call,
): void {
  const requestQueue = new MessageQueue(faults.delays, stream, call);
  const { onMessage, onEnd } = stream;
  stream.onMessage = (request) => {
    // The request's bytes are only valid during this call.
    const requestCopy = Uint8Array.from(request);
    const effect = faults.takeEffect(path, ({ kind }) => kind !== "lose-response");
    requestQueue.add(effect, () => onMessage(requestCopy));
  };
  stream.onEnd = () => requestQueue.add(undefined, onEnd);
}

/** Returns a stream that asks `takeEffect` for a fault each time that the handler sends on it. */
function withFaultyResponses(
  stream: MessageStream,
  queue: MessageQueue,
  takeEffect: () => FaultEffect | undefined,
): MessageStream {
  const send = (messages: readonly MessagePieces[], sendDirectly: () => boolean): boolean => {
    const effect = takeEffect();
    if (effect === undefined && queue.isEmpty) return sendDirectly();
    const copies = messages.map((pieces) => concatBytes(pieces));
    queue.add(effect, () => {
      for (const message of copies) stream.send(message);
    });
    return true;
  };
  return overriding(stream, {
    send: (message) => send([[message]], () => stream.send(message)),
    sendPieces: (head, body) => send([[head, body]], () => stream.sendPieces(head, body)),
    sendLarge: (head, pieces) => send([[head, ...pieces]], () => stream.sendLarge(head, pieces)),
    sendRepeatable: (messages, repeat) =>
      send(messages, () => stream.sendRepeatable(messages, repeat)),
  });
}

interface QueuedMessage {
  /** Whether the message's own delay is over. It may still wait behind an earlier message. */
  isDue: boolean;
  readonly deliver: () => void;
}

/** Holds the delayed messages of one direction of a stream, and delivers them in their order. */
class MessageQueue {
  readonly #delays: Delays;
  readonly #stream: MessageStream;
  readonly #call: Call;
  readonly #messages: QueuedMessage[] = [];

  constructor(delays: Delays, stream: MessageStream, call: Call) {
    this.#delays = delays;
    this.#stream = stream;
    this.#call = call;
  }

  get isEmpty(): boolean {
    return this.#messages.length === 0;
  }

  /**
   * Calls `deliver` after the message's delay, if it has one, and after all earlier messages. An
   * effect other than a delay ends the stream instead.
   */
  add(effect: FaultEffect | undefined, deliver: () => void): void {
    if (effect !== undefined && effect.kind !== "delay") {
      this.#stream.end(effect.error);
      return;
    }

    const message: QueuedMessage = { isDue: false, deliver };
    this.#messages.push(message);
    const onDue = (): void => {
      message.isDue = true;
      this.#deliverDueMessages();
    };
    if (effect === undefined) {
      onDue();
    } else {
      // When a test calls `reset`, all delays are aborted, but streams stay open. So the message is
      // also delivered if its delay is aborted.
      this.#delays.add(effect.ms, onDue, onDue);
    }
  }

  #deliverDueMessages(): void {
    while (this.#messages[0]?.isDue === true && !this.#call.signal.aborted) {
      const message = this.#messages.shift()!;
      message.deliver();
    }
  }
}
