/**
 * Estimates what a request did from the requests before it. A log has no results, so a request is presumed to be accepted, and a condition to be
 * met unless it takes a key for missing that exists.
 */
import { compareBytes, EMPTY_BYTES } from "../../../../base/bytes.js";
import {
  type Compare,
  Compare_CompareResult as CompareResult,
  type DeleteRangeRequest,
  type PutRequest,
  type RequestOp,
  type TxnRequest,
} from "../../../../base/proto/generated/etcdserverpb/kv.js";
import type { InternalRaftRequest } from "../../../../base/proto/generated/etcdserverpb/raft_internal.js";
import { type Span, spanOfKey, spanOfRange } from "../../../history/key-span.js";
import { Change, commonPrefix, keyOf } from "./change.js";
import type { LiveKeys } from "./live-keys.js";

/** The parts of a request that can change keys. */
export type KeyRequest = Pick<InternalRaftRequest, "put" | "deleteRange" | "txn" | "leaseRevoke">;

type Write = PutRequest | DeleteRangeRequest;

/** Applies the request to `keys`. Undefined for one that cannot change any. */
export function estimate(keys: LiveKeys, index: number, request: Partial<KeyRequest>): Change | undefined {
  const { put, deleteRange, txn, leaseRevoke } = request;
  const effects = new Effects(keys, index);
  const single = put ?? deleteRange;
  if (single !== undefined) {
    effects.limitTo([single]);
    effects.write(single);
  } else if (txn !== undefined) {
    const possible = writesOf(txn, ({ success, failure }) => [...success, ...failure]);
    if (possible.length === 0) return undefined;
    effects.limitTo(possible);
    const branchOf = ({ compare, success, failure }: TxnRequest): RequestOp[] =>
      compare.every((each) => mayHold(keys, each)) ? success : failure;
    for (const write of writesOf(txn, branchOf)) effects.write(write);
  } else if (leaseRevoke !== undefined) effects.revoke(leaseRevoke.ID);
  else return undefined;
  return effects.end();
}

function writesOf(txn: TxnRequest, operationsOf: (txn: TxnRequest) => readonly RequestOp[]): Write[] {
  const writes: Write[] = [];
  for (const { request } of operationsOf(txn)) {
    if (request?.$case === "requestPut" || request?.$case === "requestDeleteRange") writes.push(request.value);
    else if (request?.$case === "requestTxn") writes.push(...writesOf(request.value, operationsOf));
  }
  return writes;
}

function mayHold(keys: LiveKeys, { key, rangeEnd, result, targetUnion: target }: Compare): boolean {
  if (result !== CompareResult.EQUAL || rangeEnd.length > 0 || typeof target?.value !== "number") return true;
  if (target.value === 0) return !keys.has(key);
  if (keys.has(key)) return true;
  if (keys.isComplete) return false;
  keys.put(key, undefined); // the client has read it, so it is older than the log
  return true;
}

const spanOf = (write: Write): Span =>
  "rangeEnd" in write ? spanOfRange(write.key, write.rangeEnd) : spanOfKey(write.key);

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
      change.kind = !("rangeEnd" in first) ? "put" : first.rangeEnd.length === 0 ? "delete" : "range";
      if (change.kind === "range") change.high = spanOf(first).high ?? EMPTY_BYTES;
      return;
    }
    let end: Uint8Array | undefined = EMPTY_BYTES;
    for (const { low, high } of writes.map(spanOf)) {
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
      keys.deleteSpan(spanOf(write), (key) => this.#onDeleted(key));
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
