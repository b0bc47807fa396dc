/**
 * Validates requests before they reach the member, like etcd's package `v3rpc`. Each function
 * throws an `ApiError` for an invalid request.
 *
 * The order of the checks is etcd's, because a request with two mistakes must get the same error as
 * there. A few checks are added for requests that would crash a member of etcd.
 */
import { KeySet } from "../../../base/collections/key-set.ts";
import { TXN_LEVELS_MAX } from "../../../base/limits.ts";
import { parsePeerUrls } from "../../../base/addresses/peer-urls.ts";
import { latin1FromBytes } from "../../../base/binary/text.ts";
import {
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  type RequestOp,
  type TxnRequest,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import {
  type AlarmRequest,
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmType,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { ResponseBehaviour } from "../../../base/versions/responses.ts";
import { ApiError } from "../errors.ts";

/** The checks that depend on the etcd version. */
export type CheckRules = Pick<ResponseBehaviour, "rejectsUnknownSortOrder">;

/** The counterpart of etcd's `checkRangeRequest`. */
export function checkRange(request: RangeRequest, rules: CheckRules): void {
  checkKey(request.key);
  const { sortOrder, sortTarget } = request;

  const isKnownOrder =
    sortOrder >= RangeRequest_SortOrder.NONE && sortOrder <= RangeRequest_SortOrder.DESCEND;
  if (!isKnownOrder && rules.rejectsUnknownSortOrder) {
    throw new ApiError("API_INVALID_SORT", `sort order ${sortOrder}`);
  }

  // An unknown target is rejected in every version, because etcd 3.5 crashes on it.
  const isKnownTarget =
    sortTarget >= RangeRequest_SortTarget.KEY && sortTarget <= RangeRequest_SortTarget.VALUE;
  if (!isKnownTarget) throw new ApiError("API_INVALID_SORT", `sort target ${sortTarget}`);
}

/**
 * Checks a RangeStream request. Like etcd 3.7, this rejects a custom order and filters on
 * revisions, with which the server would need all key-values before it could send the first
 * message.
 */
export function checkRangeStream(request: RangeRequest, rules: CheckRules): void {
  checkRange(request, rules);

  // A target without an order sorts ascending, as in Range. etcd would ignore that target.
  const { sortOrder, sortTarget } = request;
  const isAscending =
    sortOrder === RangeRequest_SortOrder.NONE || sortOrder === RangeRequest_SortOrder.ASCEND;
  if (sortTarget !== RangeRequest_SortTarget.KEY || !isAscending) {
    throw new ApiError("API_STREAM_SORTED", `sort order ${sortOrder} by target ${sortTarget}`);
  }

  const revisionBounds = [
    request.minModRevision,
    request.maxModRevision,
    request.minCreateRevision,
    request.maxCreateRevision,
  ];
  if (revisionBounds.some((bound) => bound !== 0)) {
    throw new ApiError("API_STREAM_FILTERED", "a bound on revisions is given");
  }
}

/** The counterpart of etcd's `checkPutRequest`. */
export function checkPut(request: PutRequest): void {
  checkKey(request.key);
  if (request.ignoreValue && request.value.length > 0) {
    throw new ApiError("API_VALUE_PROVIDED", "ignore_value is set, but there is a value");
  }
  if (request.ignoreLease && request.lease !== 0n) {
    throw new ApiError("API_LEASE_PROVIDED", "ignore_lease is set, but there is a lease");
  }
}

/** The counterpart of etcd's `checkDeleteRequest`. */
export function checkDeleteRange(request: DeleteRangeRequest): void {
  checkKey(request.key);
}

/**
 * Checks the size and each operation of a transaction, and that no branch writes a key twice.
 *
 * @param operationsMax the limit for the comparisons, and for the operations of each branch
 *   (`--max-txn-ops`). A nested transaction gets what its parent leaves of the limit.
 */
export function checkTxn(request: TxnRequest, operationsMax: number, rules: CheckRules): void {
  checkTxnLevel(request, operationsMax, TXN_LEVELS_MAX, rules);

  // Most branches have a single operation, which cannot write a key twice. They skip this check,
  // which allocates sets.
  if (mayHaveSeveralOperations(request.success)) checkNoDuplicateWrites(request.success);
  if (mayHaveSeveralOperations(request.failure)) checkNoDuplicateWrites(request.failure);
}

/**
 * Rejects the activation of an unknown kind of alarm. Every member of etcd 3.5 would panic when it
 * applied that entry.
 */
export function checkAlarm({ action, alarm }: AlarmRequest): void {
  const isKnownAlarm = alarm >= AlarmType.NONE && alarm <= AlarmType.CORRUPT;
  if (action === AlarmAction.ACTIVATE && !isKnownAlarm) {
    throw new ApiError("API_UNKNOWN_ALARM", `alarm ${String(alarm)}`);
  }
}

/**
 * Checks the peer URLs of a new member, and returns them sorted. etcd does the same, and derives
 * the member ID from the result.
 *
 * @throws ApiError `API_BAD_URLS`
 */
export function checkPeerUrls(texts: readonly string[]): readonly string[] {
  const parsed = parsePeerUrls(texts);
  if ("fault" in parsed) throw new ApiError("API_BAD_URLS", parsed.fault);
  return parsed.urls;
}

/**
 * Checks the new peer URLs of an existing member, and returns them trimmed. As in etcd, they keep
 * their order. etcd 3.5 does not check them, and an invalid URL then crashes every member of its
 * cluster.
 *
 * @throws ApiError `API_BAD_URLS`
 */
export function checkUpdatedUrls(texts: readonly string[]): readonly string[] {
  checkPeerUrls(texts);
  return texts.map((text) => text.trim());
}

function checkKey(key: Uint8Array): void {
  if (key.length === 0) throw new ApiError("API_EMPTY_KEY", "the key is empty");
}

/**
 * Checks a transaction and, recursively, the transactions in it. This is the counterpart of etcd's
 * `checkTxnRequest`. There, only the limit on operations bounds the nesting, because each level
 * uses up at least one operation. Walnut also limits the number of levels.
 *
 * @param levelsLeft the number of levels that are still allowed, including this level
 */
function checkTxnLevel(
  request: TxnRequest,
  operationsMax: number,
  levelsLeft: number,
  rules: CheckRules,
): void {
  const count = Math.max(request.compare.length, request.success.length, request.failure.length);
  if (count > operationsMax) {
    throw new ApiError(
      "API_TOO_MANY_OPERATIONS",
      `${count} operations, ${operationsMax} are allowed`,
    );
  }
  if (levelsLeft === 0) {
    throw new ApiError(
      "API_TOO_MANY_OPERATIONS",
      `more than ${TXN_LEVELS_MAX} levels of nested transactions`,
    );
  }

  for (const comparison of request.compare) checkKey(comparison.key);
  for (const operation of request.success) {
    checkOperation(operation, operationsMax - count, levelsLeft - 1, rules);
  }
  for (const operation of request.failure) {
    checkOperation(operation, operationsMax - count, levelsLeft - 1, rules);
  }
}

/** Checks one operation of a transaction. The two limits apply if it is a nested transaction. */
function checkOperation(
  operation: RequestOp,
  operationsMax: number,
  levelsLeft: number,
  rules: CheckRules,
): void {
  const { request } = operation;
  switch (request?.$case) {
    case "requestRange":
      checkRange(request.value, rules);
      return;
    case "requestPut":
      checkPut(request.value);
      return;
    case "requestDeleteRange":
      checkDeleteRange(request.value);
      return;
    case "requestTxn":
      checkTxnLevel(request.value, operationsMax, levelsLeft, rules);
      return;
    case undefined:
      // etcd reports an operation without a request as "key not found".
      throw new ApiError("KEY_NOT_FOUND", "empty operation");
  }
}

/** Whether a branch has several operations, or a nested transaction, which may contain several. */
function mayHaveSeveralOperations(operations: readonly RequestOp[]): boolean {
  if (operations.length > 1) return true;
  return operations.length === 1 && operations[0]!.request?.$case === "requestTxn";
}

/** The keys that a branch may put, and the key ranges that it may delete, as Latin-1 strings. */
interface Writes {
  readonly puts: Set<string>;
  readonly deletes: KeySet;
}

/**
 * Rejects a branch that would write a key twice, and returns the branch's writes. This is the
 * counterpart of etcd's `checkIntervals`.
 *
 * Two puts of one key conflict, and so do a put and a delete that covers its key. Deletes may
 * overlap. The steps have etcd's order, in which a nested put does not conflict with a delete in a
 * later nested transaction.
 */
function checkNoDuplicateWrites(operations: readonly RequestOp[]): Writes {
  const writes: Writes = { puts: new Set(), deletes: new KeySet() };

  // 1. Collect the deletes of this level.
  for (const { request } of operations) {
    if (request?.$case !== "requestDeleteRange") continue;
    const key = latin1FromBytes(request.value.key);
    const rangeEnd = latin1FromBytes(request.value.rangeEnd);
    // A range end of one zero byte is taken literally, so such a delete covers no put. etcd's check
    // does the same, and accepts the transaction.
    writes.deletes.add(key, rangeEnd === "" ? `${key}\0` : rangeEnd);
  }

  // 2. Add the nested transactions, one by one. Only one of a transaction's two branches runs, so
  //    both are checked before either is added, and they may put the same key.
  for (const { request } of operations) {
    if (request?.$case !== "requestTxn") continue;
    const success = checkNoDuplicateWrites(request.value.success);
    const failure = checkNoDuplicateWrites(request.value.failure);
    for (const key of success.puts) checkNotWritten(writes, key);
    for (const key of failure.puts) checkNotWritten(writes, key);

    for (const key of success.puts) writes.puts.add(key);
    for (const key of failure.puts) writes.puts.add(key);
    writes.deletes.addAll(success.deletes);
    writes.deletes.addAll(failure.deletes);
  }

  // 3. Add the puts of this level.
  for (const { request } of operations) {
    if (request?.$case !== "requestPut") continue;
    const key = latin1FromBytes(request.value.key);
    checkNotWritten(writes, key);
    writes.puts.add(key);
  }
  return writes;
}

function checkNotWritten({ puts, deletes }: Writes, key: string): void {
  if (puts.has(key) || deletes.has(key)) {
    throw new ApiError("API_DUPLICATE_KEY", `${JSON.stringify(key)} would be written twice`);
  }
}
