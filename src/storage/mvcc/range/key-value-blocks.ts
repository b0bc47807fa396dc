/**
 * Holds the key-values of a response, encoded and packed into blocks of memory. Each key-value is
 * stored as a field `kvs` of a `RangeResponse`, so the blocks can be sent as they are.
 *
 *     a block   tag, length, KeyValue | tag, length, KeyValue | unused
 *
 * A range copies its key-values here, because a view of each could keep a whole page of 4 KB in
 * memory. With the copies, memory use follows the size of the response. The blocks are outside the
 * garbage-collected heap, and a key-value has no object. It is identified by its address, which
 * combines the number of its block with its offset in that block.
 */
import { compareBytes, EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import { WireType } from "../../../base/binary/wire.ts";
import { NATIVE_BYTES_MIN } from "../../../base/binary/text.ts";
import { RecycledBuffers } from "../../../base/collections/recycled-buffers.ts";
import { encodeKeyValueInto, keyValueSize } from "../../../base/proto/fast/key-value.ts";
import { varintAt, varintSize, writeVarint } from "../../../base/proto/fast/varint.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";

/** The tag of the field `kvs` of a `RangeResponse`. */
export const TAG_KVS = 0x12;
/** The tag of the field `value` of a `KeyValue`. The field is missing if the value is empty. */
const TAG_VALUE = 0x2a;

/** An address is `blockNumber * ADDRESSES_PER_BLOCK + offset`. */
const ADDRESSES_PER_BLOCK = 2 ** 32;
/** Stands for the address of an empty value. No value can begin at 0, because a tag is there. */
const NO_VALUE = 0;

/** Limits of the size that a new block aims at. A larger key-value gets a block of its own. */
const BLOCK_BYTES_MIN = 8 * 1024;
const BLOCK_BYTES_MAX = 1024 * 1024;

/**
 * The size of the blocks in the pool `spareBlocks`, which all responses share. These spare blocks
 * are reused after they have been sent, because the system takes longer to provide new memory than
 * a range needs to fill it.
 */
export const SPARE_BLOCK_BYTES = 128 * 1024;
const SPARE_BLOCKS_MAX = 16;
const spareBlocks: Uint8Array[] = [];

/** Other blocks are reused through `recycledBlocks`, if they have at least this size. */
const RECYCLED_BYTES_MIN = 64 * 1024;
const recycledBlocks = new RecycledBuffers();

export class KeyValueBlocks {
  /** How many bytes `compareValues` has compared. A sort reads and resets it to time its pauses. */
  comparedBytes = 0;

  readonly #expectedCount: number;
  readonly #isPartOfLongResponse: boolean;
  readonly #blocks: Uint8Array[] = [];
  /** For each block, the number of bytes that are filled. */
  readonly #usedBytes: number[] = [];
  #bytes = 0;
  /** Whether `keyValueAt` has handed out a view. If so, no block may be reused. */
  #hasViews = false;
  #isDiscarded = false;

  /**
   * @param expectedCount how many key-values will be added
   * @param isPartOfLongResponse whether they are one part of a long response. Such a part is likely
   *   to fill a spare block.
   */
  constructor(expectedCount: number, isPartOfLongResponse = false) {
    this.#expectedCount = expectedCount;
    this.#isPartOfLongResponse = isPartOfLongResponse;
  }

  /** The size of all key-values that were added, with their tags and lengths, even if discarded. */
  get bytes(): number {
    return this.#bytes;
  }

  get isDiscarded(): boolean {
    return this.#isDiscarded;
  }

  /**
   * Frees the blocks, for example because the response has run out of memory
   * (`key-value-loader.ts`). From now on, a new key-value only adds to `bytes`, and the address
   * that is returned for it means nothing.
   */
  discard(): void {
    this.#isDiscarded = true;
    for (const block of this.#blocks.splice(0)) this.#recycle(block);
  }

  /** Adds a copy of an encoded `KeyValue`, and returns its address. */
  addEncoded(keyValue: Uint8Array): number {
    const address = this.#addField(keyValue.length);
    if (this.#isDiscarded) return address;
    this.#blocks.at(-1)!.set(keyValue, this.#usedBytes.at(-1)! - keyValue.length);
    return address;
  }

  /** Encodes and adds a `KeyValue`, and returns its address. */
  add(keyValue: KeyValue): number {
    const size = keyValueSize(keyValue);
    const address = this.#addField(size);
    if (this.#isDiscarded) return address;
    encodeKeyValueInto(this.#blocks.at(-1)!, this.#usedBytes.at(-1)! - size, keyValue);
    return address;
  }

  /** Returns a view of the encoded `KeyValue` at an address. The caller may keep the view. */
  keyValueAt(address: number): Uint8Array {
    this.#hasViews = true;
    // The length follows the tag, which takes one byte.
    return this.#lengthPrefixedAt(address + 1);
  }

  /**
   * Finds the value of the key-value at `address`. Returns an address for `valueAt` and
   * `compareValues`.
   */
  valueAddressOf(address: number): number {
    const blockNumber = blockNumberOf(address);
    const block = this.#blocks[blockNumber]!;
    const lengthOffset = offsetOf(address, blockNumber) + 1;
    const size = varintAt(block, lengthOffset);
    let offset = lengthOffset + varintSize(size);
    const end = offset + size;

    while (offset < end) {
      const tag = block[offset]!;
      offset++;
      if (tag === TAG_VALUE) return blockNumber * ADDRESSES_PER_BLOCK + offset;

      // Skip the field. Its varint is either a number, or the length of the bytes that follow.
      const varintOffset = offset;
      while (block[offset]! >= 0x80) offset++;
      offset++;
      if ((tag & 7) === WireType.bytes) offset += varintAt(block, varintOffset);
    }
    return NO_VALUE;
  }

  /** Returns a view of a value. The caller must not keep the view, since its block may be reused. */
  valueAt(valueAddress: number): Uint8Array {
    if (valueAddress === NO_VALUE) return EMPTY_BYTES;
    return this.#lengthPrefixedAt(valueAddress);
  }

  /** Compares two values byte by byte. A negative result means that the first value is less. */
  compareValues(aAddress: number, bAddress: number): number {
    // An empty value is less than any other value, and so is its address.
    if (aAddress === NO_VALUE || bAddress === NO_VALUE) return aAddress - bAddress;

    const aBlockNumber = blockNumberOf(aAddress);
    const aBlock = this.#blocks[aBlockNumber]!;
    const aOffset = offsetOf(aAddress, aBlockNumber);
    const aSize = varintAt(aBlock, aOffset);
    const aStart = aOffset + varintSize(aSize);

    const bBlockNumber = blockNumberOf(bAddress);
    const bBlock = this.#blocks[bBlockNumber]!;
    const bOffset = offsetOf(bAddress, bBlockNumber);
    const bSize = varintAt(bBlock, bOffset);
    const bStart = bOffset + varintSize(bSize);

    // Compare the first bytes in a loop, which needs neither views nor a call into native code.
    const shorterSize = Math.min(aSize, bSize);
    for (let i = 0; i < Math.min(shorterSize, NATIVE_BYTES_MIN); i++) {
      const difference = aBlock[aStart + i]! - bBlock[bStart + i]!;
      if (difference !== 0) {
        this.comparedBytes += i;
        return difference;
      }
    }

    this.comparedBytes += shorterSize;
    if (shorterSize <= NATIVE_BYTES_MIN) return aSize - bSize;
    return compareBytes(
      aBlock.subarray(aStart, aStart + aSize),
      bBlock.subarray(bStart, bStart + bSize),
    );
  }

  /**
   * Yields all key-values in the order in which they were added, one block at a time. Call it only
   * once: each block is released when the next part is requested.
   */
  *parts(): Generator<Uint8Array> {
    for (const [blockNumber, block] of this.#blocks.entries()) {
      const part = block.subarray(0, this.#usedBytes[blockNumber]);
      this.#blocks[blockNumber] = EMPTY_BYTES;
      yield part;
      this.#recycle(block);
    }
  }

  /**
   * Yields the key-values at `addresses[order[0]]`, `addresses[order[1]]` and so on, copied
   * together into parts. Call it only once. A part is valid until the next part is requested.
   */
  *partsInOrder(order: Uint32Array, addresses: Float64Array): Generator<Uint8Array> {
    const isSmall = this.#bytes < SPARE_BLOCK_BYTES / 4;
    const scratch = isSmall ? new Uint8Array(this.#bytes) : takeSpareBlock();
    let filledBytes = 0;

    for (const position of order) {
      const field = this.#fieldAt(addresses[position]!);
      if (filledBytes > 0 && filledBytes + field.length > scratch.length) {
        yield scratch.subarray(0, filledBytes);
        filledBytes = 0;
      }
      if (field.length > scratch.length) {
        yield field;
      } else {
        scratch.set(field, filledBytes);
        filledBytes += field.length;
      }
    }
    if (filledBytes > 0) yield scratch.subarray(0, filledBytes);

    this.#recycle(scratch);
    for (const block of this.#blocks.splice(0)) this.#recycle(block);
  }

  /** Returns a view of the whole field at an address, with its tag and length. */
  #fieldAt(address: number): Uint8Array {
    const blockNumber = blockNumberOf(address);
    const block = this.#blocks[blockNumber]!;
    const start = offsetOf(address, blockNumber);
    const size = varintAt(block, start + 1);
    return block.subarray(start, start + 1 + varintSize(size) + size);
  }

  /** Reads the length at an address, and returns a view of that many bytes after it. */
  #lengthPrefixedAt(address: number): Uint8Array {
    const blockNumber = blockNumberOf(address);
    const block = this.#blocks[blockNumber]!;
    const offset = offsetOf(address, blockNumber);
    const size = varintAt(block, offset);
    const start = offset + varintSize(size);
    return block.subarray(start, start + size);
  }

  /**
   * Appends a field for a key-value of `size` bytes, writes its tag and length, and returns its
   * address. The caller then fills the last `size` used bytes of the last block.
   */
  #addField(size: number): number {
    const fieldBytes = 1 + varintSize(size) + size;
    if (this.#isDiscarded) {
      this.#bytes += fieldBytes;
      return 0;
    }

    let blockNumber = this.#blocks.length - 1;
    const needsNewBlock =
      blockNumber < 0 ||
      this.#usedBytes[blockNumber]! + fieldBytes > this.#blocks[blockNumber]!.length;
    if (needsNewBlock) {
      this.#blocks.push(this.#allocateBlock(fieldBytes));
      this.#usedBytes.push(0);
      blockNumber++;
    }

    const start = this.#usedBytes[blockNumber]!;
    const block = this.#blocks[blockNumber]!;
    block[start] = TAG_KVS;
    writeVarint(block, start + 1, size);
    this.#usedBytes[blockNumber] = start + fieldBytes;
    this.#bytes += fieldBytes;
    return blockNumber * ADDRESSES_PER_BLOCK + start;
  }

  /**
   * Returns a block for at least `fieldBytes`. A medium-sized response, and a part of a long
   * response, use spare blocks. Any other block gets a size that grows slowly with the response,
   * and is a multiple of `fieldBytes`. That avoids unused space, which would also bring the next
   * garbage collection nearer.
   */
  #allocateBlock(fieldBytes: number): Uint8Array {
    const beginsPart = this.#isPartOfLongResponse && this.#bytes === 0;
    if (beginsPart && fieldBytes <= SPARE_BLOCK_BYTES) return takeSpareBlock();

    const isMediumResponse =
      this.#bytes >= SPARE_BLOCK_BYTES / 4 && this.#bytes < SPARE_BLOCKS_MAX * SPARE_BLOCK_BYTES;
    if (isMediumResponse && fieldBytes <= SPARE_BLOCK_BYTES / 4) return takeSpareBlock();

    const targetBytes = Math.min(Math.max(this.#bytes / 4, BLOCK_BYTES_MIN), BLOCK_BYTES_MAX);
    const fieldCount = Math.min(Math.floor(targetBytes / fieldBytes), this.#expectedCount);
    const size = Math.max(fieldCount, 1) * fieldBytes;
    return size < RECYCLED_BYTES_MIN ? new Uint8Array(size) : recycledBlocks.take(size);
  }

  /** Offers a block that is no longer needed to later responses. */
  #recycle(block: Uint8Array): void {
    if (this.#hasViews) return;
    if (block.length === SPARE_BLOCK_BYTES && spareBlocks.length < SPARE_BLOCKS_MAX) {
      spareBlocks.push(block);
    } else if (block.length >= RECYCLED_BYTES_MIN) {
      recycledBlocks.give(block);
    }
  }
}

function takeSpareBlock(): Uint8Array {
  return spareBlocks.pop() ?? new Uint8Array(SPARE_BLOCK_BYTES);
}

function blockNumberOf(address: number): number {
  return Math.floor(address / ADDRESSES_PER_BLOCK);
}

function offsetOf(address: number, blockNumber: number): number {
  return address - blockNumber * ADDRESSES_PER_BLOCK;
}
