/** Runs the commands that `walnut doctor` prints, exactly as printed, in a shell where `walnut` and etcd's tools are found. */
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { shellWord } from "../../../src/base/shell-word.js";
import { etcd, walnut } from "../../support/binaries.js";
import { run } from "../../support/tools.js";

const ATTEMPTS_MAX = 30;
const RETRY_MS = 1_000;

export class CommandShell {
  readonly #folder: string;

  /** @param folder for the programs that the shell finds first */
  constructor(folder: string) {
    this.#folder = folder;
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

  /** Runs the commands until one fails. Returns its error output then, otherwise undefined. */
  async run(commands: readonly string[], cwd: string): Promise<string | undefined> {
    const env = { PATH: `${this.#folder}:${process.env["PATH"]}` };
    for (const command of commands) {
      let { code, stdout, stderr } = await run("sh", ["-c", command], { env, cwd });
      // A cluster rejects changes during the first seconds, until all members are connected.
      for (let i = 0; i < ATTEMPTS_MAX && code !== 0 && stderr.includes("unhealthy cluster"); i++) {
        await pause(RETRY_MS);
        ({ code, stdout, stderr } = await run("sh", ["-c", command], { env, cwd }));
      }
      // `doctor` ends with its verdict; after `--fix` that is 2 if the next start completes the repair.
      const verdicts = command.includes(" --fix") ? [2] : [2, 3, 4];
      const isDone = code === 0 || (command.startsWith("walnut doctor ") && verdicts.some((each) => each === code));
      if (!isDone) return `exit code ${code}: ${(stderr || stdout).trim()}`;
    }
    return undefined;
  }
}
