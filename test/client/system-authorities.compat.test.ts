/**
 * Without a file of trusted authorities the system's authorities are used, as in etcd: by clients,
 * between members, and for client certificates. The test sets other system authorities with
 * SSL_CERT_FILE and SSL_CERT_DIR, as for Go programs.
 */
import assert from "node:assert/strict";
import { copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { TestAuthority } from "../../src/net/tls/test-support/authority.ts";
import { etcd, reference, skipReason, walnut } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { connectTls } from "../support/tls-client.ts";
import { run } from "../support/tools.ts";
import { normalized } from "../cli/command-lines.ts";

const skip = skipReason();

test(
  "clients and members trust the system's authorities if no file is given",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const [authority, stranger] = [TestAuthority.for(t), TestAuthority.for(t)];
    const folder = join(testServers.folder, "authorities");
    mkdirSync(folder);
    copyFileSync(authority.trustedAuthority.path, join(folder, "any-name"));
    const byFile = { SSL_CERT_FILE: authority.trustedAuthority.path, SSL_CERT_DIR: "/nowhere" };
    const byFolder = { SSL_CERT_FILE: "/nowhere", SSL_CERT_DIR: `/nowhere:${folder}` };
    const { certificate, key } = authority.issue();
    // Set below.
    const memberConfigs = (await testServers.threeMemberConfigs()).map((seat) => ({
      ...seat,
      peerTls: undefined,
    }));
    const secure = ({ peerPort }: { readonly peerPort: number }): string =>
      `https://127.0.0.1:${peerPort}`;
    // The members verify each other and the client certificates with the system's authorities.
    const binaries = [walnut(), walnut(), etcd("newest")];
    const servers = await Promise.all(
      memberConfigs.map((memberConfig, at) => {
        const clientUrl = `https://127.0.0.1:${memberConfig.clientPort}`;
        const flags = [
          `--listen-peer-urls=${secure(memberConfig)}`,
          `--initial-advertise-peer-urls=${secure(memberConfig)}`,
          `--initial-cluster=${memberConfigs.map((each) => `${each.name}=${secure(each)}`).join(",")}`,
          ...["", "peer-"].flatMap((of) => [
            `--${of}cert-file=${certificate.path}`,
            `--${of}key-file=${key.path}`,
          ]),
          "--peer-client-cert-auth",
          "--client-cert-auth",
          // Or Walnut would not start.
          ...["client", "peer"].map((of) => `--${of}-cert-allowed-hostname=127.0.0.1`),
          `--listen-client-urls=${clientUrl}`,
          `--advertise-client-urls=${clientUrl}`,
        ];
        return testServers.start(binaries[at]!, memberConfig, { flags, env: byFile });
      }),
    );
    for (const { memberConfig, binary } of servers) {
      const address = { port: memberConfig.clientPort };
      assert.equal(
        (await connectTls(address, { certificate: authority.issue() }))?.status,
        200,
        binary.name,
      );
      assert.equal(
        await connectTls(address, { certificate: stranger.issue() }),
        undefined,
        binary.name,
      );
    }
    const [program, ...first] = walnut().command as [string, ...string[]];
    const pair = [`--cert=${certificate.path}`, `--key=${key.path}`];
    const timeouts = ["--command-timeout=60s", "--dial-timeout=30s"];
    for (const { memberConfig } of servers) {
      const args = [
        `--endpoints=https://127.0.0.1:${memberConfig.clientPort}`,
        ...pair,
        ...timeouts,
        "put",
        "a",
        "1",
      ];
      for (const env of [byFile, byFolder]) {
        const ours = await run(program, [...first, ...args], { env });
        assert.equal(normalized(ours), normalized(await run(reference().etcdctl, args, { env })));
        assert.equal(ours.code, 0, normalized(ours));
      }
      // Node's own variable adds authorities to those of the system.
      const extra = {
        SSL_CERT_FILE: stranger.trustedAuthority.path,
        NODE_EXTRA_CA_CERTS: authority.trustedAuthority.path,
      };
      assert.equal(
        (await run(program, [...first, ...args], { env: extra })).code,
        0,
        "NODE_EXTRA_CA_CERTS",
      );
    }
    const args = [
      `--endpoints=https://127.0.0.1:${memberConfigs[0]!.clientPort}`,
      ...pair,
      "--command-timeout=1s",
      "put",
      "a",
      "1",
    ];
    const env = { ...byFile, SSL_CERT_FILE: stranger.trustedAuthority.path };
    const [ours, theirs] = [
      await run(program, [...first, ...args], { env }),
      await run(reference().etcdctl, args, { env }),
    ];
    assert.equal(normalized(ours), normalized(theirs));
    assert.notEqual(ours.code, 0);
  },
);
