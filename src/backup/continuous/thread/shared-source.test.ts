import assert from "node:assert/strict";
import test from "node:test";
import { SimClock } from "../../../../sim/clock.ts";
import type { BackupSource, SourceStatus } from "../../service/contract.ts";
import { SharedSource } from "./shared-source.ts";

test("a status waits for news for less than a second, tells the last time without any, and never delays a stop", async () => {
  const waitOf = async (newsAt: number, stopAt = Infinity) => {
    const clock = new SimClock();
    const began = clock.wallNow();
    const now = () => clock.wallNow() - began;
    const source: Partial<BackupSource> = {
      status: () => Promise.resolve({} as SourceStatus),
      hasNews: () => now() >= newsAt,
    };
    const shared = new SharedSource(source as BackupSource, clock);
    const times = shared
      .status({ role: "leader", appliedIndex: 5 })
      .then(({ quietAt }) => [now(), quietAt && quietAt - began]);
    for (; now() < 2_000; clock.advance(50)) {
      if (now() === stopAt) shared.onEnding();
      await new Promise(setImmediate);
    }
    return times;
  };
  assert.deepEqual(await waitOf(0), [0, undefined]);
  assert.deepEqual(await waitOf(250), [300, 200]);
  assert.deepEqual(await waitOf(Infinity), [800, 800]);
  assert.deepEqual(await waitOf(Infinity, 150), [150, 150]);
});
