/**
 * Checks one state of a database file, like bbolt's `Tx.Check`. It reads every page from the file,
 * and not from Walnut's cache. It checks that:
 *
 * - each reachable page is well-formed (`../format/parse-page.ts`), and is used only once;
 * - the keys of each page are in the range that the branches above give it;
 * - the checksums of the pages add up to the tree sum in the meta page (`../format/tree-sum.ts`);
 * - the free list is well-formed, and each page of the file is either used or free, but not both.
 *
 * The check goes on after a corrupt page, without the pages below it. It works in time slices, and
 * uses non-blocking reads (`../page-miss.ts`), so that it can run in a server.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { SLICE_MS_MAX } from "../../../base/limits.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import { BoltError, NO_LIST_OF_BUCKETS, type BoltErrorCode } from "../errors.ts";
import { FetchedPages } from "../cache/fetched-pages.ts";
import { FIRST_DATA_PAGE, readBucketHeader, type Meta } from "../format/format.ts";
import { parseFreeListPage } from "../format/free-list-page.ts";
import { parseInlineBucket } from "../tree/inline-bucket.ts";
import { hasNestedBuckets, type TreePage } from "../format/page.ts";
import { tryNonBlocking, PageMiss, whenRead } from "../page-miss.ts";
import { PageSet } from "../format/page-set.ts";
import {
  checkKeyRange,
  checkPageDepth,
  checkPageId,
  locationOf,
  pageError,
  parsePage,
  type PageLocation,
} from "../format/parse-page.ts";
import { ReadAhead } from "../cache/read-ahead.ts";
import { checksumOf, maybeWrongSum } from "../format/tree-sum.ts";
import { fetchWholePage } from "../cache/whole-page.ts";

/** An inconsistency in a file. `page` and `offset` are set when it has a single position. */
export interface BoltProblem {
  readonly code: BoltErrorCode;
  /** One sentence that includes the position. */
  readonly detail: string;
  readonly page: number | undefined;
  readonly offset: number | undefined;
}

/** Called regularly with the number of pages read and its upper limit. */
export type OnProgress = (pages: number, pagesMax: number) => void;

/** Statistics of one bucket, without its nested buckets. In bbolt, `BucketStats` includes them. */
export interface BucketFigures {
  /** The names of the buckets that lead to this bucket, in latin1. It is empty for the root bucket. */
  readonly path: readonly string[];
  /** The number of keys, including the names of nested buckets. */
  keys: number;
  /** The number of buckets directly in this bucket. */
  nested: number;
  /** The number of levels of the tree; 0 for an inline bucket. */
  depth: number;
  inline: boolean;
  branchPages: number;
  leafPages: number;
  overflowPages: number;
  /** The total size of its branch, leaf and overflow pages. */
  usedBytes: number;
}

/** The result of `checkFile`. */
export interface CheckedFile {
  readonly problems: BoltProblem[];
  /** The same problems, as errors that a caller can throw. */
  readonly errors: readonly BoltError[];
  /** The buckets, ordered by path, so the root bucket comes first. */
  readonly buckets: readonly BucketFigures[];
  readonly freePages: number;
  /** The pages of the trees and of the free list. */
  readonly used: PageSet;
  /** The tree sum that the pages really have; undefined if a page of the tree is corrupt. */
  readonly sum: number | undefined;
}

/** A file, and the state of it that is to be read. That state must not be overwritten meanwhile. */
export interface CheckSource {
  readonly file: DiskFile;
  readonly path: string;
  readonly clock: Clock;
  readonly meta: Meta;
}

/** After this many problems, no further page of a tree is checked. */
const PROBLEMS_MAX = 1000;
const SLICE_MS = SLICE_MS_MAX / 2;
/** The clock is read only once for this many pages. */
const PAGES_PER_CLOCK_READING = 16;
const SCRATCH_PAGES = 16;

const USED_TWICE = "the page is in use twice";

/** Checks a whole state. Corruption is reported in the result; only a `DiskError` is thrown. */
export function checkFile(source: CheckSource, onProgress?: OnProgress): Promise<CheckedFile> {
  return new FileCheck(source, onProgress).run();
}

export function problemOf({ code, detail, page, offset }: BoltError): BoltProblem {
  return { code, detail, page, offset };
}

/** One run of `checkFile`, which walks the trees depth first. */
class FileCheck {
  readonly #source: CheckSource;
  readonly #onProgress: OnProgress | undefined;

  readonly #fetched: FetchedPages;
  readonly #readAhead: ReadAhead;
  /** The buffer for a page that was not read ahead. */
  readonly #scratch: Uint8Array;

  // What the check has found so far.
  readonly #errors: BoltError[] = [];
  readonly #buckets: BucketFigures[] = [];
  readonly #usedPages: PageSet;
  #treeSum = 0;

  #readPageCount = 0;
  /** The clock is read again when `#readPageCount` reaches this number. */
  #nextClockReadingAt = 0;
  #sliceStartedAt: number;

  constructor(source: CheckSource, onProgress: OnProgress | undefined) {
    this.#source = source;
    this.#onProgress = onProgress;
    this.#usedPages = new PageSet(source.meta.highWater);
    // The check has no page cache, so it passes the size 0. The pages that are read in the
    // background then get the smallest memory limit.
    this.#fetched = new FetchedPages(source.file, (id) => this.#location(id), 0, source.clock);
    this.#readAhead = new ReadAhead(this.#fetched, source.meta.pageSize, "one buffer");
    this.#scratch = new Uint8Array(SCRATCH_PAGES * source.meta.pageSize);
    this.#sliceStartedAt = source.clock.now();
  }

  async run(): Promise<CheckedFile> {
    const { meta, path } = this.#source;
    const errors = this.#errors;

    // 1. Check the root bucket, and with it all other buckets.
    await this.#checkBucket([], meta.root);

    // 2. Compare the tree sum, which means something only if all pages could be read.
    const sum = errors.length === 0 ? this.#treeSum : undefined;
    if (sum !== undefined) {
      const wrongSum = maybeWrongSum(path, meta.treeSum, sum);
      if (wrongSum !== undefined) errors.push(wrongSum);
    }

    // 3. Compare the free list with the pages that are in use.
    const free = await this.#readFreeList();
    if (free !== undefined) this.#checkEachPageIsUsedOrFree(free);

    const used = this.#usedPages;
    const freePages = free?.count ?? meta.highWater - FIRST_DATA_PAGE - used.count;
    return {
      problems: errors.map(problemOf),
      buckets: this.#buckets,
      freePages,
      used,
      sum,
      errors,
    };
  }

  async #checkBucket(path: readonly string[], rootId: number): Promise<void> {
    const figures = newFigures(path, false);
    this.#buckets.push(figures);
    const root = await whenRead(() => this.#checkPage(figures, rootId, undefined, undefined, 0));
    if (root !== undefined) await this.#checkBelow(figures, root, undefined, 0);
  }

  /**
   * Checks the children of a branch, or the nested buckets of a leaf.
   *
   * @param high the key below which all keys of the page must be; undefined for no limit
   */
  async #checkBelow(
    figures: BucketFigures,
    page: TreePage,
    high: Uint8Array | undefined,
    depth: number,
  ): Promise<void> {
    if (page.leaf) {
      for (let index = 0; index < page.count; index++) {
        if (!page.isBucketAt(index)) continue;
        await this.#checkNestedBucket(figures, page.keyAt(index), page.valueAt(index));
      }
      return;
    }

    for (let index = 0; index < page.count; index++) {
      if (this.#isSliceOver()) await this.#yield();
      const childId = page.childAt(index) as number;
      const childHigh = index + 1 < page.count ? page.keyAt(index + 1) : high;
      const checkChild = (): TreePage | undefined =>
        this.#checkPage(figures, childId, page.keyAt(index), childHigh, depth + 1, page, index);

      // Most children are plain leaves that the system has cached. They are checked without
      // `await`.
      let child = tryNonBlocking(checkChild);
      if (child instanceof PageMiss) child = await whenRead(checkChild);
      if (child !== undefined && !isPlainLeaf(child)) {
        await this.#checkBelow(figures, child, childHigh, depth + 1);
      }
    }
  }

  /** Checks the bucket whose key in the parent is `name`, with the header in `value`. */
  async #checkNestedBucket(
    parent: BucketFigures,
    name: Uint8Array,
    value: Uint8Array,
  ): Promise<void> {
    parent.nested++;
    const path = [...parent.path, latin1FromBytes(name)];
    const { root } = readBucketHeader(value);
    if (root !== 0) {
      await this.#checkBucket(path, root);
      return;
    }

    // The bucket is inline.
    const figures = newFigures(path, true);
    this.#buckets.push(figures);
    const { pageSize, highWater } = this.#source.meta;
    const file = { path: this.#source.path, pageSize, highWater };
    const leaf = this.#recordingErrors(() => parseInlineBucket(file, name, value));
    if (leaf === undefined) return;
    figures.keys = leaf.count;
    for (let index = 0; index < leaf.count; index++) {
      if (!leaf.isBucketAt(index)) continue;
      await this.#checkNestedBucket(figures, leaf.keyAt(index), leaf.valueAt(index));
    }
  }

  /**
   * Reads and checks one page, whose keys must be in `[low, high)`, and counts it in `figures`.
   * Returns undefined if it is corrupt, or if there are too many problems already.
   *
   * @param parent the branch that has the page at `index`. If the page is not cached, the branch's
   *   next children are prefetched
   */
  #checkPage(
    figures: BucketFigures,
    id: number,
    low: Uint8Array | undefined,
    high: Uint8Array | undefined,
    depth: number,
    parent?: TreePage,
    index?: number,
  ): TreePage | undefined {
    if (this.#errors.length >= PROBLEMS_MAX) return undefined;
    const location = this.#location(id);
    const checkedPage = this.#recordingErrors(() => {
      checkPageDepth(location, depth);
      const page = this.#readPage(location, parent, index);
      checkKeyRange(location, page, low, high);
      // The root bucket has only buckets. A leaf with an ordinary key belongs to some other bucket.
      const isLeafOfRootBucket = figures.path.length === 0 && page.leaf;
      if (isLeafOfRootBucket && page.count > 0 && !page.isBucketAt(0)) {
        throw pageError(location, "BOLT_PAGE_TYPE", 0, NO_LIST_OF_BUCKETS);
      }
      return page;
    });
    if (checkedPage !== undefined) countPage(figures, checkedPage, depth, location.pageSize);
    return checkedPage;
  }

  /**
   * Reads and parses one page, marks it as used, and adds it to the tree sum. A plain leaf is
   * borrowed, and is valid only until the next call.
   */
  #readPage(location: PageLocation, parent?: TreePage, index?: number): TreePage {
    const { highWater } = this.#source.meta;
    checkPageId(location, highWater);
    if (this.#usedPages.has(location.id)) {
      throw pageError(location, "BOLT_PAGE_SHARED", 0, USED_TWICE);
    }

    const bytes =
      this.#fetched.get(location.id) ??
      this.#readAhead.pageAt(location, highWater) ??
      this.#fetched.read(location, highWater, this.#scratch);
    if (bytes === undefined) return this.#fetched.throwMiss(location.id, highWater, parent, index);
    const page = parsePage(location, bytes, highWater);
    this.#readAhead.noteRead(page);

    this.#markUsed(location, page.pageCount, USED_TWICE);
    this.#readPageCount += page.pageCount;
    this.#treeSum = (this.#treeSum + checksumOf(bytes, page.id)) | 0;
    return isPlainLeaf(page) ? page : page.copy();
  }

  /** Marks a page and its overflow pages as used. Throws with `detail` if any is used already. */
  #markUsed(location: PageLocation, pageCount: number, detail: string): void {
    for (let id = location.id; id < location.id + pageCount; id++) {
      const wasUnused = this.#usedPages.add(id);
      if (!wasUnused) throw pageError({ ...location, id }, "BOLT_PAGE_SHARED", 0, detail);
    }
  }

  /**
   * Returns the ids in the free list, and marks the list's own pages as used. Returns undefined if
   * the state has no free list, or if it is corrupt.
   */
  async #readFreeList(): Promise<PageSet | undefined> {
    const { meta, file } = this.#source;
    if (meta.freeList === undefined) return undefined;
    const location = this.#location(meta.freeList);
    if (this.#isSliceOver()) await this.#yield();

    const result = await fetchWholePage(file, location, meta.highWater).catch((error: unknown) => ({
      error,
    }));
    return this.#recordingErrors(() => {
      if (!(result instanceof Uint8Array)) throw result.error;
      const { set, pageCount } = parseFreeListPage(result, location, meta.highWater);
      this.#markUsed(location, pageCount, "the free list overlaps a page in use");
      return set;
    });
  }

  #checkEachPageIsUsedOrFree(free: PageSet): void {
    for (let id = FIRST_DATA_PAGE; id < this.#source.meta.highWater; id++) {
      if (this.#errors.length >= PROBLEMS_MAX) return;
      const isUsed = this.#usedPages.has(id);
      const isFree = free.has(id);
      if (isUsed && isFree) {
        const detail = "the page is in use and in the free list";
        this.#errors.push(pageError(this.#location(id), "BOLT_PAGE_SHARED", 0, detail));
      } else if (!isUsed && !isFree) {
        const detail = "the page is neither in use nor free";
        this.#errors.push(pageError(this.#location(id), "BOLT_PAGE_LOST", 0, detail));
      }
    }
  }

  /** Runs a check. If it throws a `BoltError`, records that as a problem, and returns undefined. */
  #recordingErrors<Result>(check: () => Result): Result | undefined {
    try {
      return check();
    } catch (error) {
      if (!(error instanceof BoltError)) throw error;
      this.#errors.push(error);
      return undefined;
    }
  }

  #location(id: number): PageLocation {
    return locationOf(this.#source.path, this.#source.meta, id);
  }

  #isSliceOver(): boolean {
    if (this.#readPageCount < this.#nextClockReadingAt) return false;
    this.#nextClockReadingAt = this.#readPageCount + PAGES_PER_CLOCK_READING;
    return this.#source.clock.now() - this.#sliceStartedAt >= SLICE_MS;
  }

  /** Reports the progress, lets other work run, and begins the next time slice. */
  async #yield(): Promise<void> {
    const { clock, meta } = this.#source;
    this.#onProgress?.(this.#readPageCount, meta.highWater);
    await clock.yield();
    this.#sliceStartedAt = clock.now();
  }
}

/** Whether a page has nothing below it: it is a leaf without nested buckets. */
function isPlainLeaf(page: TreePage): boolean {
  return page.leaf && !hasNestedBuckets(page);
}

function newFigures(path: readonly string[], inline: boolean): BucketFigures {
  return {
    path,
    keys: 0,
    nested: 0,
    depth: 0,
    inline,
    branchPages: 0,
    leafPages: 0,
    overflowPages: 0,
    usedBytes: 0,
  };
}

function countPage(figures: BucketFigures, page: TreePage, depth: number, pageSize: number): void {
  figures.depth = Math.max(figures.depth, depth + 1);
  figures.overflowPages += page.pageCount - 1;
  figures.usedBytes += page.pageCount * pageSize;
  if (page.leaf) {
    figures.leafPages++;
    figures.keys += page.count;
  } else {
    figures.branchPages++;
  }
}
