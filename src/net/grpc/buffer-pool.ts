/**
 * A pool of output buffers shared by all connections, so that idle connections hold none.
 *
 * Invariant: it keeps at most `BUFFERS_MAX` buffers, none larger than `bytesMax`.
 */

/** This is about the number of connections that write in one event loop iteration. */
const BUFFERS_MAX = 32;

/** A buffer's size is this times a power of two, so that the buffer also fits other output. */
const UNIT_BYTES = 4_096;

export class BufferPool {
  readonly #bytesMax: number;
  readonly #buffers: Uint8Array[] = [];

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Returns a buffer of at least this size. A pooled buffer that is too small is discarded. */
  take(bytesMin: number): Uint8Array {
    const pooled = this.#buffers.pop();
    if (pooled !== undefined && pooled.length >= bytesMin) return pooled;
    let size = UNIT_BYTES;
    while (size < bytesMin) size *= 2;
    return new Uint8Array(size);
  }

  /** Returns a buffer to the pool. `view` must start at the beginning of that buffer. */
  give(view: Uint8Array): void {
    const { buffer } = view;
    if (this.#buffers.length >= BUFFERS_MAX || buffer.byteLength > this.#bytesMax) return;
    this.#buffers.push(new Uint8Array(buffer));
  }
}
