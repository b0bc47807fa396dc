/**
 * Finds out whether the parent process has set SIGHUP or SIGINT to be ignored. `ignored-signals.ts`
 * then ignores them again.
 *
 * - Node restores the default action of the ignored signals before any code runs, and does not
 *   touch the other signals. On Linux x64 that leaves a trace: the start of a program clears the
 *   flags of all actions, and the C library adds the flag `SA_RESTORER` to every action that it
 *   sets. So a signal with that flag was ignored.
 * - On other systems Node leaves no trace, so the result is a guess.
 * - Bun and Deno keep the actions of their parent, which Linux shows in `/proc`.
 */
import { readFileSync } from "node:fs";
import { isatty } from "node:tty";
import { cLibrary } from "../../base/platform/node/libc.ts";
import { IS_NODE } from "../../base/platform/node/runtime.ts";

/**
 * The variable that receives the result: `HUP` and `INT` for the ignored signals, separated by a
 * space. The result is a variable so that it survives the restart in `main/launcher/restart.ts`.
 */
export const IGNORED_SIGNALS_VARIABLE = "WALNUT_IGNORED_SIGNALS";

const SIGHUP = 1;
const SIGINT = 2;
const SIGQUIT = 3;
const SIGSYS = 31;

// The layout of `struct sigaction` in glibc and musl.
const ACTION_BYTES = 152;
const FLAGS_OFFSET = 136;
const SA_RESTORER = 0x0400_0000;

const NODE_LEAVES_TRACE = process.platform === "linux" && process.arch === "x64";

/**
 * Stores the names of the ignored signals in the variable, unless it is already set. The launcher
 * of the npm package calls it, before any listener for a signal is added.
 */
export function noteIgnoredSignals(): void {
  if (process.platform === "win32" || IGNORED_SIGNALS_VARIABLE in process.env) return;
  const names = maybeIgnoredSignals();
  if (names !== undefined) process.env[IGNORED_SIGNALS_VARIABLE] = names;
}

/**
 * Whether a trace proves that SIGHUP was ignored. The single executable relies only on such proof,
 * so it has no such function for SIGINT: the trace of SIGQUIT does not prove that SIGINT was
 * ignored.
 */
export function hasTraceOfIgnoredHangup(): boolean {
  return NODE_LEAVES_TRACE && maybeSignalsFromTrace()?.includes("HUP") === true;
}

/** Returns the value for the variable, or undefined if nothing is known. */
function maybeIgnoredSignals(): string | undefined {
  if (!IS_NODE) return maybeSignalsFromProc();
  if (NODE_LEAVES_TRACE) return maybeSignalsFromTrace();

  // `nohup` leaves none of the standard streams on the terminal. If the guess is wrong, the process
  // outlives its terminal, which is less harmful than ending it under `nohup`.
  const hasTerminal = [0, 1, 2].some((fd) => isatty(fd));
  return hasTerminal ? undefined : "HUP";
}

/** Reads the traces of Node's reset. Returns undefined if they are unreadable or mean nothing. */
function maybeSignalsFromTrace(): string | undefined {
  try {
    const sigaction = cLibrary().declare(
      "int sigaction(int signal, const void *action, void *old)",
    );
    const wasReset = (signal: number): boolean => {
      const action = Buffer.alloc(ACTION_BYTES);
      const result = sigaction(signal, null, action);
      return result === 0 && (action.readUInt32LE(FLAGS_OFFSET) & SA_RESTORER) !== 0;
    };

    // No parent ignores SIGSYS. If even that signal was reset, this Node resets all signals.
    if (wasReset(SIGSYS)) return undefined;
    // Node always sets the action of SIGINT. But a shell ignores SIGINT together with SIGQUIT.
    return signalNames({ hangup: wasReset(SIGHUP), interrupt: wasReset(SIGQUIT) });
  } catch {
    // The native package cannot be loaded.
    return undefined;
  }
}

/** Reads which signals this process ignores now. Returns undefined without Linux's `/proc`. */
function maybeSignalsFromProc(): string | undefined {
  try {
    const status = readFileSync("/proc/self/status", "latin1");
    const mask = BigInt(`0x${/^SigIgn:\s*(\w+)$/m.exec(status)![1]}`);
    const isIgnored = (signal: number): boolean => (mask & (1n << BigInt(signal - 1))) !== 0n;
    return signalNames({ hangup: isIgnored(SIGHUP), interrupt: isIgnored(SIGINT) });
  } catch {
    return undefined;
  }
}

function signalNames(isIgnored: { readonly hangup: boolean; readonly interrupt: boolean }): string {
  return `${isIgnored.hangup ? "HUP" : ""} ${isIgnored.interrupt ? "INT" : ""}`;
}
