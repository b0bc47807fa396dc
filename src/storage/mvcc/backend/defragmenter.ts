/**
 * Runs an online defragmentation: it replaces `db` with a copy that has no free pages. etcd blocks
 * all reads and writes while it makes that copy. Walnut lets them continue. It begins a read
 * transaction to copy from (the pin), and records the changes that the copy misses:
 *
 * ```text
 * old file   pin -- changes, commits ---------- commits suspended --------------+
 *             |                                                                 |
 * new file    +-- copy -- catch up ------------ last changes, sync, rename -----+-- changes, commits
 * ```
 *
 * `defragmentation.ts` writes the copy. This file runs the steps before and after that, in order.
 * The rename is the point of no return: a failure before it leaves `db` unchanged and in use, and a
 * failure after it stops the backend.
 */
import { describeError } from "../../../base/errors.ts";
import { formatDuration } from "../../../base/go/go-values.ts";
import { parentPath } from "../../../base/platform/paths.ts";
import type { BoltDatabase, BoltDependencies, BoltEngine, BoltRead } from "./bolt-interface.ts";
import {
  type CopySource,
  type DefragmentationLimits,
  writeDefragmentedCopy,
} from "./defragmentation.ts";
import { BackendError } from "../errors.ts";
import type { CurrentBuckets, MissedChanges } from "./missed-changes.ts";

/** The properties of the `Backend` that a defragmentation reads. */
export interface BackendState extends CurrentBuckets {
  readonly path: string;
  readonly sizeBytes: number;
  readonly sizeInUseBytes: number;
  readonly puts: number;
  readonly failed: BackendError | undefined;
}

/** A read transaction, and the growing record of all changes that it does not see. */
export interface RecordedRead {
  readonly read: BoltRead;
  readonly missed: MissedChanges;
}

/** How a defragmentation controls the backend's batches. The methods are in the order of use. */
export interface BatchControl {
  /** Begins a read of everything written so far, and starts to record later changes. */
  pinAndRecord(): Promise<RecordedRead>;
  /** Resolves when no commit is running. No commit starts until `switchTo` or `resume`. */
  suspendCommits(): Promise<void>;
  /**
   * Returns a promise for the end of a change that takes several event loop iterations
   * (`Backend.beginLongChange`), or undefined if no such change is being written.
   */
  longChange(): Promise<void> | undefined;
  /** Runs the backend's commit hook, which writes the consistent index. */
  beforeCommit(): void;
  /**
   * Continues the open batch in the new file, resumes commits, and closes the old file once its
   * last read has ended.
   */
  switchTo(database: BoltDatabase, missed: MissedChanges): Promise<void>;
  /** Makes the backend reject all further writes. Returns the error that they get. */
  fail(cause: unknown): BackendError;
  /** Stops recording changes, and resumes commits. It may be called more than once. */
  resume(): void;
}

interface DefragmenterOptions {
  readonly engine: BoltEngine;
  readonly defragmentation?: DefragmentationLimits;
}

/** Runs one defragmentation at a time. */
export class Defragmenter {
  readonly #dependencies: BoltDependencies;
  readonly #options: DefragmenterOptions;
  #running: Promise<void> | undefined;

  constructor(dependencies: BoltDependencies, options: DefragmenterOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /**
   * Returns a promise that resolves when the running defragmentation has ended, successfully or
   * not. Returns undefined if none is running.
   */
  whenEnded(): Promise<void> | undefined {
    return this.#running?.catch(() => undefined);
  }

  /**
   * Defragments the backend's file, and logs the sizes before and after.
   *
   * @throws BackendError as `Backend.defragment` does
   */
  async run(backend: BackendState, batches: BatchControl): Promise<void> {
    const { clock, log } = this.#dependencies;
    const { path } = backend;
    if (this.#running !== undefined) {
      throw new BackendError("DEFRAGMENT_BUSY", `${path} is being defragmented already`);
    }

    const startedAt = clock.now();
    const sizeBytesBefore = backend.sizeBytes;
    const sizeInUseBytesBefore = backend.sizeInUseBytes;
    log.info("defragmenting", { path, "current-db-size-bytes": sizeBytesBefore });

    this.#running = this.#copyAndReplace(backend, batches);
    try {
      await this.#running;
    } finally {
      this.#running = undefined;
    }

    log.info("finished defragmenting directory", {
      path,
      "current-db-size-bytes-diff": backend.sizeBytes - sizeBytesBefore,
      "current-db-size-bytes": backend.sizeBytes,
      "current-db-size-in-use-bytes-diff": backend.sizeInUseBytes - sizeInUseBytesBefore,
      "current-db-size-in-use-bytes": backend.sizeInUseBytes,
      took: formatDuration(clock.now() - startedAt),
    });
  }

  async #copyAndReplace(backend: BackendState, batches: BatchControl): Promise<void> {
    const dependencies = this.#dependencies;
    const { engine, defragmentation: limits = {} } = this.#options;
    const temporaryPath = defragmentationPath(backend.path);
    try {
      // 1. Write the copy. Afterwards it is durable, and the backend's commits are suspended.
      const { read, missed } = await batches.pinAndRecord();
      const source = this.#copySourceOf(backend, batches, missed);
      await writeDefragmentedCopy(dependencies, engine, temporaryPath, read, source, limits);

      // 2. Give the copy the name of `db`.
      await dependencies.disk.rename(temporaryPath, backend.path);

      // 3. Make the new name durable, and only then let the backend commit to the copy.
      await this.#switchToCopy(backend.path, batches, missed);
    } catch (error) {
      if (backend.failed !== undefined) throw backend.failed;
      // If the clean-up fails as well, the first failure is still the one to report.
      await dependencies.disk.removeFile(temporaryPath).catch(() => undefined);
      const detail = `${backend.path} could not be defragmented and stays in use unchanged: ${describeError(error)}`;
      throw new BackendError("DEFRAGMENT_FAILED", detail, { cause: error });
    } finally {
      batches.resume();
    }
  }

  #copySourceOf(backend: BackendState, batches: BatchControl, missed: MissedChanges): CopySource {
    return {
      missed,
      current: backend,
      countWrites: () => backend.puts,
      suspendCommits: () => batches.suspendCommits(),
      longChange: () => batches.longChange(),
      // Nothing may be written between these two calls. A restart that finds the copy must also
      // find the consistent index that belongs to the copy's last changes.
      finish: (copy) => {
        batches.beforeCommit();
        copy.applyAll();
      },
    };
  }

  /**
   * Syncs the rename, and moves the backend to the renamed copy. If that fails, a restart may find
   * either file, so the backend must not write to the old file any more.
   */
  async #switchToCopy(path: string, batches: BatchControl, missed: MissedChanges): Promise<void> {
    try {
      await this.#dependencies.disk.syncFolder(parentPath(path));
      const database = await this.#options.engine.open(this.#dependencies, path);
      await batches.switchTo(database, missed);
    } catch (error) {
      throw batches.fail(error);
    }
  }
}

/**
 * Returns the path of the temporary copy. Its name begins with `db.tmp`, like the names of etcd's
 * copies, so that both servers remove a leftover when they start.
 */
export function defragmentationPath(path: string): string {
  return `${path}.tmp.defragment`;
}
