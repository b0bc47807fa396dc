/**
 * Supplies the B+trees with the pages of the database file. It does the job of bbolt's memory map,
 * which Node does not offer.
 *
 * All reads are synchronous. A page comes from the first of these sources that has it:
 *
 * 1. the `PageCache`;
 * 2. `FetchedPages`, which has the pages that were read in the background;
 * 3. for a traversal, a `ReadAhead` buffer;
 * 4. the file. If the operating system has not cached the page either, a non-blocking read ends
 *    with a `PageMiss` here (`../page-miss.ts`), and any other read blocks.
 *
 * Until the commit, a branch refers to a child that is a node (`../tree/node.ts`) directly, and not
 * by a page id.
 *
 * Invariants:
 *
 * - A page that is not durable yet is pinned in the cache, so any other page can be read from the
 *   file.
 * - An id refers to the same contents for as long as a readable state contains it. When the free
 *   list releases an id, its page leaves the cache.
 */
import type { Clock } from "../../../base/platform/clock.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import { BoltError } from "../errors.ts";
import { FetchedPages } from "./fetched-pages.ts";
import { DEPTH_MAX, FIRST_DATA_PAGE, KIND_AT, PageKind, readUint16LE } from "../format/format.ts";
import type { KeyPositionCache } from "../key-position-cache.ts";
import { KnownDamage } from "../known-damage.ts";
import { compareKeysAt, type Page, type TreePage } from "../format/page.ts";
import { PageCache } from "./page-cache.ts";
import { locationOf, pageError, parsePage, type PageLocation } from "../format/parse-page.ts";
import { ReadAhead } from "./read-ahead.ts";

/**
 * How a reader treats a page that is not in the cache.
 *
 * - `cached`: the page is added to the cache. This suits gets, which come back to the same pages.
 * - `uncached`: the page gets new bytes, of which the reader may keep views, but it is not added.
 *   This suits a single traversal (a restore, hash, compaction or large range), which would
 *   otherwise evict the pages that are read repeatedly.
 * - `borrowed`: a leaf is read into a shared buffer, and is valid only until the next borrowed
 *   read. A branch is cached. This suits a traversal that copies what it needs.
 *
 * A traversal reads pages roughly in the order of the file, so the last two use read-ahead.
 */
export type PageUse = "cached" | "uncached" | "borrowed";

/**
 * The largest scratch buffer that is kept for good. A larger buffer is reused only until the
 * garbage collector takes it.
 */
const SCRATCH_BYTES_MAX = 256 * 1024;

export class PageStore {
  readonly path: string;
  readonly pageSize: number;
  /** The damage that reads of this file have met. */
  readonly damage = new KnownDamage();

  // The database sets the next four fields.

  /** The high water mark of the newest state. Every valid page id is below it. */
  highWater: number;
  /** Whether a page without a seal (Walnut's page checksum) is corrupt. See `Meta.isAllSealed`. */
  isAllSealed = false;
  /** Tells whether a page is free. A pointer to such a page means corruption. */
  isFree: (id: number) => boolean = () => false;
  /**
   * Tells whether all pages of a bucket are resident (never evicted), or only the path to its last
   * key. Undefined until `BoltDatabase.makeResident` is called.
   */
  isSmallBucket: ((name: string) => boolean) | undefined;

  readonly #cache: PageCache;
  readonly #fetched: FetchedPages;
  readonly #uncachedReadAhead: ReadAhead;
  readonly #borrowedReadAhead: ReadAhead;
  /** The buffer for a borrowed page that was not read ahead. It grows with the pages. */
  #scratch: Uint8Array;
  /** Takes the place of `#scratch` after a page that is larger than `SCRATCH_BYTES_MAX`. */
  #largeScratch: WeakRef<Uint8Array> | undefined;
  #missCount = 0;

  constructor(
    file: DiskFile,
    path: string,
    pageSize: number,
    highWater: number,
    cacheBytes: number,
    clock: Pick<Clock, "now">,
  ) {
    this.path = path;
    this.pageSize = pageSize;
    this.highWater = highWater;
    this.#cache = new PageCache(pageSize, cacheBytes);
    this.#fetched = new FetchedPages(file, (id) => this.#location(id), cacheBytes, clock);
    this.#uncachedReadAhead = new ReadAhead(this.#fetched, pageSize, "new buffers");
    this.#borrowedReadAhead = new ReadAhead(this.#fetched, pageSize, "one buffer");
    this.#scratch = new Uint8Array(pageSize);
  }

  get cachedBytes(): number {
    return this.#cache.bytes;
  }

  /** The number of pages that were not in the cache, and had to be read from the file. */
  get misses(): number {
    return this.#missCount;
  }

  /** Whether a read has had to wait for the disk lately. */
  get isCold(): boolean {
    return this.#fetched.isCold;
  }

  /** See `BoltDatabase.pendingRead`. */
  get pendingRead(): number | undefined {
    return this.#fetched.pendingRead;
  }

  /**
   * Whether `BoltDatabase.makeResident` was called. Commits then keep their new pages resident,
   * too. They also leave a small leaf unmerged if they would have to wait for the disk to read its
   * sibling.
   */
  get hasResidentPages(): boolean {
    return this.isSmallBucket !== undefined;
  }

  // Reading

  /**
   * Returns the branch or leaf with this id, and caches it.
   *
   * @throws BoltError for a corrupt page; DiskError if it cannot be read
   */
  get(id: number): TreePage {
    const page = this.#cache.get(id);
    if (page === undefined) return this.#load(id, true);
    page.isRecentlyUsed = true;
    return page;
  }

  /**
   * Returns the child of a branch, and caches it. Like the next three methods, it checks that the
   * child's keys are in the range that the branch gives it.
   */
  childOf(parent: TreePage, index: number): TreePage {
    const child = parent.childAt(index);
    if (typeof child !== "number") return child;
    return this.#checkChild(parent, index, this.get(child), child);
  }

  /** Like `childOf`, for a single key that will hardly be read again: only a branch is cached. */
  childOnceOf(parent: TreePage, index: number): TreePage {
    const child = parent.childAt(index);
    if (typeof child !== "number") return child;
    const page = this.#cache.get(child) ?? this.#load(child, false);
    if (!page.leaf) page.isRecentlyUsed = true;
    return this.#checkChild(parent, index, page, child);
  }

  /** Like `childOf`, but the bytes of a leaf are valid only until the next call. See `PageUse`. */
  borrowChildOf(parent: TreePage, index: number): TreePage {
    const child = parent.childAt(index);
    if (typeof child !== "number") return child;
    const page = this.#cache.get(child) ?? this.#readBorrowed(child, parent, index);
    return this.#checkChild(parent, index, page, child);
  }

  /** Returns the child of a branch in the way that `pageUse` selects. */
  childFor(pageUse: PageUse, parent: TreePage, index: number): TreePage {
    if (pageUse === "borrowed") return this.borrowChildOf(parent, index);
    if (pageUse === "cached") return this.childOf(parent, index);

    const child = parent.childAt(index);
    if (typeof child !== "number") return child;
    const page = this.#cache.get(child) ?? this.#readUncached(child, parent, index);
    return this.#checkChild(parent, index, page, child);
  }

  /**
   * Returns the value of a key at its last known position; undefined if that page is no longer
   * cached, or the key has moved. The caller's `keyNumber` selects the key's slot in `positions`.
   */
  getAtKnownPosition(
    key: Uint8Array,
    keyNumber: number,
    positions: KeyPositionCache,
  ): Uint8Array | undefined {
    const page = this.#cache.get(positions.pageOf(keyNumber));
    if (page === undefined || !positions.isInPageObject(keyNumber, page.serial)) return undefined;
    const index = positions.indexOf(keyNumber);
    if (!page.hasKeyAt(index, key)) return undefined;
    page.isRecentlyUsed = true;
    return page.valueAt(index);
  }

  /** Ends a descent that has gone so deep that the tree must contain a cycle. */
  checkDepth(depth: number, page: TreePage): void {
    if (depth < DEPTH_MAX) return;
    const detail = `the tree is deeper than ${DEPTH_MAX} levels (${page.count} keys)`;
    this.failRead(new BoltError("BOLT_PAGE_ORDER", { path: this.path }, detail));
  }

  /**
   * Throws what has ended a read, and records it first if it is corruption. A `DiskError` says
   * nothing about the bytes of the file, so it is not recorded.
   */
  failRead(error: unknown): never {
    if (error instanceof BoltError) this.damage.suspect(error);
    throw error;
  }

  // Reading in the background

  /** Whether a page is cached or fetched, so that it can be read without the file. */
  has(id: number): boolean {
    return this.#cache.get(id) !== undefined || this.#fetched.has(id);
  }

  /**
   * Whether a page was read in the background, and is not a branch.
   *
   * @throws the error of that read
   */
  isFetchedLeaf(id: number): boolean {
    try {
      const bytes = this.#fetched.get(id);
      return bytes !== undefined && readUint16LE(bytes, KIND_AT) !== PageKind.branch;
    } catch (error) {
      this.failRead(error);
    }
  }

  /**
   * Reads pages in the background, so that later reads find them. It never rejects.
   *
   * @param ids pages in use, for which `has` returns false
   */
  fetch(ids: ReadonlySet<number>): Promise<void> {
    return this.#fetched.fetch(ids, this.highWater);
  }

  // What a commit does to the cache, in this order

  /** Evicts a page that has become free, so that its id can get new contents. */
  forget(id: number): void {
    this.#fetched.forget(id);
    this.#cache.forget(id);
  }

  /** Protects a page from eviction, for as long as a readable state contains it. */
  makeResident(id: number): void {
    this.#cache.makeResident(id);
  }

  isResident(id: number): boolean {
    return this.#cache.isResident(id);
  }

  /** Caches a node that has an id but is not in the file yet. It stays until `unpin` is called. */
  pin(id: number, node: TreePage): void {
    this.#dropReadAhead();
    this.#fetched.forget(id);
    this.#fetched.dropUnlessCold();
    node.isPinned = true;
    this.#cache.put(id, node);
  }

  /** Replaces a cached node with the page that was encoded from it. */
  replace(id: number, node: TreePage, page: Page): void {
    if (this.#cache.get(id) !== node) return;
    page.isPinned = node.isPinned;
    this.#cache.put(id, page);
  }

  /** Allows a page to be evicted, once it is durable in the file. */
  unpin(id: number): void {
    this.#dropReadAhead();
    const page = this.#cache.get(id);
    if (page !== undefined) page.isPinned = false;
  }

  /**
   * Evicts a written leaf without waiting for the clock algorithm, because most new data is not
   * read soon. It does nothing if the cache has another page for that id by now.
   */
  dropWritten(id: number, node: TreePage): void {
    this.#cache.evictIfCurrent(id, node);
  }

  #dropReadAhead(): void {
    this.#uncachedReadAhead.drop();
    this.#borrowedReadAhead.drop();
  }

  // Pages that are not cached

  /** Reads a single page, without read-ahead. A branch is always added to the cache. */
  #load(id: number, cachesLeaf: boolean): TreePage {
    try {
      const location = this.#checkedLocation(id);
      const bytes = this.#fetched.get(id) ?? this.#fetched.read(location, this.highWater);
      if (bytes === undefined) this.#throwMiss(id);
      this.#missCount++;
      const page = parsePage(location, bytes, this.highWater);
      if (cachesLeaf || !page.leaf) this.#cache.put(id, page);
      return page;
    } catch (error) {
      this.failRead(error);
    }
  }

  #readUncached(id: number, parent: TreePage, index: number): TreePage {
    try {
      const location = this.#checkedLocation(id);
      const bytes =
        this.#fetched.get(id) ??
        this.#uncachedReadAhead.pageAt(location, this.highWater) ??
        this.#fetched.read(location, this.highWater);
      if (bytes === undefined) this.#throwMiss(id, parent, index);
      const page = parsePage(location, bytes, this.highWater);
      this.#missCount++;
      this.#uncachedReadAhead.noteRead(page);
      return page;
    } catch (error) {
      this.failRead(error);
    }
  }

  #readBorrowed(id: number, parent: TreePage, index: number): TreePage {
    try {
      const location = this.#checkedLocation(id);
      const bytes =
        this.#fetched.get(id) ??
        this.#borrowedReadAhead.pageAt(location, this.highWater) ??
        this.#readIntoScratch(location);
      if (bytes === undefined) this.#throwMiss(id, parent, index);
      const page = parsePage(location, bytes, this.highWater);
      this.#missCount++;
      this.#borrowedReadAhead.noteRead(page);
      if (page.leaf) return page;

      // The reader still needs a branch while it reads the leaves below it.
      const branch = page.copy();
      this.#cache.put(id, branch);
      return branch;
    } catch (error) {
      this.failRead(error);
    }
  }

  /**
   * Reads a page into the scratch buffer; undefined for a miss. A page that does not fit gets a new
   * buffer, which then becomes the scratch buffer.
   */
  #readIntoScratch(location: PageLocation): Uint8Array | undefined {
    const scratch = this.#largeScratch?.deref() ?? this.#scratch;
    const bytes = this.#fetched.read(location, this.highWater, scratch);
    if (bytes === undefined || bytes.length <= scratch.length) return bytes;
    if (bytes.length <= SCRATCH_BYTES_MAX) this.#scratch = bytes;
    else this.#largeScratch = new WeakRef(bytes);
    return bytes;
  }

  #throwMiss(id: number, parent?: TreePage, index?: number): never {
    const isCached = (siblingId: number): boolean => this.#cache.get(siblingId) !== undefined;
    return this.#fetched.throwMiss(id, this.highWater, parent, index, isCached);
  }

  // Checks

  /**
   * Checks that a child belongs below its parent, and returns it. So a corrupt pointer cannot lead
   * to another part of the tree. The child remembers the check, which would otherwise be repeated
   * by every get.
   */
  #checkChild(parent: TreePage, index: number, child: TreePage, id: number): TreePage {
    if (child.checkedParentSerial !== parent.serial) {
      this.#checkKeyRange(parent, index, child, id);
      child.checkedParentSerial = parent.serial;
    }
    return child;
  }

  #checkKeyRange(parent: TreePage, index: number, child: TreePage, id: number): void {
    if (child.count === 0) {
      this.#failRange(id, "an empty page is not within the range of keys");
    }
    if (compareKeysAt(child, 0, parent, index) < 0) {
      this.#failRange(id, "its first key is below the range of keys");
    }
    const isLastChild = index + 1 >= parent.count;
    if (!isLastChild && compareKeysAt(child, child.count - 1, parent, index + 1) >= 0) {
      this.#failRange(id, "its last key is above the range of keys");
    }
  }

  #failRange(id: number, clause: string): never {
    const detail = `${clause} given by the branch above`;
    this.failRead(pageError(this.#location(id), "BOLT_PAGE_ORDER", 0, detail));
  }

  /**
   * Returns the position of a page for reads and errors, after checking that the page is in the
   * file and is not free.
   */
  #checkedLocation(id: number): PageLocation {
    const location = this.#location(id);
    if (id < FIRST_DATA_PAGE || id >= this.highWater) {
      const detail = `a pointer to page ${id}, pages are [2, ${this.highWater})`;
      throw new BoltError("BOLT_PAGE_BOUNDS", { path: this.path, page: id }, detail);
    }
    if (this.isFree(id)) {
      throw pageError(location, "BOLT_PAGE_SHARED", 0, "the page is in use and in the free list");
    }
    return location;
  }

  #location(id: number): PageLocation {
    return locationOf(this.path, this, id);
  }
}
