/**
 * Reads of pages that are in no cache. `sim/cluster/slow-reads.long.test.ts` has those of each
 * call.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { checkBolt } from "../bolt/check/offline.ts";
import { whenRead } from "../bolt/page-miss.ts";
import { makeBoltEngine } from "./backend/bolt-engine.ts";
import type { BoltEngine } from "./backend/bolt-interface.ts";
import { applyRangeInSlices } from "./requests/requests.ts";
import { revisionBytes } from "./revisions/revision.ts";
import { ALL, one, showKeyValue, storeFixture } from "./test-support/fixture.ts";
import { rangeRequest } from "./test-support/requests.ts";
import { sumCheckingDisk } from "../bolt/test-support/walked-sum.ts";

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
        file.readNow = (...where) => {
          reads.blocking++;
          return readNow(...where);
        };
        file.read = async (...where) => {
          await reads.beforeAsync();
          return read(...where);
        };
        return file;
      };
      const disk = new Proxy(d.disk, {
        get: (target, name) =>
          name === "open" ? open : (Reflect.get(target, name) as () => unknown).bind(target),
      });
      return engine.open({ ...d, clock, disk }, path);
    },
  };
}

test("a deep tree is compacted, committed and restored without a synchronous read", async (t) => {
  let blocking = 0;
  const disk = sumCheckingDisk({ isCached: () => false, onBlockingRead: () => blocking++ });
  const fixture = await storeFixture(t, {
    disk,
    engine: makeBoltEngine({ cacheBytes: 0, pageSize: 1_024 }),
  });
  for (let number = 0; number < 6_000; number++) {
    fixture.put(number % 1_500 < 30 ? `key-${number}` : "garbage", "x".repeat(300));
  }
  const list = async (): Promise<string[]> => {
    const { kvs } = await fixture.during(
      applyRangeInSlices(fixture.store, rangeRequest("key", "kez"), fixture.clock),
    );
    return kvs.map(showKeyValue);
  };
  const expected = await list();
  for (const revision of [1_490, 2_200, 4_499, 6_001]) {
    await fixture.restart();
    await fixture.compact(revision);
    fixture.put("garbage");
    await fixture.during(fixture.backend.commitNow());
  }
  assert.deepEqual([await list(), expected.length], [expected, 120]);
  await fixture.close();
  const problems = await fixture.during(checkBolt({ disk, clock: fixture.clock }, fixture.path));
  assert.deepEqual([problems, blocking], [[], 0]);
  await fixture.open();
});

test("a commit has the neighbours of branches that prepared deletions have emptied", async (t) => {
  let blocking = 0;
  const disk = sumCheckingDisk({ isCached: () => false, onBlockingRead: () => blocking++ });
  const fixture = await storeFixture(t, {
    disk,
    engine: makeBoltEngine({ cacheBytes: 0, pageSize: 1_024 }),
  });
  const keys = Array.from({ length: 600 }, (_, number) => revisionBytes(number, 0));
  for (const key of keys) fixture.backend.put("lease", key, new Uint8Array(200));
  await fixture.restart();
  const { backend } = fixture;
  for (const [at, key] of keys.slice(0, 200).entries()) {
    await fixture.during(whenRead(() => backend.prepare("lease", key)));
    backend.delete("lease", key);
    if (at % 5 === 0) await fixture.during(backend.commitNow());
  }
  assert.equal(blocking, 0);
  assert.deepEqual(backend.keys("lease"), keys.slice(200));
});

test("work that needs more pages than can be kept ends with synchronous reads", async (t) => {
  let blocking = 0;
  const disk = sumCheckingDisk({ isCached: () => false, onBlockingRead: () => blocking++ });
  const fixture = await storeFixture(t, { disk, engine: makeBoltEngine({ cacheBytes: 0 }) });
  const keys = Array.from({ length: 16 }, (_, number) => `key-${number}`);
  for (const key of keys) fixture.put(key, "x".repeat(400_000));
  await fixture.restart();
  const sizes = (): number[] =>
    keys.map((key) => fixture.store.range(one(key)).kvs[0]!.value.length);
  assert.equal(blocking, 0);
  assert.deepEqual(new Set(await fixture.during(whenRead(sizes))), new Set([400_000]));
  assert.ok(blocking > 0);
});

test("where the system cannot tell what it has cached, a slow read does not send the next gets to the background", async (t) => {
  const reads = { blocking: 0, beforeAsync: () => Promise.resolve() };
  const fixture = await storeFixture(t, { engine: slowEngine(reads) });
  for (let number = 0; number < 100; number++) {
    fixture.put(`key-${number}`, `${number}`.repeat(700));
  }
  for (const _ of [1, 2]) {
    fixture.put("garbage");
    await fixture.during(fixture.backend.commitNow());
  }
  let fetches = 0;
  reads.beforeAsync = () => {
    fetches++;
    return Promise.resolve();
  };
  for (let number = 0; number < 100; number += 10) {
    const [shown] = await fixture.during(whenRead(() => fixture.show(one(`key-${number}`))));
    assert.ok(shown!.startsWith(`key-${number}=${`${number}`.repeat(700)} `));
  }
  assert.ok(fixture.backend.isCold);
  assert.equal(fetches, 0);
});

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
      // Rows that the list does not need are deleted beside those that it does, so their pages are
      // freed and used again.
      reads.beforeAsync = async () => {
        const before = reads.blocking;
        for (let row = 0; row < 5; row++) {
          backend.delete("key", revisionBytes(3 + 2 * ((97 * commits++) % KEYS), 0));
        }
        const committed = backend.commitNow();
        inCommit += reads.blocking - before;
        await committed;
      };
    }
    const before = reads.blocking;
    const { kvs } = await fixture.during(
      applyRangeInSlices(store, rangeRequest("\0", "\0"), clock),
    );
    assert.deepEqual(kvs.map(showKeyValue), expected);
    assert.equal(commits > 0, isBusy);
    const blocking = reads.blocking - before - inCommit;
    assert.ok(blocking <= (isBusy ? 20 : 3), `${blocking} synchronous reads`);
  });
}
