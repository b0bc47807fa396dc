import assert from "node:assert/strict";
import { test } from "node:test";
import { ObjectTimes, type Stamp } from "./object-times.ts";

const START = Date.UTC(2026, 11, 21, 14) / 1000;
const [HOUR, YEAR] = [3600, 365 * 86_400];
const UNKNOWN = { after: 0, before: Infinity };

/** Entry `index` is written `index / 10` seconds after the start. */
const secondsAt = (index: number): number => START + Math.floor(index / 10);
const stamp = (index: number, of: Stamp["of"], error = 0): Stamp => ({
  index,
  of,
  seconds: secondsAt(index) + error,
});
const every = (step: number, from: number, to: number): number[] =>
  Array.from({ length: Math.ceil((to - from) / step) }, (_, i) => from + i * step);

const ENTRIES = 3000;
/** A leader renews its lease every 2 s. */
const LEASES = every(20, 1, ENTRIES).map((index) => stamp(index, "lease"));
const timesOf = (...stamps: Stamp[][]): ObjectTimes =>
  new ObjectTimes(stamps.flat().sort((a, b) => a.index - b.index));

/**
 * Checks that each entry is within its bounds. Returns the widest ones in seconds, except at the
 * ends of the log.
 */
function widest(times: ObjectTimes): number {
  let seconds = 0;
  for (let index = 1; index < ENTRIES; index++) {
    const { after, before } = times.narrow(index, UNKNOWN);
    const ms = START * 1000 + index * 100;
    assert.ok(after <= ms && ms <= before, `entry ${index}: ${after - ms} to ${before - ms} ms`);
    if (index > 200 && index < ENTRIES - 200) seconds = Math.max(seconds, (before - after) / 1000);
  }
  return seconds;
}

test("an entry lies between the leases around it", () => {
  assert.equal(widest(timesOf(LEASES)), 4);
});

test("a node whose clock is wrong changes nothing, also at the ends of the log", () => {
  for (const error of [-YEAR, -HOUR, -45, 45, HOUR, YEAR]) {
    const node = [0, ...every(100, 5, ENTRIES), ENTRIES - 2].map((index) =>
      stamp(index, "lease", error),
    );
    assert.equal(widest(timesOf(LEASES, node)), 4, `${error} s`);
  }
});

test("clocks that differ by seconds widen the bounds to cover both", () => {
  for (const error of [-8, -3, 3, 8]) {
    const other = every(20, 111, ENTRIES - 100).map((index) => stamp(index, "lease", error));
    assert.ok(widest(timesOf(LEASES, other)) <= 6 + Math.abs(error), `${error} s`);
  }
});

test("objects that are put back keep their old times, and date nothing, however many they are", () => {
  const restored = every(2, 1000, 2500).map((index) => ({
    index,
    of: "creation" as const,
    seconds: START - YEAR + index,
  }));
  assert.equal(widest(timesOf(LEASES, restored)), 4);
});

test("a change with the stamp of an earlier write is no upper bound", () => {
  const leases = every(100, 1, ENTRIES).map((index) => stamp(index, "lease"));
  const stale = every(100, 91, ENTRIES).map((index) => stamp(index, "change", -9));
  assert.equal(widest(timesOf(leases, stale)), 12);
  const fresh = every(10, 5, ENTRIES).map((index) => stamp(index, "change"));
  assert.equal(widest(timesOf(leases, stale, fresh)), 3);
});

test("the bounds span a pause of the cluster, whatever a single clock says before it", () => {
  const leases = LEASES.filter(({ index }) => index < 1000 || index > 2000);
  assert.equal(widest(timesOf(leases, [stamp(990, "lease", 50)])), 104);
});

test("without leases, creations date the log, unless they are in no order", () => {
  const created = every(50, 1, ENTRIES).map((index) => stamp(index, "creation"));
  assert.equal(widest(timesOf(created)), 7);
  const copied = created.map(({ index }) =>
    stamp(index, "creation", -((index * 7919) % 1009) * HOUR),
  );
  assert.deepEqual(timesOf(copied).narrow(1500, UNKNOWN), UNKNOWN);
  assert.deepEqual(
    timesOf([stamp(5, "lease")]).narrow(5, UNKNOWN),
    UNKNOWN,
    "one stamp has nothing to agree with",
  );
});

test("stamps count only within the bounds from the member's own clock", () => {
  const times = timesOf(LEASES);
  const ms = secondsAt(1001) * 1000;
  assert.deepEqual(times.narrow(1001, { after: ms + 60_000, before: Infinity }), {
    after: ms + 60_000,
    before: Infinity,
  });
  assert.deepEqual(times.narrow(1001, { after: 0, before: ms - 500 }), {
    after: ms - 2000,
    before: ms - 500,
  });
  assert.deepEqual(
    [times.isAhead(1001, ms - 500), times.isAhead(1001, ms - 60_000)],
    [false, true],
  );
});
