/**
 * Members of Walnut and of real etcd form one cluster through a discovery service, and either can
 * be the service.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { discoveryFlags, formCluster, sizeKey } from "../support/discovery.ts";
import { peerUrl, runToEnd, TestServers } from "../support/servers.ts";
import { realEtcd, walnutAs } from "../server/cluster/programs.ts";

const MIXTURES = [
  {
    service: walnutAs(undefined),
    members: [walnutAs(undefined), realEtcd("3.6"), realEtcd("3.6")],
  },
  { service: realEtcd("3.6"), members: [walnutAs(undefined), walnutAs("3.6"), realEtcd("3.6")] },
  { service: walnutAs("3.7"), members: [walnutAs("3.7"), realEtcd("3.7"), realEtcd("3.7")] },
];

for (const { service: binary, members: binaries } of MIXTURES) {
  test(`${binaries.map(({ name }) => name).join(", ")} find each other through ${binary.name}`, async (t) => {
    const testServers = TestServers.for(t);
    const service = await testServers.start(binary, await testServers.memberConfig("service"));
    await service.client.put(sizeKey("mixed"), "3");
    const members = await formCluster(
      testServers,
      binaries,
      discoveryFlags(service.address, "mixed"),
    );

    const expected: Record<string, string> = { [sizeKey("mixed")]: "3" };
    for (const { client, memberConfig } of members) {
      const { memberId } = await client.status();
      expected[`/_etcd/registry/mixed/members/${memberId.toString(16)}`] =
        `${memberConfig.name}=${peerUrl(memberConfig)}`;
    }
    const found: Record<string, string> = {};
    for await (const { key, value } of service.client.keys()) {
      found[Buffer.from(key).toString()] = Buffer.from(value).toString();
    }
    assert.deepEqual(found, expected);
  });
}

test("a member that cannot take part has etcd's error and exit code", async (t) => {
  const testServers = TestServers.for(t);
  const service = await testServers.start(
    walnutAs(undefined),
    await testServers.memberConfig("service"),
  );
  for (const [token, size] of Object.entries({ bad: "none", full: "1", invalid: "2" })) {
    await service.client.put(sizeKey(token), size);
  }
  await service.client.put("/_etcd/registry/full/members/1", "other=http://127.0.0.1:1");
  await service.client.put("/_etcd/registry/invalid/members/1", "other=127.0.0.1:1");
  const reasons = {
    missing: "size key not found",
    bad: "size key is bad",
    full: "cluster is full",
    invalid: "invalid peer URL",
  };
  for (const [token, reason] of Object.entries(reasons)) {
    const ports = await testServers.memberConfig(); // the same URLs, so the same key
    for (const binary of [realEtcd("3.6"), realEtcd("3.7"), walnutAs(undefined)]) {
      const memberConfig = { ...ports, dataDir: `${ports.dataDir}-${binary.name}` };
      const { exit, log } = await runToEnd(binary, memberConfig, {
        flags: discoveryFlags(service.address, token),
      });
      assert.deepEqual(exit, { code: 1, signal: null }, `${binary.name}: ${token}`);
      assert.ok(
        log.join("\n").includes(`failed to join discovery cluster (discovery: ${reason})`),
        log.join("\n"),
      );
    }
  }
});
