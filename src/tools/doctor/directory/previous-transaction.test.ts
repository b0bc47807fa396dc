/** A purged log, and a `db` whose newest transaction is damaged: the start and `--fix` give everything back, or change nothing. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../../sim/index.js";
import { equalBytes } from "../../../base/bytes.js";
import { CodedError } from "../../../base/errors.js";
import {
  contentOf,
  DATA_DIR,
  machineOf,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
} from "../../../server/member/testing/fixture.js";
import { isEtcdStuck, judge } from "../../../recovery/verdict/judge.js";
import { examine, fix, purge, segmentsOf } from "./testing/examine.js";
import { waysOut } from "./ways-out.js";

const DB = `${DATA_DIR}/member/snap/db`;
const PAGE = 4096;
/** Puts before the first image, and the images: one after each further put, with one commit between two of them. */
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
  return (made ??= (async (): Promise<Image[]> => {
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
  })());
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
    assert.deepEqual([found.verdict.kind, found.verdict.lost, found.verdict.fallsBack], ["repairable", null, true]);
    assert.deepEqual(waysOut(found.facts, found.verdict)[0]!.commands, [`walnut doctor ${DATA_DIR} --fix`]);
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
    disk.fail({ kinds: ["open"], pathEnd: `/${oldest}`, nth: 1, times: Infinity, code: "DISK_DENIED" });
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
      for (const id of reused.filter((_, i) => (subset >> i) % 2 === 1)) db.set(pageOf(next.db, id), id * PAGE);
      const disk = withDb(next, db);
      const { verdict } = await examine(disk);
      const outcome = await served(disk).catch((error: unknown) => (error instanceof CodedError ? error.code : error));
      assert.deepEqual(outcome, verdict.starts ? next.content : verdict.refusal!.code);
      if (!verdict.starts) assert.ok(equalBytes(disk.readAll(DB), db), "a refused start changes nothing");
      outcomes.add(verdict.kind);
    }
  }
  assert.ok(outcomes.has("lossy"));
});

for (const [page, text] of Object.entries({ leaf: "v".repeat(80), root: "consistent_index" }))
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

test("after a restore, writes that only loose pages have are a possible loss: they may be from the old cluster", async () => {
  const [before, last] = (await images()) as [Image, Image];
  const root = writtenPages(before, last).find((id) => Buffer.from(pageOf(last.db, id)).includes("consistent_index"))!;
  const { facts } = await examine(withDb(before, zeroed(last.db, root)));
  assert.ok(facts.log.state === "ok");
  const { lost } = judge({ ...facts, log: { ...facts.log, salvage: { ...facts.log.salvage, restoredAt: 1 } } });
  assert.equal(lost!.entries, null);
  assert.match(lost!.reason, /unless those pages are from before the restore/);
});

test("a lost root and a torn large value are no sign that the log has lost an entry", async () => {
  const running = await startMember(machineOf((await images())[0]!.disk.copy()));
  await timePassesUntil(running, running.member.writes.put(putRequest("first", "1")));
  await running.clock.run(200);
  const before = Buffer.from(running.disk.readAll(DB));
  await timePassesUntil(running, running.member.writes.put(putRequest("large", "x".repeat(3 * PAGE))));
  await running.clock.run(200);
  const [disk, content] = [running.disk.copy(), await contentOf(running.member)];
  await stopMember(running);
  const db = Buffer.from(disk.readAll(DB));
  const written = [...Array(64).keys()].filter((id) => !equalBytes(pageOf(before, id), pageOf(db, id)));
  const pageWith = (text: string): number => written.findLast((id) => Buffer.from(pageOf(db, id)).includes(text))!;
  // The last overflow page has the checksum. Without it, the leaf looks whole, as one of etcd does.
  const [root, overflow] = [pageWith("consistent_index"), pageWith("x".repeat(16))];
  disk.writeAll(DB, zeroed(zeroed(disk.readAll(DB), root), overflow));
  assert.equal((await examine(disk)).verdict.fallsBack, true);
  assert.deepEqual(await served(disk), content);
});

test("if the log is cut off, too, the start refuses, and the loss is stated as possible", async () => {
  const [before, last] = (await images()) as [Image, Image];
  const root = writtenPages(before, last).find((id) => Buffer.from(pageOf(last.db, id)).includes("consistent_index"))!;
  const disk = withDb(last, zeroed(last.db, root));
  const path = (await segmentsOf(disk)).at(-1)!;
  const bytes = disk.readAll(path);
  disk.writeAll(path, bytes.slice(0, Buffer.from(bytes).lastIndexOf("v".repeat(80))));
  const { verdict } = await examine(disk);
  assert.deepEqual([verdict.starts, verdict.kind, verdict.recovery?.from], [false, "lossy", "previous"]);
  await assert.rejects(startMember(machineOf(disk)), { code: verdict.refusal!.code });
});
