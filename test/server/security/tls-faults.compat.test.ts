/**
 * A client whose TLS settings are wrong is told the cause and the way out, by Walnut and by etcd,
 * with TLS 1.2 and 1.3.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { Client, RangeRequest, UnreachableError } from "../../../src/client/exports.ts";
import {
  type CertificateFiles,
  TestAuthority,
} from "../../../src/net/tls/test-support/authority.ts";
import { etcd, skipReason, walnut } from "../../support/binaries.ts";
import { freePort } from "../../support/ports.ts";
import { TestServers } from "../../support/servers.ts";
import { run } from "../../support/tools.ts";
import { runInProcess } from "../../cli/command-lines.ts";

const HOUR_MS = 3_600_000;
/** With these, a command that waited for its timeout would hang the test. */
const PATIENT = ["--dial-timeout=1h", "--command-timeout=1h"];

const pairFlags = ({ certificate, key }: CertificateFiles): string[] => [
  `--cert=${certificate.path}`,
  `--key=${key.path}`,
];

for (const name of ["walnut", "etcd"]) {
  for (const version of ["TLS1.2", "TLS1.3"]) {
    test(`${name}, ${version}: each fault of TLS is named`, { skip: skipReason() }, async (t) => {
      const [servers, authority, stranger] = [
        TestServers.for(t),
        TestAuthority.for(t),
        TestAuthority.for(t),
      ];
      const [own, good, revoked] = [authority.issue(), authority.issue(), authority.issue()];
      const expired = authority.issue({
        notBefore: Date.now() - 2 * HOUR_MS,
        notAfter: Date.now() - HOUR_MS,
      });
      const [crl, ca] = [join(authority.folder, "crl.pem"), authority.trustedAuthority.path];
      authority.revoke(crl, [revoked]);
      const [config, port] = [await servers.memberConfig(), await freePort()];
      const url = `https://127.0.0.1:${port}`;
      await servers.start(name === "etcd" ? etcd("newest") : walnut(), config, {
        flags: [
          `--listen-client-urls=http://127.0.0.1:${config.clientPort},${url}`,
          `--cert-file=${own.certificate.path}`,
          `--key-file=${own.key.path}`,
          `--trusted-ca-file=${ca}`,
          `--client-crl-file=${crl}`,
          `--tls-max-version=${version}`,
        ],
      });
      const at = (endpoint: string, authorities = ca): string[] => [
        `--endpoints=${endpoint}`,
        `--cacert=${authorities}`,
      ];
      const cases: [flags: string[], expected: RegExp][] = [
        [at(url), /requires a client certificate, and none was given\. Give a .*--cert and --key/],
        [[...at(url), "--user=a:b"], /requires a client certificate/],
        [
          [...at(url), ...pairFlags(stranger.issue())],
          /rejects the client's certificate, .*not trust.*--trusted-ca-file/,
        ],
        [
          [...at(url), ...pairFlags(expired)],
          /rejects the client's certificate, which expired at .*Renew/,
        ],
        [
          [...at(url, stranger.trustedAuthority.path), ...pairFlags(good)],
          /unknown authority.*--cacert/,
        ],
        [[...at(`https://localhost:${port}`), ...pairFlags(good)], /x509: .*localhost.*Use a host/],
        [[`--endpoints=http://127.0.0.1:${port}`], /requires TLS on this port\. Use https:/],
        [at(`https://127.0.0.1:${config.clientPort}`), /does not use TLS on this port\. Use http:/],
      ];
      for (const [flags, expected] of cases) {
        const { code, stderr } = await runInProcess({
          args: [...PATIENT, ...flags, "put", "a", "1"],
        });
        assert.notEqual(code, 0);
        assert.match(stderr, expected);
        assert.doesNotMatch(stderr, /no response in time|SSL routines/);
      }
      const source = `--endpoints=http://127.0.0.1:${config.clientPort}`;
      await runInProcess({ args: [source, "put", "mirrored", "1"] });
      const mirror = await runInProcess({ args: [...PATIENT, source, "make-mirror", url] });
      // With TLS 1.2, the server can reject the client before the client has judged the server.
      assert.match(mirror.stderr, /\((--dest-cacert|--dest-cert and --dest-key)\)\n$/);

      // A server that only closes the connection may be stopping, so the command waits for its
      // timeout.
      const late = await runInProcess({
        args: ["--command-timeout=2s", ...at(url), ...pairFlags(revoked), "get", "a"],
      });
      assert.match(
        late.stderr,
        /certificate is revoked or not allowed\. Find the reason in the member's log/,
      );

      const client = new Client({
        endpoints: [url],
        tls: { ca: readFileSync(ca) },
        callTimeoutMs: HOUR_MS,
        dialTimeoutMs: HOUR_MS,
      });
      t.after(() => client.close());
      await assert.rejects(
        client.range(RangeRequest.create({ key: Buffer.from("a") })),
        (error) => {
          assert.ok(error instanceof UnreachableError);
          assert.match(
            error.reason,
            /requires a client certificate, and none was given\. Give a certificate and its key$/,
          );
          return true;
        },
      );

      if (name !== "walnut" || version !== "TLS1.3") return;
      const [node, ...rest] = walnut().command;
      for (const command of [
        "doctor",
        "open",
        "top",
        "endpoint health",
        "endpoint status",
        "watch a",
        "lease keep-alive 1",
        "lock a",
      ]) {
        const { code, stdout, stderr } = await run(node!, [
          ...rest,
          ...command.split(" "),
          ...PATIENT,
          ...at(url),
        ]);
        assert.notEqual(code, 0, command);
        assert.match(
          (stdout + stderr).replaceAll(/\s+/g, " "),
          /requires a client certificate.*--cert and --key/,
          command,
        );
        if (command === "doctor") assert.match(stdout, /running, but TLS fails/);
        assert.doesNotMatch(
          stdout + stderr,
          /SSL routines|Start the members|no response in time/,
          command,
        );
      }
    });
  }
}
