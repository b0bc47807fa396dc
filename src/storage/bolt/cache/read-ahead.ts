/**
 * Reads pages of the database file before they are requested, so that a traversal in the order of
 * the file needs only one system call for many pages.
 *
 * The owner must call `drop` before and after a page is written, so that the buffer never has
 * outdated bytes.
 */
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import type { Page } from "../format/page.ts";
import { parseHeader, type PageLocation } from "../format/parse-page.ts";

/** The number of pages that are read at once during a traversal. */
const AHEAD_PAGES = 64;
/**
 * A traversal counts as sequential if each page is at most this far after the previous page. It is
 * more than 1 because branches and free lists lie between the leaves.
 */
const STEP_MAX = 8;
/**
 * The number of pages that are read for a single leaf of large values. Few leaves have more,
 * whether Walnut or etcd has written them.
 */
const LARGE_LEAF_PAGES = 5;

export class ReadAhead {
  readonly #file: Pick<DiskFile, "readNow">;
  readonly #pageSize: number;
  readonly #reusesBuffer: boolean;
  /** The buffer has the pages `[#firstId, #endId)`. Both are 0 when it has none. */
  #firstId = 0;
  #endId = 0;
  #buffer: Uint8Array = EMPTY_BYTES;
  /** The page that was read last, or the last of its overflow pages. */
  #lastReadId = 0;
  #lastPageCount = 1;

  /** @param buffers with `one buffer`, a page is valid only until the next page is requested */
  constructor(
    file: Pick<DiskFile, "readNow">,
    pageSize: number,
    buffers: "one buffer" | "new buffers",
  ) {
    this.#file = file;
    this.#pageSize = pageSize;
    this.#reusesBuffer = buffers === "one buffer";
  }

  /**
   * Returns the bytes of a page and its overflow pages. Returns undefined if reading ahead would
   * save no system call, or cannot get the whole page. The caller then reads the page on its own.
   */
  pageAt(location: PageLocation, highWater: number): Uint8Array | undefined {
    const { id } = location;
    const pagesToRead = this.#pagesToRead(id);
    const isBuffered = id >= this.#firstId && id < this.#endId;
    if (!isBuffered) {
      if (pagesToRead === 0) return undefined;
      if (!this.#fillBuffer(id, pagesToRead, highWater)) return undefined;
    }

    // If the end of the buffer cuts the page off, fill the buffer again from this page on.
    let pageCount = this.#pageCountOf(location, highWater);
    const isCutOff = id + pageCount > this.#endId;
    const mayFitAfterRefill = id > this.#firstId && pageCount <= AHEAD_PAGES;
    if (isCutOff && mayFitAfterRefill) {
      const isFilled = this.#fillBuffer(id, Math.max(pagesToRead, pageCount), highWater);
      if (isFilled) pageCount = this.#pageCountOf(location, highWater);
    }
    if (id + pageCount > this.#endId) return undefined;

    const start = (id - this.#firstId) * this.#pageSize;
    return this.#buffer.subarray(start, start + pageCount * this.#pageSize);
  }

  /** Returns how many pages to read from `id` on; 0 if the page is best read on its own. */
  #pagesToRead(id: number): number {
    const step = id - this.#lastReadId;
    if (step >= 1 && step <= STEP_MAX) return AHEAD_PAGES;

    // After a leaf of large values, the next leaf probably has overflow pages, too. A second read
    // for them would look like a traversal to the operating system, which would then read ahead
    // from the disk for each leaf of a scattered range.
    const isLikelyLarge = this.#lastPageCount > 1 && this.#lastPageCount <= LARGE_LEAF_PAGES;
    return this.#reusesBuffer && isLikelyLarge ? LARGE_LEAF_PAGES : 0;
  }

  /**
   * Records the page that the traversal has just read, however it was read. The distance to the
   * next page is counted from its last overflow page.
   */
  noteRead({ id, pageCount }: Page): void {
    this.#lastReadId = id + pageCount - 1;
    this.#lastPageCount = pageCount;
  }

  /** Discards the pages in the buffer. */
  drop(): void {
    if (this.#endId === 0) return;
    if (!this.#reusesBuffer) this.#buffer = EMPTY_BYTES;
    this.#firstId = 0;
    this.#endId = 0;
  }

  /** Returns the number of pages that a page takes. Its header must be in the buffer. */
  #pageCountOf(location: PageLocation, highWater: number): number {
    const start = (location.id - this.#firstId) * this.#pageSize;
    return parseHeader(location, this.#buffer.subarray(start, start + this.#pageSize), highWater)
      .pageCount;
  }

  /** Reads up to `pages` pages into the buffer. Returns whether at least the first page was read. */
  #fillBuffer(firstId: number, pages: number, highWater: number): boolean {
    this.drop();
    const size = Math.min(pages, highWater - firstId) * this.#pageSize;
    if (!this.#reusesBuffer || this.#buffer.length < size) this.#buffer = new Uint8Array(size);
    let readBytes: number;
    try {
      readBytes = this.#file.readNow(this.#buffer.subarray(0, size), firstId * this.#pageSize);
    } catch (error) {
      // The unreadable page need not be the requested page. The caller reads that page on its own,
      // and reports the error if it occurs again.
      if (error instanceof DiskError) return false;
      throw error;
    }
    this.#firstId = firstId;
    this.#endId = firstId + Math.floor(readBytes / this.#pageSize);
    return this.#endId > firstId;
  }
}
