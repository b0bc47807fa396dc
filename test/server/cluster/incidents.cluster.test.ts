/** `doctor` explains real elections. The campaign `incidents` tries the other causes. */
import assert from "node:assert/strict";
import test from "node:test";
import { walnut } from "../../support/binaries.ts";
import { Cluster, eventually } from "../../support/cluster.ts";
import { TestServers } from "../../support/servers.ts";
import { run } from "../../support/tools.ts";

const WITHIN_MS = 60_000;

async function told(...flags: string[]): Promise<string> {
  const [node, ...args] = walnut().command;
  return (await run(node!, [...args, "doctor", ...flags])).stdout;
}

test("doctor tells of a paused, a killed and a stopped leader, also from the data directories", () =>
  TestServers.with(async (servers) => {
    const cluster = await Cluster.start(servers, [walnut(), walnut(), walnut()]);
    const paused = await cluster.leader();
    process.kill(paused.server.pid, "SIGSTOP");
    await eventually("another leader", WITHIN_MS, async () => {
      const { leader } = await cluster.others(paused)[0]!.status();
      return (leader !== paused.id && leader !== 0n) || "none yet";
    });
    process.kill(paused.server.pid, "SIGCONT");
    const pause = new RegExp(
      String.raw`replaced ${paused.name} as leader\. ${paused.name} was paused for`,
    );
    await eventually("the sentence in the log", WITHIN_MS, () =>
      Promise.resolve(
        pause.test(paused.server.log.join()) || paused.server.log.slice(-9).join("\n"),
      ),
    );

    const killed = await cluster.leader();
    await killed.kill();
    await cluster.leader();
    await cluster.restart(killed);
    const stopped = await cluster.leader();
    await stopped.stop();
    await cluster.restart(stopped);

    const live = await told("--endpoints", cluster.addresses.join());
    await cluster.stop();
    const stored = await told(...cluster.members.map(({ memberConfig }) => memberConfig.dataDir));
    for (const report of [live, stored]) {
      assert.match(report, pause);
      assert.match(
        report,
        new RegExp(String.raw`replaced ${killed.name} as leader\. ${killed.name} crashed`),
      );
      assert.match(report, new RegExp(`${stopped.name} handed over before it stopped`));
    }
  }));
