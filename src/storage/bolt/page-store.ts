/**
 * Returns pages by id: from the cache if possible, otherwise synchronously from the file.
 *
 * Invariants: pages that are not durable in the file are pinned here and never evicted, so any other page can be read from the file. An
 * id refers to the same contents as long as a readable state contains it; when the free list releases an id, its page leaves the
 * cache. The cache has a limit in bytes: the clock algorithm evicts pages that were not read since its hand last passed them. Leaves
 * that were written and not read since are evicted earlier (`dropWritten`).
 *
 * A single traversal of a tree (restore, hash, compaction, a large range) reads pages roughly in file order. It uses pages that are
 * read ahead (`read-ahead.ts`), and its leaves are not cached, because they would evict pages that are read repeatedly. Such a
 * traversal either keeps views of what it reads, and gets new buffers, or copies what it needs, and then all its leaves are read into
 * the same buffer (`lendChildOf`).
 *
 * A synchronous read is fast only if the system has cached the page. After a slow one the file counts as cold for a while, and large reads
 * `fetch` their pages in the background first.
 */
import type { DiskFile } from "../../base/platform/disk.js";
import type { Clock } from "../../base/platform/clock.js";
import { invariant } from "../../base/errors.js";
import type { KeyPositionCache } from "./key-position-cache.js";
import { BoltError } from "./errors.js";
import { FetchedPages } from "./fetched-pages.js";
import { DEPTH_MAX, PageKind, readUint16LE } from "./format.js";
import { compareKeysAt, damage, parseHeader, parsePage, type Page, type PageOrigin, type TreePage } from "./page.js";
import { PageTable } from "./page-table.js";
import { ReadAhead } from "./read-ahead.js";

/** Limit of the pages that the clock's hand passes for one added page, and for each of its overflow pages. */
const EVICTION_STEPS_MAX = 256;
/** Largest buffer that is kept for lent pages. */
const LENT_BYTES_MAX = 256 * 1024;
/** A read that takes longer has waited for the disk. Then the file counts as cold for this time. */
const SLOW_READ_MS = 1;
const COLD_MS = 2_000;
/** Position of the kind in a page's header. */
const KIND_AT = 8;

export class PageStore {
  readonly path: string;
  readonly pageSize: number;
  readonly #file: DiskFile;
  readonly #budgetBytes: number;
  readonly #pages = new PageTable();
  /** Position of the clock's hand. */
  #hand = 0;
  #bytes = 0;
  #misses = 0;
  readonly #clock: Pick<Clock, "now">;
  #slowReadAt = -Infinity;
  readonly #fetched: FetchedPages;
  readonly #ahead: ReadAhead;
  /** For lent pages. */
  readonly #lentAhead: ReadAhead;
  /** Buffer of a lent page that was not read ahead. */
  #lentBytes: Uint8Array;
  /** Upper limit of page ids: the high water mark of the newest state. Set by the database. */
  highWater: number;
  /** Returns whether a page is free; a pointer to such a page means corruption. */
  isFree: (id: number) => boolean = () => false;

  constructor(
    file: DiskFile,
    path: string,
    pageSize: number,
    highWater: number,
    budgetBytes: number,
    clock: Pick<Clock, "now">,
  ) {
    this.#clock = clock;
    this.#fetched = new FetchedPages(file, pageSize);
    this.#file = file;
    this.path = path;
    this.pageSize = pageSize;
    this.highWater = highWater;
    this.#budgetBytes = budgetBytes;
    this.#ahead = new ReadAhead(file, pageSize, false);
    this.#lentAhead = new ReadAhead(file, pageSize, true);
    this.#lentBytes = new Uint8Array(pageSize);
  }

  /** Size of the cached pages. */
  get cachedBytes(): number {
    return this.#bytes;
  }

  /** Number of pages that had to be read from the file. */
  get misses(): number {
    return this.#misses;
  }

  /** Whether a read has blocked lately. */
  get isCold(): boolean {
    return this.#clock.now() - this.#slowReadAt < COLD_MS;
  }

  /** Whether `lendChildOf` can return this page without the file. */
  has(id: number): boolean {
    return this.#pages.get(id) !== undefined || this.#fetched.get(id) !== undefined;
  }

  /** Such a page can be lent only once. */
  isFetchedLeaf(id: number): boolean {
    const bytes = this.#fetched.get(id);
    return bytes !== undefined && readUint16LE(bytes, KIND_AT) !== PageKind.branch;
  }

  /** Reads pages for `lendChildOf` in the background. Never rejects. @param ids of pages in use that it does not have */
  fetch(ids: ReadonlySet<number>): Promise<void> {
    return this.#fetched.fetch(ids, this.highWater);
  }

  /**
   * Returns the branch or leaf page with this id.
   *
   * @throws BoltError for a damaged page, DiskError when it cannot be read
   */
  get(id: number): TreePage {
    const page = this.#pages.get(id);
    if (page === undefined) return this.#load(id);
    page.recent = true;
    return page;
  }

  /**
   * Returns the child of a branch, after checking that its keys are within its range, so that a corrupted pointer cannot lead to another
   * part of the tree. The child remembers the result of the check.
   *
   * @param passing for a single traversal: the child is not added to the cache
   */
  childOf(parent: TreePage, index: number, passing = false): TreePage {
    const child = parent.childAt(index);
    if (typeof child !== "number") return child;
    return this.#checked(parent, index, passing ? this.#getPassing(child) : this.get(child), child);
  }

  /**
   * Like `childOf`, for reads that copy what they need: the bytes of a leaf that is not cached are valid only until the next call.
   * Branches are cached.
   */
  lendChildOf(parent: TreePage, index: number): TreePage {
    const child = parent.childAt(index);
    if (typeof child !== "number") return child;
    return this.#checked(parent, index, this.#pages.get(child) ?? this.#lend(child), child);
  }

  /** Like `childOf`, but only a branch is added to the cache. */
  childOnceOf(parent: TreePage, index: number): TreePage {
    const child = parent.childAt(index);
    if (typeof child !== "number") return child;
    const page = this.#pages.get(child) ?? this.#load(child, false);
    if (!page.leaf) page.recent = true;
    return this.#checked(parent, index, page, child);
  }

  #checked(parent: TreePage, index: number, page: TreePage, id: number): TreePage {
    if (page.checkedUnder !== parent.serial) {
      this.#checkRange(parent, index, page, id);
      page.checkedUnder = parent.serial;
    }
    return page;
  }

  #checkRange(parent: TreePage, index: number, page: TreePage, id: number): void {
    const count = page.count;
    const wrong = (detail: string): BoltError =>
      damage(this.#origin(id), "BOLT_PAGE_ORDER", 0, `${detail} given by the branch above`);
    if (count === 0) throw wrong("an empty page is not within the range of keys");
    if (compareKeysAt(page, 0, parent, index) < 0) throw wrong("its first key is below the range of keys");
    if (index + 1 >= parent.count) return;
    if (compareKeysAt(page, count - 1, parent, index + 1) >= 0) {
      throw wrong("its last key is above the range of keys");
    }
  }

  /** Returns the value of a key at its last known position, if that page is still cached and the key has not moved. */
  getAtKnownPosition(key: Uint8Array, number: number, positions: KeyPositionCache): Uint8Array | undefined {
    const page = this.#pages.get(positions.pageOf(number));
    if (page === undefined || !positions.isInPageObject(number, page.serial)) return undefined;
    const index = positions.indexOf(number);
    if (!page.hasKeyAt(index, key)) return undefined;
    page.recent = true;
    return page.valueAt(index);
  }

  /** Called on the way down a tree. A tree deeper than the limit contains a cycle. */
  checkDepth(depth: number, page: TreePage): void {
    if (depth < DEPTH_MAX) return;
    const place = { path: this.path };
    throw new BoltError("BOLT_PAGE_ORDER", place, `the tree is deeper than ${DEPTH_MAX} levels (${page.count} keys)`);
  }

  /** Caches a page that is not in the file yet. */
  pin(id: number, page: TreePage): void {
    this.#dropAhead();
    this.#fetched.forget(id);
    page.pinned = true;
    this.#put(id, page);
  }

  /** Called when the page is durable in the file. */
  unpin(id: number): void {
    this.#dropAhead();
    const page = this.#pages.get(id);
    if (page !== undefined) page.pinned = false;
  }

  /** Replaces a node with the page that was encoded from it. */
  replace(id: number, node: TreePage, page: Page): void {
    if (this.#pages.get(id) !== node) return;
    page.pinned = node.pinned;
    this.#put(id, page);
  }

  /** @deprecated Use `getAtKnownPosition`. */
  hinted(...given: Parameters<PageStore["getAtKnownPosition"]>): Uint8Array | undefined {
    return this.getAtKnownPosition(...given);
  }

  /** @deprecated Use `dropWritten`. */
  letGo(id: number, page: TreePage): void {
    this.dropWritten(id, page);
  }

  /** Evicts a durable page, unless its id refers to another page by now. */
  dropWritten(id: number, page: TreePage): void {
    if (this.#pages.get(id) === page && !page.pinned) this.#drop(id, page);
  }

  /** Evicts a page that will not be read again. */
  forget(id: number): void {
    const page = this.#pages.get(id);
    if (page === undefined) return;
    invariant(!page.pinned, () => `page ${id} is evicted before it is durable`);
    this.#drop(id, page);
  }

  #put(id: number, page: TreePage): void {
    const pages = this.#pages;
    const old = pages.get(id);
    if (old !== undefined) this.#bytes -= old.span * this.pageSize;
    pages.set(id, page);
    this.#bytes += page.span * this.pageSize;
    if (this.#bytes > this.#budgetBytes) this.#evict(id, page.span);
  }

  /** Moves the clock's hand until the limit is met, but only a limited distance: pinned pages may exceed it for a while. */
  #evict(spared: number, span: number): void {
    const pages = this.#pages;
    for (let steps = EVICTION_STEPS_MAX * span; steps > 0 && this.#bytes > this.#budgetBytes; steps--) {
      if (this.#hand >= pages.end) this.#hand = 0;
      const id = this.#hand++;
      const page = pages.get(id);
      if (page === undefined || page.pinned || id === spared) continue;
      if (page.recent) page.recent = false;
      else this.#drop(id, page);
    }
  }

  #drop(id: number, page: TreePage): void {
    this.#pages.set(id, undefined);
    this.#bytes -= page.span * this.pageSize;
  }

  #origin(id: number): PageOrigin {
    return { path: this.path, pageSize: this.pageSize, id, offset: id * this.pageSize };
  }

  #load(id: number, cachesLeaf = true): TreePage {
    const origin = this.#mustBeInUse(id);
    this.#misses++;
    const began = this.#clock.now();
    const bytes = readWhole(this.#file, origin, this.highWater);
    this.#noteRead(began);
    const page = parsePage(origin, bytes, this.highWater);
    if (cachesLeaf || !page.leaf) this.#put(id, page);
    return page;
  }

  /** Returns a page for a single traversal: from the cache if possible, without adding it. */
  #getPassing(id: number): TreePage {
    const page = this.#pages.get(id);
    if (page !== undefined) return page;
    const origin = this.#mustBeInUse(id);
    this.#misses++;
    const bytes = this.#ahead.pageAt(origin, this.highWater) ?? readWhole(this.#file, origin, this.highWater);
    const passed = parsePage(origin, bytes, this.highWater);
    this.#ahead.noteRead(passed);
    return passed;
  }

  #lend(id: number): TreePage {
    const origin = this.#mustBeInUse(id);
    this.#misses++;
    const page = parsePage(origin, this.#fetched.get(id) ?? this.#readLent(origin), this.highWater);
    this.#fetched.forget(id);
    this.#lentAhead.noteRead(page);
    if (page.leaf) return page;
    const branch = page.copy();
    this.#put(id, branch);
    return branch;
  }

  #readLent(origin: PageOrigin): Uint8Array {
    const began = this.#clock.now();
    const whole = this.#lentAhead.pageAt(origin, this.highWater) ?? this.#readAlone(origin);
    this.#noteRead(began);
    return whole;
  }

  #noteRead(began: number): void {
    const now = this.#clock.now();
    if (now - began >= SLOW_READ_MS) this.#slowReadAt = now;
  }

  #readAlone(origin: PageOrigin): Uint8Array {
    const whole = readWhole(this.#file, origin, this.highWater, this.#lentBytes);
    // A page with many overflow pages must not keep its memory allocated.
    if (whole.length > this.#lentBytes.length && whole.length <= LENT_BYTES_MAX) this.#lentBytes = whole;
    return whole;
  }

  #dropAhead(): void {
    this.#ahead.drop();
    this.#lentAhead.drop();
  }

  #mustBeInUse(id: number): PageOrigin {
    const origin = this.#origin(id);
    if (id < 2 || id >= this.highWater) {
      const detail = `a pointer to page ${id}, pages are [2, ${this.highWater})`;
      throw new BoltError("BOLT_PAGE_BOUNDS", { path: this.path, page: id }, detail);
    }
    if (this.isFree(id)) throw damage(origin, "BOLT_PAGE_SHARED", 0, "the page is in use and in the free list");
    return origin;
  }
}

/**
 * Reads a page with its overflow pages, whose number is in its header, which is checked first.
 *
 * @param room buffer to use if it is large enough; at least one page
 */
export function readWhole(file: DiskFile, origin: PageOrigin, highWater: number, room?: Uint8Array): Uint8Array {
  const { pageSize } = origin;
  const first = room === undefined ? new Uint8Array(pageSize) : room.subarray(0, pageSize);
  readExactly(file, origin, first, 0);
  const { span } = parseHeader(origin, first, highWater);
  if (span === 1) return first;
  const size = span * pageSize;
  let whole: Uint8Array;
  if (room !== undefined && room.length >= size) whole = room.subarray(0, size);
  else {
    whole = new Uint8Array(size);
    whole.set(first);
  }
  readExactly(file, origin, whole.subarray(pageSize), pageSize);
  return whole;
}

function readExactly(file: DiskFile, origin: PageOrigin, into: Uint8Array, at: number): void {
  const count = file.readNow(into, origin.offset + at);
  if (count === into.length) return;
  throw damage(origin, "BOLT_TRUNCATED", at, `${into.length} bytes expected, the file has only ${count}`);
}
