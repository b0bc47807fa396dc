import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextIteration } from "node:timers/promises";
import { AcceptBatch } from "./accept-batch.ts";

/** Accepts one connection in each iteration, and returns how many were served together. */
async function batchSizes(connections: number, iterationMs: number): Promise<number[]> {
  let now = 0;
  const batch = new AcceptBatch({ now: () => now, yield: () => nextIteration() });
  const sizes: number[] = [];
  for (let iteration = 0; iteration <= connections; iteration++) {
    sizes.push(0);
    if (iteration < connections) batch.add(() => sizes[sizes.length - 1]!++);
    now += iterationMs;
    await nextIteration();
  }
  return sizes.filter((size) => size > 0);
}

test("connections of consecutive iterations are served together, and a single one in the next iteration", async () => {
  assert.deepEqual(await batchSizes(40, 0), [16, 16, 8]);
  assert.deepEqual(await batchSizes(1, 0), [1]);
});

test("no connection waits for others while iterations are long", async () => {
  assert.deepEqual(await batchSizes(3, 10), [1, 1, 1]);
});
