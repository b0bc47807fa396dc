/** The life of a cluster of `walnut init`: lost machines, new authorities, and the passing of time. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import test from "node:test";
import { connect, type TLSSocket } from "node:tls";
import { until } from "../../../src/base/test-support/until.ts";
import { NAMES, PATIENTLY, SecureSite, ShopWrites } from "../../support/secure-site.ts";
import { skipWithout } from "../../support/tools.ts";

const SHOP = "walnut certificate shop --cluster-dir prod --readwrite /shop/ --force";
const authority = (step: string): string => `walnut authority ${step} --cluster-dir prod`;

/** A verified connection that the member keeps open. */
async function connectAs(
  site: SecureSite,
  folder: string,
  url = site.urls[0]!,
): Promise<TLSSocket> {
  const socket = connect({
    host: "127.0.0.1",
    port: Number(new URL(url).port),
    ...site.tls(folder),
  });
  socket.write("GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n");
  await once(socket, "data");
  return socket.on("error", () => socket.destroy()).unref();
}

test("no write is lost when a member is wiped, both authorities are replaced, and all machines are lost", async (t) => {
  const site = new SecureSite(t);
  mkdirSync(site.path("bucket"));
  await site.init(`--backup-url file://${site.path("bucket")}`);
  await site.startAll();
  await site.must(SHOP);
  const writes = new ShopWrites(t, site.client("shop"));
  await writes.goOn();
  await site.wipe("m2");
  await site.start("m2");
  assert.deepEqual(await site.findings(), []);

  await site.must(
    "walnut certificate gone --cluster-dir prod --role shop; walnut user delete gone --cluster-dir prod",
  );
  await connectAs(site, "gone"); // a withdrawn certificate holds nothing up
  await site.must(`cp -r shop old; ${authority("add")}`);
  await site.fails(authority("remove"), /the next one for prod is `walnut authority switch`/);
  site.copy(["m1", "m2"]);
  await site.fails(authority("switch"), /Copy the cluster directory to m3/);
  assert.match(
    (await site.findings()).join("\n"),
    /^authorities-differ: .* on m1 and m2 differ from those on m3/,
  );
  site.copy();
  await site.fails(authority("switch"), /old authority: CN=shop at 127.0.0.1/);
  await site.must(SHOP);
  await writes.changeClient(site.client("shop"));
  const codes = async (): Promise<string[]> =>
    (await site.findings()).map((text) => text.split(":")[0]!);
  assert.deepEqual(await codes(), ["authority-switch-safe", "authority-switch-safe"]);
  await site.must(authority("switch"));
  await site.fails(authority("remove"), /Copy the cluster directory to m1, m2 and m3/);
  site.copy();
  assert.deepEqual(await codes(), ["authority-remove-safe", "authority-remove-safe"]);
  await site.must(`${authority("remove")}; cp shop/ca.pem old`);
  const [old, current] = [await connectAs(site, "old"), await connectAs(site, "shop")];
  site.copy();
  const hasClosed = (name: string, port: string): boolean =>
    site
      .log(name)
      .some(
        (line) => line.includes("no longer trusted") && line.includes(`Walnut ${port} authority`),
      );
  await until(
    () =>
      old.destroyed && hasClosed("m1", "client") && NAMES.some((name) => hasClosed(name, "peer")),
    "the end of the old connections",
    PATIENTLY,
  );
  assert.equal(current.destroyed, false);
  await site.fails(
    `curl -sS --noproxy '*' --cacert old/ca.pem --cert old/cert.pem --key old/key.pem ${site.urls[0]}/version`,
    /curl/,
  );
  assert.deepEqual(await site.findings(), []);
  await writes.goOn();
  await writes.check(site);

  await site.must("walnut put last write --cluster-dir prod");
  const exported = `walnut export file://${site.path("bucket")} --prefix last`;
  await until(
    async () => (await site.must(`${exported} --cluster-dir prod`)) !== "",
    "the last write in the backup",
    PATIENTLY,
  );
  await site.fails(exported, /encrypted/);
  await Promise.all(NAMES.map((name) => site.wipe(name)));
  await site.startAll();
  await writes.check(site);
  await assert.rejects(site.client("shop").get("last"), /permission denied/);
});

test(
  "a cluster starts after five years, and renews its certificates under writes",
  { skip: skipWithout("faketime", "faketime") },
  async (t) => {
    const site = new SecureSite(t);
    const setDaysAgo = (days: number): void => {
      writeFileSync(site.path("clock.new"), `-${days}d\n`);
      renameSync(site.path("clock.new"), site.path("clock"));
    };
    setDaysAgo(5 * 366 + 6);
    site.env = {
      LD_PRELOAD: (await site.must("faketime -m now printenv LD_PRELOAD")).trim(),
      FAKETIME_TIMESTAMP_FILE: site.path("clock"),
      FAKETIME_CACHE_DURATION: "1",
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
      FAKETIME_FORCE_MONOTONIC_FIX: "0",
    };
    await site.init();
    await site.startAll();
    await site.must(`${SHOP}; walnut put /shop/old 1 --cluster-dir prod`);
    await site.must("walnut certificate expired --cluster-dir prod --role shop --valid-for 90d");
    await site.must(
      `walnut certificate expiring --cluster-dir prod --role shop --valid-for ${5 * 366 + 16}d`,
    );
    await Promise.all(NAMES.map((name) => site.stop(name)));

    setDaysAgo(6);
    await site.startAll();
    assert.equal(await site.client("shop").get("/shop/old"), "1");
    const writes = new ShopWrites(t, site.client("shop"));
    const served = new Set<string>();
    for (const [renewals, days] of [6, 4, 2, 0].entries()) {
      setDaysAgo(days);
      const onBothPorts = (name: string): boolean =>
        site.log(name).filter((line) => line.includes("renewed certificates")).length ===
        2 * renewals;
      await until(() => NAMES.every(onBothPorts), `renewal ${renewals}`, PATIENTLY);
      for (const url of site.urls) {
        served.add((await connectAs(site, "shop", url)).getPeerCertificate().serialNumber);
      }
      await writes.goOn();
    }
    assert.equal(served.size, 4 * NAMES.length);
    await site.stop("m1");
    await site.start("m1"); // it meets the renewed certificates of its peers
    await writes.check(site);

    await connectAs(site, "expiring");
    const expired = `--endpoints ${site.urls[0]} --cacert expired/ca.pem --cert expired/cert.pem --key expired/key.pem`;
    await site.fails(
      `ETCDCTL_COMMAND_TIMEOUT=3s walnut get /shop/old ${expired}`,
      /the certificate expired\/cert.pem expired at/,
    );
    const findings = (await site.findings()).join("\n");
    assert.match(findings, /CN=expiring of the client at 127.0.0.1 expires in 9 days/);
    assert.match(findings, /CN=expired of the client at 127.0.0.1 expired at/);
  },
);
