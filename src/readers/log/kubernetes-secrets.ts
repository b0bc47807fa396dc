/**
 * Masks the values in a request that hold credentials of Kubernetes, such as Secrets, before a
 * command such as `walnut wal dump` shows the request. The command shows values as they are stored,
 * and does not decode them, so such a value is replaced as a whole.
 *
 * Each function returns its argument itself if there is nothing to mask. Callers compare by
 * identity to learn whether anything has changed.
 */
import { MASK } from "../../base/display/mask.ts";
import { utf8FromText } from "../../base/binary/text.ts";
import type {
  Compare,
  PutRequest,
  RequestOp,
  TxnRequest,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import type { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { hasCredentials } from "../kubernetes/shown-value.ts";

/** The bytes that replace a secret value. */
export const SECRET_MASK: Uint8Array = utf8FromText(MASK);

/** Masks the values that a request puts or compares, also in nested transactions. */
export function withoutKubernetesSecrets(request: InternalRaftRequest): InternalRaftRequest {
  const put = request.put && maskPut(request.put);
  const txn = request.txn && maskTxn(request.txn);
  const isUnchanged = put === request.put && txn === request.txn;
  return isUnchanged ? request : { ...request, put, txn };
}

function maskPut(put: PutRequest): PutRequest {
  const isSecret = put.value.length > 0 && hasCredentials(put.key, put.value);
  return isSecret ? { ...put, value: SECRET_MASK } : put;
}

function maskTxn(txn: TxnRequest): TxnRequest {
  const masked = {
    compare: txn.compare.map(maskCompare),
    success: txn.success.map(maskOperation),
    failure: txn.failure.map(maskOperation),
  };
  const isUnchanged = (["compare", "success", "failure"] as const).every((list) =>
    masked[list].every((item, i) => item === txn[list][i]),
  );
  return isUnchanged ? txn : masked;
}

function maskCompare(compare: Compare): Compare {
  const target = compare.targetUnion;
  if (target?.$case !== "value" || !hasCredentials(compare.key, target.value)) return compare;
  return { ...compare, targetUnion: { $case: "value", value: SECRET_MASK } };
}

function maskOperation(operation: RequestOp): RequestOp {
  const { request } = operation;
  if (request?.$case === "requestPut") {
    const value = maskPut(request.value);
    return value === request.value ? operation : { request: { $case: "requestPut", value } };
  }
  if (request?.$case === "requestTxn") {
    const value = maskTxn(request.value);
    return value === request.value ? operation : { request: { $case: "requestTxn", value } };
  }
  return operation;
}
