import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { CALM_DISK } from "../machine.ts";
import { CALM_HABITS } from "../peer-network.ts";
import { damageLog } from "./damage-files.ts";
import { Fleet } from "./fleet.ts";
import { drawPilotPlan } from "./plan.ts";
import { runAutopilotSeed } from "./run-seed.ts";
import { Writers } from "./writers.ts";

test("a seed with autopilot has no violation, and the same trace when repeated", async () => {
  const [first, second] = [await runAutopilotSeed(1), await runAutopilotSeed(1)];
  assert.equal(first.violation, undefined, first.violation?.text);
  assert.ok(first.counts["operations"]! > 0);
  assert.deepEqual(second, first);
});

test("a healthy cluster is left alone for an hour", async () => {
  const { violation, counts, worldMs } = await runAutopilotSeed(
    1,
    {
      members: 3,
      origin: "autopilot",
      options: { heartbeatMs: 400, electionMs: 2_000, segmentBytes: 16_384 },
      links: CALM_HABITS,
      disks: CALM_DISK,
      faults: [],
      hasRareChecks: true,
      hasPriorities: false,
      crashInActionOneIn: 0,
      endsInDisaster: false,
    },
    3_600_000,
  );
  assert.equal(violation, undefined, violation?.text);
  assert.ok(worldMs > 3_600_000);
  assert.deepEqual(
    Object.entries(counts).filter(([name]) => name.startsWith("actions: ")),
    [["actions: found", 3]],
  );
});

async function idleFleet() {
  const random = new SeededRandom(1);
  const options = { heartbeatMs: 200, electionMs: 1_000, segmentBytes: 16_384 };
  const calm = {
    members: 3,
    options,
    links: CALM_HABITS,
    disks: CALM_DISK,
    hasPriorities: false,
    crashInActionOneIn: 0,
  };
  const fleet = new Fleet(
    { ...drawPilotPlan(random), ...calm, hasRareChecks: true },
    random,
    assert.ifError,
  );
  const until = (second: number) => fleet.scheduler.run((next) => next > 1_000 * second);
  for (const host of fleet.listed) fleet.startLater(host, 0);
  await fleet.scheduler.run(() => fleet.listed.every(({ isServing }) => isServing));
  return { fleet, until };
}

test("idle members ask each other every ten seconds, but within one round of a write, a new list or a crash", async (t) => {
  const { fleet, until } = await idleFleet();
  const answers = t.mock.method(fleet.laws, "onAnswer");
  const answersIn = async (seconds: number) => {
    answers.mock.resetCalls();
    await until(fleet.scheduler.now / 1_000 + seconds);
    return answers.mock.callCount();
  };
  const follower = fleet.listed.find(({ member }) => !member!.leadership.isLeader)!;
  for (const change of [
    () => void new Writers(fleet, new SeededRandom(1)).put(follower.member!),
    () => fleet.crash(follower, 5_000),
    () => fleet.changeList([...fleet.list, "m4"], 0),
  ]) {
    await answersIn(20);
    assert.ok((await answersIn(9)) <= 6);
    change();
    assert.ok((await answersIn(2.5)) >= (follower.isRunning ? 6 : 2));
  }
});

test("a healthy member compares hashes after its start and an election, and otherwise looks for damage every five minutes", async (t) => {
  const { fleet, until } = await idleFleet();
  const leader = fleet.listed.find(({ member }) => member!.leadership.isLeader)!;
  const [next, follower] = fleet.listed.filter((host) => host !== leader);
  const hashes = t.mock.method(follower!.member!.maintenance, "hashKv");
  const hashesUntil = async (second: number) => {
    hashes.mock.resetCalls();
    await until(second);
    return hashes.mock.callCount() > 0;
  };
  assert.deepEqual([await hashesUntil(30), await hashesUntil(100)], [true, false]);
  leader.member!.steering.requestTransfer(next!.member!.memberId);
  assert.deepEqual(
    [await hashesUntil(110), await hashesUntil(390), await hashesUntil(420)],
    [true, false, true],
  );
  damageLog(follower!);
  fleet.damage.note(follower!, "log");
  await until(730);
  assert.equal(fleet.counts.get("actions: set-aside"), 1);
});
