/**
 * Cursors with which `walnut diff` and `walnut import` walk through two sorted lists in step, as in
 * a merge join. Each list arrives in batches from an async generator. A cursor needs a promise only
 * for each batch, not for each item.
 */

/** Steps through the items of all batches. No batch may be empty. */
export class BatchCursor<Item> {
  readonly #batches: AsyncGenerator<readonly Item[]>;
  #batch: readonly Item[] = [];
  #at = 0;

  private constructor(batches: AsyncGenerator<readonly Item[]>) {
    this.#batches = batches;
  }

  /** Reads the first batch, and returns a cursor on its first item. */
  static async open<Item>(batches: AsyncGenerator<readonly Item[]>): Promise<BatchCursor<Item>> {
    const cursor = new BatchCursor(batches);
    await cursor.#load();
    return cursor;
  }

  /** The current item, or undefined at the end of the list. */
  get item(): Item | undefined {
    return this.#batch[this.#at];
  }

  /** Moves to the next item. If it returns a promise, await that before reading `item`. */
  advance(): Promise<void> | undefined {
    this.#at++;
    return this.#at < this.#batch.length ? undefined : this.#load();
  }

  async close(): Promise<void> {
    await this.#batches.return(undefined);
  }

  async #load(): Promise<void> {
    // Release the old batch first, because the next batch needs its memory.
    this.#batch = [];
    const { done, value } = await this.#batches.next();
    this.#batch = done === true ? [] : value;
    this.#at = 0;
  }
}

/**
 * Advances the cursor whose current item is smaller, or both cursors if their items are equal. If
 * it returns a promise, await that before reading the items.
 *
 * @param order Negative if the left item is smaller, positive if the right item is, and otherwise 0.
 */
export function advanceCursors(
  left: BatchCursor<unknown>,
  right: BatchCursor<unknown>,
  order: number,
): Promise<unknown> | undefined {
  const loadingLeft = order <= 0 ? left.advance() : undefined;
  const loadingRight = order >= 0 ? right.advance() : undefined;
  if (loadingLeft === undefined || loadingRight === undefined) return loadingLeft ?? loadingRight;
  return Promise.all([loadingLeft, loadingRight]);
}
