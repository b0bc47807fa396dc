/**
 * A member that issues its certificate under an authority with name constraints, as OpenSSL's
 * clients see it.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { connect } from "node:tls";
import { walnut } from "../../support/binaries.ts";
import { AUTHORITY, Openssl } from "../../support/openssl.ts";
import { Running } from "../../support/running.ts";
import { TestServers } from "../../support/servers.ts";
import { skipWithout } from "../../support/tools.ts";

const CONSTRAINTS =
  "nameConstraints = critical, permitted;DNS:example.test, permitted;IP:10.0.0.0/255.0.0.0";

for (const place of ["authority", "root"]) {
  test(
    `names that the ${place} forbids are left out, with a warning if advertised`,
    { skip: skipWithout("openssl", "openssl") },
    async (t) => {
      const servers = TestServers.for(t);
      const openssl = new Openssl(servers.folder);
      const extensionsOf = (each: string): string[] => [
        ...AUTHORITY,
        ...(each === place ? [CONSTRAINTS] : []),
      ];
      const root = openssl.issue({ extensions: extensionsOf("root") });
      const authority = openssl.issue({ issuer: root, extensions: extensionsOf("authority") });
      const client = openssl.issue({
        issuer: authority,
        extensions: ["basicConstraints = CA:false"],
      });
      const { clientPort: port, peerPort, dataDir } = await servers.memberConfig();
      const flags = [
        `--data-dir=${dataDir}`,
        `--listen-peer-urls=http://127.0.0.1:${peerPort}`,
        `--listen-client-urls=https://127.0.0.1:${port}`,
        `--advertise-client-urls=https://etcd.example.test:${port},https://etcd.other.test:${port}`,
        `--trusted-ca-file=${openssl.bundle(authority, root).path}`,
        `--ca-key-file=${authority.key.path}`,
      ];
      const server = servers.own(new Running([...walnut().command, ...flags]));
      await server.mustStart();
      const [ca, cert, key] = [root.certificate, client.certificate, client.key].map(({ path }) =>
        readFileSync(path),
      );
      const socket = connect({
        host: "127.0.0.1",
        port,
        servername: "etcd.example.test",
        ca,
        cert,
        key,
      });
      await once(socket, "secureConnect");
      assert.equal(socket.getPeerX509Certificate()!.subjectAltName, "DNS:etcd.example.test");
      socket.destroy();
      const warnings = server.log.filter((line) => line.includes("will reject"));
      assert.equal(warnings.length, 1, warnings.join("\n"));
      assert.match(warnings[0]!, /connect to etcd\.other\.test .* name constraints/);
    },
  );
}
