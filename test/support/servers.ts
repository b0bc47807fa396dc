/**
 * Runs servers as processes: starts them on their own ports and folders, waits until they are ready, stops or kills them, and checks the
 * files that they left. Only processes that were started here are ever stopped, by their PID.
 */
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join, relative, sep } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import { HANG_MS } from "../../src/base/testing/until.js";
import type { ServerBinary } from "./binaries.js";
import { EtcdClient } from "./client.js";
import { getAsPeer, makePeerTls, peerTlsFlags, type PeerTls } from "./peer-tls.js";
import { freePort } from "./ports.js";

/** Log message of etcd and Walnut when a server is ready for clients. */
const READY = "ready to serve client requests";
const POLL_MS = 20;
const LOG_LINES_KEPT = 5_000;

/** How a process ended. */
export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export const describeExit = ({ code, signal }: Exit): string =>
  signal === null ? `exit code ${code}` : `killed by ${signal}`;

/** The name, folder and ports of a member. They stay the same across restarts, and when another server takes over. */
export interface MemberConfig {
  readonly name: string;
  readonly dataDir: string;
  readonly clientPort: number;
  readonly peerPort: number;
  /** Without it, the peer port speaks plain HTTP. */
  readonly peerTls?: PeerTls | undefined;
}

/** The initial cluster that a member gets at its first start, itself included. */
export interface Founding {
  readonly memberConfigs: readonly MemberConfig[];
  /** `existing`: the cluster is running and this member has been added to it. */
  readonly state: "new" | "existing";
}

export interface StartOptions {
  readonly snapshotCount?: number;
  /**
   * By default, a member starts a new cluster with one member. A member that was started before reads its cluster from its directory.
   * With `in-flags`, only `flags` say what the cluster is.
   */
  readonly founding?: Founding | "in-flags";
  /** Additional flags of etcd. */
  readonly flags?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** A command that runs the server, such as `strace`. The server must keep the PID of the process. */
  readonly wrap?: readonly string[];
  readonly readyWithinMs?: number;
}

/** The server exited before it was ready. */
export class StartError extends Error {
  readonly pid: number;
  readonly exit: Exit;
  readonly log: readonly string[];

  constructor(binary: ServerBinary, pid: number, exit: Exit, log: readonly string[]) {
    super(`${binary.name} did not start: ${describeExit(exit)}; its last lines:\n${endOfLog(log)}`);
    this.pid = pid;
    this.exit = exit;
    this.log = log;
  }
}

/** URL on which other members reach this one. */
export const peerUrl = ({ peerTls, peerPort }: MemberConfig, host = "127.0.0.1"): string =>
  `${peerTls === undefined ? "http" : "https"}://${host}:${peerPort}`;

/** The value of `--initial-cluster`. */
export const initialCluster = (memberConfigs: readonly MemberConfig[]): string =>
  memberConfigs.map((each) => `${each.name}=${peerUrl(each)}`).join(",");

/** The body of the response to a GET request on a member's peer port. */
export async function getFromPeerPort(memberConfig: MemberConfig, path: string): Promise<string> {
  const url = peerUrl(memberConfig) + path;
  return memberConfig.peerTls === undefined ? (await fetch(url)).text() : getAsPeer(url, memberConfig.peerTls);
}

/** The flags that set a server's name, folder, ports, initial cluster and peer certificates. */
export function seatFlags(
  memberConfig: MemberConfig,
  founding: StartOptions["founding"] = { memberConfigs: [memberConfig], state: "new" },
): string[] {
  const client = `http://127.0.0.1:${memberConfig.clientPort}`;
  const peer = peerUrl(memberConfig);
  const flags = {
    "--name": memberConfig.name,
    "--data-dir": memberConfig.dataDir,
    "--listen-client-urls": client,
    "--advertise-client-urls": client,
    "--listen-peer-urls": peer,
    "--initial-advertise-peer-urls": peer,
    ...(founding !== "in-flags" && {
      "--initial-cluster": initialCluster(founding.memberConfigs),
      "--initial-cluster-state": founding.state,
    }),
  };
  return [...Object.entries(flags).flat(), ...(memberConfig.peerTls ? peerTlsFlags(memberConfig.peerTls) : [])];
}

/** The end of a log, preceded by the reason if a Go process panicked. */
function endOfLog(log: readonly string[]): string {
  const why = log.find((line) => line.includes('"level":"panic"') || line.startsWith("panic: "));
  return [...(why === undefined ? [] : [why]), ...log.slice(-15)].join("\n");
}

/** A running server. */
export class Server {
  readonly binary: ServerBinary;
  readonly memberConfig: MemberConfig;
  /** Time from the start of the process until the server was ready, in milliseconds. */
  readonly startedInMs: number;
  readonly client: EtcdClient;
  readonly #child: ChildProcess;
  readonly #exited: Promise<Exit>;
  readonly #log: string[];
  #ended: Exit | undefined;

  private constructor(binary: ServerBinary, memberConfig: MemberConfig, running: Running, startedInMs: number) {
    this.binary = binary;
    this.memberConfig = memberConfig;
    this.startedInMs = startedInMs;
    this.client = new EtcdClient(`127.0.0.1:${memberConfig.clientPort}`);
    this.#child = running.child;
    this.#exited = running.exited.then((exit) => (this.#ended = exit));
    this.#log = running.log;
  }

  /** Starts a server and waits until it is ready. @throws StartError when it exits before */
  static async start(binary: ServerBinary, memberConfig: MemberConfig, options: StartOptions = {}): Promise<Server> {
    const begin = performance.now();
    const running = launch(binary, memberConfig, options);
    const within = options.readyWithinMs ?? HANG_MS;
    const outcome = await Promise.race([running.ready, running.exited, deadline(within)]);
    if (outcome === "ready") return new Server(binary, memberConfig, running, performance.now() - begin);
    if (outcome !== "timeout") throw new StartError(binary, running.child.pid!, outcome, running.log);
    running.child.kill("SIGKILL");
    await running.exited;
    throw new Error(`${binary.name} was not ready within ${within} ms; its last lines:\n${endOfLog(running.log)}`);
  }

  get pid(): number {
    return this.#child.pid!;
  }

  get address(): string {
    return `127.0.0.1:${this.memberConfig.clientPort}`;
  }

  /** The server's output so far: the JSON lines of its log. */
  get log(): readonly string[] {
    return this.#log;
  }

  get running(): boolean {
    return this.#ended === undefined;
  }

  /** Resolves when the process has exited. */
  async exited(): Promise<Exit> {
    return this.#exited;
  }

  /** Stops the server with SIGTERM. @throws when it does not stop in time or exits with an error */
  async stop(): Promise<Exit> {
    this.client.close();
    this.#child.kill("SIGTERM");
    const exit = await Promise.race([this.#exited, deadline(HANG_MS)]);
    if (exit === "timeout") {
      await this.kill();
      throw new Error(`${this.binary.name} did not stop within ${HANG_MS} ms of SIGTERM`);
    }
    // etcd raises the signal again after its own clean-up, so a clean exit has either code 0 or this signal.
    if (exit.code !== 0 && exit.signal !== "SIGTERM") {
      throw new Error(`${this.binary.name} exited with ${describeExit(exit)}:\n${endOfLog(this.#log)}`);
    }
    return exit;
  }

  /** Kills the server with SIGKILL. */
  async kill(): Promise<Exit> {
    this.#child.kill("SIGKILL");
    const exit = await this.#exited;
    this.client.close();
    return exit;
  }
}

/** The process of a server, which may never become ready. */
export interface Running {
  readonly child: ChildProcess;
  readonly ready: Promise<"ready">;
  readonly exited: Promise<Exit>;
  readonly log: string[];
}

/** Without the variables that control the tests, such as `WALNUT_SEED`, of which a server would warn. */
function inheritedVariables(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^WALNUT_(?!EMULATE$)/.test(name)));
}

/** Starts the process of a server, and collects its log. The caller must end it. */
export function launch(binary: ServerBinary, memberConfig: MemberConfig, options: StartOptions): Running {
  const snapshotCount = options.snapshotCount === undefined ? [] : ["--snapshot-count", String(options.snapshotCount)];
  const flags = [...seatFlags(memberConfig, options.founding), ...snapshotCount, ...(options.flags ?? [])];
  return launchCommand([...(options.wrap ?? []), ...binary.command, ...flags], { ...binary.env, ...options.env });
}

/** The same with a complete command line. */
export function launchCommand([command, ...args]: readonly string[], env: NodeJS.ProcessEnv, cwd?: string): Running {
  const child = spawn(command!, args, {
    cwd,
    stdio: ["ignore", "pipe", "pipe"],
    env: { ...inheritedVariables(), ...env },
  });
  const log: string[] = [];
  let becameReady: (value: "ready") => void;
  const ready = new Promise<"ready">((resolve) => (becameReady = resolve));
  for (const stream of [child.stdout, child.stderr]) {
    createInterface({ input: stream }).on("line", (line) => {
      log.push(line);
      if (log.length > LOG_LINES_KEPT) log.splice(0, LOG_LINES_KEPT / 2);
      if (line.includes(READY)) becameReady("ready");
    });
  }
  const exited = (async (): Promise<Exit> => {
    const [code, signal] = (await once(child, "close")) as [number | null, NodeJS.Signals | null];
    return { code, signal };
  })();
  exited.catch(() => {}); // callers that wait for it receive the error of a failed spawn
  return { child, ready, exited, log };
}

/** The error with which a server exited, as `CODE: sentence`; the end of its log if there is none. */
export function refusalIn(log: readonly string[]): string {
  const errors = log
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line) as { readonly level: string; readonly error?: string })
    .filter(({ level, error }) => level === "error" && error !== undefined);
  return errors.at(-1)?.error ?? endOfLog(log);
}

/** Runs a server that is expected to exit. Returns how it ended and its output. If it becomes ready, it is killed. */
export async function runToEnd(
  binary: ServerBinary,
  memberConfig: MemberConfig,
  options: StartOptions = {},
): Promise<{ exit: Exit | "still running"; log: readonly string[] }> {
  const running = launch(binary, memberConfig, options);
  const timeout = deadline(options.readyWithinMs ?? HANG_MS);
  const outcome = await Promise.race([running.exited, running.ready, timeout]);
  if (outcome !== "timeout" && outcome !== "ready") return { exit: outcome, log: running.log };
  running.child.kill("SIGKILL");
  await running.exited;
  return { exit: "still running", log: running.log };
}

async function deadline(afterMs: number): Promise<"timeout"> {
  return new Promise((resolve) => setTimeout(() => resolve("timeout"), afterMs).unref());
}

/** A new member serves clients shortly before its cluster version is set; until then `/version` and downgrades get other answers. */
async function clusterVersionSet({ address, binary }: Server): Promise<void> {
  for (const end = performance.now() + HANG_MS; performance.now() < end; await pause(POLL_MS)) {
    const response = await fetch(`http://${address}/version`);
    const { etcdcluster } = (await response.json()) as { readonly etcdcluster: string };
    if (etcdcluster !== "not_decided") return;
  }
  throw new Error(`${binary.name} has not set its cluster version within ${HANG_MS} ms`);
}

/** The part of `node:test`'s context that is used here. */
interface Teardown {
  after(fn: () => unknown): void;
}

/**
 * The servers and folders of one test or one command. At the end, every server is stopped, its ports must be closed, and the folders are
 * removed. `WALNUT_KEEP=1` keeps the folders and prints their path.
 */
export class TestServers {
  readonly folder = mkdtempSync(join(tmpdir(), "walnut-test-"));
  readonly #servers: Server[] = [];
  readonly #cleanUps: (() => unknown)[] = [];
  #memberConfigs = 0;

  /** Creates an instance that is cleared when the test ends. */
  static for(test: Teardown): TestServers {
    const testServers = new TestServers();
    test.after(async () => testServers.clear());
    return testServers;
  }

  /** Runs the body of a command with an instance of its own. */
  static async with<T>(body: (testServers: TestServers) => Promise<T>): Promise<T> {
    const testServers = new TestServers();
    let found: T;
    try {
      found = await body(testServers);
    } catch (error) {
      await testServers.clear().catch((left: unknown) => {
        throw new Error(`${String(error)}\nand the clean-up failed: ${String(left)}`, { cause: error });
      });
      throw error;
    }
    await testServers.clear();
    return found;
  }

  /** Creates the certificates for the members of one cluster. @param hosts their addresses besides 127.0.0.1 */
  peerTls(hosts: readonly string[] = []): PeerTls {
    return makePeerTls({ after: (cleanUp) => this.#cleanUps.push(cleanUp) }, hosts);
  }

  /** Returns a name, a new folder and free ports for a member. */
  async memberConfig(name = "m1", peerTls?: PeerTls): Promise<MemberConfig> {
    const dataDir = join(this.folder, `${++this.#memberConfigs}.etcd`);
    return { name, dataDir, clientPort: await freePort(), peerPort: await freePort(), peerTls };
  }

  /** Returns the same for the members `a`, `b` and `c` of one cluster, with TLS between them. */
  async threeMemberConfigs(): Promise<MemberConfig[]> {
    const peerTls = this.peerTls();
    const memberConfigs: MemberConfig[] = [];
    for (const name of ["a", "b", "c"]) memberConfigs.push(await this.memberConfig(name, peerTls));
    return memberConfigs;
  }

  async start(binary: ServerBinary, memberConfig: MemberConfig, options: StartOptions = {}): Promise<Server> {
    const server = await Server.start(binary, memberConfig, options);
    this.#servers.push(server);
    return server;
  }

  /** Starts two servers that get the same requests, and waits until both give the answers of a cluster that has been set up. */
  async startPair(
    left: ServerBinary,
    right: ServerBinary,
    options: Pick<StartOptions, "flags"> = {},
  ): Promise<[Server, Server]> {
    const start = async (binary: ServerBinary): Promise<Server> => {
      const server = await this.start(binary, await this.memberConfig(), options);
      await clusterVersionSet(server);
      return server;
    };
    return Promise.all([start(left), start(right)]);
  }

  /** Stops running servers, checks their files and ports, and removes the folders. */
  async clear(): Promise<void> {
    const errors: string[] = [];
    for (const server of this.#servers.filter(({ running }) => running)) {
      await server.stop().catch((error: unknown) => errors.push(String(error)));
      if (server.binary.family !== "walnut") continue;
      for (const file of strayFiles(server.memberConfig.dataDir)) errors.push(`Walnut left a stray file: ${file}`);
    }
    for (const server of this.#servers) server.client.close();
    const ports = new Set(
      this.#servers.flatMap(({ memberConfig }) => [memberConfig.clientPort, memberConfig.peerPort]),
    );
    for (const port of ports) {
      if (await listens(port)) errors.push(`all servers have exited, but port ${port} still accepts connections`);
    }
    for (const cleanUp of this.#cleanUps.splice(0)) cleanUp();
    if (process.env["WALNUT_KEEP"] === "1") console.error(`folder kept: ${this.folder}`);
    else rmSync(this.folder, { recursive: true, force: true });
    if (errors.length > 0) throw new Error(errors.join("\n"));
  }
}

/** Files that a data directory may contain after a clean stop. The log's next segment may have been prepared. */
const EXPECTED_FILES = [
  /^member\/wal\/[0-9a-f]{16}-[0-9a-f]{16}\.wal(\.broken)?$/,
  /^member\/wal\/[01]\.tmp$/,
  /^member\/snap\/[0-9a-f]{16}-[0-9a-f]{16}\.snap(\.broken)?$/,
  /^member\/snap\/[0-9a-f]{16}\.snap\.db$/,
  /^member\/snap\/db$/,
  /^member\/backup-lag\.txt$/,
  /^member\/(?:restored-from|backup-in-use|autopilot|events)\.json$/,
  /^fixtures\/(client|peer)\/(cert|key)\.pem$/,
];

/** Files of a data directory that do not belong there. */
export function strayFiles(dataDir: string): string[] {
  return filesBelow(dataDir).filter((file) => !EXPECTED_FILES.some((pattern) => pattern.test(file)));
}

/** All files below a folder, as sorted relative paths with `/`. */
export function filesBelow(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => !entry.isDirectory())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)).split(sep).join("/"))
    .sort();
}

async function listens(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ port, host: "127.0.0.1" });
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", () => resolve(false));
  });
}
