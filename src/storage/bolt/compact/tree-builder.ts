/**
 * Builds the tree of a bucket from ascending keys, bottom-up, for a defragmentation or a salvage
 * (the rebuilding of a damaged database). Keys are collected in a leaf. When the leaf is full, it
 * is written, and its first key is added to the branch above. A full branch is treated in the same
 * way. So each page is written once, and only the last page of each level is in memory.
 *
 * A leaf is collected as bytes, and not as a `Node` (`../tree/node.ts`), because objects for
 * millions of keys would keep the garbage collector busy.
 */
import { writeUint32LE } from "../../../base/binary/bytes.ts";
import {
  BUCKET_FLAG,
  BUCKET_HEADER_BYTES,
  ELEMENT_BYTES,
  LEAF_KEY_OFFSET_AT,
  LEAF_KEY_SIZE_AT,
  LEAF_VALUE_SIZE_AT,
  PAGE_BYTES_DEFAULT,
  PAGE_HEADER_BYTES,
  PageKind,
  SEAL_BYTES,
  type Sequence,
  writeBucketHeader,
  writePageHeader,
} from "../format/format.ts";
import { encodeNode, leafSizeMax, Node } from "../tree/node.ts";
import type { PairVisitor } from "../format/page.ts";
import type { PageAppender } from "./page-appender.ts";

/** The share of each page that is filled. It is the same as in etcd's defragmentation. */
const FILL_PERCENT = 0.9;

/**
 * Estimates the space that one key and its value take in the leaves of such a tree, if all others
 * have the same size. That includes their share of the headers and the unused space.
 */
export function packedBytesOf(keyValueBytes: number, pageSize = PAGE_BYTES_DEFAULT): number {
  const elementBytes = ELEMENT_BYTES + keyValueBytes;
  const sizeMax = leafSizeMax(PAGE_HEADER_BYTES + elementBytes, 1, pageSize);
  const bytesForElements = fullLeafSize(sizeMax, pageSize) - PAGE_HEADER_BYTES;
  const keysPerLeaf = Math.max(1, Math.floor(bytesForElements / elementBytes));
  const pagesPerLeaf = Math.ceil(
    (PAGE_HEADER_BYTES + keysPerLeaf * elementBytes + SEAL_BYTES) / pageSize,
  );
  return Math.ceil((pagesPerLeaf * pageSize) / keysPerLeaf);
}

/**
 * Returns the size up to which the builder fills a leaf, given its size limit from `leafSizeMax`.
 * That limit is one page, or several pages for a leaf of large elements. Such a leaf is filled
 * completely, except for the seal.
 */
function fullLeafSize(sizeMax: number, pageSize: number): number {
  return sizeMax === pageSize ? pageSize * FILL_PERCENT : sizeMax - SEAL_BYTES;
}

export class TreeBuilder {
  readonly #pages: PageAppender;
  /** The unwritten branch of each level. Level 0 is directly above the leaves. */
  readonly #lastBranches: Node[] = [];

  /** The keys and values of the unwritten leaf, one after another as in a page. */
  #leafData: Uint8Array;
  #leafDataBytes = 0;
  #leafKeyCount = 0;
  /**
   * The elements of that leaf. These arrays are reused, so only their first `#leafKeyCount` entries
   * are valid.
   */
  readonly #flags: number[] = [];
  readonly #keySizes: number[] = [];
  readonly #valueSizes: number[] = [];
  #hasBuckets = false;

  constructor(pages: PageAppender) {
    this.#pages = pages;
    this.#leafData = new Uint8Array(pages.pageSize);
  }

  /** Adds a key that is greater than all others. The key and the value are copied. */
  readonly add: PairVisitor = (key, keyStart, keyEnd, value, valueStart, valueEnd) => {
    const at = this.#reserve(keyEnd - keyStart, valueEnd - valueStart);
    // In a page, the value directly follows its key, so one copy is enough.
    if (key === value && keyEnd === valueStart) {
      this.#leafData.set(key.subarray(keyStart, valueEnd), at);
      return;
    }
    this.#leafData.set(key.subarray(keyStart, keyEnd), at);
    this.#leafData.set(value.subarray(valueStart, valueEnd), at + keyEnd - keyStart);
  };

  /** Like `add`, for a nested bucket. `value` is the result of that bucket's `finishNested`. */
  addBucket(name: Uint8Array, value: Uint8Array): void {
    this.add(name, 0, name.length, value, 0, value.length);
    this.#flags[this.#leafKeyCount - 1] = BUCKET_FLAG;
    this.#hasBuckets = true;
  }

  /** Writes the last pages, and returns the id of the root. */
  finish(): number {
    if (this.#lastBranches.length === 0) return this.#writeLeaf();
    this.#endLeaf();
    for (let level = 0; level < this.#lastBranches.length - 1; level++) {
      this.#endBranch(level, this.#lastBranches[level]!);
    }
    return this.#writeBranch(this.#lastBranches.at(-1)!);
  }

  /**
   * Like `finish`, for a nested bucket. Returns the value of its key in the parent: its header,
   * followed by its leaf if the bucket is small enough to be inline.
   */
  finishNested(sequence: Sequence): Uint8Array {
    // This is the rule of `fitsInline`, for a leaf that is not a node.
    const isPlainLeaf = this.#lastBranches.length === 0 && !this.#hasBuckets;
    if (isPlainLeaf && this.#leafSize <= this.#pages.pageSize / 4) {
      const value = new Uint8Array(BUCKET_HEADER_BYTES + this.#leafSize);
      // An inline bucket has no page of its own, so its root and the id of its leaf are 0.
      writeBucketHeader(value, 0, sequence);
      this.#encodeLeaf(value.subarray(BUCKET_HEADER_BYTES), 0, 1);
      return value;
    }

    const rootId = this.finish();
    const header = new Uint8Array(BUCKET_HEADER_BYTES);
    writeBucketHeader(header, rootId, sequence);
    return header;
  }

  get #leafSize(): number {
    return PAGE_HEADER_BYTES + this.#leafKeyCount * ELEMENT_BYTES + this.#leafDataBytes;
  }

  /**
   * Adds an element, to a new leaf if the current leaf is full. Returns the offset in `#leafData`
   * to which the caller copies the key and the value.
   */
  #reserve(keySize: number, valueSize: number): number {
    const { pageSize } = this.#pages;
    const size = this.#leafSize + ELEMENT_BYTES + keySize + valueSize;
    const sizeMax = leafSizeMax(size, this.#leafKeyCount + 1, pageSize);
    if (this.#leafKeyCount > 0 && size > fullLeafSize(sizeMax, pageSize)) this.#endLeaf();
    const at = this.#leafDataBytes;
    this.#leafDataBytes += keySize + valueSize;
    if (this.#leafDataBytes > this.#leafData.length) {
      const grown = new Uint8Array(Math.max(this.#leafDataBytes, sizeMax));
      grown.set(this.#leafData.subarray(0, at));
      this.#leafData = grown;
    }

    this.#flags[this.#leafKeyCount] = 0;
    this.#keySizes[this.#leafKeyCount] = keySize;
    this.#valueSizes[this.#leafKeyCount] = valueSize;
    this.#leafKeyCount++;
    return at;
  }

  /** Writes the current leaf, adds it to the branch above, and begins an empty leaf. */
  #endLeaf(): void {
    const firstKey = this.#leafData.slice(0, this.#keySizes[0]);
    const id = this.#writeLeaf();
    this.#addChild(0, firstKey, id);
    this.#leafKeyCount = 0;
    this.#leafDataBytes = 0;
  }

  #writeLeaf(): number {
    return this.#pages.append(this.#leafSize, (bytes, id, pageCount) =>
      this.#encodeLeaf(bytes, id, pageCount),
    );
  }

  #encodeLeaf(bytes: Uint8Array, id: number, pageCount: number): void {
    const count = this.#leafKeyCount;
    writePageHeader(bytes, { id, kind: PageKind.leaf, count, pageCount });
    let at = PAGE_HEADER_BYTES + count * ELEMENT_BYTES;
    bytes.set(this.#leafData.subarray(0, this.#leafDataBytes), at);
    for (let index = 0; index < count; index++) {
      const element = PAGE_HEADER_BYTES + index * ELEMENT_BYTES;
      writeUint32LE(bytes, element, this.#flags[index]!);
      writeUint32LE(bytes, element + LEAF_KEY_OFFSET_AT, at - element);
      writeUint32LE(bytes, element + LEAF_KEY_SIZE_AT, this.#keySizes[index]!);
      writeUint32LE(bytes, element + LEAF_VALUE_SIZE_AT, this.#valueSizes[index]!);
      at += this.#keySizes[index]! + this.#valueSizes[index]!;
    }
  }

  /** Adds a written page to the branch of a level, and writes that branch if it is full. */
  #addChild(level: number, firstKey: Uint8Array, id: number): void {
    this.#lastBranches[level] ??= Node.emptyBranch();
    const branch = this.#lastBranches[level];
    branch.insertChild(branch.count, firstKey, id);

    // Overfill the branch and split it, instead of ending it early. That leaves at least two
    // children in the last branch, which bbolt requires of every branch.
    for (const sibling of branch.split(this.#pages.pageSize, FILL_PERCENT)) {
      this.#endBranch(level, this.#lastBranches[level]);
      this.#lastBranches[level] = sibling;
    }
  }

  /** Writes a branch, and adds it to the level above. */
  #endBranch(level: number, branch: Node): void {
    const id = this.#writeBranch(branch);
    this.#addChild(level + 1, branch.keyAt(0), id);
  }

  #writeBranch(branch: Node): number {
    return this.#pages.append(branch.size, (bytes, id, pageCount) => {
      branch.id = id;
      branch.pageCount = pageCount;
      encodeNode(branch, bytes);
    });
  }
}
