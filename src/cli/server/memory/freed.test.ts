import assert from "node:assert/strict";
import test from "node:test";
import { SimClock } from "../../../../sim/index.js";
import { type ConfState, EMPTY_CONF_STATE } from "../../../base/proto/raft.js";
import { returnMemoryAtRest } from "./rest.js";

/** Returns a function that lets a minute pass, with these requests in each second, and counts how often memory is returned in it. */
function member(members: Partial<ConfState>): (writes: number, reads: number) => number {
  const clock = new SimClock();
  const state = { commitIndex: 0, ranges: 0, confState: { ...EMPTY_CONF_STATE, ...members } };
  let returns = 0;
  returnMemoryAtRest({ clock, observe: () => state, returnFreedMemory: () => returns++ });
  return (writes, reads) => {
    returns = 0;
    for (let second = 0; second < 60; second++) {
      state.commitIndex += writes;
      state.ranges += reads;
      clock.advance(1000);
    }
    return returns;
  };
}

test("a sole member returns memory at growing intervals after each load, also while it is probed", () => {
  const minute = member({ voters: [1n] });
  assert.deepEqual([minute(0, 0), minute(0, 1), minute(100, 0), minute(0, 1)], [4, 1, 0, 4]);
});

test("a member that gets only a few writes or reads done is not at rest", () => {
  const minute = member({ voters: [1n] });
  assert.deepEqual([minute(2, 0), minute(0, 2)], [0, 0]);
});

test("an idle member is never stopped if there are others", () => {
  assert.equal(member({ voters: [1n, 2n, 3n] })(0, 0), 0);
  assert.equal(member({ voters: [1n], learners: [2n] })(0, 0), 0);
});
