/**
 * Runs the job of `walnut lock`, which must never run at the same time as the next holder of the
 * lock.
 *
 * - If `lock` gets SIGTERM, it passes the signal to the job alone, which knows best how to stop its
 *   workers. Those that outlive the job have nobody else to stop them, so they get the signal then.
 *   All may take as long as they need, because `lock` holds the lock until they have ended.
 * - If the lock may be lost, the job and its descendants get SIGTERM, and SIGKILL after a grace
 *   period.
 * - If `lock` is killed, its guard sends those two signals (`job-guard.ts`).
 */
import { setTimeout as pause } from "node:timers/promises";
import { type ChildFailure, startChild } from "../../io/child-process.ts";
import { IS_FIRST_PROCESS, STOP_SIGNALS } from "../../process/first-process.ts";
import { closeStandardInput } from "../../io/hidden-input.ts";
import { JobGuard } from "./job-guard.ts";
import type { RunningProcess } from "./process-list.ts";
import { ProcessTree } from "./process-tree.ts";
import { SignalWitness } from "./signal-witness.ts";

/** The interval between checks whether a job that was asked to stop still has processes. */
const STOP_POLL_MS = 100;

/**
 * The signals that make `lock` send SIGTERM to the job. Ctrl-C reaches the job through its process
 * group, so SIGINT is not among them. Process 1 is the exception, because the signal that stops a
 * container reaches no other process.
 */
const PASSED_SIGNALS: readonly NodeJS.Signals[] = IS_FIRST_PROCESS ? STOP_SIGNALS : ["SIGTERM"];

/**
 * No guard is needed where the operating system ends the children of a dead process. It does that
 * for process 1, and on Windows for any Node program.
 */
const NEEDS_GUARD = !IS_FIRST_PROCESS && process.platform !== "win32";

export interface LockedJobOptions {
  /** The environment variables that the job gets in addition to those of this process. */
  readonly variables: Readonly<Record<string, string>>;
  /**
   * One of these variables as `NAME=VALUE`, which no process outside the job has. It identifies
   * processes of the job whose parent has ended. Undefined if there is no such variable.
   */
  readonly marker: string | undefined;
  /** Is aborted when the lock may be lost. */
  readonly lockLost: AbortSignal;
  /** The time between SIGTERM and SIGKILL. */
  readonly graceMs: number;
  /** Prints a warning for the user. */
  readonly warn: (text: string) => void;
}

/** Runs a job to its end. Returns how the job has failed, or undefined if it has succeeded. */
export async function runLockedJob(
  words: readonly string[],
  options: LockedJobOptions,
): Promise<ChildFailure | undefined> {
  // After a prompt for a password, this process would go on reading the job's input.
  closeStandardInput();

  const warnOfGuard = (): void =>
    options.warn(
      "the guard process has ended, so the command would run on if this process were killed",
    );
  const guard = NEEDS_GUARD ? new JobGuard(warnOfGuard) : undefined;
  const witness = new SignalWitness();
  // This process may be killed before it can tell the guard the job's PID. The guard then finds the
  // job by its marker.
  guard?.instruct(ProcessTree.ofChildren([], options.marker), options.graceMs);

  try {
    const { pid, outcome } = startChild(words, options.variables, "inherit");
    if (pid === undefined) return await outcome;
    const tree = ProcessTree.ofChildren([pid], options.marker);
    return await new LockedJob(pid, tree, guard, witness, options).supervise(outcome);
  } finally {
    guard?.dismiss();
    witness.dismiss();
  }
}

/** A job that has started. It reacts to signals and to a loss of the lock. */
class LockedJob {
  readonly #pid: number;
  readonly #tree: ProcessTree;
  readonly #guard: JobGuard | undefined;
  readonly #witness: SignalWitness;
  readonly #options: LockedJobOptions;
  /**
   * One promise for each time that the job was told to end. Each resolves when no process of the
   * job is left.
   */
  readonly #endings: Promise<void>[] = [];
  /** Whether the job's own process has ended. Its descendants may still run. */
  #hasExited = false;

  constructor(
    pid: number,
    tree: ProcessTree,
    guard: JobGuard | undefined,
    witness: SignalWitness,
    options: LockedJobOptions,
  ) {
    this.#pid = pid;
    this.#tree = tree;
    this.#guard = guard;
    this.#witness = witness;
    this.#options = options;
  }

  /** Waits for the job. If it was told to end, this waits for its descendants, too. */
  async supervise(outcome: Promise<ChildFailure | undefined>): Promise<ChildFailure | undefined> {
    const { lockLost, graceMs } = this.#options;
    const onStop = (): void => {
      this.#endings.push(this.#stop());
    };
    const onLoss = (): void => {
      this.#endings.push(this.#tree.end(graceMs));
      this.#instructGuard();
    };

    this.#instructGuard();
    for (const signal of PASSED_SIGNALS) process.on(signal, onStop);
    lockLost.addEventListener("abort", onLoss);
    try {
      const failure = await outcome;
      this.#hasExited = true;
      for (const ending of this.#endings) await ending;
      return failure;
    } finally {
      for (const signal of PASSED_SIGNALS) process.off(signal, onStop);
      lockLost.removeEventListener("abort", onLoss);
    }
  }

  /** Passes a SIGTERM on to the job, and waits without a limit until all its processes have ended. */
  async #stop(): Promise<void> {
    // Record the descendants now, while their parents are still alive.
    this.#tree.signal(0);
    const isShared = await this.#witness.wasSignalShared();

    // A shared signal may have missed a process that has made a process group of its own.
    const lacksSignal = (running: RunningProcess): boolean =>
      !isShared || !this.#tree.isInOriginalGroup(running);

    this.#tree.signal("SIGTERM", (running) => running.pid === this.#pid && lacksSignal(running));
    while (!this.#hasExited) await this.#poll();

    let runningCount = this.#tree.signal("SIGTERM", lacksSignal);
    while (runningCount > 0) runningCount = await this.#poll();
  }

  /** Pauses, and then resolves to the number of the job's processes that still run. */
  async #poll(): Promise<number> {
    // Keep the guard up to date. By itself, it could not find a descendant whose parent has ended
    // meanwhile.
    this.#instructGuard();
    await pause(STOP_POLL_MS);
    return this.#tree.signal(0);
  }

  /**
   * Sends the known processes of the job to the guard. After a loss of the lock, the grace period
   * is already running, so the guard must not grant a second one.
   */
  #instructGuard(): void {
    const { lockLost, graceMs } = this.#options;
    this.#guard?.instruct(this.#tree, lockLost.aborted ? 0 : graceMs);
  }
}
