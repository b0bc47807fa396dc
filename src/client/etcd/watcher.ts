/** One watch of a program: its changes as an async iterator. */
import { describeError } from "../../base/errors.ts";
import { exactNumber } from "../../base/input/exact-integers.ts";
import { WatchCreateRequest } from "../../base/proto/generated/etcdserverpb/watch.ts";
import { type Event, Event_EventType } from "../../base/proto/generated/mvccpb/kv.ts";
import { isClosed } from "../errors.ts";
import { monotonicNow, within } from "../timers.ts";
import type { Watch } from "../watches/watch.ts";
import type { CallOptions, Connection } from "./connection.ts";
import type { Entry, KeyRange, View } from "./entries.ts";
import { asEtcdError, cancellationOf, EtcdError } from "./errors.ts";
import { type InvalidValueOptions, reporterOf, skipInvalid } from "./invalid-values.ts";
import { pagesOf } from "./listing.ts";
import { textOf } from "./values.ts";

/** A key was put: its new value, as in `Entry`. */
export interface PutChange<Value> extends Entry<Value> {
  readonly type: "put";
  /**
   * With the option `previous`: the entry before the change; undefined if there was none, or it was
   * compacted or invalid.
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
   * Called with the error of the watch or the function, or the reason of the signal. The watch has
   * ended.
   */
  readonly onError?: ((error: unknown) => void) | undefined;
}

export const WATCH_OPTIONS = ["current", "fromRevision", "previous", "onInvalid"] as const;

/**
 * The changes of a key or a range, in order, without gaps and without duplicates, also when the
 * connection is lost in between. Leaving the loop, `close` and the end of the client close the
 * watch. A put of an invalid value is left out.
 */
export class Watcher<Value> implements AsyncIterableIterator<Change<Value>> {
  readonly #view: View<Value, never>;
  readonly #watch: Watch;
  readonly #skipInvalid: (error: unknown) => undefined;
  #unread: readonly Event[] = [];
  #read = 0;
  #filling: Promise<void> | undefined;
  /** Whether it has ended without the changes that were not read yet. */
  #isStopped = false;
  #end: { readonly error: unknown } | undefined;
  readonly #signal: AbortSignal | undefined;
  readonly #abort = (): void => this.#stop(this.#signal!.reason);
  /**
   * Otherwise it would get the deletions that closing the client causes, when no call works any
   * more.
   */
  readonly #release = async (): Promise<void> => this.#watch.finish();
  #releases: Connection["releases"] | undefined;

  private constructor(watch: Watch, view: View<Value, never>, options: WatchOptions) {
    this.#watch = watch;
    this.#view = view;
    this.#skipInvalid = skipInvalid(reporterOf(options));
    this.#signal = options.signal;
  }

  /**
   * Resolves when the server has confirmed the watch: every later change will be yielded. With the
   * option `current`, it begins right after the revision at which the entries were read.
   *
   * @throws EtcdError
   */
  static async open<Value>(
    connection: Connection,
    view: View<Value, never>,
    keys: string | Uint8Array | KeyRange,
    options: WatchOptions,
  ): Promise<Watcher<Value>> {
    const {
      current,
      fromRevision,
      previous: prevKv = false,
      timeoutMs = connection.timeoutMs,
    } = options;
    if (current === true && fromRevision !== undefined) {
      throw new TypeError("watch: use either current or fromRevision");
    }
    const request = { ...WatchCreateRequest.create(), ...view.range(keys), prevKv, fragment: true };
    const entries: Event[] = [];
    request.startRevision = exactNumber(fromRevision ?? 0, "the start revision of a watch");
    for await (const { kvs, revision } of current === true
      ? pagesOf(connection, request, options)
      : []) {
      for (const kv of kvs) entries.push({ type: Event_EventType.PUT, kv, prevKv: undefined });
      request.startRevision = revision + 1;
    }
    connection.assertOpen();
    const watcher = new Watcher(connection.client.watch(request), view, options);
    watcher.#unread = entries;
    await watcher.#confirm(monotonicNow() + timeoutMs);
    // `close` may have begun meanwhile, and has then missed this watch.
    if (connection.isClosed) watcher.close();
    connection.assertOpen();
    watcher.#releases = connection.releases;
    connection.releases.add(watcher.#release);
    return watcher;
  }

  /** The next change; done after the watch was closed. @throws EtcdError; the signal's reason */
  async next(): Promise<IteratorResult<Change<Value>, undefined>> {
    for (;;) {
      const event = this.#unread[this.#read];
      if (event !== undefined) {
        this.#read++;
        if (this.#read === this.#unread.length) this.#dropUnread();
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
      this.#filling ??= this.#fill();
      await this.#filling;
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
  }

  async #confirm(deadline: number): Promise<void> {
    try {
      let loss: Error | undefined;
      for (;;) {
        const news = await within(this.#watch.read(), deadline, this.#signal);
        this.#signal?.throwIfAborted();
        if (news === undefined) {
          throw (
            loss ?? new EtcdError("CALL_TIMEOUT", "the server did not confirm the watch in time")
          );
        }
        if (news instanceof Error) loss = news;
        else if (news.canceled) throw cancellationOf(news, this.#watch.next);
        else break;
      }
      this.#signal?.addEventListener("abort", this.#abort);
    } catch (error) {
      this.close();
      throw asEtcdError(error, true);
    }
  }

  async #fill(): Promise<void> {
    try {
      const news = await this.#watch.read();
      if (news === undefined) return this.#finish(undefined);
      if (news instanceof Error || this.#isStopped) return;
      if (news.canceled) throw cancellationOf(news, this.#watch.next);
      this.#unread = news.events;
    } catch (error) {
      this.#finish(isClosed(error) ? undefined : asEtcdError(error, true));
    } finally {
      this.#filling = undefined;
    }
  }

  #stop(error: unknown): void {
    this.#isStopped = true;
    this.#dropUnread();
    this.#finish(error);
  }

  #dropUnread(): void {
    this.#unread = [];
    this.#read = 0;
  }

  #finish(error: unknown): void {
    this.#end ??= { error };
    this.#signal?.removeEventListener("abort", this.#abort);
    this.#releases?.delete(this.#release);
    this.#watch.close();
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
      return {
        type: "delete",
        key: textOf(keyBytes),
        value: undefined,
        keyBytes,
        modRevision,
        previous,
      };
    } catch (error) {
      this.close(); // a loop does not close the iterator that throws
      throw error;
    }
  }
}

/**
 * Calls `onChange` for each change in turn, until the watch has ended. Nobody waits for this, so
 * only the program's own functions may make it reject: that ends the process.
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
    process.emitWarning(
      `a watch has ended: ${describeError(error)}; set the option onError to handle this`,
    );
  }
}
