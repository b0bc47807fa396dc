import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { crc32cPortable } from "../binary/crc32c.ts";
import { goSort, goSortInSteps } from "./go-sort.ts";

interface Item {
  readonly key: number;
  readonly position: number;
}

/**
 * For each number of elements the CRC-32C of the original positions after sorting, over all shapes
 * below in both directions. Made by a Go 1.19 program that sorts the same inputs with `sort.Sort`
 * and `sort.Reverse`, with the shift register of Go 1.24.
 */
const BY_GO: readonly (readonly [count: number, crc: number])[] = [
  [5, 0x9f4ba0b8],
  [12, 0x2b50293d],
  [13, 0x7f8dbb10],
  [30, 0x8cd2957f],
  [49, 0x692319e7],
  [50, 0x3b5e05b1],
  [51, 0x9da478b4],
  [100, 0x75eece1e],
  [257, 0xf2e6e5a2],
  [1000, 0x4adf4b72],
  [5000, 0x1f481afc],
];

test("equal elements are in the same order as after Go's sort", () => {
  assert.equal(BY_GO.length, 11);
  let state = 1;
  const next = (): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state >>> 8;
  };
  for (const [count, expected] of BY_GO) {
    let crc = 0;
    for (const distinct of [1, 2, 3, 10, 100, 1_000_000]) {
      for (const keyOf of shapes(count, distinct, next)) {
        for (const descending of [false, true]) {
          const items = Array.from({ length: count }, (_, position) => ({
            key: keyOf(position),
            position,
          }));
          goSort(items, descending ? (a, b) => b.key < a.key : (a, b) => a.key < b.key);
          crc = crc32cPortable(
            crc,
            new Uint8Array(Uint32Array.from(items, ({ position }) => position).buffer),
          );
        }
      }
    }
    assert.equal(crc, expected, `${count} elements`);
  }
});

/** Random, sawtooth, descending steps, ascending with a few exceptions, and rising then falling. */
function shapes(
  count: number,
  distinct: number,
  next: () => number,
): ((position: number) => number)[] {
  const half = Math.floor(count / 2);
  return [
    () => next() % distinct,
    (position) => position % distinct,
    (position) => Math.floor((count - position) / (1 + Math.floor(count / distinct))),
    (position) => (next() % 20 === 0 ? next() % count : position),
    (position) => (position < half ? position : count - position) % distinct,
  ];
}

test("the result is a sorted permutation of any input", async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(20), { maxLength: 300 }), (keys) => {
      const items: Item[] = goSort(
        keys.map((key, position) => ({ key, position })),
        (a, b) => a.key < b.key,
      );
      assert.deepEqual(
        items.map(({ key }) => key),
        keys.toSorted((a, b) => a - b),
      );
      assert.equal(new Set(items.map(({ position }) => position)).size, keys.length);
    }),
    { numRuns: 300 },
  );
});

test("a long sort yields every few thousand comparisons, for any elements", () => {
  const count = 100_000;
  const shapes: Readonly<Record<string, (at: number) => number>> = {
    ascending: (at) => at,
    descending: (at) => -at,
    equal: () => 1,
    mixed: (at) => (at * 7_919) % count,
    organ: (at) => Math.min(at, count - at),
  };
  for (const [shape, valueAt] of Object.entries(shapes)) {
    const items = Float64Array.from({ length: count }, (_, at) => valueAt(at));
    let compared = 0;
    let longest = 0;
    const steps = goSortInSteps(items, (a, b) => {
      compared++;
      return a < b;
    });
    while (steps.next().done !== true) {
      longest = Math.max(longest, compared);
      compared = 0;
    }
    longest = Math.max(longest, compared);
    assert.ok(longest < 20_000, `${shape}: ${longest} comparisons in one step`);
    assert.ok(
      items.every((each, at) => at === 0 || each >= items[at - 1]!),
      `${shape} is sorted`,
    );
  }
});
