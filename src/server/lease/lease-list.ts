/**
 * Lists all leases in the order of their expiry, for the call `LeaseLeases`.
 *
 * There may be a million leases, so they are collected, sorted and converted to IDs in slices of a
 * few milliseconds. Leases may be granted and revoked in between. The result therefore promises
 * only that each of its leases existed at some time during the call.
 *
 * Each lease becomes one number, its sort key: `remaining time * ROWS_MAX + row`. That fits into
 * the 53 bits of a float, so the native sort of a typed array can sort each slice. The sorted
 * slices are then merged.
 */
import type { LeaseExpiry } from "./lease-expiry.ts";
import type { LeaseRows } from "./lease-rows.ts";

/** The number of rows or sort keys that are processed between two pauses. */
const SLICE_SIZE = 16_384;
/** The most sort keys that are merged between two pauses. */
const MERGE_SLICE_SIZE = 4 * SLICE_SIZE;

/** The row takes the low 27 bits of a sort key. */
const ROWS_MAX = 2 ** 27;
/** The remaining time takes the high 26 bits, in this unit. */
const TIME_UNIT_MS = 100;
/** The longest remaining time, 77 days. Leases that have more time left are sorted by their rows. */
const TIME_UNITS_MAX = 2 ** 26 - 1;

/**
 * Returns the IDs of all leases, the first to expire first.
 *
 * @param pause resolves after other work of the event loop has run
 */
export async function listLeases(
  rows: LeaseRows,
  expiry: LeaseExpiry,
  now: number,
  pause: () => Promise<void>,
): Promise<BigInt64Array> {
  const sortKeys = await collectSortKeys(rows, expiry, now, pause);
  const sorted = await sortInSlices(sortKeys, pause);

  const ids = new BigInt64Array(sorted.length);
  let count = 0;
  for (let position = 0; position < sorted.length; position++) {
    const row = sorted[position]! % ROWS_MAX;
    // The lease may have been revoked during a pause.
    if (rows.isUsed(row)) {
      ids[count] = rows.idOf(row);
      count++;
    }
    if (position % SLICE_SIZE === SLICE_SIZE - 1) await pause();
  }
  return ids.subarray(0, count);
}

async function collectSortKeys(
  rows: LeaseRows,
  expiry: LeaseExpiry,
  now: number,
  pause: () => Promise<void>,
): Promise<Float64Array> {
  const { end } = rows;
  const sortKeys = new Float64Array(end);
  let count = 0;
  for (let row = 0; row < end; row++) {
    if (rows.isUsed(row)) {
      const unitsLeft = Math.floor(expiry.leftMs(row, now) / TIME_UNIT_MS);
      const clampedUnits = Math.max(0, Math.min(unitsLeft, TIME_UNITS_MAX));
      sortKeys[count] = clampedUnits * ROWS_MAX + row;
      count++;
    }
    if (row % SLICE_SIZE === SLICE_SIZE - 1) await pause();
  }
  return sortKeys.subarray(0, count);
}

/** A bottom-up merge sort that pauses. It overwrites `sortKeys`, and may return another array. */
async function sortInSlices(
  sortKeys: Float64Array,
  pause: () => Promise<void>,
): Promise<Float64Array> {
  const size = sortKeys.length;
  for (let from = 0; from < size; from += SLICE_SIZE) {
    sortKeys.subarray(from, Math.min(size, from + SLICE_SIZE)).sort();
    if (from + SLICE_SIZE < size) await pause();
  }

  // Each pass merges neighbouring runs from one array into the other, which doubles their length.
  let source = sortKeys;
  let target: Float64Array = new Float64Array(size > SLICE_SIZE ? size : 0);
  for (let runLength = SLICE_SIZE; runLength < size; runLength *= 2) {
    for (let from = 0; from < size; from += 2 * runLength) {
      const middle = Math.min(size, from + runLength);
      const to = Math.min(size, from + 2 * runLength);
      await mergeRuns(source, target, from, middle, to, pause);
    }
    [source, target] = [target, source];
  }
  return source;
}

/**
 * Merges the sorted runs `[from, middle)` and `[middle, to)` of `source` into `[from, to)` of
 * `target`.
 */
async function mergeRuns(
  source: Float64Array,
  target: Float64Array,
  from: number,
  middle: number,
  to: number,
  pause: () => Promise<void>,
): Promise<void> {
  let left = from;
  let right = middle;
  for (let position = from; position < to; position++) {
    const isLeftNext = right === to || (left < middle && source[left]! <= source[right]!);
    if (isLeftNext) {
      target[position] = source[left]!;
      left++;
    } else {
      target[position] = source[right]!;
      right++;
    }
    if (position % MERGE_SLICE_SIZE === 0) await pause();
  }
}
