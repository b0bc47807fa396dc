/**
 * The B+tree of one bucket, as one transaction sees and changes it.
 *
 * A committed page never changes, because readers and the last durable commit may still need it. So
 * the first change to a leaf copies that leaf, and all branches above it, into `Node`s (copy on
 * write). The tree is then a mix of nodes and unchanged pages, and reads of the same transaction
 * see the changes at once. The commit rebalances the nodes, assigns new pages to them, and frees
 * the pages that they replace. In a branch, a child is either a node or a number, which is the id
 * of an unchanged page.
 *
 * Two things differ from bbolt:
 *
 * - A node is split as soon as it is too large, not at the commit. So a put never moves more than
 *   one page's elements.
 * - Ascending keys, such as etcd's revisions, are appended to the last leaf without a search.
 */
import { compareBytes } from "../../../base/binary/bytes.ts";
import { invariant } from "../../../base/errors.ts";
import { BoltError, quoteKey } from "../errors.ts";
import { Node, type PageFreer } from "./node.ts";
import { branchIndex, Page, type TreePage } from "../format/page.ts";
import type { PageStore } from "../cache/page-store.ts";
import {
  branchesAbove,
  childAsNode,
  insertSiblings,
  rebalanceRoot,
  type RebalanceContext,
} from "./rebalance.ts";
import type { PageChecksum } from "../format/tree-sum.ts";

/** The part of a transaction that a bucket uses. */
export interface BucketOwner {
  readonly pages: PageStore;
  readonly writable: boolean;
  /** @throws BoltError when the transaction has ended */
  assertOpen(): void;
  /** Returns a copy of the caller's bytes, which a node may keep. */
  keep(bytes: Uint8Array): Uint8Array;
  /** Allocates a buffer of this size, which a node may keep. */
  take(size: number): Uint8Array;
  /** Records a page of a deleted bucket, which the commit will free. */
  release(id: number, pageCount: number, checksum: PageChecksum): void;
}

/** A page of a deleted bucket. `pageCount` includes its overflow pages. */
export interface ReleasedPage {
  readonly id: number;
  readonly pageCount: number;
  readonly checksum: PageChecksum;
}

/** The part of a commit that a bucket uses. */
export interface PageAllocator extends PageFreer {
  /** Sets the `id` and `pageCount` of a node, which is written there later. */
  assignPages(node: Node): void;
}

export class BucketTree {
  readonly pages: PageStore;
  readonly #owner: BucketOwner;

  /** The share of a page that stays filled when a node is split. */
  fillPercent: number;
  /**
   * Whether all pages of the tree are resident (never evicted from the cache), or only the path to
   * its last key. It has no effect before `BoltDatabase.makeResident`. The root bucket keeps the
   * initial value.
   */
  isFullyResident = true;

  #rootId: number;
  /** The root page, or the node that replaces it. Undefined until it is first needed. */
  #root: TreePage | undefined;
  #changeCount = 0;
  #isDeleted = false;

  /** The rightmost leaf, once a change has reached it. `put` appends ascending keys to it. */
  #lastLeaf: Node | undefined;
  /** The nodes from the root to the leaf that `#descend` has reached last, by depth. */
  readonly #path: Node[] = [];
  /** For each branch of `#path`, the index of the next node. For the leaf, the result of `search`. */
  readonly #pathIndexes: number[] = [];
  /** The pages that `keepSiblings` has read, by their ids. */
  #keptSiblings: Map<number, TreePage> | undefined;

  constructor(owner: BucketOwner, rootId: number, root: TreePage | undefined, fillPercent: number) {
    this.pages = owner.pages;
    this.#owner = owner;
    this.#rootId = rootId;
    this.#root = root;
    this.fillPercent = fillPercent;
  }

  /** The root page in the file; 0 for an inline or a new bucket. Only the commit changes it. */
  get rootId(): number {
    return this.#rootId;
  }

  /**
   * Counts the changes. While this number stays the same, a leaf that was found earlier is still
   * part of the tree.
   */
  get changeCount(): number {
    return this.#changeCount;
  }

  /** Whether this transaction has deleted the bucket. */
  get isDeleted(): boolean {
    return this.#isDeleted;
  }

  /** The root, if this transaction has changed the tree, and has not assigned pages to it yet. */
  get changedRoot(): Node | undefined {
    const root = this.#root;
    return root !== undefined && isChangeable(root) ? root : undefined;
  }

  /**
   * Returns the root, with the changes of this transaction.
   *
   * @throws BoltError if the transaction has ended, or has deleted the bucket
   */
  rootPage(): TreePage {
    this.#owner.assertOpen();
    this.assertNotDeleted();
    this.#root ??= this.pages.get(this.#rootId);
    return this.#root;
  }

  markDeleted(): void {
    this.#isDeleted = true;
  }

  assertNotDeleted(): void {
    if (!this.#isDeleted) return;
    const detail = "the bucket was deleted in this transaction";
    throw new BoltError("BOLT_BUCKET_NOT_FOUND", { path: this.pages.path }, detail);
  }

  // Reading ahead of a change

  /** Reads the path to a key, and the siblings of the branches on that path. It changes no key. */
  prepareChange(key: Uint8Array): void {
    let page = this.rootPage();
    for (let depth = 0; !page.leaf; depth++) {
      this.pages.checkDepth(depth, page);
      const index = branchIndex(page.search(key));
      const child = this.pages.childOf(page, index);
      if (!child.leaf) this.keepSiblings(page, index);
      page = child;
    }
  }

  /**
   * Reads the siblings on both sides of the branch `parent.childAt(index)`, and keeps them until
   * the commit. If that branch shrinks, the commit merges it with one of them, and would otherwise
   * have to block on the disk.
   */
  keepSiblings(parent: TreePage, index: number): void {
    if (index > 0) this.#keepSibling(parent, index - 1);
    if (index + 1 < parent.count) this.#keepSibling(parent, index + 1);
  }

  #keepSibling(parent: TreePage, index: number): void {
    const child = parent.childAt(index);
    // A node is in memory anyway.
    if (typeof child !== "number") return;
    this.#keptSiblings ??= new Map();
    if (this.#keptSiblings.has(child)) return;
    this.#keptSiblings.set(child, this.pages.childOf(parent, index));
  }

  // Changes

  /** Sets the value of an ordinary key. The key is copied, but the value is kept as it is. */
  put(key: Uint8Array, value: Uint8Array): void {
    const leaf = this.#lastLeaf;
    if (leaf === undefined || !isAfterLastKey(leaf, key)) {
      this.set(key, value, 0);
      return;
    }

    leaf.append(this.#owner.keep(key), value);
    this.#changeCount++;
    if (leaf.isTooLarge(this.pages.pageSize)) {
      // Only a split needs the path to the leaf.
      const depth = this.#descend(key);
      this.#splitUpwards(depth);
    }
  }

  /**
   * Like `put`, but always descends from the root, and can also store a nested bucket.
   *
   * @param flags `BUCKET_FLAG` if the value is a bucket's header, otherwise 0
   * @throws BoltError if an ordinary value would replace a bucket
   */
  set(key: Uint8Array, value: Uint8Array, flags: number): void {
    const depth = this.#descend(key);
    const leaf = this.#path[depth]!;
    const found = this.#pathIndexes[depth]!;
    if (found < 0) {
      leaf.insert(~found, this.#owner.keep(key), value, flags);
    } else if (flags === 0 && leaf.isBucketAt(found)) {
      const detail = `${quoteKey(key)} is a bucket`;
      throw new BoltError("BOLT_INCOMPATIBLE_VALUE", { path: this.pages.path }, detail);
    } else {
      leaf.replaceValue(found, value, flags);
    }
    this.#changeCount++;
    if (leaf.isTooLarge(this.pages.pageSize)) this.#splitUpwards(depth);
  }

  /** Removes a key that exists. Its leaf stays in the tree until the commit, even if it is empty. */
  remove(key: Uint8Array): void {
    const depth = this.#descend(key);
    const index = this.#pathIndexes[depth]!;
    invariant(index >= 0, "the key was found before");
    this.#path[depth]!.remove(index);
    this.#changeCount++;
  }

  /**
   * Removes several elements from one leaf, with a single descent.
   *
   * @param key any key that belongs in the leaf
   * @param leaf the leaf as the caller has just read it. Its bytes may be in a shared buffer
   * @param indexes in ascending order
   */
  removeFromLeaf(key: Uint8Array, leaf: TreePage, indexes: readonly number[]): void {
    const isUnchangedChild = leaf instanceof Page && leaf !== this.#root;
    if (isUnchangedChild) {
      // The elements that stay become views of the page, so copy the page, which may be in a shared
      // buffer.
      const keepsElements = indexes.length < leaf.count;
      const page = keepsElements
        ? new Page(this.#owner.keep(leaf.bytes), leaf.id, leaf.pageCount)
        : leaf;
      this.#descend(key, Node.without(page, indexes));
    } else {
      const depth = this.#descend(key);
      this.#path[depth]!.removeAll(indexes);
    }
    this.#changeCount++;
  }

  /**
   * Descends to the leaf of a key, and copies each page on the way into a node, as bbolt's
   * `Cursor.node` does. It fills `#path` and `#pathIndexes`, and returns the depth of the leaf.
   *
   * @param newLeaf the node that replaces the key's leaf, if the caller has made one. The page is
   *   then neither read again nor added to the cache
   */
  #descend(key: Uint8Array, newLeaf?: Node): number {
    let node = this.#rootAsNode();
    let isRightmost = true;
    for (let depth = 0; ; depth++) {
      this.pages.checkDepth(depth, node);
      this.#path[depth] = node;
      const found = node.search(key);
      if (node.leaf) {
        this.#pathIndexes[depth] = found;
        if (isRightmost) this.#lastLeaf = node;
        return depth;
      }

      const index = branchIndex(found);
      this.#pathIndexes[depth] = index;
      if (index !== node.count - 1) isRightmost = false;
      if (newLeaf !== undefined && node.children[index] === newLeaf.originId) {
        node.children[index] = newLeaf;
      }
      node = childAsNode(this.pages, node, index);
    }
  }

  /** Returns the root as a node that this transaction may change, and copies it if necessary. */
  #rootAsNode(): Node {
    const root = this.rootPage();
    if (isChangeable(root)) return root;
    const node = Node.from(root, this.#rootId);
    this.#root = node;
    return node;
  }

  /** Splits the leaf of `#path`, and then its ancestors for as long as they are too large. */
  #splitUpwards(leafDepth: number): void {
    const { pageSize } = this.pages;
    const { fillPercent } = this;
    for (let depth = leafDepth; depth >= 0; depth--) {
      const node = this.#path[depth]!;
      const siblings = node.split(pageSize, fillPercent);
      if (siblings.length === 0) return;
      if (this.#lastLeaf === node) this.#lastLeaf = siblings[siblings.length - 1]!;

      if (depth > 0) {
        insertSiblings(this.#path[depth - 1]!, this.#pathIndexes[depth - 1]!, siblings);
        continue;
      }
      // The root itself was split, so the tree gets deeper.
      let topLevel = [node, ...siblings];
      while (topLevel.length > 1) topLevel = branchesAbove(topLevel, pageSize, fillPercent);
      this.#root = topLevel[0]!;
    }
  }

  /**
   * Adds to `found` all pages that this tree occupies in the file, including those that its nodes
   * replace. It is for deleting the bucket, which bbolt does in `Bucket.free`.
   *
   * @param onBucket called with the name of each nested bucket, whose pages are not added
   */
  collectPages(found: ReleasedPage[], onBucket: (name: Uint8Array) => void): void {
    const visit = (page: TreePage, id: number, depth: number): void => {
      this.pages.checkDepth(depth, page);
      if (isChangeable(page)) {
        const { originId, originPageCount, originChecksum } = page;
        // A node without an origin is new, or is the leaf of an inline bucket.
        if (originId !== 0) {
          found.push({ id: originId, pageCount: originPageCount, checksum: originChecksum });
        }
      } else if (id !== 0) {
        // The test leaves out the leaf of an inline bucket, which has the id 0 and no page.
        found.push({ id, pageCount: page.pageCount, checksum: page.checksum });
      }

      for (let index = 0; index < page.count; index++) {
        if (!page.leaf) {
          const child = page.childAt(index);
          const childId = typeof child === "number" ? child : 0;
          visit(this.pages.childOf(page, index), childId, depth + 1);
        } else if (page.isBucketAt(index)) {
          onBucket(page.keyAt(index));
        }
      }
    };
    visit(this.rootPage(), this.#rootId, 0);
  }

  // The commit

  /** Merges the nodes that have become too small, and splits those that are too large. */
  rebalance(allocator: PageAllocator): void {
    const root = this.changedRoot;
    if (root === undefined) return;
    const { pages } = this;
    const context: RebalanceContext = {
      pageSize: pages.pageSize,
      fillPercent: this.fillPercent,
      free: (id, pageCount, checksum) => allocator.free(id, pageCount, checksum),
      childOf: (parent, index) =>
        this.#keptSiblings?.get(parent.childAt(index) as number) ?? pages.childOf(parent, index),
      // After `BoltDatabase.makeResident`, a commit does not wait for the disk to merge a leaf.
      mayBlockForLeaves: !pages.hasResidentPages,
    };

    const newRoot = rebalanceRoot(root, context);
    if (typeof newRoot === "number") {
      // Deletions have left only one unchanged subtree.
      this.#root = undefined;
      this.#rootId = newRoot;
    } else {
      this.#root = newRoot;
      // The new root has no page until `assignPages`, and gets none if the bucket becomes inline.
      this.#rootId = 0;
    }
  }

  /** Assigns new pages to all nodes, frees the pages that they replace, and updates `rootId`. */
  assignPages(allocator: PageAllocator): void {
    const root = this.changedRoot;
    if (root === undefined) return;
    this.#assignPagesFrom(root, allocator, this.pages.hasResidentPages);
    this.#rootId = root.id;
  }

  #assignPagesFrom(node: Node, allocator: PageAllocator, isResident: boolean): void {
    // The children come first, because a branch contains their page ids.
    const { children } = node;
    for (let index = 0; index < children.length; index++) {
      const child = children[index]!;
      if (typeof child === "number") continue;
      const isLastChild = index === children.length - 1;
      const isChildResident = isResident && (this.isFullyResident || isLastChild);
      this.#assignPagesFrom(child, allocator, isChildResident);
      children[index] = child.id;
    }

    node.freeOrigin(allocator);
    allocator.assignPages(node);
    if (isResident) this.pages.makeResident(node.id);
  }
}

/**
 * Whether a page is a node of the open write transaction. A node that has an id belongs to an
 * earlier commit, and the cache returns it in place of its page.
 */
function isChangeable(page: TreePage): page is Node {
  return page instanceof Node && page.id === 0;
}

/** Whether a leaf has keys, and `key` is greater than all of them. */
function isAfterLastKey({ keys }: Node, key: Uint8Array): boolean {
  return keys.length > 0 && compareBytes(key, keys[keys.length - 1]!) > 0;
}
