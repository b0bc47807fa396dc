import assert from "node:assert/strict";
import test from "node:test";
import type { Member } from "../server/member/index.js";
import { EmbeddedMember } from "./embedded-member.js";

/** Every method that a release has offered: the number of its arguments, and what serves it. */
const RELEASED = {
  range: [2, "reads.range"],
  readRange: [2, "reads.readRange"],
  rangeStream: [2, "reads.rangeStream"],
  getWithCallback: [3, "reads.getWithCallback"],
  rangeWithCallback: [3, "reads.rangeWithCallback"],
  readTxn: [2, "reads.readTxn"],
  probe: [1, "reads.probe"],
  linearizableRead: [0, "reads.linearizable"],
  put: [2, "writes.put"],
  putWithCallback: [3, "writes.putWithCallback"],
  deleteRange: [2, "writes.deleteRange"],
  txn: [2, "writes.txn"],
  txnWithCallback: [4, "writes.txnWithCallback"],
  compact: [2, "writes.compact"],
  leaseGrant: [2, "leases.leaseGrant"],
  leaseRevoke: [2, "leases.leaseRevoke"],
  leaseKeepAliveWithCallback: [3, "leases.leaseKeepAliveWithCallback"],
  leaseTimeToLive: [2, "leases.leaseTimeToLive"],
  leaseLeases: [1, "leases.leaseLeases"],
  registerStream: [2, "streams.add"],
  watch: [3, "watches.open"],
  alarm: [1, "maintenance.alarm"],
  alarms: [0, "maintenance.alarms"],
  status: [0, "maintenance.status"],
  hash: [0, "maintenance.hash"],
  hashKv: [1, "maintenance.hashKv"],
  defragment: [0, "maintenance.defragment"],
  snapshot: [1, "maintenance.snapshot"],
  memberList: [1, "cluster.memberList"],
  memberAdd: [1, "cluster.memberAdd"],
  memberRemove: [1, "cluster.memberRemove"],
  memberUpdate: [2, "cluster.memberUpdate"],
  memberPromote: [2, "cluster.memberPromote"],
  moveLeader: [1, "cluster.moveLeader"],
  downgrade: [1, "cluster.downgrade"],
  clusterVersion: [0, "cluster.clusterVersion"],
  isLearner: [0, "cluster.isLearner"],
  header: [0, "requests.header"],
  versions: [0, "ownVersion.report"],
  observe: [0, "observe"],
  resign: [0, "resign"],
  endStreams: [0, "endStreams"],
  stop: [0, "stop"],
  getFor: [3, "reads.getWithCallback"],
  spanFor: [3, "reads.rangeWithCallback"],
  putFor: [3, "writes.putWithCallback"],
  txnFor: [4, "writes.txnWithCallback"],
  leaseKeepAliveFor: [3, "leases.leaseKeepAliveWithCallback"],
  endsStream: [2, "streams.add"],
} as const satisfies Partial<Record<keyof EmbeddedMember, readonly [number, string]>>;

/** An object on which any method of any property may be called. Each call is recorded, and returns the method's path. */
function recorder(calls: unknown[][], path: readonly string[] = []): unknown {
  return new Proxy(() => undefined, {
    get: (_, name) => recorder(calls, [...path, String(name)]),
    apply: (_, __, given: unknown[]) => {
      calls.push([path.join("."), ...given]);
      return path.join(".");
    },
  });
}

test("each released method passes its arguments to the part that serves it, and returns the result", () => {
  for (const [name, [count, servedBy]] of Object.entries(RELEASED)) {
    const calls: unknown[][] = [];
    const member = new EmbeddedMember(recorder(calls) as Member);
    const given = ["a", "b", "c", "d"].slice(0, count);
    const result: unknown = Reflect.apply(Reflect.get(member, name) as () => unknown, member, given);
    assert.deepEqual(calls, [[servedBy, ...given]], name);
    const returnsNothing = servedBy.endsWith("WithCallback") || name === "endStreams";
    assert.equal(result, returnsNothing ? undefined : servedBy, name);
  }
});

test("the released fields are the member's, and its leader and version are read at each call", () => {
  const fields = {
    memberId: 1n,
    clusterId: 2n,
    name: "a",
    limits: { txnOperationsMax: 3 },
    access: { a: 1 },
    auth: { b: 2 },
  };
  const parts = { leadership: { leader: 0n }, ownVersion: { version: "3.5" } };
  const member = new EmbeddedMember({ ...fields, ...parts } as unknown as Member);
  assert.deepEqual(Object.entries(member), Object.entries(fields));
  parts.leadership.leader = 7n;
  parts.ownVersion.version = "3.6";
  assert.deepEqual([member.leader(), member.serverVersion()], [7n, "3.6"]);
});
