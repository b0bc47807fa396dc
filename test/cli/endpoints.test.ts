/** How the commands take their endpoints. `test/compat/global-flags.test.ts` compares the spellings with etcdctl. */
import assert from "node:assert/strict";
import test from "node:test";
import { until } from "../../src/base/testing/until.js";
import { freePort } from "../support/ports.js";
import { PATIENTLY, SecureSite } from "../support/secure-site.js";

test("commands reach a port without a host, and drop no repeated endpoint", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.start("m1");
  site.env = { WALNUT_CLUSTER_DIR: "prod" };
  const port = site.addresses[0]!.split(":")[1]!;
  const down = `127.0.0.1:${await freePort()}`;
  await site.must(`walnut put a 1 --endpoints=https://:${port}/v3`);
  assert.match(await site.must(`walnut export --endpoints=:${port}`), /"key":"a"/);
  const { stdout } = await site.shell(`walnut doctor --endpoints=:${port} --json --skip disks,load`);
  assert.match(stdout, /"name":"m1"/);

  const both = `--endpoints=${down} --endpoints=:${port} --command-timeout=2s`;
  await site.fails(`unset ETCDCTL_COMMAND_TIMEOUT; walnut endpoint health ${both}`, RegExp(`${down} is unhealthy`));
  await site.fails("walnut get a --endpoints=", /no available endpoints/);
  await site.fails("walnut get a --endpoints=http://", /check --endpoints \(http:..: the endpoint has no address\)/);
});

test("member promote reaches the leader from each member, with a certificate or a password", async (t) => {
  const site = new SecureSite(t);
  await site.init();
  await site.startAll();
  site.env = { WALNUT_CLUSTER_DIR: "prod" };
  const add = `walnut member add m4 --learner --peer-urls=https://127.0.0.1:${await freePort()}`;
  // A cluster refuses new members in its first seconds.
  const isAdded = async (): Promise<boolean> => (await site.shell(add)).code === 0;
  await until(isAdded, "the learner is added", PATIENTLY);
  const id = (await site.must("walnut member list | grep unstarted")).split(",")[0]!;
  for (const url of site.urls) {
    for (const user of ["", '--user "root:$(cat prod/root-password)"']) {
      // Only the leader knows that the learner is behind.
      await site.fails(`walnut member promote ${id} --endpoints=${url} ${user}`, /in sync with leader/);
    }
  }
});
