import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../../../sim/disk.ts";
import {
  DATA_DIR,
  machineOf,
  startMember,
  timePassesUntil,
} from "../../../../server/member/test-support/fixture.ts";
import { layoutOf } from "../../../../storage/data-directory/layout.ts";
import { memberIdText } from "../../../../storage/membership/member.ts";
import type { WriteCounts } from "../../../service/histories.ts";
import { sourceOfMember } from "../../../service/member-source.ts";
import { Backup } from "../../backup.ts";
import type { Codec } from "../../codec.ts";
import { ANSWER_KEY, QUESTION_KEY, timelineKey } from "../../format/keys.ts";
import { REJECTION_NOTE_FILE } from "../../format/records.ts";
import { handOver } from "../../hand-over.ts";
import { Catalog } from "../../reading/catalog.ts";
import { restoreBackup } from "../../restore.ts";
import { BackupFixture, dependenciesOf, type FixtureOptions } from "../../test-support/fixture.ts";
import { fakeCodec, MemoryStore } from "../../test-support/memory-store.ts";
import { DEFAULT_TIMING } from "../options.ts";

const ELSEWHERE = { initialAdvertisePeerUrls: ["http://10.0.0.9:2380"] };
const REJECTED = ["BACKUP_OTHER_CLUSTER"];

async function pass(seconds: number, ...all: BackupFixture[]): Promise<void> {
  for (let step = 0; step < 2 * seconds; step++) for (const each of all) await each.pass(0.5);
}

async function production(): Promise<BackupFixture> {
  const f = await BackupFixture.start();
  await f.write(3);
  await f.pass(1);
  return f;
}

/** Such a copy takes a silent owner's backup, which the owner must still deal with. */
const OF_OLD_RELEASE = { comparesNoAddresses: true };

function cloneOf(
  { running, store }: BackupFixture,
  options: FixtureOptions = {},
): Promise<BackupFixture> {
  const machine = machineOf(running.disk.copy(), 2);
  machine.clock.jumpWall(60_000);
  return BackupFixture.start({ machine, objects: store.objects, member: ELSEWHERE, ...options });
}

async function withCloneInPlace(): Promise<[BackupFixture, BackupFixture]> {
  const owner = await production();
  const copy = await cloneOf(owner, { member: {} });
  await copy.put(5);
  await pass(10, owner, copy);
  return [owner, copy];
}

async function drillOf(f: BackupFixture, options: FixtureOptions = {}): Promise<BackupFixture> {
  const machine = machineOf(new SimDisk(), 2);
  machine.clock.jumpWall(60_000);
  const d = dependenciesOf(machine, new MemoryStore(f.store.objects));
  const restoring = restoreBackup(d, await Catalog.open(d), {
    ...ELSEWHERE,
    name: "default",
    initialCluster: `default=${ELSEWHERE.initialAdvertisePeerUrls[0]}`,
    initialClusterToken: "drill",
    dataDir: DATA_DIR,
    walDir: undefined,
    segmentBytes: 4096,
  });
  await timePassesUntil(machine, restoring);
  return BackupFixture.start({ machine, objects: f.store.objects, member: ELSEWHERE, ...options });
}

function countsOf(f: BackupFixture): Promise<WriteCounts> {
  const { clusterId, log } = f.running.member;
  return f.until(
    f.backup.countWrites({
      ...layoutOf(DATA_DIR),
      clusterId: memberIdText(clusterId),
      last: log.last,
    }),
  );
}

for (const [title, copyOf] of [
  ["a restored cluster", drillOf],
  ["a clone at another address", cloneOf],
] as const) {
  test(`${title} leaves the backup to an idle owner, also when that is down later`, async () => {
    const owner = await production();
    const copy = await copyOf(owner);
    await copy.put(5);
    await pass(12, owner, copy);
    assert.deepEqual([copy.problems(), owner.problems()], [REJECTED, []]);
    await copy.followAgain();
    await copy.pass(60);
    assert.deepEqual(copy.problems(), REJECTED);
    await owner.write(2);
    await owner.assertComplete();
    await Promise.all([owner.stop(), copy.stop()]);
  });

  test(`${title} writes nothing however long the owner is off, until a person hands the backup over`, async () => {
    const owner = await production();
    await owner.stop();
    const copy = await copyOf(owner);
    const before = copy.store.keys("log/");
    await copy.put(5);
    await copy.pass(600);
    assert.deepEqual([copy.problems(), copy.store.keys("log/")], [REJECTED, before]);
    const clusterId = memberIdText(copy.running.member.clusterId);
    const ways = new RegExp(
      `other peer addresses.* a URL of its own.* hand-over \\S+ --cluster-id ${clusterId}`,
    );
    assert.match(copy.backup.state.problems[0]!.reason, ways);
    await copy.until(handOver(copy.d, clusterId));
    await copy.pass(60);
    await copy.assertComplete();
    await copy.followAgain();
    await copy.write(10);
    await copy.assertComplete();
    await copy.stop();
  });

  test(`${title} of 0.5.0 takes the backup of a silent owner, which takes it back with its first write`, async () => {
    const owner = await production();
    const copy = await copyOf(owner, OF_OLD_RELEASE);
    await copy.pass(14);
    await copy.assertComplete();
    await owner.put(2);
    await pass(4, owner, copy);
    await owner.assertComplete();
    assert.deepEqual(owner.problems(), []);
    await copy.put(5);
    await pass(20, owner, copy);
    assert.deepEqual(copy.problems(), REJECTED, "the copy's later writes do not undo that");
    await owner.assertComplete();
    await Promise.all([owner.stop(), copy.stop()]);
  });

  test(`${title} of 0.5.0 with writes keeps what it has taken, and the writes of both sides are counted`, async () => {
    const owner = await production();
    const copy = await copyOf(owner, OF_OLD_RELEASE);
    await copy.put(2);
    await copy.pass(14);
    await copy.write(1);
    await owner.put(20);
    await pass(14, owner, copy);
    assert.deepEqual([owner.problems(), copy.problems()], [REJECTED, []]);
    const { backupSpan, ...counts } = await countsOf(owner);
    assert.deepEqual(counts, { own: 20, backup: 3, holder: "elsewhere" });
    // The writes before a restored cluster's first snapshot have no times.
    assert.equal(backupSpan !== undefined && backupSpan[0] <= backupSpan[1], copyOf !== drillOf);
    await copy.assertComplete();
    await Promise.all([owner.stop(), copy.stop()]);
  });
}

test("a cluster that was restored by hand, and cannot begin its timeline, is not said to have no writes", async () => {
  const owner = await production();
  const restored = await drillOf(owner, OF_OLD_RELEASE);
  restored.store.fault = (operation, key) =>
    operation === "create" && key === timelineKey(2) ? "fail" : undefined;
  await restored.pass(14);
  await restored.write(5);
  await owner.put(2);
  assert.equal((await Catalog.open(owner.d)).newest.timeline.number, 2);
  assert.equal((await countsOf(owner)).backup, undefined);
  await Promise.all([owner.stop(), restored.stop()]);
});

test("the writes of both sides are counted although the entries before the fork have a key that was replaced", async () => {
  const [former, codec] = [1, 2].map((key) => fakeCodec({ recipient: key, identity: key })) as [
    Codec,
    Codec,
  ];
  const first = await BackupFixture.start({ codec: former });
  await first.write(3);
  await first.stop();
  const { objects } = first.store;
  const owner = await BackupFixture.start({ machine: first.running, objects, codec });
  await owner.pass(9);
  await owner.write(2);
  const machine = machineOf(owner.running.disk.copy(), 2);
  const copy = await BackupFixture.start({
    machine,
    objects,
    codec,
    member: ELSEWHERE,
    ...OF_OLD_RELEASE,
  });
  await copy.pass(14);
  await copy.write(1);
  await owner.put(2);
  const { own, backup, holder } = await countsOf(owner);
  assert.deepEqual([own, backup, holder], [2, 1, "elsewhere"]);
  await Promise.all([owner.stop(), copy.stop()]);
});

test("the process that has restored a cluster uploads at once, and a copy of its files does not", async () => {
  const lost = await production();
  await lost.stop();
  const { objects } = lost.store;
  const machine = machineOf(new SimDisk(), 2);
  const backup = new Backup(dependenciesOf(machine, new MemoryStore(objects)), {
    ...DEFAULT_TIMING,
    scratch: "/scratch",
  });
  const found = await timePassesUntil(machine, backup.find());
  assert.ok(found.kind === "backup");
  const place = { dataDir: DATA_DIR, walDir: undefined };
  const member = {
    name: "default",
    peerUrls: found.voters[0]!,
    segmentBytes: 4096,
    emulate: undefined,
  };
  await timePassesUntil(machine, backup.prepareRestore({ ...member, ...place, end: found.end }));
  assert.ok(await timePassesUntil(machine, backup.completeRestore()));
  const image = machineOf(machine.disk.copy(), 3);
  image.clock.jumpWall(60_000); // request IDs come from the time of the start
  const copy = await BackupFixture.start({ machine: image, objects });
  await copy.write(1);
  const running = await startMember(machine);
  backup.follow(sourceOfMember(running.member, place));
  await machine.clock.run(2000);
  assert.equal(backup.state.durableIndex, running.member.observe().appliedIndex);
  await copy.pass(12);
  assert.deepEqual(copy.problems(), REJECTED);
  await timePassesUntil(machine, running.member.stop());
  await Promise.all([timePassesUntil(machine, backup.close()), copy.stop()]);
});

test("a restart continues the timeline once no other leader has answered", async () => {
  const first = await production();
  await first.stop();
  const f = await BackupFixture.start({ machine: first.running, objects: first.store.objects });
  const before = f.store.keys("log/");
  await f.write(6);
  assert.deepEqual(f.store.keys("log/"), before);
  await f.pass(3);
  await f.assertComplete();
  assert.deepEqual([f.backup.state.timeline, f.problems()], [1, []]);
  await f.stop();
});

test("a clone at the same address uploads nothing beside an idle owner, although it has a write at once", async () => {
  const [owner, copy] = await withCloneInPlace();
  assert.deepEqual(copy.problems(), REJECTED);
  await owner.assertComplete();
  await owner.put(1);
  await pass(12, owner, copy);
  await owner.assertComplete();
  await Promise.all([owner.stop(), copy.stop()]);
});

test("a member of a rejected clone that has not asked itself uploads nothing when it leads", async () => {
  const [owner, copy] = await withCloneInPlace();
  // Without that file, the next writer knows as little as another member of the clone.
  await copy.until(
    copy.d.disk.removeFile(`${layoutOf(DATA_DIR).memberDir}/${REJECTION_NOTE_FILE}`),
  );
  const { index } = await owner.restore();
  await copy.followAgain();
  await pass(10, owner, copy);
  assert.deepEqual([copy.problems(), (await owner.restore()).index], [REJECTED, index]);
  await owner.put(1);
  await pass(12, owner, copy);
  await owner.assertComplete();
  await Promise.all([owner.stop(), copy.stop()]);
});

test("a rejected clone that starts again uploads nothing, also while the owner is down", async () => {
  const [owner, copy] = await withCloneInPlace();
  const { index } = await owner.restore();
  await copy.followAgain();
  await copy.pass(30);
  assert.deepEqual([copy.problems(), (await owner.restore()).index], [REJECTED, index]);
  await Promise.all([owner.stop(), copy.stop()]);
});

const failsToList: MemoryStore["fault"] = (operation) =>
  operation === "list" ? "fail" : undefined;

test("an owner that cannot read the backup keeps a clone out, also when it is down later", async () => {
  const owner = await production();
  const { index } = await owner.restore();
  const copy = await cloneOf(owner, { member: {} });
  owner.store.fault = failsToList;
  await owner.followAgain();
  await copy.put(5);
  await pass(20, owner, copy);
  await copy.pass(90);
  assert.deepEqual([copy.problems(), (await owner.restore()).index], [REJECTED, index]);
  await Promise.all([owner.stop(), copy.stop()]);
});

// For the asker, this case equals the one above.
test("a restarted owner that a clone has answered before reading the backup names the hand-over, which works", async () => {
  const [first, copy] = await withCloneInPlace();
  await first.stop();
  copy.store.fault = failsToList;
  await copy.followAgain();
  const owner = await BackupFixture.start({ machine: first.running, objects: first.store.objects });
  await owner.put(1);
  await pass(20, owner, copy);
  await copy.stop();
  const clusterId = memberIdText(owner.running.member.clusterId);
  assert.deepEqual(owner.problems(), REJECTED);
  assert.match(
    owner.backup.state.problems[0]!.reason,
    new RegExp(`archive hand-over \\S+ --cluster-id ${clusterId}`),
  );
  await owner.until(handOver(owner.d, clusterId));
  await owner.pass(60);
  await owner.assertComplete();
  await owner.stop();
});

for (const [how, uncheckedAfter] of [
  ["while the restored one responds"],
  ["after a start without the store", 1000],
] as const) {
  test(`an old cluster that starts again with a last write leaves the backup to its successor ${how}`, async () => {
    const old = await production();
    const successor = await drillOf(old, OF_OLD_RELEASE);
    await successor.pass(14);
    await old.followAgain(uncheckedAfter);
    await old.put(1);
    await pass(20, old, ...(uncheckedAfter === undefined ? [successor] : []));
    await successor.write(3);
    await successor.assertComplete();
    assert.deepEqual([old.problems(), successor.problems()], [REJECTED, []]);
    await Promise.all([old.stop(), successor.stop()]);
  });
}

test("a restored cluster that a survivor of an earlier release has answered names the hand-over, which works", async () => {
  const old = await production();
  await old.stop();
  const f = await drillOf(old, OF_OLD_RELEASE);
  await f.pass(2);
  // Such a member only copies the question.
  f.store.objects.set(ANSWER_KEY, f.store.objects.get(QUESTION_KEY)!);
  await f.pass(30);
  const clusterId = memberIdText(f.running.member.clusterId);
  assert.deepEqual(f.problems(), REJECTED);
  assert.match(
    f.backup.state.problems[0]!.reason,
    new RegExp(`archive hand-over \\S+ --cluster-id ${clusterId}`),
  );
  await f.until(handOver(f.d, clusterId));
  await f.pass(60);
  await f.assertComplete();
  await f.stop();
});

test("a member that only changes from http to https continues its backup", async () => {
  const first = await production();
  const url = first.running.member.steering.members()[0]!.peerUrls[0]!.replace("http:", "https:");
  await first.stop();
  const f = await cloneOf(first, { member: { initialAdvertisePeerUrls: [url] } });
  await f.write(10);
  await f.assertComplete();
  await f.stop();
});

for (const [what, keeps] of [
  ["an empty folder is mounted over it", () => false],
  [
    "the bucket is put back by some seconds",
    (key: string, earlier: string[]) => earlier.includes(key),
  ],
] as const) {
  test(`a look at the store shows at once that the backup is gone if ${what}, and the leader mends it`, async () => {
    const f = await production();
    const earlier = [...f.store.objects.keys()];
    await f.write(3);
    assert.equal(await f.until(f.backup.isStillStored()), true);
    for (const key of f.store.objects.keys()) if (!keeps(key, earlier)) f.store.objects.delete(key);
    await f.write(1);
    assert.equal(await f.until(f.backup.isStillStored()), false);
    await f.pass(5);
    assert.equal(await f.until(f.backup.isStillStored()), true);
    await f.assertComplete();
    await f.stop();
  });
}
