/**
 * The key of one session in the queue of a lock or an election (`session-queue.ts`). A session is a
 * lease that its client keeps renewing. All `Mutex`es and `Election`s with the same session and
 * name share one `SessionKey`, which alone creates and deletes the key.
 *
 * There are two dangers. A key that the program does not know of is kept alive by its session, and
 * so blocks the queue for ever. And a careless deletion takes the lock from another `Mutex` of the
 * session. One rule prevents both: **the key is removed when nobody wants it.** A call, such as
 * `lock` or `campaign`, wants the key while the call is in progress. A holder wants the key that it
 * was granted, but not a later key with the same name. Create revisions tell such keys apart.
 *
 * The rule must also hold when a request is lost, loses its response, or is executed late. A _join_
 * is the transaction that creates the key unless it exists.
 *
 * - A join is never canceled, so that the key can be removed after the join's response.
 * - A join without a response may be executed at any later time. The key is then watched, until a
 *   later call is granted the key. The watch must end there: another `Session` with the same lease
 *   uses the same key name, and its key would be taken for a late join and deleted.
 * - A deletion names the key's create revision, and no join is sent until that key is gone. So a
 *   deletion that arrives late never takes the key from a later call. If the database is full, a
 *   deletion cannot name a revision, and the next join waits until that deletion has ended.
 * - Joins and deletions are sent one after another. But a request that hangs is overtaken after
 *   `PREVIOUS_REQUEST_WAIT_MS`, so any response may be outdated.
 */
import type { Client } from "../client.ts";
import { hadNoEffect, reasonOf, RpcError } from "../errors.ts";
import { nextChange } from "./key-changes.ts";
import {
  deleteKeyRequest,
  joinRequest,
  type JoinResult,
  joinResultOf,
  leaveRequest,
  readKeyRequest,
} from "./queue-requests.ts";
import { retryInBackground, retryDuringOutage } from "../retries.ts";
import { monotonicNow, withAnySignal, within } from "../timers.ts";

/** How long a join or a deletion waits for the request before it. */
const PREVIOUS_REQUEST_WAIT_MS = 1_000;

/** No key has this create revision, so a comparison with it is always false. */
export const NEVER_CREATED = -1;

/** What a queue needs of a session. A `Session` has it, and so has a lease of `walnut/etcd3`. */
export interface QueueSession {
  readonly client: Pick<Client, "txn" | "range" | "deleteRange" | "watch">;
  readonly leaseId: bigint;
  /** Is aborted when the lease has ended, or is no longer renewed. */
  readonly signal: AbortSignal;
}

/**
 * What the session knows of its key. Each change makes a new object, so that a request can see by
 * identity whether the state has changed while it waited for its response.
 */
type KeyState =
  /** No key is known. */
  | { readonly kind: "outside"; readonly createRevision: typeof NEVER_CREATED }
  /** A response has shown the key, and the key has no holder. */
  | { readonly kind: "queued"; readonly createRevision: number }
  /** The program was told that the key is at the head of the queue. */
  | { readonly kind: "held"; readonly createRevision: number }
  /** The key will be deleted, even if a new call begins meanwhile. */
  | { readonly kind: "leaving"; readonly createRevision: number };

const OUTSIDE: KeyState = { kind: "outside", createRevision: NEVER_CREATED };

/** The `SessionKey`s that are in use, by their session and the bytes of their key. */
const keysBySession = new WeakMap<QueueSession, Map<string, SessionKey>>();

export class SessionKey {
  readonly #session: QueueSession;
  readonly #key: Uint8Array;
  #state = OUTSIDE;
  /** The calls in progress, each with the number of the last join that was sent before it began. */
  readonly #calls = new Map<object, number>();

  /** Resolves when the newest request of `#enqueue` has ended. It never rejects. */
  #lastRequest: Promise<unknown> = Promise.resolve();
  /** Resolves when all deletions without a condition have ended. It never rejects. */
  #unconditionalDeletions: Promise<unknown> = Promise.resolve();

  /** How many joins were sent. Joins are numbered from 1, so this is also the last number. */
  #sentJoinCount = 0;
  /**
   * The numbers of the joins that may still create a key, which must then be noticed. Such a join
   * is in flight, or has failed with an error that leaves its outcome open.
   */
  readonly #uncertainJoins = new Set<number>();
  /** Ends the watch for keys that uncertain joins create late. It is undefined without a watch. */
  #lateKeyWatch: AbortController | undefined;

  #joinsInFlight = 0;
  #removalsInProgress = 0;

  private constructor(session: QueueSession, key: Uint8Array) {
    this.#session = session;
    this.#key = key;
  }

  /**
   * Returns the one `SessionKey` for this session and key. An idle `SessionKey` is dropped and
   * later replaced, so keep the result only while a call is registered with `addCall`.
   */
  static of(session: QueueSession, key: Uint8Array): SessionKey {
    const keys = keysBySession.getOrInsertComputed(session, () => new Map());
    return keys.getOrInsertComputed(key.join(), () => new SessionKey(session, key));
  }

  /** Whether a call is in progress, or the key has a holder. */
  get isWanted(): boolean {
    return this.#calls.size > 0 || this.#state.kind === "held";
  }

  /** Registers a call, which wants the key from now on. Any object can stand for the call. */
  addCall(call: object): void {
    this.#calls.set(call, this.#sentJoinCount);
  }

  /** Records that a call no longer wants the key. `removeIfUnwanted` must follow. */
  endCall(call: object): void {
    this.#calls.delete(call);
  }

  /**
   * Makes a call the holder of the key that it has seen at the head of the queue.
   *
   * @returns false if the key with this create revision has been removed or replaced since
   */
  hold(call: object, createRevision: number): boolean {
    if (this.#state.createRevision !== createRevision) return false;
    this.#state = { kind: "held", createRevision };

    // Stop watching for the joins that were sent before this call began. The header says why.
    const lastEarlierJoin = this.#calls.get(call)!;
    for (const joinNumber of this.#uncertainJoins) {
      if (joinNumber <= lastEarlierJoin) this.#uncertainJoins.delete(joinNumber);
    }
    this.#lateKeyWatch?.abort();
    this.#lateKeyWatch = undefined;
    return true;
  }

  /**
   * Records that the holders no longer want the key. `removeIfUnwanted` must follow.
   *
   * @param createRevision releases only the key with this revision; by default, the current key
   */
  release(createRevision = this.#state.createRevision): void {
    if (this.#state.kind === "held" && this.#state.createRevision === createRevision) {
      this.#state = { kind: "queued", createRevision };
    }
  }

  /**
   * Creates the key unless it exists, and reads the head of the queue.
   *
   * @param signal the signal of the call, which cancels the join only if it was not sent yet
   */
  join(prefix: Uint8Array, value: Uint8Array, signal: AbortSignal): Promise<JoinResult> {
    return this.#enqueue(async () => {
      // The old key must be gone first, or its deletion could take the key from this call.
      await this.#deleteIfLeaving();
      await this.#unconditionalDeletions;
      signal.throwIfAborted();
      return this.#sendJoin(prefix, value);
    });
  }

  /**
   * Removes the key if nobody wants it. The caller may ignore the returned promise.
   *
   * @throws RpcError of the first attempt; after an outage, the removal is repeated in the
   *   background
   */
  removeIfUnwanted(): Promise<void> {
    // The last call in progress comes here again when it ends.
    if (this.#calls.size > 0) return Promise.resolve();

    // Decide at once, so that a call directly after a release goes to the end of the queue.
    this.#markLeavingIfUnwanted();

    const attempt = (): Promise<void> => this.#enqueue(() => this.#attemptRemoval());
    const firstAttempt = attempt();
    this.#removalsInProgress++;
    void retryInBackground(firstAttempt, attempt).then(() => this.#onRemovalEnded());
    return firstAttempt;
  }

  /** Runs `send` when the previous request has ended, or has been waited for long enough. */
  #enqueue<Result>(send: () => Promise<Result>): Promise<Result> {
    const result = within(this.#lastRequest, monotonicNow() + PREVIOUS_REQUEST_WAIT_MS).then(send);
    this.#lastRequest = Promise.allSettled([result]);
    return result;
  }

  async #sendJoin(prefix: Uint8Array, value: Uint8Array): Promise<JoinResult> {
    const { client, leaseId } = this.#session;
    const stateAtSend = this.#state;
    this.#sentJoinCount++;
    const joinNumber = this.#sentJoinCount;
    this.#uncertainJoins.add(joinNumber);
    this.#joinsInFlight++;

    try {
      const request = joinRequest(prefix, this.#key, value, leaseId);
      const result = joinResultOf(await client.txn(request, { timeoutMs: Infinity }));
      const wasWatchedFor = this.#uncertainJoins.delete(joinNumber);
      this.#recordKey(result.createRevision, stateAtSend);

      // If `hold` has stopped watching for this join, nobody else notices the key that it creates.
      const hasCreatedKey = result.existing === undefined;
      if (hasCreatedKey && !wasWatchedFor) void this.removeIfUnwanted();
      return result;
    } catch (error) {
      const mayBeExecuted = error instanceof RpcError && !hadNoEffect(error);
      if (!mayBeExecuted) this.#uncertainJoins.delete(joinNumber);
      throw error;
    } finally {
      this.#joinsInFlight--;
    }
  }

  /**
   * Reads the key, and records it if it exists.
   *
   * @param signal discards the response, but does not cancel the request
   * @returns the store revision of the read
   */
  async #readKey(signal?: AbortSignal): Promise<number> {
    const stateAtSend = this.#state;
    const { kvs, header } = await this.#session.client.range(readKeyRequest(this.#key));
    signal?.throwIfAborted();
    if (kvs[0] !== undefined) this.#recordKey(kvs[0].createRevision, stateAtSend);
    return header!.revision;
  }

  /**
   * Records a key that a response has shown. If that key has replaced the known key, the holders of
   * the known key no longer count.
   */
  #recordKey(createRevision: number, stateAtSend: KeyState): void {
    if (createRevision === this.#state.createRevision) return;

    // A lower revision alone does not show that the response is outdated, because a restore lowers
    // revisions, too.
    const hasStateChanged = this.#state !== stateAtSend;
    const isOutdated = hasStateChanged && createRevision < this.#state.createRevision;
    if (!isOutdated) this.#state = { kind: "queued", createRevision };
  }

  #markLeavingIfUnwanted(): void {
    if (this.isWanted || this.#state.kind !== "queued") return;
    this.#state = { kind: "leaving", createRevision: this.#state.createRevision };
  }

  /** Looks for a key that the session does not know of, and deletes the key if nobody wants it. */
  async #attemptRemoval(): Promise<void> {
    if (this.#calls.size === 0) {
      if (this.#uncertainJoins.size > 0) void this.#watchForLateKeys();
      // An unknown key may come from an uncertain join, or from an earlier process with this lease.
      if (this.#state.kind === "outside") await this.#readKey();
    }
    this.#markLeavingIfUnwanted();
    await this.#deleteIfLeaving();
  }

  async #deleteIfLeaving(): Promise<void> {
    const stateAtSend = this.#state;
    if (stateAtSend.kind !== "leaving") return;

    try {
      await this.#session.client.txn(leaveRequest(this.#key, stateAtSend.createRevision));
    } catch (error) {
      if (reasonOf(error) !== "DATABASE_FULL") throw error;
      // Older versions of etcd reject every transaction while the database is full.
      if (this.#state === stateAtSend) await this.#deleteWithoutCondition();
    }
    if (this.#state === stateAtSend) this.#state = OUTSIDE;
  }

  /** Deletes the key whatever its create revision is, and makes later joins wait for that. */
  #deleteWithoutCondition(): Promise<unknown> {
    const deletion = this.#session.client.deleteRange(deleteKeyRequest(this.#key));
    const allDeletions = Promise.allSettled([this.#unconditionalDeletions, deletion]);
    this.#unconditionalDeletions = allDeletions.then(() => undefined);
    return deletion;
  }

  /**
   * Watches the key, and removes each unwanted key that appears. A member that was cut off may
   * execute a join much later, even after a holder's key was deleted.
   */
  async #watchForLateKeys(): Promise<void> {
    if (this.#lateKeyWatch !== undefined) return;
    const stop = new AbortController();
    this.#lateKeyWatch = stop;

    try {
      await withAnySignal([stop.signal, this.#session.signal], async (signal) => {
        for (;;) {
          const revision = await retryDuringOutage(() => this.#readKey(signal), signal);
          if (this.#state.kind === "queued") void this.removeIfUnwanted();
          await nextChange(this.#session.client, this.#key, revision, signal);
        }
      });
    } catch {
      // An aborted signal is the normal end of the watch. Any other error is no outage, so a retry
      // would not help. A late key then remains until the lease ends.
      if (this.#lateKeyWatch === stop) this.#lateKeyWatch = undefined;
    }
  }

  /**
   * Drops this object from `keysBySession` if it knows no key and has no work left. A session may
   * use any number of names, so these objects would otherwise pile up.
   */
  #onRemovalEnded(): void {
    this.#removalsInProgress--;
    const isBusy =
      this.#calls.size > 0 ||
      this.#removalsInProgress > 0 ||
      this.#joinsInFlight > 0 ||
      this.#uncertainJoins.size > 0 ||
      this.#lateKeyWatch !== undefined;
    if (!isBusy && this.#state.kind === "outside") {
      keysBySession.get(this.#session)!.delete(this.#key.join());
    }
  }
}
