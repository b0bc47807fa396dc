/**
 * Reads a bolt file in which any page may be damaged, including the meta pages. Damage is a result
 * here, and not an error. `recovery/salvage` decides what to make of the pages.
 *
 * There are two ways to find a page:
 *
 * - `walk` follows the pointers from a root. What it finds belongs to that tree, but it cannot
 *   reach the pages below a damaged branch.
 * - `scan` goes through the file, and recognizes a page by its own id in its header. It also finds
 *   pages that were freed and not reused yet, and nothing in such a page says that it is outdated.
 *
 * A borrowed page (`../format/page.ts`) is valid only until the next page is read.
 */
import { isAllZero, readUint32LE } from "../../../base/binary/bytes.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import { BoltError } from "../errors.ts";
import {
  DEPTH_MAX,
  ELEMENT_BYTES,
  FIRST_DATA_PAGE,
  LEAF_KEY_OFFSET_AT,
  LEAF_KEY_SIZE_AT,
  LEAF_VALUE_SIZE_AT,
  PAGE_HEADER_BYTES,
  PageKind,
  type Meta,
} from "../format/format.ts";
import { parseFreeListPage } from "../format/free-list-page.ts";
import { HEAD_BYTES, maybePackedFault } from "../packed-file.ts";
import type { Page } from "../format/page.ts";
import type { PageSet } from "../format/page-set.ts";
import {
  checkKeyRange,
  checkPageId,
  locationOf,
  pageError,
  parsePage,
  type PageLocation,
} from "../format/parse-page.ts";
import { readWholePage } from "../cache/whole-page.ts";
import {
  findMetas,
  guessPageSize,
  isReadFailure,
  readKindAt,
  readOrNothing,
} from "./probe-file.ts";

/**
 * What a walk finds for one range of keys: an intact leaf, or the error of a damaged page, below
 * which no key can be reached.
 */
export type TreePart = {
  readonly id: number;
  readonly depth: number;
  /** The page's key in the branch above; undefined for a root. */
  readonly low: Uint8Array | undefined;
} & (
  | { readonly leaf: Page; readonly error?: undefined }
  | { readonly leaf?: undefined; readonly error: BoltError }
);

/** A page that a scan has found, and that no walk has reached. */
export interface ScannedPage {
  readonly id: number;
  /** Undefined unless it is an intact branch or leaf. */
  readonly page: Page | undefined;
  /** Whether one of its overflow pages has only zeros, which may be damage that no check notices. */
  readonly hasBlankPart: boolean;
}

/** A page that a walk has yet to read, with the range `[low, high)` in which its keys must be. */
interface PageToVisit {
  readonly id: number;
  readonly depth: number;
  readonly low: Uint8Array | undefined;
  readonly high: Uint8Array | undefined;
}

/** The size of the buffer for borrowed pages, and of the part of the file that `remnants` reads. */
const SCRATCH_PAGES = 64;

export class DamagedFile {
  readonly path: string;
  readonly pageSize: number;
  /** The readable meta pages, the newest first. There may be none. */
  readonly metas: readonly Meta[];
  /**
   * The number of pages that the file should have, according to its meta pages. If neither is
   * readable, it is the number of pages that fit into the file.
   */
  readonly pages: number;
  /** Whether the file is too short for that number of pages. */
  readonly isTruncated: boolean;

  readonly #file: DiskFile;
  readonly #scratch: Uint8Array;

  /**
   * @param file stays open: the caller closes it
   * @param path the name for the file in messages
   */
  constructor(file: DiskFile, path: string, fileBytes: number) {
    this.#file = file;
    this.path = path;
    this.metas = findMetas(file);
    this.pageSize = this.metas[0]?.pageSize ?? guessPageSize(file, fileBytes);
    const highWaters = this.metas.map(({ highWater }) => highWater);
    this.pages =
      highWaters.length > 0 ? Math.max(...highWaters) : Math.floor(fileBytes / this.pageSize);
    this.isTruncated = fileBytes < this.pages * this.pageSize;
    this.#scratch = new Uint8Array(SCRATCH_PAGES * this.pageSize);
  }

  /** Returns a message that says how to unpack the file, if it is compressed or an archive. */
  maybePackedFault(): string | undefined {
    const head = new Uint8Array(HEAD_BYTES);
    readOrNothing(this.#file, head, 0);
    return maybePackedFault(head);
  }

  /**
   * Returns a branch or leaf, or the reason why it is damaged. Its bytes are valid only until the
   * next page is read.
   */
  borrow(id: number): Page | BoltError {
    const location = this.#location(id);
    return catchDamage(location, () => {
      checkPageId(location, this.pages);
      const bytes = readWholePage(this.#file, location, this.pages, this.#scratch);
      return parsePage(location, bytes, this.pages);
    });
  }

  /**
   * Like `borrow`, for a page that is expected to be intact, because it was so at an earlier read.
   *
   * @throws BoltError if the page is damaged
   */
  borrowAgain(id: number): Page {
    const page = this.borrow(id);
    if (page instanceof BoltError) throw page;
    return page;
  }

  /**
   * Yields the leaves and the damaged pages of a tree, in the order of their keys. Each leaf is
   * borrowed.
   *
   * @param used the pages that other walks have found. The intact pages of this tree are added
   * @param isKey tells whether a key can belong to this tree. A page with any other key is damaged
   */
  *walk(
    root: number,
    used: PageSet,
    isKey: (key: Uint8Array) => boolean = () => true,
  ): Generator<TreePart> {
    const stack: PageToVisit[] = [{ id: root, depth: 0, low: undefined, high: undefined }];
    while (stack.length > 0) {
      const visit = stack.pop()!;
      const { id, depth, low } = visit;
      const page = this.#borrowTreePage(visit, used, isKey);
      if (page instanceof BoltError) {
        yield { id, depth, low, error: page };
        continue;
      }

      for (let i = 0; i < page.pageCount; i++) used.add(id + i);
      if (page.leaf) {
        yield { id, depth, low, leaf: page };
        continue;
      }

      // Push the children in reverse, so that the first is visited next. Their keys are copied,
      // because the branch is borrowed.
      let childHigh = visit.high;
      for (let index = page.count - 1; index >= 0; index--) {
        const childLow = page.keyAt(index).slice();
        stack.push({ id: page.childAt(index), depth: depth + 1, low: childLow, high: childHigh });
        childHigh = childLow;
      }
    }
  }

  /** Reads a page for `walk`. A page that is intact, but does not belong there, counts as damaged. */
  #borrowTreePage(
    { id, depth, low, high }: PageToVisit,
    used: PageSet,
    isKey: (key: Uint8Array) => boolean,
  ): Page | BoltError {
    const location = this.#location(id);
    return catchDamage(location, () => {
      const page = this.borrowAgain(id);
      // A tree that is this deep is taken to contain a cycle, and so to use a page twice.
      if (used.has(id) || depth >= DEPTH_MAX) {
        throw pageError(location, "BOLT_PAGE_SHARED", 0, "the page is in use twice");
      }
      checkKeyRange(location, page, low, high);
      for (let index = 0; index < page.count; index++) {
        if (!isKey(page.keyAt(index))) {
          throw pageError(location, "BOLT_PAGE_TYPE", 0, `key ${index} is not of its bucket`);
        }
      }
      return page;
    });
  }

  /**
   * Yields the pages that are not in `used`, in the order of the file. It skips the first page of a
   * free list, and the overflow pages of an intact page. Each page is borrowed.
   */
  *scan(used: PageSet): Generator<ScannedPage> {
    for (let id = FIRST_DATA_PAGE; id < this.pages; id++) {
      if (used.has(id)) continue;
      const kind = this.#kindAt(id);
      if (kind === PageKind.freeList) continue;

      const page = kind === undefined ? undefined : this.borrow(id);
      const isParsed = page !== undefined && !(page instanceof BoltError);
      if (!isParsed || this.#isPartlyOverwritten(page, used)) {
        yield { id, page: undefined, hasBlankPart: false };
        continue;
      }
      yield { id, page, hasBlankPart: this.#hasBlankPart(page) };
      id += page.pageCount - 1;
    }
  }

  /**
   * Returns the free pages according to a meta page, together with the pages of the free list
   * itself. Returns undefined if the list is damaged, or if there is none, as in etcd's files.
   */
  freePages({ freeList: freeListId, highWater }: Meta): PageSet | undefined {
    if (freeListId === undefined) return undefined;
    const location = this.#location(freeListId);
    const list = catchDamage(location, () => {
      const bytes = readWholePage(this.#file, location, highWater);
      return parseFreeListPage(bytes, location, highWater);
    });
    if (list instanceof BoltError) return undefined;
    for (let i = 0; i < list.pageCount; i++) list.set.add(freeListId + i);
    return list.set;
  }

  /**
   * Yields what looks like keys and values in a damaged leaf. It ignores the header, and tries
   * every position in the first page at which an element could be. Any byte of the results may be
   * wrong.
   */
  *remnants(id: number): Generator<{ readonly key: Uint8Array; readonly value: Uint8Array }> {
    const bytes = new Uint8Array(SCRATCH_PAGES * this.pageSize);
    const readBytes = readOrNothing(this.#file, bytes, id * this.pageSize);
    const lastElement = Math.min(readBytes, this.pageSize) - ELEMENT_BYTES;
    for (let element = PAGE_HEADER_BYTES; element <= lastElement; element += ELEMENT_BYTES) {
      const keyStart = element + readUint32LE(bytes, element + LEAF_KEY_OFFSET_AT);
      const valueStart = keyStart + readUint32LE(bytes, element + LEAF_KEY_SIZE_AT);
      const valueEnd = valueStart + readUint32LE(bytes, element + LEAF_VALUE_SIZE_AT);
      const isPlausible = valueStart > keyStart && valueEnd <= readBytes;
      if (!isPlausible) continue;
      yield {
        key: bytes.subarray(keyStart, valueStart),
        value: bytes.subarray(valueStart, valueEnd),
      };
    }
  }

  /**
   * Whether an overflow page of a freed page has been reused. The freed page keeps its header then,
   * and may still look intact.
   */
  #isPartlyOverwritten({ id, pageCount }: Page, used: PageSet): boolean {
    for (let i = 1; i < pageCount; i++) {
      if (used.has(id + i) || this.#kindAt(id + i) !== undefined) return true;
    }
    return false;
  }

  #hasBlankPart({ bytes, pageCount }: Page): boolean {
    for (let i = 1; i < pageCount; i++) {
      if (isAllZero(bytes, i * this.pageSize, (i + 1) * this.pageSize)) return true;
    }
    return false;
  }

  /**
   * Returns the kind in a page's header; undefined unless the page begins with the header of a
   * branch, leaf or free list that has the page's own id.
   */
  #kindAt(id: number): number | undefined {
    return readKindAt(this.#file, id, this.pageSize);
  }

  #location(id: number): PageLocation {
    const { path, pageSize, metas } = this;
    // If the newest meta says that every page has a seal (Walnut's page checksum), a page without a
    // seal is damaged.
    return locationOf(path, { pageSize, isAllSealed: metas[0]?.isAllSealed }, id);
  }
}

/**
 * Runs a read of a page, and returns its corruption instead of throwing it. A sector that the disk
 * cannot read is damage like any other.
 */
function catchDamage<Value>(location: PageLocation, read: () => Value): Value | BoltError {
  try {
    return read();
  } catch (error) {
    if (error instanceof BoltError) return error;
    if (isReadFailure(error)) {
      return pageError(location, "BOLT_TRUNCATED", 0, "the disk cannot read the page");
    }
    throw error;
  }
}
