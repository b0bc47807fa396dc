/**
 * The program that `lock` runs, which must never run beside the next holder of the lock.
 *
 * - If the command gets SIGTERM, so do the job and its descendants, but not twice. They may take as
 *   long as they need, because the command holds the lock until all have ended.
 * - If the lock may be lost, they get SIGTERM, and SIGKILL after a grace period.
 * - If the command is killed, its guard does the same (`job-guard.ts`).
 */
import { setTimeout as pause } from "node:timers/promises";
import { type ChildFailure, startChild } from "../command-line/child-process.ts";
import { IS_FIRST_PROCESS, STOP_SIGNALS } from "../process/first-process.ts";
import { closeStandardInput } from "../hidden-input.ts";
import { JobGuard } from "./job-guard.ts";
import { ProcessTree } from "./process-tree.ts";
import { SignalWitness } from "./signal-witness.ts";

/** How often the processes of a job that was asked to stop are looked for. */
const STOP_POLL_MS = 100;

/**
 * Ctrl-C reaches the job through its process group, so SIGINT is not passed on. Process 1 is the
 * exception, because the signal that stops a container reaches no other process.
 */
const PASSED_SIGNALS: readonly NodeJS.Signals[] = IS_FIRST_PROCESS ? STOP_SIGNALS : ["SIGTERM"];

/** The system itself ends the children of process 1, and on Windows those of any Node program. */
const NEEDS_GUARD = !IS_FIRST_PROCESS && process.platform !== "win32";

export interface LockedJobOptions {
  /** The variables that the job gets in addition to those of the command. */
  readonly variables: Readonly<Record<string, string>>;
  /** One of those variables as `NAME=VALUE`, which no process outside the job has. */
  readonly mark: string | undefined;
  /** Is aborted when the lock may be lost. */
  readonly lost: AbortSignal;
  /** The time between SIGTERM and SIGKILL. */
  readonly graceMs: number;
  readonly warn: (text: string) => void;
}

/** Runs a job to its end. @returns undefined if it has succeeded */
export async function runLockedJob(
  words: readonly string[],
  options: LockedJobOptions,
): Promise<ChildFailure | undefined> {
  // After a prompt for a password, the command would go on reading the job's input.
  closeStandardInput();
  const warnOfGuard = (): void =>
    options.warn(
      "the guard process has ended, so the command would run on if this process were killed",
    );
  const guard = NEEDS_GUARD ? new JobGuard(warnOfGuard) : undefined;
  const witness = new SignalWitness();
  // The command may be killed before it can tell the guard the job's ID. The guard then finds the
  // job by its mark.
  guard?.instruct(ProcessTree.ofChildren([], options.mark), options.graceMs);
  try {
    const { pid, outcome } = startChild(words, options.variables, "inherit");
    if (pid === undefined) return await outcome;
    return await new LockedJob(
      ProcessTree.ofChildren([pid], options.mark),
      guard,
      witness,
      options,
    ).supervise(outcome);
  } finally {
    guard?.dismiss();
    witness.dismiss();
  }
}

class LockedJob {
  readonly #tree: ProcessTree;
  readonly #guard: JobGuard | undefined;
  readonly #witness: SignalWitness;
  readonly #options: LockedJobOptions;
  /** Each of these resolves when no process of the job is left. */
  readonly #endings: Promise<void>[] = [];

  constructor(
    tree: ProcessTree,
    guard: JobGuard | undefined,
    witness: SignalWitness,
    options: LockedJobOptions,
  ) {
    this.#tree = tree;
    this.#guard = guard;
    this.#witness = witness;
    this.#options = options;
  }

  /** Waits for the job. If it was told to end, this waits for its descendants, too. */
  async supervise(outcome: Promise<ChildFailure | undefined>): Promise<ChildFailure | undefined> {
    const { lost, graceMs } = this.#options;
    const onStop = (): void => void this.#endings.push(this.#stop());
    const onLoss = (): void => {
      this.#endings.push(this.#tree.end(graceMs));
      this.#instructGuard();
    };
    this.#instructGuard();
    for (const signal of PASSED_SIGNALS) process.on(signal, onStop);
    lost.addEventListener("abort", onLoss);
    try {
      const failure = await outcome;
      for (const ending of this.#endings) await ending;
      return failure;
    } finally {
      for (const signal of PASSED_SIGNALS) process.off(signal, onStop);
      lost.removeEventListener("abort", onLoss);
    }
  }

  async #stop(): Promise<void> {
    // This finds the descendants while their parents still live.
    this.#tree.signal(0);
    const isShared = await this.#witness.wasSignalShared();
    // A process that has made a group of its own may not have got a shared signal.
    let runningCount = this.#tree.signal("SIGTERM", isShared ? "other groups" : "all");
    while (runningCount > 0) {
      // The guard could not find a descendant whose parent has ended meanwhile.
      this.#instructGuard();
      await pause(STOP_POLL_MS);
      runningCount = this.#tree.signal(0);
    }
  }

  /** After a loss, the grace period is running already, so the guard must not grant another. */
  #instructGuard(): void {
    const { lost, graceMs } = this.#options;
    this.#guard?.instruct(this.#tree, lost.aborted ? 0 : graceMs);
  }
}
