/**
 * A node is a branch or leaf that a write transaction changes. It holds the contents of a page as
 * arrays, and is the counterpart of bbolt's `node`.
 *
 * A node's life has three stages:
 *
 * 1. It is created, either empty or as the copy of a page. That page is its origin, which the
 *    commit frees.
 * 2. It is changed, split and merged. Its `id` is 0.
 * 3. The commit assigns pages to it, and it never changes again. The cache now returns it in place
 *    of its page. For a branch, or a leaf that is never evicted, that lasts until the node is
 *    encoded. For any other leaf, it lasts at most until the next commit is durable. A later
 *    transaction copies it like any page.
 *
 * Invariants:
 *
 * - `size` is always the encoded size of the node, and the keys are strictly ascending.
 * - A branch has a key for each child. That key is greater than all keys of the previous child, and
 *   at most the child's first key. The exception is the first child, which also receives the keys
 *   below the branch's first key. The commit sets the key of every child that is a node to that
 *   child's first key.
 */
import { compareBytes, equalBytes, writeUint32LE } from "../../../base/binary/bytes.ts";
import { invariant } from "../../../base/errors.ts";
import {
  BRANCH_CHILD_AT,
  BRANCH_KEY_SIZE_AT,
  BUCKET_FLAG,
  ELEMENT_BYTES,
  LEAF_KEY_OFFSET_AT,
  LEAF_KEY_SIZE_AT,
  LEAF_VALUE_SIZE_AT,
  PAGE_HEADER_BYTES,
  PageKind,
  SEAL_BYTES,
  writePageHeader,
  writeUint64LE,
} from "../format/format.ts";
import { nextSerial, type Page, type KeyValueReader, type TreePage } from "../format/page.ts";
import { NO_CHECKSUM, type PageChecksum } from "../format/tree-sum.ts";

/**
 * The most pages that a leaf of large elements may fill before it is split. Elements are large if
 * they average more than a quarter of a page. With only one such element per leaf, much of the last
 * page would be empty: a value of 4 KiB needs two pages, but four of them fit into five.
 */
const LARGE_LEAF_PAGES = 5;

/** Up to this size, a loop copies bytes faster than a call of `set`. */
const LOOP_COPY_BYTES_MAX = 48;

/**
 * Stands for the arrays that a node of its kind does not use, so that thousands of nodes need not
 * allocate them. It always stays empty, so it also serves as an empty list of indexes.
 */
const UNUSED: never[] = [];

/** Takes the pages that leave the tree in a commit. */
export interface PageFreer {
  /**
   * Frees a page and its overflow pages, and subtracts its checksum from the sum that the meta page
   * stores (`../format/tree-sum.ts`).
   */
  free(id: number, pageCount: number, checksum: PageChecksum): void;
}

export class Node implements TreePage {
  readonly leaf: boolean;
  // `TreePage` in `../format/page.ts` describes the next four fields.
  readonly serial = nextSerial();
  checkedParentSerial = 0;
  isRecentlyUsed = true;
  isPinned = false;

  readonly keys: Uint8Array[];
  /** In a leaf, the value of each key. */
  readonly values: Uint8Array[];
  /** In a leaf, the flags of each key: `BUCKET_FLAG` if the value is a bucket's header, otherwise 0. */
  readonly flags: number[];
  /** In a branch, the child of each key: the id of an unchanged page, or a node. */
  readonly children: (number | Node)[];

  /** The size in bytes that the node has when it is encoded, without the seal. */
  size = PAGE_HEADER_BYTES;
  /** The id of the page that this node replaces; 0 if it replaces none. */
  originId = 0;
  originPageCount = 0;
  originChecksum: PageChecksum = NO_CHECKSUM;
  /** The id of the node's own page; 0 until the commit assigns one. */
  id = 0;
  pageCount = 0;
  /** Gets its value when the node is encoded. */
  readonly checksum: PageChecksum = { value: undefined };
  /** Whether an element was removed. The commit then checks if the node should be merged. */
  hasShrunk = false;

  constructor(
    leaf: boolean,
    keys: Uint8Array[],
    values: Uint8Array[],
    flags: number[],
    children: (number | Node)[],
  ) {
    this.leaf = leaf;
    this.keys = keys;
    this.values = values;
    this.flags = flags;
    this.children = children;
  }

  static emptyLeaf(): Node {
    return new Node(true, [], [], [], UNUSED);
  }

  static emptyBranch(): Node {
    return new Node(false, [], UNUSED, UNUSED, []);
  }

  /**
   * Copies a page, or a node of an earlier commit, into a node that will replace it. bbolt does
   * this in `node.read`.
   *
   * @param originId the id of that page; 0 for the leaf of an inline bucket
   */
  static from(page: TreePage, originId: number): Node {
    const node = page instanceof Node ? copyNode(page) : nodeFromPage(page, UNUSED);
    node.#setOrigin(page, originId);
    return node;
  }

  /**
   * Like `from` for a leaf, but leaves out the elements at these ascending indexes. A compaction
   * deletes most elements of a leaf, and creating views of them would be most of its work.
   */
  static without(leaf: Page, indexes: readonly number[]): Node {
    const node = nodeFromPage(leaf, indexes);
    node.#setOrigin(leaf, leaf.id);
    node.hasShrunk = true;
    return node;
  }

  #setOrigin(page: TreePage, originId: number): void {
    if (originId === 0) return;
    this.originId = originId;
    this.originPageCount = page.pageCount;
    this.originChecksum = page.checksum;
  }

  /** Frees the page that this node replaces, if there is one. */
  freeOrigin(freer: PageFreer): void {
    if (this.originId !== 0) freer.free(this.originId, this.originPageCount, this.originChecksum);
  }

  get count(): number {
    return this.keys.length;
  }

  search(key: Uint8Array): number {
    const keys = this.keys;
    let low = 0;
    let high = keys.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const order = compareBytes(keys[middle]!, key);
      if (order < 0) low = middle + 1;
      else if (order > 0) high = middle;
      else return middle;
    }
    return ~low;
  }

  hasKeyAt(index: number, key: Uint8Array): boolean {
    const found = this.keys[index];
    return found !== undefined && equalBytes(found, key);
  }

  keyAt(index: number): Uint8Array {
    return this.keys[index]!;
  }

  valueAt(index: number): Uint8Array {
    return this.values[index]!;
  }

  readKeyValueAt<Result>(index: number, read: KeyValueReader<Result>): Result {
    const key = this.keys[index]!;
    const value = this.values[index]!;
    return read(key, 0, key.length, value, 0, value.length);
  }

  isBucketAt(index: number): boolean {
    return this.flags[index] === BUCKET_FLAG;
  }

  childAt(index: number): number | Node {
    return this.children[index]!;
  }

  /** Returns the encoded size of an element, with its key and value. */
  #elementSize(index: number): number {
    return ELEMENT_BYTES + this.keys[index]!.length + (this.leaf ? this.values[index]!.length : 0);
  }

  /** Adds an ordinary key to a leaf. It must be greater than all keys of the leaf. */
  append(key: Uint8Array, value: Uint8Array): void {
    this.keys.push(key);
    this.values.push(value);
    this.flags.push(0);
    this.size += ELEMENT_BYTES + key.length + value.length;
  }

  /** Inserts a key into a leaf. The caller chooses the index that keeps the keys in order. */
  insert(index: number, key: Uint8Array, value: Uint8Array, flags: number): void {
    this.keys.splice(index, 0, key);
    this.values.splice(index, 0, value);
    this.flags.splice(index, 0, flags);
    this.size += ELEMENT_BYTES + key.length + value.length;
  }

  replaceValue(index: number, value: Uint8Array, flags: number): void {
    this.size += value.length - this.values[index]!.length;
    this.values[index] = value;
    this.flags[index] = flags;
  }

  /** Removes an element from a leaf or a branch. */
  remove(index: number): void {
    this.size -= this.#elementSize(index);
    this.keys.splice(index, 1);
    if (this.leaf) {
      this.values.splice(index, 1);
      this.flags.splice(index, 1);
    } else {
      this.children.splice(index, 1);
    }
    this.hasShrunk = true;
  }

  /** Removes the elements of a leaf at these ascending indexes. */
  removeAll(indexes: readonly number[]): void {
    const { keys, values, flags } = this;
    // Move each element that stays to the end of those that have stayed so far.
    let keptCount = indexes[0] ?? keys.length;
    let removedCount = 0;
    for (let index = keptCount; index < keys.length; index++) {
      if (index === indexes[removedCount]) {
        this.size -= this.#elementSize(index);
        removedCount++;
        continue;
      }
      keys[keptCount] = keys[index]!;
      values[keptCount] = values[index]!;
      flags[keptCount] = flags[index]!;
      keptCount++;
    }
    keys.length = keptCount;
    values.length = keptCount;
    flags.length = keptCount;
    this.hasShrunk = true;
  }

  /** Inserts a child into a branch. */
  insertChild(index: number, key: Uint8Array, child: number | Node): void {
    this.keys.splice(index, 0, key);
    this.children.splice(index, 0, child);
    this.size += ELEMENT_BYTES + key.length;
  }

  setKey(index: number, key: Uint8Array): void {
    this.size += key.length - this.keys[index]!.length;
    this.keys[index] = key;
  }

  /** Returns the number of pages that the node and its seal need. */
  pageCountFor(pageSize: number): number {
    return Math.ceil((this.size + SEAL_BYTES) / pageSize);
  }

  /**
   * The fewest elements that a split leaves in a node of this kind. The numbers are those of
   * bbolt's `node.minKeys`, which bbolt uses only to decide on a merge.
   */
  get elementsMin(): number {
    return this.leaf ? 1 : 2;
  }

  /** Returns the size that the node and its seal may reach: one page, or more for large elements. */
  sizeMaxFor(pageSize: number): number {
    return this.leaf ? leafSizeMax(this.size, this.keys.length, pageSize) : pageSize;
  }

  /**
   * Whether the node should be split. A node with too few elements for two nodes is never too
   * large, so a very large value gets a leaf of its own, with as many overflow pages as it needs.
   */
  isTooLarge(pageSize: number): boolean {
    // Each put asks this, and the node nearly always fits into one page.
    if (this.size <= pageSize - SEAL_BYTES) return false;
    const exceedsLimit = this.size > this.sizeMaxFor(pageSize) - SEAL_BYTES;
    return exceedsLimit && this.keys.length >= 2 * this.elementsMin;
  }

  /**
   * Splits the node if it is too large, like bbolt's `node.split`. It keeps its first elements, up
   * to `fillPercent`. The others move to new nodes, which are filled in the same way, except that
   * the last node may be completely full.
   *
   * @param fillPercent from 0 to 1. For a node of several pages, it is rounded up to whole pages
   * @returns the new nodes in order, which the caller must add to the parent
   */
  split(pageSize: number, fillPercent: number): Node[] {
    const right = this.#splitOff(pageSize, fillPercent);
    if (right === undefined) return [];
    // Check this node again: without its large elements its size limit may be lower.
    return [...this.split(pageSize, fillPercent), right, ...right.split(pageSize, fillPercent)];
  }

  /** Moves the last elements to one new node and returns it; undefined if no split is needed. */
  #splitOff(pageSize: number, fillPercent: number): Node | undefined {
    if (!this.isTooLarge(pageSize)) return undefined;

    // Decide how many bytes may stay here.
    const sizeMax = this.sizeMaxFor(pageSize);
    const filledSize =
      sizeMax === pageSize
        ? sizeMax * fillPercent
        : Math.ceil((sizeMax * fillPercent) / pageSize) * pageSize - SEAL_BYTES;
    const keptSizeMax = Math.min(filledSize, sizeMax - SEAL_BYTES);

    // Count the elements that stay. Each side gets at least `elementsMin`, whatever their size.
    const { elementsMin } = this;
    let keptSize = PAGE_HEADER_BYTES;
    let keptCount = 0;
    while (keptCount < this.keys.length - elementsMin) {
      const elementSize = this.#elementSize(keptCount);
      if (keptCount >= elementsMin && keptSize + elementSize > keptSizeMax) break;
      keptSize += elementSize;
      keptCount++;
    }

    // Move the other elements.
    const keys = this.keys.splice(keptCount);
    const right = this.leaf
      ? new Node(true, keys, this.values.splice(keptCount), this.flags.splice(keptCount), UNUSED)
      : new Node(false, keys, UNUSED, UNUSED, this.children.splice(keptCount));
    right.size = PAGE_HEADER_BYTES + (this.size - keptSize);
    right.hasShrunk = this.hasShrunk;
    this.size = keptSize;
    return right;
  }

  /** Appends all elements of the next sibling, which the caller then removes from the tree. */
  absorb(next: Node): void {
    invariant(this.leaf === next.leaf, "neighbours are of the same kind");
    for (let i = 0; i < next.keys.length; i++) {
      this.keys.push(next.keys[i]!);
      if (this.leaf) {
        this.values.push(next.values[i]!);
        this.flags.push(next.flags[i]!);
      } else {
        this.children.push(next.children[i]!);
      }
    }
    this.size += next.size - PAGE_HEADER_BYTES;
  }
}

/** Returns the size limit of a leaf that has `count` elements in `size` bytes. */
export function leafSizeMax(size: number, count: number, pageSize: number): number {
  const hasLargeElements = size - PAGE_HEADER_BYTES > (count * pageSize) / 4;
  return hasLargeElements ? pageSize * LARGE_LEAF_PAGES : pageSize;
}

function copyNode(node: Node): Node {
  const copy = node.leaf
    ? new Node(true, node.keys.slice(), node.values.slice(), node.flags.slice(), UNUSED)
    : new Node(false, node.keys.slice(), UNUSED, UNUSED, node.children.slice());
  copy.size = node.size;
  return copy;
}

/**
 * Creates a node whose keys and values are views of a page's bytes.
 *
 * @param omittedIndexes the elements to leave out, in ascending order
 */
function nodeFromPage(page: TreePage, omittedIndexes: readonly number[]): Node {
  const node = page.leaf ? Node.emptyLeaf() : Node.emptyBranch();
  let omittedCount = 0;
  for (let index = 0; index < page.count; index++) {
    if (omittedCount < omittedIndexes.length && index === omittedIndexes[omittedCount]) {
      omittedCount++;
      continue;
    }
    const key = page.keyAt(index);
    node.keys.push(key);
    node.size += ELEMENT_BYTES + key.length;
    if (page.leaf) {
      const value = page.valueAt(index);
      node.values.push(value);
      node.flags.push(page.isBucketAt(index) ? BUCKET_FLAG : 0);
      node.size += value.length;
    } else {
      const child = page.childAt(index);
      invariant(typeof child === "number", "pages have pages as children");
      node.children.push(child);
    }
  }
  return node;
}

/**
 * Encodes a node as a page, like bbolt's `node.write`. It overwrites all of the first `node.size`
 * bytes, and no others: the caller adds the padding and the seal.
 */
export function encodeNode(node: Node, bytes: Uint8Array): void {
  const count = node.keys.length;
  const kind = node.leaf ? PageKind.leaf : PageKind.branch;
  // The leaf of an inline bucket has a `pageCount` of 0, but its header must say "no overflow".
  writePageHeader(bytes, { id: node.id, kind, count, pageCount: Math.max(node.pageCount, 1) });

  // The elements have a fixed size. Their keys and values follow them, and `at` is the next offset
  // there.
  let at = PAGE_HEADER_BYTES + count * ELEMENT_BYTES;
  for (let index = 0; index < count; index++) {
    const element = PAGE_HEADER_BYTES + index * ELEMENT_BYTES;
    const key = node.keys[index]!;
    if (node.leaf) {
      const value = node.values[index]!;
      writeUint32LE(bytes, element, node.flags[index]!);
      writeUint32LE(bytes, element + LEAF_KEY_OFFSET_AT, at - element);
      writeUint32LE(bytes, element + LEAF_KEY_SIZE_AT, key.length);
      writeUint32LE(bytes, element + LEAF_VALUE_SIZE_AT, value.length);
      copyInto(bytes, at, key);
      copyInto(bytes, at + key.length, value);
      at += key.length + value.length;
    } else {
      writeUint32LE(bytes, element, at - element);
      writeUint32LE(bytes, element + BRANCH_KEY_SIZE_AT, key.length);
      writeUint64LE(bytes, element + BRANCH_CHILD_AT, node.children[index] as number);
      copyInto(bytes, at, key);
      at += key.length;
    }
  }
  invariant(at === node.size, () => `a node of ${node.size} bytes was encoded in ${at}`);
}

/** Copies `source` to an offset of `bytes`, in the way that is fastest for its size. */
function copyInto(bytes: Uint8Array, at: number, source: Uint8Array): void {
  const size = source.length;
  if (size > LOOP_COPY_BYTES_MAX) {
    bytes.set(source, at);
    return;
  }
  for (let i = 0; i < size; i++) bytes[at + i] = source[i]!;
}
