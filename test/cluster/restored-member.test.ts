/** A common mistake: one member of a running cluster is "repaired" from a snapshot file, with the flags of the whole cluster. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { walnut } from "../support/binaries.js";
import { Cluster } from "../support/cluster.js";
import { initialCluster, peerUrl, runToEnd, TestServers } from "../support/servers.js";
import { run } from "../support/tools.js";

test("a member that is restored into a running cluster stops, and its raised term does not spread", () =>
  TestServers.with(async (servers) => {
    const cluster = await Cluster.start(servers, [walnut(), walnut(), walnut()], {
      flags: ["--election-timeout=3000"],
    });
    const leader = await cluster.leader();
    const member = cluster.others(leader)[0]!;
    const { memberConfig } = member;
    const memberConfigs = cluster.members.map((each) => each.memberConfig);
    const file = join(servers.folder, "saved.db");
    const must = async (...args: string[]): Promise<void> => {
      const [program, ...words] = walnut().command;
      const { code, stderr } = await run(program!, [...words, ...args]);
      assert.equal(code, 0, stderr);
    };
    await leader.client.put("key", "value");
    await cluster.caughtUp(member);
    await must("snapshot", "save", file, `--endpoints=${leader.address}`);
    await member.stop();
    rmSync(memberConfig.dataDir, { recursive: true });
    const place = [`--name=${member.name}`, `--initial-advertise-peer-urls=${peerUrl(memberConfig)}`];
    const list = `--initial-cluster=${initialCluster(memberConfigs)}`;
    await must("snapshot", "restore", file, `--data-dir=${memberConfig.dataDir}`, list, ...place);
    const { exit, log } = await runToEnd(walnut(), memberConfig, { founding: { memberConfigs, state: "new" } });
    assert.notEqual(exit, "still running");
    assert.match(log.join("\n"), /out of range/);
    assert.ok((await leader.status()).term < 1_000_000);
  }));
