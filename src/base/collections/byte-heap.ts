/**
 * Stores millions of short byte strings, such as keys, outside of the garbage-collected heap. Each
 * string is an _item_. An item has an address, by which it is found, and an owner, which is a
 * number that the caller chooses.
 *
 * Items lie one after another in shared blocks of 256 KiB. New items go to the _open_ block, and
 * the other blocks are closed. When less than half of a closed block is in use, its remaining items
 * move to the open block, and the caller learns the new address for each owner. So the heap takes
 * at most twice the size of its items, plus two blocks. No call moves more than two half blocks,
 * which takes a fraction of a millisecond. An item of more than `SHARED_BYTES_MAX` has a block of
 * its own.
 *
 * A word has 32 bits. The formats are:
 *
 * ```text
 * item      a word with the owner (`REMOVED` after a removal), a word with the length,
 *           and the bytes, padded to whole words
 * address   the block's number in the upper 16 bits, the item's first word in the lower 16
 * ```
 *
 * Invariants:
 *
 * - An address is valid until its item is removed, or `onMove` reports a new address.
 * - A closed shared block is at least half in use.
 */
import { compareBytes, equalBytes } from "../binary/bytes.ts";
import { NATIVE_BYTES_MIN } from "../binary/text.ts";
import { allocateInMemory, type Allocate } from "./allocate.ts";
import { invariant } from "../errors.ts";
import { keyWord } from "./sort-rows.ts";

const BLOCK_WORDS = 65_536;
/** An item begins with its owner and its length. */
const HEADER_WORDS = 2;
/**
 * A larger item gets its own block, because it could waste much space at the end of a shared block.
 * So there can be at most `BLOCKS_MAX` such items, which is 7 GiB at this size.
 */
const SHARED_BYTES_MAX = 114_688;
/** From this size on, a single copy call is faster than copying byte by byte. */
const COPY_BY_CALL_BYTES_MIN = 128;
/**
 * Long items often differ early, so this many of their bytes are compared before a native call
 * compares them whole.
 */
const COMPARED_IN_LOOP_BYTES = 16;
const BLOCKS_MAX = 65_536;
/**
 * This many empty blocks are kept for reuse, so that a heap that grows and shrinks does not
 * allocate each time.
 */
const SPARE_BLOCKS_MAX = 8;
const REMOVED = -1;
const NO_BLOCK = -1;

// The items that move out of a closed block fill less than half of a new block. The item that
// caused the move must fit into the other half.
invariant(
  itemWords(SHARED_BYTES_MAX) < BLOCK_WORDS / 2,
  "the largest item in a shared block takes less than half of it",
);

/** A set of keys that never changes, and that can be searched without copying a key. */
export interface ImmutableKeySet {
  hasKeyIn(bytes: Uint8Array, start: number, end: number): boolean;
}

class Block {
  /** `words` and `bytes` are views of the same memory. */
  readonly words: Int32Array;
  readonly bytes: Uint8Array;
  /** The number of words that have been filled, including those of removed items. */
  usedWords = 0;
  /** The number of words of the items that are not removed, including their headers. */
  liveWords = 0;

  constructor(words: number, allocate: Allocate) {
    this.words = new Int32Array(allocate(words * 4));
    this.bytes = new Uint8Array(this.words.buffer);
  }
}

export class ByteHeap {
  readonly #onMove: (owner: number, address: number) => void;
  readonly #allocate: Allocate;
  /** The blocks by number. The number of a released block goes to `#freeBlockNumbers`. */
  readonly #blocks: (Block | undefined)[] = [];
  readonly #freeBlockNumbers: number[] = [];
  readonly #spareBlocks: Block[] = [];
  /** The block to which new items go, or `NO_BLOCK` before the first such item. */
  #openBlockNumber = NO_BLOCK;
  #size = 0;

  /**
   * @param onMove Gets the new address of each item that moves during `add` or `remove`. It must
   *   not call the heap.
   */
  constructor(onMove: (owner: number, address: number) => void, allocate = allocateInMemory) {
    this.#onMove = onMove;
    this.#allocate = allocate;
  }

  /** The number of items. */
  get size(): number {
    return this.#size;
  }

  /** The total size of the blocks in use. */
  get blockBytes(): number {
    let bytes = 0;
    for (const block of this.#blocks) bytes += block?.bytes.length ?? 0;
    return bytes;
  }

  /**
   * Stores a copy of `bytes[start, end)`, and returns its address. `owner` must not be negative.
   * Other items may move.
   */
  add(owner: number, bytes: Uint8Array, start: number, end: number): number {
    const size = end - start;
    const words = itemWords(size);
    const address = size > SHARED_BYTES_MAX ? this.#allocateOwnBlock(words) : this.#reserve(words);

    const block = this.#blocks[address >>> 16]!;
    const word = address & 0xffff;
    block.words[word] = owner;
    block.words[word + 1] = size;
    copyBytes(bytes, start, size, block.bytes, (word + HEADER_WORDS) * 4);
    this.#size++;
    return address;
  }

  /** Removes an item. Other items may move. */
  remove(address: number): void {
    const blockNumber = address >>> 16;
    const block = this.#blocks[blockNumber]!;
    const word = address & 0xffff;
    invariant(block.words[word] !== REMOVED, "an item is removed once");
    block.words[word] = REMOVED;
    block.liveWords -= itemWords(block.words[word + 1]!);
    this.#size--;
    if (blockNumber !== this.#openBlockNumber) this.#releaseIfSparse(blockNumber);
  }

  /** Returns the length of an item in bytes. */
  lengthAt(address: number): number {
    return this.#blocks[address >>> 16]!.words[(address & 0xffff) + 1]!;
  }

  /** Whether an item equals `bytes[start, end)`. */
  equals(address: number, bytes: Uint8Array, start: number, end: number): boolean {
    const block = this.#blocks[address >>> 16]!;
    const word = address & 0xffff;
    const size = end - start;
    if (block.words[word + 1] !== size) return false;
    const stored = block.bytes;
    const dataStart = (word + HEADER_WORDS) * 4;
    if (size >= NATIVE_BYTES_MIN) {
      return equalBytes(stored.subarray(dataStart, dataStart + size), bytes.subarray(start, end));
    }
    for (let i = 0; i < size; i++) {
      if (stored[dataStart + i] !== bytes[start + i]) return false;
    }
    return true;
  }

  /**
   * Compares an item with `bytes[start, end)`. The result is negative if the item sorts first, and
   * 0 if both are equal.
   */
  compare(address: number, bytes: Uint8Array, start: number, end: number): number {
    const block = this.#blocks[address >>> 16]!;
    const word = address & 0xffff;
    const size = block.words[word + 1]!;
    const stored = block.bytes;
    const dataStart = (word + HEADER_WORDS) * 4;

    const commonLength = Math.min(size, end - start);
    const loopLength = commonLength < NATIVE_BYTES_MIN ? commonLength : COMPARED_IN_LOOP_BYTES;
    for (let i = 0; i < loopLength; i++) {
      const order = stored[dataStart + i]! - bytes[start + i]!;
      if (order !== 0) return order;
    }
    if (loopLength === commonLength) return size - (end - start);

    return compareBytes(
      stored.subarray(dataStart, dataStart + size),
      end - start === bytes.length ? bytes : bytes.subarray(start, end),
    );
  }

  /** Returns the `keyWord` at an offset of an item, for `sortRows`. */
  wordAt(address: number, offset: number): number {
    const block = this.#blocks[address >>> 16]!;
    const word = address & 0xffff;
    const dataStart = (word + HEADER_WORDS) * 4;
    return keyWord(block.bytes, dataStart + offset, dataStart + block.words[word + 1]!);
  }

  /** Returns a copy of an item. */
  copyAt(address: number): Uint8Array {
    const block = this.#blocks[address >>> 16]!;
    const word = address & 0xffff;
    const dataStart = (word + HEADER_WORDS) * 4;
    return block.bytes.slice(dataStart, dataStart + block.words[word + 1]!);
  }

  /** Returns a view of an item. The view is valid until the heap changes. */
  viewAt(address: number): Uint8Array {
    const block = this.#blocks[address >>> 16]!;
    const word = address & 0xffff;
    const dataStart = (word + HEADER_WORDS) * 4;
    return block.bytes.subarray(dataStart, dataStart + block.words[word + 1]!);
  }

  /**
   * Copies an item to an offset of `target`, which must have enough space. Returns the offset after
   * the copy.
   */
  copyTo(address: number, target: Uint8Array, offset: number): number {
    const block = this.#blocks[address >>> 16]!;
    const word = address & 0xffff;
    const dataStart = (word + HEADER_WORDS) * 4;
    const size = block.words[word + 1]!;
    copyBytes(block.bytes, dataStart, size, target, offset);
    return offset + size;
  }

  /** Whether an item is a key of the set. The item is not copied. */
  isIn(address: number, set: ImmutableKeySet): boolean {
    const block = this.#blocks[address >>> 16]!;
    const word = address & 0xffff;
    const dataStart = (word + HEADER_WORDS) * 4;
    return set.hasKeyIn(block.bytes, dataStart, dataStart + block.words[word + 1]!);
  }

  /** Checks the invariants, and that each owner knows the address of its item. Only tests call this. */
  check(addressOf: (owner: number) => number): void {
    let itemCount = 0;
    for (const [blockNumber, block] of this.#blocks.entries()) {
      if (block === undefined) continue;
      let liveWords = 0;
      for (let word = 0; word < block.usedWords; word += itemWords(block.words[word + 1]!)) {
        const owner = block.words[word]!;
        if (owner === REMOVED) continue;
        const address = (blockNumber << 16) | word;
        invariant(addressOf(owner) === address, "an owner has the address of its bytes");
        liveWords += itemWords(block.words[word + 1]!);
        itemCount++;
      }
      invariant(liveWords === block.liveWords, "`liveWords` is the size of the items of a block");
      const isClosedAndShared =
        block.words.length === BLOCK_WORDS && blockNumber !== this.#openBlockNumber;
      invariant(
        !isClosedAndShared || liveWords >= BLOCK_WORDS / 2,
        "a closed block is at least half in use",
      );
    }
    invariant(itemCount === this.#size, "the size is right");
  }

  /**
   * Reserves words in the open block, and returns their address. If they do not fit, the block is
   * closed and a new block is opened.
   */
  #reserve(words: number): number {
    let block = this.#blocks[this.#openBlockNumber];
    if (block === undefined || block.usedWords + words > BLOCK_WORDS) {
      const closedBlockNumber = this.#openBlockNumber;
      const emptyBlock = this.#spareBlocks.pop() ?? new Block(BLOCK_WORDS, this.#allocate);
      this.#openBlockNumber = this.#addBlock(emptyBlock);
      if (closedBlockNumber !== NO_BLOCK) this.#releaseIfSparse(closedBlockNumber);
      block = this.#blocks[this.#openBlockNumber]!;
    }
    const word = block.usedWords;
    block.usedWords += words;
    block.liveWords += words;
    return (this.#openBlockNumber << 16) | word;
  }

  /** Creates a block for one large item, and returns the item's address. */
  #allocateOwnBlock(words: number): number {
    const block = new Block(words, this.#allocate);
    block.usedWords = words;
    block.liveWords = words;
    return this.#addBlock(block) << 16;
  }

  /** Gives a block a number, and returns that number. */
  #addBlock(block: Block): number {
    const blockNumber = this.#freeBlockNumbers.pop() ?? this.#blocks.length;
    invariant(blockNumber < BLOCKS_MAX, "a heap of bytes has at most 65,536 blocks");
    this.#blocks[blockNumber] = block;
    return blockNumber;
  }

  /** Releases a closed block if it is empty, or if it is shared and less than half in use. */
  #releaseIfSparse(blockNumber: number): void {
    const block = this.#blocks[blockNumber]!;
    const isShared = block.words.length === BLOCK_WORDS;
    if (block.liveWords > 0) {
      if (!isShared || block.liveWords >= BLOCK_WORDS / 2) return;
      this.#moveItemsOut(block);
    }
    this.#blocks[blockNumber] = undefined;
    this.#freeBlockNumbers.push(blockNumber);

    if (isShared && this.#spareBlocks.length < SPARE_BLOCKS_MAX) {
      block.usedWords = 0;
      block.liveWords = 0;
      this.#spareBlocks.push(block);
    }
  }

  /**
   * Copies the remaining items of a closed block to the open block, and reports their new
   * addresses.
   */
  #moveItemsOut({ words, usedWords }: Block): void {
    let wordCount: number;
    for (let word = 0; word < usedWords; word += wordCount) {
      wordCount = itemWords(words[word + 1]!);
      const owner = words[word]!;
      if (owner === REMOVED) continue;

      const address = this.#reserve(wordCount);
      const target = this.#blocks[address >>> 16]!.words;
      const targetWord = address & 0xffff;
      if (wordCount < COPY_BY_CALL_BYTES_MIN / 4) {
        for (let i = 0; i < wordCount; i++) target[targetWord + i] = words[word + i]!;
      } else {
        target.set(words.subarray(word, word + wordCount), targetWord);
      }
      this.#onMove(owner, address);
    }
  }
}

/** Copies `size` bytes. A short copy uses a loop, because `set` would need a view. */
function copyBytes(
  source: Uint8Array,
  sourceStart: number,
  size: number,
  target: Uint8Array,
  targetStart: number,
): void {
  if (size < COPY_BY_CALL_BYTES_MIN) {
    for (let i = 0; i < size; i++) target[targetStart + i] = source[sourceStart + i]!;
  } else {
    target.set(source.subarray(sourceStart, sourceStart + size), targetStart);
  }
}

/** Returns how many words an item of `size` bytes takes, including its header. */
function itemWords(size: number): number {
  return HEADER_WORDS + ((size + 3) >>> 2);
}
