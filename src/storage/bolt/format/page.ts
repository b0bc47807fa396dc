/**
 * A branch or leaf page that is read in place, without decoding it. It is the counterpart of
 * bbolt's `page`.
 *
 * A page consists of a header, an array of elements of 16 bytes each, and then the keys and values
 * to which the elements point. The accessors check no bounds. They rely on `parsePage`, which has
 * checked every page from the file before anything else reads it.
 *
 * Keys and values are returned as views of the page's bytes. A page's bytes never change, so a view
 * stays valid for as long as it is referenced, and keeps the whole page in memory. The exception is
 * a _borrowed_ page, which was read into a shared buffer that a later read overwrites (see
 * `PageUse` in `../cache/page-store.ts`).
 */
import { compareBytes, readUint32LE } from "../../../base/binary/bytes.ts";
import {
  BRANCH_CHILD_AT,
  BRANCH_KEY_SIZE_AT,
  BUCKET_FLAG,
  COUNT_AT,
  ELEMENT_BYTES,
  KIND_AT,
  LEAF_KEY_OFFSET_AT,
  LEAF_KEY_SIZE_AT,
  LEAF_VALUE_SIZE_AT,
  PAGE_HEADER_BYTES,
  PageKind,
  readUint16LE,
  readUint64LE,
} from "./format.ts";
import { checksumOf, NO_CHECKSUM, type PageChecksum } from "./tree-sum.ts";

/**
 * A branch or leaf as a reader sees it. It is either an encoded `Page`, or a `Node`: the changed
 * copy of a page that a write transaction has made (`../tree/node.ts`).
 */
export interface TreePage {
  readonly leaf: boolean;
  /** The number of elements: the keys of a leaf, or the children of a branch. */
  readonly count: number;
  /**
   * The number of pages that it takes in the file, including overflow pages; 0 for a node that has
   * no pages yet.
   */
  readonly pageCount: number;
  /** What the page adds to the sum of all page checksums (`tree-sum.ts`). */
  readonly checksum: PageChecksum;

  /** A number that identifies this object. An id cannot do that, because ids are reused. */
  readonly serial: number;
  /**
   * The `serial` of the last parent whose range of keys this page was checked against; 0 before the
   * first check. It saves `PageStore` from repeating the check.
   */
  checkedParentSerial: number;
  /** Set by a read, and cleared by the cache's clock algorithm. */
  isRecentlyUsed: boolean;
  /** Whether the page is not durable in the file yet, and so must stay in the cache. */
  isPinned: boolean;

  /**
   * Returns the index of a key. If the page does not have the key, it returns `~index` of the
   * position where the key would be inserted, which is negative.
   */
  search(key: Uint8Array): number;
  /** Whether this key is at an index; false for an invalid index. */
  hasKeyAt(index: number, key: Uint8Array): boolean;
  /** Returns the key at an index, as a read-only view. */
  keyAt(index: number): Uint8Array;
  /** Returns the value at an index of a leaf, as a read-only view. */
  valueAt(index: number): Uint8Array;
  /** Calls `read` with the key and the value at an index of a leaf, without creating views. */
  readKeyValueAt<Result>(index: number, read: KeyValueReader<Result>): Result;
  /** Whether the value at an index of a leaf is a bucket's header. */
  isBucketAt(index: number): boolean;
  /** Returns the child at an index of a branch: a page id, or a node that has no id yet. */
  childAt(index: number): number | TreePage;
}

/**
 * Called with the key `keyBytes[keyStart, keyEnd)` and the value `valueBytes[valueStart,
 * valueEnd)`, in place. It must not change the bytes.
 */
export type KeyValueReader<Result> = (
  keyBytes: Uint8Array,
  keyStart: number,
  keyEnd: number,
  valueBytes: Uint8Array,
  valueStart: number,
  valueEnd: number,
) => Result;

/**
 * Called with a key `keyBytes[keyStart, keyEnd)` and its value, in place. Returning false ends the
 * traversal.
 */
export type PairVisitor = KeyValueReader<boolean | void>;

let lastSerial = 0;

/** Returns a new number for `TreePage.serial`. */
export function nextSerial(): number {
  lastSerial++;
  return lastSerial;
}

export class Page implements TreePage {
  readonly leaf: boolean;
  readonly count: number;
  /** The number of the page in the file; 0 for the leaf of an inline bucket. */
  readonly id: number;
  readonly pageCount: number;
  readonly serial = nextSerial();
  checkedParentSerial = 0;
  isRecentlyUsed = true;
  isPinned = false;
  /** The whole page, from its header to the end of its last overflow page. */
  readonly bytes: Uint8Array;

  /** The bytes must have been checked by `parsePage`, or have just been encoded. */
  constructor(bytes: Uint8Array, id: number, pageCount: number) {
    this.bytes = bytes;
    this.id = id;
    this.pageCount = pageCount;
    this.leaf = readUint16LE(bytes, KIND_AT) === PageKind.leaf;
    this.count = readUint16LE(bytes, COUNT_AT);
  }

  get checksum(): PageChecksum {
    return this.id === 0 ? NO_CHECKSUM : { value: checksumOf(this.bytes, this.id) };
  }

  /** Returns the same page in bytes of its own, so that a borrowed page can be kept. */
  copy(): Page {
    return new Page(this.bytes.slice(), this.id, this.pageCount);
  }

  search(key: Uint8Array): number {
    // This is the inner loop of every get, so it looks at the page's kind only once.
    const bytes = this.bytes;
    // In a branch's element, the key's offset is the first field.
    const keyOffsetAt = this.leaf ? LEAF_KEY_OFFSET_AT : 0;
    const keySizeAt = this.leaf ? LEAF_KEY_SIZE_AT : BRANCH_KEY_SIZE_AT;
    let low = 0;
    let high = this.count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const element = PAGE_HEADER_BYTES + middle * ELEMENT_BYTES;
      const keyStart = element + readUint32LE(bytes, element + keyOffsetAt);
      const order = compareWithKey(bytes, keyStart, readUint32LE(bytes, element + keySizeAt), key);
      if (order < 0) low = middle + 1;
      else if (order > 0) high = middle;
      else return middle;
    }
    return ~low;
  }

  hasKeyAt(index: number, key: Uint8Array): boolean {
    if (index < 0 || index >= this.count) return false;
    return compareWithKey(this.bytes, this.keyStartAt(index), this.keySizeAt(index), key) === 0;
  }

  keyAt(index: number): Uint8Array {
    const start = this.keyStartAt(index);
    return this.bytes.subarray(start, start + this.keySizeAt(index));
  }

  /** Returns the offset in `bytes` of the key at an index. */
  keyStartAt(index: number): number {
    const element = PAGE_HEADER_BYTES + index * ELEMENT_BYTES;
    return element + readUint32LE(this.bytes, this.leaf ? element + LEAF_KEY_OFFSET_AT : element);
  }

  keySizeAt(index: number): number {
    const element = PAGE_HEADER_BYTES + index * ELEMENT_BYTES;
    return readUint32LE(this.bytes, element + (this.leaf ? LEAF_KEY_SIZE_AT : BRANCH_KEY_SIZE_AT));
  }

  valueAt(index: number): Uint8Array {
    const bytes = this.bytes;
    const element = PAGE_HEADER_BYTES + index * ELEMENT_BYTES;
    const keyStart = element + readUint32LE(bytes, element + LEAF_KEY_OFFSET_AT);
    const valueStart = keyStart + readUint32LE(bytes, element + LEAF_KEY_SIZE_AT);
    return bytes.subarray(
      valueStart,
      valueStart + readUint32LE(bytes, element + LEAF_VALUE_SIZE_AT),
    );
  }

  /**
   * Visits the keys of a leaf from an index on, except nested buckets, until `visit` returns false.
   *
   * @returns the index at which `visit` returned false; `count` if it never did
   */
  visitFrom(firstIndex: number, visit: PairVisitor): number {
    for (let index = firstIndex; index < this.count; index++) {
      if (this.isBucketAt(index)) continue;
      if (this.readKeyValueAt(index, visit) === false) return index;
    }
    return this.count;
  }

  readKeyValueAt<Result>(index: number, read: KeyValueReader<Result>): Result {
    const bytes = this.bytes;
    const element = PAGE_HEADER_BYTES + index * ELEMENT_BYTES;
    const keyStart = element + readUint32LE(bytes, element + LEAF_KEY_OFFSET_AT);
    const valueStart = keyStart + readUint32LE(bytes, element + LEAF_KEY_SIZE_AT);
    const valueEnd = valueStart + readUint32LE(bytes, element + LEAF_VALUE_SIZE_AT);
    return read(bytes, keyStart, valueStart, bytes, valueStart, valueEnd);
  }

  isBucketAt(index: number): boolean {
    return readUint32LE(this.bytes, PAGE_HEADER_BYTES + index * ELEMENT_BYTES) === BUCKET_FLAG;
  }

  childAt(index: number): number {
    return readUint64LE(this.bytes, PAGE_HEADER_BYTES + index * ELEMENT_BYTES + BRANCH_CHILD_AT);
  }
}

/**
 * Turns the result of a branch's `search` into the index of the child in which the key belongs.
 * That is the last child whose key is not greater, or else the first child.
 */
export function branchIndex(searchResult: number): number {
  if (searchResult >= 0) return searchResult;
  const index = ~searchResult - 1;
  return index < 0 ? 0 : index;
}

/** Whether a leaf has any nested bucket. */
export function hasNestedBuckets(leaf: TreePage): boolean {
  for (let index = 0; index < leaf.count; index++) {
    if (leaf.isBucketAt(index)) return true;
  }
  return false;
}

/**
 * Compares a key of one page with a key of another. For encoded pages it creates no views, because
 * a traversal does this twice for each leaf.
 */
export function compareKeysAt(a: TreePage, aIndex: number, b: TreePage, bIndex: number): number {
  const areEncoded = a instanceof Page && b instanceof Page;
  if (!areEncoded) return compareBytes(a.keyAt(aIndex), b.keyAt(bIndex));
  return compareByteRanges(
    a.bytes,
    a.keyStartAt(aIndex),
    a.keySizeAt(aIndex),
    b.bytes,
    b.keyStartAt(bIndex),
    b.keySizeAt(bIndex),
  );
}

/** Like `compareBytes` for `a[aStart, aStart + aSize)` and `b[bStart, bStart + bSize)`. */
export function compareByteRanges(
  a: Uint8Array,
  aStart: number,
  aSize: number,
  b: Uint8Array,
  bStart: number,
  bSize: number,
): number {
  const commonSize = aSize < bSize ? aSize : bSize;
  for (let i = 0; i < commonSize; i++) {
    const difference = a[aStart + i]! - b[bStart + i]!;
    if (difference !== 0) return difference;
  }
  return aSize - bSize;
}

/** Like `compareBytes` for `bytes[start, start + size)` and a whole key. */
function compareWithKey(bytes: Uint8Array, start: number, size: number, key: Uint8Array): number {
  const commonSize = size < key.length ? size : key.length;
  for (let i = 0; i < commonSize; i++) {
    const difference = bytes[start + i]! - key[i]!;
    if (difference !== 0) return difference;
  }
  return size - key.length;
}
