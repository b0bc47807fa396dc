/**
 * Adds up the sizes of keys by prefix for `walnut sizes` and `walnut open`, as `du` does for
 * directories. A prefix ends at each `/` other than a leading one, so `/registry/pods/a` is below
 * `/registry/` and `/registry/pods/`.
 *
 * The keys arrive in ascending order, so all keys below a prefix are consecutive. Only the prefixes
 * of the current key are open, which means that they can still get keys. All other prefixes are
 * closed, and have their final totals. To bound its memory, the tree of prefixes loses detail in
 * two ways, but its totals are always exact:
 *
 * - If a prefix has very many children, the smallest children are merged into one amount.
 * - A small prefix forgets its children.
 *
 * At the end, the tree is cut into a short list of parts, which together contain each key once.
 */
import { hasPrefix } from "../../base/key-ranges.ts";
import type { KeyHistory } from "../../readers/database/key-sorter.ts";

/** The space that a set of keys takes in the file, including the values and the revisions. */
export interface KeyAmount {
  /** The number of keys that exist. */
  keys: number;
  /** The number of stored versions, including the versions of deleted keys. */
  versions: number;
  /** The bytes of the newest versions of the keys that exist. */
  liveBytes: number;
  /** The bytes of all other versions. A compaction removes them. */
  historyBytes: number;
}

/** One line of the result: a set of keys below `prefix`. Each key is in exactly one part. */
export interface PrefixPart extends Readonly<KeyAmount> {
  readonly prefix: Uint8Array;
  /**
   * Which keys with the prefix belong to the part:
   *
   * - `all`: all of them.
   * - `directly`: the keys that have no further `/`.
   * - `others`: the keys below longer prefixes that are too small for a part of their own.
   */
  readonly kind: "all" | "directly" | "others";
  /** For `others`, the number of those small prefixes. Otherwise 0. */
  readonly prefixes: number;
}

const SLASH = 0x2f;
/** The tree has at most this many levels, unless the caller asks for a fixed depth. */
const DEPTH_MAX = 16;

/** When a prefix has more than `CHILDREN_MAX` children, only the `CHILDREN_KEPT` largest stay. */
const CHILDREN_MAX = 1_000;
const CHILDREN_KEPT = 200;

/** A prefix with a smaller share of the bytes that were added so far forgets its children. */
const PARENT_SHARE_MIN = 0.002;
/**
 * If the caller asks for a fixed depth, small prefixes forget their children only after more than
 * this many prefixes have been seen.
 */
const DETAILED_PREFIXES_MAX = 100_000;

/** A prefix needs this share of all bytes to get a part of its own. */
const PART_SHARE_MIN = 0.01;

/** A prefix in the tree. Once it is closed, `total` = `direct` + `merged` + its children's totals. */
interface PrefixNode {
  readonly prefix: Uint8Array;
  readonly total: KeyAmount;
  /** The keys that are below no longer prefix. */
  readonly direct: KeyAmount;
  children: PrefixNode[];
  /** The total of the children that were dropped because there were too many, and their number. */
  readonly merged: KeyAmount;
  mergedCount: number;
}

/** A `PrefixPart` while the tree is being cut. */
interface Part {
  readonly prefix: Uint8Array;
  readonly kind: PrefixPart["kind"];
  readonly prefixes: number;
  readonly amount: KeyAmount;
  /** The subtree by which the part can be split further. Only the kind `all` has one. */
  readonly node?: PrefixNode;
}

export class PrefixSizes {
  readonly #root: PrefixNode;
  /** The prefixes of the last key that was added, beginning with the root. */
  readonly #openNodes: PrefixNode[];
  readonly #fixedDepth: number | undefined;
  #prefixCount = 0;
  #totalBytes = 0;

  /**
   * @param prefix A prefix of all keys that will be added.
   * @param depth The number of `/` after that prefix at which the keys are split. By default, the
   *   largest parts are split again and again, until no part has large children or the list is
   *   full.
   */
  constructor(prefix: Uint8Array = new Uint8Array(0), depth?: number) {
    this.#fixedDepth = depth;
    this.#root = newNode(prefix);
    this.#openNodes = [this.#root];
  }

  /** Adds a key, which must be greater than all keys that were added before. */
  add(history: KeyHistory): void {
    const { key } = history;
    while (this.#openNodes.length > 1 && !hasPrefix(key, this.#deepest.prefix)) {
      this.#closeDeepest();
    }
    this.#openPrefixesOf(key);

    this.#totalBytes += history.totalBytes;
    addHistory(this.#deepest.direct, history);
  }

  /**
   * Splits the keys into at most `partsMax` parts, the largest first. If there would be more, the
   * last part is the total of the rest. Call this after the last `add`.
   */
  parts(partsMax: number): readonly PrefixPart[] {
    while (this.#openNodes.length > 1) this.#closeDeepest();
    computeTotal(this.#root);

    const parts =
      this.#fixedDepth === undefined
        ? this.#splitByShare(partsMax)
        : splitToDepth(this.#root, this.#fixedDepth);
    parts.sort(largerPartFirst);
    return mergeSurplusParts(parts, partsMax, this.#root.prefix).map(
      ({ amount, prefix, kind, prefixes }) => ({ prefix, kind, prefixes, ...amount }),
    );
  }

  get #deepest(): PrefixNode {
    return this.#openNodes.at(-1)!;
  }

  /** Opens a node for each prefix of the key that is longer than the deepest open prefix. */
  #openPrefixesOf(key: Uint8Array): void {
    let prefixEnd = this.#deepest.prefix.length;
    while (this.#openNodes.length <= (this.#fixedDepth ?? DEPTH_MAX)) {
      // A slash directly after the current prefix, or at the start of the key, ends no prefix.
      const searchFrom = key[prefixEnd] === SLASH ? prefixEnd + 1 : prefixEnd;
      const slashAt = key.indexOf(SLASH, searchFrom);
      if (slashAt < 0) return;

      prefixEnd = slashAt + 1;
      this.#openNodes.push(newNode(key.slice(0, prefixEnd)));
      this.#prefixCount++;
    }
  }

  /** Completes the deepest open prefix, and attaches it to its parent. */
  #closeDeepest(): void {
    const node = this.#openNodes.pop()!;
    computeTotal(node);

    const isSmall = bytesOf(node.total) < this.#totalBytes * PARENT_SHARE_MIN;
    const mayLoseDetail =
      this.#fixedDepth === undefined || this.#prefixCount > DETAILED_PREFIXES_MAX;
    if (isSmall && mayLoseDetail) node.children = [];

    const parent = this.#deepest;
    parent.children.push(node);
    if (parent.children.length > CHILDREN_MAX) mergeSmallestChildren(parent);
  }

  /**
   * Begins with one part for all keys, and keeps splitting the largest part that `#maybeSplit`
   * accepts.
   */
  #splitByShare(partsMax: number): Part[] {
    let parts = [wholePartOf(this.#root)];
    for (;;) {
      const refinedParts = this.#maybeSplitOnePart(parts, partsMax);
      if (refinedParts === undefined) return parts;
      parts = refinedParts;
    }
  }

  /** Returns the list with one part replaced by its pieces, or undefined if no part can be split. */
  #maybeSplitOnePart(parts: readonly Part[], partsMax: number): Part[] | undefined {
    const piecesMax = partsMax - parts.length + 1;
    const isOnlyPart = parts.length === 1;
    for (const part of parts.toSorted(largerPartFirst)) {
      if (part.node === undefined) continue;
      const pieces = this.#maybeSplit(part.node, piecesMax, isOnlyPart);
      if (pieces !== undefined) return [...parts.filter((other) => other !== part), ...pieces];
    }
    return undefined;
  }

  /**
   * Splits a prefix into its large children and the rest. Returns undefined if those children have
   * less than half of its bytes, or if there would be more than `piecesMax` pieces.
   *
   * @param isOnlyPart Whether the result has no other part so far. If the prefix then has too many
   *   large children, showing the largest of them is better than not splitting at all.
   */
  #maybeSplit(node: PrefixNode, piecesMax: number, isOnlyPart: boolean): Part[] | undefined {
    const isWorthPart = (child: PrefixNode): boolean =>
      node.children.length === 1 || bytesOf(child.total) >= this.#totalBytes * PART_SHARE_MIN;
    // Two pieces are kept free for the kinds `directly` and `others`.
    const shownCountMax = isOnlyPart ? Math.max(0, piecesMax - 2) : Infinity;
    const shownChildren = node.children
      .toSorted(largerNodeFirst)
      .slice(0, shownCountMax)
      .filter(isWorthPart);

    const shownBytes = shownChildren.reduce((bytes, { total }) => bytes + bytesOf(total), 0);
    if (shownChildren.length === 0 || shownBytes * 2 < bytesOf(node.total)) return undefined;

    const pieces = splitNode(node, shownChildren);
    return pieces.length <= piecesMax ? pieces : undefined;
  }
}

/** Adds one key with all its versions to an amount. */
export function addHistory(amount: KeyAmount, history: KeyHistory): void {
  amount.versions += history.versions;
  if (history.isDeletion) {
    amount.historyBytes += history.totalBytes;
  } else {
    amount.keys++;
    amount.liveBytes += history.newestBytes;
    amount.historyBytes += history.totalBytes - history.newestBytes;
  }
}

function computeTotal({ total, direct, merged, children }: PrefixNode): void {
  Object.assign(total, direct);
  addAmount(total, merged);
  for (const child of children) addAmount(total, child.total);
}

function mergeSmallestChildren(node: PrefixNode): void {
  node.children.sort(largerNodeFirst);
  for (const child of node.children.splice(CHILDREN_KEPT)) {
    addAmount(node.merged, child.total);
    node.mergedCount++;
  }
}

function wholePartOf(node: PrefixNode): Part {
  return { prefix: node.prefix, kind: "all", prefixes: 0, amount: node.total, node };
}

/** Returns a part for each shown child, one for the direct keys, and one for all other children. */
function splitNode(node: PrefixNode, shownChildren: readonly PrefixNode[]): Part[] {
  const { prefix, direct } = node;
  const parts = shownChildren.map(wholePartOf);
  if (direct.versions > 0) parts.push({ prefix, kind: "directly", prefixes: 0, amount: direct });

  const hiddenChildren = node.children.filter((child) => !shownChildren.includes(child));
  const prefixes = node.mergedCount + hiddenChildren.length;
  if (prefixes > 0) {
    const amount = { ...node.merged };
    for (const child of hiddenChildren) addAmount(amount, child.total);
    parts.push({ prefix, kind: "others", prefixes, amount });
  }
  return parts;
}

/** Splits a prefix into all its descendants, down to `depth` levels below it. */
function splitToDepth(node: PrefixNode, depth: number): Part[] {
  if (depth === 0 || node.children.length === 0) return [wholePartOf(node)];
  return splitNode(node, node.children).flatMap((part) =>
    part.node === undefined ? [part] : splitToDepth(part.node, depth - 1),
  );
}

/** Shortens a list to `partsMax` parts, by merging its last parts into one of the kind `others`. */
function mergeSurplusParts(
  parts: readonly Part[],
  partsMax: number,
  rootPrefix: Uint8Array,
): readonly Part[] {
  if (parts.length <= partsMax) return parts;

  const amount = newAmount();
  let prefixes = 0;
  for (const part of parts.slice(partsMax - 1)) {
    addAmount(amount, part.amount);
    // A part of the kinds `all` and `directly` has the count 0, but stands for one prefix.
    prefixes += Math.max(1, part.prefixes);
  }
  const mergedPart: Part = { prefix: rootPrefix, kind: "others", prefixes, amount };
  return [...parts.slice(0, partsMax - 1), mergedPart];
}

function newNode(prefix: Uint8Array): PrefixNode {
  return {
    prefix,
    total: newAmount(),
    direct: newAmount(),
    children: [],
    merged: newAmount(),
    mergedCount: 0,
  };
}

function newAmount(): KeyAmount {
  return { keys: 0, versions: 0, liveBytes: 0, historyBytes: 0 };
}

function addAmount(total: KeyAmount, amount: KeyAmount): void {
  total.keys += amount.keys;
  total.versions += amount.versions;
  total.liveBytes += amount.liveBytes;
  total.historyBytes += amount.historyBytes;
}

function bytesOf({ liveBytes, historyBytes }: KeyAmount): number {
  return liveBytes + historyBytes;
}

function largerPartFirst(a: Part, b: Part): number {
  return bytesOf(b.amount) - bytesOf(a.amount);
}

function largerNodeFirst(a: PrefixNode, b: PrefixNode): number {
  return bytesOf(b.total) - bytesOf(a.total);
}
