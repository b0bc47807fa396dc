import assert from "node:assert/strict";
import { test } from "node:test";
import { mebibytes } from "../base/units.js";
import { openLargeMemory } from "./large-memory.js";

for (const [content, share, kept] of [
  ["index", "a quarter", [7, 7, 0, 0, 0]],
  ["response", "half", [7, 7, 7, 7, 0]],
] as const) {
  test(
    `only what exceeds ${share} of the limit is in a file: ${content}`,
    { skip: process.platform !== "linux" },
    () => {
      const memory = openLargeMemory(content, () => mebibytes(8));
      const blocks = kept.map(() => new Uint8Array(memory.allocate(mebibytes(1))).fill(7));
      memory.close(); // empties the file
      assert.deepEqual(
        blocks.map((block) => block[0]),
        kept,
      );
    },
  );
}
