/**
 * A hash table that finds a row by its key, for millions of rows. A row is only a number here, and
 * the caller stores the keys. Unlike a `Map`, the table has no objects that the garbage collector
 * would have to mark.
 *
 * A slot is two adjacent integers, the hash and the row, so looking up a missing key costs one miss
 * of the CPU cache. The _home slot_ of a key is where the search for it begins, and a collision
 * goes to the next free slot (linear probing). When a slot becomes free, later entries move into
 * it, so no tombstones are needed.
 *
 * The upper bits of the hash select one of 256 shards. Each shard grows separately, in a fraction
 * of a millisecond. Growing a single table of a million keys would block the event loop for a
 * hundred milliseconds.
 *
 * The hash is not secret. A client with write permission can choose keys that collide, and so slow
 * down the lookups near them. There is no protection against such a client, which could also fill
 * the database.
 *
 * Invariants:
 *
 * - A slot is free if its hash is 0.
 * - There is no free slot between the home slot of a key and the slot that holds the key.
 * - No key is in the table twice.
 */
import { crc32cOfRange } from "../binary/crc32c.ts";
import { allocateInMemory, type Allocate } from "./allocate.ts";
import { invariant } from "../errors.ts";

/** The result of a lookup without a match. */
export const NO_ROW = -1;

const SHARD_BITS = 8;
const SLOTS_MIN = 8;
/** From this size on, the checksum is faster than the loop of `hashOf`. */
const CHECKSUMMED_BYTES_MIN = 256;
/** A shard grows when more than this fraction of its slots is in use. */
const LOAD_NUMERATOR = 3;
const LOAD_DENOMINATOR = 4;

interface Shard {
  /** The hash and the row of each slot. The number of slots is a power of two. */
  slots: Int32Array;
  /** The number of slots in use. */
  size: number;
}

/** Whether a row's key is `bytes[start, end)`. */
type HasKey = (row: number, bytes: Uint8Array, start: number, end: number) => boolean;

export class RowTable {
  readonly #hasKey: HasKey;
  readonly #allocate: Allocate;
  readonly #shards: Shard[] = Array.from({ length: 1 << SHARD_BITS }, () => emptyShard(SLOTS_MIN));
  #size = 0;

  constructor(hasKey: HasKey, allocate = allocateInMemory) {
    this.#hasKey = hasKey;
    this.#allocate = allocate;
  }

  get size(): number {
    return this.#size;
  }

  /** Returns the row with the key `bytes[start, end)`, or `NO_ROW`. `hash` is the `hashOf` that key. */
  find(hash: number, bytes: Uint8Array, start: number, end: number): number {
    const { slots } = this.#shards[hash >>> (32 - SHARD_BITS)]!;
    const mask = slots.length - 1;
    for (let offset = (hash << 1) & mask; slots[offset] !== 0; offset = (offset + 2) & mask) {
      if (slots[offset] === hash && this.#hasKey(slots[offset + 1]!, bytes, start, end)) {
        return slots[offset + 1]!;
      }
    }
    return NO_ROW;
  }

  /** Adds a row with the hash of its key. No other row may have that key. */
  add(hash: number, row: number): void {
    const shard = this.#shards[hash >>> (32 - SHARD_BITS)]!;
    insert(shard.slots, hash, row);
    this.#size++;
    shard.size++;

    const isOverloaded = shard.size * 2 * LOAD_DENOMINATOR > shard.slots.length * LOAD_NUMERATOR;
    if (isOverloaded) grow(shard, this.#allocate);
  }

  /** Removes a row, given the hash of its key. Returns whether the row existed. */
  delete(hash: number, row: number): boolean {
    const shard = this.#shards[hash >>> (32 - SHARD_BITS)]!;
    const { slots } = shard;
    const mask = slots.length - 1;
    let offset = (hash << 1) & mask;
    while (slots[offset] !== hash || slots[offset + 1] !== row) {
      if (slots[offset] === 0) return false;
      offset = (offset + 2) & mask;
    }
    closeGap(slots, offset);
    shard.size--;
    this.#size--;
    return true;
  }

  /** Checks the invariants. Only tests call this. */
  check(keyOf: (row: number) => Uint8Array): void {
    let size = 0;
    for (const { slots, size: shardSize } of this.#shards) {
      let used = 0;
      for (let offset = 0; offset < slots.length; offset += 2) {
        if (slots[offset] === 0) continue;
        const key = keyOf(slots[offset + 1]!);
        const hash = hashOf(key, 0, key.length);
        invariant(hash === slots[offset], "a slot has the hash of its row");
        invariant(
          this.find(hash, key, 0, key.length) === slots[offset + 1],
          "a row is found by its key",
        );
        used++;
      }
      invariant(used === shardSize, "a shard's size is right");
      size += used;
    }
    invariant(size === this.#size, "the size is right");
  }
}

/**
 * Returns the hash of `bytes[start, end)`, which is never 0.
 *
 * The function resembles MurmurHash3, with less mixing for each four bytes. It keeps the whole
 * final mixing, because the shard and the slot are taken from different bits of the result.
 */
export function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = (end - start) ^ 0x811c_9dc5;
  let offset = start;
  if (end - start >= CHECKSUMMED_BYTES_MIN) {
    hash = crc32cOfRange(hash, bytes, start, end);
    offset = end;
  }
  for (; offset + 4 <= end; offset += 4) {
    const word =
      bytes[offset]! |
      (bytes[offset + 1]! << 8) |
      (bytes[offset + 2]! << 16) |
      (bytes[offset + 3]! << 24);
    hash = Math.imul(((hash << 13) | (hash >>> 19)) ^ word, 0x9e37_79b1);
  }
  for (; offset < end; offset++) {
    hash = Math.imul(((hash << 13) | (hash >>> 19)) ^ bytes[offset]!, 0x9e37_79b1);
  }

  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35);
  hash ^= hash >>> 16;
  return hash === 0 ? 1 : hash;
}

function emptyShard(slots: number): Shard {
  return { slots: new Int32Array(slots * 2), size: 0 };
}

function insert(slots: Int32Array, hash: number, row: number): void {
  const mask = slots.length - 1;
  let offset = (hash << 1) & mask;
  while (slots[offset] !== 0) offset = (offset + 2) & mask;
  slots[offset] = hash;
  slots[offset + 1] = row;
}

/** Doubles the number of slots of a shard. */
function grow(shard: Shard, allocate: Allocate): void {
  const { slots } = shard;
  shard.slots = new Int32Array(allocate(slots.length * 2 * 4, "scattered"));
  for (let offset = 0; offset < slots.length; offset += 2) {
    if (slots[offset] !== 0) insert(shard.slots, slots[offset]!, slots[offset + 1]!);
  }
}

/** Frees a slot. Later entries that a search would no longer reach move into the gap. */
function closeGap(slots: Int32Array, freedOffset: number): void {
  const mask = slots.length - 1;
  let gap = freedOffset;
  for (let offset = (gap + 2) & mask; slots[offset] !== 0; offset = (offset + 2) & mask) {
    const home = (slots[offset]! << 1) & mask;
    // An entry must not move before its home slot. The distances wrap around the end of the shard.
    const isHomeAfterGap = ((offset - home) & mask) < ((offset - gap) & mask);
    if (isHomeAfterGap) continue;
    slots[gap] = slots[offset]!;
    slots[gap + 1] = slots[offset + 1]!;
    gap = offset;
  }
  slots[gap] = 0;
}
