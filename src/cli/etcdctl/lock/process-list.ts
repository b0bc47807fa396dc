/**
 * Lists the processes of this machine. On Linux, the list comes from `/proc`, because containers
 * often lack `ps`. On other systems, it comes from `ps`.
 */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";

export interface RunningProcess {
  readonly pid: number;
  /** The PID of the parent. */
  readonly parent: number;
  /** The ID of the process group. */
  readonly group: number;
}

/** Returns all processes, except zombies. */
export function runningProcesses(): RunningProcess[] {
  return parseProcesses(process.platform === "linux" ? linesOfProc() : linesOfPs());
}

/** Returns this process as `/proc` shows it. Returns undefined on a system without `/proc`. */
export function maybeOwnProcess(): RunningProcess | undefined {
  if (process.platform !== "linux") return undefined;
  return parseProcesses(lineOfProc("self"))[0];
}

/**
 * Whether the PIDs of `runningProcesses` are those that this process can signal. A PID namespace
 * without its own `/proc` shows the processes of the parent namespace, under other numbers.
 */
export function isProcessListUsable(): boolean {
  if (process.platform !== "linux") return true;
  return maybeOwnProcess()?.pid === process.pid;
}

/** Returns the environment of a process, as entries `NAME=VALUE`. It is empty if it cannot be read. */
export function environmentOf(pid: number): string[] {
  try {
    return readFileSync(`/proc/${pid}/environ`, "utf8").split("\0");
  } catch {
    // The process has just ended or belongs to another user, or this is not Linux.
    return [];
  }
}

/**
 * Parses lines that begin with a PID, a state, the parent's PID and the process group. Zombies are
 * left out, because they have ended, and only wait for their parent.
 */
function parseProcesses(lines: readonly string[]): RunningProcess[] {
  return lines.flatMap((line) => {
    const [pid, state, parent, group] = line.trim().split(/\s+/);
    if (state === undefined || state.startsWith("Z")) return [];
    return [{ pid: Number(pid), parent: Number(parent), group: Number(group) }];
  });
}

function linesOfProc(): string[] {
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .flatMap(lineOfProc);
}

/** Returns the line of one process for `parseProcesses`, or no line if the process has just ended. */
function lineOfProc(pid: string): string[] {
  try {
    // Remove the program's name, which stands in parentheses and may contain spaces.
    return [readFileSync(`/proc/${pid}/stat`, "latin1").replace(/\(.*\)/s, "")];
  } catch {
    return [];
  }
}

function linesOfPs(): string[] {
  const args = ["-A", "-o", "pid=", "-o", "state=", "-o", "ppid=", "-o", "pgid="];
  return spawnSync("/bin/ps", args, { encoding: "latin1" }).stdout.split("\n");
}
