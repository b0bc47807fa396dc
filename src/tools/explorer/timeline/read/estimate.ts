/**
 * Estimates what a request did to the keys, from the requests before it in the log. The result is a
 * `Change`, which is one row on the Timeline of `walnut open`.
 *
 * A log has no results. Where the outcome of a request is not known, the estimate presumes that the
 * request was applied. It also presumes that each condition of a transaction was met, unless the
 * existence or absence of the key rules that out.
 *
 * Besides the estimate, a change records what is certain about the request: which keys it can have
 * written at all, and whether it changed any. `result-matcher.ts` uses that to find the request's
 * revision in `db`, and then replaces the estimate.
 */
import { compareBytes, EMPTY_BYTES } from "../../../../base/binary/bytes.ts";
import { hashOf } from "../../../../base/collections/row-table.ts";
import type {
  Compare,
  DeleteRangeRequest,
  PutRequest,
  TxnRequest,
} from "../../../../base/proto/generated/etcdserverpb/kv.ts";
import {
  isPut,
  type KeyRequest,
  pathOf,
  type Write,
  intervalOfWrite,
} from "../../../../base/proto/txn-walk.ts";
import {
  evaluate,
  type KeyFacts,
  MISSING_KEY,
  requiredBy,
} from "../../../../recovery/inference/compares.ts";
import { isRejected, outcomeOf, type Mark } from "../../../../readers/log/inference/marks.ts";
import { ANY_VALUE, Change, commonPrefix, type Effect, shownKeyOf } from "./change.ts";
import type { LiveKeys } from "./live-keys.ts";

const ANY_POSITIVE_NUMBER = [1, Infinity] as const;

/** `LiveKeys` knows only that a key exists, so its version and its revisions can be any. */
const EXISTING_KEY: KeyFacts = {
  exists: true,
  version: ANY_POSITIVE_NUMBER,
  createRevision: ANY_POSITIVE_NUMBER,
  modRevision: ANY_POSITIVE_NUMBER,
};

/**
 * Applies a request to `keys`, and returns its estimated change. Returns undefined for a request
 * that has no way to change a key, such as a transaction that only reads.
 *
 * @param index the index of the request's entry
 * @param mark what is known of the request's outcome (`history/outcomes/marks.ts`)
 */
export function estimateChange(
  keys: LiveKeys,
  index: number,
  request: KeyRequest,
  mark: Mark = "unknown",
): Change | undefined {
  const { put, deleteRange, txn, leaseRevoke } = request;
  const builder = new ChangeBuilder(keys, index);
  const isApplied = !isRejected(mark);

  const singleWrite = put ?? deleteRange;
  if (singleWrite !== undefined) {
    builder.setPossibleWrites([singleWrite]);
    if (isApplied) builder.applyWrite(singleWrite);
  } else if (txn !== undefined) {
    // Without a function that chooses the branches, `pathOf` returns the writes of all branches.
    const possibleWrites = pathOf(request).writes;
    if (possibleWrites.length === 0) return undefined;
    builder.setPossibleWrites(possibleWrites);

    const writes = presumedWrites(keys, request, mark);
    if (isApplied) {
      for (const write of writes) builder.applyWrite(write);
    }
  } else if (leaseRevoke !== undefined) {
    // No key is attached to lease 0, so a rejected revocation deletes nothing.
    builder.applyRevocation(isApplied ? leaseRevoke.ID : 0n);
  } else {
    return undefined;
  }

  const change = builder.finish();
  change.effect = provenEffect(keys, request, mark, change);
  if (change.effect === "unknown") {
    keys.isGuessed = true;
    if (change.kind === "put") change.valueHash = valueHashOfPut(request);
  }
  return change;
}

/** Returns the writes in the branches that a transaction has presumably taken. */
function presumedWrites(keys: LiveKeys, request: KeyRequest, mark: Mark): readonly Write[] {
  const { succeeded } = outcomeOf(mark);
  const presumeSuccess = (txn: TxnRequest): boolean => {
    // The mark can name only the branch of the outermost transaction.
    if (txn === request.txn && succeeded !== undefined) return succeeded;
    return txn.compare.every((compare) => presumeCompare(keys, compare));
  };
  return pathOf(request, presumeSuccess).writes;
}

/**
 * Returns true unless the existence or absence of its key rules a condition out. If the condition
 * reveals a key that is older than the log, this adds the key to `keys`.
 */
function presumeCompare(keys: LiveKeys, compare: Compare): boolean {
  const exists = keys.has(compare.key);
  // A key that `keys` lacks is known to be absent only if `keys` has every existing key.
  if (exists || keys.isComplete) {
    return evaluate(compare, () => (exists ? EXISTING_KEY : MISSING_KEY)) ?? true;
  }

  // A client that requires a particular version or revision has read the key, so the key exists.
  // The number 0 is the exception, because it requires the key to be absent.
  const requiredNumber = requiredBy(compare)?.value ?? 0;
  if (requiredNumber !== 0) keys.put(compare.key, undefined);
  return true;
}

/**
 * Returns what the log proves about whether a request changed keys.
 *
 * @param keys the request must already be applied to them
 * @param change the estimate for the request
 */
function provenEffect(keys: LiveKeys, request: KeyRequest, mark: Mark, change: Change): Effect {
  const { outcome, succeeded } = outcomeOf(mark);
  if (outcome === "rejected") return "none";
  if (outcome === "unknown") return "unknown";

  // Follow the request again, this time only through the branches that are certain.
  let hasUnknownBranch = false;
  const { writes } = pathOf(request, (txn) => {
    if (txn.compare.length === 0) return true;
    if (txn === request.txn && succeeded !== undefined) return succeeded;
    hasUnknownBranch = true;
    return undefined;
  });
  if (hasUnknownBranch) return "unknown";

  // A put always changes its key. A deletion changes something only if it finds a key.
  if (writes.some(isPut)) return "some";
  const areKeysCertain = keys.isComplete && !keys.isGuessed;
  if (areKeysCertain) return change.deletes > 0 ? "some" : "none";
  // A revocation names no keys, and which keys its lease had is not certain here.
  if (change.kind === "revoke") return "unknown";
  if (writes.length === 0) return "none";

  // `if found` needs `[low, high)` to be exactly what is deleted. For several writes, it is only a
  // range that encloses them all.
  return change.kind === "mixed" ? "unknown" : "if found";
}

/** Returns the hash of the value of a request whose only write is a put. */
function valueHashOfPut(request: KeyRequest): number {
  const [write] = pathOf(request).writes;
  if (write === undefined || !isPut(write) || write.ignoreValue) return ANY_VALUE;
  return hashOf(write.value, 0, write.value.length);
}

/** Applies the writes of one request to the live keys, and counts their effects in a `Change`. */
class ChangeBuilder {
  readonly #keys: LiveKeys;
  readonly #change: Change;
  /** The common prefix of the keys that were changed so far; undefined if there are none. */
  #changedPrefix: Uint8Array | undefined;

  constructor(keys: LiveKeys, index: number) {
    this.#keys = keys;
    this.#change = new Change(index);
  }

  /**
   * Sets the `kind`, `low` and `high` of the change.
   *
   * @param writes the writes in all branches of the request. There must be at least one.
   */
  setPossibleWrites(writes: readonly Write[]): void {
    const change = this.#change;
    const first = writes[0]!;
    change.low = first.key;

    if (writes.length > 1) {
      change.kind = "mixed";
      this.#coverWrites(writes);
    } else if (!("rangeEnd" in first)) {
      change.kind = "put";
    } else if (first.rangeEnd.length === 0) {
      change.kind = "delete";
    } else {
      change.kind = "range";
      change.high = intervalOfWrite(first).high ?? EMPTY_BYTES;
    }
  }

  applyWrite(write: Write): void {
    if (!("rangeEnd" in write)) {
      this.#applyPut(write);
    } else if (write.rangeEnd.length > 0) {
      this.#applyRangeDeletion(write);
    } else {
      this.#applyKeyDeletion(write.key);
    }
  }

  applyRevocation(lease: bigint): void {
    this.#change.kind = "revoke";
    this.#keys.revoke(lease, (key) => this.#countDeletion(key));
    this.#change.foundNoKey = this.#change.deletes === 0;
  }

  /** Sets the `key` of the change, and returns the change. */
  finish(): Change {
    const change = this.#change;
    let prefix = this.#changedPrefix;
    if (prefix === undefined) {
      // The request changed nothing, so show the keys that it was aimed at.
      const { low, high } = change;
      prefix = high.length === 0 ? low : commonPrefix(low, high);
    }
    change.key = shownKeyOf(change, prefix);
    return change;
  }

  /** Makes `[low, high)` the smallest range that contains all the writes. */
  #coverWrites(writes: readonly Write[]): void {
    const change = this.#change;
    let highestEnd = EMPTY_BYTES;
    let isUnbounded = false;
    for (const write of writes) {
      const { low, high } = intervalOfWrite(write);
      if (compareBytes(low, change.low) < 0) change.low = low;
      if (high === undefined) {
        isUnbounded = true;
      } else if (compareBytes(high, highestEnd) > 0) {
        highestEnd = high;
      }
    }
    change.high = isUnbounded ? EMPTY_BYTES : highestEnd;
  }

  #applyPut({ key, lease, ignoreLease }: PutRequest): void {
    const hasExisted = this.#keys.put(key, ignoreLease ? undefined : lease);
    if (hasExisted) {
      this.#change.updates++;
    } else {
      this.#change.creates++;
    }
    this.#includeKey(key);
  }

  #applyRangeDeletion(deletion: DeleteRangeRequest): void {
    const change = this.#change;
    this.#keys.deleteRange(intervalOfWrite(deletion), (key) => this.#countDeletion(key));
    change.foundNoKey = change.deletes === 0;
    change.isLowerBound = !this.#keys.isComplete;
  }

  #applyKeyDeletion(key: Uint8Array): void {
    const isFound = this.#keys.delete(key);
    this.#change.foundNoKey = !isFound;
    // If some keys are not known, presume that the client deleted a key that existed.
    if (isFound || !this.#keys.isComplete) this.#countDeletion(key);
  }

  #countDeletion(key: Uint8Array): void {
    this.#change.deletes++;
    this.#includeKey(key);
  }

  #includeKey(key: Uint8Array): void {
    const prefix = this.#changedPrefix;
    this.#changedPrefix = prefix === undefined ? key : commonPrefix(prefix, key);
  }
}
