/**
 * Machines that run one command each, for ever: Walnut with autopilot, or real etcd. Nothing here
 * changes the members of the cluster.
 */
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../../src/base/test-support/until.ts";
import {
  AuthDefinition,
  Client,
  type Member,
  type StatusResponse,
} from "../../../../src/client/exports.ts";
import { CHEAP_PASSWORDS } from "../../../support/auth.ts";
import { walnut, type ServerBinary } from "../../../support/binaries.ts";
import type { PeerTls } from "../../../support/peer-tls.ts";
import { runWalnut } from "../../../support/recovered.ts";
import type { Exit, Running } from "../../../support/running.ts";
import {
  initialCluster,
  type MemberConfig,
  Server,
  type TestServers,
} from "../../../support/servers.ts";
import { type Output } from "../../../support/tools.ts";

export const ROOT = { name: "root", password: "secret" };

const WITHIN = { withinMs: 120_000, everyMs: 100 };
const DIAL_MS = 1_000;
const CALL_MS = 20_000;
const STEP = /"msg":"(starting an etcd|autopilot acts|applied snapshot|ready to serve)/;

export class Machine {
  readonly config: MemberConfig;
  binary: ServerBinary = walnut();
  /** All but those of its place. */
  flags: readonly string[] = [];
  /** Counts its processes. */
  run = 0;
  /** Counts the losses of its data; after each it is another member. */
  wipes = 0;
  /** The current process, or the last one. */
  process: Running | undefined;
  readonly #testServers: TestServers;

  constructor(config: MemberConfig, testServers: TestServers) {
    this.config = config;
    this.#testServers = testServers;
  }

  get name(): string {
    return this.config.name;
  }

  get url(): string {
    return `http://127.0.0.1:${this.config.clientPort}`;
  }

  get pid(): number {
    return this.process!.pid;
  }

  get log(): readonly string[] {
    return this.process?.log ?? [];
  }

  get isRunning(): boolean {
    return this.process?.running === true;
  }

  start(...extra: readonly string[]): void {
    const flags = [...CHEAP_PASSWORDS, ...this.flags, ...extra];
    this.process = this.#testServers.own(
      new Server(this.binary, this.config, { founding: "in-flags", flags }),
    );
    this.run++;
  }

  async end(signal: "SIGKILL" | "SIGTERM" = "SIGKILL"): Promise<Exit | undefined> {
    return this.process?.end(signal);
  }

  /** Kills it, and deletes its data. */
  async wipe(): Promise<void> {
    await this.end();
    rmSync(this.config.dataDir, { recursive: true, force: true });
    this.wipes++;
  }

  /** The line in which its autopilot says that it waits for this cause. */
  waits(cause: string): Promise<string> {
    const isIt = (line: string): boolean =>
      line.includes('"autopilot waits"') && line.includes(`"cause":"${cause}"`);
    return until(
      () => this.log.find(isIt),
      () => `${this.name} waits (${cause})\n${this.describe()}`,
      WITHIN,
    );
  }

  /** Runs `walnut autopilot` on its data directory. */
  order(kind: "continue" | "set-aside" | "restore", ...flags: readonly string[]): Promise<Output> {
    return runWalnut("autopilot", kind, this.config.dataDir, ...flags);
  }

  describe(): string {
    return this.process?.summary(this.name) ?? `${this.name}, not started`;
  }
}

export class Fleet {
  readonly machines: Machine[] = [];
  readonly membersFile: string;
  readonly #testServers: TestServers;
  readonly #peerTls: PeerTls | undefined;
  readonly #clients = new Map<string, Client>();
  #user: typeof ROOT | undefined;

  constructor(testServers: TestServers, { hasPeerTls }: { readonly hasPeerTls: boolean }) {
    this.#testServers = testServers;
    this.#peerTls = hasPeerTls ? testServers.peerTls() : undefined;
    this.membersFile = join(testServers.folder, "members");
    testServers.after(() => this.#clients.forEach((client) => client.close()));
  }

  /** Machines that are not started yet. */
  async add(...names: readonly string[]): Promise<Machine[]> {
    for (const name of names) {
      this.machines.push(
        new Machine(await this.#testServers.memberConfig(name, this.#peerTls), this.#testServers),
      );
    }
    return this.machines.slice(-names.length);
  }

  /** Replaces the members file at once, as a ConfigMap is. */
  writeList(machines: readonly Machine[]): void {
    writeFileSync(`${this.membersFile}.new`, `${listOf(machines).replaceAll(",", "\n")}\n`);
    renameSync(`${this.membersFile}.new`, this.membersFile);
  }

  /** A client of its current process, as root once authentication is on. */
  client({ url, run: number }: Machine): Client {
    const key = `${url} ${number} ${this.#user?.name}`;
    const times = { dialTimeoutMs: DIAL_MS, connectTimeoutMs: DIAL_MS, callTimeoutMs: CALL_MS };
    if (!this.#clients.has(key)) {
      this.#clients.set(
        key,
        new Client({
          endpoints: [url],
          ...times,
          proxyVariables: {},
          ...(this.#user && { user: this.#user }),
        }),
      );
    }
    return this.#clients.get(key)!;
  }

  async enableAuthentication(at: Machine): Promise<void> {
    const { userAdd, userGrantRole, authEnable } = AuthDefinition.methods;
    const client = this.client(at);
    await client.auth(userAdd, userAdd.requestType.create(ROOT));
    await client.auth(userGrantRole, { user: "root", role: "root" });
    await client.auth(authEnable, {});
    this.#user = ROOT;
  }

  /** Undefined if it does not answer. */
  status(machine: Machine): Promise<StatusResponse | undefined> {
    return this.client(machine)
      .status(machine.url)
      .catch(() => undefined);
  }

  /** Waits until exactly these machines are the members, and each of them serves and votes. */
  untilVoters(machines: readonly Machine[]): Promise<Member[]> {
    let seen = "";
    const check = async (): Promise<Member[] | undefined> => {
      const lists: Member[][] = [];
      // The one that is waited for comes first, so the others are asked only at the end.
      for (const machine of machines) {
        if (!machine.isRunning) throw new Error(`a process has ended\n${machine.describe()}`);
        const answer = await this.client(machine)
          .memberList(true)
          .catch((error: unknown) => {
            seen = `${machine.name}: ${String(error)}`;
            return undefined;
          });
        if (answer === undefined) return undefined;
        const own = answer.members.find(({ ID }) => ID === answer.header?.memberId);
        seen = answer.members
          .map(({ name, isLearner }) => `${name}${isLearner ? " (learner)" : ""}`)
          .join(", ");
        const isRight =
          answer.members.length === machines.length &&
          answer.members.every(({ isLearner, clientURLs }) => !isLearner && clientURLs.length > 0);
        if (!isRight || own?.name !== machine.name) return undefined;
        lists.push(answer.members);
      }
      return lists[0];
    };
    return until(
      check,
      () => `${machines.length} voters; last seen: ${seen}\n${this.describe()}`,
      WITHIN,
    );
  }

  /** @param isWanted waits for such a leader */
  leader(isWanted: (machine: Machine) => boolean = () => true): Promise<Machine> {
    const find = async (): Promise<Machine | undefined> => {
      for (const machine of this.machines.filter((each) => each.isRunning && isWanted(each))) {
        const status = await this.status(machine);
        if (status !== undefined && status.leader === status.header?.memberId) return machine;
      }
      return undefined;
    };
    return until(find, () => `a leader\n${this.describe()}`, WITHIN);
  }

  doctor(machines: readonly Machine[], ...flags: readonly string[]): Promise<Output> {
    const user = this.#user === undefined ? [] : [`--user=${ROOT.name}:${ROOT.password}`];
    const endpoints = `--endpoints=${machines.map(({ url }) => url).join(",")}`;
    return runWalnut("doctor", endpoints, "--skip=disks,peer-certificates", ...user, ...flags);
  }

  /** The steps of a member's return since a time, each with its second, to see where the time went. */
  actionTimes(since: number): string {
    const steps = this.machines
      .flatMap(({ log }) => log.filter((line) => STEP.test(line)))
      .map((line) => JSON.parse(line) as { ts: string; msg: string; action?: string })
      .map(({ ts, msg, action }) => ({
        seconds: (Date.parse(ts) - since) / 1000,
        step: action ?? msg.split(" ")[0]!,
      }))
      .filter(({ seconds }) => seconds >= 0)
      .sort((a, b) => a.seconds - b.seconds);
    return steps.map(({ seconds, step }) => `${step} ${seconds.toFixed(1)}`).join(", ");
  }

  describe(): string {
    return this.machines.map((machine) => machine.describe()).join("\n");
  }
}

/** The value of `--initial-cluster`. */
export function listOf(machines: readonly Machine[]): string {
  return initialCluster(machines.map(({ config }) => config));
}
