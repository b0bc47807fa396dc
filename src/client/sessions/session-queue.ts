/**
 * The queue behind a lock or an election. Each session (a lease that its client keeps renewing) in
 * the queue has the key `NAME/LEASE`, with its lease ID in hexadecimal. The key that was created
 * first is at the head, and its session holds the lock, or leads. An election stores a value in the
 * key, and a mutex does not.
 *
 * etcd's clients use the same keys, so they can wait in the same queue. As in their `waitDeletes`,
 * each session watches only the key directly before its own, so that a deletion wakes one session
 * and not all of them.
 *
 * This file waits for the head. `session-key.ts` creates the key, and decides when it is removed.
 */
import { concatBytes, equalBytes } from "../../base/binary/bytes.ts";
import { utf8FromText } from "../../base/binary/text.ts";
import type { Compare, RangeResponse } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { SessionError } from "../errors.ts";
import { nextChange } from "./key-changes.ts";
import {
  isCreatedAt,
  type JoinResult,
  ownAndPreviousRequest,
  updateRequest,
} from "./queue-requests.ts";
import { retryDuringOutage, throwIfUnreachable } from "../retries.ts";
import { type QueueSession, NEVER_CREATED, SessionKey } from "./session-key.ts";
import { monotonicNow, unlessAborted, withAnySignal, within } from "../timers.ts";

/**
 * How long a call that has not reached the head delays its result, so that its key is removed
 * first. After this time, the removal continues in the background.
 */
export const LEAVE_WAIT_MS = 1_000;

/** Options of a call that waits without a timeout. */
export interface WaitOptions {
  /** Ends the wait. */
  readonly signal?: AbortSignal | undefined;
}

/** What a call is waiting for. A caller with a timeout uses this to explain the timeout. */
export type Obstacle =
  /** The server has not responded yet. */
  | { readonly kind: "response" }
  /** Another key is ahead in the queue. */
  | { readonly kind: "holder" }
  /** The last request or the watch has failed with this error, and is being retried. */
  | { readonly kind: "outage"; readonly error: Error };

/** One call that tries to reach the head, such as `lock` or `campaign`. */
interface Call {
  readonly sessionKey: SessionKey;
  /** `leave` aborts this controller to end the call. */
  readonly stop: AbortController;
  /** The create revision of the key that the call waits with; `NEVER_CREATED` until it joins. */
  createRevision: number;
}

/**
 * The part that one `Mutex` or `Election` has in a queue. It runs that object's calls, and
 * remembers which key they were granted. The participants of one session share their key.
 */
export class QueueParticipant {
  readonly prefix: Uint8Array;
  readonly key: Uint8Array;

  readonly #session: QueueSession;
  /** Only the texts of errors depend on the kind. */
  readonly #kind: "mutex" | "election";
  readonly #calls = new Set<Call>();
  /** The create revision of the last granted key; undefined before a grant, and after a release. */
  #grantedCreateRevision: number | undefined;
  #headRevision = 0;
  #obstacle: Obstacle = { kind: "response" };

  /** @param radix the base in which the key shows the lease ID; npm `etcd3` uses 10 */
  constructor(kind: "mutex" | "election", session: QueueSession, prefix: Uint8Array, radix = 16) {
    this.#kind = kind;
    this.#session = session;
    this.prefix = prefix;
    this.key = concatBytes([prefix, utf8FromText(session.leaseId.toString(radix))]);
  }

  /** Whether this participant was granted a key, or waits with a key. */
  get hasKey(): boolean {
    return this.#createRevision !== NEVER_CREATED;
  }

  /** A store revision at which the key was at the head, or 0 if it never was. */
  get revision(): number {
    return this.#headRevision;
  }

  get obstacle(): Obstacle {
    return this.#obstacle;
  }

  /** A condition for transactions, which is true while this participant's key exists. */
  get exists(): Compare {
    return isCreatedAt(this.key, this.#createRevision);
  }

  /**
   * Joins the queue, and tries to reach its head. A call that waits outlasts any outage that the
   * session outlasts.
   *
   * This method is for a caller that has a lease just for this key. The key is not deleted, even
   * after a failure, and the caller removes it by revoking the lease.
   *
   * @param value the value for the key; undefined keeps the value of a key that exists
   * @param shouldWait whether to wait until the keys ahead are gone
   * @returns whether the key is at the head
   * @throws SessionError `SESSION_OVER` if the lease or the key is gone; the signal's reason;
   *   RpcError
   */
  take(
    value: Uint8Array | undefined,
    shouldWait: boolean,
    options: WaitOptions = {},
  ): Promise<boolean> {
    return this.#runCall(this.#beginCall(), value, shouldWait, options);
  }

  /**
   * Does the same as `take`, for a caller whose lease lives on. If the call does not reach the
   * head, the key is removed, unless the session still wants it for another call or a holder.
   */
  async takeOrLeave(
    value: Uint8Array | undefined,
    shouldWait: boolean,
    options: WaitOptions,
  ): Promise<boolean> {
    options.signal?.throwIfAborted();
    const call = this.#beginCall();
    try {
      return await this.#runCall(call, value, shouldWait, options);
    } finally {
      // If `leave` has ended the call, it has also started the removal.
      if (this.#calls.has(call)) await this.#endCallAndRemoveKey(call);
    }
  }

  /**
   * Changes the value of the key.
   *
   * @returns false if the key is gone, in which case a hold on that key is released
   * @throws RpcError
   */
  async put(value: Uint8Array): Promise<boolean> {
    const createRevision = this.#createRevision;
    const wasUpdated = await this.#updateValue(createRevision, value);
    if (wasUpdated) return true;

    if (this.#grantedCreateRevision === createRevision) void this.#release();
    return false;
  }

  /**
   * Ends this participant's calls with `QUEUE_LEFT`, and releases the session's hold on the key.
   *
   * @throws RpcError of the first attempt to remove the key; after an outage, the removal is
   *   repeated in the background
   */
  leave(): Promise<void> {
    const method = this.#kind === "mutex" ? "unlock" : "resign";
    for (const call of this.#calls) {
      const detail = `${this.#kind}: ${method}() was called while this call waited`;
      call.stop.abort(new SessionError("QUEUE_LEFT", detail));
      this.#endCall(call);
    }
    return this.#release();
  }

  /** The create revision of the newest key that this participant was granted, or waits with. */
  get #createRevision(): number {
    const revisionsOfCalls = Array.from(this.#calls, (call) => call.createRevision);
    return Math.max(this.#grantedCreateRevision ?? NEVER_CREATED, ...revisionsOfCalls);
  }

  #beginCall(): Call {
    const sessionKey = SessionKey.of(this.#session, this.key);
    const call: Call = { sessionKey, stop: new AbortController(), createRevision: NEVER_CREATED };
    this.#calls.add(call);
    sessionKey.addCall(call);
    return call;
  }

  #endCall(call: Call): void {
    this.#calls.delete(call);
    call.sessionKey.endCall(call);
  }

  /** Ends a call. If nobody wants the key after that, waits briefly for its removal. */
  async #endCallAndRemoveKey(call: Call): Promise<void> {
    this.#endCall(call);
    const removal = call.sessionKey.removeIfUnwanted();
    if (call.sessionKey.isWanted) return;

    // An error of the removal is ignored. The caller must get the outcome of its own wait, and the
    // removal is repeated in the background.
    await within(Promise.allSettled([removal]), monotonicNow() + LEAVE_WAIT_MS);
  }

  /**
   * Releases the lock. The lock belongs to the session, so any of the session's participants can
   * release it, except a participant that was granted an earlier key.
   */
  #release(): Promise<void> {
    const sessionKey = SessionKey.of(this.#session, this.key);
    sessionKey.release(this.#grantedCreateRevision);
    this.#grantedCreateRevision = undefined;
    return sessionKey.removeIfUnwanted();
  }

  /** Runs `#reachHead`, which the caller's signal, the end of the session or `leave` can abort. */
  #runCall(
    call: Call,
    value: Uint8Array | undefined,
    shouldWait: boolean,
    options: WaitOptions,
  ): Promise<boolean> {
    const signals = [options.signal, this.#session.signal, call.stop.signal];
    return withAnySignal(signals, (signal) => this.#reachHead(call, value, shouldWait, signal));
  }

  async #reachHead(
    call: Call,
    value: Uint8Array | undefined,
    shouldWait: boolean,
    signal: AbortSignal,
  ): Promise<boolean> {
    // 1. Join the queue. The signal ends only the wait for the response, and not the join itself.
    const join = (): Promise<JoinResult> =>
      unlessAborted(call.sessionKey.join(this.prefix, value ?? new Uint8Array(0), signal), signal);
    const joined = shouldWait
      ? await this.#outlastOutages(join, signal)
      : await retryDuringOutage(join, signal, throwIfUnreachable);
    const { createRevision, existing, head } = joined;
    call.createRevision = createRevision;

    // 2. A join does not change a key that exists, so write the new value now.
    const hasOtherValue =
      value !== undefined && existing !== undefined && !equalBytes(existing.value, value);
    if (hasOtherValue) {
      const update = (): Promise<boolean> =>
        unlessAborted(this.#updateValue(createRevision, value), signal);
      await this.#outlastOutages(update, signal);
    }

    // 3. Wait until the keys ahead are gone.
    const isAtHead = head === undefined || head.createRevision === createRevision;
    if (!isAtHead && !shouldWait) return false;
    const revision = isAtHead ? joined.revision : await this.#waitForHead(createRevision, signal);

    // 4. Become the holder, unless the call was aborted or the key was replaced meanwhile.
    signal.throwIfAborted();
    const isHolder = call.sessionKey.hold(call, createRevision);
    if (!isHolder) throw this.#keyGoneError();
    this.#grantedCreateRevision = createRevision;
    this.#headRevision = revision;
    return true;
  }

  /**
   * Waits until the key with this create revision is at the head. Each read also shows whether that
   * key still exists, so a session whose key was deleted is never told that it has the lock.
   *
   * @returns a store revision at which the key was at the head
   */
  async #waitForHead(createRevision: number, signal: AbortSignal): Promise<number> {
    const { client } = this.#session;
    const request = ownAndPreviousRequest(this.prefix, createRevision);
    const read = (): Promise<RangeResponse> =>
      client.range(request, { timeoutMs: Infinity, signal });
    const onOutage = (error: Error): void => this.#recordOutage(error);

    this.#obstacle = { kind: "holder" };
    for (;;) {
      const { header, kvs } = await this.#outlastOutages(read, signal);
      const [own, previous] = kvs;
      if (own?.createRevision !== createRevision) throw this.#keyGoneError();
      if (previous === undefined) return header!.revision;

      this.#obstacle = { kind: "holder" };
      await nextChange(client, previous.key, header!.revision, signal, onOutage);
      this.#obstacle = { kind: "response" };
    }
  }

  /** Writes a value to the key with this create revision. Returns false if that key is gone. */
  async #updateValue(createRevision: number, value: Uint8Array): Promise<boolean> {
    const { client, leaseId } = this.#session;
    const response = await client.txn(updateRequest(this.key, createRevision, value, leaseId));
    return response.succeeded;
  }

  /** Repeats a request for as long as an outage makes it fail, and records that as the obstacle. */
  #outlastOutages<Result>(send: () => Promise<Result>, signal: AbortSignal): Promise<Result> {
    return retryDuringOutage(send, signal, (error) => this.#recordOutage(error));
  }

  #recordOutage(error: Error): void {
    this.#obstacle = { kind: "outage", error };
  }

  #keyGoneError(): SessionError {
    return new SessionError("SESSION_OVER", `${this.#kind}: session is expired`);
  }
}
