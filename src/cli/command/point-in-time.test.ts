import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { describePointInTime, maybePointInTime } from "./point-in-time.ts";

const NOW = Date.parse("2026-12-21T13:30:00Z");

function setZone(t: TestContext, zone: string): void {
  const before = process.env["TZ"];
  process.env["TZ"] = zone;
  t.after(() => {
    if (before === undefined) delete process.env["TZ"];
    else process.env["TZ"] = before;
  });
}

/** The first instant in UTC, and the milliseconds that the text covers. */
function read(text: string): readonly [string, number] | undefined {
  const time = maybePointInTime(text, NOW);
  return (
    time && [new Date(time.first).toISOString().replace(".000", ""), time.last - time.first + 1]
  );
}

test("typed times and the stamps of logs are read", (t) => {
  setZone(t, "Europe/Berlin");
  const expected = {
    "14:02": ["2026-12-21T13:02:00Z", 60_000],
    "9:05": ["2026-12-21T08:05:00Z", 60_000],
    "Dec 1 9:05:07": ["2026-12-01T08:05:07Z", 1000],
    now: ["2026-12-21T13:30:00Z", 1],
    "15:00:07": ["2026-12-20T14:00:07Z", 1000],
    "2026-07-01 14:02": ["2026-07-01T12:02:00Z", 60_000],
    "2026-12-21": ["2026-12-20T23:00:00Z", 24 * 3_600_000],
    "2026-10-25": ["2026-10-24T22:00:00Z", 25 * 3_600_000],
    "2h ago": ["2026-12-21T11:30:00Z", 1],
    "90 minutes ago": ["2026-12-21T12:00:00Z", 1],
    "2026-12-21T14:02:11.5+01:00": ["2026-12-21T13:02:11.500Z", 1],
    "2026-12-21T13:02:11.123456Z": ["2026-12-21T13:02:11.123Z", 1],
    "2026-12-21T13:02:11.123956789Z": ["2026-12-21T13:02:11.123Z", 1],
    "2026-12-21T14:02:11+0530": ["2026-12-21T08:32:11Z", 1000],
    "2026-12-21 14:02:11-03": ["2026-12-21T17:02:11Z", 1000],
    "2026-12-21 14:02:11 UTC+02:00": ["2026-12-21T12:02:11Z", 1000],
    "2026-12-21 14:02:11 +0200 EET": ["2026-12-21T12:02:11Z", 1000],
    "Mon 2026-12-21 13:02:11 UTC": ["2026-12-21T13:02:11Z", 1000],
    "Mon, 21 Dec 2026 14:02:11 +0200": ["2026-12-21T12:02:11Z", 1000],
    "Dec 21 14:02:11": ["2026-12-21T13:02:11Z", 1000],
    "Dec 31 14:02:11": ["2025-12-31T13:02:11Z", 1000],
    "Jul  4 14:02:11": ["2026-07-04T12:02:11Z", 1000],
  };
  for (const [text, time] of Object.entries(expected)) assert.deepEqual(read(text), time, text);
  assert.equal(
    describePointInTime(NOW),
    "2026-12-21 14:30:00 UTC+01:00, which is 2026-12-21T13:30:00.000Z",
  );
});

test("a time in UTC is not shown twice", (t) => {
  setZone(t, "UTC");
  assert.equal(describePointInTime(NOW), "2026-12-21T13:30:00.000Z");
});

test("a text that could be taken for another time is rejected", (t) => {
  setZone(t, "Europe/Berlin");
  for (const text of [
    "2026-12-21 14:02 CST",
    "01/02/2026",
    "2h",
    "6M ago",
    "forever ago",
    "2026-12-21 14:02+99",
  ]) {
    assert.equal(read(text), undefined, text);
  }
  for (const text of ["2026-02-30", "2026-04-31T10:00Z", "Feb 30 10:00", "25:00"]) {
    assert.throws(() => read(text), /no such date/, text);
  }
  assert.throws(() => read("2026-03-29 02:30"), /skipped that time/);
  assert.throws(
    () => read("2026-10-25 02:30"),
    /twice: give 2026-10-25T02:30:00\+02:00 or 2026-10-25T02:30:00\+01:00/,
  );
});

for (const zone of [
  "CET-1CEST,M3.5.0,M10.5.0/3",
  "<+03>-3",
  "/usr/share/zoneinfo/Europe/Berlin",
  "Europe/Berlim",
]) {
  test(`with TZ=${zone}, which Node misreads, a time needs its zone`, (t) => {
    setZone(t, zone);
    for (const text of ["14:02", "2026-07-01", "2026-07-01 14:02"]) {
      assert.throws(() => read(text), /TZ is /, text);
    }
    assert.deepEqual(read("2026-07-01 14:02+02"), ["2026-07-01T12:02:00Z", 60_000]);
    assert.equal(describePointInTime(NOW), "2026-12-21T13:30:00.000Z");
  });
}

for (const [zone, hour] of Object.entries({
  "": 14,
  UTC: 14,
  UTC0: 14,
  "JST-9": "05",
  ":Europe/Berlin": 12,
  EST5EDT: 18,
})) {
  test(`TZ=${zone} is read`, (t) => {
    setZone(t, zone);
    assert.equal(read("2026-07-01 14:02")?.[0], `2026-07-01T${hour}:02:00Z`);
  });
}
