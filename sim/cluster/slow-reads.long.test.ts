/** Reads of `db` that hang, in simulated time. No member has a cache, and neither has its system. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeKeyValue } from "../../src/base/proto/fast/key-value.ts";
import {
  Compare,
  Compare_CompareTarget,
  RangeRequest_SortTarget,
  type RangeRequest,
  type RequestOp,
} from "../../src/base/proto/generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../../src/base/proto/generated/mvccpb/kv.ts";
import { MessageType } from "../../src/base/proto/raft.ts";
import type { Member } from "../../src/server/member/member.ts";
import {
  bytesOf,
  deleteRequest,
  getRequest,
  putRequest,
  rangeRequest,
  textOf,
  txnRequest,
} from "../../src/server/member/test-support/fixture.ts";
import type { WatchEvent } from "../../src/storage/mvcc/watch/watch-event.ts";
import { CALM_DISK } from "./machine.ts";
import { ignore, loadedCluster, memberOf, outcomeOf } from "./test-support/loaded-cluster.ts";

const KEYS = 300;
/** Less than an election timeout, after which a leader would hand over. */
const HANG_MS = 800;
const HEARTBEATS_MIN = 2 * 7;
const READ_FAULT = { kinds: ["read"], pathEnd: "/db", nth: 1, code: "DISK_IO" } as const;

const keyOf = (number: number): string => `k${String(number).padStart(3, "0")}`;
const valueOf = (number: number): string => `${number}`.padEnd(1_500, ".");
const numbers = (from: number, to: number): number[] =>
  Array.from({ length: to - from }, (_, at) => from + at);
const valuesOf = (kvs: readonly (KeyValue | undefined)[]): string[] =>
  kvs.map((kv) => textOf(kv!.value));
const rangeOf = (value: RangeRequest): RequestOp => ({ request: { $case: "requestRange", value } });

function hasValue(number: number): Compare {
  const targetUnion = { $case: "value", value: bytesOf(valueOf(number)) } as const;
  return {
    ...Compare.create(),
    key: bytesOf(keyOf(number)),
    target: Compare_CompareTarget.VALUE,
    targetUnion,
  };
}

function get(member: Member, key: string): Promise<string> {
  return new Promise((resolve, reject) =>
    member.reads.getWithCallback(getRequest(key, false), {
      resolve: (pair) => resolve(textOf(decodeKeyValue(pair!).value)),
      reject,
    }),
  );
}

/** Resolves with so many events of the keys `[from, to)`. */
function watch(
  member: Member,
  from: number,
  to: number,
  startRevision: number,
  count: number,
): Promise<WatchEvent[]> {
  return new Promise((resolve, reject) => {
    const events: WatchEvent[] = [];
    const onEvents = (_: unknown, found: unknown): void => {
      if (events.push(...(found as WatchEvent[])) >= count) resolve(events);
    };
    member.watches
      .open({ isReady: true, onEvents, onNotice: ignore, onEnd: reject }, { requiresLeader: false })
      .create({
        span: { key: keyOf(from), end: keyOf(to) },
        watchId: 0,
        startRevision,
        withPrevious: true,
        withoutPuts: false,
        withoutDeletes: false,
        reportsProgress: false,
        inFragments: false,
      });
  });
}

async function coldCluster() {
  const loaded = await loadedCluster(3, { cacheBytes: 0, appliedKeysPerTurnMax: 20 });
  const { cluster, pass, until, now, sent } = loaded;
  const member = memberOf(loaded.leader);
  const during = async <Result>(work: Promise<Result>): Promise<Result> => {
    const outcome = outcomeOf(work);
    const end = now() + 20_000;
    await until(() => outcome.value !== "pending" || now() > end);
    assert.notEqual(outcome.value, "pending");
    return work;
  };
  for (const machine of cluster.machines) machine.diskHabits = { ...CALM_DISK, uncachedOneIn: 1 };
  const puts = numbers(0, KEYS).map((number) =>
    member.writes.put(putRequest(keyOf(number), valueOf(number))),
  );
  const first = (await during(Promise.all(puts)))[0]!.header!.revision;
  await during(
    Promise.all(
      numbers(1, KEYS).map((id) => member.leases.leaseGrant({ ID: BigInt(id), TTL: 9_000 })),
    ),
  );
  return {
    ...loaded,
    member,
    first,
    during,
    /** Checks that the work waits for a read, and that heartbeats and their responses do not. */
    whileReadsHang: async <Result>(begin: () => Promise<Result>): Promise<Result> => {
      await pass(4_000); // pages that were written or fetched are dropped
      const beats = (): number[] => [
        sent(MessageType.heartbeat),
        sent(MessageType.heartbeatResponse),
      ];
      const before = beats();
      for (const machine of cluster.machines) machine.readsHangUntil = now() + HANG_MS;
      const work = begin();
      const outcome = outcomeOf(work);
      await pass(HANG_MS - 1);
      assert.equal(outcome.value, "pending");
      for (const [at, count] of beats().entries()) assert.ok(count - before[at]! >= HEARTBEATS_MIN);
      const result = await during(work);
      await pass(1_100); // the commit
      for (const machine of cluster.machines) assert.equal(machine.blockingReads, 0);
      return result;
    },
  };
}

test("heartbeats go on while a call waits for a read of db, and its result is right", async (t) => {
  const { member, followers, first, whileReadsHang, during } = await coldCluster();
  const { reads, writes, leases, maintenance } = member;
  const span = (from: number, to: number, more = {}): RangeRequest =>
    rangeRequest(keyOf(from), { rangeEnd: bytesOf(keyOf(to)), ...more });

  await t.test("a get, while a put and a get of its key need no read", async () => {
    const order: string[] = [];
    const value = await whileReadsHang(() => {
      void writes
        .put(putRequest("new", "1"))
        .then(async () => order.push(await get(member, "new")));
      return get(member, keyOf(1)).finally(() => order.push("cold"));
    });
    assert.deepEqual([value, order], [valueOf(1), ["1", "cold"]]);
  });

  await t.test("a get on a follower, and one at a revision", async () => {
    assert.equal(await whileReadsHang(() => get(memberOf(followers[0]!), keyOf(5))), valueOf(5));
    const { kvs } = await whileReadsHang(() =>
      reads.range(rangeRequest(keyOf(9), { revision: first + 9 })),
    );
    assert.deepEqual(valuesOf(kvs), [valueOf(9)]);
  });

  await t.test("a read-only transaction that compares a value", async () => {
    const request = txnRequest({ compare: [hasValue(20)], success: [rangeOf(span(30, 40))] });
    const { succeeded, ranges } = await whileReadsHang(() => reads.readTxn(request));
    assert.deepEqual([succeeded, ranges[0]!.count], [true, 10]);
  });

  await t.test("a put and a deletion with previous pairs, before a later write", async () => {
    const [put, later] = await whileReadsHang(() =>
      Promise.all([
        writes.put(putRequest(keyOf(40), "a", { prevKv: true })),
        writes.put(putRequest(keyOf(40), "b")),
      ]),
    );
    assert.deepEqual(valuesOf([put.prevKv]), [valueOf(40)]);
    assert.ok(put.header!.revision < later.header!.revision);
    for (const [from, to] of [
      [50, 60],
      [60, 100],
    ] as const) {
      const request = deleteRequest(keyOf(from), { rangeEnd: bytesOf(keyOf(to)), prevKv: true });
      const { prevKvs } = await whileReadsHang(() => writes.deleteRange(request));
      assert.deepEqual(valuesOf(prevKvs), numbers(from, to).map(valueOf));
    }
  });

  await t.test("a range of replaced pairs, sorted by their create revisions", async () => {
    const request = span(50, 100, {
      revision: first + KEYS,
      sortTarget: RangeRequest_SortTarget.CREATE,
    });
    assert.deepEqual(
      valuesOf((await whileReadsHang(() => reads.range(request))).kvs),
      numbers(50, 100).map(valueOf),
    );
  });

  await t.test("a writing transaction, short or long", async () => {
    for (const [number, end] of [
      [100, 115],
      [120, 160],
    ] as const) {
      const put = putRequest(keyOf(number + 5), "", { ignoreValue: true });
      const success: RequestOp[] = [
        { request: { $case: "requestPut", value: put } },
        rangeOf(span(number + 5, end)),
      ];
      const { responses } = await whileReadsHang(() =>
        writes.txn(txnRequest({ compare: [hasValue(number)], success })),
      );
      const { response } = responses[1]!;
      assert.ok(response?.$case === "responseRange");
      assert.deepEqual(valuesOf(response.value.kvs), numbers(number + 5, end).map(valueOf));
    }
  });

  await t.test("a transaction does not read the branch that it does not take", async () => {
    const success: RequestOp[] = [
      { request: { $case: "requestPut", value: putRequest("new", "2") } },
    ];
    const request = txnRequest({
      compare: [hasValue(170)],
      success,
      failure: [rangeOf(span(175, 190))],
    });
    const order: string[] = [];
    await whileReadsHang(() => {
      void writes.put(putRequest(keyOf(170), valueOf(170)));
      const txn = writes.txn(request).then(({ succeeded }) => order.push(`${succeeded}`));
      return Promise.all([txn, get(member, keyOf(3)).then(() => order.push("cold"))]);
    });
    assert.deepEqual(order, ["true", "cold"]);
  });

  await t.test("the revocation of a lease", async () => {
    await whileReadsHang(() => leases.leaseRevoke({ ID: 1n }));
    assert.deepEqual([leases.control.has(1n), leases.control.has(2n)], [false, true]);
  });

  await t.test("a watcher that reads the history", async () => {
    const events = await whileReadsHang(() => watch(member, 200, 260, first, 60));
    assert.deepEqual(
      valuesOf(events.map(({ keyValue }) => decodeKeyValue(keyValue))),
      numbers(200, 260).map(valueOf),
    );
  });

  await t.test("a synced watcher that needs previous pairs", async () => {
    const events = await whileReadsHang(() => {
      const found = watch(member, 200, 260, 0, 3);
      void writes.put(putRequest(keyOf(200), "a"));
      void writes.deleteRange(deleteRequest(keyOf(230)));
      void writes.put(putRequest(keyOf(200), "b"));
      return found;
    });
    assert.deepEqual(valuesOf(events.map(({ previous }) => decodeKeyValue(previous!))), [
      valueOf(200),
      valueOf(230),
      "a",
    ]);
  });

  await t.test("such a watcher, with a compaction right behind the change", async () => {
    const [[event]] = await whileReadsHang(() =>
      Promise.all([
        watch(member, 280, 281, 0, 1),
        writes.put(putRequest(keyOf(280), "a")),
        writes.put(putRequest("new", "3")),
        writes.compact({ revision: member.observe().revision + 2, physical: false }),
      ]),
    );
    assert.deepEqual(valuesOf([decodeKeyValue(event!.previous!)]), [valueOf(280)]);
  });

  await t.test("such a watcher stays synced when a lease is revoked", async () => {
    await during(writes.put(putRequest(keyOf(285), valueOf(285), { lease: 290n })));
    await during(
      Promise.all(numbers(0, 20).map((at) => writes.put(putRequest(`later${at}`, valueOf(at))))),
    );
    const [[event], unsynced] = await whileReadsHang(() =>
      Promise.all([
        watch(member, 285, 286, 0, 1),
        leases.leaseRevoke({ ID: 290n }).then(() => member.watches.unsyncedCount),
      ]),
    );
    assert.deepEqual([valuesOf([decodeKeyValue(event!.previous!)]), unsynced], [[valueOf(285)], 0]);
  });

  await t.test(
    "a compaction, hashes, measurements, the check of db and a defragmentation",
    async () => {
      const all = async (): Promise<string[]> =>
        valuesOf((await during(reads.range(span(0, KEYS)))).kvs);
      const before = await all();
      await whileReadsHang(() =>
        writes.compact({ revision: member.observe().revision, physical: true }),
      );
      const { revision } = member.observe();
      const hashes = (): Promise<number[]> =>
        Promise.all(
          [member, ...followers.map(memberOf)].map(
            async (each) => (await each.maintenance.hashKv({ revision })).hash,
          ),
        );
      assert.equal(new Set(await whileReadsHang(hashes)).size, 1);
      await whileReadsHang(() => maintenance.hash());
      await whileReadsHang(() =>
        member.space.measureHistory({ enoughBytes: Infinity, stepBytes: 1 }),
      );
      assert.equal(
        await whileReadsHang(() => member.files.checkDatabase(() => Promise.resolve())),
        undefined,
      );
      await whileReadsHang(() => maintenance.defragment());
      assert.deepEqual(await all(), before);
    },
  );
});

test("a leader whose read of db hangs hands over, and no client loses its lease", async () => {
  const { cluster, leader, member, pass, now, term, holdLeases, logged, during } =
    await coldCluster();
  const assertLeasesLive = await holdLeases(cluster.machines);
  await pass(4_000);
  const before = term();
  leader.readsHangUntil = now() + 5_000;
  const value = get(member, keyOf(1));
  await pass(1_500);
  assert.notEqual(cluster.leader(), leader);
  assert.equal(logged("not ready until the read is completed", leader), 1);
  assert.equal(await during(value), valueOf(1));
  await assertLeasesLive();
  assert.equal(term(), before + 1);
});

test("a read that fails in the background fails a get, and stops a member that needs it for an entry", async () => {
  const { followers, pass, during } = await coldCluster();
  const [machine] = followers as [(typeof followers)[0]];
  const member = memberOf(machine);
  const process = machine.process!;
  process.mayFail = true;
  await pass(4_000);
  machine.disk.fail(READ_FAULT);
  await assert.rejects(during(get(member, keyOf(1))), { code: "DISK_IO" });
  assert.equal(await during(get(member, keyOf(1))), valueOf(1));
  machine.disk.fail(READ_FAULT);
  void member.writes.put(putRequest(keyOf(100), "a", { prevKv: true })).catch(ignore);
  await pass(100);
  assert.match(String(process.failure), /DISK_IO/);
});

test("a watcher that catches up waits for many previous pairs at once", async () => {
  const { cluster, member, during, pass, now } = await coldCluster();
  const changes = numbers(0, KEYS).map((number) =>
    member.writes.put(putRequest(keyOf(number), "changed")),
  );
  const from = (await during(Promise.all(changes)))[0]!.header!.revision;
  await pass(4_000);
  const found = watch(member, 0, KEYS, from, KEYS);
  const outcome = outcomeOf(found);
  let waits = 0;
  for (; outcome.value === "pending" && waits < KEYS; waits++) {
    for (const machine of cluster.machines) machine.readsHangUntil = now() + 50;
    await pass(50);
  }
  const previous = (await during(found)).map((event) => decodeKeyValue(event.previous!));
  assert.deepEqual(valuesOf(previous), numbers(0, KEYS).map(valueOf));
  assert.ok(waits > 1 && waits < 12, `${waits} waits`); // one pair at a time needs 26
});

test("a health check and a write do not wait behind a crowd of gets, although the crowd wants their pages, too", async () => {
  const { cluster, member, during, pass, now } = await coldCluster();
  await pass(4_000);
  for (const machine of cluster.machines) {
    machine.readsHangUntil = now() + 100;
    // A read that is slow by chance would be overtaken, whatever its place in the queue.
    machine.diskHabits = { ...machine.diskHabits, waitOneIn: 0 };
  }
  let served = 0;
  const crowd = numbers(0, KEYS).map((at) =>
    get(member, keyOf(KEYS - 1 - at)).finally(() => served++),
  );
  await pass(10);
  const write = member.writes.put(putRequest(keyOf(20), "a", { prevKv: true }));
  const servedBefore = [member.reads.probe("serializable"), write].map((work) =>
    work.then(() => served),
  );
  for (const count of await during(Promise.all(servedBefore))) {
    assert.ok(count < KEYS / 4, `behind ${count} gets`);
  }
  assert.deepEqual(valuesOf([(await write).prevKv]), [valueOf(20)]);
  assert.deepEqual(
    (await during(Promise.all(crowd))).slice(0, 200),
    numbers(100, KEYS).map(valueOf).toReversed(),
  );
});

test("a write that is rejected reads no pair, and one that waits before its first change holds up no serializable read", async () => {
  const { cluster, member, during, pass, now } = await coldCluster();
  await pass(4_000);
  for (const machine of cluster.machines) machine.readsHangUntil = now() + HANG_MS;
  const deletion = deleteRequest(keyOf(0), { rangeEnd: bytesOf(keyOf(10)), prevKv: true });
  const success: RequestOp[] = [
    { request: { $case: "requestDeleteRange", value: deletion } },
    { request: { $case: "requestPut", value: putRequest("new", "", { lease: 9_999n }) } },
  ];
  await assert.rejects(during(member.writes.txn(txnRequest({ success }))), {
    code: "LEASE_NOT_FOUND",
  });
  const waiting = outcomeOf(member.writes.deleteRange(deletion));
  await pass(100);
  await during(member.reads.range(rangeRequest("new", { serializable: true })));
  assert.ok(now() < cluster.machines[0]!.readsHangUntil);
  assert.equal(waiting.value, "pending");
});
