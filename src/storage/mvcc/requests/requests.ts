/**
 * Applies etcd's `Range`, `Put`, `DeleteRange` and `Compact` requests to the store, with the
 * results that etcd gives. `txn.ts` does the same for `Txn`. The API layer has already checked the
 * form of a request: that keys are not empty, that the writes of a transaction do not overlap, and
 * that there are not too many operations.
 *
 * The name of a function says how it runs:
 *
 * - `…InSteps` returns a cooperative task, a generator that pauses between short steps. Its caller
 *   drives it (`base/cooperative-task.ts`).
 * - `…InSlices` drives such a task itself, lets the event loop run in between, and makes
 *   compactions wait meanwhile.
 * - `…InTxn` applies one operation inside a write transaction that its caller has begun.
 *
 * `applyRange`, `applyPut` and `applyCompaction` are synchronous.
 *
 * The store cannot roll back. So everything that can reject a request is checked before the first
 * change, and a rejected request changes nothing. The header of a response has only the revision;
 * the caller fills in the rest.
 */
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { InvariantError } from "../../../base/errors.ts";
import { isOpenEnd } from "../../../base/key-ranges.ts";
import { type Pace, runAtPace } from "../../../base/platform/slices.ts";
import { withPackedKeyValues } from "../../../base/proto/fast/packed-key-values.ts";
import type { ResponseHeader } from "../../../base/proto/generated/etcdserverpb/header.ts";
import {
  type CompactionRequest,
  type CompactionResponse,
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  type PutRequest,
  type PutResponse,
  RangeRequest,
  type RangeResponse,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { runToCompletion, type CooperativeTask } from "../../../base/cooperative-task.ts";
import { untilRead } from "../../bolt/page-miss.ts";
import { keyNotFoundError, leaseNotFoundError, MvccError } from "../errors.ts";
import type { TextKeyRange } from "../key-index/key-index.ts";
import { type EncodedRange, type ReadOptions, scannedKeysMax } from "../range/range-query.ts";
import type { CooperativeView, ReadView } from "../read-view.ts";
import type { RangeRead } from "./request-rules.ts";
import type { Store } from "../store.ts";
import type { WriteTxn } from "../write-txn.ts";

/** The key-values in the response to a write are decoded up to this size, and otherwise sent as is. */
const DECODED_BYTES_MAX = 1024;

const DEFAULT_RANGE_REQUEST = RangeRequest.create();

/**
 * Converts a request's `key` and `range_end` to the form that the key index uses. An empty
 * `rangeEnd` means the single key, and `\0` means all keys from `key` on. The resulting `end` is
 * undefined in the first case, and the empty string in the second.
 */
export function keyRangeOf(key: Uint8Array, rangeEnd: Uint8Array): TextKeyRange {
  if (rangeEnd.length === 0) return { key: latin1FromBytes(key), end: undefined };
  return { key: latin1FromBytes(key), end: isOpenEnd(rangeEnd) ? "" : latin1FromBytes(rangeEnd) };
}

/** Returns a response header that has only the revision. */
export function headerOf(revision: number): ResponseHeader {
  return { clusterId: 0n, memberId: 0n, revision, raftTerm: 0 };
}

// ---- Range ----

/**
 * Applies a range request synchronously, however many keys it has.
 *
 * @throws MvccError `MVCC_COMPACTED`, `MVCC_FUTURE_REVISION`
 */
export function applyRange(view: ReadView, request: RangeRead): RangeResponse {
  if (!isOneKey(request)) return runToCompletion(applyRangeInSteps(view, request));

  const { kvs, count, revision } = view.range(keyRangeOf(request.key, request.rangeEnd), request);
  for (const kv of kvs) {
    if (request.keysOnly) kv.value = EMPTY_BYTES;
    // Some etcd versions leave the lease out of a `keys_only` range (`request-rules.ts`).
    if (request.withoutLeases === true) kv.lease = 0n;
  }
  return { header: headerOf(revision), kvs, more: false, count };
}

/**
 * Like `applyRange`, as a cooperative task. A large result stays encoded, and is decoded only if
 * somebody reads the response's `kvs`.
 */
export function* applyRangeInSteps(
  view: ReadView,
  request: RangeRead,
): CooperativeTask<RangeResponse> {
  // One key is read synchronously. If its page is not cached, `untilRead` pauses the task until the
  // page has arrived, and then repeats the read.
  if (isOneKey(request)) return yield* untilRead(() => applyRange(view, request));

  const range = keyRangeOf(request.key, request.rangeEnd);
  const { keyValues, more, count, revision } = yield* view.read(range, request);
  const header = headerOf(revision);
  if (keyValues.bytes > DECODED_BYTES_MAX) {
    return withPackedKeyValues({ header, kvs: [], more, count }, "kvs", keyValues);
  }
  const kvs = yield* keyValues.decode();
  return { header, kvs, more, count };
}

/**
 * Applies a range request outside a transaction, in time slices, and decodes the whole result. The
 * response shows the store as it was at the call.
 *
 * @throws MvccError as `applyRange` does, as a rejection
 */
export async function applyRangeInSlices(
  store: Store,
  request: RangeRequest,
  pace: Pace,
): Promise<RangeResponse> {
  return withCompactionsPaused(store, request.revision, () =>
    runAtPace(decodeRangeInSteps(store, request), pace),
  );
}

/** Like `applyRangeInSlices`, but leaves the key-values encoded, for a caller that only sends them. */
export async function readRangeInSlices(
  store: Store,
  request: RangeRequest,
  pace: Pace,
  options?: ReadOptions,
): Promise<EncodedRange> {
  const range = keyRangeOf(request.key, request.rangeEnd);
  return withCompactionsPaused(store, request.revision, () =>
    runAtPace(store.read(range, request, options), pace),
  );
}

function* decodeRangeInSteps(
  view: CooperativeView,
  request: RangeRequest,
): CooperativeTask<RangeResponse> {
  const range = keyRangeOf(request.key, request.rangeEnd);
  const { keyValues, more, count, revision } = yield* view.read(range, request);
  const kvs = yield* keyValues.decode();
  return { header: headerOf(revision), kvs, more, count };
}

/** Whether a request reads a single key, and has no revision filters. */
export function isOneKey(request: RangeRequest): boolean {
  return (
    request.rangeEnd.length === 0 &&
    request.minModRevision === 0 &&
    request.maxModRevision === 0 &&
    request.minCreateRevision === 0 &&
    request.maxCreateRevision === 0
  );
}

/** Returns a request for all keys of a range at the current revision, without a limit or filters. */
export function wholeRangeRequest(
  { key, rangeEnd }: Pick<RangeRequest, "key" | "rangeEnd">,
  keysOnly = false,
): RangeRequest {
  return { ...DEFAULT_RANGE_REQUEST, key, rangeEnd, keysOnly };
}

/** Estimates how many keys a range request collects in memory. The estimate is never too low. */
export function scannedKeysOf(store: Store, request: RangeRequest): number {
  if (request.rangeEnd.length === 0) return 1;
  const keysInRange = store.estimateCount(keyRangeOf(request.key, request.rangeEnd));
  return Math.min(scannedKeysMax(request), keysInRange);
}

/** Runs `read` under a `Store.hold` of `revision`, so that compactions above it wait for the read. */
export async function withCompactionsPaused<Result>(
  store: Store,
  revision: number,
  read: () => Promise<Result>,
): Promise<Result> {
  const release = store.hold(revision);
  try {
    return await read();
  } finally {
    release();
  }
}

// ---- Put ----

/**
 * Checks a put, and applies it as a transaction of its own.
 *
 * @throws MvccError `LEASE_NOT_FOUND`, `KEY_NOT_FOUND`
 */
export function applyPut(store: Store, request: PutRequest): PutResponse {
  checkPut(store, request);

  if (!needsPreviousKeyValue(request)) {
    const revision = store.putSingle(request.key, request.value, request.lease);
    return { header: headerOf(revision), prevKv: undefined };
  }
  const txn = store.write();
  const response = putInTxn(txn, request);
  txn.end();
  return response;
}

/** Applies a put that has passed its checks, as a part of a write transaction. */
export function putInTxn(txn: WriteTxn, request: PutRequest): PutResponse {
  let { value, lease } = request;
  let previous: KeyValue | undefined;
  if (needsPreviousKeyValue(request)) {
    previous = txn.range({ key: latin1FromBytes(request.key), end: undefined }).kvs[0];
    // The checks have made sure that the key exists in these two cases.
    if (request.ignoreValue) value = previous!.value;
    if (request.ignoreLease) lease = previous!.lease;
  }
  const revision = txn.put(request.key, value, lease);
  return { header: headerOf(revision), prevKv: request.prevKv ? previous : undefined };
}

/**
 * Whether a put, or a watcher of its key, reads the key-value that the put replaces. If so, call
 * `Store.fetchKeyValue` before the put. It loads that key-value's page, for which the put itself
 * cannot pause.
 */
export function readsPreviousKeyValue(store: Store, request: PutRequest): boolean {
  return needsPreviousKeyValue(request) || store.isPreviousObserved(request.key);
}

/** Whether a put keeps the value or the lease that its key has. Such a key must exist. */
export function keepsValueOrLease(request: PutRequest): boolean {
  return request.ignoreValue || request.ignoreLease;
}

/** Throws `LEASE_NOT_FOUND` if a put names a lease that does not exist. 0n names no lease. */
export function checkLease(store: Store, lease: bigint): void {
  if (lease !== 0n && !store.hasLease(lease)) throw leaseNotFoundError(lease);
}

function needsPreviousKeyValue(request: PutRequest): boolean {
  return request.prevKv || keepsValueOrLease(request);
}

/**
 * Checks a put outside a transaction. The order of the checks decides which of two errors a client
 * gets, and etcd checks the lease first here.
 */
function checkPut(store: Store, request: PutRequest): void {
  checkLease(store, request.lease);
  if (keepsValueOrLease(request) && store.keyRevisionsOf(request.key) === undefined) {
    throw keyNotFoundError(request.key);
  }
}

// ---- DeleteRange ----

/**
 * Applies a deletion as a transaction of its own. Nothing else may be written between the task's
 * first step and its last.
 */
export function applyDeleteRangeInSteps(
  store: Store,
  request: DeleteRangeRequest,
): CooperativeTask<DeleteRangeResponse> {
  return withWriteTxn(store, (txn) => deleteRangeInTxn(txn, request));
}

/** Applies a deletion as a part of a write transaction. */
export function* deleteRangeInTxn(
  txn: WriteTxn,
  request: DeleteRangeRequest,
): CooperativeTask<DeleteRangeResponse> {
  const range = keyRangeOf(request.key, request.rangeEnd);
  let previous: EncodedRange | undefined;
  if (request.prevKv) previous = yield* txn.read(range, wholeRangeRequest(request));

  const { deleted, revision } = yield* txn.deleteRangeInSteps(range);
  const response = { header: headerOf(revision), deleted, prevKvs: [] };
  if (previous === undefined) return response;

  const { keyValues } = previous;
  if (keyValues.bytes > DECODED_BYTES_MAX) {
    return withPackedKeyValues(response, "prevKvs", keyValues);
  }
  return { ...response, prevKvs: runToCompletion(keyValues.decode()) };
}

// ---- Compact ----

/**
 * Applies a compaction request. See `Store.compact`.
 *
 * @returns the response, and a promise that resolves when the old revisions are deleted. A request
 *   with `physical` waits for that promise
 * @throws MvccError `MVCC_COMPACTED`, `MVCC_FUTURE_REVISION`
 */
export function applyCompaction(
  store: Store,
  request: CompactionRequest,
): { readonly response: CompactionResponse; readonly finished: Promise<void> } {
  const { finished } = store.compact(request.revision);
  return { response: { header: headerOf(store.revision) }, finished };
}

// ---- write transactions ----

/**
 * Runs a cooperative task inside a new write transaction, and ends the transaction.
 *
 * If the task fails, the store may hold half of a transaction. So the transaction is not ended, and
 * the member must stop. Errors of the disk and of `db` are thrown unchanged. A rejection of the
 * request becomes an `InvariantError`, because the checks should have found it earlier.
 */
export function* withWriteTxn<Result>(
  store: Store,
  work: (txn: WriteTxn) => CooperativeTask<Result>,
): CooperativeTask<Result> {
  const txn = store.write();
  let result: Result;
  try {
    result = yield* work(txn);
  } catch (error) {
    throw toFatalError(error);
  }
  txn.end();
  return result;
}

function toFatalError(error: unknown): unknown {
  const isRejection = error instanceof MvccError && error.code !== "MVCC_CORRUPT";
  if (!isRejection) return error;
  return new InvariantError("a write transaction was rejected after its checks had passed", {
    cause: error,
  });
}
