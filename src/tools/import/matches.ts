/**
 * Joins two sorted streams of key-values by key, and compares their values, for `walnut import`,
 * `diff` and `undo`. The streams are the sides `a` and `b`, such as a file and a cluster. Revisions
 * are not compared, because the two sides need not share a history.
 */
import { compareBytes, equalBytes } from "../../base/binary/bytes.ts";
import { mebibytes } from "../../base/units.ts";
import { advanceCursors, BatchCursor } from "../../readers/database/batch-cursor.ts";
import type { KeyAndValue } from "../../readers/key-files/key-value.ts";
import type { KeySource, SourceKeyValue } from "./key-source.ts";

/** A batch of matches ends at either of these limits. */
const BATCH_KEYS_MAX = 128;
const BATCH_BYTES_MAX = mebibytes(1);

/** A key with its key-value on each side. `a` or `b` is undefined if that side lacks the key. */
export interface Match<A = SourceKeyValue, B = SourceKeyValue> {
  readonly key: Uint8Array;
  readonly a: A | undefined;
  readonly b: B | undefined;
}

/**
 * How the two sides of a match differ. `value` means that both have the key, with different values.
 * `leased` means that the key is not compared: it belongs to a running program, as a lock does.
 */
export type Difference = "only-a" | "only-b" | "value" | "equal" | "leased";

/** Compares a key for an import, which leaves the key alone if it has a lease on either side. */
export function differenceForImport({ a, b }: Match): Difference {
  const hasLease = (a?.lease ?? 0n) !== 0n || (b?.lease ?? 0n) !== 0n;
  if (hasLease) return "leased";
  if (a === undefined) return "only-b";
  if (b === undefined) return "only-a";
  return equalBytes(a.value, b.value) ? "equal" : "value";
}

/**
 * Compares a key for `walnut diff`. The rules differ from those of an import in two ways:
 *
 * - A key with a lease counts as missing on its side, because it is gone once the lease ends. The
 *   result is `leased` only if neither side has the key without a lease.
 * - The result is `left-out` if a side lacks the key because it is a directory whose hidden files
 *   were skipped. `import --prune` spares such a key, so it is no difference.
 */
export function differenceForDiff(
  { key, a, b }: Match,
  sourceA: KeySource,
  sourceB: KeySource,
): Difference | "left-out" {
  if (a === undefined && sourceA.isLeftOut?.(key) === true) return "left-out";
  if (b === undefined && sourceB.isLeftOut?.(key) === true) return "left-out";

  const permanentA = unlessLeased(a);
  const permanentB = unlessLeased(b);
  if (permanentA === undefined) return permanentB === undefined ? "leased" : "only-b";
  if (permanentB === undefined) return "only-a";
  return equalBytes(permanentA.value, permanentB.value) ? "equal" : "value";
}

/** Returns the key-value if it has no lease, and otherwise undefined. */
export function unlessLeased(keyValue: SourceKeyValue | undefined): SourceKeyValue | undefined {
  return keyValue?.lease === 0n ? keyValue : undefined;
}

/**
 * Yields a match for each key of either side, in ascending order. Both sides must be sorted by key.
 * They are closed when this generator ends.
 */
export async function* matchSorted<A extends KeyAndValue, B extends KeyAndValue>(
  sideA: AsyncGenerator<readonly A[]>,
  sideB: AsyncGenerator<readonly B[]>,
): AsyncGenerator<readonly Match<A, B>[]> {
  try {
    const left = await BatchCursor.open(sideA);
    const right = await BatchCursor.open(sideB);
    let batch: Match<A, B>[] = [];
    let bytes = 0;

    while (left.item !== undefined || right.item !== undefined) {
      const order = compareKeys(left.item, right.item);
      const a = order <= 0 ? left.item : undefined;
      const b = order >= 0 ? right.item : undefined;
      batch.push({ key: (a ?? b)!.key, a, b });
      bytes += (a?.value.length ?? 0) + (b?.value.length ?? 0);

      if (batch.length === BATCH_KEYS_MAX || bytes >= BATCH_BYTES_MAX) {
        yield batch;
        batch = [];
        bytes = 0;
      }

      // Most keys are in a batch that is already loaded, and then cost no `await`.
      const loading = advanceCursors(left, right, order);
      if (loading !== undefined) await loading;
    }
    if (batch.length > 0) yield batch;
  } finally {
    await sideA.return(undefined);
    await sideB.return(undefined);
  }
}

/** Orders the current keys of two sides. A side that has ended sorts last. */
function compareKeys(a: KeyAndValue | undefined, b: KeyAndValue | undefined): number {
  if (a === undefined) return 1;
  if (b === undefined) return -1;
  return compareBytes(a.key, b.key);
}
