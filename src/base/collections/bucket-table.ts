/**
 * The interface through which replicated tables, such as the membership and the alarms, use `db`.
 * It offers named buckets of keys and values. A write belongs to the transaction of the log entry
 * that is being applied.
 */
export interface BucketTable {
  get(bucket: string, key: Uint8Array): Uint8Array | undefined;
  put(bucket: string, key: Uint8Array, value: Uint8Array): void;
  delete(bucket: string, key: Uint8Array): void;
  /** Returns all keys of a bucket, in ascending order. */
  keys(bucket: string): Uint8Array[];
}
