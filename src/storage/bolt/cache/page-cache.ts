/**
 * Keeps parsed pages of the database file in memory, by their ids, up to a limit in bytes.
 *
 * Eviction uses the clock algorithm. A hand moves round the page ids. It clears the flag
 * `isRecentlyUsed` of each page that it passes, and evicts a page whose flag was clear already. It
 * spares two kinds of pages:
 *
 * - A _pinned_ page is not durable in the file yet, so the cache has the only copy.
 * - A _resident_ page is one that most changes need. A read can stop at an uncached page and be
 *   repeated (`../page-miss.ts`), but a change cannot, and would have to block on the disk.
 */
import { invariant } from "../../../base/errors.ts";
import type { TreePage } from "../format/page.ts";
import { PageTable } from "./page-table.ts";

/** The most ids that the hand passes for one added page, and for each of its overflow pages. */
const EVICTION_STEPS_MAX = 256;

export class PageCache {
  readonly #pageSize: number;
  readonly #bytesMax: number;
  readonly #table = new PageTable();
  readonly #residentIds = new Set<number>();
  /** The id at which the clock's hand continues. */
  #hand = 0;
  #bytes = 0;

  constructor(pageSize: number, bytesMax: number) {
    this.#pageSize = pageSize;
    this.#bytesMax = bytesMax;
  }

  /** The size that the cached pages have in the file. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Returns a cached page. This does not count as a use: the caller sets `isRecentlyUsed`. */
  get(id: number): TreePage | undefined {
    return this.#table.get(id);
  }

  /** Adds or replaces a page, and evicts other pages if the cache is then too large. */
  put(id: number, page: TreePage): void {
    const replaced = this.#table.get(id);
    if (replaced !== undefined) this.#bytes -= replaced.pageCount * this.#pageSize;
    this.#table.set(id, page);
    this.#bytes += page.pageCount * this.#pageSize;
    if (this.#bytes > this.#bytesMax) this.#evict(id, EVICTION_STEPS_MAX * page.pageCount);
  }

  /** Protects a page from eviction until `forget` is called. It need not be cached yet. */
  makeResident(id: number): void {
    this.#residentIds.add(id);
  }

  isResident(id: number): boolean {
    return this.#residentIds.has(id);
  }

  /** Evicts a page, unless it is pinned, or its id refers to another page by now. */
  evictIfCurrent(id: number, page: TreePage): void {
    if (this.#table.get(id) === page && !page.isPinned) this.#remove(id, page);
  }

  /**
   * Evicts a page that no readable version of the database contains any more, even if it is
   * resident.
   */
  forget(id: number): void {
    this.#residentIds.delete(id);
    const page = this.#table.get(id);
    if (page === undefined) return;
    invariant(!page.isPinned, () => `page ${id} is evicted before it is durable`);
    this.#remove(id, page);
  }

  /**
   * Moves the hand until the cache is small enough. The number of steps is limited, because pinned
   * pages may keep the cache over its limit for a while.
   */
  #evict(addedId: number, stepsMax: number): void {
    const table = this.#table;
    for (let steps = 0; steps < stepsMax && this.#bytes > this.#bytesMax; steps++) {
      if (this.#hand >= table.end) this.#hand = 0;
      const id = this.#hand;
      this.#hand++;

      const page = table.get(id);
      if (page === undefined || page.isPinned || id === addedId) continue;
      if (page.isRecentlyUsed) page.isRecentlyUsed = false;
      else if (!this.#residentIds.has(id)) this.#remove(id, page);
    }
  }

  #remove(id: number, page: TreePage): void {
    this.#table.set(id, undefined);
    this.#bytes -= page.pageCount * this.#pageSize;
  }
}
