/**
 * Finds the meta pages and the page size of a damaged bolt file, for a salvage (`damaged-file.ts`).
 * A sector that the disk cannot read is treated as missing, and is no error.
 */
import type { DiskFile } from "../../../base/platform/disk.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import {
  decodeMeta,
  FIRST_DATA_PAGE,
  KIND_AT,
  META_END,
  PAGE_BYTES_DEFAULT,
  PAGE_BYTES_MAX,
  PAGE_BYTES_MIN,
  PAGE_HEADER_BYTES,
  PageKind,
  readUint16LE,
  readUint64LE,
  type Meta,
} from "../format/format.ts";

/**
 * For each page size, `guessPageSize` looks at all pages below this id, and at about as many that
 * are spread over the rest of the file.
 */
const SAMPLE_PAGES = 2_000;

const DATA_PAGE_KINDS: readonly number[] = [PageKind.branch, PageKind.leaf, PageKind.freeList];

/** The scratch buffer of `readKindAt`. */
const header = new Uint8Array(PAGE_HEADER_BYTES);

/** Like `DiskFile.readNow`, but returns 0 if the disk cannot read the bytes. */
export function readOrNothing(file: DiskFile, into: Uint8Array, offset: number): number {
  try {
    return file.readNow(into, offset);
  } catch (error) {
    if (isReadFailure(error)) return 0;
    throw error;
  }
}

export function isReadFailure(error: unknown): boolean {
  return error instanceof DiskError && error.code === "DISK_IO";
}

/**
 * Returns the kind of a branch, leaf or free list; undefined if the page does not begin with such a
 * header, with its own id.
 */
export function readKindAt(file: DiskFile, id: number, pageSize: number): number | undefined {
  const count = readOrNothing(file, header, id * pageSize);
  if (count < header.length || readUint64LE(header, 0) !== id) return undefined;
  const kind = readUint16LE(header, KIND_AT);
  return DATA_PAGE_KINDS.includes(kind) ? kind : undefined;
}

/** Returns the readable meta pages, the newest first. They all have the same page size. */
export function findMetas(file: DiskFile): Meta[] {
  const metas: Meta[] = [];
  // The second meta page is at the offset of the page size, so try each size.
  for (const offset of [0, ...possiblePageSizes()]) {
    const bytes = new Uint8Array(META_END);
    const count = readOrNothing(file, bytes, offset);
    const decoded = decodeMeta(bytes.subarray(0, count));
    if (decoded.kind !== "meta") continue;
    if (offset === 0 || offset === decoded.meta.pageSize) metas.push(decoded.meta);
  }
  const agreeingMetas = metas.filter(({ pageSize }) => pageSize === metas[0]!.pageSize);
  return agreeingMetas.sort((a, b) => b.txid - a.txid);
}

/**
 * Guesses the page size of a file without a meta page. Only with the right size do the ids in the
 * headers match their offsets, so it returns the size that finds the most headers.
 */
export function guessPageSize(file: DiskFile, fileBytes: number): number {
  let best = { pageSize: PAGE_BYTES_DEFAULT, headerCount: 0 };
  for (const pageSize of possiblePageSizes()) {
    const filePages = Math.floor(fileBytes / pageSize);
    const stride = Math.ceil(filePages / SAMPLE_PAGES);
    let headerCount = 0;
    for (let id = FIRST_DATA_PAGE; id < filePages; id += id < SAMPLE_PAGES ? 1 : stride) {
      if (readKindAt(file, id, pageSize) !== undefined) headerCount++;
    }
    if (headerCount > best.headerCount) best = { pageSize, headerCount };
  }
  return best.pageSize;
}

function possiblePageSizes(): number[] {
  const sizes: number[] = [];
  for (let size = PAGE_BYTES_MIN; size <= PAGE_BYTES_MAX; size *= 2) sizes.push(size);
  return sizes;
}
