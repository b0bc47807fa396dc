/**
 * A compact set of revisions. A compaction uses it for the millions of revisions that it keeps.
 *
 * Each revision is one bit. Main revisions are divided into runs of 65,536, here called pages
 * (unrelated to the pages of `db`). Each page has two parts:
 *
 * - A bitmap for the revisions with sub revision 0. Most transactions have only that one change.
 * - Small maps of 32-bit words for all other sub revisions. Each map covers one group, which is a
 *   rectangle of 256 main revisions and 128 sub revisions.
 *
 * One large `Map` would be simpler. But a `Map` that grows copies all its content at once, and with
 * a million revisions that blocks the event loop for 70 ms.
 */

const MAINS_PER_PAGE = 65_536;

/** A group has at most 32,768 revisions, and is wide enough for all changes of a usual transaction. */
const MAINS_PER_GROUP = 256;
const SUBS_PER_GROUP = 128;

/** The number of groups that lie side by side in a page, for the same range of sub revisions. */
const GROUPS_PER_PAGE = MAINS_PER_PAGE / MAINS_PER_GROUP;

/** The words of a group that have any bit set, by their number within the group. */
type Group = Map<number, number>;

export class RevisionSet {
  /** By page number, the bitmap for sub revision 0. It is allocated when its first bit is set. */
  readonly #bitmaps = new Map<number, Uint8Array>();
  /** By page number and then by group number, the bits for all other sub revisions. */
  readonly #groups = new Map<number, Map<number, Group>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(main: number, sub: number): void {
    if (this.has(main, sub)) return;
    this.#size++;
    if (sub === 0) this.#addToBitmap(main);
    else this.#addToGroup(main, sub);
  }

  has(main: number, sub: number): boolean {
    const page = pageNumberOf(main);
    if (sub > 0) {
      const group = this.#groups.get(page)?.get(groupNumberOf(main, sub));
      const word = group?.get(wordNumberOf(main, sub)) ?? 0;
      return (word & bitMaskOf(sub)) !== 0;
    }
    const bitmap = this.#bitmaps.get(page);
    const bit = main % MAINS_PER_PAGE;
    return bitmap !== undefined && (bitmap[bit >>> 3]! & (1 << (bit & 7))) !== 0;
  }

  #addToBitmap(main: number): void {
    const page = pageNumberOf(main);
    let bitmap = this.#bitmaps.get(page);
    if (bitmap === undefined) {
      bitmap = new Uint8Array(MAINS_PER_PAGE / 8);
      this.#bitmaps.set(page, bitmap);
    }
    const bit = main % MAINS_PER_PAGE;
    bitmap[bit >>> 3]! |= 1 << (bit & 7);
  }

  #addToGroup(main: number, sub: number): void {
    const page = pageNumberOf(main);
    let groupsOfPage = this.#groups.get(page);
    if (groupsOfPage === undefined) {
      groupsOfPage = new Map();
      this.#groups.set(page, groupsOfPage);
    }

    const groupNumber = groupNumberOf(main, sub);
    let group = groupsOfPage.get(groupNumber);
    if (group === undefined) {
      group = new Map();
      groupsOfPage.set(groupNumber, group);
    }

    const wordNumber = wordNumberOf(main, sub);
    group.set(wordNumber, (group.get(wordNumber) ?? 0) | bitMaskOf(sub));
  }
}

function pageNumberOf(main: number): number {
  return Math.floor(main / MAINS_PER_PAGE);
}

/** Returns the number of a revision's group within its page. */
function groupNumberOf(main: number, sub: number): number {
  return (
    Math.floor(sub / SUBS_PER_GROUP) * GROUPS_PER_PAGE +
    Math.floor((main % MAINS_PER_PAGE) / MAINS_PER_GROUP)
  );
}

/** Returns the number of a revision's word within its group. */
function wordNumberOf(main: number, sub: number): number {
  return ((main % MAINS_PER_GROUP) * SUBS_PER_GROUP + (sub % SUBS_PER_GROUP)) >>> 5;
}

/** Returns the mask of a revision's bit within its word. */
function bitMaskOf(sub: number): number {
  return 1 << (sub & 31);
}
