/**
 * A set of page ids, stored as one bit for each page of the file. Bit `id % 32` of word `id / 32`
 * stands for the page `id`.
 */
import { writeUint32LE } from "../../../base/binary/bytes.ts";

/** The size of a page id in the file. */
export const PAGE_ID_BYTES = 8;

export class PageSet {
  #words: Uint32Array;
  #count = 0;

  /** @param expectedPages the ids to allocate space for. The set grows when a higher id is added */
  constructor(expectedPages = 1024) {
    this.#words = new Uint32Array((expectedPages >>> 5) + 1);
  }

  get count(): number {
    return this.#count;
  }

  has(id: number): boolean {
    const word = id >>> 5;
    return word < this.#words.length && (this.#words[word]! & (1 << (id & 31))) !== 0;
  }

  /** Adds an id. Returns false if the set has it already. */
  add(id: number): boolean {
    const word = id >>> 5;
    if (word >= this.#words.length) this.#grow(word + 1);
    const bit = 1 << (id & 31);
    if ((this.#words[word]! & bit) !== 0) return false;
    this.#words[word]! |= bit;
    this.#count++;
    return true;
  }

  /** Removes an id. Returns false if the set does not have it. */
  delete(id: number): boolean {
    if (!this.has(id)) return false;
    this.#words[id >>> 5]! &= ~(1 << (id & 31));
    this.#count--;
    return true;
  }

  /**
   * Finds the lowest `length` consecutive ids from `from` on. Returns the first of them, or 0 if
   * there is no such run. That is unambiguous, because page 0 is a meta page, and is never free.
   */
  findRun(from: number, length: number): number {
    if (length === 1) return this.#findFirst(from);
    const words = this.#words;
    let runLength = 0;
    for (let word = from >>> 5; word < words.length; word++) {
      const bits = words[word]!;
      if (bits === 0) {
        runLength = 0;
        continue;
      }
      for (let bit = 0; bit < 32; bit++) {
        const id = word * 32 + bit;
        if (id < from) continue;
        runLength = (bits & (1 << bit)) === 0 ? 0 : runLength + 1;
        if (runLength === length) return id - length + 1;
      }
    }
    return 0;
  }

  /** Returns the lowest id from `from` on; 0 if there is none. */
  #findFirst(from: number): number {
    const words = this.#words;
    let word = from >>> 5;
    // The mask hides the ids below `from` in the first word.
    let bits = word < words.length ? words[word]! & (-1 << (from & 31)) : 0;
    while (bits === 0) {
      word++;
      if (word >= words.length) return 0;
      bits = words[word]!;
    }
    return word * 32 + lowestBit(bits);
  }

  copy(): PageSet {
    const copy = new PageSet(0);
    copy.#words = this.#words.slice();
    copy.#count = this.#count;
    return copy;
  }

  /**
   * Writes the ids in ascending order, as 64-bit integers. `bytes` must be zeroed: all ids are
   * below 2^32, so only the lower halves are written.
   */
  writeInto(bytes: Uint8Array, start: number): void {
    let at = start;
    for (let word = 0; word < this.#words.length; word++) {
      for (let bits = this.#words[word]!; bits !== 0; bits = withoutLowestBit(bits)) {
        writeUint32LE(bytes, at, word * 32 + lowestBit(bits));
        at += PAGE_ID_BYTES;
      }
    }
  }

  /** Yields the ids in ascending order. */
  *[Symbol.iterator](): Generator<number> {
    for (let word = 0; word < this.#words.length; word++) {
      for (let bits = this.#words[word]!; bits !== 0; bits = withoutLowestBit(bits)) {
        yield word * 32 + lowestBit(bits);
      }
    }
  }

  #grow(wordsMin: number): void {
    const grown = new Uint32Array(Math.max(wordsMin, this.#words.length * 2));
    grown.set(this.#words);
    this.#words = grown;
  }
}

/** Returns the position of the lowest bit that is set. */
function lowestBit(bits: number): number {
  return 31 - Math.clz32(bits & -bits);
}

function withoutLowestBit(bits: number): number {
  return bits & (bits - 1);
}
