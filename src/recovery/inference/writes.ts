/**
 * Infers what a logged request did to one key, without applying it.
 *
 * The log has requests, but not their results. What a transaction did depends on the keys before
 * it, and a tool may know those keys only in part: `db` may be damaged, or the history compacted.
 * So this file lists every effect that the request can have had, given what is known. `compares.ts`
 * rules out the branches that cannot have been taken.
 *
 * These two files never guess: a result of true or false is what the server's code in
 * `storage/mvcc` would have found. Each caller decides how to treat an unknown result.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { hasKey } from "../../base/key-ranges.ts";
import type { PutRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { isPut, pathOf, touches, type KeyRequest, type Path } from "../../base/proto/txn-walk.ts";
import { evaluateAll, UNKNOWN_KEY, type FactsOf, type KeyFacts } from "./compares.ts";

/** What a request does to one key: it leaves the key alone, deletes it, or applies this put. */
export type KeyEffect = "nothing" | "delete" | PutRequest;

/**
 * Lists all effects that a request can have on a key, each effect once. It assumes that neither
 * permissions nor an alarm reject the request. Other keys and all leases count as unknown.
 *
 * @param facts what is known about the key before the request
 */
export function effectsOn(key: Uint8Array, request: KeyRequest, facts: KeyFacts): KeyEffect[] {
  // A plain put cannot fail, so it needs no walk.
  const { put } = request;
  if (put?.lease === 0n && !put.ignoreValue && !put.ignoreLease) {
    return [touches(put, key) ? put : "nothing"];
  }

  // The revocation of a lease deletes the keys that are attached to it.
  const revokedLease = request.leaseRevoke?.ID ?? 0n;
  if (revokedLease !== 0n) {
    if (facts.lease === undefined) return ["nothing", "delete"];
    return [facts.lease === revokedLease ? "delete" : "nothing"];
  }

  // Walk through every branch that the request may have taken.
  const factsOf: FactsOf = (wantedKey) => (equalBytes(wantedKey, key) ? facts : UNKNOWN_KEY);
  const path = pathOf(request, (txn) => evaluateAll(txn.compare, factsOf), key);

  // Each write that can be the last one to the key gives an effect.
  const effects: KeyEffect[] = mayFail(path, factsOf) ? ["nothing"] : [];
  for (const write of path.lastWrites) {
    if (write === undefined) {
      effects.push("nothing");
    } else if (isPut(write)) {
      effects.push(write);
    } else {
      if (facts.exists !== true) effects.push("nothing");
      // A transaction can delete a key that it has just created.
      if (facts.exists !== false || hasPutOf(path, key)) effects.push("delete");
    }
  }
  return effects.length === 1 ? effects : [...new Set(effects)];
}

/**
 * Whether the server has chosen the ID in a lease grant, so that no such lease existed before. A
 * chosen ID begins with the same 16 bits of the member's ID as the ID of the request does, except
 * that its sign bit is cleared.
 */
export function isGeneratedLease(lease: bigint, requestId: bigint): boolean {
  const memberBits = lease >> 48n;
  return memberBits !== 0n && memberBits === BigInt.asUintN(63, requestId) >> 48n;
}

function hasPutOf({ writes }: Path, key: Uint8Array): boolean {
  return writes.some((write) => isPut(write) && touches(write, key));
}

/**
 * Whether the whole request can fail. A read fails if its revision is compacted or in the future. A
 * put fails if its lease has ended, or if it keeps the value or the lease of a missing key.
 */
function mayFail({ writes, readsAtRevision }: Path, factsOf: FactsOf): boolean {
  const mayBeMissing = (key: Uint8Array): boolean =>
    factsOf(key).exists !== true || writes.some((write) => !isPut(write) && hasKey(write, key));
  const mayBeRejected = ({ key, lease, ignoreValue, ignoreLease }: PutRequest): boolean =>
    lease !== 0n || ((ignoreValue || ignoreLease) && mayBeMissing(key));
  return readsAtRevision || writes.some((write) => isPut(write) && mayBeRejected(write));
}
