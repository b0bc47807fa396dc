/** Runs `walnut archive` as a process. */
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { walnut } from "./binaries.js";
import { metricsOf } from "./metrics-page.js";
import { freePort } from "./ports.js";

export interface ArchiverConfig {
  readonly dataDir: string;
  readonly to: string;
  /** Host and port of the server. */
  readonly endpoint: string;
  readonly flags?: readonly string[];
}

export class ArchiverProcess {
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown[]>;
  readonly #metrics: string;
  #log = "";

  private constructor(child: ChildProcess, metrics: string) {
    this.#child = child;
    this.#metrics = metrics;
    this.#exited = once(child, "close");
    child.stderr!.setEncoding("utf8").on("data", (text: string) => (this.#log += text));
  }

  static async start({ dataDir, to, endpoint, flags = [] }: ArchiverConfig): Promise<ArchiverProcess> {
    const [command, ...first] = walnut().command;
    const metrics = `127.0.0.1:${await freePort()}`;
    const own = ["--to", to, "--endpoints", endpoint, "--listen-metrics-url", `http://${metrics}`];
    const child = spawn(command!, [...first, "archive", dataDir, ...own, ...flags], {
      stdio: ["ignore", "inherit", "pipe"],
    });
    return new ArchiverProcess(child, metrics);
  }

  /** The log so far. */
  get log(): string {
    return this.#log;
  }

  /** Waits until a metric has at least this value. @throws when the process has ended */
  async reach(name: string, value: number, prefix = "walnut_archive_"): Promise<void> {
    for (;;) {
      if (this.#child.exitCode !== null) throw new Error(`the archiver has ended:\n${this.#log}`);
      const page = await metricsOf(this.#metrics).catch(() => undefined); // it does not listen yet
      if ((page?.series.get(prefix + name) ?? -1) >= value) return;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#exited;
  }

  /** Stops the process. @throws when it exits with an error */
  async stop(): Promise<void> {
    this.#child.kill("SIGTERM");
    const [code] = await this.#exited;
    if (code !== 0) throw new Error(`the archiver exited with ${String(code)}:\n${this.#log}`);
  }
}
