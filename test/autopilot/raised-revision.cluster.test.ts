/**
 * Clients stay up while a member goes on without a write that they have seen, and must end with
 * exactly the server's keys.
 */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import test, { describe } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { HANG_MS, until } from "../../src/base/test-support/until.ts";
import { Etcd, EtcdError } from "../../src/client/exports.ts";
import { changeSum } from "../../src/storage/bolt/test-support/change-sum.ts";
import { layoutOf } from "../../src/storage/data-directory/layout.ts";
import { etcd as realEtcd, skipReason } from "../support/binaries.ts";
import { runWalnut } from "../support/recovered.ts";
import { TestServers } from "../support/servers.ts";
import { untilBackedUp } from "../campaigns/cluster/backup/scenario.ts";
import { Fleet, listOf, type Machine } from "../campaigns/cluster/autopilot/fleet.ts";

const ALL = { prefix: "" };
const TIMES = ["--election-timeout=500", "--heartbeat-interval=50"];

interface Way {
  readonly members?: number;
  readonly hasBackup?: boolean;
  /** Makes the first member, which is stopped and lacks the last write, serve again. */
  readonly goOn: (survivor: Machine) => Promise<void>;
}

async function repair(survivor: Machine, ...flags: string[]): Promise<void> {
  const { stdout } = await runWalnut(
    "doctor",
    survivor.config.dataDir,
    "--fix",
    "--accept-loss",
    ...flags,
  );
  assert.match(stdout, /^Bumped the revision/m);
  survivor.start();
}

const WAYS: Readonly<Record<string, Way>> = {
  "continue without a quorum": {
    members: 2,
    async goOn(survivor) {
      await survivor.order("continue", "--yes");
      survivor.start();
    },
  },
  "continue of a single member that is behind its backup": {
    hasBackup: true,
    async goOn(survivor) {
      survivor.start();
      await survivor.waits("behind-backup");
      await survivor.order("continue", "--yes");
    },
  },
  "a repair without the log": {
    goOn(survivor) {
      rmSync(layoutOf(survivor.config.dataDir).walDir, { recursive: true });
      return repair(survivor);
    },
  },
  "a repair that keeps a db with a wrong sum": {
    goOn(survivor) {
      const { dbPath, walDir } = layoutOf(survivor.config.dataDir);
      rmSync(walDir, { recursive: true }); // it would rebuild db
      writeFileSync(dbPath, changeSum(readFileSync(dbPath), "wrong"));
      return repair(survivor, "--keep-db");
    },
  },
};

/**
 * Keeps the keys as most programs do: it reads them again only when its watch ends as compacted.
 * Ends with the client.
 */
async function follow(etcd: Etcd, keys: Map<string, string>): Promise<void> {
  for (;;) {
    try {
      const watch = await etcd.watch(ALL, { current: true });
      keys.clear();
      for await (const { key, value } of watch) {
        if (value === undefined) keys.delete(key);
        else keys.set(key, value);
      }
      return;
    } catch (error) {
      if (!(error instanceof EtcdError && error.code === "REVISION_COMPACTED")) throw error;
    }
  }
}

async function play(
  servers: TestServers,
  { members = 1, hasBackup = false, goOn }: Way,
): Promise<void> {
  const fleet = new Fleet(servers, { hasPeerTls: false });
  const machines = await fleet.add(...["m1", "m2"].slice(0, members));
  const survivor = machines[0]!;
  const { dataDir } = survivor.config;
  const backup = `${dataDir}.backup`;
  mkdirSync(backup);
  for (const machine of machines) {
    machine.flags = [
      ...TIMES,
      "--emulate=3.5",
      `--initial-cluster=${listOf(machines)}`,
      "--autopilot",
    ];
    if (hasBackup) {
      machine.flags = [
        ...machine.flags,
        `--backup-url=file://${backup}`,
        "--backup-recipient=none",
      ];
    }
    machine.start();
  }
  await fleet.untilVoters(machines);
  const etcd = new Etcd(survivor.url, { timeoutMs: HANG_MS });
  const watched = new Map<string, string>();
  const following = follow(etcd, watched);
  try {
    const mirror = await etcd.mirror(ALL);
    const untilBothHave = (keys: Record<string, string>): Promise<unknown> =>
      until(
        () => [watched, mirror].every((each) => isDeepStrictEqual(Object.fromEntries(each), keys)),
        () =>
          `${JSON.stringify(keys)}; watch ${[...watched].join(" ")}; mirror ${[...mirror].join(" ")}`,
      );
    await etcd.put("kept", "1");
    if (hasBackup) await untilBackedUp(fleet);
    await survivor.end("SIGTERM");
    cpSync(dataDir, `${dataDir}.earlier`, { recursive: true });
    survivor.start();
    await fleet.untilVoters(machines);
    const lost = await etcd.put("lost", "2");
    await untilBothHave({ kept: "1", lost: "2" });
    if (hasBackup) await untilBackedUp(fleet);
    await Promise.all(machines.map((machine) => machine.end()));
    rmSync(dataDir, { recursive: true });
    renameSync(`${dataDir}.earlier`, dataDir);

    await goOn(survivor);
    await fleet.untilVoters([survivor]);
    assert.ok((await etcd.put("later", "3")).revision > lost.revision);
    await untilBothHave({ kept: "1", later: "3" });

    await survivor.end("SIGTERM");
    const { client } = await servers.start(realEtcd("newest"), survivor.config, { flags: TIMES });
    await client.put("of etcd", "4");
    await untilBothHave({ kept: "1", later: "3", "of etcd": "4" });
    const stored: string[] = [];
    for await (const { key } of client.keys()) stored.push(Buffer.from(key).toString());
    assert.deepEqual(stored, ["kept", "later", "of etcd"]);
  } finally {
    await etcd.close();
    await following;
  }
}

describe(
  "a watch and a mirror have the server's keys, also under etcd",
  { concurrency: true, skip: skipReason() },
  () => {
    for (const [name, way] of Object.entries(WAYS)) {
      test(`after ${name}`, (t) => play(TestServers.for(t), way));
    }
  },
);
