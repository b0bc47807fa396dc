/**
 * The calls of `Etcd`, the high-level client, on keys. A `Keyspace` is a `Connection` to the
 * cluster together with a `KeyspaceView`, which has the prefix of a namespace and the format of the
 * values. `Etcd` is the keyspace of all keys with text values, and `namespace`, `bytes` and `json`
 * return other keyspaces on the same connection.
 *
 * This file checks the options of each call, and sends the simple requests. The other calls, such
 * as `watch`, `mirror`, `transaction`, `lock` and `register`, have files of their own.
 */
import { PutRequest, RangeRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import {
  type CallOptions,
  checkCallOptions,
  type Connection,
  WRITE_OPTIONS,
  type WriteOptions,
} from "./connection.ts";
import { type Entry, type KeyRange, KeyspaceView } from "./entries.ts";
import {
  type InvalidValueOptions,
  reporterOf,
  skipInvalid,
  throwAfterWrite,
} from "./invalid-values.ts";
import { observeLeaders, readLeader } from "./leases/leaders.ts";
import { LEASE_OPTIONS, leaseIdOf, type LeaseLike, type LeaseOptions } from "./leases/lease.ts";
import {
  type EntriesOptions,
  LIST_OPTIONS,
  Listing,
  type ListOptions,
  readPages,
  READ_OPTIONS,
  type ReadOptions,
  revisionOf,
} from "./listing.ts";
import { acquireLock, campaign, type Leadership, type Lock, tryLock } from "./leases/locks.ts";
import { Registration } from "./leases/registration.ts";
import { Mirror, MIRROR_OPTIONS, type MirrorOptions } from "./mirror/mirror.ts";
import { MirrorSource } from "./mirror/source.ts";
import { schemaFormat, type Schema } from "./schema.ts";
import { runStm, type Stm } from "./stm/stm.ts";
import { Transaction } from "./transaction.ts";
import { BYTES, JSON_VALUES, textOf } from "./values.ts";
import {
  callForEach,
  type Change,
  WATCH_OPTIONS,
  Watcher,
  type WatchCallbackOptions,
  type WatchOptions,
} from "./watcher.ts";

/** Options of a put. */
export interface PutOptions extends WriteOptions {
  /** Deletes the key when this lease ends. */
  readonly lease?: LeaseLike | undefined;
  /** Returns the entry that the put replaces. */
  readonly previous?: boolean | undefined;
}

const PUT_OPTIONS = ["lease", "previous", ...WRITE_OPTIONS];
const DELETE_OPTIONS = ["previous", ...WRITE_OPTIONS];

/** The result of a put. */
export interface PutResult<Value = string> {
  /** Store revision of the change. */
  readonly revision: number;
  /** The replaced entry. Is undefined if the key is new, or without the option `previous`. */
  readonly previous: Entry<Value> | undefined;
}

/** Options of a delete. */
export interface DeleteOptions extends WriteOptions {
  /** Returns the deleted entries. */
  readonly previous?: boolean | undefined;
}

/** The result of a delete. */
export interface DeleteResult<Value = string> {
  /** Number of deleted keys. */
  readonly deleted: number;
  /** Store revision after the delete. */
  readonly revision: number;
  /** The deleted entries. Is empty without the option `previous`. */
  readonly previous: readonly Entry<Value>[];
}

/**
 * Reads and writes keys and their values. A key is a string or a `Uint8Array`. Every call takes the
 * options `timeoutMs` and `signal`, and rejects with an `EtcdError`.
 *
 * Reads return a `Value`, and writes take an `Input`. The two types differ for a schema with
 * defaults or conversions.
 */
export class Keyspace<Value, Input = Value> {
  protected readonly connection: Connection;
  protected readonly view: KeyspaceView<Value, Input>;

  constructor(connection: Connection, view: KeyspaceView<Value, Input>) {
    this.connection = connection;
    this.view = view;
  }

  /** The same keys, with values as `Uint8Array`. */
  get bytes(): Keyspace<Uint8Array> {
    return new Keyspace(this.connection, new KeyspaceView(this.view.prefix, BYTES));
  }

  /**
   * The same keys, with values that are stored as JSON: `etcd.json`, `etcd.json<User>()` or
   * `etcd.json(schema)`.
   */
  get json(): JsonKeyspace {
    const withSchema = (...schemas: [] | [Schema]): Keyspace<unknown> => {
      // The arguments are counted, so that `json(undefined)` is rejected as an invalid schema.
      const format = schemas.length === 0 ? JSON_VALUES : schemaFormat(schemas[0]);
      return new Keyspace(this.connection, new KeyspaceView(this.view.prefix, format));
    };

    // The result must be both a function and a `Keyspace`. So the function gets this class's
    // prototype, and the fields of a keyspace without a schema. A `#private` member could not be
    // copied like that, which is why this class has none.
    Object.setPrototypeOf(withSchema, Keyspace.prototype);
    return Object.assign(withSchema, withSchema()) as JsonKeyspace;
  }

  /**
   * Returns a keyspace of the keys that begin with `prefix`. Its calls take and return keys without
   * the prefix. The names of its locks and elections get the prefix, too.
   */
  namespace(prefix: string | Uint8Array): Keyspace<Value, Input> {
    const view = new KeyspaceView(this.view.storedKey(prefix), this.view.format);
    return new Keyspace(this.connection, view);
  }

  /** Returns the value of a key, or undefined if the key does not exist. */
  async get(key: string | Uint8Array, options?: ReadOptions): Promise<Value | undefined> {
    checkCallOptions(options, "get", READ_OPTIONS);
    const keyValue = await readKeyValue(this.connection, this.view.storedKey(key), options);
    return keyValue === undefined ? undefined : this.view.decodeValue(keyValue);
  }

  /** Returns a key with its value, version and revisions, or undefined if it does not exist. */
  async entry(key: string | Uint8Array, options?: ReadOptions): Promise<Entry<Value> | undefined> {
    checkCallOptions(options, "entry", READ_OPTIONS);
    const keyValue = await readKeyValue(this.connection, this.view.storedKey(key), options);
    return keyValue === undefined ? undefined : this.view.decodeEntry(keyValue);
  }

  /** Stores a value. */
  async put(
    key: string | Uint8Array,
    value: Input,
    options: PutOptions = {},
  ): Promise<PutResult<Value>> {
    checkCallOptions(options, "put", PUT_OPTIONS);
    const request = {
      ...PutRequest.create(),
      key: this.view.storedKey(key),
      value: this.view.format.encode(value),
      lease: leaseIdOf(options.lease),
      prevKv: options.previous ?? false,
    };

    // Without a schema, nothing is awaited here, so writes are sent in the order of their calls.
    if (this.view.format.checksWrites === true) await this.view.checkBeforeWrite(request);
    const { header, prevKv } = await this.connection.write(
      (client, attemptOptions) => client.put(request, attemptOptions),
      options,
    );

    if (prevKv === undefined) return { revision: header!.revision, previous: undefined };
    const previous = await this.view.decodeEntry(prevKv).catch(throwAfterWrite);
    return { revision: header!.revision, previous };
  }

  /** Deletes a key, or all keys of a range: `delete({ prefix: "jobs/" })`. */
  async delete(
    keys: string | Uint8Array | KeyRange,
    options: DeleteOptions = {},
  ): Promise<DeleteResult<Value>> {
    checkCallOptions(options, "delete", DELETE_OPTIONS);
    const request = { ...this.view.storedRange(keys, true), prevKv: options.previous ?? false };
    const response = await this.connection.write(
      (client, attemptOptions) => client.deleteRange(request, attemptOptions),
      options,
    );
    const previous = await this.view.decodeEntries(response.prevKvs, throwAfterWrite);
    return { deleted: response.deleted, revision: response.header!.revision, previous };
  }

  /**
   * Lists the entries of a range, in the order of their keys:
   *
   *     for await (const { key, value } of etcd.entries({ prefix: "jobs/" })) { … }
   */
  entries(keys: KeyRange, options: EntriesOptions = {}): Listing<Entry<Value>> {
    checkCallOptions(options, "entries", [...LIST_OPTIONS, "onInvalid"]);
    const { connection, view } = this;
    const range = view.storedRange(keys);
    const onError = options.onInvalid === undefined ? undefined : skipInvalid(reporterOf(options));
    return new Listing(async function* () {
      for await (const { kvs } of readPages(connection, range, options)) {
        yield view.decodeEntries(kvs, onError);
      }
    });
  }

  /** Lists the keys of a range, in order. Their values are not read. */
  keys(keys: KeyRange, options: ListOptions = {}): Listing<string> {
    checkCallOptions(options, "keys", LIST_OPTIONS);
    const { connection, view } = this;
    const range = view.storedRange(keys);
    return new Listing(async function* () {
      for await (const { kvs } of readPages(connection, range, { ...options, keysOnly: true })) {
        yield kvs.map(({ key }) => textOf(key.subarray(view.prefix.length)));
      }
    });
  }

  /** Returns the number of keys in a range. */
  async count(keys: KeyRange, options: ReadOptions = {}): Promise<number> {
    checkCallOptions(options, "count", READ_OPTIONS);
    const { serializable = false } = options;
    const revision = revisionOf(options);
    const request = {
      ...RangeRequest.create(),
      ...this.view.storedRange(keys),
      revision,
      serializable,
      countOnly: true,
    };
    const response = await this.connection.read(
      (client, attemptOptions) => client.range(request, attemptOptions),
      options,
    );
    return response.count;
  }

  /**
   * Watches a key or a range. Resolves when the server has confirmed the watch, so that every later
   * change is seen:
   *
   *     for await (const { type, key, value } of await etcd.watch({ prefix: "jobs/" })) { … }
   *
   * If a function is passed, it is called for one change at a time, and its promise is awaited. If
   * the watch or the function fails, the watch ends, and `onError` gets the error. Without
   * `onError`, a failed watch causes a process warning, and an error of the function causes an
   * unhandled rejection.
   */
  watch(keys: string | Uint8Array | KeyRange, options?: WatchOptions): Promise<Watcher<Value>>;
  watch(
    keys: string | Uint8Array | KeyRange,
    onChange: (change: Change<Value>) => unknown,
    options?: WatchCallbackOptions,
  ): Promise<Watcher<Value>>;
  async watch(
    keys: string | Uint8Array | KeyRange,
    optionsOrOnChange: WatchOptions | ((change: Change<Value>) => unknown) = {},
    callbackOptions: WatchCallbackOptions = {},
  ): Promise<Watcher<Value>> {
    if (typeof optionsOrOnChange !== "function") {
      checkCallOptions(optionsOrOnChange, "watch", WATCH_OPTIONS);
      return Watcher.open(this.connection, this.view, keys, optionsOrOnChange);
    }

    checkCallOptions(callbackOptions, "watch", [...WATCH_OPTIONS, "onError"]);
    const watcher = await Watcher.open(this.connection, this.view, keys, callbackOptions);
    void callForEach(watcher, optionsOrOnChange, callbackOptions);
    return watcher;
  }

  /**
   * Copies a key or a range into memory, and keeps the copy up to date until it is closed. Resolves
   * when the copy is in sync:
   *
   *     const flags = await etcd.mirror({ prefix: "flags/" });
   *     flags.get("flags/dark-mode"); // no call, no await
   */
  async mirror(
    keys: string | Uint8Array | KeyRange,
    options: MirrorOptions = {},
  ): Promise<Mirror<Value>> {
    checkCallOptions(options, "mirror", MIRROR_OPTIONS);
    return Mirror.open(new MirrorSource(this.connection, this.view, keys, options), options);
  }

  /**
   * Stores a value for as long as this program runs, and puts it back after its lease was lost or
   * the key was deleted. Overwrites the key if it exists. As for a lease, `signal` and `timeoutMs`
   * apply to this call only.
   */
  async register(
    key: string | Uint8Array,
    value: Input,
    options: LeaseOptions = {},
  ): Promise<Registration<Input>> {
    checkCallOptions(options, "register", LEASE_OPTIONS);
    return Registration.open(this.connection, this.view, this.view.storedKey(key), value, options);
  }

  /** Builds a transaction: `etcd.transaction().ifMissing("owner").put("owner", "me").commit()`. */
  transaction(): Transaction<Value, [], undefined, Input> {
    return new Transaction(this.connection, this.view);
  }

  /**
   * Runs a function as a software transaction, and returns its result. Its reads and writes take
   * effect as if no other client were active. The function is called again if another client has
   * changed one of its keys, so it must have no other effects.
   */
  async stm<Result>(
    work: (stm: Stm<Value, Input>) => Promise<Result> | Result,
    options: CallOptions = {},
  ): Promise<Result> {
    checkCallOptions(options, "stm");
    return runStm(this.connection, this.view, work, options);
  }

  /**
   * Waits for the lock of this name, by default without a timeout. Call `release` on the result to
   * pass the lock to the next client that waits.
   */
  async lock(name: string | Uint8Array, options: LeaseOptions = {}): Promise<Lock> {
    checkCallOptions(options, "lock", LEASE_OPTIONS);
    return acquireLock(this.connection, this.view.storedKey(name), options);
  }

  /** Takes the lock of this name if it is free. Returns undefined if another client holds it. */
  async tryLock(name: string | Uint8Array, options: LeaseOptions = {}): Promise<Lock | undefined> {
    checkCallOptions(options, "tryLock", LEASE_OPTIONS);
    return tryLock(this.connection, this.view.storedKey(name), options);
  }

  /**
   * Waits until this client is elected, by default without a timeout. All clients see the leader's
   * `value`.
   */
  async campaign(
    name: string | Uint8Array,
    value: Input,
    options: LeaseOptions = {},
  ): Promise<Leadership<Input>> {
    checkCallOptions(options, "campaign", LEASE_OPTIONS);
    return campaign(this.connection, this.view, this.view.storedKey(name), value, options);
  }

  /** Returns the value of an election's leader, or undefined if there is no leader. */
  async leader(name: string | Uint8Array, options: CallOptions = {}): Promise<Value | undefined> {
    checkCallOptions(options, "leader");
    const leader = await readLeader(this.connection, this.view.storedKey(name), options);
    return leader === undefined ? undefined : this.view.decodeValue(leader);
  }

  /**
   * Yields the value of an election's leader, at once and after each change. Yields undefined if
   * there is no leader, or if its value is invalid. A value that is soon replaced may be skipped,
   * but the newest value never is.
   */
  async *leaders(
    name: string | Uint8Array,
    options: CallOptions & InvalidValueOptions = {},
  ): AsyncGenerator<Value | undefined, void> {
    checkCallOptions(options, "leaders", ["onInvalid"]);
    const skip = skipInvalid(reporterOf(options));
    for await (const leader of observeLeaders(
      this.connection,
      this.view.storedKey(name),
      options,
    )) {
      yield leader === undefined ? undefined : await this.view.decodeValue(leader).catch(skip);
    }
  }
}

/**
 * A keyspace whose values are stored as JSON. It can also be called as a function, which returns
 * the same keys with a type for their values.
 */
export interface JsonKeyspace extends Keyspace<unknown> {
  /** Gives the values a type for the compiler. They are not checked at run time. */
  <Value = unknown>(): Keyspace<Value>;
  /**
   * Checks each value against a schema, when the value is written and when it is read.
   *
   * @throws TypeError if the argument is not a schema
   */
  <Input, Value>(schema: Schema<Input, Value>): Keyspace<Value, Input>;
}

/** Reads one stored key. Returns undefined if the key does not exist. */
async function readKeyValue(
  connection: Connection,
  storedKey: Uint8Array,
  options?: ReadOptions,
): Promise<KeyValue | undefined> {
  const request = RangeRequest.create();
  request.key = storedKey;
  request.revision = revisionOf(options);
  request.serializable = options?.serializable ?? false;

  const response = await connection.read(
    (client, attemptOptions) => client.range(request, attemptOptions),
    options,
  );
  return response.kvs[0];
}
