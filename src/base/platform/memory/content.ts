/**
 * The bytes of one file in memory, stored in chunks. Only chunks that were written take memory. A
 * hole, or space that was allocated in advance, reads as zeros.
 *
 * Copies are copy-on-write: they share their chunks, so a copy costs one reference for each chunk.
 * Invariant: a `Content` changes only the chunks that it owns. Before it writes to a shared chunk,
 * it replaces the chunk by a private copy.
 */

/** The size of a page of `db`, so that writing a page copies no neighbouring page. */
const CHUNK_BYTES = 4096;

export class Content {
  /** The chunks in the order of the file. An undefined or missing chunk consists of zeros. */
  #chunks: (Uint8Array | undefined)[] = [];
  /** The indexes of the chunks that no copy shares. */
  #ownedIndexes = new Set<number>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** The memory of this file's chunks, including the shared chunks. */
  get usedBytes(): number {
    let count = 0;
    for (const chunk of this.#chunks) if (chunk !== undefined) count++;
    return count * CHUNK_BYTES;
  }

  /**
   * Fills `into`, and returns the number of bytes read, which is smaller only at the end of the
   * file.
   */
  read(into: Uint8Array, offset: number): number {
    const count = Math.max(0, Math.min(into.length, this.#size - offset));
    let done = 0;
    while (done < count) {
      const index = Math.floor((offset + done) / CHUNK_BYTES);
      const start = (offset + done) % CHUNK_BYTES;
      const length = Math.min(CHUNK_BYTES - start, count - done);
      const chunk = this.#chunks[index];
      if (chunk === undefined) into.fill(0, done, done + length);
      else if (length === CHUNK_BYTES) into.set(chunk, done);
      else into.set(chunk.subarray(start, start + length), done);
      done += length;
    }
    return count;
  }

  write(bytes: Uint8Array, offset: number): void {
    let done = 0;
    while (done < bytes.length) {
      const index = Math.floor((offset + done) / CHUNK_BYTES);
      const start = (offset + done) % CHUNK_BYTES;
      const length = Math.min(CHUNK_BYTES - start, bytes.length - done);
      this.#writableChunk(index).set(bytes.subarray(done, done + length), start);
      done += length;
    }
    if (bytes.length > 0) this.#size = Math.max(this.#size, offset + bytes.length);
  }

  /** Sets the size. Bytes that are cut off read as zeros if the file grows again. */
  resize(size: number): void {
    if (size < this.#size) this.#discardFrom(size);
    this.#size = size;
  }

  copy(): Content {
    const copy = new Content();
    copy.#chunks = this.#chunks.slice();
    copy.#size = this.#size;
    // All chunks are shared now, so this content must also copy a chunk before it changes it.
    this.#ownedIndexes = new Set();
    return copy;
  }

  #discardFrom(offset: number): void {
    const chunkCount = Math.ceil(offset / CHUNK_BYTES);
    for (const index of this.#ownedIndexes) {
      if (index >= chunkCount) this.#ownedIndexes.delete(index);
    }
    if (this.#chunks.length > chunkCount) this.#chunks.length = chunkCount;

    // Clear the rest of a chunk that is cut in the middle.
    const keptBytes = offset % CHUNK_BYTES;
    if (keptBytes > 0 && this.#chunks[chunkCount - 1] !== undefined) {
      this.#writableChunk(chunkCount - 1).fill(0, keptBytes);
    }
  }

  /** Returns a chunk that this content owns. It is created or copied first if necessary. */
  #writableChunk(index: number): Uint8Array {
    const chunk = this.#chunks[index];
    if (chunk !== undefined && this.#ownedIndexes.has(index)) return chunk;

    const ownChunk = chunk === undefined ? new Uint8Array(CHUNK_BYTES) : chunk.slice();
    // Fill any gap explicitly, because V8 makes an array with holes slow.
    while (this.#chunks.length < index) this.#chunks.push(undefined);
    this.#chunks[index] = ownChunk;
    this.#ownedIndexes.add(index);
    return ownChunk;
  }
}
