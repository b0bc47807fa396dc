import assert from "node:assert/strict";
import { test } from "node:test";
import { logKey, maybeSnapshotName, mergedKey } from "../../format/keys.ts";
import { mustHaveTimeline } from "../../reading/timeline.ts";
import { BackupFixture } from "../../test-support/fixture.ts";
import { fakeCodec, type MemoryStore } from "../../test-support/memory-store.ts";

const timing = { upkeepMs: 9000, confirmedMsMax: 3000, mergedFramesMin: 3 };
const keyed = (key: number): ReturnType<typeof fakeCodec> =>
  fakeCodec({ recipient: key, identity: key });
const failSnapshots: MemoryStore["fault"] = (operation, key) =>
  operation === "write" && key.includes(".db.gz") ? "fail" : undefined;

function lose({ store }: BackupFixture, pattern: RegExp): void {
  const keys = store.keys().filter((key) => pattern.test(key));
  assert.notDeepEqual(keys, []);
  for (const key of keys) store.objects.delete(key);
}

for (const lost of [/\.db\.gz$/, /^snapshots.*json$/, /^merged/, /^log/, /^(log|merged)/, /^/]) {
  test(`an idle leader heals the loss of ${String(lost)} within one pass`, async () => {
    const f = await BackupFixture.start({ timing });
    await f.write(6);
    await f.pass(25);
    lose(f, lost);
    await f.pass(10);
    await f.assertComplete();
    assert.deepEqual(f.problems(), []);
    await f.stop();
  });
}

for (const lost of [/\.db\.gz$/, /^snapshots.*json$/, /^snapshots/, /^log.*2$/, /^/]) {
  test(`an idle leader heals the loss of ${String(lost)} long before its next pass`, async () => {
    const f = await BackupFixture.start({ timing: { upkeepMs: 300_000 } });
    await f.write(2);
    f.store.requests.length = 0;
    await f.pass(65);
    assert.equal(
      f.store.requests.filter((request) => !request.startsWith("read owner-")).length,
      4,
    );
    lose(f, lost);
    await f.pass(35);
    await f.assertComplete();
    assert.deepEqual(f.problems(), []);
    await f.stop();
  });
}

for (const [title, lost, writes] of [
  ["everything, in an idle cluster", /^/, 0],
  ["everything, in a busy cluster", /^/, 20],
  ["the oldest snapshot and its log", /^snapshots\/\d+\/\d+-1-|^merged\/\d+\/0+1-/, 0],
  ["a part of the older log", /^merged\/\d+\/0+1-/, 0],
] as const) {
  test(`the loss of ${title} counts as a gap`, async () => {
    const f = await BackupFixture.start({ timing: { ...timing, snapshotMsMax: 12_000 } });
    await f.write(14);
    await f.pass(30);
    assert.equal(f.backup.state.gaps, 0);
    lose(f, lost);
    await f.write(writes);
    await f.pass(20);
    assert.notEqual(f.backup.state.gaps, 0);
    await f.assertComplete();
    await f.stop();
  });
}

for (const [title, isConditional, frames] of [
  ["the newest frame", false, 0],
  ["a frame that is not merged soon", false, 2],
  ["a frame that is about to be merged", true, 40],
] as const) {
  test(`a late upload that replaces ${title} with a shorter one is healed`, async () => {
    const f = await BackupFixture.start({
      prepareStore: (store) => {
        store.isConditional = isConditional;
      },
    });
    await f.write(2);
    const key = f.store.keys("log/").at(-1)!;
    const late = f.store.objects.get(key)!;
    f.store.objects.delete(key);
    await f.followAgain();
    await f.put(3);
    await f.pass(10);
    await f.write(frames);
    f.store.objects.set(key, late);
    await f.pass(isConditional ? 300 : 10);
    await f.assertComplete();
    assert.deepEqual([f.backup.state.gaps > 0, f.problems()], [frames > 0, []]);
    await f.stop();
  });
}

test("a late upload that overlaps the next frame is healed although it was merged at once", async () => {
  const f = await BackupFixture.start({
    prepareStore: (store) => {
      store.isConditional = false;
    },
  });
  const { objects } = f.store;
  await f.write(4);
  const last = f.store.keys("log/").length - 1;
  const next = objects.get(logKey(1, last + 1))!;
  for (const sequence of [last, last + 1]) objects.delete(logKey(1, sequence));
  await f.followAgain();
  await f.pass(10); // one frame now has the entries of both
  const index = f.backup.state.durableIndex;
  objects.set(mergedKey(1, { first: last, last, index }), objects.get(logKey(1, last))!);
  objects.set(logKey(1, last + 1), next);
  await f.pass(70);
  await f.assertComplete();
  await f.stop();
});

test("merges of two writers, one within the other, are no gap", async () => {
  const f = await BackupFixture.start({
    prepareStore: (store) => {
      store.isConditional = false;
    },
  });
  const { objects } = f.store;
  await f.write(12);
  const timeline = await mustHaveTimeline(f.d);
  const frames = f.store.keys("log/").map((key) => objects.get(key)!);
  for (const { first, last } of [
    { first: 1, last: 10 },
    { first: 4, last: 8 },
  ]) {
    const { index } = (await timeline.frame(last)).header.position;
    objects.set(mergedKey(1, { first, last, index }), Buffer.concat(frames.slice(first - 1, last)));
  }
  await f.pass(1800);
  await f.assertComplete();
  assert.deepEqual([f.backup.state.gaps, f.problems()], [0, []]);
  await f.stop();
});

test("no listing of an aged backup passes over the frames that were removed long ago", async () => {
  const f = await BackupFixture.start();
  await f.write(1300);
  const [list, slow] = [f.store.list.bind(f.store), [] as string[]];
  f.store.list = (folder, after?: string) => {
    if (logKey(1, 1).startsWith(folder) && (after ?? "") < logKey(1, 1)) slow.push(folder);
    return list(folder, after);
  };
  await f.followAgain();
  await f.write(3);
  await f.pass(620);
  await f.until(f.backup.find());
  assert.deepEqual([slow, f.problems(), f.store.keys("log/").length < 32], [[], [], true]);
  await f.assertComplete();
  await f.stop();
});

test("a loss is a problem until it is healed", async () => {
  const f = await BackupFixture.start({ timing });
  await f.write(3);
  f.store.fault = failSnapshots;
  lose(f, /^log.*01$/);
  await f.pass(10);
  assert.ok(f.problems().includes("BACKUP_DAMAGED"));
  await f.stop();
});

test("a snapshot is restored without the frames before it, and later writes are not hidden behind it", async () => {
  const first = await BackupFixture.start({ timing: { snapshotMsMax: 8000 } });
  await first.write(4);
  await first.pass(6);
  lose(first, /^log/);
  await first.assertComplete();
  await first.stop();
  const f = await BackupFixture.start({ machine: first.running, objects: first.store.objects });
  await f.write(10); // without a proof, it first asks the owner
  await f.assertComplete();
  await f.stop();
});

test("a lost frame after a snapshot's position matters only if it has entries that the snapshot lacks", async () => {
  const f = await BackupFixture.start({ timing: { snapshotMsMax: 8000 } });
  await f.write(2);
  // So the snapshot is ahead of the log.
  f.store.fault = (operation) => (operation === "create" ? "fail" : undefined);
  await f.put();
  await f.pass(6);
  f.store.fault = () => undefined;
  await f.pass(3);
  await f.write(3);
  const { sequence } = maybeSnapshotName(f.store.keys("snapshots/").at(-1)!)!;
  lose(f, new RegExp(logKey(1, sequence)));
  await f.assertComplete();
  lose(f, new RegExp(logKey(1, sequence + 1)));
  await assert.rejects(f.restore(), { code: "BACKUP_DAMAGED" });
  await f.stop();
});

test("a new key restores at once, also after a member with the old key has uploaded; the same key needs no snapshot", async () => {
  let f = await BackupFixture.start({ codec: keyed(1) });
  const restart = async (
    key: number,
    fault: MemoryStore["fault"] = () => undefined,
  ): Promise<number> => {
    await f.stop();
    const prepareStore = (store: MemoryStore): void => {
      store.fault = fault;
    };
    f = await BackupFixture.start({
      machine: f.running,
      objects: f.store.objects,
      codec: keyed(key),
      prepareStore,
    });
    await f.write(12);
    return f.store.keys("snapshots/").length / 2;
  };
  assert.deepEqual([await restart(1), await restart(2)], [1, 2]);
  await f.assertComplete();
  await restart(1, failSnapshots);
  assert.ok(f.problems().includes("BACKUP_WRONG_KEY"));
  assert.deepEqual([await restart(2), await restart(2), f.problems()], [3, 3, []]);
  await f.assertComplete();
  await f.stop();
});
