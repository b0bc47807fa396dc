/**
 * The merge step of `KeySorter`, the external merge sort for the keys of a database. Each sorted
 * list, or run (`key-run.ts`), has a reader. This binary min-heap orders the readers by their
 * current keys.
 */
import type { KeyRunReader } from "./key-run.ts";

export class RunReaderHeap {
  /** The children of the reader at `i` are at `2i + 1` and `2i + 2`. */
  readonly #readers: KeyRunReader[] = [];

  /** The reader with the smallest current key, or undefined if all runs have ended. */
  get top(): KeyRunReader | undefined {
    return this.#readers[0];
  }

  /** Adds a reader that stands on a key. */
  add(reader: KeyRunReader): void {
    const readers = this.#readers;
    let at = readers.length;
    readers.push(reader);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (readers[parent]!.compare(reader) <= 0) break;
      readers[at] = readers[parent]!;
      at = parent;
    }
    readers[at] = reader;
  }

  /**
   * Moves the top reader to its next key, and restores the order of the heap. If it returns a
   * promise, await that before reading `top`.
   */
  advance(): Promise<void> | undefined {
    const hasMoved = this.#readers[0]!.next();
    if (!hasMoved) return this.#loadTopBlock();
    this.#siftDownTop();
    return undefined;
  }

  /** Loads the next block of the top reader, or removes that reader if its run has ended. */
  async #loadTopBlock(): Promise<void> {
    const hasBlock = await this.#readers[0]!.load();
    if (!hasBlock) {
      const lastReader = this.#readers.pop()!;
      if (this.#readers.length === 0) return;
      this.#readers[0] = lastReader;
    }
    this.#siftDownTop();
  }

  #siftDownTop(): void {
    const readers = this.#readers;
    const reader = readers[0]!;
    let at = 0;
    for (;;) {
      let child = at * 2 + 1;
      if (child >= readers.length) break;
      const isRightSmaller =
        child + 1 < readers.length && readers[child + 1]!.compare(readers[child]!) < 0;
      if (isRightSmaller) child++;

      if (reader.compare(readers[child]!) <= 0) break;
      readers[at] = readers[child]!;
      at = child;
    }
    readers[at] = reader;
  }
}
