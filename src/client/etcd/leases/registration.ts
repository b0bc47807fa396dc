/**
 * The result of `etcd.register`: a key that exists as long as the program runs, such as the address
 * of a service.
 *
 * A key with a plain lease disappears for good after an outage that is longer than the TTL. So a
 * registration watches its key and its lease. After each change it reads the key, and acts on what
 * it finds:
 *
 * | the key                              | the registration                           |
 * | ------------------------------------ | ------------------------------------------ |
 * | has the registration's live lease    | is registered                              |
 * | is missing                           | puts the key again                         |
 * | has a lost lease of the registration | puts the key again, with a new lease       |
 * | has any other lease, or no lease     | waits until the other client's key is gone |
 *
 * A _restore_ is such a put of the key after a loss.
 *
 * Invariants:
 *
 * - Only one put runs at a time, so that a restore cannot bring back the value from before an
 *   update.
 * - A restore never replaces another client's key. Two programs that register the same key would
 *   otherwise overwrite each other for ever.
 */
import { EventEmitter } from "node:events";
import { backoffMs } from "../../../base/backoff.ts";
import { RangeRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { nextChange } from "../../sessions/key-changes.ts";
import { callListeners } from "../../listeners.ts";
import { pause } from "../../timers.ts";
import { type CallOptions, checkCallOptions, type Connection } from "../connection.ts";
import { type KeyspaceView, RAW_VIEW } from "../entries.ts";
import { EtcdError, hasCode } from "../errors.ts";
import { Transaction } from "../transaction.ts";
import { textOf } from "../values.ts";
import { Lease, type LeaseOptions } from "./lease.ts";

/** The pause after a failed restore doubles with each attempt, between these limits. */
const BACKOFF = { firstMs: 100, maxMs: 2_000 };

/**
 * The text with which a server of `walnut/testing` ends all watches when it is reset. The
 * registration then ends, because it would otherwise put its key into the next test.
 */
const TEST_RESET_TEXT = "walnut/testing: the server was reset";

/** The ways to lose the key. Each text ends a sentence that begins with "the key KEY". */
const LOSS_TEXTS = {
  deleted: "was deleted, by a call or with its lease",
  leaseLost: "has lost its lease",
  overwritten: "was overwritten by another client",
};

/** The events of a registration, with the arguments of their listeners. */
export interface RegistrationEvents {
  /**
   * The key is gone, may be gone, or belongs to another client. The registration tries to put it
   * back.
   */
  lost: [reason: Error];
  /** The key is back. */
  restored: [];
}

/**
 * A key that exists as long as this program runs and reaches the cluster. The key has a lease of
 * its own. If that lease is lost or the key is deleted, the key is put again. If another client has
 * overwritten the key, it is put again when that client's key is gone.
 */
export class Registration<Input> extends EventEmitter<RegistrationEvents> {
  readonly #connection: Connection;
  readonly #view: KeyspaceView<unknown, Input>;
  /** The stored key, with the prefix of the namespace. */
  readonly #key: Uint8Array;
  readonly #ttlSeconds: number | undefined;
  /** The encoded value that a restore puts. */
  #value: Uint8Array;

  /** The newest lease, which may have ended. Is undefined only during `open`. */
  #lease: Lease | undefined;
  /**
   * The leases that the key may be attached to, by their IDs. There can be several, because a lease
   * that this client counts as lost may still exist at the server.
   */
  readonly #ownLeases = new Map<bigint, Lease>();

  /** Why the key is not registered. Is set with the event `lost`, and cleared with `restored`. */
  #error: Error | undefined;
  /** Resolves when the last queued update or restore has ended. Never rejects. */
  #lastQueuedWork: Promise<unknown> = Promise.resolve();
  readonly #endController = new AbortController();
  readonly #closeHook = (): Promise<void> => this.release();

  private constructor(
    connection: Connection,
    view: KeyspaceView<unknown, Input>,
    key: Uint8Array,
    value: Uint8Array,
    ttlSeconds: number | undefined,
  ) {
    super();
    this.#connection = connection;
    this.#view = view;
    this.#key = key;
    this.#value = value;
    this.#ttlSeconds = ttlSeconds;
  }

  /** Puts the key, and starts to keep it registered. Programs call `etcd.register` instead. */
  static async open<Input>(
    connection: Connection,
    view: KeyspaceView<unknown, Input>,
    key: Uint8Array,
    input: Input,
    { ttlSeconds, ...callOptions }: LeaseOptions,
  ): Promise<Registration<Input>> {
    const value = await encodeCopy(view, key, input);
    const registration = new Registration(connection, view, new Uint8Array(key), value, ttlSeconds);
    connection.closeHooks.add(registration.#closeHook);

    try {
      const revision = await registration.#put(value, undefined, callOptions);
      void registration.#keepRegistered(revision!);
      return registration;
    } catch (error) {
      await registration.release();
      throw error;
    }
  }

  /** Whether the key exists and is this registration's, as far as this client knows. */
  get isRegistered(): boolean {
    return this.#error === undefined && !this.#endController.signal.aborted;
  }

  /**
   * The ID of the key's newest lease. It changes when the key is put back after the loss of a
   * lease.
   */
  get leaseId(): bigint {
    return this.#lease!.id;
  }

  /** The latest reason why the key is not registered, or undefined while it is registered. */
  get error(): Error | undefined {
    return this.#error;
  }

  /**
   * Stores another value, which is also the value that is put back from now on. If the call fails,
   * the old value remains the value that is put back.
   *
   * @throws EtcdError; InvalidValueError; the signal's reason
   */
  async update(value: Input, options: CallOptions = {}): Promise<void> {
    checkCallOptions(options, "update");

    // The value is encoded at once, and the put waits for earlier puts. An error of the encoding is
    // thrown when the put starts, and must not count as an unhandled rejection until then.
    const encoding = encodeCopy(this.#view, this.#key, value);
    encoding.catch(() => undefined);

    await this.#enqueue(async () => {
      const bytes = await encoding;
      await this.#put(bytes, undefined, options);
      this.#value = bytes;
    });
  }

  /**
   * Ends the registration and revokes its lease, which deletes the key. Never rejects: during an
   * outage, the revocation is retried in the background.
   */
  async release(): Promise<void> {
    this.#end("released");
    await Promise.all([...this.#ownLeases.values()].map((lease) => lease.release()));
  }

  /** Stops the renewals, as a crash would: the key remains until the lease has expired. */
  abandon(): void {
    this.#end("abandoned");
    this.#lease?.abandon();
  }

  /** Calls `release`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /**
   * Checks the key after each change of the key or its lease, until the registration ends. Never
   * rejects.
   */
  async #keepRegistered(firstPutRevision: number): Promise<void> {
    const { signal } = this.#endController;
    let seenRevision = firstPutRevision;
    while (!signal.aborted) {
      // The loss of the lease normally ends the wait. If that loss is already reported, the
      // registration is waiting for another client's key to go, and only the end of the
      // registration stops that wait.
      const leaseSignal = this.#lease!.signal;
      const isLeaseLossReported = leaseSignal.aborted && this.#error !== undefined;
      const change = await this.#waitForChange(
        seenRevision,
        isLeaseLossReported ? signal : leaseSignal,
      );

      if (change === "deleted") {
        this.#reportLoss("deleted");
      } else if (this.#hasLostLease) {
        this.#reportLoss("leaseLost");
      }
      seenRevision = await this.#restoreWithRetries();
    }
  }

  get #hasLostLease(): boolean {
    return this.#lease!.signal.aborted;
  }

  /**
   * Waits until the key may have changed after `seenRevision`, or until the signal is aborted. If
   * the watch fails, the result is `unknown`, and the next read shows what has happened.
   */
  async #waitForChange(seenRevision: number, signal: AbortSignal): Promise<"deleted" | "unknown"> {
    try {
      return await nextChange(this.#connection.client, this.#key, seenRevision, signal);
    } catch (error) {
      if ((error as Error).message.endsWith(TEST_RESET_TEXT)) {
        this.abandon();
      } else {
        await pause(BACKOFF.maxMs, signal);
      }
      return "unknown";
    }
  }

  /**
   * Calls `#restore` until it succeeds, and returns its result. Returns 0 if the registration ends
   * first.
   */
  async #restoreWithRetries(): Promise<number> {
    const { signal } = this.#endController;
    for (let retryCount = 0; !signal.aborted; retryCount++) {
      try {
        return await this.#enqueue(() => this.#restore());
      } catch (error) {
        if (hasCode(error, "CLIENT_CLOSED")) this.#end("closed");
        if (this.#hasLostLease) this.#reportLoss("leaseLost");

        // A failed request alone is no loss. But if the key is lost, the request's error says why
        // the key is not back.
        const isKeyLost = this.#error !== undefined && !signal.aborted;
        if (isKeyLost) this.#error = error as Error;
        await pause(backoffMs(BACKOFF, retryCount), signal);
      }
    }
    return 0;
  }

  /**
   * Reads the key, and acts as the table at the top of this file says.
   *
   * @returns the revision at which the key was last read or put
   */
  async #restore(): Promise<number> {
    const { signal } = this.#endController;
    for (;;) {
      const request = { ...RangeRequest.create(), key: this.#key };
      const { kvs, header } = await this.#connection.read(
        (client, attemptOptions) => client.range(request, attemptOptions),
        { signal },
      );
      const [keyValue] = kvs;
      const { revision } = header!;

      const belongsToOtherClient = keyValue !== undefined && !this.#ownLeases.has(keyValue.lease);
      if (belongsToOtherClient) {
        this.#reportLoss("overwritten");
        return revision;
      }

      const hasLiveLease = keyValue?.lease === this.#lease!.id && !this.#hasLostLease;
      if (hasLiveLease) {
        this.#reportRestored();
        return revision;
      }

      // The put has a condition, because another client may write the key after the read. If it
      // has, the loop reads the key again.
      this.#reportLoss(keyValue === undefined ? "deleted" : "leaseLost");
      const putRevision = await this.#put(this.#value, keyValue?.modRevision ?? 0, { signal });
      if (putRevision !== undefined) return putRevision;
    }
  }

  /**
   * Puts the key with a live lease.
   *
   * @param expectedModRevision the mod revision that the key must have, where 0 means that it must
   *   not exist. If this is undefined, the put has no condition.
   * @returns the revision of the put, or undefined if the condition has failed
   */
  async #put(
    value: Uint8Array,
    expectedModRevision: number | undefined,
    options: CallOptions,
  ): Promise<number | undefined> {
    let transaction = new Transaction<Uint8Array>(this.#connection, RAW_VIEW);
    if (expectedModRevision !== undefined) {
      transaction = transaction.if(this.#key, "modRevision", "=", expectedModRevision);
    }

    for (;;) {
      const previousLease = this.#lease;
      const lease = await this.#ensureLiveLease(options);
      try {
        const put = transaction.put(this.#key, value, { lease });
        const { succeeded, revision } = await put.commit({ ...options, idempotent: true });
        if (!succeeded) return undefined;

        // The key is now attached to this lease, so the older leases no longer matter.
        this.#ownLeases.clear();
        this.#ownLeases.set(lease.id, lease);
        this.#reportRestored();
        return revision;
      } catch (error) {
        const isLeaseGone = error instanceof EtcdError && error.reason === "LEASE_NOT_FOUND";
        if (!isLeaseGone) throw error;

        // The renewals have not noticed the loss yet. Releasing the lease makes the next attempt
        // grant a new lease. If a new lease is gone, too, the put fails.
        await lease.release();
        const wasJustGranted = lease !== previousLease;
        if (wasJustGranted) throw error;
      }
    }
  }

  /** Returns the current lease, or grants a new lease if the current lease has ended. */
  async #ensureLiveLease(options: CallOptions): Promise<Lease> {
    const { signal } = this.#endController;
    signal.throwIfAborted();
    if (this.#lease?.signal.aborted === false) return this.#lease;

    const lease = await Lease.grant(this.#connection, { ...options, ttlSeconds: this.#ttlSeconds });
    // If the registration has ended during the grant, nothing else would release this lease.
    if (signal.aborted) await lease.release();
    signal.throwIfAborted();

    this.#ownLeases.set(lease.id, lease);
    this.#lease = lease;
    return lease;
  }

  /** Runs `work` when all work that was queued before it has ended. */
  #enqueue<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#lastQueuedWork.then(work);
    // The caller gets the error through `result`, so the queue can ignore it.
    this.#lastQueuedWork = result.catch(() => undefined);
    return result;
  }

  /** Emits `lost`, unless the key is already known to be lost or the registration has ended. */
  #reportLoss(loss: keyof typeof LOSS_TEXTS): void {
    if (!this.isRegistered) return;
    const keyText = JSON.stringify(textOf(this.#key));
    const error = new EtcdError("LEASE_LOST", `the key ${keyText} ${LOSS_TEXTS[loss]}`);
    this.#error = error;
    callListeners(() => void this.emit("lost", error));
  }

  /** Emits `restored`, if the key was lost and the registration has not ended. */
  #reportRestored(): void {
    if (this.#error === undefined || this.#endController.signal.aborted) return;
    this.#error = undefined;
    callListeners(() => void this.emit("restored"));
  }

  /** Stops watching and restoring the key. The caller decides what becomes of the lease. */
  #end(how: "released" | "abandoned" | "closed"): void {
    this.#connection.closeHooks.delete(this.#closeHook);
    this.#endController.abort(new EtcdError("CLIENT_CLOSED", `the registration was ${how}`));
  }
}

/**
 * Encodes and checks a value. The bytes are copied, because the registration keeps them for later
 * puts, and the program may reuse its buffer.
 *
 * @throws TypeError
 */
async function encodeCopy<Input>(
  view: KeyspaceView<unknown, Input>,
  key: Uint8Array,
  input: Input,
): Promise<Uint8Array> {
  const value = new Uint8Array(view.format.encode(input));
  await view.checkBeforeWrite({ key, value });
  return value;
}
