/**
 * The flow-control window for the data that a connection receives (RFC 9113, section 6.9), for
 * clients and servers.
 *
 * This window does not wait for anybody to consume the data: it is refilled whenever half of it is
 * used. Only the windows of the streams hold the other side back, so a stream that is not read
 * cannot block the other streams.
 */
import { DEFAULT_WINDOW_BYTES, FrameType } from "./frames.ts";
import type { Sender } from "./sender.ts";

type WindowUpdateWriter = Pick<Sender<unknown>, "writeNumberFrame">;

export class ConnectionWindow {
  readonly #windowBytes: number;
  readonly #sender: WindowUpdateWriter;

  /** The bytes that the other side may still send. */
  #remainingBytes = DEFAULT_WINDOW_BYTES;
  /** The bytes that were received since the last refill. */
  #usedBytes = 0;

  constructor(windowBytes: number, sender: WindowUpdateWriter) {
    this.#windowBytes = windowBytes;
    this.#sender = sender;
  }

  /** Enlarges the window from the protocol's default to its full size, which no setting can do. */
  open(): void {
    const increment = this.#windowBytes - DEFAULT_WINDOW_BYTES;
    if (increment > 0) this.#grant(increment);
  }

  /** Counts the payload of a received DATA frame. Returns false if it exceeds the window. */
  consume(payloadBytes: number): boolean {
    if (payloadBytes > this.#remainingBytes) return false;
    this.#remainingBytes -= payloadBytes;
    this.#usedBytes += payloadBytes;

    if (this.#usedBytes * 2 >= this.#windowBytes) {
      this.#grant(this.#usedBytes);
      this.#usedBytes = 0;
    }
    return true;
  }

  #grant(increment: number): void {
    this.#sender.writeNumberFrame(FrameType.windowUpdate, 0, increment);
    this.#remainingBytes += increment;
  }
}
