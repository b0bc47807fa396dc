import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../../../sim/clock.ts";
import { SimDisk } from "../../../../sim/disk.ts";
import { silentLog } from "../../../base/platform/log.ts";
import { SeededRandom } from "../../../base/test-support/seeded-random.ts";
import { checkFile } from "../check/check.ts";
import { parseFreeListPage } from "./free-list-page.ts";
import { decodeMeta, encodeMeta, readSeal, SEAL_BYTES, type Meta } from "./format.ts";
import { FreeList } from "../commit/free-list.ts";
import { compactBolt } from "../compact/compact.ts";
import type { BoltDatabase } from "../database.ts";
import { checkBolt } from "../check/offline.ts";
import { type BoltOptions, openBolt } from "../open.ts";
import { bytesOf, ModelBucket } from "../test-support/model-bucket.ts";
import { work } from "../test-support/random-work.ts";
import { sumUsedPages } from "../check/used-pages-sum.ts";
import { fetchWholePage } from "../cache/whole-page.ts";

const PATH = "/data/db";
const COPY = "/data/copy";
const PAGE = 1024;
const NAME = bytesOf("key");
const SEEDS = process.env["WALNUT_CASES"] === "all" ? 1_000 : 8;
const COMMITS_PER_SEED = 100;

async function machine() {
  const d = { disk: new SimDisk(), clock: new SimClock(), log: silentLog };
  await d.disk.makeFolder("/data");
  const open = (options: BoltOptions = {}, path = PATH) =>
    openBolt(d, path, { pageSize: PAGE, ...options });
  /** Lets `change` alter the bytes of the closed file, and returns them. */
  const edit = async (change: (bytes: Uint8Array) => void = () => undefined) => {
    const file = await d.disk.open(PATH, "write");
    const bytes = new Uint8Array(await file.size());
    await file.read(bytes, 0);
    change(bytes);
    await file.write([bytes], 0);
    await file.close();
    return bytes;
  };
  const storedSum = async (path = PATH) => {
    const db = await open({ readOnly: true, loadFreeList: false }, path);
    const { treeSum } = db.beginRead().state.meta;
    await db.close();
    return treeSum;
  };
  return { d, open, edit, storedSum };
}
type Machine = Awaited<ReturnType<typeof machine>>;

/** Both ways of adding up the pages must find the sum that the commit has computed. */
async function assertSum({ d }: Machine, meta: Meta, where: string) {
  const file = await d.disk.open(PATH, "read");
  const source = { file, path: PATH, clock: d.clock, meta };
  assert.notEqual(meta.treeSum, undefined, where);
  assert.equal((await checkFile(source)).sum, meta.treeSum!.value, where);
  if (meta.freeList !== undefined) {
    const location = {
      path: PATH,
      pageSize: PAGE,
      id: meta.freeList,
      offset: meta.freeList * PAGE,
    };
    const { set, pageCount } = parseFreeListPage(
      await fetchWholePage(file, location, meta.highWater),
      location,
      meta.highWater,
    );
    assert.equal(
      await sumUsedPages(source, new FreeList(set), pageCount),
      meta.treeSum!.value,
      where,
    );
  }
  await file.close();
}

/** Removes the sum, and with `seals` the checksums of all pages, as if bbolt had written the file. */
function erase(bytes: Uint8Array, { seals }: { seals: boolean }) {
  for (const id of [0, 1]) {
    const page = bytes.subarray(id * PAGE, (id + 1) * PAGE);
    const { meta } = decodeMeta(page) as { meta: Meta };
    encodeMeta(page.fill(0), id, {
      ...meta,
      treeSum: undefined,
      isAllSealed: meta.isAllSealed === true && !seals,
    });
  }
  if (!seals) return;
  for (let id = 2; id < bytes.length / PAGE; id++) {
    const view = new DataView(bytes.buffer, id * PAGE);
    const end = (id + 1 + view.getUint32(12, true)) * PAGE;
    if (
      view.getUint32(0, true) === id &&
      readSeal(bytes.subarray(id * PAGE, end), id) === "whole"
    ) {
      bytes.fill(0, end - SEAL_BYTES, end);
    }
  }
}

test(`after each of ${SEEDS * COMMITS_PER_SEED} random commits, the pages add up to the stored sum`, async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const m = await machine();
    const chance = new SeededRandom(seed);
    const model = new ModelBucket();
    const shape = {
      keys: chance.pick([30, 600]),
      valueBytesMax: chance.pick([20, 300, 3_000, 30_000]),
      depth: 3,
    };
    const options = {
      cacheBytes: chance.pick([0, 1 << 20]),
      syncFreeList: false,
      pageSum: "check",
    } as const;
    let db = await m.open(options);
    for (let commits = 0; commits < COMMITS_PER_SEED;) {
      // The later commits of a burst free pages that are not encoded yet.
      const burst = Array.from({ length: chance.pick([1, 1, 2, 4]) }, () => {
        const write = db.beginWrite();
        work(write, model, chance, chance.pick([0, 1, 5, 40]), shape);
        return { durable: write.commit({ freeList: chance.below(3) === 0 }), read: db.beginRead() };
      });
      const isDefragmented = chance.below(15) === 0;
      if (isDefragmented) await compactBolt(burst.at(-1)!.read, m.d, COPY);
      await Promise.all(burst.map(({ durable }) => durable));
      for (const { read } of burst) {
        await assertSum(m, read.state.meta, `seed ${seed}, commit ${++commits}`);
      }
      for (const { read } of burst) read.end();
      if (!isDefragmented && chance.below(10) > 0) continue;
      await db.close();
      if (isDefragmented) await m.d.disk.rename(COPY, PATH);
      if (chance.below(2) === 0) {
        await m.edit((bytes) => erase(bytes, { seals: chance.below(2) === 0 }));
      }
      db = await m.open(options);
    }
    await db.close();
  }
});

async function put(db: BoltDatabase, value: number, freeList = false) {
  const write = db.beginWrite();
  write.createBucketIfNotExists(NAME).put(bytesOf("k"), new Uint8Array(500).fill(value));
  await write.commit({ freeList });
}

/** A file whose only leaf of keys has the well-formed bytes of an earlier commit. */
async function withLostWrite(freeList: boolean) {
  const m = await machine();
  const db = await m.open();
  const leafOf = () => {
    const read = db.beginRead();
    const { id } = read.bucket(NAME)!.rootPage() as unknown as { id: number };
    read.end();
    return id;
  };
  const earlier = new Map<number, Uint8Array>();
  for (let value = 1; ; value++) {
    await put(db, value, freeList);
    const id = leafOf();
    const old = earlier.get(id);
    if (old !== undefined) {
      await db.close();
      await m.edit((bytes) => bytes.set(old, id * PAGE));
      return m;
    }
    earlier.set(id, (await m.edit()).slice(id * PAGE, (id + 1) * PAGE));
  }
}

for (const freeList of [false, true]) {
  const kind = freeList ? "with a free list" : "without a free list";

  test(`${kind}, a page that has kept its older bytes fails the check and the opening`, async () => {
    const m = await withLostWrite(freeList);
    assert.deepEqual(
      (await checkBolt(m.d, PATH)).map(({ code }) => code),
      ["BOLT_PAGE_SUM"],
    );
    await assert.rejects(m.open({ pageSum: "check" }), { code: "BOLT_PAGE_SUM" });
  });

  test(`${kind}, a wrong sum can be replaced, and the new one is marked as adopted`, async () => {
    const m = await withLostWrite(freeList);
    assert.equal((await m.storedSum())?.isAdopted, false);
    const db = await m.open({ pageSum: "replace" });
    assert.equal(db.replacedSum?.code, "BOLT_PAGE_SUM");
    await db.makeDurable();
    await db.close();
    assert.deepEqual(await checkBolt(m.d, PATH), []);
    assert.equal((await m.storedSum())?.isAdopted, true);
  });
}

test("neither a defragmentation nor a commit that replaces the page hides a lost write", async () => {
  const m = await withLostWrite(true);
  const db = await m.open();
  const read = db.beginRead();
  const warnings: string[] = [];
  await compactBolt(
    read,
    { ...m.d, log: { ...silentLog, warn: (text) => warnings.push(text) } },
    COPY,
  );
  assert.match(warnings.join(), /lost a write.*walnut doctor/);
  await assert.rejects(m.open({ pageSum: "check" }, COPY), { code: "BOLT_PAGE_SUM" });
  read.end();
  await put(db, 0);
  assert.deepEqual(
    (await db.check()).map(({ code }) => code),
    ["BOLT_PAGE_SUM"],
  );
  await db.close();
});

test("a file without a sum adopts one when it is opened for writing, and its copies stay marked as adopted", async () => {
  const m = await withLostWrite(true);
  await m.edit((bytes) => erase(bytes, { seals: false }));
  await (await m.open({ readOnly: true, pageSum: "check" })).close();
  assert.equal(await m.storedSum(), undefined);
  const db = await m.open({ pageSum: "check" });
  await db.makeDurable();
  await compactBolt(db.beginRead(), m.d, COPY);
  await db.close();
  assert.deepEqual(
    [(await m.storedSum())?.isAdopted, (await m.storedSum(COPY))?.isAdopted],
    [true, true],
  );
});

test("a damaged sum counts as none, so that it proves nothing", async () => {
  const m = await machine();
  await (await m.open()).close();
  await m.edit((bytes) => {
    bytes[PAGE + 88]! ^= 1;
  });
  assert.equal(await m.storedSum(), undefined);
  assert.deepEqual(await checkBolt(m.d, PATH), []);
});
