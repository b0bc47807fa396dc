/**
 * A lease that is renewed as long as the program runs.
 *
 * Invariant: renewals emit `lost` once, and not after `revoke`, `release` or the closing of the
 * client. As in `etcd3`, each `put` or `keepaliveOnce` that finds the lease gone emits it, too.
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
import type { KeySpace } from "../keys.ts";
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
  /** Whether the lease is renewed by itself. Default: true. */
  autoKeepAlive?: boolean | undefined;
}

/** A lease. Keys that are put with it are deleted when it ends. */
export class Lease extends EventEmitter {
  /** The TTL that the program asked for, in seconds. */
  readonly ttl: number;
  /** The ID, or why the lease was not granted. It never rejects: nobody may wait for it. */
  readonly leaseID: Promise<string | Error>;
  readonly #pool: ConnectionPool;
  readonly #client: LeaseClient;
  readonly #namespace: KeySpace;
  readonly #callOptions: ICallOptions;
  readonly #forget: () => void;
  readonly #ended = new AbortController();
  #state: LeaseState = LeaseState.Pending;
  /** Empty until the lease is granted. */
  #id = "";
  readonly #renewal = new LeaseRenewal<ILeaseKeepAliveResponse>({
    open: (listener) => this.#openLine(listener),
    onRenewed: (response) => emit(this, "keepaliveSucceeded", response),
    onFailure: (error) => {
      emit(this, "keepaliveFailed", error);
      // After a denial, the lease still lasts for its TTL, and the permission may return.
      return !isClosed(error.cause);
    },
    onLoss: (loss) =>
      this.#lose(new EtcdLeaseInvalidError(loss === "not-found" ? this.#id : NOT_RENEWED)),
    startTimer: startProgramTimer,
  });

  /** @param ttl in seconds, at least 1; a fraction is dropped */
  constructor(pool: ConnectionPool, namespace: KeySpace, ttl: number, options?: ILeaseOptions) {
    super();
    if (!(ttl >= 1)) {
      throw new RangeError(`the TTL of a lease must be at least 1 second, found ${ttl}`);
    }
    const { autoKeepAlive, deadline, ...callOptions } = options ?? {};
    this.ttl = ttl;
    this.#pool = pool;
    this.#client = new LeaseClient(pool);
    this.#namespace = namespace;
    this.#callOptions = callOptions; // the deadline is for the grant
    this.#forget = pool.onClose(() => this.release());
    this.leaseID = this.#grant(
      ttl,
      deadline === undefined ? callOptions : { ...callOptions, deadline },
      autoKeepAlive !== false,
    );
  }

  get state(): LeaseState {
    return this.#state;
  }

  /** The lease as a candidate in a queue, as soon as it is granted. */
  async candidate(): Promise<QueueSession> {
    return {
      client: this.#pool.queueClient,
      leaseId: BigInt(await this.grant()),
      signal: this.#ended.signal,
    };
  }

  /** Makes this the lease of a lock: it is lost with the key, and revoked when it is lost. */
  async holdKey(key: Uint8Array, revision: number): Promise<void> {
    this.once("lost", () => void this.revokeQuietly());
    if (await untilDeleted(this.#pool.queueClient, key, revision, this.#ended.signal)) {
      this.#lose(new EtcdLeaseInvalidError(`the key ${Buffer.from(key).toString()} was deleted`));
    }
  }

  /** The ID of the lease, as soon as it is granted. */
  async grant(): Promise<string> {
    const granted = await this.leaseID;
    if (granted instanceof Error) throw granted;
    return granted;
  }

  /**
   * Ends the lease, which deletes its keys. If that fails in an outage, it is repeated in the
   * background.
   */
  async revoke(options: ICallOptions = this.#callOptions): Promise<void> {
    this.release();
    const id = await this.leaseID;
    if (id instanceof Error) return;
    try {
      await this.#client.leaseRevoke({ ID: id }, options);
    } catch (error) {
      if (error instanceof EtcdLeaseInvalidError) return;
      const again = (): Promise<unknown> => this.#client.leaseRevoke({ ID: id });
      if (isOutage(error) || options?.signal?.aborted === true) {
        void retryInBackground(again(), again);
      }
      throw error;
    }
  }

  /** Like `revoke`, for a caller that has no use for its error. */
  async revokeQuietly(options?: ICallOptions): Promise<void> {
    try {
      await this.revoke(options);
    } catch {
      // After an outage, `revoke` repeats itself. After any other error, the lease ends with its
      // TTL.
    }
  }

  /** Stops the renewals: the lease ends when its TTL has passed. */
  release(): void {
    this.#state = LeaseState.Revoked;
    this.#forget();
    this.#renewal.stop();
    this.#ended.abort();
  }

  /** Puts a key that is deleted when the lease ends. */
  put(key: string | Buffer): PutBuilder {
    return new PutBuilder(new KVClient(this.#watchful()), this.#namespace, key).lease(this.grant());
  }

  /** Renews the lease now. */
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
    if (response.TTL === "0") throw this.#reportLoss(new EtcdLeaseInvalidError(id));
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
  /** Renewals can be sent. */
  override on(event: "keepaliveEstablished", handler: () => void): this;
  override on(event: string, handler: (...args: never[]) => void): this {
    return super.on(event, handler as (...args: unknown[]) => void);
  }

  async #grant(
    ttl: number,
    options: ICallOptions,
    autoKeepAlive: boolean,
  ): Promise<string | Error> {
    const sentAt = monotonicNow();
    try {
      const { ID, TTL } = await this.#client.leaseGrant({ TTL: ttl }, options);
      if (this.revoked()) return ID;
      this.#id = ID;
      this.#state = LeaseState.Alive;
      if (autoKeepAlive) {
        // The server may grant more.
        this.#renewal.start(BigInt(integerOf(ID) ?? 0), Number(TTL ?? ttl));
        this.#renewal.onRenewed(sentAt, Number(TTL ?? ttl));
      }
      return ID;
    } catch (error) {
      return this.#lose(error as Error);
    }
  }

  /** The stream may be that of a mock. */
  async #openLine(listener: RenewalListener<ILeaseKeepAliveResponse>): Promise<RenewalLine> {
    const stream = await this.#client.leaseKeepAlive();
    stream.on("error", (error) => listener.onError(error));
    stream.on("data", (response) => listener.onResponse(response));
    if (!this.revoked()) emit(this, "keepaliveEstablished");
    const send = (): void => {
      emit(this, "keepaliveFired");
      if (!this.revoked()) stream.write({ ID: this.#id }); // a listener may have released the lease
    };
    return { send, close: () => stream.cancel() };
  }

  #lose<E extends Error>(error: E): E {
    return this.revoked() ? error : this.#reportLoss(error);
  }

  #reportLoss<E extends Error>(error: E): E {
    this.release();
    emit(this, "lost", error);
    return error;
  }

  /** Makes the calls of puts, and notices when the server says that the lease has ended. */
  #watchful(): ICallable<unknown> {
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
