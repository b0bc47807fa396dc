/** Data directories that a member must not use are rejected with an error, and not changed. */
import assert from "node:assert/strict";
import test from "node:test";
import { etcd, skipReason, underTest } from "../support/binaries.ts";
import { runToEnd, TestServers } from "../support/servers.ts";
import { skipWithout } from "../support/tools.ts";
import { run, SCENARIOS } from "./refusals.ts";

const skip =
  skipReason() || skipWithout("strace", "strace") || skipWithout("setpriv", "util-linux");

for (const scenario of SCENARIOS) {
  test(`${scenario.title} is rejected with an error code and not changed`, { skip }, async (t) => {
    const testServers = TestServers.for(t);
    const binary = underTest();
    const refusal = await run(testServers, scenario, binary);
    t.diagnostic(refusal.sentence);
    if (binary.family === "etcd") {
      assert.equal(
        refusal.served ? "serves" : "refuses",
        scenario.etcdResult,
        "etcd behaves as expected, so the scenario is set up correctly",
      );
      return;
    }
    const tail = refusal.log.slice(-10).join("\n");
    assert.equal(refusal.served, false, tail);
    assert.notEqual(refusal.exit, "still running", tail);
    assert.ok(
      refusal.exit !== "still running" && refusal.exit.code !== null && refusal.exit.code !== 0,
      tail,
    );
    assert.match(
      refusal.sentence,
      /\b[A-Z][A-Z0-9]*(_[A-Z0-9]+)+: /,
      `expected an error code in:\n${tail}`,
    );
    assert.ok(
      refusal.sentence.includes(refusal.dataDir),
      `the error must name the file: ${refusal.sentence}`,
    );
    assert.equal(refusal.changed, false, "no file may change");
  });
}

test("real etcd does not open a directory in use by a running member", { skip }, async (t) => {
  const testServers = TestServers.for(t);
  const held = await testServers.memberConfig();
  const holder = await testServers.start(underTest(), held);
  await holder.client.put("held", "yes");
  const { log } = await runToEnd(
    etcd("newest"),
    { ...(await testServers.memberConfig()), dataDir: held.dataDir },
    { readyWithinMs: 12_000 },
  );
  assert.ok(
    !log.some((line) => line.includes("ready to serve client requests")),
    "etcd must not serve",
  );
  assert.ok(
    log.some((line) => /locked|flocked|taking too long/.test(line)),
    log.slice(-5).join("\n"),
  );
  assert.equal(await holder.client.put("held", "still"), 3);
});
