/**
 * The three commands of `docs/start/install.md`: from the executable in three network namespaces,
 * and with the Debian package.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { PACKAGES, PROJECT } from "../../../packaging/release.ts";
import { until } from "../../../src/base/test-support/until.ts";
import { PROGRAMS } from "../../campaigns/chart/helm.ts";
import { ControlPlane } from "../../support/control-plane.ts";
import { s3Environment } from "../../support/s3-environment.ts";
import { Seaweedfs } from "../../support/seaweedfs.ts";
import { checkClients } from "../../support/secure-clients.ts";
import { NAMES, PATIENTLY, SecureSite } from "../../support/secure-site.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { DebianMachine } from "./debian-machine.ts";
import { host } from "./root.ts";

const [INIT, START, CERTIFICATE] = /^walnut init prod.*\n.*\n.*/m
  .exec(readFileSync(join(PROJECT, "docs/start/install.md"), "utf8"))![0]
  .split("\n")
  .map((line) => line.replace(/ +#.*/, "")) as [string, string, string];
const WORKSTATION = "10.0.0.254";

test("the executable on three machines", async (t) => {
  const site = new SecureSite(t, [PACKAGES.executable]);
  // `scripts/test/packages.sh` has given this process a network and mounts of its own.
  assert.equal(host("ip", "route"), "");
  await site.must(`
    mount -t tmpfs tmpfs /run
    ip link add br0 type bridge; ip address add ${WORKSTATION}/24 dev br0; ip link set br0 up
    for i in 1 2 3; do
      ip netns add m$i; ip link add to-m$i type veth peer name eth0 netns m$i; ip link set to-m$i master br0 up
      ip -n m$i address add 10.0.0.$i/24 dev eth0; ip -n m$i link set lo up; ip -n m$i link set eth0 up
    done`);
  const store = await Seaweedfs.start();
  const relay = await TcpProxy.listen(
    { host: WORKSTATION, port: store.port },
    { host: "127.0.0.1", port: store.port },
  );
  t.after(() => Promise.all([relay.close(), store.stop()]));
  site.env = { ...s3Environment(`http://${WORKSTATION}:${store.port}`) };
  site.addresses = [1, 2, 3].map((i) => `10.0.0.${i}:2379`);
  site.peerAddresses = [1, 2, 3].map((i) => `10.0.0.${i}:2380`);
  /** Each machine has an empty /var/lib, and may only read its copy of the folder. */
  const start = (machine: string, name = machine): Promise<void> => {
    const line = START.replace("walnut", PACKAGES.executable).replace("m1", name);
    return site.launch(machine, [
      "ip",
      "netns",
      "exec",
      machine,
      "sh",
      "-ec",
      `mount -t tmpfs tmpfs /var/lib; mount --bind -o ro prod prod; exec ${line}`,
    ]);
  };

  await site.must(INIT.replace("bucket", store.bucket));
  site.copy();
  await assert.rejects(start("m2", "m1"), /this machine has the address of m2/);
  await Promise.all(NAMES.map((name) => start(name)));
  await site.must(CERTIFICATE);
  await checkClients(t, site);

  await t.test("the exported users and roles equal those of the cluster", async () => {
    await site.must("walnut auth export --cluster-dir prod > users.yaml");
    assert.match(
      await site.must("walnut auth import users.yaml --prune --cluster-dir prod"),
      /Nothing to write/,
    );
    await site.must("walnut auth diff users.yaml --cluster-dir prod");
  });

  await t.test("kube-apiserver keeps its objects, and compacts", async (t) => {
    await site.must("walnut certificate kube --cluster-dir prod --role root");
    const etcdTls = {
      authority: site.path("kube/ca.pem"),
      certificate: site.path("kube/cert.pem"),
      key: site.path("kube/key.pem"),
    };
    const plane = new ControlPlane({
      programs: PROGRAMS,
      folder: site.path("plane"),
      etcdUrl: site.urls.join(","),
      compactionInterval: "2s",
      etcdTls,
    });
    t.after(() => plane.stop());
    await plane.start();
    await plane.kubectl(["create", "configmap", "greeting", "--from-literal=a=hello"]);
    assert.match(await plane.kubectl(["get", "configmap", "greeting", "-o", "yaml"]), /a: hello/);
    await plane.until("a compaction", async () =>
      /compacted/.test((await site.shell("walnut get a --rev 2 --cluster-dir prod")).stderr),
    );
  });

  await t.test(
    "the cluster comes back from the folder and the bucket, and the client's files work",
    async () => {
      assert.match(await site.must("walnut doctor --cluster-dir prod --skip disks"), /Healthy/);
      await site.client("shop").put("/shop/last", "write");
      const exported = `walnut export s3://${store.bucket}/prod --prefix /shop/last --cluster-dir prod`;
      await until(
        async () => (await site.must(exported)) !== "",
        "the last write in the backup",
        PATIENTLY,
      );
      await Promise.all(NAMES.map((name) => site.wipe(name)));
      await Promise.all(NAMES.map((name) => start(name)));
      assert.equal(await site.client("shop").get("/shop/last"), "write");
    },
  );

  await t.test("the authorities are replaced", async () => {
    const { ca } = site.tls("shop");
    for (const step of ["add", "switch --force", "remove --force"]) {
      await site.must(`walnut authority ${step} --cluster-dir prod`);
      site.copy();
    }
    await site.must(`${CERTIFICATE} --force`);
    assert.ok(!site.tls("shop").ca.includes(ca));
    assert.equal(await site.client("shop").get("/shop/last"), "write");
  });
});

test("the Debian package on three machines, with the steps that init prints", async (t) => {
  const machines = NAMES.map(() => new DebianMachine(12));
  const first = machines[0]!;
  for (const machine of machines) {
    await machine.install(PACKAGES.debian);
    // The package has started a member of its own.
    await (await machine.startUnit("etcd.service")).stop();
  }
  const printed = await first.shell(
    INIT.replaceAll("10.0.0.", "127.0.0.").replace(/--backup-url.*/, ""),
  );
  const steps = /cp -rT.*\n.*(?=\n +systemctl restart)/.exec(printed)![0];
  for (const [i, machine] of machines.entries()) {
    if (machine !== first) {
      host("cp", "-rp", first.root.path("/tmp/prod"), machine.root.path("/tmp"));
    }
    await machine.shell(steps.replace("m1", NAMES[i]!));
  }
  const services = await Promise.all(machines.map((machine) => machine.startUnit("etcd.service")));
  t.after(() => Promise.all(services.map((service) => service.stop())));
  const flags = /--endpoints .*key\.pem/.exec(await first.shell(CERTIFICATE))![0];
  await first.shell("apt-get install etcd-client");
  assert.equal(await first.shell(`etcdctl ${flags} put /shop/a 1`), "OK\n");
  assert.match(
    await first.shell("walnut doctor --cluster-dir /etc/walnut --skip disks"),
    /Healthy/,
  );
});
