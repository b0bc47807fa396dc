/** Puts the keys of two sources side by side, and compares their values. Revisions do not count. */
import { compareBytes, equalBytes } from "../../base/binary/bytes.ts";
import { mebibytes } from "../../base/units.ts";
import { advanceCursors, BatchCursor } from "../database-view/batch-cursor.ts";
import { type Pair, placeOf } from "../key-files/file-pair.ts";

const BATCH_KEYS = 128;
const BATCH_BYTES = mebibytes(1);

export interface SourcePair extends Pair {
  /** 0 for none. */
  readonly lease: bigint;
  /** In a file. */
  readonly line?: number;
  /** Which of several sources has the key. */
  readonly sourceName?: string | undefined;
}

/**
 * Where a key comes from, such as `flags.yaml, line 3`. @param name of the source, if there is only
 * one
 */
export function placeOfPair(
  name: string,
  { sourceName, line }: Pick<SourcePair, "sourceName" | "line">,
): string {
  return placeOf(sourceName ?? name, line ?? 0);
}

export interface KeySource {
  /** For people: a path or a URL. */
  readonly name: string;
  /** In ascending order of the keys, in batches that are not empty. They can be read once. */
  readonly pairs: AsyncGenerator<readonly SourcePair[]>;
  /**
   * Whether the source has skipped the file of a key, which is then not missing. Ask only after the
   * first batch.
   */
  readonly isLeftOut?: ((key: Uint8Array) => boolean) | undefined;
}

/** A key with what each side has of it. */
export interface Match<A = SourcePair, B = SourcePair> {
  readonly key: Uint8Array;
  readonly a: A | undefined;
  readonly b: B | undefined;
}

/** A key with a lease belongs to a running program, such as a lock, so it is not compared. */
export function kindOf({ a, b }: Match): "only-a" | "only-b" | "value" | "equal" | "leased" {
  if ((a?.lease ?? 0n) !== 0n || (b?.lease ?? 0n) !== 0n) return "leased";
  if (a === undefined || b === undefined) return a === undefined ? "only-b" : "only-a";
  return equalBytes(a.value, b.value) ? "equal" : "value";
}

/** Each key of either side, in ascending order. */
export async function* matchSorted<A extends Pair, B extends Pair>(
  sideA: AsyncGenerator<readonly A[]>,
  sideB: AsyncGenerator<readonly B[]>,
): AsyncGenerator<readonly Match<A, B>[]> {
  try {
    const [left, right] = [await BatchCursor.open(sideA), await BatchCursor.open(sideB)];
    let batch: Match<A, B>[] = [];
    let bytes = 0;
    while (left.item !== undefined || right.item !== undefined) {
      let order: number;
      if (left.item === undefined) order = 1;
      else if (right.item === undefined) order = -1;
      else order = compareBytes(left.item.key, right.item.key);
      const [a, b] = [order <= 0 ? left.item : undefined, order >= 0 ? right.item : undefined];
      batch.push({ key: (a ?? b)!.key, a, b });
      bytes += (a?.value.length ?? 0) + (b?.value.length ?? 0);
      if (batch.length === BATCH_KEYS || bytes >= BATCH_BYTES) {
        yield batch;
        [batch, bytes] = [[], 0];
      }
      const loading = advanceCursors(left, right, order);
      if (loading !== undefined) await loading;
    }
    if (batch.length > 0) yield batch;
  } finally {
    await sideA.return(undefined);
    await sideB.return(undefined);
  }
}
