/**
 * A lock that one client at a time can hold: a key that its holder creates with a lease. Clients of
 * npm `etcd3` use the same key. It does not exclude the locks of the Lock service and of
 * `walnut/client`, which are queues below `NAME/`.
 *
 * Invariant: after a failed `acquire` the lock is free, or held by someone else. If the server did
 * not answer, the lease is revoked; at the latest it ends with its TTL.
 */
import { LEAVE_WAIT_MS } from "../../sessions/session-queue.ts";
import { monotonicNow, within } from "../../timers.ts";
import { ComparatorBuilder } from "../builders/comparator-builder.ts";
import { PutBuilder } from "../builders/write-builders.ts";
import { EtcdLeaseInvalidError, EtcdLockFailedError } from "../errors/errors.ts";
import { type KeySpace, toBuffer } from "../keys.ts";
import type { ICallOptions } from "../options.ts";
import type { ConnectionPool } from "../rpc/connection-pool.ts";
import { KVClient } from "../rpc/services.ts";
import { Lease } from "./lease.ts";

const TTL_SECONDS_DEFAULT = 30;

/** A lock that one client at a time can hold. */
export class Lock {
  readonly #pool: ConnectionPool;
  readonly #namespace: KeySpace;
  readonly #key: string | Buffer;
  #ttlSeconds = TTL_SECONDS_DEFAULT;
  #callOptions: ICallOptions | undefined;
  /** The lease of the last `acquire` that succeeded. */
  #lease: Lease | undefined;
  /** The lease of the last `acquire`. */
  #attempt: Lease | undefined;

  constructor(pool: ConnectionPool, namespace: KeySpace, key: string | Buffer) {
    this.#pool = pool;
    this.#namespace = namespace;
    this.#key = key;
  }

  /** The lease of the lock, which emits `lost` if the lock is lost; `undefined` before `acquire`. */
  get lease(): Lease | undefined {
    return this.#lease?.revoked() === false ? this.#lease : this.#attempt;
  }

  /** How long the lock is held after its holder has died, in seconds. Default: 30. */
  ttl(seconds: number): this {
    if (this.#lease !== undefined) {
      throw new Error("the TTL of a lock cannot be changed after it was acquired");
    }
    this.#ttlSeconds = seconds;
    return this;
  }

  options(options: ICallOptions): this {
    this.#callOptions = options;
    return this;
  }

  /** Takes the lock. @throws EtcdLockFailedError when someone holds it */
  async acquire(): Promise<this> {
    const lease = new Lease(this.#pool, this.#namespace, this.#ttlSeconds, this.#callOptions);
    this.#attempt = lease;
    const kv = new KVClient(this.#pool);
    const id = await lease.grant();
    try {
      const put = new PutBuilder(kv, this.#namespace, this.#key).value("").lease(id);
      const { succeeded, header } = await new ComparatorBuilder(kv, this.#namespace)
        .and(this.#key, "Create", "==", 0)
        .then(put)
        .options(this.#callOptions)
        .commit();
      if (!succeeded) {
        throw new EtcdLockFailedError(`someone else holds the lock ${this.#key.toString()}`);
      }
      if (lease.revoked()) throw new EtcdLeaseInvalidError(id); // the response has come too late
      void lease.holdKey(this.#namespace.applyKey(toBuffer(this.#key)), Number(header?.revision));
    } catch (error) {
      await within(lease.revokeQuietly({}), monotonicNow() + LEAVE_WAIT_MS);
      throw error;
    }
    this.#lease = lease;
    return this;
  }

  /** ID of the lease that holds the lock; `null` before it was acquired. */
  async leaseId(): Promise<string | null> {
    return this.#lease === undefined ? null : this.#lease.grant();
  }

  /**
   * Frees the lock. After an `acquire` that failed there is nothing to free. @throws Error before
   * `acquire`
   */
  release(): Promise<void> {
    const { lease } = this;
    if (lease === undefined) throw new Error("the lock was not acquired");
    // Both without the deadline and the signal of `acquire`.
    if (lease === this.#lease) return lease.revoke({});
    // `acquire` has failed. In a `finally`, another error would hide that one.
    return lease.revokeQuietly({});
  }

  /** Runs `fn` while the lock is held. */
  async do<T>(fn: (lock: this) => T | Promise<T>): Promise<T> {
    await this.acquire();
    try {
      return await fn(this);
    } finally {
      // What was done is done: without an answer, the release is repeated in the background.
      await this.release().catch(() => undefined);
    }
  }
}
