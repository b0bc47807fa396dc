/**
 * A candidacy in an election.
 *
 * Invariants:
 * - The candidate's key exists as long as its lease. When the lease is lost, so is the leadership: `error` is emitted.
 * - A lost connection does not end a candidacy: its steps can be repeated without harm until the lease ends.
 */
import { EventEmitter } from "node:events";
import { pause } from "../../timers.js";
import { callListeners, reportError } from "../listeners.js";
import { ClientClosedError, isRecoverableError, NotCampaigningError } from "../errors/errors.js";
import { toBuffer } from "../keys.js";
import type { ElectionStore } from "./election-store.js";
import type { Lease } from "./lease.js";

/** Pause before a step is repeated. */
const RETRY_MS = 200;

/** A candidacy, and the leadership if it succeeds. */
export class Campaign extends EventEmitter {
  readonly #store: ElectionStore;
  readonly #lease: Lease;
  #value: Buffer;
  /** The create revision of this candidate's key, as soon as the key exists. */
  readonly #joined: Promise<string>;
  #state: "candidate" | "elected" | "over" = "candidate";
  #end: () => void = () => undefined;
  /** Resolves when the candidacy is over. */
  readonly #ended = new Promise<void>((resolve) => (this.#end = resolve));

  constructor(store: ElectionStore, value: string | Buffer, ttl: number) {
    super();
    this.#store = store;
    this.#value = toBuffer(value);
    this.#lease = store.lease(ttl);
    this.#lease.on("lost", (error) => this.#fail(error));
    this.#joined = this.#join();
    this.#joined.then((revision) => this.#waitForTurn(revision)).catch((error: Error) => this.#fail(error));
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
    return new Promise((resolve, reject) => {
      this.once("error", reject);
      this.once("elected", () => {
        this.off("error", reject);
        resolve(this);
      });
    });
  }

  /** Changes the value without a new election. @throws NotCampaigningError when the candidacy is over */
  async proclaim(value: string | Buffer): Promise<void> {
    if (this.#state === "over") throw new NotCampaigningError();
    const bytes = toBuffer(value);
    if (bytes.equals(this.#value)) return;
    const revision = await this.#joined;
    const key = await this.#lease.grant();
    const { succeeded } = await this.#store
      .if(key, "Create", "==", revision)
      .then(this.#store.put(key).value(bytes).lease(key))
      .commit();
    if (!succeeded) {
      void this.#leave();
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
    this.#end();
    await this.#lease.revoke();
  }

  async #leave(): Promise<void> {
    try {
      await this.resign();
    } catch {
      // Without an answer, the key is deleted with the lease.
    }
  }

  /** Creates the key, or finds it if the answer to an earlier attempt was lost. */
  async #join(): Promise<string> {
    const key = await this.#lease.grant();
    const { succeeded, header, responses } = await this.#persist(() =>
      this.#store
        .if(key, "Create", "==", 0)
        .then(this.#store.put(key).value(this.#value).lease(key))
        .else(this.#store.get(key))
        .commit(),
    );
    return succeeded ? header.revision : responses[0]!.response_range.kvs[0]!.create_revision;
  }

  /** Waits until no older key exists. Each candidate waits for the one before it only. */
  async #waitForTurn(created: string): Promise<void> {
    while (this.#state === "candidate") {
      const { kvs, header } = await this.#persist(() =>
        this.#store
          .getAll()
          .maxCreateRevision(String(BigInt(created) - 1n))
          .sort("Create", "Descend")
          .limit(1)
          .exec(),
      );
      const [before] = kvs;
      if (before !== undefined) await this.#untilDeleted(before.key, header.revision);
      else if (this.#state === "candidate") {
        this.#state = "elected";
        callListeners(() => void this.emit("elected"));
      }
    }
  }

  async #untilDeleted(key: Buffer, revision: string): Promise<void> {
    const watcher = this.#store
      .watch()
      .key(key)
      .only("delete")
      .startRevision(String(BigInt(revision) + 1n))
      .watcher();
    await new Promise<void>((resolve) => {
      watcher.on("delete", () => resolve());
      watcher.on("error", () => resolve()); // for example compacted: read again
      watcher.on("end", resolve);
      void this.#ended.then(resolve);
    });
    await watcher.cancel();
  }

  async #persist<T>(step: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await step();
      } catch (error) {
        if (this.#lease.revoked() || !isRecoverableError(error as Error)) throw error;
      }
      await pause(RETRY_MS);
    }
  }

  #fail(error: Error): void {
    if (this.#state === "over") return;
    void this.#leave();
    if (error instanceof ClientClosedError && this.listenerCount("error") === 0) return;
    reportError(this, error);
  }
}
