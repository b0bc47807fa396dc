/**
 * One attempt of a software transaction (STM), for `Etcd` and for `walnut/etcd3`.
 *
 * As with `concurrency.STM` in etcd's Go client, the program's function reads keys from the store,
 * while its writes are only collected. One etcd transaction then commits the writes, on the
 * condition that nothing has changed that the isolation level protects. If the condition fails, the
 * function runs again with a new attempt.
 *
 * This class remembers the reads and the writes, and computes the conditions. Its caller sends the
 * requests, in the messages of the caller's own interface.
 *
 * Invariants:
 *
 * - Each key is read from the store only once.
 * - The writes have at most one put of each key, and no put of a key that they also delete, because
 *   etcd rejects such a transaction.
 */
import { latin1FromBytes } from "../base/binary/text.ts";
import { hasKey } from "../base/key-ranges.ts";

/**
 * What a transaction is protected from.
 *
 * - `SerializableSnapshot`: all reads see one revision. Neither the keys that were read nor the
 *   keys that are written have changed since.
 * - `Serializable`: all reads see one revision, and the keys that were read have not changed.
 * - `RepeatableReads`: the keys that were read have not changed.
 * - `ReadCommitted`: the commit has no condition.
 */
export const Isolation = {
  SerializableSnapshot: 0,
  Serializable: 1,
  RepeatableReads: 2,
  ReadCommitted: 3,
} as const;
export type Isolation = (typeof Isolation)[keyof typeof Isolation];

/**
 * A key or a range of keys, as in etcd's requests. Without `rangeEnd`, it is one key. If `rangeEnd`
 * is a zero byte, it is all keys from `key` on.
 */
interface KeyOrRange {
  readonly key: Uint8Array;
  readonly rangeEnd?: Uint8Array | undefined;
}

/** A put or a delete. The caller extends this type with what it needs to send the write. */
export interface StmWrite extends KeyOrRange {
  readonly kind: "put" | "delete";
}

/** A comparison of the mod revision of keys. A key that does not exist has the mod revision 0. */
export interface StmCondition extends KeyOrRange {
  readonly operator: "=" | "<";
  readonly modRevision: number;
}

/** Reads keys for an attempt, and interprets the responses of the caller's interface. */
export interface StmStore<Response> {
  /** Reads one key at a revision, or at the newest revision if `revision` is undefined. */
  range(key: Uint8Array, revision: number | undefined): Promise<Response>;
  /** Returns the store revision in the header of a response. */
  revisionOf(response: Response): number;
  /** Returns the mod revision of the key in a response, or 0 if the key does not exist. */
  modRevisionOf(response: Response): number;
}

interface StmRead<Response> {
  readonly key: Uint8Array;
  readonly response: Promise<Response>;
}

export class StmAttempt<Response, Write extends StmWrite> {
  readonly #store: StmStore<Response>;
  readonly #isolation: Isolation;

  /** The reads, by their key as latin1. */
  readonly #reads = new Map<string, StmRead<Response>>();
  /** The read whose revision all later reads use. Only the two serializable levels set it. */
  #firstRead: Promise<Response> | undefined;

  /**
   * The writes, in their order. The write of a single key is stored under that key as latin1, so
   * that a later write replaces it. The delete of a range is stored under itself.
   */
  readonly #writes = new Map<string | Write, Write>();
  readonly #rangeDeletes: Write[] = [];

  constructor(store: StmStore<Response>, isolation: Isolation) {
    this.#store = store;
    this.#isolation = isolation;
  }

  /** The writes to commit, in their order. */
  get writes(): readonly Write[] {
    return [...this.#writes.values()];
  }

  get readKeys(): readonly Uint8Array[] {
    return Array.from(this.#reads.values(), ({ key }) => key);
  }

  /**
   * Returns this attempt's last write of a key, if there is such a write. The caller then serves a
   * read from that write, and does not call `read`.
   */
  written(key: Uint8Array): Write | undefined {
    const writeOfKey = this.#writes.get(latin1FromBytes(key));
    return writeOfKey ?? this.#rangeDeletes.find((range) => includesKey(range, key));
  }

  /**
   * Reads a key from the store, or returns the response of its earlier read. If the read fails,
   * `conditions` fails too, unless `forget` is called for the key.
   */
  read(key: Uint8Array): Promise<Response> {
    const read = this.#reads.getOrInsertComputed(latin1FromBytes(key), () => {
      // The key is copied, because the caller may reuse its bytes.
      const keyCopy = Buffer.from(key);
      return { key: keyCopy, response: this.#readFromStore(keyCopy) };
    });
    return read.response;
  }

  /** Drops the read of a key. The commit does not depend on it, and `read` asks the store again. */
  forget(key: Uint8Array): void {
    this.#reads.delete(latin1FromBytes(key));
  }

  /**
   * Adds a write, which replaces the earlier writes of single keys that it includes.
   *
   * @throws TypeError for a put into a range that this attempt deletes
   */
  write(write: Write): void {
    if (isRange(write)) {
      this.#addRangeDelete(write);
    } else {
      this.#addWriteOfKey(write);
    }
  }

  /** Returns the conditions that must hold at the commit. It waits for the reads. */
  async conditions(): Promise<StmCondition[]> {
    const onReads = await this.#conditionsOnReads();
    const onWrites = await this.#conditionsOnWrites();
    return [...onReads, ...onWrites];
  }

  #addRangeDelete(rangeDelete: Write): void {
    for (const [mapKey, earlier] of this.#writes) {
      const isReplaced = !isRange(earlier) && includesKey(rangeDelete, earlier.key);
      if (isReplaced) this.#writes.delete(mapKey);
    }
    this.#writes.set(rangeDelete, rangeDelete);
    this.#rangeDeletes.push(rangeDelete);
  }

  #addWriteOfKey(write: Write): void {
    const isPutIntoDeletedRange =
      write.kind === "put" && this.#rangeDeletes.some((range) => includesKey(range, write.key));
    if (isPutIntoDeletedRange) {
      const key = JSON.stringify(Buffer.from(write.key).toString());
      throw new TypeError(
        `the transaction deletes a range and then puts ${key} in it, which etcd rejects`,
      );
    }

    // Deleting the earlier write first puts the new write at the end of the map's order.
    const mapKey = latin1FromBytes(write.key);
    this.#writes.delete(mapKey);
    this.#writes.set(mapKey, write);
  }

  #readFromStore(key: Uint8Array): Promise<Response> {
    const store = this.#store;
    const readsOneRevision =
      this.#isolation === Isolation.SerializableSnapshot ||
      this.#isolation === Isolation.Serializable;
    if (!readsOneRevision) return store.range(key, undefined);

    if (this.#firstRead === undefined) {
      this.#firstRead = store.range(key, undefined);
      return this.#firstRead;
    }
    return this.#firstRead.then((first) => store.range(key, store.revisionOf(first)));
  }

  /** Returns the conditions that no key has changed since it was read. */
  async #conditionsOnReads(): Promise<StmCondition[]> {
    if (this.#isolation === Isolation.ReadCommitted) return [];
    return Promise.all(
      [...this.#reads.values()].map(async ({ key, response }) => ({
        key,
        operator: "=",
        modRevision: this.#store.modRevisionOf(await response),
      })),
    );
  }

  /**
   * Returns the conditions that no written key has changed since the first read. A key that was
   * read is left out: it has a condition already, and servers limit the number of conditions.
   */
  async #conditionsOnWrites(): Promise<StmCondition[]> {
    if (this.#isolation !== Isolation.SerializableSnapshot) return [];
    if (this.#firstRead === undefined) return [];

    const modRevision = this.#store.revisionOf(await this.#firstRead) + 1;
    return this.writes
      .filter((write) => isRange(write) || !this.#reads.has(latin1FromBytes(write.key)))
      .map(({ key, rangeEnd }) => ({ key, rangeEnd, operator: "<", modRevision }));
  }
}

function isRange({ rangeEnd }: KeyOrRange): boolean {
  return rangeEnd !== undefined && rangeEnd.length > 0;
}

function includesKey(range: KeyOrRange, key: Uint8Array): boolean {
  return hasKey({ key: range.key, rangeEnd: range.rangeEnd! }, key);
}
