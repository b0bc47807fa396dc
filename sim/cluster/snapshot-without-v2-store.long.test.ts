/** A leader of etcd 3.8 sends its snapshots without a v2 store. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Machine } from "./machine.ts";
import { loadedCluster, memberOf } from "./test-support/loaded-cluster.ts";

test("a follower takes the members from the received db, and catches up", async (t) => {
  const options = { emulate: "3.7", snapshotCount: 10, catchUpEntries: 2 } as const;
  const { leader, followers, network, pass, until, logged } = await loadedCluster(3, options);
  const [behind, other] = followers as [Machine, Machine];
  for (const { name } of [leader, other]) {
    network.cut(name, behind.name);
    network.cut(behind.name, name);
  }
  await pass(3_000);

  const sendSnapshot = network.sendSnapshot.bind(network);
  const sending = t.mock.method(network, "sendSnapshot", ((from, to, message, database) => {
    const snapshot = { ...message.snapshot!, data: new Uint8Array(0) };
    sendSnapshot(from, to, { ...message, snapshot }, database);
  }) satisfies typeof sendSnapshot);
  const { revision } = memberOf(leader).observe();
  network.mendAll();
  await until(() => logged("applied snapshot", behind) > 0);

  assert.ok(sending.mock.callCount() > 0);
  assert.ok(memberOf(behind).observe().revision >= revision);
  assert.deepEqual(memberOf(behind).steering.members(), memberOf(leader).steering.members());
});
