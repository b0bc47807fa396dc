/**
 * One candidate in an election of `walnut/etcd3` (`election.ts`). It grants a lease, joins the
 * election's queue with a key (`sessions/session-queue.ts`), and is elected when that key is the
 * oldest.
 *
 * What the loss of the lease or the key means depends on the state:
 *
 * - A `candidate` outlasts every outage. After a loss, it joins again with a new lease, at the end
 *   of the queue.
 * - An `elected` campaign emits `error` and is `over`, because another candidate may lead by then.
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

/** npm `etcd3` names the key of a candidate after its lease ID in decimal. */
const LEASE_ID_RADIX = 10;

/** A candidacy, and the leadership if it succeeds. */
export class Campaign extends EventEmitter {
  readonly #store: ElectionStore;
  /** The lease of the current attempt. Each new attempt to join has a new lease. */
  #lease: Lease;
  /** Is undefined until the current attempt's lease is granted. */
  #participant: QueueParticipant | undefined;
  #value: Buffer;
  #state: "candidate" | "elected" | "over" = "candidate";
  /** The error that has ended the campaign, which a later `wait` rejects with. */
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
   * Changes this candidate's value, without a new election.
   *
   * @throws NotCampaigningError if the campaign is over
   */
  async proclaim(value: string | Buffer): Promise<void> {
    if (this.#state === "over") throw new NotCampaigningError();
    const bytes = toBuffer(value);
    if (bytes.equals(this.#value)) return;

    while (this.#isJoining) await pause(JOIN_POLL_MS);
    const wasStored = (await this.#participant?.put(bytes)) === true;
    // If the key is gone, a candidate joins again with the new value. A leader cannot do that.
    if (!wasStored && this.#state !== "candidate") throw new NotCampaigningError();
    this.#value = bytes;
  }

  /** Returns the stored key that has this candidate's value. */
  async getCampaignKey(): Promise<string> {
    return this.#store.prefix.toString() + (await this.#lease.grant());
  }

  /** Ends the candidacy or the leadership. */
  async resign(): Promise<void> {
    if (this.#state === "over") return;
    this.#state = "over";
    await this.#lease.revoke();
  }

  /** Whether this is a candidate that has no key in the queue yet. */
  get #isJoining(): boolean {
    return this.#state === "candidate" && this.#participant?.hasKey !== true;
  }

  /** Campaigns with one lease after another, until it is elected or the campaign is over. */
  async #run(ttl: number): Promise<void> {
    for (;;) {
      const isElected = await this.#campaignWithCurrentLease();
      if (isElected) break;

      // The old lease may still exist at the server, where its key would block the queue.
      this.#participant = undefined;
      if (this.#state === "candidate") void this.#lease.revokeQuietly();
      await pause(RETRY_PAUSE_MS);
      if (this.#state === "over") return;
      this.#lease = this.#store.lease(ttl);
    }

    this.#state = "elected";
    this.#lease.on("lost", (error) => this.#fail(error));
    void this.#lease.holdKey(this.#participant!.key, this.#participant!.revision);
    emit(this, "elected");
  }

  /**
   * Joins the queue, and waits until the key is at its head.
   *
   * @returns false if the attempt has failed, but an attempt with a new lease may succeed
   */
  async #campaignWithCurrentLease(): Promise<boolean> {
    try {
      const session = await this.#lease.candidate();
      this.#participant = new QueueParticipant(
        "election",
        session,
        this.#store.prefix,
        LEASE_ID_RADIX,
      );
      const isAtHead = await this.#participant.take(this.#value, true);
      return isAtHead && !this.#lease.revoked();
    } catch (error) {
      // A lease whose grant has failed counts as revoked, too, but has no participant.
      const hasGrantedLeaseEnded = this.#participant !== undefined && this.#lease.revoked();
      if (hasGrantedLeaseEnded || isLeaseOrKeyLost(error) || isOutage(error)) return false;
      throw error;
    }
  }

  /** Ends the campaign, and reports the reason to the program. */
  #fail(reason: Error): void {
    if (this.#state === "over") return;
    this.#error = reason;
    // The program gets `reason`, and not the error of the revocation. A revocation that fails is
    // retried, or else the lease expires.
    void this.resign().catch(() => undefined);

    // Closing the client is a normal end, which deserves no warning if nobody listens.
    const isSilent = reason instanceof ClientClosedError && this.listenerCount("error") === 0;
    if (!isSilent) reportError(this, reason);
  }
}

function isLeaseOrKeyLost(error: unknown): boolean {
  if (error instanceof SessionError) return error.code === "SESSION_OVER";
  return error instanceof EtcdLeaseInvalidError;
}
