/**
 * A purged log, and a `db` whose newest transaction is damaged: the start and `--fix` give
 * everything back, or change nothing.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { SimDisk } from "../../../../sim/disk.ts";
import { equalBytes } from "../../../base/binary/bytes.ts";
import { CodedError } from "../../../base/errors.ts";
import {
  contentOf,
  DATA_DIR,
  machineOf,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
} from "../../../server/member/test-support/fixture.ts";
import { recover } from "../../../recovery/replay/recover.ts";
import { judge } from "../../../recovery/verdict/judge.ts";
import { isEtcdStuck } from "../../../recovery/verdict/rules/choose-recovery.ts";
import { withSalvageFacts } from "../../../recovery/verdict/salvage/read-salvage.ts";
import { findUnchecked, mayHideLoss } from "../../../recovery/verdict/unchecked.ts";
import { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { utf8FromText } from "../../../base/binary/text.ts";
import { openBolt } from "../../../storage/bolt/open.ts";
import { revisionBytes } from "../../../storage/mvcc/revisions/revision.ts";
import { sealPage } from "../../../storage/bolt/format/format.ts";
import { examine, fix, purge, segmentsOf } from "./test-support/examine.ts";
import { waysOut } from "./ways-out.ts";

const DB = `${DATA_DIR}/member/snap/db`;
const PAGE = 4096;
/**
 * Puts before the first image, and the images: one after each further put, with one commit between
 * two of them.
 */
const PUTS = 45;
const IMAGES = 14;

interface Image {
  readonly disk: SimDisk;
  readonly db: Uint8Array;
  readonly content: ReadonlyMap<string, unknown>;
}

let made: Promise<Image[]> | undefined;

/** The files of a running member, as a power loss leaves them. */
function images(): Promise<Image[]> {
  made ??= makeImages();
  return made;
}

async function makeImages(): Promise<Image[]> {
  const running = await startMember(machineOf(new SimDisk()));
  const found: Image[] = [];
  for (let i = 0; i < PUTS + IMAGES; i++) {
    await timePassesUntil(running, running.member.writes.put(putRequest(`k${i}`, "v".repeat(80))));
    if (i < PUTS - 1) continue;
    await running.clock.run(200);
    const disk = running.disk.copy();
    await purge(disk);
    // Without the zeros to which the file was grown in advance.
    const whole = disk.readAll(DB);
    const db = whole.slice(0, 64 * PAGE);
    found.push({ disk, db, content: await contentOf(running.member) });
  }
  await stopMember(running);
  return found;
}

const pageOf = (db: Uint8Array, id: number): Uint8Array => db.subarray(id * PAGE, (id + 1) * PAGE);

/** The pages, other than meta pages, that a commit has written. */
function writtenPages(before: Image, after: Image): number[] {
  const ids = Array.from({ length: after.db.length / PAGE - 2 }, (_, i) => i + 2);
  return ids.filter((id) => !equalBytes(pageOf(before.db, id), pageOf(after.db, id)));
}

function withDb({ disk }: Image, db: Uint8Array): SimDisk {
  const copy = disk.copy();
  copy.writeAll(DB, db);
  return copy;
}

function zeroed(db: Uint8Array, id: number): Uint8Array {
  return db.slice().fill(0, id * PAGE, (id + 1) * PAGE);
}

async function served(disk: SimDisk): Promise<ReadonlyMap<string, unknown>> {
  const running = await startMember(machineOf(disk));
  const content = await contentOf(running.member);
  await timePassesUntil(running, running.member.writes.put(putRequest("after", "1")));
  await stopMember(running);
  return content;
}

test("whichever page of the last transaction is zeroed, a start and --fix each give everything back", async () => {
  const [before, last] = (await images()) as [Image, Image];
  const pages = writtenPages(before, last);
  assert.ok(pages.length >= 2);
  for (const id of pages) {
    const disk = withDb(last, zeroed(last.db, id));
    const found = await examine(disk);
    assert.deepEqual(
      [found.verdict.kind, found.verdict.lost, found.verdict.fallsBack],
      ["repairable", null, true],
    );
    assert.deepEqual(waysOut(found.facts, found.verdict)[0]!.commands, [
      `walnut doctor ${DATA_DIR} --fix`,
    ]);
    const started = disk.copy();
    assert.deepEqual(await served(started), last.content);
    assert.equal((await examine(started)).verdict.kind, "healthy");
    assert.equal((await fix(disk, found)).verdict.kind, "healthy");
    assert.deepEqual(await served(disk), last.content);
  }
});

test("an old snapshot file that the user may not read stops doctor no more than a start", async () => {
  const [before, last] = (await images()) as [Image, Image];
  const oldest = (await examine(last.disk.copy())).facts.snapshots[0]!.name;
  const denied = (id: number): SimDisk => {
    const disk = withDb(last, zeroed(last.db, id));
    disk.fail({
      kinds: ["open"],
      pathEnd: `/${oldest}`,
      nth: 1,
      times: Infinity,
      code: "DISK_DENIED",
    });
    return disk;
  };
  for (const id of writtenPages(before, last)) {
    assert.deepEqual(await served(denied(id)), last.content);
    const disk = denied(id);
    const found = await examine(disk);
    assert.deepEqual(
      [found.verdict.kind, found.facts.snapshots[0]!.state],
      ["repairable", "not readable by this user"],
    );
    assert.equal((await fix(disk, found)).verdict.kind, "healthy");
    assert.deepEqual(await served(disk), last.content);
  }
});

test("where the damaged transaction is that of a snapshot, --fix leaves a log on which etcd starts, too", async () => {
  const all = await images();
  for (const [i, last] of all.slice(1).entries()) {
    const disk = withDb(last, zeroed(last.db, writtenPages(all[i]!, last)[0]!));
    const found = await examine(disk);
    if (!isEtcdStuck(found.facts)) continue;
    const after = await fix(disk, found);
    assert.deepEqual([after.verdict.kind, isEtcdStuck(after.facts)], ["healthy", false]);
    assert.deepEqual(await served(disk), last.content);
    return;
  }
  assert.fail("no image follows a snapshot");
});

test("an older state whose pages an interrupted commit has reused is never served", async () => {
  const [before, last, next] = (await images()) as [Image, Image, Image];
  const reused = writtenPages(last, next);
  const outcomes = new Set<string>();
  for (const damaged of writtenPages(before, last)) {
    for (let subset = 1; subset < 2 ** reused.length; subset++) {
      const db = zeroed(last.db, damaged);
      for (const id of reused.filter((_, i) => (subset >> i) % 2 === 1)) {
        db.set(pageOf(next.db, id), id * PAGE);
      }
      const disk = withDb(next, db);
      const { verdict } = await examine(disk);
      const outcome = await served(disk).catch((error: unknown) =>
        error instanceof CodedError ? error.code : error,
      );
      assert.deepEqual(outcome, verdict.starts ? next.content : verdict.refusal!.code);
      if (!verdict.starts) {
        assert.ok(equalBytes(disk.readAll(DB), db), "a refused start changes nothing");
      }
      outcomes.add(verdict.kind);
    }
  }
  assert.ok(outcomes.has("lossy"));
});

for (const [page, text] of Object.entries({ leaf: "v".repeat(80), root: "consistent_index" })) {
  test(`if the last transaction has lost its ${page} and the log its entry, the start refuses, and doctor names the entry`, async () => {
    const [before, last] = (await images()) as [Image, Image];
    const db = zeroed(
      last.db,
      writtenPages(before, last).find((id) => Buffer.from(pageOf(last.db, id)).includes(text))!,
    );
    const disk = withDb(before, db);
    const { facts, verdict } = await examine(disk);
    const index = facts.start!.log.lastIndex + 1;
    assert.deepEqual([verdict.starts, verdict.lost?.entries], [false, { low: index, high: index }]);
    await assert.rejects(startMember(machineOf(disk)), { code: verdict.refusal!.code });
    assert.ok(equalBytes(disk.readAll(DB), db));
    assert.deepEqual((await fix(disk, { facts, verdict })).done, []);
  });
}

test("after a restore, writes that only loose pages have are a possible loss: they may be from the old cluster", async () => {
  const [before, last] = (await images()) as [Image, Image];
  const root = writtenPages(before, last).find((id) =>
    Buffer.from(pageOf(last.db, id)).includes("consistent_index"),
  )!;
  const { facts } = await examine(withDb(before, zeroed(last.db, root)));
  assert.ok(facts.log.state === "ok");
  const { lost } = judge({
    ...facts,
    log: { ...facts.log, fullHistory: { ...facts.log.fullHistory, restoredAt: 1 } },
  });
  assert.equal(lost!.entries, null);
  assert.match(lost!.reason, /unless those pages are from before the restore/);
});

test("a lost root and a torn large value are no sign that the log has lost an entry", async () => {
  const running = await startMember(machineOf((await images())[0]!.disk.copy()));
  await timePassesUntil(running, running.member.writes.put(putRequest("first", "1")));
  await running.clock.run(200);
  const before = Buffer.from(running.disk.readAll(DB));
  await timePassesUntil(
    running,
    running.member.writes.put(putRequest("large", "x".repeat(3 * PAGE))),
  );
  await running.clock.run(200);
  const [disk, content] = [running.disk.copy(), await contentOf(running.member)];
  await stopMember(running);
  const db = Buffer.from(disk.readAll(DB));
  const written = [...Array(64).keys()].filter(
    (id) => !equalBytes(pageOf(before, id), pageOf(db, id)),
  );
  const pageWith = (text: string): number =>
    written.findLast((id) => Buffer.from(pageOf(db, id)).includes(text))!;
  const [root, overflow] = [pageWith("consistent_index"), pageWith("x".repeat(16))];
  disk.writeAll(DB, zeroed(zeroed(disk.readAll(DB), root), overflow));
  assert.equal((await examine(disk)).verdict.fallsBack, true);
  assert.deepEqual(await served(disk), content);
});

test("if the log is cut off, too, the start refuses, and the loss is stated as possible", async () => {
  const [before, last] = (await images()) as [Image, Image];
  const root = writtenPages(before, last).find((id) =>
    Buffer.from(pageOf(last.db, id)).includes("consistent_index"),
  )!;
  const disk = withDb(last, zeroed(last.db, root));
  const path = (await segmentsOf(disk)).at(-1)!;
  const bytes = disk.readAll(path);
  disk.writeAll(path, bytes.slice(0, Buffer.from(bytes).lastIndexOf("v".repeat(80))));
  const { verdict } = await examine(disk);
  assert.deepEqual(
    [verdict.starts, verdict.kind, verdict.recovery?.from],
    [false, "lossy", "previous"],
  );
  await assert.rejects(startMember(machineOf(disk)), { code: verdict.refusal!.code });
});

/** The file after a commit, in which one page still has the bytes from before it. */
function withOlderPage(before: Image, last: Image, id: number): Uint8Array {
  const db = last.db.slice();
  db.set(pageOf(before.db, id), id * PAGE);
  return db;
}

test("whichever page of the last transaction keeps its older bytes, a start and --fix each give everything back", async () => {
  const all = await images();
  const verdicts = new Set<string>();
  for (const [i, last] of all.slice(1, 8).entries()) {
    for (const id of writtenPages(all[i]!, last)) {
      const disk = withDb(last, withOlderPage(all[i]!, last, id));
      const found = await examine(disk);
      assert.deepEqual([found.verdict.starts, found.verdict.lost], [true, null]);
      assert.deepEqual(await served(disk.copy()), last.content);
      if (found.facts.db.state === "damaged") await fix(disk, found);
      assert.deepEqual(await served(disk), last.content);
      verdicts.add(
        `${found.verdict.kind} ${found.facts.db.state === "damaged" ? found.facts.db.refusal.code : ""}`,
      );
    }
  }
  assert.ok(verdicts.has("repairable BOLT_PAGE_SUM"), [...verdicts].join());
});

test("an intact db is proven by its sum, and its verdict lists what no file shows", async () => {
  for (const { disk } of await images()) {
    const { facts, verdict } = await examine(disk.copy());
    assert.equal(verdict.kind, "healthy");
    assert.deepEqual(
      findUnchecked(facts, verdict).map(({ check }) => check),
      ["log-end"],
    );
  }
});

test("a repair that --fix calls lossless applies no entry twice, whatever an interrupted commit has reused", async () => {
  const all = await images();
  let lossless = 0;
  for (let first = 0; first < 4; first++) {
    const [before, last, next] = all.slice(first) as [Image, Image, Image];
    for (const damaged of writtenPages(before, last)) {
      for (const reused of writtenPages(last, next)) {
        const db = zeroed(last.db, damaged);
        db.set(pageOf(next.db, reused), reused * PAGE);
        const disk = withDb(next, db);
        const machine = machineOf(disk);
        const facts = await timePassesUntil(
          machine,
          withSalvageFacts(machine.platform, (await examine(disk)).facts),
        );
        const verdict = judge(facts);
        if (verdict.lost !== null) continue;
        await fix(disk, { facts, verdict });
        assert.deepEqual(await served(disk), next.content);
        lossless++;
      }
    }
  }
  assert.ok(lossless > 0);
});

test("a leaf of keys in the place of the root page is damage, and not an empty db", async () => {
  const [before, last] = (await images()) as [Image, Image];
  const pageWith = (text: string): number =>
    writtenPages(before, last).find((id) => Buffer.from(pageOf(last.db, id)).includes(text))!;
  const root = pageWith("consistent_index");
  const leaf = Buffer.from(pageOf(last.db, pageWith("v".repeat(80))));
  leaf.writeBigUInt64LE(BigInt(root));
  sealPage(leaf, root);
  const db = last.db.slice();
  db.set(leaf, root * PAGE);
  const disk = withDb(last, db);
  const { verdict } = await examine(disk);
  assert.deepEqual([verdict.kind, verdict.lost], ["repairable", null]);
  assert.deepEqual(await served(disk), last.content);
});

test("a large value whose last page reads as zeros is not served", async () => {
  const running = await startMember(machineOf(new SimDisk()));
  for (const [key, value] of [
    ["large", `${"x".repeat(3 * PAGE)}its end`],
    ...Array.from({ length: 9 }, (_, i) => [`k${i}`, "v".repeat(PAGE)]),
  ]) {
    await timePassesUntil(running, running.member.writes.put(putRequest(key!, value!)));
  }
  await timePassesUntil(running, running.member.maintenance.defragment());
  await stopMember(running);
  const { disk } = running;
  const db = Buffer.from(disk.readAll(DB));
  const leaf = Math.floor(db.indexOf("x".repeat(16)) / PAGE);
  disk.writeAll(DB, zeroed(disk.readAll(DB), leaf + db.readUInt32LE(leaf * PAGE + 12)));
  assert.equal((await examine(disk)).verdict.refusal?.code, "BOLT_CHECKSUM");
  await assert.rejects(startMember(machineOf(disk)), { code: "BOLT_CHECKSUM" });
});

test("a list of free pages does not prove that db has the last write", async () => {
  const running = await startMember(machineOf(new SimDisk()));
  await timePassesUntil(running, running.member.writes.put(putRequest("first", "1")));
  await timePassesUntil(running, running.member.maintenance.defragment());
  const defragmented = running.disk.readAll(DB).slice();
  await timePassesUntil(running, running.member.writes.put(putRequest("last", "acknowledged")));
  const disk = running.disk.copy();
  await stopMember(running);
  disk.writeAll(DB, defragmented);
  const path = (await segmentsOf(disk)).at(-1)!;
  const bytes = disk.readAll(path).slice();
  const at = Buffer.from(bytes).lastIndexOf("acknowledged");
  disk.writeAll(path, bytes.slice(0, at));
  assert.equal((await examine(disk)).verdict.kind, "lossy");
});

test("doctor, recover and a start agree on a log whose last write is torn, and nobody says that nothing is lost", async () => {
  const [before, after] = await images();
  const disk = withDb(after!, before!.db);
  const segment = (await segmentsOf(disk)).at(-1)!;
  const log = disk.readAll(segment);
  // Of the last write, only the length of its record has reached the disk.
  const key = Buffer.from(log).lastIndexOf(`k${PUTS}`);
  let record = 0;
  const sizeAt = (at: number): number => 8 + Math.ceil(Buffer.from(log).readUInt32LE(at) / 8) * 8;
  while (record + sizeAt(record) <= key) record += sizeAt(record);
  disk.writeAll(segment, log.fill(0, record + 8));

  const { facts, verdict } = await examine(disk.copy());
  assert.equal(verdict.kind, "repairable");
  assert.ok(mayHideLoss(facts, verdict));

  const machine = machineOf(disk.copy());
  const sources = {
    snapDir: `${DATA_DIR}/member/snap`,
    walDir: `${DATA_DIR}/member/wal`,
    isOfMember: true,
  };
  const recovering = recover(
    { ...machine.platform, sha256: () => createHash("sha256") },
    { ...sources, to: undefined, output: `${DATA_DIR}/recovered.db` },
  );
  const { index, damagedEnd } = await timePassesUntil(machine, recovering);
  assert.deepEqual(
    [index, damagedEnd],
    [facts.start!.log.lastIndex, facts.start!.log.damagedTail!.summary],
  );
  assert.deepEqual(await served(disk), before!.content);
});

test("a right sum that was never adopted outranks a gap in the revisions", async () => {
  const first = await startMember(machineOf(new SimDisk()));
  for (const key of ["a", "b", "c"]) {
    await timePassesUntil(first, first.member.writes.put(putRequest(key, "v")));
  }
  await stopMember(first);
  await stopMember(await startMember(machineOf(first.disk)));
  const machine = machineOf(first.disk);
  const database = await timePassesUntil(machine, openBolt(machine.platform, DB));
  const write = database.beginWrite();
  write.bucket(utf8FromText("key"))!.delete(revisionBytes(3, 0));
  await timePassesUntil(machine, write.commit());
  await timePassesUntil(machine, database.close());

  const { facts, verdict } = await examine(first.disk.copy());
  assert.equal(verdict.kind, "healthy");
  assert.deepEqual(facts.signs, []);
  assert.deepEqual([...(await served(first.disk)).keys()], ["a", "c"]);
});

test("a db that a tool has changed without the log is healthy, and keeps that change", async () => {
  const first = await startMember(machineOf(new SimDisk()));
  for (const key of ["a", "b"]) {
    await timePassesUntil(first, first.member.writes.put(putRequest(key, "v")));
  }
  await stopMember(first);
  // A tool has written a key without an entry, and Walnut has committed since, as in a
  // defragmentation.
  const machine = machineOf(first.disk);
  const database = await timePassesUntil(machine, openBolt(machine.platform, DB));
  const pair = {
    key: utf8FromText("c"),
    value: utf8FromText("v"),
    createRevision: 4,
    modRevision: 4,
    version: 1,
  };
  for (let commit = 0; commit < 2; commit++) {
    const write = database.beginWrite();
    write
      .bucket(utf8FromText("key"))!
      .put(revisionBytes(4, 0), KeyValue.encode(KeyValue.fromPartial(pair)).finish());
    await timePassesUntil(machine, write.commit());
  }
  await timePassesUntil(machine, database.close());

  assert.equal((await examine(first.disk.copy())).verdict.kind, "healthy");
  assert.deepEqual([...(await served(first.disk)).keys()], ["a", "b", "c"]);
});

test("no start goes back to the copy of a defragmentation, whose keys are ahead of its index", async () => {
  const running = await startMember(machineOf(new SimDisk()));
  const put = (key: string) => running.member.writes.put(putRequest(key, "v".repeat(2_000)));
  for (let i = 0; i < 40; i++) await timePassesUntil(running, put(`k${i}`));
  let isDone = false;
  const defragmented = running.member.maintenance.defragment().finally(() => {
    isDone = true;
  });
  const isRunning = (): boolean => !isDone;
  while (isRunning()) await timePassesUntil(running, put("meanwhile"));
  await defragmented;
  const disk = running.disk.copy();
  const content = await contentOf(running.member);
  await stopMember(running);

  const db = Buffer.from(disk.readAll(DB));
  const [newest] = [0, PAGE].sort((a, b) => db.readUInt32LE(b + 64) - db.readUInt32LE(a + 64));
  assert.ok(db.readUInt32LE(newest! + 64) > 2, "neither meta page is that of the copy");
  const [root, freeList] = [db.readInt32LE(newest! + 32), db.readInt32LE(newest! + 48)];
  disk.writeAll(DB, zeroed(disk.readAll(DB), freeList > 0 ? freeList : root));
  assert.deepEqual(await served(disk), content);
});
