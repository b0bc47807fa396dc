/** What a salvage keeps, and what it says, for each kind of damage. */
import assert from "node:assert/strict";
import { readDatabaseFacts } from "../../storage/data-directory/database-facts.ts";
import { test } from "node:test";
import { SimDisk } from "../../../sim/disk.ts";
import { User } from "../../base/proto/generated/authpb/auth.ts";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  type Compare,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import {
  bytesOf,
  deleteRequest,
  machineOf,
  onDb,
  putRequest,
  rangeRequest,
  startMember,
  stopMember,
  textOf,
  timePassesUntil,
  txnRequest,
  type RunningMember,
} from "../../server/member/test-support/fixture.ts";
import { decodeMeta, PageKind } from "../../storage/bolt/format/format.ts";
import { META_KEYS } from "../../storage/mvcc/backend/meta-keys.ts";
import { revisionBytes } from "../../storage/mvcc/revisions/revision.ts";
import { compare, op } from "../../storage/mvcc/test-support/requests.ts";
import { lossLines, salvageJson } from "./report-text.ts";
import type { SalvageReport } from "./report.ts";
import { withSalvage } from "./salvage.ts";
import { checkReport, PAGE, purgeLog, runCampaign, salvageDb } from "./test-support/campaign.ts";
import { DB, OPTIONS, randomOrigin, serve, type Served } from "./test-support/origin.ts";

const BACKUP = "/backup.db";
const name = (prefix: string, i: number): string => `${prefix}/${String(i).padStart(3, "0")}`;

async function fill(running: RunningMember, prefix: string, count: number): Promise<void> {
  const puts = Array.from({ length: count }, (_, i) =>
    running.member.writes.put(putRequest(name(prefix, i), "x".repeat(300))),
  );
  await timePassesUntil(running, Promise.all(puts));
}

let made: Promise<{ disk: SimDisk; served: Served }> | undefined;

/**
 * 100 keys `old/`, a backup, the deletion of `old/021`, a compaction, 100 keys `new/`. No free page
 * has a copy of a row.
 */
async function aged(): Promise<{ disk: SimDisk; served: Served }> {
  made ??= (async (): Promise<{ disk: SimDisk; served: Served }> => {
    const first = await startMember(machineOf(new SimDisk()), OPTIONS);
    await fill(first, "old", 100);
    await stopMember(first);
    const { disk } = first;
    disk.writeAll(BACKUP, disk.readAll(DB));
    const running = await startMember(machineOf(disk), OPTIONS);
    const { writes, maintenance } = running.member;
    await timePassesUntil(running, writes.deleteRange(deleteRequest("old/021")));
    await fill(running, "between", 10);
    await timePassesUntil(running, writes.compact({ revision: 110, physical: true }));
    await fill(running, "new", 100);
    await timePassesUntil(running, maintenance.defragment());
    await stopMember(running);
    return { disk, served: await serve(disk) };
  })();
  return { disk: (await made).disk.copy(), served: (await made).served };
}

/** Zeroes the pages that `matches`. */
function zeroPages(disk: SimDisk, matches: (page: Buffer, id: number) => boolean): void {
  const bytes = Buffer.from(disk.readAll(DB));
  for (let id = 0; id * PAGE < bytes.length; id++) {
    const page = bytes.subarray(id * PAGE, (id + 1) * PAGE);
    if (matches(page, id)) page.fill(0);
  }
  disk.writeAll(DB, new Uint8Array(bytes));
}

const having =
  (text: string) =>
  (page: Buffer): boolean =>
    page.includes(text);

const hasRevision = (key: string, value: number, end = ""): Compare =>
  compare(
    Compare_CompareTarget.MOD,
    Compare_CompareResult.EQUAL,
    { $case: "modRevision", value },
    key,
    end,
  );

const keysWith = ({ loss }: SalvageReport, fate: string): string[] =>
  loss!.keys.filter((each) => each.fate === fate).map(({ key }) => textOf(key));

test("a lost leaf from before the compaction loses only its own keys, and no other key is in doubt", async () => {
  const { disk, served } = await aged();
  await purgeLog(disk, 1);
  zeroPages(disk, having("old/020"));
  const report = await salvageDb(disk, { log: undefined });
  const after = await serve(disk);
  const lost = [...served.keys]
    .filter(([key]) => !after.keys.has(key))
    .map(([, { modRevision }]) => modRevision);
  assert.ok(lost.length > 0 && lost.length <= 12);
  assert.deepEqual(report.loss!.revisions, [
    { low: Math.min(...lost), high: Math.max(...lost), areKeysNamed: false },
  ]);
  assert.deepEqual(report.loss!.keys, []);
  assert.deepEqual([report.keyCount, after.revision], [after.keys.size, served.revision]);
});

test("free pages give back a lost leaf after an orderly stop, too, when a free list names them", async () => {
  const running = await startMember(machineOf((await aged()).disk), OPTIONS);
  const { writes } = running.member;
  const puts = Array.from({ length: 50 }, (_, i) =>
    writes.put(putRequest(name("old", 2 * i), "again")),
  );
  const { revision } = (await timePassesUntil(running, Promise.all(puts))).at(-1)!.header!;
  // It rewrites the leaves of old/
  await timePassesUntil(running, writes.compact({ revision, physical: true }));
  await stopMember(running);
  const { disk } = running;
  const served = await serve(disk);
  zeroPages(
    disk,
    (page) => page.includes("old/075") && !page.includes("old/074") && !page.includes("old/076"),
  );
  const report = await salvageDb(disk, { log: undefined });
  assert.ok(report.damage.length > 0 && report.found.inPages > 0);
  assert.deepEqual((await serve(disk)).keys, served.keys);
});

test("a transaction that has lost two leaves is better than the previous one without its branch", async () => {
  const running = await startMember(machineOf((await aged()).disk), OPTIONS);
  await fill(running, "previous", 1);
  await running.clock.run(200);
  const before = Buffer.from(running.disk.readAll(DB));
  await fill(running, "last", 12);
  await running.clock.run(200);
  const disk = running.disk.copy();
  await stopMember(running);
  await purgeLog(disk, 1);
  zeroPages(
    disk,
    (page, id) =>
      page[8] === PageKind.branch && page.equals(before.subarray(id * PAGE, (id + 1) * PAGE)),
  );
  for (const key of ["old/020", "old/060"]) zeroPages(disk, having(key));
  const { loss } = await salvageDb(disk);
  assert.deepEqual([loss!.revisions.length, loss!.keys], [2, []]);
});

/**
 * The last transaction has written `logged` keys and then `last/000`, which the log lacks. It has
 * lost those of its pages that `matches`.
 */
async function aheadOfLog(logged: number, matches: (page: Buffer) => boolean): Promise<SimDisk> {
  const running = await startMember(machineOf((await aged()).disk), {
    ...OPTIONS,
    batchIntervalMs: 5000,
    snapshotCount: 10_000,
  });
  await fill(running, "previous", 1);
  await running.clock.run(6000);
  const before = Buffer.from(running.disk.readAll(DB));
  await fill(running, "logged", logged);
  // An entry without a revision.
  await timePassesUntil(running, running.member.leases.leaseGrant({ ID: 9n, TTL: 1000 }));
  const disk = running.disk.copy();
  await fill(running, "last", 1);
  await running.clock.run(6000);
  disk.writeAll(DB, running.disk.readAll(DB));
  await stopMember(running);
  zeroPages(
    disk,
    (page, id) => matches(page) && !page.equals(before.subarray(id * PAGE, (id + 1) * PAGE)),
  );
  return disk;
}

for (const [lost, matches] of Object.entries({
  leaf: having("last/000"),
  branch: (page: Buffer) => page[8] === PageKind.branch,
  root: having("members_removed"),
})) {
  test(`a last transaction without its ${lost} loses only what the log lacks, and that is reported`, async () => {
    const damaged = await aheadOfLog(3, matches);
    for (const sources of [[], [BACKUP]]) {
      const disk = damaged.copy();
      const { loss } = await salvageDb(disk, { sources });
      assert.match(loss!.tables[0]!.text, /^The last transaction may be lost/);
      assert.deepEqual(
        [(await serve(disk)).keys.size, loss!.keys],
        [(await aged()).served.keys.size + 4, []],
      );
    }
  });
}

test("a lost leaf from after the compaction puts every older key in doubt, and marks the history as compacted", async () => {
  const { disk, served } = await aged();
  zeroPages(disk, having("new/050"));
  const report = await salvageDb(disk, { log: undefined });
  const stale = keysWith(report, "stale");
  assert.ok(stale.includes("old/000") && stale.includes("new/000") && !stale.includes("new/099"));
  assert.equal(report.loss!.compactedAt, report.loss!.revisions[0]!.high);
  assert.ok(checkReport(report, served, await serve(disk)) > 0);
  assert.match(
    JSON.stringify(salvageJson(report)),
    /{"key":"old\/000","fate":"stale","revision":2}/,
  );
});

test("a key from a damaged page is unverified, although a lost revision may have made it stale, too", async () => {
  const { disk } = await aged();
  zeroPages(disk, having("new/080"));
  const bytes = Buffer.from(disk.readAll(DB));
  bytes.write("y", bytes.indexOf("new/020") + 100);
  disk.writeAll(DB, new Uint8Array(bytes));
  const report = await salvageDb(disk, { log: undefined });
  assert.match(
    (await serve(disk)).keys.get("new/020")!.value,
    /xyx/,
    "a value that was never written",
  );
  assert.ok(keysWith(report, "unverified").includes("new/020"));
  assert.ok(keysWith(report, "stale").includes("new/050"));
});

test("a truncated db keeps what is before its end, and says what is lost; a backup and the log give everything back", async () => {
  const size = Buffer.from((await aged()).disk.readAll(DB)).indexOf("new/050");
  for (const [end, sources] of [
    [size, []],
    [size - (size % PAGE), []],
    [size, [BACKUP]],
  ] as const) {
    const { disk, served } = await aged();
    await purgeLog(disk, sources.length === 0 ? 1 : 0.01);
    disk.writeAll(DB, disk.readAll(DB).slice(0, end));
    const report = await salvageDb(disk, { sources });
    const after = await serve(disk);
    assert.ok(report.damage.length > 0 && after.keys.has("old/000") && after.keys.has("new/000"));
    checkReport(report, served, after);
    assert.equal(report.loss === null, sources.length > 0);
  }
});

for (const key of ["new/050", "new/099"]) {
  test(`the log gives back the leaf of ${key} with the same hash`, async () => {
    const { disk, served } = await aged();
    await purgeLog(disk, 0.01);
    zeroPages(disk, having(key));
    const report = await salvageDb(disk);
    assert.equal(report.loss, null);
    assert.ok(report.found.inLog > 0);
    assert.deepEqual(await serve(disk), served);
  });
}

test("writes that cannot have failed are kept when their revisions cannot be worked out, and no others", async () => {
  const running = await startMember(machineOf((await aged()).disk), OPTIONS);
  const { writes, leases, maintenance } = running.member;
  const done = <Result>(work: Promise<Result>): Promise<Result> => timePassesUntil(running, work);
  await fill(running, "z", 2);
  await done(writes.deleteRange(deleteRequest("z/001")));
  await fill(running, "padding", 30);
  // Whether it made a revision is unknown without its leaf.
  await done(writes.deleteRange(deleteRequest("old/020")));
  await done(writes.put(putRequest("old/090", "changed")));
  await done(writes.deleteRange(deleteRequest("old/091")));
  await assert.rejects(done(writes.put(putRequest("old/092", "changed", { lease: 9n }))), {
    code: "LEASE_NOT_FOUND",
  });
  await done(leases.leaseGrant({ ID: 9n, TTL: 9_000 }));
  const deletion = {
    $case: "requestDeleteRange",
    value: deleteRequest("z", { rangeEnd: bytesOf("\0") }),
  } as const;
  const put = { $case: "requestPut", value: putRequest("z/000", "x".repeat(300)) } as const;
  const undone = { $case: "requestPut", value: putRequest("z/001", "changed") } as const;
  await done(
    writes.txn(txnRequest({ success: [undone, deletion, put].map((request) => ({ request })) })),
  );
  await done(maintenance.defragment());
  await stopMember(running);
  const { disk } = running;
  const served = await serve(disk);
  await purgeLog(disk, 0.01);
  zeroPages(disk, (page) => ["old/020", "changed"].some((text) => page.includes(text)));
  const report = await salvageDb(disk);
  const after = await serve(disk);
  checkReport(report, served, after);
  for (const key of ["old/090", "old/091", "old/092", "z/000", "z/001"]) {
    assert.equal(after.keys.get(key)?.value, served.keys.get(key)?.value, key);
  }
  assert.equal(
    after.keys.get("old/090")!.createRevision,
    served.keys.get("old/090")!.createRevision,
  );
  assert.ok(keysWith(report, "unverified").includes("old/090"));
});

test("a write with a condition is kept if no loss can hide a change of its key, and is only listed otherwise", async () => {
  const running = await startMember(machineOf((await aged()).disk), OPTIONS);
  const { writes, maintenance } = running.member;
  const revisions = new Map<string, number>();
  const put = async (key: string, value: string): Promise<void> => {
    const { header } = await timePassesUntil(running, writes.put(putRequest(key, value)));
    if (!revisions.has(key)) revisions.set(key, header!.revision);
  };
  /**
   * Writes as Kubernetes does, if the key still has the revision of its first put. Without a value,
   * it deletes the key.
   */
  const ifUnchanged = async (name: string, value?: string): Promise<boolean> => {
    const txn = txnRequest({
      compare: [hasRevision(name, revisions.get(name)!)],
      success: [value === undefined ? op.delete(name) : op.put(name, value)],
      failure: [op.range(name)],
    });
    return (await timePassesUntil(running, writes.txn(txn))).succeeded;
  };
  await put("hidden", "first");
  await fill(running, "a", 40);
  await put("hidden", "purged");
  // Enough for the log to lose that put.
  for (const prefix of ["b", "c", "d"]) await fill(running, prefix, 50);
  await timePassesUntil(running, maintenance.defragment());
  await purgeLog(running.disk, 1);
  await fill(running, "logged", 20);
  await put("a/000", "rebuilt"); // the log gives it back, without its version
  await fill(running, "e", 20);
  for (const key of ["deleted", "updated", "overtaken", "outdated"]) await put(key, "first");
  await put("outdated", "second");
  await fill(running, "f", 20);
  await put("large", "x".repeat(PAGE)); // the next writes begin a leaf
  await put("overtaken", "last");
  for (const key of ["hidden", "overtaken", "outdated"]) {
    assert.equal(await ifUnchanged(key), false, key);
  }
  for (const key of ["deleted", "a/000"]) assert.equal(await ifUnchanged(key), true, key);
  assert.equal(await ifUnchanged("updated", "last"), true);
  await timePassesUntil(running, maintenance.defragment());
  await stopMember(running);
  const { disk } = running;
  const served = await serve(disk);
  for (const text of ["purged", "rebuilt", "last"]) zeroPages(disk, having(text));
  const report = await salvageDb(disk);
  const after = await serve(disk);
  checkReport(report, served, after);
  const proven = { deleted: undefined, "a/000": undefined, updated: "last" };
  const notCarriedOut = { hidden: "first", overtaken: "first", outdated: "second" };
  for (const [key, value] of Object.entries({ ...proven, ...notCarriedOut })) {
    assert.equal(after.keys.get(key)?.value, value, key);
  }
});

test("a key that was deleted and created again before the compaction is listed if its leaf is lost", async () => {
  const running = await startMember(machineOf((await aged()).disk), OPTIONS);
  const { writes, maintenance } = running.member;
  await fill(running, "first", 30);
  await timePassesUntil(running, writes.deleteRange(deleteRequest("old/050")));
  await fill(running, "second", 60);
  // Whether it made a revision is unknown.
  await timePassesUntil(running, writes.deleteRange(deleteRequest("none")));
  await timePassesUntil(running, writes.put(putRequest("old/050", "again")));
  await fill(running, "third", 30);
  const { revision } = (await timePassesUntil(running, writes.put(putRequest("last", "")))).header!;
  await timePassesUntil(running, writes.compact({ revision, physical: true }));
  await timePassesUntil(running, maintenance.defragment());
  await stopMember(running);
  const { disk } = running;
  await purgeLog(disk, 0.01);
  for (const text of ["first/029", "second/000", "again"]) zeroPages(disk, having(text));
  assert.deepEqual(keysWith(await salvageDb(disk), "lost"), ["old/050"]);
});

test("after a crash during a compaction, no deleted key comes back unlisted", async () => {
  for (const rangeEnd of ["", "old/051"]) {
    const running = await startMember(machineOf((await aged()).disk), OPTIONS);
    await fill(running, "first", 30);
    const deletion = deleteRequest("old/050", { rangeEnd: bytesOf(rangeEnd) });
    await timePassesUntil(running, running.member.writes.deleteRange(deletion));
    await fill(running, "second", 30);
    await timePassesUntil(running, running.member.maintenance.defragment());
    await stopMember(running);
    const served = await serve(running.disk);
    await onDb(running.disk, (table) =>
      table.put("meta", META_KEYS.scheduledCompaction, revisionBytes(served.revision, 0)),
    );
    const other = await startMember(machineOf(running.disk.copy()), OPTIONS);
    await other.clock.run(1000); // it finishes the compaction
    await stopMember(other);
    running.disk.writeAll("/other.db", other.disk.readAll(DB));
    await purgeLog(running.disk, 0.01);
    zeroPages(
      running.disk,
      (page) => page.includes("old/050") && !page.includes("old/04") && !page.includes("old/051"),
    );
    for (const options of [{}, { log: undefined, sources: ["/other.db"] }]) {
      const disk = running.disk.copy();
      const report = await salvageDb(disk, options);
      assert.equal(report.damage.length, 1);
      const isListed = report.loss !== null && keysWith(report, "stale").includes("old/050");
      assert.equal(
        (await serve(disk)).keys.has("old/050"),
        isListed,
        JSON.stringify({ rangeEnd, options }),
      );
    }
  }
});

/**
 * `data`, and 300 keys `lock/` that were deleted in one revision, which an unfinished compaction
 * includes. A leaf of their tombstones is lost.
 *
 * @param last makes the last writes. `locked` is the revision at which `lock/150` was put
 */
async function withoutSomeTombstones(
  last: (running: RunningMember, locked: number) => Promise<void>,
): Promise<SimDisk> {
  const running = await startMember(machineOf((await aged()).disk), OPTIONS);
  const { writes, maintenance } = running.member;
  await fill(running, "lock", 300);
  await timePassesUntil(running, writes.put(putRequest("data", "kept")));
  await fill(running, "first", 30);
  const { kvs } = await timePassesUntil(
    running,
    running.member.reads.range(rangeRequest("lock/150")),
  );
  await timePassesUntil(
    running,
    writes.deleteRange(deleteRequest("lock/", { rangeEnd: bytesOf("lock0") })),
  );
  await fill(running, "second", 30);
  const { revision } = (await timePassesUntil(running, writes.put(putRequest("compacted", ""))))
    .header!;
  await fill(running, "third", 30);
  await last(running, kvs[0]!.modRevision);
  await timePassesUntil(running, maintenance.defragment());
  await stopMember(running);
  const { disk } = running;
  await onDb(disk, (table) =>
    table.put("meta", META_KEYS.scheduledCompaction, revisionBytes(revision, 0)),
  );
  await purgeLog(disk, 0.01);
  zeroPages(disk, having("t\n\u0008lock/150"));
  return disk;
}

test("after a crash during a compaction, the keys of a deletion that has lost a part of its rows are listed", async () => {
  const disk = await withoutSomeTombstones(() => Promise.resolve());
  const report = await salvageDb(disk);
  const back = [...(await serve(disk)).keys.keys()].filter((key) => key.startsWith("lock/"));
  assert.ok(back.includes("lock/150") && report.loss !== null);
  assert.deepEqual(keysWith(report, "stale"), back);
});

test("a key that an unfinished compaction includes proves no condition", async () => {
  const disk = await withoutSomeTombstones(async (running, locked) => {
    const { writes } = running.member;
    await timePassesUntil(running, writes.put(putRequest("end", "of the file")));
    const failing = txnRequest({
      compare: [hasRevision("lock/150", locked)],
      success: [op.delete("data")],
    });
    assert.equal((await timePassesUntil(running, writes.txn(failing))).succeeded, false);
    // The outcome of a condition on a range is unknown, so the end cannot be rebuilt.
    const unknown = txnRequest({
      compare: [hasRevision("lock/150", locked, "\0")],
      success: [op.put("other")],
    });
    await timePassesUntil(running, writes.txn(unknown));
  });
  zeroPages(disk, having("of the file"));
  await salvageDb(disk);
  assert.equal((await serve(disk)).keys.get("data")?.value, "kept");
});

test("the revision does not go back when the last leaf is lost", async () => {
  const { disk, served } = await aged();
  zeroPages(disk, having("new/099"));
  await salvageDb(disk, { log: undefined });
  assert.ok((await serve(disk)).revision >= served.revision);
});

const NOTHING_LOST: Readonly<Record<string, (page: Buffer, id: number) => boolean>> = {
  "both meta pages": (_, id) => id < 2,
  "the branch of the keys": (page) => page.readUint16LE(8) === 1,
  "the list of the free pages": (page) => page.readUint16LE(8) === 0x10,
};

for (const [what, matches] of Object.entries(NOTHING_LOST)) {
  test(`without ${what} nothing is lost`, async () => {
    const { disk, served } = await aged();
    await purgeLog(disk, 1);
    zeroPages(disk, matches);
    const { damage, loss } = await salvageDb(disk);
    assert.ok(damage.length > 0);
    assert.equal(loss, null);
    assert.deepEqual(await serve(disk), served);
  });
}

test("a backup brings no deleted key back if nothing is lost without it", async () => {
  const { disk, served } = await aged();
  zeroPages(disk, NOTHING_LOST["the branch of the keys"]!);
  const alone = await salvageDb(disk.copy(), { log: undefined });
  assert.deepEqual(await salvageDb(disk, { log: undefined, sources: [BACKUP] }), {
    ...alone,
    loss: null,
  });
  assert.deepEqual(await serve(disk), served);
});

test("an intact source corrects a value in a page that the tree has lost", async () => {
  const { disk, served } = await aged();
  const bytes = Buffer.from(disk.readAll(DB));
  disk.writeAll(BACKUP, new Uint8Array(bytes));
  bytes.write("y", bytes.indexOf("new/050") + 100);
  disk.writeAll(DB, new Uint8Array(bytes));
  zeroPages(disk, NOTHING_LOST["the branch of the keys"]!);
  assert.equal((await salvageDb(disk, { sources: [BACKUP] })).loss, null);
  assert.deepEqual(await serve(disk), served);
});

test("a key whose lease was revoked in a lost revision does not come back", async () => {
  const running = await startMember(machineOf((await aged()).disk), OPTIONS);
  const { leases, writes, maintenance } = running.member;
  await timePassesUntil(running, leases.leaseGrant({ ID: 7n, TTL: 1000 }));
  await timePassesUntil(running, writes.put(putRequest("lock", "held", { lease: 7n })));
  await fill(running, "before", 20);
  await timePassesUntil(running, leases.leaseRevoke({ ID: 7n }));
  await fill(running, "after", 20);
  await timePassesUntil(running, maintenance.defragment());
  await stopMember(running);
  zeroPages(running.disk, having("t\n\u0004lock")); // the tombstone
  const report = await salvageDb(running.disk, { log: undefined });
  assert.deepEqual(keysWith(report, "lost"), ["lock"]);
  assert.equal((await serve(running.disk)).keys.has("lock"), false);
});

test("a key that was deleted after a backup comes back from it only with a warning", async () => {
  const { disk, served } = await aged();
  zeroPages(disk, having("old/020"));
  const report = await salvageDb(disk, { log: undefined, sources: [BACKUP] });
  const after = await serve(disk);
  assert.deepEqual(
    [...after.keys.keys()].filter((key) => !served.keys.has(key)),
    ["old/021"],
  );
  assert.equal(checkReport(report, served, after), 1);
  assert.ok(keysWith(report, "revived").includes("old/021"));
});

test("a backup that the log continues loses nothing", async () => {
  const { disk, served } = await aged();
  await purgeLog(disk, 0.01);
  zeroPages(disk, having("old/020"));
  const { base, loss } = await salvageDb(disk, { sources: [BACKUP] });
  assert.deepEqual([base, loss], [BACKUP, null]);
  assert.deepEqual(await serve(disk), served);
});

test("another member's db fills a gap exactly, although it is damaged elsewhere", async () => {
  const { disk, served } = await aged();
  const whole = disk.readAll(DB);
  zeroPages(disk, having("new/050"));
  disk.writeAll("/other.db", disk.readAll(DB));
  disk.writeAll(DB, whole);
  zeroPages(disk, having("old/020"));
  assert.equal((await salvageDb(disk, { log: undefined, sources: ["/other.db"] })).loss, null);
  assert.deepEqual(await serve(disk), served);
});

test("a source with another history, and a file that is no database, are rejected", async () => {
  const { disk } = await aged();
  const other = await startMember(machineOf(new SimDisk()), OPTIONS);
  await fill(other, "foreign", 10);
  await stopMember(other);
  disk.writeAll("/foreign.db", other.disk.readAll(DB));
  disk.writeAll("/text", bytesOf("text ".repeat(9000)));
  const salvage = (path: string, ...sources: string[]): Promise<void> =>
    withSalvage(machineOf(disk).platform, { path, sources }, () => undefined);
  await assert.rejects(salvage(DB, "/foreign.db"), {
    code: "SALVAGE_SOURCE",
    message: /10 of the revisions in both are different/,
  });
  await assert.rejects(salvage(DB, "/text"), { code: "SALVAGE_SOURCE" });
  await assert.rejects(salvage("/text"), { code: "SALVAGE_NOTHING" });
  assert.deepEqual(disk.openHandles(), []);
});

async function withUsers(): Promise<SimDisk> {
  const { disk } = await aged();
  await onDb(disk, (table) => {
    table.put("auth", bytesOf("authEnabled"), Uint8Array.of(1));
    for (const user of ["root", ...Array.from({ length: 60 }, (_, i) => name("user", i))]) {
      const row = {
        ...User.decode(new Uint8Array(0)),
        name: bytesOf(user),
        password: bytesOf("h".repeat(200)),
      };
      table.put("authUsers", bytesOf(user), User.encode(row).finish());
    }
  });
  return disk;
}

const isAuthOn = (disk: SimDisk): Promise<boolean> =>
  onDb(disk, (table) => table.get("auth", bytesOf("authEnabled"))?.[0] === 1);

test("authentication stays on when users are lost", async () => {
  const disk = await withUsers();
  zeroPages(disk, (page) => page.readUint16LE(8) === 2 && page.includes("user/000"));
  const { loss } = await salvageDb(disk);
  assert.equal(loss!.opensAccess, false);
  assert.match(lossLines(loss!).join("\n"), /Users may be lost.* root is lost/);
  assert.equal(await isAuthOn(disk), true);
});

test("without any list of the buckets the keys are found, and the first line says that authentication is off", async () => {
  const disk = await withUsers();
  zeroPages(disk, having("authUsers"));
  const { loss, keyCount } = await salvageDb(disk);
  assert.equal(keyCount, 209);
  assert.equal(loss!.opensAccess, true);
  assert.match(lossLines(loss!)[0]!, /^AUTHENTICATION IS OFF/);
  assert.equal(await isAuthOn(disk), false);
});

test("after a salvage that has lost authentication, a member starts only once that is accepted", async () => {
  const disk = await withUsers();
  zeroPages(disk, having("authUsers"));
  await salvageDb(disk);
  const { hasLostAuth } = await readDatabaseFacts(machineOf(disk).platform, DB);
  assert.equal(hasLostAuth, true, "doctor can tell");
  await assert.rejects(startMember(machineOf(disk), OPTIONS), {
    code: "OPTIONS_INVALID",
    message: /--initial-root-password-file.*--accept-lost-auth/,
  });
  await stopMember(await startMember(machineOf(disk), { ...OPTIONS, acceptLostAuth: true }));
  await stopMember(await startMember(machineOf(disk), OPTIONS));
});

test("an old root whose pages were used again does not pass for a whole state, with or without the meta pages", async () => {
  // Its third newest root points to the keys of the second newest.
  const origin = await randomOrigin(14);
  const roots = [0, 1].map((id) => {
    const decoded = decodeMeta(origin.disk.readAll(DB).subarray(id * PAGE));
    assert.ok(decoded.kind === "meta");
    return decoded.meta.root;
  });
  for (const pages of [roots, [0, 1, ...roots]]) {
    const disk = origin.disk.copy();
    zeroPages(disk, (_, id) => pages.includes(id));
    const report = await salvageDb(disk);
    checkReport(report, origin.served, await serve(disk));
    assert.match(lossLines(report.loss!).join("\n"), /those of an earlier transaction/);
  }
});

test("a put that repeats one from before the log does not hide a lost deletion", async () => {
  // Its log deletes k73, and then repeats an old put of k82.
  const { disk, served } = await randomOrigin(36);
  await purgeLog(disk, 1);
  zeroPages(disk, (page) => page.readUint16LE(8) === 1);
  const report = await salvageDb(disk);
  checkReport(report, served, await serve(disk));
  assert.ok(keysWith(report, "stale").includes("k73"));
});

test("after random damage every key that differs is in the report", async () => {
  const outcomes = { cases: 0, lossless: 0, fromLog: 0, differences: 0 };
  await runCampaign(2, 12, outcomes);
  assert.ok(outcomes.lossless > 0 && outcomes.differences > 0, JSON.stringify(outcomes));
});

test("a member starts after a salvage whose replay up to the newest snapshot has changed nothing", async () => {
  const outcomes = { cases: 0, lossless: 0, fromLog: 0, differences: 0 };
  await runCampaign(798868260, 7, outcomes);
  assert.equal(outcomes.cases, 7);
});
