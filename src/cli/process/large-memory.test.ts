import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { mebibytes } from "../../base/units.ts";
import { fitsIntoMemory, openLargeMemory, openReplayMemory } from "./large-memory.ts";

test(
  "only what exceeds a quarter of the limit is in a file",
  { skip: process.platform !== "linux" },
  () => {
    const memory = openLargeMemory(() => mebibytes(8));
    const blocks = [1, 1, 1].map((size) =>
      new Uint8Array(memory.allocate(mebibytes(size))).fill(7),
    );
    memory.close(); // empties the file
    assert.deepEqual(
      blocks.map((block) => block[0]),
      [7, 7, 0],
    );
  },
);

test(
  "a replay keeps scattered blocks in the process, up to a third of the limit",
  { skip: process.platform !== "linux" },
  () => {
    const memory = openReplayMemory(
      join(tmpdir(), `walnut-replay-memory-${process.pid}`),
      mebibytes(6),
    );
    memory.allocate(mebibytes(16)); // uses up what any block may take from the process
    const patterns = ["sequential", "scattered", "scattered", "scattered"] as const;
    const blocks = patterns.map((pattern) =>
      new Uint8Array(memory.allocate(mebibytes(1), pattern)).fill(7),
    );
    memory.close(); // empties the file
    assert.deepEqual(
      blocks.map((block) => block[0]),
      [0, 7, 7, 0],
    );
  },
);

test("a response is held under a small limit too, but not if printing it could exceed the limit", () => {
  const fits = (response: number, limit: number): boolean =>
    fitsIntoMemory(mebibytes(response), () => mebibytes(limit));
  assert.deepEqual([fits(31, 128), fits(54, 180), fits(220, 512)], [true, true, true]);
  assert.deepEqual([fits(120, 256), fits(800, 512)], [false, false]);
  assert.deepEqual([fits(4, 0), fits(5, 0)], [true, false]);
});
