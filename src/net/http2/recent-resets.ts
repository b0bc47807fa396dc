/**
 * Remembers the streams that this side has reset while the other side was still sending.
 *
 * A frame on a closed stream is normally an error. But the other side may have sent frames before
 * it learned of the reset, and these frames must be ignored (RFC 9113, section 5.1). Only the most
 * recent resets are remembered, so that the memory is bounded.
 */
const REMEMBERED_RESETS_MAX = 256;

export class RecentResets {
  /** A ring buffer, which grows until it is full. */
  readonly #streamIds: number[] = [];
  #nextSlot = 0;
  /** The highest stream ID that the ring has dropped, or 0. */
  #highestForgottenId = 0;

  add(streamId: number): void {
    if (this.#streamIds.length === REMEMBERED_RESETS_MAX) {
      const forgottenId = this.#streamIds[this.#nextSlot]!;
      this.#highestForgottenId = Math.max(this.#highestForgottenId, forgottenId);
    }
    this.#streamIds[this.#nextSlot] = streamId;
    this.#nextSlot = (this.#nextSlot + 1) % REMEMBERED_RESETS_MAX;
  }

  /** Returns whether the stream is among the remembered resets. A server uses this strict check. */
  has(streamId: number): boolean {
    return this.#streamIds.includes(streamId);
  }

  /** Like `has`, but also true if the reset may have been forgotten. A client uses this check. */
  mayHaveHad(streamId: number): boolean {
    return streamId <= this.#highestForgottenId || this.has(streamId);
  }
}
