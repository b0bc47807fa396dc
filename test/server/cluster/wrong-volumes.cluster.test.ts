/** What the other members log, and what `doctor` says, while members run without their own data. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import test from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import { gatherFacts } from "../../../src/tools/doctor/cluster/gather/gather.ts";
import { walnut } from "../../support/binaries.ts";
import { Server, TestServers } from "../../support/servers.ts";

test("members of different clusters warn of each other once, not at each attempt", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfigs = await testServers.threeMemberConfigs();
  const founding = { memberConfigs, state: "new" } as const;
  const [first] = memberConfigs.slice(0, 2).map((each) => {
    const flags = [`--initial-cluster-token=${each.name}`, "--log-level=debug"];
    return testServers.own(new Server(walnut(), each, { founding, flags }));
  });
  for (const message of ["rejected request on peer endpoint", "request sent was ignored"]) {
    const lines = (): string[] =>
      first!.log.filter((line) => line.includes(message) && line.includes("cluster ID mismatch"));
    await until(() => lines().length >= 10, message);
    assert.equal(lines().filter((line) => line.includes('"level":"warn"')).length, 1);
  }
  // Supervisors match etcd's texts and levels.
  for (const [level, message] of [
    ["error", "request sent was ignored due to cluster ID mismatch"],
    ["warn", "request cluster ID mismatch"],
  ] as const) {
    const lines = (): string[] => first!.log.filter((line) => line.includes(`"msg":"${message}"`));
    await until(() => lines().length >= 2, message);
    const [line, ...repetitions] = lines().map(
      (text) => JSON.parse(text) as Record<string, string>,
    );
    assert.equal(line!["level"], level);
    assert.match(line!["remote-peer-cluster-id"]!, /^[\da-f]+$/);
    assert.notEqual(line!["remote-peer-cluster-id"], line!["local-member-cluster-id"]);
    assert.deepEqual(new Set(repetitions.map((each) => each["level"])), new Set(["debug"]));
  }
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
  for (const { memberConfig } of lost) testServers.own(new Server(walnut(), memberConfig, options));
  const endpoints = memberConfigs.map(({ clientPort }) => `http://localhost:${clientPort}`);
  const facts = await until(async () => {
    const found = await gatherFacts({
      endpoints,
      dialTimeoutMs: 2_000,
      callTimeoutMs: 2_000,
      proxyVariables: {},
    });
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
  // The cluster is given up, with the offer of autopilot still in its directory.
  await survivor!.kill();
});
