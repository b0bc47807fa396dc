import assert from "node:assert/strict";
import { test } from "node:test";
import { memberIdText } from "../../storage/membership/member.js";
import { askOwner } from "./owner-check.js";
import { BackupFixture, dependenciesOf } from "./testing/fixture.js";
import { MemoryStore } from "./testing/memory-store.js";

test("an idle owner answers all who ask, and an old answer does not count once it is gone", async () => {
  const f = await BackupFixture.start();
  const d = dependenciesOf(f.running, new MemoryStore(f.store.objects));
  const own = memberIdText(f.running.member.clusterId);
  const answers = async (clusterId: string): Promise<boolean[]> => {
    let replies = [await askOwner(d, clusterId, undefined), await askOwner(d, clusterId, undefined)];
    for (const seconds of [0, 2]) {
      await f.pass(seconds);
      replies = await Promise.all(replies.map(({ questionId }) => askOwner(d, clusterId, questionId)));
    }
    return replies.map(({ isAnswered }) => isAnswered);
  };
  assert.deepEqual(await answers(own), [true, true]);
  assert.deepEqual(await answers("ab"), [false, false], "it does not answer for another cluster");
  f.store.fault = () => "fail";
  await f.pass(30);
  f.store.fault = () => undefined;
  assert.deepEqual(await answers(own), [true, true], "right after an outage");
  await f.until(f.backup.unfollow());
  assert.deepEqual(await answers(own), [false, false]);
  f.backup.answerFor(own);
  assert.deepEqual(await answers(own), [true, true], "while it waits for a quorum");
  await f.stop();
  assert.deepEqual(await answers(own), [false, false]);
});
