/**
 * Runs servers as processes: starts them on their own ports and folders, waits until they are
 * ready, stops or kills them, and checks the files that they left. Only processes that were started
 * here are ever stopped, by their PID.
 */
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join, relative, sep } from "node:path";
import { HANG_MS, until } from "../../src/base/test-support/until.ts";
import type { ServerBinary } from "./binaries.ts";
import { EtcdClient } from "./client.ts";
import { getAsPeer, makePeerTls, peerTlsFlags, type PeerTls } from "./peer-tls.ts";
import { freePort } from "./ports.ts";
import { describeExit, endOfLog, type Exit, Running } from "./running.ts";

/**
 * The name, folder and ports of a member. They stay the same across restarts, and when another
 * server takes over.
 */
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
   * By default, a member starts a new cluster with one member. A member that was started before
   * reads its cluster from its directory. With `in-flags`, only `flags` say what the cluster is.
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
  return memberConfig.peerTls === undefined
    ? (await fetch(url)).text()
    : getAsPeer(url, memberConfig.peerTls);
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
  return [
    ...Object.entries(flags).flat(),
    ...(memberConfig.peerTls ? peerTlsFlags(memberConfig.peerTls) : []),
  ];
}

/** The flags of `snapshot restore` for one member of a cluster. */
export function restoreFlags(
  member: MemberConfig,
  cluster: readonly MemberConfig[] = [member],
): string[] {
  const peers = [
    `--initial-cluster=${initialCluster(cluster)}`,
    `--initial-advertise-peer-urls=${peerUrl(member)}`,
  ];
  return [`--data-dir=${member.dataDir}`, `--name=${member.name}`, ...peers];
}

/** The process of a member with a `MemberConfig`. */
export class Server extends Running {
  readonly binary: ServerBinary;
  readonly memberConfig: MemberConfig;
  readonly address: string;
  readonly client: EtcdClient;
  /** Time from the start of the process until the server was ready; set by `start`. */
  startedInMs = NaN;

  /** Starts the process, and does not wait for it. */
  constructor(binary: ServerBinary, memberConfig: MemberConfig, options: StartOptions) {
    const snapshotCount =
      options.snapshotCount === undefined
        ? []
        : ["--snapshot-count", String(options.snapshotCount)];
    const flags = [
      ...seatFlags(memberConfig, options.founding),
      ...snapshotCount,
      ...(options.flags ?? []),
    ];
    super([...(options.wrap ?? []), ...binary.command, ...flags], {
      ...binary.env,
      ...options.env,
    });
    this.binary = binary;
    this.memberConfig = memberConfig;
    this.address = `127.0.0.1:${memberConfig.clientPort}`;
    this.client = new EtcdClient(this.address);
  }

  /** Starts a server and waits until it is ready. @throws StartError when it exits before */
  static async start(
    binary: ServerBinary,
    memberConfig: MemberConfig,
    options: StartOptions = {},
  ): Promise<Server> {
    const begin = performance.now();
    const server = new Server(binary, memberConfig, options);
    const within = options.readyWithinMs ?? HANG_MS;
    const outcome = await server.started(within);
    server.startedInMs = performance.now() - begin;
    if (outcome === "ready") return server;
    await server.kill();
    if (outcome !== "timeout") throw new StartError(binary, server.pid, outcome, server.log);
    throw new Error(
      `${binary.name} was not ready within ${within} ms; its last lines:\n${endOfLog(server.log)}`,
    );
  }

  /** Stops the server with SIGTERM. @throws when it does not stop in time or exits with an error */
  async stop(): Promise<Exit> {
    this.client.close();
    this.child.kill("SIGTERM");
    const exit = await this.exitWithin(HANG_MS);
    if (exit === "timeout") {
      await this.kill();
      throw new Error(`${this.binary.name} did not stop within ${HANG_MS} ms of SIGTERM`);
    }
    // etcd raises the signal again after its own clean-up, so a clean exit has either code 0 or
    // this signal.
    if (exit.code !== 0 && exit.signal !== "SIGTERM") {
      throw new Error(
        `${this.binary.name} exited with ${describeExit(exit)}:\n${endOfLog(this.log)}`,
      );
    }
    return exit;
  }

  /** Kills the server with SIGKILL. */
  async kill(): Promise<Exit> {
    return this.end().finally(() => this.client.close());
  }
}

/** The error with which a server exited, as `CODE: sentence`; the end of its log if there is none. */
export function refusalIn(log: readonly string[]): string {
  const errors = log
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line) as { readonly level: string; readonly error?: string })
    .filter(({ level, error }) => level === "error" && error !== undefined);
  return errors.at(-1)?.error ?? endOfLog(log);
}

/**
 * Runs a server that is expected to exit. Returns how it ended and its output. If it becomes ready,
 * it is killed.
 */
export async function runToEnd(
  binary: ServerBinary,
  memberConfig: MemberConfig,
  options: StartOptions = {},
): Promise<{ exit: Exit | "still running"; log: readonly string[] }> {
  const server = new Server(binary, memberConfig, options);
  const outcome = await server.started(options.readyWithinMs);
  await server.kill();
  return { exit: typeof outcome === "string" ? "still running" : outcome, log: server.log };
}

/**
 * A new member serves clients shortly before its cluster version is set; until then `/version` and
 * downgrades get other answers.
 */
async function clusterVersionSet({ address, binary }: Server): Promise<void> {
  const isSet = async (): Promise<boolean> =>
    ((await (await fetch(`http://${address}/version`)).json()) as { etcdcluster: string })
      .etcdcluster !== "not_decided";
  await until(isSet, `the cluster version of ${binary.name}`, { everyMs: 20 });
}

/** The part of `node:test`'s context that is used here. */
export interface Teardown {
  after(fn: () => Promise<void>): void;
}

/**
 * The servers and folders of one test or one command. At the end, every server is stopped, its
 * ports must be closed, and the folders are removed. `WALNUT_KEEP=1` keeps the folders and prints
 * their path.
 */
export class TestServers {
  readonly folder = mkdtempSync(join(tmpdir(), "walnut-test-"));
  readonly #servers: Server[] = [];
  readonly #owned = new Set<Running>();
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
        throw new Error(`${String(error)}\nand the clean-up failed: ${String(left)}`, {
          cause: error,
        });
      });
      throw error;
    }
    await testServers.clear();
    return found;
  }

  /** Runs `cleanUp` at the end, when all processes have exited. */
  after(cleanUp: () => unknown): void {
    this.#cleanUps.push(cleanUp);
  }

  /** Kills a process at the end, if it still runs. Its files and ports are not checked. */
  own(running: Running): Running {
    this.#owned.add(running);
    running.child.once("close", () => this.#owned.delete(running));
    return running;
  }

  /**
   * Creates the certificates for the members of one cluster. @param hosts their addresses besides
   * 127.0.0.1
   */
  peerTls(hosts: readonly string[] = []): PeerTls {
    return makePeerTls(this, hosts);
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

  async start(
    binary: ServerBinary,
    memberConfig: MemberConfig,
    options: StartOptions = {},
  ): Promise<Server> {
    const server = await Server.start(binary, memberConfig, options);
    this.#servers.push(server);
    return server;
  }

  /**
   * Starts two servers that get the same requests, and waits until both give the answers of a
   * cluster that has been set up.
   */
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
    await Promise.all([...this.#owned].map((running) => running.end()));
    for (const server of this.#servers.filter(({ running }) => running)) {
      await server.stop().catch((error: unknown) => errors.push(String(error)));
      if (server.binary.family !== "walnut") continue;
      for (const file of strayFiles(server.memberConfig.dataDir)) {
        errors.push(`Walnut left a stray file: ${file}`);
      }
    }
    for (const server of this.#servers) server.client.close();
    const ports = new Set(
      this.#servers.flatMap(({ memberConfig }) => [memberConfig.clientPort, memberConfig.peerPort]),
    );
    for (const port of ports) {
      if (await listens(port)) {
        errors.push(`all servers have exited, but port ${port} still accepts connections`);
      }
    }
    for (const cleanUp of this.#cleanUps.splice(0)) await cleanUp();
    if (process.env["WALNUT_KEEP"] === "1") console.error(`folder kept: ${this.folder}`);
    else rmSync(this.folder, { recursive: true, force: true });
    if (errors.length > 0) throw new Error(errors.join("\n"));
  }
}

/**
 * Files that a data directory may contain after a clean stop. The log's next segment may have been
 * prepared.
 */
const EXPECTED_FILES = [
  /^member\/wal\/[0-9a-f]{16}-[0-9a-f]{16}\.wal(\.broken)?$/,
  /^member\/wal\/[01]\.tmp$/,
  /^member\/snap\/[0-9a-f]{16}-[0-9a-f]{16}\.snap(\.broken)?$/,
  /^member\/snap\/[0-9a-f]{16}\.snap\.db$/,
  /^member\/snap\/db$/,
  /^member\/outcomes\/[0-9a-f]{16}\.outcomes$/,
  /^member\/backup-lag\.txt$/,
  /^member\/(?:restored-from|backup-in-use|autopilot|events)\.json$/,
  // Of a member that was stopped without a quorum: the commands show what it waited for.
  /^autopilot-offer\.json$/,
  /^fixtures\/(client|peer)\/(cert|key)\.pem$/,
];

/** Files of a data directory that do not belong there. */
function strayFiles(dataDir: string): string[] {
  return filesBelow(dataDir).filter(
    (file) => !EXPECTED_FILES.some((pattern) => pattern.test(file)),
  );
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
