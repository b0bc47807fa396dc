/** A list on a disk whose reads take 2 ms. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock, Disk } from "../../base/platform/index.js";
import { makeBoltEngine } from "./bolt-engine.js";
import type { BoltEngine } from "./bolt-interface.js";
import { applyRangeInSlices } from "./requests.js";
import { revisionBytes } from "./revision.js";
import { ALL, showKeyValue, storeFixture } from "./testing/fixture.js";
import { rangeRequest } from "./testing/requests.js";

const KEYS = 600;

/** An engine whose clock moves only while it waits in a synchronous read. */
function slowEngine(reads: { blocking: number; beforeAsync: () => Promise<void> }): BoltEngine {
  const engine = makeBoltEngine({ cacheBytes: 64 * 1024 });
  return {
    ...engine,
    open: (d, path) => {
      const clock = { now: () => 2 * reads.blocking, yield: () => d.clock.yield() } as Clock;
      const open: Disk["open"] = async (...what) => {
        const file = await d.disk.open(...what);
        const [read, readNow] = [file.read.bind(file), file.readNow.bind(file)];
        file.readNow = (...where) => (reads.blocking++, readNow(...where));
        file.read = async (...where) => (await reads.beforeAsync(), read(...where));
        return file;
      };
      const disk = new Proxy(d.disk, {
        get: (target, name) => (name === "open" ? open : (Reflect.get(target, name) as () => unknown).bind(target)),
      });
      return engine.open({ ...d, clock, disk }, path);
    },
  };
}

for (const isBusy of [false, true]) {
  test(`after one slow read, a list reads its pages in the background${isBusy ? ", while commits move them" : ""}`, async (t) => {
    const reads = { blocking: 0, beforeAsync: () => Promise.resolve() };
    const fixture = await storeFixture(t, { engine: slowEngine(reads) });
    const { backend, store, clock } = fixture;
    const keyOf = (number: number): string => `key-${(number * 7_919) % KEYS}`;
    for (let number = 0; number < KEYS; number++) {
      fixture.put(keyOf(number), String(number).repeat(number % 50 === 0 ? 20_000 : 700));
      fixture.put("garbage", "x".repeat(500));
    }
    for (const _ of [1, 2]) {
      fixture.put("garbage"); // a leaf stays in memory until the next commit
      await fixture.during(backend.commitNow());
    }
    const expected = fixture.show(ALL);
    let commits = 0;
    let inCommit = 0;
    if (isBusy) {
      // Rows that the list does not need are deleted beside those that it does, so their pages are freed and used again.
      reads.beforeAsync = async () => {
        const before = reads.blocking;
        for (let row = 0; row < 5; row++) backend.delete("key", revisionBytes(3 + 2 * ((97 * commits++) % KEYS), 0));
        const committed = backend.commitNow();
        inCommit += reads.blocking - before;
        await committed;
      };
    }
    const before = reads.blocking;
    const { kvs } = await fixture.during(applyRangeInSlices(store, rangeRequest("\0", "\0"), clock));
    assert.deepEqual(kvs.map(showKeyValue), expected);
    assert.equal(commits > 0, isBusy);
    const blocking = reads.blocking - before - inCommit;
    assert.ok(blocking <= (isBusy ? 20 : 3), `${blocking} synchronous reads`);
  });
}
