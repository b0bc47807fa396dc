import assert from "node:assert/strict";
import { test } from "node:test";
import type { Rehearsal } from "../../../service/contract.ts";
import { DEFAULT_TIMING } from "../options.ts";
import { isRehearsalDue, isRehearsalPostponed, isSnapshotDue } from "./decide-due.ts";

const MINUTE = 60_000;
const DAY = 24 * 60 * MINUTE;
const MIB = 2 ** 20;
const NOW = 100 * DAY;

const SNAPSHOTS: [
  title: string,
  age: number,
  logMib: number,
  databaseMib: number,
  isDue: boolean,
][] = [
  ["a short log", 60 * MINUTE, 15, 1, false],
  ["a log as large as the least size", 10 * MINUTE, 16, 1, true],
  ["a log that is smaller than db", 60 * MINUTE, 99, 100, false],
  ["a log as large as db", 10 * MINUTE, 100, 100, true],
  ["a long log soon after the last one", 9 * MINUTE, 500, 1, false],
  ["any change after a day", DAY, 0.001, 100, true],
  ["no change after a day", DAY, 0, 100, false],
  ["the last one is from a clock that is a little ahead", -MINUTE, 500, 1, false],
  ["the last one is from the far future", -DAY, 0.001, 1, true],
];

for (const [title, age, logMib, databaseMib, isDue] of SNAPSHOTS) {
  test(`${title}: ${isDue ? "a" : "no"} snapshot is due`, () => {
    const last = {
      index: 10,
      revision: 1,
      sequence: 1,
      at: NOW - age,
      shortTimelineId: "",
      logBytes: 7 * MIB,
    };
    const head = { index: logMib > 0 ? 11 : 10, at: NOW, voters: [], logBytes: (7 + logMib) * MIB };
    assert.equal(isSnapshotDue(last, head, databaseMib * MIB, NOW, DEFAULT_TIMING), isDue);
  });
}

test("without a snapshot that can be relied on, one is due at once", () => {
  assert.equal(
    isSnapshotDue(null, { index: 1, at: NOW, voters: [], logBytes: 0 }, MIB, NOW, DEFAULT_TIMING),
    true,
  );
});

const REHEARSALS: [
  title: string,
  last: Rehearsal["outcome"] | undefined,
  failures: number,
  pause: number,
][] = [
  ["the first one", undefined, 0, 10 * MINUTE],
  ["after a restore", "restored", 0, DAY],
  ["after a check", "checked", 0, DAY],
  ["after another leader's failure", "failed", 0, 10 * MINUTE],
  ["after a failure", "failed", 1, 10 * MINUTE],
  ["after three failures", "failed", 3, 40 * MINUTE],
  ["after many failures", "failed", 2000, DAY],
];

for (const [title, outcome, failures, pause] of REHEARSALS) {
  test(`${title}: a rehearsal is due after ${pause / MINUTE} minutes`, () => {
    const last = outcome && { outcome, at: NOW, index: 1 };
    const isDue = (age: number, timing = DEFAULT_TIMING): boolean =>
      isRehearsalDue(last, failures, last ? 0 : NOW, NOW + age, timing);
    const never = { ...DEFAULT_TIMING, rehearsalMs: undefined };
    assert.deepEqual([isDue(pause - 1), isDue(pause), isDue(pause, never)], [false, true, false]);
  });
}

test("each rehearsal in a row that never ends postpones the next one for longer", () => {
  const hours = [1, 6, 36, 216, 216];
  for (const [before, pause] of hours.map((each) => each * 60 * MINUTE).entries()) {
    const isPostponed = (age: number): boolean =>
      isRehearsalPostponed({ count: before + 1, at: NOW }, NOW + age, DEFAULT_TIMING);
    assert.deepEqual([isPostponed(pause - 1), isPostponed(pause)], [true, false]);
  }
});
