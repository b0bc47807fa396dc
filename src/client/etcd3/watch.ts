/**
 * The watches of `walnut/etcd3`, which are event emitters. A `WatchBuilder` collects the request,
 * and a `Watcher` emits the changes. Each watcher has its own `WatchStream`
 * (`rpc/watch-stream.ts`), which resumes the watch after a lost connection. In a test, a mock may
 * provide the stream instead.
 *
 * Invariants:
 *
 * - Events arrive in the order of their revisions, without gaps and without duplicates, even if the
 *   connection is lost in between.
 * - No further response is processed after `error` or `end`.
 */
import { EventEmitter } from "node:events";
import { startTimer } from "../timers.ts";
import { WATCH_RETRY_MS } from "../watches/shared-watches.ts";
import { mustLookUp } from "./builders/must-look-up.ts";
import { emit, reportError } from "../listeners.ts";
import { castGrpcErrorMessage } from "./errors/casts.ts";
import { ClientClosedError, type EtcdError } from "./errors/errors.ts";
import { type NamespacePrefix, toBuffer } from "./keys.ts";
import { type Rangable, Range } from "./range.ts";
import type { IDuplexStream } from "./rpc/callable.ts";
import { FilterType } from "./rpc/enums.ts";
import type {
  IKeyValue,
  IWatchCreateRequest,
  IWatchRequest,
  IWatchResponse,
} from "./rpc/messages.ts";
import type { WatchClient } from "./rpc/services.ts";

type Operation = "put" | "delete";

/** The filter that leaves out each operation. */
const FILTERS: Readonly<Record<Operation, FilterType>> = {
  put: FilterType.Noput,
  delete: FilterType.Nodelete,
};

/** Collects the keys and the options of a watch. `create` starts the watch. */
export class WatchBuilder {
  readonly #client: WatchClient;
  readonly #namespace: NamespacePrefix;
  readonly #request: IWatchCreateRequest = { progress_notify: true };

  constructor(client: WatchClient, namespace: NamespacePrefix) {
    this.#client = client;
    this.#namespace = namespace;
  }

  key(key: string | Buffer): this {
    return this.inRange(new Range(toBuffer(key)));
  }

  /** Watches all keys that begin with `value`. */
  prefix(value: string | Buffer): this {
    return this.inRange(Range.prefix(value));
  }

  inRange(r: Rangable): this {
    const { start, end } = Range.from(r);
    this.#request.key = start;
    this.#request.range_end = end;
    return this;
  }

  /**
   * Does the same as `only`, as it does in `etcd3`.
   *
   * @deprecated The name says the opposite of what the method does. Use `only`.
   */
  ignore(...operations: Operation[]): this {
    return this.only(...operations);
  }

  /**
   * Watches only changes of these kinds. Without an argument, all changes are watched.
   *
   * @throws TypeError for an unknown kind
   */
  only(...operations: Operation[]): this {
    // etcd's filters name what is left out, so the request gets the filters of all other kinds.
    const filtersOfWantedKinds = operations
      .flat()
      .map((name) => mustLookUp(FILTERS, name.toLowerCase() as Operation, "operation"));
    const otherFilters = Object.values(FILTERS).filter(
      (filter) => !filtersOfWantedKinds.includes(filter),
    );
    this.#request.filters = filtersOfWantedKinds.length === 0 ? [] : otherFilters;
    return this;
  }

  /** Adds the previous key-value to each change. */
  withPreviousKV(): this {
    this.#request.prev_kv = true;
    return this;
  }

  /** Begins with the changes of this revision. By default, a watch gets only new changes. */
  startRevision(revision: string | number): this {
    this.#request.start_revision = Math.trunc(Number(revision)) || 0;
    return this;
  }

  /** Starts the watch without waiting for the server's confirmation. */
  watcher(): Watcher {
    return new Watcher(
      this.#client,
      this.#namespace,
      this.#namespace.applyToRequest(this.#request),
    );
  }

  /** Starts the watch, and waits until the server has confirmed it. */
  create(): Promise<Watcher> {
    const watcher = this.watcher();
    const { promise, resolve, reject } = Promise.withResolvers<Watcher>();
    const onEnd = (): void => reject(new ClientClosedError("Watch"));
    watcher.once("error", reject);
    watcher.once("end", onEnd);
    watcher.once("connected", () => {
      watcher.off("error", reject);
      watcher.off("end", onEnd);
      resolve(watcher);
    });
    return promise;
  }
}

type Stream = IDuplexStream<IWatchRequest, IWatchResponse>;

/** A running watch. */
export class Watcher extends EventEmitter {
  /** The request. Once the watch is connected, `start_revision` is the next revision to deliver. */
  readonly request: IWatchCreateRequest;
  readonly #client: WatchClient;
  readonly #namespace: NamespacePrefix;

  #id: string | null = null;
  #stream: Stream | undefined;
  /** The last revision whose changes were all delivered. */
  #lastRevision: number | null = null;
  #hasEnded = false;

  constructor(client: WatchClient, namespace: NamespacePrefix, request: IWatchCreateRequest) {
    super();
    this.#client = client;
    this.#namespace = namespace;
    this.request = request;
    void this.#open();
  }

  /** The ID of the watch, or `null` while the watch is not connected. */
  get id(): string | null {
    return this.#id;
  }

  /** The request was sent. */
  override on(event: "connecting", handler: (req: IWatchCreateRequest) => void): this;
  /** The server has confirmed the watch: at the start, and after each loss of the connection. */
  override on(event: "connected", handler: (res: IWatchResponse) => void): this;
  /** The server has sent a response. It has no events if it only reports progress. */
  override on(event: "data", handler: (res: IWatchResponse) => void): this;
  override on(event: "put", handler: (kv: IKeyValue, previous?: IKeyValue) => void): this;
  override on(event: "delete", handler: (kv: IKeyValue, previous?: IKeyValue) => void): this;
  /** The watch was canceled, or the client closed. */
  override on(event: "end", handler: () => void): this;
  /** The connection was lost. The watch continues by itself. */
  override on(event: "disconnected", handler: (res: EtcdError) => void): this;
  /** The watch cannot continue, for example because its next revision was compacted. */
  override on(event: "error", handler: (err: EtcdError) => void): this;
  override on(event: string, handler: (...args: never[]) => void): this {
    return super.on(event, handler as (...args: unknown[]) => void);
  }

  /**
   * Returns the last revision whose changes were all delivered, or `null` before the watch is
   * connected. To continue with a new watch, start that watch at the next revision.
   */
  lastRevision(): number | null {
    return this.#lastRevision;
  }

  /** Ends the watch. */
  async cancel(): Promise<void> {
    this.#end();
  }

  /** Opens a stream, and requests the watch on it. Never rejects. */
  async #open(): Promise<void> {
    if (this.#hasEnded) return;
    try {
      const stream = await this.#client.watch();
      this.#startOn(stream);
    } catch (error) {
      if (error instanceof ClientClosedError) {
        this.#end(error);
      } else {
        this.#reopenLater(error as Error);
      }
    }
  }

  /**
   * Opens another stream after a pause. The stream of a mock needs this. The client's own streams
   * do not fail, because `client/watches/shared-watches.ts` reconnects below them.
   */
  #reopenLater(error: Error): void {
    this.#onDisconnected(error);
    startTimer(WATCH_RETRY_MS, () => void this.#open());
  }

  #startOn(stream: Stream): void {
    if (this.#hasEnded) {
      stream.cancel();
      return;
    }
    this.#stream = stream;

    // The published type of a stream does not have the event `disconnected`.
    const emitter = stream as unknown as EventEmitter;
    emitter.on("data", (response: IWatchResponse) => this.#onResponse(response));
    emitter.on("disconnected", (error: Error) => this.#onDisconnected(error));
    emitter.on("end", () => this.#end());
    emitter.on("error", (error: Error) => this.#reopenLater(error));

    emit(this, "connecting", this.request);
    stream.write({ create_request: { ...this.request } });
  }

  #onResponse(response: IWatchResponse): void {
    if (this.#hasEnded) return;
    if (response.canceled) {
      this.#end(cancellationError(response));
    } else if (response.created) {
      this.#onConfirmed(response);
    } else {
      this.#deliverEvents(response);
    }
  }

  #onConfirmed(response: IWatchResponse): void {
    this.#id = response.watch_id;
    // A confirmation delivers no changes, so only the first confirmation sets the last revision.
    this.#setLastRevision(this.#lastRevision ?? this.#revisionBeforeStart(response));
    emit(this, "connected", response);
  }

  /** Returns the revision after which the watch begins. */
  #revisionBeforeStart(confirmation: IWatchResponse): number {
    const startRevision = Number(this.request.start_revision ?? 0);
    return startRevision > 0 ? startRevision - 1 : Number(confirmation.header.revision);
  }

  #deliverEvents(response: IWatchResponse): void {
    for (const { type, kv, prev_kv: previous } of response.events) {
      kv.key = this.#namespace.unprefix(kv.key);
      if (previous) previous.key = this.#namespace.unprefix(previous.key);
      emit(this, type === "Put" ? "put" : "delete", kv, previous);
    }
    emit(this, "data", response);

    // While a watch catches up, the header is ahead of the events.
    const revision = response.events.at(-1)?.kv.mod_revision ?? response.header.revision;
    this.#setLastRevision(Number(revision));
  }

  #setLastRevision(revision: number): void {
    this.#lastRevision = revision;
    this.request.start_revision = revision + 1;
  }

  #onDisconnected(error: Error): void {
    if (this.#hasEnded) return;
    emit(this, "disconnected", error);
    this.#id = null;
  }

  /** Ends the watch, and emits either `end` or `error`. */
  #end(error?: Error): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#stream?.cancel();
    if (error === undefined) {
      emit(this, "end");
    } else {
      reportError(this, error);
    }
  }
}

/** Returns the error for a response that cancels a watch. */
function cancellationError(response: IWatchResponse): Error {
  const { cancel_reason: reason, compact_revision: compactRevision } = response;
  // A server gives no reason for a compaction.
  const isCompacted = reason === "" && compactRevision !== "0";
  const text = isCompacted
    ? `revision ${compactRevision} and those before it were compacted`
    : reason;
  return castGrpcErrorMessage(`watch canceled: ${text}`);
}
