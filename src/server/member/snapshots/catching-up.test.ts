import assert from "node:assert/strict";
import { test } from "node:test";
import { CatchingUp } from "./catching-up.ts";

const at = (matchIndex: number, silentMs = 0) => new Map([[1n, { matchIndex, silentMs }]]);

/** A snapshot at entry 100 that took three minutes. */
function afterTransfer(): CatchingUp {
  const catching = new CatchingUp();
  catching.onSending(1n, 100, 0);
  assert.equal(catching.neededAfterIndex(at(0, 170_000), 170_000), 100);
  catching.onSent(1n, 180_000);
  return catching;
}

test("entries are kept while a member opens its snapshot and makes progress", () => {
  const catching = afterTransfer();
  assert.equal(catching.neededAfterIndex(at(0), 300_000), 100);
  assert.equal(catching.neededAfterIndex(at(4_000), 560_000), 4_000);
  assert.equal(catching.neededAfterIndex(at(6_000), 900_000), 6_000);
  assert.equal(catching.neededAfterIndex(at(6_000), 1_300_000), Infinity);
});

test("they are not kept for a member that is silent, is stuck, or no longer follows", () => {
  assert.equal(afterTransfer().neededAfterIndex(at(0, 30_000), 200_000), 100);
  assert.equal(afterTransfer().neededAfterIndex(at(0, 30_000), 210_000), Infinity);
  assert.equal(afterTransfer().neededAfterIndex(at(0), 570_000), Infinity);
  assert.equal(afterTransfer().neededAfterIndex(new Map(), 210_000), Infinity);
});
