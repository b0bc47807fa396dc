/**
 * Starts the programs that `lock` and `watch` run. Their failures are reported with the messages of
 * Go's `os/exec`, as etcdctl prints them.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { isatty } from "node:tty";
import { isHangupIgnored } from "../process/ignored-signals.ts";
import { type JobInput, stdioOfJob } from "../process/job-descriptors.ts";

/** How a program has failed. */
export interface ChildFailure {
  /** The error message in Go's words, such as `exit status 3`. */
  readonly message: string;
  /** The program's exit code. It is 1 if the program did not start, and 255 after a signal. */
  readonly exitCode: number;
}

export interface StartedChild {
  /** The process ID. It is undefined if the program could not be started. */
  readonly pid: number | undefined;
  /** Resolves when the program has ended: to undefined if it has succeeded. It never rejects. */
  readonly outcome: Promise<ChildFailure | undefined>;
}

/** The exit code after a signal has ended the program. etcdctl calls `os.Exit(-1)` in that case. */
const EXIT_BY_SIGNAL = 255;

/** Node does not start a batch file on Windows, because `cmd` would interpret its arguments. */
const BATCH_FILE_ADVICE = "put `cmd /c` before a batch file, such as npm";

const GO_SIGNAL_NAMES: Readonly<Record<string, string>> = {
  SIGHUP: "hangup",
  SIGINT: "interrupt",
  SIGQUIT: "quit",
  SIGABRT: "aborted",
  SIGKILL: "killed",
  SIGSEGV: "segmentation fault",
  SIGPIPE: "broken pipe",
  SIGALRM: "alarm clock",
  SIGTERM: "terminated",
};

/**
 * Starts a program.
 *
 * @param words the program and its arguments
 * @param variables the environment variables that it gets in addition to those of this process
 */
export function startChild(
  words: readonly string[],
  variables: Readonly<Record<string, string>>,
  input: JobInput,
): StartedChild {
  const wrapper = isHangupIgnored() ? hangupIgnoringWrapper() : [];
  const [program, ...args] = [...wrapper, ...words] as [string, ...string[]];

  const isBatchFile = process.platform === "win32" && /\.(?:bat|cmd)$/i.test(program);
  if (isBatchFile) {
    const message = `exec: ${JSON.stringify(program)}: ${BATCH_FILE_ADVICE}`;
    return { pid: undefined, outcome: Promise.resolve({ message, exitCode: 1 }) };
  }

  const child = spawn(program, args, {
    stdio: stdioOfJob(input),
    env: { ...process.env, ...variables },
  });
  return { pid: child.pid, outcome: outcomeOf(program, child) };
}

/**
 * Returns the words to put before a program so that it ignores SIGHUP. Node itself starts a child
 * with the default action of every signal.
 *
 * `nohup` is preferred, because Debian's shell drops variables with names such as `app.profile`. A
 * shell is used outside Linux, and where `nohup` would redirect the output away from a terminal.
 */
function hangupIgnoringWrapper(): string[] {
  const isNohupHarmless = process.platform === "linux" && !isatty(1) && !isatty(2);
  return isNohupHarmless ? ["nohup"] : ["sh", "-c", 'trap "" HUP; exec "$@"', "sh"];
}

function outcomeOf(program: string, child: ChildProcess): Promise<ChildFailure | undefined> {
  const { promise, resolve } = Promise.withResolvers<ChildFailure | undefined>();
  child.once("error", (error: NodeJS.ErrnoException) => {
    resolve({ message: describeStartError(program, error), exitCode: 1 });
  });
  child.once("close", (exitCode, signal) => resolve(maybeExitFailure(exitCode, signal)));
  return promise;
}

function maybeExitFailure(
  exitCode: number | null,
  signal: NodeJS.Signals | null,
): ChildFailure | undefined {
  if (exitCode === 0) return undefined;
  if (exitCode !== null) return { message: `exit status ${exitCode}`, exitCode };
  return { message: `signal: ${GO_SIGNAL_NAMES[signal!] ?? signal}`, exitCode: EXIT_BY_SIGNAL };
}

function describeStartError(program: string, { code, message }: NodeJS.ErrnoException): string {
  const notFound = `exec: ${JSON.stringify(program)}: executable file not found`;
  if (process.platform === "win32" && code === "ENOENT") {
    return `${notFound} in %PATH%; ${BATCH_FILE_ADVICE}`;
  }

  // Only a name without a slash is searched for in the path.
  if (!program.includes("/")) return code === "ENOENT" ? `${notFound} in $PATH` : message;

  if (code === "ENOENT") return `fork/exec ${program}: no such file or directory`;
  if (code === "EACCES") return `fork/exec ${program}: permission denied`;
  return `fork/exec ${program}: ${message}`;
}
