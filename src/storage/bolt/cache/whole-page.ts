/**
 * Reads a page of the database file together with its overflow pages. Their number is in the page's
 * header, so this takes two reads if there are any. The header is checked before that number is
 * trusted; the rest of the page is left to `parsePage`.
 */
import type { DiskFile } from "../../../base/platform/disk.ts";
import { pageError, parseHeader, type PageLocation } from "../format/parse-page.ts";

/**
 * Reads a whole page synchronously.
 *
 * @param scratch a buffer of at least one page. The result is a view of it, if it is large enough
 */
export function readWholePage(
  file: Pick<DiskFile, "readNow">,
  location: PageLocation,
  highWater: number,
  scratch?: Uint8Array,
): Uint8Array {
  const { pageSize, offset } = location;
  const firstPage =
    scratch === undefined ? new Uint8Array(pageSize) : scratch.subarray(0, pageSize);
  const firstCount = file.readNow(firstPage, offset);
  checkReadCount(location, 0, pageSize, firstCount);

  const whole = extendForOverflow(location, firstPage, highWater, scratch);
  const overflowBytes = whole.length - pageSize;
  if (overflowBytes > 0) {
    const overflowCount = file.readNow(whole.subarray(pageSize), offset + pageSize);
    checkReadCount(location, pageSize, overflowBytes, overflowCount);
  }
  return whole;
}

/** Like `readWholePage`, but bytes that the system has not cached are read in the background. */
export async function fetchWholePage(
  file: DiskFile,
  location: PageLocation,
  highWater: number,
): Promise<Uint8Array> {
  const { pageSize, offset } = location;
  const firstPage = new Uint8Array(pageSize);
  const firstCount = await readSoon(file, firstPage, offset);
  checkReadCount(location, 0, pageSize, firstCount);

  const whole = extendForOverflow(location, firstPage, highWater, undefined);
  const overflowBytes = whole.length - pageSize;
  if (overflowBytes > 0) {
    const overflowCount = await readSoon(file, whole.subarray(pageSize), offset + pageSize);
    checkReadCount(location, pageSize, overflowBytes, overflowCount);
  }
  return whole;
}

/** Like `DiskFile.read`, but returns the count at once if the system has cached all the bytes. */
export function readSoon(
  file: DiskFile,
  into: Uint8Array,
  offset: number,
): number | Promise<number> {
  const cachedCount = file.readCached?.(into, offset);
  if (cachedCount === into.length) return cachedCount;
  return file.read(into, offset);
}

/** Returns a buffer that begins with the bytes of `firstPage`, and has space for its overflow pages. */
function extendForOverflow(
  location: PageLocation,
  firstPage: Uint8Array,
  highWater: number,
  scratch: Uint8Array | undefined,
): Uint8Array {
  const size = parseHeader(location, firstPage, highWater).pageCount * location.pageSize;
  if (size === firstPage.length) return firstPage;
  if (scratch !== undefined && scratch.length >= size) return scratch.subarray(0, size);
  const whole = new Uint8Array(size);
  whole.set(firstPage);
  return whole;
}

/** Checks that a read from the offset `at` of a page has returned all its bytes. */
function checkReadCount(location: PageLocation, at: number, expected: number, count: number): void {
  if (count >= expected) return;
  throw pageError(
    location,
    "BOLT_TRUNCATED",
    at,
    `${expected} bytes expected, the file has only ${count}`,
  );
}
