import assert from "node:assert/strict";
import test from "node:test";
import { SimClock } from "../../../sim/clock.ts";
import { type ConfState, EMPTY_CONF_STATE } from "../../base/proto/raft.ts";
import { mebibytes } from "../../base/units.ts";
import { keepReturningMemory } from "./freed.ts";

const NEVER_RETURNED = 10;

/**
 * Returns a function that frees memory, lets a minute with these requests in each second pass, and
 * lists the amounts that are returned, in MiB.
 */
function member(
  members: Partial<ConfState>,
  countMs = 1,
): (freed: number, writes?: number, reads?: number) => number[] {
  const clock = new SimClock();
  const state = { commitIndex: 0, ranges: 0, confState: { ...EMPTY_CONF_STATE, ...members } };
  let free = 0;
  let returned: number[] = [];
  keepReturningMemory({
    clock,
    observe: () => state,
    unownedBytes: () => mebibytes(NEVER_RETURNED + free),
    lastCountMs: () => countMs,
    returnFreedMemory() {
      returned.push(free);
      free = 0;
    },
  });
  clock.advance(5000);
  return (freed, writes = 0, reads = 0) => {
    returned = [];
    free += freed;
    for (let second = 0; second < 60; second++) {
      state.commitIndex += writes;
      state.ranges += reads;
      clock.advance(1000);
    }
    return returned;
  };
}

test("a busy member returns small amounts, and does nothing while nothing is freed", () => {
  const minute = member({ voters: [1n, 2n, 3n] });
  assert.deepEqual(
    [minute(0, 100), minute(1, 100), minute(20, 100), minute(0, 100)],
    [[], [], [21], []],
  );
});

test("a sole member returns a large amount only at rest, also while it is probed", () => {
  const minute = member({ voters: [1n] });
  assert.deepEqual([minute(500, 2, 0), minute(0, 0, 2), minute(0, 0, 1)], [[], [], [500]]);
});

test("a member with peers returns nothing while its free blocks take long to visit", () => {
  assert.deepEqual(
    [member({ voters: [1n, 2n] }, 30)(20), member({ voters: [1n] }, 30)(20)],
    [[], [20]],
  );
});

test("a member is never stopped for a large amount if there are others", () => {
  assert.deepEqual(member({ voters: [1n, 2n, 3n] })(129), []);
  assert.deepEqual(member({ voters: [1n], learners: [2n] })(129), []);
});
