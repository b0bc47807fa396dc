/**
 * Clusters of Walnut and real etcd under load. Each member leads once, and meanwhile the next one
 * is killed and catches up from its snapshot.
 *
 * etcd 3.5 and 3.7 are in no cluster together: 3.7 ends at the entry that 3.5 writes when it
 * starts.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { ETCD_VERSIONS, type EtcdVersion } from "../../../src/base/versions/server.ts";
import type { ServerBinary } from "../../support/binaries.ts";
import { TestServers } from "../../support/servers.ts";
import { versionReached } from "../../support/versions.ts";
import { LoadedCluster } from "./loaded-cluster.ts";
import { withShortLog } from "./members.ts";
import { realEtcd, walnutAs } from "./programs.ts";

const LOG_ENTRIES = 200;
/** Only the test changes the leader, also on a busy machine. */
const STABLE_LEADER = "--election-timeout=4000";

/** The cluster version, and the members. */
type Mixture = readonly [EtcdVersion, readonly ServerBinary[]];

const MIXTURES: readonly Mixture[] = [
  ...ETCD_VERSIONS.flatMap((version): Mixture[] => [
    [version, [realEtcd(version), realEtcd(version), walnutAs(version)]],
    [version, [realEtcd(version), walnutAs(version), walnutAs(version)]],
  ]),
  ["3.5", [realEtcd("3.5"), realEtcd("3.6"), walnutAs(undefined)]],
  ["3.6", [realEtcd("3.6"), realEtcd("3.7"), walnutAs(undefined)]],
  ["3.5", [realEtcd("3.5"), realEtcd("3.6"), walnutAs("3.7")]],
  ["3.5", [realEtcd("3.6"), realEtcd("3.7"), walnutAs("3.5")]],
];

for (const [version, binaries] of MIXTURES) {
  test(`${binaries.map(({ name }) => name).join(" + ")} is a cluster of ${version} that loses nothing`, async (t) => {
    const programs = binaries
      .map((binary) => withShortLog(binary, LOG_ENTRIES))
      .map((binary) => ({ ...binary, command: [...binary.command, STABLE_LEADER] }));
    const summary = await LoadedCluster.run(TestServers.for(t), programs, async (loaded) => {
      const { members } = loaded.cluster;
      await versionReached(members, version);
      for (const [at, leader] of members.entries()) {
        const follower = members[(at + 1) % members.length]!;
        await loaded.cluster.moveLeader(leader);
        await follower.kill();
        await loaded.puts(3 * LOG_ENTRIES);
        await loaded.restart(follower);
        const hasSnapshot = follower.server.log.some((line) => line.includes('"applied snapshot"'));
        assert.ok(hasSnapshot, `${follower.describe} received no snapshot from ${leader.describe}`);
      }
      await versionReached(members, version);
    });
    t.diagnostic(summary);
  });
}
