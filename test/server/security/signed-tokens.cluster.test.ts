/** Which changes of users and roles end a JWT for the calls that only root may make. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { signToken } from "../../../src/server/credentials/json-web-token.ts";
import { AuthAdmin, CHEAP_PASSWORDS } from "../../support/auth.ts";
import { walnut } from "../../support/binaries.ts";
import { TestServers } from "../../support/servers.ts";

const OLD_REVISION = "3 etcdserver: revision of auth store is old";
const SECRET = Buffer.from("the secret of the cluster");

test("root's JWT outlasts a change of roles, but not a new password, also after a restart", async (t) => {
  const servers = TestServers.for(t);
  const keyPath = join(servers.folder, "secret");
  writeFileSync(keyPath, SECRET);
  const flags = [
    ...CHEAP_PASSWORDS,
    `--auth-token=jwt,sign-method=HS256,priv-key=${keyPath},ttl=1h`,
  ];
  const config = await servers.memberConfig();
  const first = await servers.start(walnut(), config, { flags });
  let admin = new AuthAdmin(first.client);
  await admin.enable("old");
  const oldToken = admin.token!;

  // A token of etcd has only these claims, so any change must end it.
  const { revision } = JSON.parse(Buffer.from(oldToken.split(".")[1]!, "base64url").toString()) as {
    revision: number;
  };
  const tokenOfEtcd = await signToken("HS256", SECRET, { username: "root", revision });
  assert.equal(await admin.ask("RoleAdd", { name: "a" }, tokenOfEtcd), "ok");
  assert.equal(await admin.ask("RoleAdd", { name: "b" }, tokenOfEtcd), OLD_REVISION);
  assert.equal(await admin.ask("RoleAdd", { name: "b" }, oldToken), "ok");

  // Another issuer cannot know the auth revision, so it gives a high one.
  const lastingToken = await signToken("HS256", SECRET, { username: "root", revision: 1_000_000 });
  assert.equal(await admin.ask("RoleAdd", { name: "other" }, lastingToken), "ok");

  // A new user of the same name does not inherit a token.
  await admin.addUser("operator", "password", ["root"]);
  const tokenOfDeleted = await admin.login("operator", "password");
  await admin.call("UserDelete", { name: "operator" });
  await admin.addUser("operator", "password", ["root"]);
  assert.equal(await admin.ask("UserList", {}, tokenOfDeleted), OLD_REVISION);

  await admin.call("UserChangePassword", { name: "root", password: "new" });
  assert.equal(await admin.ask("RoleAdd", { name: "c" }, oldToken), OLD_REVISION);
  await first.stop();
  const second = await servers.start(walnut(), config, { flags });
  admin = new AuthAdmin(second.client);
  assert.equal(
    await admin.ask("UserChangePassword", { name: "root", password: "old" }, oldToken),
    OLD_REVISION,
  );
  for (const call of ["Maintenance/Defragment", "Cluster/MemberRemove", "Lease/LeaseGrant"]) {
    const answer = await second.client.send(
      `/etcdserverpb.${call}`,
      new Uint8Array(0),
      undefined,
      oldToken,
    );
    assert.match(
      answer.kind === "error" ? answer.text : "ok",
      /revision of auth store is old/,
      call,
    );
  }
  await admin.loginAsRoot("new");
  assert.equal(await admin.ask("RoleAdd", { name: "c" }), "ok");
});

test("a JWT from a history that was given up is rejected, whatever its auth revision", async (t) => {
  const servers = TestServers.for(t);
  const keyPath = join(servers.folder, "secret");
  writeFileSync(keyPath, SECRET);
  const flags = [...CHEAP_PASSWORDS, `--auth-token=jwt,sign-method=HS256,priv-key=${keyPath}`];
  const startAdmin = async (password: string): Promise<AuthAdmin> => {
    const { client } = await servers.start(walnut(), await servers.memberConfig(), { flags });
    const admin = new AuthAdmin(client);
    await admin.enable(password);
    return admin;
  };

  // The second member has the same key and an earlier auth revision, as after a restore.
  const lost = await startAdmin("leaked");
  const tokenOfEqualRevision = lost.token!;
  await lost.call("RoleAdd", { name: "a" });
  const tokenOfLaterRevision = await lost.login("root", "leaked");
  const restored = await startAdmin("new");
  assert.equal(await restored.ask("UserList", {}, tokenOfEqualRevision), OLD_REVISION);
  assert.equal(await restored.ask("UserList", {}, tokenOfLaterRevision), OLD_REVISION);
  assert.equal(await restored.ask("RoleAdd", { name: "a" }), "ok");
});
