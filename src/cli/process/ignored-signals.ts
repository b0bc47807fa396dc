/**
 * Ignores the signals that a Go program such as etcd or etcdctl would ignore.
 *
 * A Go program keeps ignoring what its parent process has set to be ignored: SIGHUP under `nohup`,
 * and SIGINT in a background job of a shell. Node restores the default action of every signal
 * before any code runs, so `nohup walnut` would end with its terminal. This file finds out what was
 * ignored in three ways:
 *
 * - The launcher of the package looks for traces of Node's reset (`inherited-signals.ts`), and
 *   passes its result in an environment variable.
 * - If there is no such result, the variable `_` is checked for `nohup`. bash and zsh set that
 *   variable to the program that they start.
 * - On Linux, standard input is always checked, too, which works even under `npx`. If standard
 *   input was a terminal, `nohup` has replaced it by a write-only `/dev/null`.
 */
import { readFileSync, readlinkSync } from "node:fs";
import { constants } from "node:os";
import { hasTraceOfIgnoredHangup, IGNORED_SIGNALS_VARIABLE } from "./inherited-signals.ts";

const O_ACCESS_MODE = 0o3;
const O_WRONLY = 0o1;

/** The signals that end a Node process by default, but have no effect on a Go program. */
const STRAY_SIGNALS = [
  "SIGUSR2",
  "SIGALRM",
  "SIGVTALRM",
  "SIGPROF",
  "SIGXCPU",
  "SIGIO",
  "SIGPWR",
] as const;

const NODE_OPTIONS = process.env["NODE_OPTIONS"] ?? "";

/** The signals whose inherited action this file can detect. */
type InheritedSignal = "SIGHUP" | "SIGINT";

const ignoredSignals = new Set<InheritedSignal>();

/** Whether the launcher has passed its result. The launcher of the single executable passes none. */
let hasLauncherResult = false;

/**
 * Ignores the signals that the parent process has set to be ignored. A command that listens for
 * SIGINT still receives it, as etcdctl's commands do.
 *
 * SIGUSR1 is always ignored, as by etcd and etcdctl. Node would open its debugger on a local port,
 * through which any user of this machine could run code in this process.
 */
export function keepIgnoredSignals(): void {
  if (process.platform !== "win32") process.on("SIGUSR1", () => undefined);

  const launcherResult = process.env[IGNORED_SIGNALS_VARIABLE];
  hasLauncherResult = launcherResult !== undefined;
  // Child processes must not inherit the result.
  delete process.env[IGNORED_SIGNALS_VARIABLE];

  const names = launcherResult?.split(" ") ?? (isStartedByNohup() ? ["HUP"] : []);
  if (names.includes("HUP") || hasInputOfNohup()) ignoreSignal("SIGHUP");
  if (names.includes("INT")) ignoreSignal("SIGINT");
}

/**
 * Looks for the trace of an ignored SIGHUP if the launcher has not, and then ignores that signal.
 * Call it before work that can last long. Reading the trace needs the native library, which the
 * single executable must first write to a file, so brief commands do without it.
 */
export function keepTracedHangup(): void {
  if (hasLauncherResult || isHangupIgnored()) return;
  if (hasTraceOfIgnoredHangup()) ignoreSignal("SIGHUP");
}

/** Whether this process ignores SIGHUP. Its child processes should then ignore it, too. */
export function isHangupIgnored(): boolean {
  return ignoredSignals.has("SIGHUP");
}

/**
 * Returns the signals of this system that would end Node, but not etcd. SIGPROF is left out while a
 * profiler of Node (`--cpu-prof`, `--prof`) takes its samples with that signal.
 */
export function straySignals(
  nodeOptions: readonly string[] = [...process.execArgv, NODE_OPTIONS],
): NodeJS.Signals[] {
  const isProfiled = nodeOptions.some((option) => /(?:^|\s)--(?:cpu-)?prof\b/.test(option));
  const signals = STRAY_SIGNALS.filter((signal) => signal in constants.signals);
  return isProfiled ? signals.filter((signal) => signal !== "SIGPROF") : signals;
}

/** Ignores the `straySignals`. A server calls it. */
export function ignoreStraySignals(): void {
  for (const signal of straySignals()) process.on(signal, () => undefined);
}

function ignoreSignal(signal: InheritedSignal): void {
  ignoredSignals.add(signal);
  process.on(signal, () => undefined);
}

function isStartedByNohup(): boolean {
  return /(?:^|\/)nohup$/.test(process.env["_"] ?? "");
}

/** Whether standard input is `/dev/null`, opened only for writing. */
function hasInputOfNohup(): boolean {
  if (process.platform !== "linux") return false;
  try {
    if (readlinkSync("/proc/self/fd/0") !== "/dev/null") return false;
    const descriptorInfo = readFileSync("/proc/self/fdinfo/0", "latin1");
    const octalFlags = /^flags:\s*([0-7]+)$/m.exec(descriptorInfo)?.[1] ?? "0";
    return (Number.parseInt(octalFlags, 8) & O_ACCESS_MODE) === O_WRONLY;
  } catch {
    // A sandbox may have no `/proc`.
    return false;
  }
}
