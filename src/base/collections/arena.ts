/**
 * Allocates many small byte arrays as views of a few large buffers, called chunks. An array with
 * its own buffer takes about 500 ns to create, and more time to collect. A view of a shared chunk
 * takes a fifth of that, including a copy of its content.
 *
 * The arrays never overlap, and an arena never reuses them. A chunk stays in memory as long as any
 * of its arrays does. So use one arena for arrays with a similar lifetime, such as the entries of a
 * log, the changes of a transaction, or the responses of one event loop iteration.
 */

const CHUNK_BYTES = 65_536;
/** A larger array gets its own buffer, because it could waste much space at the end of a chunk. */
const SHARED_BYTES_MAX = 8192;

export class Arena {
  /** The chunk that is being filled. It is created at the first allocation. */
  #chunk: Uint8Array | undefined;
  #usedBytes = 0;

  /** Returns an array that is filled with zeros. */
  take(size: number): Uint8Array {
    if (size > SHARED_BYTES_MAX) return new Uint8Array(size);
    const start = this.#reserve(size);
    return this.#chunk!.subarray(start, start + size);
  }

  /** Returns a copy of `bytes[start, end)`. */
  copy(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array {
    const copy = this.take(end - start);
    const isWholeArray = start === 0 && end === bytes.length;
    copy.set(isWholeArray ? bytes : bytes.subarray(start, end));
    return copy;
  }

  /**
   * Returns the offset of `size` unused bytes in `#chunk`. It begins a new chunk if they do not
   * fit.
   */
  #reserve(size: number): number {
    let start = this.#usedBytes;
    if (this.#chunk === undefined || start + size > CHUNK_BYTES) {
      this.#chunk = new Uint8Array(CHUNK_BYTES);
      start = 0;
    }
    this.#usedBytes = start + size;
    return start;
  }
}
