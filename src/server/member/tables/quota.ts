/**
 * Estimates the _cost_ of a request: the bytes that it adds to `db`. The estimate is etcd's
 * (`costPut`, `costTxn`), so that all members of a mixed cluster reject requests at the same size.
 *
 * The cost is compared with the quota twice: by the member that receives the request, before it
 * proposes the request, and by every member when it applies the entry (`QuotaCheck`).
 */
import type {
  PutRequest,
  RequestOp,
  TxnRequest,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { AlarmType } from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import { clusterBehaviour } from "../../../base/versions/cluster.ts";
import type { Alarms } from "../../alarm/alarms.ts";
import { RequestError } from "../errors.ts";

/** Estimated size of a key's metadata, in addition to key and value. */
const KEY_OVERHEAD_BYTES = 256;

/** Estimated size of a lease, in bytes. */
export const COST_OF_LEASE = 64;

/**
 * With this hook, autopilot keeps `db` within its quota without the alarm. The methods are called
 * in the middle of the member's work, and must not throw.
 */
export interface QuotaGuard {
  /** Whether a write that this member has received must wait before it is proposed. */
  mustDelay(cost: number): boolean;
  /** Holds such a write back. Calls `proceed` once, when the write may go on. */
  delay(cost: number, proceed: () => void): void;
  /** Whether a request may bring `db` to this size, which is above the quota, without an alarm. */
  allowsOverrun(dbBytes: number): boolean;
  /** `db` is about to be committed, which changes its sizes. */
  onCommit(): void;
}

/** The part of `Membership` that the cost of a transaction depends on. */
interface Cluster {
  readonly clusterVersion: string | undefined;
}

/** Whether a request of this cost fits. A cost of 0 always fits, even if `db` is over its quota. */
export function fitsQuota(cost: number, dbBytes: number, quotaBytes: number | undefined): boolean {
  return cost === 0 || quotaBytes === undefined || dbBytes + cost < quotaBytes;
}

export function costOfPut(request: PutRequest): number {
  return KEY_OVERHEAD_BYTES + request.key.length + request.value.length;
}

/**
 * Returns the cost of the more expensive branch, which is 0 for a transaction without puts.
 *
 * @param cluster the cluster that applies the transaction. In a cluster of version 3.5, nested
 *   transactions cost nothing. Omit it for the check before the proposal, where they always count.
 */
export function costOfTxn(request: TxnRequest, cluster?: Cluster): number {
  return Math.max(costOfBranch(request.success, cluster), costOfBranch(request.failure, cluster));
}

function costOfBranch(operations: readonly RequestOp[], cluster: Cluster | undefined): number {
  let cost = 0;
  for (const { request } of operations) {
    if (request?.$case === "requestPut") {
      cost += costOfPut(request.value);
    } else if (request?.$case === "requestTxn" && chargesNestedTxns(cluster)) {
      cost += costOfTxn(request.value, cluster);
    }
  }
  return cost;
}

function chargesNestedTxns(cluster: Cluster | undefined): boolean {
  return cluster === undefined || clusterBehaviour(cluster.clusterVersion).chargesNestedTxns;
}

/**
 * Keeps a transaction whose puts are all nested out of the log during the NOSPACE alarm. Some patch
 * releases of etcd would apply it and others would reject it, so the members' data would diverge.
 *
 * @throws RequestError `SERVER_NO_SPACE`
 */
export function rejectNestedPutsDuringAlarm(
  request: TxnRequest,
  alarms: Pick<Alarms, "has">,
): void {
  if (!alarms.has(AlarmType.NOSPACE)) return;
  // Version 3.5 charges nothing for nested transactions, so its cost shows only top-level puts.
  const hasTopLevelPut = costOfTxn(request, { clusterVersion: "3.5.0" }) > 0;
  if (!hasTopLevelPut && costOfTxn(request) > 0) throw noSpaceAlarmError();
}

/** The error for a request that would add data during the NOSPACE alarm. */
export function noSpaceAlarmError(): RequestError {
  return new RequestError(
    "SERVER_NO_SPACE",
    "the NOSPACE alarm is active: compact, defragment, then disarm it",
  );
}

/** The error for a request that does not fit into the quota. */
export function quotaReachedError(quotaBytes: number | undefined): RequestError {
  return new RequestError("SERVER_NO_SPACE", `db has reached its quota of ${quotaBytes} bytes`);
}
