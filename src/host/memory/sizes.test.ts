import assert from "node:assert/strict";
import test from "node:test";
import { mebibytes } from "../../base/units.ts";
import { fitsInLimit, sizesFor, suggestedLimit } from "./sizes.ts";

const partsOf = (limit: number): number[] =>
  Object.values(sizesFor(mebibytes(limit)).member).map((bytes) => bytes / mebibytes(1));

test("the parts grow with the limit from a minimum, the cache and the log between snapshots only up to their defaults", () => {
  assert.deepEqual(partsOf(64), [8, 8, 8, 8]);
  assert.deepEqual(partsOf(512), [80, 40, 40, 40]);
  assert.deepEqual(partsOf(1024), [208, 104, 104, 104]);
  assert.deepEqual(partsOf(4096), [256, 488, 128e6 / mebibytes(1), 488]);
});

test("a member fits into the limit that is suggested for it", () => {
  assert.equal(suggestedLimit(mebibytes(100)), mebibytes(512));
  for (const started of [400, 1_000, 30_000].map(mebibytes)) {
    assert.equal(fitsInLimit(mebibytes(512), started), false);
    assert.equal(fitsInLimit(suggestedLimit(started), started), true);
  }
});
