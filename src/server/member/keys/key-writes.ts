/**
 * Serves the requests that change keys: it checks them, proposes them, and completes their
 * responses. A put or a transaction goes through these stages, any of which may reject it:
 *
 * 1. If there are prefix quotas, they admit the write (`quotas/`).
 * 2. If `db` is nearly full, autopilot's `QuotaGuard` may delay the write.
 * 3. The write must fit into the quota of `db`, as in etcd's `quotaKVServer`.
 * 4. The caller is identified, and the write is proposed. Every member checks the permissions when
 *    it applies the entry.
 *
 * Puts and transactions are hot paths, so they report to a `Receiver` instead of a promise. Their
 * stages are continued with `bind`: V8 would allocate the variables of a closure for every write,
 * even if the branch that creates the closure is not taken.
 */
import { ANONYMOUS, type Caller } from "../../auth/caller.ts";
import { isReadOnlyTxn } from "../../../storage/mvcc/requests/txn.ts";
import { type EntrySender, isShortAsciiName } from "../../../base/proto/fast/entry-header.ts";
import { encodePutEntry } from "../../../base/proto/fast/put.ts";
import { encodeTxnEntry } from "../../../base/proto/fast/txn.ts";
import type {
  CompactionRequest,
  CompactionResponse,
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  TxnRequest,
  TxnResponse,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { Access } from "../access/access.ts";
import { precheckedCallerOf } from "../access/permission-precheck.ts";
import type { CallContext, Receiver } from "../contract.ts";
import type { CurrentTables } from "../tables/current-tables.ts";
import type { KeyReads } from "./key-reads.ts";
import type { LoggedRequests } from "../log/logged-requests.ts";
import type { ProposalResult } from "../log/proposals.ts";
import { costOfPut, costOfTxn, rejectNestedPutsDuringAlarm } from "../tables/quota.ts";
import { settleReceiver } from "./receivers.ts";
import type { MaintenanceRequests } from "../maintenance/maintenance-requests.ts";
import type { EtcdPeers } from "../peers/etcd-peers.ts";
import { precheckTxn, type TxnPrecheckDependencies } from "./txn-precheck.ts";
import { skipsReadsOfTxns } from "../../../base/versions/patches.ts";
import type { PrefixQuotas } from "../quotas/prefix-quotas.ts";

export interface KeyWritesDependencies extends TxnPrecheckDependencies {
  readonly etcdPeers: EtcdPeers;
  readonly currentTables: CurrentTables;
  readonly access: Access;
  readonly loggedRequests: LoggedRequests;
  readonly keyReads: KeyReads;
  readonly maintenanceRequests: MaintenanceRequests;
  readonly prefixQuotas: PrefixQuotas | undefined;
}

export class KeyWrites {
  readonly #dependencies: KeyWritesDependencies;

  constructor(dependencies: KeyWritesDependencies) {
    this.#dependencies = dependencies;
  }

  put(request: PutRequest, context?: CallContext): Promise<PutResponse> {
    return new Promise((resolve, reject) =>
      this.putWithCallback(request, { resolve, reject }, context),
    );
  }

  /** Like `put`, without the cost of a promise. An error either goes to the receiver or is thrown. */
  putWithCallback(
    request: PutRequest,
    receiver: Receiver<PutResponse>,
    context?: CallContext,
  ): void {
    const { prefixQuotas } = this.#dependencies;
    if (prefixQuotas === undefined) {
      this.#putAfterAdmission(request, context, receiver);
    } else {
      const proceed = this.#putAfterAdmission.bind(this, request, context);
      prefixQuotas.admission.admit(request, context, receiver, proceed);
    }
  }

  /** Stage 2 of a put. */
  #putAfterAdmission(
    request: PutRequest,
    context: CallContext | undefined,
    receiver: Receiver<PutResponse>,
  ): void {
    const cost = costOfPut(request);
    if (this.#mustDelay(cost)) {
      this.#delay(cost, receiver, this.#proposePut.bind(this, request, cost, receiver, context));
    } else {
      this.#proposePut(request, cost, receiver, context);
    }
  }

  /** Stages 3 and 4 of a put. */
  #proposePut(
    request: PutRequest,
    cost: number,
    receiver: Receiver<PutResponse>,
    context: CallContext | undefined,
  ): void {
    const { currentTables, loggedRequests, access } = this.#dependencies;
    if (!currentTables.fitsQuota(cost)) {
      this.#rejectForQuota(receiver);
      return;
    }
    loggedRequests.assertAccepting();

    const caller = access.callerOf(context);
    const write = new PendingWrite(loggedRequests, receiver);
    const certificateName = loggedRequests.certificateNameOf(context);
    if (isFastEncodable(caller, certificateName)) {
      const id = loggedRequests.nextId();
      const entryData = encodePutEntry(id, request, senderOf(caller, certificateName));
      loggedRequests.proposeWithCallback("Put", id, entryData, write, context);
    } else {
      settleReceiver(write, loggedRequests.requestBy(caller, { put: request }, context));
    }
  }

  /** Proposes a deletion. No quota applies, so keys can be deleted even when `db` is full. */
  async deleteRange(
    request: DeleteRangeRequest,
    context?: CallContext,
  ): Promise<DeleteRangeResponse> {
    const { loggedRequests } = this.#dependencies;
    const caller = precheckedCallerOf(this.#dependencies, context, (checks, user) =>
      checks.deleteRange(user, request),
    );
    const { response } = await loggedRequests.requestBy(caller, { deleteRange: request }, context);
    return loggedRequests.withHeader(response as DeleteRangeResponse);
  }

  /** Runs a transaction. A read-only transaction is passed to `KeyReads`, and gets no log entry. */
  txn(request: TxnRequest, context?: CallContext): Promise<TxnResponse> {
    return new Promise((resolve, reject) =>
      this.txnWithCallback(request, undefined, { resolve, reject }, context),
    );
  }

  /**
   * Like `txn`, without the cost of a promise. An error either goes to the receiver or is thrown.
   *
   * @param encoded the bytes of the request, if the fast decoder `decodeTxn` has accepted them.
   *   They are copied into the entry, which saves encoding the request again.
   */
  txnWithCallback(
    request: TxnRequest,
    encoded: Uint8Array | undefined,
    receiver: Receiver<TxnResponse>,
    context?: CallContext,
  ): void {
    const { keyReads, prefixQuotas } = this.#dependencies;
    if (isReadOnlyTxn(request)) {
      settleReceiver(receiver, keyReads.txn(request, context));
    } else if (prefixQuotas === undefined) {
      this.#txnAfterAdmission(request, encoded, context, receiver);
    } else {
      const proceed = this.#txnAfterAdmission.bind(this, request, encoded, context);
      prefixQuotas.admission.admit(request, context, receiver, proceed);
    }
  }

  /** Stage 2 of a transaction. */
  #txnAfterAdmission(
    request: TxnRequest,
    encoded: Uint8Array | undefined,
    context: CallContext | undefined,
    receiver: Receiver<TxnResponse>,
  ): void {
    const cost = costOfTxn(request);
    if (this.#mustDelay(cost)) {
      const proceed = this.#proposeTxn.bind(this, request, encoded, cost, receiver, context);
      this.#delay(cost, receiver, proceed);
    } else {
      this.#proposeTxn(request, encoded, cost, receiver, context);
    }
  }

  /** Stages 3 and 4 of a transaction. */
  #proposeTxn(
    request: TxnRequest,
    encoded: Uint8Array | undefined,
    cost: number,
    receiver: Receiver<TxnResponse>,
    context: CallContext | undefined,
  ): void {
    const { currentTables, loggedRequests, access, etcdPeers } = this.#dependencies;
    rejectNestedPutsDuringAlarm(request, currentTables.tables.alarms);
    if (!currentTables.fitsQuota(cost)) {
      this.#rejectForQuota(receiver);
      return;
    }
    loggedRequests.assertAccepting();

    // Some releases of etcd apply transactions that Walnut rejects. See `txn-precheck.ts`.
    const needsPrecheck = etcdPeers.some(skipsReadsOfTxns);
    const caller = needsPrecheck
      ? precheckTxn(this.#dependencies, request, context)
      : access.callerOf(context);

    const write = new PendingWrite(loggedRequests, receiver);
    const certificateName = loggedRequests.certificateNameOf(context);
    if (encoded !== undefined && isFastEncodable(caller, certificateName)) {
      const id = loggedRequests.nextId();
      const entryData = encodeTxnEntry(id, encoded, senderOf(caller, certificateName));
      loggedRequests.proposeWithCallback("Txn", id, entryData, write, context);
    } else {
      settleReceiver(write, loggedRequests.requestBy(caller, { txn: request }, context));
    }
  }

  /** Raises the NOSPACE alarm, and then rejects the write. */
  #rejectForQuota(receiver: Pick<Receiver<never>, "reject">): void {
    this.#dependencies.maintenanceRequests
      .rejectForQuota()
      .catch((error: unknown) => receiver.reject(error));
  }

  #mustDelay(cost: number): boolean {
    const { quotaGuard } = this.#dependencies.currentTables;
    return quotaGuard !== undefined && cost > 0 && quotaGuard.mustDelay(cost);
  }

  /** Calls `proceed` when the quota guard lets the write go on. An exception goes to the receiver. */
  #delay(cost: number, receiver: Pick<Receiver<never>, "reject">, proceed: () => void): void {
    this.#dependencies.currentTables.quotaGuard!.delay(cost, () => {
      try {
        proceed();
      } catch (error) {
        receiver.reject(error);
      }
    });
  }

  /** Compacts the history. A `physical` request also waits until the old revisions have left `db`. */
  async compact(request: CompactionRequest, context?: CallContext): Promise<CompactionResponse> {
    const { loggedRequests, currentTables } = this.#dependencies;
    const { finished } = await loggedRequests.requestOf({ compaction: request }, context);
    if (request.physical) {
      await finished;
      // Without this commit, a crash could bring the old revisions back, and change the hashes.
      await currentTables.tables.backend.commitNow();
    }
    return { header: loggedRequests.header() };
  }
}

/**
 * Whether the fast encoders can write the sender into an entry. The caller must be known already,
 * and the sender's name, if there is one, must be short and ASCII.
 */
function isFastEncodable(
  caller: Caller | Promise<Caller>,
  certificateName: string | undefined,
): caller is Caller {
  if (caller instanceof Promise) return false;
  if (caller !== ANONYMOUS) return isShortAsciiName(caller.username);
  return certificateName === undefined || isShortAsciiName(certificateName);
}

/** Returns who is named in the header of an entry: the user, or else the client's certificate. */
function senderOf(caller: Caller, certificateName: string | undefined): EntrySender | undefined {
  return caller === ANONYMOUS ? certificateName : caller;
}

/**
 * Waits for the outcome of a proposed write, and completes the header of its response. It lives
 * until the log is durable, and one object needs less memory than the closures of a promise.
 */
class PendingWrite<Response extends PutResponse | TxnResponse> implements Receiver<ProposalResult> {
  readonly #requests: LoggedRequests;
  readonly #receiver: Receiver<Response>;

  constructor(requests: LoggedRequests, receiver: Receiver<Response>) {
    this.#requests = requests;
    this.#receiver = receiver;
  }

  resolve({ response }: ProposalResult): void {
    this.#receiver.resolve(this.#requests.withHeader(response as Response));
  }

  reject(error: unknown): void {
    this.#receiver.reject(error);
  }
}
