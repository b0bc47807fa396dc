/**
 * The part of the key index that stores all revisions of each key except the newest, outside the
 * garbage-collected heap. A key that has changed has an ascending list of revisions (main, sub)
 * here. Its newest revision is in `KeyRows` instead.
 *
 * Memory comes in slabs of 64 KiB, which are divided into cells of 16 bytes. An address is a 31-bit
 * number: the number of a slab, followed by 12 bits for a cell of that slab.
 *
 * A list is a linked chain of chunks, from the newest chunk to the oldest. The first cell of a
 * chunk is its header, and each further cell holds one revision:
 *
 *     a chunk of 4 cells   older chunk, begin, end | main, sub | main, sub | main, sub
 *     a free chunk         next free chunk of the slab
 *
 * Each new chunk of a list is twice as large as the chunk before, up to 2,047 revisions. So a list
 * is never copied as it grows, most lists take 32 bytes, and a search visits few chunks. A list is
 * identified by the address of its newest chunk, which can change whenever the list changes.
 *
 * All chunks of a slab have the same size. A slab whose chunks are all free is released, so that
 * chunks of another size can use its memory. Revisions that are removed from the front of a chunk
 * free no memory until the whole chunk is removed. That happens at the latest when a compaction
 * passes the newest revision of the key.
 *
 * Invariants:
 *
 * - The revisions of a list ascend.
 * - Each chunk of a list has at least one revision.
 * - A chunk belongs to exactly one list, or is free.
 */
import { allocateInMemory, type Allocate } from "../../../base/collections/allocate.ts";
import { invariant } from "../../../base/errors.ts";

/** The empty list. It also ends each chain of chunks. */
export const NO_LIST = -1;
/** The result of a search that has found no revision. */
export const NO_REVISION = -1;

/** The bits of an address that select a cell within its slab. */
const CELL_BITS = 12;
const CELLS_PER_SLAB = 1 << CELL_BITS;
const SLABS_MAX = 1 << (31 - CELL_BITS);

/** The size of a cell, counted in 64-bit numbers and in 32-bit words. */
const NUMBERS_PER_CELL = 2;
const WORDS_PER_CELL = 4;

/** A chunk has `2 ** sizeBits` cells, including its header: from 2 to 2,048. */
const SIZE_BITS_MIN = 1;
const SIZE_BITS_MAX = 11;

/** This many released slabs are kept for reuse. */
const SPARE_SLABS_MAX = 16;

const NO_FREE_CHUNK = -1;
const NOT_LISTED = -1;

// These are the words of a chunk's header. The chunk's revisions are in its cells `[begin, end)`.
const OLDER_CHUNK = 0;
const BEGIN = 1;
const END = 2;

interface Slab {
  /** A view of the slab's memory for revisions. */
  readonly numbers: Float64Array;
  /** A view of the same memory for headers. */
  readonly words: Int32Array;
  /** Each chunk of this slab has `2 ** sizeBits` cells. */
  sizeBits: number;
  /** The cell at which the first chunk of the free list begins, or `NO_FREE_CHUNK`. */
  firstFreeCell: number;
  /** The cells from this cell on have never been part of a chunk. */
  firstUnusedCell: number;
  /** The number of chunks that belong to a list. */
  liveChunkCount: number;
  /** The position of this slab in `#slabsWithSpace[sizeBits]`, or `NOT_LISTED` if it is full. */
  position: number;
}

export class RevisionLists {
  readonly #allocate: Allocate;
  /** The slabs by their numbers. A released slab leaves a gap. */
  readonly #slabs: (Slab | undefined)[] = [];
  /** The gaps in `#slabs`. */
  readonly #freeSlabNumbers: number[] = [];
  readonly #spareSlabs: Slab[] = [];
  /** For each value of `sizeBits`, the numbers of the slabs that have space for another chunk. */
  readonly #slabsWithSpace: number[][] = Array.from({ length: SIZE_BITS_MAX + 1 }, () => []);

  constructor(allocate: Allocate = allocateInMemory) {
    this.#allocate = allocate;
  }

  /** The size of all slabs that are in use. */
  get slabBytes(): number {
    return this.#slabs.reduce((bytes, slab) => bytes + (slab?.words.byteLength ?? 0), 0);
  }

  /** Adds a revision to the end of a list. Returns the list's new address. */
  append(list: number, main: number, sub: number): number {
    const chunk = this.#chunkForAppend(list);
    const { numbers, words } = this.#slabOf(chunk);
    const header = headerOffsetOf(chunk);
    const end = words[header + END]!;
    const offset = (cellOf(chunk) + end) * NUMBERS_PER_CELL;
    numbers[offset] = main;
    numbers[offset + 1] = sub;
    words[header + END] = end + 1;
    return chunk;
  }

  /**
   * Returns the address of the last revision in a list whose main revision is at most `mainMax`, or
   * `NO_REVISION`.
   */
  lastUpTo(list: number, mainMax: number): number {
    let chunk = list;
    while (chunk !== NO_LIST) {
      const { numbers, words } = this.#slabOf(chunk);
      const header = headerOffsetOf(chunk);
      const firstCell = cellOf(chunk);
      let low = words[header + BEGIN]!;
      let high = words[header + END]!;

      const oldestMain = numbers[(firstCell + low) * NUMBERS_PER_CELL]!;
      if (oldestMain <= mainMax) {
        // The revision is in this chunk. A binary search moves `low` to the cell after it.
        while (low < high) {
          const middle = (low + high) >>> 1;
          if (numbers[(firstCell + middle) * NUMBERS_PER_CELL]! <= mainMax) low = middle + 1;
          else high = middle;
        }
        return chunk + low - 1;
      }
      chunk = words[header + OLDER_CHUNK]!;
    }
    return NO_REVISION;
  }

  /** The main revision at an address that `lastUpTo` has returned. */
  mainAt(address: number): number {
    return this.#slabOf(address).numbers[cellOf(address) * NUMBERS_PER_CELL]!;
  }

  /** The sub revision at an address that `lastUpTo` has returned. */
  subAt(address: number): number {
    return this.#slabOf(address).numbers[cellOf(address) * NUMBERS_PER_CELL + 1]!;
  }

  /**
   * Removes the revisions of a list that are older than the revision at `address`. Returns the
   * list's new address.
   *
   * @param isInclusive whether to remove the revision at `address` as well
   */
  removeBefore(list: number, address: number, isInclusive: boolean): number {
    // A chunk begins at a multiple of its size.
    const { words, sizeBits } = this.#slabOf(address);
    const chunk = address & ~((1 << sizeBits) - 1);
    const header = headerOffsetOf(chunk);

    // 1. Free the older chunks, and cut off the front of this chunk.
    this.free(words[header + OLDER_CHUNK]!);
    words[header + OLDER_CHUNK] = NO_LIST;
    words[header + BEGIN] = address - chunk + (isInclusive ? 1 : 0);
    const hasRevisionsLeft = words[header + BEGIN]! < words[header + END]!;
    if (hasRevisionsLeft) return list;

    // 2. The chunk is empty now, so free it and end the chain before it.
    this.#freeChunk(chunk);
    if (chunk === list) return NO_LIST;
    let newerChunk = list;
    while (this.#olderChunkOf(newerChunk) !== chunk) newerChunk = this.#olderChunkOf(newerChunk);
    this.#slabOf(newerChunk).words[headerOffsetOf(newerChunk) + OLDER_CHUNK] = NO_LIST;
    return list;
  }

  /** Frees a whole list. */
  free(list: number): void {
    let chunk = list;
    while (chunk !== NO_LIST) {
      const olderChunk = this.#olderChunkOf(chunk);
      this.#freeChunk(chunk);
      chunk = olderChunk;
    }
  }

  /** Checks the invariants, given all lists that exist. Only tests call it. */
  check(lists: Iterable<number>): void {
    const seenChunks = new Set<number>();
    for (const list of lists) this.#checkList(list, seenChunks);

    let liveChunkCount = 0;
    for (const slab of this.#slabs) liveChunkCount += slab?.liveChunkCount ?? 0;
    invariant(seenChunks.size === liveChunkCount, "a chunk belongs to a list or is free");

    for (const [sizeBits, slabNumbers] of this.#slabsWithSpace.entries()) {
      for (const [position, slabNumber] of slabNumbers.entries()) {
        const slab = this.#slabs[slabNumber]!;
        invariant(
          slab.position === position,
          "a slab with free space has its position in the list",
        );
        invariant(slab.sizeBits === sizeBits, "a slab is listed under its size");
      }
    }
  }

  #checkList(list: number, seenChunks: Set<number>): void {
    let newerMain = Infinity;
    for (let chunk = list; chunk !== NO_LIST; chunk = this.#olderChunkOf(chunk)) {
      invariant(!seenChunks.has(chunk), "a chunk belongs to one list");
      seenChunks.add(chunk);

      const { words } = this.#slabOf(chunk);
      const begin = words[headerOffsetOf(chunk) + BEGIN]!;
      const end = words[headerOffsetOf(chunk) + END]!;
      invariant(begin < end, "a chunk of a list has a revision");
      for (let address = chunk + end - 1; address >= chunk + begin; address--) {
        invariant(this.mainAt(address) <= newerMain, "revisions of a list ascend");
        newerMain = this.mainAt(address);
      }
    }
  }

  #slabOf(address: number): Slab {
    return this.#slabs[address >>> CELL_BITS]!;
  }

  #olderChunkOf(chunk: number): number {
    return this.#slabOf(chunk).words[headerOffsetOf(chunk) + OLDER_CHUNK]!;
  }

  /** Returns the newest chunk of a list if it has a free cell, and otherwise adds a chunk. */
  #chunkForAppend(list: number): number {
    if (list === NO_LIST) return this.#addChunk(SIZE_BITS_MIN, NO_LIST);

    const { words, sizeBits } = this.#slabOf(list);
    const hasFreeCell = words[headerOffsetOf(list) + END]! < 1 << sizeBits;
    if (hasFreeCell) return list;
    return this.#addChunk(Math.min(sizeBits + 1, SIZE_BITS_MAX), list);
  }

  /** Returns a new chunk without revisions, which is linked to `olderChunk`. */
  #addChunk(sizeBits: number, olderChunk: number): number {
    const chunk = this.#allocateChunk(sizeBits);
    const { words } = this.#slabOf(chunk);
    const header = headerOffsetOf(chunk);
    words[header + OLDER_CHUNK] = olderChunk;
    // The header is cell 0, so the revisions begin at cell 1.
    words[header + BEGIN] = 1;
    words[header + END] = 1;
    return chunk;
  }

  #allocateChunk(sizeBits: number): number {
    const slabsWithSpace = this.#slabsWithSpace[sizeBits]!;
    if (slabsWithSpace.length === 0) this.#addSlab(sizeBits);
    const slabNumber = slabsWithSpace.at(-1)!;
    const slab = this.#slabs[slabNumber]!;

    let cell = slab.firstFreeCell;
    if (cell === NO_FREE_CHUNK) {
      cell = slab.firstUnusedCell;
      slab.firstUnusedCell += 1 << sizeBits;
    } else {
      slab.firstFreeCell = slab.words[cell * WORDS_PER_CELL]!;
    }
    slab.liveChunkCount++;

    const isFull = slab.firstFreeCell === NO_FREE_CHUNK && slab.firstUnusedCell === CELLS_PER_SLAB;
    if (isFull) {
      slabsWithSpace.pop();
      slab.position = NOT_LISTED;
    }
    return (slabNumber << CELL_BITS) | cell;
  }

  #freeChunk(chunk: number): void {
    const slabNumber = chunk >>> CELL_BITS;
    const slab = this.#slabs[slabNumber]!;
    const cell = cellOf(chunk);
    slab.words[cell * WORDS_PER_CELL] = slab.firstFreeCell;
    slab.firstFreeCell = cell;
    slab.liveChunkCount--;

    if (slab.position === NOT_LISTED) this.#listAsHavingSpace(slabNumber, slab);
    if (slab.liveChunkCount === 0) this.#releaseSlab(slabNumber, slab);
  }

  /** Adds an empty slab for chunks of one size. */
  #addSlab(sizeBits: number): void {
    const slabNumber = this.#freeSlabNumbers.pop() ?? this.#slabs.length;
    invariant(slabNumber < SLABS_MAX, "earlier revisions have at most 524,288 slabs");

    const slab = this.#spareSlabs.pop() ?? createSlab(this.#allocate);
    slab.sizeBits = sizeBits;
    slab.firstFreeCell = NO_FREE_CHUNK;
    slab.firstUnusedCell = 0;
    this.#slabs[slabNumber] = slab;
    this.#listAsHavingSpace(slabNumber, slab);
  }

  #listAsHavingSpace(slabNumber: number, slab: Slab): void {
    const slabsWithSpace = this.#slabsWithSpace[slab.sizeBits]!;
    slab.position = slabsWithSpace.length;
    slabsWithSpace.push(slabNumber);
  }

  /** Releases a slab whose chunks are all free. */
  #releaseSlab(slabNumber: number, slab: Slab): void {
    // Remove the slab from its list in constant time: the last slab takes its position.
    const slabsWithSpace = this.#slabsWithSpace[slab.sizeBits]!;
    const lastSlabNumber = slabsWithSpace.pop()!;
    if (lastSlabNumber !== slabNumber) {
      slabsWithSpace[slab.position] = lastSlabNumber;
      this.#slabs[lastSlabNumber]!.position = slab.position;
    }

    this.#slabs[slabNumber] = undefined;
    this.#freeSlabNumbers.push(slabNumber);
    if (this.#spareSlabs.length < SPARE_SLABS_MAX) this.#spareSlabs.push(slab);
  }
}

/** The cell of an address, within its slab. */
function cellOf(address: number): number {
  return address & (CELLS_PER_SLAB - 1);
}

/** The offset of a chunk's header in the `words` of its slab. */
function headerOffsetOf(chunk: number): number {
  return cellOf(chunk) * WORDS_PER_CELL;
}

function createSlab(allocate: Allocate): Slab {
  const numbers = new Float64Array(allocate(CELLS_PER_SLAB * NUMBERS_PER_CELL * 8));
  return {
    numbers,
    words: new Int32Array(numbers.buffer),
    sizeBits: SIZE_BITS_MIN,
    firstFreeCell: NO_FREE_CHUNK,
    firstUnusedCell: 0,
    liveChunkCount: 0,
    position: NOT_LISTED,
  };
}
