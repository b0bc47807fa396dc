import assert from "node:assert/strict";
import { test } from "node:test";
import { DiskError } from "../../../base/platform/disk-error.ts";
import { SeededRandom } from "../../../base/test-support/seeded-random.ts";
import { settle } from "../../../../sim/clock.ts";
import { SimDisk } from "../../../../sim/disk.ts";
import { Backend } from "../../../storage/mvcc/backend/backend.ts";
import { boltEngine } from "../../../storage/mvcc/backend/bolt-engine.ts";
import { utf8FromText } from "../../../base/binary/text.ts";
import type { MemberOptions } from "../options.ts";
import {
  contentOf,
  DATA_DIR,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  machineOf,
} from "../test-support/fixture.ts";

const DB = `${DATA_DIR}/member/snap/db`;

/** A directory with data, a snapshot and several log segments. */
async function usedDirectory(options: Partial<MemberOptions> = {}): Promise<SimDisk> {
  const running = await startMember(machineOf(new SimDisk()), options);
  for (let i = 0; i < 60; i++) {
    await timePassesUntil(running, running.member.writes.put(putRequest(`k${i}`, "x".repeat(80))));
  }
  await stopMember(running);
  return running.disk;
}

/**
 * Asserts that the start is rejected with this code and message, and that nothing on the disk has
 * changed.
 */
async function refuses(
  disk: SimDisk,
  code: string,
  sentence: RegExp,
  options: Partial<MemberOptions> = {},
): Promise<void> {
  const before = disk.tree();
  await assert.rejects(startMember(machineOf(disk), options), (error: Error & { code: string }) => {
    assert.equal(error.code, code, error.message);
    assert.match(error.message, sentence);
    return true;
  });
  assert.deepEqual(disk.tree(), before);
  assert.deepEqual(disk.openHandles(), []);
}

async function changeDb(disk: SimDisk, change: (backend: Backend) => void): Promise<void> {
  const machine = machineOf(disk);
  const backend = await Backend.open(machine.platform, DB, { engine: boltEngine });
  change(backend);
  await timePassesUntil(machine, backend.close());
}

/** Removes the segment with entry 1, as a purge does. */
async function purgeFirstSegment(disk: SimDisk): Promise<void> {
  const folder = `${DATA_DIR}/member/wal`;
  await disk.removeFile(`${folder}/${(await disk.list(folder))[0]!.name}`);
}

test("a db that is missing, empty or older than the snapshots is rebuilt from the log, if the log has all entries", async () => {
  const running = await startMember(machineOf(new SimDisk()));
  await timePassesUntil(running, running.member.writes.put(putRequest("early", "1")));
  await stopMember(running);
  const old = running.disk.readAll(DB);
  const again = await startMember(machineOf(running.disk));
  for (let i = 0; i < 60; i++) {
    await timePassesUntil(again, again.member.writes.put(putRequest(`k${i}`, "x".repeat(80))));
  }
  const content = await contentOf(again.member);
  await stopMember(again);
  for (const db of [undefined, new Uint8Array(0), old]) {
    const disk = again.disk.copy();
    if (db === undefined) await disk.removeFile(DB);
    else disk.writeAll(DB, db);
    const purged = disk.copy();
    const rebuilt = await startMember(machineOf(disk));
    assert.deepEqual(await contentOf(rebuilt.member), content);
    await stopMember(rebuilt);
    await purgeFirstSegment(purged);
    if (db === old) {
      await refuses(
        purged,
        "DB_BEHIND_SNAPSHOT",
        /snap\/db index \d+\) does not match with snapshot \(index \d+\)/,
      );
    } else await refuses(purged, "DB_MISSING", /snap\/db\) of the backend is missing/);
  }
});

test("the message of a rejected start ends with the command that says how to repair the directory", async () => {
  const disk = await usedDirectory();
  await disk.removeTree(`${DATA_DIR}/member/wal`);
  await refuses(
    disk,
    "LOG_BEHIND_DB",
    /empty data directory\. Run `walnut doctor \/data\/member-1` for the commands that repair this member\.$/,
  );
});

test("a log that ends before db is rejected", async () => {
  const disk = await usedDirectory();
  await changeDb(disk, (backend) =>
    backend.put("meta", utf8FromText("consistent_index"), Uint8Array.of(0, 0, 0, 0, 0, 0, 9, 9)),
  );
  await refuses(
    disk,
    "LOG_BEHIND_DB",
    /has entries up to 2313, but the log in .*wal ends at \d+.*an older copy/,
  );
});

test("a db without a log is rejected", async () => {
  const disk = await usedDirectory();
  await disk.removeTree(`${DATA_DIR}/member/wal`);
  await refuses(
    disk,
    "LOG_BEHIND_DB",
    /has a snapshot of the entries up to \d+, but there is no log in \S+: check --wal-dir/,
  );
});

test("a db of a newer etcd is rejected", async () => {
  const newer = await usedDirectory();
  await changeDb(newer, (backend) =>
    backend.put("meta", utf8FromText("storageVersion"), utf8FromText("3.8.0")),
  );
  await refuses(
    newer,
    "DATA_DIR_NEWER",
    /snap\/db was written by etcd 3\.8\.0, .* up to 3\.7: .*downgrade/,
  );
});

test("a snapshot file of another cluster is set aside, and the start uses an older one", async () => {
  const disk = await usedDirectory();
  const other = await usedDirectory({ initialClusterToken: "another" });
  const folder = `${DATA_DIR}/member/snap`;
  const newest = (await disk.list(folder)).findLast(({ name }) => name.endsWith(".snap"))!.name;
  disk.writeAll(`${folder}/${newest}`, other.readAll(`${folder}/${newest}`));
  const running = await startMember(machineOf(disk));
  await timePassesUntil(running, running.member.writes.put(putRequest("after", "1")));
  assert.equal((await contentOf(running.member)).size, 61);
  await stopMember(running);
  assert.deepEqual(
    disk.readAll(`${folder}/${newest}.broken`),
    other.readAll(`${folder}/${newest}`),
  );
});

test("a log with the db of another cluster is rejected", async () => {
  const disk = await usedDirectory();
  const other = await startMember(machineOf(new SimDisk()), { initialClusterToken: "another" });
  await timePassesUntil(other, other.member.writes.put(putRequest("a", "1")));
  await stopMember(other);
  disk.writeAll(DB, other.disk.readAll(DB));
  // The consistent index must not cause the rejection.
  await changeDb(disk, (backend) =>
    backend.put("meta", utf8FromText("consistent_index"), Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 63)),
  );
  await refuses(
    disk,
    "CLUSTER_MISMATCH",
    /wal belongs to member 8e9e05c52164694d of cluster .*snap\/db has only the members/,
  );
});

test("a member starts again after a crash while it applied entries from before it was added", async () => {
  const { disk, ...first } = await startMember(machineOf(new SimDisk()));
  await stopMember({ disk, ...first });
  await changeDb(disk, (backend) => {
    const [own] = backend.keys("members");
    const other = utf8FromText("2d8acd1c6af7f3bc");
    const text = Buffer.from(backend.get("members", own!)!).toString();
    backend.put(
      "members",
      other,
      utf8FromText(text.replace(/"id":\d+/, `"id":${String(0x2d8acd1c6af7f3bcn)}`)),
    );
    backend.delete("members", own!);
    backend.put("meta", utf8FromText("consistent_index"), new Uint8Array(8));
  });
  const again = await startMember(machineOf(disk));
  const { members } = await again.member.cluster.memberList(false);
  assert.ok(members.some(({ id }) => id === again.member.memberId));
  await stopMember(again);
});

test("a directory is rejected while another server uses it", async () => {
  const running = await startMember(machineOf(new SimDisk()));
  await assert.rejects(startMember({ ...machineOf(running.disk), clock: running.clock }), {
    code: "DATA_DIR_LOCKED",
  });
  await stopMember(running);
});

test("on a full disk the first start fails with a clear error; with free space the next one succeeds", async () => {
  const disk = new SimDisk({ capacityBytes: 3000 });
  await assert.rejects(startMember(machineOf(disk)), /(BOLT|WAL|DISK|DATA_DIR)_[A-Z_]+: .*member/);
  assert.deepEqual(disk.openHandles(), []);
  disk.capacityBytes = 1e9;
  await stopMember(await startMember(machineOf(disk)));
});

test("invalid options are rejected before anything is created", async () => {
  const peers = ["http://localhost:2380"];
  const cases: [Partial<MemberOptions>, RegExp][] = [
    [{ name: "" }, /--name is empty/],
    [{ dataDir: "relative" }, /not an absolute path/],
    [{ electionMs: 200 }, /--election-timeout\[200ms\] should be at least as 5 times/],
    [{ electionMs: 60_000 }, /too long/],
    [{ heartbeatMs: 0 }, /--heartbeat-interval/],
    [{ name: "other" }, /couldn't find local name "other".*: set --name to \w+, or add/],
    [
      { initialAdvertisePeerUrls: ["http://a:1"] },
      /--initial-cluster has default=.* but missing from/,
    ],
    [
      {
        initialCluster: new Map([
          ["default", peers],
          ["two", peers],
        ]),
      },
      /same peer URL twice/,
    ],
    [
      {
        initialCluster: new Map([
          ["default", peers],
          ["two", ["http://b:1"]],
        ]),
      },
      /--listen-peer-urls/,
    ],
    [{ initialClusterState: "existing" }, /--listen-peer-urls/],
  ];
  for (const [options, sentence] of cases) {
    await refuses(new SimDisk(), "OPTIONS_INVALID", sentence, options);
  }
});

test("a restarted member reads the members from the log and ignores the flags of a first start", async () => {
  const disk = new SimDisk();
  await stopMember(await startMember(machineOf(disk)));
  const flags = { name: "other", initialCluster: new Map([["third", ["http://c:1"]]]) };
  const member = await startMember(machineOf(disk), flags);
  assert.equal(member.member.name, "other");
  await stopMember(member);
});

test("a first start succeeds where a directory with an open file cannot be renamed", async () => {
  const disk = new SimDisk({ renamesOpenFolders: false });
  await stopMember(await startMember(machineOf(disk)));
  assert.deepEqual(disk.openHandles(), []);
});

test("after a power loss before the first log entry, a start with the same flags succeeds, and with other flags is rejected", async () => {
  const made = new SimDisk();
  await stopMember(await startMember(machineOf(made)));
  // The first write to the log after its creation contains its first entries.
  const logMade = made.journal.findIndex(
    (operation) => operation.kind === "rename" && operation.path.endsWith("wal.tmp"),
  );
  const firstEntries = made.journal.findIndex(
    (operation, at) =>
      at > logMade && operation.kind === "write" && operation.path.endsWith(".wal"),
  );
  const empty = made.platterWith(
    firstEntries,
    made.pendingAt(firstEntries).map(() => "kept" as const),
  );
  await refuses(
    empty.copy(),
    "CLUSTER_MISMATCH",
    /was made for member 8e9e05c52164694d of cluster/,
    {
      initialClusterToken: "another",
    },
  );
  await stopMember(await startMember(machineOf(empty)));
});

test("after a first start is killed at any directory sync, the next start makes all names durable", async () => {
  let kills = 0;
  for (let nth = 1; ; nth++) {
    const killed = await firstStartKilledAt(nth);
    if (killed === undefined) break;
    kills++;
    const running = await startMember(machineOf(killed));
    await timePassesUntil(running, running.member.writes.put(putRequest("key", "acknowledged")));
    const left = running.disk.crash({ mode: "lost", random: new SeededRandom(nth) });
    const again = await startMember(machineOf(left));
    assert.equal(
      (await contentOf(again.member)).get("key")?.value,
      "acknowledged",
      `killed at folder sync ${nth}`,
    );
    await stopMember(again);
  }
  assert.ok(kills >= 5, `a first start synced folders only ${kills} times`);
});

test("a start makes the name of the directory member durable, which a killed restore has only renamed", async () => {
  const first = await startMember(machineOf(new SimDisk()));
  await stopMember(first);
  const { disk } = first;
  await disk.rename(`${DATA_DIR}/member`, `${DATA_DIR}/staged`);
  await disk.syncFolder(DATA_DIR);
  await disk.rename(`${DATA_DIR}/staged`, `${DATA_DIR}/member`);
  const running = await startMember(machineOf(disk));
  await timePassesUntil(running, running.member.writes.put(putRequest("key", "acknowledged")));
  const again = await startMember(
    machineOf(disk.crash({ mode: "lost", random: new SeededRandom(1) })),
  );
  assert.equal((await contentOf(again.member)).get("key")?.value, "acknowledged");
  await stopMember(again);
});

test("a member restarts in a data directory that cannot be synced, if its directory member can", async () => {
  const first = await startMember(machineOf(new SimDisk()));
  await timePassesUntil(first, first.member.writes.put(putRequest("key", "value")));
  await stopMember(first);
  for (const code of ["DISK_DENIED", "DISK_UNSUPPORTED"] as const) {
    const disk = first.disk.copy();
    const sync = disk.syncFolder.bind(disk);
    disk.syncFolder = (path) =>
      path === DATA_DIR ? Promise.reject(new DiskError(code, path, code)) : sync(path);
    const running = await startMember(machineOf(disk));
    assert.equal((await contentOf(running.member)).size, 1);
    await stopMember(running);
  }
});

/**
 * The disk after a first start was killed at its nth folder sync; undefined if the start finished
 * before that.
 */
async function firstStartKilledAt(nth: number): Promise<SimDisk | undefined> {
  let left = nth;
  const start = { isStuck: false };
  const disk = new SimDisk({
    pace: (kind) => {
      if (kind !== "sync-folder" || --left !== 0) return undefined;
      start.isStuck = true;
      return new Promise(() => undefined);
    },
  });
  const machine = machineOf(disk);
  const starting = startMember(machine).catch(() => undefined);
  for (let turn = 0; turn < 100 && !start.isStuck; turn++) await settle();
  if (start.isStuck) return disk.kill();
  const running = await starting;
  assert.ok(running !== undefined, "the member started");
  await stopMember(running);
  return undefined;
}
