/**
 * A folder that programs see as their whole machine. Only for `scripts/test/packages.sh`, whose
 * namespaces remove its files, mounts and processes.
 */
import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Exit } from "../../support/running.ts";

const POLL_MS = 20;
const WAIT_MS_MAX = 90_000;
const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/** How a program is started. */
export interface Start {
  /** The whole environment, besides `PATH`. */
  readonly env?: Readonly<Record<string, string>>;
  /** The number of the user and of the group; default: root. */
  readonly user?: readonly [uid: number, gid: number];
  readonly cwd?: string;
  /** Whether it is process 1, as in a container. */
  readonly isFirstProcess?: boolean;
  readonly input?: string;
}

/** Runs a program of this machine, and returns its standard output. */
export const host = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { encoding: "utf8" });

export class Root {
  readonly folder = mkdtempSync(join(tmpdir(), "root-"));

  constructor() {
    chmodSync(this.folder, 0o755);
  }

  /** The path outside of a path inside. */
  path(inside: string): string {
    return join(this.folder, inside);
  }

  write(inside: string, content: string | Uint8Array, mode = 0o644): void {
    mkdirSync(dirname(this.path(inside)), { recursive: true });
    writeFileSync(this.path(inside), content, { mode });
  }

  /** Copies a program of this machine, with the libraries that it is linked with. */
  addProgram(source: string, inside = source): void {
    for (const [library] of host("ldd", source).matchAll(/\/\S+/g)) {
      if (!existsSync(this.path(library))) this.write(library, readFileSync(library), 0o755);
    }
    this.write(inside, readFileSync(source), 0o755);
  }

  /** Mounts `/proc` and the devices that every system has. */
  mountSystem(): void {
    mkdirSync(this.path("/proc"), { recursive: true });
    host("mount", "-t", "proc", "proc", this.path("/proc"));
    for (const device of ["/dev/null", "/dev/urandom"]) {
      this.write(device, "");
      host("mount", "--bind", device, this.path(device));
    }
  }

  start(
    command: readonly string[],
    { env, user, cwd = "/", isFirstProcess = false, input = "" }: Start = {},
  ): Program {
    const options = [
      `--root=${this.folder}`,
      `--wd=${cwd}`,
      ...(user === undefined ? [] : [`--setuid=${user[0]}`, `--setgid=${user[1]}`]),
      ...(isFirstProcess ? ["--pid", "--fork", "--mount-proc"] : []),
    ];
    const child = spawn("unshare", [...options, ...command], { env: { PATH, ...env } });
    child.stdin.on("error", () => undefined).end(input); // a program need not read its input
    return new Program(command.join(" "), child);
  }

  /** Runs a program, which must succeed, and returns its standard output. */
  async run(command: readonly string[], start: Start = {}): Promise<string> {
    const program = this.start(command, start);
    assert.equal((await program.ended).code, 0, program.describe());
    return program.stdout;
  }
}

/** A process in a root. */
export class Program {
  readonly ended: Promise<Exit>;
  stdout = "";
  stderr = "";
  readonly #command: string;
  readonly #child: ChildProcess;

  constructor(command: string, child: ChildProcess) {
    this.#command = command;
    this.#child = child;
    child.stdout!.setEncoding("utf8").on("data", (text: string) => {
      this.stdout += text;
    });
    child.stderr!.setEncoding("utf8").on("data", (text: string) => {
      this.stderr += text;
    });
    this.ended = new Promise(
      (resolve) => void child.once("close", (code, signal) => resolve({ code, signal })),
    );
  }

  get pid(): number {
    return this.#child.pid!;
  }

  describe(): string {
    return `${this.#command}:\n${this.stdout.slice(-3000)}${this.stderr.slice(-3000)}`;
  }

  /** Waits for an event. @throws when the program ends before it */
  async reaches<T>(event: Promise<T>): Promise<T> {
    return Promise.race([
      event,
      this.ended.then(() => assert.fail(`ended too early: ${this.describe()}`)),
    ]);
  }

  /** Waits for a condition. @throws when the program ends before it holds, or hangs */
  async until(condition: () => boolean): Promise<void> {
    for (
      const end = performance.now() + WAIT_MS_MAX;
      !condition();
      await this.reaches(delay(POLL_MS))
    ) {
      assert.ok(performance.now() < end, `waited in vain for ${this.describe()}`);
    }
  }

  /** Waits until the program has written this text. */
  async prints(text: string): Promise<void> {
    await this.until(() => this.stdout.includes(text) || this.stderr.includes(text));
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<Exit> {
    this.#child.kill(signal);
    return this.ended;
  }
}
