/** Bounds the memory for the history of a key, which can have millions of versions. */
import { mebibytes } from "../../base/units.ts";

const ITEMS_MAX = 50_000;
const BYTES_MAX = mebibytes(48);

/** A list that keeps the newest items that fit into the limits, and always the newest item. */
export class NewestItems<Item> {
  /** The items, oldest first. */
  readonly items: Item[] = [];
  /** The newest item that was dropped to save memory. */
  lastOmitted: Item | undefined;
  readonly #bytesOf: (item: Item) => number;
  #bytes = 0;

  constructor(bytesOf: (item: Item) => number) {
    this.#bytesOf = bytesOf;
  }

  push(item: Item): void {
    const { items } = this;
    items.push(item);
    this.#bytes += this.#bytesOf(item);
    while (items.length > ITEMS_MAX || (this.#bytes > BYTES_MAX && items.length > 1)) {
      // A tenth is dropped at once, because each removal moves all remaining items.
      const omitted = items.splice(0, Math.ceil(items.length / 10));
      for (const old of omitted) this.#bytes -= this.#bytesOf(old);
      this.lastOmitted = omitted.at(-1);
    }
  }

  /** Removes the newest items for as long as they match. */
  popWhile(matches: (item: Item) => boolean): void {
    while (this.items.length > 0 && matches(this.items.at(-1)!)) {
      this.#bytes -= this.#bytesOf(this.items.pop()!);
    }
  }
}
