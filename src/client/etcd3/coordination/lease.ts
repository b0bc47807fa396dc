/**
 * A lease that is renewed as long as the program runs.
 *
 * Invariants:
 * - Its TTL counts from when a renewal was sent, so that it is lost here before it expires at the server.
 * - Renewals emit `lost` once, and not after `revoke`, `release` or the closing of the client. As in `etcd3`, each `put`
 *   or `keepaliveOnce` that finds the lease gone emits it, too.
 */
import { EventEmitter } from "node:events";
import { type LeaseLoss, LeaseRenewal } from "../../lease-renewal.js";
import { monotonicNow } from "../../timers.js";
import { PutBuilder } from "../builders/write-builders.js";
import { callListeners } from "../listeners.js";
import { type EtcdError, EtcdLeaseInvalidError, GRPCCancelledError } from "../errors/errors.js";
import type { KeySpace } from "../keys.js";
import type { ICallOptions } from "../options.js";
import type { ICallable } from "../rpc/callable.js";
import type { ConnectionPool } from "../rpc/connection-pool.js";
import type { ILeaseKeepAliveResponse } from "../rpc/messages.js";
import { KVClient, LeaseClient } from "../rpc/services.js";
import { withNames } from "../rpc/with-names.js";
import { RenewalStream } from "./renewal-stream.js";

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
  /** As granted; 0 until then. */
  #ttlMs = 0;
  #state: LeaseState = LeaseState.Pending;
  /** Empty until the lease is granted. */
  #id = "";
  readonly #renewal = new LeaseRenewal({
    renewals: (signal) => this.#renewals(signal),
    onFailure: (error) => {
      this.#emitEvent("keepaliveFailed", error);
      return true;
    },
    onLoss: (loss) => this.#onLoss(loss),
  });
  /** When the last successful renewal was sent. */
  #renewedAt = 0;

  /** @param ttl in seconds, at least 1; a fraction is dropped */
  constructor(pool: ConnectionPool, namespace: KeySpace, ttl: number, options?: ILeaseOptions) {
    super();
    if (!(ttl >= 1)) throw new RangeError(`the TTL of a lease must be at least 1 second, found ${ttl}`);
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

  /** The ID of the lease, as soon as it is granted. */
  async grant(): Promise<string> {
    const granted = await this.leaseID;
    if (granted instanceof Error) throw granted;
    return granted;
  }

  /** Ends the lease, which deletes its keys. */
  async revoke(options: ICallOptions = this.#callOptions): Promise<void> {
    this.release();
    const id = await this.leaseID;
    if (id instanceof Error) return;
    try {
      await this.#client.leaseRevoke({ ID: id }, options);
    } catch (error) {
      if (!(error instanceof EtcdLeaseInvalidError)) throw error;
    }
  }

  /** Stops the renewals: the lease ends when its TTL has passed. */
  release(): void {
    this.#state = LeaseState.Revoked;
    this.#forget();
    this.#renewal.stop();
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
    this.#renewal.expireAt(this.#endAfter(sentAt));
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

  async #grant(ttl: number, options: ICallOptions, autoKeepAlive: boolean): Promise<string | Error> {
    const sentAt = monotonicNow();
    try {
      const { ID, TTL } = await this.#client.leaseGrant({ TTL: ttl }, options);
      if (this.revoked()) return ID;
      this.#id = ID;
      this.#state = LeaseState.Alive;
      this.#ttlMs = Number(TTL ?? ttl) * 1000; // the server may grant more
      if (autoKeepAlive) {
        this.#renewal.expireAt(this.#endAfter(sentAt));
        void this.#renewal.run();
      }
      return ID;
    } catch (error) {
      return this.#lose(error as Error);
    }
  }

  /** The renewals of one stream, with their events. */
  async *#renewals(signal: AbortSignal): AsyncGenerator<number> {
    const renewals = new RenewalStream(await this.#client.leaseKeepAlive(), {
      id: this.#id,
      intervalMs: this.#ttlMs / 3,
      onSend: () => this.#emitEvent("keepaliveFired"),
    });
    const close = (): void => renewals.close();
    signal.addEventListener("abort", close);
    try {
      if (signal.aborted) return;
      this.#emitEvent("keepaliveEstablished");
      for await (const { sentAt, response } of renewals) {
        if (response.TTL === "0" || this.revoked()) return;
        yield this.#endAfter(sentAt);
        this.#emitEvent("keepaliveSucceeded", response);
      }
    } finally {
      signal.removeEventListener("abort", close);
      close();
    }
  }

  /** Notes a successful renewal. @returns when the lease ends; `keepaliveOnce` may have sent a later one */
  #endAfter(sentAt: number): number {
    this.#renewedAt = Math.max(this.#renewedAt, sentAt);
    return this.#renewedAt + this.#ttlMs;
  }

  #onLoss(loss: LeaseLoss): void {
    this.#lose(
      new EtcdLeaseInvalidError(loss === "expired" ? "the lease could not be renewed and has expired" : this.#id),
    );
  }

  #lose<E extends Error>(error: E): E {
    return this.revoked() ? error : this.#reportLoss(error);
  }

  #reportLoss<E extends Error>(error: E): E {
    this.release();
    this.#emitEvent("lost", error);
    return error;
  }

  #emitEvent(event: string, value?: unknown): void {
    callListeners(() => void this.emit(event, value));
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
