/**
 * Runs the commands that `walnut doctor` prints, exactly as printed, in a shell where `walnut` and
 * etcd's tools are found.
 *
 * To start `walnut` takes longer than most of its commands. So `walnut` can be a function of the
 * shell that passes its arguments to this process.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Duplex } from "node:stream";
import { shellWord } from "../../../../src/base/display/shell-word.ts";
import { etcd, walnut } from "../../../support/binaries.ts";
import { run, type Output } from "../../../support/tools.ts";
import { runCommand } from "../../../../src/main/dispatch/dispatch.ts";

/**
 * Sends the number of its arguments and the arguments, each followed by a zero byte, and waits for
 * the exit code.
 */
const RESIDENT = `walnut() { printf '%s\\0' "$#" "$@" >&3; read -r code <&3; return "$code"; }`;

/** Runs a command of `walnut` in this process. Only one may run at a time. */
export async function runWalnut(args: readonly string[]): Promise<Output> {
  const output = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const) {
    process[name].write = (data: string | Uint8Array): boolean => {
      output[name] += Buffer.from(data).toString();
      return true;
    };
  }
  try {
    const code = await runCommand(args);
    return { code, ...output };
  } finally {
    for (const stream of [process.stdout, process.stderr]) Reflect.deleteProperty(stream, "write");
  }
}

/** The result of several commands. */
export interface Transcript {
  /** The exit code and the message of the command that failed. */
  readonly error: string | undefined;
  /** What the commands have printed. */
  readonly output: string;
}

export class CommandShell {
  readonly #env: { readonly PATH: string };

  /** @param folder for the programs that the shell finds first */
  constructor(folder: string) {
    this.#env = { PATH: `${folder}:${process.env["PATH"]}` };
    const { etcdctl, etcdutl } = etcd("newest");
    mkdirSync(folder, { recursive: true });
    for (const [name, command] of Object.entries({
      walnut: walnut().command,
      etcdctl: [etcdctl],
      etcdutl: [etcdutl],
    })) {
      const path = join(folder, name);
      writeFileSync(path, `#!/bin/sh\nexec ${command.map(shellWord).join(" ")} "$@"\n`);
      chmodSync(path, 0o755);
    }
  }

  /**
   * Runs the commands until one fails.
   *
   * @param isShipped whether `walnut` is the built program
   * @param hasLostWrite whether the disk has lost a write to `db`. A repair of the log then rightly
   *   ends with "Possibly damaged".
   */
  async run(
    commands: readonly string[],
    cwd: string,
    isShipped = false,
    hasLostWrite = false,
  ): Promise<Transcript> {
    let output = "";
    for (const command of commands) {
      const { code, stdout, stderr } = await (isShipped
        ? run("sh", ["-c", command], { env: this.#env, cwd })
        : this.#runResident(command, cwd));
      output += stdout + stderr;
      // `doctor` ends with its verdict; after `--fix` that is 2 if the next start completes the
      // repair.
      const isRightlyDoubtful = hasLostWrite && /^Possibly damaged: /m.test(stdout);
      const verdictsAfterFix = isRightlyDoubtful ? [2, 4] : [2];
      const verdicts = command.includes(" --fix") ? verdictsAfterFix : [2, 3, 4];
      const isDone =
        code === 0 ||
        (command.startsWith("walnut doctor ") && verdicts.some((each) => each === code));
      if (!isDone) return { error: `exit code ${code}: ${(stderr || stdout).trim()}`, output };
    }
    return { error: undefined, output };
  }

  async #runResident(command: string, cwd: string): Promise<Output> {
    const env = { ...process.env, ...this.#env };
    const shell = spawn("sh", ["-c", `${RESIDENT}\n${command}`], {
      cwd,
      env,
      stdio: ["ignore", "pipe", "pipe", "pipe"],
    });
    const closed = once(shell, "close");
    const output = { stdout: "", stderr: "" };
    for (const name of ["stdout", "stderr"] as const) {
      shell[name]!.setEncoding("utf8").on("data", (text: string) => {
        output[name] += text;
      });
    }
    const channel = shell.stdio[3] as Duplex;
    let received = "";
    for await (const text of channel.setEncoding("utf8")) {
      received += text as string;
      const [count, ...args] = received.split("\0").slice(0, -1);
      if (args.length !== Number(count)) continue;
      received = "";
      const home = process.cwd();
      process.chdir(cwd);
      const { code, stdout, stderr } = await runWalnut(args);
      process.chdir(home);
      output.stdout += stdout;
      output.stderr += stderr;
      channel.write(`${code}\n`);
    }
    const [code] = (await closed) as [number | null];
    return { code, ...output };
  }
}
