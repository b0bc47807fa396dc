/**
 * The plan of a transaction: the operations that will run, once all its compares are evaluated.
 *
 * The compares of nested transactions must see the store as it was before the outermost transaction
 * began. So all of them are evaluated before the first operation runs. etcd's `compareToPath` does
 * the same, and returns the outcomes as a list.
 */
import type { RequestOp, TxnRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { evaluateCompares } from "./compares.ts";
import type { CooperativeView } from "../read-view.ts";
import type { Store } from "../store.ts";

export interface TxnPlan {
  /** Whether all compares were true, so that the operations are those of `success`. */
  readonly succeeded: boolean;
  readonly operations: readonly PlannedOperation[];
}

export interface PlannedOperation {
  readonly operation: RequestOp;
  /** The operation's own plan if it is a nested transaction, and otherwise undefined. */
  readonly nestedPlan: TxnPlan | undefined;
}

/**
 * Plans a transaction whose own compares have already been evaluated.
 *
 * @param view as for `evaluateCompares`
 */
export function* planTxn(
  store: Store,
  request: TxnRequest,
  succeeded: boolean,
  view?: CooperativeView,
): CooperativeTask<TxnPlan> {
  const operations: PlannedOperation[] = [];
  for (const operation of succeeded ? request.success : request.failure) {
    if (operation.request?.$case !== "requestTxn") {
      operations.push({ operation, nestedPlan: undefined });
      continue;
    }
    const nested = operation.request.value;
    const nestedSucceeded = yield* evaluateCompares(store, nested.compare, view);
    const nestedPlan = yield* planTxn(store, nested, nestedSucceeded, view);
    operations.push({ operation, nestedPlan });
    yield;
  }
  return { succeeded, operations };
}

/**
 * Returns the operations of a plan in the order in which they will run, with each nested
 * transaction replaced by its own operations. They are appended to `flattened`.
 */
export function flattenPlan(plan: TxnPlan, flattened: RequestOp[] = []): RequestOp[] {
  for (const { operation, nestedPlan } of plan.operations) {
    if (nestedPlan === undefined) flattened.push(operation);
    else flattenPlan(nestedPlan, flattened);
  }
  return flattened;
}

/** Appends to `branches` whether a transaction has succeeded, and then its nested transactions. */
export function collectBranches(plan: TxnPlan, branches: boolean[]): void {
  branches.push(plan.succeeded);
  for (const { nestedPlan } of plan.operations) {
    if (nestedPlan !== undefined) collectBranches(nestedPlan, branches);
  }
}

/**
 * Returns a plan that makes the same changes as the `flattened` operations, but reads no ranges. It
 * is for a transaction whose response nobody will read.
 */
export function planChangesOnly(succeeded: boolean, flattened: readonly RequestOp[]): TxnPlan {
  const operations = flattened
    .filter((operation) => !isRangeOperation(operation))
    .map((operation) => ({ operation: withoutDeletedKeyValues(operation), nestedPlan: undefined }));
  return { succeeded, operations };
}

export function isRangeOperation({ request }: RequestOp): boolean {
  return request?.$case === "requestRange";
}

/** Clears `prev_kv` if the operation is a deletion. */
function withoutDeletedKeyValues(operation: RequestOp): RequestOp {
  const { request } = operation;
  if (request?.$case !== "requestDeleteRange" || !request.value.prevKv) return operation;
  return { request: { ...request, value: { ...request.value, prevKv: false } } };
}
