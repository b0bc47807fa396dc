/** New members find each other through a discovery service, which is a Walnut, too. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { Etcd } from "../../src/client/exports.ts";
import { Walnut } from "../../src/embedding/exports.ts";
import { TestAuthority } from "../../src/net/tls/test-support/authority.ts";
import { walnut } from "../support/binaries.ts";
import { discoveryFlags, formCluster, sizeKey } from "../support/discovery.ts";
import { freePort } from "../support/ports.ts";
import { refusalIn, runToEnd, TestServers } from "../support/servers.ts";

test("members form a cluster through a service with TLS and authentication", async (t) => {
  const [testServers, authority] = [TestServers.for(t), TestAuthority.for(t)];
  const [own, ofClient] = [authority.issue(), authority.issue()];
  const trustedCaFile = authority.trustedAuthority.path;
  const service = await Walnut.start({
    dataDir: join(testServers.folder, "service"),
    listenClientUrls: ["https://127.0.0.1:0", `unix://${join(testServers.folder, "operator")}`],
    clientTls: { certFile: own.certificate.path, keyFile: own.key.path, trustedCaFile },
    auth: { bcryptCost: 4 },
  });
  const operator = new Etcd(service.clientUrls[1]!, { user: "root", password: "secret" });
  try {
    await operator.put(sizeKey("pair"), "2");
    await operator.put(sizeKey("single"), "1");
    await operator.users.add("root", "secret", ["root"]);
    await operator.users.enable();
    // The first one is down.
    const endpoints = `127.0.0.1:${await freePort()},${service.clientUrls[0]!}`;
    const flags = (token: string): string[] => [
      ...discoveryFlags(endpoints, token),
      `--discovery-cacert=${trustedCaFile}`,
      `--discovery-cert=${ofClient.certificate.path}`,
      `--discovery-key=${ofClient.key.path}`,
      "--discovery-user=root",
      "--discovery-password=secret",
    ];
    const [first] = await formCluster(testServers, [walnut(), walnut()], flags("pair"));

    await t.test(
      "a member that cannot take part exits with the reason, and creates nothing",
      async () => {
        for (const [args, reason] of [
          [flags("pair"), /^DISCOVERY_FAILED: .*cluster is full/],
          [flags("nosuch"), /^DISCOVERY_FAILED: .*size key not found/],
          [
            [...flags("single"), "--discovery-password=wrong"],
            /^DISCOVERY_FAILED: .*authentication failed/,
          ],
          [
            [...flags("single"), "--discovery-key="],
            /^FLAG_INVALID: KeyFile and CertFile must both be present/,
          ],
          [[...flags("single"), "--heartbeat-interval=0"], /^OPTIONS_INVALID/],
        ] as const) {
          const memberConfig = await testServers.memberConfig("late");
          const { exit, log } = await runToEnd(walnut(), memberConfig, { flags: args });
          assert.match(refusalIn(log), reason);
          assert.deepEqual(exit, { code: 1, signal: null });
          assert.ok(!existsSync(memberConfig.dataDir));
        }
      },
    );

    await t.test("an empty --wal-dir is no log", async () => {
      const walDir = join(testServers.folder, "wal");
      mkdirSync(walDir);
      const [only] = await formCluster(
        testServers,
        [walnut()],
        [...flags("single"), `--wal-dir=${walDir}`],
      );
      assert.match(only!.log.join("\n"), /discovery joined cluster successfully/);
    });

    await t.test("a member with a log starts without the service", async () => {
      await operator.close();
      await service.stop();
      await first!.stop();
      const again = await testServers.start(walnut(), first!.memberConfig, {
        flags: flags("pair"),
      });
      assert.equal(await again.client.revision(), 3);
      assert.match(
        again.log.join("\n"),
        /discovery token is ignored since cluster already initialized/,
      );
      assert.doesNotMatch([...first!.log, ...again.log].join("\n"), /secret/);
    });
  } finally {
    await operator.close();
    await service.stop();
  }
});
