/** The process of a member that its cluster removes. */
import assert from "node:assert/strict";
import { join } from "node:path";
import test from "node:test";
import { NodeClock, NodeDisk } from "../../../src/base/platform/node/exports.ts";
import { readHistory } from "../../../src/storage/wal/history.ts";
import { walnut } from "../../support/binaries.ts";
import { Cluster } from "../../support/cluster.ts";
import { runToEnd, TestServers } from "../../support/servers.ts";

test("a removed leader exits with 0, and its log has the removal as committed; so it does at a restart", async (t) => {
  // The check would wait for connections of five seconds.
  const flags = ["--strict-reconfig-check=false"];
  const cluster = await Cluster.start(TestServers.for(t), [walnut(), walnut()], { flags });
  const leader = await cluster.leader();
  const { index: before } = await leader.status();
  await leader.client.call("MemberRemove", { ID: leader.id });
  assert.deepEqual(await leader.server.exited, { code: 0, signal: null });
  const folder = join(leader.memberConfig.dataDir, "member", "wal");
  const { hardState } = await readHistory({ disk: new NodeDisk(), clock: new NodeClock() }, folder);
  assert.ok(
    hardState.commit > before,
    `the commit index is ${hardState.commit}, and was ${before} before the removal`,
  );

  const again = await runToEnd(walnut(), leader.memberConfig);
  assert.deepEqual(again.exit, { code: 0, signal: null });
  assert.match(again.log.join("\n"), /"the member was removed"/);
});
