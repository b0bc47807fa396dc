/** The walk through a transaction: which writes a request makes, and what they do to one key. */
import { hasKey } from "../../base/key-ranges.js";
import { equalBytes } from "../../base/binary/bytes.js";
import type { DeleteRangeRequest, PutRequest, TxnRequest } from "../../base/proto/generated/etcdserverpb/kv.js";
import type { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.js";
import { evaluateAll, UNKNOWN_KEY, type FactsOf, type KeyFacts, type Truth } from "./compares.js";

/** The parts of a request that can change keys. */
export type KeyRequest = Partial<Pick<InternalRaftRequest, "put" | "deleteRange" | "txn" | "leaseRevoke">>;
/** A put or a deletion. */
export type Write = PutRequest | DeleteRangeRequest;
/** What a request does to one key. */
export type KeyEffect = "nothing" | "delete" | PutRequest;

/** Whether a transaction succeeds. It is asked for each one that the walk reaches; where it does not know, the walk takes both branches. */
type Decide = (txn: TxnRequest) => Truth;

/** What a walk has passed. */
export interface Path {
  readonly writes: Write[];
  /** Whether a read names a revision. If that is compacted or in the future, the whole request fails. */
  readsAtRevision: boolean;
  /** For the key that the walk follows: each write that can be its last one, and undefined if it can be left alone. */
  lastWrites: readonly (Write | undefined)[];
}

const UNTOUCHED = [undefined];

/** Tells a put from a deletion. */
export const isPut = (write: object): write is PutRequest => "value" in write;

/** Walks through a request, by default through all of its branches. @param key a key to follow */
export function pathOf({ put, deleteRange, txn }: KeyRequest, decide?: Decide, key?: Uint8Array): Path {
  const path: Path = { writes: [], readsAtRevision: false, lastWrites: UNTOUCHED };
  const single = put ?? deleteRange;
  if (single !== undefined) addWrite(path, single, key);
  else if (txn !== undefined) walk(path, txn, decide?.(txn), decide, key);
  return path;
}

/** All effects that a request can have on a key, unless permissions or an alarm reject it. Nothing is known of other keys, or of leases. */
export function effectsOn(key: Uint8Array, request: KeyRequest, facts: KeyFacts): KeyEffect[] {
  const { put } = request;
  // A plain put needs no walk, and the history of one key can have thousands.
  if (put?.lease === 0n && !put.ignoreValue && !put.ignoreLease) return [touches(put, key) ? put : "nothing"];
  const revoked = request.leaseRevoke?.ID ?? 0n;
  if (revoked !== 0n && facts.lease === undefined) return ["nothing", "delete"];
  if (revoked !== 0n) return [facts.lease === revoked ? "delete" : "nothing"];
  const factsOf: FactsOf = (other) => (equalBytes(other, key) ? facts : UNKNOWN_KEY);
  const path = pathOf(request, ({ compare }) => evaluateAll(compare, factsOf), key);
  const effects: KeyEffect[] = mayFail(path, factsOf) ? ["nothing"] : [];
  for (const write of path.lastWrites) {
    if (write === undefined || isPut(write)) effects.push(write ?? "nothing");
    else {
      if (facts.exists !== true) effects.push("nothing");
      // A transaction can delete a key that it has just created.
      if (facts.exists !== false || path.writes.some((each) => isPut(each) && touches(each, key)))
        effects.push("delete");
    }
  }
  return effects.length === 1 ? effects : [...new Set(effects)];
}

/** An ID that the server has chosen is new. It begins with the same 16 bits of the member as that of the request, without the sign. */
export function isGeneratedLease(lease: bigint, requestId: bigint): boolean {
  return lease >> 48n !== 0n && lease >> 48n === BigInt.asUintN(63, requestId) >> 48n;
}

function walk(path: Path, txn: TxnRequest, succeeds: Truth, decide?: Decide, key?: Uint8Array): void {
  const before = path.lastWrites;
  for (const { request } of succeeds === false ? txn.failure : txn.success) {
    if (request?.$case === "requestTxn") walk(path, request.value, decide?.(request.value), decide, key);
    else if (request?.$case === "requestRange") path.readsAtRevision ||= request.value.revision !== 0;
    else if (request !== undefined) addWrite(path, request.value, key);
  }
  if (succeeds !== undefined) return;
  const afterSuccess = path.lastWrites;
  path.lastWrites = before;
  walk(path, txn, false, decide, key);
  if (path.lastWrites !== afterSuccess) path.lastWrites = [...new Set([...afterSuccess, ...path.lastWrites])];
}

function addWrite(path: Path, write: Write, key: Uint8Array | undefined): void {
  path.writes.push(write);
  if (key !== undefined && touches(write, key)) path.lastWrites = [write];
}

function touches(write: Write, key: Uint8Array): boolean {
  return isPut(write) ? equalBytes(write.key, key) : hasKey(write, key);
}

/** A put fails if its lease has ended, or if it keeps the value or lease of a key that is missing. */
function mayFail({ writes, readsAtRevision }: Path, factsOf: FactsOf): boolean {
  const mayBeMissing = (key: Uint8Array): boolean =>
    factsOf(key).exists !== true || writes.some((each) => !isPut(each) && hasKey(each, key));
  const mayBeRefused = ({ key, lease, ignoreValue, ignoreLease }: PutRequest): boolean =>
    lease !== 0n || ((ignoreValue || ignoreLease) && mayBeMissing(key));
  return readsAtRevision || writes.some((write) => isPut(write) && mayBeRefused(write));
}
