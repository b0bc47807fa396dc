/**
 * Checks a page that was read from the file, before anything else uses it.
 *
 * bbolt trusts most of a page, so a flipped bit can crash it, or make it return wrong data. Here
 * each page is checked when it is read: its id, kind, length and seal, and each of its elements.
 * The keys and values must follow each other without a gap, as every writer of the format stores
 * them. The keys must not be empty, and must ascend strictly. After that, no accessor of `Page` can
 * read outside the page.
 */
import { compareBytes, isAllZero, readUint32LE } from "../../../base/binary/bytes.ts";
import { BoltError, type BoltErrorCode } from "../errors.ts";
import {
  BRANCH_CHILD_AT,
  BRANCH_KEY_SIZE_AT,
  BUCKET_FLAG,
  BUCKET_HEADER_BYTES,
  COUNT_AT,
  DEPTH_MAX,
  describeKind,
  ELEMENT_BYTES,
  FIRST_DATA_PAGE,
  KEY_BYTES_MAX,
  KIND_AT,
  LEAF_KEY_OFFSET_AT,
  LEAF_KEY_SIZE_AT,
  LEAF_VALUE_SIZE_AT,
  OVERFLOW_AT,
  PAGE_HEADER_BYTES,
  PageKind,
  readSeal,
  readUint16LE,
  readUint64LE,
  SEAL_BYTES,
  type Meta,
} from "./format.ts";
import { compareByteRanges, Page, type TreePage } from "./page.ts";

/** Where a page was read. The checks compare the page with it, and errors name it. */
export interface PageLocation {
  readonly path: string;
  readonly pageSize: number;
  readonly id: number;
  /** The offset of the page in the file, in bytes. */
  readonly offset: number;
  /** For the leaf of an inline bucket, which has no id or offset: the name of that bucket. */
  readonly inlineIn?: string;
  /** Whether a page without a seal is corrupt. See `Meta.isAllSealed`. */
  readonly isAllSealed?: boolean | undefined;
}

export interface PageHeader {
  /** One of `PageKind`, unless the page is corrupt. */
  readonly kind: number;
  /** The number of elements. */
  readonly count: number;
  /** The number of pages, including overflow pages. */
  readonly pageCount: number;
}

/** Returns the location of the page with this id, in the file at `path`. */
export function locationOf(
  path: string,
  { pageSize, isAllSealed }: Pick<Meta, "pageSize" | "isAllSealed">,
  id: number,
): PageLocation {
  return { path, pageSize, id, offset: id * pageSize, isAllSealed };
}

/** Creates the error for corruption at the offset `at` of a page. */
export function pageError(
  location: PageLocation,
  code: BoltErrorCode,
  at: number,
  detail: string,
): BoltError {
  const { path, id, offset, inlineIn } = location;
  if (inlineIn !== undefined) {
    return new BoltError(
      code,
      { path },
      `inline page of bucket "${inlineIn}", byte ${at}: ${detail}`,
    );
  }
  return new BoltError(code, { path, page: id, offset: offset + at }, detail);
}

/**
 * Checks a whole branch or leaf, including its overflow pages, and returns it. The result uses
 * `bytes` without copying them.
 *
 * @param highWater the number of pages in the file. The id of every child must be below it
 * @throws BoltError for corruption
 */
export function parsePage(location: PageLocation, bytes: Uint8Array, highWater: number): Page {
  const { kind, count, pageCount } = parseHeader(location, bytes, highWater);
  if (kind !== PageKind.branch && kind !== PageKind.leaf) {
    const detail = `a ${describeKind(kind)} page instead of a branch or leaf`;
    throw pageError(location, "BOLT_PAGE_TYPE", KIND_AT, detail);
  }

  // An inline leaf has no seal: that of its parent's page covers it.
  const isSealed = location.inlineIn === undefined ? checkSeal(location, bytes) : false;

  if (kind === PageKind.branch && count === 0) {
    throw pageError(location, "BOLT_PAGE_BOUNDS", COUNT_AT, "a branch without children");
  }
  const usedBytes = checkElements(location, bytes, kind === PageKind.leaf, count);
  // A count that corruption has turned into 0 must not pass for an empty leaf.
  const paddingEnd = isSealed ? bytes.length - SEAL_BYTES : bytes.length;
  if (count === 0 && !isAllZero(bytes, usedBytes, paddingEnd)) {
    const detail = "a page without elements that is not empty after its header";
    throw pageError(location, "BOLT_PAGE_BOUNDS", COUNT_AT, detail);
  }
  checkPageCount(location, pageCount, usedBytes, bytes);

  // The accessors of `Page` are safe from here on.
  const page = new Page(bytes, location.id, pageCount);
  checkKeyOrder(location, page);
  if (!page.leaf) checkChildren(location, page, highWater);
  return page;
}

/** Decodes the header of any page. Checks that it has the right id, and ends within the file. */
export function parseHeader(
  location: PageLocation,
  bytes: Uint8Array,
  highWater: number,
): PageHeader {
  const id = readUint64LE(bytes, 0);
  if (id !== location.id) throw pageError(location, "BOLT_PAGE_ID", 0, `the page has the id ${id}`);
  const kind = readUint16LE(bytes, KIND_AT);
  const pageCount = readUint32LE(bytes, OVERFLOW_AT) + 1;
  // This rejects only a page whose overflow pages reach past the end. The range of the page's own
  // id is left to the caller (see `checkPageId`).
  if (location.id + pageCount > Math.max(highWater, location.id + 1)) {
    const detail = `it takes ${pageCount} pages, the file has [0, ${highWater})`;
    throw pageError(location, "BOLT_PAGE_BOUNDS", OVERFLOW_AT, detail);
  }
  return { kind, count: readUint16LE(bytes, COUNT_AT), pageCount };
}

/**
 * Checks a page against its seal, and returns whether it has one.
 *
 * @throws BoltError `BOLT_CHECKSUM` if the seal is broken, or is missing where it is required
 */
export function checkSeal(location: PageLocation, bytes: Uint8Array): boolean {
  const seal = readSeal(bytes, location.id);
  if (seal === "broken") {
    const detail = "the page's bytes have changed since they were written";
    throw pageError(location, "BOLT_CHECKSUM", 0, detail);
  }
  if (seal === "none" && location.isAllSealed === true) {
    const detail = "the end of the page is lost, with its checksum";
    throw pageError(location, "BOLT_CHECKSUM", bytes.length - SEAL_BYTES, detail);
  }
  return seal === "whole";
}

/**
 * Checks that the keys of a page are in the range `[low, high)` that the branches above give it.
 *
 * @param low undefined for a root, which may have any keys
 * @param high undefined for the last page of its level
 * @throws BoltError `BOLT_PAGE_ORDER`
 */
export function checkKeyRange(
  location: PageLocation,
  page: TreePage,
  low: Uint8Array | undefined,
  high: Uint8Array | undefined,
): void {
  if (low === undefined) return;
  if (page.count === 0) {
    throw pageError(location, "BOLT_PAGE_ORDER", COUNT_AT, "an empty page below a branch");
  }
  if (compareBytes(page.keyAt(0), low) < 0) {
    const detail = "its first key is less than its key in the branch above";
    throw pageError(location, "BOLT_PAGE_ORDER", 0, detail);
  }
  if (high !== undefined && compareBytes(page.keyAt(page.count - 1), high) >= 0) {
    const detail = "its last key is not less than the next key in the branches above";
    throw pageError(location, "BOLT_PAGE_ORDER", 0, detail);
  }
}

/** Checks that a pointer leads neither to a meta page nor past the end of the file. */
export function checkPageId(location: PageLocation, highWater: number): void {
  if (location.id < FIRST_DATA_PAGE || location.id >= highWater) {
    const detail = `a pointer outside the file's pages [2, ${highWater})`;
    throw pageError(location, "BOLT_PAGE_BOUNDS", 0, detail);
  }
}

/** Checks that a page is not so deep in its tree that the tree must contain a cycle. */
export function checkPageDepth(location: PageLocation, depth: number): void {
  if (depth < DEPTH_MAX) return;
  throw pageError(location, "BOLT_PAGE_ORDER", 0, `the tree is deeper than ${DEPTH_MAX} levels`);
}

/** Checks the offsets and sizes in all elements. Returns the offset after the last key or value. */
function checkElements(
  location: PageLocation,
  bytes: Uint8Array,
  isLeaf: boolean,
  count: number,
): number {
  let usedBytes = PAGE_HEADER_BYTES + count * ELEMENT_BYTES;
  if (usedBytes > bytes.length) {
    const detail = `${count} elements do not fit into ${bytes.length} bytes`;
    throw pageError(location, "BOLT_PAGE_BOUNDS", COUNT_AT, detail);
  }

  for (let index = 0; index < count; index++) {
    const element = PAGE_HEADER_BYTES + index * ELEMENT_BYTES;
    const keyOffsetAt = isLeaf ? element + LEAF_KEY_OFFSET_AT : element;
    const keyStart = element + readUint32LE(bytes, keyOffsetAt);
    if (keyStart !== usedBytes) {
      const detail = `element ${index} of ${count} has its bytes at ${keyStart} of the page, expected ${usedBytes}`;
      throw pageError(location, "BOLT_PAGE_BOUNDS", keyOffsetAt, detail);
    }

    const keySizeAt = element + (isLeaf ? LEAF_KEY_SIZE_AT : BRANCH_KEY_SIZE_AT);
    const keySize = readUint32LE(bytes, keySizeAt);
    if (keySize === 0 || keySize > KEY_BYTES_MAX) {
      const detail = `element ${index} of ${count} has a key of ${keySize} bytes, not [1, ${KEY_BYTES_MAX}]`;
      throw pageError(location, "BOLT_PAGE_BOUNDS", keySizeAt, detail);
    }

    const valueSize = isLeaf ? readUint32LE(bytes, element + LEAF_VALUE_SIZE_AT) : 0;
    usedBytes += keySize + valueSize;
    if (usedBytes > bytes.length) {
      const detail = `element ${index} of ${count} ends at byte ${usedBytes} of a page of ${bytes.length}`;
      throw pageError(location, "BOLT_PAGE_BOUNDS", keySizeAt, detail);
    }
    if (isLeaf) checkLeafFlags(location, bytes, element, valueSize);
  }
  return usedBytes;
}

/** Checks that a leaf's element is an ordinary value, or a bucket with a complete header. */
function checkLeafFlags(
  location: PageLocation,
  bytes: Uint8Array,
  element: number,
  valueSize: number,
): void {
  const flags = readUint32LE(bytes, element);
  if (flags !== 0 && flags !== BUCKET_FLAG) {
    const detail = `leaf element with flags 0x${flags.toString(16)}`;
    throw pageError(location, "BOLT_PAGE_TYPE", element, detail);
  }
  if (flags === BUCKET_FLAG && valueSize < BUCKET_HEADER_BYTES) {
    const detail = `a bucket's header of ${valueSize} bytes`;
    throw pageError(location, "BOLT_PAGE_BOUNDS", element + LEAF_VALUE_SIZE_AT, detail);
  }
}

/**
 * Checks that a page claims no more overflow pages than its contents need. If a wrong number were
 * accepted, the unrelated pages after this page would be freed with it.
 */
function checkPageCount(
  location: PageLocation,
  pageCount: number,
  usedBytes: number,
  bytes: Uint8Array,
): void {
  // An inline leaf is a part of a value, so it has no overflow pages, however large it is.
  const isWholeInlineLeaf =
    location.inlineIn !== undefined && pageCount === 1 && usedBytes === bytes.length;
  if (isWholeInlineLeaf) return;

  // bbolt takes as many pages as the bytes need.
  if (pageCount === Math.ceil(usedBytes / location.pageSize)) return;
  // Early writers of the format added a page when the bytes filled their pages exactly.
  if (pageCount === Math.floor(usedBytes / location.pageSize) + 1) return;
  // Walnut also needs space for the seal.
  if (pageCount === Math.ceil((usedBytes + SEAL_BYTES) / location.pageSize)) return;

  const detail = `it takes ${pageCount} pages for ${usedBytes} bytes`;
  throw pageError(location, "BOLT_PAGE_BOUNDS", OVERFLOW_AT, detail);
}

function checkKeyOrder(location: PageLocation, page: Page): void {
  const { bytes } = page;
  let previousStart = 0;
  let previousSize = 0;
  for (let index = 0; index < page.count; index++) {
    const start = page.keyStartAt(index);
    const size = page.keySizeAt(index);
    // No key is empty, so the first key is always greater than the empty one before it.
    if (compareByteRanges(bytes, previousStart, previousSize, bytes, start, size) >= 0) {
      const detail = `key ${index} of ${page.count} is not greater than the previous one`;
      throw pageError(location, "BOLT_PAGE_ORDER", start, detail);
    }
    previousStart = start;
    previousSize = size;
  }
}

/** Checks that the children of a branch are data pages, and differ from it and from each other. */
function checkChildren(location: PageLocation, page: Page, highWater: number): void {
  const seenIds = new Set<number>();
  for (let index = 0; index < page.count; index++) {
    const child = page.childAt(index);
    const at = PAGE_HEADER_BYTES + index * ELEMENT_BYTES + BRANCH_CHILD_AT;
    if (child < FIRST_DATA_PAGE || child >= highWater) {
      const detail = `child ${index} is page ${child}, pages are [2, ${highWater})`;
      throw pageError(location, "BOLT_PAGE_BOUNDS", at, detail);
    }
    if (child === location.id) {
      throw pageError(location, "BOLT_PAGE_SHARED", at, `child ${index} is the page itself`);
    }
    if (seenIds.has(child)) {
      throw pageError(location, "BOLT_PAGE_SHARED", at, `page ${child} is a child twice`);
    }
    seenIds.add(child);
  }
}
