/**
 * Ends the job of `walnut lock` if that process itself is killed.
 *
 * A killed `lock` no longer renews its lease, so the next holder will begin, and the job must have
 * ended by then. Only another process can see to that. This _guard_ is a second `walnut` process,
 * which reads a pipe from `lock`. Each line in the pipe describes the job, and replaces the line
 * before it. When `lock` ends normally, it kills its guard. So if the guard sees the end of the
 * pipe, `lock` has died.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { isSingleExecutable } from "../../../base/platform/node/own-files.ts";
import { GUARD_ARGUMENTS } from "./guard-arguments.ts";
import { ProcessTree, type TreeDescription } from "./process-tree.ts";

/** One line in the pipe, as JSON. It says which processes the guard must end. */
interface GuardInstruction {
  readonly tree: TreeDescription;
  /** The time between SIGTERM and SIGKILL. */
  readonly graceMs: number;
}

/** The guard as `lock` sees it: the child process, and the writing end of its pipe. */
export class JobGuard {
  readonly #process: ChildProcess;
  #isDismissed = false;

  /**
   * Starts the guard.
   *
   * @param onFailure is called if the guard cannot start, or ends before it is dismissed
   */
  constructor(onFailure: () => void) {
    const script = isSingleExecutable() ? [] : [process.argv[1]!];
    // In a session of its own, the guard gets no signal that is meant for the process group of
    // `lock`.
    this.#process = spawn(process.execPath, [...script, ...GUARD_ARGUMENTS], {
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
    });
    // These errors are followed by the event `close`, which reports the failure.
    this.#process.on("error", () => undefined);
    this.#process.stdin?.on("error", () => undefined);
    this.#process.once("close", () => {
      if (!this.#isDismissed) onFailure();
    });
  }

  /** Tells the guard which processes to end, and how much time they may take. */
  instruct(tree: ProcessTree, graceMs: number): void {
    const instruction: GuardInstruction = { tree: tree.describe(), graceMs };
    this.#process.stdin?.write(`${JSON.stringify(instruction)}\n`);
  }

  /** Kills the guard, so that it does not take the end of `lock` for a crash. */
  dismiss(): void {
    this.#isDismissed = true;
    this.#process.kill("SIGKILL");
  }
}

/** The main function of the guard's process. It blocks until the pipe ends, and then ends the job. */
export async function runGuard(): Promise<void> {
  // The guard must survive somebody who stops `walnut` by its name, or with all its descendants.
  process.title = "lock-guard";
  process.on("SIGTERM", () => undefined);

  // The text after the last line end is empty, or was cut off by the kill.
  const lastLine = readFileSync(0, "utf8").split("\n").at(-2);
  if (lastLine === undefined) return;
  const { tree, graceMs } = JSON.parse(lastLine) as GuardInstruction;
  await new ProcessTree(tree).end(graceMs);
}
