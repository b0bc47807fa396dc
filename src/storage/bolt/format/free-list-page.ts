/**
 * The free list as it is stored in the file: a page header, and then the ids in ascending order. If
 * there are too many ids for the count in the header, that count is `COUNT_OVERFLOW`, and the real
 * count comes before the ids.
 */
import { writeUint32LE } from "../../../base/binary/bytes.ts";
import { invariant } from "../../../base/errors.ts";
import {
  COUNT_AT,
  COUNT_OVERFLOW,
  describeKind,
  FIRST_DATA_PAGE,
  KIND_AT,
  PAGE_HEADER_BYTES,
  PageKind,
  readUint64LE,
  SEAL_BYTES,
  writePageHeader,
} from "./format.ts";
import { PAGE_ID_BYTES, PageSet } from "./page-set.ts";
import { checkSeal, pageError, parseHeader, type PageLocation } from "./parse-page.ts";

/**
 * Encodes a free list as the page `id`, like bbolt's `freelist.write`. `bytes` must be zeroed, and
 * have the size of `pageCount` pages. The caller adds the page checksum.
 */
export function encodeFreeList(
  bytes: Uint8Array,
  id: number,
  pageCount: number,
  ids: PageSet,
): void {
  const count = Math.min(ids.count, COUNT_OVERFLOW);
  writePageHeader(bytes, { id, kind: PageKind.freeList, count, pageCount });
  let at = PAGE_HEADER_BYTES;
  if (count === COUNT_OVERFLOW) {
    writeUint32LE(bytes, at, ids.count);
    at += PAGE_ID_BYTES;
  }
  const neededBytes = at + ids.count * PAGE_ID_BYTES + SEAL_BYTES;
  invariant(neededBytes <= bytes.length, "the free list fits into its pages");
  ids.writeInto(bytes, at);
}

/**
 * Checks and decodes a whole free list page, like bbolt's `freelist.read`.
 *
 * @returns the listed ids, and the number of pages that the list itself takes
 */
export function parseFreeListPage(
  bytes: Uint8Array,
  location: PageLocation,
  highWater: number,
): { readonly set: PageSet; readonly pageCount: number } {
  const { kind, count, pageCount } = parseHeader(location, bytes, highWater);
  if (kind !== PageKind.freeList) {
    throw pageError(
      location,
      "BOLT_PAGE_TYPE",
      KIND_AT,
      `a ${describeKind(kind)} page instead of a free list`,
    );
  }
  checkSeal(location, bytes);
  return { set: parseFreeList(location, bytes, count, highWater), pageCount };
}

/**
 * Decodes the ids of a free list, given the count in its header. Each id must be a data page of the
 * file, and must be listed only once.
 */
export function parseFreeList(
  location: PageLocation,
  bytes: Uint8Array,
  headerCount: number,
  highWater: number,
): PageSet {
  const hasLongCount = headerCount === COUNT_OVERFLOW;
  const idCount = hasLongCount ? readUint64LE(bytes, PAGE_HEADER_BYTES) : headerCount;
  const firstIdAt = hasLongCount ? PAGE_HEADER_BYTES + PAGE_ID_BYTES : PAGE_HEADER_BYTES;
  if (firstIdAt + idCount * PAGE_ID_BYTES > bytes.length) {
    throw pageError(
      location,
      "BOLT_FREE_LIST",
      COUNT_AT,
      `a free list of ${idCount} ids in ${bytes.length} bytes`,
    );
  }

  const ids = new PageSet(highWater);
  for (let index = 0; index < idCount; index++) {
    const at = firstIdAt + index * PAGE_ID_BYTES;
    const id = readUint64LE(bytes, at);
    if (id < FIRST_DATA_PAGE || id >= highWater) {
      throw pageError(
        location,
        "BOLT_FREE_LIST",
        at,
        `free page ${id}, pages are [2, ${highWater})`,
      );
    }
    const isNew = ids.add(id);
    if (!isNew) throw pageError(location, "BOLT_FREE_LIST", at, `page ${id} is listed twice`);
  }
  return ids;
}
