import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { goSort } from "../../../base/go/go-sort.ts";
import { compareBytes } from "../../../base/binary/bytes.ts";
import {
  type RangeRequest,
  RangeRequest_SortOrder as Order,
  RangeRequest_SortTarget as SortBy,
  RangeResponse,
  type TxnRequest,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import {
  rangeMessage,
  rangeResponseSize,
  readTxnMessage,
} from "../../../base/proto/fast/large-responses.ts";
import { runToCompletion, type CooperativeTask } from "../../../base/cooperative-task.ts";
import type { BoltDatabase } from "../../bolt/database.ts";
import { openBolt } from "../../bolt/open.ts";
import type { BoltEngine } from "../backend/bolt-interface.ts";
import { makeBoltEngine } from "../backend/bolt-engine.ts";
import type { LeaseAttacher } from "../lease-attacher.ts";
import { applyRange, readRangeInSlices } from "../requests/requests.ts";
import { readTxnInSlices } from "../requests/txn.ts";
import { Watcher } from "../watch/watcher.ts";
import { Watchers } from "../watch/watchers.ts";
import { ALL, storeFixture } from "../test-support/fixture.ts";
import { op, rangeRequest, txnRequest } from "../test-support/requests.ts";

/** Keys in an order that spreads adjacent ones over the pages of `db`. */
const shuffled = (count: number): string[] =>
  Array.from({ length: count }, (_, i) => `key-${String((i * 7_919) % count).padStart(5, "0")}`);

/** Leases that store their keys, as those of a member do. */
class RememberedLeases implements LeaseAttacher {
  readonly #byKey = new Map<string, bigint>();
  readonly #nameOf = (key: Uint8Array): string => Buffer.from(key).toString("latin1");
  has = (): boolean => true;
  get hasAttachedKeys(): boolean {
    return this.#byKey.size > 0;
  }
  attach(lease: bigint, key: Uint8Array): boolean {
    return this.#byKey.set(this.#nameOf(key), lease).size > 0;
  }
  detach(key: Uint8Array): void {
    this.#byKey.delete(this.#nameOf(key));
  }
  leaseOf(key: Uint8Array): bigint {
    return this.#byKey.get(this.#nameOf(key)) ?? 0n;
  }
}

/** The simple way: all pairs as objects, filtered, sorted and cut. */
function expected(
  all: readonly KeyValue[],
  request: RangeRequest,
  revision: number,
): RangeResponse {
  const {
    limit,
    sortOrder,
    sortTarget,
    minModRevision,
    maxModRevision,
    minCreateRevision,
    maxCreateRevision,
  } = request;
  const within = (value: number, min: number, max: number): boolean =>
    value >= min && (max === 0 || value <= max);
  let kvs = all.filter(
    (kv) =>
      within(kv.modRevision, minModRevision, maxModRevision) &&
      within(kv.createRevision, minCreateRevision, maxCreateRevision),
  );
  const numberOf = (kv: KeyValue): number => {
    if (sortTarget === SortBy.VERSION) return kv.version;
    return sortTarget === SortBy.CREATE ? kv.createRevision : kv.modRevision;
  };
  const isLess = (a: KeyValue, b: KeyValue): boolean => {
    if (sortTarget === SortBy.KEY) return compareBytes(a.key, b.key) < 0;
    if (sortTarget === SortBy.VALUE) return compareBytes(a.value, b.value) < 0;
    return numberOf(a) < numberOf(b);
  };
  goSort(kvs, sortOrder === Order.DESCEND ? (a, b) => isLess(b, a) : isLess);
  const more = limit > 0 && kvs.length > limit;
  if (more) kvs = kvs.slice(0, limit);
  if (request.keysOnly) kvs = kvs.map((kv) => ({ ...kv, value: new Uint8Array(0) }));
  return {
    header: { clusterId: 0n, memberId: 0n, revision, raftTerm: 0 },
    kvs,
    more,
    count: all.length,
  };
}

async function joined(parts: Iterable<Uint8Array>): Promise<Buffer> {
  const copies: Buffer[] = [];
  for (const part of parts) copies.push(Buffer.from(part)); // the next one may overwrite it
  return Promise.resolve(Buffer.concat(copies));
}

test("every order, filter and limit gives etcd's result, as objects and as bytes, despite later writes", async (t) => {
  const s = await storeFixture(t, {
    engine: makeBoltEngine(),
    store: { leases: new RememberedLeases() },
  });
  const keys = shuffled(400);
  for (const [i, key] of keys.entries()) s.put(key, `${i % 7}`.repeat(1 + (i % 90)), BigInt(i % 3));
  for (let i = 0; i < 400; i += 3) s.put(keys[i]!, `again ${i % 5}`, BigInt(i % 2));
  s.delete("key-00100", "key-00110");
  const old = s.store.revision;
  const states = new Map([[old, s.store.range(ALL).kvs]]);
  for (let i = 0; i < 400; i += 5) s.put(keys[i]!, `later ${i % 3}`);
  s.delete("key-00200", "key-00220");
  const newest = s.store.revision;
  states.set(newest, s.store.range(ALL).kvs);
  const bound = fc.constantFrom(0, 0, 0, 150, 420);
  const requests = fc.record({
    limit: fc.constantFrom(0, 0, 1, 13, 389, 1_000),
    revision: fc.constantFrom(0, old),
    sortOrder: fc.constantFrom(Order.NONE, Order.ASCEND, Order.DESCEND),
    sortTarget: fc.constantFrom(
      SortBy.KEY,
      SortBy.VERSION,
      SortBy.CREATE,
      SortBy.MOD,
      SortBy.VALUE,
    ),
    keysOnly: fc.boolean(),
    minModRevision: bound,
    maxModRevision: bound,
    minCreateRevision: bound,
    maxCreateRevision: bound,
  });
  await fc.assert(
    fc.property(requests, async (fields) => {
      const request = rangeRequest("\0", "\0", fields);
      const answer = expected(states.get(request.revision || newest)!, request, newest);
      assert.deepEqual(applyRange(s.store, request), answer);
      const { revision, ...encoded } = await readRangeInSlices(s.store, request, s.clock);
      const message = rangeMessage({ ...encoded, header: answer.header! });
      const bytes = await joined(message.parts());
      assert.equal(revision, newest);
      assert.deepEqual(bytes, Buffer.from(RangeResponse.encode(answer).finish()));
      assert.equal(message.size, bytes.length, "the size is known in advance");
      assert.equal(rangeResponseSize(answer), bytes.length, "and without encoding");
    }),
    {
      numRuns: 300,
      // A sort without an order, with bounds that exclude nothing.
      examples: [
        [
          {
            limit: 13,
            revision: 0,
            sortOrder: Order.NONE,
            sortTarget: SortBy.VERSION,
            keysOnly: false,
            minModRevision: 0,
            maxModRevision: 0,
            minCreateRevision: 0,
            maxCreateRevision: 420,
          },
        ],
      ],
    },
  );
});

test("a response keeps only its key-values in memory, not the pages that contain them", async (t) => {
  const s = await storeFixture(t, { engine: makeBoltEngine() });
  for (const key of shuffled(600)) s.put(key, "v".repeat(2_000));
  await s.restart();
  const heldBy = (kvs: readonly KeyValue[]): number =>
    [...new Set(kvs.flatMap(({ key, value }) => [key.buffer, value.buffer]))].reduce(
      (sum, { byteLength }) => sum + byteLength,
      0,
    );
  const keysOnly = applyRange(s.store, rangeRequest("\0", "\0", { keysOnly: true }));
  assert.equal(keysOnly.kvs.length, 600);
  assert.ok(heldBy(keysOnly.kvs) < 2 * 600 * 30, `${heldBy(keysOnly.kvs)} bytes for 600 keys`);
  const few = applyRange(s.store, rangeRequest("key-00100", "key-00110"));
  assert.equal(few.kvs.length, 10);
  assert.ok(heldBy(few.kvs) < 2 * 10 * 2_100, `${heldBy(few.kvs)} bytes for ten pairs`);
});

test("a range reads each page of db once, however the keys are scattered", async (t) => {
  let db: BoltDatabase;
  const engine: BoltEngine = {
    ...makeBoltEngine(),
    open: async (d, path) => {
      db = await openBolt(d, path, { cacheBytes: 0 });
      return db;
    },
  };
  const s = await storeFixture(t, { engine });
  for (const key of shuffled(5_000)) s.put(key, "v".repeat(60));
  await s.restart();
  const { pages, freePages, cacheMisses, cachedBytes } = db!.stats();
  const { keyValues } = await readRangeInSlices(s.store, rangeRequest("\0", "\0"), s.clock);
  assert.equal(keyValues.length, 5_000);
  const after = db!.stats();
  const read = after.cacheMisses - cacheMisses;
  // The page that is being read when a step ends is read again in the next step.
  assert.ok(
    read > 100 && read < 1.2 * (pages - freePages),
    `${read} of ${pages - freePages} pages`,
  );
  assert.ok(after.cachedBytes < cachedBytes + 10 * 4096, "leaves do not stay in memory");
});

/** Runs steps to the end and counts them. */
function count(steps: CooperativeTask<unknown>): number {
  let yields = 0;
  while (steps.next().done !== true) yields++;
  return yields;
}

test("scanning, sorting and reading are divided into steps", async (t) => {
  const s = await storeFixture(t);
  for (const key of shuffled(5_000)) s.put(key, key.slice(-2));
  const ask = (fields: Partial<RangeRequest>): number =>
    count(s.store.read(ALL, rangeRequest("", "", fields)));
  const plain = ask({});
  assert.ok(plain >= 5_000 / 512, `${plain} steps`);
  const sorted = ask({ sortOrder: Order.DESCEND, sortTarget: SortBy.VALUE });
  assert.ok(sorted >= plain + 20, `${sorted} steps, ${plain} without an order`);
});

test("the ranges of a read-only transaction see the same revision, despite writes and compactions between them", async (t) => {
  const s = await storeFixture(t);
  for (const key of shuffled(2_000)) s.put(key, "1");
  const { revision } = s.store;
  const all = op.range("\0", "\0");
  const old = op.range("\0", "\0", { revision: revision - 10 });
  let now = 0;
  let turns = 0;
  s.clock.now = () => {
    now += 10;
    return now;
  };
  s.clock.yield = async () => {
    await Promise.resolve();
    s.put(`key-${String(turns++).padStart(5, "0")}`, "2");
  };
  const request: TxnRequest = txnRequest({ success: [all, old, all] });
  const reading = readTxnInSlices(s.store, request, s.clock);
  s.put("key-new", "2");
  const { finished } = s.store.compact(s.store.revision);
  const answer = await reading;
  assert.ok(turns > 10, "writes were made in between");
  assert.deepEqual(
    answer.ranges.map(({ keyValues, count, revision }) => [keyValues.length, count, revision]),
    [
      [2_000, 2_000, revision],
      [1_990, 1_990, revision],
      [2_000, 2_000, revision],
    ],
  );
  const header = { clusterId: 1n, memberId: 2n, revision, raftTerm: 3 };
  const message = readTxnMessage({
    header,
    succeeded: true,
    ranges: answer.ranges.map((range) => ({ ...range, header })),
  });
  assert.equal((await joined(message.parts())).length, message.size);
  s.clock.yield = () => Promise.resolve();
  await s.during(finished);
});

test("large key-values are copied into the blocks of a response that has been sent", async (t) => {
  const s = await storeFixture(t);
  for (const key of ["a", "b", "c"]) s.put(key, key.repeat(300_000));
  const read = (): ArrayBufferLike[] => {
    const { keyValues } = runToCompletion(s.store.read(ALL, rangeRequest("\0", "\0")));
    return Array.from(keyValues.parts(), (part) => part.buffer);
  };
  assert.equal(new Set([...read(), ...read()]).size, 3);
});

test("the previous key-values of a large deletion are read with each page once, however the keys are scattered", async (t) => {
  let db: BoltDatabase;
  const engine: BoltEngine = {
    ...makeBoltEngine(),
    open: async (d, path) => {
      db = await openBolt(d, path);
      return db;
    },
  };
  const s = await storeFixture(t, { engine });
  for (const key of shuffled(5_000)) s.put(key, "v".repeat(60));
  s.delete("k", "l");
  await s.restart();
  const watchers = new Watchers(() => undefined);
  watchers.attach(s.store);
  const receiver = {
    isReady: true,
    onEvents: () => undefined,
    onCompacted: () => assert.fail("compacted"),
  };
  const flags = {
    withoutPuts: false,
    withoutDeletes: false,
    inFragments: false,
    reportsProgress: false,
  };
  watchers.add(
    new Watcher(0, ALL, receiver, {
      ...flags,
      startRevision: s.store.revision,
      withPrevious: true,
    }),
  );
  const { pages, cacheMisses } = db!.stats();
  while (watchers.hasWork) watchers.catchUp();
  assert.equal(watchers.eventCount, 5_000);
  const read = db!.stats().cacheMisses - cacheMisses;
  assert.ok(read < 2 * pages, `${read} reads of ${pages} pages`);
});
