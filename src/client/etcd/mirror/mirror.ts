/**
 * The result of `etcd.mirror`: a copy of a range of keys in memory, which a program reads without a
 * call to the server. It does the job of an informer in Kubernetes.
 *
 * A copy can fall behind, so a mirror tells its program which state it is in:
 *
 * - It is _synced_ while it has caught up, and gets each change as it happens.
 * - It is _stale_ after a failure. It keeps its entries, and tries to catch up.
 * - It is _closed_ by `close`, by its signal, or with the client. Its entries no longer change.
 *
 * This file has the interface for programs. `follower.ts` keeps the copy up to date, `source.ts`
 * reads from the server, and `contents.ts` holds the entries.
 */
import { EventEmitter } from "node:events";
import { callListeners } from "../../listeners.ts";
import { monotonicNow, startTimer, stopTimer } from "../../timers.ts";
import { type CallOptions, checkCallOptions } from "../connection.ts";
import type { Entry } from "../entries.ts";
import { EtcdError } from "../errors.ts";
import type { InvalidValueOptions } from "../invalid-values.ts";
import { bytesOf } from "../values.ts";
import type { Change } from "../watcher.ts";
import { keyIdOf } from "./contents.ts";
import { RangeFollower } from "./follower.ts";
import type { MirrorSource } from "./source.ts";

/** Options of a mirror. Its `signal` closes it; `timeoutMs` applies to each of its calls. */
export interface MirrorOptions extends CallOptions, InvalidValueOptions {
  /** The number of entries that one request reads; default 1,000. */
  readonly pageSize?: number | undefined;
}

export const MIRROR_OPTIONS = ["pageSize", "onInvalid"] as const;

/** The events of a mirror, with the arguments of their listeners. */
export interface MirrorEvents<Value> {
  /**
   * An entry has changed, and the mirror already has the change. `previous` is the entry that the
   * mirror had before.
   */
  change: [change: Change<Value>];
  /**
   * The mirror may miss changes from now on. It keeps its entries, and tries to catch up until it
   * is closed.
   */
  stale: [reason: Error];
  /** The mirror has caught up again. */
  synced: [];
}

/**
 * A copy of a range of keys in memory, which follows the server through lost connections and
 * compactions. It is read like a `Map`, in no particular order, and always has the range as it was
 * at one revision. A key whose value is invalid keeps its last valid value. Values are not copied
 * for each reader: do not change them.
 */
export class Mirror<Value> extends EventEmitter<MirrorEvents<Value>> {
  readonly #source: MirrorSource<Value>;
  readonly #follower: RangeFollower<Value>;
  /** The program's signal, which closes the mirror. */
  readonly #signal: AbortSignal | undefined;
  readonly #timeoutMs: number;
  /** Is aborted with the reason when the mirror is closed, which also ends the follower. */
  readonly #closeController = new AbortController();

  /** Whether `open` has succeeded, so that the program has the mirror. */
  #hasOpened = false;
  #isSynced = false;
  #error: Error | undefined;
  /**
   * One function for each caller that waits in `#untilSynced`. The functions are called whenever
   * the revision or the state has changed.
   */
  readonly #waiters = new Set<() => void>();

  readonly #onAbort = (): void => this.#close(this.#signal!.reason);
  readonly #closeHook = (): Promise<void> => this[Symbol.asyncDispose]();

  private constructor(source: MirrorSource<Value>, options: MirrorOptions) {
    super();
    this.#source = source;
    this.#signal = options.signal;
    this.#timeoutMs = options.timeoutMs ?? source.connection.timeoutMs;
    this.#follower = new RangeFollower(
      source,
      { ...options, signal: this.#closeController.signal },
      {
        onAdvanced: (changes) => this.#onAdvanced(changes),
        onSynced: () => this.#onSynced(),
        onFailed: (error) => this.#onFailed(error),
      },
    );
  }

  /** Reads the range, and resolves when the mirror is in sync. Programs call `etcd.mirror`. */
  static async open<Value>(
    source: MirrorSource<Value>,
    options: MirrorOptions,
  ): Promise<Mirror<Value>> {
    options.signal?.throwIfAborted();
    const mirror = new Mirror(source, options);
    options.signal?.addEventListener("abort", mirror.#onAbort);
    source.connection.closeHooks.add(mirror.#closeHook);

    try {
      await mirror.#follower.readIfNeeded();
      void mirror.#follower.run();
      await mirror.#untilSynced(0, mirror.#timeoutMs, undefined);
      mirror.#hasOpened = true;
      return mirror;
    } catch (error) {
      mirror.close();
      throw error;
    }
  }

  /**
   * Whether the mirror has caught up and, as far as it knows, gets each change as it happens. Is
   * false after `close`.
   */
  get isSynced(): boolean {
    return this.#isSynced;
  }

  /** The latest failure of a stale mirror, or undefined while the mirror is in sync. */
  get error(): Error | undefined {
    return this.#error;
  }

  /** The store revision at which the range had exactly the mirror's entries. */
  get revision(): number {
    return this.#follower.contents.revision;
  }

  /** Number of keys. */
  get size(): number {
    return this.#follower.contents.entries.size;
  }

  /** Returns the value of a key, or undefined if the key does not exist. */
  get(key: string | Uint8Array): Value | undefined {
    return this.entry(key)?.value;
  }

  has(key: string | Uint8Array): boolean {
    return this.entry(key) !== undefined;
  }

  /** Returns a key with its value, version and revisions, or undefined if it does not exist. */
  entry(key: string | Uint8Array): Entry<Value> | undefined {
    const checkedKey = typeof key === "string" ? key : bytesOf(key, "the key");
    return this.#follower.contents.entries.get(keyIdOf(checkedKey));
  }

  *keys(): Generator<string, void> {
    for (const { key } of this.#follower.contents.entries.values()) yield key;
  }

  *values(): Generator<Value, void> {
    for (const { value } of this.#follower.contents.entries.values()) yield value;
  }

  /** Yields each key with its value, as `entries` of a `Map` does. */
  *entries(): Generator<[key: string, value: Value], void> {
    for (const { key, value } of this.#follower.contents.entries.values()) yield [key, value];
  }

  [Symbol.iterator](): Generator<[key: string, value: Value], void> {
    return this.entries();
  }

  /**
   * Resolves when the mirror is in sync, and has every write of any client that was completed
   * before this call.
   *
   * @throws EtcdError; the reason of this call's signal, or of the signal that closed the mirror
   */
  async sync(options: CallOptions = {}): Promise<void> {
    checkCallOptions(options, "sync");
    this.#closeController.signal.throwIfAborted();
    const { timeoutMs = this.#timeoutMs, signal } = options;
    const deadline = monotonicNow() + timeoutMs;
    const { revision } = await this.#source.readHead({ ...options, timeoutMs });
    await this.#untilSynced(revision, deadline - monotonicNow(), signal);
  }

  /** Stops following the server. The entries remain as they are, and no event follows. */
  close(): void {
    this.#close(new EtcdError("CLIENT_CLOSED", "the mirror is closed"));
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    this.close();
    return Promise.resolve();
  }

  /** Resolves when the mirror is in sync, and has reached at least this revision. */
  #untilSynced(
    revision: number,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const stopWaiting = (): void => {
      stopTimer(timer);
      signal?.removeEventListener("abort", check);
      this.#waiters.delete(check);
    };
    const check = (): void => {
      const abortedSignal = [signal, this.#closeController.signal].find((each) => each?.aborted);
      if (abortedSignal !== undefined) {
        stopWaiting();
        reject(abortedSignal.reason as Error);
      } else if (this.#isSynced && this.revision >= revision) {
        stopWaiting();
        resolve();
      } else {
        this.#follower.advanceTo(revision);
      }
    };
    const timer = startTimer(timeoutMs, () => {
      stopWaiting();
      reject(this.#timeoutError());
    });

    signal?.addEventListener("abort", check);
    this.#waiters.add(check);
    check();
    return promise;
  }

  #timeoutError(): EtcdError {
    const detail = "the mirror has not caught up in time";
    const cause = this.#error;
    if (cause === undefined) return new EtcdError("CALL_TIMEOUT", detail);
    return new EtcdError("CALL_TIMEOUT", `${detail}, after ${cause.message}`, { cause });
  }

  #onAdvanced(changes: readonly Change<Value>[]): void {
    for (const change of changes) {
      // A listener may close the mirror, and no event may follow that.
      if (!this.#closeController.signal.aborted) {
        callListeners(() => void this.emit("change", change));
      }
    }
    this.#wakeWaiters();
  }

  #onSynced(): void {
    const wasSynced = this.#isSynced;
    this.#isSynced = true;
    this.#error = undefined;
    if (!wasSynced) callListeners(() => void this.emit("synced"));
    this.#wakeWaiters();
  }

  #onFailed(error: Error): void {
    if (error instanceof EtcdError && this.#isFatal(error)) {
      this.#close(error);
      return;
    }

    const wasSynced = this.#isSynced;
    this.#isSynced = false;
    this.#error = error;
    if (wasSynced) callListeners(() => void this.emit("stale", error));
    this.#wakeWaiters();
  }

  /**
   * Whether a failure closes the mirror. An open mirror outlasts every failure except the end of
   * its client. During `open`, the caller also gets the errors that a retry is unlikely to cure,
   * such as a denied permission.
   */
  #isFatal({ code }: EtcdError): boolean {
    if (code === "CLIENT_CLOSED") return true;
    if (this.#hasOpened) return false;
    return code !== "NOT_CONNECTED" && code !== "REVISION_COMPACTED";
  }

  #close(reason: unknown): void {
    this.#isSynced = false;
    this.#signal?.removeEventListener("abort", this.#onAbort);
    this.#source.connection.closeHooks.delete(this.#closeHook);
    this.#closeController.abort(reason);
    this.#wakeWaiters();
  }

  #wakeWaiters(): void {
    for (const check of this.#waiters) check();
  }
}
