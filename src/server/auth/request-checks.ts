/**
 * Checks that a caller has the permissions for a request: to read the keys that the request
 * compares or reads, and to write the keys that it changes. Both branches of a transaction are
 * checked, whichever will run.
 *
 * Patch releases of etcd have added three rules, and each has a test here:
 *
 * - A nested transaction is checked like the outer transaction, including its compares (3.5.28).
 * - A put or a deletion that returns the previous key-value also needs permission to read it, in a
 *   transaction as well (3.5.30).
 * - A put that attaches a key to a lease needs permission to write all keys of that lease, because
 *   revoking the lease deletes them. This holds in a transaction as well (3.5.30).
 */
import { EMPTY_BYTES } from "../../base/binary/bytes.ts";
import type { ImmutableKeySet } from "../../base/collections/byte-heap.ts";
import { latin1FromBytes } from "../../base/binary/text.ts";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  type RequestOp,
  type TxnRequest,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import type { AuthTables } from "./auth-tables.ts";
import type { Caller } from "./caller.ts";
import { DeniedError, type Access, type RequiredPermission } from "./errors.ts";

/** What the checks need to know about the keys that are attached to leases. */
export interface LeaseKeys {
  /** Returns a key of the lease that is not in `set`. Undefined if there is none, or no such lease. */
  maybeKeyOutside(lease: bigint, set: ImmutableKeySet): Uint8Array | undefined;
}

type Tables = Pick<AuthTables, "assertPermission" | "isAdmin" | "permittedKeys">;

/** Each public method checks one kind of request, and throws `AuthError` if it is not permitted. */
export class RequestChecks {
  readonly #tables: Tables;
  readonly #leases: LeaseKeys;

  constructor(tables: Tables, leases: LeaseKeys) {
    this.#tables = tables;
    this.#leases = leases;
  }

  range(caller: Caller, { key, rangeEnd }: Pick<RangeRequest, "key" | "rangeEnd">): void {
    this.#tables.assertPermission("read", caller, key, rangeEnd);
  }

  put(caller: Caller, request: PutRequest): void {
    this.#checkAndExplain((checks) => checks.#checkPut(caller, request));
  }

  deleteRange(caller: Caller, request: DeleteRangeRequest): void {
    this.#checkAndExplain((checks) => checks.#checkDeleteRange(caller, request));
  }

  txn(caller: Caller, request: TxnRequest): void {
    this.#checkAndExplain((checks) => checks.#checkTxn(caller, request), request);
  }

  /**
   * Runs a check. If a permission is missing, the error lists all permissions that the request
   * needs, so that the operator does not have to discover them one denial at a time.
   *
   * @param txn the request, if it is a transaction
   */
  #checkAndExplain(check: (checks: RequestChecks) => void, txn?: TxnRequest): void {
    try {
      check(this);
    } catch (error) {
      if (!(error instanceof DeniedError)) throw error;
      const needs = [...error.needs, ...this.#listRequiredPermissions(check)];
      const prefix = txn && maybeLockPrefix(txn);
      throw new DeniedError(
        error.user,
        prefix === undefined ? needs : needs.map((need) => widenToLockPrefix(need, prefix)),
      );
    }
  }

  /**
   * Returns all permissions that a check asks for. It runs the check again, against tables that
   * record each permission and deny none.
   */
  #listRequiredPermissions(check: (checks: RequestChecks) => void): RequiredPermission[] {
    const needs: RequiredPermission[] = [];
    const recordingTables: Tables = {
      assertPermission: (access, _caller, key, rangeEnd) => {
        needs.push({ access, key: latin1FromBytes(key), rangeEnd: latin1FromBytes(rangeEnd) });
      },
      permittedKeys: (access, caller) => this.#tables.permittedKeys(access, caller),
      // The check of an administrator skips the keys of leases, of which there may be millions.
      isAdmin: () => true,
    };
    check(new RequestChecks(recordingTables, this.#leases));
    return needs;
  }

  #checkPut(caller: Caller, { key, lease, prevKv }: PutRequest): void {
    this.#tables.assertPermission("write", caller, key, EMPTY_BYTES);
    if (lease !== 0n) this.leaseWrite(caller, lease);
    if (prevKv) this.#tables.assertPermission("read", caller, key, EMPTY_BYTES);
  }

  #checkDeleteRange(caller: Caller, { key, rangeEnd, prevKv }: DeleteRangeRequest): void {
    this.#tables.assertPermission("write", caller, key, rangeEnd);
    if (prevKv) this.#tables.assertPermission("read", caller, key, rangeEnd);
  }

  #checkTxn(caller: Caller, { compare, success, failure }: TxnRequest): void {
    for (const { key, rangeEnd } of compare) {
      this.#tables.assertPermission("read", caller, key, rangeEnd);
    }
    for (const operation of success) this.#checkOperation(caller, operation);
    for (const operation of failure) this.#checkOperation(caller, operation);
  }

  #checkOperation(caller: Caller, { request }: RequestOp): void {
    switch (request?.$case) {
      case "requestRange":
        this.range(caller, request.value);
        return;
      case "requestPut":
        this.#checkPut(caller, request.value);
        return;
      case "requestDeleteRange":
        this.#checkDeleteRange(caller, request.value);
        return;
      case "requestTxn":
        this.#checkTxn(caller, request.value);
        return;
      case undefined:
    }
  }

  /**
   * Checks a call that revokes or renews a lease, or attaches a key to it: the caller must be
   * allowed to write all keys of the lease.
   */
  leaseWrite(caller: Caller, lease: bigint): void {
    this.#checkKeysOfLease("write", caller, lease);
  }

  /**
   * Checks a call that asks for the keys of a lease, or whether it exists: the caller must be
   * allowed to read all keys of the lease.
   */
  leaseRead(caller: Caller, lease: bigint): void {
    this.#checkKeysOfLease("read", caller, lease);
  }

  #checkKeysOfLease(access: Access, caller: Caller, lease: bigint): void {
    if (this.#tables.isAdmin(caller)) return;
    // If any key is not permitted, checking that key throws the right error.
    const key = this.#leases.maybeKeyOutside(lease, this.#tables.permittedKeys(access, caller));
    if (key !== undefined) this.#tables.assertPermission(access, caller, key, EMPTY_BYTES);
  }
}

/**
 * Recognizes the transaction with which a client enters the queue of a lock or an election, and
 * returns the queue's prefix `NAME/`. That transaction creates the key `NAME/LEASE` if it is
 * missing, and reads it otherwise.
 */
function maybeLockPrefix({ compare, success, failure }: TxnRequest): string | undefined {
  const put = success[0]?.request;
  const read = failure[0]?.request;
  if (compare.length !== 1 || put?.$case !== "requestPut" || read?.$case !== "requestRange") {
    return undefined;
  }

  const condition = compare[0]!;
  const requiresMissingKey =
    condition.target === Compare_CompareTarget.CREATE &&
    condition.result === Compare_CompareResult.EQUAL &&
    condition.targetUnion?.value === 0;
  const key = latin1FromBytes(put.value.key);
  const usesOneKey = [condition, read.value].every(
    (range) => range.rangeEnd.length === 0 && latin1FromBytes(range.key) === key,
  );
  if (!requiresMissingKey || !usesOneKey || put.value.lease === 0n) return undefined;

  const leaseText = put.value.lease.toString(16);
  if (!key.endsWith(`/${leaseText}`)) return undefined;
  // An empty name does not count, because `/` is the prefix of most keys.
  const prefix = key.slice(0, -leaseText.length);
  return prefix === "/" ? undefined : prefix;
}

/**
 * Replaces the need for one key of a lock's queue by the need for the whole queue. A permission for
 * the key alone would not help the next call, which has another lease.
 */
function widenToLockPrefix(need: RequiredPermission, prefix: string): RequiredPermission {
  const isKeyOfQueue = need.rangeEnd === "" && need.key.startsWith(prefix);
  if (!isKeyOfQueue) return need;
  // "0" is the character after "/".
  return { access: need.access, key: prefix, rangeEnd: `${prefix.slice(0, -1)}0` };
}
