/**
 * The role of a process, and the settings of V8 and Node for each role. A process either is a
 * server or runs a command. The two roles use different parts of the same files, and different
 * flags of V8, so each has its own cache of compiled code.
 */
import { createRequire } from "node:module";
import { setFlagsFromString } from "node:v8";

export const ROLES = ["server", "commands"] as const;
export type Role = (typeof ROLES)[number];

/**
 * The flags that V8 reads only at its start, and that `main/launcher/restart.ts` therefore passes
 * on the command line. They limit each half of the heap's young generation to 8 MB. With more, a
 * server would be no faster, and a command would take up to 100 MB more memory.
 */
export const NODE_FLAGS: Readonly<Record<Role, readonly string[]>> = {
  server: ["--max-semi-space-size=8"],
  commands: ["--max-semi-space-size=8"],
};

/**
 * Lets the heap grow further between two full collections. Buffers count towards its growth, so
 * V8's default limit causes many full collections.
 */
const HEAP_FLAGS = ["--heap-growing-percent=200"];

/**
 * Starts V8's fast optimizing compiler, Maglev, earlier, and its slow compiler, TurboFan, later.
 * With its default thresholds and a few dozen writes a second, V8 would start Maglev too late, and
 * would run TurboFan before its cost pays off.
 *
 * The thresholds must not be lower still, and Maglev must have only one thread. Otherwise compiling
 * takes most of a small CPU limit, and the first writes wait for a second.
 */
const COMPILER_FLAGS = [
  "--invocation-count-for-maglev=150",
  "--minimum-invocations-after-ic-update=100",
  "--concurrent-maglev-max-threads=1",
  "--invocation-count-for-turbofan=15000",
];

/**
 * Makes V8 keep the shapes of objects. By default, V8 forgets the shape of a class soon after its
 * last instance has died, and throws away all code that was compiled for that shape. Cursors,
 * encoders and scans live only during a request, so a member would compile their code again after
 * every few full collections.
 */
const SHAPE_FLAGS = ["--retain-maps-for-n-gc=1000000"];

/**
 * The size of a server's thread pool. Node's default of 4 is too few for a disk that hangs: a
 * commit of `db` alone makes 4 writes at a time. Writes to the WAL, which may be on another disk,
 * DNS lookups and password hashes would all wait behind them.
 */
export const POOL_THREADS = 12;

/**
 * The built-in modules that every server needs. They are loaded before V8's flags change, because
 * afterwards Node would compile them instead of using its own cache, which takes 30 ms.
 *
 * None of them may use a standard stream, as `assert` does (`standard-streams.ts`).
 */
const SERVER_BUILTINS = [
  "cluster",
  "crypto",
  "dns",
  "fs/promises",
  "net",
  "os",
  "perf_hooks",
  "worker_threads",
];
const TLS_BUILTINS = ["https", "tls"];

/** Guesses the role from the arguments: a server's arguments are empty or begin with a flag. */
export function roleOf([firstArgument = "-"]: readonly string[]): Role {
  return firstArgument.startsWith("-") ? "server" : "commands";
}

/**
 * Sets the flags of V8 and the size of the thread pool for a server. A command keeps the defaults.
 * Call it before any code is loaded, because compiled code is valid only for the flags that it was
 * compiled with.
 */
export function setFlagsOf(role: Role): void {
  if (role !== "server") return;

  const load = createRequire(process.execPath);
  const usesTls = process.argv.some((argument) => argument.includes("https://"));
  const builtins = usesTls ? [...SERVER_BUILTINS, ...TLS_BUILTINS] : SERVER_BUILTINS;
  for (const name of builtins) load(`node:${name}`);

  // These flags are not passed on the command line, where a flag that a later Node lacks would
  // prevent the start.
  for (const flag of [...HEAP_FLAGS, ...COMPILER_FLAGS, ...SHAPE_FLAGS]) setFlagsFromString(flag);

  // Node reads this variable when the pool is first used.
  process.env["UV_THREADPOOL_SIZE"] ??= String(POOL_THREADS);
}
