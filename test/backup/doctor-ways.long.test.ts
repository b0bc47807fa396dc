/**
 * `doctor DIR --cluster-dir` ranks the continuous backup among the ways out, and their commands
 * work as printed.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import test, { type TestContext } from "node:test";
import { until } from "../../src/base/test-support/until.ts";
import type { WayOut } from "../../src/tools/doctor/directory/ways-out.ts";
import { s3Environment } from "../support/s3-environment.ts";
import { NAMES, PATIENTLY, SecureSite } from "../support/secure-site.ts";

async function startSite(t: TestContext, names: readonly string[]): Promise<SecureSite> {
  const site = new SecureSite(t);
  mkdirSync(site.path("backup"));
  await site.init(`--backup-url file://${site.path("backup")}`, names);
  await Promise.all(names.map((name) => site.start(name)));
  return site;
}

async function putAndBackUp(site: SecureSite, key: string): Promise<void> {
  await site.must(`walnut put /${key} yes --cluster-dir prod`);
  const isThere = async (): Promise<boolean> =>
    (await site.shell("walnut export backup: --cluster-dir prod")).stdout.includes(`"/${key}"`);
  await until(isThere, `${key} in the backup`, PATIENTLY);
}

async function doctor(site: SecureSite, dirs = "m1/data") {
  const { code, stdout, stderr } = await site.shell(
    `walnut doctor ${dirs} --cluster-dir prod --json`,
  );
  const report = JSON.parse(stdout.split("\n")[0]!) as {
    waysOut: WayOut[];
    together?: { waysOut: WayOut[] };
  };
  const ways = (report.together ?? report).waysOut;
  return {
    code,
    stderr,
    ranks: ways.map(({ action, loss }) => `${action}: ${loss.kind}`),
    commands: ways[0]!.commands,
  };
}

/** Runs the commands, and returns the keys that the members then serve. */
async function keysAfter(
  site: SecureSite,
  commands: readonly string[],
  names: readonly string[] = ["m1"],
): Promise<string[]> {
  await site.must(commands.join("\n"));
  await Promise.all(names.map((name) => site.start(name)));
  const keys = await site.must("walnut get --prefix / --keys-only --cluster-dir prod");
  for (const name of names) await site.stop(name, "SIGKILL");
  return keys.trim().split(/\s+/);
}

test("a single member that was once restored", async (t) => {
  const site = await startSite(t, ["m1"]);
  await putAndBackUp(site, "a");
  await site.wipe("m1");
  await site.must("cp -a backup former");
  await site.start("m1");
  await putAndBackUp(site, "b");
  await site.stop("m1");
  await site.must("cp -a m1/data old; cp -a backup lagging");
  await site.start("m1");
  await putAndBackUp(site, "c");
  await site.stop("m1", "SIGKILL");
  await site.must("mv m1/data lost-db; : >lost-db/member/snap/db; cp -a backup current");
  const use = (data: string, backup: string): Promise<string> =>
    site.must(`rm -rf m1/data backup; cp -a ${data} m1/data; cp -a ${backup} backup`);

  await t.test("loses nothing with its log and a backup that lags", async () => {
    await use("lost-db", "lagging");
    const { ranks, commands } = await doctor(site);
    assert.deepEqual(ranks, ["recover-base: nothing", "restore-backup: entries"]);
    assert.deepEqual(await keysAfter(site, commands), ["/a", "/b", "/c"]);
  });

  await t.test("is offered the backup first if that has more than the files", async () => {
    await use("old", "current");
    await site.must("rm -r m1/data/member/wal");
    const { ranks, commands } = await doctor(site, "m1/data --no-search");
    assert.deepEqual(ranks, ["restore-backup: possible", "fix: entries", "restore-db: entries"]);
    for (const base of ["backup", `file://${site.path("backup")}`]) {
      assert.match(
        (await site.shell(`walnut recover old --to end --base ${base} -o x`)).stderr,
        /recover URL --to end/,
      );
    }
    assert.deepEqual(await keysAfter(site, commands), ["/a", "/b", "/c"]);
  });

  const silentStore = createServer(() => undefined).listen(0, "127.0.0.1");
  t.after(() => silentStore.close());
  await once(silentStore, "listening");
  site.env = s3Environment(`http://127.0.0.1:${(silentStore.address() as AddressInfo).port}`);
  for (const [what, change, why] of [
    ["is of the former cluster", ":", /another history/],
    ["is away", "rm -r backup", /BACKUP_/],
    [
      "hangs",
      "sed -i 's|^backup-url:.*|backup-url: s3://bucket/prod|' prod/walnut.yml",
      /has not responded/,
    ],
  ] as const) {
    await t.test(`gets the ways of its files if the backup ${what}`, async () => {
      await use("lost-db", "former");
      await site.must(change);
      const { code, stderr, ranks } = await doctor(site);
      assert.deepEqual(
        [code, ranks],
        [4, ["recover-base: nothing", "restore-backup: since-backup"]],
      );
      assert.match(stderr, why);
    });
  }
});

test("without a majority, the backup comes before a survivor that is behind it", async (t) => {
  const site = await startSite(t, NAMES);
  await putAndBackUp(site, "a");
  await site.stop("m1");
  await putAndBackUp(site, "b");
  for (const name of ["m2", "m3"]) await site.stop(name, "SIGKILL");
  await site.must("rm -r m2/data m3/data");
  const { ranks, commands } = await doctor(site, "m1/data m2/data m3/data --no-search");
  assert.deepEqual(ranks, [
    "new-cluster: possible",
    "force-new-cluster: entries",
    "new-cluster: entries",
  ]);
  assert.deepEqual(await keysAfter(site, commands, NAMES), ["/a", "/b"]);
});
