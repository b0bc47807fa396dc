import assert from "node:assert/strict";
import { test } from "node:test";
import { mebibytes } from "../base/units.js";
import { fitsIntoMemory, openLargeMemory } from "./large-memory.js";

test("only what exceeds a quarter of the limit is in a file", { skip: process.platform !== "linux" }, () => {
  const memory = openLargeMemory(() => mebibytes(8));
  const blocks = [1, 1, 1].map((size) => new Uint8Array(memory.allocate(mebibytes(size))).fill(7));
  memory.close(); // empties the file
  assert.deepEqual(
    blocks.map((block) => block[0]),
    [7, 7, 0],
  );
});

test("a response is held under a small limit too, but not if printing it could exceed the limit", () => {
  const fits = (response: number, limit: number): boolean => fitsIntoMemory(mebibytes(response), mebibytes(limit));
  assert.deepEqual([fits(31, 128), fits(54, 180), fits(220, 512)], [true, true, true]);
  assert.deepEqual([fits(120, 256), fits(800, 512)], [false, false]);
});
