import assert from "node:assert/strict";
import { test } from "node:test";
import { parseTime } from "../print/local-time.js";
import { parsePoint, parseRestorePoint } from "./flag-values.js";

test("a point is an index, a revision or a time", () => {
  assert.deepEqual(parsePoint("1419"), { kind: "index", index: 1419 });
  assert.deepEqual(parsePoint("index:7"), { kind: "index", index: 7 });
  assert.deepEqual(parsePoint("rev:1200"), { kind: "revision", revision: 1200 });
  assert.equal(parsePoint("2026-12-21T14:02:11Z").kind, "time");
  for (const text of ["", "x", "25:00", "2026-13-01 10:00", "14:02Z", "99999999999999999999", "-1"]) {
    assert.throws(() => parsePoint(text), { code: "commander.invalidArgument" }, text);
  }
});

test("a time without a date is the last such one, and covers its minute or second", () => {
  const now = new Date(2026, 11, 21, 14, 30).getTime();
  const at = (...parts: [number, number, number, number, number, number]): number => new Date(...parts).getTime();
  assert.deepEqual(parseTime("14:02", now), {
    first: at(2026, 11, 21, 14, 2, 0),
    last: at(2026, 11, 21, 14, 3, 0) - 1,
  });
  assert.deepEqual(parseTime("15:00:07", now), {
    first: at(2026, 11, 20, 15, 0, 7),
    last: at(2026, 11, 20, 15, 0, 8) - 1,
  });
  assert.equal(parseTime("2026-12-21T14:02:11.5+01:00", now)?.first, Date.UTC(2026, 11, 21, 13, 2, 11, 500));
});

test("a restore rejects a time in the future, but allows for the difference between two clocks", () => {
  const inMinutes = (minutes: number): string => new Date(Date.now() + minutes * 60_000).toISOString();
  assert.throws(() => parseRestorePoint(inMinutes(30)), /It is in the future.*Check the time zone/);
  for (const text of [inMinutes(1), inMinutes(-60), "1419"])
    assert.deepEqual(parseRestorePoint(text), parsePoint(text));
  assert.equal(parseRestorePoint("end"), "end");
});
