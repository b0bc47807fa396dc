import assert from "node:assert/strict";
import test from "node:test";
import { mebibytes } from "../../../base/units.js";
import { HeapGrowth } from "./heap-growth.js";

/** The changes of the growth after collections with these gaps, in seconds. */
function changes(heapMebibytes: number, gaps: readonly number[], pauseMs = 10): (number | undefined)[] {
  const growth = new HeapGrowth();
  let now = 0;
  return gaps.map((gap) => growth.afterCollection((now += gap * 1000), pauseMs, mebibytes(heapMebibytes)));
}

test("the heap gets more room while collections are frequent, and keeps it through the gaps that this causes", () => {
  assert.deepEqual(changes(30, [0, 5, 1, 7, 7, 60, 5]), [
    undefined,
    undefined,
    200,
    undefined,
    undefined,
    30,
    undefined,
  ]);
});

test("a starved host gets it after its second slow collection, however rare they are", () => {
  assert.deepEqual(changes(30, [0, 600, 600], 200), [undefined, 200, undefined]);
});

test("a larger heap, whose collections take longer, gets it sooner", () => {
  assert.deepEqual(changes(300, [0, 5]), [undefined, 200]);
});
