/**
 * Finds every reason to reject a transaction before its first change, because the store cannot roll
 * back. The checks run in etcd's order, so that a transaction with several faults gets the same
 * error as from etcd.
 *
 * Walnut makes one check more than etcd. It rejects a put with `ignore_value` or `ignore_lease` if
 * an earlier operation deletes its key. etcd misses that case if the deletion is in a nested
 * transaction. It then panics, and again at every start, because the entry stays in its log.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import type { PutRequest, RequestOp } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { DeletedKeys } from "./deleted-keys.ts";
import { compactedError, futureRevisionError, keyNotFoundError } from "../errors.ts";
import type { ReadView } from "../read-view.ts";
import type { RequestRules } from "./request-rules.ts";
import { checkLease, keepsValueOrLease } from "./requests.ts";
import type { Store } from "../store.ts";

/** One step checks this many operations. */
const CHECKS_PER_STEP = 256;

/**
 * Checks the operations that a transaction will run, including those of nested transactions,
 * against the current store. The `RequestRules` give the order of the checks, which differs between
 * etcd versions.
 *
 * @throws MvccError `LEASE_NOT_FOUND`, `KEY_NOT_FOUND`, `MVCC_COMPACTED`, `MVCC_FUTURE_REVISION`
 */
export function* checkOperations(
  store: Store,
  operations: readonly RequestOp[],
  { checksPutsFirst, checksLeaseFirst }: RequestRules,
): CooperativeTask<void> {
  // Few transactions have a put that needs its key, so the others do not track their deletions.
  const deletedKeys = operations.some(isPutThatNeedsKey) ? new DeletedKeys() : undefined;

  for (const [position, operation] of operations.entries()) {
    if (position % CHECKS_PER_STEP === CHECKS_PER_STEP - 1) yield;
    if (operation.request?.$case === "requestPut") {
      checkPutOperation(store, operation.request.value, deletedKeys, checksLeaseFirst);
    } else if (!checksPutsFirst) {
      checkRangeOperation(store, operation);
    }
    deletedKeys?.add(operation);
  }

  if (checksPutsFirst) {
    for (const operation of operations) checkRangeOperation(store, operation);
  }
}

/**
 * Checks that the revision of a range operation is available. Any other operation passes.
 *
 * @throws MvccError `MVCC_COMPACTED`, `MVCC_FUTURE_REVISION`
 */
export function checkRangeOperation(
  view: Pick<ReadView, "revision" | "compactRevision">,
  operation: RequestOp,
): void {
  if (operation.request?.$case !== "requestRange") return;
  const { revision } = operation.request.value;
  // 0 means the current revision, which is always available.
  if (revision === 0) return;
  if (revision > view.revision) throw futureRevisionError(revision, view.revision);
  if (revision < view.compactRevision) throw compactedError(revision, view.compactRevision);
}

/**
 * Checks that a put's lease exists, and that its key exists if the put keeps its value or lease.
 *
 * @param deletedKeys what the earlier operations delete. It is defined if the put needs its key
 */
function checkPutOperation(
  store: Store,
  put: PutRequest,
  deletedKeys: DeletedKeys | undefined,
  checksLeaseFirst: boolean,
): void {
  if (checksLeaseFirst) checkLease(store, put.lease);
  if (keepsValueOrLease(put)) {
    const range = { key: latin1FromBytes(put.key), end: undefined };
    const { count } = store.range(range, { countOnly: true });
    if (count === 0 || deletedKeys!.has(put.key)) throw keyNotFoundError(put.key);
  }
  if (!checksLeaseFirst) checkLease(store, put.lease);
}

function isPutThatNeedsKey({ request }: RequestOp): boolean {
  return request?.$case === "requestPut" && keepsValueOrLease(request.value);
}
