/**
 * What a write will read of the bucket `key`, known before it is applied. A write cannot be repeated or paused, so the applier rehearses these
 * ranges first. Reading too much only costs time, and too little only blocks: the result never depends on it.
 */
import type {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from "../../base/proto/generated/etcdserverpb/kv.js";
import { EMPTY_BYTES } from "../../base/bytes.js";
import type { Steps } from "../../base/steps.js";
import { isInIndex, isTrueInIndex, rangeOfCompare } from "./compares.js";
import { allPairs, spanOf } from "./requests.js";
import type { Store } from "./store.js";

const NONE: readonly RangeRequest[] = [];

/** Reads the ranges, so that their pages are at hand. */
export function* rehearse(store: Store, reads: readonly RangeRequest[]): Steps<void> {
  for (const read of reads) yield* store.rehearse(spanOf(read.key, read.rangeEnd), read);
}

export function readsOfPut({ key, prevKv, ignoreValue, ignoreLease }: PutRequest): readonly RangeRequest[] {
  return prevKv || ignoreValue || ignoreLease ? [allPairs({ key, rangeEnd: EMPTY_BYTES })] : NONE;
}

export function readsOfDeletion(request: DeleteRangeRequest): readonly RangeRequest[] {
  return request.prevKv ? [allPairs(request)] : NONE;
}

/** Both branches count, unless the key index alone decides between them. */
export function readsOfTxn(store: Store, { compare, success, failure }: TxnRequest): readonly RangeRequest[] {
  let reads = NONE;
  for (const each of compare) {
    if (!isInIndex(each)) reads = [...reads, rangeOfCompare(each)];
    else if (!isTrueInIndex(store, each)) return withReadsOf(store, failure, reads);
  }
  return withReadsOf(store, success, reads.length > 0 ? withReadsOf(store, failure, reads) : reads);
}

function withReadsOf(
  store: Store,
  operations: readonly RequestOp[],
  before: readonly RangeRequest[],
): readonly RangeRequest[] {
  let reads = before;
  for (const { request } of operations) {
    const more = readsOf(store, request);
    if (more.length > 0) reads = reads.concat(more);
  }
  return reads;
}

function readsOf(store: Store, request: RequestOp["request"]): readonly RangeRequest[] {
  switch (request?.$case) {
    case undefined:
      return NONE;
    case "requestRange":
      return [request.value];
    case "requestPut":
      return readsOfPut(request.value);
    case "requestDeleteRange":
      return readsOfDeletion(request.value);
    case "requestTxn":
      return readsOfTxn(store, request.value);
  }
}
