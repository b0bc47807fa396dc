import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { clockRevisionOf } from "../../../recovery/revision-bump/revision-bump.ts";
import { SimDisk } from "../../../../sim/disk.ts";
import { concatBytes } from "../../../base/binary/bytes.ts";
import { readAccess } from "../../../recovery/replay/withdraw-access.ts";
import { StateMachine } from "../../../recovery/replay/state-machine.ts";
import {
  DATA_DIR,
  deleteRequest,
  machineOf,
  timePassesUntil,
} from "../../../server/member/test-support/fixture.ts";
import { checkBolt } from "../../../storage/bolt/check/offline.ts";
import { changeSum } from "../../../storage/bolt/test-support/change-sum.ts";
import { readDatabaseFacts } from "../../../storage/data-directory/database-facts.ts";
import { restoreBackup, type BackupRestored, type BackupRestoreOptions } from "../restore.ts";
import { MemoryStore } from "../test-support/memory-store.ts";
import { BackupFixture, dependenciesOf, type FixtureOptions } from "../test-support/fixture.ts";
import { Catalog } from "./catalog.ts";

test("a rebuilt database has the reported index, although the entries after its snapshot changed nothing", async () => {
  const fixture = await BackupFixture.start();
  await fixture.until(fixture.running.member.writes.deleteRange(deleteRequest("absent")));
  await fixture.pass(3);
  const { index, snapshot } = await fixture.restore();
  assert.ok(index > snapshot.index);
  const stored = await fixture.until(
    readDatabaseFacts(fixture.running.platform, "/data/restored.db"),
  );
  assert.equal(stored?.consistentIndex, index);
  await fixture.stop();
});

/** A backup whose first snapshot is intact, and whose later ones have a wrong sum. */
async function afterLostWrite(
  t: TestContext,
  timing: FixtureOptions["timing"] = {},
): Promise<BackupFixture> {
  const fixture = await BackupFixture.start({
    timing: { upkeepMs: 5000, snapshotMsMax: 10_000, ...timing },
  });
  const { files } = fixture.running.member;
  const copyDatabase = files.copyDatabase.bind(files);
  t.mock.method(files, "copyDatabase", async () => {
    const copy = await copyDatabase(new Uint8Array(1024 * 1024));
    async function* chunks(): AsyncGenerator<Uint8Array> {
      const parts: Uint8Array[] = [];
      for await (const part of copy.chunks) parts.push(part.slice());
      yield changeSum(concatBytes(parts), "wrong");
    }
    return { ...copy, chunks: chunks() };
  });
  await fixture.write(25);
  await fixture.pass(3);
  return fixture;
}

async function restore(
  fixture: BackupFixture,
  options: Partial<BackupRestoreOptions> = {},
): Promise<BackupRestored> {
  const { d } = fixture;
  const peerUrl = "http://localhost:2380";
  await d.disk.removeTree("/data/restored");
  return fixture.until(
    restoreBackup(d, await Catalog.open(d), {
      dataDir: "/data/restored",
      walDir: undefined,
      name: "default",
      initialCluster: `default=${peerUrl}`,
      initialClusterToken: "restored",
      initialAdvertisePeerUrls: [peerUrl],
      segmentBytes: 4096,
      ...options,
    }),
  );
}

const RESTORED_DB = "/data/restored/member/snap/db";

test("a second restore is above the first, although that has left no trace in the backup", async () => {
  const fixture = await BackupFixture.start();
  await fixture.write(7);
  const first = await restore(fixture);
  await fixture.pass(1);
  const second = await restore(fixture, { point: { revision: 3 } });
  assert.ok(second.revision > first.revision + 1000, `${first.revision}, then ${second.revision}`);
  await fixture.stop();
});

const TWO_MEMBERS = "default=http://localhost:2380,other=http://localhost:2480";

test("several members are told a number, which gives them the clock's revision at any later time", async () => {
  const fixture = await BackupFixture.start();
  await fixture.write(7);
  const initialCluster = TWO_MEMBERS;
  const bumpRevision = clockRevisionOf(fixture.d.clock);
  const error = await restore(fixture, { initialCluster }).catch((thrown: unknown) => thrown);
  assert.match(String(error), /RESTORE_BUMP_MISSING: .* --bump-revision=\d{13} --mark-compacted$/);
  assert.equal(await fixture.d.disk.stat("/data/restored"), undefined);

  const first = await restore(fixture, { initialCluster, bumpRevision });
  await fixture.pass(1);
  const second = await restore(fixture, { initialCluster, bumpRevision });
  assert.deepEqual([first.revision, second.revision], [bumpRevision, bumpRevision]);
  assert.equal(second.clusterId, first.clusterId);

  const mistaken = await restore(fixture, { initialCluster, bumpRevision: bumpRevision + 100 });
  assert.notEqual(mistaken.clusterId, first.clusterId);
  await fixture.stop();
});

test("a number cannot take a single member below the clock, and the fixed bump needs no number", async () => {
  const fixture = await BackupFixture.start();
  await fixture.write(7);
  const clockRevision = clockRevisionOf(fixture.d.clock);
  assert.ok((await restore(fixture, { bumpRevision: 2e9 })).revision >= clockRevision);
  const fixed = await restore(fixture, { initialCluster: TWO_MEMBERS, bumpRevision: "fixed" });
  assert.equal(fixed.revisionBump, 1e9);
  await fixture.stop();
});

test("snapshots with a wrong page checksum are passed over for an intact one, even if the loss is accepted", async (t) => {
  const fixture = await afterLostWrite(t);
  await fixture.assertComplete();
  for (const acceptLoss of [false, true]) {
    const { snapshot, skipped, findings } = await restore(fixture, { acceptLoss });
    assert.deepEqual([snapshot.sequence, findings], [1, []]);
    assert.match(skipped[0]!.detail, /BOLT_PAGE_SUM/);
  }
  await fixture.stop();
});

const LOSSES = {
  "the intact snapshot": (fixture: BackupFixture) => fixture.store.keys("snapshots/").slice(0, 2),
  "the log after the intact snapshot": (fixture: BackupFixture) =>
    fixture.store
      .keys("")
      .filter((key) => /^(log|merged)\//.test(key))
      .slice(0, 3),
};
for (const [lost, keysOf] of Object.entries(LOSSES)) {
  test(`without ${lost}, a wrong page checksum is restored only if the loss is accepted`, async (t) => {
    const fixture = await afterLostWrite(t);
    await fixture.until(fixture.backup.unfollow());
    for (const key of keysOf(fixture)) fixture.store.objects.delete(key);
    await assert.rejects(restore(fixture), {
      code: "BACKUP_DAMAGED",
      message: /wrong page checksum.*--accept-loss/,
    });
    const { warnings, index } = await restore(fixture, { acceptLoss: true });
    assert.match(warnings.join(), /Damaged: .*BOLT_PAGE_SUM/);
    assert.equal(index, fixture.running.member.observe().appliedIndex);
    assert.deepEqual(await fixture.until(checkBolt(fixture.d, RESTORED_DB)), []);
    await fixture.stop();
  });
}

test("a rehearsal fails for a wrong page checksum, although the keys are right", async (t) => {
  const fixture = await afterLostWrite(t, { rehearsalMs: 5000 });
  await fixture.pass(10);
  assert.equal(fixture.backup.state.rehearsal?.outcome, "failed");
  assert.match(JSON.stringify(fixture.backup.state.problems), /BACKUP_DIFFERS.*BOLT_PAGE_SUM/);
  await fixture.stop();
});

test("a user that was deleted after the point stays deleted, also if the end of the log is damaged", async () => {
  const fixture = await BackupFixture.start();
  const { member } = fixture.running;
  const user = { name: "shop", password: "", hashedPassword: "", options: { noPassword: true } };
  await fixture.until(member.auth.call("authUserAdd", user));
  await fixture.write(2);
  const point = { index: member.observe().appliedIndex };
  await fixture.until(member.auth.call("authUserDelete", { name: "shop" }));
  await fixture.write(6);
  await fixture.until(fixture.backup.unfollow());
  const users = async (): Promise<string[]> => [
    ...(await fixture.until(readAccess(fixture.d, RESTORED_DB))).users.keys(),
  ];

  const given = await restore(fixture, { point, restoreAccess: true });
  assert.deepEqual(await users(), ["shop"]);
  const { clusterId } = await restore(fixture, { point });
  assert.deepEqual(await users(), []);
  assert.notEqual(clusterId, given.clusterId, "members with other users must reject each other");

  fixture.store.objects.delete(fixture.store.keys("log/").at(-2)!);
  assert.match((await restore(fixture, { point })).warnings.join(), /newest state cannot be read/);
  assert.deepEqual(await users(), []);
  await fixture.stop();
});

test("a restore to a point makes a second database only if users changed later, and writes no key to it", async (t) => {
  const fixture = await BackupFixture.start();
  const { member } = fixture.running;
  await fixture.write(2);
  const point = { index: member.observe().appliedIndex };
  await fixture.write(4);
  await fixture.pass(3);
  const opens = t.mock.method(StateMachine, "open");
  const revisions = async (): Promise<number[]> => {
    const machines = await Promise.all(opens.mock.calls.map(({ result }) => result!));
    opens.mock.resetCalls();
    return machines.map(({ revision }) => revision);
  };
  assert.deepEqual((await restore(fixture, { point })).access?.withdrawals, []);
  assert.deepEqual(await revisions(), [3]);

  const user = { name: "shop", password: "", hashedPassword: "", options: { noPassword: true } };
  await fixture.until(member.auth.call("authUserAdd", user));
  await fixture.pass(3);
  assert.deepEqual([...(await restore(fixture, { point })).access!.newest.users.keys()], ["shop"]);
  assert.deepEqual(await revisions(), [3, 1]);
  await fixture.stop();
});

test("the newest users are read from a later snapshot without a replay, unless they change after it", async (t) => {
  const fixture = await BackupFixture.start({ timing: { upkeepMs: 5000, snapshotMsMax: 60_000 } });
  const { member } = fixture.running;
  for (const name of ["first", "second"]) {
    const user = { name, password: "", hashedPassword: "", options: { noPassword: true } };
    await fixture.until(member.auth.call("authUserAdd", user));
  }
  await fixture.write(2);
  const point = { index: member.observe().appliedIndex };
  await fixture.until(member.auth.call("authUserDelete", { name: "first" }));
  await fixture.write(80);
  await fixture.pass(3);
  const opens = t.mock.method(StateMachine, "open");

  const fromSnapshot = await restore(fixture, { point });
  assert.deepEqual(fromSnapshot.access?.withdrawals, ['deleted the user "first"']);
  assert.equal(opens.mock.callCount(), 1, "only the point is replayed");

  await fixture.until(member.auth.call("authUserDelete", { name: "second" }));
  await fixture.pass(3);
  opens.mock.resetCalls();
  const fromLog = await restore(fixture, { point });
  assert.deepEqual(fromLog.access?.withdrawals, [
    'deleted the user "first"',
    'deleted the user "second"',
  ]);
  assert.equal(opens.mock.callCount(), 2);
  await fixture.stop();
});

test("a user that only an earlier restore lacks is not taken for deleted", async () => {
  const first = await BackupFixture.start();
  await first.write(2);
  const point = { index: first.running.member.observe().appliedIndex };
  const add = (fixture: BackupFixture, name: string) => {
    const user = { name, password: "", hashedPassword: "", options: { noPassword: true } };
    return fixture.until(fixture.running.member.auth.call("authUserAdd", user));
  };
  await add(first, "shop");
  await first.write(3);
  await first.stop();

  const machine = machineOf(new SimDisk(), 2);
  const d = dependenciesOf(machine, new MemoryStore(first.store.objects));
  const tooEarly = restoreBackup(d, await Catalog.open(d), {
    dataDir: DATA_DIR,
    walDir: undefined,
    name: "default",
    initialCluster: "default=http://localhost:2380",
    initialClusterToken: "too early",
    initialAdvertisePeerUrls: ["http://localhost:2380"],
    segmentBytes: 4096,
    point,
  });
  await timePassesUntil(machine, tooEarly);
  const second = await BackupFixture.start({ machine, objects: first.store.objects });
  for (const name of ["a", "b"]) await add(second, name);
  await second.write(20);

  const { access } = await restore(second, { timeline: 1 });
  assert.deepEqual(
    [[...access!.restored.users.keys()], [...access!.newest.users.keys()]],
    [["shop"], ["a", "b"]],
  );
  await second.stop();
});
