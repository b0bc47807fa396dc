import assert from "node:assert/strict";
import { test } from "node:test";
import type { WaitCause } from "../../server/reports/autopilot-codes.ts";
import { SimDisk } from "../../../sim/disk.ts";
import { machineOf } from "../../server/member/test-support/fixture.ts";
import { Journal, OVERDUE_MS, waitFor } from "../journal.ts";
import type { AutopilotContext } from "../part.ts";
import { Run, type Ports } from "../run.ts";
import { timingOf } from "../settings.ts";
import { historyOf } from "../test-support/responses.ts";
import type { MemberHistory } from "../report.ts";
import { sortByLoss, continueChoice, lossText, offer, setAsideChoice } from "./choices.ts";
import { giveOrder } from "./order-files.ts";
import { Orders } from "./orders.ts";
import { planOrder } from "./plan-order.ts";

const BRIEF = { finding: "no leader", sides: [] };
const keep = (lostWrites?: number) =>
  continueChoice({ condition: "If so", lostWrites, loses: lossText(lostWrites, "they have") });
const waitAt = (index: number, cause: WaitCause = "no-quorum") =>
  offer({ dataDir: "/m1", own: historyOf(1, index) }, cause, BRIEF, [keep()]);

const CASES: [
  title: string,
  later: { index?: number; cause?: WaitCause; ms?: number; backupMs?: number },
  isTaken: boolean,
][] = [
  ["nothing has changed", { ms: 60_000 }, true],
  ["the log has grown", { index: 11 }, false],
  ["the member waits for something else", { cause: "forked" }, false],
  ["it was forgotten for an hour", { ms: 3_600_000 }, false],
  ["the backup had earlier writes", { ms: 2000, backupMs: -1000 }, true],
  ["the backup is dated in the future", { backupMs: 1000 }, true],
  ["the backup has later writes", { ms: 2000, backupMs: 1000 }, false],
];

for (const [title, { index = 10, cause, ms = 0, backupMs }, isTaken] of CASES) {
  test(`an order is ${isTaken ? "taken once" : "dropped"} if ${title}`, async () => {
    const { platform, clock } = machineOf(new SimDisk());
    const [journal, at] = [new Journal(platform), clock.wallNow()];
    const orders = new Orders(platform, journal, "/m1");
    await platform.disk.makeFolder("/m1");
    await giveOrder(platform.disk, "/m1", { ...waitAt(10).choices![0]!, at });
    clock.jumpWall(ms);
    const wait = {
      ...waitAt(index, cause),
      ...(backupMs !== undefined && { changedAt: at + backupMs }),
    };
    assert.equal((await orders.onWait("members", wait))?.kind, isTaken ? "continue" : undefined);
    assert.equal(await orders.onWait("members", waitAt(index, cause)), undefined);
    assert.deepEqual(
      journal.content().actions.map(({ name }) => name),
      [isTaken ? "order" : "drop-order"],
    );
  });
}

test("the choice that loses fewer writes comes first, and each names its loss", () => {
  const losses = (lostWrites: number | undefined, other: number | undefined): string[] =>
    sortByLoss([
      setAsideChoice({ condition: "If not", member: "joins", lostWrites }),
      keep(other),
    ]).map(({ kind, loses }) => `${kind}: ${loses}`);
  assert.deepEqual(losses(20, 1), [
    "continue: 1 client write that only they have",
    "set-aside: 20 client writes that only this member has",
  ]);
  assert.deepEqual(losses(0, 0), ["set-aside: no client write", "continue: no client write"]);
  assert.deepEqual(losses(undefined, 0), [
    "set-aside: any writes that only this member has",
    "continue: no client write",
  ]);
});

test("a choice is marked as losing nothing only if no write was counted, and none can have escaped the count", () => {
  const uncounted = continueChoice({
    condition: "If so",
    lostWrites: 0,
    loses: "any writes that were not uploaded",
  });
  const offerer = {
    dataDir: "/data",
    own: { memberId: "a1", last: { index: 9 } } as MemberHistory,
  };
  const { choices } = offer(offerer, "forked", { finding: "why", sides: [] }, [
    keep(0),
    keep(1),
    keep(undefined),
    uncounted,
  ]);
  assert.deepEqual(
    choices?.map(({ losesNothing }) => losesNothing),
    [true, false, false, false],
  );
});

test("a wait without service asks for a person once it is overdue, and not for a choice", async () => {
  const { platform, clock } = machineOf(new SimDisk());
  const [journal, timing] = [new Journal(platform), timingOf({ electionMs: 1000 })];
  const orders = new Orders(platform, journal, "/m1");
  const run = new Run({ platform, journal, orders, timing } as AutopilotContext, {} as Ports);
  for (const needsPerson of [false, true, true]) {
    await Promise.all([
      run.waitOrChoice("members", waitFor("no-answer", "why")),
      clock.run(OVERDUE_MS + 1000),
    ]);
    assert.equal(journal.content().waits[0]!.needsPerson, needsPerson);
  }
});

test("a prompt has the count of the last round, and consent to no loss does not cover a later write", async () => {
  const { platform } = machineOf(new SimDisk());
  const orders = new Orders(platform, new Journal(platform), "/m1");
  await platform.disk.makeFolder("/m1");
  const promptAfter = async (lostWrites: number): ReturnType<typeof planOrder> => {
    await orders.onWait(
      "members",
      offer({ dataDir: "/m1", own: historyOf(1, 10) }, "forked", BRIEF, [keep(lostWrites)]),
    );
    return planOrder(platform, "continue", "/m1");
  };
  const lossless = await promptAfter(0);
  assert.match((await promptAfter(2)).effect, /loses 2 client writes/);
  assert.match((await promptAfter(30)).effect, /loses 30 client writes/);
  await assert.rejects(lossless.carryOut(), /has changed meanwhile/);
});
