/**
 * Scans a large bucket of `db` without blocking the event loop.
 *
 * The scan is a cooperative task: a generator that pauses between short steps. Each step walks a
 * limited number of rows (keys with their values), and remembers the key at which the next step
 * begins. A step also ends at an uncached page, and the task then yields the promise of that page's
 * read.
 */
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { kibibytes } from "../../../base/units.ts";
import { PageMiss, untilRead } from "../../bolt/page-miss.ts";
import type { BoltBucket, KeyValueVisitor } from "./bolt-interface.ts";

/** A step ends at either of these limits, and so takes about a millisecond. */
const STEP_ROWS_MAX = 1_024;
const STEP_BYTES_MAX = kibibytes(512);

/**
 * Visits the rows of a bucket in order, from `firstKey` on, until `visit` returns false.
 *
 * The visitor only borrows the bytes. That way no memory is allocated for the pages, and the
 * garbage collector has nothing to do.
 *
 * @param bucket must stay usable between the steps: a bucket of a read transaction, or the result
 *   of `Backend.reader`
 * @param onLeafEnd see `BoltBucket.forEachLent`
 */
export function* scanBucket(
  bucket: Pick<BoltBucket, "forEachLent">,
  visit: KeyValueVisitor,
  firstKey: Uint8Array = EMPTY_BYTES,
  onLeafEnd?: () => void,
): CooperativeTask<void> {
  let from = firstKey;
  for (;;) {
    const nextKey = yield* untilRead(() => scanStep(bucket, from, visit, onLeafEnd));
    if (nextKey === undefined) return;
    from = nextKey;
    yield;
  }
}

/** Visits the rows of one step. Returns the first key of the next step, or undefined at the end. */
function scanStep(
  bucket: Pick<BoltBucket, "forEachLent">,
  from: Uint8Array,
  visit: KeyValueVisitor,
  onLeafEnd: (() => void) | undefined,
): Uint8Array | undefined {
  let rowCount = 0;
  let valueBytes = 0;
  let nextKey: Uint8Array | undefined;

  const visitWithinLimits: KeyValueVisitor = (
    key,
    keyStart,
    keyEnd,
    value,
    valueStart,
    valueEnd,
  ) => {
    if (rowCount === STEP_ROWS_MAX || valueBytes >= STEP_BYTES_MAX) {
      nextKey = key.slice(keyStart, keyEnd);
      return false;
    }
    rowCount++;
    valueBytes += valueEnd - valueStart;
    return visit(key, keyStart, keyEnd, value, valueStart, valueEnd);
  };

  try {
    bucket.forEachLent(from, visitWithinLimits, onLeafEnd);
  } catch (error) {
    // An uncached page stops the walk with a `PageMiss`, and `untilRead` repeats the step once the
    // page has arrived (`bolt/page-miss.ts`). But a step that has visited rows would visit them
    // twice. So it ends here, and the next step begins at the uncached page.
    if (error instanceof PageMiss && rowCount > 0) return error.key!;
    throw error;
  }
  return nextKey;
}
