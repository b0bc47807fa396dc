import assert from "node:assert/strict";
import test from "node:test";
import { SimClock } from "../../../../sim/index.js";
import { shrinkAtRest } from "./rest.js";

test("memory is returned once after the start and after each load, and never during a load", () => {
  const clock = new SimClock();
  const state = { cpuMs: 0, bytes: 90e6, shrinks: 0 };
  const shrink = (): void => void Object.assign(state, { bytes: 50e6, shrinks: state.shrinks + 1 });
  shrinkAtRest({ clock, cpuMs: () => state.cpuMs, anonymousBytes: () => state.bytes, shrink });
  const shrinksAfterMinute = (share: number): number => {
    for (let second = 0; second < 60; second++) {
      state.cpuMs += 1000 * share;
      state.bytes += 2e6 * share;
      clock.advance(1000);
    }
    return state.shrinks;
  };
  assert.deepEqual([0.01, 0.01, 0.5, 0.01, 0.01].map(shrinksAfterMinute), [1, 1, 1, 2, 2]);
});
