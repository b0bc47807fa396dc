/** Splits the input of a connection into frames, for the server's side and for the client's. */
import { DEFAULT_FRAME_BYTES_MAX, FRAME_HEADER_BYTES, frameLengthAt } from "./frames.ts";
import { PartialFrame } from "./partial-frame.ts";

/** `split` calls `mustPause` after this many frames. A frame that opens a stream takes up to 50 µs. */
const FRAMES_PER_PAUSE_CHECK = 32;

/** The connection that gets the frames. A frame begins at `at`, and its payload has `length` bytes. */
export interface FrameReceiver {
  /** Whether the connection has ended, so that the rest of the input is ignored. */
  hasFailed(): boolean;
  onFrame(bytes: Uint8Array, at: number, length: number): void;
  /** Must end the connection. Only the header of the frame is certain to be in `bytes`. */
  onOversizedFrame(bytes: Uint8Array, at: number, length: number): void;
  /** Called when the input ends inside a frame that it has begun. */
  onPartialFrame?(): void;
  mustPause?(): boolean;
}

export class FrameSplitter {
  readonly #receiver: FrameReceiver;
  readonly #partialFrame = new PartialFrame();

  constructor(receiver: FrameReceiver) {
    this.#receiver = receiver;
  }

  /** Whether a frame has begun, and the rest of it has not arrived. */
  get isInFrame(): boolean {
    return !this.#partialFrame.isEmpty;
  }

  /**
   * Passes on the frames in the input from `start` on, which may begin and end anywhere in a frame.
   *
   * @returns the offset up to which the input is processed. It is less than `bytes.length` if the
   *   receiver has requested a pause, and the caller must then pass the rest again.
   */
  split(bytes: Uint8Array, start: number): number {
    const receiver = this.#receiver;
    let at = this.isInFrame ? this.#continuePartialFrame(bytes, start) : start;

    // Read the complete frames in place, without a copy.
    let frameCount = 0;
    while (!receiver.hasFailed() && bytes.length - at >= FRAME_HEADER_BYTES) {
      frameCount++;
      const mayPause = frameCount % FRAMES_PER_PAUSE_CHECK === 0;
      if (mayPause && receiver.mustPause?.() === true) return at;

      const length = frameLengthAt(bytes, at);
      if (length > DEFAULT_FRAME_BYTES_MAX) {
        receiver.onOversizedFrame(bytes, at, length);
        return bytes.length;
      }
      const end = at + FRAME_HEADER_BYTES + length;
      if (end > bytes.length) break;
      receiver.onFrame(bytes, at, length);
      at = end;
    }

    if (!receiver.hasFailed() && at < bytes.length) {
      this.#partialFrame.begin(bytes, at);
      receiver.onPartialFrame?.();
    }
    return bytes.length;
  }

  /** Discards an incomplete frame. */
  clear(): void {
    this.#partialFrame.clear();
  }

  /**
   * Adds input to the incomplete frame, and passes it on if it is complete. Returns the next
   * offset.
   */
  #continuePartialFrame(bytes: Uint8Array, at: number): number {
    const next = this.#partialFrame.append(bytes, at);
    const { payloadLength } = this.#partialFrame;
    if (payloadLength > DEFAULT_FRAME_BYTES_MAX) {
      this.#receiver.onOversizedFrame(this.#partialFrame.receivedBytes, 0, payloadLength);
      return bytes.length;
    }

    const frame = this.#partialFrame.maybeTake();
    if (frame !== undefined) this.#receiver.onFrame(frame, 0, payloadLength);
    return next;
  }
}
