/**
 * Transactions, as etcd applies them. Invariants, in addition to those of all requests (`requests.ts`):
 * - compares and checks of a transaction, nested ones included, see the store as it was before the transaction;
 *   its operations see the effects of the operations before them;
 * - the header of a nested transaction stays empty, as in etcd.
 */
import { type Steps } from "../../base/steps.js";
import { latin1FromBytes } from "../../base/text.js";
import { type Pace, runAtPace } from "../../base/platform/slices.js";
import type { ResponseHeader } from "../../base/proto/generated/etcdserverpb/header.js";
import type {
  PutRequest,
  PutResponse,
  RangeRequest,
  RequestOp,
  ResponseOp,
  TxnRequest,
  TxnResponse,
} from "../../base/proto/generated/etcdserverpb/kv.js";
import { evaluateCompare, evaluateCompareInSteps, isInIndex } from "./compares.js";
import { compactedError, futureError } from "./errors.js";
import type { KeySpan } from "./key-index.js";
import type { EncodedRange, PairRoom } from "./range-reader.js";
import {
  allPairs,
  applyPut,
  applyRange,
  checkLease,
  checkKeyExists,
  deleteRange,
  deleteRangeInSteps,
  headerOf,
  inTransaction,
  inTransactionInSteps,
  keyNotFound,
  packedRangeInSteps,
  put,
  scannedKeysOf,
  spanOf,
  withCompactionsPaused,
} from "./requests.js";
import { DEFAULT_RULES, rangeReadOf, type RequestRules } from "./request-rules.js";
import type { ReadView, Store, WriteTxn } from "./store.js";
import { readsOfPut, rehearse } from "./write-reads.js";

/** The response of a read-only transaction, its ranges as encoded bytes. */
export interface EncodedTxn {
  readonly succeeded: boolean;
  readonly revision: number;
  readonly ranges: readonly EncodedRange[];
}

/**
 * A read-only transaction, as of the moment of the call, run in slices between which the event loop runs.
 *
 * @throws MvccError `MVCC_COMPACTED`, `MVCC_FUTURE_REVISION`; as a rejection
 */
export async function readTxnInSlices(
  store: Store,
  request: TxnRequest,
  pace: Pace,
  rules = DEFAULT_RULES,
  room?: PairRoom,
): Promise<EncodedTxn> {
  const { revision, compactRevision } = store;
  const view = store.pinned();
  const readable = [...request.success, ...request.failure]
    .map((operation) => rangeOf(operation).revision)
    .filter((asked) => asked > 0 && asked >= compactRevision);
  return withCompactionsPaused(store, [revision, ...readable], async () => {
    const isQuick = request.compare.every(isInIndex);
    const plan = isQuick ? planOf(store, request) : await runAtPace(planInSteps(view, request), pace);
    forEachOperation(plan, (operation) => checkRangeOperation({ revision, compactRevision }, operation));
    const ranges: EncodedRange[] = [];
    for (const { operation } of plan.steps) {
      const range = rangeReadOf(rangeOf(operation), rules);
      ranges.push(await runAtPace(view.read(spanOf(range.key, range.rangeEnd), range, { room }), pace));
    }
    return { succeeded: plan.succeeded, revision, ranges };
  });
}

/** An estimate of the keys that a read-only transaction collects, which is never too low. */
export function scannedKeysOfTxn(store: Store, { compare, success, failure }: TxnRequest): number {
  const sum = (ranges: RangeRequest[]): number => ranges.reduce((keys, range) => keys + scannedKeysOf(store, range), 0);
  const spans = compare.filter(({ rangeEnd }) => rangeEnd.length > 0).map((span) => allPairs(span));
  return Math.max(sum(spans), sum(success.map(rangeOf)), sum(failure.map(rangeOf)));
}

/** The range request of an operation of a read-only transaction. */
function rangeOf({ request }: RequestOp): RangeRequest {
  return (request as { readonly value: RangeRequest }).value;
}

/**
 * @throws MvccError `LEASE_NOT_FOUND`, `KEY_NOT_FOUND`, `MVCC_COMPACTED`, `MVCC_FUTURE_REVISION`: nothing was changed
 */
export function applyTxn(store: Store, request: TxnRequest, rules = DEFAULT_RULES): TxnResponse {
  const operationsBefore = store.counts.operations;
  const succeeded = holds(store, request);
  const operations = succeeded ? request.success : request.failure;
  const only = operations.length === 1 ? operations[0]!.request : undefined;
  if (only?.$case !== "requestPut" || only.value.ignoreValue || only.value.ignoreLease) {
    return applyPlan(store, request, planOf(store, request, succeeded), operationsBefore, rules);
  }
  // A single put, as in every create and update of Kubernetes, needs no plan.
  const value = applyPutAfterCompares(store, only.value, operationsBefore);
  return { header: headerOf(store.revision), succeeded, responses: [{ response: { $case: "responsePut", value } }] };
}

function applyPutAfterCompares(store: Store, request: PutRequest, operationsBefore: number): PutResponse {
  if (request.lease !== 0n) checkLease(store, request.lease); // a rejected transaction is not counted
  store.counts.endGroup(operationsBefore);
  return applyPut(store, request);
}

function applyPlan(
  store: Store,
  request: TxnRequest,
  plan: Plan,
  operationsBefore: number,
  rules: RequestRules,
): TxnResponse {
  const writes = !isReadOnlyTxn(request);
  checkPlan(store, plan, rules);
  const response = writes ? undefined : responseOf(plan, store, undefined, headerOf(store.revision), rules);
  store.counts.endGroup(operationsBefore); // in a writing transaction: its compares and checks; the changes are a separate group
  if (response !== undefined) return response;
  return inTransaction(store, (txn) => {
    const response = responseOf(plan, txn, txn, undefined, rules);
    response.header = headerOf(revisionAfter(txn));
    return response;
  });
}

/** The same in steps, for a transaction that `isLongTxn`. Nothing else may be written between the first step and the last. */
export function* applyTxnInSteps(store: Store, request: TxnRequest, rules = DEFAULT_RULES): Steps<TxnResponse> {
  const operationsBefore = store.counts.operations;
  const plan = yield* planInSteps(store, request);
  checkPlan(store, plan, rules);
  store.counts.endGroup(operationsBefore);
  return yield* inTransactionInSteps(store, function* (txn): Steps<TxnResponse> {
    const response = yield* responseInSteps(store, plan, txn, undefined, rules);
    response.header = headerOf(revisionAfter(txn));
    return response;
  });
}

/** Whether a transaction compares, reads or deletes over spans of more than `keysMax` keys. */
export function isLongTxn(store: Store, request: TxnRequest, keysMax: number): boolean {
  return countKeys(store, request, keysMax) > keysMax;
}

function countKeys(store: Store, { compare, success, failure }: TxnRequest, keysMax: number): number {
  let count = 0;
  for (const { key, rangeEnd } of compare) if (rangeEnd.length > 0) count += store.estimateCount(spanOf(key, rangeEnd));
  return count + countKeysOf(store, success, keysMax) + countKeysOf(store, failure, keysMax);
}

function countKeysOf(store: Store, operations: readonly RequestOp[], keysMax: number): number {
  let count = 0;
  for (const { request } of operations) {
    if (count > keysMax) break;
    if (request?.$case === "requestTxn") count += countKeys(store, request.value, keysMax);
    else if (request?.$case === "requestRange" || request?.$case === "requestDeleteRange") {
      const { key, rangeEnd } = request.value;
      if (rangeEnd.length > 0) count += store.estimateCount(spanOf(key, rangeEnd));
    }
  }
  return count;
}

function revisionAfter(txn: WriteTxn): number {
  return txn.revision + (txn.changeCount > 0 ? 1 : 0);
}

/** Whether a transaction is handled as a read: it has only top-level ranges. A nested transaction counts as a write, as in etcd. */
export function isReadOnlyTxn(request: TxnRequest): boolean {
  return request.success.every(isRange) && request.failure.every(isRange);
}

function isRange({ request }: RequestOp): boolean {
  return request?.$case === "requestRange";
}

/**
 * Checks a transaction against the current store in etcd's order, so that of several errors the same one is returned. In addition it rejects a
 * put that keeps the value or lease of a key that an earlier operation deletes. etcd misses this case when the deletion is in a nested
 * transaction, and panics, again at every start, since the entry stays in the log.
 */
function checkPlan(store: Store, plan: Plan, { checksPutsFirst, checksLeaseFirst }: RequestRules): void {
  const before: RequestOp[] = [];
  forEachOperation(plan, (operation) => {
    if (operation.request?.$case === "requestPut") {
      const request = operation.request.value;
      if (checksLeaseFirst && request.lease !== 0n) checkLease(store, request.lease);
      if (request.ignoreValue || request.ignoreLease) {
        checkKeyExists(store, request.key);
        if (isDeletedBy(before, latin1FromBytes(request.key))) throw keyNotFound(request.key);
      }
      if (!checksLeaseFirst && request.lease !== 0n) checkLease(store, request.lease);
    } else if (!checksPutsFirst) checkRangeOperation(store, operation);
    before.push(operation);
  });
  if (checksPutsFirst) for (const operation of before) checkRangeOperation(store, operation);
}

/** Whether a key does not exist after these operations: the last one that touches it decides. */
function isDeletedBy(operations: readonly RequestOp[], key: string): boolean {
  const last = operations.findLast(({ request }) => {
    if (request?.$case === "requestPut") return latin1FromBytes(request.value.key) === key;
    return request?.$case === "requestDeleteRange" && isIn(spanOf(request.value.key, request.value.rangeEnd), key);
  });
  return last?.request?.$case === "requestDeleteRange";
}

function isIn({ key: low, end }: KeySpan, key: string): boolean {
  if (end === undefined) return key === low;
  return key >= low && (end === "" || key < end);
}

function checkRangeOperation(view: Pick<ReadView, "revision" | "compactRevision">, operation: RequestOp): void {
  if (operation.request?.$case !== "requestRange") return;
  const { revision } = operation.request.value;
  if (revision === 0) return;
  if (revision > view.revision) throw futureError(revision, view.revision);
  if (revision < view.compactRevision) throw compactedError(revision, view.compactRevision);
}

/** A transaction after its compares were evaluated: the operations to run, with a plan for each nested transaction. */
interface Plan {
  readonly succeeded: boolean;
  readonly steps: readonly Step[];
}

interface Step {
  readonly operation: RequestOp;
  /** Only for a nested transaction. */
  readonly plan: Plan | undefined;
}

/** Whether all compares are true. */
function holds(store: Store, { compare }: TxnRequest): boolean {
  for (const each of compare) if (!evaluateCompare(store, each)) return false;
  return true;
}

function planOf(store: Store, request: TxnRequest, succeeded = holds(store, request)): Plan {
  const operations = succeeded ? request.success : request.failure;
  const steps = operations.map((operation) => {
    const nested = operation.request?.$case === "requestTxn" ? planOf(store, operation.request.value) : undefined;
    return { operation, plan: nested };
  });
  return { succeeded, steps };
}

function* planInSteps(view: Pick<ReadView, "read">, request: TxnRequest): Steps<Plan> {
  let succeeded = true;
  for (const compare of request.compare) {
    succeeded = yield* evaluateCompareInSteps(view, compare);
    if (!succeeded) break;
  }
  const steps: Step[] = [];
  for (const operation of succeeded ? request.success : request.failure) {
    const nested = operation.request?.$case === "requestTxn" ? operation.request.value : undefined;
    steps.push({ operation, plan: nested === undefined ? undefined : yield* planInSteps(view, nested) });
  }
  return { succeeded, steps };
}

/** Calls `visit` for each operation except the nested transactions themselves, in the order in which they will run. */
function forEachOperation(plan: Plan, visit: (operation: RequestOp) => void): void {
  for (const step of plan.steps) {
    if (step.plan !== undefined) forEachOperation(step.plan, visit);
    else visit(step.operation);
  }
}

/** Runs a plan. `txn` is undefined for a read-only transaction. */
function responseOf(
  plan: Plan,
  view: ReadView,
  txn: WriteTxn | undefined,
  header: ResponseHeader | undefined,
  rules: RequestRules,
): TxnResponse {
  const responses = plan.steps.map((step) => ({ response: run(step, view, txn, rules) }));
  return { header, succeeded: plan.succeeded, responses };
}

function run(step: Step, view: ReadView, txn: WriteTxn | undefined, rules: RequestRules): ResponseOp["response"] {
  const { request } = step.operation;
  switch (request?.$case) {
    case undefined:
      return undefined;
    case "requestRange":
      return { $case: "responseRange", value: applyRange(view, rangeReadOf(request.value, rules)) };
    case "requestPut":
      return { $case: "responsePut", value: put(txn!, request.value) };
    case "requestDeleteRange":
      return { $case: "responseDeleteRange", value: deleteRange(txn!, request.value) };
    case "requestTxn":
      return { $case: "responseTxn", value: responseOf(step.plan!, view, txn, headerOf(0), rules) };
  }
}

function* responseInSteps(
  store: Store,
  plan: Plan,
  txn: WriteTxn,
  header: ResponseHeader | undefined,
  rules: RequestRules,
): Steps<TxnResponse> {
  const responses: ResponseOp[] = [];
  for (const step of plan.steps) {
    responses.push({ response: yield* runInSteps(store, step, txn, rules) });
    yield;
  }
  return { header, succeeded: plan.succeeded, responses };
}

function* runInSteps(store: Store, step: Step, txn: WriteTxn, rules: RequestRules): Steps<ResponseOp["response"]> {
  const { request } = step.operation;
  switch (request?.$case) {
    case "requestRange":
      return { $case: "responseRange", value: yield* packedRangeInSteps(txn, rangeReadOf(request.value, rules)) };
    case "requestDeleteRange":
      return { $case: "responseDeleteRange", value: yield* deleteRangeInSteps(txn, request.value) };
    case "requestTxn":
      return { $case: "responseTxn", value: yield* responseInSteps(store, step.plan!, txn, headerOf(0), rules) };
    default:
      if (request !== undefined) yield* rehearse(store, readsOfPut(store, request.value));
      return run(step, txn, txn, rules);
  }
}
