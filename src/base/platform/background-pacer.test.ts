import assert from "node:assert/strict";
import { test } from "node:test";
import { BackgroundPacer } from "./background-pacer.ts";
import { PassingClock } from "./test-support/passing-clock.ts";

test("the next slice follows immediately when the event loop is idle, and after a pause when it is busy", async () => {
  const clock = new PassingClock();
  const spare = new BackgroundPacer(clock);
  assert.equal(spare.isSliceOver, false);
  clock.pass(3);
  assert.equal(spare.isSliceOver, true);
  await spare.pause();
  assert.equal(spare.isSliceOver, false);
  assert.deepEqual(clock.pauses, []);
  clock.yieldMs = 1.5;
  clock.pass(2);
  await spare.pause();
  assert.deepEqual(clock.pauses, [16], "a ninth of the time is work");
  assert.equal(spare.isSliceOver, false);
});

test("pauseAfter pauses in proportion to the time that the work used", async () => {
  const clock = new PassingClock();
  const spare = new BackgroundPacer(clock);
  clock.yieldMs = 1.5;
  clock.pass(100);
  await spare.pauseAfter(0.5);
  assert.deepEqual(clock.pauses, [4]);
  await new BackgroundPacer(clock, { pausePerMs: 3 }).pauseAfter(0.5);
  assert.deepEqual(clock.pauses, [4, 1.5]);
});

test("writes that no event loop iteration shows lengthen the pause, up to the whole one", async () => {
  const clock = new PassingClock();
  let writes = 1_000;
  const pacer = new BackgroundPacer(clock, { writes: () => writes });
  for (const more of [0, 1, 10, 500, 0]) {
    writes += more;
    await pacer.pauseAfter(2);
  }
  assert.deepEqual(clock.pauses, [5, 16]);
});
