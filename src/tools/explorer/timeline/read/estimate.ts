/**
 * Estimates what a request did from the requests before it. A log has no results, so a request is
 * presumed to be accepted, and a condition to be met unless it is ruled out by whether its key
 * exists, where its outcome is not known.
 */
import { compareBytes, EMPTY_BYTES } from "../../../../base/binary/bytes.ts";
import { hashOf } from "../../../../base/collections/row-table.ts";
import type { Compare, TxnRequest } from "../../../../base/proto/generated/etcdserverpb/kv.ts";
import { isPut, type KeyRequest, pathOf, type Write } from "../../../../base/proto/txn-walk.ts";
import {
  evaluate,
  type KeyFacts,
  MISSING_KEY,
  requiredBy,
} from "../../../../recovery/inference/compares.ts";
import { intervalOfWrite } from "../../../history/key-interval.ts";
import { isRejected, outcomeOf, type Mark } from "../../../history/outcomes/marks.ts";
import { Change, commonPrefix, keyOf } from "./change.ts";
import type { LiveKeys } from "./live-keys.ts";

const POSITIVE = [1, Infinity] as const;
const LIVE_KEY: KeyFacts = {
  exists: true,
  version: POSITIVE,
  createRevision: POSITIVE,
  modRevision: POSITIVE,
};

/** Applies the request to `keys`. Undefined for one that cannot change any. */
export function estimate(
  keys: LiveKeys,
  index: number,
  request: KeyRequest,
  mark: Mark = "unknown",
): Change | undefined {
  const { put, deleteRange, txn, leaseRevoke } = request;
  const effects = new Effects(keys, index);
  const isApplied = !isRejected(mark);
  const single = put ?? deleteRange;
  if (single !== undefined) {
    effects.limitTo([single]);
    if (isApplied) effects.write(single);
  } else if (txn !== undefined) {
    const possible = pathOf(request).writes;
    if (possible.length === 0) return undefined;
    effects.limitTo(possible);
    const { succeeded } = outcomeOf(mark);
    const decide = (each: TxnRequest): boolean =>
      (each === txn ? succeeded : undefined) ??
      each.compare.every((compare) => mayHold(keys, compare));
    const { writes } = pathOf(request, decide);
    for (const write of isApplied ? writes : []) effects.write(write);
  } else if (leaseRevoke !== undefined) effects.revoke(isApplied ? leaseRevoke.ID : 0n);
  else return undefined;
  const change = effects.end();
  change.effect = effectOf(keys, request, mark, change);
  if (change.effect !== "unknown") return change;
  keys.isGuessed = true;
  const [write] = change.kind === "put" ? pathOf(request).writes : [];
  if (write !== undefined && isPut(write) && !write.ignoreValue) {
    change.valueHash = hashOf(write.value, 0, write.value.length);
  }
  return change;
}

/** What is certain of a request, which has been applied to `keys` and whose change is estimated. */
function effectOf(
  keys: LiveKeys,
  request: KeyRequest,
  mark: Mark,
  change: Change,
): Change["effect"] {
  const { outcome, succeeded } = outcomeOf(mark);
  if (outcome !== "applied") return outcome === "rejected" ? "none" : "unknown";
  let isGuessed = false;
  const { writes } = pathOf(request, (txn) => {
    let truth: boolean | undefined;
    if (txn.compare.length === 0) truth = true;
    else if (txn === request.txn) truth = succeeded;
    isGuessed ||= truth === undefined;
    return truth;
  });
  if (isGuessed) return "unknown";
  if (writes.some(isPut)) return "some";
  if (keys.isComplete && !keys.isGuessed) return change.deletes > 0 ? "some" : "none";
  if (change.kind === "revoke" || (change.kind === "mixed" && writes.length > 0)) return "unknown";
  return writes.length === 0 ? "none" : "if found";
}

function mayHold(keys: LiveKeys, compare: Compare): boolean {
  const isLive = keys.has(compare.key);
  if (isLive || keys.isComplete) {
    return evaluate(compare, () => (isLive ? LIVE_KEY : MISSING_KEY)) ?? true;
  }
  // The client has read the key, so it is older than the log.
  if ((requiredBy(compare)?.value ?? 0) !== 0) keys.put(compare.key, undefined);
  return true;
}

class Effects {
  readonly #keys: LiveKeys;
  readonly #change: Change;
  /** What the changed keys begin with. */
  #common: Uint8Array | undefined;

  constructor(keys: LiveKeys, index: number) {
    this.#keys = keys;
    this.#change = new Change(index);
  }

  /** @param writes all that the request can make */
  limitTo(writes: readonly Write[]): void {
    const change = this.#change;
    const first = writes[0]!;
    change.low = first.key;
    if (writes.length === 1) {
      if ("rangeEnd" in first) change.kind = first.rangeEnd.length === 0 ? "delete" : "range";
      else change.kind = "put";
      if (change.kind === "range") change.high = intervalOfWrite(first).high ?? EMPTY_BYTES;
      return;
    }
    let end: Uint8Array | undefined = EMPTY_BYTES;
    for (const { low, high } of writes.map(intervalOfWrite)) {
      if (compareBytes(low, change.low) < 0) change.low = low;
      if (high === undefined || (end !== undefined && compareBytes(high, end) > 0)) end = high;
    }
    change.high = end ?? EMPTY_BYTES;
  }

  write(write: Write): void {
    const [keys, change] = [this.#keys, this.#change];
    if (!("rangeEnd" in write)) {
      if (keys.put(write.key, write.ignoreLease ? undefined : write.lease)) change.updates++;
      else change.creates++;
      this.#note(write.key);
    } else if (write.rangeEnd.length > 0) {
      keys.deleteSpan(intervalOfWrite(write), (key) => this.#onDeleted(key));
      change.isBlind = change.deletes === 0;
      change.isLowerBound = !keys.isComplete;
    } else {
      change.isBlind = !keys.delete(write.key);
      if (!change.isBlind || !keys.isComplete) this.#onDeleted(write.key);
    }
  }

  revoke(lease: bigint): void {
    this.#change.kind = "revoke";
    this.#keys.revoke(lease, (key) => this.#onDeleted(key));
    this.#change.isBlind = this.#change.deletes === 0;
  }

  end(): Change {
    const change = this.#change;
    const { low, high } = change;
    change.key = keyOf(change, this.#common ?? (high.length === 0 ? low : commonPrefix(low, high)));
    return change;
  }

  #onDeleted(key: Uint8Array): void {
    this.#change.deletes++;
    this.#note(key);
  }

  #note(key: Uint8Array): void {
    this.#common = this.#common === undefined ? key : commonPrefix(this.#common, key);
  }
}
