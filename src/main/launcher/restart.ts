/**
 * Restarts Node with the flags that size the heap. V8 reads those flags only at its start, so the
 * process replaces itself with `execv`, which keeps its process ID.
 *
 * The flags cannot stand in the command's `#!` line. Package managers make their launchers for
 * Windows from that line, and BusyBox's `env` takes only one word.
 */
import { cLibrary } from "../../base/platform/node/libc.ts";
import { inheritedDescriptors } from "../../cli/process/inherited-descriptors.ts";
import { NODE_FLAGS, roleOf } from "../../cli/process/role.ts";

/**
 * The first arguments of the commands whose heap stays small. They are not restarted, because a
 * second start of Node would be a third of their time.
 */
const SMALL_COMMANDS = new Set([
  "--help",
  "-h",
  "--version",
  "--endpoints",
  "__complete",
  "completion",
  "help",
  "options",
  "version",
  "alarm",
  "auth",
  "compact",
  "compaction",
  "elect",
  "endpoint",
  "lease",
  "lock",
  "member",
  "move-leader",
  "put",
  "role",
  "status",
  "user",
]);

/**
 * The commands whose heap stays small in the default output format. They print any number of keys,
 * but keep the keys in memory only for the other formats.
 */
const SMALL_IN_DEFAULT_FORMAT = new Set(["del", "get", "txn"]);

const F_SETFD = 2;

/** How a process was started. */
export interface ProcessStart {
  /** The arguments after the program's name. */
  readonly args: readonly string[];
  /** Node's own flags on the command line. */
  readonly execArgv: readonly string[];
  /** The value of `NODE_OPTIONS`. */
  readonly nodeOptions: string;
}

/** Returns the flags to restart Node with, or none if the process is not to be restarted. */
export function missingFlags({ args, execArgv, nodeOptions }: ProcessStart): readonly string[] {
  // The process has already been restarted, or its user has chosen the flags.
  if (execArgv.length > 0) return [];
  // A debugger would lose the process.
  if (nodeOptions.includes("--inspect")) return [];
  // The original bytes of an argument that is not UTF-8 would be lost (`raw-text.ts`).
  if (args.some((arg) => arg.includes("\ufffd"))) return [];

  return hasSmallHeap(args) ? [] : NODE_FLAGS[roleOf(args)];
}

/**
 * Replaces the process with a Node that has the missing flags. It returns only if no flag is
 * missing, or if the process cannot be replaced: on Windows, without the native package, or with
 * the IPC channel of `child_process.fork`.
 */
export function restartWithFlags(): void {
  const { argv, argv0, execArgv, execPath, env } = process;
  const { NODE_OPTIONS: nodeOptions = "" } = env;
  const flags = missingFlags({ args: argv.slice(2), execArgv, nodeOptions });
  if (flags.length === 0) return;
  if (process.platform === "win32" || process.send !== undefined) return;

  try {
    // Node has marked the inherited descriptors close-on-exec, so clear that mark first.
    const { declare } = cLibrary();
    const fcntl = declare("int fcntl(int fd, int command, ...)");
    for (const fd of [0, 1, 2, ...inheritedDescriptors()]) fcntl(fd, F_SETFD, "int", 0);

    const execv = declare("int execv(const char *path, const char **argv)");
    execv(execPath, [argv0, ...flags, ...argv.slice(1), null]);
  } catch {
    // The command also works with Node's default heap sizes.
  }
}

function hasSmallHeap(args: readonly string[]): boolean {
  const firstArgument = args[0]?.split("=")[0] ?? "";
  if (SMALL_COMMANDS.has(firstArgument)) return true;

  const selectsFormat = args.some((arg) => /^(?:-w|--write-out)/.test(arg));
  return SMALL_IN_DEFAULT_FORMAT.has(firstArgument) && !selectsFormat;
}
