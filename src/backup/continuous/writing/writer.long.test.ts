import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../../sim/disk.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import { sourceOfMember } from "../../service/member-source.ts";
import { DATA_DIR, machineOf } from "../../../server/member/test-support/fixture.ts";
import { Backup } from "../backup.ts";
import { handOver } from "../hand-over.ts";
import { BackupFixture, dependenciesOf } from "../test-support/fixture.ts";
import { fakeCodec, MemoryStore } from "../test-support/memory-store.ts";
import { DEFAULT_TIMING } from "./options.ts";

const QUICK_UPKEEP = { upkeepMs: 9000, confirmedMsMax: 3000, mergedFramesMin: 3 };
const otherCluster = { initialClusterToken: "other" };

test("a write is in the backup a second later, across segments of the log", async () => {
  const f = await BackupFixture.start();
  for (let round = 0; round < 3; round++) {
    await f.put(15, 300);
    await f.pass(1.2);
    await f.assertComplete();
  }
  const { timeline, durableIndex, problems, isConditional } = f.backup.state;
  assert.deepEqual(
    [timeline, durableIndex, problems, isConditional],
    [1, f.running.member.observe().appliedIndex, [], true],
  );
  await f.stop();
});

test("an idle member only looks for questions and audits, and a busy one also writes once a second", async () => {
  const f = await BackupFixture.start({
    timing: { upkeepMs: 30_000, confirmedMsMax: 10_000, keepMs: 30_000 },
  });
  const count = (pattern: RegExp): number =>
    f.store.requests.filter((request) => pattern.test(request)).length;
  await f.write(2);
  await f.pass(61);
  f.store.requests.length = 0;
  await f.pass(90);
  assert.deepEqual(
    [/^read owner-question/, /^list/, /^read (timelines|snapshots).*json$/, /^(?!list|read)/].map(
      count,
    ),
    [45, 18, 6, 0],
  );
  await f.write(2);
  f.store.requests.length = 0;
  for (let i = 0; i < 40; i++) {
    await f.put();
    await f.pass(0.25);
  }
  assert.ok(
    count(/^create log/) <= 11 && count(/^(?!create log|read owner-question)/) === 0,
    f.store.requests.join(),
  );
  await f.stop();
});

test("the last entries are uploaded at a stop, and the next start continues the timeline", async () => {
  const first = await BackupFixture.start();
  await first.write(1);
  await first.put(3);
  await first.stop();
  assert.equal((await first.restore()).revision, 5);
  const f = await BackupFixture.start({ machine: first.running, objects: first.store.objects });
  await f.write(10);
  await f.assertComplete();
  assert.deepEqual(f.store.keys("timelines/"), ["timelines/000001.json"]);
  await f.stop();
});

test("the last upload is repeated after a failure, and after a lost response", async () => {
  for (const fault of ["fail", "lose"] as const) {
    const f = await BackupFixture.start();
    await f.write(1);
    await f.put(3);
    await f.until(f.running.member.stop());
    let faults = 2;
    f.store.fault = () => (faults-- > 0 ? fault : undefined);
    await f.stop();
    assert.equal((await f.restore()).revision, 5, fault);
  }
});

test("the last upload goes on when another member has written a frame with fewer entries", async () => {
  const f = await BackupFixture.start();
  await f.write(1);
  const source = sourceOfMember(f.running.member, { dataDir: DATA_DIR, walDir: undefined });
  const atStart = [{ ...(await source.status()), role: "none" as const }];
  await f.put(1);
  const behind = await source.status();
  await f.put(2);
  await f.until(f.running.member.stop());
  const other = new Backup(dependenciesOf(f.running, new MemoryStore(f.store.objects)), {
    ...DEFAULT_TIMING,
    scratch: "/data/other",
  });
  other.follow({ ...source, status: () => Promise.resolve(atStart.pop() ?? behind) });
  await f.until(other.close());
  assert.equal((await f.restore()).revision, 3);
  await f.stop();
  assert.equal((await f.restore()).revision, 5);
});

test("a stop gives up on a store that stays down", async () => {
  const f = await BackupFixture.start();
  await f.write(1);
  f.store.fault = () => "fail";
  await f.put(3);
  await f.stop();
  assert.equal((await f.restore()).revision, 2);
});

test("while the store is down the lag grows; then the backup catches up, with the times of the entries", async () => {
  const f = await BackupFixture.start();
  await f.write(1);
  f.store.fault = () => "fail";
  const downAt = f.running.clock.wallNow();
  await f.write(10);
  const [index, at] = [f.running.member.observe().appliedIndex, f.running.clock.wallNow() - 1000];
  await f.write(10);
  assert.deepEqual(f.problems(), ["BACKUP_UNREACHABLE"]);
  assert.ok(Math.abs(f.backup.state.completeAt - downAt) <= 250);
  f.store.fault = () => undefined;
  await f.pass(6);
  await f.assertComplete();
  assert.deepEqual(f.problems(), []);
  assert.ok(f.running.clock.wallNow() - f.backup.state.completeAt <= 250);
  assert.ok(Math.abs((await f.restore(index)).at - at) <= 250);
  await f.stop();
});

test("entries that the member has deleted before they were uploaded begin a new timeline", async () => {
  const f = await BackupFixture.start({ member: { segmentsKept: 1 } });
  await f.write(1);
  f.store.fault = () => "fail";
  await f.write(1);
  await f.put(45, 500);
  await f.pass(40);
  // The first copy is outdated by the time it can be uploaded, and the timeline is interrupted
  // after the seal.
  f.store.fault = (operation) => (operation === "write" ? "fail" : undefined);
  await f.write(6);
  await f.put(45, 500);
  await f.pass(40);
  f.store.fault = (operation, key) =>
    operation === "create" && key.startsWith("timelines/") ? "fail" : undefined;
  await f.write(6);
  f.store.fault = () => undefined;
  await f.write(8);
  assert.deepEqual([f.backup.state.timeline, f.backup.state.gaps], [2, 1]);
  await f.assertComplete();
  await f.stop();
});

for (const fault of ["fail", "lose"] as const) {
  test(`the first write of each kind of object ${fault}s: no gap and no problem is left, and no snapshot is written twice`, async () => {
    const f = await BackupFixture.start({
      timing: { ...QUICK_UPKEEP, snapshotMsMax: 8000, rehearsalMs: 10_000 },
    });
    const kinds = new Set<string>();
    f.store.fault = (operation, key) => {
      const kind = `${operation} ${key.replace(/\/[^.]*/, "")}`;
      return operation === "list" || operation === "read" || kinds.size === kinds.add(kind).size
        ? undefined
        : fault;
    };
    await f.write(19);
    await f.pass(9);
    await f.assertComplete();
    assert.deepEqual(
      [f.backup.state.gaps, f.problems(), kinds.has("write rehearsals.json")],
      [0, [], true],
    );
    const uploads = f.store.requests.filter((request) => /^write .*\.db\.gz$/.test(request));
    assert.deepEqual(uploads, [...new Set(uploads)]);
    assert.deepEqual(await f.running.disk.list("/data/scratch"), []);
    await f.stop();
  });
}

test("a rehearsal whose outcome cannot be saved has not failed", async () => {
  const f = await BackupFixture.start({
    timing: { ...QUICK_UPKEEP, snapshotMsMin: 2000, rehearsalMs: 1e9 },
  });
  f.store.fault = (operation, key) =>
    operation === "write" && key.startsWith("rehearsals/") && f.store.objects.has(key)
      ? "fail"
      : undefined;
  await f.write(3);
  f.store.fault = () => undefined;
  await f.pass(20);
  assert.deepEqual([f.problems(), f.store.keys("rehearsals/").length], [[], 1]);
  await f.followAgain();
  await f.pass(5);
  assert.equal(f.backup.state.rehearsal?.outcome, "restored");
  await f.stop();
});

test("small objects are merged, and what no kept point in time needs is removed", async () => {
  const f = await BackupFixture.start({
    timing: { ...QUICK_UPKEEP, snapshotMsMax: 10_000, keepMs: 25_000 },
  });
  await f.write(50);
  const kept = f.running.member.observe().appliedIndex - 5;
  await f.write(15);
  assert.ok(f.store.keys("log/").length <= 20);
  assert.ok(
    f.store.keys("merged/").length > 2 &&
      !f.store.keys("merged/")[0]!.includes("/000000000000001-"),
  );
  assert.equal((await f.restore(kept)).index, kept);
  await assert.rejects(f.restore(5), { code: "BACKUP_NOT_FOUND" });
  await f.assertComplete();
  await f.stop();
});

for (const [title, member, added] of [
  ["another cluster", otherCluster, []],
  ["a cluster with the same ID", {}, ["rehearsals/000001/disputed.json"]],
] as const) {
  test(`${title} is rejected, also after a restart, and changes no object`, async () => {
    const first = await BackupFixture.start();
    await first.write(3);
    const before = new Map(first.store.objects);
    const machine = machineOf(new SimDisk(), 2);
    machine.clock.jumpWall(5000);
    const second = await BackupFixture.start({
      objects: first.store.objects,
      machine,
      member: { ...member, segmentsKept: 1 },
    });
    await second.pass(20);
    assert.deepEqual(second.problems(), ["BACKUP_OTHER_CLUSTER"], "while it is behind");
    await second.put(10);
    await second.pass(40);
    await second.put(45, 500);
    await second.pass(70);
    await second.followAgain();
    await second.pass(5);
    assert.deepEqual(
      second.problems(),
      ["BACKUP_OTHER_CLUSTER"],
      "when its log no longer shows the difference",
    );
    assert.deepEqual(
      first.store.objects,
      new Map([...before, ...added.map((key) => [key, first.store.objects.get(key)!] as const)]),
    );
    await first.write(1);
    await first.assertComplete();
    await Promise.all([first.stop(), second.stop()]);
  });
}

test("after a hand-over the first cluster is rejected, and the second begins a timeline", async () => {
  const first = await BackupFixture.start();
  await first.write(2);
  const second = await BackupFixture.start({
    objects: first.store.objects,
    member: otherCluster,
    seed: 2,
  });
  const d = dependenciesOf(second.running, new MemoryStore(first.store.objects));
  assert.equal((await handOver(d, memberIdText(second.running.member.clusterId))).timeline, 1);
  await first.write(2);
  assert.deepEqual(first.problems(), ["BACKUP_OTHER_CLUSTER"]);
  await second.write(8);
  await second.assertComplete();
  assert.deepEqual([second.backup.state.timeline, second.problems()], [2, []]);
  await Promise.all([first.stop(), second.stop()]);
});

test("a seal that is written so late that its number was free again does not count", async () => {
  const f = await BackupFixture.start();
  await f.write(2);
  const store = new MemoryStore(f.store.objects);
  const create = store.create.bind(store);
  let isLate = true;
  store.create = async (key, bytes) => {
    if (key.startsWith("log/") && isLate) {
      isLate = false;
      await f.write(3);
      store.objects.delete(key); // as after a merge
    }
    return create(key, bytes);
  };
  await handOver(dependenciesOf(f.running, store), "ab");
  await f.write(2);
  assert.deepEqual(f.problems(), ["BACKUP_OTHER_CLUSTER"]);
  await f.stop();
});

test("upkeep changes nothing in another backup that has taken the place of its own", async () => {
  const timing = { ...QUICK_UPKEEP, snapshotMsMax: 4000, keepMs: 9000 };
  const [first, second] = [
    await BackupFixture.start({ timing }),
    await BackupFixture.start({ member: otherCluster, seed: 2 }),
  ];
  await first.write(1);
  await second.write(2);
  first.store.objects.clear();
  for (const [key, bytes] of second.store.objects) first.store.objects.set(key, bytes);
  // The other's snapshot would count as abandoned.
  first.running.clock.jumpWall(2 * 24 * 3600 * 1000);
  first.store.fault = (operation) => (operation === "write" ? "fail" : undefined);
  await first.pass(12);
  assert.deepEqual(
    [first.problems(), first.store.objects],
    [["BACKUP_OTHER_CLUSTER"], second.store.objects],
  );
  await Promise.all([first.stop(), second.stop()]);
});

test("a store without conditional writes is reported at the start, and used", async () => {
  const f = await BackupFixture.start({
    prepareStore: (store) => {
      store.isConditional = false;
    },
  });
  assert.equal(f.backup.state.isConditional, false);
  assert.equal(
    f.running.log.lines.filter(({ message }) => message.includes("no conditional writes")).length,
    1,
  );
  await f.write(2);
  await f.assertComplete();
  await f.stop();
});

const ODD_STORES: Record<string, (store: MemoryStore, now: () => number) => void> = {
  "ignores conditions and allows one write a second for a name": (store, now) => {
    const writtenAt = new Map<string, number>();
    store.isConditional = false;
    store.fault = (operation, key) => {
      if (operation !== "create" && operation !== "write") return undefined;
      return now() - (writtenAt.get(key) ?? -Infinity) < 1000
        ? "fail"
        : void writtenAt.set(key, now());
    };
  },
  "rejects each conditional write": (store) => {
    store.create = () => Promise.resolve(false);
  },
  "rejects each conditional write, and has the probe from another store": (store) => {
    store.objects.set("conditional-write-check", new Uint8Array(1));
    store.create = () => Promise.resolve(false);
  },
};

for (const [title, prepare] of Object.entries(ODD_STORES)) {
  test(`a store that ${title} gets one snapshot, and all entries`, async () => {
    const machine = machineOf(new SimDisk());
    const f = await BackupFixture.start({
      machine,
      prepareStore: (store) => prepare(store, () => machine.clock.now()),
    });
    await f.write(6);
    await f.assertComplete();
    const uploads = f.store.requests.filter((request) => /^write .*\.db\.gz$/.test(request));
    assert.deepEqual([uploads.length, f.backup.state.isConditional, f.problems()], [1, false, []]);
    await f.stop();
  });
}

test("a bucket that is emptied under a running member is filled again", async () => {
  const f = await BackupFixture.start({ timing: QUICK_UPKEEP });
  await f.write(5);
  f.store.objects.clear();
  await f.write(25);
  await f.assertComplete();
  await f.stop();
});

test("a writer that finds only frames of its own log begins a new timeline", async () => {
  const f = await BackupFixture.start();
  await f.write(5);
  for (const key of f.store.keys("")) if (!key.startsWith("log/")) f.store.objects.delete(key);
  await f.followAgain();
  await f.write(15);
  await f.assertComplete();
  assert.deepEqual([f.backup.state.timeline, f.backup.state.gaps], [2, 1]);
  await f.stop();
});

for (const [title, codec, outcome] of [
  ["with an identity", fakeCodec({ recipient: 9, identity: 9 }), "restored"],
  ["without one", fakeCodec({ recipient: 9 }), "checked"],
] as const) {
  test(`a rehearsal ${title} finds a lost object, and a new snapshot leads past it`, async () => {
    const f = await BackupFixture.start({ codec, timing: { rehearsalMs: 10_000 } });
    await f.write(5);
    await f.until(
      f.running.member.requests.request({ compaction: { revision: 3, physical: false } }),
    );
    await f.write(7);
    assert.equal(f.backup.state.rehearsal?.outcome, outcome);
    f.store.objects.delete(f.store.keys("log/")[3]!);
    await f.write(10);
    assert.deepEqual(
      [f.backup.state.rehearsal.outcome, f.problems()],
      ["failed", ["BACKUP_DAMAGED"]],
    );
    await f.write(10);
    assert.deepEqual([f.backup.state.rehearsal.outcome, f.problems()], [outcome, []]);
    assert.equal(
      (await f.restore(undefined, fakeCodec({ identity: 9 }))).index,
      f.running.member.observe().appliedIndex,
    );
    assert.deepEqual(await f.running.disk.list("/data/scratch"), []);
    await f.stop();
  });
}

test("a rehearsal succeeds after compactions at 0 and at the newest revision", async () => {
  const f = await BackupFixture.start({ timing: { rehearsalMs: 5000 } });
  for (const revision of [0, 19]) {
    await f.put(9);
    await f.until(f.running.member.requests.request({ compaction: { revision, physical: false } }));
    await f.pass(6);
    assert.deepEqual(
      [f.backup.state.rehearsal?.outcome, f.backup.state.failures.rehearsal],
      ["restored", 0],
    );
  }
  await f.stop();
});

test("a member that went on alone while the store was down does not take newer entries for a gap", async () => {
  const first = await BackupFixture.start();
  await first.write(3);
  await first.stop();
  const second = await BackupFixture.start({
    objects: first.store.objects,
    seed: 2,
    member: { segmentsKept: 1 },
    prepareStore: (store) => {
      store.fault = () => "fail";
    },
  });
  await second.followAgain(4);
  await second.put(55, 500);
  await second.pass(70);
  second.store.fault = () => undefined;
  await second.pass(70);
  assert.match(second.backup.state.problems[0]!.reason, /may belong to a cluster with the same ID/);
  assert.equal(second.store.keys("timelines/").length, 1);
  await second.stop();
});

test("the directory above a backup is not taken for an empty one", async () => {
  const f = await BackupFixture.start();
  await f.write(1);
  await f.until(f.backup.unfollow());
  const objects = [...f.store.objects];
  f.store.objects.clear();
  assert.deepEqual(await f.until(f.backup.find()), { kind: "empty" });
  for (const [key, bytes] of objects) f.store.objects.set(`prod/${key}`, bytes);
  await assert.rejects(f.until(f.backup.find()), /there is one at \S+\/prod\. /);
  await f.stop();
});

test("a member that is behind the newest snapshot does not take over a backup that has lost its frames", async () => {
  const first = await BackupFixture.start({ timing: { ...QUICK_UPKEEP, snapshotMsMax: 8000 } });
  await first.write(12);
  await first.stop();
  for (const key of [...first.store.keys("log/"), ...first.store.keys("merged/")]) {
    first.store.objects.delete(key);
  }
  const second = await BackupFixture.start({ objects: first.store.objects });
  await second.pass(20);
  assert.deepEqual(
    [second.problems(), second.store.keys("timelines/").length],
    [["BACKUP_OTHER_CLUSTER"], 1],
  );
  await second.put(20);
  await second.pass(70);
  assert.equal(second.store.keys("timelines/").length, 1, "nor when it has passed that entry");
  await second.stop();
});
