/**
 * The lock of npm `etcd3`: a single key, which its holder creates with a lease. There is no queue,
 * so `acquire` fails at once if the key exists.
 *
 * Clients of npm `etcd3` use the same key, and so share the lock. But it does not exclude the locks
 * of etcd's Lock service and of `walnut/client`, which are queues of keys below `NAME/`.
 *
 * Invariant: a failed `acquire` does not keep the lock. Its transaction may have created the key
 * although no response has arrived, so its lease is always revoked. If that fails, too, the lease
 * ends with its TTL.
 */
import { LEAVE_WAIT_MS } from "../../sessions/session-queue.ts";
import { monotonicNow, within } from "../../timers.ts";
import { ComparatorBuilder } from "../builders/comparator-builder.ts";
import { PutBuilder } from "../builders/write-builders.ts";
import { EtcdLeaseInvalidError, EtcdLockFailedError } from "../errors/errors.ts";
import { type NamespacePrefix, toBuffer } from "../keys.ts";
import type { ICallOptions } from "../options.ts";
import type { ConnectionPool } from "../rpc/connection-pool.ts";
import { KVClient } from "../rpc/services.ts";
import { Lease } from "./lease.ts";

const TTL_SECONDS_DEFAULT = 30;

/** A lock that one client at a time can hold. */
export class Lock {
  readonly #pool: ConnectionPool;
  readonly #namespace: NamespacePrefix;
  readonly #key: string | Buffer;
  #ttlSeconds = TTL_SECONDS_DEFAULT;
  #callOptions: ICallOptions | undefined;
  /** The lease of the last `acquire` that succeeded. */
  #acquiredLease: Lease | undefined;
  /** The lease of the last `acquire`, whether that has succeeded or not. */
  #lastAttemptLease: Lease | undefined;

  constructor(pool: ConnectionPool, namespace: NamespacePrefix, key: string | Buffer) {
    this.#pool = pool;
    this.#namespace = namespace;
    this.#key = key;
  }

  /** The lock's lease, which emits `lost` if the lock is lost. Is `undefined` before `acquire`. */
  get lease(): Lease | undefined {
    // A repeated `acquire` fails while the lock is held, and must not hide the lease that holds it.
    const isHeld = this.#acquiredLease?.revoked() === false;
    return isHeld ? this.#acquiredLease : this.#lastAttemptLease;
  }

  /** Sets how long the lock is held after its holder has died, in seconds. Default: 30. */
  ttl(seconds: number): this {
    if (this.#acquiredLease !== undefined) {
      throw new Error("the TTL of a lock cannot be changed after it was acquired");
    }
    this.#ttlSeconds = seconds;
    return this;
  }

  /** Sets the options of the calls that `acquire` makes. */
  options(options: ICallOptions): this {
    this.#callOptions = options;
    return this;
  }

  /**
   * Takes the lock, without waiting for it.
   *
   * @throws EtcdLockFailedError if the lock is already held
   */
  async acquire(): Promise<this> {
    // 1. Grant a lease just for this attempt.
    const lease = new Lease(this.#pool, this.#namespace, this.#ttlSeconds, this.#callOptions);
    this.#lastAttemptLease = lease;
    const kv = new KVClient(this.#pool);
    const leaseId = await lease.grant();

    try {
      // 2. Create the key with that lease, unless the key exists.
      const put = new PutBuilder(kv, this.#namespace, this.#key).value("").lease(leaseId);
      const { succeeded, header } = await new ComparatorBuilder(kv, this.#namespace)
        .and(this.#key, "Create", "==", 0)
        .then(put)
        .options(this.#callOptions)
        .commit();
      if (!succeeded) {
        throw new EtcdLockFailedError(`someone else holds the lock ${this.#key.toString()}`);
      }
      // The response may have come so late that the lease is already lost.
      if (lease.revoked()) throw new EtcdLeaseInvalidError(leaseId);

      // 3. Watch the key, so that the lease emits `lost` if the key is deleted.
      const storedKey = this.#namespace.applyKey(toBuffer(this.#key));
      void lease.holdKey(storedKey, Number(header?.revision));
    } catch (error) {
      // The empty options keep the signal of `acquire` from canceling the revocation.
      await within(lease.revokeQuietly({}), monotonicNow() + LEAVE_WAIT_MS);
      throw error;
    }
    this.#acquiredLease = lease;
    return this;
  }

  /** Returns the ID of the lock's lease, or `null` before the lock was acquired. */
  async leaseId(): Promise<string | null> {
    return this.#acquiredLease === undefined ? null : this.#acquiredLease.grant();
  }

  /**
   * Frees the lock by revoking its lease. If the lock is not held because `acquire` has failed,
   * this method does not fail.
   *
   * @throws Error if `acquire` was never called
   */
  release(): Promise<void> {
    const { lease } = this;
    if (lease === undefined) throw new Error("the lock was not acquired");

    // The empty options keep the deadline and the signal of `acquire` out of the revocation.
    if (lease === this.#acquiredLease) return lease.revoke({});
    // `acquire` has failed. If `release` is called in a `finally` block, an error of the revocation
    // would hide the error of `acquire`.
    return lease.revokeQuietly({});
  }

  /** Takes the lock, runs `fn`, and releases the lock. Returns the result of `fn`. */
  async do<T>(fn: (lock: this) => T | Promise<T>): Promise<T> {
    await this.acquire();
    try {
      return await fn(this);
    } finally {
      // A failed release must not hide the outcome of `fn`. During an outage, the release is
      // retried in the background.
      await this.release().catch(() => undefined);
    }
  }
}
