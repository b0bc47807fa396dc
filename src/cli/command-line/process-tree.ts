/**
 * A process with all its descendants, so that `lock` can end a job. The job has no process group of its own, because it would then miss Ctrl-C, and
 * outlive a signal to the group of its caller.
 */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";

interface Running {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
}

export class ProcessTree {
  /** Those found so far. They are remembered, since a process loses its place in the tree when its parent ends. */
  #members: ReadonlySet<number>;
  readonly #mark: string | undefined;

  /** @param mark an entry `NAME=VALUE` that only the root has brought into the environment */
  constructor(root: number, mark?: string) {
    this.#members = new Set([root]);
    this.#mark = mark;
  }

  /** Sends a signal to each process, or with 0 only looks for them. @returns how many it has reached */
  signal(signal: "SIGTERM" | "SIGKILL" | 0): number {
    if (process.platform === "win32") return this.#endOnWindows();
    const running = runningProcesses();
    const ownGroup = running.find(({ pid }) => pid === process.pid)?.group;
    // The mark finds those whose parent had ended before. A daemon has left the group, and is meant to outlive the job.
    const isMember = ({ pid, group }: Running): boolean =>
      this.#members.has(pid) ||
      (group === ownGroup && this.#mark !== undefined && environmentOf(pid).includes(this.#mark));
    const members = new Set(running.filter(isMember).map(({ pid }) => pid));
    for (const member of members) {
      for (const { pid, parent } of running) if (parent === member) members.add(pid);
    }
    this.#members = members;
    return [...members].filter((pid) => send(pid, signal)).length;
  }

  /** Windows has no gentle way. */
  #endOnWindows(): 0 {
    for (const pid of this.#members) spawnSync("taskkill", ["/T", "/F", "/PID", String(pid)]);
    this.#members = new Set();
    return 0;
  }
}

function send(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false; // it has just ended, or belongs to another user
  }
}

function environmentOf(pid: number): string[] {
  try {
    return readFileSync(`/proc/${pid}/environ`, "utf8").split("\0");
  } catch {
    return []; // it has just ended or belongs to another user, or this is not Linux
  }
}

/** Without those that have ended, and only wait for their parent. */
function runningProcesses(): Running[] {
  return (process.platform === "linux" ? linesOfProc() : linesOfPs()).flatMap((line) => {
    const [pid, state, parent, group] = line.trim().split(/\s+/);
    return state === undefined || state.startsWith("Z")
      ? []
      : [{ pid: Number(pid), parent: Number(parent), group: Number(group) }];
  });
}

/** For each process, a line that begins with its ID, its state, its parent and its group. Containers often lack `ps`. */
function linesOfProc(): string[] {
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .flatMap((pid) => {
      try {
        return readFileSync(`/proc/${pid}/stat`, "latin1").replace(/\(.*\)/s, ""); // the name may contain spaces
      } catch {
        return []; // it has just ended
      }
    });
}

function linesOfPs(): string[] {
  return spawnSync("/bin/ps", ["-A", "-o", "pid=", "-o", "state=", "-o", "ppid=", "-o", "pgid="], {
    encoding: "latin1",
  }).stdout.split("\n");
}
