/** Reading `db` at a start must end, even if each of its pages takes longer than a slice. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../sim/index.js";
import { SLICE_MS_MAX } from "../../base/limits.js";
import { Backend, Store } from "../../mvcc/index.js";
import { makeBoltEngine } from "../../mvcc/bolt-engine.js";
import type { Platform } from "../../platform/index.js";
import { readDatabase } from "../directory/read-database.js";
import { DATA_DIR, machineOf, putRequest, startMember, stopMember, timePassesUntil } from "../testing/fixture.js";
import { layoutOf } from "../../data-directory/index.js";

const PUTS = 300;
const DB_PATH = layoutOf(DATA_DIR, undefined).dbPath;

/** A stopped member's machine, on which a slice is over at the first look at the clock. */
async function slowMachine(): Promise<Platform> {
  const running = await startMember(machineOf(new SimDisk()));
  const puts = Array.from({ length: PUTS }, (_, i) => running.member.put(putRequest(`key/${i}`, "value")));
  await timePassesUntil(running, Promise.all(puts));
  await stopMember(running);
  let now = 0;
  let yields = 0;
  running.clock.now = () => (now += 2 * SLICE_MS_MAX);
  running.clock.yield = () => (++yields < 10_000 ? Promise.resolve() : Promise.reject(new Error("no progress")));
  return running.platform;
}

test("the store is restored when every slice is over before its first key", async () => {
  const platform = await slowMachine();
  const backend = await Backend.open(platform, DB_PATH, { engine: makeBoltEngine() });
  const store = await Store.open(platform, backend);
  assert.equal(store.keyCount, PUTS);
  await store.close();
  await backend.close();
});

test("doctor reads db when every slice is over before its first key", async () => {
  const reading = await readDatabase(await slowMachine(), DB_PATH);
  assert.equal(reading.state === "ok" ? reading.content.revision : reading, PUTS + 1);
});
