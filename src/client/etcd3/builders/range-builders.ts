/**
 * The builders that `get` and `getAll` of `walnut/etcd3` return, for etcd's `Range` call. Methods
 * that return `this` change the request. `op` returns the request for use in a transaction. The
 * other methods send it, and return the response in some form.
 */
import { type NamespacePrefix, toBuffer } from "../keys.ts";
import type { ICallOptions } from "../options.ts";
import { type Rangable, Range } from "../range.ts";
import { SortOrder, SortTarget } from "../rpc/enums.ts";
import type { Int64, IRangeRequest, IRangeResponse, IRequestOp } from "../rpc/messages.ts";
import type { KVClient } from "../rpc/services.ts";
import { mustLookUp } from "./must-look-up.ts";
import { LazyCall } from "./lazy-call.ts";

/** An operation that can be part of a transaction. */
export interface IOperation {
  /** Returns the operation's request, without sending it. */
  op(): Promise<IRequestOp>;
}

/** The base class of the reads of one key and of several keys. */
export abstract class RangeBuilder<T> extends LazyCall<T> implements IOperation {
  protected readonly kv: KVClient;
  protected readonly namespace: NamespacePrefix;
  protected request: IRangeRequest = {};
  protected callOptions: ICallOptions | undefined;

  constructor(kv: KVClient, namespace: NamespacePrefix) {
    super();
    this.kv = kv;
    this.namespace = namespace;
  }

  /** Reads the store as it was at this revision. */
  revision(rev: Int64): this {
    return this.with({ revision: rev });
  }

  /**
   * Lets the member respond from its own data, without asking the leader. Such a read is faster,
   * but may be out of date.
   */
  serializable(serializable: boolean): this {
    return this.with({ serializable });
  }

  /** Leaves out keys that were changed before this revision. */
  minModRevision(minModRevision: Int64): this {
    return this.with({ min_mod_revision: minModRevision });
  }

  /** Leaves out keys that were changed after this revision. */
  maxModRevision(maxModRevision: Int64): this {
    return this.with({ max_mod_revision: maxModRevision });
  }

  /** Leaves out keys that were created before this revision. */
  minCreateRevision(minCreateRevision: Int64): this {
    return this.with({ min_create_revision: minCreateRevision });
  }

  /** Leaves out keys that were created after this revision. */
  maxCreateRevision(maxCreateRevision: Int64): this {
    return this.with({ max_create_revision: maxCreateRevision });
  }

  /** Sets the options of the call. */
  options(options: ICallOptions | undefined): this {
    this.callOptions = options;
    return this;
  }

  /** Returns the read as an operation of a transaction. */
  async op(): Promise<IRequestOp> {
    return { request_range: this.namespace.applyToRequest(this.request) };
  }

  /** Sets fields of the request. */
  protected with(fields: IRangeRequest): this {
    Object.assign(this.request, fields);
    return this;
  }

  /** Sends the request, with extra fields for this call only. */
  protected read(fields: IRangeRequest = {}): Promise<IRangeResponse> {
    return this.kv.range(
      this.namespace.applyToRequest({ ...this.request, ...fields }),
      this.callOptions,
    );
  }
}

/** A read of one key. Awaiting it gives the value as text, or `null` if the key does not exist. */
export class SingleRangeBuilder extends RangeBuilder<string | null> {
  constructor(kv: KVClient, namespace: NamespacePrefix, key: string | Buffer) {
    super(kv, namespace);
    this.with({ key: toBuffer(key), limit: 1 });
  }

  /** Reads the value, and parses it as JSON. Returns `null` if the key does not exist. */
  async json(): Promise<unknown> {
    const text = await this.string();
    return text === null ? null : JSON.parse(text);
  }

  async string(encoding: BufferEncoding = "utf8"): Promise<string | null> {
    return (await this.buffer())?.toString(encoding) ?? null;
  }

  /** Reads the value as a number. Returns `NaN` for other text, and `null` for a missing key. */
  async number(): Promise<number | null> {
    const text = await this.string();
    return text === null ? null : Number(text);
  }

  async buffer(): Promise<Buffer | null> {
    return (await this.exec()).kvs[0]?.value ?? null;
  }

  async exists(): Promise<boolean> {
    return (await this.read({ keys_only: true })).count !== "0";
  }

  /** Returns etcd's response. Its key still has the prefix of the namespace. */
  exec(): Promise<IRangeResponse> {
    return this.read();
  }

  protected createPromise(): Promise<string | null> {
    return this.string();
  }
}

/**
 * A read of several keys, by default of all keys in the namespace. Awaiting it gives an object that
 * has each key with its value as text.
 */
export class MultiRangeBuilder extends RangeBuilder<{ [key: string]: string }> {
  constructor(kv: KVClient, namespace: NamespacePrefix) {
    super(kv, namespace);
    this.all();
  }

  /** Reads the keys that begin with `value`. */
  prefix(value: string | Buffer): this {
    return this.inRange(Range.prefix(value));
  }

  inRange(r: Rangable): this {
    const { start, end } = Range.from(r);
    return this.with({ key: start, range_end: end });
  }

  all(): this {
    return this.prefix("");
  }

  /** Reads at most `count` keys. 0 and `Infinity` set no limit. */
  limit(count: number | string): this {
    return this.with({ limit: Number.isFinite(Number(count)) ? Number(count) : 0 });
  }

  sort(target: keyof typeof SortTarget, order: keyof typeof SortOrder): this {
    return this.with({
      sort_target: mustLookUp(SortTarget, target, "sort target"),
      sort_order: mustLookUp(SortOrder, order, "sort order"),
    });
  }

  async count(): Promise<number> {
    return Number((await this.read({ count_only: true })).count);
  }

  async keys(encoding: BufferEncoding = "utf8"): Promise<string[]> {
    return (await this.keyBuffers()).map((key) => key.toString(encoding));
  }

  async keyBuffers(): Promise<Buffer[]> {
    const { kvs } = await this.read({ keys_only: true });
    return kvs.map(({ key }) => this.namespace.unprefix(key));
  }

  /** Returns an object that has each key with its value, parsed as JSON. */
  json(): Promise<{ [key: string]: unknown }> {
    return this.#readValuesByKey((value) => JSON.parse(value.toString()) as unknown);
  }

  strings(encoding: BufferEncoding = "utf8"): Promise<{ [key: string]: string }> {
    return this.#readValuesByKey((value) => value.toString(encoding));
  }

  /** Returns an object that has each key with its value as a number, or `NaN` for other text. */
  numbers(): Promise<{ [key: string]: number }> {
    return this.#readValuesByKey((value) => Number(value.toString()));
  }

  buffers(): Promise<{ [key: string]: Buffer }> {
    return this.#readValuesByKey((value) => value);
  }

  /** Returns etcd's response, with the prefix of the namespace removed from its keys. */
  async exec(): Promise<IRangeResponse> {
    const response = await this.read();
    for (const keyValue of response.kvs) keyValue.key = this.namespace.unprefix(keyValue.key);
    return response;
  }

  protected createPromise(): Promise<{ [key: string]: string }> {
    return this.strings();
  }

  async #readValuesByKey<Value>(
    parse: (value: Buffer) => Value,
  ): Promise<{ [key: string]: Value }> {
    const { kvs } = await this.exec();
    // Unlike an assignment, `fromEntries` also works for the key `__proto__`.
    return Object.fromEntries(kvs.map(({ key, value }) => [key.toString(), parse(value)]));
  }
}
