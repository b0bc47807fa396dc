/** Leases that are renewed while the program runs, and say when they are lost. */
import { type CallOptions, type Connection, ENDING_MS_MAX } from "../connection.ts";
import { EtcdError } from "../errors.ts";
import { exactLeaseId } from "../../sessions/lease-id.ts";
import { retryInBackground } from "../../retries.ts";
import { Session } from "../../sessions/session.ts";
import { monotonicNow, within } from "../../timers.ts";
import { describe } from "../values.ts";

/** Options of a lease. */
export interface LeaseOptions extends CallOptions {
  /** How long the lease lasts without a renewal, in seconds; default 15. The server may grant more. */
  readonly ttlSeconds?: number | undefined;
}

export const LEASE_OPTIONS = ["ttlSeconds"] as const;

/** A lease of this client, or the ID of any, which may be text. */
export type LeaseLike = Lease | bigint | string;

const TTL_SECONDS_DEFAULT = 15;

/**
 * A lease that is renewed until it is released. Keys that are put with it are deleted when it ends:
 * at `release`, or when the program has crashed or was cut off for as long as the lease lasts.
 */
export class Lease {
  readonly id: bigint;
  /** Resolves when the lease was lost: it expired or was revoked. Never resolves after `release`. */
  readonly lost: Promise<EtcdError>;
  readonly #connection: Connection;
  readonly #session: Session;
  readonly #ended = new AbortController();
  #released: Promise<void> | undefined;
  readonly #resolveLost: (error: EtcdError) => void;
  readonly #release = (): Promise<void> => this.release();

  private constructor(connection: Connection, session: Session) {
    this.#connection = connection;
    this.#session = session;
    this.id = session.leaseId;
    connection.releases.add(this.#release);
    const { promise, resolve } = Promise.withResolvers<EtcdError>();
    this.lost = promise;
    this.#resolveLost = resolve;
    void session.ended.then(() => {
      if (this.#released === undefined) connection.releases.delete(this.#release);
      this.lose(`the lease ${this.id.toString(16)} has ended, and its keys`);
    });
  }

  /** @throws EtcdError; the signal's reason */
  static async grant(connection: Connection, options: LeaseOptions): Promise<Lease> {
    const { ttlSeconds = TTL_SECONDS_DEFAULT } = options;
    if (!(ttlSeconds > 0)) {
      throw new RangeError(`ttlSeconds must be positive, found ${describe(ttlSeconds)}`);
    }
    // Safe to repeat, unlike other writes: a lease that nobody renews expires.
    const session = await connection.read(async (client, limits) => {
      const sentAt = monotonicNow();
      const granted = await client.leaseGrant({ ID: 0n, TTL: Math.ceil(ttlSeconds) }, limits);
      return Session.of(client, granted, sentAt, options.signal);
    }, options);
    // `close` has missed this lease, so it must never get a key. It has none yet, and expires by
    // itself.
    if (connection.isClosed) session.orphan();
    connection.assertOpen();
    return new Lease(connection, session);
  }

  /** Aborted when the lease has ended, with the reason: pass it to work that depends on the lease. */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /** The session below, for `Mutex` and `Election`. */
  get session(): Session {
    return this.#session;
  }

  /**
   * Revokes the lease, which deletes its keys. Does not fail, and waits for two seconds at most:
   * during an outage, the revocation is repeated in the background.
   */
  async release(): Promise<void> {
    this.#released ??= this.#revoke();
    await within(this.#released, monotonicNow() + this.#connection.endingMs);
  }

  /** Stops the renewals, as a crash would: the lease and its keys remain until the lease expires. */
  abandon(): void {
    this.#released ??= Promise.resolve();
    this.#connection.releases.delete(this.#release);
    this.#session.orphan();
    this.#ended.abort(new EtcdError("CLIENT_CLOSED", "the lease was abandoned"));
  }

  /** Like `release`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /** Reports the lease as lost, also when only what it was granted for is gone. */
  lose(detail: string): void {
    if (this.#ended.signal.aborted || this.#released !== undefined) return;
    const error = new EtcdError("LEASE_LOST", detail);
    this.#ended.abort(error);
    this.#resolveLost(error);
  }

  async #revoke(): Promise<void> {
    const { client, releases } = this.#connection;
    releases.add(this.#release);
    this.#session.orphan();
    this.#ended.abort(new EtcdError("CLIENT_CLOSED", "the lease was released"));
    const revoke = (): Promise<unknown> =>
      client.leaseRevoke(this.id, { timeoutMs: ENDING_MS_MAX, idempotent: true });
    await retryInBackground(revoke(), revoke);
    releases.delete(this.#release);
  }
}

/** @throws TypeError */
export function leaseIdOf(lease: LeaseLike | undefined): bigint {
  if (lease === undefined) return 0n;
  if (lease instanceof Lease) return lease.id;
  if (typeof lease !== "object") return exactLeaseId(lease);
  throw new TypeError(
    `the lease must come from etcd.lease() or be a bigint, found ${describe(lease)}`,
  );
}
