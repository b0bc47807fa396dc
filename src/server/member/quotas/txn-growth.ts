/**
 * Estimates by how much a transaction would grow a prefix, after subtracting what it deletes and
 * overwrites. Which branches run is known only when the transaction is applied, so the estimate
 * takes the branches that add most.
 *
 * This runs without a pause, and before permissions are checked. So all prefixes of a transaction
 * share a limited number of steps. When these are used up, the result is too high, never too low.
 */
import { hasLatin1Prefix } from "../../../base/key-ranges.ts";
import type { RequestOp, TxnRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { latin1FromBytes } from "../../../base/binary/text.ts";
import type { TextKeyRange } from "../../../storage/mvcc/key-index/key-index.ts";
import {
  type KeyRange,
  rangeOfPrefix,
  intersection,
} from "../../../storage/mvcc/key-index/text-ranges.ts";
import { bytesOfKeyValue, type LiveSizes } from "../../../storage/mvcc/sizes/live-sizes.ts";
import { keyRangeOf } from "../../../storage/mvcc/requests/requests.ts";

/**
 * The most steps for one transaction. A step is an operation, or a visit of a key in the index,
 * which may be a deleted key.
 */
export const STEPS_MAX = 100_000;

/** The state of one pass over the transaction, for one prefix. */
interface Pass {
  readonly prefixRange: KeyRange;
  /** The most that all puts together add. No branch needs to free more than this. */
  readonly putBytes: number;
  /**
   * The keys whose present bytes an earlier operation may have subtracted, and which must not be
   * subtracted again. A key is identified by its row in the key index.
   */
  readonly freedRows: Set<number>;
  /** The rows of `freedRows` in the order of their addition, to find those that a branch freed. */
  readonly freedOrder: number[];
}

export class TxnGrowth {
  readonly #sizes: LiveSizes;
  readonly #txn: TxnRequest;
  #stepsLeft = STEPS_MAX;

  constructor(sizes: LiveSizes, txn: TxnRequest) {
    this.#sizes = sizes;
    this.#txn = txn;
  }

  /**
   * Returns the most bytes by which the transaction can grow a prefix.
   *
   * @param putBytes the total size of all its puts to the prefix, in all branches
   */
  growthOf(prefix: string, putBytes: number): number {
    if (this.#stepsLeft <= 0) return putBytes;
    const pass: Pass = {
      prefixRange: rangeOfPrefix(prefix),
      putBytes,
      freedRows: new Set(),
      freedOrder: [],
    };
    return this.#growthOfTxn(this.#txn, pass);
  }

  #growthOfTxn({ success, failure }: TxnRequest, pass: Pass): number {
    const { freedRows, freedOrder } = pass;
    const freedCountBefore = freedOrder.length;
    const successGrowth = this.#growthOfBranch(success, pass);
    if (failure.length === 0) return Math.max(successGrowth, 0);

    // Only one branch runs, so the failure branch may free the same keys as the success branch.
    const freedBySuccess = this.#stepsLeft > 0 ? freedOrder.slice(freedCountBefore) : [];
    this.#stepsLeft -= freedBySuccess.length;
    for (const row of freedBySuccess) freedRows.delete(row);
    const failureGrowth = this.#growthOfBranch(failure, pass);

    // Later operations must not count on any key that either branch may have freed.
    for (const row of freedBySuccess) freedRows.add(row);
    return Math.max(successGrowth, failureGrowth);
  }

  #growthOfBranch(operations: readonly RequestOp[], pass: Pass): number {
    const { prefixRange } = pass;
    let growth = 0;
    this.#stepsLeft -= operations.length;
    for (const { request } of operations) {
      if (request?.$case === "requestTxn") {
        growth += this.#growthOfTxn(request.value, pass);
      } else if (request?.$case === "requestDeleteRange") {
        const deleted = intersection(
          prefixRange,
          keyRangeOf(request.value.key, request.value.rangeEnd),
        );
        if (deleted !== undefined) growth = this.#growthAfterFreeing(deleted, growth, pass);
      } else if (request?.$case === "requestPut") {
        const { key, value, ignoreValue } = request.value;
        if (ignoreValue || !hasLatin1Prefix(key, prefixRange.key)) continue;
        const overwritten = { key: latin1FromBytes(key), end: undefined };
        growth += bytesOfKeyValue(key, value);
        growth = this.#growthAfterFreeing(overwritten, growth, pass);
      }
    }
    return growth;
  }

  /**
   * Marks `keys` as freed, and returns a branch's growth less their present bytes. It stops early
   * when the steps are used up, or when the branch has freed as much as all puts can add.
   */
  #growthAfterFreeing(keys: TextKeyRange, growthBefore: number, pass: Pass): number {
    const { putBytes, freedRows, freedOrder } = pass;
    let growth = growthBefore;
    this.#sizes.visit(keys, (bytes, row) => {
      if (bytes > 0 && !freedRows.has(row)) {
        freedRows.add(row);
        freedOrder.push(row);
        growth -= bytes;
      }
      this.#stepsLeft--;
      return this.#stepsLeft > 0 && growth > -putBytes;
    });
    return growth;
  }
}
