/**
 * The backend's open write transaction, with a count of what it has collected since the last commit
 * began. The `Committer` uses that count to decide when to commit. etcd's counterpart is
 * `batchTx`.
 */
import { bytesFromLatin1 } from "../../../base/binary/text.ts";
import type { BoltBucket, BoltDatabase, BoltWrite } from "./bolt-interface.ts";

/**
 * How full bolt makes the pages of a bucket whose keys are only appended. No later put needs space
 * in these pages. etcd uses the same value for its sequential puts.
 */
export const SEQUENTIAL_FILL = 0.9;

export class OpenBatch {
  /** The number of puts, deletions and created buckets. The backend adds to it. */
  writeCount = 0;
  /** The bytes of the keys and values that were put. The backend adds to it. */
  putBytes = 0;
  /**
   * The memory of all rows that `Backend.prune` has walked in calls that deleted a row. Their pages
   * stay in memory until the commit.
   */
  prunedBytes = 0;

  readonly #appendOnlyBucket: string;
  #database: BoltDatabase;
  #transaction: BoltWrite;
  /** The buckets of `#transaction` that have been used, by name. */
  readonly #buckets = new Map<string, BoltBucket>();

  /** @param appendOnlyBucket the name of the bucket whose pages are filled to `SEQUENTIAL_FILL` */
  constructor(database: BoltDatabase, appendOnlyBucket: string) {
    this.#appendOnlyBucket = appendOnlyBucket;
    this.#database = database;
    this.#transaction = database.beginWrite();
  }

  /** The file that the batch is written to. A defragmentation replaces it. */
  get database(): BoltDatabase {
    return this.#database;
  }

  /** An estimate of the memory that the batch occupies until it is committed. */
  get memoryBytes(): number {
    return this.putBytes + this.prunedBytes;
  }

  /** Returns a bucket of the open transaction, or undefined if the bucket does not exist. */
  bucket(name: string): BoltBucket | undefined {
    const cached = this.#buckets.get(name);
    if (cached !== undefined) return cached;

    const bucket = this.#transaction.bucket(bytesFromLatin1(name));
    if (bucket === undefined) return undefined;
    return this.#cacheBucket(name, bucket);
  }

  createBucket(name: string): BoltBucket {
    const bucket = this.#transaction.createBucketIfNotExists(bytesFromLatin1(name));
    return this.#cacheBucket(name, bucket);
  }

  /**
   * Passes the transaction to bolt, and resolves when it is durable. The batch can be used again
   * after `beginNext`.
   */
  commit(): Promise<void> {
    return this.#transaction.commit();
  }

  /** Like `commit`, but also writes the list of free pages. It is the last commit to a file. */
  commitWithFreeList(): Promise<void> {
    return this.#transaction.commit({ freeList: true });
  }

  /** Begins an empty batch in a new transaction. */
  beginNext(): void {
    this.#useTransaction(this.#database.beginWrite());
    this.forgetWrites();
  }

  /**
   * Continues the batch in another file, and rolls back the transaction of the old file.
   *
   * @param transaction a transaction of `database` that already has the batch's changes
   */
  moveTo(database: BoltDatabase, transaction: BoltWrite): void {
    this.rollback();
    this.#database = database;
    this.#useTransaction(transaction);
  }

  /** Counts the batch as empty, so that the committer finds nothing to commit. */
  forgetWrites(): void {
    this.writeCount = 0;
    this.putBytes = 0;
  }

  rollback(): void {
    this.#transaction.rollback();
  }

  #useTransaction(transaction: BoltWrite): void {
    this.#transaction = transaction;
    this.#buckets.clear();
    this.prunedBytes = 0;
  }

  #cacheBucket(name: string, bucket: BoltBucket): BoltBucket {
    if (name === this.#appendOnlyBucket) bucket.fillPercent = SEQUENTIAL_FILL;
    this.#buckets.set(name, bucket);
    return bucket;
  }
}
