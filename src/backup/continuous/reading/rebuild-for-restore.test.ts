import assert from "node:assert/strict";
import { test } from "node:test";
import { lastOfHistory } from "./rebuild-for-restore.ts";

test("a history goes on through gaps and automatic restores, and ends at a hand-over or a person's restore", async () => {
  const restore = { at: 1, stateAt: 1, index: 1 };
  const records = [
    { cause: "first" },
    { cause: "gap" },
    { cause: "restore", restore },
    { cause: "damage", restore },
    { cause: "hand-over", restore },
    { cause: "restore" },
    { cause: "gap" },
  ];
  const numbers = records.map((_, at) => at + 1);
  const catalog = {
    numbers: async () => numbers,
    timeline: async (number: number) => ({ timeline: { record: records[number - 1] } }) as never,
  };
  assert.deepEqual(
    await Promise.all(numbers.map((first) => lastOfHistory(catalog, first))),
    [4, 4, 4, 4, 5, 7, 7],
  );
});
