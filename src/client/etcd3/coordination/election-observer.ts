/**
 * Implements `Election.observe` of `walnut/etcd3`, which follows the leader of an election. The
 * leader is the candidate with the oldest key.
 *
 * The observer reads all candidates once, and then watches them, so it needs no further call when
 * the leader changes. If the watch fails, it reads all candidates again.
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
  /** The key-value of each candidate, by its key as latin1. */
  readonly #candidates = new Map<string, IKeyValue>();
  #leader: IKeyValue | undefined;
  #watcher: Watcher | undefined;
  #isCanceled = false;
  /** Settles when the first read of the candidates has ended. */
  readonly #started: Promise<void>;

  constructor(store: ElectionStore) {
    super();
    this.#store = store;
    this.#started = this.#start();
    // `ready` throws this error, which must not count as an unhandled rejection until then.
    this.#started.catch(() => undefined);
  }

  /** Whether there is a leader. */
  get hasLeader(): boolean {
    return this.#leader !== undefined;
  }

  /** The leader's value has changed. The new value is `undefined` if there is no leader. */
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
    this.#isCanceled = true;
    await this.#watcher?.cancel();
  }

  /** Returns the leader's value, or `undefined` if there is no leader. */
  leader(encoding?: BufferEncoding): string | undefined;
  leader(encoding: "buffer"): Buffer | undefined;
  leader(encoding: BufferEncoding | "buffer" = "utf8"): string | Buffer | undefined {
    const value = this.#leader?.value;
    return encoding === "buffer" ? value : value?.toString(encoding);
  }

  /** Reads the candidates, and watches them from the next revision on. */
  async #start(): Promise<void> {
    const { kvs, header } = await this.#store.getAll().exec();
    if (this.#isCanceled) return;
    this.#candidates.clear();
    for (const candidate of kvs) this.#candidates.set(idOf(candidate), candidate);
    this.#updateLeader();

    const nextRevision = String(BigInt(header.revision) + 1n);
    const watcher = this.#store.watch().prefix("").startRevision(nextRevision).watcher();
    this.#watcher = watcher;
    watcher.on("put", (candidate) => {
      this.#candidates.set(idOf(candidate), candidate);
      this.#updateLeader();
    });
    watcher.on("delete", (candidate) => {
      this.#candidates.delete(idOf(candidate));
      this.#updateLeader();
    });
    watcher.on("disconnected", (error) => emit(this, "disconnected", error));
    watcher.on("error", () => void this.#restart());
  }

  /** Starts again after the watch has failed, for example because its revision was compacted. */
  async #restart(): Promise<void> {
    const startUnlessCanceled = async (): Promise<void> => {
      if (!this.#isCanceled) await this.#start();
    };
    try {
      await retryDuringOutage(startUnlessCanceled, undefined);
    } catch (error) {
      // Closing the client is the normal end of an observer.
      if (!(error instanceof ClientClosedError)) reportError(this, error as Error);
    }
  }

  /** Finds the leader, and emits `change` unless its value equals the previous leader's value. */
  #updateLeader(): void {
    const previousLeader = this.#leader;
    const leader = oldestOf(this.#candidates.values());
    this.#leader = leader;
    if (!haveSameValue(previousLeader, leader)) emit(this, "change", leader?.value.toString());
  }
}

function idOf({ key }: IKeyValue): string {
  return key.toString("latin1");
}

/** Returns the candidate whose key was created first, or undefined if there are no candidates. */
function oldestOf(candidates: Iterable<IKeyValue>): IKeyValue | undefined {
  let oldest: IKeyValue | undefined;
  for (const candidate of candidates) {
    const isOlder =
      oldest === undefined || BigInt(candidate.create_revision) < BigInt(oldest.create_revision);
    if (isOlder) oldest = candidate;
  }
  return oldest;
}

function haveSameValue(a: IKeyValue | undefined, b: IKeyValue | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.value.equals(b.value);
}
