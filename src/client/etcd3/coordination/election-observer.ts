/**
 * Follows the leader of an election.
 *
 * It reads all candidates once and then watches them, so it needs no further call when the leader
 * changes. Invariant: the leader is the candidate whose key is the oldest.
 */
import { EventEmitter } from "node:events";
import { retryDuringOutage } from "../../retries.ts";
import { emit, reportError } from "../../listeners.ts";
import { ClientClosedError } from "../errors/errors.ts";
import type { IKeyValue } from "../rpc/messages.ts";
import type { Watcher } from "../watch.ts";
import type { ElectionStore } from "./election-store.ts";

/** Follows the leader of an election, until it is canceled. */
export class ElectionObserver extends EventEmitter {
  readonly #store: ElectionStore;
  /** By their keys. */
  readonly #candidates = new Map<string, IKeyValue>();
  #leader: IKeyValue | undefined;
  #watcher: Watcher | undefined;
  #over = false;
  readonly #started: Promise<void>;

  constructor(store: ElectionStore) {
    super();
    this.#store = store;
    this.#started = this.#start();
    this.#started.catch(() => undefined); // reported by `ready`
  }

  /** Whether there is a leader. */
  get hasLeader(): boolean {
    return this.#leader !== undefined;
  }

  /** There is another leader, or it has another value; `undefined` without a leader. */
  override on(event: "change", handler: (value: string | undefined) => void): this;
  /** The connection was lost. The observer continues by itself. */
  override on(event: "disconnected", handler: (value: Error) => void): this;
  /** The observer cannot continue. */
  override on(event: "error", handler: (value: Error) => void): this;
  override on(event: string, handler: (...args: never[]) => void): this {
    return super.on(event, handler as (...args: unknown[]) => void);
  }

  /** Resolves when the leader is known. */
  async ready(): Promise<this> {
    await this.#started;
    return this;
  }

  async cancel(): Promise<void> {
    this.#over = true;
    await this.#watcher?.cancel();
  }

  /** The leader's value; `undefined` without a leader. */
  leader(encoding?: BufferEncoding): string | undefined;
  leader(encoding: "buffer"): Buffer | undefined;
  leader(encoding: BufferEncoding | "buffer" = "utf8"): string | Buffer | undefined {
    const value = this.#leader?.value;
    return encoding === "buffer" ? value : value?.toString(encoding);
  }

  /** Reads the candidates, and watches them from the next revision on. */
  async #start(): Promise<void> {
    const { kvs, header } = await this.#store.getAll().exec();
    if (this.#over) return;
    this.#candidates.clear();
    for (const pair of kvs) this.#candidates.set(pair.key.toString("latin1"), pair);
    this.#update();
    const watcher = this.#store
      .watch()
      .prefix("")
      .startRevision(String(BigInt(header.revision) + 1n))
      .watcher();
    this.#watcher = watcher;
    watcher.on("put", (pair) => this.#candidates.set(pair.key.toString("latin1"), pair));
    watcher.on("delete", ({ key }) => this.#candidates.delete(key.toString("latin1")));
    watcher.on("put", () => this.#update()).on("delete", () => this.#update());
    watcher.on("disconnected", (error) => emit(this, "disconnected", error));
    watcher.on("error", () => void this.#restart()); // for example compacted
  }

  async #restart(): Promise<void> {
    const startUnlessOver = async (): Promise<void> => {
      if (!this.#over) await this.#start();
    };
    try {
      await retryDuringOutage(startUnlessOver, undefined);
    } catch (error) {
      // Closing the client is the normal end of an observer.
      if (!(error instanceof ClientClosedError)) reportError(this, error as Error);
    }
  }

  #update(): void {
    const before = this.#leader;
    let leader: IKeyValue | undefined;
    for (const pair of this.#candidates.values()) {
      if (leader === undefined || BigInt(pair.create_revision) < BigInt(leader.create_revision)) {
        leader = pair;
      }
    }
    this.#leader = leader;
    const isSame =
      before === undefined || leader === undefined
        ? before === leader
        : before.value.equals(leader.value);
    if (!isSame) emit(this, "change", leader?.value.toString());
  }
}
