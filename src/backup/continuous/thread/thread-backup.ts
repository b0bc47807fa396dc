/**
 * The backup as the member's thread sees it. A worker thread does the work, so that I/O,
 * compression, encryption and hashing stay off the member's event loop.
 *
 *     member's thread                                 worker thread (`main.ts`)
 *     ThreadBackup → BackupThread  ── BackupCalls ─→  Backup
 *     SharedSource, CombinedState  ←─ MemberCalls ──  its source, log and reports
 *
 * The backup must never take the member down. So this class supervises the worker, which reports
 * about once a second. A worker that fails, or that stays silent for a minute, is ended. After a
 * pause, a new worker starts and is told what its predecessor was doing.
 *
 * A worker is started only when the last worker has exited. So a disk that hangs never takes more
 * and more threads of libuv's pool, which the member needs for its WAL.
 */
import { describeError } from "../../../base/errors.ts";
import { formatDuration } from "../../../base/go/go-values.ts";
import type { Timer } from "../../../base/platform/clock.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import type {
  BackupService,
  BackupSetup,
  BackupSource,
  BackupState,
  RestoreOrder,
} from "../../service/contract.ts";
import { BackupError } from "../../service/errors.ts";
import { Retry } from "../retry.ts";
import { BackupThread, isOutOfMemory } from "./backup-thread.ts";
import type { Forwarded } from "./calls.ts";
import { CombinedState } from "./combined-state.ts";
import { THREAD_CODE } from "./thread-code.ts";

/** The interval at which the worker's silence is checked. */
const CHECK_MS = 1000;
/**
 * A silent worker is reported after the first number of checks, and is ended after the second.
 * Checks are counted in place of time, because they stop while the process is suspended.
 */
const SILENT_CHECKS = 5;
const HUNG_CHECKS = 60;

const RESTART_PAUSE_MS_MIN = 1000;
const RESTART_PAUSE_MS_MAX = 30_000;
/** The failure of a worker that has run for this long does not count as a repeated failure. */
const STEADY_MS = 60_000;

/** The time that `unfollow` waits. The worker gives its last upload 3 s. */
const UNFOLLOW_MS_MAX = 4000;
/** The time that `close` waits for the worker's response, and then for its exit. */
const CLOSE_MS_MAX = 1000;

export interface ThreadDependencies extends Pick<Platform, "clock" | "log"> {
  /** Tests replace the worker's script with this text. */
  readonly threadCode?: string;
}

type Phase =
  | "running"
  /** The worker has failed, and its calls are rejected. A new worker will be started. */
  | "failed"
  /** A new worker has been started, and checks its settings. */
  | "opening"
  /** No worker is started again. This also holds during the first start, whose failure is final. */
  | "closed";

/** `BackupService` describes the public members. */
export class ThreadBackup implements BackupService {
  url = "";
  keyIds: readonly string[] = [];

  readonly find = this.#forwarded("find");
  readonly isStillStored = this.#forwarded("isStillStored");
  readonly askOwner = this.#forwarded("askOwner");
  readonly compare = this.#forwarded("compare");
  readonly countWrites = this.#forwarded("countWrites");
  readonly entriesAfter = this.#forwarded("entriesAfter");
  readonly handOver = this.#forwarded("handOver");

  readonly #dependencies: ThreadDependencies;
  readonly #combinedState = new CombinedState();
  readonly #restartRetry = new Retry(RESTART_PAUSE_MS_MIN, RESTART_PAUSE_MS_MAX);
  readonly #checkTimer: Timer;

  #thread: BackupThread;
  #phase: Phase = "closed";
  /** When `#thread` was started, on the monotonic clock. */
  #threadStartedAt = 0;
  /** The number of checks since the worker's last report. */
  #silentChecks = 0;
  /** The worker that has prepared a restore. */
  #restoringThread: BackupThread | undefined;

  // A new worker is told these: the settings, and the arguments of `follow` and of `answerFor`.
  #setup: BackupSetup;
  #source: BackupSource | undefined;
  #waitingClusterId: string | undefined;

  /**
   * Starts the worker, which checks the settings. Nothing is written before another method is
   * called.
   *
   * @throws BackupError
   */
  static async open(setup: BackupSetup, dependencies: ThreadDependencies): Promise<ThreadBackup> {
    const backup = new ThreadBackup(setup, dependencies);
    try {
      const { url, keyIds } = await backup.#thread.link.call("open", setup);
      backup.url = url;
      backup.keyIds = keyIds;
      backup.#phase = "running";
      backup.#thread.unref();
      return backup;
    } catch (error) {
      await backup.close();
      throw error;
    }
  }

  private constructor(setup: BackupSetup, dependencies: ThreadDependencies) {
    this.#setup = setup;
    this.#dependencies = dependencies;
    this.#thread = this.#startThread();
    this.#checkTimer = dependencies.clock.every(CHECK_MS, () => this.#checkThread());
  }

  get state(): BackupState {
    return this.#combinedState.state;
  }

  answerFor(clusterId: string): void {
    this.#waitingClusterId = clusterId;
    if (this.#phase === "running") this.#thread.link.tell("answerFor", clusterId);
  }

  follow(source: BackupSource): void {
    this.#waitingClusterId = undefined;
    this.#source = source;
    if (this.#phase === "running") this.#thread.follow(source);
  }

  async unfollow(): Promise<void> {
    const thread = this.#thread;
    const hasMember = this.#source !== undefined || this.#waitingClusterId !== undefined;
    this.#source = undefined;
    this.#waitingClusterId = undefined;
    if (hasMember && this.#phase === "running") {
      await this.#waitAtMost(UNFOLLOW_MS_MAX, thread.unfollow());
    }
    thread.withdrawSources();
    this.#combinedState.onRole("none", 0);
  }

  async prepareRestore(order: RestoreOrder): ReturnType<BackupService["prepareRestore"]> {
    this.#restoringThread = this.#threadForCall();
    return this.#forwarded("prepareRestore")(order);
  }

  async completeRestore(): Promise<boolean> {
    // A new worker does not know what was prepared, so the caller must begin the restore again.
    if (this.#threadForCall() !== this.#restoringThread) return false;
    return this.#forwarded("completeRestore")();
  }

  async close(): Promise<void> {
    await this.unfollow();
    const thread = this.#thread;
    this.#phase = "closed";
    this.#checkTimer.cancel();
    await this.#waitAtMost(CLOSE_MS_MAX, thread.link.call("close"));
    thread.end(new BackupError("BACKUP_STOPPED", "the backup was closed"));
    await this.#waitAtMost(CLOSE_MS_MAX, thread.exited);
  }

  /** Returns a function that calls the method of this name on the worker's `Backup`. */
  #forwarded<Name extends keyof Forwarded>(name: Name): Forwarded[Name] {
    const forward = async (...args: unknown[]): Promise<unknown> =>
      this.#threadForCall().link.call("forward", name, args);
    return forward as Forwarded[Name];
  }

  /** Returns the worker, unless it is still opening. A worker that has ended rejects calls itself. */
  #threadForCall(): BackupThread {
    if (this.#phase !== "opening") return this.#thread;
    throw new BackupError("BACKUP_THREAD_ENDED", "the backup's thread is being started again");
  }

  #startThread(): BackupThread {
    const { clock, log, threadCode = THREAD_CODE } = this.#dependencies;
    this.#threadStartedAt = clock.now();
    this.#silentChecks = 0;
    return new BackupThread(threadCode, {
      clock,
      log,
      onReport: (state, keyIds) => this.#onReport(state, keyIds),
      onFailure: (error) => this.#onFailure(error),
    });
  }

  #onReport(state: BackupState | undefined, keyIds: readonly string[] | undefined): void {
    this.#silentChecks = 0;
    if (keyIds !== undefined) this.keyIds = keyIds;
    if (state !== undefined) this.#combinedState.onReport(state);
  }

  /** Reports a worker that is silent, and ends a worker that hangs. */
  #checkThread(): void {
    if (this.#phase !== "failed") {
      this.#silentChecks++;
      if (this.#silentChecks === SILENT_CHECKS && this.#phase === "running") this.#reportSilence();
      if (this.#silentChecks === HUNG_CHECKS) {
        this.#thread.fail(`has not responded for ${formatDuration(HUNG_CHECKS * CHECK_MS)}`);
      }
    }

    const isReporting = this.#phase === "running" && this.#silentChecks <= 1;
    if (!isReporting || this.#combinedState.isBehind) this.#pollRole();
  }

  #reportSilence(): void {
    const reason = "the backup's thread does not respond";
    this.#dependencies.log.warn(reason);
    this.#combinedState.onProblem({ task: "log", code: "BACKUP_THREAD_ENDED", reason });
  }

  /** Reads the member's role in the worker's place. The member may begin or cease to lead meanwhile. */
  #pollRole(): void {
    const source = this.#source;
    if (source === undefined) return;
    void source.status().then(
      ({ role }) => {
        if (source !== this.#source) return;
        this.#combinedState.onRole(role, this.#dependencies.clock.wallNow());
      },
      // The next worker reports a source that fails.
      () => undefined,
    );
  }

  #onFailure(error: BackupError): void {
    const { clock, log } = this.#dependencies;
    if (this.#phase === "closed") return;
    this.#phase = "failed";

    if (clock.now() - this.#threadStartedAt >= STEADY_MS) this.#restartRetry.succeeded();
    const pauseMs = this.#restartRetry.failed(clock.now());

    this.#combinedState.onThreadEnded();
    this.#combinedState.onProblem({ task: "log", code: error.code, reason: error.detail });
    log.error("the backup's thread is started again", {
      error: error.message,
      after: formatDuration(pauseMs),
    });

    if (isOutOfMemory(error.cause) && this.#source !== undefined) this.#turnOffRehearsals(error);
    void this.#restart(pauseMs);
  }

  /**
   * Turns rehearsals off after a worker has run out of heap. While a member is backed up, nothing
   * else needs much heap, and the next worker would repeat the rehearsal.
   */
  #turnOffRehearsals({ code, detail }: BackupError): void {
    if (this.#setup.rehearsalIntervalMs === 0) return;
    this.#setup = { ...this.#setup, rehearsalIntervalMs: 0 };
    const reason = `${detail}, so there are no rehearsals until the member is restarted: run \`walnut archive verify\` instead`;
    this.#combinedState.onProblem({ task: "rehearsal", code, reason });
    this.#dependencies.log.error("the backup is no longer rehearsed", { reason });
  }

  /** Replaces the failed worker. After each wait, it checks that the backup was not closed. */
  async #restart(pauseMs: number): Promise<void> {
    await this.#thread.exited;
    await new Promise<void>((resolve) => void this.#dependencies.clock.after(pauseMs, resolve));
    if (this.#phase !== "failed") return;

    let thread: BackupThread | undefined;
    try {
      thread = this.#startThread();
      this.#thread = thread;
      thread.unref();
      this.#phase = "opening";
      await thread.link.call("open", this.#setup);
    } catch (cause) {
      // Both branches lead to `#onFailure`, which schedules the next attempt.
      const clause = `cannot start: ${describeError(cause)}`;
      if (thread === undefined) {
        this.#onFailure(new BackupError("BACKUP_THREAD_ENDED", `the backup's thread ${clause}`));
      } else {
        thread.fail(clause);
      }
      return;
    }
    if (this.#phase !== "opening") return;

    this.#phase = "running";
    if (this.#waitingClusterId !== undefined) this.answerFor(this.#waitingClusterId);
    if (this.#source !== undefined) thread.follow(this.#source);
  }

  /** Waits until `work` has settled, but for at most `ms`. A failure of `work` is ignored. */
  #waitAtMost(ms: number, work: Promise<unknown>): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#dependencies.clock.after(ms, resolve, "process");
    const onSettled = (): void => {
      timer.cancel();
      resolve();
    };
    work.then(onSettled, onSettled);
    return promise;
  }
}
