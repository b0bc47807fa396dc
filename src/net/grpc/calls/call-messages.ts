/**
 * A bidirectional call as its handler sees it. This class counts the messages in both directions,
 * and drops the messages that the handler sends after the end of the call.
 */
import type { MessageCounters, MessagePieces, MessageStream, RepeatMessages } from "../handler.ts";

/** What `CallMessages` needs of its call. */
export interface StreamingCall {
  readonly isRunning: boolean;
  /** Ends the call: successfully if `error` is undefined, and otherwise with that error. */
  endStream(error: unknown): void;
  /** Pauses or resumes the delivery of the client's messages. */
  setInputPaused(isPaused: boolean): void;
}

/** The sending half of a `MessageStream`. `CallOutput` implements it. */
export type MessageSender = Pick<
  MessageStream,
  | "send"
  | "sendPieces"
  | "sendLarge"
  | "mayQueue"
  | "sendRepeatable"
  | "isCongested"
  | "raiseQueueMark"
>;

const ignore = (): void => undefined;

/** A server may have many thousands of streams, so this class creates no closures. */
export class CallMessages implements MessageStream {
  onMessage: (message: Uint8Array) => void = ignore;
  onEnd: () => void = ignore;
  onDrain: () => void = ignore;
  onClose: () => void = ignore;

  readonly #call: StreamingCall;
  readonly #sender: MessageSender;
  readonly #counters: MessageCounters | undefined;
  #hasDeliveredEnd = false;

  constructor(call: StreamingCall, sender: MessageSender, counters: MessageCounters | undefined) {
    this.#call = call;
    this.#sender = sender;
    this.#counters = counters;
  }

  // ---- What the handler uses. `MessageStream` explains these members.

  send(message: Uint8Array): boolean {
    if (!this.#call.isRunning) return false;
    this.#counters?.sent.add(1);
    return this.#sender.send(message);
  }

  sendPieces(head: Uint8Array, body: Uint8Array): boolean {
    if (!this.#call.isRunning) return false;
    this.#counters?.sent.add(1);
    return this.#sender.sendPieces(head, body);
  }

  sendLarge(head: Uint8Array, pieces: readonly Uint8Array[]): boolean {
    if (!this.#call.isRunning) return false;
    this.#counters?.sent.add(1);
    return this.#sender.sendLarge(head, pieces);
  }

  sendRepeatable(messages: readonly MessagePieces[], repeat: RepeatMessages): boolean {
    if (!this.#call.isRunning) return false;
    this.#counters?.sent.add(messages.length);
    return this.#sender.sendRepeatable(messages, repeat);
  }

  mayQueue(bytes: number): boolean {
    return this.#sender.mayQueue(bytes);
  }

  get isCongested(): boolean {
    return this.#sender.isCongested;
  }

  raiseQueueMark(bytes: number): void {
    this.#sender.raiseQueueMark(bytes);
  }

  end(error?: unknown): void {
    this.#call.endStream(error);
  }

  pause(): void {
    this.#call.setInputPaused(true);
  }

  resume(): void {
    this.#call.setInputPaused(false);
  }

  // ---- What the call uses.

  /** Passes a message from the client to the handler. */
  deliver(message: Uint8Array): void {
    this.#counters?.received.add(1);
    this.onMessage(message);
  }

  /** Tells the handler that the client has finished sending. Only the first use has an effect. */
  deliverEnd(): void {
    if (this.#hasDeliveredEnd) return;
    this.#hasDeliveredEnd = true;
    this.onEnd();
  }

  /** Tells the handler that the call has ended. */
  deliverClose(): void {
    this.onClose();
  }
}
