/**
 * Watches as event emitters.
 *
 * Invariants: events arrive in the order of their revisions, without gaps and without duplicates,
 * also over the loss of a connection. After `error` or `end` nothing more arrives.
 */
import { EventEmitter } from "node:events";
import { startTimer } from "../timers.ts";
import { WATCH_RETRY_MS } from "../watches/shared-watches.ts";
import { knownName } from "./builders/known-name.ts";
import { emit, reportError } from "../listeners.ts";
import { castGrpcErrorMessage } from "./errors/casts.ts";
import { ClientClosedError, type EtcdError } from "./errors/errors.ts";
import { type KeySpace, toBuffer } from "./keys.ts";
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

/** Describes a watch; `create` starts it. */
export class WatchBuilder {
  readonly #client: WatchClient;
  readonly #namespace: KeySpace;
  readonly #request: IWatchCreateRequest = { progress_notify: true };

  constructor(client: WatchClient, namespace: KeySpace) {
    this.#client = client;
    this.#namespace = namespace;
  }

  key(key: string | Buffer): this {
    return this.inRange(new Range(toBuffer(key)));
  }

  /** All keys that begin with `value`. */
  prefix(value: string | Buffer): this {
    return this.inRange(Range.prefix(value));
  }

  inRange(r: Rangable): this {
    const { start, end } = Range.from(r);
    this.#request.key = start;
    this.#request.range_end = end;
    return this;
  }

  /** Another name of `only`, as in `etcd3`. @deprecated its name says the opposite: use `only` */
  ignore(...operations: Operation[]): this {
    return this.only(...operations);
  }

  /**
   * Only changes of these kinds; all changes if none is named. @throws TypeError for an unknown
   * kind
   */
  only(...operations: Operation[]): this {
    const needed = operations
      .flat()
      .map((name) => knownName(FILTERS, name.toLowerCase() as Operation, "operation"));
    this.#request.filters =
      needed.length === 0 ? [] : Object.values(FILTERS).filter((each) => !needed.includes(each));
    return this;
  }

  /** Sends the previous pair with each change. */
  withPreviousKV(): this {
    this.#request.prev_kv = true;
    return this;
  }

  /** Begins with the changes of this revision; by default with those after the start of the watch. */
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
    return new Promise((resolve, reject) => {
      const closed = (): void => reject(new ClientClosedError("Watch"));
      watcher.once("error", reject).once("end", closed);
      watcher.once("connected", () => resolve(watcher.off("error", reject).off("end", closed)));
    });
  }
}

type Stream = IDuplexStream<IWatchRequest, IWatchResponse>;

/** A running watch. */
export class Watcher extends EventEmitter {
  /** Once the watch is connected, `start_revision` is the revision with which it continues. */
  readonly request: IWatchCreateRequest;
  readonly #client: WatchClient;
  readonly #namespace: KeySpace;
  #id: string | null = null;
  #stream: Stream | undefined;
  /** The last revision whose changes were all delivered. */
  #lastRevision: number | null = null;
  #over = false;

  constructor(client: WatchClient, namespace: KeySpace, request: IWatchCreateRequest) {
    super();
    this.#client = client;
    this.#namespace = namespace;
    this.request = request;
    void this.#open();
  }

  /** ID of the watch; `null` while it is not connected. */
  get id(): string | null {
    return this.#id;
  }

  /** The request was sent. */
  override on(event: "connecting", handler: (req: IWatchCreateRequest) => void): this;
  /** The server has confirmed the watch: at the start, and after each loss of the connection. */
  override on(event: "connected", handler: (res: IWatchResponse) => void): this;
  /** A response of the server; without events when it only reports progress. */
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
   * The last revision whose changes were all delivered; `null` before the watch is connected. A new
   * watch continues with the next one.
   */
  lastRevision(): number | null {
    return this.#lastRevision;
  }

  /** Ends the watch. */
  async cancel(): Promise<void> {
    this.#end();
  }

  async #open(): Promise<void> {
    if (this.#over) return;
    try {
      this.#listen(await this.#client.watch());
    } catch (error) {
      if (error instanceof ClientClosedError) this.#end(error);
      else this.#reopen(error as Error);
    }
  }

  /**
   * For the stream of a mock. Those of the client do not fail: `client/watches/shared-watches.ts`
   * reconnects below them.
   */
  #reopen(error: Error): void {
    this.#disconnected(error);
    startTimer(WATCH_RETRY_MS, () => void this.#open());
  }

  #listen(stream: Stream): void {
    if (this.#over) return stream.cancel();
    this.#stream = stream;
    const emitter = stream as unknown as EventEmitter;
    emitter.on("data", (response: IWatchResponse) => this.#receive(response));
    emitter.on("disconnected", (error: Error) => this.#disconnected(error));
    emitter.on("end", () => this.#end());
    emitter.on("error", (error: Error) => this.#reopen(error));
    emit(this, "connecting", this.request);
    stream.write({ create_request: { ...this.request } });
  }

  #receive(response: IWatchResponse): void {
    if (this.#over) return;
    if (response.canceled) return this.#end(reasonOf(response));
    if (response.created) {
      this.#id = response.watch_id;
      const start = Number(this.request.start_revision ?? 0);
      this.#delivered(
        this.#lastRevision ?? (start > 0 ? start - 1 : Number(response.header.revision)),
      );
      return emit(this, "connected", response);
    }
    for (const { type, kv, prev_kv: previous } of response.events) {
      kv.key = this.#namespace.unprefix(kv.key);
      if (previous) previous.key = this.#namespace.unprefix(previous.key);
      emit(this, type === "Put" ? "put" : "delete", kv, previous);
    }
    emit(this, "data", response);
    // While a watch catches up, the header is ahead of the events.
    this.#delivered(Number(response.events.at(-1)?.kv.mod_revision ?? response.header.revision));
  }

  #delivered(revision: number): void {
    this.#lastRevision = revision;
    this.request.start_revision = revision + 1;
  }

  #disconnected(error: Error): void {
    if (this.#over) return;
    emit(this, "disconnected", error);
    this.#id = null;
  }

  #end(error?: Error): void {
    if (this.#over) return;
    this.#over = true;
    this.#stream?.cancel();
    return error === undefined ? emit(this, "end") : reportError(this, error);
  }
}

function reasonOf({ cancel_reason: reason, compact_revision: compacted }: IWatchResponse): Error {
  const text =
    compacted === "0" ? reason : `revision ${compacted} and those before it were compacted`;
  return castGrpcErrorMessage(`watch canceled: ${reason === "" ? text : reason}`);
}
