/**
 * Rebalances a changed B+tree during a commit, before pages are assigned to its nodes. Empty nodes
 * are removed, small nodes are merged with a sibling, and large nodes are split. In each branch,
 * the key of a changed child becomes that child's first key.
 *
 * bbolt does this in two passes, `node.rebalance` and `node.spill`. Here one pass is enough,
 * because it works bottom-up: the children of a node are final before the node itself is
 * processed.
 *
 * A child that is a number is the id of an unchanged page. A node's origin is freed here if the
 * node leaves the tree.
 */
import { Node, type PageFreer } from "./node.ts";
import type { TreePage } from "../format/page.ts";
import { tryNonBlocking, PageMiss } from "../page-miss.ts";

/** The parts of the commit and the bucket that rebalancing uses. */
export interface RebalanceContext extends PageFreer {
  readonly pageSize: number;
  /** The share of a page that stays filled when a node is split, from 0 to 1. */
  readonly fillPercent: number;
  /** Returns a checked child page of a branch. */
  childOf(parent: TreePage, index: number): TreePage;
  /**
   * Whether a small leaf is merged even if the commit must wait for the disk to read its sibling.
   * Otherwise the leaf stays small, which is valid.
   */
  readonly mayBlockForLeaves: boolean;
}

/** Rebalances a bucket's tree. Returns its new root: a node, or the id of an unchanged page. */
export function rebalanceRoot(root: Node, context: RebalanceContext): Node | number {
  // If the root is split, the tree gets deeper. If it is empty, an empty leaf replaces it.
  let topLevel = rebalance(root, context) ?? [root];
  while (topLevel.length > 1) {
    topLevel = branchesAbove(topLevel, context.pageSize, context.fillPercent);
  }
  let newRoot = topLevel[0] ?? Node.emptyLeaf();

  // A root with a single child is replaced by that child.
  while (!newRoot.leaf && newRoot.count === 1) {
    newRoot.freeOrigin(context);
    const child = newRoot.children[0]!;
    if (typeof child === "number") return child;
    newRoot = child;
  }
  return newRoot;
}

/**
 * Returns the child of a branch as a node that the transaction may change. If the child is still a
 * page, it is copied, and the copy replaces it in the branch.
 */
export function childAsNode(
  pages: Pick<RebalanceContext, "childOf">,
  parent: Node,
  index: number,
): Node {
  const child = parent.children[index]!;
  if (typeof child !== "number") return child;
  const node = Node.from(pages.childOf(parent, index), child);
  parent.children[index] = node;
  return node;
}

/**
 * Creates the level above the nodes into which a root was split. That is one branch, or several if
 * the nodes do not fit into one.
 */
export function branchesAbove(
  nodes: readonly Node[],
  pageSize: number,
  fillPercent: number,
): Node[] {
  const branch = Node.emptyBranch();
  for (const node of nodes) branch.insertChild(branch.count, node.keys[0]!, node);
  return [branch, ...branch.split(pageSize, fillPercent)];
}

/** Inserts the nodes that were split off the child at `index` into the parent, after that child. */
export function insertSiblings(parent: Node, index: number, siblings: readonly Node[]): void {
  for (let i = 0; i < siblings.length; i++) {
    const sibling = siblings[i]!;
    parent.insertChild(index + 1 + i, sibling.keys[0]!, sibling);
  }
}

/**
 * Rebalances a node and everything below it.
 *
 * @returns the nodes that replace it: none if it is empty, or itself and its new siblings if it was
 *   split. Undefined if it stays one node, which saves an array in the common case
 */
function rebalance(node: Node, context: RebalanceContext): Node[] | undefined {
  if (!node.leaf) {
    rebalanceChildren(node, context);
    mergeShrunkChildren(node, context);
  }
  if (node.count === 0) {
    node.freeOrigin(context);
    return [];
  }
  if (!node.isTooLarge(context.pageSize)) return undefined;
  return [node, ...node.split(context.pageSize, context.fillPercent)];
}

/** Rebalances each changed child of a branch, and updates the branch's elements to match. */
function rebalanceChildren(branch: Node, context: RebalanceContext): void {
  let index = 0;
  while (index < branch.count) {
    const child = branch.children[index]!;
    if (typeof child === "number") {
      index++;
      continue;
    }

    const replacements = rebalance(child, context);
    if (replacements === undefined) {
      branch.setKey(index, child.keys[0]!);
      index++;
    } else if (replacements.length === 0) {
      branch.remove(index);
    } else {
      branch.setKey(index, child.keys[0]!);
      insertSiblings(branch, index, replacements.slice(1));
      index += replacements.length;
    }
  }
}

/**
 * Merges each child that has lost elements with a sibling, if it is now at most a quarter full, or
 * has too few elements. As in bbolt, the first child is merged with the next sibling, and any other
 * child with the previous one.
 */
function mergeShrunkChildren(branch: Node, context: RebalanceContext): void {
  for (let index = 0; index < branch.count; index++) {
    const child = branch.children[index]!;
    if (typeof child === "number" || !child.hasShrunk) continue;
    child.hasShrunk = false;
    const isLargeEnough = child.size > context.pageSize / 4 && child.count >= child.elementsMin;
    if (isLargeEnough) continue;
    if (branch.count === 1) return;

    const siblingIndex = index === 0 ? 1 : index - 1;
    if (child.leaf && !context.mayBlockForLeaves) {
      // A miss means that the sibling would have to be read from the disk (`../page-miss.ts`).
      const sibling = tryNonBlocking(() => childAsNode(context, branch, siblingIndex));
      if (sibling instanceof PageMiss) continue;
    }

    // Continue after the nodes that the merge leaves.
    const leftIndex = Math.min(index, siblingIndex);
    const splitOffCount = mergeWithNext(branch, leftIndex, context);
    index = leftIndex + splitOffCount;
  }
}

/**
 * Merges the child at `index` with the next child. If the result is too large, it is split again
 * near its middle. Returns the number of nodes that were split off.
 */
function mergeWithNext(branch: Node, index: number, context: RebalanceContext): number {
  const left = childAsNode(context, branch, index);
  const right = childAsNode(context, branch, index + 1);
  left.absorb(right);
  left.hasShrunk = false;
  right.freeOrigin(context);
  branch.remove(index + 1);

  const fillForHalves = left.size / 2 / left.sizeMaxFor(context.pageSize);
  const siblings = left.split(context.pageSize, fillForHalves);
  insertSiblings(branch, index, siblings);
  return siblings.length;
}
