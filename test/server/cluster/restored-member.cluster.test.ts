/**
 * A common mistake: one member of a running cluster is "repaired" from a snapshot file, with the
 * flags of the whole cluster.
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { walnut } from "../../support/binaries.ts";
import { Cluster } from "../../support/cluster.ts";
import { runWalnut } from "../../support/recovered.ts";
import { restoreFlags, runToEnd, TestServers } from "../../support/servers.ts";

const must = async (...args: string[]): Promise<void> => {
  const { code, stderr } = await runWalnut(...args);
  assert.equal(code, 0, stderr);
};

for (const [size, title] of [
  [3, "a member that is restored into a running cluster"],
  [1, "a member that is restored from the time when it was alone"],
] as const) {
  test(`${title} stops, and its raised term does not spread`, () =>
    TestServers.with(async (servers) => {
      const binaries = Array.from({ length: size }, () => walnut());
      const cluster = await Cluster.start(servers, binaries, {
        flags: ["--election-timeout=3000"],
      });
      const member = cluster.members[0]!;
      const { memberConfig } = member;
      const memberConfigs = cluster.members.map((each) => each.memberConfig);
      const file = join(servers.folder, "saved.db");
      await member.client.put("key", "value");
      await must("snapshot", "save", file, `--endpoints=${member.address}`);
      while (cluster.members.length < 3) await cluster.add(walnut());
      const leader = cluster.others(member)[0]!;
      await cluster.moveLeader(leader);
      await cluster.caughtUp(member);
      await member.stop();
      rmSync(memberConfig.dataDir, { recursive: true });
      // With a raised revision, one of several members would get another cluster ID.
      await must(
        "snapshot",
        "restore",
        file,
        "--bump-revision=0",
        ...restoreFlags(memberConfig, memberConfigs),
      );
      const { exit, log } = await runToEnd(walnut(), memberConfig, {
        founding: { memberConfigs, state: "new" },
        flags: ["--election-timeout=30000"], // the leader must reach the member before it campaigns
      });
      assert.notEqual(exit, "still running");
      assert.match(log.join("\n"), /out of range/);
      assert.ok((await leader.status()).term < 1_000_000);
    }));
}
