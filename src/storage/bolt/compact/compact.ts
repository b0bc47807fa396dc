/**
 * Copies a database without its free pages. It is the core of a defragmentation, and the
 * counterpart of etcd's `defragdb` and bbolt's `Compact`.
 *
 * Both of those put each key into a new database. Here the new trees are built bottom-up, and each
 * page is written once (`tree-builder.ts`). The work is done in short time slices, so a server can
 * keep running.
 */
import { requireFields } from "../../../base/input/required-fields.ts";
import { BackgroundPacer } from "../../../base/platform/background-pacer.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import { mebibytes } from "../../../base/units.ts";
import type { BoltDependencies } from "../database-inputs.ts";
import { BoltError } from "../errors.ts";
import { finishFile } from "./finish-file.ts";
import { PageAppender } from "./page-appender.ts";
import { StateCopier, type AppendedKeys } from "./state-copier.ts";
import type { ReadTransaction } from "../transaction.ts";
import { maybeWrongSum } from "../format/tree-sum.ts";

/** A slice of the work ends at either limit. Its pages are in memory until they are written. */
const SLICE_MS = 2;
const SLICE_BYTES = mebibytes(1);

/**
 * The pause after a slice is computed from this multiple of the copying time, because other threads
 * need as long again to write and sync the pages.
 */
const TOTAL_WORK_FACTOR = 2;

const LOST_WRITE =
  "the disk has lost a write to db, so keys may be missing or out of date, and the next start will be rejected: " +
  "move the leadership away from this member, stop it, and run `walnut doctor` on its data directory";

/** Options of `compactBolt`. */
export interface CompactOptions {
  /** bbolt's `InitialMmapSize`, which affects the size of the new file. */
  readonly initialMapBytes?: number | undefined;
  /** Whether a server is running at the same time. The copy then uses only its idle time. */
  readonly beside?: boolean | undefined;
  /**
   * Returns the number of that server's writes so far. The more it writes, the longer the copy
   * pauses.
   */
  readonly writes?: (() => number) | undefined;
  /** Newer keys to add at the end of one bucket. */
  readonly appended?: AppendedKeys | undefined;
  /** Called regularly with the number of keys copied so far. */
  readonly onProgress?: ((keys: number) => void) | undefined;
  /**
   * Called if the checksums of the source's pages do not add up to its stored sum. The copy still
   * succeeds, and its sum is wrong by the same amount.
   */
  readonly onWrongSum?: (() => void) | undefined;
}

/**
 * Copies all buckets and keys that `source` sees into a new file, whose contents are durable when
 * it resolves. The file's name is not durable yet: the caller renames the file and syncs the
 * directory, or removes the file. After a failure, the file is removed.
 *
 * @throws DiskError `DISK_EXISTS` when the target exists, and for disk errors; BoltError for
 *   corruption in the source
 */
export async function compactBolt(
  source: ReadTransaction,
  dependencies: BoltDependencies,
  targetPath: string,
  options: CompactOptions = {},
): Promise<void> {
  requireFields("compactBolt: the platform", dependencies, ["disk", "clock", "log"]);
  const existing = await dependencies.disk.stat(targetPath);
  if (existing !== undefined) {
    const message = `${targetPath}: the target file already exists; remove it first`;
    throw new DiskError("DISK_EXISTS", targetPath, message);
  }

  try {
    const file = await dependencies.disk.open(targetPath, "replace");
    const pages = new PageAppender(file, source.pages.pageSize, options.beside === true);
    try {
      if (!file.tryLock("database")) {
        const detail = "another process has the target file open; stop it first";
        throw new BoltError("BOLT_LOCKED", { path: targetPath }, detail);
      }

      // 1. Copy the trees.
      const copier = new StateCopier(pages);
      const root = await copyInSlices(copier, source, pages, dependencies.clock, options);

      // 2. Check the source's tree sum, the stored sum of its page checksums. A wrong sum means
      //    that the disk has lost a write. In that case, carry the error over to the copy. A right
      //    sum there would hide the lost write for ever. And if the copy failed instead, a database
      //    that has reached its quota could never shrink.
      const storedSum = await source.treeSum();
      const wrongSum = maybeWrongSum(source.pages.path, storedSum, copier.sourceSum);
      if (wrongSum !== undefined) {
        dependencies.log.warn(LOST_WRITE, { error: wrongSum.message });
        source.pages.damage.suspect(wrongSum);
        options.onWrongSum?.();
      }
      const sumError = storedSum === undefined ? 0 : storedSum.value - copier.sourceSum;

      // 3. Write the meta pages, and sync. A sum is "adopted" if it was first computed from an
      //    existing file, and so says nothing about earlier writes.
      const isAdopted = storedSum?.isAdopted ?? true;
      const { initialMapBytes } = options;
      await finishFile(file, pages, { root, isAdopted, sumError, initialMapBytes });
    } finally {
      await pages.idle();
      await file.close();
    }
  } catch (error) {
    // A failure to clean up must not hide the error that has led here.
    await dependencies.disk.removeFile(targetPath).catch(() => undefined);
    throw error;
  }
}

/**
 * Runs the copier to its end, with a pause after each slice. Returns the id of the copy's root
 * page.
 */
async function copyInSlices(
  copier: StateCopier,
  source: ReadTransaction,
  pages: PageAppender,
  clock: Clock,
  options: CompactOptions,
): Promise<number> {
  const task = copier.run(source, options.appended);
  const pacer = new BackgroundPacer(clock, { writes: options.writes });
  for (;;) {
    // 1. Copy until the slice is over, or the copier waits for a page.
    const startedAt = clock.now();
    const isSliceOver = (): boolean =>
      pages.pendingBytes >= SLICE_BYTES || clock.now() - startedAt >= SLICE_MS;
    let pendingFetch: void | Promise<void>;
    do {
      const step = task.next();
      if (step.done === true) return step.value;
      pendingFetch = step.value;
    } while (pendingFetch === undefined && !isSliceOver());
    const workedMs = clock.now() - startedAt;
    options.onProgress?.(copier.copiedKeyCount);

    // 2. Wait for the disk.
    await pages.waitForWrites();
    await pendingFetch;

    // 3. Pause. The writes have ended in this iteration of the event loop, so let it end first.
    //    Otherwise the pacer would take them for the work of requests.
    await clock.yield();
    if (options.beside === true) await pacer.pauseAfter(workedMs * TOTAL_WORK_FACTOR);
  }
}
