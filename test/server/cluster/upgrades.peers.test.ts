/**
 * Rolling upgrades from 3.5 to 3.7 and downgrades back, under load. At each step, every member also
 * changes from etcd to Walnut or the other way round.
 *
 * The clusters are too young for a regular snapshot, so each program depends on the snapshots that
 * are taken when the cluster version changes.
 */
import assert from "node:assert/strict";
import test from "node:test";
import type { EtcdVersion } from "../../../src/base/versions/server.ts";
import type { ServerBinary } from "../../support/binaries.ts";
import { eventually, type ClusterMember } from "../../support/cluster.ts";
import { getFromPeerPort, TestServers } from "../../support/servers.ts";
import { run } from "../../support/tools.ts";
import { versionReached } from "../../support/versions.ts";
import { LoadedCluster } from "./loaded-cluster.ts";
import { realEtcd, walnutAs } from "./programs.ts";

type Family = ServerBinary["family"];

const PUTS_PER_STEP = 200;
const DOWNGRADE_WITHIN_MS = 60_000;

/**
 * Replaces the members one by one; the first is killed, the others are stopped. Then a member of
 * the family `leader` takes over.
 */
async function replaceAll(
  loaded: LoadedCluster,
  etcd: ServerBinary,
  walnut: ServerBinary,
  leader: Family,
): Promise<ClusterMember> {
  const { members } = loaded.cluster;
  for (const member of members) {
    await loaded.puts(PUTS_PER_STEP);
    // The last replacement lets the leader change the cluster version, or end the downgrade.
    if (member === members.at(-1)) {
      await loaded.cluster.moveLeader(members.find(({ binary }) => binary.family === leader)!);
    }
    await (member === members[0] ? member.kill() : loaded.stop(member));
    await loaded.restart(member, member.binary.family === "etcd" ? walnut : etcd);
  }
  return loaded.cluster.leader();
}

async function downgradeEnded({ memberConfig }: ClusterMember): Promise<void> {
  await eventually("the downgrade to end", DOWNGRADE_WITHIN_MS, async () => {
    const text = await getFromPeerPort(memberConfig, "/downgrade/enabled");
    return text === "false" ? true : text;
  });
}

const STARTS: readonly (readonly [Family, readonly ServerBinary[]])[] = [
  ["etcd", [realEtcd("3.5"), walnutAs("3.5"), realEtcd("3.5")]],
  ["walnut", [walnutAs(undefined), realEtcd("3.5"), walnutAs(undefined)]],
];

for (const [family, binaries] of STARTS) {
  test(`a cluster is upgraded to 3.7 and downgraded to 3.5 while ${family} leads`, async (t) => {
    const summary = await LoadedCluster.run(TestServers.for(t), binaries, async (loaded) => {
      const { members } = loaded.cluster;
      await versionReached(members, "3.5");
      for (const version of ["3.6", "3.7"] as const) {
        const leader = await replaceAll(loaded, realEtcd(version), walnutAs(version), family);
        await versionReached(members, version);
        t.diagnostic(`upgraded to ${version}; ${leader.describe} leads`);
      }
      let current: EtcdVersion = "3.7";
      for (const version of ["3.6", "3.5"] as const) {
        const endpoint = `--endpoints=${(await loaded.cluster.leader()).address}`;
        const { code, stderr } = await run(realEtcd(current).etcdctl, [
          endpoint,
          "downgrade",
          "enable",
          version,
        ]);
        assert.equal(code, 0, stderr);
        await versionReached(members, version);
        const leader = await replaceAll(loaded, realEtcd(version), walnutAs(undefined), family);
        await downgradeEnded(leader);
        await versionReached(members, version);
        t.diagnostic(`downgraded to ${version}; ${leader.describe} leads`);
        current = version;
      }
    });
    t.diagnostic(summary);
  });
}
