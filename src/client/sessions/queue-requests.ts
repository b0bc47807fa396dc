/**
 * Builds the requests that read and change the queue of a lock or an election. The requests are
 * sent by `session-key.ts` and by `session-queue.ts`, which also explains the queue.
 *
 * Each session (a lease that its client keeps renewing) has one key in the queue, and the oldest
 * key, the _head_, holds the lock. A session's key always has the same name, but it can be deleted
 * and created again. So a request that means one particular key identifies it by its create
 * revision.
 */
import { concatBytes } from "../../base/binary/bytes.ts";
import { utf8FromText } from "../../base/binary/text.ts";
import { prefixEnd } from "../../base/key-ranges.ts";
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
  type TxnResponse,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";

/** Returns `NAME/`, the prefix of all keys of a lock or an election. Text is encoded as UTF-8. */
export function queuePrefixOf(name: string | Uint8Array): Uint8Array {
  const nameBytes = typeof name === "string" ? utf8FromText(name) : name;
  return concatBytes([nameBytes, utf8FromText("/")]);
}

/**
 * Returns a condition that is true while the key exists with this create revision. With revision 0,
 * the condition is true while the key does not exist.
 */
export function isCreatedAt(key: Uint8Array, createRevision: number): Compare {
  return {
    ...Compare.create(),
    key,
    result: Compare_CompareResult.EQUAL,
    target: Compare_CompareTarget.CREATE,
    targetUnion: { $case: "createRevision", value: createRevision },
  };
}

export function readKeyRequest(key: Uint8Array): RangeRequest {
  return { ...RangeRequest.create(), key };
}

/** The request reads the head of the queue, which is the key that was created first. */
export function readHeadRequest(prefix: Uint8Array): RangeRequest {
  return {
    ...RangeRequest.create(),
    key: prefix,
    rangeEnd: prefixEnd(prefix),
    sortTarget: RangeRequest_SortTarget.CREATE,
    sortOrder: RangeRequest_SortOrder.ASCEND,
    limit: 1,
  };
}

/**
 * The request reads the key with this create revision, followed by the key directly ahead of it in
 * the queue. If the first key of the response has another create revision, the caller's key is
 * gone.
 */
export function ownAndPreviousRequest(prefix: Uint8Array, createRevision: number): RangeRequest {
  return {
    ...readHeadRequest(prefix),
    sortOrder: RangeRequest_SortOrder.DESCEND,
    maxCreateRevision: createRevision,
    limit: 2,
  };
}

/**
 * The transaction creates the key, or reads the key if it exists, and then reads the head. It is
 * safe to repeat. `tryAcquire` of etcd's Go `Mutex` sends the same transaction.
 */
export function joinRequest(
  prefix: Uint8Array,
  key: Uint8Array,
  value: Uint8Array,
  lease: bigint,
): TxnRequest {
  const readHead = rangeOperation(readHeadRequest(prefix));
  return {
    compare: [isCreatedAt(key, 0)],
    success: [putOperation(key, value, lease), readHead],
    failure: [rangeOperation(readKeyRequest(key)), readHead],
  };
}

/** What the response to a `joinRequest` says. */
export interface JoinResult {
  /** The store revision of the response. */
  readonly revision: number;
  /** The create revision of the session's key. */
  readonly createRevision: number;
  /** The session's key, if it existed before the request. */
  readonly existing: KeyValue | undefined;
  /** The oldest key of the queue, which may be the session's key. */
  readonly head: KeyValue | undefined;
}

export function joinResultOf(response: TxnResponse): JoinResult {
  const revision = response.header?.revision ?? 0;
  const existing = firstKeyValueOf(response, 0);
  return {
    revision,
    createRevision: existing?.createRevision ?? revision,
    existing,
    head: firstKeyValueOf(response, 1),
  };
}

/** The transaction changes the value of the key, if the key still has this create revision. */
export function updateRequest(
  key: Uint8Array,
  createRevision: number,
  value: Uint8Array,
  lease: bigint,
): TxnRequest {
  return {
    compare: [isCreatedAt(key, createRevision)],
    success: [putOperation(key, value, lease)],
    failure: [],
  };
}

/** The request deletes one key, without a condition. */
export function deleteKeyRequest(key: Uint8Array): DeleteRangeRequest {
  return { ...DeleteRangeRequest.create(), key };
}

/**
 * The transaction deletes the key, if the key still has this create revision. So a request that
 * arrives late spares the key of a later join. etcd's Go `Mutex` deletes without a condition.
 */
export function leaveRequest(key: Uint8Array, createRevision: number): TxnRequest {
  const deletion: RequestOp = {
    request: { $case: "requestDeleteRange", value: deleteKeyRequest(key) },
  };
  return { compare: [isCreatedAt(key, createRevision)], success: [deletion], failure: [] };
}

function putOperation(key: Uint8Array, value: Uint8Array, lease: bigint): RequestOp {
  return { request: { $case: "requestPut", value: { ...PutRequest.create(), key, value, lease } } };
}

function rangeOperation(request: RangeRequest): RequestOp {
  return { request: { $case: "requestRange", value: request } };
}

/**
 * Returns the first key-value that an operation of a transaction has read. Returns undefined if the
 * operation was not a read, or has found nothing.
 */
function firstKeyValueOf({ responses }: TxnResponse, operationIndex: number): KeyValue | undefined {
  const response = responses[operationIndex]?.response;
  return response?.$case === "responseRange" ? response.value.kvs[0] : undefined;
}
