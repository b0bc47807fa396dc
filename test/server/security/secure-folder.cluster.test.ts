/** Copies of a cluster directory that differ, or differ from what runs, and one that has leaked. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import test, { type TestContext } from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import type { ClusterReport } from "../../../src/tools/doctor/cluster/judge-cluster.ts";
import { PATIENTLY, SecureSite } from "../../support/secure-site.ts";

const DIR = "--cluster-dir prod";

/** One member with a backup and a key in it. */
async function siteWithBackup(
  t: TestContext,
  flags: string[] = [],
): Promise<{ site: SecureSite; url: string }> {
  const site = new SecureSite(t);
  const url = `file://${site.path("bucket")}`;
  mkdirSync(site.path("bucket"));
  await site.init(`--backup-url ${url}`, ["m1"]);
  await site.start("m1", ["--cluster-dir=prod", ...flags]);
  await site.must(`walnut put first 1 ${DIR}`);
  await untilOpens(site, `${url} ${DIR}`, "first");
  return { site, url };
}

async function untilOpens(site: SecureSite, source: string, key: string): Promise<void> {
  const opens = async (): Promise<boolean> =>
    (await site.shell(`walnut export ${source}`)).stdout.includes(`"${key}"`);
  await until(opens, () => `${key} in ${source}\n${site.describe()}`, PATIENTLY);
}

/** As `severity code: summary`, one in each line. */
async function findings(site: SecureSite): Promise<string> {
  const { stdout } = await site.shell(`walnut doctor ${DIR} --json --skip hashes,disks`);
  const report = JSON.parse(stdout) as ClusterReport;
  return report.findings
    .map(({ severity, code, summary }) => `${severity} ${code}: ${summary}`)
    .join("\n");
}

async function untilFound(site: SecureSite, expected: RegExp): Promise<void> {
  let found = "";
  await until(
    async () => {
      found = await findings(site);
      return expected.test(found);
    },
    () => `${String(expected)} in\n${found}`,
    PATIENTLY,
  );
}

test("doctor names the files that differ, are invalid or wait for a restart, and disabled authentication", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.start("m1");
  await site.must(
    "echo '# a comment' | tee -a prod/members prod/backup-key.txt m1/prod/walnut.yml",
  );
  assert.equal(await findings(site), "");
  await site.must(
    "echo 'quota-backend-bytes: 100000000' >> prod/walnut.yml; echo other > prod/root-password",
  );
  assert.match(
    await findings(site),
    /^warning folder-differs: .* of m1 differs from yours in walnut.yml, root-password.$/,
  );
  site.copy(["m1"]);
  assert.match(
    await findings(site),
    /^warning folder-awaits-restart: A change of walnut.yml waits for a restart of m1.\nwarning folder-password-differs: .*$/,
  );
  await site.must(`echo 'quota: 1' >> m1/prod/walnut.yml; walnut auth disable ${DIR}`);
  const found = await findings(site);
  assert.match(found, /^warning folder-invalid: .* of m1 lacks a valid copy of walnut.yml,/m);
  assert.match(found, /^warning authentication-disabled/m);

  site.copy(["m1"]);
  await site.stop("m1");
  await assert.rejects(site.start("m1"), /would serve without authentication/);
  await site.must("echo 'initial-root-password-file: none' >> m1/prod/walnut.yml");
  await site.start("m1");
});

test("doctor finds a password of root that a restore has revived, and its command ends that", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.start("m1");
  await site.must(`cp prod/root-password leaked; walnut snapshot save before.db ${DIR}`);
  await site.must(
    `walnut authority add --only root-password ${DIR}; walnut authority switch ${DIR}`,
  );
  assert.match(await findings(site), /^warning folder-differs: .*$/);
  await site.wipe("m1");
  await site.must(`cd m1; walnut snapshot restore ../before.db ${DIR} --name m1 --data-dir data`);
  await site.start("m1");
  const withLeaked = `walnut get a ${DIR} --user "root:$(cat leaked)"`;
  await site.must(withLeaked);
  const { stdout } = await site.shell(`walnut doctor ${DIR} --skip hashes,disks`);
  assert.match(stdout, /Warning: Root has another password/);
  await site.must(/walnut user passwd .*/.exec(stdout)![0]);
  await site.fails(withLeaked, /authentication failed/);
  assert.equal(await findings(site), "");
});

test("doctor names a wrong peer port and a changed name in the file of members, instead of advising a restart", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.start("m1");
  await site.must(
    "cp prod/members right; sed -E 's/:[0-9]+$/:1/' right | tee m1/prod/members > prod/members",
  );
  assert.match(
    await findings(site),
    /^warning folder-moves-member: .* m1 the peer URL https:..127.0.0.1:1, but .*$/,
  );
  await site.must("sed s/^m1=/m4=/ right | tee m1/prod/members > prod/members");
  assert.match(
    await findings(site),
    /^warning folder-renames-member: .* the name m4 .* knows it as m1\..*$/,
  );
  await site.stop("m1");
  await site.start("m1", ["--cluster-dir=prod", "--name=m4"]);
  await untilFound(site, /^$/);
});

test("a backup key that was overwritten or deleted is reported, and the folder still opens the backup", async (t) => {
  const { site, url } = await siteWithBackup(t, ["--backup-rehearsal-interval=1s"]);
  await site.must(
    "cp -r prod former; walnut init again m1=127.0.0.1; cp again/backup-key.txt prod",
  );
  site.copy(["m1"]);
  await untilFound(site, /^warning backup-wrong-key: .* has none of its former keys/m);
  await site.must(`walnut put second 2 ${DIR}`);
  for (const folder of ["prod", "former"]) {
    await untilOpens(site, `${url} --cluster-dir ${folder}`, "second");
  }
  await site.must("rm m1/prod/backup-key.txt");
  await untilFound(site, /^critical backup-rehearsal-failed[^]*only in its memory/m);
});

test("three steps replace all secrets of a leaked folder, and see a client that logs in with a password", async (t) => {
  const { site, url } = await siteWithBackup(t);
  const step = (words: string): string => `walnut authority ${words} ${DIR}`;
  await site.must(
    `cp -r prod leaked; walnut certificate web ${DIR} --gateway --read first --allow-open-prefix`,
  );
  await site.must(
    `walnut certificate gone ${DIR} --read first --allow-open-prefix; walnut user delete gone ${DIR}`,
  );
  const files = "--cacert gone/ca.pem --cert gone/cert.pem --key gone/key.pem";
  const asWeb = `walnut get first --endpoints ${site.urls[0]} ${files} --user "web:$(cat web/password)"`;
  await site.must(`${asWeb}; ${step("add --only backup-key")}`);
  await site.fails(
    step("switch"),
    /Copy the cluster directory to m1, where the backup keys differ/,
  );
  await site.must(step("add --all"));
  site.copy(["m1"]);
  await site.fails(step("switch"), /old authority: CN=gone at 127.0.0.1 \(logged in as web\)/);
  await site.must(`walnut user delete web ${DIR}`);
  await until(
    async () => (await site.shell(step("switch"))).code === 0,
    () => `the switch\n${site.describe()}`,
    PATIENTLY,
  );
  site.copy(["m1"]);
  await site.must(step("remove"));
  site.copy(["m1"]);
  await untilFound(site, /^$/);

  await site.must(`walnut put second 2 ${DIR} --user "root:$(cat prod/root-password)"`);
  await site.fails(
    `walnut get first ${DIR} --user "root:$(cat leaked/root-password)"`,
    /authentication failed/,
  );
  for (const keys of [DIR, "--backup-identity-file prod/backup-key.old.txt"]) {
    await untilOpens(site, `${url} ${keys}`, "second");
  }
  const isLockedOut = async (): Promise<boolean> =>
    /BACKUP_WRONG_KEY/.test((await site.shell(`walnut export ${url} --cluster-dir leaked`)).stderr);
  await until(isLockedOut, "a backup that the leaked key does not open", PATIENTLY);
  await site.fails(`cd m1; ${step("switch")}`, /the next one for prod is `walnut authority add`/);
});

test("empty members restore nothing while one has a folder with a former backup URL", async (t) => {
  const site = new SecureSite(t);
  await site.must("mkdir former current");
  await site.init(`--backup-url file://${site.path("former")}`, ["m1", "m2"]);
  await site.must("sed -i s,/former,/current, prod/walnut.yml");
  site.copy(["m2"]);
  const starts = Promise.allSettled([site.start("m1"), site.start("m2")]);
  const waits = (name: string): boolean =>
    site.log(name).some((line) => /former on m1; .*current on m2/.test(line));
  await until(
    () => waits("m1") && waits("m2"),
    () => `the wait\n${site.describe()}`,
    PATIENTLY,
  );
  await site.wipe("m1");
  await site.start("m1");
  assert.equal((await starts)[1].status, "fulfilled");
});
