/**
 * The transactions that `walnut import` sends. They touch only the keys in the import's plan
 * (`plan.ts`), so the user needs no permission for other keys.
 */
import { EMPTY_BYTES } from "../../base/binary/bytes.ts";
import {
  type Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  RangeRequest,
  type RequestOp,
  type TxnRequest,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { Client } from "../../client/client.ts";
import type { Change, ClusterState } from "./plan.ts";

/** A range request with all fields at their defaults. */
const PLAIN_RANGE = RangeRequest.create();

/** The part of a client that sends transactions. */
export type TxnClient = Pick<Client, "txn">;

export interface ReadResult extends ClusterState {
  /** The key-value of each requested key, in order. Undefined for a key that did not exist. */
  readonly keyValues: readonly (KeyValue | undefined)[];
}

/**
 * Reads single keys in one transaction, so that all are read at the same revision.
 *
 * @param revision the revision to read, or 0 for the newest
 */
export async function readKeys(
  client: TxnClient,
  keys: readonly { key: Uint8Array }[],
  revision = 0,
): Promise<ReadResult> {
  const success = keys.map(({ key }): RequestOp => ({
    request: { $case: "requestRange", value: { ...PLAIN_RANGE, key, revision } },
  }));
  const { header, responses } = await client.txn({ compare: [], success, failure: [] });
  const keyValues = responses.map(({ response }) =>
    response?.$case === "responseRange" ? response.value.kvs[0] : undefined,
  );
  return { keyValues, clusterId: header?.clusterId ?? 0n, revision: header?.revision ?? 0 };
}

/** Returns the comparison that a key has this mod revision. A missing key has mod revision 0. */
export function hasModRevision(key: Uint8Array, modRevision: number): Compare {
  return {
    result: Compare_CompareResult.EQUAL,
    target: Compare_CompareTarget.MOD,
    key,
    rangeEnd: EMPTY_BYTES,
    targetUnion: { $case: "modRevision", value: modRevision },
  };
}

/**
 * Returns a transaction that writes all keys if none has changed since the plan was made, and
 * otherwise writes nothing.
 */
export function guardedWrite(changes: readonly Change[]): TxnRequest {
  return {
    compare: changes.map(({ key, modRevision }) => hasModRevision(key, modRevision)),
    success: changes.map(writeOperationOf),
    failure: [],
  };
}

/** Returns a put of the source's value, `after`, or a deletion if the source lacks the key. */
function writeOperationOf({ key, after: value }: Change): RequestOp {
  if (value === undefined) {
    const deletion = { key, rangeEnd: EMPTY_BYTES, prevKv: false };
    return { request: { $case: "requestDeleteRange", value: deletion } };
  }
  const put = { key, value, lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false };
  return { request: { $case: "requestPut", value: put } };
}
