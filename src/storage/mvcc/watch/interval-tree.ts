/**
 * Stores ranges of keys `[key, end)`, each with a value, and finds the ranges that contain a given
 * key, such as the watched ranges of a changed key. Keys are text with one character for each byte,
 * and the empty `end` lies after all keys. It is the counterpart of etcd's `adt.IntervalTree`,
 * which is a red-black tree.
 *
 * This tree is a treap: a binary search tree ordered by (key, end), whose nodes also have
 * pseudo-random priorities that form a heap. That keeps it about as shallow as a randomly built
 * tree, in whatever order ranges are added and removed. Each node also stores the greatest end in
 * its subtree, so a search skips every subtree that ends before the key.
 *
 *                  ["d", "k") endMax ""
 *                 /                    \
 *     ["a", "f") endMax "f"       ["m", "") endMax ""
 *
 * Invariants:
 *
 * - Each range is in the tree once.
 * - The ranges to the left of a node are less than its range, and those to the right are greater.
 * - The priority of a node is not less than the priorities of its children.
 * - `endMax` is the greatest end in the subtree of a node.
 */
import { invariant } from "../../../base/errors.ts";

interface Node<Value> {
  readonly key: string;
  /** The empty string means that the range has no upper bound. */
  readonly end: string;
  readonly value: Value;
  readonly priority: number;
  left: Node<Value> | undefined;
  right: Node<Value> | undefined;
  /** The greatest `end` of this node and of all nodes below it. */
  endMax: string;
}

/** The seed of the generator of priorities. Any number except 0 would do. */
const PRIORITY_SEED = 0x2545_f491;

export class IntervalTree<Value> {
  #root: Node<Value> | undefined;
  #size = 0;
  #lastPriority = PRIORITY_SEED;

  /** The number of ranges. */
  get size(): number {
    return this.#size;
  }

  /** Returns the value of exactly this range, if the tree has it. */
  get(key: string, end: string): Value | undefined {
    let node = this.#root;
    while (node !== undefined) {
      const order = compareRanges(key, end, node);
      if (order === 0) return node.value;
      node = order < 0 ? node.left : node.right;
    }
    return undefined;
  }

  /** Adds a range that is not in the tree yet. `end` must be greater than `key`, or empty. */
  add(key: string, end: string, value: Value): void {
    invariant(end === "" || key < end, "a range contains at least its own key");
    const priority = this.#nextPriority();
    this.#root = insert(this.#root, {
      key,
      end,
      value,
      priority,
      left: undefined,
      right: undefined,
      endMax: end,
    });
    this.#size++;
  }

  /** Removes a range, which must be in the tree. */
  delete(key: string, end: string): void {
    this.#root = remove(this.#root, key, end);
    this.#size--;
  }

  /**
   * Calls `callback` with the value of each range that contains the key, in the order of the
   * ranges. The callback must not change the tree.
   */
  visit(key: string, callback: (value: Value) => void): void {
    visitSubtree(this.#root, key, callback);
  }

  /** Yields all values, in the order of their ranges. The tree must not change during the iteration. */
  values(): Generator<Value> {
    return valuesOf(this.#root);
  }

  /** Checks the invariants of the tree. Only tests call it. */
  check(): void {
    invariant(checkSubtree(this.#root) === this.#size, "the size is the count of nodes");
  }

  /** Returns the next number of a xorshift32 generator. */
  #nextPriority(): number {
    let next = this.#lastPriority;
    next ^= next << 13;
    next ^= next >>> 17;
    next ^= next << 5;
    this.#lastPriority = next;
    return next;
  }
}

/** Calls `callback` for the ranges in the subtree of `node` that contain the key. */
function visitSubtree<Value>(
  node: Node<Value> | undefined,
  key: string,
  callback: (value: Value) => void,
): void {
  if (node === undefined || !isBeforeEnd(key, node.endMax)) return;
  visitSubtree(node.left, key, callback);

  // If this range begins after the key, so do all ranges to the right.
  if (key < node.key) return;
  if (isBeforeEnd(key, node.end)) callback(node.value);
  visitSubtree(node.right, key, callback);
}

function* valuesOf<Value>(node: Node<Value> | undefined): Generator<Value> {
  if (node === undefined) return;
  yield* valuesOf(node.left);
  yield node.value;
  yield* valuesOf(node.right);
}

/**
 * Adds a node to a subtree, and returns the new root of that subtree. The node is added as a leaf,
 * and is then rotated upwards while its priority is greater than its parent's.
 */
function insert<Value>(node: Node<Value> | undefined, added: Node<Value>): Node<Value> {
  if (node === undefined) return added;
  const order = compareRanges(added.key, added.end, node);
  invariant(order !== 0, "a range is added once");
  if (order < 0) {
    node.left = insert(node.left, added);
    if (node.left.priority > node.priority) return rotateRight(node, node.left);
  } else {
    node.right = insert(node.right, added);
    if (node.right.priority > node.priority) return rotateLeft(node, node.right);
  }
  node.endMax = laterEnd(node.endMax, added.end);
  return node;
}

/** Removes a range from a subtree, and returns the new root of that subtree. */
function remove<Value>(
  node: Node<Value> | undefined,
  key: string,
  end: string,
): Node<Value> | undefined {
  invariant(node !== undefined, "a range that is removed exists");
  const order = compareRanges(key, end, node);
  if (order === 0) return merge(node.left, node.right);
  if (order < 0) node.left = remove(node.left, key, end);
  else node.right = remove(node.right, key, end);

  // `endMax` can change only if the removed range had the greatest end.
  if (node.endMax === end) updateEndMax(node);
  return node;
}

/** Merges two trees and returns the root. All ranges of `low` are less than all ranges of `high`. */
function merge<Value>(
  low: Node<Value> | undefined,
  high: Node<Value> | undefined,
): Node<Value> | undefined {
  if (low === undefined) return high;
  if (high === undefined) return low;
  if (low.priority >= high.priority) {
    low.right = merge(low.right, high);
    updateEndMax(low);
    return low;
  }
  high.left = merge(low, high.left);
  updateEndMax(high);
  return high;
}

/** Makes the left child of a node its parent, and returns that child. */
function rotateRight<Value>(node: Node<Value>, left: Node<Value>): Node<Value> {
  node.left = left.right;
  left.right = node;
  updateEndMax(node);
  updateEndMax(left);
  return left;
}

/** Makes the right child of a node its parent, and returns that child. */
function rotateLeft<Value>(node: Node<Value>, right: Node<Value>): Node<Value> {
  node.right = right.left;
  right.left = node;
  updateEndMax(node);
  updateEndMax(right);
  return right;
}

/** Computes the `endMax` of a node from its own end and from its children. */
function updateEndMax<Value>(node: Node<Value>): void {
  let endMax = node.end;
  if (node.left !== undefined) endMax = laterEnd(endMax, node.left.endMax);
  if (node.right !== undefined) endMax = laterEnd(endMax, node.right.endMax);
  node.endMax = endMax;
}

function laterEnd(a: string, b: string): string {
  if (a === "" || b === "") return "";
  return a < b ? b : a;
}

function isBeforeEnd(key: string, end: string): boolean {
  return end === "" || key < end;
}

/** Compares `[key, end)` with the range of a node: first by key, then by end. */
function compareRanges<Value>(key: string, end: string, node: Node<Value>): number {
  if (key !== node.key) return key < node.key ? -1 : 1;
  if (end === node.end) return 0;
  if (end === "") return 1;
  return isBeforeEnd(end, node.end) ? -1 : 1;
}

/** Checks the invariants of a subtree, and returns its number of nodes. */
function checkSubtree<Value>(node: Node<Value> | undefined): number {
  if (node === undefined) return 0;
  let endMax = node.end;
  for (const child of [node.left, node.right]) {
    if (child === undefined) continue;
    invariant(child.priority <= node.priority, "a parent's priority is the greatest");
    endMax = laterEnd(endMax, child.endMax);
  }
  invariant(node.endMax === endMax, "a node has the greatest end of its subtree");
  if (node.left !== undefined) {
    invariant(compareRanges(node.left.key, node.left.end, node) < 0, "left is before");
  }
  if (node.right !== undefined) {
    invariant(compareRanges(node.right.key, node.right.end, node) > 0, "right is after");
  }
  return 1 + checkSubtree(node.left) + checkSubtree(node.right);
}
