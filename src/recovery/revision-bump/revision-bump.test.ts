import assert from "node:assert/strict";
import test from "node:test";
import * as fc from "fast-check";
import { bumpedRevision, REVISION_BUMP } from "./revision-bump.ts";

const MINUTE_MS = 60_000;
const after = (minutes: number) => ({ wallNow: () => Date.UTC(2027, 0) + minutes * MINUTE_MS });

test("the new revision is the clock's, whatever the state has", () => {
  const states = [0, 5, 2e9, bumpedRevision(5, after(0)) + 100];
  for (const state of states) assert.equal(bumpedRevision(state, after(1)), 6_307_206_000_000);
});

test("each of a series of recoveries begins above all revisions before it, from any earlier state", async () => {
  const minutes = fc.oneof(fc.integer({ min: 1, max: 200 }), fc.integer({ min: 1, max: 50_000 }));
  const recovery = fc.record({ minutes, writesPerMinute: fc.nat(1_000_000), source: fc.nat() });
  await fc.assert(
    fc.property(fc.array(recovery, { minLength: 4, maxLength: 4 }), (recoveries) => {
      const states: number[] = [];
      let revision = 1;
      let elapsedMinutes = 0;
      for (const { minutes, writesPerMinute, source } of recoveries) {
        const seenRevision = revision + minutes * writesPerMinute;
        states.push(revision, seenRevision);
        elapsedMinutes += minutes;
        revision = bumpedRevision(states[source % states.length]!, after(elapsedMinutes));
        assert.ok(revision > seenRevision, `${revision} follows ${seenRevision}`);
      }
    }),
  );
});

test("a state that is ahead of the clock is bumped, too, and further at a later time", () => {
  const state = bumpedRevision(5, after(60));
  const [first, second] = [bumpedRevision(state, after(1)), bumpedRevision(state, after(2))];
  assert.ok(first >= state + REVISION_BUMP);
  assert.ok(second >= first + MINUTE_MS, "room for 1,000 writes a second");
});

test("a wrong clock still gives a bump, and an exact number", () => {
  assert.equal(bumpedRevision(5, { wallNow: () => 0 }), 5 + REVISION_BUMP);
  assert.ok(Number.isSafeInteger(bumpedRevision(5, { wallNow: () => Date.UTC(9999, 0) })));
});
