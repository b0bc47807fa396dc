/**
 * A lease that is renewed as long as its holder lives. The keys that are attached to the lease are
 * deleted when the process ends, or when it is cut off for longer than the TTL.
 *
 * This is the counterpart of `concurrency.Session` in etcd's Go client. A session ends when:
 *
 * - no renewal has succeeded for a whole TTL (`lease-renewal.ts` has the exact time);
 * - a renewal shows that the server no longer has the lease;
 * - the program calls `close` or `orphan`, or closes the client.
 *
 * The end is final: `signal` is aborted, `ended` resolves, and no further renewal is sent. From
 * then on, other clients may hold the session's locks. `mutex.ts` explains what a holder must do.
 */
import type { LeaseKeepAliveResponse } from "../../base/proto/generated/etcdserverpb/lease.ts";
import type { Client } from "../client.ts";
import { isClosed, isRejection, SessionError } from "../errors.ts";
import { type CoveredLease, leaseDeputies } from "./lease-deputy.ts";
import { exactLeaseId } from "./lease-id.ts";
import { LeaseRenewal } from "./lease-renewal.ts";
import { retryInBackground, retryDuringOutage, throwIfUnreachable } from "../retries.ts";
import { sharedAbortController, monotonicNow, unlessAborted } from "../timers.ts";

/** A session of etcd's Go client has the same default. */
const TTL_SECONDS_DEFAULT = 60;

/** Options of `Session.open`, which grants a new lease by default. */
export interface SessionOptions {
  /** TTL of the lease in seconds; 60 when omitted or not positive. The server may grant more. */
  readonly ttlSeconds?: number | undefined;
  /** Uses an existing lease, for example the lease of a previous process. */
  readonly leaseId?: bigint | string | undefined;
  /**
   * How often a new lease is renewed within its TTL; 3 when omitted. With more renewals, the lease
   * outlasts a longer outage.
   */
  readonly renewalsPerTtl?: number | undefined;
  /** Cancels `Session.open`. It has no effect on the session afterwards. */
  readonly signal?: AbortSignal | undefined;
}

type Lease = Pick<LeaseKeepAliveResponse, "ID" | "TTL">;

export class Session {
  readonly client: Client;
  readonly leaseId: bigint;
  /** Resolves when the lease has ended, or is no longer renewed. */
  readonly ended: Promise<void>;

  readonly #ttlSeconds: number;
  readonly #renewal: LeaseRenewal<LeaseKeepAliveResponse>;
  /** The additional renewals by another thread, if the client has a `LeaseDeputy`. */
  readonly #deputyRenewals: CoveredLease | undefined;
  readonly #endController = sharedAbortController();
  /** Ends the wait of `#untilRenewedOrEnded`. */
  #wakeRenewalWaiter: (() => void) | undefined;

  private constructor(
    client: Client,
    leaseId: bigint,
    ttlSeconds: number,
    renewalsPerTtl?: number,
  ) {
    this.client = client;
    this.leaseId = leaseId;
    this.#ttlSeconds = ttlSeconds;
    this.#renewal = new LeaseRenewal({
      renewalsPerTtl,
      open: (listener) => client.renewals.open(listener),
      onRenewed: ({ TTL }) => this.#onRenewed(TTL),
      onFailure: (error) => this.#mayRetryRenewal(error),
      onLoss: () => this.orphan(),
      renewedUntil: () => this.#deputyRenewals?.renewedUntil(),
    });
    this.#deputyRenewals = leaseDeputies.get(client)?.cover(leaseId, ttlSeconds);
    this.ended = new Promise((resolve) => this.signal.addEventListener("abort", () => resolve()));

    this.#renewal.start(leaseId, ttlSeconds);
  }

  /**
   * Grants a lease, or takes over the lease `options.leaseId`, and starts to renew it.
   *
   * @throws RpcError when the lease is not granted
   */
  static async open(client: Client, options: SessionOptions = {}): Promise<Session> {
    const { ttlSeconds = 0, leaseId, signal, renewalsPerTtl } = options;
    const ttl = ttlSeconds > 0 ? ttlSeconds : TTL_SECONDS_DEFAULT;
    if (leaseId !== undefined) {
      return Session.of(client, { ID: exactLeaseId(leaseId), TTL: ttl }, -Infinity, signal);
    }

    // A grant is safe to repeat, because a lease that nobody renews expires.
    const grant = async (): Promise<Session> => {
      const sentAt = monotonicNow();
      const granted = await client.leaseGrant(
        { ID: 0n, TTL: ttl },
        { timeoutMs: Infinity, signal },
      );
      return Session.of(client, granted, sentAt, signal, renewalsPerTtl);
    };
    return retryDuringOutage(grant, signal, throwIfUnreachable);
  }

  /**
   * Returns a session for a lease that was already granted.
   *
   * Unless the grant was sent just now, only a renewal shows how long the lease lasts. The call
   * then waits for that renewal, and returns a session that has ended if the lease is lost.
   *
   * @param sentAt when the grant was sent, in monotonic milliseconds; -Infinity if that is unknown
   */
  static async of(
    client: Client,
    { ID, TTL }: Lease,
    sentAt: number,
    signal?: AbortSignal,
    renewalsPerTtl?: number,
  ): Promise<Session> {
    const session = new Session(client, ID, TTL, renewalsPerTtl);
    try {
      const isGrantRecent = monotonicNow() - sentAt < (TTL * 1000) / 3;
      if (isGrantRecent) {
        session.#renewal.onRenewed(sentAt, TTL);
      } else {
        await unlessAborted(session.#untilRenewedOrEnded(), signal);
      }
      return session;
    } catch (error) {
      session.orphan();
      throw error;
    }
  }

  /** Is aborted with `SESSION_OVER` when the session ends. Pass it to work that needs a lock. */
  get signal(): AbortSignal {
    return this.#endController.signal;
  }

  /** The time until the session ends, unless a renewal succeeds before. */
  get msLeft(): number {
    return this.#renewal.msLeft;
  }

  /** The TTL that the server has granted. For an existing lease, it is the option `ttlSeconds`. */
  get ttlMs(): number {
    return this.#ttlSeconds * 1000;
  }

  get isOver(): boolean {
    return this.#renewal.isOver;
  }

  /**
   * Ends the session without revoking the lease. The renewals stop, and the lease and its keys
   * remain until the TTL has passed. The session calls this itself when its lease is lost.
   */
  orphan(): void {
    this.#renewal.stop();
    this.#deputyRenewals?.stop();
    this.#wakeRenewalWaiter?.();
    this.#endController.abort(new SessionError("SESSION_OVER", "session expired"));
  }

  /**
   * Ends the session and revokes the lease, which deletes the keys that are attached to it.
   *
   * @throws RpcError when the server did not confirm the revocation; after an outage, the
   *   revocation is repeated in the background
   */
  async close(): Promise<void> {
    this.orphan();
    const firstAttempt = this.client.leaseRevoke(this.leaseId, { timeoutMs: this.ttlMs });
    void retryInBackground(firstAttempt, () => this.client.leaseRevoke(this.leaseId));
    await firstAttempt;
  }

  #onRenewed(ttlSeconds: number): void {
    this.#deputyRenewals?.onRenewed(ttlSeconds);
    this.#wakeRenewalWaiter?.();
  }

  /**
   * Decides whether to go on after a renewal has failed.
   *
   * A denied renewal does not end the lease, and the permission may return before the TTL is over.
   * So a rejection ends the session at once only if the lease is not known to last any longer.
   */
  #mayRetryRenewal(error: Error): boolean {
    if (isClosed(error)) return false;
    return !isRejection(error) || this.msLeft > 0;
  }

  /** Resolves at the next successful renewal, or at the end of the session. */
  #untilRenewedOrEnded(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#wakeRenewalWaiter = resolve;
    return promise;
  }
}
