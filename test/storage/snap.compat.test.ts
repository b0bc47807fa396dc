/**
 * etcd starts from a `.snap` file that Walnut has written, and Walnut reads those that etcd then
 * writes.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { silentLog } from "../../src/base/platform/exports.ts";
import { NodeDisk } from "../../src/base/platform/node/exports.ts";
import { decodeV2Store, SnapshotStore, V2Store } from "../../src/storage/snap/exports.ts";
import { etcd, skipReason, type EtcdName } from "../support/binaries.ts";
import { TestServers, type MemberConfig, type Server } from "../support/servers.ts";
import { run } from "../support/tools.ts";

const skip = skipReason();
const SNAPSHOT_COUNT = 10;

async function ctl(name: EtcdName, server: Server, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(etcd(name).etcdctl, [
    "--endpoints",
    server.address,
    ...args,
  ]);
  assert.equal(code, 0, stderr);
  return stdout;
}

/** Makes enough puts for another snapshot. */
async function fill(name: EtcdName, server: Server, value: string): Promise<void> {
  for (let i = 0; i < SNAPSHOT_COUNT + 2; i++) await ctl(name, server, "put", `k${i}`, value);
}

function snapshotsOf(memberConfig: MemberConfig): SnapshotStore {
  return new SnapshotStore(
    { disk: new NodeDisk(), log: silentLog },
    join(memberConfig.dataDir, "member", "snap"),
  );
}

for (const name of ["3.5.16", "newest"] satisfies EtcdName[]) {
  test(
    `etcd ${name} starts from a snapshot with Walnut's v2 store and keeps its members`,
    { skip },
    async (t) => {
      const testServers = TestServers.for(t);
      const memberConfig = await testServers.memberConfig();
      const options = { snapshotCount: SNAPSHOT_COUNT };
      const first = await testServers.start(etcd(name), memberConfig, options);
      await ctl(
        name,
        first,
        "member",
        "add",
        "learner",
        "--learner",
        "--peer-urls=http://127.0.0.1:1",
      );
      await fill(name, first, "one");
      const members = await ctl(name, first, "member", "list");
      await first.stop();

      // Walnut encodes the store from the membership: without history and counters, and with other
      // indexes.
      const snapshots = snapshotsOf(memberConfig);
      const byEtcd = (await snapshots.loadNewestAny())!;
      const membership = decodeV2Store(byEtcd.data);
      assert.equal(membership.members.length, 2);
      await snapshots.save({ ...byEtcd, data: V2Store.of(membership).encode() });

      const second = await testServers.start(etcd(name), memberConfig, options);
      assert.match(second.log.join("\n"), /recovered v2 store from snapshot/);
      assert.equal(await ctl(name, second, "member", "list"), members);
      await fill(name, second, "two");
      await second.stop();

      const after = (await snapshots.loadNewestAny())!;
      assert.ok(after.metadata.index > byEtcd.metadata.index);
      assert.deepEqual(decodeV2Store(after.data), membership);
      assert.deepEqual(after.metadata.confState, byEtcd.metadata.confState);
    },
  );
}
