/**
 * The interface to a backup's storage, which is a bucket or a directory. `node/` has the real
 * implementations.
 *
 * Callers may rely on these guarantees:
 *
 * - An object appears complete or not at all. When its write has resolved, it is durable, and
 *   visible to all readers and listings.
 * - A write that was rejected may still have happened, or may happen later.
 * - Each request ends. A request that makes no progress for some seconds is rejected.
 *
 * Keys are relative to the URL, with `/` between their parts. Every failure is a BackupError:
 * `BACKUP_UNREACHABLE`, `BACKUP_DENIED`, `BACKUP_FULL`, or `BACKUP_STOPPED` after `close`.
 */

/** An object, as a listing shows it. */
export interface StoredObject {
  readonly key: string;
  /** The size of the object. */
  readonly bytes: number;
}

export interface ObjectStore {
  /** The URL for messages, as it was given, but without a last `/`. */
  readonly url: string;

  /**
   * Lists all objects below a prefix, at any depth and in any order. Pages of the listing are
   * requested as they are needed.
   *
   * @param prefix ends with `/`, or is empty for all objects
   * @param after if it is given, only greater keys are listed
   */
  list(prefix: string, after?: string): AsyncIterable<StoredObject>;

  /**
   * Returns the object as a stream of parts, or undefined if it does not exist. The buffer of a
   * part is not reused, so the caller may keep it. The caller must iterate over the stream, and may
   * stop early.
   */
  read(key: string): Promise<AsyncIterable<Uint8Array> | undefined>;

  /**
   * Writes an object unless it exists. This conditional write is what keeps two writers apart.
   *
   * Returns false if the object exists, possibly because an earlier attempt of this very call has
   * written it. A bucket without conditional writes replaces the object, and returns true.
   */
  create(key: string, bytes: Uint8Array): Promise<boolean>;

  /**
   * Writes or replaces an object of any size, with bounded memory. An error of `parts` is passed
   * on, and nothing is written then.
   *
   * @param bytesMax an estimate of the size, which must not be much too low
   */
  write(
    key: string,
    parts: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    bytesMax: number,
  ): Promise<void>;

  /** Removes objects, in any order. Keys that do not exist are ignored. */
  remove(keys: readonly string[]): Promise<void>;

  /**
   * Removes what is left of interrupted writes.
   *
   * @param before only writes that began before this time, in milliseconds since 1970
   */
  removeUnfinished(before: number): Promise<void>;

  /** Cancels all requests. */
  close(): void;
}
