import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { SimClock } from "../../../../sim/clock.ts";
import type { SimDisk } from "../../../../sim/disk.ts";
import { silentLog } from "../../../base/platform/log.ts";
import { compactBolt } from "./compact.ts";
import type { BoltDatabase } from "../database.ts";
import type { BoltDependencies } from "../database-inputs.ts";
import { openBolt } from "../open.ts";
import type { TreePage } from "../format/page.ts";
import { assertSame, bytesOf, ModelBucket } from "../test-support/model-bucket.ts";
import { SeededRandom } from "../../../base/test-support/seeded-random.ts";
import { work } from "../test-support/random-work.ts";
import { sumCheckingDisk } from "../test-support/walked-sum.ts";

const COPY = "/data/copy";
const NAME = bytesOf("key");

interface Source {
  readonly d: BoltDependencies & { readonly disk: SimDisk };
  readonly db: BoltDatabase;
}

/** Small pages and no cache, so that trees are deep and leaves are lent. */
async function openSource(t: TestContext): Promise<Source> {
  const d = { disk: sumCheckingDisk(), clock: new SimClock(), log: silentLog };
  await d.disk.makeFolder("/data");
  const db = await openBolt(d, "/data/db", { pageSize: 1024, cacheBytes: 0 });
  t.after(() => db.close());
  return { d, db };
}

async function put(db: BoltDatabase, key: string, valueBytes: number): Promise<void> {
  const write = db.beginWrite();
  write.createBucketIfNotExists(NAME).put(bytesOf(key), new Uint8Array(valueBytes));
  await write.commit();
}

async function withCopy(
  { d, db }: Source,
  use: (copy: BoltDatabase) => void | Promise<void>,
): Promise<void> {
  const read = db.beginRead();
  await compactBolt(read, d, COPY, { beside: true });
  read.end();
  const copy = await openBolt(d, COPY, { create: false });
  assert.deepEqual(await copy.check(), []);
  await use(copy);
  assert.deepEqual(await copy.check(), []);
  await copy.close();
  await d.disk.removeFile(COPY);
}

test("copies of random trees have the same contents, and can be changed", async (t) => {
  for (const [seed, valueBytesMax] of [0, 20, 300, 2_000, 100_000].entries()) {
    const source = await openSource(t);
    const model = new ModelBucket();
    const chance = new SeededRandom(seed + 1);
    const change = async (db: BoltDatabase): Promise<void> => {
      const write = db.beginWrite();
      work(write, model, chance, 300, { keys: 1_000, valueBytesMax, depth: 3 });
      await write.commit();
    };
    await withCopy(source, (copy) => assertSame(copy.beginRead(), model));
    for (let i = 0; i < 6; i++) await change(source.db);
    await withCopy(source, async (copy) => {
      assertSame(copy.beginRead(), model);
      await change(copy);
      assertSame(copy.beginRead(), model);
    });
  }
});

test("every branch of a copy has two children or more, whatever the number of keys", async (t) => {
  const source = await openSource(t);
  for (let keys = 1; keys <= 100; keys++) {
    await put(source.db, String(keys).padStart(230, "0"), 1);
    await withCopy(source, (copy) => {
      const countKeys = (page: TreePage): number => {
        if (page.leaf) return page.count;
        assert.ok(page.count >= 2, `with ${keys} keys`);
        return Array.from({ length: page.count }, (_, i) =>
          countKeys(copy.pages.childOf(page, i)),
        ).reduce((a, b) => a + b);
      };
      assert.equal(countKeys(copy.beginRead().bucket(NAME)!.rootPage()), keys);
    });
  }
});

for (const kind of ["write", "datasync", "sync", "truncate"] as const) {
  test(`a single failed ${kind} fails the copy, and its file is removed`, async (t) => {
    const { d, db } = await openSource(t);
    for (const key of "abcde") await put(db, key, 3_000_000);
    d.disk.fail({ kinds: [kind], nth: 1, code: "DISK_IO" });
    await assert.rejects(compactBolt(db.beginRead(), d, COPY, { beside: true }), {
      code: "DISK_IO",
    });
    assert.equal(await d.disk.stat(COPY), undefined);
  });
}
