/** What the operator learns of denied calls, and that the commands for them work as printed. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import test from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import type { ClusterReport } from "../../../src/tools/doctor/cluster/judge-cluster.ts";
import { PATIENTLY, SecureSite } from "../../support/secure-site.ts";

const DIR = "--cluster-dir prod";

test("each kind of denied call is logged, and only root learns of them and of the backup's URL", async (t) => {
  const site = new SecureSite(t);
  mkdirSync(site.path("bucket"));
  await site.init(`--backup-url file://${site.path("bucket")}`, ["m1"]);
  await site.start("m1");
  await site.must(`walnut certificate app ${DIR} --gateway --read /own/`);
  await site.must(`walnut certificate app ${DIR} -o named`);
  const lease = /lease (\w+)/.exec(await site.must(`walnut lease grant 600 ${DIR}`))![1]!;
  await site.must(`walnut put /leased 1 --lease ${lease} ${DIR}`);

  const url = site.urls[0]!;
  const asApp = `walnut --endpoints ${url} --cacert app/ca.pem --cert named/cert.pem --key named/key.pem`;
  const curl = "curl -sS --noproxy '*' --cacert app/ca.pem --cert app/cert.pem --key app/key.pem";
  const login = `${curl} ${url}/v3/auth/authenticate -d '{"name":"app","password":"'"$(cat app/password)"'"}'`;
  const { token } = JSON.parse(await site.must(login)) as { token: string };
  const page = (path: string): string => `${curl} -H 'Authorization: ${token}' ${url}${path}`;
  const lock = { name: btoa("/locks/job"), lease: BigInt(`0x${lease}`).toString() };
  const calls = [
    `${asApp} get --prefix traefik`,
    `${asApp} put /own/ secret-value`,
    `${asApp} put -- "$(printf '\\055\\377\\047; touch hacked #\\n"$(touch hacked)')" secret-value`,
    `printf 'value("/txn") = "secret-value"\\n\\ndel /gone\\n\\n\\n' | ${asApp} txn`,
    `${asApp} lease keep-alive --once ${lease}`,
    `${page("/v3/lock/lock")} --fail-with-body -d '${JSON.stringify(lock)}'`,
  ];
  for (const call of [...calls, `${asApp} watch /watched`, `${asApp} defrag`]) {
    await site.fails(call, /denied/);
  }
  // It ends without an error, as in etcd.
  await site.must(`${page("/v3/election/observe")} -d '{"name":"${btoa("/vote")}"}'`);

  const lines = (): string[] =>
    site.log("m1").filter((line) => line.includes('"msg":"permission denied"'));
  await until(() => lines().length >= 10, "a line for each denial", PATIENTLY);
  const logged = lines().map((line) => JSON.parse(line) as Record<string, string>);
  assert.deepEqual(
    logged.map((line) => `${line["user-name"]}: ${line["action"]}`),
    [
      'app: read the prefix "traefik"',
      'app: write the key "/own/"',
      String.raw`app: write the key "-\xff'; touch hacked #\n\"$(touch hacked)"`,
      'app: read the key "/txn"',
      'app: write the key "/gone"',
      'app: write the key "/leased"',
      'app: read and write the prefix "/locks/job/"',
      'app: read the key "/watched"',
      "app: make a call that needs the role root",
      'app: read the prefix "/vote/"',
    ],
  );
  assert.equal(logged[0]!["allow-with"], "walnut role grant-permission --prefix app read traefik");
  assert.doesNotMatch(site.log("m1").join("\n"), /secret-value/);
  assert.match(await site.must(page("/walnut/security")), /^etcdserver: permission denied/);
  assert.match(await site.must(page("/walnut/backup")), /^\{"duty"/);
  assert.match(
    await site.must(page("/walnut/autopilot")),
    /^(?!.*bucket).*no backup at file:\/\/…/,
  );

  const doctor = async (): Promise<ClusterReport & { backup: { url: string }[] }> =>
    JSON.parse(
      (await site.shell(`walnut doctor ${DIR} --json --skip hashes,disks`)).stdout,
    ) as never;
  const { findings, backup } = await doctor();
  assert.match(backup[0]!.url, /bucket$/);
  const { severity, steps } = findings.find(({ code }) => code === "permission-denied")!;
  assert.equal(severity, "note");
  await site.must([...steps[0]!.commands, ...calls, "test ! -e hacked"].join("\n"));
  const left = (await doctor()).findings.find(({ code }) => code === "permission-denied")!;
  assert.match(
    left.summary,
    /last at 20[\d-]+T[\d:]+Z, to make a call that needs the role root\.$/,
  );

  await site.must(`walnut certificate bank ${DIR} --readwrite /bank/`);
  await site.fails(`${asApp} del --prefix /bank/`, /denied/);
  await site.fails(`${asApp} del --prefix /`, /denied/);
  const foreign = (await doctor()).findings.find(({ code }) => code === "permission-denied")!;
  assert.deepEqual(
    foreign.steps.flatMap(({ commands }) => commands),
    [],
    "no grant is offered for the keys of another user",
  );
  await site.fails(
    "mkdir -p away/prod && cp prod/walnut.yml prod/members away/prod && walnut log away/prod",
    /give it with --cluster-dir/,
  );
});
