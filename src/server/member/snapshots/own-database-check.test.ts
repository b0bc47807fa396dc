import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { SimDisk } from "../../../../sim/disk.ts";
import { sealPage } from "../../../storage/bolt/format/format.ts";
import { Backend } from "../../../storage/mvcc/backend/backend.ts";
import { boltEngine } from "../../../storage/mvcc/backend/bolt-engine.ts";
import { bytesOf, machineOf } from "../test-support/fixture.ts";
import { OwnDatabaseCheck } from "./own-database-check.ts";

const PATH = "/data/db";
const PAGE = 4096;

/** An open `db`, and a way to change an uncached leaf on the disk. A second change undoes it. */
async function openDatabase(t: TestContext) {
  const { platform, disk, clock, log } = machineOf(new SimDisk());
  await disk.makeFolder("/data");
  const writer = await Backend.open(platform, PATH, { engine: boltEngine });
  for (let i = 0; i < 40; i++) writer.put("key", bytesOf(`key-${i}`), bytesOf("v".repeat(300)));
  await writer.close();
  const backend = await Backend.open(platform, PATH, { engine: boltEngine });
  const check = new OwnDatabaseCheck(platform, { tables: { backend } });
  t.after(async () => {
    await check.stop();
    await backend.close();
  });
  const wait = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      check.onTick();
      await clock.run(1000);
    }
    check.onTick();
  };
  return {
    wait,
    readLeaf: (): unknown => backend.get("key", bytesOf("key-25")),
    backend,
    log,
    changeLeaf: async (isSealed: boolean): Promise<void> => {
      const bytes = Buffer.from(disk.readAll(PATH).subarray(0, 32 * PAGE));
      const at = bytes.indexOf("key-25v");
      const id = Math.floor(at / PAGE);
      bytes[at + 20]! ^= 1;
      const page = bytes.subarray(id * PAGE, (id + 1) * PAGE);
      if (isSealed) sealPage(page, id);
      const file = await disk.open(PATH, "write");
      await file.write([page], id * PAGE);
      await file.close();
    },
    reject: async (thenSeconds: number): Promise<void> => {
      check.begin();
      await wait(thenSeconds);
    },
  };
}

test("a rejected snapshot makes a member find its wrong page checksum", async (t) => {
  const { backend, changeLeaf, reject, log } = await openDatabase(t);
  await changeLeaf(true);
  assert.equal(backend.damage.sightingCount, 0);
  await reject(1);
  assert.partialDeepStrictEqual(backend.damage.current, {
    code: "BOLT_PAGE_SUM",
    isConfirmed: true,
  });
  assert.match(log.lines.at(-1)!.message, /walnut move-leader/);
});

test("an intact db is not blamed, and is read again only after a pause", async (t) => {
  const { backend, changeLeaf, reject } = await openDatabase(t);
  await reject(1);
  await changeLeaf(false);
  await reject(60);
  assert.equal(backend.damage.current, undefined);
  await reject(1);
  assert.partialDeepStrictEqual(backend.damage.current, { code: "BOLT_CHECKSUM" });
});

test("a read that meets a damaged page is logged once, and a check confirms it", async (t) => {
  const { backend, changeLeaf, readLeaf, wait, log } = await openDatabase(t);
  await changeLeaf(false);
  for (let i = 0; i < 3; i++) {
    assert.throws(readLeaf, { code: "BOLT_CHECKSUM" });
    assert.equal(backend.damage.current?.isConfirmed, i > 0);
    await wait(70);
  }
  const errors = log.lines.filter(({ level }) => level === "error").map(({ message }) => message);
  assert.equal(errors.length, 2);
  assert.match(errors.join("\n"), /a read has met damage.*\n.*is damaged/);
});

test("wrong bytes that one read has got are never confirmed, and are forgotten", async (t) => {
  const { backend, changeLeaf, readLeaf, wait, log } = await openDatabase(t);
  await changeLeaf(false);
  assert.throws(readLeaf, { code: "BOLT_CHECKSUM" });
  await changeLeaf(false);
  await wait(1);
  assert.equal(backend.damage.current, undefined);
  assert.match(log.lines.at(-1)!.message, /the file is intact now/);
});

test("confirmed damage is forgotten once it has gone", async (t) => {
  const { backend, changeLeaf, reject, wait } = await openDatabase(t);
  await changeLeaf(false);
  await reject(1);
  assert.equal(backend.damage.current?.isConfirmed, true);
  await changeLeaf(false);
  await wait(62);
  assert.equal(backend.damage.current, undefined);
});

test("a wrong page checksum that a defragmentation has met is confirmed in the new file", async (t) => {
  const { backend, changeLeaf, wait } = await openDatabase(t);
  await changeLeaf(true);
  await Promise.all([backend.defragment(), wait(70)]);
  assert.partialDeepStrictEqual(backend.damage.current, {
    code: "BOLT_PAGE_SUM",
    isConfirmed: true,
  });
});
