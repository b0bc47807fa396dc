/**
 * Applies etcd's `Txn` request to the store. As in `requests.ts`, a function `…InSteps` returns a
 * generator that pauses between short steps, and a function `…InSlices` runs such a generator
 * itself. A parameter `rules` selects the behaviour of one etcd version (`request-rules.ts`).
 *
 * A transaction runs in three phases, as in etcd:
 *
 * 1. All compares are evaluated, including those of nested transactions (`compares.ts`). The result
 *    is a plan of the operations to run (`txn-plan.ts`).
 * 2. Those operations are checked (`txn-checks.ts`). A transaction is rejected here or not at all.
 * 3. The operations run in one write transaction.
 *
 * Compares and checks therefore see the store as it was before the transaction. An operation sees
 * the effects of the operations before it.
 *
 * A transaction that has only ranges needs no write transaction. `readTxnInSlices` runs it at one
 * revision while other requests continue to write.
 */
import { type Pace, runAtPace } from "../../../base/platform/slices.ts";
import type {
  PutRequest,
  RangeRequest,
  RequestOp,
  ResponseOp,
  TxnRequest,
  TxnResponse,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { evaluateCompares } from "./compares.ts";
import type { EncodedRange, KeyValueReservation } from "../range/range-query.ts";
import { DEFAULT_RULES, rangeReadOf, type RequestRules } from "./request-rules.ts";
import {
  applyPut,
  applyRangeInSteps,
  checkLease,
  deleteRangeInTxn,
  headerOf,
  keepsValueOrLease,
  putInTxn,
  readsPreviousKeyValue,
  scannedKeysOf,
  keyRangeOf,
  wholeRangeRequest,
  withCompactionsPaused,
  withWriteTxn,
} from "./requests.ts";
import type { Store } from "../store.ts";
import { checkOperations, checkRangeOperation } from "./txn-checks.ts";
import {
  collectBranches,
  flattenPlan,
  isRangeOperation,
  planChangesOnly,
  type PlannedOperation,
  planTxn,
  type TxnPlan,
} from "./txn-plan.ts";
import type { WriteTxn } from "../write-txn.ts";

// ---- transactions that may write ----

/**
 * Applies a transaction, as a cooperative task. Nothing else may be written between the task's
 * first step and its last.
 *
 * @param isAwaited false if nobody will read the response. The checks and the changes are then the
 *   same, but the range operations are skipped, as in etcd
 * @throws MvccError `LEASE_NOT_FOUND`, `KEY_NOT_FOUND`, `MVCC_COMPACTED`, `MVCC_FUTURE_REVISION`.
 *   Nothing has been changed in these cases
 */
export function* applyTxnInSteps(
  store: Store,
  request: TxnRequest,
  rules = DEFAULT_RULES,
  isAwaited = true,
): CooperativeTask<TxnResponse> {
  const operationsBefore = store.counts.operations;
  const succeeded = yield* evaluateCompares(store, request.compare);

  // Every create and update of Kubernetes ends in a single put, which needs no plan. This fast path
  // is written out here, because a function of its own would cost another generator.
  const put = maybeSinglePut(succeeded ? request.success : request.failure);
  if (put !== undefined) {
    // `endGroup` counts the transaction for the metrics (`operation-counts.ts`), which must not
    // count a rejected transaction. So the lease is checked first, although `applyPut` checks it,
    // too.
    checkLease(store, put.lease);
    store.counts.endGroup(operationsBefore);
    if (readsPreviousKeyValue(store, put)) yield* store.fetchKeyValue(put.key);
    const value = applyPut(store, put);
    store.trace?.branches.push(succeeded);
    return {
      header: headerOf(store.revision),
      succeeded,
      responses: [{ response: { $case: "responsePut", value } }],
    };
  }

  const plan = yield* planTxn(store, request, succeeded);
  const operations = flattenPlan(plan);
  yield* checkOperations(store, operations, rules);
  // The metrics count the compares and checks as one group, and the changes as another.
  store.counts.endGroup(operationsBefore);

  if (store.trace !== undefined) collectBranches(plan, store.trace.branches);
  const planToRun = isAwaited ? plan : planChangesOnly(succeeded, operations);
  return yield* withWriteTxn(store, (txn) => runOutermostPlan(store, planToRun, txn, rules));
}

/** Returns the put if it is the only operation, and keeps neither the value nor the lease. */
function maybeSinglePut(operations: readonly RequestOp[]): PutRequest | undefined {
  if (operations.length !== 1) return undefined;
  const { request } = operations[0]!;
  if (request?.$case !== "requestPut" || keepsValueOrLease(request.value)) return undefined;
  return request.value;
}

/** Runs a plan, and writes the transaction's revision into the header of the response. */
function* runOutermostPlan(
  store: Store,
  plan: TxnPlan,
  txn: WriteTxn,
  rules: RequestRules,
): CooperativeTask<TxnResponse> {
  const response = yield* runPlan(store, plan, txn, rules);
  response.header = headerOf(txn.currentRevision);
  return response;
}

/** Runs the operations of a plan. The header stays empty, as etcd's does for a nested transaction. */
function* runPlan(
  store: Store,
  plan: TxnPlan,
  txn: WriteTxn,
  rules: RequestRules,
): CooperativeTask<TxnResponse> {
  const responses: ResponseOp[] = [];
  for (const planned of plan.operations) {
    if (responses.length > 0) yield;
    const response = yield* runOperation(store, planned, txn, rules);
    responses.push({ response });
  }
  return { header: headerOf(0), succeeded: plan.succeeded, responses };
}

function* runOperation(
  store: Store,
  { operation: { request }, nestedPlan }: PlannedOperation,
  txn: WriteTxn,
  rules: RequestRules,
): CooperativeTask<ResponseOp["response"]> {
  switch (request?.$case) {
    // An operation without a request gets an empty response.
    case undefined:
      return undefined;
    case "requestRange": {
      const value = yield* applyRangeInSteps(txn, rangeReadOf(request.value, rules));
      return { $case: "responseRange", value };
    }
    case "requestPut":
      if (readsPreviousKeyValue(store, request.value)) {
        yield* store.fetchKeyValue(request.value.key);
      }
      return { $case: "responsePut", value: putInTxn(txn, request.value) };
    case "requestDeleteRange":
      return { $case: "responseDeleteRange", value: yield* deleteRangeInTxn(txn, request.value) };
    case "requestTxn":
      return { $case: "responseTxn", value: yield* runPlan(store, nestedPlan!, txn, rules) };
  }
}

/**
 * Evaluates the compares and makes the checks of `applyTxnInSteps` in time slices, but changes
 * nothing. The compares see the store as it was at the call.
 *
 * @throws MvccError as `applyTxnInSteps` does, as a rejection
 */
export function checkTxnInSlices(
  store: Store,
  request: TxnRequest,
  pace: Pace,
  rules = DEFAULT_RULES,
): Promise<void> {
  return withCompactionsPaused(store, store.revision, () =>
    runAtPace(checkTxn(store, request, rules), pace),
  );
}

function* checkTxn(store: Store, request: TxnRequest, rules: RequestRules): CooperativeTask<void> {
  const view = store.frozenView();
  const succeeded = yield* evaluateCompares(store, request.compare, view);
  const plan = yield* planTxn(store, request, succeeded, view);
  yield* checkOperations(store, flattenPlan(plan), rules);
}

// ---- read-only transactions ----

/** The response to a read-only transaction, with the key-values of its ranges still encoded. */
export interface EncodedTxn {
  readonly succeeded: boolean;
  readonly revision: number;
  readonly ranges: readonly EncodedRange[];
}

/**
 * Whether a transaction is handled as a read, because all its operations are ranges. A nested
 * transaction counts as a write, as in etcd.
 */
export function isReadOnlyTxn(request: TxnRequest): boolean {
  return request.success.every(isRangeOperation) && request.failure.every(isRangeOperation);
}

/**
 * Runs a read-only transaction in time slices. The response shows the store as it was at the call.
 *
 * @param reservation the memory for the key-values of the response
 * @throws MvccError `MVCC_COMPACTED`, `MVCC_FUTURE_REVISION`, as a rejection
 */
export async function readTxnInSlices(
  store: Store,
  request: TxnRequest,
  pace: Pace,
  rules = DEFAULT_RULES,
  reservation?: KeyValueReservation,
): Promise<EncodedTxn> {
  return withCompactionsPaused(store, oldestRevisionRead(store, request), () =>
    runAtPace(readTxn(store, request, rules, reservation), pace),
  );
}

/**
 * Estimates how many keys a read-only transaction collects in memory at one time. The estimate is
 * never too low.
 */
export function scannedKeysOfTxn(store: Store, { compare, success, failure }: TxnRequest): number {
  const scannedKeysOfAll = (requests: RangeRequest[]): number =>
    requests.reduce((total, request) => total + scannedKeysOf(store, request), 0);
  const comparedRanges = compare
    .filter(({ rangeEnd }) => rangeEnd.length > 0)
    .map((rangeCompare) => wholeRangeRequest(rangeCompare));
  return Math.max(
    scannedKeysOfAll(comparedRanges),
    scannedKeysOfAll(success.map(rangeRequestOf)),
    scannedKeysOfAll(failure.map(rangeRequestOf)),
  );
}

/**
 * Returns the oldest revision that either branch of a read-only transaction may read. A compacted
 * revision does not count, because a read there will be rejected.
 */
function oldestRevisionRead(store: Store, request: TxnRequest): number {
  let oldest = store.revision;
  for (const operation of [...request.success, ...request.failure]) {
    const { revision } = rangeRequestOf(operation);
    if (revision > 0 && revision >= store.compactRevision) oldest = Math.min(oldest, revision);
  }
  return oldest;
}

function* readTxn(
  store: Store,
  request: TxnRequest,
  rules: RequestRules,
  reservation?: KeyValueReservation,
): CooperativeTask<EncodedTxn> {
  const { revision, compactRevision } = store;
  const view = store.frozenView();

  // A frozen view keeps reading at the present revision, whatever is written meanwhile. The
  // compares get a view of their own, so that they use none of the response's memory.
  const succeeded = yield* evaluateCompares(store, request.compare, store.frozenView());
  const operations = succeeded ? request.success : request.failure;
  for (const operation of operations) checkRangeOperation({ revision, compactRevision }, operation);

  const ranges: EncodedRange[] = [];
  for (const operation of operations) {
    if (ranges.length > 0) yield;
    const rangeRead = rangeReadOf(rangeRequestOf(operation), rules);
    const range = keyRangeOf(rangeRead.key, rangeRead.rangeEnd);
    ranges.push(yield* view.read(range, rangeRead, { reservation }));
  }
  return { succeeded, revision, ranges };
}

/** Returns the request of an operation of a read-only transaction, which is always a range. */
function rangeRequestOf({ request }: RequestOp): RangeRequest {
  return (request as { readonly value: RangeRequest }).value;
}
