/**
 * One worker thread of the backup, from its start to its end, as the member's thread sees it. This
 * class serves the worker's calls and notices its failure. `ThreadBackup` starts the next worker.
 */
import { Worker } from "node:worker_threads";
import { describeFailure } from "../../../base/errors.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Log } from "../../../base/platform/log.ts";
import { backupHeaps } from "../../../base/platform/node/process/memory-owners.ts";
import { isSingleExecutable, withOwnFiles } from "../../../base/platform/node/own-files.ts";
import { BackupError } from "../../service/errors.ts";
import type { BackupSource, BackupState } from "../../service/contract.ts";
import type { BackupCalls, MemberCalls } from "./calls.ts";
import { SharedSource } from "./shared-source.ts";
import { Link } from "./link.ts";

/**
 * The limits of the worker's heap. A restore, or a trial restore (rehearsal), rebuilds a member's
 * state. Its keys lie outside the heap, but its leases and users lie in it. At the limit, only the
 * worker ends.
 */
const HEAP_LIMITS = { maxOldGenerationSizeMb: 1024, maxYoungGenerationSizeMb: 16 };

/** What a worker needs of its supervisor. */
export interface ThreadOwner {
  readonly clock: Clock;
  readonly log: Log;
  /** Receives each report of the worker. Both arguments are undefined until the backup is used. */
  onReport(state: BackupState | undefined, keyIds: readonly string[] | undefined): void;
  /** Called once when the worker fails, unless `end` was called before. */
  onFailure(error: BackupError): void;
}

export class BackupThread {
  readonly link: Link<BackupCalls>;
  /** Resolves when the thread has exited, which it does only after its system calls have returned. */
  readonly exited: Promise<void>;
  readonly #worker: Worker;
  readonly #owner: ThreadOwner;
  /** The sources that the worker may call, by their IDs. */
  readonly #sources = new Map<number, SharedSource>();
  #lastSourceId = 0;
  #hasEnded = false;

  /** Starts a worker that runs the script `code`. */
  constructor(code: string, owner: ThreadOwner) {
    this.#owner = owner;
    this.#worker = new Worker(withOwnFiles(code), {
      eval: true,
      name: "walnut-backup",
      // The loaders and `--input-type` of an embedding program must not apply to this code.
      execArgv: [],
      // The single executable ignores `NODE_OPTIONS`, but a worker thread would read the variable.
      ...(isSingleExecutable() ? { env: { ...process.env, NODE_OPTIONS: "" } } : {}),
      resourceLimits: HEAP_LIMITS,
    });
    this.link = new Link(this.#worker, this.#memberCalls());
    this.#worker.on("error", (cause: NodeJS.ErrnoException) => {
      const clause = isOutOfMemory(cause)
        ? "has run out of memory"
        : `has failed (${describeFailure(cause)})`;
      this.fail(clause, cause);
    });
    this.exited = new Promise((resolve) => {
      this.#worker.on("exit", (exitCode) => {
        backupHeaps.delete(this);
        this.fail(`has ended with exit code ${exitCode}`);
        resolve();
      });
    });
  }

  /** Stops the worker from keeping the process alive. The member decides how long the process lives. */
  unref(): void {
    this.#worker.unref();
  }

  /** Shares a source with the worker, which begins to back it up. */
  follow(source: BackupSource): void {
    const { walDir, memberDir } = source;
    this.#lastSourceId++;
    this.#sources.set(this.#lastSourceId, new SharedSource(source, this.#owner.clock));
    this.link.tell("follow", this.#lastSourceId, { walDir, memberDir });
  }

  /** Ends the backup of the source. Resolves after the last upload. */
  unfollow(): Promise<void> {
    for (const source of this.#sources.values()) source.onEnding();
    return this.link.call("unfollow");
  }

  /** Closes the sources' snapshots, and makes the worker's further calls to the sources fail. */
  withdrawSources(): void {
    for (const source of this.#sources.values()) source.releaseAll();
    this.#sources.clear();
  }

  /**
   * Ends the worker, and reports that to the owner as a failure.
   *
   * @param clause completes a sentence that begins with "the backup's thread"
   */
  fail(clause: string, cause?: unknown): void {
    if (this.#hasEnded) return;
    const error = new BackupError("BACKUP_THREAD_ENDED", `the backup's thread ${clause}`, {
      cause,
    });
    this.end(error);
    this.#owner.onFailure(error);
  }

  /** Terminates the worker, and rejects its pending and further calls with `error`. */
  end(error: BackupError): void {
    this.#hasEnded = true;
    this.link.end(error);
    this.withdrawSources();
    void this.#worker.terminate();
  }

  #memberCalls(): MemberCalls {
    return {
      log: ({ level, message, fields }) => this.#owner.log[level](message, fields),
      report: (state, keyIds, heapBytes = 0) => {
        backupHeaps.set(this, heapBytes);
        this.#owner.onReport(state, keyIds);
      },
      status: (sourceId, handled) => this.#mustGetSource(sourceId).status(handled),
      hash: (sourceId) => this.#mustGetSource(sourceId).source.hash(),
      nextPart: (sourceId, snapshotId) => this.#mustGetSource(sourceId).nextPart(snapshotId),
      release: (sourceId, snapshotId) => this.#sources.get(sourceId)?.release(snapshotId),
    };
  }

  #mustGetSource(sourceId: number): SharedSource {
    const source = this.#sources.get(sourceId);
    if (source === undefined) throw new BackupError("BACKUP_STOPPED", "the member has stopped");
    return source;
  }
}

/** Whether a worker's error says that it has reached the limit of its heap. */
export function isOutOfMemory(cause: unknown): boolean {
  return (cause as NodeJS.ErrnoException | undefined)?.code === "ERR_WORKER_OUT_OF_MEMORY";
}
