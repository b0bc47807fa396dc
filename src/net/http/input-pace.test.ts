import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextIteration } from "node:timers/promises";
import { SLICE_MS_MAX } from "../../base/limits.ts";
import { InputPace } from "./input-pace.ts";

test("after a slice, large pieces continue one in each iteration, and small ones in groups", async () => {
  let now = 0;
  const pace = new InputPace({ now: () => now, yield: () => nextIteration() });
  assert.equal(pace.maybeWait(65_536), undefined);
  now += SLICE_MS_MAX;
  let small = 0;
  const smallWaits = Array.from({ length: 40 }, () => pace.maybeWait(100)!.then(() => small++));
  const continued: number[] = [];
  const waits = [1, 2].map((reader) => pace.maybeWait(65_536)!.then(() => continued.push(reader)));
  await waits[0];
  assert.deepEqual([continued, small], [[1], 32]);
  assert.equal(pace.maybeWait(65_536), undefined);
  await Promise.all([...waits, ...smallWaits]);
});
