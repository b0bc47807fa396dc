import assert from "node:assert/strict";
import test from "node:test";
import { bumpedRevision, REVISION_BUMP } from "./revision-bump.ts";

const MINUTE_MS = 60_000;
const after = (minutes: number) => ({ wallNow: () => Date.UTC(2027, 0) + minutes * MINUTE_MS });

test("a later bump of one state is higher, also if that state was bumped a moment ago", () => {
  for (const state of [5, bumpedRevision(5, after(0)) + 100]) {
    const [first, second] = [bumpedRevision(state, after(1)), bumpedRevision(state, after(2))];
    assert.ok(first >= state + REVISION_BUMP);
    assert.ok(second >= first + MINUTE_MS, "room for 1,000 writes a second");
  }
});

test("a wrong clock still gives a bump, and an exact number", () => {
  assert.equal(bumpedRevision(5, { wallNow: () => 0 }), 5 + REVISION_BUMP);
  assert.ok(Number.isSafeInteger(bumpedRevision(5, { wallNow: () => Date.UTC(9999, 0) })));
});
