/** `walnut doctor` names a left-over `--force-new-cluster`, which the member ignores. */
import assert from "node:assert/strict";
import test from "node:test";
import { walnut } from "../../support/binaries.ts";
import { inShell } from "../../support/check-switch.ts";
import { TestServers } from "../../support/servers.ts";

test("doctor names an ignored --force-new-cluster, from the member and from its files", async (t) => {
  const servers = TestServers.for(t);
  const config = await servers.memberConfig("m1");
  const flags = ["--force-new-cluster", "--strict-reconfig-check=false"];
  await (await servers.start(walnut(), config)).stop();
  await (await servers.start(walnut(), config, { flags })).stop();
  assert.doesNotMatch((await inShell(`walnut doctor ${config.dataDir}`)).stderr, /ignores/);

  // A second voter that never starts takes the quorum away.
  const member = await servers.start(walnut(), config, { flags });
  const endpoints = `--endpoints=http://${member.address}`;
  const running = await inShell(`walnut doctor ${endpoints}`);
  assert.match(running.stdout, /--force-new-cluster\s+was\s+ignored/);
  const added = await inShell(`walnut member add m2 --peer-urls=http://127.0.0.1:1 ${endpoints}`);
  assert.equal(added.code, 0, added.stderr);
  await member.stop();

  const { stderr } = await inShell(`walnut doctor ${config.dataDir}`);
  assert.match(stderr, /ignores --force-new-cluster.*delete \S+\/member\/autopilot\.json/);
});
