/**
 * A pool of large buffers that their users have returned. The system takes longer to provide new
 * memory than a user takes to fill it, and many new buffers cause full garbage collections.
 *
 * The pool holds its buffers weakly, so a buffer takes memory only as long as it would as garbage.
 */

/**
 * Sizes are rounded up to one of 2^3 steps between two powers of two, so that similar requests
 * share buffers.
 */
const STEP_BITS = 3;
const SPARES_PER_SIZE_MAX = 64;

export class RecycledBuffers {
  readonly #sparesBySize = new Map<number, WeakRef<Uint8Array>[]>();

  /** Returns a buffer of at least `bytesMin` bytes. It may still have the content of an earlier use. */
  take(bytesMin: number): Uint8Array {
    const size = roundUpToStep(bytesMin);
    const spares = this.#sparesBySize.get(size) ?? [];
    while (spares.length > 0) {
      const spare = spares.pop()!.deref();
      if (spare !== undefined) return spare;
    }
    return new Uint8Array(size);
  }

  /** Returns a buffer from `take` to the pool. No view of the buffer may be used afterwards. */
  give(buffer: Uint8Array): void {
    const spares = this.#sparesBySize.getOrInsert(buffer.length, []);
    if (spares.length < SPARES_PER_SIZE_MAX) spares.push(new WeakRef(buffer));
  }
}

function roundUpToStep(bytes: number): number {
  const step = 2 ** Math.max(0, 31 - Math.clz32(bytes) - STEP_BITS);
  return Math.ceil(bytes / step) * step;
}
