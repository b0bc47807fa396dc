/** Tests of when the recent past is a warning. */
import assert from "node:assert/strict";
import test from "node:test";
import type { MemberEvent } from "../../../../server/reports/incidents/events.ts";
import { judgeCluster } from "../judge-cluster.ts";
import { histogram, type MemberChange, sampleFacts } from "../test-support/sample-facts.ts";

const NOW = Date.parse(sampleFacts([]).time);
const MINUTE = 60_000;

const judged = (...changes: MemberChange[]) =>
  judgeCluster(sampleFacts(changes), { flags: {}, variables: [] });
const codes = (change: MemberChange): string[] =>
  judged(change, {}, {}).findings.map(({ code }) => code);
const recording = (events: MemberEvent[], memberId = "a1") => ({
  events: {
    clusterId: "c1",
    memberId,
    electionMs: 1_000,
    now: NOW,
    names: { a1: "m1", a2: "m2" },
    events,
  },
});

/** One in each of those minutes before now. */
const elections = (minutes: number[], isAsked = false): MemberEvent[] =>
  minutes.flatMap((minute): MemberEvent[] => {
    const [at, term] = [NOW - minute * MINUTE, 100 - minute];
    const elected = {
      kind: "leader",
      at,
      term,
      leader: "a1",
      former: "a2",
      formerTerm: term - 1,
      lostAt: at,
    } as const;
    const transfer = { kind: "transfer", at, term: term - 1 } as const;
    return isAsked
      ? [{ ...transfer, why: "request" }, { ...transfer, why: "told" }, elected]
      : [elected];
  });

test("more than three unplanned elections in a quarter of an hour are a warning", () => {
  assert.deepEqual(codes(recording(elections([14, 9, 5, 1]))), ["frequent-elections"]);
  assert.deepEqual(codes(recording(elections([16, 9, 5, 1]))), []);
  assert.deepEqual(codes(recording(elections([14, 9, 5, 3, 1], true))), []);
});

test("the report tells the last hour", () => {
  assert.equal(judged(recording(elections([61, 59, 1]))).incidents.length, 2);
});

test("stalls are a warning by their total", () => {
  const stall = (minute: number): MemberEvent => ({
    kind: "stall",
    at: NOW - minute * MINUTE,
    term: 1,
    ms: 6_000,
    cause: "swap",
  });
  assert.deepEqual(codes(recording([stall(9), stall(1)])), ["stalls"]);
  assert.deepEqual(codes(recording([stall(20), stall(1)])), []);
});

test("a member whose disk still hangs is not said to respond", () => {
  const stalled = recording([
    { kind: "stall", at: NOW - MINUTE, term: 1, ms: 20_000, cause: "disk" },
  ]);
  assert.match(JSON.stringify(judged(stalled, {}, {}).findings), /responds now/);
  const report = JSON.stringify(judged({ ...stalled, isStalled: true }, {}, {}).findings);
  assert.match(report, /disk-stalled/);
  assert.doesNotMatch(report, /responds now/);
});

test("etcd's leader changes are a warning only if they are certainly recent", () => {
  assert.deepEqual(codes({ run: { startedAt: NOW - 10 * MINUTE, leaders: 5 } }), [
    "frequent-elections",
  ]);
  assert.deepEqual(codes({ run: { startedAt: NOW - 20 * MINUTE, leaders: 50 } }), []);
});

test("for a former leader without events, its metrics are quoted, but no cause is named", () => {
  const disk = {
    logSyncs: { count: 9, buckets: [{ upToMs: 1_024, count: 7 }] },
    commits: histogram(9),
  };
  const [incident] = judged(recording(elections([1])), { disk }).incidents;
  assert.equal(incident!.cause, "unknown");
  assert.match(incident!.sentence, /m2 has had 2 log syncs of more than a second/);
});

test("three crashes in a quarter of an hour are a warning, which names a known error", () => {
  const starts = (minutes: number[], isUnclean = true): MemberEvent[] =>
    minutes.map((minute) => ({ kind: "start", at: NOW - minute * MINUTE, term: 1, isUnclean }));
  assert.deepEqual(codes(recording(starts([14, 9, 1]))), ["frequent-crashes"]);
  assert.deepEqual(codes(recording(starts([16, 9, 1]))), []);
  assert.deepEqual(codes(recording(starts([14, 9, 1], false))), []);
  const exit = { kind: "exit", at: NOW - 2 * MINUTE, term: 1, code: "DISK_FULL" } as const;
  const [finding] = judged(recording([...starts([14, 9]), exit, ...starts([1])])).findings;
  assert.match(finding!.steps[0]!.title, /its disk was full/);
});

test("a follower that was cut off for 13 s is a warning", () => {
  const found = (ms: number): string[] => {
    const silence = { kind: "silence", at: NOW - MINUTE, term: 1, ms } as const;
    const leader = recording([{ ...silence, peer: "a2", wasLeader: true }]);
    const follower = recording([{ ...silence, peer: "a1", wasLeader: false }], "a2");
    return judged(leader, follower, {}).findings.map(
      ({ code, members }) => `${code} ${members.join()}`,
    );
  };
  assert.deepEqual([found(13_000), found(9_000)], [["stalls a2"], []]);
});

test("slow syncs are not blamed on the disk of a member that has lacked CPU time", () => {
  const disk = { logSyncs: histogram(1000, 50), commits: histogram(9) };
  const load = { failedWrites: 0, recent: { failingMinutes: 0, laggingMinutes: 2 }, files: null };
  const stall = { kind: "stall", at: NOW - MINUTE, term: 1, ms: 900 } as const;
  assert.deepEqual(codes({ disk, load }), ["too-little-cpu"]);
  const throttled = { ...stall, cause: "cpu-limit" } as const;
  assert.deepEqual(codes({ disk, ...recording([throttled, throttled, throttled]) }), [
    "too-little-cpu",
  ]);
  assert.deepEqual(codes({ disk, ...recording([throttled]) }), ["disk-slow"]);
  assert.deepEqual(codes({ disk, load, ...recording([{ ...stall, cause: "disk" }]) }), [
    "disk-slow",
  ]);
});
