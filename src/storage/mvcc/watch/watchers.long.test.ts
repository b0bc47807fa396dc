import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import * as fc from "fast-check";
import { WATCH_DELIVERIES_PER_ITERATION_MAX, WATCH_SCAN_ROWS_MAX } from "../../../base/limits.ts";
import { runToCompletion } from "../../../base/cooperative-task.ts";
import { bytesFromLatin1, latin1FromBytes } from "../../../base/binary/text.ts";
import { Event } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { TextKeyRange } from "../key-index/key-index.ts";
import { makeBoltEngine } from "../backend/bolt-engine.ts";
import type { Observer } from "../store-observer.ts";
import { ALL, one, StoreFixture, storeFixture } from "../test-support/fixture.ts";
import type { WatchLimits } from "./watch-limits.ts";
import { LiveDelivery } from "./live-delivery.ts";
import { PackedEvents } from "./packed-events.ts";
import type { WatchEvents } from "./packed-events.ts";
import type { WatchEvent } from "./watch-event.ts";
import { Watcher, type WatcherOptions, type WatchReceiver } from "./watcher.ts";
import type { WatchedStore } from "./watched-store.ts";
import { Watchers } from "./watchers.ts";

const PLAIN: WatcherOptions = {
  startRevision: 0,
  withoutPuts: false,
  withoutDeletes: false,
  withPrevious: false,
  inFragments: false,
  reportsProgress: false,
};

/**
 * `+a=1@2` for a put, `-a@3` for a deletion, followed by `(was 1@2)` if the previous pair was
 * requested and exists.
 */
function show(event: WatchEvent, withPrevious: boolean): string {
  const { type, kv, prevKv } = Event.decode(event.encoded(withPrevious));
  const key = latin1FromBytes(kv!.key);
  const before =
    prevKv === undefined ? "" : ` (was ${latin1FromBytes(prevKv.value)}@${prevKv.modRevision})`;
  assert.equal(kv!.modRevision, event.revision);
  if (type === 1) return `-${key}@${kv!.modRevision}${before}`;
  return `+${key}=${latin1FromBytes(kv!.value)}@${kv!.modRevision}${before}`;
}

/** Records the notifications of watchers, one line for each. */
class Recorder implements WatchReceiver {
  isReady = true;
  readonly notifications: string[] = [];
  /** The number of notifications to accept before `isReady` becomes false. */
  accepts = Infinity;

  onEvents({ options }: Watcher, events: WatchEvents): void {
    this.notifications.push(
      Array.from(events, (event) => show(event, options.withPrevious)).join(" "),
    );
    if (--this.accepts <= 0) this.isReady = false;
  }

  onCompacted(_: Watcher, compactRevision: number): void {
    this.notifications.push(`compacted ${compactRevision}`);
  }
}

function watch(
  watchers: Watchers,
  range: TextKeyRange,
  seen: WatchReceiver,
  options: Partial<WatcherOptions> = {},
): Watcher {
  const watcher = new Watcher(0, range, seen, { ...PLAIN, ...options });
  watchers.add(watcher);
  return watcher;
}

function catchUp(watchers: Watchers): void {
  while (watchers.hasWork) watchers.catchUp();
  watchers.check();
}

function watchersOf(store: WatchedStore, limits?: WatchLimits): Watchers {
  const watchers = new Watchers(() => undefined, limits);
  watchers.attach(store);
  return watchers;
}

test("a watcher gets the changes of its key immediately, and no others", async (t) => {
  const s = await storeFixture(t);
  s.put("a", "0");
  const watchers = watchersOf(s.store);
  const seen = new Recorder();
  watch(watchers, one("a"), seen);
  s.put("a", "1");
  s.put("b", "1");
  s.store.putSingle(bytesFromLatin1("a"), bytesFromLatin1("2"), 0n);
  s.delete("a");
  s.delete("a");
  assert.deepEqual(seen.notifications, ["+a=1@3", "+a=2@5", "-a@6"]);
  catchUp(watchers);
  assert.equal(seen.notifications.length, 3);
});

test("watchers of ranges, of prefixes and from a key on get the changes of the keys within them", async (t) => {
  const s = await storeFixture(t);
  const watchers = watchersOf(s.store);
  const ranges = [
    { key: "b", end: "d" },
    { key: "c", end: "" },
    one("c"),
    { key: "c", end: "c\0" },
  ];
  const seen = ranges.map((range) => {
    const seen = new Recorder();
    watch(watchers, range, seen);
    return seen;
  });
  for (const key of ["a", "b", "c", "cc", "d", "\xff"]) s.put(key);
  assert.deepEqual(
    seen.map(({ notifications }) => notifications.join(" ")),
    ["+b=@3 +c=@4 +cc=@5", "+c=@4 +cc=@5 +d=@6 +\xff=@7", "+c=@4", "+c=@4"],
  );
});

test("a watcher that another one's event cancels does not get that event", async (t) => {
  const s = await storeFixture(t);
  const watchers = watchersOf(s.store);
  const seen = new Recorder();
  const canceller: WatchReceiver = {
    isReady: true,
    onEvents: () => others.forEach((watcher) => watchers.cancel(watcher)),
    onCompacted: () => undefined,
  };
  watch(watchers, one("a"), canceller);
  const others = [watch(watchers, one("a"), seen), watch(watchers, ALL, seen)];

  s.store.putSingle(bytesFromLatin1("a"), bytesFromLatin1("1"), 0n);

  assert.deepEqual(seen.notifications, []);
  assert.equal(watchers.size, 1);
});

test("deleting a key by its bytes sends its event, and changes nothing if the key does not exist", async (t) => {
  const s = await storeFixture(t);
  s.put("a", "1");
  const watchers = watchersOf(s.store);
  const seen = new Recorder();
  watch(watchers, ALL, seen, { withPrevious: true });

  const txn = s.store.write();
  for (const key of ["missing", "a", "a"]) txn.deleteKey(bytesFromLatin1(key));
  txn.end();

  assert.deepEqual(seen.notifications, ["-a@3 (was 1@2)"]);
});

test("the changes of a transaction to watched keys are sent together", async (t) => {
  const s = await storeFixture(t);
  s.put("old", "1");
  const watchers = watchersOf(s.store);
  const [all, some] = [new Recorder(), new Recorder()];
  watch(watchers, ALL, all);
  watch(watchers, { key: "n", end: "o" }, some);
  const txn = s.store.write();
  txn.put(bytesFromLatin1("new"), bytesFromLatin1("1"), 0n);
  txn.deleteRange(one("old"));
  txn.put(bytesFromLatin1("next"), bytesFromLatin1("2"), 0n);
  txn.end();
  assert.deepEqual(all.notifications, ["+new=1@3 -old@3 +next=2@3"]);
  assert.deepEqual(some.notifications, ["+new=1@3 +next=2@3"]);
});

test("a watcher from a past revision gets the history first, then new changes; never in the iteration of the request", async (t) => {
  const s = await storeFixture(t, { engine: makeBoltEngine() });
  for (const value of ["1", "2", "3"]) s.put("a", value);
  s.delete("a");
  await s.during(s.backend.commitNow());
  s.put("b", "1");
  const watchers = watchersOf(s.store);
  const [early, late] = [new Recorder(), new Recorder()];
  watch(watchers, one("a"), early, { startRevision: 3 });
  watch(watchers, ALL, late, { startRevision: 6 });
  assert.deepEqual([early.notifications, late.notifications], [[], []]);
  s.put("a", "4");
  assert.deepEqual([early.notifications, late.notifications], [[], []]);
  catchUp(watchers);
  s.put("a", "5");
  assert.deepEqual(early.notifications, ["+a=2@3 +a=3@4 -a@5 +a=4@7", "+a=5@8"]);
  assert.deepEqual(late.notifications, ["+b=1@6 +a=4@7", "+a=5@8"]);
  assert.equal(watchers.unsyncedCount, 0);
});

test("a watcher from a future revision gets no earlier changes", async (t) => {
  const s = await storeFixture(t);
  s.put("a", "1");
  const watchers = watchersOf(s.store);
  const seen = new Recorder();
  const watcher = watch(watchers, one("a"), seen, { startRevision: 5 });
  for (const value of ["2", "3"]) {
    s.put("a", value);
    assert.equal(watchers.isCurrent(watcher), false);
  }
  s.put("b");
  assert.equal(watchers.isCurrent(watcher), true);
  const txn = s.store.write();
  txn.put(bytesFromLatin1("a"), bytesFromLatin1("4"), 0n);
  txn.put(bytesFromLatin1("b"), bytesFromLatin1("4"), 0n);
  txn.end();
  assert.deepEqual(seen.notifications, ["+a=4@6"]);
});

test("unwanted kinds of changes are filtered out; no notification is sent without events", async (t) => {
  const s = await storeFixture(t);
  const watchers = watchersOf(s.store);
  const seen = [
    { withoutPuts: true },
    { withoutDeletes: true },
    { withoutPuts: true, withoutDeletes: true },
  ].flatMap((options) =>
    [0, 2].map((startRevision) => {
      const seen = new Recorder();
      watch(watchers, ALL, seen, { ...options, startRevision });
      return seen;
    }),
  );
  s.put("a", "1");
  s.delete("a");
  catchUp(watchers);
  s.put("a", "2");
  catchUp(watchers);
  assert.deepEqual(
    seen.map(({ notifications }) => notifications.join(" ")),
    ["-a@3", "-a@3", "+a=1@2 +a=2@4", "+a=1@2 +a=2@4", "", ""],
  );
});

test("an event has the previous key-value, unless it created the key or the key-value is compacted", async (t) => {
  const s = await storeFixture(t);
  const watchers = watchersOf(s.store);
  const [now, later] = [new Recorder(), new Recorder()];
  watch(watchers, ALL, now, { withPrevious: true });
  s.put("a", "1");
  s.put("a", "2");
  s.delete("a");
  s.put("a", "3");
  const expected = ["+a=1@2", "+a=2@3 (was 1@2)", "-a@4 (was 2@3)", "+a=3@5"];
  assert.deepEqual(now.notifications, expected);
  watch(watchers, ALL, later, { startRevision: 2, withPrevious: true });
  catchUp(watchers);
  assert.deepEqual(later.notifications, [expected.join(" ")]);
  await s.compact(4);
  const compacted = new Recorder();
  watch(watchers, ALL, compacted, { startRevision: 4, withPrevious: true });
  s.put("a", "4");
  catchUp(watchers);
  assert.deepEqual(compacted.notifications, ["-a@4 +a=3@5 +a=4@6 (was 3@5)"]);
});

test("a watcher whose history is compacted is notified of that, and gets nothing after it", async (t) => {
  const s = await storeFixture(t);
  for (const value of ["1", "2", "3"]) s.put("a", value);
  await s.compact(3);
  const watchers = watchersOf(s.store);
  const [gone, there] = [new Recorder(), new Recorder()];
  const watcher = watch(watchers, one("a"), gone, { startRevision: 2 });
  watch(watchers, one("a"), there, { startRevision: 3 });
  catchUp(watchers);
  s.put("a", "4");
  catchUp(watchers);
  assert.deepEqual(gone.notifications, ["compacted 3"]);
  assert.deepEqual(there.notifications, ["+a=2@3 +a=3@4", "+a=4@5"]);
  assert.equal(watchers.isCurrent(watcher), false);
  watchers.cancel(watcher);
  assert.equal(watchers.size, 1);
});

test("a compaction does not affect a synced watcher, even if its keys have not changed for a long time", async (t) => {
  const s = await storeFixture(t);
  const watchers = watchersOf(s.store);
  const seen = new Recorder();
  watch(watchers, one("quiet"), seen);
  for (let i = 0; i < 10; i++) s.put("busy");
  await s.compact(s.store.revision);
  watchers.detach();
  watchers.attach(s.store);
  s.put("quiet", "1");
  catchUp(watchers);
  assert.deepEqual(seen.notifications, ["+quiet=1@12"]);
});

test("a receiver that is not ready gets the changes from the history later, and does not delay others", async (t) => {
  const s = await storeFixture(t);
  const watchers = watchersOf(s.store);
  const [slow, fast] = [new Recorder(), new Recorder()];
  for (const range of [one("a"), ALL]) watch(watchers, range, slow);
  watch(watchers, ALL, fast);
  s.put("a", "1");
  slow.isReady = false;
  s.put("a", "2");
  s.put("b", "2");
  catchUp(watchers);
  assert.deepEqual(slow.notifications, ["+a=1@2", "+a=1@2"]);
  assert.deepEqual(fast.notifications, ["+a=1@2", "+a=2@3", "+b=2@4"]);
  assert.equal(watchers.unsyncedCount, 2);
  slow.isReady = true;
  watchers.resume(slow);
  catchUp(watchers);
  assert.deepEqual(slow.notifications.slice(2).sort(), ["+a=2@3", "+a=2@3 +b=2@4"]);
  assert.equal(watchers.unsyncedCount, 0);
});

test("a receiver that is full after the events of one watcher gets those of the others later, once", async (t) => {
  const s = await storeFixture(t);
  for (let i = 0; i < 3; i++) s.put("a", String(i));
  const watchers = watchersOf(s.store);
  const seen = new Recorder();
  seen.accepts = 1;
  const scans = t.mock.method(s.store, "visitHistory");
  for (let i = 0; i < 3; i++) watch(watchers, one("a"), seen, { startRevision: 2 });
  for (let round = 1; round <= 3; round++) {
    catchUp(watchers);
    assert.equal(seen.notifications.length, round);
    seen.isReady = true;
    seen.accepts = 1;
    watchers.resume(seen);
  }
  catchUp(watchers);
  assert.deepEqual(
    seen.notifications,
    Array.from({ length: 3 }, () => "+a=0@2 +a=1@3 +a=2@4"),
  );
  assert.equal(scans.mock.callCount(), 1, "the history is read once for all of them");
});

test("many watchers of a receiver that is soon full are served in turn, each once", async (t) => {
  const s = await storeFixture(t);
  const watchers = watchersOf(s.store);
  const seen = new Recorder();
  const count = 200;
  for (let i = 0; i < count; i++) watch(watchers, one("a"), seen);
  seen.isReady = false;
  s.put("a", "1");
  s.put("a", "2");
  for (let round = 0; watchers.unsyncedCount > 0; round++) {
    assert.ok(round < count, "each round serves at least one watcher");
    seen.isReady = true;
    seen.accepts = 7;
    watchers.resume(seen);
    catchUp(watchers);
  }
  assert.deepEqual(new Set(seen.notifications), new Set(["+a=1@2 +a=2@3"]));
  assert.equal(seen.notifications.length, count);
});

test("a slow watcher whose history is compacted meanwhile is notified when its receiver is ready again", async (t) => {
  const s = await storeFixture(t);
  const watchers = watchersOf(s.store);
  const seen = new Recorder();
  watch(watchers, one("a"), seen);
  s.put("a", "1");
  seen.isReady = false;
  for (const value of ["2", "3", "4"]) s.put("a", value);
  await s.compact(4);
  catchUp(watchers);
  assert.deepEqual(seen.notifications, ["+a=1@2"]);
  seen.isReady = true;
  watchers.resume(seen);
  catchUp(watchers);
  assert.deepEqual(seen.notifications, ["+a=1@2", "compacted 4"]);
});

for (const [what, expected] of [
  ["reads on within a second", "+a=1@2 +a=2@3 +a=3@4 +a=4@5 +a=5@6"],
  ["holds up an urgent compaction", "compacted 6"],
  ["holds up four compactions", "compacted 6"],
] as const) {
  test(`a watcher with a full receiver that ${what} gets ${expected}`, async (t) => {
    const s = await storeFixture(t);
    const watchers = watchersOf(s.store);
    const seen = new Recorder();
    watch(watchers, one("a"), seen);
    seen.isReady = false;
    for (const value of ["1", "2", "3", "4", "5"]) s.put("a", value);
    for (const revision of what.includes("four") ? [3, 4, 5, 6] : [5, 6]) s.store.compact(revision);
    const finished = s.store.finishCompactions(() => what.includes("urgent"));
    await s.clock.run(1_000);
    seen.isReady = true;
    watchers.resume(seen);
    catchUp(watchers);
    assert.equal(seen.notifications.join(" "), expected);
    await s.during(finished);
  });
}

test("a long history is sent in parts of bounded size, each with whole revisions", async (t) => {
  const s = await storeFixture(t);
  const revisions = 2 * WATCH_SCAN_ROWS_MAX + 10;
  for (let i = 0; i < revisions; i++) {
    const txn = s.store.write();
    for (const key of ["a", "b", "c"]) {
      txn.put(bytesFromLatin1(key), bytesFromLatin1(String(i)), 0n);
    }
    txn.end();
  }
  const watchers = watchersOf(s.store);
  const sizes: number[] = [];
  const received: number[] = [];
  const receiver: WatchReceiver = {
    isReady: true,
    onEvents: (_, events) => {
      sizes.push(events.length);
      received.push(...Array.from(events, ({ revision }) => revision));
    },
    onCompacted: () => assert.fail("nothing is compacted"),
  };
  watch(watchers, ALL, receiver, { startRevision: 1 });
  catchUp(watchers);
  assert.ok(sizes.length >= 6, `${sizes.length} notifications`);
  assert.ok(sizes.every((size) => size % 3 === 0 && size <= WATCH_SCAN_ROWS_MAX + 2));
  assert.deepEqual(
    received,
    Array.from({ length: revisions * 3 }, (_, i) => 2 + Math.floor(i / 3)),
  );
});

test("a large value ends a part of the history", async (t) => {
  const s = await storeFixture(t);
  for (let i = 0; i < 5; i++) s.put("a", "x".repeat(200_000));
  const watchers = watchersOf(s.store);
  const seen = new Recorder();
  watch(watchers, one("a"), seen, { startRevision: 2 });
  catchUp(watchers);
  assert.deepEqual(
    seen.notifications.map((answer) => answer.split(" ").length),
    [2, 2, 1],
  );
});

test("a watcher that is little behind is not delayed by one that is far behind", async (t) => {
  const s = await storeFixture(t);
  for (let i = 0; i < 10 * WATCH_SCAN_ROWS_MAX; i++) s.put("a", String(i));
  const watchers = watchersOf(s.store);
  const [far, near] = [new Recorder(), new Recorder()];
  watch(watchers, one("a"), far, { startRevision: 1 });
  watch(watchers, one("a"), near, { startRevision: s.store.revision });
  watchers.catchUp();
  watchers.catchUp();
  assert.equal(near.notifications.length, 1);
  catchUp(watchers);
  assert.equal(near.notifications.length, 1);
  assert.equal(far.notifications.length, 10);
});

test("an iteration sends a bounded number of events; the other watchers get several at once in the next iteration", async (t) => {
  const s = await storeFixture(t);
  const watchers = watchersOf(s.store);
  const everybody = Array.from({ length: WATCH_DELIVERIES_PER_ITERATION_MAX / 2 }, () => {
    const seen = new Recorder();
    watch(watchers, one("a"), seen);
    return seen;
  });
  for (let i = 1; i <= 5; i++) s.put("a", String(i));
  assert.ok(everybody.every(({ notifications }) => notifications.join(" ") === "+a=1@2 +a=2@3"));
  watchers.beginIteration();
  catchUp(watchers);
  assert.ok(
    everybody.every(
      ({ notifications }) =>
        notifications.length === 3 && notifications[2] === "+a=3@4 +a=4@5 +a=5@6",
    ),
  );
  s.put("a", "6");
  assert.ok(
    everybody.every(
      ({ notifications }) => notifications.length === 4 && notifications[3] === "+a=6@7",
    ),
  );
});

test("watchers continue at their revision when the store is replaced", async (t) => {
  const s = await storeFixture(t);
  const watchers = watchersOf(s.store);
  const [current, slow, future] = [new Recorder(), new Recorder(), new Recorder()];
  watch(watchers, one("a"), current);
  watch(watchers, one("a"), slow);
  watch(watchers, one("a"), future, { startRevision: 5 });
  s.put("a", "1");
  slow.isReady = false;
  s.put("a", "2");
  watchers.detach();
  const added = new Recorder();
  watch(watchers, one("a"), added);
  s.put("a", "3"); // a change that only the snapshot has
  await s.restart();
  assert.equal(watchers.hasWork, false);
  watchers.attach(s.store);
  catchUp(watchers);
  s.put("a", "4");
  slow.isReady = true;
  watchers.resume(slow);
  catchUp(watchers);
  assert.deepEqual(current.notifications, ["+a=1@2", "+a=2@3", "+a=3@4", "+a=4@5"]);
  assert.deepEqual(slow.notifications, ["+a=1@2", "+a=2@3 +a=3@4 +a=4@5"]);
  assert.deepEqual(added.notifications, ["+a=3@4", "+a=4@5"]);
  assert.deepEqual(future.notifications, ["+a=4@5"]);
});

test("a store without synced watchers has no observer", async (t) => {
  const s = await storeFixture(t);
  let observer: Observer | undefined;
  const store: WatchedStore = {
    get revision() {
      return s.store.revision;
    },
    get compactRevision() {
      return s.store.compactRevision;
    },
    get completeFrom() {
      return s.store.completeFrom;
    },
    get isInLargeTransaction() {
      return s.store.isInLargeTransaction;
    },
    delayCompactions: (needs) => s.store.delayCompactions(needs),
    setObserver: (given) => {
      observer = given;
    },
    visitHistory: (from, visit) => s.store.visitHistory(from, visit),
    keyValueBefore: (key, revision) => s.store.keyValueBefore(key, revision),
    hold: (revision) => s.store.hold(revision),
  };
  const watchers = watchersOf(store);
  assert.equal(observer, undefined);
  s.put("a");
  const seen = new Recorder();
  const watcher = watch(watchers, one("a"), seen, { startRevision: 1 });
  assert.equal(observer, undefined);
  catchUp(watchers);
  assert.ok((observer as Observer | undefined) instanceof LiveDelivery);
  watchers.cancel(watcher);
  watchers.cancel(watcher);
  assert.equal(observer, undefined);
  assert.equal(watchers.size, 0);
});

test("a row that only raises the revision causes no event", async (t) => {
  const s = await storeFixture(t);
  s.put("a", "1");
  const { revisionBytes } = await import("../revisions/revision.ts");
  s.backend.put("key", revisionBytes(1000, 0), new Uint8Array(0));
  await s.restart();
  const watchers = watchersOf(s.store);
  const seen = new Recorder();
  watch(watchers, { key: "", end: "" }, seen, { startRevision: 1 });
  catchUp(watchers);
  s.put("a", "2");
  assert.deepEqual(seen.notifications, ["+a=1@2", "+a=2@1001"]);
});

// ---- large transactions ---------------------------------------------------------------------------------------------

const KEYS = 5_000;
const ROWS_MAX = 100;
const SMALL: WatchLimits = { deliveriesPerIterationMax: 1_000, changesPerStepMax: ROWS_MAX };

interface Large {
  readonly s: StoreFixture;
  readonly watchers: Watchers;
  /** Changes read and pairs looked up since this was set to 0. */
  changesRead: number;
  /** `-k0000@3 (was 0@2)` and so on. */
  readonly expected: string;
  /** Deletes all keys that begin with `k`. */
  deleteAll(): void;
}

/** A store with many keys whose reads are counted. */
async function large(t: TestContext): Promise<Large> {
  const s = await storeFixture(t);
  const txn = s.store.write();
  const keys = Array.from({ length: KEYS }, (_, at) => `k${String(at).padStart(4, "0")}`);
  for (const [at, key] of keys.entries()) {
    txn.put(bytesFromLatin1(key), bytesFromLatin1(String(at)), 0n);
  }
  txn.end();
  const scenario = { changesRead: 0 };
  const store: WatchedStore = {
    get revision() {
      return s.store.revision;
    },
    get compactRevision() {
      return s.store.compactRevision;
    },
    get completeFrom() {
      return s.store.completeFrom;
    },
    get isInLargeTransaction() {
      return s.store.isInLargeTransaction;
    },
    delayCompactions: (needs) => s.store.delayCompactions(needs),
    setObserver: (observer) => s.store.setObserver(observer),
    visitHistory: (from, visit, fromSub) =>
      s.store.visitHistory(
        from,
        (...row) => {
          const goesOn = visit(...row);
          if (goesOn) scenario.changesRead++;
          return goesOn;
        },
        fromSub,
      ),
    keyValueBefore: (...query) => s.store.keyValueBefore(...query),
    hold: (revision) => s.store.hold(revision),
  };
  return Object.assign(scenario, {
    s,
    watchers: watchersOf(store, SMALL),
    expected: keys.map((key, at) => `-${key}@3 (was ${at}@2)`).join(" "),
    deleteAll: () => void s.delete("k", "l"),
  });
}

/** Catches up; returns the maximum number of changes that one call read. */
function mostChangesRead(scenario: Large): number {
  let most = 0;
  while (scenario.watchers.hasWork) {
    scenario.changesRead = 0;
    scenario.watchers.catchUp();
    most = Math.max(most, scenario.changesRead);
  }
  scenario.watchers.check();
  return most;
}

function assertBounded(changesRead: number): void {
  assert.ok(
    changesRead > 0 && changesRead <= ROWS_MAX,
    `${changesRead} changes were read in one turn`,
  );
}

test("a large transaction is read in steps and sent as a whole, in order and once", async (t) => {
  const scenario = await large(t);
  const { s, watchers, expected } = scenario;
  const [all, one, other, future, puts] = [
    new Recorder(),
    new Recorder(),
    new Recorder(),
    new Recorder(),
    new Recorder(),
  ];
  watch(watchers, { key: "k", end: "l" }, all, { withPrevious: true });
  watch(watchers, { key: "k0007", end: undefined }, one);
  watch(watchers, { key: "other", end: undefined }, other);
  watch(watchers, ALL, future, { startRevision: 4 });
  watch(watchers, ALL, puts, { withoutDeletes: true });
  scenario.deleteAll();
  assert.deepEqual(
    [all.notifications, one.notifications, scenario.changesRead],
    [[], [], 0],
    "nothing is read when it ends",
  );
  s.put("other", "1");
  s.put("k0007", "1");
  assertBounded(mostChangesRead(scenario));
  assert.deepEqual(all.notifications, [expected, "+k0007=1@5"]);
  assert.deepEqual(one.notifications, ["-k0007@3", "+k0007=1@5"]);
  assert.deepEqual(other.notifications, ["+other=1@4"]);
  assert.deepEqual(
    [future.notifications, puts.notifications],
    [["+other=1@4 +k0007=1@5"], ["+other=1@4 +k0007=1@5"]],
  );
  s.put("other", "2");
  assert.deepEqual(
    other.notifications,
    ["+other=1@4", "+other=2@6"],
    "all watchers are in step again",
  );
});

test("a watcher that starts before or at a large revision gets it as a whole", async (t) => {
  const scenario = await large(t);
  const { s, watchers, expected } = scenario;
  scenario.deleteAll();
  s.put("other", "1");
  const [before, at] = [new Recorder(), new Recorder()];
  watch(watchers, { key: "k", end: "l" }, before, { withPrevious: true, startRevision: 2 });
  watch(watchers, { key: "k", end: "l" }, at, { withPrevious: true, startRevision: 3 });
  assertBounded(mostChangesRead(scenario));
  assert.equal(before.notifications.length, 2, "each revision is sent separately");
  assert.equal(before.notifications[1], expected);
  assert.deepEqual(at.notifications, [expected]);
});

test("a large transaction delays only the watchers of its keys", async (t) => {
  const scenario = await large(t);
  const { s, watchers } = scenario;
  const [all, other] = [new Recorder(), new Recorder()];
  watch(watchers, ALL, all);
  watch(watchers, one("other"), other);
  scenario.deleteAll();
  assert.equal(watchers.unsyncedCount, 1);
  s.put("other", "1");
  assert.deepEqual([all.notifications, other.notifications], [[], ["+other=1@4"]]);
  mostChangesRead(scenario);
  assert.equal(all.notifications.length, 2);
});

test("a large transaction that nobody watches leaves no work", async (t) => {
  const scenario = await large(t);
  watch(scenario.watchers, { key: "o", end: "p" }, new Recorder());
  scenario.deleteAll();
  assert.deepEqual([scenario.watchers.hasWork, scenario.watchers.unsyncedCount], [false, 0]);
});

for (const changesBefore of [10, WATCH_SCAN_ROWS_MAX + 10]) {
  test(`watchers that begin or catch up after ${changesBefore} changes of a large transaction get all of it`, async (t) => {
    const { s, watchers } = await large(t);
    const [added, behind] = [new Recorder(), new Recorder()];
    watch(watchers, one("k0001"), behind, { startRevision: 2 });
    const txn = s.store.write();
    const deleting = txn.deleteRangeInSteps({ key: "k", end: "l" });
    while (txn.changeCount < changesBefore) deleting.next();
    watch(watchers, one("k0002"), added);
    catchUp(watchers);
    runToCompletion(deleting);
    txn.end();
    catchUp(watchers);
    assert.deepEqual(
      [behind.notifications, added.notifications],
      [["+k0001=1@2", "-k0001@3"], ["-k0002@3"]],
    );
    assert.equal(watchers.unsyncedCount, 0);
  });
}

test("a compaction during the delivery of a large revision removes none of its changes", async (t) => {
  const scenario = await large(t);
  const { s, watchers, expected } = scenario;
  const [inStep, behind] = [new Recorder(), new Recorder()];
  watch(watchers, { key: "k", end: "l" }, inStep, { withPrevious: true });
  scenario.deleteAll();
  watch(watchers, { key: "k", end: "l" }, behind, { withPrevious: true, startRevision: 3 });
  while (scenario.changesRead < 3 * ROWS_MAX) watchers.catchUp();
  s.put("other");
  const { finished } = s.store.compact(4);
  await s.clock.run(1_000);
  mostChangesRead(scenario);
  assert.deepEqual([inStep.notifications, behind.notifications], [[expected], [expected]]);
  await s.during(finished);
  assert.equal(s.store.compactRevision, 4);
});

test("a compaction right after a large revision cancels no watcher that was synced", async (t) => {
  const scenario = await large(t);
  const { s, watchers } = scenario;
  const [inStep, late] = [new Recorder(), new Recorder()];
  watch(watchers, ALL, inStep, { withoutDeletes: true });
  scenario.deleteAll();
  for (const value of ["1", "2", "3"]) s.put("other", value);
  const { finished } = s.store.compact(6);
  watch(watchers, one("other"), late, { startRevision: 4 });
  for (; watchers.hasWork; await s.clock.run(100)) watchers.catchUp();
  assert.deepEqual(
    [inStep.notifications.join(" "), late.notifications],
    ["+other=1@4 +other=2@5 +other=3@6", ["compacted 6"]],
  );
  await s.during(finished);
});

test("nor does it cancel one whose receiver is full, but which has missed nothing", async (t) => {
  const scenario = await large(t);
  const { s, watchers } = scenario;
  const full = new Recorder();
  watch(watchers, one("k0007"), full, { withoutDeletes: true });
  scenario.deleteAll();
  full.isReady = false;
  for (const value of ["1", "2", "3"]) s.put("other", value);
  const { finished } = s.store.compact(6);
  for (; watchers.hasWork; await s.clock.run(100)) watchers.catchUp();
  await s.during(finished);
  full.isReady = true;
  s.put("k0007", "1");
  assert.deepEqual(full.notifications, ["+k0007=1@7"]);
});

test("a full receiver gets its time after the server has taken long for a large revision", async (t) => {
  const scenario = await large(t);
  const { s, watchers } = scenario;
  const seen = new Recorder();
  watch(watchers, ALL, seen, { withoutDeletes: true });
  scenario.deleteAll();
  for (const value of ["1", "2"]) s.put("other", value);
  const { finished } = s.store.compact(5);
  await s.clock.run(5_000);
  seen.isReady = false;
  catchUp(watchers);
  await s.clock.run(1_000);
  seen.isReady = true;
  watchers.resume(seen);
  catchUp(watchers);
  assert.equal(seen.notifications.join(" "), "+other=1@4 +other=2@5");
  await s.during(finished);
});

test("a large revision is delivered once, even if the store is replaced during the delivery", async (t) => {
  const scenario = await large(t);
  const { s, watchers, expected } = scenario;
  const [inStep, behind, gone] = [new Recorder(), new Recorder(), new Recorder()];
  watch(watchers, { key: "k", end: "l" }, inStep, { withPrevious: true });
  const cancelled = watch(watchers, { key: "k", end: "l" }, gone);
  scenario.deleteAll();
  watch(watchers, { key: "k", end: "l" }, behind, { withPrevious: true, startRevision: 3 });
  while (scenario.changesRead < 3 * ROWS_MAX) watchers.catchUp();
  watchers.cancel(cancelled);
  watchers.detach();
  watchers.check();
  await s.restart();
  watchers.attach(s.store);
  catchUp(watchers);
  assert.deepEqual(
    [inStep.notifications, behind.notifications, gone.notifications],
    [[expected], [expected], []],
  );
});

test("a receiver that is full when a large revision has been read gets it when it is ready again", async (t) => {
  const scenario = await large(t);
  const { watchers, expected } = scenario;
  const seen = new Recorder();
  watch(watchers, { key: "k", end: "l" }, seen, { withPrevious: true });
  scenario.deleteAll();
  while (scenario.changesRead < 3 * ROWS_MAX) watchers.catchUp();
  seen.isReady = false;
  mostChangesRead(scenario);
  assert.deepEqual(seen.notifications, []);
  seen.isReady = true;
  watchers.resume(seen);
  assert.equal(mostChangesRead(scenario), 0, "the events were kept");
  assert.deepEqual(seen.notifications, [expected]);
});

for (const [batchBytesMax, isKept] of [
  [undefined, true],
  [2 ** 20, false],
] as const) {
  test(`many watchers of a full receiver read a large revision ${isKept ? "once" : "again if its events have no room"}`, async (t) => {
    const scenario = await large(t);
    const watchers = watchersOf(scenario.s.store, { ...SMALL, batchBytesMax });
    const rows = t.mock.method(scenario.s.store, "visitHistory");
    const seen = new Recorder();
    const keys = Array.from({ length: 150 }, (_, at) => `k${String(at).padStart(4, "0")}`);
    for (const key of keys) watch(watchers, one(key), seen);
    scenario.deleteAll();
    while (watchers.unsyncedCount > 0) {
      seen.isReady = true;
      seen.accepts = 50;
      watchers.resume(seen);
      catchUp(watchers);
    }
    assert.deepEqual(
      seen.notifications.toSorted(),
      keys.map((key) => `-${key}@3`),
    );
    const scans = rows.mock.calls.filter(({ arguments: [, , fromSub] }) => fromSub === 0);
    assert.equal(scans.length === 1, isKept);
  });
}

test("the events of a large revision are packed and can be read in every form", async (t) => {
  const scenario = await large(t);
  let given: WatchEvents = [];
  const receiver: WatchReceiver = {
    isReady: true,
    onEvents: (_, events) => {
      given = events;
    },
    onCompacted: () => assert.fail("nothing is compacted"),
  };
  watch(scenario.watchers, ALL, receiver);
  scenario.deleteAll();
  mostChangesRead(scenario);
  assert.ok(given instanceof PackedEvents);
  assert.equal(given.length, KEYS);
  assert.equal(
    given.blocks.reduce((sum, { length }) => sum + length, 0),
    given.bytes,
  );
  assert.equal(
    Array.from(given, (event) => show(event, false)).join(" "),
    scenario.expected.replace(/ \(was \d+@2\)/g, ""),
  );
});

test("large previous key-values of a transaction are also packed in steps", async (t) => {
  const s = await storeFixture(t);
  for (let i = 0; i < 20; i++) s.put(`k${i}`, "x".repeat(200_000));
  const watchers = watchersOf(s.store);
  const [previous, bare] = [new Recorder(), new Recorder()];
  watch(watchers, ALL, previous, { withPrevious: true });
  watch(watchers, ALL, bare);
  s.delete("k", "l");
  assert.deepEqual([previous.notifications.length, bare.notifications.length], [0, 1]);
  catchUp(watchers);
  assert.equal(previous.notifications.length, 1);
  assert.equal(previous.notifications[0]!.match(/x{200000}/g)?.length, 20);
});

// ---- random operations ----------------------------------------------------------------------------------------------

const key = fc.constantFrom("a", "b", "c", "d", "\xff\xfe");
const rangeOfKeys = fc.oneof(
  key.map((key) => one(key)),
  fc
    .tuple(key, key)
    .filter(([a, b]) => a < b)
    .map(([key, end]) => ({ key, end })),
  key.map((key) => ({ key, end: "" })),
);
const change = fc.oneof(
  fc.record({ kind: fc.constant("put" as const), key, value: fc.nat(99).map(String) }),
  fc.record({ kind: fc.constant("delete" as const), key, end: fc.option(key, { nil: undefined }) }),
);
const step = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.record({
      kind: fc.constant("txn" as const),
      changes: fc.array(change, { minLength: 1, maxLength: 4 }),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant("watch" as const),
      range: rangeOfKeys,
      receiver: fc.nat(2),
      start: fc.oneof(fc.constant("now" as const), fc.integer({ min: -12, max: 6 })),
      withoutPuts: fc.boolean(),
      withoutDeletes: fc.boolean(),
    }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("catch up" as const) }) },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("accepts" as const),
      receiver: fc.nat(2),
      count: fc.nat(3),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant("cancel" as const), watcher: fc.nat(20) }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("compact" as const), back: fc.nat(4) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("replace" as const) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("time" as const) }) },
);

/** With small limits a transaction of few changes is a large one. */
const limits = fc.record({
  deliveriesPerIterationMax: fc.constantFrom(1, 3, 10_000),
  changesPerStepMax: fc.constantFrom(1, 2, 3, 1_000),
});

interface Row {
  readonly revision: number;
  readonly key: string;
  readonly shown: string;
}

/** A watcher with the expected events, from a table of all changes. */
class CheckedWatcher {
  readonly received: string[] = [];
  compacted: number | undefined;
  readonly #first: number;
  #last = 0;
  watcher!: Watcher;

  constructor(first: number) {
    this.#first = first;
  }

  onEvents(given: WatchEvents): void {
    const events = [...given];
    assert.equal(events.length, given.length);
    assert.equal(this.compacted, undefined, "nothing is sent after onCompacted");
    assert.ok(events.length > 0);
    assert.ok(events[0]!.revision > this.#last, "a revision is not split, and not sent twice");
    this.#last = events.at(-1)!.revision;
    for (const event of events) this.received.push(show(event, false));
  }

  /** It must have received everything, unless its history was compacted before. */
  check(table: readonly Row[]): void {
    const { range, options } = this.watcher;
    const due = table.filter(({ revision, key, shown }) => {
      const isIn =
        range.end === undefined
          ? key === range.key
          : key >= range.key && (range.end === "" || key < range.end);
      const isWanted = shown.startsWith("+") ? !options.withoutPuts : !options.withoutDeletes;
      return isIn && isWanted && revision >= this.#first;
    });
    if (this.compacted === undefined && this.watcher.state !== "cancelled") {
      assert.deepEqual(
        this.received,
        due.map(({ shown }) => shown),
      );
      return;
    }
    assert.deepEqual(
      this.received,
      due.slice(0, this.received.length).map(({ shown }) => shown),
    );
    if (this.compacted === undefined) return;
    assert.ok(
      this.watcher.nextRevision < this.compacted,
      "a watcher with complete history is not ended",
    );
    const missed = due[this.received.length];
    if (missed !== undefined) {
      assert.ok(
        missed.revision >= this.watcher.nextRevision,
        "it received everything before its next revision",
      );
    }
  }
}

const RUNS = Number(process.env["WALNUT_PROPERTY_RUNS"] ?? 200);

test("after random operations each watcher has received exactly the changes of a reference table, in order and once", () =>
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), limits, async (steps, limits) => {
      const s = new StoreFixture({
        store: { compactionBatchMax: 3 },
        backend: { batchWritesMax: 5 },
      });
      await s.open();
      const watchers = watchersOf(s.store, limits);
      const table: Row[] = [];
      const checked = new Map<Watcher, CheckedWatcher>();
      const receivers = Array.from({ length: 3 }, () => ({
        accepts: 2,
        get isReady(): boolean {
          return this.accepts > 0;
        },
        onEvents(watcher: Watcher, events: WatchEvents): void {
          this.accepts--;
          checked.get(watcher)!.onEvents(events);
        },
        onCompacted(watcher: Watcher, revision: number): void {
          checked.get(watcher)!.compacted = revision;
        },
      }));
      for (const step of steps) {
        switch (step.kind) {
          case "txn":
            table.push(...transaction(s, step.changes));
            break;
          case "watch": {
            const current = s.store.revision;
            const startRevision = step.start === "now" ? 0 : Math.max(1, current + step.start);
            const { withoutPuts, withoutDeletes } = step;
            const options = { ...PLAIN, startRevision, withoutPuts, withoutDeletes };
            const watcher = new Watcher(0, step.range, receivers[step.receiver]!, options);
            const expectation = new CheckedWatcher(
              startRevision === 0 ? current + 1 : startRevision,
            );
            expectation.watcher = watcher;
            checked.set(watcher, expectation);
            watchers.add(watcher);
            break;
          }
          case "catch up":
            watchers.beginIteration();
            watchers.catchUp();
            break;
          case "accepts": {
            const receiver = receivers[step.receiver]!;
            receiver.accepts = step.count;
            if (receiver.isReady) watchers.resume(receiver);
            break;
          }
          case "cancel": {
            const watcher = [...checked.keys()][step.watcher];
            if (watcher !== undefined) watchers.cancel(watcher);
            break;
          }
          case "compact": {
            const revision = s.store.revision - step.back;
            if (revision > Math.max(0, s.store.compactRevision)) {
              // A restart may interrupt it.
              s.store.compact(revision).finished.catch(() => undefined);
            }
            break;
          }
          case "replace":
            watchers.detach();
            await s.restart();
            watchers.attach(s.store);
            break;
          case "time":
            await s.clock.run(200);
        }
        watchers.check();
      }
      for (const receiver of receivers) {
        receiver.accepts = Infinity;
        watchers.resume(receiver);
      }
      watchers.beginIteration();
      catchUp(watchers);
      assert.equal(watchers.unsyncedCount, 0);
      for (const expectation of checked.values()) expectation.check(table);
      await s.close();
    }),
    { numRuns: RUNS },
  ));

/** Makes changes that are allowed in one transaction; returns their rows. */
function transaction(
  s: StoreFixture,
  changes: readonly (
    | { kind: "put"; key: string; value: string }
    | { kind: "delete"; key: string; end: string | undefined }
  )[],
): Row[] {
  const main = s.store.revision + 1;
  const rows: Row[] = [];
  const touched = new Set<string>();
  const txn = s.store.write();
  for (const change of changes) {
    if (change.kind === "put") {
      // etcd's API allows a transaction to change a key only once.
      if (touched.has(change.key)) continue;
      touched.add(change.key);
      txn.put(bytesFromLatin1(change.key), bytesFromLatin1(change.value), 0n);
      rows.push({
        revision: main,
        key: change.key,
        shown: `+${change.key}=${change.value}@${main}`,
      });
      continue;
    }
    const hit = txn.range(change).kvs.map((kv) => latin1FromBytes(kv.key));
    if (hit.some((key) => touched.has(key))) continue;
    txn.deleteRange(change);
    for (const key of hit) {
      touched.add(key);
      rows.push({ revision: main, key, shown: `-${key}@${main}` });
    }
  }
  txn.end();
  return rows;
}

test("watchers that resume at different revisions share two passes over the history", async (t) => {
  const s = await storeFixture(t);
  const [revisions, changesPerStepMax] = [2_000, 10];
  for (let number = 0; number < revisions; number++) s.put("busy");
  s.put("quiet");
  const scans = t.mock.method(s.store, "visitHistory");
  const watchers = watchersOf(s.store, { deliveriesPerIterationMax: 1_000, changesPerStepMax });
  const seen = new Recorder();
  for (let at = 0; at < 100; at++) {
    watch(watchers, one("quiet"), seen, { startRevision: 2 + ((at * 37) % 100) * 20 });
  }
  catchUp(watchers);
  assert.equal(seen.notifications.length, 100);
  assert.ok(
    scans.mock.callCount() <= (2 * revisions) / changesPerStepMax + 2,
    `${scans.mock.callCount()} scans`,
  );
});

test("thousands of watchers that resume on keys of their own share one pass over the history", async (t) => {
  const s = await storeFixture(t);
  for (let i = 0; i < 10; i++) s.put("other", "1");
  const watchers = watchersOf(s.store);
  const visits = t.mock.method(s.store, "visitHistory");
  for (let i = 0; i < 3_000; i++) {
    watch(watchers, one(`key-${i}`), new Recorder(), { startRevision: 2 + (i % 10) });
  }
  catchUp(watchers);
  assert.deepEqual([watchers.unsyncedCount, visits.mock.callCount()], [0, 1]);
});

test("thousands of watchers that resume on one key get its few changes together", async (t) => {
  const s = await storeFixture(t);
  for (let number = 1; number <= 4_000; number++) s.put(number % 1_000 === 0 ? "shared" : "other");
  const watchers = watchersOf(s.store);
  const seen = new Recorder();
  for (let i = 0; i < 2_000; i++) watch(watchers, one("shared"), seen, { startRevision: 2 + i });
  catchUp(watchers);
  assert.equal(watchers.eventCount, 7_000);
  assert.ok(seen.notifications.length < 3_000, `${seen.notifications.length} responses`);
});
