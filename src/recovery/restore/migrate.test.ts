/**
 * On a simulated disk. The texts are those of etcdutl 3.6.14 and 3.7.1, with which
 * `test/cli/commands-files.peers.test.ts` compares.
 */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { SimClock } from "../../../sim/clock.ts";
import { SimDisk } from "../../../sim/disk.ts";
import { exploreCrashes } from "../../../sim/explore.ts";
import { recordingLog } from "../../../sim/log.ts";
import { utf8FromText } from "../../base/binary/text.ts";
import { openBolt } from "../../storage/bolt/open.ts";
import { EntryType } from "../../base/proto/raft.ts";
import { createWal } from "../../storage/wal/create.ts";
import { type MigrateOptions, migrateStorage } from "./migrate.ts";
import { snapshotStatus } from "./status.ts";

const DB = "/data/member/snap/db";

const dependenciesOf = (
  disk: SimDisk,
): { disk: SimDisk; clock: SimClock; log: ReturnType<typeof recordingLog> } => ({
  disk,
  clock: new SimClock(),
  log: recordingLog(),
});

/** A data directory with these keys in the bucket meta, and one entry. */
async function directory(
  t: TestContext,
  meta: Record<string, string>,
  data = new Uint8Array(0),
): Promise<SimDisk> {
  const disk = new SimDisk({ folders: ["/data", "/data/member", "/data/member/snap"] });
  t.after(() => assert.deepEqual(disk.openHandles(), []));
  const db = await openBolt(dependenciesOf(disk), DB, { pageSize: 1024 });
  const write = db.beginWrite();
  const bucket = write.createBucket(utf8FromText("meta"));
  for (const [key, value] of Object.entries(meta)) {
    bucket.put(utf8FromText(key), utf8FromText(value));
  }
  await write.commit();
  await db.close();
  const options = { segmentBytes: 4096, prepareNextSegment: false };
  const wal = await createWal(
    dependenciesOf(disk),
    "/data/member/wal",
    utf8FromText("member"),
    options,
  );
  await wal.save({ term: 1, vote: 1n, commit: 1 }, [
    { type: EntryType.normal, term: 1, index: 1, data },
  ]);
  await wal.close();
  return disk;
}

function migrate(
  disk: SimDisk,
  target: string,
  options: Partial<MigrateOptions> = {},
): Promise<unknown> {
  return migrateStorage(dependenciesOf(disk), {
    dataDir: "/data",
    target,
    newest: "3.7.0",
    force: false,
    ...options,
  });
}

async function versionOf(disk: SimDisk): Promise<string> {
  return (await snapshotStatus(dependenciesOf(disk), DB)).version;
}

const TERM = { term: "\0\0\0\0\0\0\0\x02" };

test("the storage version is set, changed and deleted", async (t) => {
  const disk = await directory(t, TERM);
  for (const [before, target, stored] of [
    ["3.5.0", "3.7.0", "3.7.0"],
    ["3.7.0", "3.6.0", "3.6.0"],
    ["3.6.0", "3.6.0", "3.6.0"],
    ["3.6.0", "3.5.0", ""],
  ] as const) {
    assert.deepEqual(await migrate(disk, target), { before, overridden: undefined });
    assert.equal(await versionOf(disk), stored);
  }
});

test("an unknown version is rejected and the file is not changed; force stores it", async (t) => {
  const disk = await directory(t, { storageVersion: "3.6.0" });
  const bytes = disk.readAll(DB);
  await assert.rejects(
    migrate(disk, "3.9.0"),
    /cannot create migration plan: version "3.8.0" is not supported/,
  );
  await assert.rejects(
    migrate(disk, "3.7.0", { newest: "3.6.0" }),
    /version "3.7.0" is not supported/,
  );
  await assert.rejects(migrate(disk, "4.0.0"), /changing major storage version is not supported/);
  assert.deepEqual(disk.readAll(DB), bytes);
  await migrate(disk, "3.9.0", { force: true });
  assert.equal(await versionOf(disk), "3.9.0");
  await assert.rejects(migrate(disk, "3.5.0"), /version "3.9.0" is not supported/);
});

test("a db of 3.4 and a db in use are rejected, even with force", async (t) => {
  await assert.rejects(
    migrate(await directory(t, {}), "3.6.0", { force: true }),
    /missing term information/,
  );
  const disk = await directory(t, TERM);
  const member = await openBolt(dependenciesOf(disk), DB);
  await assert.rejects(migrate(disk, "3.6.0", { force: true }), { code: "BOLT_LOCKED" });
  await member.close();
});

test("a log with an entry of a newer version is not downgraded below it", async (t) => {
  // InternalRaftRequest { downgrade_version_test: { ver: "3.6.0" } }
  const entry = Uint8Array.of(0xe2, 0xea, 0x04, 7, 0x0a, 5, ...utf8FromText("3.6.0"));
  const disk = await directory(t, { storageVersion: "3.7.0" }, entry);
  await assert.rejects(
    migrate(disk, "3.5.0"),
    /target version \(3.5.0\) is lower than the version \(3.6.0\)/,
  );
  await migrate(disk, "3.6.0");
  assert.equal(await versionOf(disk), "3.6.0");
});

test("a power failure leaves the old version or the new one", async (t) => {
  const disk = await directory(t, { storageVersion: "3.7.0" });
  const from = disk.journal.length;
  await migrate(disk, "3.6.0");
  const seen = new Set<string>();
  await exploreCrashes({
    disk,
    from,
    draws: 4,
    check: async (after, { position }) => {
      const version = await versionOf(after);
      if (position === disk.journal.length) assert.equal(version, "3.6.0");
      seen.add(version);
    },
  });
  assert.deepEqual([...seen].sort(), ["3.6.0", "3.7.0"]);
});
