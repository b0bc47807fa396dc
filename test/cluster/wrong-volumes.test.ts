/** What the other members log, and what `doctor` says, while members run without their own data. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import test from "node:test";
import { until } from "../../src/base/testing/until.js";
import { gatherFacts } from "../../src/tools/doctor/cluster/gather/index.js";
import { walnut } from "../support/binaries.js";
import { launch, TestServers, type MemberConfig, type Running, type StartOptions } from "../support/servers.js";

/** Runs members that never become ready, for as long as `body` takes. */
async function whileWaiting(
  members: readonly (readonly [MemberConfig, StartOptions])[],
  body: (running: Running[]) => Promise<void>,
): Promise<void> {
  const running = members.map(([memberConfig, options]) => launch(walnut(), memberConfig, options));
  try {
    await body(running);
  } finally {
    for (const { child } of running) child.kill("SIGKILL");
    await Promise.all(running.map(({ exited }) => exited));
  }
}

test("members of different clusters warn of each other once, not at each attempt", async (t) => {
  const memberConfigs = await TestServers.for(t).threeMemberConfigs();
  const founding = { memberConfigs, state: "new" } as const;
  const members = memberConfigs
    .slice(0, 2)
    .map((each) => [each, { founding, flags: [`--initial-cluster-token=${each.name}`, "--log-level=debug"] }] as const);
  await whileWaiting(members, async ([first]) => {
    for (const message of ["rejected request on peer endpoint", "request sent was ignored"]) {
      const lines = (): string[] =>
        first!.log.filter((line) => line.includes(message) && line.includes("cluster ID mismatch"));
      await until(() => lines().length >= 10, message);
      assert.equal(lines().filter((line) => line.includes('"level":"warn"')).length, 1);
    }
  });
});

test("doctor counts a waiting member once, although it is given under another name than it advertises", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfigs = await testServers.threeMemberConfigs();
  const options = { founding: { memberConfigs, state: "new" }, flags: ["--autopilot"] } as const;
  const [survivor, ...lost] = await Promise.all(
    memberConfigs.map((each) => testServers.start(walnut(), each, options)),
  );
  await survivor!.client.put("a", "1"); // it now knows the client URLs of all
  await Promise.all(lost.map((server) => server.kill()));
  for (const { memberConfig } of lost) rmSync(memberConfig.dataDir, { recursive: true });
  await whileWaiting(
    lost.map(({ memberConfig }) => [memberConfig, options]),
    async () => {
      const endpoints = memberConfigs.map(({ clientPort }) => `http://localhost:${clientPort}`);
      const facts = await until(async () => {
        const found = await gatherFacts({ endpoints, dialTimeoutMs: 2_000, callTimeoutMs: 2_000, proxyVariables: {} });
        const haveAnswered = endpoints.every((url) =>
          found.autopilot.some(
            ({ endpoint, waits }) => endpoint === url && waits.some(({ needsPerson }) => needsPerson),
          ),
        );
        return haveAnswered && found.listProblem === null && found;
      }, "all three processes wait for a person");
      assert.deepEqual(
        facts.autopilot.map(({ memberId }) => memberId),
        facts.members.map(({ id }) => id),
      );
      assert.deepEqual(facts.strayEndpoints, []);
    },
  );
  await survivor!.kill(); // the cluster is given up, with the offer of autopilot still in its directory
});
