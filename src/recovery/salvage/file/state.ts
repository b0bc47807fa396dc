/**
 * Walks the tree of a damaged `db` for a salvage (`../salvage.ts`). The result is a state: the
 * content of the file after one committed bbolt transaction, as far as it can be reached from that
 * transaction's root page.
 *
 * A state holds the small buckets in memory. Of the bucket `key` it holds only an outline: where
 * the intact leaves are, and which ranges of revisions are missing between them.
 */
import { PageSet } from "../../../storage/bolt/format/page-set.ts";
import type { Page } from "../../../storage/bolt/format/page.ts";
import type { DamagedFile, TreePart } from "../../../storage/bolt/salvage/damaged-file.ts";
import { BUCKETS } from "../../../storage/mvcc/backend/backend.ts";
import { RevisionSequence } from "../../../storage/mvcc/revisions/revision-sequence.ts";
import { mainOf, type Revision, subOf } from "../../../storage/mvcc/revisions/revision.ts";
import { hasOnlyValidRows } from "../../../storage/mvcc/revisions/stored-revision.ts";
import type { Pace, SalvagePhase } from "../pace.ts";
import {
  FIRST_CHANGE,
  laterOf,
  OPEN_END,
  revisionAfter,
  revisionOf,
  type RevisionRange,
} from "../row.ts";
import {
  INLINE_PAGE_ID,
  invalidRowDamage,
  pageDamage,
  walkBucket,
  type PageDamage,
  type Root,
  type StoredProgress,
} from "./root.ts";
import type { SmallBucket } from "./small-buckets.ts";

/** An intact leaf of the bucket `key`. `main` and `sub` are the revision of its first row. */
export interface Leaf extends Revision {
  /** The ID of the page, or the leaf itself if the bucket is inline. */
  readonly page: number | Page;
}

/** A range of revisions whose rows cannot be reached in the tree. */
export interface Gap extends RevisionRange {
  /** The number of intact leaves before the gap. */
  readonly position: number;
  /**
   * The damaged pages that cause the gap, each with its distance from the bucket's root. The list
   * is empty if rows are missing although no page is malformed.
   */
  readonly pages: readonly { readonly id: number; readonly depth: number }[];
}

export interface State extends StoredProgress {
  readonly file: DamagedFile;
  readonly smallBuckets: ReadonlyMap<string, SmallBucket>;
  /** The intact leaves that have rows, in the order of their revisions. */
  readonly leaves: readonly Leaf[];
  /** The gaps, in the same order. If the newest rows are lost, the last gap ends at `OPEN_END`. */
  readonly gaps: readonly Gap[];
  /** The distance of the leaves from the bucket's root, or undefined if no leaf was reached. */
  readonly leafDepth: number | undefined;
  /** The current revision of the store. It is only a lower bound if the newest rows are lost. */
  readonly revision: number;
  /** The damaged pages of all buckets. */
  readonly damage: readonly PageDamage[];
  /** The pages that were reached from the root. A scan skips them. */
  readonly usedPages: PageSet;
}

/**
 * Reads every page of the bucket `key` below a root. The result needs about 50 bytes of memory for
 * each leaf.
 *
 * @param phase the phase under which progress is reported
 */
export async function readState(
  file: DamagedFile,
  root: Root,
  pace: Pace,
  phase: SalvagePhase,
): Promise<State> {
  const { keyBucket, ...rootFields } = root;
  const outline = new KeyBucketOutline(file, root.scheduledCompaction);
  for (const part of walkBucket(file, BUCKETS.key, keyBucket, root.usedPages)) {
    outline.add(part);
    if (pace.isDue()) await pace.pause(phase, root.usedPages.count, file.pages);
  }
  outline.closeGap(OPEN_END);

  const { leaves, gaps, leafDepth, lastRevision } = outline;
  const revision = Math.max(1, lastRevision?.main ?? 0, root.scheduledCompaction);
  const damage = [...root.damage, ...outline.damage];
  return { ...rootFields, file, leaves, gaps, leafDepth, revision, damage };
}

/** Where rows are missing, relative to a leaf. */
type MissingRows = "none" | "before" | "within";

/** Turns the pages that a walk of the bucket `key` yields into the leaves and gaps of a `State`. */
class KeyBucketOutline {
  readonly leaves: Leaf[] = [];
  readonly gaps: Gap[] = [];
  readonly damage: PageDamage[] = [];
  leafDepth: number | undefined;
  /** The revision of the last row of the last intact leaf. */
  lastRevision: Revision | undefined;

  readonly #file: DamagedFile;
  readonly #sequence: RevisionSequence;
  /** The gap that has begun, and that the next intact leaf will end. */
  #currentGap: Omit<Gap, "to"> | undefined;

  constructor(file: DamagedFile, compactRevision: number) {
    this.#file = file;
    this.#sequence = new RevisionSequence(compactRevision);
  }

  /** Adds the next leaf or damaged page. */
  add(part: TreePart): void {
    const { id, depth, leaf, error } = part;
    if (error !== undefined) {
      this.#addDamagedPage(part, { page: id, bucket: BUCKETS.key, detail: error.detail });
      return;
    }

    this.leafDepth = depth;
    if (!hasOnlyValidRows(leaf)) {
      this.#addDamagedPage(part, invalidRowDamage(this.#file, id, BUCKETS.key));
      return;
    }

    const missingRows = this.#checkSequence(leaf);
    if (missingRows === "within") {
      this.#addDamagedPage(part, this.#missingRowsDamage(id, "within"));
    } else if (leaf.count > 0) {
      this.#addLeaf(id, leaf, missingRows);
    }
  }

  /** Ends the current gap at `to`, if a gap has begun. */
  closeGap(to: Revision): void {
    if (this.#currentGap === undefined) return;
    this.gaps.push({ ...this.#currentGap, to });
    this.#currentGap = undefined;
  }

  /** Begins a gap with a damaged page, or adds the page to the current gap. */
  #addDamagedPage({ id, depth, low, error }: TreePart, damage: PageDamage): void {
    this.damage.push(damage);

    // The page's key in its branch shows where its rows began. But if the page does not fit that
    // key, it may be the key that is wrong.
    let from = this.#firstUnseenRevision();
    if (low !== undefined && error?.code !== "BOLT_PAGE_ORDER") {
      from = laterOf(from, revisionOf(low));
    }

    this.#currentGap = {
      from: this.#currentGap?.from ?? from,
      position: this.leaves.length,
      pages: [...(this.#currentGap?.pages ?? []), { id, depth }],
    };
  }

  #addLeaf(id: number, leaf: Page, missingRows: MissingRows): void {
    if (missingRows === "before" && this.#currentGap === undefined) {
      // No damaged page explains the missing rows. So the disk has lost a write to the previous
      // leaf, or to its branch.
      this.damage.push(this.#missingRowsDamage(id, "before"));
      const from = this.#firstUnseenRevision();
      this.#currentGap = { from, position: this.leaves.length, pages: [] };
    }

    const { main, sub } = revisionOf(leaf.keyAt(0));
    this.closeGap({ main, sub });
    this.leaves.push({ main, sub, page: id === INLINE_PAGE_ID ? leaf : id });
    this.lastRevision = revisionOf(leaf.keyAt(leaf.count - 1));
  }

  #firstUnseenRevision(): Revision {
    return this.lastRevision === undefined ? FIRST_CHANGE : revisionAfter(this.lastRevision);
  }

  /** Advances the sequence past the rows of a leaf, and returns where it has skipped revisions. */
  #checkSequence(leaf: Page): MissingRows {
    let missingRows: MissingRows = "none";
    for (let i = 0; i < leaf.count; i++) {
      const key = leaf.keyAt(i);
      const isInSequence = this.#sequence.advance(mainOf(key), subOf(key), leaf.valueAt(i).length);
      if (!isInSequence) missingRows = i === 0 ? "before" : "within";
    }
    return missingRows;
  }

  #missingRowsDamage(page: number, where: "before" | "within"): PageDamage {
    return pageDamage(this.#file, page, BUCKETS.key, `changes are missing ${where} this page`);
  }
}

/**
 * Returns a state without a tree, for a file whose rows must all be found by a scan. Nothing is
 * known of its compactions, so a compaction may have removed any row that is found.
 */
export function stateWithoutTree(file: DamagedFile): State {
  return {
    appliedIndex: 0,
    term: 0,
    scheduledCompaction: Infinity,
    finishedCompaction: 0,
    file,
    smallBuckets: new Map(),
    leaves: [],
    gaps: [{ from: FIRST_CHANGE, to: OPEN_END, position: 0, pages: [] }],
    leafDepth: undefined,
    revision: 1,
    damage: [],
    usedPages: new PageSet(0),
  };
}

/** Whether a state was read from a root page, and is not from `stateWithoutTree`. */
export function hasTree({ scheduledCompaction }: State): boolean {
  return scheduledCompaction !== Infinity;
}

/** Whether the newest rows of a state are in a gap, so that its last revision is unknown. */
export function hasLostEnd({ gaps }: State): boolean {
  return gaps.at(-1)?.to === OPEN_END;
}

/** Whether a gap comes before the first intact leaf of a state. */
export function hasLostBeginning({ gaps }: State): boolean {
  return gaps[0]?.position === 0;
}

/** Returns the page of a leaf. Its bytes are valid only until the file's next page is read. */
export function borrowLeaf(file: DamagedFile, { page }: Pick<Leaf, "page">): Page {
  return typeof page === "number" ? file.borrowAgain(page) : page;
}

/** Returns the number of leaves whose first row is at or before a revision. */
export function countLeavesUpTo({ leaves }: State, { main, sub }: Revision): number {
  let low = 0;
  let high = leaves.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const leaf = leaves[middle]!;
    const isAtOrBefore = leaf.main < main || (leaf.main === main && leaf.sub <= sub);
    if (isAtOrBefore) low = middle + 1;
    else high = middle;
  }
  return low;
}
