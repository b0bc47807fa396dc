/**
 * A first-in, first-out queue that may grow long. A plain array is not suitable, because
 * `Array.shift` moves all remaining items once the array has about ten thousand.
 */

/**
 * The empty slots at the front are removed when there are at least this many, and they make up half
 * of the array.
 */
const EMPTY_SLOTS_MIN = 1_024;

export class Fifo<Item extends object> {
  /** The items, oldest first. The slots before `#head` are empty. */
  #items: (Item | undefined)[] = [];
  #head = 0;

  get size(): number {
    return this.#items.length - this.#head;
  }

  /** The oldest item. */
  get first(): Item | undefined {
    return this.#items[this.#head];
  }

  push(item: Item): void {
    this.#items.push(item);
  }

  /** Removes and returns the oldest item. */
  shift(): Item | undefined {
    const item = this.#items[this.#head];
    if (item === undefined) return undefined;
    this.#items[this.#head] = undefined;
    this.#head++;

    if (this.#head === this.#items.length) {
      this.clear();
    } else if (this.#head >= EMPTY_SLOTS_MIN && this.#head * 2 >= this.#items.length) {
      this.#items = this.#items.slice(this.#head);
      this.#head = 0;
    }
    return item;
  }

  /** Removes all items for which `isKept` returns false. */
  keep(isKept: (item: Item) => boolean): void {
    this.#items = this.#items.filter((item) => item !== undefined && isKept(item));
    this.#head = 0;
  }

  clear(): void {
    this.#items = [];
    this.#head = 0;
  }
}
