/**
 * Finds a process with all its descendants, so that `lock` can end a job.
 *
 * A process group for the job would be simpler. But the job would then miss Ctrl-C, and would
 * outlive a signal to the group of its caller. So the tree is rebuilt from the system's list of
 * processes before each signal.
 */
import { spawnSync } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import {
  environmentOf,
  isProcessListUsable,
  maybeOwnProcess,
  type RunningProcess,
  runningProcesses,
} from "./process-list.ts";

/** The interval between checks whether a tree that is being ended still has processes. */
const ENDING_POLL_MS = 25;

/** What another process needs to know in order to find a tree. */
export interface TreeDescription {
  /** The processes that are known to belong to the tree. */
  readonly pids: readonly number[];
  /** The process group in which the tree's root has started. It is known only on Linux. */
  readonly group: number | undefined;
  /** An environment entry `NAME=VALUE` that only the tree's root and its descendants have. */
  readonly marker: string | undefined;
}

export class ProcessTree {
  /**
   * The processes that the last search has found. They are remembered, because a process that
   * outlives its parent can no longer be traced to the root.
   */
  #knownPids: ReadonlySet<number>;
  readonly #group: number | undefined;
  readonly #marker: string | undefined;

  constructor({ pids, group, marker }: TreeDescription) {
    this.#knownPids = new Set(pids);
    this.#group = group;
    this.#marker = marker;
  }

  /**
   * Returns the tree whose roots are these children of this process. The marker works only on
   * Linux.
   */
  static ofChildren(pids: readonly number[], marker: string | undefined): ProcessTree {
    return new ProcessTree({ pids, group: maybeOwnProcess()?.group, marker });
  }

  describe(): TreeDescription {
    return { pids: [...this.#knownPids], group: this.#group, marker: this.#marker };
  }

  /** Whether a process is in the process group in which the tree's root has started. */
  isInOriginalGroup({ group }: RunningProcess): boolean {
    return group === this.#group;
  }

  /** Sends SIGTERM, and SIGKILL after the grace period. Resolves when no process is left. */
  async end(graceMs: number): Promise<void> {
    const killAt = performance.now() + graceMs;
    let runningCount = this.signal("SIGTERM");
    while (runningCount > 0) {
      await pause(ENDING_POLL_MS);
      const isInGracePeriod = performance.now() + ENDING_POLL_MS < killAt;
      runningCount = this.signal(isInGracePeriod ? 0 : "SIGKILL");
    }
  }

  /**
   * Searches for the processes of the tree, and sends a signal to each. As with `kill`, the signal
   * 0 only checks that a process exists. Returns the number of processes that were reached.
   *
   * @param isReceiver selects the processes that get the signal. The others are only counted.
   */
  signal(
    signal: "SIGTERM" | "SIGKILL" | 0,
    isReceiver: (running: RunningProcess) => boolean = () => true,
  ): number {
    if (process.platform === "win32") return this.#endOnWindows();
    const processes = isProcessListUsable() ? runningProcesses() : this.#knownProcesses();
    this.#knownPids = this.#findPids(processes);

    let reachedCount = 0;
    for (const running of processes) {
      if (!this.#knownPids.has(running.pid)) continue;
      const wasReached = sendSignal(running.pid, isReceiver(running) ? signal : 0);
      if (wasReached) reachedCount++;
    }
    return reachedCount;
  }

  /** Returns the PIDs of the known and the marked processes, and of all their descendants. */
  #findPids(processes: readonly RunningProcess[]): Set<number> {
    const roots = processes.filter(
      (running) => this.#knownPids.has(running.pid) || this.#hasMarker(running),
    );
    const pids = new Set(roots.map(({ pid }) => pid));
    // The loop also visits the PIDs that it adds, and so finds descendants of any depth.
    for (const parentPid of pids) {
      for (const { pid, parent } of processes) {
        if (parent === parentPid) pids.add(pid);
      }
    }
    return pids;
  }

  /**
   * Recognizes a process of the job whose parent ended before any search saw it. A process that has
   * left the process group does not count: it is a daemon, which is meant to outlive the job.
   */
  #hasMarker({ pid, group }: RunningProcess): boolean {
    if (group !== this.#group || this.#marker === undefined) return false;
    return environmentOf(pid).includes(this.#marker);
  }

  /**
   * Stands in for the system's list of processes where that is not usable. No descendants are found
   * then.
   */
  #knownProcesses(): RunningProcess[] {
    return [...this.#knownPids].map((pid) => ({
      pid,
      parent: process.pid,
      group: this.#group ?? 0,
    }));
  }

  /** Kills the tree at once, whatever the signal, because Windows cannot ask a process to stop. */
  #endOnWindows(): 0 {
    for (const pid of this.#knownPids) spawnSync("taskkill", ["/T", "/F", "/PID", String(pid)]);
    this.#knownPids = new Set();
    return 0;
  }
}

/** Returns whether the signal has reached the process. */
function sendSignal(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    // The process has just ended, or belongs to another user.
    return false;
  }
}
