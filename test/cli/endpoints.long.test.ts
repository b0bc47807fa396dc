/**
 * How the commands take their endpoints. `test/cli/global-flags.compat.test.ts` compares the
 * spellings with etcdctl.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { until } from "../../src/base/test-support/until.ts";
import { freePort } from "../support/ports.ts";
import { PATIENTLY, SecureSite } from "../support/secure-site.ts";

test("commands reach a port without a host, and drop no repeated endpoint", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.start("m1");
  site.env = { WALNUT_CLUSTER_DIR: "prod" };
  const port = site.addresses[0]!.split(":")[1]!;
  const down = `127.0.0.1:${await freePort()}`;
  await site.must(`walnut put a 1 --endpoints=https://:${port}/v3`);
  assert.match(await site.must(`walnut export --endpoints=:${port}`), /"key":"a"/);
  const { stdout } = await site.shell(
    `walnut doctor --endpoints=:${port} --json --skip disks,load`,
  );
  assert.match(stdout, /"name":"m1"/);

  const both = `--endpoints=${down} --endpoints=:${port} --command-timeout=2s`;
  await site.fails(
    `unset ETCDCTL_COMMAND_TIMEOUT; walnut endpoint health ${both}`,
    RegExp(`${down} is unhealthy`),
  );
  await site.fails("walnut get a --endpoints=", /no available endpoints/);
  await site.fails(
    "walnut get a --endpoints=http://",
    /check --endpoints \(http:..: the endpoint has no address\)/,
  );
});

test("variables that name different clusters are an error, and a flag decides", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.start("m1");
  await site.must("walnut certificate shop --cluster-dir prod --readwrite /shop/");
  await site.must("walnut init other m1=127.0.0.1:1:2; echo '/shop/a: 1' > flags.yaml");
  const address = site.addresses[0]!;
  site.env = { ETCDCTL_CLUSTER_DIR: "shop" };

  const leftOver = "ETCDCTL_ENDPOINTS=http://127.0.0.1:1 walnut";
  for (const command of ["import flags.yaml", "del /shop/a", "diff flags.yaml", "auth export"]) {
    await site.fails(
      `${leftOver} ${command}`,
      /ETCDCTL_ENDPOINTS names .*, but ETCDCTL_CLUSTER_DIR/,
    );
  }
  await site.fails("WALNUT_CLUSTER_DIR=other walnut del /shop/a", /belongs to another cluster/);

  await site.must(`WALNUT_CLUSTER_DIR=prod ETCDCTL_ENDPOINTS=${address} walnut import flags.yaml`);
  await site.must(`${leftOver} diff flags.yaml --prefix=/shop/ --endpoints=https://${address}`);
  // A drill has an address that the directory does not list.
  await site.must(
    `echo https://127.0.0.1:1 > shop/endpoints; walnut get /shop/a --endpoints=${address}`,
  );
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
      await site.fails(
        `walnut member promote ${id} --endpoints=${url} ${user}`,
        /in sync with leader/,
      );
    }
  }
});

test("each command that reads a cluster takes a client directory, a flag or a variable, and fails over", async (t) => {
  const site = new SecureSite(t);
  await site.init();
  await site.startAll();
  await site.must(
    `walnut certificate shop --cluster-dir prod --endpoints ${site.urls[1]} --readwrite /shop/`,
  );
  await site.must(
    "walnut put /shop/mode good --cluster-dir shop; walnut put /shop/mode bad --cluster-dir shop",
  );
  await site.must("echo '/shop/mode: good' > flags.yaml");
  await site.stop("m1");
  const urls = site.urls.join(",");
  const files = "ETCDCTL_CACERT=shop/ca.pem ETCDCTL_CERT=shop/cert.pem ETCDCTL_KEY=shop/key.pem";
  const ways = [
    { variables: "ETCDCTL_ENDPOINTS=https://127.0.0.1:1", flags: "--cluster-dir shop" },
    { variables: "ETCDCTL_CLUSTER_DIR=shop", flags: "" },
    { variables: `${files} ETCDCTL_ENDPOINTS=${urls}`, flags: "" },
  ];

  for (const { variables, flags } of ways) {
    await t.test(`${variables} ${flags}`, async () => {
      const line = (command: string): string =>
        `${variables} walnut ${command} --prefix=/shop/ ${flags}`;
      const plan = await site.must(line("undo --revision 3"));
      assert.match(
        plan,
        RegExp(`Nothing was written.*\n  walnut undo --revision 3 .* --endpoints ${urls}\n`),
      );
      assert.match(await site.must(line("export --format=yaml-map")), /\/shop\/mode"?: "?bad/);
      await site.fails(line("diff flags.yaml"), /good → bad/);
    });
  }

  await t.test("commands that need root choose a member that serves", async () => {
    assert.match(
      await site.must(`walnut sizes --cluster-dir prod --endpoints ${urls}`),
      /\/shop\//,
    );
    await site.fails("walnut doctor --cluster-dir shop --skip disks,load", /m1/);
  });

  await t.test("undo writes with the flag, also beside the variable", async () => {
    const variables = `${files} ETCDCTL_ENDPOINTS=${urls}`;
    await site.must(`${variables} walnut undo --revision 3 --prefix=/shop/ --endpoints ${urls}`);
    await site.must(`${files} walnut diff flags.yaml --prefix=/shop/ --endpoints ${urls}`);
    await site.must("walnut diff flags.yaml shop --prefix=/shop/");
  });

  await t.test("a missing or ambiguous name is an error", async () => {
    await site.fails("walnut diff flags.yaml", /name a second source, or a running cluster/);
    await site.fails(`walnut diff flags.yaml shop --endpoints ${urls}`, /give only one of them/);
    await site.fails(
      "walnut undo --revision 3",
      /name a data directory or a backup, or a running cluster/,
    );
    await site.fails(
      "walnut certificate other --cluster-dir shop --role root",
      /certificate of an application/,
    );
    await site.fails(
      ": > shop/endpoints; walnut get a --cluster-dir shop",
      /must contain only the URLs/,
    );
    await site.fails(
      "rm shop/endpoints; walnut get a --cluster-dir shop",
      /write the URLs of the members into it/,
    );
  });
});
