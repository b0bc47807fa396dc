/**
 * Copies, drills and restores of a cluster from `walnut init`, with the cluster directory in place
 * of the backup's URL.
 */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync } from "node:fs";
import test, { type TestContext } from "node:test";
import { until } from "../../src/base/test-support/until.ts";
import { walnut } from "../support/binaries.ts";
import { freePort } from "../support/ports.ts";
import { PATIENTLY, SecureSite } from "../support/secure-site.ts";
import { fingerprint } from "../support/tree.ts";

/** `prod` with the running member m1, and the key `color`. */
async function production(t: TestContext): Promise<SecureSite> {
  const site = new SecureSite(t);
  for (const folder of ["backup", "own"]) mkdirSync(site.path(folder));
  await site.init(`--backup-url file://${site.path("backup")}`, ["m1"]);
  await site.start("m1");
  await untilBackup(site, "backup");
  await site.must("walnut put color green --cluster-dir prod");
  return site;
}

const untilBackup = (site: SecureSite, folder: string): Promise<unknown> =>
  until(
    () => existsSync(site.path(folder, "timelines/000001.json")),
    `a backup in ${folder}`,
    PATIENTLY,
  );

const untilLogged = (site: SecureSite, name: string, text: RegExp): Promise<unknown> =>
  until(() => site.log(name).some((line) => text.test(line)), `${name} logs ${text}`, PATIENTLY);

test("a drill with production's folder runs alone, and writes only to a backup of its own", async (t) => {
  const site = await production(t);
  await site.must("walnut snapshot save saved.db --cluster-dir prod");
  await site.stop("m1");
  const before = fingerprint(site.path("backup"));
  const url = `https://127.0.0.1:${await freePort()}`;
  const start = (name: string, ...flags: string[]): Promise<void> =>
    site.launch(name, [
      ...walnut().command,
      "--cluster-dir=../prod",
      "--data-dir=data",
      `--listen-client-urls=${url}`,
      ...flags,
    ]);
  for (const [name, source] of [
    ["from-url", ""],
    ["from-file", "saved.db --name m1"],
  ] as const) {
    await site.must(
      `walnut snapshot restore ${source} --copy --cluster-dir prod --data-dir ${name}/data`,
    );
    await start(name);
    await untilLogged(site, name, /it runs alone/);
    const drill = `--cluster-dir prod --endpoints ${url}`;
    assert.equal(
      await site.must(`walnut get color ${drill}; walnut put color red ${drill}`),
      "color\ngreen\nOK\n",
    );
    for (const address of [site.addresses[0]!, site.peerAddresses[0]!]) {
      await site.fails(`: <>/dev/tcp/${address.replace(":", "/")}`, /refused/);
    }
    await site.stop(name);
  }
  await site.must("ln -s backup alias");
  await start("from-url", `--backup-url=file://${site.path("alias")}`);
  await untilLogged(site, "from-url", /is a copy, so it is not backed up/);
  await site.stop("from-url");
  await start("from-url", `--backup-url=file://${site.path("own")}`);
  await untilBackup(site, "own");
  assert.deepEqual(fingerprint(site.path("backup")), before);
  await site.start("m1");
  assert.equal(await site.must("walnut get color --cluster-dir prod"), "color\ngreen\n");
});

test("members that join a copy leave the source's backup alone, and the source's list is rejected", async (t) => {
  const site = await production(t);
  await site.stop("m1");
  const before = fingerprint(site.path("backup"));
  const lines = [];
  for (const name of ["s1", "s2"]) {
    lines.push(`${name}=127.0.0.1:${await freePort()}:${await freePort()}`);
  }
  await site.must(`cp -r prod staging; printf '%s\\n' ${lines.join(" ")} >staging/members
    walnut snapshot restore --copy --cluster-dir staging --name s1 --data-dir s1/data`);
  await Promise.all(["s1", "s2"].map((name) => site.start(name, ["--cluster-dir=../staging"])));
  assert.equal(await site.must("walnut get color --cluster-dir staging"), "color\ngreen\n");
  await untilLogged(site, "s2", /is a copy, so it is not backed up/);
  await site.must("cat prod/members >>staging/members");
  await untilLogged(site, "s1", /is a member of its source/);
  assert.deepEqual(fingerprint(site.path("backup")), before);
});

test("a restore to an earlier moment repeats the later withdrawals of access, and prints the grants", async (t) => {
  const site = await production(t);
  site.env = { ETCDCTL_CLUSTER_DIR: "prod" };
  await site.must(`walnut user add --no-password -- "-it's gone"; walnut role add shop
    walnut role grant-permission shop readwrite /shop/ --prefix; walnut put mark 1
    walnut user delete -- "-it's gone"; walnut role grant-permission shop read /shop/ --prefix
    walnut user add --no-password -- "-it's new"`);
  const state = "walnut user list; walnut role get shop";
  const newest = await site.must(state);
  await site.stop("m1");
  assert.match(await site.must("walnut log"), /mark/);
  assert.match(await site.must("walnut history backup: color"), /green/);
  assert.match((await site.shell("walnut archive verify")).stdout, /Recovered as a test/);
  await site.must("mv m1/data/member m1/data/member.kept-20260101T000000Z");
  const said = await site.must(
    "walnut snapshot restore --to rev:3 --name m1 --data-dir m1/data 2>&1",
  );
  assert.deepEqual(
    readdirSync(site.path("m1/data")).filter((name) => name.startsWith("member")),
    ["member", "member.kept-20260101T000000Z"],
  );
  await site.start("m1");
  assert.equal(await site.must(state), newest.replace("-it's new\n", ""));
  assert.notEqual(await site.must(state), newest);
  await site.must(
    said
      .split("\n")
      .filter((line) => line.startsWith("  "))
      .join("\n"),
  );
  assert.equal(await site.must(state), newest);
});

test("without a backup in the cluster directory, a command asks for its source", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  for (const command of [
    "snapshot restore --data-dir new",
    "archive hand-over --cluster-id 1",
    "export backup:",
  ]) {
    await site.fails(`walnut ${command} --cluster-dir prod`, /walnut.yml has no backup-url/);
  }
  await site.fails("walnut archive verify", /missing required argument 'url'/);
});

test("the term does not fall when a file is restored under the same cluster ID, even after later elections", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  const [client, peer] = [`http://${site.addresses[0]}`, `http://${site.peerAddresses[0]}`];
  const member = [`--initial-cluster=m1=${peer}`, `--initial-advertise-peer-urls=${peer}`];
  const ports = [
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
  ];
  const run = async (command = ":"): Promise<{ id: string; term: number }> => {
    await site.start("m1", [...member, ...ports]);
    const status = await site.must(
      `${command}; walnut endpoint status -w fields --endpoints ${client}`,
    );
    await site.stop("m1");
    return {
      id: /"ClusterID" : (\d+)/.exec(status)![1]!,
      term: Number(/"RaftTerm" : (\d+)/.exec(status)![1]),
    };
  };
  const save = `walnut snapshot save saved.db --endpoints ${client}`;
  await run(save);
  let last = await run();
  for (let restores = 0; restores < 2; restores++) {
    await site.must(
      `rm -r m1/data; walnut snapshot restore saved.db --name m1 --data-dir m1/data ${member.join(" ")}`,
    );
    const restored = await run(save);
    assert.ok(
      restored.id === last.id && restored.term > last.term,
      JSON.stringify([last, restored]),
    );
    last = restored;
  }
});
