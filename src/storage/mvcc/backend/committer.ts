/**
 * Decides when the backend commits its open batch, the bolt transaction that collects the writes to
 * `db`. It runs one commit at a time.
 *
 * A commit is due when the batch's timer fires, when the batch is full, or when a caller asks for
 * it. A commit that is due waits while:
 *
 * - the previous commit is not durable yet;
 * - a change that takes several event loop iterations is half written (`beginLongChange`);
 * - a defragmentation is replacing the file (`suspend`).
 *
 * The batch stays open meanwhile, and keeps growing. To limit its size, writers call
 * `whenBelowLimit`, and wait if the batch has become too large.
 *
 * A failed commit is never retried, because nobody knows how much of it is on the disk. From then
 * on, `failure` is set and no commit starts.
 */
import { describeError, invariant } from "../../../base/errors.ts";
import { BATCH_WRITES_MAX } from "../../../base/limits.ts";
import type { Clock, Timer } from "../../../base/platform/clock.ts";
import { mebibytes } from "../../../base/units.ts";
import { CommitPace } from "./commit-pace.ts";
import { BackendError } from "../errors.ts";
import type { OpenBatch } from "./open-batch.ts";

/**
 * A batch is also committed at this size. etcd counts only the writes, but 10,000 large writes
 * would take gigabytes of memory.
 */
const BATCH_BYTES_MAX = mebibytes(4);

/**
 * This many full batches may wait for a running commit. Beyond that, applying entries pauses.
 * Otherwise the pending writes would grow without a limit when `db` is slower than the WAL, or when
 * a long WAL is replayed.
 */
const BATCHES_QUEUED_MAX = 4;

export interface CommitOptions {
  /**
   * The time from the first write of a batch to its commit: etcd's `--backend-batch-interval`. By
   * default, `CommitPace` chooses the time according to the load.
   */
  readonly batchIntervalMs?: number | undefined;
  /** A batch is full at this number of writes: etcd's `--backend-batch-limit`. */
  readonly batchWritesMax?: number;
  /** A batch is also full when it occupies this much memory. */
  readonly batchBytesMax?: number;
  /**
   * Called after each durable commit. `planMs` is the time that it took to select the pages to
   * write, and `writeMs` the time that it took to make them durable.
   */
  readonly onCommit?: (planMs: number, writeMs: number) => void;
}

/** What the committer needs from its backend. */
export interface CommitterOwner {
  /** The path of `db`, for error messages. */
  readonly path: string;
  /** Called right before each commit. It may still write into the batch. */
  beforeCommit(): void;
  /** Called once, with the first failure. */
  onFailure(error: BackendError): void;
}

export class Committer {
  readonly #clock: Clock;
  readonly #batch: OpenBatch;
  readonly #owner: CommitterOwner;
  readonly #options: CommitOptions;
  readonly #batchWritesMax: number;
  readonly #batchBytesMax: number;
  readonly #pace = new CommitPace();

  /** Fires when the open batch is due. */
  #timer: Timer | undefined;
  /** Whether a microtask is queued that will commit a full batch. */
  #isMicrotaskQueued = false;

  /** The commit that bolt is writing. It rejects if that commit fails. */
  #runningCommit: Promise<void> | undefined;
  /** The commit that waits for `blocker`. All callers of `commitNow` share it until it starts. */
  #queuedCommit: Promise<void> | undefined;
  /** Resolves when the long change that is being written has ended. */
  #longChange: Promise<void> | undefined;
  /** Set between `suspend` and the call of the function that it returns. */
  #suspension: Promise<void> | undefined;

  #commitCount = 0;
  #failure: BackendError | undefined;

  constructor(clock: Clock, batch: OpenBatch, owner: CommitterOwner, options: CommitOptions) {
    this.#clock = clock;
    this.#batch = batch;
    this.#owner = owner;
    this.#options = options;
    this.#batchWritesMax = options.batchWritesMax ?? BATCH_WRITES_MAX;
    this.#batchBytesMax = options.batchBytesMax ?? BATCH_BYTES_MAX;
  }

  /** The number of commits that have become durable. */
  get commitCount(): number {
    return this.#commitCount;
  }

  /** Why no more commits start, after `fail` or `abandon`. */
  get failure(): BackendError | undefined {
    return this.#failure;
  }

  get runningCommit(): Promise<void> | undefined {
    return this.#runningCommit;
  }

  get longChange(): Promise<void> | undefined {
    return this.#longChange;
  }

  get isSuspended(): boolean {
    return this.#suspension !== undefined;
  }

  /**
   * What the next commit has to wait for, or undefined if a commit may start now. Another blocker
   * may have appeared by the time this promise settles, so callers check again.
   */
  get blocker(): Promise<void> | undefined {
    return this.#suspension ?? this.#longChange ?? this.#runningCommit;
  }

  /** Makes sure that the batch will be committed. The backend calls this after each write. */
  schedule(): void {
    const batch = this.#batch;
    const isFull =
      batch.writeCount >= this.#batchWritesMax || batch.memoryBytes >= this.#batchBytesMax;
    if (isFull) this.#commitInMicrotask();
    else this.startTimer();
  }

  /** Starts the batch's timer, unless it is already running. */
  startTimer(): void {
    if (this.#timer !== undefined) return;
    const clock = this.#clock;
    const intervalMs = this.#options.batchIntervalMs ?? this.#pace.nextIntervalMs(clock.now());
    this.#timer = clock.after(intervalMs, () => {
      this.#timer = undefined;
      this.#commitInBackground();
    });
  }

  cancelTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Commits the batch as soon as nothing blocks it, and resolves when it is durable. */
  commitNow(): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const blocker = this.blocker;
    if (blocker === undefined) return this.startCommit();

    this.#queuedCommit ??= blocker.then(() => {
      this.#queuedCommit = undefined;
      return this.commitNow();
    });
    return this.#queuedCommit;
  }

  /** Blocks commits until the returned function is called. See `Backend.beginLongChange`. */
  beginLongChange(): () => void {
    invariant(this.#longChange === undefined, "one long change at a time");
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#longChange = promise;
    return () => {
      this.#longChange = undefined;
      resolve();
    };
  }

  /**
   * Blocks commits for a defragmentation, until the returned function is called. The caller has
   * waited until there is no `blocker`.
   */
  suspend(): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#suspension = promise;
    return () => {
      this.#suspension = undefined;
      resolve();
    };
  }

  /**
   * Returns undefined if the caller may write more. If commits are blocked, and the batch has grown
   * to `BATCHES_QUEUED_MAX` times its full size, returns a promise that resolves when the blocker
   * has ended. A `batchWritesMax` below the default does not lower this limit, because a lower
   * limit would make writers wait for commits far more often.
   *
   * @param batchBytes the bytes of the batch that count against the limit for this caller
   */
  whenBelowLimit(batchBytes: number): Promise<void> | undefined {
    const blocker = this.blocker;
    if (blocker === undefined) return undefined;

    const writesMax = Math.max(this.#batchWritesMax, BATCH_WRITES_MAX) * BATCHES_QUEUED_MAX;
    const bytesMax = this.#batchBytesMax * BATCHES_QUEUED_MAX;
    if (this.#batch.writeCount < writesMax && batchBytes < bytesMax) return undefined;
    // A failure is reported through `onFailure`.
    return blocker.catch(() => undefined);
  }

  /** Stops all further commits without calling `onFailure`. */
  abandon(): void {
    this.#failure ??= new BackendError(
      "BACKEND_CLOSED",
      `${this.#owner.path} accepts no more writes: its member has failed`,
    );
    this.cancelTimer();
  }

  /** Stops all further commits, and calls `onFailure`. Returns the first failure. */
  fail(cause: unknown): BackendError {
    if (this.#failure === undefined) {
      const detail = `a commit to ${this.#owner.path} failed, and may be on disk or not: ${describeError(cause)}; restart the member`;
      this.#failure = new BackendError("BACKEND_FAILED", detail, { cause });
      this.cancelTimer();
      this.#owner.onFailure(this.#failure);
    }
    return this.#failure;
  }

  /**
   * Commits a full batch once the running synchronous code has ended. That code may be in the
   * middle of a log entry, whose writes must not be split over two commits.
   */
  #commitInMicrotask(): void {
    if (this.#isMicrotaskQueued) return;
    this.#isMicrotaskQueued = true;
    void Promise.resolve().then(() => {
      this.#isMicrotaskQueued = false;
      this.#commitInBackground();
    });
  }

  #commitInBackground(): void {
    // A failure is reported through `onFailure`.
    void this.commitNow().catch(() => undefined);
  }

  /**
   * Passes the batch to bolt and begins the next batch, with no pause between the two. Resolves
   * when the commit is durable. The caller has waited until there is no `blocker`.
   */
  startCommit(): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#batch.writeCount === 0) return Promise.resolve();

    let durable: Promise<void> | undefined;
    const startedAt = this.#clock.now();
    try {
      this.#owner.beforeCommit();
      this.cancelTimer();
      durable = this.#batch.commit();
      this.#batch.beginNext();
    } catch (error) {
      // If `commit` has failed at once, `beginNext` has thrown the same error, which is reported
      // below. So the rejection of `durable` can be dropped.
      durable?.catch(() => undefined);
      return Promise.reject(this.fail(error));
    }
    this.#runningCommit = this.#finishCommit(durable, startedAt);
    return this.#runningCommit;
  }

  /** Waits until bolt has written a commit, and records its success or failure. */
  async #finishCommit(durable: Promise<void>, startedAt: number): Promise<void> {
    const plannedAt = this.#clock.now();
    try {
      await durable;
      this.#commitCount++;
      this.#options.onCommit?.(plannedAt - startedAt, this.#clock.now() - plannedAt);
    } catch (error) {
      throw this.fail(error);
    } finally {
      this.#runningCommit = undefined;
    }
  }
}
