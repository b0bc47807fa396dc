/**
 * Runs random series of four recoveries on real members. A watcher of etcd's Go client lives
 * through them, and must have the cluster's keys after each. With right clocks, each recovery must
 * also begin at the clock's revision.
 *
 * `WALNUT_SCHEDULES` is the number of series of each test, and `WALNUT_SEED` the seed of the first.
 */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { isDeepStrictEqual } from "node:util";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { until } from "../../../src/base/test-support/until.ts";
import { layoutOf } from "../../../src/storage/data-directory/layout.ts";
import { type ServerBinary, skipReason, walnut } from "../../support/binaries.ts";
import { EtcdctlMirror, maybeListKeys } from "../../support/etcdctl-mirror.ts";
import { chooseSeed } from "../../support/random.ts";
import { restoreMembers } from "../../support/restore-members.ts";
import {
  type MemberConfig,
  restoreFlags,
  type Server,
  TestServers,
} from "../../support/servers.ts";
import { type Output, run } from "../../support/tools.ts";

const FIRST_SEED = chooseSeed(process.env["WALNUT_SEED"]);
const SERIES_COUNT = Number(process.env["WALNUT_SCHEDULES"] ?? 1);
const RECOVERY_COUNT = 4;
const HOUR_MS = 3_600_000;
/** The two meta pages with which a database begins. */
const META_BYTES = 8192;
const FLAGS = ["--election-timeout=500", "--heartbeat-interval=50", "--backup-recipient=none"];

const clockRevision = (): number => (Date.now() - Date.UTC(2025, 0)) * 100;

/** Returns Walnut with a wall clock that is wrong by `errorMs`. */
function walnutWithClock(errorMs: number): ServerBinary {
  const script = `const{now}=Date;Date.now=()=>now()+${errorMs}`;
  return walnut([`--import=data:text/javascript,${script}`]);
}

function runCommand({ command }: ServerBinary, ...args: string[]): Promise<Output> {
  return run(command[0]!, [...command.slice(1), ...args]);
}

async function mustRun(binary: ServerBinary, ...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await runCommand(binary, ...args);
  assert.equal(code, 0, stdout + stderr);
}

/** Three machines, the cluster that runs on the first or on all of them, and what it has saved. */
class Site {
  /** A snapshot file and a backup of each cluster so far. */
  readonly files: string[] = [];
  readonly backupUrls: string[] = [];
  members: Server[] = [];

  readonly random: SeededRandom;
  readonly #servers: TestServers;
  readonly #machines: readonly MemberConfig[];
  readonly #clockErrorsMs: readonly number[];
  #nameCount = 0;

  constructor(
    servers: TestServers,
    machines: readonly MemberConfig[],
    random: SeededRandom,
    clockErrorsMs: readonly number[],
  ) {
    this.#servers = servers;
    this.#machines = machines;
    this.random = random;
    this.#clockErrorsMs = clockErrorsMs;
  }

  get firstDataDir(): string {
    return this.#machines[0]!.dataDir;
  }

  /** Returns Walnut with a newly drawn error of its clock. */
  drawWalnut(): ServerBinary {
    return walnutWithClock(this.random.pick(this.#clockErrorsMs));
  }

  newPath(): string {
    return join(this.#servers.folder, `saved-${++this.#nameCount}`);
  }

  /** Starts members with a new backup, so that the earlier backups know nothing of them. */
  async start(size: number, ...flags: string[]): Promise<void> {
    const directory = this.newPath();
    mkdirSync(directory);
    this.backupUrls.push(`file://${directory}`);
    await this.startWithLastBackup(size, ...flags);
    await until(() => existsSync(join(directory, "timelines/000001.json")), "the backup");
  }

  async startWithLastBackup(size: number, ...flags: string[]): Promise<void> {
    const binary = this.drawWalnut();
    const memberConfigs = this.#machines.slice(0, size);
    const options = {
      founding: { memberConfigs, state: "new" },
      flags: [...FLAGS, `--backup-url=${this.backupUrls.at(-1)}`, ...flags],
    } as const;
    this.members = await Promise.all(
      memberConfigs.map((machine) => this.#servers.start(binary, machine, options)),
    );
  }

  async stop(): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill()));
  }

  async loseDisks(): Promise<void> {
    await this.stop();
    for (const { dataDir } of this.#machines) rmSync(dataDir, { recursive: true, force: true });
  }

  /** Restores one member or three. Each machine has its own clock. */
  async restore(source: string): Promise<void> {
    await this.loseDisks();
    const machines = this.#machines.slice(0, this.random.pick([1, 3]));
    await restoreMembers(
      machines.map((machine) => (flags) => {
        const args = ["snapshot", "restore", source, ...restoreFlags(machine, machines), ...flags];
        return runCommand(this.drawWalnut(), ...args);
      }),
    );
    await this.start(machines.length);
  }

  /** Puts a key that no other write has. A new cluster may still change its leader, so it retries. */
  async putNewKey(member = this.members[0]!): Promise<void> {
    const name = `write-${++this.#nameCount}`;
    const flags = [`--endpoints=${member.address}`];
    await until(async () => (await runCommand(walnut(), "put", name, name, ...flags)).code === 0);
  }

  async saveFile(): Promise<void> {
    const path = this.newPath();
    await mustRun(walnut(), "snapshot", "save", path, `--endpoints=${this.members[0]!.address}`);
    this.files.push(path);
  }
}

interface Recovery {
  /** The size that the cluster must have. By default any size will do. */
  readonly size?: number;
  readonly run: (site: Site) => Promise<void>;
}

const RECOVERIES: Readonly<Record<string, Recovery>> = {
  "restore of a file": { run: (site) => site.restore(site.random.pick(site.files)) },
  "restore of a backup": { run: (site) => site.restore(site.random.pick(site.backupUrls)) },
  "restore by autopilot": {
    async run(site) {
      await site.loseDisks();
      await site.startWithLastBackup(site.members.length, "--autopilot");
      const isVoter = async ({ client }: Server): Promise<boolean> =>
        !(await client.status()).isLearner;
      for (const member of site.members) await until(() => isVoter(member), "the promotion");
    },
  },
  recover: {
    async run(site) {
      const point = `--to=rev:${(await site.members[0]!.client.revision()) - 1}`;
      const path = site.newPath();
      await site.members[0]!.stop();
      await mustRun(walnut(), "recover", site.firstDataDir, point, "-o", path);
      await site.restore(path);
    },
  },
  salvage: {
    async run(site) {
      const [damaged, path] = [site.newPath(), site.newPath()];
      writeFileSync(damaged, readFileSync(site.random.pick(site.files)).fill(0, 0, META_BYTES));
      await mustRun(walnut(), "db", "salvage", damaged, "--accept-loss", "-o", path);
      await site.restore(path);
    },
  },
  "forced start": {
    size: 3,
    async run(site) {
      await site.members[0]!.stop();
      await site.putNewKey(site.members[1]);
      await site.stop();
      await site.start(1, "--force-new-cluster");
    },
  },
  "repair without the log": {
    size: 1,
    async run(site) {
      await site.stop();
      rmSync(layoutOf(site.firstDataDir).walDir, { recursive: true });
      await mustRun(site.drawWalnut(), "doctor", site.firstDataDir, "--fix", "--accept-loss");
      await site.start(1);
    },
  },
};

/** Writes, saves a file that lacks the last write, and waits until the mirror has all keys. */
async function serve(site: Site, mirror: EtcdctlMirror): Promise<void> {
  await site.putNewKey();
  await site.saveFile();
  await site.putNewKey();
  const listings = await Promise.all(site.members.map(({ address }) => maybeListKeys(address)));
  assert.ok(listings[0] !== undefined);
  for (const listing of listings) assert.deepEqual(listing, listings[0]);
  const { keys } = listings[0];
  await until(() => isDeepStrictEqual(mirror.keys, keys), "the watcher to have the cluster's keys");
}

for (const [clocks, clockErrorsMs] of [
  ["right clocks", [0]],
  ["clocks that are an hour wrong", [-HOUR_MS, 0, HOUR_MS]],
] as const) {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SERIES_COUNT; seed++) {
    const title = `with ${clocks}, a watcher has the keys after each recovery (WALNUT_SEED=${seed})`;
    test(title, { skip: skipReason() }, async (t) => {
      const servers = TestServers.for(t);
      const machines: MemberConfig[] = [];
      for (const name of ["a", "b", "c"]) machines.push(await servers.memberConfig(name));
      // The two tests get different series.
      const random = new SeededRandom(seed * clockErrorsMs.length);
      const site = new Site(servers, machines, random, clockErrorsMs);
      await site.start(random.pick([1, 3]));
      const endpoints = machines.map(({ clientPort }) => `127.0.0.1:${clientPort}`).join();
      await using mirror = new EtcdctlMirror(endpoints);
      await serve(site, mirror);

      for (let count = 0; count < RECOVERY_COUNT; count++) {
        const [name, recovery] = random.pick(
          Object.entries(RECOVERIES).filter(
            ([, { size }]) => size === undefined || size === site.members.length,
          ),
        );
        const earliest = clockRevision();
        await recovery.run(site);
        const { revision } = await site.members[0]!.client.status();
        t.diagnostic(`${name}: ${site.members.length} at revision ${revision}`);
        if (clocks === "right clocks") {
          assert.ok(earliest <= revision && revision <= clockRevision());
        }
        await serve(site, mirror);
      }
      await site.stop();
    });
  }
}
