/**
 * Remembers where the keys of a bucket were last found in its B+tree, so that a key that is read
 * again is found without descending the tree.
 *
 * A position consists of a page's id, the `serial` of that page object, and an index in it. A
 * serial is a number that identifies one page object in memory, which an id cannot do, because ids
 * are reused. A position is valid only while the cache has the same object under that id, and the
 * object has the key at that index. The caller gives each key a number, which selects a slot. If
 * several keys share a slot, the last position wins. So the table has a fixed maximum size, and
 * nothing has to be removed.
 *
 * The price is that a value may come from a leaf of an earlier version of the database, which stays
 * in memory while that version can be read. So the cache may be used only for keys whose value
 * never changes while they exist, and only by callers who know that the key exists.
 *
 * A search in a tree of 100,000 keys reads about twelve memory locations that are in no CPU cache,
 * and a lookup by position five. These cache misses are most of the cost of a get. Measure with
 * `npm run bench -- --only one-member`.
 */

/** The number of slots is a power of two between these limits. */
const SLOTS_MAX = 1 << 18;
const SLOTS_MIN = 1 << 10;
/**
 * A slot has a page id, a serial and an index. A fourth word is unused, so that no slot crosses a
 * line of the CPU cache.
 */
const SLOT_WORDS = 4;
const PAGE = 0;
const SERIAL = 1;
const INDEX = 2;

export class KeyPositionCache {
  /** A slot without a position has page 0, which is never in the page cache. */
  #slots = new Int32Array(SLOTS_MIN * SLOT_WORDS);

  /** Returns the id of the page in which the key with this number was last found; 0 for none. */
  pageOf(keyNumber: number): number {
    return this.#slots[this.#slotOf(keyNumber) + PAGE]!;
  }

  /** Whether the key with this number was last found in the page object with this serial. */
  isInPageObject(keyNumber: number, serial: number): boolean {
    // A slot keeps only the lowest 32 bits of a serial.
    return this.#slots[this.#slotOf(keyNumber) + SERIAL] === (serial | 0);
  }

  /** Returns the index at which the key with this number was last found. */
  indexOf(keyNumber: number): number {
    return this.#slots[this.#slotOf(keyNumber) + INDEX]!;
  }

  /** Records where the key with this number was found. */
  set(keyNumber: number, page: number, serial: number, index: number): void {
    const slotCount = this.#slots.length / SLOT_WORDS;
    if (keyNumber >= slotCount && slotCount < SLOTS_MAX) this.#grow(keyNumber);
    const at = this.#slotOf(keyNumber);
    this.#slots[at + PAGE] = page;
    this.#slots[at + SERIAL] = serial;
    this.#slots[at + INDEX] = index;
  }

  /** Returns the index in `#slots` of the first word of a key's slot. */
  #slotOf(keyNumber: number): number {
    return (keyNumber & (this.#slots.length / SLOT_WORDS - 1)) * SLOT_WORDS;
  }

  /**
   * Grows until this number has a slot of its own, or to the limit. All positions are discarded,
   * because their slots change.
   */
  #grow(keyNumber: number): void {
    let slots = this.#slots.length / SLOT_WORDS;
    while (slots <= keyNumber && slots < SLOTS_MAX) slots *= 2;
    this.#slots = new Int32Array(slots * SLOT_WORDS);
  }
}
