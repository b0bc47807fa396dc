/**
 * Stores a size in bytes for each key, under the key's row number in the key index. All sizes are 0
 * at first.
 *
 * The sizes are kept in blocks, because growing one array for millions of keys would block the
 * event loop.
 */

const ROWS_PER_BLOCK = 16_384;

export class SizesByRow {
  readonly #blocks: (Uint32Array | undefined)[] = [];

  get(row: number): number {
    return this.#blocks[Math.floor(row / ROWS_PER_BLOCK)]?.[row % ROWS_PER_BLOCK] ?? 0;
  }

  /** Sets the size of a row, and returns the size that it had before. */
  exchange(row: number, bytes: number): number {
    const blockNumber = Math.floor(row / ROWS_PER_BLOCK);
    let block = this.#blocks[blockNumber];
    if (block === undefined) {
      block = new Uint32Array(ROWS_PER_BLOCK);
      this.#blocks[blockNumber] = block;
    }
    const previousBytes = block[row % ROWS_PER_BLOCK]!;
    block[row % ROWS_PER_BLOCK] = bytes;
    return previousBytes;
  }
}
