import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { orderInSteps } from "./number-order.ts";
import { runToCompletion } from "../../../base/cooperative-task.ts";

test("positions are sorted by their numbers, equal numbers by position", async () => {
  const number = fc.oneof(
    fc.integer({ min: 0, max: 20 }),
    fc.integer({ min: 0, max: 2 ** 40 }),
    fc.maxSafeNat(),
  );
  await fc.assert(
    fc.property(fc.array(number, { maxLength: 200 }), (numbers) => {
      const order = runToCompletion(orderInSteps(Float64Array.from(numbers), numbers.length));
      const expected = numbers
        .map((_, at) => at)
        .sort((a, b) => numbers[a]! - numbers[b]! || a - b);
      assert.deepEqual([...(order ?? expected.keys())], expected);
      const ascends = numbers.every((each, at) => at === 0 || each >= numbers[at - 1]!);
      assert.equal(order === undefined, ascends, "ascending numbers need no order");
    }),
  );
});

test("sorting many numbers yields in between", () => {
  const numbers = Float64Array.from({ length: 200_000 }, (_, at) => (at * 7_919) % 200_000);
  const steps = orderInSteps(numbers, numbers.length);
  let yields = 0;
  while (steps.next().done !== true) yields++;
  assert.ok(yields > 40, `${yields} yields`);
});
