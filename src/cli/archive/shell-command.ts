/** Runs the command that carries a file to or from its place, with PostgreSQL's placeholders. */
import { type ChildProcess, spawn } from "node:child_process";
import { invariant } from "../../base/errors.js";

/** Shown of the command's output when it fails. */
const OUTPUT_CHARS_MAX = 500;

/** A file in the archive's folder or one below, which is the same word inside and outside of quotes, and no flag. */
const PLAIN_PATH = /^(?:\w+\/)?\w[\w.-]*$/;

/**
 * Replaces `%p`, `%f` and `%%`. Nothing is quoted, because the command may have quotes of its own around them, or pass them to another shell. So
 * only the archive's own names are allowed.
 */
function fillIn(command: string, path: string, name: string): string {
  for (const word of [path, name]) invariant(PLAIN_PATH.test(word), `${JSON.stringify(word)} is no file of an archive`);
  return command.replace(/%([pf%])/g, (_all, what: string) => ({ p: path, f: name })[what] ?? "%");
}

/** Runs commands one at a time. */
export class ShellCommand {
  readonly #command: string;
  readonly #folder: string;
  #child: ChildProcess | undefined;
  #isStopped = false;

  /** @param folder the archive's folder, in which the command runs */
  constructor(command: string, folder: string) {
    this.#command = command;
    this.#folder = folder;
  }

  /** Runs the command for a file. Rejects with its exit code and the end of its output when it fails. */
  run(path: string, name: string): Promise<void> {
    const command = fillIn(this.#command, path, name);
    if (this.#isStopped) return Promise.reject(new Error(`\`${command}\`: not run, the time to stop is over`));
    const child = spawn("sh", ["-c", command], { cwd: this.#folder, stdio: ["ignore", "pipe", "pipe"] });
    this.#child = child;
    let output = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding("utf8").on("data", (text: string) => (output = (output + text).slice(-OUTPUT_CHARS_MAX)));
    }
    return new Promise((resolve, reject) => {
      child.once("error", reject);
      child.once("close", (code, signal) => {
        this.#child = undefined;
        const how = signal === null ? `exit code ${code}` : `ended by ${signal}`;
        if (code === 0) resolve();
        else reject(new Error(`\`${command}\`: ${how}${output === "" ? "" : `: ${output.trim()}`}`));
      });
    });
  }

  /** Ends a running command, and refuses further ones. */
  stop(): void {
    this.#isStopped = true;
    this.#child?.kill("SIGTERM");
    // Children of the shell may keep the pipes open.
    this.#child?.stdout?.destroy();
    this.#child?.stderr?.destroy();
  }
}
