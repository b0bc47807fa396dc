/**
 * A real S3 server for tests: SeaweedFS, as one process on loopback, with one bucket. It checks
 * signatures, and has conditional writes.
 *
 * `WALNUT_WEED` is the path of its program; default: `.cache/seaweedfs/bin/weed`.
 */
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../../src/base/test-support/until.ts";
import { PROJECT } from "./binaries.ts";
import { freePort } from "./ports.ts";
import { s3Environment, TEST_CREDENTIALS } from "./s3-environment.ts";

const WEED = process.env["WALNUT_WEED"] ?? join(PROJECT, ".cache", "seaweedfs", "bin", "weed");
const BUCKET = "backups";
const PARTS = ["master", "volume", "filer", "s3"];
const OUTPUT_LENGTH_MAX = 8000;

/**
 * Why its tests cannot run here, as the `skip` option of a test; where `CI` is set nothing is
 * skipped.
 */
export function skipWithoutSeaweedfs(): string | false {
  if ((process.env["CI"] ?? "") !== "" || existsSync(WEED)) return false;
  return "SeaweedFS is not there: run 'scripts/install/seaweedfs.sh'";
}

/** Its start takes some seconds, so the tests of a file share one, each with a prefix of its own. */
export class Seaweedfs {
  readonly bucket = BUCKET;
  /** Of the S3 API, on 127.0.0.1. */
  readonly port: number;
  readonly endpoint: string;
  /** The URL of the filer, which serves files without a signature. */
  readonly filer: string;
  /** All variables that a process needs for this store. `s3-environment.ts` keeps others away. */
  readonly env: Readonly<Record<string, string>>;
  /** Its folder, and its sockets. */
  readonly #paths: readonly string[];
  readonly #child: ChildProcess;
  #output = "";
  readonly #kill = (): void => {
    this.#child.kill("SIGKILL");
    for (const path of this.#paths) rmSync(path, { recursive: true, force: true, maxRetries: 5 });
  };

  private constructor(
    ports: Readonly<Record<string, number>>,
    folder: string,
    flags: readonly string[],
  ) {
    this.port = ports["s3.port"]!;
    this.endpoint = `http://127.0.0.1:${this.port}`;
    this.filer = `http://127.0.0.1:${ports["filer.port"]}`;
    this.env = s3Environment(this.endpoint);
    // No flag moves these sockets.
    this.#paths = [
      folder,
      ...PARTS.map((part) => `/tmp/seaweedfs-${part}-grpc-${ports[`${part}.port.grpc`]}.sock`),
    ];
    // It reads settings from its working directory, its home and its environment.
    this.#child = spawn(WEED, flags, {
      cwd: folder,
      env: { HOME: folder, TMPDIR: folder },
      stdio: ["ignore", "ignore", "pipe"],
    });
    this.#child.stderr!.on("data", (text) => {
      this.#output = `${this.#output}${text}`.slice(-OUTPUT_LENGTH_MAX);
    });
    this.#child.on("error", (error) => {
      this.#output += error.message;
    });
    process.once("exit", this.#kill);
  }

  /** Resolves when objects can be written. @param filerSettings the content of `filer.toml` */
  static async start(filerSettings?: string): Promise<Seaweedfs> {
    const folder = mkdtempSync(join(tmpdir(), "walnut-s3-"));
    if (filerSettings !== undefined) writeFileSync(join(folder, "filer.toml"), filerSettings);
    const ports: Record<string, number> = {};
    for (const part of PARTS) {
      for (const kind of ["port", "port.grpc"]) ports[`${part}.${kind}`] = await freePort();
    }
    // Without "Admin", a write does not create its bucket.
    const credentials = [{ accessKey: TEST_CREDENTIALS.id, secretKey: TEST_CREDENTIALS.secret }];
    const identities = [{ name: "walnut", credentials, actions: ["Read", "Write", "List"] }];
    writeFileSync(join(folder, "s3.json"), JSON.stringify({ identities }));
    // By default, the first write makes seven volumes.
    writeFileSync(join(folder, "master.toml"), "[master.volume_growth]\ncopy_1 = 1\n");
    const settings = {
      ...ports,
      dir: folder,
      ip: "127.0.0.1",
      "ip.bind": "127.0.0.1",
      "master.telemetry": false,
      "master.peers": "none",
      "master.volumeSizeLimitMB": 1024,
      "volume.max": 64,
      "volume.minFreeSpace": "64MiB",
      "filer.localSocket": join(folder, "filer.sock"),
      s3: true,
      "s3.config": join(folder, "s3.json"),
      "s3.iam": false,
      "s3.port.iceberg": 0,
      "s3.localSocket": join(folder, "s3.sock"),
    };
    const flags = Object.entries(settings).map(([name, value]) => `-${name}=${value}`);
    const store = new Seaweedfs(ports, folder, ["-logtostderr=true", "server", ...flags]);
    try {
      // A bucket is a folder of the filer, which keeps it when its file is removed.
      const file = `${store.filer}/buckets/${BUCKET}/ready`;
      await store.#answers(file, { method: "PUT", body: "ready" }, 201);
      // Version 4.18 holds back writes from its first volume on, until it has run for 15 s.
      await store.#answers(
        `http://127.0.0.1:${ports["master.port"]}/dir/assign?collection=${BUCKET}`,
        {},
        200,
      );
      await store.#answers(file, { method: "DELETE" }, 204);
      await store.#answers(`${store.endpoint}/${BUCKET}`, {}, 403);
    } catch (error) {
      await store.stop();
      throw error;
    }
    return store;
  }

  /** The URL of a backup in its bucket. */
  url(prefix: string): string {
    return `s3://${BUCKET}/${prefix}`;
  }

  /** Also removes its data. */
  async stop(): Promise<void> {
    process.off("exit", this.#kill);
    if (this.#isRunning) {
      this.#child.kill("SIGKILL");
      await once(this.#child, "close");
    }
    this.#kill();
  }

  get #isRunning(): boolean {
    return (
      this.#child.pid !== undefined &&
      this.#child.exitCode === null &&
      this.#child.signalCode === null
    );
  }

  async #answers(url: string, request: RequestInit, status: number): Promise<void> {
    const check = async (): Promise<boolean> => {
      if (!this.#isRunning) throw new Error(`${WEED} is not running:\n${this.#output}`);
      const response = await fetch(url, request).catch(() => undefined);
      await response?.arrayBuffer();
      return response?.status === status;
    };
    await until(check, () => `${status} from ${url}:\n${this.#output}`, { everyMs: 50 });
  }
}
