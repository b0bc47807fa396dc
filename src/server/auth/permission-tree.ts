/**
 * Decides whether a reversed range is permitted: a requested range whose end is not after its
 * beginning.
 *
 * Such a range contains no keys, so the result might seem not to matter. But all members of a
 * cluster must agree on whether a write is rejected, also if some of them run etcd. And etcd's
 * result is a side effect of how it searches its interval tree of permissions: the range is allowed
 * if the search reaches a matching permission before one that begins at or after the range's end.
 *
 * The result thus depends on the shape of the tree, so this file builds the same tree. It is a
 * red-black tree (Cormen et al., chapters 13 and 14.3), sorted by the beginnings of the
 * permissions, with equal beginnings to the right. It is filled in the order of the roles and their
 * permissions.
 *
 * Reversed ranges are only sent by mistake, or to make the members of a mixed cluster disagree. So
 * the tree is not built until the first such request arrives.
 */

/**
 * The keys `[begin, end)`, as latin1 text. The empty text is greater than every key, both as a
 * beginning and as an end. So an empty `end` means that there is no upper bound.
 */
export interface TextRange {
  readonly begin: string;
  readonly end: string;
}

class Node {
  readonly range: TextRange;
  left: Node | undefined;
  right: Node | undefined;
  parent: Node | undefined;
  isRed = true;
  /** The greatest end in the subtree of this node. */
  endMax: string;

  constructor(range: TextRange, parent: Node | undefined) {
    this.range = range;
    this.parent = parent;
    this.endMax = range.end;
  }
}

export class PermissionTree {
  #root: Node | undefined;

  constructor(ranges: readonly TextRange[]) {
    for (const range of ranges) this.#insert(range);
    // The tree does not change afterwards, so the rotations need not maintain `endMax`.
    if (this.#root !== undefined) setEndMax(this.#root);
  }

  /** Whether etcd allows this reversed range. */
  allows({ begin, end }: TextRange): boolean {
    return isAllowedIn(this.#root, { begin, end });
  }

  #insert(range: TextRange): void {
    let parent: Node | undefined;
    let current = this.#root;
    while (current !== undefined) {
      parent = current;
      current = isLess(range.begin, current.range.begin) ? current.left : current.right;
    }

    const node = new Node(range, parent);
    if (parent === undefined) this.#root = node;
    else if (isLess(range.begin, parent.range.begin)) parent.left = node;
    else parent.right = node;
    this.#rebalance(node);
  }

  /**
   * Restores the invariants after an insertion: no red node has a red parent, and the root is
   * black.
   */
  #rebalance(inserted: Node): void {
    let node = inserted;
    while (node.parent?.isRed === true) {
      const parent = node.parent;
      // A red node is not the root, so it has a parent.
      const grandparent = parent.parent!;
      const isParentLeft = parent === grandparent.left;
      const uncle = isParentLeft ? grandparent.right : grandparent.left;

      // With a red uncle, recolouring moves the conflict two levels up.
      if (uncle?.isRed === true) {
        parent.isRed = false;
        uncle.isRed = false;
        grandparent.isRed = true;
        node = grandparent;
        continue;
      }

      // Otherwise one rotation ends the conflict, after another one if the node is an inner child.
      const isInnerChild = node === (isParentLeft ? parent.right : parent.left);
      if (isInnerChild) {
        node = parent;
        this.#rotate(node, isParentLeft ? "left" : "right");
      }
      node.parent!.isRed = false;
      grandparent.isRed = true;
      this.#rotate(grandparent, isParentLeft ? "right" : "left");
    }
    this.#root!.isRed = false;
  }

  /** Rotates a node down to `side`. Its child on the opposite side takes its position. */
  #rotate(node: Node, side: "left" | "right"): void {
    const oppositeSide = side === "left" ? "right" : "left";
    const child = node[oppositeSide]!;
    node[oppositeSide] = child[side];
    if (child[side] !== undefined) child[side].parent = node;
    child.parent = node.parent;
    if (node.parent === undefined) this.#root = child;
    else if (node === node.parent.left) node.parent.left = child;
    else node.parent.right = child;
    child[side] = node;
    node.parent = child;
  }
}

/** Sets `endMax` in a whole subtree, and returns it for the subtree's root. */
function setEndMax(node: Node): string {
  for (const child of [node.left, node.right]) {
    if (child === undefined) continue;
    const end = setEndMax(child);
    if (isLess(node.endMax, end)) node.endMax = end;
  }
  return node.endMax;
}

/** Searches a subtree for a permission that overlaps the request, by the same steps as etcd. */
function isAllowedIn(node: Node | undefined, request: TextRange): boolean {
  if (node === undefined) return false;
  switch (sideOf(request, node.range)) {
    case "before":
      return isAllowedIn(node.left, request);
    case "overlaps":
      return true;
    case "after": {
      const subtreeRange = { begin: node.range.begin, end: node.endMax };
      if (sideOf(subtreeRange, request) !== "overlaps") return false;
      return isAllowedIn(node.left, request) || isAllowedIn(node.right, request);
    }
  }
}

/**
 * Returns where `range` lies relative to `other`. If either is reversed, swapping the arguments
 * need not give the opposite result.
 */
function sideOf(range: TextRange, other: TextRange): "before" | "after" | "overlaps" {
  if (isLess(range.begin, other.begin) && !isLess(other.begin, range.end)) return "before";
  return isLess(range.begin, other.end) ? "overlaps" : "after";
}

/** Compares two bounds of a `TextRange`. */
function isLess(a: string, b: string): boolean {
  return a !== "" && (b === "" || a < b);
}
