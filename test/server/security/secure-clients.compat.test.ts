/**
 * Real clients work with a member of `walnut init`. `test/packaging/system/secure-cluster.ts`
 * repeats this on three machines, and adds kube-apiserver.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { freePort } from "../../support/ports.ts";
import { skipReason } from "../../support/binaries.ts";
import { checkClients } from "../../support/secure-clients.ts";
import { SecureSite } from "../../support/secure-site.ts";
import { skipWithout } from "../../support/tools.ts";

test(
  "clients of a cluster directory",
  { skip: skipReason() || skipWithout("patroni", "patroni") },
  async (t) => {
    const site = new SecureSite(t);
    await site.init("", ["m1"]);
    await site.start("m1");
    await site.must("walnut certificate shop --cluster-dir prod --readwrite /shop/ -o shop");
    await checkClients(t, site);
  },
);

for (const key of ["rsa", "ed25519", "ec -pkeyopt ec_paramgen_curve:P-384"]) {
  test(
    `a member issues its certificate with an existing intermediate authority: ${key}`,
    { skip: skipWithout("openssl", "openssl") },
    async (t) => {
      const site = new SecureSite(t);
      const port = await freePort();
      await site.must(`
      make="openssl req -x509 -newkey ${key} -noenc"
      $make -subj /CN=root -keyout root.key -out root.crt
      $make -subj /O=example/CN=etcd-ca -CA root.crt -CAkey root.key -keyout ca.key -out ca.crt
      $make -subj /CN=client -CA ca.crt -CAkey ca.key -keyout client.key -out client.crt`);
      await site.start("m1", [
        `--listen-client-urls=https://127.0.0.1:${port}`,
        `--advertise-client-urls=https://127.0.0.1:${port}`,
        `--listen-peer-urls=http://127.0.0.1:${await freePort()}`,
        "--trusted-ca-file=../ca.crt",
        "--ca-key-file=../ca.key",
        "--certificate-hosts=etcd.example",
      ]);
      const files = "--cacert root.crt --cert client.crt --key client.key";
      const resolved = `--noproxy '*' --resolve etcd.example:${port}:127.0.0.1`;
      assert.match(
        await site.must(`curl -sS ${files} ${resolved} https://etcd.example:${port}/health`),
        /"true"/,
      );
      // `openssl req -x509` makes every certificate an authority.
      await site.fails(
        `walnut doctor --endpoints 127.0.0.1:${port} ${files}`,
        /CN=client of --cert can sign other certificates/,
      );
      assert.match(site.describe(), /a client's certificate can sign other certificates/);
    },
  );
}
