/**
 * The logic of etcd's Lock service. Callers queue up as `candidates.ts` describes, and the oldest
 * candidate holds the lock until its key is deleted, by an unlock or by the end of its lease.
 */
import type { ResponseHeader } from "../../base/proto/generated/etcdserverpb/header.ts";
import {
  DeleteRangeRequest,
  type DeleteRangeResponse,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import type { CallContext } from "../member/contract.ts";
import { Candidates } from "./candidates.ts";
import { ConcurrencyError } from "./errors.ts";
import type { MemberCalls } from "./requests.ts";
import { callerLeaseOrNew } from "./session.ts";

export interface LockOptions {
  /** The name of the lock. The bytes must stay valid until the call has ended. */
  readonly name: Uint8Array;
  /** The caller's lease. With 0, a new lease is granted. */
  readonly lease: bigint;
}

export class Locks {
  readonly #member: MemberCalls;

  constructor(member: MemberCalls) {
    this.#member = member;
  }

  /**
   * Resolves when the caller holds the lock, with the key that it must pass to `unlock`. A call
   * with the lease of the current holder gets the lock at once, under the same key.
   *
   * If the caller cancels or the wait fails, the key is deleted, unless another call may have been
   * granted it.
   *
   * @throws ConcurrencyError `LOCK_SESSION_EXPIRED` if the key was deleted during the wait, for
   *   example because the lease ended. Errors of the requests to the member are passed on.
   */
  async lock(
    { name, lease }: LockOptions,
    context: CallContext,
  ): Promise<{ header: ResponseHeader; key: Uint8Array }> {
    const candidates = new Candidates(this.#member, name);
    const sessionLease = await callerLeaseOrNew(this.#member, lease, context);
    const candidate = await candidates.enter(sessionLease, undefined, context);

    const header = await candidates.waitForGrant(candidate, context);
    if (header === undefined) {
      throw new ConcurrencyError(
        "LOCK_SESSION_EXPIRED",
        "the key was deleted while the request waited",
      );
    }
    return { header, key: candidate.key };
  }

  /** Deletes a key. This succeeds whether the key holds the lock, waits for it, or does not exist. */
  unlock(key: Uint8Array, context: CallContext): Promise<DeleteRangeResponse> {
    return this.#member.writes.deleteRange({ ...DeleteRangeRequest.create(), key }, context);
  }
}
