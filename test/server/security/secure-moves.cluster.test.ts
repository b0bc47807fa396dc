/**
 * A running cluster moves from http to a cluster directory, and one of its members from there to
 * etcd (docs/start/secure-cluster.md).
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import { PROJECT, reference, skipReason } from "../../support/binaries.ts";
import { NAMES, PATIENTLY, SecureSite, ShopWrites } from "../../support/secure-site.ts";

for (const former of ["etcd", "Walnut with autopilot"]) {
  test(
    `no write is lost on the way from ${former} with http to TLS, and on to etcd`,
    { skip: skipReason() },
    async (t) => {
      const site = new SecureSite(t);
      await site.init();
      const startPlain = (name: string, i: number): Promise<void> => {
        const flags = [
          ...["listen-client", "advertise-client"].map(
            (flag) => `--${flag}-urls=http://${site.addresses[i]}`,
          ),
          ...["listen-peer", "initial-advertise-peer"].map(
            (flag) => `--${flag}-urls=http://${site.peerAddresses[i]}`,
          ),
          `--initial-cluster=${NAMES.map((each, at) => `${each}=http://${site.peerAddresses[at]}`).join(",")}`,
        ];
        if (former !== "etcd") return site.start(name, [...flags, "--autopilot", "--emulate=3.5"]);
        return site.launch(name, [
          ...reference().command,
          `--name=${name}`,
          "--data-dir=data",
          ...flags,
        ]);
      };
      await Promise.all(NAMES.map(startPlain));
      const writes = new ShopWrites(t, site.client());
      await writes.goOn();
      const round = async (...flags: string[]): Promise<void> => {
        for (const name of NAMES) {
          await site.stop(name);
          await site.start(name, ["--cluster-dir=prod", ...flags]);
          await writes.goOn();
        }
      };

      await site.stop("m1");
      await assert.rejects(site.start("m1"), /has the data of a cluster that uses http/);
      await round("--allow-http=all");
      await round("--allow-http=clients");
      const hasMoved = async (): Promise<boolean> => {
        const list = await site.must("walnut member list --cluster-dir prod");
        return site.peerAddresses.every((address) => list.includes(`https://${address}`));
      };
      await until(hasMoved, () => `the new peer URLs\n${site.describe()}`, PATIENTLY);
      const { stderr } = await site.shell(
        "walnut certificate shop --cluster-dir prod --readwrite /shop/",
      );
      assert.match(stderr, /authentication is disabled/);
      await writes.changeClient(site.client("shop"));
      await site.stop("m1");
      await assert.rejects(site.start("m1"), /would serve without authentication/);
      await site.start("m1", ["--cluster-dir=prod", "--allow-http=clients"]);
      assert.match((await site.findings()).join("\n"), /^authentication-disabled: /m);
      await site.must(
        /^walnut user add root.*\n.*/m.exec(
          readFileSync(join(PROJECT, "docs/start/secure-cluster.md"), "utf8"),
        )![0],
      );
      await round();
      assert.deepEqual(await site.findings(), []);
      await assert.rejects(site.client("shop").get("/other"), /permission denied/);

      const printed = await site.must(
        "walnut certificate m3 --etcd-member --cluster-dir prod -o 'for etcd'",
      );
      const command = /\((set -a.*)\)/
        .exec(printed)![1]!
        .replace("exec etcd", `exec ${reference().command.join(" ")}`);
      await site.stop("m3");
      await site.launch("m3", ["bash", "-c", command.replace("/var/lib/etcd/cluster", "data")]);
      await site.stop("m1"); // now no write succeeds without etcd
      await writes.goOn();
      await site.start("m1");
      await writes.check(site);

      const files = "--cacert lost/ca.pem --cert lost/cert.pem --key lost/key.pem";
      const atEtcd = `walnut get /shop/0 --endpoints ${site.urls[2]} ${files}`;
      await site.must(`walnut certificate shop --cluster-dir prod -o lost; ${atEtcd}`);
      await site.must(
        "walnut authority revoke lost/cert.pem --cluster-dir prod; cp prod/revoked-clients.crl 'for etcd'",
      );
      await site.fails(`curl -sS --noproxy '*' ${files} ${site.urls[2]}/version`, /^curl: /);
      const isRejected = (): boolean =>
        site.log("m3").some((line) => /certificate serial \w+ revoked/.test(line));
      await until(isRejected, () => `etcd's rejection\n${site.describe()}`, PATIENTLY);
      await site.must(atEtcd.replaceAll("lost/", "shop/"));
    },
  );
}
