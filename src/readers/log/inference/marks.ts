/**
 * A mark says what `admission.ts` knows about one request, without knowing any key. This file
 * defines the marks, and stores them at one byte per entry.
 */

const REJECTED_PREFIX = "rejected:";

/** Marks are stored in pages for this many entries, since a log may begin at any index. */
const PAGE_ENTRIES = 65_536;

export type Mark =
  /** Nothing is known. */
  | "unknown"
  /**
   * No permission and no alarm rejected the request. It may still have failed because of a key, a
   * lease or a revision.
   */
  | "admitted"
  /** The request was applied. That says nothing about the branch of a transaction. */
  | "applied"
  /** The request is of a kind that is never rejected. */
  | "unconditional"
  /** The request was rejected, with the error code after the colon. */
  | `rejected:${string}`;

export function isRejected(mark: Mark): boolean {
  return mark.startsWith(REJECTED_PREFIX);
}

/** Returns the code of the error, if the mark is a rejection. */
export function maybeRejectionOf(mark: Mark): string | undefined {
  return isRejected(mark) ? mark.slice(REJECTED_PREFIX.length) : undefined;
}

/** Stores marks by the indexes of their entries. An entry without a mark is `unknown`. */
export class Marks {
  /** The distinct marks so far. Each byte of a page is a position in this list. */
  readonly #distinctMarks: Mark[] = ["unknown", "applied"];
  readonly #pages = new Map<number, Uint8Array>();

  of(index: number): Mark {
    const page = this.#pages.get(Math.floor(index / PAGE_ENTRIES));
    return this.#distinctMarks[page?.[index % PAGE_ENTRIES] ?? 0]!;
  }

  set(index: number, mark: Mark): void {
    const pageNumber = Math.floor(index / PAGE_ENTRIES);
    let page = this.#pages.get(pageNumber);
    if (page === undefined) {
      page = new Uint8Array(PAGE_ENTRIES);
      this.#pages.set(pageNumber, page);
    }

    let position = this.#distinctMarks.indexOf(mark);
    if (position < 0) {
      position = this.#distinctMarks.length;
      this.#distinctMarks.push(mark);
    }
    page[index % PAGE_ENTRIES] = position;
  }
}
