/**
 * A candidacy in an election.
 *
 * Invariants:
 *
 * - The leadership ends with its lease or its key: `error` is emitted.
 * - No outage ends a candidacy. A candidate that loses its lease or its key joins again, at the end
 *   of the queue.
 */
import { EventEmitter } from "node:events";
import { SessionError } from "../../errors.ts";
import { isOutage, RETRY_PAUSE_MS } from "../../retries.ts";
import { QueueParticipant } from "../../sessions/session-queue.ts";
import { pause } from "../../timers.ts";
import { emit, reportError } from "../../listeners.ts";
import { ClientClosedError, EtcdLeaseInvalidError, NotCampaigningError } from "../errors/errors.ts";
import { toBuffer } from "../keys.ts";
import type { ElectionStore } from "./election-store.ts";
import type { Lease } from "./lease.ts";

/** How often `proclaim` checks whether the key exists yet. */
const JOIN_POLL_MS = 20;

/** A candidacy, and the leadership if it succeeds. */
export class Campaign extends EventEmitter {
  readonly #store: ElectionStore;
  #lease: Lease;
  #place: QueueParticipant | undefined;
  #value: Buffer;
  #state: "candidate" | "elected" | "over" = "candidate";
  #error: Error | undefined;

  constructor(store: ElectionStore, value: string | Buffer, ttl: number) {
    super();
    this.#store = store;
    this.#value = toBuffer(value);
    this.#lease = store.lease(ttl);
    this.#run(ttl).catch((error: Error) => this.#fail(error));
  }

  /** This candidate leads. */
  override on(event: "elected", handler: () => void): this;
  /** The candidacy, or the leadership, is over. Start another campaign to continue. */
  override on(event: "error", handler: (error: Error) => void): this;
  override on(event: string, handler: (...args: never[]) => void): this {
    return super.on(event, handler as (...args: unknown[]) => void);
  }

  /** Resolves when this candidate leads. Never settles after `resign`. */
  wait(): Promise<this> {
    if (this.#state === "elected") return Promise.resolve(this);
    if (this.#error !== undefined) return Promise.reject(this.#error);
    return new Promise((resolve, reject) => {
      this.once("error", reject);
      this.once("elected", () => {
        this.off("error", reject);
        resolve(this);
      });
    });
  }

  /**
   * Changes the value without a new election. @throws NotCampaigningError when the candidacy is
   * over
   */
  async proclaim(value: string | Buffer): Promise<void> {
    if (this.#state === "over") throw new NotCampaigningError();
    const bytes = toBuffer(value);
    if (bytes.equals(this.#value)) return;
    while (this.#state === "candidate" && this.#place?.hasKey !== true) await pause(JOIN_POLL_MS);
    // A candidate whose key is gone joins again with the new value.
    if ((await this.#place?.put(bytes)) !== true && this.#state !== "candidate") {
      throw new NotCampaigningError();
    }
    this.#value = bytes;
  }

  /** The stored key with the value. */
  async getCampaignKey(): Promise<string> {
    return this.#store.prefix.toString() + (await this.#lease.grant());
  }

  /** Ends the candidacy or the leadership. */
  async resign(): Promise<void> {
    if (this.#state === "over") return;
    this.#state = "over";
    await this.#lease.revoke();
  }

  async #run(ttl: number): Promise<void> {
    while (!(await this.#isElected())) {
      this.#place = undefined;
      if (this.#state === "candidate") void this.#lease.revokeQuietly();
      await pause(RETRY_PAUSE_MS);
      if (this.#state === "over") return;
      this.#lease = this.#store.lease(ttl);
    }
    this.#state = "elected";
    this.#lease.on("lost", (error) => this.#fail(error));
    void this.#lease.holdKey(this.#place!.key, this.#place!.revision);
    emit(this, "elected");
  }

  /** Waits with the present lease. @returns false if another lease may succeed */
  async #isElected(): Promise<boolean> {
    try {
      this.#place = new QueueParticipant(
        "election",
        await this.#lease.candidate(),
        this.#store.prefix,
        10,
      );
      return (await this.#place.take(this.#value, true)) && !this.#lease.revoked();
    } catch (error) {
      const isGone =
        error instanceof SessionError
          ? error.code === "SESSION_OVER"
          : error instanceof EtcdLeaseInvalidError;
      if (isGone || isOutage(error) || (this.#place !== undefined && this.#lease.revoked())) {
        return false;
      }
      throw error;
    }
  }

  #fail(reason: Error): void {
    if (this.#state === "over") return;
    this.#error = reason;
    // The program gets `reason`. A revocation that fails is repeated, or the lease expires.
    void this.resign().catch(() => undefined);
    if (!(reason instanceof ClientClosedError) || this.listenerCount("error") > 0) {
      reportError(this, reason);
    }
  }
}
