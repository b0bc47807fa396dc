/** A salvage notices a log that ends too early, and a backup that the log does not continue. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../../sim/disk.ts";
import { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import {
  deleteRequest,
  machineOf,
  onDb,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  type RunningMember,
} from "../../../server/member/test-support/fixture.ts";
import { changeSum } from "../../../storage/bolt/test-support/change-sum.ts";
import { META_KEYS } from "../../../storage/mvcc/backend/meta-keys.ts";
import { BUCKETS } from "../../../storage/mvcc/backend/backend.ts";
import { revisionBytes } from "../../../storage/mvcc/revisions/revision.ts";
import { salvageHistory } from "../../../storage/wal/history/salvage-history.ts";
import { scanWal } from "../../../storage/wal/scan.ts";
import { compareBase } from "../../replay/check-base.ts";
import { salvageLines } from "../report-text.ts";
import { withSalvage } from "../salvage.ts";
import { PAGE, salvageDb } from "../test-support/campaign.ts";
import { DB, OPTIONS, serve, WAL } from "../test-support/origin.ts";

const BACKUP = "/backup.db";
const IN_ROOT = "members_removed";

/** Starts the member, and stops it after `work`. */
async function run(
  disk: SimDisk,
  work: (member: RunningMember["member"]) => Promise<unknown>,
): Promise<void> {
  const running = await startMember(machineOf(disk), OPTIONS);
  await timePassesUntil(running, work(running.member));
  await stopMember(running);
}

const putting =
  (prefix: string, count: number) =>
  async ({ writes }: RunningMember["member"]): Promise<void> => {
    for (let i = 0; i < count; i++) await writes.put(putRequest(`${prefix}/${i}`, "x".repeat(200)));
  };

function zeroPagesWith(disk: SimDisk, text: string): void {
  const db = Buffer.from(disk.readAll(DB));
  for (let at = 0; at < db.length; at += PAGE) {
    if (db.subarray(at, at + PAGE).includes(text)) db.fill(0, at, at + PAGE);
  }
  disk.writeAll(DB, db);
}

async function isAheadOfLog(disk: SimDisk): Promise<boolean> {
  const { platform } = machineOf(disk);
  const { history } = await salvageHistory(platform, WAL);
  return withSalvage(
    platform,
    { path: DB, log: { walDir: WAL, history } },
    ({ appliedIndexMin }) => appliedIndexMin > history.lastIndex,
  );
}

test("requests that changed nothing hide no write that the log has lost, and the report names the loss", async () => {
  const disk = new SimDisk();
  await run(disk, putting("old", 30));
  disk.writeAll(BACKUP, disk.readAll(DB).slice());
  await run(disk, ({ writes }) =>
    Promise.all(["a", "b"].map((key) => writes.deleteRange(deleteRequest(key)))),
  );
  const short = disk.copy();
  await run(disk, putting("late", 1));
  zeroPagesWith(disk, IN_ROOT);
  short.writeAll(DB, disk.readAll(DB));
  assert.deepEqual([await isAheadOfLog(disk), await isAheadOfLog(short)], [false, true]);
  assert.match(
    salvageLines(await salvageDb(short, { sources: [BACKUP] })).join(),
    /takes \/backup.db.*may be lost/,
  );
});

test("a backup with a wrong page checksum is a base for the log, and counts as a possible loss", async () => {
  const disk = new SimDisk();
  await run(disk, putting("old", 30));
  const backup = disk.readAll(DB).slice();
  await run(disk, putting("late", 1));
  zeroPagesWith(disk, IN_ROOT);
  const intact = disk.copy();
  intact.writeAll(BACKUP, backup.slice());
  assert.equal((await salvageDb(intact, { sources: [BACKUP] })).loss, null);
  disk.writeAll(BACKUP, changeSum(backup, "wrong"));
  const report = await salvageDb(disk, { sources: [BACKUP] });
  assert.match(salvageLines(report).join(), /takes \/backup.db.*BOLT_PAGE_SUM/);
  assert.equal(report.loss?.isUnbounded, true);
  assert.equal((await serve(disk)).keys.size, 31);
});

test("the entries after a damaged state record do not count as lost", async () => {
  const disk = new SimDisk();
  await run(disk, putting("old", 30));
  zeroPagesWith(disk, IN_ROOT);
  const states = [];
  for await (const record of scanWal(machineOf(disk).platform, WAL)) {
    if (record.kind === "state") states.push(record);
  }
  const { segment, offset } = states.at(-10)!;
  const bytes = disk.readAll(`${WAL}/${segment}`).slice();
  bytes[offset + 7 + bytes[offset]!]! ^= 1;
  disk.writeAll(`${WAL}/${segment}`, bytes);
  assert.equal(await isAheadOfLog(disk), false);
});

test("a backup right after a salvage that gave many keys one revision is a base for the log", async () => {
  const disk = new SimDisk();
  await run(disk, putting("old", 30));
  const index = await onDb(disk, (db) => {
    for (const sub of [0, 1]) {
      const keyValue = KeyValue.decode(db.get(BUCKETS.key, revisionBytes(30 + sub, 0))!);
      db.put(
        BUCKETS.key,
        revisionBytes(40, sub),
        KeyValue.encode({ ...keyValue, modRevision: 40 }).finish(),
      );
    }
    for (const mark of [META_KEYS.scheduledCompaction, META_KEYS.finishedCompaction]) {
      db.put(BUCKETS.meta, mark, revisionBytes(40, 0));
    }
    return Number(Buffer.from(db.get(BUCKETS.meta, META_KEYS.consistentIndex)!).readBigInt64BE());
  });
  assert.equal(await compareBase(machineOf(disk).platform, WAL, DB, index), "accepted");
});

/**
 * As after a restore: the backup has the first keys of `db`, and an index that the log has reached
 * only after 20 more puts.
 */
async function withMisplacedBackup(prepare: (member: RunningMember["member"]) => Promise<unknown>) {
  const disk = new SimDisk();
  await run(disk, putting("old", 30));
  await run(disk, prepare);
  const backup = disk.copy();
  await run(disk, putting("skipped", 20));
  const index = await onDb(disk, (db) => db.get(BUCKETS.meta, META_KEYS.consistentIndex)!.slice());
  const term = await onDb(disk, (db) => db.get(BUCKETS.meta, META_KEYS.term)!.slice());
  await onDb(backup, (db) => {
    db.put(BUCKETS.meta, META_KEYS.consistentIndex, index);
    db.put(BUCKETS.meta, META_KEYS.term, term);
  });
  disk.writeAll(BACKUP, backup.readAll(DB));
  // A lost page of leases is a loss that only a replay avoids.
  const first = Buffer.from("LEASES\0\0").readBigInt64BE();
  await run(disk, ({ leases }) =>
    Promise.all(
      Array.from({ length: 100 }, (_, i) =>
        leases.leaseGrant({ ID: first + BigInt(i), TTL: 1000 }),
      ),
    ),
  );
  zeroPagesWith(disk, "LEASES\0\x05");
  return { disk, consistentIndex: Number(Buffer.from(index).readBigInt64BE()) };
}

for (const revision of [10, 31]) {
  test(`a backup from before a restore, compacted at revision ${revision} of 31, is no base for the log`, async () => {
    const { disk, consistentIndex } = await withMisplacedBackup(({ writes }) =>
      writes.compact({ revision, physical: true }),
    );
    assert.equal(
      await compareBase(machineOf(disk).platform, WAL, BACKUP, consistentIndex),
      "lacks-writes",
    );
    assert.equal((await salvageDb(disk, { sources: [BACKUP] })).base, null);
    assert.equal((await serve(disk)).keys.size, 50);
  });
}

test("if the skipped writes may have been denied, the salvage fails when the replay ends below the revision of db", async () => {
  const user = { name: "alice", password: "", hashedPassword: "", options: { noPassword: true } };
  const { disk } = await withMisplacedBackup(({ auth }) => auth.call("authUserAdd", user));
  const before = disk.readAll(DB).slice();
  await assert.rejects(salvageDb(disk, { sources: [BACKUP] }), /only to revision 31, not to 51/);
  assert.deepEqual(disk.readAll(DB), before);
});
