import assert from "node:assert/strict";
import { test } from "node:test";
import { parsePoint, parseRestorePoint } from "./flag-values.ts";

test("a point is an index, a revision or a time", () => {
  assert.deepEqual(parsePoint("1419"), { kind: "index", index: 1419 });
  assert.deepEqual(parsePoint("index:7"), { kind: "index", index: 7 });
  assert.deepEqual(parsePoint("rev:1200"), { kind: "revision", revision: 1200 });
  assert.equal(parsePoint("2026-12-21T14:02:11Z").kind, "time");
  for (const text of [
    "",
    "x",
    "25:00",
    "2026-13-01 10:00",
    "14:02Z",
    "99999999999999999999",
    "-1",
  ]) {
    assert.throws(() => parsePoint(text), { code: "commander.invalidArgument" }, text);
  }
});

test("a restore rejects a time in the future, but allows for the difference between two clocks", () => {
  const inMinutes = (minutes: number): string =>
    new Date(Date.now() + minutes * 60_000).toISOString();
  assert.throws(() => parseRestorePoint(inMinutes(30)), /It is in the future.*Check the time zone/);
  for (const text of [inMinutes(1), inMinutes(-60), "1419"]) {
    assert.deepEqual(parseRestorePoint(text), parsePoint(text));
  }
  assert.equal(parseRestorePoint("end"), "end");
});
