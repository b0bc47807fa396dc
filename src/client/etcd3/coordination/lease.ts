/**
 * The lease of npm `etcd3`. Its constructor starts the grant, so a program can use the lease at
 * once, and each call waits for the ID.
 *
 * `LeaseRenewal` (`sessions/lease-renewal.ts`) decides when to renew and when the lease is lost, as
 * it does for `walnut/client`. This class sends the renewals through the `LeaseClient`, so that a
 * test's mock sees them, and reports each step as an event.
 *
 * The state is `Pending` until the grant, and then `Alive`. Every end makes it `Revoked`: `revoke`,
 * `release`, a failed grant, a loss, and closing the client. Only `revoke` tells the server.
 *
 * Invariant: the renewals emit `lost` at most once, and never after the lease has ended in another
 * way. But as in `etcd3`, each `put` or `keepaliveOnce` that finds the lease gone also emits
 * `lost`.
 */
import { EventEmitter } from "node:events";
import type { RenewalLine, RenewalListener } from "../../calls/shared-renewals.ts";
import { isClosed } from "../../errors.ts";
import { untilDeleted } from "../../sessions/key-changes.ts";
import { LeaseRenewal } from "../../sessions/lease-renewal.ts";
import { retryInBackground, isOutage } from "../../retries.ts";
import type { QueueSession } from "../../sessions/session-key.ts";
import { monotonicNow } from "../../timers.ts";
import { PutBuilder } from "../builders/write-builders.ts";
import { emit } from "../../listeners.ts";
import { type EtcdError, EtcdLeaseInvalidError, GRPCCancelledError } from "../errors/errors.ts";
import type { NamespacePrefix } from "../keys.ts";
import type { ICallOptions } from "../options.ts";
import type { ICallable } from "../rpc/callable.ts";
import type { ConnectionPool } from "../rpc/connection-pool.ts";
import { integerOf } from "../rpc/field-values.ts";
import type { ILeaseKeepAliveResponse } from "../rpc/messages.ts";
import { KVClient, LeaseClient } from "../rpc/services.ts";
import { withNames } from "../rpc/with-names.ts";
import { startProgramTimer } from "./program-timer.ts";

const NOT_RENEWED = "the lease could not be renewed and has expired";

/** States of a lease. */
export const LeaseState = withNames({ Pending: 0, Alive: 1, Revoked: 2 });
export type LeaseState = (typeof LeaseState)[keyof typeof LeaseState];

/** Options of a lease, and of the calls that it makes. */
export interface ILeaseOptions extends ICallOptions {
  /** Whether the lease is renewed automatically. Default: true. */
  autoKeepAlive?: boolean | undefined;
}

/** A lease. Keys that are put with it are deleted when it ends. */
export class Lease extends EventEmitter {
  /** The TTL that the program asked for, in seconds. */
  readonly ttl: number;
  /**
   * Resolves with the ID, or with the error of the grant. It never rejects, because a rejection
   * that the program does not await would end the process.
   */
  readonly leaseID: Promise<string | Error>;

  readonly #pool: ConnectionPool;
  readonly #client: LeaseClient;
  readonly #namespace: NamespacePrefix;
  /** The default options of later calls. They lack the deadline, which is only for the grant. */
  readonly #callOptions: ICallOptions;
  readonly #removeCloseHook: () => void;
  readonly #endController = new AbortController();

  #state: LeaseState = LeaseState.Pending;
  /** The ID of the lease, which is empty until the lease is granted. */
  #id = "";
  readonly #renewal = new LeaseRenewal<ILeaseKeepAliveResponse>({
    open: (listener) => this.#openRenewalStream(listener),
    onRenewed: (response) => emit(this, "keepaliveSucceeded", response),
    onFailure: (error) => {
      emit(this, "keepaliveFailed", error);
      // The renewals continue unless the client is closed. Even after a denied renewal, the lease
      // lasts for its TTL, and the permission may return.
      return !isClosed(error.cause);
    },
    onLoss: (loss) =>
      this.#loseUnlessEnded(
        new EtcdLeaseInvalidError(loss === "not-found" ? this.#id : NOT_RENEWED),
      ),
    startTimer: startProgramTimer,
  });

  /** @param ttl the TTL in seconds, at least 1. A fraction is dropped. */
  constructor(
    pool: ConnectionPool,
    namespace: NamespacePrefix,
    ttl: number,
    options?: ILeaseOptions,
  ) {
    super();
    if (!(ttl >= 1)) {
      throw new RangeError(`the TTL of a lease must be at least 1 second, found ${ttl}`);
    }
    const { autoKeepAlive, deadline, ...callOptions } = options ?? {};
    this.ttl = ttl;
    this.#pool = pool;
    this.#client = new LeaseClient(pool);
    this.#namespace = namespace;
    this.#callOptions = callOptions;
    this.#removeCloseHook = pool.onClose(() => this.release());

    const grantOptions = deadline === undefined ? callOptions : { ...callOptions, deadline };
    this.leaseID = this.#grant(ttl, grantOptions, autoKeepAlive !== false);
  }

  get state(): LeaseState {
    return this.#state;
  }

  /** Waits for the grant, and returns the session with which a campaign joins its queue. */
  async candidate(): Promise<QueueSession> {
    return {
      client: this.#pool.queueClient,
      leaseId: BigInt(await this.grant()),
      signal: this.#endController.signal,
    };
  }

  /**
   * Ties this lease to the key of a lock or a leader. The lease is lost when the key is deleted. A
   * lost lease is revoked, because it may still exist at the server, and keep its key alive.
   *
   * @param revision a revision at which the key existed
   */
  async holdKey(key: Uint8Array, revision: number): Promise<void> {
    this.once("lost", () => void this.revokeQuietly());
    const wasDeleted = await untilDeleted(
      this.#pool.queueClient,
      key,
      revision,
      this.#endController.signal,
    );
    if (wasDeleted) {
      this.#loseUnlessEnded(
        new EtcdLeaseInvalidError(`the key ${Buffer.from(key).toString()} was deleted`),
      );
    }
  }

  /** Waits for the grant, and returns the ID of the lease. Rejects if the grant has failed. */
  async grant(): Promise<string> {
    const granted = await this.leaseID;
    if (granted instanceof Error) throw granted;
    return granted;
  }

  /**
   * Revokes the lease, which deletes its keys. If an outage or the signal makes the call fail, it
   * rejects, and the revocation is retried in the background.
   */
  async revoke(options: ICallOptions = this.#callOptions): Promise<void> {
    this.release();
    const id = await this.leaseID;
    if (id instanceof Error) return;

    try {
      await this.#client.leaseRevoke({ ID: id }, options);
    } catch (error) {
      // A lease that is already gone needs no revocation.
      if (error instanceof EtcdLeaseInvalidError) return;

      const sendAgain = (): Promise<unknown> => this.#client.leaseRevoke({ ID: id });
      const shouldRetry = isOutage(error) || options?.signal?.aborted === true;
      if (shouldRetry) void retryInBackground(sendAgain(), sendAgain);
      throw error;
    }
  }

  /** Does the same as `revoke`, but never rejects. */
  async revokeQuietly(options?: ICallOptions): Promise<void> {
    try {
      await this.revoke(options);
    } catch {
      // During an outage, `revoke` retries in the background. After any other error, the lease ends
      // with its TTL.
    }
  }

  /** Stops the renewals without revoking the lease, which then ends when its TTL has passed. */
  release(): void {
    this.#state = LeaseState.Revoked;
    this.#removeCloseHook();
    this.#renewal.stop();
    this.#endController.abort();
  }

  /** Puts a key that is deleted when the lease ends. */
  put(key: string | Buffer): PutBuilder {
    const kv = new KVClient(this.#callableThatReportsLoss());
    return new PutBuilder(kv, this.#namespace, key).lease(this.grant());
  }

  /**
   * Renews the lease once, now.
   *
   * @throws EtcdLeaseInvalidError if the lease is gone
   */
  async keepaliveOnce(options: ICallOptions = this.#callOptions): Promise<ILeaseKeepAliveResponse> {
    const id = await this.grant();
    const stream = await this.#client.leaseKeepAlive(options);
    const sentAt = monotonicNow();
    const response = await new Promise<ILeaseKeepAliveResponse>((resolve, reject) => {
      stream.on("data", resolve);
      stream.on("error", reject);
      stream.on("end", () => reject(new GRPCCancelledError("the client was closed")));
      stream.write({ ID: id });
    });
    stream.end();

    if (response.TTL === "0") {
      const error = new EtcdLeaseInvalidError(id);
      this.#reportLoss(error);
      throw error;
    }
    this.#renewal.onRenewed(sentAt, Number(response.TTL ?? this.ttl));
    return response;
  }

  /** Whether the lease was revoked or released, or is lost. */
  revoked(): boolean {
    return this.#state === LeaseState.Revoked;
  }

  /** The lease has ended, could not be renewed in time, or was not granted. */
  override on(event: "lost", handler: (err: EtcdError) => void): this;
  /** A renewal was sent. */
  override on(event: "keepaliveFired", handler: () => void): this;
  override on(event: "keepaliveSucceeded", handler: (res: ILeaseKeepAliveResponse) => void): this;
  /** A renewal failed and will be tried again. */
  override on(event: "keepaliveFailed", handler: (err: EtcdError) => void): this;
  /** A stream for the renewals has been opened. */
  override on(event: "keepaliveEstablished", handler: () => void): this;
  override on(event: string, handler: (...args: never[]) => void): this {
    return super.on(event, handler as (...args: unknown[]) => void);
  }

  /** Grants the lease, and starts its renewals. Returns the ID, or the error of the grant. */
  async #grant(
    ttl: number,
    options: ICallOptions,
    autoKeepAlive: boolean,
  ): Promise<string | Error> {
    const sentAt = monotonicNow();
    try {
      const { ID, TTL } = await this.#client.leaseGrant({ TTL: ttl }, options);
      // A lease that has ended meanwhile is not renewed, but `revoke` still needs its ID.
      if (this.revoked()) return ID;

      this.#id = ID;
      this.#state = LeaseState.Alive;
      if (autoKeepAlive) {
        // The server may grant a longer TTL than was requested.
        const grantedTtl = Number(TTL ?? ttl);
        this.#renewal.start(BigInt(integerOf(ID) ?? 0), grantedTtl);
        this.#renewal.onRenewed(sentAt, grantedTtl);
      }
      return ID;
    } catch (error) {
      this.#loseUnlessEnded(error as Error);
      return error as Error;
    }
  }

  /** Opens a keep-alive stream, which may be a mock's, in the form that `LeaseRenewal` takes. */
  async #openRenewalStream(
    listener: RenewalListener<ILeaseKeepAliveResponse>,
  ): Promise<RenewalLine> {
    const stream = await this.#client.leaseKeepAlive();
    stream.on("error", (error) => listener.onError(error));
    stream.on("data", (response) => listener.onResponse(response));
    if (!this.revoked()) emit(this, "keepaliveEstablished");

    const send = (): void => {
      emit(this, "keepaliveFired");
      // A listener of that event may have released the lease.
      if (!this.revoked()) stream.write({ ID: this.#id });
    };
    return { send, close: () => stream.cancel() };
  }

  /** Reports the lease as lost, unless it has ended already. */
  #loseUnlessEnded(error: Error): void {
    if (!this.revoked()) this.#reportLoss(error);
  }

  /** Ends the lease and emits `lost`, even if the lease has ended before. */
  #reportLoss(error: Error): void {
    this.release();
    emit(this, "lost", error);
  }

  /** Wraps the pool for `put`, so that the lease is lost if the server says that it is gone. */
  #callableThatReportsLoss(): ICallable<unknown> {
    return {
      callOptionsFactory: this.#pool.callOptionsFactory,
      exec: async (...call) => {
        try {
          return await this.#pool.exec(...call);
        } catch (error) {
          if (error instanceof EtcdLeaseInvalidError) this.#reportLoss(error);
          throw error;
        }
      },
      withConnection: (service, fn) => this.#pool.withConnection(service, fn),
      markFailed: () => undefined,
    };
  }
}
