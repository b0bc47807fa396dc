import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { runToCompletion } from "../../../base/cooperative-task.ts";
import { headsOf } from "./value-heads.ts";

const headsFor = (values: readonly Uint8Array[]): Float64Array =>
  runToCompletion(headsOf(values.length, (at) => values[at]!));

test("a value with a smaller head is smaller, whatever the values share and however short they are", async () => {
  const tails = fc.array(fc.array(fc.constantFrom(0, 1, 255), { maxLength: 9 }), { minLength: 1 });
  await fc.assert(
    fc.property(fc.constantFrom(0, 3, 124, 128, 200), tails, (prefixBytes, all) => {
      const values = all.map((tail) =>
        Buffer.concat([Buffer.alloc(prefixBytes, 255), Buffer.from(tail)]),
      );
      const heads = headsFor(values);
      for (const [a, one] of values.entries()) {
        for (const [b, other] of values.entries()) {
          if (heads[a]! < heads[b]!) assert.equal(one.compare(other), -1);
        }
      }
    }),
  );
});

test("values that differ soon after their common prefix have different heads", () => {
  const values = ["100001", "100002", "2", ""].map((id) =>
    Buffer.from(`{"kind":"job","id":${id}}`),
  );
  assert.equal(new Set(headsFor(values)).size, values.length);
});
