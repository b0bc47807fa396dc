/** Undoes single requests and ranges of them, on young and on aged directories. */
import assert from "node:assert/strict";
import test from "node:test";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import { bytesOf, rangeRequest, textOf } from "../../server/member/test-support/fixture.ts";
import { Store } from "../../storage/mvcc/store.ts";
import { op, txnRequest } from "../../storage/mvcc/test-support/requests.ts";
import type { PutBackServer } from "./put-back.ts";
import { BACKUP, UndoFixture, type Selection } from "./test-support/fixture.ts";
import { outlineOf } from "./key-changes.ts";
import type { Points } from "./key-history.ts";

const only = (point: Points["from"]): Selection => ({ points: { from: point, to: point } });
const since = (revision: number): Selection => ({ points: { from: { revision }, to: "end" } });

for (const age of ["young", "purged", "compacted", "purged and compacted"]) {
  test(`a range is undone to the state before it, and newer changes stay unless forced: ${age}`, async () => {
    const f = await UndoFixture.start();
    if (age.includes("purged")) await f.purge();
    for (const key of ["app/a", "app/b", "app/c", "app/d", "other"]) await f.put(key, "old");
    await f.put("app/a", "wrong");
    const from = { index: f.index };
    await f.delete("app/a");
    await f.put("app/a", "wrong again");
    await f.put("app/b", "wrong");
    await f.delete("app/c", "app/e");
    await f.swap("app/brief", "1");
    await f.delete("app/brief");
    await f.put("other", "right");
    await f.put("app/made", "1");
    const selection = { points: { from, to: { revision: f.revision } }, prefix: bytesOf("app/") };
    await f.put("app/b", "newer");
    await f.put("app/d", "newer");
    await f.delete("app/d");
    if (age.includes("compacted")) await f.compact();

    const outcomes = {
      "app/a": "restored",
      "app/b": "newer",
      "app/c": "restored",
      "app/d": "newer",
      "app/made": "created",
    };
    assert.deepEqual(await f.undo(selection), outcomes);
    assert.deepEqual(await f.values(), {
      "app/a": "old",
      "app/b": "newer",
      "app/c": "old",
      "app/made": "1",
      other: "right",
    });
    assert.deepEqual(await f.undo(selection, { force: true }), {
      ...outcomes,
      "app/a": "present",
      "app/b": "restored",
      "app/c": "present",
      "app/d": "restored",
    });
    assert.deepEqual(await f.values(), {
      "app/a": "old",
      "app/b": "old",
      "app/c": "old",
      "app/d": "old",
      "app/made": "1",
      other: "right",
    });
  });
}

test("on an aged directory a request is found by its index and by its revision", async () => {
  const f = await UndoFixture.start();
  await f.purge();
  await f.put("a", "one");
  await f.delete("a");
  const [index, revision] = [f.index, f.revision];
  await f.put("b", "later");
  await f.compact();
  for (const point of [{ index }, { revision }]) {
    assert.deepEqual(await f.withPlan(only(point), ({ from }) => from), { index, revision });
    assert.deepEqual(await f.oldValues(only(point)), { a: "one" });
  }
});

test("an old value that only db has is found, by the index of the request, too", async () => {
  const f = await UndoFixture.start();
  await f.put("app/a", "one");
  await f.purge();
  await f.compact();
  await f.delete("app/", "app0");
  for (const point of [{ index: f.index }, { revision: f.revision }]) {
    assert.deepEqual(await f.oldValues(only(point)), { "app/a": "one" });
    assert.equal(await f.withPlan(only(point), ({ isIncomplete }) => isIncomplete), false);
  }
});

test("the value of a transaction that lost its race is not taken for the old one", async () => {
  const f = await UndoFixture.start();
  await f.swap("a", "first");
  await f.purge();
  const stale = (await f.content()).get("a")!.revision;
  await f.swap("a", "created again", 0);
  await f.swap("a", "winner");
  await f.swap("a", "loser", stale);
  await f.swap("a", undefined);
  const { index } = f;
  await f.compact();
  // Without the record, the creation may as well have succeeded, and both updates have failed.
  assert.match((await f.oldValues(only({ index })))["a"]!, /\(request\)$/);
  f.hasRecord = true;
  assert.deepEqual(await f.oldValues(only({ index })), { a: "winner" });
  assert.deepEqual(await f.oldValues(only({ index: index - 1 })), {});
});

test("an outdated transaction after a put without a condition is not taken for the key's writer", async () => {
  const f = await UndoFixture.start();
  await f.put("a", "first");
  const stale = f.revision;
  await f.purge();
  await f.put("a", "plain");
  await f.swap("a", "loser", stale);
  await f.put("b", "1");
  await f.swap("a", "wrong");
  const { index } = f;
  await f.compact();
  assert.deepEqual(await f.oldValues(only({ index })), { a: "plain" });
});

test("a backup from before the log supplies old values, and those that may be outdated are marked", async () => {
  const f = await UndoFixture.start();
  for (const key of ["app/changed", "app/gone", "app/plain", "app/same"]) await f.put(key, "saved");
  await f.backUp();
  const afterBackup = f.revision + 1;
  await f.put("app/changed", "lost");
  await f.delete("app/gone");
  await f.purge();
  await f.put("earlier", "1");
  await f.swap("app/same", undefined);
  await f.put("between", "1");
  await f.swap("app/changed", undefined);
  await f.delete("app/plain");
  await f.put("later", "1");
  await f.compact();
  const selection = {
    points: { from: { index: f.index - 5 }, to: "end" },
    prefix: bytesOf("app/"),
  } as const;
  assert.deepEqual(await f.undo(selection), {
    "app/same": "unknown",
    "app/changed": "unknown",
    "app/plain": "unknown",
  });
  const saved = {
    "app/same": "saved",
    "app/changed": "saved (backup)",
    "app/plain": "saved (backup)",
  };
  assert.deepEqual(await f.oldValues({ ...selection, base: BACKUP }), saved);
  assert.deepEqual(await f.oldValues({ ...selection, ...since(afterBackup), base: BACKUP }), {
    ...saved,
    "app/gone": "saved (backup)",
  });
  assert.deepEqual(
    await f.undo({ ...selection, base: BACKUP }, { includeUncertain: false, force: true }),
    {
      "app/same": "restored",
      "app/changed": "uncertain",
      "app/plain": "uncertain",
    },
  );
});

test("a request that is older than the log is undone from a backup, by its revision", async () => {
  const f = await UndoFixture.start();
  await f.put("a", "right");
  await f.put("gone", "1");
  await f.backUp();
  await f.put("a", "wrong");
  const selection = only({ revision: f.revision });
  await f.delete("gone");
  await f.purge();
  await f.compact();
  assert.deepEqual(await f.oldValues(selection), { a: "unknown" });
  assert.deepEqual(await f.undo({ ...selection, base: BACKUP }), { a: "restored" });
  assert.deepEqual(await f.values(), { a: "right" });
});

test("a deleted prefix whose keys may be older than the log is reported as incomplete", async () => {
  const f = await UndoFixture.start();
  await f.put("app/old", "1");
  await f.purge();
  await f.put("app/new", "2");
  await f.delete("app/", "app0");
  const selection = only({ index: f.index });
  await f.compact();
  assert.deepEqual(await f.oldValues(selection), { "app/new": "2" });
  assert.equal(await f.withPlan(selection, ({ isIncomplete }) => isIncomplete), true);
});

for (const [keyCount, listed, unlistedCount] of [
  [2, 3, 0],
  [150, 1, 150],
] as const) {
  test(`the record says exactly how many old values are missing: ${keyCount}`, async () => {
    const f = await UndoFixture.start();
    f.hasRecord = true;
    for (let i = 0; i < keyCount; i++) {
      await f.put(`app/${"older than the log".repeat(4)}/${i}`, "1");
    }
    await f.purge();
    await f.put("app/new", "2");
    await f.delete("app/", "app0");
    const selection = only({ index: f.index });
    await f.compact();
    const oldValues = Object.values(await f.oldValues(selection));
    assert.deepEqual(oldValues.toSorted(), ["2", ...Array<string>(listed - 1).fill("unknown")]);
    assert.deepEqual(
      await f.withPlan(selection, ({ isIncomplete, gap }) => [isIncomplete, gap!.unlistedCount]),
      [unlistedCount > 0, unlistedCount],
    );
  });
}

test("points that do not exist, or are in the wrong order, are refused with what there is", async () => {
  const f = await UndoFixture.start();
  await f.purge();
  await f.put("a", "1");
  await f.put("a", "2");
  await assert.rejects(
    f.changes(only({ index: 2 })),
    /entry 2 cannot be reached: the log has the entries \d+ to \d+/,
  );
  const fromPurged = { points: { from: { index: 2 }, to: "end" } } as const;
  assert.equal(
    await f.withPlan(fromPurged, ({ isIncomplete }) => isIncomplete),
    true,
    "a range begins where the log does",
  );
  await assert.rejects(
    f.changes(only({ revision: 500 })),
    /revision 500 cannot be reached: the last one is \d+/,
  );
  await assert.rejects(f.changes(only({ revision: 1 })), /makes revision 2/);
  const points = { from: { index: f.index }, to: { revision: f.revision - 1 } };
  await assert.rejects(f.changes({ points }), /--from is after --to/);
});

test("a key keeps its lease; if that is gone, it is restored without one or left out", async () => {
  const f = await UndoFixture.start();
  for (const [key, lease] of [
    ["alive", 1n],
    ["gone", 2n],
    ["lock", 2n],
    ["racing", 3n],
  ] as const) {
    if (key !== "lock") await f.grant(lease);
    await f.put(key, "1", lease);
  }
  await f.delete("a", "z");
  await f.revoke(2n);
  const missing: bigint[] = [];
  let isRevoked = false;
  const expiring: PutBackServer = {
    ...f.server,
    hasLease: async (lease) => {
      const exists = await f.server.hasLease(lease);
      if (lease === 3n && !isRevoked) await f.member.leases.leaseRevoke({ ID: lease });
      isRevoked ||= lease === 3n;
      return exists;
    },
  };
  const options = {
    outlivesLease: (key: Uint8Array) => textOf(key) !== "lock",
    onMissingLease: (lease: bigint) => void missing.push(lease),
  };
  const outcomes = await f.undo(only({ revision: f.revision }), options, expiring);
  assert.deepEqual(outcomes, {
    alive: "restored",
    gone: "restored",
    lock: "expired",
    racing: "restored",
  });
  assert.deepEqual(missing, [2n, 3n]);
  const { kvs } = await f.wait(f.member.reads.range(rangeRequest("a", { rangeEnd: bytesOf("z") })));
  assert.deepEqual(
    kvs.map(({ lease }) => lease),
    [1n, 0n, 0n],
  );
});

test("an interrupted undo continues, within the limits of the server, and loses no concurrent write", async () => {
  const f = await UndoFixture.start();
  for (let i = 10; i < 30; i++) await f.put(`key/${i}`, `value ${i}`);
  const before = await f.values();
  await f.delete("key/", "key0");
  const selection = only({ revision: f.revision });
  let writesLeft = 2;
  const limited: PutBackServer = {
    ...f.server,
    txn: async (request) => {
      if (request.success.length > 4) {
        throw new Error("etcdserver: too many operations in txn request");
      }
      if (request.success[0]!.request!.$case === "requestRange") return f.server.txn(request);
      if (writesLeft === 2) await f.put("key/10", "between the read and the write");
      if (writesLeft-- === 0) throw new Error("connection lost");
      return f.server.txn(request);
    },
  };
  await assert.rejects(f.undo(selection, {}, limited), /connection lost/);
  const written = Object.keys(await f.values()).length;
  assert.ok(written > 1 && written < 20);
  const outcomes = Object.values(await f.undo(selection, {}, limited));
  assert.deepEqual(outcomes, [
    "newer",
    ...Array<string>(written - 1).fill("present"),
    ...Array<string>(20 - written).fill("restored"),
  ]);
  assert.deepEqual(await f.values(), { ...before, "key/10": "between the read and the write" });
});

for (const age of ["young", "purged and compacted"]) {
  test(`segments that a server purges while undo reads are still used: ${age}`, async () => {
    const f = await UndoFixture.start();
    if (age !== "young") await f.purge();
    await f.put("a", "one");
    for (let i = 0; i < 8; i++) await f.put("~filler", "x".repeat(2_000));
    await f.delete("a");
    const { index } = f;
    await f.compact();
    let purged: Promise<number> | undefined;
    const onProgress = (): void => {
      purged ??= f.purgeMeanwhile();
    };
    assert.deepEqual(await f.oldValues({ ...only({ index }), onProgress }), { a: "one" });
    assert.ok((await purged)! > 1);
  });
}

test("the value of a request that may have failed is written only if it is asked for, also with force", async () => {
  const f = await UndoFixture.start();
  await f.put("price", "100");
  await f.purge();
  const is90 = {
    result: Compare_CompareResult.EQUAL,
    target: Compare_CompareTarget.VALUE,
    key: bytesOf("price"),
    rangeEnd: bytesOf(""),
  };
  const compare = [{ ...is90, targetUnion: { $case: "value", value: bytesOf("90") } as const }];
  await f.wait(f.member.writes.txn(txnRequest({ compare, success: [op.put("price", "1")] })));
  await f.delete("price");
  const deletion = only({ index: f.index });
  await f.put("other", "1");
  await f.compact();
  assert.deepEqual(await f.undo(deletion, { includeUncertain: false, force: true }), {
    price: "uncertain",
  });
  assert.deepEqual(Object.keys(await f.values()), ["other"]);
  assert.deepEqual(await f.undo(deletion, { includeUncertain: true }), { price: "restored" });
});

test("a plan reads each old object once and in the order of the file, and its list reads none", async (t) => {
  const f = await UndoFixture.start();
  const keys = [3, 1, 4, 0, 2].map((n) => `/registry/configmaps/shop/${n}`);
  for (const key of keys) await f.put(key, `value of ${key}`);
  const before = f.revision;
  await f.delete("/registry/", "/registry0");
  const reads = t.mock.method(Store.prototype, "keyValueBefore");
  const listed = await f.withPlan(only({ revision: f.revision }), (plan) => [...plan.outlines()]);
  const oldReads = reads.mock.calls.filter(
    ({ arguments: [, revision] }) => revision === before + 1,
  );
  assert.deepEqual(
    oldReads.map(({ arguments: [key] }) => key),
    keys,
  );
  assert.deepEqual(listed, (await f.changes(only({ revision: f.revision }))).map(outlineOf));
  assert.deepEqual(
    listed.map(({ key }) => textOf(key)),
    keys.toSorted(),
  );
});

for (const age of ["young", "purged and compacted"]) {
  test(`created keys are deleted on request, unless they were changed later or are older: ${age}`, async () => {
    const f = await UndoFixture.start();
    if (age !== "young") await f.purge();
    await f.swap("old", "before");
    await f.swap("old", "wrong");
    const from = { index: f.index };
    for (const key of ["made", "changed", "gone"]) await f.swap(key, "1");
    const selection = { points: { from, to: { index: f.index } } };
    await f.put("changed", "newer");
    await f.delete("gone");
    if (age !== "young") await f.compact();
    const undo = (options = {}) => f.undo(selection, { deleteCreated: true, ...options });
    const older = KeyValue.create({ createRevision: 2, version: 2 });
    assert.equal(await f.withPlan(selection, (plan) => plan.isCreation(older)), false);

    const outcomes = { old: "restored", made: "removed", changed: "newer", gone: "present" };
    assert.deepEqual(await undo(), outcomes);
    assert.deepEqual(await f.values(), { old: "before", changed: "newer" });
    assert.deepEqual(await undo({ force: true }), {
      old: "present",
      made: "present",
      changed: "removed",
      gone: "present",
    });
    assert.deepEqual(await f.values(), { old: "before" });
  });
}

test("the key of a lock is never restored, although its lease lives", async () => {
  const f = await UndoFixture.start();
  await f.grant(255n);
  for (const key of ["app/lock/ff", "app/service/1"]) await f.put(key, "", 255n);
  await f.put("app/colour/ff", "red");
  await f.delete("app/", "app0");
  const outcomes = await f.undo(only({ revision: f.revision }), { force: true });
  assert.deepEqual(outcomes, {
    "app/colour/ff": "restored",
    "app/lock/ff": "lock",
    "app/service/1": "restored",
  });
  assert.deepEqual(await f.values(), { "app/colour/ff": "red", "app/service/1": "" });
});
