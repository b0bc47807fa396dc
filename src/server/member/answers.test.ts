/**
 * Effects of the version that the recordings of real etcd do not show
 * (`test/server/api/version-answers.ts`).
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { settle } from "../../../sim/clock.ts";
import { SimDisk } from "../../../sim/disk.ts";
import {
  Compare,
  Compare_CompareTarget,
  type RequestOp,
  TxnRequest,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import {
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmType,
} from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { EtcdVersion } from "../../base/versions/server.ts";
import type { MemberOptions } from "./options.ts";
import { costOfTxn } from "./tables/quota.ts";
import {
  bytesOf,
  machineOf,
  putRequest,
  rangeRequest,
  type RunningMember,
  startMember,
  stopMember,
  timePassesUntil,
  txnRequest,
} from "./test-support/fixture.ts";

/** Starts a member and waits until its cluster has its version. */
async function startAs(
  emulate: EtcdVersion,
  options: Partial<MemberOptions> = {},
  disk = new SimDisk(),
): Promise<RunningMember> {
  const running = await startMember(machineOf(disk), { ...options, emulate });
  for (
    let turn = 0;
    turn < 200 && running.member.cluster.clusterVersion() !== `${emulate}.0`;
    turn++
  ) {
    await pass(running, 100);
  }
  assert.equal(running.member.cluster.clusterVersion(), `${emulate}.0`);
  return running;
}

async function pass({ clock }: RunningMember, ms: number): Promise<void> {
  clock.advance(ms);
  await settle();
}

const KEYS = rangeRequest("a", { rangeEnd: bytesOf("z"), keysOnly: true });
const putOperation = (key: string): RequestOp => ({
  request: { $case: "requestPut", value: putRequest(key, "1") },
});

for (const [version, lease] of [
  ["3.6", 7n],
  ["3.7", 0n],
] as const) {
  test(`as ${version}, keys in a stream and in a long transaction have the lease ${lease}; compares see the real one`, async () => {
    const running = await startAs(version, { appliedKeysPerTurnMax: 1 });
    const { member } = running;
    await timePassesUntil(running, member.leases.leaseGrant({ ID: 7n, TTL: 600 }));
    for (const key of "abc") {
      await timePassesUntil(running, member.writes.put(putRequest(key, "1", { lease: 7n })));
    }
    const { value: piece } = await timePassesUntil(running, member.reads.rangeStream(KEYS).next());
    const compare: Compare = {
      ...Compare.create(),
      key: KEYS.key,
      rangeEnd: KEYS.rangeEnd,
      target: Compare_CompareTarget.LEASE,
      targetUnion: { $case: "lease", value: 7n },
    };
    const success: RequestOp[] = [
      { request: { $case: "requestRange", value: KEYS } },
      putOperation("z"),
    ];
    const { responses } = await timePassesUntil(
      running,
      member.writes.txn(txnRequest({ compare: [compare], success })),
    );
    const read = responses[0]?.response;
    assert.ok(read?.$case === "responseRange");
    for (const { kvs } of [piece as typeof read.value, read.value]) {
      assert.deepEqual(
        kvs.map((kv) => kv.lease),
        [lease, lease, lease],
      );
    }
    await stopMember(running);
  });
}

for (const version of ["3.5", "3.6"] as const) {
  test(`during NOSPACE a nested put does not reach the log of a cluster of ${version}`, async () => {
    const nesting = (operation: RequestOp): TxnRequest =>
      txnRequest({
        success: [
          { request: { $case: "requestTxn", value: txnRequest({ success: [operation] }) } },
        ],
      });
    const running = await startAs(version);
    const { member } = running;
    const alarm = { action: AlarmAction.ACTIVATE, memberID: 1n, alarm: AlarmType.NOSPACE };
    await timePassesUntil(running, member.maintenance.alarm(alarm));
    const [put, before] = [nesting(putOperation("a")), member.maintenance.status().raftIndex];
    await assert.rejects(timePassesUntil(running, member.writes.txn(put)), {
      code: "SERVER_NO_SPACE",
    });
    const encoded = TxnRequest.encode(put).finish();
    const withCallback = new Promise((resolve, reject) =>
      member.writes.txnWithCallback(put, encoded, { resolve, reject }),
    );
    await assert.rejects(timePassesUntil(running, withCallback), { code: "SERVER_NO_SPACE" });
    assert.equal(member.maintenance.status().raftIndex, before);
    await timePassesUntil(
      running,
      member.writes.txn(nesting({ request: { $case: "requestRange", value: KEYS } })),
    );
    // If another member has proposed the put, its cost decides whether it is applied.
    assert.equal(costOfTxn(put, { clusterVersion: `${version}.0` }) > 0, version === "3.6");
    await stopMember(running);
  });
}

for (const [version, isKept] of [
  ["3.5", false],
  ["3.6", true],
] as const) {
  test(`in a cluster of ${version}, a lease's checkpoint is ${isKept ? "kept" : "lost"} at a restart`, async () => {
    const disk = new SimDisk();
    const options = { leaseCheckpoint: true, leaseCheckpointMs: 10_000 };
    const first = await startAs(version, options, disk);
    await timePassesUntil(first, first.member.leases.leaseGrant({ ID: 7n, TTL: 100 }));
    for (let second = 0; second < 35; second++) await pass(first, 1_000);
    // Otherwise `db` has no change to commit, and the next start applies the checkpoints again.
    await timePassesUntil(first, first.member.writes.put(putRequest("a", "1")));
    await stopMember(first);
    const next = await startAs(version, options, disk);
    const { TTL } = await timePassesUntil(
      next,
      next.member.leases.leaseTimeToLive({ ID: 7n, keys: false }),
    );
    assert.equal(TTL < 85, isKept, `${TTL} seconds are left`);
    await stopMember(next);
  });
}
