/**
 * The certificates that docs/operate/tls.md makes. `commands.compat.test.ts` checks that a server
 * and a client work with them.
 */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { until } from "../../src/base/test-support/until.ts";
import { PROJECT, walnut } from "../support/binaries.ts";
import { runWalnut } from "../support/recovered.ts";
import { TestServers } from "../support/servers.ts";
import { run, skipWithout } from "../support/tools.ts";
import { stepsOf } from "./page.ts";

const skip = skipWithout("openssl", "openssl");

test(
  "only the authority of the page can sign a certificate that the server accepts",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const file = (name: string): string => join(testServers.folder, `${name}.pem`);
    const shell = async (commands: string): Promise<void> => {
      const { code, stderr } = await run("sh", ["-ec", commands], { cwd: testServers.folder });
      assert.equal(code, 0, stderr);
    };
    const [recipe] = stepsOf(
      readFileSync(join(PROJECT, "docs/operate/tls.md"), "utf8"),
      "docs/operate/tls.md",
    );
    await shell(recipe!.commands.replaceAll("10.0.0.1", "127.0.0.1"));
    const authorities = ["ca", "server", "alice"].filter(
      (name) => new X509Certificate(readFileSync(file(name))).ca,
    );
    assert.deepEqual(authorities, ["ca"]);

    await shell(
      "openssl req -x509 -newkey ed25519 -noenc -subj /CN=root -CA alice.pem -CAkey alice-key.pem -keyout root-key.pem -out root.pem",
    );
    appendFileSync(file("root"), readFileSync(file("alice")));
    const memberConfig = await testServers.memberConfig();
    const url = `https://127.0.0.1:${memberConfig.clientPort}`;
    const server = await testServers.start(walnut(), memberConfig, {
      flags: [
        `--listen-client-urls=${url}`,
        `--advertise-client-urls=${url}`,
        `--cert-file=${file("server")}`,
        `--key-file=${file("server-key")}`,
        `--trusted-ca-file=${file("ca")}`,
        "--client-cert-auth",
      ],
    });
    const as = (name: string): string[] => [
      `--endpoints=${url}`,
      `--cacert=${file("ca")}`,
      `--cert=${file(name)}`,
      `--key=${file(`${name}-key`)}`,
    ];
    assert.equal((await runWalnut("put", "a", "1", ...as("alice"))).stdout, "OK\n");
    assert.notEqual((await runWalnut("get", "a", "--command-timeout=2s", ...as("root"))).code, 0);
    await until(
      () => server.log.some((line) => /rejected connection.*x509/.test(line)),
      "the server names the fault",
    );
  },
);
