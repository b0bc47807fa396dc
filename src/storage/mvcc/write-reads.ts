/**
 * What a write will read of the bucket `key`, known before it is applied. A write cannot be repeated or paused, so the applier rehearses these
 * ranges first. Reading too much only costs time, and too little only blocks: the result never depends on it.
 */
import type {
  Compare,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  TxnRequest,
} from "../../base/proto/generated/etcdserverpb/kv.js";
import { EMPTY_BYTES } from "../../base/bytes.js";
import type { Steps } from "../../base/steps.js";
import { evaluateCompare, isInIndex, rangeOfCompare } from "./compares.js";
import { allPairs, spanOf } from "./requests.js";
import type { Store } from "./store.js";

const NONE: readonly RangeRequest[] = [];

/** Reads the ranges, so that their pages are at hand. */
export function* rehearse(store: Store, reads: readonly RangeRequest[]): Steps<void> {
  for (const read of reads) yield* store.rehearse(spanOf(read.key, read.rangeEnd), read);
}

export function readsOfPut(
  store: Store,
  { key, prevKv, ignoreValue, ignoreLease }: PutRequest,
): readonly RangeRequest[] {
  const isRead = prevKv || ignoreValue || ignoreLease || store.isPreviousObserved(key);
  return isRead ? [allPairs({ key, rangeEnd: EMPTY_BYTES })] : NONE;
}

export function readsOfDeletion(store: Store, request: DeleteRangeRequest): readonly RangeRequest[] {
  return request.prevKv || store.isPreviousObserved(request.key) ? [allPairs(request)] : NONE;
}

/** Reads what the compares need, and then the branch that they choose: the other one may be far larger. */
export function* rehearseTxn(store: Store, { compare, success, failure }: TxnRequest): Steps<void> {
  let operations = success;
  for (const each of compare) {
    if (!isInIndex(each)) yield* rehearse(store, [rangeOfCompare(each)]);
    if (isTrueUncounted(store, each)) continue;
    operations = failure;
    break;
  }
  for (const { request } of operations) {
    if (request?.$case === "requestTxn") yield* rehearseTxn(store, request.value);
    else if (request?.$case === "requestRange") yield* rehearse(store, [request.value]);
    else if (request?.$case === "requestPut") yield* rehearse(store, readsOfPut(store, request.value));
    else if (request !== undefined) yield* rehearse(store, readsOfDeletion(store, request.value));
  }
}

function isTrueUncounted(store: Store, compare: Compare): boolean {
  const { ranges } = store.counts;
  const isTrue = evaluateCompare(store, compare);
  store.counts.ranges = ranges;
  return isTrue;
}
