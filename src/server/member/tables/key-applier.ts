/**
 * Applies the requests of the KV service. It checks the quota and the permissions, and leaves the
 * work on the keys to `storage/mvcc/`. In etcd, these are methods of `applierV3backend` and of the
 * appliers that wrap it.
 *
 * A method throws if its request is rejected. The generators are tasks, which do nothing until they
 * are run.
 */
import type {
  CompactionRequest,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  TxnRequest,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { RequestId } from "../../../base/proto/request-id.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import {
  applyCompaction,
  applyDeleteRangeInSteps,
  applyPut,
  applyRangeInSteps,
  readsPreviousKeyValue,
} from "../../../storage/mvcc/requests/requests.ts";
import { applyTxnInSteps } from "../../../storage/mvcc/requests/txn.ts";
import type { Caller } from "../../auth/caller.ts";
import type { ApplierDependencies, ApplierEvents } from "./applier-contract.ts";
import type { Outcome } from "./outcome.ts";
import type { QuotaCheck } from "./quota-check.ts";
import { costOfPut, costOfTxn } from "./quota.ts";

export class KeyApplier {
  readonly #dependencies: ApplierDependencies;
  readonly #events: ApplierEvents;
  readonly #quota: QuotaCheck;

  constructor(dependencies: ApplierDependencies, events: ApplierEvents, quota: QuotaCheck) {
    this.#dependencies = dependencies;
    this.#events = events;
    this.#quota = quota;
  }

  /** Applies a put that reads nothing from `db`, and therefore never has to pause. */
  putAtOnce(put: PutRequest, caller: Caller): Outcome {
    const fitsQuota = this.#checkPut(put, caller);
    const response = applyPut(this.#dependencies.store, put);
    return this.#quota.conclude(response, fitsQuota);
  }

  /** Applies any put. If the put needs the previous key-value, the task first waits for its page. */
  *put(put: PutRequest, caller: Caller): CooperativeTask<Outcome> {
    const { store } = this.#dependencies;
    const fitsQuota = this.#checkPut(put, caller);
    if (readsPreviousKeyValue(store, put)) yield* store.fetchKeyValue(put.key);
    const response = applyPut(store, put);
    return this.#quota.conclude(response, fitsQuota);
  }

  /** Applies a range request that is in the log. The reads of clients use `KeyReads` instead. */
  *range(range: RangeRequest, caller: Caller): CooperativeTask<Outcome> {
    const { store, auth } = this.#dependencies;
    auth.checks?.range(caller, range);
    const response = yield* applyRangeInSteps(store, range);
    return { kind: "response", response };
  }

  *deleteRange(
    request: DeleteRangeRequest,
    caller: Caller,
    id: RequestId,
  ): CooperativeTask<Outcome> {
    const { store, auth } = this.#dependencies;
    auth.checks?.deleteRange(caller, request);
    const prevKv = request.prevKv && this.#isAwaited(id);
    const response = yield* applyDeleteRangeInSteps(store, { ...request, prevKv });
    return { kind: "response", response };
  }

  *txn(txn: TxnRequest, caller: Caller, id: RequestId): CooperativeTask<Outcome> {
    const { store, auth, membership, ownVersion } = this.#dependencies;
    const fitsQuota = this.#quota.admit(costOfTxn(txn, membership));
    auth.checks?.txn(caller, txn);
    const response = yield* applyTxnInSteps(store, txn, ownVersion?.answers, this.#isAwaited(id));
    return this.#quota.conclude(response, fitsQuota);
  }

  /** Compacts the history. The old revisions are deleted from `db` in the background. */
  compact(request: CompactionRequest, isOfAutopilot: boolean): Outcome {
    const { response, finished } = applyCompaction(this.#dependencies.store, request);
    this.#events.onCompaction?.(request.revision, isOfAutopilot);
    return { kind: "response", response, finished };
  }

  /** Checks the NOSPACE alarm, then the permissions. Returns whether the put fits into the quota. */
  #checkPut(put: PutRequest, caller: Caller): boolean {
    const fitsQuota = this.#quota.admit(costOfPut(put));
    this.#dependencies.auth.checks?.put(caller, put);
    return fitsQuota;
  }

  /** Whether anybody will see the response. If not, its key-values need not be read. */
  #isAwaited(id: RequestId): boolean {
    return this.#dependencies.outcomes.isAwaited?.(id) ?? true;
  }
}
