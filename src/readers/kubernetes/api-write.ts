/**
 * Recognizes the transaction with which a Kubernetes API server writes, so that `walnut log` and
 * `walnut history` can describe and date it. The transaction puts or deletes one key, on the
 * condition that the key still has the mod revision that the API server has read. Its `failure`
 * branch at most reads.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import {
  Compare_CompareResult as CompareResult,
  type PutRequest,
  type TxnRequest,
} from "../../base/proto/generated/etcdserverpb/kv.ts";

export type ApiWrite =
  | { readonly verb: "create" | "update"; readonly key: Uint8Array; readonly put: PutRequest }
  | { readonly verb: "delete"; readonly key: Uint8Array };

/**
 * Returns the write in a transaction, or undefined if the transaction has another form. Other
 * clients use the same form, so only the key and the value show whether an API server has sent it.
 */
export function apiWriteOf({ compare, success, failure }: TxnRequest): ApiWrite | undefined {
  if (compare.length !== 1 || success.length !== 1) return undefined;
  if (failure.some(({ request }) => request?.$case !== "requestRange")) return undefined;

  const { key, rangeEnd, result, targetUnion: operand } = compare[0]!;
  if (operand?.$case !== "modRevision") return undefined;
  if (result !== CompareResult.EQUAL || rangeEnd.length > 0) return undefined;

  const { request } = success[0]!;
  if (request?.$case === "requestPut" && equalBytes(request.value.key, key)) {
    return { verb: operand.value === 0 ? "create" : "update", key, put: request.value };
  }
  if (request?.$case === "requestDeleteRange" && equalBytes(request.value.key, key)) {
    return request.value.rangeEnd.length === 0 ? { verb: "delete", key } : undefined;
  }
  return undefined;
}
