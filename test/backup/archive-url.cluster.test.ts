/**
 * `walnut archive --to URL` beside real etcd: the backup has etcd's keys, and belongs to one
 * cluster.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import test from "node:test";
import { silentLog } from "../../src/base/platform/log.ts";
import { nodePlatform } from "../../src/base/platform/node/exports.ts";
import { rebuildFromTimeline } from "../../src/backup/continuous/reading/rebuild-from-timeline.ts";
import { mustHaveTimeline } from "../../src/backup/continuous/reading/timeline.ts";
import { openBackupDependencies } from "../../src/backup/continuous/node/dependencies.ts";
import { ArchiverProcess, storeIn } from "../support/archiver-process.ts";
import { reference, skipReason, walnut } from "../support/binaries.ts";
import { TestServers, type Server } from "../support/servers.ts";
import { run, type Output } from "../support/tools.ts";
import { older, skipWithoutOlder } from "../server/cluster/versions.ts";

const QUICK = { flags: ["--heartbeat-interval=20", "--election-timeout=200"] };

const archive = (...args: string[]): Promise<Output> =>
  run(walnut().command[0]!, [...walnut().command.slice(1), "archive", ...args]);

function startArchiver(
  { memberConfig, address }: Server,
  to: string,
  ...flags: string[]
): Promise<ArchiverProcess> {
  return ArchiverProcess.start({ dataDir: memberConfig.dataDir, to, endpoint: address, flags });
}

async function restoredHash(url: string, database: string): Promise<number | undefined> {
  const d = await openBackupDependencies({ url }, { ...nodePlatform(), log: silentLog });
  const timeline = await mustHaveTimeline(d);
  let hash: number | undefined;
  await rebuildFromTimeline(d, timeline, {
    database,
    end: await timeline.end(),
    onEnd: async ({ tables }) => {
      ({ hash } = await tables.store.hashKv(0));
    },
  });
  d.store.close();
  return hash;
}

for (const [version, binary] of [
  ["3.5", reference],
  ["3.4", older],
] as const) {
  test(
    `beside etcd ${version}, a rehearsal and a restore give etcd's hash`,
    { skip: skipReason() || skipWithoutOlder() },
    async (t) => {
      const servers = TestServers.for(t);
      const url = storeIn(servers.folder);
      const server = await servers.start(binary(), await servers.memberConfig(), QUICK);
      const { client } = server;
      for (const key of ["a", "b", "a"]) await client.put(key, "before");
      await client.call("DeleteRange", { key: "b" });
      await client.call("Compact", { revision: await client.revision(), physical: true });
      await client.put("c", "before");
      const archiver = await startArchiver(
        server,
        url,
        "--copy-interval=200ms",
        "--backup-rehearsal-interval=500ms",
      );
      t.after(() => archiver.end());
      await archiver.reach("timeline", 1);
      for (let i = 0; i < 20; i++) await client.put(`key${i % 7}`, `value ${i}`);
      await archiver.reach('rehearsal_outcome{outcome="restored"}', 1);
      await client.put("last", "just before the stop");
      await archiver.stop();
      assert.doesNotMatch(archiver.log.join("\n"), /BACKUP_DIFFERS/);
      assert.equal(
        await restoredHash(url, join(servers.folder, "restored.db")),
        (await client.hashKV()).hash,
      );
    },
  );
}

test(
  "another member's endpoint ends the archiver, as does another cluster's URL until it is handed over",
  { skip: skipReason() },
  async (t) => {
    const servers = TestServers.for(t);
    const url = storeIn(servers.folder);
    const [first, second] = await servers.startPair(reference(), reference(), QUICK);
    const owner = await startArchiver(first, url);
    t.after(() => owner.end());
    await owner.reach("timeline", 1);
    await owner.stop();

    const { dataDir } = second.memberConfig;
    const [mixed, rejected] = await Promise.all(
      [first, second].map(({ address }) =>
        archive(dataDir, "--to", url, "--backup-recipient=none", "--endpoints", address),
      ),
    );
    assert.deepEqual([mixed!.code, rejected!.code], [1, 1]);
    assert.match(mixed!.stderr, /^walnut: ARCHIVE_OTHER_LOG: the log in .* give --endpoints/m);
    const advice = /^walnut: BACKUP_OTHER_CLUSTER: .*`walnut archive (hand-over [^`]+)`/m.exec(
      rejected!.stderr,
    )?.[1];
    assert.match((await archive(...advice!.split(" "))).stdout, /^Timeline 1 .* has ended/);
    const heir = await startArchiver(second, url);
    t.after(() => heir.end());
    await heir.reach("timeline", 2);
    await heir.stop();
  },
);
