import assert from "node:assert/strict";
import { test } from "node:test";
import type { ArrivalRange } from "../../format/records.ts";
import { Arrivals } from "./arrivals.ts";

/** Entries up to 10 were there at the first look, up to 15 at the third, and up to 20 at the fourth. */
function seen(): Arrivals {
  const arrivals = new Arrivals();
  for (const [look, index] of [10, 10, 15, 20, 20].entries()) {
    arrivals.record(index, 1000 + 100 * look, 1001 + 100 * look);
  }
  return arrivals;
}

// prettier-ignore
const RANGES: [title: string, first: number, last: number, ranges: ArrivalRange[]][] = [
  ["entries from before the first look may be of any age", 1, 10, [[10, 1001, 1001]]],
  ["later ones were applied between two looks", 11, 20, [[15, 1201, 101], [20, 1301, 101]]],
  ["a frame may begin and end within a range", 12, 17, [[15, 1201, 101], [17, 1301, 101]]],
];

for (const [title, first, last, ranges] of RANGES) {
  test(title, () => assert.deepEqual(seen().rangesOf(first, last), ranges));
}

test("a backup is complete up to the last poll that saw no later entry", () => {
  assert.deepEqual(
    [9, 10, 14, 15, 20].map((index) => seen().completeAt(index)),
    [0, 1100, 1100, 1200, 1400],
  );
});

test("entries that are uploaded again, after their times were forgotten, get a later time", () => {
  const arrivals = seen();
  arrivals.forgetUpTo(20);
  assert.deepEqual(arrivals.rangesOf(11, 20), [[20, 1401, 1401]]);
});

test("a clock that goes back gives no negative duration", () => {
  const arrivals = seen();
  arrivals.record(21, 500, 501);
  assert.deepEqual(arrivals.rangesOf(21, 21), [[21, 501, 0]]);
});

test("a long outage takes bounded memory, and each range still covers the times of its entries", () => {
  const arrivals = new Arrivals();
  for (let index = 1; index <= 20_000; index++) arrivals.record(index, 10 * index, 10 * index);
  const ranges = arrivals.rangesOf(1, 20_000);
  assert.ok(ranges.length <= 4096);
  let first = 1;
  for (const [last, at, withinMs] of ranges) {
    assert.deepEqual([at - withinMs, at], [10 * (first - 1), 10 * last]);
    first = last + 1;
  }
  assert.equal(first, 20_001);
});
