/**
 * The Timeline of `walnut open` shows what changed when. This table holds its changes in their
 * order, one for each write request (`change.ts`). It works like an array, whose indexes are called
 * positions here, because `index` means the index of a log entry.
 *
 * A log can have more changes than fit into memory. So the table consists of pages
 * (`change-page.ts`), of which only the most recently used are in memory. The others are in a
 * temporary file. A summary of each page always stays in memory, so a chart needs only the pages in
 * which its bars begin and end.
 */
import { randomUUID } from "node:crypto";
import { closeSync, openSync, readSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { invariant } from "../../../../base/errors.ts";
import { ChangePage, SharedValues, type SortedColumn } from "./change-page.ts";
import { addCounts, type Change, type Counts, noCounts } from "./change.ts";

const PAGE_ROWS = 1024;
const CACHED_PAGES_MAX = 32;

/** What always stays in memory of a page. The counts are the sums of its rows. */
interface PageSummary extends Counts {
  /** The sorted columns of the page's first row. */
  readonly firstRow: Record<SortedColumn, number>;
  /** The page's offset in the file, and its size when it was last saved. */
  fileOffset: number;
  savedBytes: number;
  /** The space that the page has at `fileOffset`. It is 0 if the page has never been saved. */
  reservedBytes: number;
}

/** Close it after use. */
export class ChangeTable {
  readonly #directory: string;
  readonly #pageRows: number;
  readonly #shared = new SharedValues();

  #length = 0;
  readonly #summaries: PageSummary[] = [];

  /** The pages in memory, by their numbers. The most recently used page is last. */
  readonly #cachedPages = new Map<number, ChangePage>();
  /** The most recently used page. With it, a sequential scan needs no lookup for each row. */
  #currentPage: { readonly number: number; readonly page: ChangePage } | undefined;

  /** The descriptor of the temporary file. The file is created when the first page is evicted. */
  #file: number | undefined;
  #fileBytes = 0;

  /** @param directory where the temporary file is created. The file has no name there. */
  constructor(directory: string, pageRows: number = PAGE_ROWS) {
    this.#directory = directory;
    this.#pageRows = pageRows;
  }

  get length(): number {
    return this.#length;
  }

  /**
   * Returns a copy of the change at a position. Its key is a view of the page. It stays valid, but
   * keeps the whole page in memory.
   */
  get(position: number): Change {
    return this.#pageAt(position).read(position % this.#pageRows);
  }

  /** Appends a change. It copies the key, so that may be a view of a buffer that is reused. */
  push(change: Change): void {
    const position = this.#length;
    const row = position % this.#pageRows;
    this.#length++;
    if (row === 0) this.#summaries.push(newSummary(change));

    this.#pageAt(position).write(row, change);
    addCounts(this.#summaryAt(position), change);
  }

  /** Removes the changes from the position `length` on. */
  truncate(length: number): void {
    if (length >= this.#length) return;
    const fullPages = Math.floor(length / this.#pageRows);
    const pageStart = fullPages * this.#pageRows;
    const keptRows = Array.from({ length: length - pageStart }, (_, i) => this.get(pageStart + i));

    // Drop whole pages, and write the rest of the first of them again.
    for (const number of this.#cachedPages.keys()) {
      if (number >= fullPages) this.#cachedPages.delete(number);
    }
    this.#currentPage = undefined;
    this.#summaries.length = fullPages;
    this.#length = pageStart;
    for (const change of keptRows) this.push(change);
  }

  /**
   * Returns the number of changes whose column is below a value. That is also the position of the
   * first change whose column has at least that value.
   */
  countBelow(column: SortedColumn, value: number): number {
    // 1. Find the last page that begins below the value. The summaries are enough for that.
    const pagesBelow = countLeading(
      this.#summaries.length,
      (pageNumber) => this.#summaries[pageNumber]!.firstRow[column] < value,
    );
    if (pagesBelow === 0) return 0;

    // 2. Search within that page.
    const pageStart = (pagesBelow - 1) * this.#pageRows;
    const page = this.#pageAt(pageStart);
    const rowCount = Math.min(this.#pageRows, this.#length - pageStart);
    return pageStart + countLeading(rowCount, (row) => page.readColumn(row, column) < value);
  }

  /**
   * Adds up the counts of the positions `[start, end)`. A page that is entirely within that range
   * is not loaded, because its summary has its sums.
   */
  sum(start: number, end: number): Counts {
    const totals = noCounts();
    let position = start;
    while (position < end) {
      const row = position % this.#pageRows;
      const rowCount = Math.min(this.#pageRows - row, end - position);
      if (rowCount === this.#pageRows) {
        addCounts(totals, this.#summaryAt(position));
      } else {
        this.#pageAt(position).addCountsTo(totals, row, row + rowCount);
      }
      position += rowCount;
    }
    return totals;
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
  }

  #summaryAt(position: number): PageSummary {
    return this.#summaries[Math.floor(position / this.#pageRows)]!;
  }

  /** Returns the page that has a position, and marks it as the most recently used. */
  #pageAt(position: number): ChangePage {
    invariant(position >= 0 && position < this.#length, "a position is in the table");
    const number = Math.floor(position / this.#pageRows);
    if (this.#currentPage?.number === number) return this.#currentPage.page;

    const page = this.#cachedPages.get(number) ?? this.#load(this.#summaries[number]!);
    this.#cachedPages.delete(number);
    this.#cachedPages.set(number, page);
    this.#currentPage = { number, page };
    this.#evictOldPages();
    return page;
  }

  #evictOldPages(): void {
    for (const [number, page] of this.#cachedPages) {
      if (this.#cachedPages.size <= CACHED_PAGES_MAX) return;
      if (page.isDirty) this.#save(this.#summaries[number]!, page);
      this.#cachedPages.delete(number);
    }
  }

  /** Reads a page from the file, or creates it if it has never been saved. */
  #load({ fileOffset, savedBytes, reservedBytes }: PageSummary): ChangePage {
    if (reservedBytes === 0) return new ChangePage(this.#pageRows, this.#shared);

    const page = new ChangePage(this.#pageRows, this.#shared, savedBytes);
    const bytesRead = readSync(this.#file!, page.bytes, 0, savedBytes, fileOffset);
    invariant(bytesRead === savedBytes, "the temporary file has its pages");
    return page;
  }

  #save(summary: PageSummary, { bytes, usedBytes }: ChangePage): void {
    this.#file ??= createUnnamedFile(this.#directory);

    // A page that is new, or has outgrown its space, goes to the end of the file.
    if (usedBytes > summary.reservedBytes) {
      summary.fileOffset = this.#fileBytes;
      summary.reservedBytes = usedBytes;
      this.#fileBytes += usedBytes;
    }
    summary.savedBytes = usedBytes;

    let written = 0;
    while (written < usedBytes) {
      const offset = summary.fileOffset + written;
      written += writeSync(this.#file, bytes, written, usedBytes - written, offset);
    }
  }
}

function newSummary({ index, revision, axisTime }: Change): PageSummary {
  return {
    ...noCounts(),
    firstRow: { index, revision, axisTime },
    fileOffset: 0,
    savedBytes: 0,
    reservedBytes: 0,
  };
}

/** Creates a file and removes its name, so that the file disappears when it is closed. */
function createUnnamedFile(directory: string): number {
  const path = join(directory, `timeline-${randomUUID()}`);
  const file = openSync(path, "wx+", 0o600);
  rmSync(path);
  return file;
}

/**
 * Returns the number of items in `[0, length)` that satisfy a predicate, by binary search. All such
 * items must come before the others.
 */
function countLeading(length: number, predicate: (item: number) => boolean): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (predicate(middle)) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}
