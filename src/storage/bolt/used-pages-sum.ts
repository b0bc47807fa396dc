/**
 * Adds up the checksums of a file that has a free list, several times faster than a walk of its tree. All pages that are not free belong to the tree,
 * so they are read in the order of the file, and of each only the header and the seal are looked at. Whether a page's bytes match its seal is checked
 * when it is used.
 *
 * A result that equals the stored sum is proof. Any other is only a reason to walk the tree: bbolt has been known to leave pages out of its free list.
 */
import { readUint32LE } from "../../base/bytes.js";
import { SLICE_MS_MAX } from "../../base/limits.js";
import type { CheckSource } from "./check.js";
import { hasSealMark, OVERFLOW_AT } from "./format.js";
import type { FreeList } from "./free-list.js";
import { checksumOf } from "./tree-sum.js";
import { readSoon } from "./whole-page.js";

/** Small enough for the processor's cache. */
const WINDOW_BYTES = 256 * 1024;
/** After a page with this many overflow pages, the next one is likely to be as large, so that a window would mostly read values. */
const LARGE_SPAN = 8;
/** A page without a seal is read whole. If it claims to be larger, its header is more likely damaged, which is for the walk to tell. */
const UNSEALED_BYTES_MAX = 64 * 1024 * 1024;

/** Undefined if a header is impossible, or the file ends early. @throws DiskError */
export async function sumUsedPages(
  { file, clock, meta }: CheckSource,
  freeList: FreeList,
  freeListSpan: number,
): Promise<number | undefined> {
  const { pageSize, highWater } = meta;
  const buffer = new Uint8Array(WINDOW_BYTES);
  let window = { low: 0, high: 0 };
  let sliceBegan = clock.now();

  const read = async (into: Uint8Array, id: number): Promise<boolean> => {
    if (clock.now() - sliceBegan >= SLICE_MS_MAX / 2) {
      await clock.yield();
      sliceBegan = clock.now();
    }
    return (await readSoon(file, into, id * pageSize)) === into.length;
  };
  const moveWindow = (low: number, lastSpan: number): Promise<boolean> => {
    const pages = lastSpan > LARGE_SPAN ? 2 : WINDOW_BYTES / pageSize;
    window = { low, high: Math.min(highWater, low + pages) };
    return read(buffer.subarray(0, (window.high - low) * pageSize), low);
  };
  const inWindow = (low: number, high: number): Uint8Array =>
    buffer.subarray((low - window.low) * pageSize, (high - window.low) * pageSize);

  let sum = 0;
  for (let id = 2, span = 1; id < highWater; id += span) {
    if (id === meta.freeList || freeList.isFree(id)) {
      span = id === meta.freeList ? freeListSpan : 1;
      continue;
    }
    if (id >= window.high && !(await moveWindow(id, span))) return undefined;
    span = 1 + readUint32LE(buffer, (id - window.low) * pageSize + OVERFLOW_AT);
    const end = id + span;
    if (end > highWater) return undefined;
    if (end > window.high && !(await moveWindow(end - 1, span))) return undefined;
    let bytes = inWindow(Math.max(id, window.low), end);
    if (id < window.low && !hasSealMark(bytes, id)) {
      if (span * pageSize > UNSEALED_BYTES_MAX) return undefined;
      bytes = new Uint8Array(span * pageSize);
      if (!(await read(bytes, id))) return undefined;
    }
    sum = (sum + checksumOf(bytes, id)) | 0;
  }
  return sum;
}
