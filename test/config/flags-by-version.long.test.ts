/** What `--emulate` changes in the output of the command, and flags of etcd 3.6 in a running member. */
import assert from "node:assert/strict";
import test from "node:test";
import { walnut } from "../support/binaries.ts";
import { eventually } from "../support/cluster.ts";
import { TestServers, type Server } from "../support/servers.ts";
import { run } from "../support/tools.ts";

function logged(server: Server, message: string): Promise<Record<string, unknown>> {
  return eventually(`"${message}" in the log`, 30_000, () => {
    const line = server.log.find((each) => each.includes(`"msg":"${message}`));
    return Promise.resolve(
      line === undefined ? "it is missing" : (JSON.parse(line) as Record<string, unknown>),
    );
  });
}

test("--version follows the flag, then the variables, and is that of a new cluster without them", async () => {
  const [command, ...first] = walnut().command;
  for (const [flags, env, expected] of [
    [[], { WALNUT_EMULATE: "" }, "3.6.14"],
    [[], { WALNUT_EMULATE: "3.7" }, "3.7.1"],
    [[], { WALNUT_EMULATE: "3.5", ETCD_EMULATE: "3.7" }, "3.7.1"],
    [["--emulate=3.5"], { WALNUT_EMULATE: "3.7" }, "3.5.30"],
  ] as const) {
    const { stdout } = await run(command!, [...first, "--version", ...flags], { env });
    assert.equal(stdout.split("\n")[0], `etcd Version: ${expected}`);
  }
});

test("the log claims no version before it is known, and warns of former names only from 3.6 on", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  const options = {
    flags: ["--experimental-warning-unary-request-duration=1ns"],
    env: { WALNUT_EMULATE: "" },
  };
  const deprecated = "--experimental-warning-unary-request-duration is deprecated";

  const fresh = await testServers.start(walnut(), await testServers.memberConfig(), options);
  await logged(fresh, deprecated);
  await fresh.client.put("a", "1");
  assert.equal((await logged(fresh, "request stats"))["response type"], "/etcdserverpb.KV/Put");

  const old = await testServers.start(walnut(), memberConfig, { env: { WALNUT_EMULATE: "3.5" } });
  assert.equal((await logged(old, "starting an etcd server"))["etcd-version"], "3.5.30");
  await eventually("the cluster version", 30_000, async () => {
    const text = await (await fetch(`http://${old.address}/version`)).text();
    return text.includes("not_decided") ? text : true;
  });
  await old.stop();
  const following = await testServers.start(walnut(), memberConfig, options);
  await logged(following, "Walnut serves");
  assert.ok(!("etcd-version" in (await logged(following, "starting an etcd server"))));
  assert.equal((await logged(following, "starting etcd server"))["local-server-version"], "3.5.30");
  assert.ok(!following.log.some((line) => line.includes(deprecated)));
});
