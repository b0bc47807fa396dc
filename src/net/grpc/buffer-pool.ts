/**
 * A pool of output buffers shared by all connections, so that idle connections hold none.
 *
 * Invariant: it keeps at most `BUFFERS_MAX` buffers, none larger than `bytesMax`.
 */

/** About the number of connections that write in one turn of the event loop. */
const BUFFERS_MAX = 32;

/** Buffer sizes are this times a power of two, so that they can be reused for other messages. */
const UNIT_BYTES = 4_096;

export class BufferPool {
  readonly #bytesMax: number;
  readonly #buffers: Uint8Array[] = [];

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Returns a buffer of at least this size. */
  take(bytesMin: number): Uint8Array {
    const kept = this.#buffers.pop();
    if (kept !== undefined && kept.length >= bytesMin) return kept;
    let size = UNIT_BYTES;
    while (size < bytesMin) size *= 2;
    return new Uint8Array(size);
  }

  /** Returns a buffer to the pool. `view` must start at its beginning. */
  give(view: Uint8Array): void {
    const { buffer } = view;
    if (this.#buffers.length >= BUFFERS_MAX || buffer.byteLength > this.#bytesMax) return;
    this.#buffers.push(new Uint8Array(buffer));
  }
}
