/**
 * A lease that is renewed as long as its holder lives. Keys attached to it are deleted when the process ends, or when
 * it is cut off for longer than the TTL.
 *
 * Invariant: without a renewal for a whole TTL the session has ended. `ended` resolves once and is final.
 */
import type { Client } from "./client.js";
import { isTransient } from "./errors.js";
import { type CoveredLease, leaseDeputies } from "./lease-deputy.js";
import { LeaseRenewal } from "./lease-renewal.js";
import { monotonicNow } from "./timers.js";

/** The default of etcd's client. */
const TTL_SECONDS_DEFAULT = 60;

/** The lease of a session: a new one by default. */
export interface SessionOptions {
  /** TTL of the lease in seconds; 60 when omitted or not positive. The server may grant more. */
  readonly ttlSeconds?: number | undefined;
  /** Uses an existing lease, for example that of a previous process. */
  readonly leaseId?: bigint | undefined;
  /** Cancels the opening. */
  readonly signal?: AbortSignal | undefined;
}

export class Session {
  readonly client: Client;
  readonly leaseId: bigint;
  /** Resolves when the lease has ended, or is no longer renewed. */
  readonly ended: Promise<void>;
  readonly #ttlSeconds: number;
  readonly #covered: CoveredLease | undefined;
  readonly #renewal = new LeaseRenewal({
    renewals: (signal) => this.#renewals(signal),
    onFailure: isTransient,
    onLoss: () => this.orphan(),
    renewedUntil: () => this.#covered?.renewedUntil(),
  });
  #end: () => void = () => undefined;

  private constructor(client: Client, leaseId: bigint, ttlSeconds: number) {
    this.client = client;
    this.leaseId = leaseId;
    this.#ttlSeconds = ttlSeconds;
    this.#covered = leaseDeputies.get(client)?.cover(leaseId, ttlSeconds);
    this.ended = new Promise((resolve) => (this.#end = resolve));
  }

  /** @throws RpcError when the lease is not granted */
  static async open(client: Client, options: SessionOptions = {}): Promise<Session> {
    const { ttlSeconds = 0, leaseId, signal } = options;
    const ttl = ttlSeconds > 0 ? ttlSeconds : TTL_SECONDS_DEFAULT;
    const call = { timeoutMs: Number.POSITIVE_INFINITY, ...(signal === undefined ? {} : { signal }) };
    const granted = leaseId === undefined ? await client.leaseGrant({ ID: 0n, TTL: ttl }, call) : undefined;
    const session = new Session(client, granted?.ID ?? leaseId!, granted?.TTL ?? ttl);
    session.#renewal.expireAt(monotonicNow() + session.#ttlSeconds * 1000);
    void session.#renewal.run();
    return session;
  }

  get isOver(): boolean {
    return this.#renewal.isOver;
  }

  /** Stops the renewals. The lease and the keys attached to it remain until its TTL has passed. */
  orphan(): void {
    this.#renewal.stop();
    this.#covered?.stop();
    this.#end();
  }

  /**
   * Revokes the lease, which deletes the keys attached to it. @throws RpcError when the server did not confirm it;
   * the lease then expires
   */
  async close(): Promise<void> {
    this.orphan();
    await this.client.leaseRevoke(this.leaseId, { timeoutMs: this.#ttlSeconds * 1000 });
  }

  async *#renewals(signal: AbortSignal): AsyncGenerator<number> {
    for await (const { TTL } of this.client.leaseKeepAlive(this.leaseId, signal)) {
      this.#covered?.onRenewed(TTL);
      yield monotonicNow() + TTL * 1000;
    }
  }
}
