/**
 * The result of `etcd.lease`, and the lease behind each `etcd.lock`, `etcd.campaign` and
 * `etcd.register`.
 *
 * A `Session` (`sessions/session.ts`) renews the lease, and decides when it is lost. This class
 * tells the program, and revokes the lease when the program releases it or closes the client. A
 * lease ends in one of three ways, and each of them aborts its `signal`:
 *
 * - It is _released_: the renewals stop, and the lease is revoked.
 * - It is _abandoned_: the renewals stop, and the lease is left to expire.
 * - It is _lost_, without the program's doing. Only a loss resolves `lost`.
 */
import { type CallOptions, type Connection, CLOSE_WAIT_MS_MAX } from "../connection.ts";
import { EtcdError } from "../errors.ts";
import { exactLeaseId } from "../../sessions/lease-id.ts";
import { retryInBackground } from "../../retries.ts";
import { Session } from "../../sessions/session.ts";
import { monotonicNow, within } from "../../timers.ts";
import { describeValue } from "../values.ts";

/** Options of a lease. */
export interface LeaseOptions extends CallOptions {
  /** How long the lease lasts without a renewal, in seconds; default 15. The server may grant more. */
  readonly ttlSeconds?: number | undefined;
}

export const LEASE_OPTIONS = ["ttlSeconds"] as const;

/** A `Lease` of this client, or the ID of any lease, as a bigint or as text. */
export type LeaseLike = Lease | bigint | string;

const TTL_SECONDS_DEFAULT = 15;

/**
 * A lease that is renewed until it is released. The keys that are put with the lease are deleted
 * when it ends. That happens at `release`, or one TTL after the program has crashed or was cut
 * off.
 */
export class Lease {
  readonly id: bigint;
  /**
   * Resolves when the lease is lost, because it has expired or was revoked. Never resolves after
   * `release`.
   */
  readonly lost: Promise<EtcdError>;

  readonly #connection: Connection;
  readonly #session: Session;
  readonly #endController = new AbortController();
  readonly #resolveLost: (error: EtcdError) => void;
  /**
   * Is set when the program gives the lease up. It resolves when the revocation has ended, or at
   * once if the lease was abandoned.
   */
  #released: Promise<void> | undefined;
  readonly #closeHook = (): Promise<void> => this.release();

  private constructor(connection: Connection, session: Session) {
    this.#connection = connection;
    this.#session = session;
    this.id = session.leaseId;
    const { promise, resolve } = Promise.withResolvers<EtcdError>();
    this.lost = promise;
    this.#resolveLost = resolve;

    connection.closeHooks.add(this.#closeHook);
    void session.ended.then(() => this.#onSessionEnded());
  }

  /**
   * Grants a lease, and starts its renewals. Programs call `etcd.lease` instead.
   *
   * @throws EtcdError; the signal's reason; RangeError if `ttlSeconds` is not positive
   */
  static async grant(connection: Connection, options: LeaseOptions): Promise<Lease> {
    const { ttlSeconds = TTL_SECONDS_DEFAULT } = options;
    if (!(ttlSeconds > 0)) {
      throw new RangeError(`ttlSeconds must be positive, found ${describeValue(ttlSeconds)}`);
    }

    // A grant is retried like a read. If it is executed twice, nobody renews the extra lease, and
    // that lease expires.
    const session = await connection.read(async (client, attemptOptions) => {
      const sentAt = monotonicNow();
      const granted = await client.leaseGrant(
        { ID: 0n, TTL: Math.ceil(ttlSeconds) },
        attemptOptions,
      );
      return Session.of(client, granted, sentAt, options.signal);
    }, options);

    // If the client has begun to close meanwhile, it will not revoke this lease, which must
    // therefore never get a key. The lease has no key yet, so it can be left to expire.
    if (connection.isClosed) session.orphan();
    connection.assertOpen();
    return new Lease(connection, session);
  }

  /** Is aborted with the reason when the lease ends. Pass it to work that depends on the lease. */
  get signal(): AbortSignal {
    return this.#endController.signal;
  }

  /** The session that renews this lease. A `Mutex` or an `Election` can be created with it. */
  get session(): Session {
    return this.#session;
  }

  /**
   * Revokes the lease, which deletes its keys. Never rejects, and waits for two seconds at most.
   * During an outage, the revocation is retried in the background.
   */
  async release(): Promise<void> {
    this.#released ??= this.#revoke();
    await within(this.#released, monotonicNow() + this.#connection.closeWaitMs);
  }

  /** Stops the renewals, as a crash would: the lease and its keys remain until the lease expires. */
  abandon(): void {
    this.#released ??= Promise.resolve();
    this.#connection.closeHooks.delete(this.#closeHook);
    this.#session.orphan();
    this.#endController.abort(new EtcdError("CLIENT_CLOSED", "the lease was abandoned"));
  }

  /** Calls `release`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /**
   * Reports the lease as lost, unless it has ended already. A lock also calls this method when its
   * key is deleted, although the lease may still exist then.
   */
  lose(detail: string): void {
    if (this.#endController.signal.aborted || this.#released !== undefined) return;
    const error = new EtcdError("LEASE_LOST", detail);
    this.#endController.abort(error);
    this.#resolveLost(error);
  }

  #onSessionEnded(): void {
    // A revocation in flight keeps its hook, so that `close` waits for it.
    if (this.#released === undefined) this.#connection.closeHooks.delete(this.#closeHook);
    this.lose(`the lease ${this.id.toString(16)} has ended, together with its keys`);
  }

  /** Stops the renewals and revokes the lease, with retries during an outage. Never rejects. */
  async #revoke(): Promise<void> {
    const { client, closeHooks } = this.#connection;
    // A lost lease has removed its hook, but `close` must wait for this revocation, too.
    closeHooks.add(this.#closeHook);
    this.#session.orphan();
    this.#endController.abort(new EtcdError("CLIENT_CLOSED", "the lease was released"));

    const sendRevoke = (): Promise<unknown> =>
      client.leaseRevoke(this.id, { timeoutMs: CLOSE_WAIT_MS_MAX, idempotent: true });
    await retryInBackground(sendRevoke(), sendRevoke);
    closeHooks.delete(this.#closeHook);
  }
}

/**
 * Returns the lease ID for a put request, where 0 means that the key has no lease.
 *
 * @throws TypeError if the argument is neither a `Lease` nor a valid ID
 */
export function leaseIdOf(lease: LeaseLike | undefined): bigint {
  if (lease === undefined) return 0n;
  if (lease instanceof Lease) return lease.id;
  if (typeof lease !== "object") return exactLeaseId(lease);
  throw new TypeError(
    `the lease must come from etcd.lease() or be a bigint, found ${describeValue(lease)}`,
  );
}
