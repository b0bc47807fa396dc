/**
 * Commands as processes that run until they exit, or until they have printed something and are
 * ended with a signal.
 */
import { spawn, type ChildProcess } from "node:child_process";

export interface CommandRun {
  readonly args: readonly string[];
  readonly input?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Matches the complete output of a command that does not exit on its own. */
  readonly until?: RegExp;
  /** Keeps standard input open after `input`. */
  readonly keepInputOpen?: boolean;
  /** Ends the command after `until` has matched; SIGKILL by default. */
  readonly signal?: NodeJS.Signals;
}

export interface CommandResult {
  readonly stdout: string;
  readonly stderr: string;
  readonly code: number | null;
}

/** Longer than any command takes on a busy machine. */
const WITHIN_MS = 120_000;

/** A command that is running. */
export class RunningCommand {
  readonly #child: ChildProcess;
  readonly #title: string;
  readonly #ended: Promise<number | null>;
  #hasEnded = false;
  #stdout = "";
  #stderr = "";
  #change: () => void = () => undefined;

  /**
   * @param command the program and its first arguments @param endpoints the default of
   *   `--endpoints`
   */
  constructor(command: readonly string[], endpoints: string, line: CommandRun) {
    const [file, ...first] = command as [string, ...string[]];
    this.#title = [...command, ...line.args].join(" ");
    const child = spawn(file, [...first, ...line.args], {
      env: { ...process.env, ETCDCTL_ENDPOINTS: endpoints, ...line.env },
      stdio: "pipe",
    });
    this.#child = child;
    child.stdout.on("data", (data: Buffer) => {
      this.#stdout += data.toString("latin1");
      this.#change();
    });
    child.stderr.on("data", (data: Buffer) => {
      this.#stderr += data.toString("latin1");
      this.#change();
    });
    child.stdin.on("error", () => undefined); // the command may exit before it has read its input
    this.#ended = new Promise((resolve) => {
      child.once("close", (status) => {
        this.#hasEnded = true;
        this.#change();
        resolve(status);
      });
    });
    for (const text of line.input ?? []) child.stdin.write(`${text}\n`);
    if (line.keepInputOpen !== true) child.stdin.end();
  }

  get stdout(): string {
    return this.#stdout;
  }

  get stderr(): string {
    return this.#stderr;
  }

  /**
   * Waits until an output stream matches the pattern or the command has exited. @throws after a
   * timeout
   */
  async printed(pattern: RegExp | undefined, where: "stdout" | "stderr" = "stdout"): Promise<void> {
    const deadline = Date.now() + WITHIN_MS;
    const isDone = (): boolean =>
      this.#hasEnded || (pattern !== undefined && pattern.test(this[where]));
    while (!isDone()) {
      await new Promise<void>((resolve, reject) => {
        const timer = setTimeout(() => {
          this.#child.kill("SIGKILL");
          reject(new Error(`${this.#title} printed only:\n${this.#stdout}${this.#stderr}`));
        }, deadline - Date.now());
        this.#change = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
  }

  /** Sends a signal to the command if it still runs, and returns its output. */
  async end(signal: NodeJS.Signals = "SIGKILL"): Promise<CommandResult> {
    if (!this.#hasEnded) this.#child.kill(signal);
    return this.ended();
  }

  /** Waits until the command exits. @throws after a timeout */
  async ended(): Promise<CommandResult> {
    await this.printed(undefined);
    const code = await this.#ended;
    return { stdout: this.#stdout, stderr: this.#stderr, code };
  }
}

/** Starts a command and waits for its output and its exit. */
export async function runCommand(
  command: readonly string[],
  endpoints: string,
  line: CommandRun,
): Promise<CommandResult> {
  const running = new RunningCommand(command, endpoints, line);
  await running.printed(line.until);
  return running.end(line.signal);
}
