import assert from "node:assert/strict";
import { test } from "node:test";
import { DATA_DIR } from "../../../../server/member/test-support/fixture.ts";
import type { UploadRole } from "../../../service/contract.ts";
import { sourceOfMember } from "../../../service/member-source.ts";
import { lagMsOf } from "../../../service/metrics.ts";
import { Backup } from "../../backup.ts";
import { BackupFixture, dependenciesOf } from "../../test-support/fixture.ts";
import { MemoryStore } from "../../test-support/memory-store.ts";
import { DEFAULT_TIMING } from "../options.ts";

function assertLag({ running }: BackupFixture, { state }: Backup, low: number, high: number): void {
  const seconds = lagMsOf(state, running.clock.wallNow()) / 1000;
  assert.ok(
    low <= seconds && seconds <= high,
    `a lag of ${seconds} s is not from ${low} to ${high}`,
  );
}

/** A second writer for the same log, as that of another member. */
function followerOf(f: BackupFixture): { backup: Backup; store: MemoryStore; role: UploadRole } {
  const store = new MemoryStore(f.store.objects);
  const options = {
    ...DEFAULT_TIMING,
    rehearsalMs: undefined,
    scratch: "/data/other",
    lagFile: "/data/other-lag.txt",
  };
  const follower = {
    backup: new Backup(dependenciesOf(f.running, store), options),
    store,
    role: "none" as UploadRole,
  };
  const source = sourceOfMember(f.running.member, { dataDir: DATA_DIR, walDir: undefined });
  follower.backup.follow({
    ...source,
    status: async () => ({ ...(await source.status()), role: follower.role }),
  });
  return follower;
}

test("a new leader counts the lag from the oldest entry that is not uploaded, not from its election or its start", async () => {
  const f = await BackupFixture.start();
  const follower = followerOf(f);
  await f.write(5);
  await f.pass(300);
  assert.ok(
    follower.store.requests.filter((request) => request.startsWith("list timelines")).length <= 2,
  );
  f.store.fault = () => "fail";
  follower.store.fault = () => "fail";
  await f.write(40);
  follower.role = "leader";
  await f.pass(1);
  assertLag(f, follower.backup, 40, 43);
  await f.until(follower.backup.close());
  await f.stop();
});

test("a new leader with a working store reports no lag, although it knew an older end", async () => {
  const f = await BackupFixture.start();
  const follower = followerOf(f);
  await f.write(30);
  follower.role = "leader";
  for (let i = 0; i < 40; i++) {
    await f.pass(0.125);
    assertLag(f, follower.backup, 0, 2);
  }
  await f.until(follower.backup.close());
  await f.stop();
});

for (const hasBackup of [true, false]) {
  test(`the lag of a backup that has ${hasBackup ? "older entries" : "nothing"} outlasts a restart, until it has caught up`, async () => {
    const fail = (store: MemoryStore): void => {
      store.fault = () => "fail";
    };
    const first = await BackupFixture.start(hasBackup ? {} : { prepareStore: fail });
    if (hasBackup) await first.pass(100);
    fail(first.store);
    await first.write(30);
    await first.stop();
    await first.pass(600);
    const f = await BackupFixture.start({
      machine: first.running,
      objects: first.store.objects,
      prepareStore: fail,
    });
    assertLag(f, f.backup, 630, 660);
    f.store.fault = () => undefined;
    await f.pass(10);
    assertLag(f, f.backup, 0, 1);
    assert.equal(f.running.disk.exists("/data/backup-lag.txt"), false);
    await f.stop();
  });
}

test("a follower that cannot read the store reports it, until it can again", async () => {
  const f = await BackupFixture.start();
  const follower = followerOf(f);
  const problems = (): string[] =>
    follower.backup.state.problems.map(({ task, code }) => `${task} ${code}`);
  await f.write(10);
  assert.deepEqual(problems(), []);
  follower.store.fault = () => "fail";
  await f.write(65);
  assert.deepEqual(problems(), ["store BACKUP_UNREACHABLE"]);
  follower.store.fault = () => undefined;
  await f.pass(7);
  assert.deepEqual(problems(), []);
  await f.until(follower.backup.close());
  await f.stop();
});
