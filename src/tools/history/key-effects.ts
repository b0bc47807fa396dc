/** What a request can do to one key, given the key's state before it. Conditions on other keys are unknown, so there can be several possibilities. */
import { compareBytes, equalBytes } from "../../base/bytes.js";
import type { Compare, PutRequest, RequestOp, TxnRequest } from "../../base/proto/generated/etcdserverpb/kv.js";
import type { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.js";
import { overlaps, spanOfKey, spanOfRange } from "./key-span.js";

/** A version of the key, as `db` has it. */
export interface KeyRow {
  readonly revision: number;
  /** The number of changes since the key was created; 0 for a deletion, like the create revision. */
  readonly version: number;
  readonly createRevision: number;
  readonly value: Uint8Array;
  readonly lease: bigint;
  readonly deleted: boolean;
}

/** The state of the key: a row, `missing` before it was first created, or `unknown`. */
export type KeyState = KeyRow | "missing" | "unknown";

export type KeyEffect = "nothing" | "delete" | PutRequest;

/** All effects that the request can have if it is not rejected. */
export function effectsOn(key: Uint8Array, request: InternalRaftRequest, state: KeyState): KeyEffect[] {
  if (request.put !== undefined) return [equalBytes(request.put.key, key) ? request.put : "nothing"];
  if (request.txn !== undefined) return effectsOfTxn(key, request.txn, state);
  const { deleteRange, leaseRevoke } = request;
  if (deleteRange !== undefined) return [deletion(key, deleteRange, state)].flat();
  if (leaseRevoke === undefined) return ["nothing"];
  if (state === "unknown") return ["nothing", "delete"];
  return [exists(state) && state.lease === leaseRevoke.ID ? "delete" : "nothing"];
}

function exists(state: KeyState): state is KeyRow {
  return typeof state !== "string" && !state.deleted;
}

function deletion(
  key: Uint8Array,
  range: { readonly key: Uint8Array; readonly rangeEnd: Uint8Array },
  state: KeyState,
): KeyEffect | KeyEffect[] {
  if (!overlaps(spanOfRange(range.key, range.rangeEnd), spanOfKey(key))) return "nothing";
  if (state === "unknown") return ["nothing", "delete"];
  return exists(state) ? "delete" : "nothing";
}

function effectsOfTxn(key: Uint8Array, txn: TxnRequest, state: KeyState): KeyEffect[] {
  const results = txn.compare.map((compare) => evaluate(key, compare, state));
  const canSucceed = !results.includes(false);
  const canFail = results.some((result) => result !== true);
  const effects = new Set<KeyEffect>();
  if (canSucceed) for (const effect of effectsOfBranch(key, txn.success, state)) effects.add(effect);
  if (canFail) for (const effect of effectsOfBranch(key, txn.failure, state)) effects.add(effect);
  return [...effects];
}

/** A transaction changes a key at most once: etcd rejects others. */
function effectsOfBranch(key: Uint8Array, operations: readonly RequestOp[], state: KeyState): KeyEffect[] {
  for (const { request } of operations) {
    let effects: KeyEffect[] = [];
    if (request?.$case === "requestPut" && equalBytes(request.value.key, key)) effects = [request.value];
    else if (request?.$case === "requestDeleteRange") effects = [deletion(key, request.value, state)].flat();
    else if (request?.$case === "requestTxn") effects = effectsOfTxn(key, request.value, state);
    if (effects.some((effect) => effect !== "nothing")) return effects;
  }
  return ["nothing"];
}

const [EQUAL, GREATER, LESS] = [0, 1, 2];

/** Undefined where it depends on other keys or on an unknown state. */
function evaluate(key: Uint8Array, compare: Compare, state: KeyState): boolean | undefined {
  const target = compare.targetUnion;
  if (state === "unknown" || compare.rangeEnd.length > 0 || !equalBytes(compare.key, key)) return undefined;
  const row = exists(state) ? state : undefined;
  let order: number;
  switch (target?.$case) {
    case "version":
      order = (row?.version ?? 0) - target.value;
      break;
    case "createRevision":
      order = (row?.createRevision ?? 0) - target.value;
      break;
    case "modRevision":
      order = (row?.revision ?? 0) - target.value;
      break;
    case "lease":
      order = Number((row?.lease ?? 0n) - target.value);
      break;
    case "value":
      if (row === undefined) return false; // a missing key has no value to compare with
      order = compareBytes(row.value, target.value);
      break;
    case undefined:
      return undefined;
  }
  if (compare.result === EQUAL) return order === 0;
  if (compare.result === GREATER) return order > 0;
  return compare.result === LESS ? order < 0 : order !== 0;
}
