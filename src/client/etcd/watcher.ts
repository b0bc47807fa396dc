/** One watch of a program: its changes as an async iterator. */
import { describeError } from "../../base/errors.js";
import { type Event, Event_EventType, WatchCreateRequest } from "../../base/proto/index.js";
import { startTimer, stopTimer } from "../timers.js";
import type { CallOptions, Connection } from "./connection.js";
import type { Entry, KeyRange, View } from "./entries.js";
import { EtcdError } from "./errors.js";
import { type InvalidValueOptions, reporterOf, skipInvalid } from "./invalid-values.js";
import { pagesOf } from "./listing.js";
import { textOf } from "./values.js";
import type { SharedWatch } from "./shared-watches.js";

/** A key was put: its new value, as in `Entry`. */
export interface PutChange<Value> extends Entry<Value> {
  readonly type: "put";
  /** With the option `previous`: the entry before the change; undefined if there was none, or it was compacted or invalid. */
  readonly previous: Entry<Value> | undefined;
}

/** A key was deleted, by a call or with its lease. */
export interface DeleteChange<Value> {
  readonly type: "delete";
  readonly key: string;
  readonly value: undefined;
  readonly keyBytes: Uint8Array;
  /** Store revision of the deletion. */
  readonly modRevision: number;
  readonly previous: Entry<Value> | undefined;
}

/** A change of a key. */
export type Change<Value> = PutChange<Value> | DeleteChange<Value>;

/** Options of a watch. */
export interface WatchOptions extends CallOptions, InvalidValueOptions {
  /** First yields the present entries as puts, then every change since. */
  readonly current?: boolean | undefined;
  /** First yields the changes from this store revision on; default: only new changes. */
  readonly fromRevision?: number | undefined;
  /** Adds the previous entry to each change. */
  readonly previous?: boolean | undefined;
}

/** Options of a watch that calls a function. */
export interface WatchCallbackOptions extends WatchOptions {
  /** Called with the error of the watch or the function, or the reason of the signal. The watch has ended. */
  readonly onError?: ((error: unknown) => void) | undefined;
}

export const WATCH_OPTIONS = ["current", "fromRevision", "previous", "onInvalid"] as const;

/** A watch with more unread events is paused at the server, and continued when they are read. */
const UNREAD_MAX = 10_000;

/**
 * The changes of a key or a range, in order, without gaps and without duplicates, also when the connection is lost in
 * between. Leaving the loop, `close` and the end of the client close the watch. A put of an invalid value is
 * left out.
 */
export class Watcher<Value> implements AsyncIterableIterator<Change<Value>> {
  readonly #connection: Connection;
  readonly #view: View<Value, never>;
  readonly #subscription: SharedWatch;
  readonly #skipInvalid: (error: unknown) => undefined;
  #unread: Event[] = [];
  #read = 0;
  #isPaused = false;
  /** Whether it has ended without the changes that were not read yet. */
  #isStopped = false;
  #end: { readonly error: unknown } | undefined;
  /** Wakes those that wait for an event, the confirmation or the end. */
  #wake: (() => void)[] = [];
  #isConfirmed = false;
  readonly #signal: AbortSignal | undefined;
  readonly #abort = (): void => this.#stop(this.#signal!.reason);

  private constructor(
    connection: Connection,
    view: View<Value, never>,
    keys: string | Uint8Array | KeyRange,
    { previous = false, fromRevision = 0, signal, ...others }: WatchOptions,
  ) {
    this.#connection = connection;
    this.#view = view;
    this.#skipInvalid = skipInvalid(reporterOf(others));
    const options = { prevKv: previous, fragment: true, progressNotify: true };
    this.#subscription = {
      request: { ...WatchCreateRequest.create(), ...view.range(keys), ...options },
      next: fromRevision,
      confirm: () => {
        this.#isConfirmed = true;
        this.#wakeAll();
      },
      deliver: (events) => this.#deliver(events),
      fail: (error) => this.#finish(error),
    };
    this.#signal = signal;
  }

  /**
   * Resolves when the server has confirmed the watch: every later change will be yielded. With the option `current`, it
   * begins right after the revision at which the entries were read.
   *
   * @throws EtcdError
   */
  static async open<Value>(
    connection: Connection,
    view: View<Value, never>,
    keys: string | Uint8Array | KeyRange,
    options: WatchOptions,
  ): Promise<Watcher<Value>> {
    const watcher = new Watcher(connection, view, keys, options);
    if (options.current === true) await watcher.#readCurrent(options);
    connection.assertOpen();
    options.signal?.throwIfAborted();
    options.signal?.addEventListener("abort", watcher.#abort);
    connection.watches.add(watcher.#subscription);
    await watcher.#confirmed(options.timeoutMs ?? connection.timeoutMs);
    return watcher;
  }

  /** The next change; done after the watch was closed. @throws EtcdError; the signal's reason */
  async next(): Promise<IteratorResult<Change<Value>, undefined>> {
    for (;;) {
      const event = this.#unread[this.#read];
      if (event !== undefined) {
        this.#unread[this.#read++] = undefined as never; // releases its memory
        if (this.#read === this.#unread.length) this.#refill();
        const change = await this.#changeOf(event);
        if (change === undefined || this.#isStopped) continue;
        return { done: false, value: change };
      }
      if (this.#end !== undefined) {
        const { error } = this.#end;
        this.#end = { error: undefined };
        if (error !== undefined) throw error as Error;
        return { done: true, value: undefined };
      }
      await this.#woken();
    }
  }

  /** Closes the watch: for a loop that is left. */
  async return(): Promise<IteratorResult<Change<Value>, undefined>> {
    this.close();
    return Promise.resolve({ done: true, value: undefined });
  }

  /** Ends the watch and its loop at once. */
  close(): void {
    this.#stop(undefined);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Like `close`, for `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
    return Promise.resolve();
  }

  async #readCurrent(options: WatchOptions): Promise<void> {
    if (options.fromRevision !== undefined) throw new TypeError("watch: use either current or fromRevision");
    const subscription = this.#subscription;
    for await (const { kvs, revision } of pagesOf(this.#connection, subscription.request, options)) {
      for (const kv of kvs) this.#unread.push({ type: Event_EventType.PUT, kv, prevKv: undefined });
      subscription.next = revision + 1;
    }
  }

  async #confirmed(timeoutMs: number): Promise<void> {
    const late = (): void => {
      const { lastError } = this.#connection.watches;
      this.#finish(lastError ?? new EtcdError("CALL_TIMEOUT", "the server did not confirm the watch in time"));
    };
    const timer = timeoutMs === Number.POSITIVE_INFINITY ? undefined : startTimer(timeoutMs, late);
    while (!this.#isConfirmed && this.#end === undefined) await this.#woken();
    stopTimer(timer);
    if (!this.#isConfirmed && this.#end?.error !== undefined) throw this.#end.error as Error;
  }

  #deliver(events: readonly Event[]): void {
    if (this.#end !== undefined) return;
    for (const event of events) this.#unread.push(event);
    this.#wakeAll();
    if (this.#unread.length - this.#read <= UNREAD_MAX) return;
    this.#isPaused = true;
    this.#connection.watches.remove(this.#subscription);
  }

  #refill(): void {
    this.#unread = [];
    this.#read = 0;
    if (!this.#isPaused || this.#end !== undefined) return;
    this.#isPaused = false;
    this.#connection.watches.add(this.#subscription);
  }

  #stop(error: unknown): void {
    this.#isStopped = true;
    this.#finish(error);
    this.#unread = [];
    this.#read = 0;
  }

  #finish(error: unknown): void {
    if (this.#end !== undefined) return;
    const isClosed = error instanceof EtcdError && error.code === "CLIENT_CLOSED" && this.#isConfirmed;
    this.#end = { error: isClosed ? undefined : error };
    this.#signal?.removeEventListener("abort", this.#abort);
    this.#connection.watches.remove(this.#subscription);
    this.#wakeAll();
  }

  #woken(): Promise<void> {
    return new Promise((resolve) => this.#wake.push(resolve));
  }

  #wakeAll(): void {
    const waiting = this.#wake;
    this.#wake = [];
    for (const wake of waiting) wake();
  }

  /** Undefined for a put of an invalid value. */
  async #changeOf({ type, kv, prevKv }: Event): Promise<Change<Value> | undefined> {
    try {
      // An invalid previous value is not reported: it is no longer stored.
      const previous = prevKv && (await this.#view.entry(prevKv).catch(() => undefined));
      if (type === Event_EventType.PUT) {
        const entry = await this.#view.entry(kv!).catch(this.#skipInvalid);
        return entry && { type: "put", ...entry, previous };
      }
      const keyBytes = kv!.key.subarray(this.#view.prefix.length);
      const { modRevision } = kv!;
      return { type: "delete", key: textOf(keyBytes), value: undefined, keyBytes, modRevision, previous };
    } catch (error) {
      this.close(); // a loop does not close the iterator that throws
      throw error;
    }
  }
}

/**
 * Calls `onChange` for each change in turn, until the watch has ended. Nobody waits for this, so only the program's own
 * functions may make it reject: that ends the process.
 */
export async function callForEach<Value>(
  watcher: Watcher<Value>,
  onChange: (change: Change<Value>) => unknown,
  { onError, signal }: WatchCallbackOptions,
): Promise<void> {
  let isInFunction = false;
  try {
    for await (const change of watcher) {
      isInFunction = true;
      await onChange(change);
      isInFunction = false;
    }
  } catch (error) {
    if (onError !== undefined) return onError(error);
    if (signal?.aborted === true) return; // the function may have failed with the same signal
    if (isInFunction) throw error;
    process.emitWarning(`a watch has ended: ${describeError(error)}; set the option onError to handle this`);
  }
}
