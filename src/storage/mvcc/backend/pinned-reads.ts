/**
 * Keeps a database file open for as long as it has pinned reads.
 *
 * A pinned read is a bolt read transaction that lasts for many event loop iterations, such as that
 * of a snapshot that is being sent. Meanwhile a defragmentation or a snapshot from the leader may
 * replace `db`. The old database is then retired: it serves its remaining reads, and is closed when
 * the last of them ends.
 *
 * Bolt keeps the old pages that a pinned read sees, so a compaction need not wait for that read. A
 * revision pin (`compaction/revision-pins.ts`) is a different thing: it protects a read of the live
 * store.
 */
import { describeError } from "../../../base/errors.ts";
import type { Log } from "../../../base/platform/log.ts";
import type { BoltDatabase, BoltRead } from "./bolt-interface.ts";

export class PinnedReads {
  readonly #log: Log;
  /** The number of pinned reads of each database that has any. */
  readonly #readCounts = new Map<BoltDatabase, number>();
  /** The databases that have been replaced, but still have pinned reads. */
  readonly #retired = new Set<BoltDatabase>();

  constructor(log: Log) {
    this.#log = log;
  }

  /** The number of pinned reads of all databases. */
  get count(): number {
    let total = 0;
    for (const readCount of this.#readCounts.values()) total += readCount;
    return total;
  }

  /** Wraps a read so that its database stays open until the read ends. Ending it twice is safe. */
  track(database: BoltDatabase, read: BoltRead): BoltRead {
    this.#readCounts.set(database, (this.#readCounts.get(database) ?? 0) + 1);
    let hasEnded = false;
    return {
      sizeBytes: read.sizeBytes,
      bucket: (name) => read.bucket(name),
      buckets: () => read.buckets(),
      copy: (scratch) => read.copy(scratch),
      end: () => {
        if (hasEnded) return;
        hasEnded = true;
        read.end();
        this.#onReadEnded(database);
      },
    };
  }

  /**
   * Closes a database that has been replaced. If it has pinned reads, this resolves at once, and
   * the database is closed when its last read ends.
   */
  async retire(database: BoltDatabase): Promise<void> {
    if (this.#readCounts.has(database)) this.#retired.add(database);
    else await database.close();
  }

  /** Closes the retired databases without waiting for their reads. */
  async closeRetired(): Promise<void> {
    for (const database of this.#retired) await database.close();
  }

  #onReadEnded(database: BoltDatabase): void {
    const readsLeft = this.#readCounts.get(database)! - 1;
    if (readsLeft > 0) {
      this.#readCounts.set(database, readsLeft);
      return;
    }
    this.#readCounts.delete(database);

    const wasRetired = this.#retired.delete(database);
    if (!wasRetired) return;
    database.close().catch((error: unknown) => {
      this.#log.warn("failed to close a database file that was replaced", {
        error: describeError(error),
      });
    });
  }
}
