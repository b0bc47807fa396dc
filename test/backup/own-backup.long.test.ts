/**
 * `history`, `log`, `undo` and the live Timeline with `--cluster-dir` alone, which read the
 * cluster's backup.
 */
import assert from "node:assert/strict";
import { existsSync, mkdirSync } from "node:fs";
import test, { type TestContext } from "node:test";
import { until } from "../../src/base/test-support/until.ts";
import type { ActivityView, RangeView } from "../../src/tools/explorer/timeline/views.ts";
import { startOpen } from "../campaigns/page/open-command.ts";
import { PATIENTLY, SecureSite } from "../support/secure-site.ts";
import { fingerprint } from "../support/tree.ts";

/**
 * A running cluster in which `shop` has written two keys, at revisions 2 and 3, and deleted them at
 * revision 4.
 */
async function afterMistake(t: TestContext): Promise<SecureSite> {
  const site = new SecureSite(t);
  mkdirSync(site.path("backup"));
  await site.init(`--backup-url file://${site.path("backup")}`, ["m1"]);
  await site.start("m1");
  await until(() => existsSync(site.path("backup/timelines/000001.json")), "a backup", PATIENTLY);
  await site.must("walnut certificate shop --cluster-dir prod --readwrite /shop/ -o shop");
  const shop = site.client("shop");
  await shop.put("/shop/color", "green");
  await shop.put("/shop/size", "3");
  await site.must(
    "walnut del --prefix /shop/ --cluster-dir prod --cert shop/cert.pem --key shop/key.pem",
  );
  await untilCurrent(site);
  return site;
}

async function untilCurrent(site: SecureSite): Promise<void> {
  const isCurrent = async (): Promise<boolean> =>
    /ends with entry \d+ \(.*\), and is up to date/.test(
      (await site.shell("walnut log --cluster-dir prod")).stderr,
    );
  await until(isCurrent, "a current backup", PATIENTLY);
}

/** Makes a copy of `prod` whose backup is in another folder. */
const withBackupIn = (site: SecureSite, name: string, folder: string): Promise<string> =>
  site.must(
    `cp -r prod ${name}; sed -i 's|^backup-url:.*|backup-url: file://${site.path(folder)}|' ${name}/walnut.yml`,
  );

/** The Timeline of the backup in `walnut open` with a cluster directory, and its last request. */
async function timelineOf(
  site: SecureSite,
  dir: string,
): Promise<{ activity: ActivityView; range: RangeView }> {
  const open = await startOpen(`--cluster-dir=${site.path(dir)}`);
  const read = async <View>(view: string): Promise<View> => {
    const lines = (await (await fetch(`${open.url}api/${view}`)).text()).trim().split("\n");
    return (JSON.parse(lines.at(-1)!) as { result: View }).result;
  };
  try {
    let activity = await read<ActivityView>("activity?of=backup");
    while (activity.progress !== null) activity = await read<ActivityView>("activity?of=backup");
    return {
      activity,
      range: await read<RangeView>(`range?of=backup&from=${activity.last}&to=${activity.last}`),
    };
  } finally {
    assert.equal(await open.stop(), 0);
  }
}

test("with a cluster directory alone, the commands and the Timeline read the backup", async (t) => {
  const site = await afterMistake(t);
  await site.must("cp -a backup earlier");
  await withBackupIn(site, "lagging", "earlier");

  await t.test(
    "history, log and the Timeline name the user, and undo prints the command that writes",
    async () => {
      assert.match(
        await site.must("walnut history /shop/color --cluster-dir prod"),
        /shop through m1, .*delete/,
      );
      assert.match(
        await site.must("walnut log --key /shop/color --cluster-dir prod"),
        /m1 +shop +delete/,
      );
      const connection = "--cert shop/cert.pem --key shop/key.pem --user root --password top";
      assert.match(
        await site.must(`walnut log --cluster-dir prod ${connection}`),
        /m1 +shop +delete/,
      );
      const plan = await site.must("walnut undo --revision 4 --cluster-dir prod");
      assert.ok(
        plan.endsWith(
          `walnut undo --revision 4 --cluster-dir prod --timeline 1 --endpoints ${site.urls.join(",")}\n`,
        ),
      );
      assert.equal(await site.client("shop").get("/shop/color"), undefined);
      const { activity, range } = await timelineOf(site, "prod");
      assert.deepEqual([activity.warnings, range.changes[0]!.by], [[], "by shop on member m1"]);
      assert.match(range.changes[0]!.time, /^\d{4}-/);
      assert.match(await site.must(range.undo!.listing), /2 keys deleted/);
    },
  );

  await t.test("a backup that lags says so, and undo keeps a later deletion", async () => {
    await site.client("shop").put("/shop/size", "4");
    await site.client("shop").delete("/shop/size");
    const before = fingerprint(site.path("earlier"));
    const { activity, range } = await timelineOf(site, "lagging");
    assert.match(activity.warnings[0]!, /lacks the cluster's later entries/);
    const { stdout, stderr } = await site.shell(range.undo!.writing!);
    assert.match(
      stderr,
      /lacks the cluster's later entries, up to \d+\. The members write their backup to /,
    );
    assert.match(
      stdout,
      /skipped +\/shop\/size +changed again later, so it needs --force\n1 key restored/,
    );
    assert.equal(
      await site.must("walnut get --prefix /shop/ --cluster-dir prod"),
      "/shop/color\ngreen\n",
    );
    assert.deepEqual(fingerprint(site.path("earlier")), before);
  });

  await t.test(
    "archive verify passes a current backup, and fails for one that has stopped",
    async () => {
      assert.match(
        await site.must("walnut archive verify --cluster-dir prod"),
        /with the cluster: .* is up to date/,
      );
      const { code, stdout } = await site.shell(
        "walnut archive verify --cluster-dir lagging --json",
      );
      assert.equal(code, 4);
      assert.match(stdout, /"isComplete":true[^]*"kind":"cluster","state":"behind"/);
    },
  );

  await t.test("archive verify asks a cluster for its backup, and compares the two", async () => {
    await site.must("walnut certificate root --cluster-dir prod -o admin");
    const as = (user: string): string =>
      `--endpoints ${site.urls[0]} --cacert ${user}/ca.pem --cert ${user}/cert.pem --key ${user}/key.pem`;
    const key = "--backup-identity-file prod/backup-key.txt";
    assert.match(
      await site.must(`walnut archive verify ${key} ${as("admin")}`),
      /^file:.*\/backup\n[^]*with the cluster: .* is up to date/,
    );
    const earlier = `file://${site.path("earlier")}`;
    const stale = await site.shell(`walnut archive verify ${earlier} ${key} ${as("admin")}`);
    assert.equal(stale.code, 4, stale.stderr);
    assert.match(stale.stdout, /lacks the cluster's later entries/);
    await site.fails(`walnut archive verify ${as("shop")}`, /only to the role root/);
  });

  await t.test("log and the Timeline mark a denied request as rejected", async () => {
    await site.fails(
      "walnut del /bank --cluster-dir prod --cert shop/cert.pem --key shop/key.pem",
      /denied/i,
    );
    await untilCurrent(site);
    const lines = await site.must("walnut log --key /bank --cluster-dir prod");
    assert.match(lines, /shop +delete "\/bank" {2}\[rejected: permission denied\]/);
    const [change] = (await timelineOf(site, "prod")).range.changes;
    assert.deepEqual(
      [change!.outcome, change!.error, change!.deletes],
      ["rejected", "AUTH_PERMISSION_DENIED", 0],
    );
  });

  await t.test("a backup that cannot be read is one error with the way out", async () => {
    await withBackupIn(site, "elsewhere", "missing");
    await site.fails(
      "walnut log --cluster-dir elsewhere",
      /this machine has no backup at .*mount its share here/,
    );
    assert.ok(!existsSync(site.path("missing")));
    await site.must("cp -r prod keyless; rm keyless/backup-key.txt");
    await site.fails(
      "walnut history k --cluster-dir keyless",
      /is encrypted, and .*backup-key.txt does not exist/,
    );
    await site.fails(
      "walnut undo backup: --revision 4 --cluster-dir shop",
      /has the certificate of an application/,
    );
    await site.fails("walnut history --cluster-dir prod", /missing required argument 'key'/);
    const { activity } = await timelineOf(site, "elsewhere");
    assert.equal(activity.unit, "revision");
    assert.match(
      activity.warnings[0]!,
      /^The cluster's backup, which has times and users, cannot be read.*no backup at/,
    );
  });

  await t.test("the backup of another cluster is read only if it is named", async (inner) => {
    const other = new SecureSite(inner);
    await other.init("", ["m1"]);
    await other.start("m1");
    await other.fails("walnut history backup: k --cluster-dir prod", /has no backup-url/);
    await other.fails("walnut archive verify --cluster-dir prod", /writes no backup/);
    await other.must(
      `cp ${site.path("prod/backup-key.txt")} prod; grep ^backup-url ${site.path("prod/walnut.yml")} >>prod/walnut.yml`,
    );
    await other.fails(
      "walnut log --cluster-dir prod",
      /BACKUP_OTHER_CLUSTER: .* is of cluster \w+, but https/,
    );
    assert.match(
      await other.must("walnut log backup: --cluster-dir prod 2>&1"),
      /is of cluster [^]*shop +delete/,
    );
    const verified = await other.shell("walnut archive verify --cluster-dir prod");
    assert.equal(verified.code, 4);
    assert.match(verified.stdout, /with the cluster: .* is of cluster /);
  });

  await t.test("the backup is read after its cluster is gone", async () => {
    await site.stop("m1");
    assert.match(
      await site.must("walnut history /shop/size --cluster-dir prod 2>&1"),
      /No member responds[^]*deleted/,
    );
    const verified = await site.shell("walnut archive verify --cluster-dir prod");
    assert.equal(verified.code, 4);
    assert.match(verified.stdout, /Recovered as a test[^]*No member responds/);
  });
});
