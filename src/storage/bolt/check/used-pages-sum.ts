/**
 * Computes the tree sum (`../format/tree-sum.ts`) when a database file is opened. It needs a free
 * list, and is several times faster than a walk of the tree. Apart from the meta pages and the
 * list's own pages, all pages that are not free belong to the tree. So they are read in the order
 * of the file, and only the header of each page and its seal are used. Whether a page's bytes match
 * its seal is checked later, when the page is needed.
 *
 * If the result equals the stored sum, that sum is right. Any other result is only a reason to walk
 * the tree, because bbolt has been known to leave pages out of its free list.
 */
import { readUint32LE } from "../../../base/binary/bytes.ts";
import { SLICE_MS_MAX } from "../../../base/limits.ts";
import type { CheckSource } from "./check.ts";
import { FIRST_DATA_PAGE, hasSealMark, OVERFLOW_AT } from "../format/format.ts";
import type { FreeList } from "../commit/free-list.ts";
import { checksumOf } from "../format/tree-sum.ts";
import { readSoon } from "../cache/whole-page.ts";

/** The file is read through a window of this size, which fits into the processor's cache. */
const WINDOW_BYTES = 128 * 1024;
/**
 * After a page that takes more pages than this, the next page is probably as large. A full window
 * would mostly read values then, so only `SMALL_WINDOW_PAGES` are read: a seal, and the next
 * header.
 */
const LARGE_PAGE_COUNT = 8;
const SMALL_WINDOW_PAGES = 2;
/**
 * A page without a seal must be read whole. If it claims to be larger than this, its header is
 * probably corrupt, and the caller must walk the tree to find out.
 */
const UNSEALED_BYTES_MAX = 64 * 1024 * 1024;

/** The part of the next page that is not in the window. */
type MissingPart = "header" | "seal";

/**
 * Adds up the checksums of all pages that are in use.
 *
 * @returns undefined if a header is impossible, or the file ends early
 * @throws DiskError
 */
export async function sumUsedPages(
  source: CheckSource,
  freeList: FreeList,
  freeListPageCount: number,
): Promise<number | undefined> {
  const { clock, meta } = source;
  const scan = new ChecksumScan(source, freeList, freeListPageCount);
  let sliceStartedAt = clock.now();
  while (scan.nextId < meta.highWater) {
    const missingPart = scan.addPagesInWindow();
    if (missingPart !== undefined) {
      const isRead = await scan.readMissingPart(missingPart);
      if (!isRead) return undefined;
    }
    if (clock.now() - sliceStartedAt >= SLICE_MS_MAX / 2) {
      await clock.yield();
      sliceStartedAt = clock.now();
    }
  }
  return scan.sum;
}

/** The position and the sum of one pass over the file. */
class ChecksumScan {
  /** The first page that is neither added nor skipped yet. */
  nextId = FIRST_DATA_PAGE;
  sum = 0;

  readonly #source: CheckSource;
  readonly #freeList: FreeList;
  readonly #freeListPageCount: number;

  /** Has the pages `[#windowStartId, #windowEndId)`. */
  readonly #window = new Uint8Array(WINDOW_BYTES);
  #windowStartId = 0;
  #windowEndId = 0;
  /** The number of pages in the header that was read last, including the overflow pages. */
  #pageCount = 1;

  constructor(source: CheckSource, freeList: FreeList, freeListPageCount: number) {
    this.#source = source;
    this.#freeList = freeList;
    this.#freeListPageCount = freeListPageCount;
  }

  /**
   * Adds the pages that are completely in the window. It allocates nothing for a sealed page.
   *
   * @returns what the window lacks of the next page; undefined at the end of the file
   */
  addPagesInWindow(): MissingPart | undefined {
    const { pageSize, highWater, freeList: freeListId } = this.#source.meta;
    const window = this.#window;
    while (this.nextId < highWater) {
      const id = this.nextId;
      if (id === freeListId) {
        this.nextId += this.#freeListPageCount;
        continue;
      }
      if (this.#freeList.isFree(id)) {
        this.nextId++;
        continue;
      }

      if (id >= this.#windowEndId) return "header";
      const start = (id - this.#windowStartId) * pageSize;
      this.#pageCount = 1 + readUint32LE(window, start + OVERFLOW_AT);
      if (id + this.#pageCount > this.#windowEndId) return "seal";
      this.#addPage(checksumOf(window, id, start, start + this.#pageCount * pageSize));
    }
    return undefined;
  }

  /**
   * Moves the window to the missing part of the next page. If that part is the seal, it also adds
   * the page. Returns false if the page cannot be read.
   */
  async readMissingPart(part: MissingPart): Promise<boolean> {
    const { pageSize, highWater } = this.#source.meta;
    const id = this.nextId;
    if (part === "header") return this.#moveWindow(id);

    // The seal is in the last overflow page, so skip the pages in between.
    if (id + this.#pageCount > highWater) return false;
    const isLastPageRead = await this.#moveWindow(id + this.#pageCount - 1);
    if (!isLastPageRead) return false;
    if (hasSealMark(this.#window, id, pageSize)) {
      this.#addPage(checksumOf(this.#window, id, 0, pageSize));
      return true;
    }

    // A page from bbolt has no seal, and counts with the CRC of all its bytes.
    if (this.#pageCount * pageSize > UNSEALED_BYTES_MAX) return false;
    const wholePage = new Uint8Array(this.#pageCount * pageSize);
    const isWholePageRead = await this.#read(wholePage, id);
    if (!isWholePageRead) return false;
    this.#addPage(checksumOf(wholePage, id));
    return true;
  }

  #addPage(checksum: number): void {
    this.sum = (this.sum + checksum) | 0;
    this.nextId += this.#pageCount;
  }

  #moveWindow(startId: number): Promise<boolean> {
    const { pageSize, highWater } = this.#source.meta;
    const windowPages =
      this.#pageCount > LARGE_PAGE_COUNT ? SMALL_WINDOW_PAGES : WINDOW_BYTES / pageSize;
    this.#windowStartId = startId;
    this.#windowEndId = Math.min(highWater, startId + windowPages);
    return this.#read(this.#window.subarray(0, (this.#windowEndId - startId) * pageSize), startId);
  }

  /** Fills a buffer from the page `id` on. Returns false if the file ends before that. */
  async #read(into: Uint8Array, id: number): Promise<boolean> {
    const { file, meta } = this.#source;
    const count = await readSoon(file, into, id * meta.pageSize);
    return count === into.length;
  }
}
