/**
 * Locks and elections use a member as a client would: through ranges, transactions and watches.
 * This file has that interface, and functions that build the requests.
 */
import {
  Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  type RequestOp,
  type TxnRequest,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import type { CallContext } from "../member/contract.ts";
import type { MemberServices } from "../member/services.ts";

/**
 * The calls of a member that locks and elections need. The API passes a wrapper, which validates
 * the writes like those of a client.
 */
export interface MemberCalls {
  readonly reads: Pick<MemberServices["reads"], "range">;
  readonly writes: Pick<MemberServices["writes"], "txn" | "deleteRange">;
  readonly leases: Pick<MemberServices["leases"], "leaseGrant">;
  readonly watches: MemberServices["watches"];
  readonly requests: MemberServices["requests"];
}

/**
 * Returns a context with the caller's permissions, but without its signal. A request with this
 * context runs even if the caller has canceled.
 */
export function withoutSignal(context: CallContext): CallContext {
  const { token, commonName, certificateName, isMember } = context;
  return {
    ...(token === undefined ? {} : { token }),
    ...(commonName === undefined ? {} : { commonName }),
    ...(certificateName === undefined ? {} : { certificateName }),
    ...(isMember === undefined ? {} : { isMember }),
  };
}

/** Builds the condition that a key was created at this revision. With 0, the key must not exist. */
export function isCreatedAt(key: Uint8Array, revision: number): Compare {
  return Compare.create({
    result: Compare_CompareResult.EQUAL,
    target: Compare_CompareTarget.CREATE,
    key,
    targetUnion: { $case: "createRevision", value: revision },
  });
}

/** Builds the condition that a key was last written at this revision. */
export function isModifiedAt(key: Uint8Array, revision: number): Compare {
  return Compare.create({
    result: Compare_CompareResult.EQUAL,
    target: Compare_CompareTarget.MOD,
    key,
    targetUnion: { $case: "modRevision", value: revision },
  });
}

/** Builds the condition that a range has keys, and that none was created before this revision. */
export function hasNoneBefore(revision: number, key: Uint8Array, rangeEnd: Uint8Array): Compare {
  return { ...isCreatedAt(key, revision - 1), result: Compare_CompareResult.GREATER, rangeEnd };
}

/** Builds a request for one key. */
export function getKey(key: Uint8Array): RangeRequest {
  return { ...RangeRequest.create(), key };
}

/** Builds a request for the key of a range that was created first. */
export function getOldest(key: Uint8Array, rangeEnd: Uint8Array): RangeRequest {
  return {
    ...RangeRequest.create(),
    key,
    rangeEnd,
    limit: 1,
    sortTarget: RangeRequest_SortTarget.CREATE,
    sortOrder: RangeRequest_SortOrder.ASCEND,
  };
}

/** Builds a request for the key of a range that was created last, at or before a revision. */
export function getNewestUpTo(
  revision: number,
  key: Uint8Array,
  rangeEnd: Uint8Array,
): RangeRequest {
  return {
    ...RangeRequest.create(),
    key,
    rangeEnd,
    limit: 1,
    maxCreateRevision: revision,
    sortTarget: RangeRequest_SortTarget.CREATE,
    sortOrder: RangeRequest_SortOrder.DESCEND,
  };
}

// The following functions build the operations of a transaction.

export function rangeOp(range: RangeRequest): RequestOp {
  return { request: { $case: "requestRange", value: range } };
}

export function txnOp(txn: TxnRequest): RequestOp {
  return { request: { $case: "requestTxn", value: txn } };
}

export function putOp(key: Uint8Array, value: Uint8Array, lease: bigint): RequestOp {
  const put = { ...PutRequest.create(), key, value, lease };
  return { request: { $case: "requestPut", value: put } };
}

/** Builds a put that keeps a key's value and lease. It gives the key a new mod revision. */
export function touchOp(key: Uint8Array): RequestOp {
  const put = { ...PutRequest.create(), key, ignoreValue: true, ignoreLease: true };
  return { request: { $case: "requestPut", value: put } };
}

export function deleteOp(key: Uint8Array): RequestOp {
  const deletion = { ...DeleteRangeRequest.create(), key };
  return { request: { $case: "requestDeleteRange", value: deletion } };
}
