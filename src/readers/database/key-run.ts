/**
 * Commands such as `walnut export` sort the keys of a database with an external merge sort
 * (`key-sorter.ts`). This file has the runs that the sort merges. A run is a sorted list of
 * distinct keys, each with a summary of its versions. It is packed into blocks of about 64 KiB,
 * each of which is in memory or in a temporary file.
 *
 * Neighbouring keys usually share a long prefix. So, as in LevelDB's tables, an entry stores only
 * the part of its key that differs from the previous key. The first entry of a block stores its
 * whole key. All numbers are varints:
 *
 *     length of the shared prefix | length of the suffix | suffix | the numbers of `KeySummary`
 *
 * `sub` and `isDeletion` share one number, and an unknown `offset` is stored as 0.
 */
import { kibibytes } from "../../base/units.ts";
import type { DiskFile } from "../../base/platform/disk.ts";
import { varintAt, varintSize, writeVarint } from "../../base/proto/fast/varint.ts";

/** A summary of the versions that one key has in a range of revisions. */
export interface KeySummary {
  /** The revision of the newest version, and its position in that revision's transaction. */
  main: number;
  sub: number;
  /** Whether the newest version is a deletion. */
  isDeletion: boolean;
  /** The bytes that the newest version takes in the file, including its revision and all fields. */
  newestBytes: number;
  /** The length of the newest value. */
  valueBytes: number;
  /** The number of versions, including deletions. */
  versions: number;
  /** The bytes that all versions take in the file. */
  totalBytes: number;
  /** The offset of the newest version in the file, if it is known. It is never 0. */
  offset?: number | undefined;
}

const BLOCK_BYTES = kibibytes(64);
/** An entry has nine varints, each of at most eight bytes. */
const NUMBERS_BYTES_MAX = 9 * 8;

/** The bytes of a finished block, or their location in the temporary file. */
type Block =
  | Uint8Array
  | { readonly file: DiskFile; readonly offset: number; readonly size: number };

export class KeyRun {
  readonly #blocks: Block[] = [];
  /** The block that is being filled. Its entries are `#openBlock[0, #openBlockEnd)`. */
  #openBlock = new Uint8Array(BLOCK_BYTES);
  #openBlockEnd = 0;
  #previousKey: Uint8Array = new Uint8Array(0);
  #memoryBytes = 0;

  /** The size of the finished blocks that are still in memory. */
  get memoryBytes(): number {
    return this.#memoryBytes;
  }

  /**
   * Appends a key, which must be greater than all earlier keys. The run keeps a reference to `key`,
   * so its bytes must not change until the next call.
   */
  add(key: Uint8Array, summary: KeySummary): void {
    const entryBytesMax = key.length + NUMBERS_BYTES_MAX;
    if (this.#openBlockEnd + entryBytesMax > this.#openBlock.length) {
      this.seal();
      this.#openBlock = new Uint8Array(Math.max(BLOCK_BYTES, entryBytesMax));
    }

    const block = this.#openBlock;
    const isFirstEntry = this.#openBlockEnd === 0;
    const sharedLength = isFirstEntry ? 0 : commonPrefixLength(this.#previousKey, key);
    let at = writeVarint(block, this.#openBlockEnd, sharedLength);
    at = writeVarint(block, at, key.length - sharedLength);
    for (let i = sharedLength; i < key.length; i++) block[at++] = key[i]!;

    at = writeVarint(block, at, summary.main);
    at = writeVarint(block, at, summary.sub * 2 + (summary.isDeletion ? 1 : 0));
    at = writeVarint(block, at, summary.newestBytes);
    at = writeVarint(block, at, summary.valueBytes);
    at = writeVarint(block, at, summary.versions);
    at = writeVarint(block, at, summary.totalBytes);
    this.#openBlockEnd = writeVarint(block, at, summary.offset ?? 0);
    this.#previousKey = key;
  }

  /** Finishes the open block, so that readers see its entries. Call it after the last key. */
  seal(): void {
    if (this.#openBlockEnd === 0) return;
    this.#blocks.push(this.#openBlock.slice(0, this.#openBlockEnd));
    this.#memoryBytes += this.#openBlockEnd;
    this.#openBlockEnd = 0;
    this.#openBlock = new Uint8Array(0);
  }

  /** Moves the finished blocks from memory to a file, and returns the offset after them. */
  async moveTo(file: DiskFile, start: number): Promise<number> {
    let offset = start;
    for (const [index, block] of this.#blocks.entries()) {
      if (!(block instanceof Uint8Array)) continue;
      await file.write([block], offset);
      this.#blocks[index] = { file, offset, size: block.length };
      offset += block.length;
    }
    this.#memoryBytes = 0;
    return offset;
  }

  /**
   * Returns a reader that stands before the first key. `order` is this run's position among all
   * runs.
   */
  reader(order: number): KeyRunReader {
    return new KeyRunReader(this.#blocks, order);
  }
}

/**
 * A cursor on a run. Call `next` to move on, and `load` whenever `next` returns false. So only the
 * step to another block needs a promise. Each step overwrites `key` and `summary`, to avoid an
 * allocation for each key.
 */
export class KeyRunReader {
  /** The position of the run among all runs. A run with a higher number has later versions. */
  readonly order: number;
  /** The current key is `key[0, keyLength)`. */
  key = new Uint8Array(256);
  keyLength = 0;
  readonly summary: KeySummary = {
    main: 0,
    sub: 0,
    isDeletion: false,
    newestBytes: 0,
    valueBytes: 0,
    versions: 0,
    totalBytes: 0,
    offset: undefined,
  };
  #keyView = new DataView(this.key.buffer);

  readonly #blocks: readonly Block[];
  #nextBlockIndex = 0;
  /** The current block, and the position of the next byte to decode in it. */
  #block = new Uint8Array(0);
  #at = 0;

  constructor(blocks: readonly Block[], order: number) {
    this.#blocks = blocks;
    this.order = order;
  }

  /** Moves to the next key of the current block. Returns false at the end of the block. */
  next(): boolean {
    if (this.#at >= this.#block.length) return false;

    const sharedLength = this.#readVarint();
    const suffixLength = this.#readVarint();
    this.keyLength = sharedLength + suffixLength;
    if (this.keyLength > this.key.length) this.#growKey(sharedLength);
    for (let i = sharedLength; i < this.keyLength; i++) this.key[i] = this.#block[this.#at++]!;

    const { summary } = this;
    summary.main = this.#readVarint();
    const subAndDeletion = this.#readVarint();
    summary.isDeletion = subAndDeletion % 2 === 1;
    summary.sub = Math.floor(subAndDeletion / 2);
    summary.newestBytes = this.#readVarint();
    summary.valueBytes = this.#readVarint();
    summary.versions = this.#readVarint();
    summary.totalBytes = this.#readVarint();
    summary.offset = this.#readVarint() || undefined;
    return true;
  }

  /** Loads the next block, and moves to its first key. Returns false if no block is left. */
  async load(): Promise<boolean> {
    const block = this.#blocks[this.#nextBlockIndex++];
    if (block === undefined) return false;

    if (block instanceof Uint8Array) {
      this.#block = block as Uint8Array<ArrayBuffer>;
    } else {
      this.#block = new Uint8Array(block.size);
      await block.file.read(this.#block, block.offset);
    }
    this.#at = 0;
    return this.next();
  }

  /** Orders readers by their current keys. For equal keys, the reader of the older run is first. */
  compare(other: KeyRunReader): number {
    return (
      compareKeyBytes(this.#keyView, 0, this.keyLength, other.#keyView, 0, other.keyLength) ||
      this.order - other.order
    );
  }

  /** Returns a negative number if the current key comes before `key[0, length)`, and 0 if equal. */
  compareKey(key: Uint8Array, length: number): number {
    const shared = Math.min(this.keyLength, length);
    for (let i = 0; i < shared; i++) {
      const difference = this.key[i]! - key[i]!;
      if (difference !== 0) return difference;
    }
    return this.keyLength - length;
  }

  /** Whether `key` is the current key. It compares from the end, where neighbouring keys differ. */
  hasKey(key: Uint8Array): boolean {
    if (key.length !== this.keyLength) return false;
    for (let i = key.length - 1; i >= 0; i--) if (this.key[i] !== key[i]) return false;
    return true;
  }

  /** Replaces `key` by a buffer that fits `keyLength`, and keeps its first `keptLength` bytes. */
  #growKey(keptLength: number): void {
    const grownKey = new Uint8Array(this.keyLength * 2);
    grownKey.set(this.key.subarray(0, keptLength));
    this.key = grownKey;
    this.#keyView = new DataView(grownKey.buffer);
  }

  #readVarint(): number {
    const value = varintAt(this.#block, this.#at);
    this.#at += varintSize(value);
    return value;
  }
}

/**
 * Compares two keys, and returns a negative number if key `a` comes first. It skips equal bytes
 * four at a time, because most keys have a long prefix in common.
 */
export function compareKeyBytes(
  a: DataView,
  startA: number,
  lengthA: number,
  b: DataView,
  startB: number,
  lengthB: number,
): number {
  const shared = Math.min(lengthA, lengthB);
  let at = 0;
  while (at + 4 <= shared && a.getInt32(startA + at, true) === b.getInt32(startB + at, true)) {
    at += 4;
  }
  for (; at < shared; at++) {
    const difference = a.getUint8(startA + at) - b.getUint8(startB + at);
    if (difference !== 0) return difference;
  }
  return lengthA - lengthB;
}

/** Extends `summary` by the summary of later versions of the same key. */
export function addLaterVersions(summary: KeySummary, later: KeySummary): void {
  summary.main = later.main;
  summary.sub = later.sub;
  summary.isDeletion = later.isDeletion;
  summary.newestBytes = later.newestBytes;
  summary.valueBytes = later.valueBytes;
  summary.versions += later.versions;
  summary.totalBytes += later.totalBytes;
  summary.offset = later.offset;
}

function commonPrefixLength(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  let at = 0;
  while (at < length && a[at] === b[at]) at++;
  return at;
}
