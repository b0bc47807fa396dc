/**
 * The builders that `put` and `delete` of `walnut/etcd3` return, for etcd's `Put` and `DeleteRange`
 * calls. A builder sends its request each time that it is awaited or executed, so awaiting it twice
 * writes twice.
 */
import { type NamespacePrefix, toBuffer } from "../keys.ts";
import type { ICallOptions } from "../options.ts";
import { type Rangable, Range, strictRange } from "../range.ts";
import type {
  IDeleteRangeRequest,
  IDeleteRangeResponse,
  IKeyValue,
  IPutRequest,
  IPutResponse,
  IRequestOp,
  IResponseHeader,
} from "../rpc/messages.ts";
import type { KVClient } from "../rpc/services.ts";
import { LazyCall } from "./lazy-call.ts";
import type { IOperation } from "./range-builders.ts";

/** A delete of one key or of a range. Awaiting it gives etcd's response. */
export class DeleteBuilder extends LazyCall<IDeleteRangeResponse> implements IOperation {
  readonly #kv: KVClient;
  readonly #namespace: NamespacePrefix;
  readonly #request: IDeleteRangeRequest = {};
  #callOptions: ICallOptions | undefined;

  constructor(kv: KVClient, namespace: NamespacePrefix) {
    super();
    this.#kv = kv;
    this.#namespace = namespace;
  }

  key(value: string | Buffer): this {
    return this.inRange(new Range(value));
  }

  /** Selects all keys that begin with `value`. */
  prefix(value: string | Buffer): this {
    return this.inRange(Range.prefix(value));
  }

  range(range: Range): this {
    return this.inRange(range);
  }

  /** Selects all keys of the namespace. */
  all(): this {
    return this.prefix("");
  }

  inRange(r: Rangable): this {
    const { start, end } = strictRange(r);
    this.#request.key = start;
    this.#request.range_end = end;
    return this;
  }

  /** Sends the delete, and returns the deleted key-values. */
  async getPrevious(): Promise<IKeyValue[]> {
    this.#request.prev_kv = true;
    return (await this.exec()).prev_kvs;
  }

  /** Sets the options of the call. */
  options(options: ICallOptions | undefined): this {
    this.#callOptions = options;
    return this;
  }

  async exec(): Promise<IDeleteRangeResponse> {
    return this.#kv.deleteRange(this.#buildRequest(), this.#callOptions);
  }

  /** Returns the delete as an operation of a transaction. */
  async op(): Promise<IRequestOp> {
    return { request_delete_range: this.#buildRequest() };
  }

  protected createPromise(): Promise<IDeleteRangeResponse> {
    return this.exec();
  }

  /** Returns the request to send, with the prefix of the namespace. */
  #buildRequest(): IDeleteRangeRequest {
    if (this.#request.key === undefined) {
      throw new TypeError(
        "no keys to delete are selected: call key(), prefix(), inRange() or all() first",
      );
    }
    return this.#namespace.applyToRequest(this.#request);
  }
}

/** A put of one key. Awaiting it gives etcd's response. */
export class PutBuilder extends LazyCall<IPutResponse> implements IOperation {
  readonly #kv: KVClient;
  readonly #namespace: NamespacePrefix;
  readonly #request: IPutRequest;
  #lease: string | number | Promise<string | number> | undefined;
  #callOptions: ICallOptions | undefined;

  constructor(kv: KVClient, namespace: NamespacePrefix, key: string | Buffer) {
    super();
    this.#kv = kv;
    this.#namespace = namespace;
    this.#request = { key: toBuffer(key) };
  }

  /** Sets the value. Text is stored as UTF-8, and a number as decimal text. */
  value(value: string | Buffer | number): this {
    this.#request.value = toBuffer(value);
    return this;
  }

  /** Attaches the key to a lease. `Lease.put` does this by itself. */
  lease(lease: number | string | Promise<string | number>): this {
    this.#lease = lease;
    return this;
  }

  /** Keeps the lease that the key has. */
  ignoreLease(): this {
    this.#request.ignore_lease = true;
    return this;
  }

  /** Sets the options of the call. */
  options(options: ICallOptions | undefined): this {
    this.#callOptions = options;
    return this;
  }

  /** Sends the put, and returns the previous key-value. For a new key, only `header` is set. */
  async getPrevious(): Promise<IKeyValue & { header: IResponseHeader }> {
    this.#request.prev_kv = true;
    const { prev_kv: previous, header } = await this.exec();
    return { ...previous, header };
  }

  /** Sends a put that keeps the key's value, but still raises its mod revision and its version. */
  touch(): Promise<IPutResponse> {
    delete this.#request.value;
    this.#request.ignore_value = true;
    return this.exec();
  }

  async exec(): Promise<IPutResponse> {
    return this.#kv.put(await this.#buildRequest(), this.#callOptions);
  }

  /** Returns the put as an operation of a transaction. */
  async op(): Promise<IRequestOp> {
    return { request_put: await this.#buildRequest() };
  }

  protected createPromise(): Promise<IPutResponse> {
    return this.exec();
  }

  /** Returns the request to send, with the lease's ID and the prefix of the namespace. */
  async #buildRequest(): Promise<IPutRequest> {
    if (this.#lease) this.#request.lease = await this.#lease;
    return this.#namespace.applyToRequest(this.#request);
  }
}
