/** The part `space` on a lone member, with a clock that the test advances. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { settle } from "../../../sim/clock.ts";
import { SimDisk } from "../../../sim/disk.ts";
import { Member } from "../../server/member/member.ts";
import type { MemberOptions } from "../../server/member/options.ts";
import {
  deleteRequest,
  bytesOf,
  machineOf,
  putRequest,
  timePassesUntil,
  tinyOptions,
} from "../../server/member/test-support/fixture.ts";
import { Autopilot } from "../autopilot.ts";
import { Journal } from "../journal.ts";

const MINUTE_MS = 60_000;
const QUOTA = { quotaBytes: 500_000 };
const VALUE = "v".repeat(8_000);
/** Few ticks and rounds, so that hours are cheap. */
const SLOW = { heartbeatMs: 5_000, electionMs: 25_000 };

class Pilot {
  readonly machine = machineOf(new SimDisk());
  readonly journal = new Journal(this.machine);
  member!: Member;

  static async start(t: TestContext, options: Partial<MemberOptions>): Promise<Pilot> {
    const pilot = new Pilot();
    const { machine, journal } = pilot;
    const { platform } = machine;
    const files = { membersFile: undefined, rootPasswordFile: undefined };
    const autopilot = new Autopilot(
      { parts: ["space"], leaderPriority: 1, checksPeerCertificates: false, ...files },
      { ...tinyOptions, segmentBytes: 100_000, ...options },
      {
        platform,
        journal,
        loadDoctor: () => assert.fail("no file is damaged"),
        reopen: () => assert.fail("no second start"),
        onFailure: assert.ifError,
      },
    );
    const started = autopilot.start({
      transport: undefined,
      startMember: (all, hooks) => Member.start({ platform }, all, hooks),
      serve: (member) => {
        pilot.member = member;
      },
      close: async (member) => member?.stop(),
    });
    await timePassesUntil(machine, started);
    t.after(async () => {
      await timePassesUntil(machine, autopilot.stop());
      assert.equal(machine.clock.timers, 0, "timers are left");
    });
    return pilot;
  }

  get actions(): string[] {
    return this.journal.content().actions.map(({ name }) => name);
  }

  get waits(): string[] {
    return this.journal.content().waits.map(({ name }) => name);
  }

  reportFree(freeBytes: () => number): void {
    this.machine.platform.disk.space = () =>
      Promise.resolve({ freeBytes: freeBytes(), canCreateFiles: true });
  }

  /** The segments that the WAL would have if it were purged at once. */
  segmentCount(): number {
    return Math.min(5, (this.member.files.logEnd()?.sequence ?? 0) + 1);
  }

  async put(key: string, value = "v"): Promise<number> {
    return (await timePassesUntil(this.machine, this.member.writes.put(putRequest(key, value))))
      .header!.revision;
  }

  async pass(ms: number, stepMs = 250): Promise<void> {
    for (let passed = 0; passed < ms; passed += stepMs) {
      this.machine.clock.advance(stepMs);
      await settle();
    }
  }

  /** Overwrites a key once in ten minutes. */
  async overwrite(
    minutes: number,
    after: (revision: number) => Promise<unknown> = () => Promise.resolve(),
  ): Promise<void> {
    for (let passed = 0; passed < minutes; passed += 10) {
      await after(await this.put("a"));
      await this.pass(10 * MINUTE_MS, 10_000);
    }
  }

  async fill(prefix: string): Promise<void> {
    const writing = async (): Promise<void> => {
      for (let n = 0; n < 200; n++) await this.put(`${prefix}${n}`, VALUE);
    };
    await assert.rejects(writing, { code: "SERVER_NO_SPACE" });
    await this.pass(5_000);
  }

  async delete(key: string, end = ""): Promise<void> {
    await timePassesUntil(
      this.machine,
      this.member.writes.deleteRange(deleteRequest(key, { rangeEnd: bytesOf(end) })),
    );
  }
}

test("each hour, the history that is older than an hour is compacted", async (t) => {
  const pilot = await Pilot.start(t, SLOW);
  await pilot.overwrite(110);
  assert.deepEqual(pilot.actions, []);
  await pilot.overwrite(20);
  assert.deepEqual(pilot.actions, ["compact"]);
  const { revision, compactRevision } = pilot.member.observe();
  assert.ok([6, 7].includes(revision - compactRevision), `${compactRevision} of ${revision}`);
});

test("not if a retention is set", async (t) => {
  const pilot = await Pilot.start(t, {
    ...SLOW,
    autoCompaction: { mode: "revision", retentionRevisions: 1_000 },
  });
  await pilot.overwrite(130);
  assert.deepEqual(pilot.actions, []);
});

test("not if a client compacts, even if it keeps more", async (t) => {
  const pilot = await Pilot.start(t, SLOW);
  for (let n = 0; n < 30; n++) await pilot.put("a");
  await pilot.overwrite(130, (revision) =>
    timePassesUntil(
      pilot.machine,
      pilot.member.writes.compact({ revision: revision - 20, physical: false }),
    ),
  );
  assert.deepEqual(pilot.actions, []);
});

test("not if it would free nothing", async (t) => {
  const pilot = await Pilot.start(t, SLOW);
  for (const key of ["a", "b", "c"]) await pilot.put(key);
  await pilot.pass(130 * MINUTE_MS, 10_000);
  assert.deepEqual(pilot.actions, []);
});

test("the prefixes that fill the quota are in the log once, and not in the journal", async (t) => {
  const pilot = await Pilot.start(t, QUOTA);
  await pilot.fill("secret/");
  await pilot.pass(10_000);
  assert.deepEqual([pilot.actions, pilot.waits], [[], ["full"]]);
  const lines = pilot.machine.log.lines.filter(
    ({ message }) => message === "live data fills the quota",
  );
  assert.equal(lines.length, 1);
  assert.match(String(lines[0]!.fields["largest-prefixes"]), /^"secret\/": \d+ kB in \d+ keys$/);
  assert.doesNotMatch(JSON.stringify(pilot.journal.content()), /secret/);
});

test("a burst of writes raises the alarm at the quota, also if live data had almost filled it", async (t) => {
  const quotaBytes = 4e6;
  for (const share of [0.9, 0.97]) {
    const pilot = await Pilot.start(t, { quotaBytes });
    const { space, writes } = pilot.member;
    for (let n = 0; space.usedBytes < share * quotaBytes; n++) {
      await pilot.put(`slow/${n}`, "v".repeat(40_000));
      await pilot.pass(250);
    }
    const burst = Array.from({ length: 200 }, (_, n) =>
      writes.put(putRequest(`burst/${n}`, VALUE)),
    );
    await timePassesUntil(pilot.machine, Promise.allSettled(burst));
    await pilot.pass(1_000);
    assert.ok(space.hasAlarm, `no alarm from ${share}`);
    assert.ok(space.fileBytes < 1.05 * quotaBytes, `${space.fileBytes} bytes from ${share}`);
  }
});

test("half-empty pages raise no alarm during a slow defragmentation, up to half of the quota", async (t) => {
  const pilot = await Pilot.start(t, QUOTA);
  const { space, maintenance } = pilot.member;
  t.mock.method(maintenance, "defragment", () => new Promise(() => undefined));
  const value = "v".repeat(400);
  const writing = async (): Promise<void> => {
    for (let keys = 0; keys < 2_000; keys++) {
      for (const key of [`kept/${keys}`, "overwritten"]) await pilot.put(key, value);
      if (keys % 10 === 0) await pilot.pass(250);
    }
  };
  await assert.rejects(writing, { code: "SERVER_NO_SPACE" });
  const share = space.usedBytes / QUOTA.quotaBytes;
  assert.ok(share > 1.4 && share < 1.55, `the alarm came at ${share} of the quota`);
});

test("a defragmentation that waits for a slow client is automatic, and is not begun twice", async (t) => {
  const pilot = await Pilot.start(t, QUOTA);
  const defragment = t.mock.method(
    pilot.member.maintenance,
    "defragment",
    () => new Promise(() => undefined),
  );
  await pilot.fill("k/");
  await pilot.delete("k/", "k/3");
  await pilot.pass(20_000);
  assert.deepEqual(
    defragment.mock.calls.map((call) => call.arguments),
    [[{ isAutomatic: true }]],
  );
});

test("the alarm stays after few keys are deleted, and while the disk has no room for a copy", async (t) => {
  const pilot = await Pilot.start(t, QUOTA);
  let freeBytes = 0;
  pilot.reportFree(() => freeBytes);
  await pilot.fill("k/");
  await pilot.delete("k/1");
  await pilot.pass(5_000);
  assert.deepEqual([pilot.actions, pilot.waits], [[], ["full"]]);
  await pilot.delete("k/", "k/3");
  await pilot.pass(5_000);
  assert.deepEqual([pilot.actions, pilot.waits], [["make-room"], ["disk-full"]]);
  freeBytes = 1e9;
  await pilot.pass(5_000);
  assert.deepEqual([pilot.actions, pilot.waits], [["make-room", "defragment", "clear-alarm"], []]);
  await pilot.put("k/1", VALUE);
});

for (const [freeBytes, isAllowed] of [
  [1e9, true],
  [700_000, false],
] as const) {
  test(`with ${freeBytes} bytes free on the disk, a write beyond the quota is ${isAllowed ? "accepted" : "refused"}`, async (t) => {
    const pilot = await Pilot.start(t, QUOTA);
    pilot.reportFree(() => freeBytes);
    await pilot.pass(5_000);
    const put = pilot.put("a", "v".repeat(QUOTA.quotaBytes));
    await (isAllowed ? put : assert.rejects(put, { code: "SERVER_NO_SPACE" }));
  });
}

for (const [title, quotaBytes] of [
  ["a quota above its disk", 1e9],
  ["no quota", -1],
] as const) {
  test(`a member with ${title} compacts before its history and its growing WAL fill the disk`, async (t) => {
    const pilot = await Pilot.start(t, { quotaBytes });
    const { space } = pilot.member;
    pilot.reportFree(() => 1_100_000 - space.fileBytes - (pilot.segmentCount() - 1) * 100_000);
    await pilot.pass(15_000);
    for (let n = 0; n < 200; n++) await pilot.put("a", VALUE);
    assert.ok(space.fileBytes < 500_000, `the file has ${space.fileBytes} bytes`);
    assert.ok(space.revision - space.compactRevision > 20, "too little history is left");
    assert.match(
      pilot.journal.content().actions[0]!.reason,
      /of the 500 kB for which the disk has space/,
    );
  });
}

for (const [title, freeBytes, laterPuts, actions] of [
  ["nearly full costs an idle member no history", 150_000, 0, []],
  [
    "nearly full costs history once the member's own writes need the space",
    150_000,
    10,
    ["make-room"],
  ],
  ["full costs no history, since that cannot help", 0, 10, []],
] as const) {
  test(`a disk that others have made ${title}`, async (t) => {
    const pilot = await Pilot.start(t, { quotaBytes: 1e9 });
    for (let n = 0; n < 100; n++) await pilot.put("a", VALUE);
    await pilot.pass(5_000);
    pilot.reportFree(() => freeBytes);
    await pilot.pass(MINUTE_MS);
    for (let n = 0; n < laterPuts; n++) await pilot.put("a", VALUE);
    await pilot.pass(5_000);
    assert.deepEqual(pilot.actions, actions);
    assert.ok(pilot.member.space.compactRevision < 70);
  });
}

test("small writes during a passing shortage are not delayed, and cost no history", async (t) => {
  const pilot = await Pilot.start(t, { quotaBytes: 1e9, segmentBytes: 400_000 });
  for (let n = 0; n < 100; n++) await pilot.put("a", VALUE);
  await pilot.pass(5_000);
  pilot.reportFree(() => 600_000);
  await pilot.pass(MINUTE_MS);

  const beganAt = pilot.machine.clock.now();
  for (let n = 0; n < 20; n++) await pilot.put("b");
  assert.ok(pilot.machine.clock.now() - beganAt < 2_000, "a write has waited for space");
  await pilot.pass(MINUTE_MS);
  assert.deepEqual(pilot.actions, []);
});

test("live keys may outgrow what the disk has reported, without an alarm or an action", async (t) => {
  const pilot = await Pilot.start(t, { quotaBytes: 1e9 });
  pilot.reportFree(() => 150_000);
  await pilot.pass(15_000);
  for (let n = 0; n < 100; n++) await pilot.put(`k/${n}`, VALUE);
  assert.deepEqual([pilot.actions, pilot.waits, pilot.member.space.hasAlarm], [[], [], false]);
});

test("a disk that never reports its space does not keep autopilot from making room", async (t) => {
  const pilot = await Pilot.start(t, QUOTA);
  const space = t.mock.fn(() => new Promise<never>(() => undefined));
  pilot.machine.platform.disk.space = space;
  await pilot.pass(30_000);
  for (let n = 0; n < 120; n++) await pilot.put("a", VALUE);
  assert.ok(pilot.actions.includes("make-room"));
  assert.equal(space.mock.callCount(), 1);
});

test("frequent compactions do not push other actions out of the journal", () => {
  const journal = new Journal(machineOf(new SimDisk()));
  journal.onAction("space", "defragment", "");
  for (let n = 0; n < 100; n++) journal.onAction("space", "make-room", String(n));
  const { actions } = journal.content();
  assert.deepEqual([actions[0]!.name, actions.at(-1)!.reason], ["defragment", "99"]);
});

test("a watcher that never reads is waited for once, and then canceled", async (t) => {
  const pilot = await Pilot.start(t, QUOTA);
  const ignore = (): void => undefined;
  const receiver = { isReady: false, onEvents: ignore, onNotice: ignore, onEnd: ignore };
  const flags = {
    withoutPuts: false,
    withoutDeletes: false,
    withPrevious: false,
    inFragments: false,
  };
  pilot.member.watches.open(receiver, { requiresLeader: false }).create({
    ...flags,
    span: { key: "a", end: undefined },
    watchId: 0,
    startRevision: 0,
    reportsProgress: false,
  });
  for (let n = 0; n < 120; n++) await pilot.put("a", VALUE);
  const reasons = pilot.journal.content().actions.map(({ reason }) => reason);
  assert.ok(reasons.length > 2);
  assert.deepEqual(
    reasons.filter((reason) => reason.includes("will be canceled")),
    reasons.slice(0, 1),
  );
});
