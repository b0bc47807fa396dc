/**
 * Runs the backup's background tasks, and keeps their failures for the metrics and `walnut doctor`.
 *
 * Different tasks run concurrently, but one task never runs twice at once. Nothing is queued:
 * callers call `begin` on each tick for as long as there is work. After a failure, `begin` ignores
 * that task for a growing pause. A failed task holds up no other task.
 */
import { CodedError, describeFailure } from "../../../base/errors.ts";
import { formatDuration } from "../../../base/go/go-values.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Log } from "../../../base/platform/log.ts";
import type { BackupState, BackupTask } from "../../service/contract.ts";
import { BackupError, BackupRejection } from "../../service/errors.ts";
import { Retry } from "../retry.ts";

/** A failure that repeats with the same code is logged again after this time. */
const REPEATED_LOG_MS = 60_000;

/** Says why a task has failed at its last attempt. */
export type Problem = BackupState["problems"][number];

interface LoggedProblem {
  readonly problem: Problem;
  /** When a failure with this code was last logged, on the monotonic clock. */
  readonly loggedAt: number;
}

export class Tasks {
  /** The number of failed attempts of each task, since the construction. */
  readonly failures: Record<BackupTask, number> = {
    store: 0,
    log: 0,
    snapshot: 0,
    upkeep: 0,
    rehearsal: 0,
  };

  readonly #clock: Clock;
  readonly #log: Log;
  readonly #retries: Record<BackupTask, Retry>;
  readonly #runningAttempts = new Map<BackupTask, Promise<void>>();
  /**
   * The tasks that were forgotten while they ran. Their failure is not recorded, because no later
   * attempt would clear it.
   */
  readonly #abandonedTasks = new Set<BackupTask>();
  readonly #problems = new Map<BackupTask, LoggedProblem>();

  /** @param uploadMs the interval between uploads, with which all pauses scale */
  constructor({ clock, log }: { readonly clock: Clock; readonly log: Log }, uploadMs: number) {
    this.#clock = clock;
    this.#log = log;
    const slowRetry = (): Retry => new Retry(2 * uploadMs, 120 * uploadMs);
    this.#retries = {
      store: slowRetry(),
      // The upload of the log is retried quickly, so that it catches up soon after an outage.
      log: new Retry(uploadMs / 8, 5 * uploadMs),
      snapshot: slowRetry(),
      upkeep: slowRetry(),
      rehearsal: slowRetry(),
    };
  }

  get problems(): Problem[] {
    return [...this.#problems.values()].map(({ problem }) => problem);
  }

  isRunning(task: BackupTask): boolean {
    return this.#runningAttempts.has(task);
  }

  /**
   * Starts an attempt of a task, unless the task is running or pauses after a failure.
   *
   * @param work returns `unfinished` if it has neither failed nor succeeded. An earlier problem of
   *   the task then stays.
   */
  begin(task: BackupTask, work: () => Promise<"unfinished" | void>): void {
    if (!this.#mayAttempt(task)) return;
    this.#abandonedTasks.delete(task);
    const attempt = work()
      .then(
        (result) => {
          if (result !== "unfinished") this.#onSuccess(task);
        },
        (error: unknown) => {
          if (!this.#abandonedTasks.has(task)) this.#onFailure(task, error);
        },
      )
      .finally(() => this.#runningAttempts.delete(task));
    this.#runningAttempts.set(task, attempt);
  }

  /** Records an error as a failed attempt of a task, unless the task is running or pauses. */
  fail(task: BackupTask, error: unknown): void {
    if (this.#mayAttempt(task)) this.#onFailure(task, error);
  }

  /** Resolves when the running attempt of a task has ended, or at once if there is none. */
  async ended(task: BackupTask): Promise<void> {
    await this.#runningAttempts.get(task);
  }

  /**
   * Clears the problem and the pause of a task, for example because this member is no longer
   * responsible for it. A running attempt is not canceled, but its failure is ignored.
   */
  forget(task: BackupTask): void {
    if (this.isRunning(task)) this.#abandonedTasks.add(task);
    this.#problems.delete(task);
    this.#retries[task].succeeded();
  }

  #mayAttempt(task: BackupTask): boolean {
    return !this.isRunning(task) && this.#retries[task].isDue(this.#clock.now());
  }

  #onSuccess(task: BackupTask): void {
    if (this.#problems.has(task)) {
      this.#log.info("the backup works again", { task, failures: this.#retries[task].failures });
    }
    this.forget(task);
  }

  #onFailure(task: BackupTask, error: unknown): void {
    const wasCanceled = error instanceof BackupError && error.code === "BACKUP_STOPPED";
    if (wasCanceled) return;
    const now = this.#clock.now();
    const pauseMs = this.#retries[task].failed(now);
    this.failures[task]++;

    const problem = {
      ...problemOf(task, error),
      ...(error instanceof BackupRejection && { rejection: error.rejection }),
    };
    const previous = this.#problems.get(task);
    const wasJustLogged =
      previous?.problem.code === problem.code && now - previous.loggedAt < REPEATED_LOG_MS;
    this.#problems.set(task, { problem, loggedAt: wasJustLogged ? previous.loggedAt : now });
    if (wasJustLogged) return;

    const fields = { task, error: describeFailure(error), after: formatDuration(pauseMs) };
    if (problem.code === "BACKUP_UNREACHABLE") {
      this.#log.warn("the backup failed, it is tried again", fields);
    } else {
      this.#log.error("the backup failed, it is tried again", fields);
    }
  }
}

/** Describes an error as the problem of a task. An error without a code is blamed on the member. */
export function problemOf(task: BackupTask, error: unknown): Problem {
  if (error instanceof CodedError) return { task, code: String(error.code), reason: error.detail };
  return { task, code: "BACKUP_SOURCE_FAILED", reason: String(error) };
}
