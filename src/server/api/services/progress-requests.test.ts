import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../../../sim/clock.ts";
import { PROGRESS_BURST, PROGRESS_INTERVAL_MS, ProgressRequests } from "./progress-requests.ts";

function after(count: number): {
  clock: SimClock;
  requests: ProgressRequests;
  reports: () => number;
} {
  const clock = new SimClock();
  let reports = 0;
  const requests = new ProgressRequests(clock, () => reports++);
  for (let i = 0; i < count; i++) requests.onRequest();
  return { clock, requests, reports: () => reports };
}

test("each progress request of a burst is served at once", () => {
  const { clock, reports } = after(PROGRESS_BURST);
  assert.equal(reports(), PROGRESS_BURST);
  assert.equal(clock.timers, 0);
});

test("further requests share one response at the end of the interval, and later ones are served at once again", () => {
  const { clock, requests, reports } = after(10 * PROGRESS_BURST);
  assert.equal(reports(), PROGRESS_BURST);
  clock.advance(PROGRESS_INTERVAL_MS);
  assert.equal(reports(), PROGRESS_BURST + 1);
  requests.onRequest();
  assert.equal(reports(), PROGRESS_BURST + 2);
});

test("a closed stream leaves no timer", () => {
  const { clock, requests } = after(PROGRESS_BURST + 1);
  assert.equal(clock.timers, 1);
  requests.close();
  assert.equal(clock.timers, 0);
});
