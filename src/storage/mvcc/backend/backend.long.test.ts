import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { SeededRandom } from "../../../base/test-support/seeded-random.ts";
import { settle, SimClock } from "../../../../sim/clock.ts";
import type { SimDisk } from "../../../../sim/disk.ts";
import { bytesFromLatin1, latin1FromBytes } from "../../../base/binary/text.ts";
import { openBolt } from "../../bolt/open.ts";
import { CommitPlan } from "../../bolt/commit/commit-plan.ts";
import { silentLog } from "../../../base/platform/log.ts";
import { Backend, type BackendOptions } from "./backend.ts";
import type { BackendError } from "../errors.ts";
import { makeBoltEngine } from "./bolt-engine.ts";
import { MemoryBolt } from "../test-support/memory-bolt.ts";
import { sumCheckingDisk } from "../../bolt/test-support/walked-sum.ts";

const SMALL_PAGES = makeBoltEngine({ pageSize: 1024, initialMapBytes: 0 });

class BackendFixture {
  readonly clock = new SimClock();
  readonly engine = new MemoryBolt();
  disk = sumCheckingDisk();
  readonly path = "/data/db";
  failures: BackendError[] = [];
  backend!: Backend;

  async open(options: Partial<BackendOptions> = {}): Promise<this> {
    const d = { clock: this.clock, disk: this.disk, log: silentLog };
    const onFailure = (error: BackendError): void => void this.failures.push(error);
    this.backend = await Backend.open(d, this.path, { engine: this.engine, onFailure, ...options });
    return this;
  }

  put(key: string, value = ""): void {
    this.backend.put("b", bytesFromLatin1(key), bytesFromLatin1(value));
  }

  get(key: string): string | undefined {
    const value = this.backend.get("b", bytesFromLatin1(key));
    return value === undefined ? undefined : latin1FromBytes(value);
  }

  /** What a restart would find; for the engine in memory. */
  durable(): string[] {
    const bucket = this.engine.durable.get(this.path)?.get("b");
    return (bucket?.pairs ?? []).map(
      ({ key, value }) => `${latin1FromBytes(key)}=${latin1FromBytes(value)}`,
    );
  }

  pairs(): Map<string, string> {
    const pairs = new Map<string, string>();
    this.backend.forEach("b", undefined, undefined, (key, value) => {
      pairs.set(latin1FromBytes(key), latin1FromBytes(value));
    });
    return pairs;
  }

  /** Makes commits wait; the returned function lets them become durable. */
  holdCommits(): () => Promise<void> {
    let release: () => void = () => undefined;
    this.engine.beforeDurable = () =>
      new Promise((resolve) => {
        release = resolve;
      });
    return async () => {
      this.engine.beforeDurable = () => Promise.resolve();
      release();
      await settle();
    };
  }
}

/** Each operation of this disk takes one or two turns of the event loop. */
function slowDisk(): SimDisk {
  return sumCheckingDisk({ pace: () => settle().then(settle) });
}

async function backendFixture(
  t: TestContext,
  options: Partial<BackendOptions> = {},
  disk = sumCheckingDisk(),
): Promise<BackendFixture> {
  const fixture = new BackendFixture();
  fixture.disk = disk;
  await fixture.open(options);
  t.after(async () => {
    await fixture.backend.close();
    assert.equal(fixture.clock.timers, 0, "no timer is left");
    assert.equal(fixture.engine.openReads, 0, "no read is left open");
    assert.deepEqual(fixture.disk.openHandles(), [], "no file is left open");
  });
  return fixture;
}

test("a write can be read immediately and is committed after the batch interval", async (t) => {
  const b = await backendFixture(t);
  b.put("a", "1");
  assert.equal(b.get("a"), "1");
  await b.clock.run(99);
  assert.deepEqual(b.durable(), []);
  await b.clock.run(1);
  assert.deepEqual(b.durable(), ["a=1"]);
  assert.equal(b.backend.pendingWrites, 0);
});

test("a full batch is committed after the turn that filled it, and never splits a turn", async (t) => {
  const b = await backendFixture(t, { batchWritesMax: 3 });
  for (const key of ["a", "b", "c", "d", "e"]) b.put(key);
  assert.deepEqual(b.durable(), []);
  await settle();
  assert.deepEqual(b.durable(), ["a=", "b=", "c=", "d=", "e="]);
});

test("the commit hook writes into the transaction that is committed, once per commit", async (t) => {
  const b = await backendFixture(t);
  let applied = 0;
  b.backend.setBeforeCommit((write) =>
    write.put("b", bytesFromLatin1("index"), bytesFromLatin1(String(applied))),
  );
  b.put("a");
  applied = 7;
  await b.backend.commitNow();
  assert.deepEqual(b.durable(), ["a=", "index=7"]);
  await b.clock.run(1_000);
  assert.equal(b.backend.commits, 1, "the hook's own write triggers no commit");
});

test("reads and writes go on during a commit; the new writes are part of the next one", async (t) => {
  const b = await backendFixture(t);
  const release = b.holdCommits();
  b.put("a", "1");
  const first = b.backend.commitNow();
  b.put("b", "2");
  assert.deepEqual([b.get("a"), b.get("b")], ["1", "2"]);
  const second = b.backend.commitNow();
  const third = b.backend.commitNow();
  b.put("c", "3");
  await settle();
  assert.deepEqual(b.durable(), []);
  await release();
  await Promise.all([first, second, third]);
  assert.deepEqual(b.durable(), ["a=1", "b=2", "c=3"]);
  assert.equal(b.backend.commits, 2);
});

test("a batch is also full when it reaches its maximum size in bytes", async (t) => {
  const b = await backendFixture(t, { batchBytesMax: 1_000 });
  b.put("a", "x".repeat(998));
  await settle();
  assert.deepEqual(b.durable(), []);
  b.put("b");
  await settle();
  assert.equal(b.durable().length, 2);
});

test("more may be written until four full batches wait for a commit, and again when the commit has ended", async (t) => {
  const b = await backendFixture(t, { batchBytesMax: 1_000 });
  const release = b.holdCommits();
  b.put("first", "x".repeat(1_000));
  assert.equal(b.backend.whenWritable(), undefined); // no commit is running: the writes start one
  await settle();
  b.put("second", "x".repeat(3_900));
  assert.equal(b.backend.whenWritable(), undefined);
  b.put("third", "x".repeat(100));
  let asked = 0;
  const waiting = b.backend.whenWritable()?.then(() => asked++);
  assert.notEqual(waiting, undefined);
  await settle();
  assert.equal(asked, 0);
  await release();
  await waiting;
  assert.equal(b.backend.whenWritable(), undefined);
});

test("a deletion of small rows between large ones fills a batch with the pages that it changes", async (t) => {
  const b = await backendFixture(t, { batchBytesMax: 1_000 });
  for (const group of "abcdef") {
    b.put(`${group}1`, "x".repeat(1_000));
    b.put(`${group}2`, "small");
  }
  await b.backend.commitNow();
  const prune = (from: string, to: string): unknown =>
    b.backend.prune(
      "b",
      bytesFromLatin1(from),
      bytesFromLatin1(to),
      (_key, _keyStart, _keyEnd, _value, valueStart, valueEnd) =>
        valueEnd - valueStart < 10 ? "delete" : "keep",
    );
  prune("a", "b");
  await settle();
  assert.equal(b.durable().length, 11, "it is committed without a timer");

  const release = b.holdCommits();
  prune("b", "c");
  await settle();
  prune("c", "g");
  assert.notEqual(b.backend.whenPrunable(), undefined);
  assert.equal(b.backend.whenWritable(), undefined, "other writes go on");
  assert.equal(b.backend.pendingBytes, 0, "it takes no space of the quota");
  await release();
});

test("a deletion among tiny rows fills a batch by the number of the rows", async (t) => {
  const b = await backendFixture(t, { batchBytesMax: 10_000 });
  for (let number = 100; number < 200; number++) b.put(`${number}`);
  await b.backend.commitNow();

  b.backend.prune("b", bytesFromLatin1("100"), bytesFromLatin1("200"), (key, keyStart, keyEnd) =>
    latin1FromBytes(key, keyStart, keyEnd) === "150" ? "delete" : "keep",
  );
  await settle();

  assert.equal(b.durable().length, 99, "it is committed without a timer");
});

test("after a failed commit all writes are rejected, and the failure is reported once", async () => {
  const b = await new BackendFixture().open();
  b.engine.beforeDurable = () => Promise.reject(new Error("EIO"));
  b.put("a");
  const outcome = b.backend.commitNow();
  b.put("b");
  const next = b.backend.commitNow();
  await assert.rejects(outcome, /BACKEND_FAILED: a commit to \/data\/db failed.*EIO/);
  await assert.rejects(next, { code: "BACKEND_FAILED" });
  await assert.rejects(b.backend.commitNow(), { code: "BACKEND_FAILED" });
  await assert.rejects(b.backend.snapshot(), { code: "BACKEND_FAILED" });
  assert.throws(() => b.put("c"), { code: "BACKEND_FAILED" });
  assert.equal(b.failures.length, 1);
  assert.equal(b.backend.failed, b.failures[0]);
  await b.backend.close();
  assert.deepEqual(b.durable(), []);
  assert.equal(b.clock.timers, 0);
});

test("a commit that fails before it writes leaves no unhandled rejection", async (t) => {
  const b = await new BackendFixture().open({ engine: SMALL_PAGES });
  b.put("a");
  t.mock.method(CommitPlan.prototype, "allocate", () => assert.fail("a damaged page"));
  await assert.rejects(b.backend.commitNow(), /BACKEND_FAILED.*a damaged page/);
  await settle();
  assert.equal(b.failures.length, 1);
  await b.backend.close();
});

test("closing the backend commits pending writes", async (t) => {
  const b = await backendFixture(t, { engine: SMALL_PAGES });
  b.put("a", "1");
  await b.backend.close();
  assert.throws(() => b.put("b"), { code: "BACKEND_CLOSED" });
  await b.open({ engine: SMALL_PAGES });
  assert.equal(b.get("a"), "1");
});

test("a snapshot is a database with everything written before it", async (t) => {
  const b = await backendFixture(t, { engine: SMALL_PAGES });
  for (let i = 0; i < 200; i++) b.put(`k${i}`, "x".repeat(20));
  const snapshot = await b.backend.snapshot();
  b.put("later");
  const chunks: Uint8Array[] = [];
  for await (const chunk of snapshot.pages()) chunks.push(chunk);
  snapshot.end();
  const bytes = Buffer.concat(chunks);
  assert.equal(bytes.length, snapshot.sizeBytes);
  const copy = new BackendFixture();
  copy.disk.writeAll(copy.path, bytes);
  await copy.open({ engine: SMALL_PAGES });
  assert.equal(copy.pairs().size, 200);
  await copy.backend.close();
});

test("a defragmentation shrinks the file while writes go on; no write is lost, before or after a restart", async (t) => {
  const b = await backendFixture(t, { engine: SMALL_PAGES }, slowDisk());
  const expected = new Map<string, string>();
  const put = (key: string, value: string): void => {
    b.put(key, value);
    expected.set(key, value);
  };
  for (let i = 0; i < 2_000; i++) put(`k${i}`, "x".repeat(50));
  await b.backend.commitNow();
  for (let i = 0; i < 1_900; i++) {
    b.backend.delete("b", bytesFromLatin1(`k${i}`));
    expected.delete(`k${i}`);
  }
  await b.backend.commitNow();
  const before = b.backend.sizeBytes;
  const state = { done: false };
  const work = b.backend.defragment().then(() => {
    state.done = true;
  });
  let turns = 0;
  for (; !state.done; turns++) {
    put(`during${turns % 50}`, String(turns));
    if (turns % 7 === 0) b.backend.delete("b", bytesFromLatin1(`k${1_900 + turns}`));
    if (turns % 7 === 0) expected.delete(`k${1_900 + turns}`);
    await b.clock.run(turns % 3 === 0 ? 100 : 0);
  }
  await work;
  assert.ok(turns > 3, "writes were made in between");
  assert.ok(b.backend.sizeBytes < before / 4, `${b.backend.sizeBytes} of ${before} bytes are left`);
  assert.deepEqual(b.pairs(), sorted(expected));
  assert.equal(b.disk.exists("/data/db.tmp.defragment"), false);
  await b.backend.close();
  await b.open({ engine: SMALL_PAGES });
  assert.deepEqual(b.pairs(), sorted(expected));
});

test("the copy of a defragmentation takes the revisions that are written meanwhile, and loses those deleted later", async (t) => {
  let taken = 0;
  const compact: typeof SMALL_PAGES.compact = (read, d, path, live) => {
    const next = (add: (key: Uint8Array, value: Uint8Array) => void): boolean =>
      live!.appended.next((key, value) => {
        taken++;
        return add(key, value);
      });
    return SMALL_PAGES.compact(read, d, path, { ...live!, appended: { ...live!.appended, next } });
  };
  const b = await backendFixture(t, { engine: { ...SMALL_PAGES, compact } }, slowDisk());
  const expected = new Set<number>();
  const keyOf = (revision: number): Uint8Array =>
    bytesFromLatin1(String(revision).padStart(9, "0"));
  let revision = 0;
  const put = (): void => {
    b.backend.put("key", keyOf(++revision), new Uint8Array(2_000));
    expected.add(revision);
  };
  for (let i = 0; i < 2_000; i++) put();
  await b.backend.commitNow();
  const state = { done: false };
  const work = b.backend.defragment().then(() => {
    state.done = true;
  });
  while (!state.done) {
    for (let i = 0; i < 5; i++) put();
    for (const deleted of [revision - 2, revision - 50]) {
      if (expected.delete(deleted)) b.backend.delete("key", keyOf(deleted));
    }
    await b.clock.run(1);
  }
  await work;
  assert.ok(taken > 0, "the copy took revisions after the pinned ones");
  await b.backend.close();
  await b.open({ engine: SMALL_PAGES });
  assert.deepEqual(
    b.backend.keys("key").map((key) => Number(latin1FromBytes(key))),
    [...expected],
  );
});

test("a defragmentation ends even under a load that is faster than it", async (t) => {
  const options = {
    engine: SMALL_PAGES,
    defragmentation: { appliedInBackgroundMax: 6_000, appliedBeforeSuspensionMax: 20_000 },
  };
  const b = await backendFixture(t, options, slowDisk());
  let puts = 0;
  const put = (): void =>
    b.backend.put("key", bytesFromLatin1(String(puts++).padStart(9, "0")), bytesFromLatin1("x"));
  for (let i = 0; i < 1_000; i++) put();
  await b.backend.commitNow();
  const state = { done: false };
  const work = b.backend.defragment().then(() => {
    state.done = true;
  });
  let waits = 0;
  while (!state.done) {
    if (b.backend.whenWritable() !== undefined) waits++;
    else for (let i = 0; i < 3_000; i++) put();
    await b.clock.run(10);
  }
  await work;
  assert.ok(puts > 20_000, `${puts} puts: more than it applies before it holds commits back`);
  assert.ok(waits > 0, "entries waited for the copy");
  await b.backend.close();
  await b.open({ engine: SMALL_PAGES });
  const found = b.backend.keys("key").map((key) => Number(latin1FromBytes(key)));
  assert.deepEqual(
    found,
    Array.from({ length: puts }, (_, i) => i),
  );
});

test("a defragmentation that holds commits back does not end in the middle of a long change", async (t) => {
  const defragmentation = { appliedInBackgroundMax: 0, appliedBeforeSuspensionMax: 0 };
  const b = await backendFixture(t, { engine: SMALL_PAGES, defragmentation });
  const isCommittedWhole: boolean[] = [];
  b.backend.setBeforeCommit(() => void isCommittedWhole.push(b.get("first") === b.get("last")));
  b.clock.yield = () => Promise.resolve();
  const work = b.backend.defragment();
  for (let ticks = 1; b.backend.diskWrite !== -1; ticks++) {
    await (ticks % 10_000 === 0 ? settle() : undefined);
  }
  b.put("first");
  const end = b.backend.beginLongChange();
  await b.clock.run(1_000);
  b.put("last");
  end();
  await work;
  assert.deepEqual(new Set(isCommittedWhole), new Set([true]));
});

test("commits go on while a defragmentation closes the old file", async (t) => {
  const old = { isClosing: false, release: (): void => undefined };
  const released = new Promise<void>((resolve) => {
    old.release = resolve;
  });
  const open: typeof SMALL_PAGES.open = async (d, path) => {
    const database = await SMALL_PAGES.open(d, path);
    if (path !== "/data/db" || opened++ > 0) return database;
    const close = database.close.bind(database);
    database.close = () => {
      old.isClosing = true;
      return released.then(close);
    };
    return database;
  };
  let opened = 0;
  const b = await backendFixture(t, { engine: { ...SMALL_PAGES, open } });
  b.put("before");
  await b.backend.commitNow();
  const work = b.backend.defragment();
  while (!old.isClosing) await b.clock.run(10);
  b.put("meanwhile");
  let isCommitted = false;
  void b.backend.commitNow().then(() => {
    isCommitted = true;
  });
  await b.clock.run(10);
  old.release();
  assert.ok(isCommitted);
  await work;
});

test("a defragmentation without disk space fails and removes its file, and db stays in use", async (t) => {
  const b = await backendFixture(t, { engine: SMALL_PAGES });
  for (let i = 0; i < 500; i++) b.put(`k${i}`, "x".repeat(50));
  await b.backend.commitNow();
  b.disk.capacityBytes = b.disk.readAll("/data/db").length + 4_096;
  await assert.rejects(
    b.backend.defragment(),
    /DEFRAGMENT_FAILED: \/data\/db could not be defragmented and stays in use/,
  );
  assert.equal(b.disk.exists("/data/db.tmp.defragment"), false);
  b.disk.capacityBytes = Infinity;
  b.put("after", "1");
  await b.backend.commitNow();
  await b.backend.defragment();
  assert.equal(b.pairs().size, 501);
  assert.deepEqual(b.failures, []);
});

test("the file of an interrupted defragmentation is removed at the next start", async (t) => {
  const b = await backendFixture(t, { engine: SMALL_PAGES });
  await b.backend.close();
  b.disk.writeAll("/data/db.tmp.defragment", Uint8Array.of(1, 2, 3));
  await b.open({ engine: SMALL_PAGES });
  assert.equal(b.disk.exists("/data/db.tmp.defragment"), false);
});

test("a snapshot that began before a defragmentation can still be read after it", async (t) => {
  const b = await backendFixture(t, { engine: SMALL_PAGES });
  for (let i = 0; i < 200; i++) b.put(`k${i}`, "x".repeat(20));
  const snapshot = await b.backend.snapshot();
  await b.backend.defragment();
  let bytes = 0;
  for await (const chunk of snapshot.pages()) bytes += chunk.length;
  assert.equal(bytes, snapshot.sizeBytes);
  assert.equal(b.disk.openHandles().length, 2);
  snapshot.end();
  await settle();
  assert.equal(b.disk.openHandles().length, 1);
});

test("a second defragmentation at the same time is rejected", async (t) => {
  const b = await backendFixture(t, { engine: SMALL_PAGES });
  b.put("a");
  const first = b.backend.defragment();
  await assert.rejects(b.backend.defragment(), { code: "DEFRAGMENT_BUSY" });
  await first;
});

function sorted(pairs: ReadonlyMap<string, string>): Map<string, string> {
  return new Map([...pairs].sort(([a], [b]) => (a < b ? -1 : 1)));
}

test("the list of free pages is written when the backend is closed, not with each commit", async () => {
  const d = { disk: sumCheckingDisk(), clock: new SimClock(), log: silentLog };
  const listed = async (): Promise<boolean> => {
    const database = await openBolt(d, "/data/db", { readOnly: true });
    const { freeList } = database.beginRead().state.meta;
    await database.close();
    return freeList !== undefined;
  };
  const backend = await Backend.open(d, "/data/db", { engine: SMALL_PAGES });
  backend.put("b", bytesFromLatin1("k"), bytesFromLatin1("v"));
  await backend.commitNow();
  const crashed = d.disk.crash({ mode: "lost", random: new SeededRandom(1) });
  await backend.close();
  assert.equal(await listed(), true);
  d.disk = crashed;
  assert.equal(await listed(), false);
});
