/** The two salvages of a `db` whose sum is wrong, and whose log is purged. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../../../sim/disk.ts";
import type { Basis } from "../../../../recovery/salvage/report.ts";
import { purgeLog } from "../../../../recovery/salvage/test-support/campaign.ts";
import { judge } from "../../../../recovery/verdict/judge.ts";
import { installSalvage } from "../../../../recovery/repair/install-salvage.ts";
import { withSalvageFacts } from "../../../../recovery/verdict/salvage/read-salvage.ts";
import {
  bytesOf,
  DATA_DIR,
  deleteRequest,
  machineOf,
  putRequest,
  rangeRequest,
  startMember,
  stopMember,
  timePassesUntil,
} from "../../../../server/member/test-support/fixture.ts";
import { sealPage } from "../../../../storage/bolt/format/format.ts";
import { changeSum } from "../../../../storage/bolt/test-support/change-sum.ts";
import { layoutOf } from "../../../../storage/data-directory/layout.ts";
import { examine, segmentsOf } from "../test-support/examine.ts";
import { waysOut } from "../ways-out.ts";

const { dbPath } = layoutOf(DATA_DIR);
const PAGE = 4096;
const PUTS = 400;
/** The first ones, which fill whole leaves. */
const DELETED = 36;
const KEYS = PUTS - DELETED;

/** A stopped member whose free pages have keys that were deleted and compacted. */
async function afterDeletion(): Promise<{ disk: SimDisk; db: Buffer }> {
  const running = await startMember(machineOf(new SimDisk()));
  const { writes } = running.member;
  for (let i = 0; i < PUTS; i++) {
    await timePassesUntil(
      running,
      writes.put(putRequest(`${i < DELETED ? "old" : "key"}-${i}`, `${i}`.padEnd(900))),
    );
  }
  await running.clock.run(1000);
  const deletion = deleteRequest("old-", { rangeEnd: bytesOf("old.") });
  await timePassesUntil(running, writes.deleteRange(deletion));
  const { header } = await timePassesUntil(
    running,
    writes.put(putRequest(`key-${PUTS - 1}`, "new")),
  );
  await timePassesUntil(running, writes.compact({ revision: header!.revision, physical: true }));
  // Entries that change nothing, so that the deletion leaves the log while the free pages stay as
  // they are.
  for (let i = 0; i < 50; i++) {
    await timePassesUntil(running, writes.deleteRange(deleteRequest("none".repeat(100))));
  }
  await stopMember(running);
  await purgeLog(running.disk, 1);
  const db = Buffer.from(running.disk.readAll(dbPath).subarray(0, 256 * PAGE));
  // The free pages with the tombstones are used again before those with the puts.
  for (let at = 0; at < db.length; at += PAGE) {
    if (/t\n.old-/.test(db.toString("latin1", at, at + PAGE))) db.fill(0, at, at + PAGE);
  }
  return { disk: running.disk, db };
}

/** The first two ways out, and the number of keys that a member serves after the first. */
async function salvage(
  damaged: SimDisk,
  basis?: Basis,
): Promise<{ ways: string[]; served: number }> {
  const machine = machineOf(damaged.copy());
  const { platform, disk } = machine;
  const facts = await timePassesUntil(
    machine,
    withSalvageFacts(platform, (await examine(disk)).facts, { basis }),
  );
  const ways = waysOut(facts, judge(facts))
    .filter(({ needs, title }) => needs === undefined && title.startsWith("Salvage"))
    .map(
      ({ action, title, commands }) =>
        `${action} ${/\d+ keys/.exec(title)![0]} ${commands[0]!.split(" ").at(-1)}`,
    );
  await timePassesUntil(machine, installSalvage(platform, facts));
  const running = await startMember(machineOf(disk));
  const all = rangeRequest("\0", { rangeEnd: bytesOf("\0") });
  const { kvs } = await timePassesUntil(running, running.member.reads.range(all));
  await stopMember(running);
  return { ways, served: kvs.length };
}

test("the tree comes first, so that deleted keys stay deleted", async () => {
  const { disk, db } = await afterDeletion();
  disk.writeAll(dbPath, changeSum(db, "wrong"));
  const { served } = await salvage(disk, "pages");
  assert.ok(served > KEYS, "the free pages have deleted keys");
  assert.deepEqual(await salvage(disk), {
    ways: [`fix ${KEYS} keys --keep-db`, `all-pages ${served} keys --all-pages`],
    served: KEYS,
  });
});

test("the log supplies the newest keys, which an old last leaf lacks", async () => {
  const { disk } = await afterDeletion();
  const running = await startMember(machineOf(disk));
  const { writes } = running.member;
  const added = ["first", "second", "third", "newest"];
  let earlier = Buffer.alloc(0);
  for (const key of added) {
    earlier = Buffer.from(disk.readAll(dbPath).subarray(0, 256 * PAGE));
    await timePassesUntil(running, writes.put(putRequest(key, "v")));
    await running.clock.run(1000);
  }
  // One more commit, so that the previous transaction has the same leaf, and a start cannot return
  // to it.
  await timePassesUntil(running, writes.deleteRange(deleteRequest("none")));
  await stopMember(running);
  const db = Buffer.from(disk.readAll(dbPath).subarray(0, 256 * PAGE));
  const [oldId, id] = [
    Math.floor(earlier.indexOf("third") / PAGE),
    Math.floor(db.indexOf("newest") / PAGE),
  ];
  const leaf = db.subarray(id * PAGE, (id + 1) * PAGE);
  earlier.copy(leaf, 0, oldId * PAGE);
  leaf.writeBigUInt64LE(BigInt(id));
  sealPage(leaf, id);
  disk.writeAll(dbPath, db);
  const { ways, served } = await salvage(disk);
  assert.deepEqual(
    [ways[0], served],
    [`fix ${KEYS + added.length} keys --keep-db`, KEYS + added.length],
  );
});

test("all pages come first if an old leaf in the place of a branch hides most keys", async () => {
  const { disk, db } = await afterDeletion();
  const pages = Array.from({ length: db.length / PAGE }, (_, id) =>
    db.subarray(id * PAGE, (id + 1) * PAGE),
  );
  const leaf = pages.find((page) => page.includes("key-50") && page.readUInt32LE(12) === 0)!;
  for (const [id, page] of pages.entries()) {
    const isBranch = id > 1 && page.readBigUInt64LE() === BigInt(id) && page[8] === 1;
    if (!isBranch) continue;
    leaf.copy(page);
    page.writeBigUInt64LE(BigInt(id));
    sealPage(page, id);
  }
  disk.writeAll(dbPath, db);
  const kept = await salvage(disk, "tree");
  const { ways, served } = await salvage(disk);
  assert.ok(kept.served < 10 && served >= KEYS, `${kept.served} and ${served} keys`);
  assert.deepEqual(ways, [
    `fix ${served} keys --all-pages`,
    `keep-db ${kept.served} keys --keep-db`,
  ]);
});

test("a tree from before the purged log is not offered", async () => {
  const { disk, db } = await afterDeletion();
  const running = await startMember(machineOf(disk));
  for (let i = 0; i < 200; i++) {
    await timePassesUntil(running, running.member.writes.put(putRequest("key-50", "v".repeat(80))));
  }
  await stopMember(running);
  for (const segment of (await segmentsOf(disk)).slice(0, -3)) await disk.removeFile(segment);
  disk.writeAll(dbPath, changeSum(db, "wrong"));
  const machine = machineOf(disk);
  const facts = await timePassesUntil(
    machine,
    withSalvageFacts(machine.platform, (await examine(disk)).facts),
  );
  const { report, other } = facts.salvage!;
  assert.deepEqual(
    [report.basis, other, report.index],
    [undefined, undefined, facts.start!.log.lastIndex],
  );
});
