/**
 * Runs an S3 server of `scripts/install/stores.sh` in a temporary folder, with none of the
 * machine's settings.
 */
import { execFile, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { ListBucketsCommand, type S3Client } from "@aws-sdk/client-s3";
import { until } from "../../../../../src/base/test-support/until.ts";
import { PROJECT } from "../../../../support/binaries.ts";
import { s3Environment, TEST_CREDENTIALS } from "../../../../support/s3-environment.ts";
import { BUCKET, clientOf, type Store } from "./store.ts";

const OUTPUT_LENGTH_MAX = 8000;

export class StoreProcess implements Store {
  readonly port: number;
  readonly env: Readonly<Record<string, string>>;
  /** Its working directory and its home. */
  readonly folder: string;
  readonly client: S3Client;
  readonly #program: string;
  #child: ChildProcess | undefined;
  #output = "";
  readonly #discard = (): void => {
    this.#child?.kill("SIGKILL");
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  };

  /** @throws if the program is not installed */
  constructor(
    name: string,
    port: number,
    { id, secret }: { id: string; secret: string } = TEST_CREDENTIALS,
  ) {
    this.#program = join(PROJECT, ".cache", "stores", "bin", name);
    if (!existsSync(this.#program)) {
      throw new Error(`${name} is not there: run 'scripts/install/stores.sh'`);
    }
    const endpoint = `http://127.0.0.1:${port}`;
    this.port = port;
    this.env = { ...s3Environment(endpoint), AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret };
    this.folder = mkdtempSync(join(tmpdir(), `walnut-${name}-`));
    this.client = clientOf(this);
    process.once("exit", this.#discard);
  }

  url(prefix: string): string {
    return `s3://${BUCKET}/${prefix}`;
  }

  /** Starts the server, and resolves once `probe` has succeeded. */
  async serve(
    words: readonly string[],
    variables: Readonly<Record<string, string>> = {},
    probe = (): Promise<unknown> => this.client.send(new ListBucketsCommand()),
  ): Promise<void> {
    const child = spawn(this.#program, words, {
      ...this.#place(variables),
      stdio: ["ignore", "ignore", "pipe"],
    });
    const note = (text: unknown): void => {
      this.#output = `${this.#output}${String(text)}\n`.slice(-OUTPUT_LENGTH_MAX);
    };
    child.on("error", note).stderr.on("data", note);
    // If its setup fails, the campaign must still end. The handler of "exit" then kills the server.
    child.unref();
    (child.stderr as Socket).unref();
    this.#child = child;
    const isReady = (): Promise<boolean | void> => {
      if (!this.#isRunning) throw new Error(`${this.#program} is not running:\n${this.#output}`);
      return probe().then(() => true, note);
    };
    await until(isReady, () => `${this.#program} is ready:\n${this.#output}`, { everyMs: 200 });
  }

  /** Runs another command of the program, and returns its output. */
  async run(...words: readonly string[]): Promise<string> {
    return (await promisify(execFile)(this.#program, words, this.#place({}))).stdout;
  }

  async stop(): Promise<void> {
    process.off("exit", this.#discard);
    this.client.destroy();
    if (this.#isRunning) {
      this.#child!.ref();
      this.#child!.kill("SIGKILL");
      await once(this.#child!, "exit");
    }
    this.#discard();
  }

  get #isRunning(): boolean {
    return (
      this.#child?.pid !== undefined &&
      this.#child.exitCode === null &&
      this.#child.signalCode === null
    );
  }

  #place(variables: Readonly<Record<string, string>>): {
    cwd: string;
    env: Record<string, string>;
  } {
    const env = {
      HOME: this.folder,
      TMPDIR: this.folder,
      AWS_EC2_METADATA_DISABLED: "true",
      ...variables,
    };
    return { cwd: this.folder, env };
  }
}
