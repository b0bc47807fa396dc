/** Runs the commands of docs/operate/from-bitnami.md on three members of real etcd with authentication: there, and back. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { chown, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { AuthDefinition, prefixRange, PutRequest, RangeRequest } from "../../../src/client/index.js";
import { PROJECT, reference } from "../../support/binaries.js";
import { DOMAIN } from "../stand-in/objects.js";
import { commandsOf, type Site } from "./site.js";
import { Workload, type Access } from "./workload.js";

const PAGE = "docs/operate/from-bitnami.md";
const ROOT = { name: "root", password: "root-of-etcd" };
const USER = { name: "shop", password: "password-of-shop" };
const BITNAMI_USER = 1001;
const ROLLOUT = "kubectl rollout status statefulset/etcd --timeout=5m";

export async function adoption(site: Site): Promise<void> {
  const page = readFileSync(join(PROJECT, PAGE), "utf8");
  const [there, back] = page.split("## Go back").map((section) => commandsOf(section, PAGE));
  writeFileSync(join(site.home, "walnut.yaml"), /^( *)```yaml\n([^]*?)^\1```/m.exec(page)![2]!);
  await installEtcd(site);
  const load = new Workload(site, "etcd", { user: ROOT });
  const founders = await load.step(`write to ${reference().name}`, 3, () => addScriptFiles(site));
  const token = await tokenFrom(load);

  assert.deepEqual(await load.step("move to Walnut", 3, () => runWithSameHash(site, there!)), founders);
  assertAllRun(site, "walnut");
  assert.equal(await site.shell("kubectl get networkpolicies -o jsonpath={.items[*].metadata.name}"), "etcd-peers");
  await assertRights(load, { user: USER });
  await assertRights(load, { token });

  // Without TLS between the members, this takes the password of root.
  const repaired = await load.step("delete one volume", 3, () =>
    site.shell(`kubectl delete pvc data-etcd-1 --wait=false\nkubectl delete pod etcd-1\n${ROLLOUT}`),
  );
  assert.notEqual(repaired["etcd-1"], founders["etcd-1"]);

  assert.deepEqual(await load.step("go back to etcd", 3, () => runWithSameHash(site, back!)), repaired);
  assertAllRun(site, "etcd");
  await assertRights(load, { user: USER });
  load.stop();
  await site.shell("helm uninstall etcd --cascade=foreground --wait");
}

async function installEtcd(site: Site): Promise<void> {
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const values = { rootPassword: ROOT.password, tokenKey: privateKey.export({ type: "pkcs1", format: "pem" }) };
  writeFileSync(join(site.home, "etcd.json"), JSON.stringify(values));
  symlinkSync(join(PROJECT, "test/chart/pods/etcd-chart"), join(site.home, "etcd-chart"));
  const etcdctl = [
    `user add root:${ROOT.password}`,
    "user grant-role root root",
    `user add ${USER.name}:${USER.password}`,
    "role add reader",
    "role grant-permission reader read load/ --prefix",
    `user grant-role ${USER.name} reader`,
    "auth enable",
  ].map((command) => `kubectl exec etcd-0 -- etcdctl ${command}`);
  // As Helm 3, with which most such releases were installed.
  await site.shell(
    ["helm install etcd ./etcd-chart --values etcd.json --server-side=false", ROLLOUT, ...etcdctl].join("\n"),
  );
}

/** What Bitnami's scripts leave on a volume beside etcd's own files. */
async function addScriptFiles(site: Site): Promise<void> {
  for (const ordinal of [0, 1, 2]) {
    for (const file of ["data/member_id", "data/new_member_envs", "member_removal.log"]) {
      const path = join(site.objects.folderOf(`data-etcd-${ordinal}`)!, file);
      await writeFile(path, "\n");
      await chown(path, BITNAMI_USER, BITNAMI_USER);
    }
  }
}

/** The commands print the hash before and after the change. */
async function runWithSameHash(site: Site, commands: string): Promise<void> {
  const output = await site.shell(commands);
  const hashes = [...output.matchAll(/^127\.0\.0\.1:2379, (\d+)/gm)].map(([, hash]) => hash);
  assert.deepEqual(hashes, [hashes[0], hashes[0]], output);
  console.log(`    the hash is ${hashes[0]} before and after`);
}

function assertAllRun(site: Site, container: string): void {
  const running = [0, 1, 2].map((ordinal) => site.objects.pods.get(`etcd-${ordinal}`)!.spec.containers[0]!.name);
  assert.deepEqual(running, [container, container, container]);
}

async function tokenFrom(load: Workload): Promise<string> {
  const client = load.connect(`etcd.${DOMAIN}`, {});
  const { token } = await client.auth(AuthDefinition.methods.authenticate, USER);
  client.close();
  return token;
}

/** `USER` may read the keys of the load, and not write them. */
async function assertRights(load: Workload, access: Access): Promise<void> {
  const client = load.connect(`etcd.${DOMAIN}`, access);
  const { count } = await client.range(RangeRequest.create({ ...prefixRange(Buffer.from("load/")), countOnly: true }));
  assert.ok(count > 0);
  await assert.rejects(client.put(PutRequest.create({ key: Buffer.from("load/0") })), /permission denied/);
  client.close();
}
