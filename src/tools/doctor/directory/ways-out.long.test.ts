/**
 * A member of its own with a purged log: what keeps it from serving, and the order and the loss of
 * the ways out.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../../sim/disk.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import {
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmType,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import {
  DATA_DIR,
  machineOf,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
} from "../../../server/member/test-support/fixture.ts";
import { layoutOf } from "../../../storage/data-directory/layout.ts";
import type { ExaminedDirectory } from "../../../recovery/verdict/clusters.ts";
import { judge } from "../../../recovery/verdict/judge.ts";
import { isEtcdStuck } from "../../../recovery/verdict/rules/choose-recovery.ts";
import { lastKnownIndex } from "../../../recovery/verdict/rules/loss.ts";
import { historyOf, isOfAnotherCluster } from "../../../recovery/verdict/rules/own-files.ts";
import { hasWholeLog } from "../../../recovery/verdict/members/copy-recovery.ts";
import { judgeCluster } from "../../../recovery/verdict/members/judge-cluster.ts";
import { withSalvageFacts } from "../../../recovery/verdict/salvage/read-salvage.ts";
import { examine, fix, purge, segmentsOf } from "./test-support/examine.ts";
import { waysOut } from "./ways-out.ts";
import { LOSES_NOTHING, withoutEndpointsVariable } from "./ways/way-out.ts";

const { dbPath, walDir, snapDir, memberDir } = layoutOf(DATA_DIR);

let made: Promise<{ disk: SimDisk; oldDb: Uint8Array }> | undefined;

/** The directory, not yet purged, and its `db` after the first put. */
async function used(): Promise<{ disk: SimDisk; oldDb: Uint8Array }> {
  made ??= (async (): Promise<{ disk: SimDisk; oldDb: Uint8Array }> => {
    const running = await startMember(machineOf(new SimDisk()));
    await timePassesUntil(running, running.member.writes.put(putRequest("first", "v")));
    await running.clock.run(200);
    const oldDb = running.disk.readAll(dbPath).slice(0, 64 * 4096);
    for (let i = 0; i < 90; i++) {
      await timePassesUntil(
        running,
        running.member.writes.put(putRequest(`k${i}`, "v".repeat(80))),
      );
    }
    await stopMember(running);
    return { disk: running.disk, oldDb };
  })();
  return { ...(await made), disk: (await made).disk.copy() };
}

const waysOf = ({ facts, verdict }: ExaminedDirectory): string[] =>
  waysOut(facts, verdict).map(({ action, loss }) => `${action}: ${loss.kind}`);

test("a backup with the log comes before everything that loses entries", async () => {
  const { disk, oldDb } = await used();
  await purge(disk);
  disk.writeAll(dbPath, oldDb);
  const old = await examine(disk);
  const last = "restore-backup: since-backup";
  assert.deepEqual(waysOf(old), [
    "recover-base: nothing",
    "fix: entries",
    "restore-db: entries",
    last,
  ]);
  await disk.removeFile(dbPath);
  const missing = await examine(disk);
  assert.deepEqual(waysOf(missing), ["recover-base: nothing", last]);
  const { low } = missing.facts.start!.log.ranges[0]!;
  assert.equal(waysOut(missing.facts, missing.verdict)[0]!.backupIndexMin, low - 1);
  assert.ok(missing.verdict.refusal!.detail.endsWith(`from before entry ${low}`));
});

test("where the end of the log is unknown, no way claims to lose nothing", async () => {
  const running = await startMember(machineOf((await used()).disk));
  await running.clock.run(200);
  const killed = running.disk.copy();
  await stopMember(running);
  await killed.removeTree(walDir);
  assert.deepEqual(waysOf(await examine(killed)), ["fix: possible", "restore-db: possible"]);
});

for (const [what, damage] of Object.entries({
  emptied: () => new Uint8Array(0),
  zeroed: (bytes: Uint8Array) => new Uint8Array(bytes.length),
  "cut off after its first record": (bytes: Uint8Array) =>
    bytes.slice(0, 8 + Math.ceil(bytes[0]! / 8) * 8),
})) {
  test(`a last segment that was ${what} may have had entries, although no other file shows them`, async () => {
    const { disk } = await used();
    await disk.removeTree(snapDir);
    const last = (await segmentsOf(disk)).at(-1)!;
    disk.writeAll(last, damage(disk.readAll(last)));
    assert.deepEqual(waysOf(await examine(disk)), ["fix: possible"]);
  });
}

test("the remains of db are offered after the log's exact state, if they have later writes", async () => {
  const { disk } = await used();
  for (const segment of (await segmentsOf(disk)).slice(1)) await disk.removeFile(segment);
  const db = Buffer.from(disk.readAll(dbPath).slice(0, 64 * 4096));
  for (let at = 0; at < db.length; at += 4096) {
    if (db.subarray(at, at + 4096).includes("members_removed")) db.fill(0, at, at + 4096);
  }
  disk.writeAll(dbPath, db);
  const machine = machineOf(disk);
  const facts = await timePassesUntil(
    machine,
    withSalvageFacts(machine.platform, (await examine(disk)).facts),
  );
  const verdict = judge(facts);
  assert.deepEqual([verdict.recovery?.from, facts.salvage?.report.keyCount], ["log", 91]);
  assert.deepEqual(waysOf({ facts, verdict }).slice(0, 2), [
    "fix: entries",
    "salvage-new-cluster: entries",
  ]);
});

test("the log's exact state is offered after a salvage that loses keys, and needs no backup", async () => {
  const { disk } = await used();
  for (const segment of (await segmentsOf(disk)).slice(1)) await disk.removeFile(segment);
  const db = Buffer.from(disk.readAll(dbPath));
  for (let at = 0; at < db.length; at += 4096) {
    if (db.subarray(at, at + 4096).includes("k70")) db.fill(0, at, at + 4096);
  }
  disk.writeAll(dbPath, db);
  const machine = machineOf(disk);
  const facts = await timePassesUntil(
    machine,
    withSalvageFacts(machine.platform, (await examine(disk)).facts),
  );
  const verdict = judge(facts);
  assert.equal(verdict.recovery?.from, "salvage");
  assert.deepEqual(waysOf({ facts, verdict }), [
    "fix: keys",
    "recover-log: entries",
    "restore-backup: since-backup",
  ]);
});

/** The directory after a crash, with an old copy of its log, and with these pages of `db` zeroed. */
async function withOldLog(
  missingPuts: number,
  isLost: (page: Buffer) => boolean,
  { needsBackup = false } = {},
): Promise<ExaminedDirectory> {
  const { disk } = await used();
  const sources = needsBackup ? [`${DATA_DIR}/backup.db`] : [];
  for (const path of sources) disk.writeAll(path, disk.readAll(dbPath).slice());
  if (needsBackup) await purge(disk);
  const running = await startMember(machineOf(disk));
  const old = running.disk.copy();
  for (let i = 0; i < missingPuts; i++) {
    await timePassesUntil(running, running.member.writes.put(putRequest("late", "v")));
  }
  await running.clock.run(200);
  const db = Buffer.from(running.disk.readAll(dbPath));
  await stopMember(running);
  for (let at = 0; at < db.length; at += 4096) {
    if (isLost(db.subarray(at, at + 4096))) db.fill(0, at, at + 4096);
  }
  old.writeAll(dbPath, db);
  const machine = machineOf(old);
  const facts = await timePassesUntil(
    machine,
    withSalvageFacts(machine.platform, (await examine(old)).facts, { sources }),
  );
  return { facts, verdict: judge(facts) };
}

for (const [what, text] of Object.entries({ "a leaf": "k20", "its roots": "members_removed" })) {
  test(`a db that has lost ${what} still shows that the log is an old copy`, async () => {
    const { facts, verdict } = await withOldLog(60, (page) => page.includes(text));
    assert.equal(verdict.kind, "lossy");
    assert.equal(hasWholeLog(facts), false);
  });
}

for (const needsBackup of [false, true]) {
  test(`a db without roots shows one write that the log lacks, ${needsBackup ? "after" : "without"} a backup`, async () => {
    const isRoot = (page: Buffer): boolean => page.includes("members_removed");
    assert.equal((await withOldLog(0, isRoot, { needsBackup })).verdict.lost, null);
    const { facts, verdict } = await withOldLog(1, isRoot, { needsBackup });
    const missing = historyOf(facts)!.lastIndex + 1;
    assert.deepEqual(verdict.lost?.entries, { low: missing, high: missing });
    assert.notEqual(facts.salvage!.report.loss, null);
    assert.equal(hasWholeLog(facts), false);
  });
}

test("a salvage does not give up many keys to gain two entries", async () => {
  const examined = await withOldLog(2, (page) => page.includes("k20"));
  assert.equal(examined.verdict.recovery?.from, "log");
  assert.deepEqual(waysOf(examined).slice(0, 2), ["fix: entries", "salvage-new-cluster: entries"]);
});

test("a member is not repaired in place if only its db shows that the cluster has grown", async () => {
  const { facts, verdict } = await withOldLog(60, (page) => page.includes("k20"));
  assert.equal(verdict.recovery?.from, "salvage");
  for (const isLearner of [false, true]) {
    const added = Buffer.from(
      JSON.stringify({ id: 10, peerURLs: ["http://other:2380"], isLearner }),
    );
    const remains = { ...facts.remains!, records: [...facts.remains!.records, added] };
    const grown = judge({ ...facts, remains });
    assert.deepEqual(
      [grown.recovery, grown.kind],
      [undefined, isLearner ? "lossy" : "rebuildable"],
    );
    const promoted = judge({
      ...facts,
      remains: { ...remains, voters: [...remains.voters!, 10n] },
    });
    assert.equal(promoted.kind, "rebuildable", "a promotion that only raft's configuration shows");
  }
});

test("the first segment of another member does not outweigh the own second one and db", async () => {
  const { disk } = await used();
  const { metadata } = historyOf((await examine(disk)).facts)!;
  const segments = await segmentsOf(disk);
  for (const segment of segments.slice(2)) await disk.removeFile(segment);
  const other = await startMember(machineOf(new SimDisk()), { initialClusterToken: "other" });
  await stopMember(other);
  disk.writeAll(segments[0]!, other.disk.readAll(segments[0]!));
  assert.deepEqual(historyOf((await examine(disk)).facts)?.metadata, metadata);
});

test("of two segments of different members, the own one is that whose entries fit its name", async () => {
  const { disk } = await used();
  const { metadata } = historyOf((await examine(disk)).facts)!;
  const segments = await segmentsOf(disk);
  for (const segment of segments.slice(0, -2)) await disk.removeFile(segment);
  const other = await startMember(machineOf(new SimDisk()), { initialClusterToken: "other" });
  await stopMember(other);
  disk.writeAll(segments.at(-2)!, other.disk.readAll(segments[0]!));
  assert.deepEqual(historyOf((await examine(disk)).facts)?.metadata, metadata);
});

test("on a log that was cut off, a start comes before a restore of an older db", async () => {
  const { disk, oldDb } = await used();
  disk.writeAll(dbPath, oldDb);
  const path = (await segmentsOf(disk)).at(-1)!;
  const bytes = disk.readAll(path);
  disk.writeAll(path, bytes.slice(0, bytes.findLastIndex((byte) => byte !== 0) - 2));
  assert.deepEqual(waysOf(await examine(disk)), ["start: possible", "restore-db: entries"]);
});

test("where ETCDCTL_ENDPOINTS is set, only the commands with --endpoints run without it", () => {
  const commands = ["walnut doctor /d --fix", "walnut alarm disarm --endpoints=http://a:2379"];
  assert.deepEqual(
    withoutEndpointsVariable({ action: "fix", title: "", ...LOSES_NOTHING, commands }).commands,
    [commands[0], `env -u ETCDCTL_ENDPOINTS ${commands[1]}`],
  );
});

test("--fix does for etcd what Walnut's start would do", async () => {
  const { disk, oldDb } = await used();
  disk.writeAll(dbPath, oldDb);
  const before = await examine(disk);
  assert.deepEqual([before.verdict.kind, isEtcdStuck(before.facts)], ["repairable", true]);
  const after = await fix(disk, before);
  assert.deepEqual([after.verdict.kind, isEtcdStuck(after.facts)], ["healthy", false]);
  assert.equal(after.facts.start!.log.lastIndex, before.facts.start!.log.lastIndex);
});

test("a full disk is not healthy; --fix removes temporary files, and no segment", async () => {
  const { disk } = await used();
  const leftover = `${dbPath}.tmp.123`;
  disk.writeAll(leftover, new Uint8Array(10));
  const space: Disk["space"] = async () => ({
    freeBytes: disk.exists(leftover) ? 0 : 1e9,
    canCreateFiles: true,
  });
  const full = await examine(Object.assign(disk, { space }));
  assert.deepEqual(
    [full.verdict.kind, waysOf(full)],
    ["blocked", ["free-space: nothing", "remove-segments: history"]],
  );
  const segments = await segmentsOf(disk);
  assert.equal((await fix(disk, full)).verdict.kind, "healthy");
  assert.deepEqual(await segmentsOf(disk), segments);
  const [, ...removed] = waysOut(full.facts, full.verdict)[1]!.commands[0]!.split(" ");
  for (const path of removed) await disk.removeFile(path);
  assert.equal((await examine(disk)).verdict.kind, "healthy");
});

for (const [name, ways] of [
  ["NOSPACE", ["raise-quota: nothing", "compact: history"]],
  ["CORRUPT", ["disarm: nothing"]],
] as const) {
  test(`the alarm ${name} counts until it is cleared, also while that is only in the log`, async () => {
    const running = await startMember(machineOf((await used()).disk), { batchIntervalMs: 60_000 });
    const alarm = { memberID: running.member.memberId, alarm: AlarmType[name] };
    await timePassesUntil(
      running,
      running.member.maintenance.alarm({ ...alarm, action: AlarmAction.ACTIVATE }),
    );
    assert.deepEqual(waysOf(await examine(running.disk.copy())), ways);
    await stopMember(running);
    assert.equal((await examine(running.disk)).verdict.kind, "blocked");
    const again = await startMember(machineOf(running.disk), { batchIntervalMs: 60_000 });
    await timePassesUntil(
      again,
      again.member.maintenance.alarm({ ...alarm, action: AlarmAction.DEACTIVATE }),
    );
    assert.equal((await examine(again.disk.copy())).verdict.kind, "healthy");
    await stopMember(again);
  });
}

test("root is told of a db that the service user cannot write", async () => {
  const ownership: Disk["ownership"] = async (path) => ({
    uid: path === dbPath ? 0 : 111,
    gid: 112,
    mode: 0o600,
  });
  const { facts, verdict } = await examine(Object.assign((await used()).disk, { ownership }));
  assert.deepEqual(verdict.conditions, [{ kind: "owner", uid: 111, paths: [dbPath] }]);
  assert.equal(waysOut(facts, verdict)[0]!.commands[0], `chown -R 111:112 ${memberDir}`);
});

test("a restore gives the files to the service user, and moves nothing onto an earlier attempt", async () => {
  const { disk } = await used();
  await disk.removeTree(walDir);
  await disk.makeFolder(`${memberDir}.broken`);
  const ownership: Disk["ownership"] = async () => ({ uid: 111, gid: 112, mode: 0o700 });
  const { facts, verdict } = await examine(Object.assign(disk, { ownership }));
  const [, chown, moves] = waysOut(facts, verdict)[1]!.commands;
  assert.equal(chown, `chown -R 111 ${DATA_DIR}/restored`);
  assert.ok(
    moves!.startsWith(
      `test -d ${DATA_DIR}/restored/member && mv ${memberDir} ${memberDir}.2.broken && `,
    ),
  );
});

test("after a gap in the log, the way from a backup names the last entry, so that an older backup is refused", async () => {
  const { disk } = await used();
  await purge(disk);
  await disk.removeFile((await segmentsOf(disk))[1]!);
  await disk.removeFile(dbPath);
  const { facts, verdict } = await examine(disk);
  const { ranges, lastIndex } = historyOf(facts)!;
  assert.equal(ranges.length, 2);
  assert.match(
    waysOut(facts, verdict)[0]!.template!.join("\n"),
    new RegExp(`--to ${lastIndex} --base BACKUP`),
  );
});

test("a new log does not leave a snapshot of another cluster beside it", async () => {
  const { disk } = await used();
  await disk.removeTree(walDir);
  const { facts, verdict } = await examine(disk);
  const foreign = { ...facts.snapshots[0]!, state: "of another cluster" } as const;
  const unnoticed = { ...facts.snapshots[1]!, members: ["7"] };
  const snapshots = facts.snapshots.with(0, foreign).with(1, unnoticed);
  const after = await fix(disk, { facts: { ...facts, snapshots }, verdict }, true);
  assert.equal(after.verdict.kind, "healthy");
  assert.ok(
    after.facts.snapshots.every(({ name }) => name !== foreign.name && name !== unnoticed.name),
  );
});

test("damage in earlier segments, however much, does not hide the way from a backup", async () => {
  const { disk } = await used();
  const [first] = await segmentsOf(disk);
  disk.writeAll(first!, disk.readAll(first!).slice(0, 1_500));
  await disk.removeFile(dbPath);
  assert.equal(waysOf(await examine(disk))[0], "recover-base: nothing");
});

test("a backup from before a gap in the log is continued up to that gap", async () => {
  const { disk } = await used();
  const segments = await segmentsOf(disk);
  for (const path of [dbPath, segments[0]!, segments[2]!]) await disk.removeFile(path);
  assert.deepEqual(waysOf(await examine(disk)), [
    "recover-base: nothing",
    "recover-base: entries",
    "restore-backup: since-backup",
  ]);
});

test("a way from a backup ends at damage that has cost no entry, because a replay stops there", async () => {
  const { disk } = await used();
  await purge(disk);
  await disk.removeFile(dbPath);
  const { facts, verdict } = await examine(disk);
  const { low, high } = historyOf(facts)!.ranges[0]!;
  Object.assign(historyOf(facts)!, { damagedAfter: [low + 2] });
  const [later, earlier] = waysOut(facts, verdict);
  assert.deepEqual([later!.backupIndexMin, earlier!.backupIndexMin], [low + 3, low - 1]);
  assert.match(later!.template!.join(), new RegExp(`--to ${high} `));
  assert.match(earlier!.template!.join(), new RegExp(`restore it instead.*--to ${low + 2} `));
});

for (const [what, inDb, inSnapshots] of [
  ["the only member joined", (self) => [self + 1n], (self) => [self]],
  ["the cluster shrank to one member", (self) => [self + 1n, self], (self) => [self]],
  ["the cluster grew", (self) => [self], (self) => [self, self + 1n]],
] satisfies [string, (self: bigint) => bigint[], (self: bigint) => bigint[]][]) {
  test(`with a db from before ${what}, there is no --fix, and the user decides whether other members are left`, async () => {
    const { disk, oldDb } = await used();
    await purge(disk);
    disk.writeAll(dbPath, oldDb);
    const { facts } = await examine(disk);
    assert.ok(facts.db.state === "ok");
    const self = facts.db.content.members[0]!;
    const members = inDb(self.id).map((id) =>
      id === self.id ? self : { ...self, id, name: "second" },
    );
    Object.assign(facts.db.content, { members });
    for (const { confState } of facts.start!.snapshots) {
      Object.assign(confState, { voters: inSnapshots(self.id) });
    }
    const verdict = judge(facts);
    assert.ok(verdict.recovery === undefined && verdict.lost!.entries!.low > 1);
    const [first, ...restores] = waysOut(facts, verdict);
    assert.equal(first!.action, "replace-member");
    assert.deepEqual(
      restores.map(({ action }) => action),
      ["recover-base", "restore-db", "restore-backup"],
    );
    for (const way of restores) assert.match(way.title, /^Only if no other member is left/);
    assert.doesNotMatch(JSON.stringify(restores), /second/);
  });
}

test("a member that may have gone on alone is not repaired with the db of a former peer", async () => {
  const { disk, oldDb } = await used();
  await purge(disk);
  disk.writeAll(dbPath, oldDb);
  const { facts } = await examine(disk);
  const peer = (await used()).disk;
  await peer.removeTree(walDir); // its log would show that it is a copy
  const directories = [facts, (await examine(peer)).facts].map((each) => {
    assert.ok(each.db.state === "ok");
    const self = each.db.content.members[0]!;
    Object.assign(each.db.content, {
      members: [self, { ...self, id: self.id + 1n, name: "second" }],
    });
    return { facts: each, verdict: judge(each) };
  });
  const { members } = judgeCluster({ id: null, directories }, undefined, {
    unknown: [],
    gone: 0,
    hasMisplaced: false,
  });
  assert.deepEqual([members[0]!.verdict.kind, members[0]!.verdict.recovery], ["lossy", undefined]);
});

test("the only member does not start without the end of its log because an old db lists a second one", async () => {
  const { disk, oldDb } = await used();
  disk.writeAll(dbPath, oldDb);
  for (const path of (await segmentsOf(disk)).slice(1)) await disk.removeFile(path);
  const { facts } = await examine(disk);
  Object.assign(facts.start!.db!, { members: [...facts.start!.db!.members, "7"] });
  assert.equal(judge(facts).refusal?.code, "LOG_BEHIND_DB");
});

test("the only voter does not start without the end of its log because it has a learner, but the learner does", async () => {
  for (const isLearner of [false, true]) {
    const { disk } = await used();
    for (const path of (await segmentsOf(disk)).slice(1)) await disk.removeFile(path);
    const { facts } = await examine(disk);
    const db = facts.start!.db!;
    const self = db.membership!.members[0]!;
    Object.assign(db, { members: [...db.members, "7"] });
    Object.assign(db.membership!, {
      members: [
        { ...self, isLearner },
        { ...self, id: 7n, isLearner: !isLearner },
      ],
    });
    assert.equal(judge(facts).refusal?.code, isLearner ? undefined : "LOG_BEHIND_DB");
    Object.assign(db, { voters: [self.id, 7n] });
    assert.equal(
      judge(facts).refusal,
      undefined,
      "a promotion that only raft's configuration shows",
    );
  }
});

test("much damage near the end of the log does not hide the long range before it", async () => {
  const { disk } = await used();
  await purge(disk);
  await disk.removeFile(dbPath);
  const { facts, verdict } = await examine(disk);
  const { low, high } = historyOf(facts)!.ranges[0]!;
  Object.assign(historyOf(facts)!, { damagedAfter: [high - 3, high - 2, high - 1] });
  assert.equal(waysOut(facts, verdict)[2]!.backupIndexMin, low - 1);
});

test("a snapshot that came with the db of another cluster shows no lost entries", async () => {
  const { facts } = await examine((await used()).disk);
  const end = lastKnownIndex(facts);
  assert.ok(facts.db.state === "ok");
  Object.assign(facts.db.content.facts, { members: ["7"] });
  const snapshots = [
    ...facts.snapshots,
    { ...facts.snapshots[0]!, index: end + 50, members: ["7"] },
  ];
  assert.equal(lastKnownIndex({ ...facts, snapshots }), end);
});

test("the db of another cluster is recognized, although one of its snapshots was copied with it", async () => {
  const { disk } = await used();
  await purge(disk);
  const { facts } = await examine(disk);
  const [oldest] = facts.snapshots;
  const mixed = { ...facts, snapshots: [oldest!, oldest!, { ...oldest!, members: ["7"] }] };
  const foreign = { members: ["7"], removedMembers: [], consistentIndex: oldest!.index };
  assert.equal(isOfAnotherCluster(mixed, foreign), true);
  const later = { ...oldest!, index: oldest!.index + 1 };
  const tied = { ...facts, snapshots: [...mixed.snapshots.slice(1), later] };
  assert.equal(isOfAnotherCluster(tied, foreign), true, "a later snapshot breaks the tie");
  const joinedLater = { ...facts, snapshots: [mixed.snapshots[2]!, later, later] };
  assert.equal(
    isOfAnotherCluster(joinedLater, foreign),
    false,
    "db may be from before the member joined",
  );
});

test("the db of another cluster is not salvaged, although its damage hides from a start whose it is", async () => {
  const other = await startMember(machineOf(new SimDisk()), { initialClusterToken: "other" });
  await timePassesUntil(other, other.member.writes.put(putRequest("foreign", "v")));
  await stopMember(other);
  const { disk } = await used();
  await purge(disk);
  const isSalvaged = async (db: Uint8Array): Promise<boolean> => {
    disk.writeAll(dbPath, db.slice(0, 64 * 4096).fill(0, 0, 2 * 4096));
    const machine = machineOf(disk);
    const facts = await timePassesUntil(
      machine,
      withSalvageFacts(machine.platform, (await examine(disk)).facts),
    );
    return facts.salvage !== undefined;
  };
  assert.equal(await isSalvaged(disk.readAll(dbPath)), true);
  assert.equal(await isSalvaged(other.disk.readAll(dbPath)), false);
});
