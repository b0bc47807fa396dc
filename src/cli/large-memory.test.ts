import assert from "node:assert/strict";
import { test } from "node:test";
import { mebibytes } from "../base/units.js";
import { openLargeMemory } from "./large-memory.js";

test("only what exceeds a quarter of the limit is in a file", { skip: process.platform !== "linux" }, () => {
  const memory = openLargeMemory(() => mebibytes(8));
  const blocks = [1, 1, 1].map((size) => new Uint8Array(memory.allocate(mebibytes(size))).fill(7));
  memory.close(); // empties the file
  assert.deepEqual(
    blocks.map((block) => block[0]),
    [7, 7, 0],
  );
});
