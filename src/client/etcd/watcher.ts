/**
 * The result of `etcd.watch`: an async iterator over the changes of a key or a range.
 *
 * It is built on a `Watch` (`watches/watch.ts`), which survives lost connections, and delivers
 * responses. A `Watcher` takes one response at a time, and decodes each event when the program asks
 * for the next change.
 */
import { describeError } from "../../base/errors.ts";
import { exactNumber } from "../../base/input/exact-integers.ts";
import { WatchCreateRequest } from "../../base/proto/generated/etcdserverpb/watch.ts";
import { type Event, Event_EventType } from "../../base/proto/generated/mvccpb/kv.ts";
import { isClosed } from "../errors.ts";
import { monotonicNow, within } from "../timers.ts";
import type { Watch } from "../watches/watch.ts";
import type { CallOptions, Connection } from "./connection.ts";
import type { Entry, KeyRange, KeyspaceView, StoredRange } from "./entries.ts";
import { asEtcdError, cancellationError, EtcdError } from "./errors.ts";
import { type InvalidValueOptions, reporterOf, skipInvalid } from "./invalid-values.ts";
import { readPages } from "./listing.ts";
import { textOf } from "./values.ts";

/** A key was put. The change has all fields of the key's new `Entry`. */
export interface PutChange<Value> extends Entry<Value> {
  readonly type: "put";
  /**
   * The entry before the change, which a watch has only with the option `previous`. It is undefined
   * if the key is new, or if that entry was compacted or is invalid.
   */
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
  /** The deleted entry, under the same conditions as `previous` of a `PutChange`. */
  readonly previous: Entry<Value> | undefined;
}

/** A change of a key. */
export type Change<Value> = PutChange<Value> | DeleteChange<Value>;

/** Options of a watch. */
export interface WatchOptions extends CallOptions, InvalidValueOptions {
  /** First yields the present entries as puts, then every change since. */
  readonly current?: boolean | undefined;
  /** First yields the changes from this store revision on; default: only new changes. */
  readonly fromRevision?: number | string | undefined;
  /** Adds the previous entry to each change. */
  readonly previous?: boolean | undefined;
}

/** Options of a watch that calls a function. */
export interface WatchCallbackOptions extends WatchOptions {
  /**
   * Called when the watch has ended with an error. That is an error of the watch itself, an error
   * of the function, or the reason of the signal.
   */
  readonly onError?: ((error: unknown) => void) | undefined;
}

export const WATCH_OPTIONS = ["current", "fromRevision", "previous", "onInvalid"] as const;

/**
 * Yields the changes of a key or a range, in order, without gaps and without duplicates, even if
 * the connection is lost in between. A put of an invalid value is left out. The watch ends when the
 * loop is left, when `close` is called, and when the client is closed.
 */
export class Watcher<Value> implements AsyncIterableIterator<Change<Value>> {
  readonly #view: KeyspaceView<Value, never>;
  readonly #watch: Watch;
  readonly #skipInvalid: (error: unknown) => undefined;
  readonly #signal: AbortSignal | undefined;
  /** The set that has this watcher's `#closeHook`. It is undefined until `open` has succeeded. */
  #closeHooks: Connection["closeHooks"] | undefined;

  /** The events of the current response. Those from `#nextPosition` on are not yielded yet. */
  #events: readonly Event[] = [];
  #nextPosition = 0;
  /** The running read of the next response. Overlapping calls of `next` share it. */
  #pendingRead: Promise<void> | undefined;

  /** How the watch has ended, or undefined while it runs. `error` is undefined after a normal end. */
  #outcome: { readonly error: unknown } | undefined;
  /** Whether the program has ended the watch, in which case no further change is yielded. */
  #isStopped = false;

  readonly #onAbort = (): void => this.#stop(this.#signal!.reason);

  /**
   * Ends the watch when the client begins to close. Closing revokes the client's leases, and the
   * program would otherwise see those deletions at a time when none of its calls works any more.
   */
  readonly #closeHook = async (): Promise<void> => this.#watch.finish();

  private constructor(watch: Watch, view: KeyspaceView<Value, never>, options: WatchOptions) {
    this.#watch = watch;
    this.#view = view;
    this.#skipInvalid = skipInvalid(reporterOf(options));
    this.#signal = options.signal;
  }

  /**
   * Starts a watch. Resolves when the server has confirmed it, so every later change is yielded.
   *
   * @throws EtcdError; the signal's reason
   */
  static async open<Value>(
    connection: Connection,
    view: KeyspaceView<Value, never>,
    keys: string | Uint8Array | KeyRange,
    options: WatchOptions,
  ): Promise<Watcher<Value>> {
    const { current, fromRevision, previous = false, timeoutMs = connection.timeoutMs } = options;
    if (current === true && fromRevision !== undefined) {
      throw new TypeError("watch: use either current or fromRevision");
    }

    // 1. Find the revision to start at, and read the present entries if the program wants them.
    const range = view.storedRange(keys);
    const { startRevision, initialEvents } = await findStart(connection, range, options);
    connection.assertOpen();

    // 2. Start the watch, and wait for the server's confirmation.
    const request = {
      ...WatchCreateRequest.create(),
      ...range,
      startRevision,
      prevKv: previous,
      fragment: true,
    };
    const watcher = new Watcher(connection.client.watch(request), view, options);
    watcher.#events = initialEvents;
    await watcher.#awaitConfirmation(monotonicNow() + timeoutMs);

    // 3. Let the watch end with the client. If the client has begun to close meanwhile, it has
    //    missed this watch, so the watch is closed here.
    if (connection.isClosed) watcher.close();
    connection.assertOpen();
    watcher.#closeHooks = connection.closeHooks;
    connection.closeHooks.add(watcher.#closeHook);
    return watcher;
  }

  /**
   * Waits for the next change. The result is `done` after the watch has ended.
   *
   * @throws EtcdError; the signal's reason
   */
  async next(): Promise<IteratorResult<Change<Value>, undefined>> {
    for (;;) {
      const event = this.#events[this.#nextPosition];
      if (event !== undefined) {
        this.#nextPosition++;
        if (this.#nextPosition === this.#events.length) this.#dropEvents();
        const change = await this.#decodeChange(event);
        if (change === undefined || this.#isStopped) continue;
        return { done: false, value: change };
      }

      if (this.#outcome !== undefined) {
        // Like a generator, the watcher throws its error once, and is done from then on.
        const { error } = this.#outcome;
        this.#outcome = { error: undefined };
        if (error !== undefined) throw error as Error;
        return { done: true, value: undefined };
      }

      this.#pendingRead ??= this.#readResponse();
      await this.#pendingRead;
    }
  }

  /** Closes the watch. A `for await` loop calls this method when it is left early. */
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

  /** Calls `close`, for `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  /** Waits until the server has confirmed the watch. After a failure, the watch is closed. */
  async #awaitConfirmation(deadline: number): Promise<void> {
    try {
      /** The watch reconnects by itself, so this error is thrown only if the time runs out. */
      let connectionError: Error | undefined;
      for (;;) {
        const update = await within(this.#watch.read(), deadline, this.#signal);
        this.#signal?.throwIfAborted();

        if (update === undefined) {
          if (connectionError !== undefined) throw connectionError;
          throw new EtcdError("CALL_TIMEOUT", "the server did not confirm the watch in time");
        }
        if (update instanceof Error) {
          connectionError = update;
          continue;
        }
        if (update.canceled) throw cancellationError(update, this.#watch.next);
        break;
      }
      this.#signal?.addEventListener("abort", this.#onAbort);
    } catch (error) {
      this.close();
      throw asEtcdError(error, true);
    }
  }

  /** Waits for the watch's next update, and stores its events or the watch's end. Never rejects. */
  async #readResponse(): Promise<void> {
    try {
      const update = await this.#watch.read();
      if (update === undefined) return this.#finish(undefined);
      // An `Error` reports a lost connection, after which the watch resumes by itself.
      if (update instanceof Error || this.#isStopped) return;
      if (update.canceled) throw cancellationError(update, this.#watch.next);
      this.#events = update.events;
    } catch (error) {
      // Closing the client is a normal end of its watches.
      this.#finish(isClosed(error) ? undefined : asEtcdError(error, true));
    } finally {
      this.#pendingRead = undefined;
    }
  }

  /** Ends the watch, and drops the changes that the program has not read yet. */
  #stop(error: unknown): void {
    this.#isStopped = true;
    this.#dropEvents();
    this.#finish(error);
  }

  #dropEvents(): void {
    this.#events = [];
    this.#nextPosition = 0;
  }

  /** Ends the watch. If it is ended several times, the first outcome counts. */
  #finish(error: unknown): void {
    this.#outcome ??= { error };
    this.#signal?.removeEventListener("abort", this.#onAbort);
    this.#closeHooks?.delete(this.#closeHook);
    this.#watch.close();
  }

  /** Converts an event into a change. Returns undefined for a put of an invalid value. */
  async #decodeChange({ type, kv, prevKv }: Event): Promise<Change<Value> | undefined> {
    try {
      let previous: Entry<Value> | undefined;
      if (prevKv !== undefined) {
        // An invalid previous value is not reported, because it is no longer stored.
        previous = await this.#view.decodeEntry(prevKv).catch(() => undefined);
      }

      if (type === Event_EventType.PUT) {
        const entry = await this.#view.decodeEntry(kv!).catch(this.#skipInvalid);
        return entry === undefined ? undefined : { type: "put", ...entry, previous };
      }

      const keyBytes = kv!.key.subarray(this.#view.prefix.length);
      const key = textOf(keyBytes);
      const { modRevision } = kv!;
      return { type: "delete", key, value: undefined, keyBytes, modRevision, previous };
    } catch (error) {
      // The program's `onInvalid` may throw. A loop does not close an iterator that has thrown.
      this.close();
      throw error;
    }
  }
}

/**
 * Returns the revision at which a watch starts, where 0 means that it gets only new changes. With
 * the option `current`, it reads the range, and returns the present entries as puts. The watch then
 * starts right after the revision of that read, so that no change is missed or seen twice.
 */
async function findStart(
  connection: Connection,
  range: StoredRange,
  options: WatchOptions,
): Promise<{ startRevision: number; initialEvents: Event[] }> {
  let startRevision = exactNumber(options.fromRevision ?? 0, "the start revision of a watch");
  const initialEvents: Event[] = [];
  if (options.current !== true) return { startRevision, initialEvents };

  for await (const { kvs, revision } of readPages(connection, range, options)) {
    for (const kv of kvs) initialEvents.push({ type: Event_EventType.PUT, kv, prevKv: undefined });
    startRevision = revision + 1;
  }
  return { startRevision, initialEvents };
}

/**
 * Calls `onChange` for one change at a time, until the watch has ended.
 *
 * Nobody awaits the returned promise, so a rejection ends the process. The promise therefore
 * rejects only with an error of the program's own functions, and a failed watch causes a warning.
 */
export async function callForEach<Value>(
  watcher: Watcher<Value>,
  onChange: (change: Change<Value>) => unknown,
  { onError, signal }: WatchCallbackOptions,
): Promise<void> {
  let isInCallback = false;
  try {
    for await (const change of watcher) {
      isInCallback = true;
      await onChange(change);
      isInCallback = false;
    }
  } catch (error) {
    if (onError !== undefined) return onError(error);
    // An abort is no failure, even if the same signal has made the callback throw.
    if (signal?.aborted === true) return;
    if (isInCallback) throw error;
    process.emitWarning(
      `a watch has ended: ${describeError(error)}; set the option onError to handle this`,
    );
  }
}
