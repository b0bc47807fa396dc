import assert from "node:assert/strict";
import { test } from "node:test";
import { BackupFixture } from "../../testing/fixture.js";

const RECORD = "rehearsals/000001/last.json";

/** Ends the writer when its rehearsal downloads the snapshot, and starts one that knows only the store. */
async function interruptRehearsal(f: BackupFixture): Promise<void> {
  const following: Promise<void>[] = [];
  f.store.fault = (operation, key) => {
    if (operation === "read" && key.endsWith(".db.gz") && following.length === 0) following.push(f.backup.unfollow());
    return undefined;
  };
  for (let seconds = 0; following.length === 0; seconds++) {
    assert.ok(seconds < 100, "a rehearsal begins");
    await f.pass(1);
  }
  await f.until(Promise.all(following));
  f.store.fault = () => undefined;
  await f.followAgain();
}

const rehearsals = (f: BackupFixture): number =>
  f.running.log.lines.filter(({ message }) => message === "rehearsed a restore").length;

test("a rehearsal that never ended is repeated only after a growing pause, which a success ends", async () => {
  const f = await BackupFixture.start({ timing: { rehearsalMs: 5000 } });
  await f.write(2);
  await interruptRehearsal(f);
  await f.pass(20);
  assert.equal(rehearsals(f), 0);
  assert.ok(f.running.log.lines.some(({ message }) => message.includes("never ended")));

  await interruptRehearsal(f);
  await f.pass(160);
  assert.equal(rehearsals(f), 0);
  await f.pass(40);
  assert.ok(rehearsals(f) > 1);
  assert.deepEqual([f.backup.state.rehearsal?.outcome, f.problems()], ["restored", []]);
  await f.stop();
});

test("a rehearsal that has ended with an error of the store postpones nothing", async () => {
  const f = await BackupFixture.start({ timing: { rehearsalMs: 5000 } });
  f.store.fault = (operation, key) => (operation === "read" && key.endsWith(".db.gz") ? "fail" : undefined);
  await f.write(12);
  assert.ok(f.backup.state.failures.rehearsal > 1 && f.store.objects.has(RECORD));
  f.store.fault = () => undefined;
  await f.pass(20);
  assert.ok(rehearsals(f) > 0);
  await f.stop();
});
