/**
 * Finds out which signals the parent process ignores, for `ignored-signals.ts`. Node restores their default action before any code runs, but only
 * theirs. On Linux x64 that leaves a trace: the C library adds a flag to every action that it sets, and the start of a program clears all flags.
 * Elsewhere it is a guess.
 */
import { isatty } from "node:tty";
import { cLibrary } from "../../base/platform/node/libc.js";

/** The result, which also outlasts `restart.ts`. */
const VARIABLE = "WALNUT_IGNORED_SIGNALS";

const SIGHUP = 1;
const SIGQUIT = 3;
/** No parent ignores it. */
const SIGSYS = 31;

// `struct sigaction` of glibc and musl.
const ACTION_BYTES = 152;
const FLAGS_OFFSET = 136;
const SA_RESTORER = 0x0400_0000;

/** Call it before any listener for a signal is added. */
export function noteIgnoredSignals(): void {
  if (process.platform === "win32" || VARIABLE in process.env) return;
  // Without a trace: `nohup` leaves no stream on the terminal, and to outlive one's terminal unasked is the lesser harm.
  process.env[VARIABLE] = maybeTracedSignals() ?? ([0, 1, 2].some((fd) => isatty(fd)) ? "" : "HUP");
}

/** The names of the ignored signals; undefined where no trace can be read. */
function maybeTracedSignals(): string | undefined {
  if (process.platform !== "linux" || process.arch !== "x64") return undefined;
  try {
    const sigaction = cLibrary().declare("int sigaction(int signal, const void *action, void *old)");
    const wasSet = (signal: number): boolean => {
      const action = Buffer.alloc(ACTION_BYTES);
      return sigaction(signal, null, action) === 0 && (action.readUInt32LE(FLAGS_OFFSET) & SA_RESTORER) !== 0;
    };
    if (wasSet(SIGSYS)) return undefined; // this Node sets all actions
    // Node always sets that of SIGINT. A shell ignores it together with SIGQUIT.
    return `${wasSet(SIGHUP) ? "HUP" : ""} ${wasSet(SIGQUIT) ? "INT" : ""}`;
  } catch {
    return undefined; // the native package cannot be loaded
  }
}
