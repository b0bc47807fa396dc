/**
 * Detects writes that the disk has lost, from the order of the revisions in the bucket `key` of
 * `db`. That bucket has one row for each revision.
 *
 * Above the compact revision, a server stores a row for every change. So the main revisions follow
 * each other without a gap, and so do the sub revisions of each transaction. If a disk loses the
 * write of a leaf page, an older page shows at that position, which breaks the sequence in one of
 * two ways:
 *
 * - A gap only suggests corruption, because `etcdctl migrate` leaves gaps, too.
 * - A row whose revision is below that of the row before it proves corruption.
 */
import { corruptRowError, type MvccError } from "../errors.ts";
import { FIRST_REVISION } from "./revision.ts";

/** Follows the rows of the bucket `key`, in the order in which they are stored. */
export class RevisionSequence {
  /** The main revision of the first row that came after a gap, if there was a gap. */
  firstGap: number | undefined;
  /** Whether the revision of the last row is below that of the row before it. */
  hasGoneBack = false;

  /** Up to this revision, gaps are expected. */
  readonly #compactRevision: number;
  #lastMain = 0;
  #lastSub = 0;

  /** @param compactRevision the revision of the last requested compaction, or 0 for none */
  constructor(compactRevision: number) {
    this.#compactRevision = Math.max(FIRST_REVISION, compactRevision);
  }

  /**
   * Moves on to the next row. Returns false if there is an unexpected gap before that row.
   *
   * @param valueBytes the size of the row's value. A row with an empty value may follow a gap
   */
  advance(main: number, sub: number, valueBytes: number): boolean {
    const lastMain = this.#lastMain;
    const lastSub = this.#lastSub;
    this.#lastMain = main;
    this.#lastSub = sub;
    this.hasGoneBack = main < lastMain || (main === lastMain && sub < lastSub);

    const isSuccessor =
      sub === 0
        ? main === Math.max(lastMain, this.#compactRevision) + 1
        : main === lastMain && sub === lastSub + 1;
    // `etcdutl snapshot restore --bump-revision` skips revisions with a row that has no value.
    const isRevisionBump = valueBytes === 0;
    if (isSuccessor || main <= this.#compactRevision || isRevisionBump) return true;

    this.firstGap ??= main;
    return false;
  }
}

/** Returns `MVCC_CORRUPT` for a row after which `RevisionSequence.hasGoneBack` is true. */
export function misplacedRowError(path: string, main: number, sub: number): MvccError {
  return corruptRowError(path, main, sub, "is stored after a later change, so a page is wrong");
}
