/** Finds a running etcd, and reads from Linux's `/proc` how it was started and which files it sees. */
import { readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { uptime } from "node:os";
import { basename, resolve } from "node:path";
import { CommandFailure, ExitCode } from "../../../cli/io/failure.ts";
import { maybeRead } from "../../../base/platform/node/maybe-read.ts";

/** Linux counts both the start of a process and the uptime in ticks of this length. */
const TICK_MS = 10;

/** A running etcd. Its paths are as it sees them itself, which may be inside a container. */
export interface EtcdProcess {
  readonly pid: number;
  readonly parentPid: number;
  readonly uid: number;
  /** The path of its executable. */
  readonly program: string;
  /** Its arguments, without the name of the program. */
  readonly args: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  readonly workingDirectory: string;
  /** When it was started, in milliseconds since 1970, rounded up. */
  readonly startedAt: number;
}

/** The flags that choose among several processes. */
export interface ProcessFlags {
  readonly unit?: string;
  readonly pid?: number;
}

/**
 * Returns the process with the given ID, or else the only process named etcd on this machine or in
 * the given unit.
 *
 * @throws CommandFailure unless the flags select exactly one process that this user may read
 */
export function findEtcd({ pid, unit }: ProcessFlags): EtcdProcess {
  if (process.platform !== "linux") {
    fail("check switch reads the process of etcd from /proc, which only Linux has");
  }
  if (pid !== undefined) return readProcess(pid);

  const service = unit?.replace(/(\.service)?$/, ".service");
  const pids = readdirSync("/proc")
    .map(Number)
    .filter((candidate) => candidate > 0 && isEtcd(candidate))
    .filter((candidate) => service === undefined || maybeUnitOf(candidate) === service);
  if (pids.length > 1) {
    fail(`several processes are named etcd (${pids.join(", ")}): choose one with --pid or --unit`);
  }
  if (pids.length === 0) {
    const scope = service === undefined ? "on this machine" : `in ${service}`;
    fail(
      `no process named etcd runs ${scope}: run this command beside a running etcd, or name it with --pid. After the switch, use \`walnut doctor --endpoints\``,
    );
  }
  return readProcess(pids[0]!);
}

/**
 * Whether a process and all its threads are named etcd.
 *
 * Walnut, including this command, also has that name if it was started through a link. But unlike a
 * Go program, it has threads with other names.
 */
function isEtcd(pid: number): boolean {
  if (maybeRead(`/proc/${pid}/comm`) !== "etcd\n") return false;
  try {
    const threadNames = readdirSync(`/proc/${pid}/task`).flatMap(
      (id) => maybeRead(`/proc/${pid}/task/${id}/comm`) ?? [],
    );
    return threadNames.every((name) => name === "etcd\n");
  } catch {
    // The process has ended meanwhile.
    return false;
  }
}

/** Returns the name of the systemd service in whose control group a process is. */
export function maybeUnitOf(pid: number): string | undefined {
  const cgroups = maybeRead(`/proc/${pid}/cgroup`) ?? "";
  return /\/([^/\n]+\.service)$/m.exec(cgroups)?.[1];
}

/**
 * Converts a path of etcd to a path at which this process finds the same file. If etcd sees other
 * files, as in a container, the result goes through `/proc`.
 */
export function pathOutside({ pid, workingDirectory }: EtcdProcess, path: string): string {
  const inside = resolve(workingDirectory, path);
  const throughProc = `/proc/${pid}/root${inside}`;
  return maybeFileId(inside) === maybeFileId(throughProc) ? inside : throughProc;
}

/** Maps the base name of each file that a process has open to its descriptor's path in `/proc`. */
export function openFiles(pid: number): Map<string, string> {
  const files = new Map<string, string>();
  for (const descriptor of readdirSync(`/proc/${pid}/fd`)) {
    const path = `/proc/${pid}/fd/${descriptor}`;
    try {
      files.set(basename(readlinkSync(path)), path);
    } catch {
      // The file was closed meanwhile.
    }
  }
  return files;
}

/**
 * Returns the device and the inode of a file, which are equal for all paths of that file. Returns
 * undefined if the path leads to no file that this process can examine.
 */
export function maybeFileId(path: string): string | undefined {
  try {
    const { dev, ino } = statSync(path, { bigint: true });
    return `${dev}:${ino}`;
  } catch {
    return undefined;
  }
}

/**
 * Returns the first number in the line `NAME: …` of a file such as `/proc/meminfo`, or NaN if there
 * is no such line.
 *
 * @param file the path below `/proc`
 */
export function procNumber(file: string, name: string): number {
  const text = maybeRead(`/proc/${file}`) ?? "";
  return Number(new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(text)?.[1]);
}

/** Parses texts of the form `NAME=VALUE` into a record. */
export function assignmentsIn(texts: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    texts.map((text) => [text.replace(/=.*/s, ""), text.slice(text.indexOf("=") + 1)]),
  );
}

function readProcess(pid: number): EtcdProcess {
  const readList = (name: string): string[] =>
    readFileSync(`/proc/${pid}/${name}`, "utf8").split("\0").slice(0, -1);
  const readLink = (name: string): string =>
    readlinkSync(`/proc/${pid}/${name}`).replace(/ \(deleted\)$/, "");
  try {
    return {
      pid,
      parentPid: procNumber(`${pid}/status`, "PPid"),
      uid: procNumber(`${pid}/status`, "Uid"),
      program: readLink("exe"),
      args: readList("cmdline").slice(1),
      environment: assignmentsIn(readList("environ")),
      workingDirectory: readLink("cwd"),
      startedAt: startTimeOf(pid),
    };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ESRCH") {
      fail(`there is no process ${pid}: \`pgrep -x etcd\` lists those of etcd`);
    }
    return fail(`process ${pid} cannot be read (${code}): run this command with sudo`);
  }
}

function startTimeOf(pid: number): number {
  // The second field of `stat` is the name in parentheses, which may contain spaces. The start is
  // the 22nd field, and counts the ticks since the boot.
  const fieldsAfterName = readFileSync(`/proc/${pid}/stat`, "utf8").replace(/.*\) /s, "");
  const startTicks = Number(fieldsAfterName.split(" ")[19]);

  // Two ticks are added, since both the start and the uptime are only exact to one tick.
  return (startTicks + 2) * TICK_MS - uptime() * 1000 + Date.now();
}

/** Ends the command with an error message and exit code 1. */
export function fail(sentence: string): never {
  throw new CommandFailure(ExitCode.error, sentence);
}
