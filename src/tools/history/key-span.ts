/** Spans of keys, and which of them a request can change. */
import { compareBytes } from "../../base/bytes.js";
import type { RequestOp, TxnRequest } from "../../base/proto/generated/etcdserverpb/kv.js";
import type { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.js";

/** The keys in `[low, high)`; without `high` all keys from `low` on. */
export interface Span {
  readonly low: Uint8Array;
  readonly high: Uint8Array | undefined;
}

/** The span of one key. */
export function spanOfKey(key: Uint8Array): Span {
  const high = new Uint8Array(key.length + 1);
  high.set(key);
  return { low: key, high };
}

/** The span of all keys that begin with `prefix`. */
export function spanOfPrefix(prefix: Uint8Array): Span {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length--;
  if (length === 0) return { low: prefix, high: undefined };
  const high = prefix.slice(0, length);
  high[length - 1]!++;
  return { low: prefix, high };
}

/** The span in a request: `end` is empty for a single key, and one zero byte for all keys from `key` on. */
export function spanOfRange(key: Uint8Array, end: Uint8Array): Span {
  if (end.length === 0) return spanOfKey(key);
  return { low: key, high: end.length === 1 && end[0] === 0 ? undefined : end };
}

/** Whether the spans have a key in common. */
export function overlaps(a: Span, b: Span): boolean {
  return startsBefore(a, b) && startsBefore(b, a);
}

function startsBefore(a: Span, b: Span): boolean {
  return b.high === undefined || compareBytes(a.low, b.high) < 0;
}

/** Whether the request, if it succeeds, may put or delete a key of the span. Leases are not considered. */
export function mayChange(request: InternalRaftRequest, span: Span): boolean {
  if (request.put !== undefined) return overlaps(spanOfKey(request.put.key), span);
  if (request.deleteRange !== undefined) {
    return overlaps(spanOfRange(request.deleteRange.key, request.deleteRange.rangeEnd), span);
  }
  return request.txn !== undefined && txnMayChange(request.txn, span);
}

function txnMayChange({ success, failure }: TxnRequest, span: Span): boolean {
  const changes = ({ request }: RequestOp): boolean => {
    if (request?.$case === "requestPut") return overlaps(spanOfKey(request.value.key), span);
    if (request?.$case === "requestTxn") return txnMayChange(request.value, span);
    if (request?.$case !== "requestDeleteRange") return false;
    return overlaps(spanOfRange(request.value.key, request.value.rangeEnd), span);
  };
  return success.some(changes) || failure.some(changes);
}

/** Calls back with each put that the request may make, those of both branches of a transaction included. */
export function forEachPut(
  request: InternalRaftRequest,
  call: (put: { readonly key: Uint8Array; readonly lease: bigint }) => void,
): void {
  if (request.put !== undefined) call(request.put);
  if (request.txn !== undefined) forEachPutIn(request.txn, call);
}

function forEachPutIn(txn: TxnRequest, call: Parameters<typeof forEachPut>[1]): void {
  for (const { request } of [...txn.success, ...txn.failure]) {
    if (request?.$case === "requestPut") call(request.value);
    else if (request?.$case === "requestTxn") forEachPutIn(request.value, call);
  }
}
