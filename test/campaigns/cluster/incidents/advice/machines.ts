/**
 * The cluster of one trial: members with autopilot on loopback addresses of their own, and a backup
 * in a folder.
 */
import assert from "node:assert/strict";
import { createWriteStream, existsSync, mkdirSync, renameSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { ClusterFacts } from "../../../../../src/tools/doctor/cluster/cluster-facts.ts";
import { gatherFacts } from "../../../../../src/tools/doctor/cluster/gather/gather.ts";
import { backupPageOf, isKnown } from "../../../../../src/readers/cluster/facts.ts";
import { walnut } from "../../../../support/binaries.ts";
import { EtcdClient } from "../../../../support/client.ts";
import { describeExit, Running, whileRunning } from "../../../../support/running.ts";

/** These checks remember the last 15 minutes, so no step could make them pass. */
export const SKIPPED = ["incidents", "disks", "load"] as const;
export const QUOTA_BYTES = 4_000_000;
export const KEY_FOLDER = "keys";
/**
 * Many clusters wait at once, and heartbeats and the optimizing compiler would be most of their
 * work.
 */
const FEWER_HEARTBEATS = "--heartbeat-interval=200";
const SET_UP_WITHIN_MS = 120_000;

export class Machine {
  readonly name: string;
  readonly dataDir: string;
  readonly url: string;
  readonly peerUrl: string;
  readonly #site: Machines;
  #process: Running | undefined;
  #movedCount = 0;

  constructor(site: Machines, name: string, address: string) {
    this.#site = site;
    this.name = name;
    this.dataDir = resolve(site.folder, name);
    [this.url, this.peerUrl] = [`http://${address}:2379`, `http://${address}:2380`];
  }

  get isRunning(): boolean {
    return this.#process?.running === true;
  }

  /** For the line of a trial that has failed. */
  get status(): string {
    return `${this.name}: ${this.#process?.exit === undefined ? "no exit" : describeExit(this.#process.exit)}`;
  }

  /** The flags that a start and a restore have in common. */
  get identity(): string[] {
    return [
      `--name=${this.name}`,
      `--data-dir=${this.dataDir}`,
      `--initial-advertise-peer-urls=${this.peerUrl}`,
      `--initial-cluster=${this.#site.all.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join()}`,
      `--backup-identity-file=${resolve(KEY_FOLDER, "backup-key.txt")}`,
    ];
  }

  /** Resolves when the port answers. The member may then wait for a long time. */
  async start(): Promise<void> {
    const urls = [
      `--listen-client-urls=${this.url}`,
      `--advertise-client-urls=${this.url}`,
      `--listen-peer-urls=${this.peerUrl}`,
    ];
    const rest = [
      "--autopilot",
      `--backup-url=${this.#site.backupUrl}`,
      `--quota-backend-bytes=${QUOTA_BYTES}`,
    ];
    this.#process = new Running([
      ...walnut(["--no-opt"]).command,
      ...this.identity,
      ...urls,
      ...rest,
      FEWER_HEARTBEATS,
    ]);
    this.#process.child.stderr!.pipe(createWriteStream(`${this.dataDir}.log`, { flags: "a" }));
    const answers = (): Promise<boolean> =>
      fetch(`${this.url}/livez`, { method: "HEAD" }).then(
        () => true,
        () => false,
      );
    await whileRunning([this.#process], "its port answered", answers, {
      withinMs: SET_UP_WITHIN_MS,
      everyMs: 1_000,
    });
  }

  async stop(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    await this.#process?.end(signal);
  }

  signal(signal: NodeJS.Signals): void {
    this.#process!.child.kill(signal);
  }

  moveDataAway(): void {
    renameSync(this.dataDir, `${this.dataDir}.moved-${++this.#movedCount}`);
  }

  /** On a new connection, because the member may have restarted. */
  async ask<Result>(work: (client: EtcdClient) => Promise<Result>): Promise<Result> {
    const client = new EtcdClient(new URL(this.url).host);
    return work(client).finally(() => client.close());
  }
}

export class Machines {
  readonly folder: string;
  readonly all: readonly Machine[];
  readonly backupUrl: string;
  readonly #store: string;
  readonly #written: string[] = [];

  constructor(trial: number, size: number) {
    this.folder = resolve(`trial-${trial}`);
    this.#store = resolve(this.folder, "backup");
    this.backupUrl = `file://${this.#store}`;
    const subnet = `127.${1 + (trial >> 8)}.${trial & 0xff}`;
    this.all = Array.from(
      { length: size },
      (_, i) => new Machine(this, `m${i + 1}`, `${subnet}.${i + 1}`),
    );
    mkdirSync(this.#store, { recursive: true });
  }

  /** @returns whether that has changed anything */
  mountStore(isMounted: boolean): boolean {
    const [from, to] = isMounted
      ? [`${this.#store}.away`, this.#store]
      : [this.#store, `${this.#store}.away`];
    if (!existsSync(from)) return false;
    renameSync(from, to);
    return true;
  }

  facts(among: readonly Machine[] = this.all): Promise<ClusterFacts> {
    return gatherFacts(
      { endpoints: among.map(({ url }) => url), dialTimeoutMs: 2_000, callTimeoutMs: 5_000 },
      SKIPPED,
    );
  }

  /**
   * Waits until these members serve, and have applied the same entries, which the backup may have
   * to have too.
   */
  async level(members: readonly Machine[], withBackup: boolean): Promise<void> {
    for (const end = performance.now() + SET_UP_WITHIN_MS; ; await pause(2_000)) {
      assert.ok(performance.now() < end, "the members or the backup have not caught up");
      const facts = await this.facts(members);
      const applied = facts.members.flatMap(({ state }) =>
        isKnown(state) && state.hasLeader ? state.appliedIndex : [],
      );
      const serving = facts.autopilot.filter(({ isServing }) => isServing);
      if (Math.min(applied.length, serving.length) < members.length || new Set(applied).size > 1) {
        continue;
      }
      if (
        !withBackup ||
        facts.members.some((member) => backupPageOf(member)?.lastIndex === applied[0])
      ) {
        return;
      }
    }
  }

  /** Writes keys that must survive. */
  async write(through: Machine): Promise<void> {
    const keys = Array.from({ length: 5 }, (_, i) => `kept/${this.#written.length + i}`);
    await through.ask((client) => Promise.all(keys.map((key) => client.put(key, "value"))));
    this.#written.push(...keys);
  }

  async lostKeys(at: Machine): Promise<string[]> {
    const lost = new Set(this.#written);
    await at.ask(async (client) => {
      for await (const { key } of client.keys()) lost.delete(Buffer.from(key).toString());
    });
    return [...lost];
  }
}
