/** Walnut is free of two faults that etcd has fixed in 3.7.5 (docs/operate/tls.md#add-users). */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import test, { type TestContext } from "node:test";
import { TestAuthority } from "../../src/net/tls/test-support/authority.ts";
import { walnut } from "../support/binaries.ts";
import { inShell } from "../support/check-switch.ts";
import { callOnce, contextOf, dial } from "../support/light-client.ts";
import { TestServers } from "../support/servers.ts";

/**
 * A member whose own certificate names `root`. The user `app` may use the key `/a` alone, and
 * `/secret` exists.
 */
async function secured(t: TestContext) {
  const [servers, authority] = [TestServers.for(t), TestAuthority.for(t)];
  const own = authority.issue({ commonName: "root" });
  const config = await servers.memberConfig();
  const url = `https://127.0.0.1:${config.clientPort}`;
  const ca = authority.trustedAuthority.path;
  await servers.start(walnut(), config, {
    flags: [
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--cert-file=${own.certificate.path}`,
      `--key-file=${own.key.path}`,
      `--trusted-ca-file=${ca}`,
      "--client-cert-auth",
    ],
  });
  const asRoot = async (words: string): Promise<string> => {
    const access = `--endpoints=${url} --cacert=${ca} --cert=${own.certificate.path} --key=${own.key.path}`;
    const { code, stdout, stderr } = await inShell(`walnut ${words} ${access}`);
    assert.equal(code, 0, stderr);
    return stdout;
  };
  const users = [
    "user add root --no-password",
    "user grant-role root root",
    "user add app --no-password",
  ];
  const roles = [
    "role add app",
    "role grant-permission app readwrite /a",
    "user grant-role app app",
  ];
  for (const words of ["put /a 1", "put /secret hidden", ...users, ...roles, "auth enable"]) {
    await asRoot(words);
  }
  const filesOf = (commonName: string) => {
    const { certificate, key } = authority.issue({ commonName });
    return {
      ca: readFileSync(ca),
      cert: readFileSync(certificate.path),
      key: readFileSync(key.path),
    };
  };
  return { url, asRoot, filesOf };
}

test("a call of the gateway never acts as the server's own certificate, with or without Accept", async (t) => {
  const { url, filesOf } = await secured(t);
  const nameless = filesOf("");
  for (const headers of [{}, { accept: "*/*" }]) {
    const answer = await new Promise<string>((resolve, reject) => {
      const options = { ...nameless, method: "POST", headers, agent: false };
      const call = request(`${url}/v3/kv/range`, options, (response) => resolve(text(response)));
      call.on("error", reject).end(JSON.stringify({ key: btoa("/secret") }));
    });
    assert.match(answer, /user name is empty/);
  }
});

test("a range_end that is present but empty names one key, and needs the permission for it", async (t) => {
  const { url, asRoot, filesOf } = await secured(t);
  const session = dial(url, contextOf(filesOf("app")));
  t.after(() => session.destroy());
  const field = (number: number, bytes: Uint8Array): Buffer =>
    Buffer.from([(number << 3) | 2, bytes.length, ...bytes]);
  // Encoders leave an empty field out, so the request is written by hand.
  const rangeOf = (key: string): Buffer =>
    Buffer.concat([field(1, Buffer.from(key)), field(2, Buffer.alloc(0))]);
  const callsOn = (key: string): [method: string, request: Buffer][] => [
    ["KV/Range", rangeOf(key)],
    ["KV/Txn", field(2, field(1, rangeOf(key)))],
    ["KV/Txn", field(2, field(3, rangeOf(key)))],
    ["KV/DeleteRange", rangeOf(key)],
  ];
  for (const [method, message] of callsOn("/secret")) {
    await assert.rejects(callOnce(session, method, message), /permission(%20| )denied/);
  }
  for (const [method, message] of callsOn("/a")) {
    assert.doesNotMatch(Buffer.from(await callOnce(session, method, message)).toString(), /hidden/);
  }
  assert.equal(await asRoot('get "" --prefix'), "/secret\nhidden\n");
});
