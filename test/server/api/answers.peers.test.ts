/**
 * The recordings in `test/server/api/recordings/` are what etcd 3.6 and 3.7 answer. With
 * `WALNUT_RECORD=1` they are written anew.
 */
import assert from "node:assert/strict";
import { createPrivateKey, generateKeyPairSync, sign } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { answersOf, RECORDED, recordingOf, recordingPath } from "./version-answers.ts";
import { AuthAdmin, CHEAP_PASSWORDS } from "../../support/auth.ts";
import { TestServers } from "../../support/servers.ts";
import { realEtcd, walnutAs } from "../cluster/programs.ts";

const COMMAND = "WALNUT_RECORD=1 npm run test:peers -- DIR answers.test";

for (const version of RECORDED) {
  test(`etcd ${version} gives the recorded answers`, async (t) => {
    const etcd = realEtcd(version);
    const recording = {
      release: etcd.version,
      command: COMMAND,
      answers: await answersOf(TestServers.for(t), etcd),
    };
    if (process.env["WALNUT_RECORD"] === "1") {
      writeFileSync(recordingPath(version), `${JSON.stringify(recording, undefined, 2)}\n`);
    }
    assert.deepEqual(recording, recordingOf(version));
  });

  test(`etcd ${version} and Walnut accept each other's EdDSA tokens, and one that is issued in the future`, async (t) => {
    const testServers = TestServers.for(t);
    const key = generateKeyPairSync("ed25519").privateKey.export({ format: "pem", type: "pkcs8" });
    const path = join(testServers.folder, "token.key");
    writeFileSync(path, key);
    const flags = [...CHEAP_PASSWORDS, "--auth-token", `jwt,sign-method=EdDSA,priv-key=${path}`];
    const servers = await testServers.startPair(realEtcd(version), walnutAs(version), { flags });
    const admins = servers.map(({ client }) => new AuthAdmin(client));
    for (const admin of admins) await admin.enable("root");
    const tokens = admins.map(({ token }) => token!);
    for (const token of [...tokens, issuedLater(tokens[0]!, key)]) {
      for (const admin of admins) {
        assert.equal(await admin.ask("UserList", {}, token), 'ok {"names":["root"]}');
      }
    }
  });
}

/** The same token with a claim `iat` in an hour. */
function issuedLater(token: string, key: string | Buffer): string {
  const [header, claims] = token.split(".") as [string, string];
  const iat = Math.floor(Date.now() / 1000) + 3_600;
  const changed = { ...(JSON.parse(Buffer.from(claims, "base64url").toString()) as object), iat };
  const text = `${header}.${Buffer.from(JSON.stringify(changed)).toString("base64url")}`;
  return `${text}.${sign(null, Buffer.from(text), createPrivateKey(key)).toString("base64url")}`;
}
