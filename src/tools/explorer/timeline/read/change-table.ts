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
import { ChangePage, PAGE_ROWS_MAX, type SortedColumn } from "./change-page.ts";
import { Change, type Counts } from "./change.ts";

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
  constructor(directory: string, pageRows: number = PAGE_ROWS_MAX) {
    this.#directory = directory;
    this.#pageRows = pageRows;
  }

  get length(): number {
    return this.#length;
  }

  /**
   * Returns a copy of the change at a position. Its texts are views of the page. They stay valid,
   * but keep the whole page in memory.
   */
  get(position: number): Change {
    return this.#pageAt(position).read(position % this.#pageRows);
  }

  /** Returns the changes at the positions `[start, end)`. */
  slice(start: number, end: number): Change[] {
    return Array.from({ length: end - start }, (_, i) => this.get(start + i));
  }

  /** Appends a change. It copies the texts, so they may be views of a buffer that is reused. */
  push(change: Change): void {
    const position = this.#length;
    this.#length++;
    const needsNewPage = position === this.#summaries.length * this.#pageRows;
    if (needsNewPage) this.#summaries.push(emptySummary());

    const row = position % this.#pageRows;
    this.#pageAt(position).writeRequest(row, change);
    if (row === 0) {
      const { firstRow } = this.#summaryAt(position);
      firstRow.index = change.index;
      firstRow.axisTime = change.axisTime;
    }
    this.setResult(position, change);
  }

  /** Overwrites the revision, the counts, the key and the flags of the change at a position. */
  setResult(position: number, change: Change): void {
    const page = this.#pageAt(position);
    const summary = this.#summaryAt(position);
    const row = position % this.#pageRows;
    page.writeResult(row, change, summary);
    if (row === 0) summary.firstRow.revision = change.revision;
  }

  /** Removes the changes from the position `length` on. */
  truncate(length: number): void {
    while (this.#length > length) {
      // An empty result takes the row's counts out of the summary of its page.
      this.setResult(this.#length - 1, new Change(0));
      this.#length--;
    }
  }

  /**
   * Returns the number of changes whose column is below a value. That is also the position of the
   * first change whose column has at least that value.
   */
  countBelow(column: SortedColumn, value: number): number {
    // 1. Find the last page that begins below the value. The summaries are enough for that.
    const pageCount = Math.ceil(this.#length / this.#pageRows);
    const pagesBelow = countLeading(
      pageCount,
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
    const totals = { creates: 0, updates: 0, deletes: 0 };
    let position = start;
    while (position < end) {
      const row = position % this.#pageRows;
      const rowCount = Math.min(this.#pageRows - row, end - position);
      if (rowCount === this.#pageRows) {
        const summary = this.#summaryAt(position);
        totals.creates += summary.creates;
        totals.updates += summary.updates;
        totals.deletes += summary.deletes;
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
    if (reservedBytes === 0) return new ChangePage(this.#pageRows);

    const page = new ChangePage(this.#pageRows, savedBytes);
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

function emptySummary(): PageSummary {
  return {
    firstRow: { index: 0, revision: 0, axisTime: 0 },
    creates: 0,
    updates: 0,
    deletes: 0,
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
