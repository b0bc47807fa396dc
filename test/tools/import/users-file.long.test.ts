/**
 * The file of users with Walnut's server. `test/tools/import/users-file.compat.test.ts` has real
 * etcd.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { walnut } from "../../support/binaries.ts";
import { SecureSite } from "../../support/secure-site.ts";
import { describeUsersFile } from "./users-scenarios.ts";

describeUsersFile("Walnut", walnut);

test("a certificate names the caller, and an open prefix is granted only on request", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.start("m1");
  await site.must("walnut certificate deployer --cluster-dir prod --role root");
  const proxy = "walnut certificate proxy --cluster-dir prod --readwrite /proxy/ --read traefik";
  await site.fails(
    proxy,
    /--read=traefik also covers keys such as traefik-old\/a.*--allow-open-prefix/,
  );
  await site.must(`${proxy} --allow-open-prefix`);

  site.env = { ETCDCTL_CLUSTER_DIR: "deployer" };
  assert.match(await site.must("walnut auth export"), /\{ access: read, open-prefix: traefik \}/);
  const nobody = JSON.stringify({ users: {}, roles: {} });
  await site.fails(
    `echo '${nobody}' | walnut auth import - --prune`,
    /deployer, who runs this command/,
  );
  assert.match(await site.must("walnut auth e"), /Authentication Enabled/);

  // A user whose only role is shared with others stays withdrawn, too.
  const users = { deployer: { roles: ["root"] }, alice: { roles: ["team"] } };
  const importTeam = `echo '${JSON.stringify({ users, roles: { team: { permissions: [] } } })}' | walnut auth import - --prune`;
  await site.must(importTeam);
  site.env = {};
  await site.must("walnut certificate alice --cluster-dir prod");
  site.env = { ETCDCTL_CLUSTER_DIR: "deployer" };
  assert.doesNotMatch(await site.must(importTeam), /role alice/);
  await site.must("walnut user delete alice");
  await site.fails(importTeam, /would make its old certificates work again/);

  // The name of a pruned user is free only once its certificates are revoked.
  site.env = {};
  const addProxy = "walnut certificate proxy --cluster-dir prod --read /pay/ -o second";
  const { code, stderr } = await site.shell(addProxy);
  assert.equal(code, 1);
  assert.doesNotMatch(await site.must("walnut user list --cluster-dir prod"), /proxy/);
  await site.must(/old certificates work again.*`(walnut authority revoke .*)`/.exec(stderr)![1]!);
  assert.match(await site.must(`${addProxy} 2>&1`), /lacks the revocation list/);
});
