import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { Arena } from "./arena.ts";

test("arrays of an arena do not overlap", async () => {
  const size = fc.oneof(fc.nat(300), fc.constantFrom(0, 8192, 8193, 65_536, 100_000));
  await fc.assert(
    fc.property(fc.array(size, { maxLength: 400 }), (sizes) => {
      const arena = new Arena();
      const arrays = sizes.map((bytes, at) => {
        const array = arena.take(bytes);
        assert.equal(array.length, bytes);
        assert.ok(array.every((byte) => byte === 0));
        return array.fill((at % 255) + 1);
      });
      for (const [at, array] of arrays.entries()) {
        assert.ok(array.every((byte) => byte === (at % 255) + 1));
      }
    }),
    { numRuns: 50 },
  );
});

test("a copy does not change with the original bytes", () => {
  const arena = new Arena();
  const bytes = Uint8Array.of(1, 2, 3, 4);
  const whole = arena.copy(bytes);
  const part = arena.copy(bytes, 1, 3);
  bytes.fill(9);
  assert.deepEqual([whole, part], [Uint8Array.of(1, 2, 3, 4), Uint8Array.of(2, 3)]);
});
