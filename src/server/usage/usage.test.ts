import assert from "node:assert/strict";
import test from "node:test";
import { runToCompletion, type CooperativeTask } from "../../base/cooperative-task.ts";
import { type ScheduledCall, FairQueue } from "./fair-queue.ts";
import { RecentUsage } from "./recent-usage.ts";
import { Sampler } from "./sampler.ts";

/** A clock that moves only with work and timers. */
function manualClock() {
  const clock = {
    time: 0,
    pausedMs: 0,
    now: () => clock.time,
    yield: () => new Promise<void>((resolve) => void setImmediate(resolve)),
    after(ms: number, run: () => void) {
      setImmediate(() => {
        clock.time += ms;
        clock.pausedMs += ms;
        run();
      });
      return { cancel: () => undefined };
    },
  };
  return clock;
}

function* work(clock: { time: number }, ms: number, onStep?: () => void): CooperativeTask<void> {
  for (let done = 0; done < ms; done += 0.25) {
    clock.time += 0.25;
    onStep?.();
    yield;
  }
}

const callOf = (client: string): ScheduledCall & { abandonedError: Error | undefined } => ({
  client,
  abandonedError: undefined,
  onWork: () => undefined,
});

test("a client with one read is not kept waiting by a client with a hundred", async () => {
  const clock = manualClock();
  const queue = new FairQueue(clock);
  let greedySteps = 0;
  const reads = Array.from({ length: 100 }, () =>
    queue.read(
      callOf("greedy"),
      work(clock, 10, () => greedySteps++),
    ),
  );
  greedySteps = 0;
  await queue.read(callOf("modest"), work(clock, 10));
  assert.ok(greedySteps <= 44, `${greedySteps} steps beside 40`);
  await Promise.all(reads);
  assert.equal(clock.pausedMs, 0, "no pauses without small calls");
});

test("beside small calls a greedy client pauses, and a short burst does not", async () => {
  const clock = manualClock();
  const queue = new FairQueue(clock);
  const read = (ms: number) =>
    queue.read(
      callOf("a"),
      work(clock, ms, () => queue.onSmallCall()),
    );
  await read(90);
  assert.equal(clock.pausedMs, 0);
  await read(200);
  assert.ok(clock.pausedMs > 200 && clock.pausedMs <= 600, `paused for ${clock.pausedMs}`);
});

test("a read ends when its caller has gone", async () => {
  const clock = manualClock();
  const caller = callOf("a");
  const read = new FairQueue(clock).read(caller, work(clock, 1_000));
  caller.abandonedError = new Error("gone");
  await assert.rejects(read, /gone/);
  assert.ok(clock.time < 1);
});

test("a heavy client stays first among 10,000 light ones, and the total is exact", () => {
  const usage = new RecentUsage(manualClock());
  const count = (peer: string, key: string, loadMs: number) => {
    for (const row of [usage.connectionOf(peer, ""), usage.prefixOfText(key)]) {
      row.calls++;
      row.addLoad(loadMs, "/etcdserverpb.KV/Range", "");
    }
  };
  for (let i = 0; i < 10_000; i++) {
    count(`10.0.${i >> 8}.${i & 255}:1`, `/light/${i}/key`, 0.02);
    if (i >= 5_000 && i % 100 === 0) count("10.9.9.9:1", "/heavy/list/key", 1);
  }
  const { total, connections, addresses, prefixes } = runToCompletion(usage.report(5, []));
  assert.equal(total.calls, 10_050);
  assert.deepEqual(
    [connections, addresses, prefixes].map((rows) => [rows[0]!.name, rows[0]!.calls, rows.length]),
    [
      ["10.9.9.9:1", 50, 100],
      ["10.9.9.9", 50, 100],
      ["/heavy/list/", 50, 100],
    ],
  );
});

test("on a busy member, the calls of a pattern and those of short connections are estimated within a few percent", () => {
  const sumOf = (weights: readonly number[]): number => weights.reduce((a, b) => a + b);
  const sampler = new Sampler(0);
  for (const period of [1, 2, 3, 4, 16]) {
    const weights = Array.from({ length: period * 100_000 }, () =>
      sampler.nextWeight({ period, isBusy: true }),
    );
    assert.deepEqual(
      new Set(weights.slice(0, 20)),
      new Set([1]),
      "a period begins with exact counts",
    );
    assert.ok(weights.filter((weight) => weight > 0).length < weights.length / 50);
    assert.ok(Math.abs(sumOf(weights) - weights.length) < 64);
    const ofOneKind = sumOf(weights.filter((_, i) => i % period === 0));
    assert.ok(Math.abs(ofOneKind / 100_000 - 1) < 0.1, `every ${period}th: ${ofOneKind}`);
  }
  const short = Array.from({ length: 1_000 }, (_, seed) => new Sampler(seed)).flatMap((each) =>
    Array.from({ length: 40 }, () => each.nextWeight({ period: 0, isBusy: true })),
  );
  assert.ok(Math.abs(sumOf(short) / short.length - 1) < 0.1, String(sumOf(short)));
});

test("calls are sampled only directly after a period with much load", () => {
  let [time, close] = [0, (): void => undefined];
  const usage = new RecentUsage({
    now: () => time,
    after: (_, run) => {
      close = run;
      return { cancel: () => undefined };
    },
  });
  const sampler = new Sampler(0);
  const isSampled = (loadMs: number): boolean => {
    usage.connectionOf("10.0.0.1:1", "").addLoad(loadMs, "", "");
    const weights = Array.from({ length: 1_000 }, () => sampler.nextWeight(usage));
    time += 1_000;
    close();
    return weights.some((weight) => weight !== 1);
  };
  assert.deepEqual([50, 500, 500, 50, 500].map(isSampled), [false, false, true, true, false]);
  time += 5_000;
  assert.equal(isSampled(50), false);
});
