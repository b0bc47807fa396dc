/**
 * The healthy data directories that mishaps happen to: written by real etcd and by Walnut, with one member and with three, together with an older
 * copy of each (the "backup") and a record of everything that was acknowledged.
 *
 * In a cluster of three the last member is down for a while, and then receives a snapshot: its log has a gap, and its older copy is a member that
 * still has to receive one.
 */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { etcd } from "../../support/binaries.js";
import type { EtcdClient } from "../../support/client.js";
import { all, eventually } from "../../support/cluster.js";
import { freePort } from "../../support/ports.js";
import { SeededRandom } from "../../../src/base/testing/seeded-random.js";
import type { MemberConfig } from "../../support/servers.js";
import { copyTree, shortenSegments } from "./files.js";
import { Recorder, type History } from "./history.js";
import { etcdMembers, walnutMembers, type RunningMember, type StartMember, type StorageSettings } from "./members.js";

/** The recorded directories of one cluster. */
export interface Origin {
  readonly name: string;
  readonly folder: string;
  /** Names and ports. Their `dataDir` is where they were written. */
  readonly seats: readonly MemberConfig[];
  readonly history: History;
}

/** `now` is the newest state, `backup` the older one; `received` has the last member directly after it received a snapshot. */
export type Copy = "now" | "backup" | "received";

/** The data directory of a member in one of the copies. */
export const directoryOf = (origin: Origin, copy: Copy, member: number): string =>
  join(origin.folder, copy, origin.seats[member]!.name);

interface Recipe {
  readonly name: string;
  readonly members: 1 | 3;
  /** The server that writes the first part, and the one that continues after the backup. */
  readonly start: () => readonly [StartMember, StartMember];
}

const SETTINGS: StorageSettings = { snapshotCount: 25, catchUpEntries: 5 };
const SMALL_SEGMENTS: StorageSettings = { ...SETTINGS, segmentBytes: 6_000 };
/** Writes before the backup, between the backup and the snapshot for the last member, and after it. */
const WRITES = [40, 45, 15] as const;

const ofEtcd = (): StartMember => etcdMembers(etcd("newest"), SETTINGS);
const ofWalnut = (): StartMember => walnutMembers(SMALL_SEGMENTS);

/** Clusters of three are at an odd and an even place, so that each of two workers has one. */
const RECIPES: readonly Recipe[] = [
  { name: "etcd-1", members: 1, start: () => [ofEtcd(), ofEtcd()] },
  { name: "etcd-3", members: 3, start: () => [ofEtcd(), ofEtcd()] },
  { name: "walnut-1", members: 1, start: () => [ofWalnut(), ofWalnut()] },
  // Only so, a small directory of etcd has several segments.
  { name: "etcd-after-walnut-1", members: 1, start: () => [ofWalnut(), ofEtcd()] },
  { name: "walnut-3", members: 3, start: () => [ofWalnut(), ofWalnut()] },
];

/** Whether the case with this number is about a member of a cluster of three, which takes three times as long. */
export const isClusterCase = (number: number): boolean => RECIPES[number % RECIPES.length]!.members > 1;

/** Writes the directories into `folder`, or reads those that an earlier run left there. */
export async function prepareOrigins(folder: string, seed: number, report: (text: string) => void): Promise<Origin[]> {
  mkdirSync(folder, { recursive: true });
  const origins: Origin[] = [];
  for (const recipe of RECIPES) {
    const path = join(folder, recipe.name);
    if (!existsSync(join(path, "origin.json"))) {
      report(`writing ${recipe.name}`);
      rmSync(path, { recursive: true, force: true });
      await write(path, recipe, new SeededRandom(seed));
    }
    origins.push(readOrigin(path));
  }
  return origins;
}

/** Reads the record beside the directories. */
export function readOrigin(folder: string): Origin {
  return { ...(JSON.parse(readFileSync(join(folder, "origin.json"), "utf8")) as Omit<Origin, "folder">), folder };
}

async function write(folder: string, recipe: Recipe, random: SeededRandom): Promise<void> {
  const seats: MemberConfig[] = [];
  for (let i = 1; i <= recipe.members; i++) {
    const name = `m${i}`;
    const dataDir = join(folder, "written", name);
    seats.push({ name, dataDir, clientPort: await freePort(), peerPort: await freePort() });
  }
  mkdirSync(join(folder, "written"), { recursive: true });
  const recorder = new Recorder(random);
  const [first, second] = recipe.start();
  const cluster = new OriginalCluster(first, seats);
  const keep = (copy: Copy): void => {
    copyTree(join(folder, "written"), join(folder, copy));
    for (const { name } of seats) shortenSegments(join(folder, copy, name, "member", "wal"));
  };
  try {
    await cluster.start(seats);
    await recorder.prepare(cluster.client);
    await recorder.write(cluster.client, WRITES[0]);
    await cluster.stop();
    keep("backup");
    cluster.continueWith(second);

    await cluster.start(seats.length === 1 ? seats : seats.slice(0, -1));
    await recorder.write(cluster.client, WRITES[1]);
    if (seats.length > 1) {
      await cluster.start(seats.slice(-1));
      await cluster.settled(recorder.revision);
      await cluster.stop();
      keep("received");
      await cluster.start(seats);
    }
    await recorder.compact(cluster.client);
    await recorder.write(cluster.client, WRITES[2]);
    await cluster.settled(recorder.revision);
    const history = await recorder.finish(cluster.client);
    await cluster.stop();
    keep("now");
    rmSync(join(folder, "written"), { recursive: true });
    writeFileSync(join(folder, "origin.json"), JSON.stringify({ name: recipe.name, seats, history }));
  } finally {
    await cluster.stop();
  }
}

/** The running members while the directories are written. */
class OriginalCluster {
  #start: StartMember;
  readonly #seats: readonly MemberConfig[];
  #running: RunningMember[] = [];

  constructor(start: StartMember, seats: readonly MemberConfig[]) {
    this.#start = start;
    this.#seats = seats;
  }

  /** All writes go through the first member. */
  get client(): EtcdClient {
    return this.#running[0]!.client;
  }

  /** Uses another server from now on. */
  continueWith(start: StartMember): void {
    this.#start = start;
  }

  async start(seats: readonly MemberConfig[]): Promise<void> {
    this.#running.push(...(await all(seats.map(async (seat) => this.#start(seat, this.#seats)))));
  }

  /** Waits until all running members have applied the same entries. */
  async settled(revision: number): Promise<void> {
    await eventually("the members to apply the same entries", 60_000, async () => {
      const answers = await Promise.all(this.#running.map(async ({ client }) => client.status()));
      const isSettled = answers.every((each) => each.revision === revision && each.appliedIndex === answers[0]!.index);
      return isSettled ? true : answers.map((each) => `${each.appliedIndex} of ${each.index}`).join(", ");
    });
  }

  async stop(): Promise<void> {
    const running = this.#running;
    this.#running = [];
    await all(running.map(async (member) => member.stop()));
  }
}
