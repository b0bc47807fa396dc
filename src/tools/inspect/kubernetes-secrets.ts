/**
 * Recognizes the values of Kubernetes Secrets, which are shown only on request.
 *
 * Kubernetes stores an object as protobuf behind `k8s\0` (an envelope that begins with apiVersion and kind), or as JSON that begins with them.
 */
import { MASK } from "../../base/mask.js";
import { latin1FromBytes, utf8FromText } from "../../base/text.js";
import type { Compare, PutRequest, RequestOp, TxnRequest } from "../../base/proto/generated/etcdserverpb/kv.js";
import type { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.js";

/** Replaces a secret value. */
export const SECRET_MASK: Uint8Array = utf8FromText(MASK);

/** Apiversion and kind are within these bytes. */
const HEAD_BYTES = 160;
const PROTOBUF_KIND = "\x12\x06Secret";
const JSON_KIND = /"kind":\s*"Secret"/;

/** Whether the value is an object that Kubernetes stored as protobuf, of any kind. */
export function isKubernetesObject(value: Uint8Array, start = 0): boolean {
  return value[start] === 0x6b && value[start + 1] === 0x38 && value[start + 2] === 0x73 && value[start + 3] === 0;
}

/** Whether the value is a Kubernetes Secret that is not encrypted. */
export function isKubernetesSecret(value: Uint8Array, start = 0, end = value.length): boolean {
  const first = value[start];
  if (end - start < 8) return false;
  if (first === 0x7b) return JSON_KIND.test(latin1FromBytes(value, start, Math.min(end, start + HEAD_BYTES)));
  if (!isKubernetesObject(value, start)) return false;
  return latin1FromBytes(value, start + 4, Math.min(end, start + HEAD_BYTES)).includes(PROTOBUF_KIND);
}

/** The request with the values of Secrets masked; the same request if it has none. */
export function withoutKubernetesSecrets(request: InternalRaftRequest): InternalRaftRequest {
  if (request.put !== undefined) return { ...request, put: maskPut(request.put) };
  if (request.txn !== undefined) return { ...request, txn: maskTxn(request.txn) };
  return request;
}

function maskPut(put: PutRequest): PutRequest {
  return isKubernetesSecret(put.value) ? { ...put, value: SECRET_MASK } : put;
}

function maskTxn({ compare, success, failure }: TxnRequest): TxnRequest {
  return {
    compare: compare.map(maskCompare),
    success: success.map(maskOperation),
    failure: failure.map(maskOperation),
  };
}

function maskCompare(compare: Compare): Compare {
  const target = compare.targetUnion;
  if (target?.$case !== "value" || !isKubernetesSecret(target.value)) return compare;
  return { ...compare, targetUnion: { $case: "value", value: SECRET_MASK } };
}

function maskOperation(operation: RequestOp): RequestOp {
  const { request } = operation;
  if (request?.$case === "requestPut") return { request: { $case: "requestPut", value: maskPut(request.value) } };
  if (request?.$case === "requestTxn") return { request: { $case: "requestTxn", value: maskTxn(request.value) } };
  return operation;
}
