/**
 * Wraps a `MessageInParts`, which is a large response that is generated while it is sent, and
 * observes how far the client has read. gRPC calls and the JSON gateway both use it, for two
 * purposes:
 *
 * - Progress must be reported to the message's reservation in the server's memory budget. Otherwise
 *   the client seems to have stalled, and the budget may revoke the reservation.
 * - The call must learn how the sending has ended and how much was sent, to record the client's
 *   usage (`CallMeter`).
 */
import { PROGRESS_BYTES } from "../../base/platform/byte-budget.ts";
import type { MessageInParts } from "./handler.ts";
import { GrpcStatus } from "./status.ts";

const NO_BYTES = new Uint8Array(0);
const DONE = { done: true, value: undefined } as const;

/**
 * Parts are cut to this size. A part may have megabytes, and a slow client would seem to make no
 * progress while it reads so much.
 */
const PART_BYTES_MAX = 2 * PROGRESS_BYTES;

/** The call that sends a message in parts. */
export interface PartsSender {
  /**
   * Called after `onEnded` if the client does not read, and other calls need the message's memory.
   * The call must then end its stream.
   */
  onStalled(): void;
  /** Called before `onEnded` if the next part could not be generated. */
  onFailed?(error: unknown): void;
  /** Called once, when the sending has ended. `status` is `OK` if all parts were sent. */
  onEnded(status: number, sentBytes: number): void;
}

/** An iterator over the parts. Its reader must call `return` at the end, even after the last part. */
export class OutgoingParts implements MessageInParts, IterableIterator<Uint8Array> {
  readonly size: number;
  readonly #reservation: MessageInParts["room"];
  readonly #sender: PartsSender;
  /** The iterator of the wrapped message. Undefined after the end. */
  #source: Iterator<Uint8Array> | undefined;
  /** What is left of the source's current part. */
  #restOfPart: Uint8Array = NO_BYTES;
  #sentBytes = 0;

  constructor(message: MessageInParts, sender: PartsSender) {
    this.size = message.size;
    this.#reservation = message.room;
    this.#sender = sender;
    this.#source = message.parts()[Symbol.iterator]();
    message.room?.watchClient(() => {
      this.#end(GrpcStatus.resourceExhausted);
      sender.onStalled();
    });
  }

  parts(): this {
    return this;
  }

  [Symbol.iterator](): this {
    return this;
  }

  next(): IteratorResult<Uint8Array> {
    if (this.#restOfPart.length === 0) {
      const next = this.#readSource();
      if (next.done === true) return DONE;
      this.#restOfPart = next.value;
    }

    let value = this.#restOfPart;
    if (value.length <= PART_BYTES_MAX) {
      this.#restOfPart = NO_BYTES;
    } else {
      this.#restOfPart = value.subarray(PART_BYTES_MAX);
      value = value.subarray(0, PART_BYTES_MAX);
    }

    this.#sentBytes += value.length;
    this.#reservation?.onProgress(value.length);
    return { done: false, value };
  }

  /** Ends the sending. It counts as canceled unless all bytes have been taken. */
  return(): IteratorResult<Uint8Array> {
    const isComplete = this.#sentBytes === this.size;
    // Asking for one more part lets the source reuse its last buffer.
    if (isComplete) this.#source?.next();
    this.#end(isComplete ? GrpcStatus.ok : GrpcStatus.cancelled);
    return DONE;
  }

  #readSource(): IteratorResult<Uint8Array> {
    try {
      return this.#source?.next() ?? DONE;
    } catch (error) {
      this.#sender.onFailed?.(error);
      this.#end(GrpcStatus.internal);
      throw error;
    }
  }

  #end(status: number): void {
    if (this.#source === undefined) return;
    this.#source = undefined;
    this.#restOfPart = NO_BYTES;
    this.#reservation?.unwatchClient();
    this.#sender.onEnded(status, this.#sentBytes);
  }
}
