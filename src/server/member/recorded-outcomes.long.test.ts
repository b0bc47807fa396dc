/** What a whole member records about the entries that it applies. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { settle } from "../../../sim/clock.ts";
import { DurableLog } from "../../../sim/cluster/durable-log.ts";
import { CRASH_MODES } from "../../../sim/disk-state.ts";
import { SimDisk } from "../../../sim/disk.ts";
import { EntryParts, RequestField } from "../../base/proto/entry-parts.ts";
import { Compare, type RequestOp } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { type Entry, EntryType } from "../../base/proto/raft.ts";
import { SeededRandom } from "../../base/test-support/seeded-random.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import { listRecordFiles } from "../../storage/outcomes/files.ts";
import type { Outcome } from "../../storage/outcomes/outcome.ts";
import { believedOutcomes } from "../../storage/outcomes/test-support/read-all.ts";
import { WRITE_DELAY_MS } from "../../storage/outcomes/writer.ts";
import { listSegments } from "../../storage/wal/segment-files.ts";
import {
  bytesOf,
  DATA_DIR,
  deleteRequest,
  machineOf,
  putRequest,
  type RunningMember,
  startMember,
  stopMember,
  textOf,
  timePassesUntil,
  txnRequest,
} from "./test-support/fixture.ts";

const { outcomesDir, walDir } = layoutOf(DATA_DIR);

function entriesOf(disk: SimDisk): Entry[] {
  const log = new DurableLog(walDir);
  log.load(disk);
  return Array.from(log.entries(), ([index, mark]) => ({ ...mark, index })).sort(
    (a, b) => a.index - b.index,
  );
}

function recordOf(disk: SimDisk): Promise<Map<number, Outcome>> {
  return believedOutcomes(disk, outcomesDir, entriesOf(disk));
}

/** Makes a request, which may be rejected, and describes the last outcome in the record. */
async function recorded(running: RunningMember, request: Promise<unknown>): Promise<string> {
  await timePassesUntil(running, Promise.allSettled([request]));
  await running.clock.run(WRITE_DELAY_MS);
  await settle();
  return describe([...(await recordOf(running.disk)).values()].at(-1)!);
}

function describe({ rejection, branches, foundCounts, deletedKeys, revision }: Outcome): string {
  const keys = deletedKeys?.map(textOf).join() ?? "many";
  return rejection ?? `rev ${revision} [${branches.join()}] [${foundCounts.join()}] [${keys}]`;
}

const putOperation = (key: string, lease = 0n): RequestOp => ({
  request: { $case: "requestPut", value: putRequest(key, "v", { lease }) },
});

const isAbsent = (key: string): Compare =>
  Compare.create({ key: bytesOf(key), targetUnion: { $case: "version", value: 0 } });

async function putMany(running: RunningMember, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    await timePassesUntil(
      running,
      running.member.writes.put(putRequest(`k${i % 9}`, "v".repeat(99))),
    );
    await running.clock.run(7);
  }
}

test("each kind of request has its outcome", async () => {
  const running = await startMember(machineOf(new SimDisk()));
  const { writes, leases } = running.member;
  const expect = async (request: Promise<unknown>, outcome: string): Promise<void> =>
    assert.equal(await recorded(running, request), outcome);

  await expect(writes.put(putRequest("a", "1")), "rev 2 [] [0] []");
  await expect(writes.put(putRequest("a", "2", { prevKv: true })), "rev 3 [] [1] []");
  await expect(writes.put(putRequest("a", "3", { lease: 5n })), "LEASE_NOT_FOUND");
  await expect(writes.deleteRange(deleteRequest("b")), "rev 3 [] [0] []");

  const create = txnRequest({ compare: [isAbsent("b")], success: [putOperation("b")] });
  await expect(writes.txn(create), "rev 4 [true] [0] []");
  await expect(writes.txn(create), "rev 4 [false] [] []");
  await expect(writes.txn(txnRequest({ success: [putOperation("c", 5n)] })), "LEASE_NOT_FOUND");

  const range = deleteRequest("a", { rangeEnd: bytesOf("c") });
  const nested = txnRequest({
    success: [
      { request: { $case: "requestTxn", value: { ...create, success: [] } } },
      { request: { $case: "requestDeleteRange", value: range } },
      putOperation("d"),
    ],
  });
  await expect(writes.txn(nested), "rev 5 [true,false] [2,0] [a,b]");
  await expect(writes.deleteRange(deleteRequest("d")), "rev 6 [] [1] []");

  await expect(leases.leaseGrant({ ID: 5n, TTL: 100 }), "rev 6 [] [] []");
  await expect(writes.put(putRequest("e", "1", { lease: 5n })), "rev 7 [] [0] []");
  await expect(leases.leaseRevoke({ ID: 5n }), "rev 8 [] [1] [e]");
  await expect(writes.compact({ revision: 99, physical: false }), "MVCC_FUTURE_REVISION");

  await expect(writes.put(putRequest("b".repeat(3_000), "1")), "rev 9 [] [0] []");
  await expect(writes.deleteRange(range), "rev 10 [] [1] [many]");
  await stopMember(running);
});

test("the expiry of a lease is marked in its entry, and a client's revocation is not", async () => {
  const running = await startMember(machineOf(new SimDisk()));
  const { leases } = running.member;
  await timePassesUntil(running, leases.leaseGrant({ ID: 1n, TTL: 100 }));
  await timePassesUntil(running, leases.leaseRevoke({ ID: 1n }));
  await timePassesUntil(running, leases.leaseGrant({ ID: 2n, TTL: 2 }));
  await running.clock.run(4_000);
  await stopMember(running);

  const parts = new EntryParts();
  const marks = entriesOf(running.disk).flatMap(({ data }) =>
    parts.read(data) && parts.kind === RequestField.leaseRevoke ? [parts.hasSecondId] : [],
  );
  assert.deepEqual(marks, [false, true]);
});

test("a certificate's name of any form is in the entry, and does not make a request too large", async () => {
  const running = await startMember(machineOf(new SimDisk()), { requestBytesMax: 100 });
  const put = (valueBytes: number, certificateName?: string): Promise<unknown> => {
    const request = putRequest("k", "v".repeat(valueBytes));
    return timePassesUntil(running, running.member.writes.put(request, { certificateName }));
  };
  const names = [undefined, "", "kube-apiserver-etcd-client", "Zoë", "n".repeat(65)];
  for (const name of names) {
    await put(80, name);
    await assert.rejects(put(82, name), { code: "SERVER_REQUEST_TOO_LARGE" });
  }
  await stopMember(running);

  const parts = new EntryParts();
  const logged = entriesOf(running.disk).flatMap(({ type, data }) =>
    type === EntryType.normal && parts.read(data) && parts.kind === RequestField.put
      ? textOf(data.subarray(parts.certificateStart, parts.certificateEnd))
      : [],
  );
  assert.deepEqual(logged, ["", ...names.slice(1)]);
});

test("a put that is applied beyond the quota is no rejection, although its client gets an error", async () => {
  const running = await startMember(machineOf(new SimDisk()), { quotaBytes: 200_000 });
  const value = "v".repeat(20_000);
  const puts = Array.from({ length: 300 }, (_, i) =>
    running.member.writes.put(putRequest(`k${i}`, value)),
  );
  const results = await timePassesUntil(running, Promise.allSettled(puts));
  const { revision } = running.member.observe();
  await stopMember(running);

  const acknowledgedCount = results.filter(({ status }) => status === "fulfilled").length;
  const applied = [...(await recordOf(running.disk)).values()].filter((each) => each.hasChanges);
  assert.ok(acknowledgedCount < revision - 1);
  assert.equal(applied.at(-1)?.revision, revision);
});

test("the record is purged with the log, and covers all that is left of it", async () => {
  const running = await startMember(machineOf(new SimDisk()), { segmentsKept: 2 });
  await putMany(running, 150);
  await running.clock.run(31_000);
  await stopMember(running);

  const segmentIndexes = (await listSegments(running.disk, walDir)).map(({ index }) => index);
  const indexes = entriesOf(running.disk).map(({ index }) => index);
  assert.ok(segmentIndexes[0]! > 0);
  assert.deepEqual(await listRecordFiles(running.disk, outcomesDir), segmentIndexes);
  assert.deepEqual([...(await recordOf(running.disk)).keys()], indexes);
});

test("a kill leaves no gap in the record", async () => {
  const options = { batchIntervalMs: 20, segmentsKept: 0 };
  let running = await startMember(machineOf(new SimDisk()), options);
  for (let count = 1; count <= 12; count++) {
    await putMany(running, count);
    running = await startMember(machineOf(running.disk.kill(), count), options);
  }
  await stopMember(running);
  const indexes = entriesOf(running.disk).map(({ index }) => index);
  assert.deepEqual([...(await recordOf(running.disk)).keys()], indexes);
});

test("after a power failure at any operation, no believed outcome is wrong", async () => {
  const running = await startMember(machineOf(new SimDisk()), { batchIntervalMs: 20 });
  const start = running.disk.journal.length;
  await putMany(running, 30);
  await stopMember(running);
  const truth = await recordOf(running.disk);

  let believedCount = 0;
  const random = new SeededRandom(1);
  for (let position = start; position <= running.disk.journal.length; position++) {
    for (const mode of CRASH_MODES) {
      const believed = await recordOf(running.disk.platterAt(position, mode, random));
      for (const [index, outcome] of believed) assert.deepEqual(outcome, truth.get(index));
      believedCount += believed.size;
    }
  }
  assert.ok(believedCount > 1_000);
});

test("a member starts, writes and stops although its record cannot be written", async () => {
  const first = await startMember(machineOf(new SimDisk()));
  await stopMember(first);
  await first.disk.removeTree(outcomesDir);
  first.disk.writeAll(outcomesDir, bytesOf("a file in the way"));

  const running = await startMember(machineOf(first.disk));
  await putMany(running, 5);
  await running.clock.run(20_000);
  await putMany(running, 5);
  await stopMember(running);
  const warnings = running.log.lines.filter(({ message }) => message.includes("outcomes"));
  assert.deepEqual([warnings.length, running.failures], [1, []]);
});
