/**
 * On a simulated disk, with a power failure at every operation. `test/cli/restore.core.test.ts`
 * compares with etcdutl.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test, type TestContext } from "node:test";
import { SimClock } from "../../../sim/clock.ts";
import { SimDisk } from "../../../sim/disk.ts";
import { exploreCrashes } from "../../../sim/explore.ts";
import { recordingLog } from "../../../sim/log.ts";
import { latin1FromBytes, utf8FromText } from "../../base/binary/text.ts";
import { checkBolt } from "../../storage/bolt/check/offline.ts";
import { openBolt } from "../../storage/bolt/open.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import { revisionBytes } from "../../storage/mvcc/revisions/revision.ts";
import { decodeWalMetadata } from "../../base/proto/wal.ts";
import { SnapshotStore } from "../../storage/snap/snapshot-store.ts";
import { V2Store } from "../../storage/snap/v2-store.ts";
import { readWal } from "../../storage/wal/read.ts";
import { verifyWal } from "../../storage/wal/verify.ts";
import { newCluster } from "./cluster.ts";
import { RestoreError } from "./errors.ts";
import { type RestoreOptions, restoreSnapshot } from "./restore.ts";
import { snapshotStatus } from "./status.ts";

const DATA_DIR = "/data/m1";
const SNAPSHOT = "/backup/snapshot.db";
/** IDs as calculated by `etcdutl snapshot restore` 3.5.30 for these members. */
const THREE = "a=http://127.0.0.1:1,b=http://127.0.0.1:2,c=http://127.0.0.1:3";

const usual: RestoreOptions = {
  snapshot: SNAPSHOT,
  dataDir: DATA_DIR,
  walDir: undefined,
  name: "b",
  initialCluster: THREE,
  initialClusterToken: "etcd-cluster",
  initialAdvertisePeerUrls: ["http://127.0.0.1:2"],
  skipHashCheck: false,
  bumpRevision: 0,
  segmentBytes: 4096,
};

const dependenciesOf = (
  disk: SimDisk,
): { disk: SimDisk; clock: SimClock; log: ReturnType<typeof recordingLog> } => ({
  disk,
  clock: new SimClock(),
  log: recordingLog(),
});

/**
 * A disk with a snapshot from another cluster: two rows in the bucket key, a member and a removed
 * one.
 */
async function diskWithSnapshot(
  t: TestContext,
  { meta = {}, cluster = { clusterVersion: "3.5.0" } }: Record<string, Record<string, string>> = {},
): Promise<SimDisk> {
  const disk = new SimDisk({ folders: ["/backup", "/data"] });
  t.after(() => assert.deepEqual(disk.openHandles(), []));
  const db = await openBolt(dependenciesOf(disk), "/backup/db", { pageSize: 1024 });
  const write = db.beginWrite();
  const fill = (bucket: string, rows: readonly (readonly [Uint8Array, string])[]): void => {
    const into = write.createBucket(utf8FromText(bucket));
    for (const [key, value] of rows) into.put(key, utf8FromText(value));
  };
  fill("key", [
    [revisionBytes(2, 0), "x"],
    [revisionBytes(7, 1), "y"],
  ]);
  const rowsOf = (texts: Record<string, string>): [Uint8Array, string][] =>
    Object.entries(texts).map(([key, value]) => [utf8FromText(key), value]);
  fill("meta", rowsOf({ consistent_index: "12345678", ...meta }));
  fill("members", [[utf8FromText("77"), "{}"]]);
  fill("members_removed", [[utf8FromText("78"), "removed"]]);
  fill("cluster", rowsOf(cluster));
  await write.commit();
  await db.close();
  const bytes = disk.readAll("/backup/db");
  const digest = createHash("sha256").update(bytes).digest();
  disk.writeAll(SNAPSHOT, Buffer.concat([bytes, digest]));
  await disk.syncFolder("/backup");
  return disk;
}

function restoreOn(
  disk: SimDisk,
  options: Partial<RestoreOptions> = {},
): ReturnType<typeof restoreSnapshot> {
  return restoreSnapshot(
    { ...dependenciesOf(disk), sha256: () => createHash("sha256") },
    { ...usual, ...options },
  );
}

/** Every key of every bucket, as text. */
async function bucketsOf(
  disk: SimDisk,
  path: string,
): Promise<Record<string, Record<string, string>>> {
  const db = await openBolt(dependenciesOf(disk), path, { readOnly: true });
  const read = db.beginRead();
  const found: Record<string, Record<string, string>> = {};
  for (const name of read.buckets()) {
    const rows: Record<string, string> = {};
    found[latin1FromBytes(name)] = rows;
    read.bucket(name)!.forEach(undefined, undefined, (key, value) => {
      rows[latin1FromBytes(key)] = latin1FromBytes(value);
    });
  }
  read.end();
  await db.close();
  return found;
}

/** Opens log, snapshot and db as a start does, and checks that each has the new members. */
async function assertComplete(disk: SimDisk, walDir = `${DATA_DIR}/member/wal`): Promise<void> {
  const d = dependenciesOf(disk);
  assert.deepEqual(await checkBolt(d, `${DATA_DIR}/member/snap/db`), []);
  const snapshot = await new SnapshotStore(d, `${DATA_DIR}/member/snap`, {
    readOnly: true,
  }).loadNewestAny();
  assert.ok(snapshot !== undefined);
  const { index, term, confState } = snapshot.metadata;
  assert.deepEqual([index, term], [3, 1]);
  const { members, self, clusterId } = newCluster(usual);
  assert.deepEqual(
    confState.voters,
    members.map(({ id }) => id),
  );
  const store = V2Store.decode(snapshot.data).membership();
  assert.deepEqual(
    store.members.map(({ id, peerUrls }) => ({ id, peerUrls })),
    members.map(({ id, peerUrls }) => ({ id, peerUrls })),
  );
  const log = await verifyWal(d, walDir, { index: 0, term: 0 });
  assert.deepEqual(
    [log.entries, log.snapshots, log.hardState.commit, log.hardState.vote],
    [3, 2, 3, members[0]!.id],
  );
  assert.deepEqual(decodeWalMetadata(log.metadata), { nodeId: self.id, clusterId });
  assert.equal((await readWal(d, walDir, { index: 3, term: 1 })).entries.length, 0);
  const buckets = await bucketsOf(disk, `${DATA_DIR}/member/snap/db`);
  assert.deepEqual(
    Object.keys(buckets["members"]!),
    members.map(({ id }) => memberIdText(id)).sort(),
  );
  assert.deepEqual(buckets["members_removed"], {});
  assert.equal(Object.keys(buckets["key"]!).length, 2);
}

test("the members of the new cluster replace the old ones in log, snapshot and db; the keys stay", async (t) => {
  const disk = await diskWithSnapshot(t);
  const { memberId, clusterId } = await restoreOn(disk);
  assert.equal(memberIdText(memberId), "43ccf13c9d84d8d2");
  assert.equal(memberIdText(clusterId), "8db7cbf7c4cad526");
  await assertComplete(disk);
  const { meta, cluster } = await bucketsOf(disk, `${DATA_DIR}/member/snap/db`);
  assert.deepEqual(meta, {
    consistent_index: "\0\0\0\0\0\0\0\u0003",
    term: "\0\0\0\0\0\0\0\u0001",
  });
  assert.deepEqual(cluster, { clusterVersion: "3.5.0" });
});

test("a snapshot keeps its version, at most the emulated one, and loses its downgrade", async (t) => {
  for (const [saved, emulate, restored, storage] of [
    ["3.7.0", undefined, "3.7.0", "3.7.0"],
    ["3.6.0", undefined, "3.6.0", "3.6.0"],
    ["3.5.0", undefined, "3.5.0", undefined],
    ["3.5.0", "3.7", "3.5.0", undefined],
    ["3.7.0", "3.6", "3.6.0", "3.6.0"],
    ["3.7.0", "3.5", "3.5.0", undefined],
  ] as const) {
    const disk = await diskWithSnapshot(t, {
      meta: { storageVersion: "3.7.0" },
      cluster: { clusterVersion: saved, downgrade: '{"target-version":"3.6.0","enabled":true}' },
    });
    await restoreOn(disk, { emulate });
    const { meta, cluster } = await bucketsOf(disk, `${DATA_DIR}/member/snap/db`);
    assert.deepEqual([cluster, meta!["storageVersion"]], [{ clusterVersion: restored }, storage]);
  }
});

test("a separate WAL directory is created", async (t) => {
  const disk = await diskWithSnapshot(t);
  await restoreOn(disk, { walDir: "/logs/deep/m1" });
  await assertComplete(disk, "/logs/deep/m1");
  assert.equal(disk.exists(`${DATA_DIR}/member/wal`), false);
});

test("the WAL directory may be inside the data directory, whether or not that exists", async (t) => {
  for (const exists of [false, true]) {
    for (const walDir of ["/wal", "/logs/deep", "/member/wal", "/member/log", "-wal"].map(
      (end) => DATA_DIR + end,
    )) {
      const disk = await diskWithSnapshot(t);
      if (exists) await disk.makeFolder(DATA_DIR);
      await restoreOn(disk, { walDir });
      await assertComplete(disk, walDir);
      const names = [...(await disk.list("/data")), ...(await disk.list(DATA_DIR))].map(
        ({ name }) => name,
      );
      assert.doesNotMatch(names.join(), /restoring/);
    }
  }
});

test("a WAL directory that would contain the database is rejected before anything is written", async (t) => {
  const disk = await diskWithSnapshot(t);
  for (const walDir of [
    "/data/new",
    "/data/new/m1",
    "/data/new/m1/member",
    "/data/new/m1/member/snap",
  ]) {
    await assert.rejects(
      restoreOn(disk, { dataDir: "/data/new/m1", walDir }),
      /would contain the database/,
    );
    assert.deepEqual(await disk.list("/data"), []);
  }
});

test("raising the revision adds a row without a value and schedules a compaction at it", async (t) => {
  const disk = await diskWithSnapshot(t);
  await restoreOn(disk, { bumpRevision: 1000 });
  const { key, meta } = await bucketsOf(disk, `${DATA_DIR}/member/snap/db`);
  const raised = latin1FromBytes(revisionBytes(1007, 0));
  assert.equal(key![raised], "");
  assert.equal(meta!["scheduledCompactRev"], raised);
});

test("by default, several members write nothing, and name the flags that give the clock's revision", async (t) => {
  const disk = await diskWithSnapshot(t);
  const operationCount = disk.journal.length;
  await assert.rejects(restoreAt(disk, 2027, {}), {
    code: "RESTORE_BUMP_MISSING",
    message:
      / --bump-revision=6307199999993 --mark-compacted --initial-cluster-token=etcd-cluster-1798761600000$/,
  });
  assert.equal(disk.journal.length, operationCount);
  const { bump } = await restoreAt(disk, 2028, { bumpRevision: 6_307_199_999_993 });
  assert.equal(bump!.revision, 6_307_200_000_000);

  const missing = restoreAt(disk, 2027, { snapshot: "/backup/none", dataDir: "/data/m2" });
  await assert.rejects(missing, { code: "RESTORE_SNAPSHOT_MISSING" });
});

test("the fixed bump gives several members one revision, and a cluster ID that keeps out those without it", async (t) => {
  const disk = await diskWithSnapshot(t);
  const first = await restoreOn(disk, { bumpRevision: "fixed" });
  const other = { name: "c", initialAdvertisePeerUrls: ["http://127.0.0.1:3"] };
  const second = await restoreAt(disk, 2027, {
    ...other,
    dataDir: "/data/m2",
    bumpRevision: "fixed",
  });
  assert.deepEqual(first.bump, { revision: 1_000_000_007, by: 1_000_000_000 });
  assert.deepEqual([second.bump, second.clusterId], [first.bump, first.clusterId]);
  assert.notEqual(first.clusterId, newCluster(usual).clusterId);
});

test("by default, a single member keeps its IDs, and a second restore of its file gets higher revisions", async (t) => {
  const disk = await diskWithSnapshot(t);
  const alone = { initialCluster: "b=http://127.0.0.1:2" };
  const first = await restoreAt(disk, 2027, alone);
  const second = await restoreAt(disk, 2028, { ...alone, dataDir: "/data/m2" });
  assert.ok(second.bump!.revision > first.bump!.revision + 1_000_000_000);
  assert.equal(first.clusterId, newCluster({ ...usual, ...alone }).clusterId);
});

function restoreAt(
  disk: SimDisk,
  year: number,
  options: Partial<RestoreOptions>,
): ReturnType<typeof restoreSnapshot> {
  const d = { ...dependenciesOf(disk), sha256: () => createHash("sha256") };
  d.clock.wallNow = () => Date.UTC(year, 0);
  return restoreSnapshot(d, { ...usual, bumpRevision: "auto", ...options });
}

test("after a power failure at any operation the data directory is complete or does not exist", async (t) => {
  for (const walDir of [undefined, "/data/wal", `${DATA_DIR}/logs/wal`]) {
    const disk = await diskWithSnapshot(t);
    const from = disk.journal.length;
    await restoreOn(disk, { walDir });
    let complete = 0;
    const { places } = await exploreCrashes({
      disk,
      from,
      draws: 2,
      check: async (after, { position }) => {
        if (after.exists(DATA_DIR)) {
          complete++;
          await assertComplete(after, walDir);
          return;
        }
        assert.ok(
          position < disk.journal.length,
          "a restore that was reported as done is complete",
        );
        const remains = await after.list("/data");
        if (remains.length > 0) await assert.rejects(restoreOn(after, { walDir }), RestoreError);
        else await restoreOn(after, { walDir });
      },
    });
    assert.ok(places > 25 && complete > 0, `${places} places, ${complete} of them complete`);
  }
});

test("after any disk error no files are left, and the next attempt succeeds", async (t) => {
  const plan = await diskWithSnapshot(t);
  await restoreOn(plan, { walDir: "/data/wal" });
  let failed = 0;
  for (const kind of [
    "open",
    "write",
    "sync",
    "datasync",
    "rename",
    "make-folder",
    "sync-folder",
    "read",
  ] as const) {
    for (let nth = 1; nth <= plan.count(kind); nth++) {
      const disk = await diskWithSnapshot(t);
      const done = disk.count(kind);
      if (nth <= done) continue;
      disk.fail({ kinds: [kind], nth: nth - done, code: "DISK_IO" });
      const outcome = await restoreOn(disk, { walDir: "/data/wal" }).catch(
        (error: unknown) => error,
      );
      if (!(outcome instanceof Error)) continue; // the error had no effect
      failed++;
      const names = (await disk.list("/data")).map(({ name }) => name);
      assert.deepEqual(names, [], `${kind} ${nth}: ${outcome.message}`);
      await restoreOn(disk, { walDir: "/data/wal" });
      await assertComplete(disk, "/data/wal");
    }
  }
  assert.ok(failed > 20, `${failed} failures`);
});

test("the files of an interrupted restore are not overwritten", async (t) => {
  const disk = await diskWithSnapshot(t);
  await disk.makeFolder(`${DATA_DIR}.restoring`);
  await assert.rejects(
    restoreOn(disk),
    /RESTORE_UNFINISHED: \/data\/m1\.restoring exists: .*remove it/,
  );
  assert.equal(disk.exists(`${DATA_DIR}.restoring`), true);
});

test("the status is that of the bolt file in the snapshot; a damaged file is rejected", async (t) => {
  const disk = await diskWithSnapshot(t);
  const d = dependenciesOf(disk);
  const status = await snapshotStatus(d, SNAPSHOT);
  assert.deepEqual([status.revision, status.totalKeys], [7, 6]);
  assert.deepEqual(await snapshotStatus(d, "/backup/db"), status);
  await assert.rejects(
    snapshotStatus(d, "/backup/none"),
    /RESTORE_SNAPSHOT_MISSING: stat \/backup\/none/,
  );
  const renamed = Buffer.from(
    latin1FromBytes(disk.readAll("/backup/db")).replaceAll("cluster", "zluster"),
    "latin1",
  );
  disk.writeAll("/backup/bad", renamed);
  const refusal =
    /RESTORE_SNAPSHOT_INVALID: snapshot file integrity check failed. 2 errors found.\nBOLT_CHECKSUM: /;
  await assert.rejects(snapshotStatus(d, "/backup/bad"), refusal);
  // All except the meta pages.
  disk.writeAll("/backup/worse", disk.readAll("/backup/db").fill(0xff, 2 * 1024));
  await assert.rejects(snapshotStatus(d, "/backup/worse"), /BOLT_PAGE_ID/);
});

test("the advertised URL may be another name or spelling of the address in --initial-cluster", async (t) => {
  const resolveHost = (host: string): Promise<string> =>
    Promise.resolve(host === "m1" ? "127.0.0.1" : "127.0.0.2");
  const restore = async (listed: string, advertised: string): ReturnType<typeof restoreSnapshot> =>
    restoreSnapshot(
      {
        ...dependenciesOf(await diskWithSnapshot(t)),
        resolveHost,
        sha256: () => createHash("sha256"),
      },
      {
        ...usual,
        name: "m1",
        initialCluster: `m1=${listed}`,
        initialAdvertisePeerUrls: [advertised],
      },
    );
  for (const [listed, advertised] of [
    ["http://127.0.0.1:2380", "http://m1:2380"],
    ["http://m1:2380", "http://127.0.0.1:2380"],
    ["http://[::1]:2380", "http://[0:0:0:0:0:0:0:1]:2380"],
  ] as const) {
    assert.deepEqual(await restore(listed, advertised), await restore(listed, listed));
  }
  await assert.rejects(restore("http://127.0.0.1:2380", "http://m2:2380"), {
    code: "RESTORE_CLUSTER_INVALID",
    message: /resolved urls: "http:\/\/127.0.0.2:2380" != "http:\/\/127.0.0.1:2380"/,
  });
  await assert.rejects(restore("http://127.0.0.1:2380", "http://localhost:2380"), {
    code: "RESTORE_CLUSTER_INVALID",
  });
});

test("files that a member has set aside or left do not prevent a restore, and stay", async (t) => {
  const disk = await diskWithSnapshot(t);
  const left = [
    "fixtures",
    "lost+found",
    "member.damaged-20260101T000000Z",
    "member.kept-20260102T000000Z",
    "walnut-backup.tmp",
  ];
  for (const folder of ["", ...left]) {
    await disk.makeFolder(`${DATA_DIR}/${folder}`.replace(/\/$/, ""));
  }
  const files = ["autopilot-offer.json", "backup-in-use-1f.txt"];
  for (const file of files) disk.writeAll(`${DATA_DIR}/${file}`, utf8FromText("x"));
  await restoreOn(disk);
  await assertComplete(disk);
  const names = (await disk.list(DATA_DIR)).map(({ name }) => name);
  assert.deepEqual(names.sort(), [...left, ...files, "member"].sort());
  await assert.rejects(restoreOn(disk), { code: "RESTORE_OCCUPIED" });
  await disk.rename(`${DATA_DIR}/member`, `${DATA_DIR}/member.restored`);
  await assert.rejects(restoreOn(disk), { code: "RESTORE_OCCUPIED" });
});

test("in a directory that exists, `member` is complete or missing after a power failure", async (t) => {
  const disk = await diskWithSnapshot(t);
  await disk.makeFolder(DATA_DIR);
  await disk.syncFolder("/data");
  const from = disk.journal.length;
  await restoreOn(disk);
  await exploreCrashes({
    disk,
    from,
    draws: 1,
    check: async (after, { position }) => {
      if (after.exists(`${DATA_DIR}/member`)) await assertComplete(after);
      else {
        assert.ok(
          position < disk.journal.length,
          "a restore that was reported as done is complete",
        );
      }
    },
  });
});

test("a snapshot of etcd 3.8 is rejected, also with a version to emulate, and nothing is left", async (t) => {
  const disk = await diskWithSnapshot(t, {
    meta: { storageVersion: "3.8.0" },
    cluster: { clusterVersion: "3.8.0" },
  });
  for (const emulate of [undefined, "3.7"] as const) {
    await assert.rejects(restoreOn(disk, { emulate }), {
      code: "RESTORE_SNAPSHOT_NEWER",
      message: /snapshot\.db has version 3\.8.* up to 3\.7.*downgrade/,
    });
    assert.deepEqual(await disk.list("/data"), []);
  }
});
