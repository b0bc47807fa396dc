/**
 * Runs the manual's commands for a move from Bitnami's chart on three members of real etcd with
 * authentication: there, and back.
 */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { appendFile, chown, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import {
  AuthDefinition,
  prefixRange,
  PutRequest,
  RangeRequest,
} from "../../../../../src/client/exports.ts";
import { PROJECT, reference } from "../../../../support/binaries.ts";
import { writeEtcdImage } from "../etcd-image.ts";
import { CHART_REFERENCE, manual, Section } from "../manual.ts";
import { writeParent } from "../parent-chart.ts";
import { issueCertificates } from "../secured-values.ts";
import { DOMAIN, IMAGES, type Site } from "../site.ts";
import { Workload, type Access } from "../workload.ts";

const PAGE = "docs/operate/from-bitnami.md";
const ETCD_CHART = join(PROJECT, "test/campaigns/chart/pods/etcd-chart");
const ROOT = { name: "root", password: "root-of-etcd" };
const USER = { name: "shop", password: "password-of-shop" };
const BITNAMI_USER = 1001;
const BITNAMI_LAYOUT = { release: "etcd", certificate: "cert.pem", key: "key.pem" };
const TLS_SECTION = "A release with TLS";
const ROLLOUT = "kubectl rollout status statefulset/etcd";

export async function adoption(site: Site, hasTls = false): Promise<void> {
  const [there, back] = [commandsOf("Move to Walnut", hasTls), commandsOf("Go back", hasTls)];
  const transport = await installEtcd(site, ETCD_CHART, hasTls);
  site.write("walnut.yaml", new Section("Move to Walnut", PAGE).values);
  if (hasTls) {
    await prepareTls(site);
    await assertTlsIsKept(site);
  }
  const load = new Workload(site, "etcd", { ...transport, user: ROOT });
  const founders = await load.step(`write to ${reference().name}`, 3, () => addScriptFiles(site));
  const token = await tokenFrom(load, transport);

  assert.deepEqual(
    await load.step("move to Walnut", 3, () => runWithSameHash(site, there)),
    founders,
  );
  assertAllRun(site, "walnut");
  assert.equal(
    await site.shell("kubectl get networkpolicies -o jsonpath={.items[*].metadata.name}"),
    "",
  );
  await assertRights(load, { ...transport, user: USER });
  await assertRights(load, { ...transport, token });

  // Without TLS between the members, this takes the password of root.
  const repaired = await load.step("delete one volume", 3, () =>
    site.shell(
      `kubectl delete pvc data-etcd-1 --wait=false\nkubectl delete pod etcd-1\n${ROLLOUT}`,
    ),
  );
  assert.notEqual(repaired["etcd-1"], founders["etcd-1"]);

  assert.deepEqual(
    await load.step("go back to etcd", 3, () => runWithSameHash(site, back)),
    repaired,
  );
  assertAllRun(site, "etcd");
  await assertRights(load, { ...transport, user: USER });
}

/** The same for a dependency, with the recipe for APISIX. The parent chart is empty. */
export async function adoptionAsDependency(site: Site, hasTls = false): Promise<void> {
  writeParent(site, "- { name: etcd, version: 0.0.0 }");
  await site.shell(`cp -r ${ETCD_CHART} parent/charts/etcd`);
  const transport = await installEtcd(site, "parent", hasTls);
  const load = new Workload(site, "etcd", { ...transport, user: ROOT });
  const founders = await load.step(`write to ${reference().name}`, 3, () => addScriptFiles(site));

  // The chart of the tests works only in a release with the name `etcd`.
  const rename = (text: string): string => text.replaceAll(/\bshop(-etcd)?\b/g, "etcd");
  const recipe = new Section("APISIX", CHART_REFERENCE);
  const auth = "auth: { rootPasswordSecretName: walnut-root, jwt: { secretName: walnut-jwt } }";
  const [copyTokenKey] = /^kubectl get secret etcd-jwt-token .*\n.*/m.exec(
    manual("Move to Walnut", PAGE),
  )!;
  const commands = [
    ...recipe.blocks,
    copyTokenKey,
    manual("Replace the dependency", CHART_REFERENCE),
  ].map(rename);
  writeParent(site);
  site.write("walnut.yaml", `${rename(recipe.values)}  ${auth}\n`);
  if (hasTls) await prepareTls(site);
  assert.deepEqual(
    await load.step("replace the dependency", 3, () => site.shell(...commands)),
    founders,
  );
  assertAllRun(site, "walnut");
  await assertRights(load, { ...transport, user: USER });

  assert.deepEqual(
    await load.step("go back to etcd", 3, () =>
      runWithSameHash(site, commandsOf("Go back", hasTls)),
    ),
    founders,
  );
  assertAllRun(site, "etcd");
}

/** The page's definition of the shell function `ctl` for a release with TLS. */
const ctlWithTls = (): string => new Section(TLS_SECTION, PAGE).blocks[1]!;

/** The commands of a section. With TLS, the page asks for another definition of `ctl` in them. */
function commandsOf(heading: string, hasTls: boolean): string {
  const commands = manual(heading, PAGE);
  return hasTls ? commands.replace(/^ctl\(\) .*\n/m, ctlWithTls) : commands;
}

/** Copies the certificates, and adds the page's values to `walnut.yaml`, beside `auth`. */
async function prepareTls(site: Site): Promise<void> {
  const { blocks, values } = new Section(TLS_SECTION, PAGE);
  await site.shell(blocks[0]!);
  const path = join(site.home, "walnut.yaml");
  const [indent] = /^ *(?=auth:)/m.exec(await readFile(path, "utf8"))!;
  await appendFile(path, values.replaceAll(/^/gm, indent));
}

/** Helm must reject an upgrade that leaves out one of the values for TLS. */
async function assertTlsIsKept(site: Site): Promise<void> {
  const upgrade = (values: string): Promise<string> =>
    site.shell(`helm upgrade etcd packaging/chart/walnut --values walnut.yaml --set ${values}`);
  await assert.rejects(
    upgrade("tls.client.clientCertAuth=false"),
    /allowLossOf=\{client-certificates\}/,
  );
  await assert.rejects(
    upgrade("tls.client.clientCertAuth=false,tls.client.secretName="),
    /allowLossOf=\{client-tls,client-certificates\}/,
  );
  await assert.rejects(upgrade("tls.peer.secretName="), /allowLossOf=\{peer-tls\}/);
  await assert.rejects(
    upgrade("tls.peer.secretName=,allowLossOf={peer-tls}"),
    /the peer URLs cannot change/,
  );
}

/** @param chart `ETCD_CHART`, or a parent of it @returns what a client needs besides a login */
async function installEtcd(site: Site, chart: string, hasTls: boolean): Promise<Access> {
  const issuers = hasTls && (await issueCertificates(site, true, BITNAMI_LAYOUT));
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const values = {
    rootPassword: ROOT.password,
    tokenKey: privateKey.export({ type: "pkcs1", format: "pem" }),
    ...(hasTls && { tlsSecrets: { client: "client", peer: "peer" } }),
  };
  site.write("etcd.json", chart === ETCD_CHART ? values : { etcd: values });
  await site.shell(`${IMAGES} import ${writeEtcdImage(site.home)}`);
  const etcdctl = [
    `user add root:${ROOT.password}`,
    "user grant-role root root",
    `user add ${USER.name}:${USER.password}`,
    "role add reader",
    "role grant-permission reader read load/ --prefix",
    `user grant-role ${USER.name} reader`,
    "auth enable",
  ].map((command) => `${hasTls ? "ctl" : "kubectl exec etcd-0 -- etcdctl"} ${command}`);
  if (hasTls) etcdctl.unshift(`password=${ROOT.password}`, ctlWithTls());
  // As Helm 3, with which most such releases were installed.
  await site.shell(
    [`helm install etcd ${chart} --values etcd.json --server-side=false`, ROLLOUT, ...etcdctl].join(
      "\n",
    ),
  );
  return issuers ? { tls: issuers.client.issueForClient() } : {};
}

/** What Bitnami's scripts leave on a volume beside etcd's own files. */
async function addScriptFiles(site: Site): Promise<void> {
  for (const ordinal of [0, 1, 2]) {
    const folder = await site.folderOf(`data-etcd-${ordinal}`);
    for (const file of ["data/member_id", "data/new_member_envs", "member_removal.log"]) {
      const path = join(folder, file);
      await writeFile(path, "\n");
      await chown(path, BITNAMI_USER, BITNAMI_USER);
    }
  }
}

/** The commands print the hash before and after the change. */
async function runWithSameHash(site: Site, commands: string): Promise<void> {
  const output = await site.shell(commands);
  const hashes = [...output.matchAll(/^\S+:2379, (\d+)/gm)].map(([, hash]) => hash);
  assert.deepEqual(hashes, [hashes[0], hashes[0]], output);
  console.log(`    the hash is ${hashes[0]} before and after`);
}

function assertAllRun(site: Site, container: string): void {
  const running = site.firstPods("etcd").map(({ spec }) => spec.containers[0]!.name);
  assert.deepEqual(running, [container, container, container]);
}

async function tokenFrom(load: Workload, transport: Access): Promise<string> {
  const client = load.connect(`etcd.${DOMAIN}`, transport);
  const { token } = await client.auth(AuthDefinition.methods.authenticate, USER);
  client.close();
  return token;
}

/** `USER` may read the keys of the load, and not write them. */
async function assertRights(load: Workload, access: Access): Promise<void> {
  const client = load.connect(`etcd.${DOMAIN}`, access);
  const { count } = await client.range(
    RangeRequest.create({ ...prefixRange(Buffer.from("load/")), countOnly: true }),
  );
  assert.ok(count > 0);
  await assert.rejects(
    client.put(PutRequest.create({ key: Buffer.from("load/0") })),
    /permission denied/,
  );
  client.close();
}
