/**
 * Locks: the oldest candidate owns the lock (see `candidates.ts`) until its key is deleted by an unlock or by the end
 * of its lease.
 */
import type { ResponseHeader } from "../../base/proto/generated/etcdserverpb/header.js";
import { DeleteRangeRequest, type DeleteRangeResponse } from "../../base/proto/generated/etcdserverpb/kv.js";
import type { CallContext } from "../member/contract.js";
import { canceled } from "../member/errors.js";
import { Candidates, cleanUp } from "./candidates.js";
import { ConcurrencyError } from "./errors.js";
import { GrantedKeys } from "./granted-keys.js";
import { getKey, type Requests } from "./requests.js";
import { callerLeaseOrNew } from "./session.js";

/** The bytes must stay valid until the call has ended. */
export interface LockOptions {
  readonly name: Uint8Array;
  /** 0 grants a new lease. */
  readonly lease: bigint;
}

export class Locks {
  readonly #member: Requests;
  readonly #granted: GrantedKeys;

  constructor(member: Requests, granted = new GrantedKeys()) {
    this.#granted = granted;
    this.#member = member;
  }

  /**
   * Resolves when the caller owns the lock. The current owner gets it again, under the same key. When the caller
   * cancels or the wait fails, its key is removed, if the member can still do so.
   *
   * @throws ConcurrencyError `LOCK_SESSION_EXPIRED` when the lease ended first, and any error of its requests
   */
  async lock({ name, lease }: LockOptions, context: CallContext): Promise<{ header: ResponseHeader; key: Uint8Array }> {
    const candidates = new Candidates(this.#member, name);
    const session = await callerLeaseOrNew(this.#member, lease, context);
    const entry = await candidates.enter(session, new Uint8Array(0), context, true);
    const { candidate, isFirst, before } = entry;
    const { key } = candidate;
    if (isFirst === true && (before !== undefined || !isCanceled(context))) {
      const isOwn = await candidates.takeOver(entry, this.#granted, context);
      return isOwn ? { header: entry.header, key } : this.lock({ name, lease }, context);
    }
    try {
      if (isCanceled(context)) throw canceled();
      await candidates.waitUntilFirst(candidate, context);
      const { header, kvs } = await this.#member.reads.range(getKey(key), context);
      if (isCanceled(context)) throw canceled();
      const exists = kvs[0]?.createRevision === candidate.revision;
      if (!exists || !(await candidates.takeOver(entry, this.#granted, context))) {
        throw new ConcurrencyError("LOCK_SESSION_EXPIRED", "the key was deleted while the request waited");
      }
      return { header: header!, key };
    } catch (error) {
      if (!this.#granted.has(candidate.revision)) await cleanUp(this.#member, key, entry.modRevision, context);
      throw error;
    }
  }

  /** Deletes a key, whether it owns the lock, waits for it or does not exist. */
  unlock(key: Uint8Array, context: CallContext): Promise<DeleteRangeResponse> {
    return this.#member.writes.deleteRange({ ...DeleteRangeRequest.create(), key }, context);
  }
}

export const isCanceled = ({ signal }: CallContext): boolean => signal?.aborted === true;
