/**
 * The calls on keys of `walnut/etcd3`, the client with the interface of npm `etcd3`. `Etcd3` is the
 * namespace with an empty prefix. Most methods send nothing: they return a builder or another
 * object, which makes the calls.
 */
import type { Optional } from "../../base/input/optional.ts";
import {
  ComparatorBuilder,
  type comparator,
  type compareTarget,
} from "./builders/comparator-builder.ts";
import { MultiRangeBuilder, SingleRangeBuilder } from "./builders/range-builders.ts";
import { DeleteBuilder, PutBuilder } from "./builders/write-builders.ts";
import { Election } from "./coordination/election.ts";
import { type ILeaseOptions, Lease } from "./coordination/lease.ts";
import { Lock } from "./coordination/lock.ts";
import { Isolation, type ISTMOptions, SoftwareTransaction } from "./coordination/stm.ts";
import { NamespacePrefix, toBuffer } from "./keys.ts";
import type { IOptions } from "./options.ts";
import { type Rangable, Range } from "./range.ts";
import type { ConnectionPool } from "./rpc/connection-pool.ts";
import { KVClient, LeaseClient, WatchClient } from "./rpc/services.ts";
import { WatchBuilder } from "./watch.ts";

/**
 * The keys that have a common prefix. The prefix is added to the keys of each request, and removed
 * from the keys that `getAll` and watches return.
 */
export class Namespace {
  readonly prefix: Buffer;
  /**
   * The options of the client, as the program gave them. The property is not enumerable, because
   * the options may have a password.
   */
  declare readonly options: IOptions;
  /** The raw calls of the KV service. Like the other service clients, it adds no prefix. */
  readonly kv: KVClient;
  readonly leaseClient: LeaseClient;
  readonly watchClient: WatchClient;
  protected readonly pool: ConnectionPool;
  readonly #namespacePrefix: NamespacePrefix;

  protected constructor(prefix: Buffer, pool: ConnectionPool) {
    this.prefix = prefix;
    this.pool = pool;
    Object.defineProperty(this, "options", {
      value: pool.options,
      writable: true,
      configurable: true,
    });
    this.kv = new KVClient(pool);
    this.leaseClient = new LeaseClient(pool);
    this.watchClient = new WatchClient(pool);
    this.#namespacePrefix = new NamespacePrefix(prefix);
  }

  /** Begins a read of one key. */
  get(key: string | Buffer): SingleRangeBuilder {
    return new SingleRangeBuilder(this.kv, this.#namespacePrefix, key);
  }

  /** Begins a read of several keys. */
  getAll(): MultiRangeBuilder {
    return new MultiRangeBuilder(this.kv, this.#namespacePrefix);
  }

  /** Begins a put. */
  put(key: string | Buffer): PutBuilder {
    return new PutBuilder(this.kv, this.#namespacePrefix, key);
  }

  /** Begins a delete. Select its keys with `key`, `prefix`, `inRange` or `all`. */
  delete(): DeleteBuilder {
    if (arguments.length > 0) {
      throw new TypeError("delete() takes no key: continue with key() or prefix()");
    }
    return new DeleteBuilder(this.kv, this.#namespacePrefix);
  }

  /**
   * Grants a lease, and renews it until it is revoked or released.
   *
   * @param ttl the TTL in seconds, at least 1. A fraction is dropped.
   */
  lease(ttl: number, options?: ILeaseOptions): Lease {
    return new Lease(this.pool, this.#namespacePrefix, ttl, options);
  }

  /** Returns a lock that one client at a time can hold. Take it with `acquire` or `do`. */
  lock(key: string | Buffer): Lock {
    return new Lock(this.pool, this.#namespacePrefix, key);
  }

  /** Returns a software transaction. Run it with `transact`. */
  stm(options?: Optional<ISTMOptions>): SoftwareTransaction {
    const settings = {
      ...options,
      isolation: options?.isolation ?? Isolation.SerializableSnapshot,
      prefetch: options?.prefetch ?? [],
      retries: options?.retries ?? 3,
    };
    return new SoftwareTransaction(settings, this.#namespacePrefix, this.kv);
  }

  /** Begins a transaction with a condition. */
  if(
    key: string | Buffer,
    column: keyof typeof compareTarget,
    cmp: keyof typeof comparator,
    value: string | Buffer | number,
  ): ComparatorBuilder {
    return new ComparatorBuilder(this.kv, this.#namespacePrefix).and(key, column, cmp, value);
  }

  /** Begins the description of a watch. */
  watch(): WatchBuilder {
    return new WatchBuilder(this.watchClient, this.#namespacePrefix);
  }

  /** Does the same as `Range.from`. The range does not get the namespace's prefix. */
  range(r: Rangable): Range {
    return Range.from(r);
  }

  /** Returns a namespace of those keys of this namespace that begin with `prefix`. */
  namespace(prefix: string | Buffer): Namespace {
    return new Namespace(Buffer.concat([this.prefix, toBuffer(prefix)]), this.pool);
  }

  /**
   * Returns the election of this name.
   *
   * @param ttl how long a leader that has died keeps the leadership, in seconds; default: 60
   */
  election(name: string, ttl?: number): Election {
    return new Election(this, name, ttl);
  }
}
