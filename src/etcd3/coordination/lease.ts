/**
 * A lease that is renewed as long as the program runs.
 *
 * Invariants:
 * - It is renewed after each third of its TTL. Without a renewal for a whole TTL it is lost, whatever the server's state:
 *   others may hold a lock that depends on it by then.
 * - `lost` is emitted once, and not after `revoke`, `release` or the closing of the client.
 */
import { EventEmitter } from "node:events";
import { PutBuilder } from "../builders/write-builders.js";
import { callListeners, elapsedMs, startTimer, stopTimer, type Timer } from "../clock.js";
import { type EtcdError, EtcdLeaseInvalidError, GRPCCancelledError } from "../errors/errors.js";
import type { KeySpace } from "../keys.js";
import type { ICallOptions } from "../options.js";
import type { ICallable } from "../rpc/callable.js";
import type { ConnectionPool } from "../rpc/connection-pool.js";
import type { ILeaseKeepAliveRequest, ILeaseKeepAliveResponse } from "../rpc/messages.js";
import { KVClient, LeaseClient } from "../rpc/services.js";
import type { IDuplexStream } from "../rpc/callable.js";

/** States of a lease. */
export const LeaseState = { Pending: 0, Alive: 1, Revoked: 2 } as const;
export type LeaseState = (typeof LeaseState)[keyof typeof LeaseState];

/** Options of a lease, and of the calls that it makes. */
export interface ILeaseOptions extends ICallOptions {
  /** Whether the lease is renewed by itself. Default: true. */
  autoKeepAlive?: boolean;
}

/** Pause before a failed renewal is tried again. */
const RETRY_MS = 200;

type Stream = IDuplexStream<ILeaseKeepAliveRequest, ILeaseKeepAliveResponse>;

/** A lease. Keys that are put with it are deleted when it ends. */
export class Lease extends EventEmitter {
  readonly #pool: ConnectionPool;
  readonly #client: LeaseClient;
  readonly #namespace: KeySpace;
  readonly #callOptions: ICallOptions;
  /** The ID, or why the lease was not granted. It never rejects: nobody may wait for it. */
  readonly #granted: Promise<string | Error>;
  readonly #forget: () => void;
  #ttlMs: number;
  #state: LeaseState = LeaseState.Pending;
  #stream: Stream | undefined;
  #nextRenewal: Timer | undefined;
  #expiry: Timer | undefined;
  /** When the last successful renewal was sent. */
  #renewedAt = 0;

  /** @param ttl in seconds, at least 1 */
  constructor(pool: ConnectionPool, namespace: KeySpace, ttl: number, options: ILeaseOptions = {}) {
    super();
    if (!(ttl >= 1)) throw new RangeError(`the TTL of a lease must be at least 1 second, found ${ttl}`);
    const { autoKeepAlive = true, deadline, ...callOptions } = options;
    this.#pool = pool;
    this.#client = new LeaseClient(pool);
    this.#namespace = namespace;
    this.#callOptions = callOptions; // the deadline is for the grant
    this.#ttlMs = ttl * 1000;
    this.#forget = pool.onClose(() => this.release());
    this.#granted = this.#grant(
      ttl,
      deadline === undefined ? callOptions : { ...callOptions, deadline },
      autoKeepAlive,
    );
  }

  get state(): LeaseState {
    return this.#state;
  }

  /** The ID of the lease, as soon as it is granted. */
  async grant(): Promise<string> {
    const granted = await this.#granted;
    if (granted instanceof Error) throw granted;
    return granted;
  }

  /** Ends the lease, which deletes its keys. */
  async revoke(options: ICallOptions = this.#callOptions): Promise<void> {
    this.release();
    const id = await this.#granted;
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
    stopTimer(this.#nextRenewal);
    stopTimer(this.#expiry);
    this.#stream?.cancel();
  }

  /** Puts a key that is deleted when the lease ends. */
  put(key: string | Buffer): PutBuilder {
    return new PutBuilder(new KVClient(this.#watchful()), this.#namespace, key).lease(this.grant());
  }

  /** Renews the lease now. */
  async keepaliveOnce(options: ICallOptions = this.#callOptions): Promise<ILeaseKeepAliveResponse> {
    const id = await this.grant();
    const stream = await this.#client.leaseKeepAlive(options);
    const sentAt = elapsedMs();
    const response = await new Promise<ILeaseKeepAliveResponse>((resolve, reject) => {
      stream.on("data", resolve);
      stream.on("error", reject);
      stream.on("end", () => reject(new GRPCCancelledError("the client was closed")));
      stream.write({ ID: id });
    });
    stream.end();
    if (response.TTL === "0") throw this.#lose(new EtcdLeaseInvalidError(id));
    this.#renewed(sentAt);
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
    const sentAt = elapsedMs();
    try {
      const { ID, TTL } = await this.#client.leaseGrant({ TTL: ttl }, options);
      if (this.revoked()) return ID;
      this.#state = LeaseState.Alive;
      this.#ttlMs = Number(TTL ?? ttl) * 1000; // the server may grant more
      if (autoKeepAlive) {
        this.#renewed(sentAt);
        void this.#establish(ID);
      }
      return ID;
    } catch (error) {
      return this.#lose(error as Error);
    }
  }

  /** Opens a stream of renewals, and sends the first one. */
  async #establish(id: string): Promise<void> {
    try {
      const stream = await this.#client.leaseKeepAlive();
      if (this.revoked()) return stream.cancel();
      this.#stream = stream;
      let sentAt = 0;
      const renew = (): void => {
        this.#emitEvent("keepaliveFired");
        sentAt = elapsedMs();
        stream.write({ ID: id });
        // Without a response by then, another connection may do better.
        this.#nextRenewal = startTimer(this.#ttlMs / 3, () => failed(new GRPCCancelledError("no response in time")));
      };
      const failed = (error: Error): void => {
        if (this.#stream !== stream || this.revoked()) return;
        this.#stream = undefined;
        stream.cancel();
        this.#retry(id, error);
      };
      stream.on("error", failed);
      stream.on("data", (response) => {
        if (this.revoked()) return;
        if (response.TTL === "0") return void this.#lose(new EtcdLeaseInvalidError(id));
        this.#renewed(sentAt);
        this.#emitEvent("keepaliveSucceeded", response);
        stopTimer(this.#nextRenewal);
        if (!this.revoked()) this.#nextRenewal = startTimer(this.#ttlMs / 3, renew);
      });
      this.#emitEvent("keepaliveEstablished");
      renew();
    } catch (error) {
      if (!this.revoked()) this.#retry(id, error as Error);
    }
  }

  #retry(id: string, error: Error): void {
    this.#emitEvent("keepaliveFailed", error);
    stopTimer(this.#nextRenewal);
    if (!this.revoked()) this.#nextRenewal = startTimer(RETRY_MS, () => void this.#establish(id));
  }

  #renewed(sentAt: number): void {
    this.#renewedAt = Math.max(this.#renewedAt, sentAt);
    stopTimer(this.#expiry);
    if (this.revoked()) return;
    const remaining = this.#renewedAt + this.#ttlMs - elapsedMs();
    this.#expiry = startTimer(remaining, () => {
      this.#lose(new EtcdLeaseInvalidError("the lease could not be renewed and has expired"));
    });
  }

  #lose<E extends Error>(error: E): E {
    if (this.revoked()) return error;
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
          if (error instanceof EtcdLeaseInvalidError) this.#lose(error);
          throw error;
        }
      },
      withConnection: (service, fn) => this.#pool.withConnection(service, fn),
      markFailed: () => undefined,
    };
  }
}
