import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { memberIdText } from "../../storage/membership/member.ts";
import { OWNER_POLL_MS, OWNER_SILENT_MS } from "../service/contract.ts";
import { BackupError } from "../service/errors.ts";
import { ANSWER_KEY, QUESTION_KEY } from "./format/keys.ts";
import { OwnerProbe } from "./owner-check.ts";
import { BackupFixture, dependenciesOf } from "./test-support/fixture.ts";
import { MemoryStore } from "./test-support/memory-store.ts";

test("an idle owner answers all who ask, and an old answer does not count once it is gone", async () => {
  const f = await BackupFixture.start();
  const d = dependenciesOf(f.running, new MemoryStore(f.store.objects));
  const own = memberIdText(f.running.member.clusterId);
  const askers = [new OwnerProbe(d), new OwnerProbe(d)];
  const answers = async (
    clusterId: string,
    needsLeader = false,
  ): Promise<(string | undefined)[]> => {
    const to = { clusterId, needsLeader };
    for (const isNew of [true, false]) for (const asker of askers) await asker.ask(to, isNew);
    await f.pass(2);
    return Promise.all(askers.map(async (asker) => (await asker.ask(to, false)).answeredBy));
  };
  const none = [undefined, undefined];
  assert.deepEqual(await answers(own), ["leader", "leader"]);
  assert.deepEqual(await answers(own, true), ["leader", "leader"]);
  assert.deepEqual(await answers("ab"), none, "it does not answer for another cluster");
  f.store.fault = () => "fail";
  await f.pass(30);
  f.store.fault = () => undefined;
  assert.deepEqual(await answers(own), ["leader", "leader"], "right after an outage");
  await f.until(f.backup.unfollow());
  assert.deepEqual(await answers(own), none);
  f.backup.answerFor(own);
  assert.deepEqual(await answers(own), ["member", "member"], "while it waits for a quorum");
  assert.deepEqual(await answers(own, true), none, "a lone member is no majority");
  await f.stop();
  assert.deepEqual(await answers(own), none);
});

test("an owner of an earlier release is heard, and a failure of the store does not count as silence", async () => {
  const f = await BackupFixture.start();
  await f.stop();
  const store = new MemoryStore(f.store.objects);
  const probe = new OwnerProbe(dependenciesOf(f.running, store));
  const to = { clusterId: "ab", needsLeader: true };
  await probe.ask(to, true);
  await f.pass(OWNER_SILENT_MS / 1000);
  assert.deepEqual(
    await probe.ask(to, false),
    { answeredBy: undefined, silentMs: OWNER_POLL_MS },
    "nor a gap between looks",
  );
  store.fault = () => "fail";
  await assert.rejects(probe.ask(to, false), { code: "BACKUP_UNREACHABLE" });
  store.fault = () => undefined;
  assert.equal((await probe.ask(to, false)).silentMs, 0);
  store.objects.set(ANSWER_KEY, store.objects.get(QUESTION_KEY)!);
  store.objects.delete(QUESTION_KEY);
  assert.equal((await probe.ask(to, false)).answeredBy, "leader");
});

test("a later question does not cost the first to ask its head start", async () => {
  const f = await BackupFixture.start();
  await f.stop();
  const d = dependenciesOf(f.running, new MemoryStore(f.store.objects));
  const [first, second, to] = [
    new OwnerProbe(d),
    new OwnerProbe(d),
    { clusterId: "ab", needsLeader: true },
  ];
  for (const probe of [first, second]) {
    for (const isNew of [true, false]) await probe.ask(to, isNew);
    await f.pass(1);
  }
  assert.deepEqual(
    [(await first.ask(to, false)).silentMs, (await second.ask(to, false)).silentMs],
    [2_000, 1_000],
  );
});

test("an answer from before the start does not count while the bucket denies the new question", async () => {
  const f = await BackupFixture.start();
  await f.stop();
  const store = new MemoryStore(f.store.objects);
  const to = { clusterId: "ab", needsLeader: true };
  await new OwnerProbe(dependenciesOf(f.running, store)).ask(to, true);
  store.objects.set(ANSWER_KEY, store.objects.get(QUESTION_KEY)!);
  const denial = new BackupError("BACKUP_DENIED", "the object is locked");
  const write = mock.method(store, "write", () => Promise.reject(denial));
  const probe = new OwnerProbe(dependenciesOf(f.running, store));
  for (const isNew of [true, false, false]) {
    await assert.rejects(probe.ask(to, isNew), /cannot carry the question.*the object is locked/);
  }
  write.mock.restore();
  for (let look = 0; look < 2; look++) {
    assert.equal((await probe.ask(to, false)).answeredBy, undefined);
  }
});
