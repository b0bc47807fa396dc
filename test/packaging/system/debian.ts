/**
 * The Debian package in a clean Debian 12 and 13 without a network, alone and in the place of
 * Debian's etcd-server.
 */
import assert from "node:assert/strict";
import test, { type TestContext } from "node:test";
import { PACKAGES } from "../../../packaging/release.ts";
import { FLAG_GROUPS } from "../../../src/config/server/flag-table.ts";
import { EtcdClient } from "../../support/client.ts";
import { run, skipWithout } from "../../support/tools.ts";
import { DebianMachine } from "./debian-machine.ts";
import { host } from "./root.ts";

const KEYS = 10_000;
const KEYS_MEANWHILE = 2_500;
const PUTS_IN_FLIGHT = 100;
/** Not the default, so that a server is found only if it has read the settings. */
const ADDRESS = "127.0.0.1:12379";
/** With this snapshot count, each server starts from a snapshot that the other one wrote. */
const SETTINGS = `
ETCD_NAME=m1
ETCD_LISTEN_CLIENT_URLS=http://${ADDRESS}
ETCD_ADVERTISE_CLIENT_URLS=http://${ADDRESS}
DAEMON_ARGS=--snapshot-count 1000
`;

test("lintian reports no error", async (t) => {
  assert.equal(skipWithout("lintian", "lintian"), false);
  const { code, stdout, stderr } = await run("lintian", ["--fail-on", "error", PACKAGES.debian]);
  for (const line of stdout.trim().split("\n")) t.diagnostic(line);
  assert.equal(code, 0, stdout + stderr);
});

const DEBIANS = [
  {
    version: 12,
    installed: ["libatomic1:amd64", "walnut"],
    etcd: { etcdserver: "3.4.23", etcdcluster: "3.4.0" },
  },
  // Its smallest system has no adduser.
  {
    version: 13,
    installed: ["adduser", "libatomic1:amd64", "walnut"],
    etcd: { etcdserver: "3.5.16", etcdcluster: "3.5.0" },
  },
];

for (const debian of DEBIANS) {
  const name = `Debian ${debian.version}`;
  test(`${name}: on a clean machine`, async (t) => onCleanMachine(t, debian));
  test(`${name}: Walnut takes 10,000 keys over from etcd-server, and gives them back with new ones`, async (t) =>
    takeOver(t, debian));
  test(`${name}: dpkg -i over etcd-server leaves the unit and etcdutl`, async () => {
    const machine = new DebianMachine(debian.version);
    await machine.shell("apt-get install etcd-server etcd-client");
    await assert.rejects(machine.install(PACKAGES.debian, "dpkg -i walnut_*.deb"), /libatomic1/);
    assert.equal(
      await machine.shell("dpkg-query --show --showformat='${Status}' etcd-server"),
      "install ok installed",
    );
    await machine.shell("apt-get install libatomic1");
    await machine.install(PACKAGES.debian, "dpkg -i walnut_*.deb");
    assert.equal(machine.unitState("etcd"), "enabled");
    assert.match(await machine.shell("etcdutl --help"), /snapshot/);
    const service = await machine.startUnit("etcd.service");
    await service.stop();
    assert.match(service.stderr, /"node-version"/);
  });
}

async function onCleanMachine(
  t: TestContext,
  { version, installed }: (typeof DEBIANS)[number],
): Promise<void> {
  const machine = new DebianMachine(version);
  const output = await machine.install(PACKAGES.debian);
  assert.deepEqual(output.match(/(?<=^Setting up )\S+/gm), installed);
  assert.match(output, /\b0 to remove|Removing: 0/);

  await t.test("the unit is valid and enabled, as etcd.service and as walnut.service", () => {
    assert.deepEqual(
      [machine.unitState("etcd"), machine.unitState("walnut")],
      ["enabled", "alias"],
    );
    const verify =
      'systemd-analyze verify --man=no --recursive-errors=no --root="$0" etcd.service 2>&1';
    assert.equal(host("sh", "-c", verify, machine.root.folder), "");
  });

  await t.test("the unit waits for the volume of its data directory", async () => {
    const unit = await machine.shell("cat /lib/systemd/system/etcd.service");
    const folders = [/ETCD_DATA_DIR=(.+)$/m.exec(unit)![1], "/var/lib/etcd/cluster"];
    assert.deepEqual(/^RequiresMountsFor=(.+)$/m.exec(unit)?.[1]?.split(" "), folders);
  });

  await t.test("only root can read the settings", async () => {
    assert.equal((await machine.shell("stat -c '%a %U' /etc/default/walnut")).trim(), "600 root");
  });

  await t.test("the unit starts a server for Debian's etcdctl", async () => {
    const service = await machine.startUnit("walnut.service");
    await machine.shell("apt-get install etcd-client");
    assert.equal(await machine.shell("etcdctl put a 1; etcdctl get a"), "OK\na\n1\n");
    assert.equal(
      await machine.shell("stat -c '%U %a' /var/lib/etcd /var/lib/etcd/default"),
      "etcd 700\netcd 700\n",
    );
    assert.match(await machine.shell("etcd --version"), /^etcd Version: 3\./m);
    assert.equal((await service.stop()).signal, "SIGTERM");
  });

  await t.test("the manual has every flag, and bash completes commands", async () => {
    const manual = host(
      "man",
      "--local-file",
      machine.root.path("/usr/share/man/man8/walnut.8.gz"),
    );
    for (const flag of Object.values(FLAG_GROUPS).flatMap(Object.keys)) {
      assert.ok(manual.includes(`--${flag},`), flag);
    }
    assert.match(
      host("man", "--local-file", machine.root.path("/usr/share/man/man1/walnut.1.gz")),
      /walnut wal verify/,
    );
    const typed = "COMP_WORDS=(walnut doct); COMP_CWORD=1; _walnut; echo $COMPREPLY";
    assert.equal(
      await machine.shell(`bash -c '. /usr/share/bash-completion/completions/walnut; ${typed}'`),
      "doctor\n",
    );
  });

  await t.test(
    "a second installation and a purge keep the data, and the purge leaves nothing else",
    async () => {
      await machine.shell("dpkg --install walnut_*.deb; apt-get purge walnut");
      assert.ok(machine.has("/var/lib/etcd/default/member/snap/db"));
      assert.equal(
        await machine.shell(
          "find /etc /usr -name '*walnut*' -o -name etcd.service; dpkg-divert --list walnut",
        ),
        "",
      );
    },
  );

  await t.test("the manual's line installs the executable", async () => {
    await machine.install(PACKAGES.packedExecutable);
    assert.match(await machine.shell("walnut history /var/lib/etcd/default a"), /\b1\b/);
  });
}

async function takeOver(
  t: TestContext,
  { version, etcd }: (typeof DEBIANS)[number],
): Promise<void> {
  const machine = new DebianMachine(version);
  const etcdctl = async (words: string): Promise<string> =>
    machine.shell(`etcdctl --endpoints=${ADDRESS} ${words}`);
  const state = async (): Promise<string> =>
    (
      await Promise.all(["member list", "endpoint hashkv", "lease list", "user list"].map(etcdctl))
    ).join("");
  await machine.shell("apt-get install etcd-server etcd-client");
  const settings = machine.read("/etc/default/etcd") + SETTINGS;
  machine.root.write("/etc/default/etcd", settings);

  let service = await machine.startUnit("etcd.service");
  t.after(async () => service.stop("SIGKILL"));
  await putKeys(0, KEYS);
  await etcdctl("lease grant 3600");
  await etcdctl("user add ann:secret");
  const ofEtcd = await state();
  await service.stop();

  assert.match(await machine.install(PACKAGES.debian), /Removing etcd-server/);
  service = await machine.startUnit("etcd.service");
  assert.match(service.stderr, /"node-version"/);
  assert.equal(await state(), ofEtcd);
  await expectKeys(KEYS);
  await putKeys(KEYS, KEYS + KEYS_MEANWHILE);
  await etcdctl("user add bob:secret");
  const ofWalnut = await state();
  assert.equal((await versions()).etcdcluster, etcd.etcdcluster);
  await service.stop();

  await machine.shell("apt remove walnut");
  await machine.shell("apt install etcd-server");
  await machine.shell("apt purge walnut");
  assert.equal(machine.unitState("etcd"), "enabled");
  service = await machine.startUnit("etcd.service");
  assert.deepEqual(await versions(), etcd);
  assert.equal(await state(), ofWalnut);
  await expectKeys(KEYS + KEYS_MEANWHILE);
  await service.stop();

  await t.test(
    "a purge of etcd-server keeps the data, the user, the settings and the unit of Walnut",
    async () => {
      await machine.install(PACKAGES.debian);
      await machine.shell("apt purge etcd-server");
      assert.equal(machine.read("/etc/default/etcd"), settings);
      assert.equal(machine.unitState("etcd"), "enabled");
      service = await machine.startUnit("etcd.service");
      await expectKeys(KEYS + KEYS_MEANWHILE);
    },
  );

  await t.test(
    "after a crash of Walnut, one command brings etcd back, with every key",
    async () => {
      await putKeys(KEYS + KEYS_MEANWHILE, KEYS + 2 * KEYS_MEANWHILE);
      await service.stop("SIGKILL");
      // The purge has made dpkg forget the file, so it would ask which version to keep.
      assert.match(
        await machine.shell("apt install -o Dpkg::Options::=--force-confold etcd-server"),
        /Removing walnut/,
      );
      service = await machine.startUnit("etcd.service");
      await expectKeys(KEYS + 2 * KEYS_MEANWHILE);
    },
  );
}

const keyOf = (i: number): string => `key/${String(i).padStart(5, "0")}`;

async function versions(): Promise<Record<"etcdserver" | "etcdcluster", string>> {
  return JSON.parse((await run("curl", ["-sf", `http://${ADDRESS}/version`])).stdout) as Record<
    "etcdserver" | "etcdcluster",
    string
  >;
}

/** Puts the keys `[low, high)`. */
async function putKeys(low: number, high: number): Promise<void> {
  const client = new EtcdClient(ADDRESS);
  let next = low;
  const putter = async (): Promise<void> => {
    for (let i = next++; i < high; i = next++) await client.put(keyOf(i), `value ${i}`);
  };
  await Promise.all(Array.from({ length: PUTS_IN_FLIGHT }, putter)).finally(() => client.close());
}

async function expectKeys(count: number): Promise<void> {
  const client = new EtcdClient(ADDRESS);
  const found: string[] = [];
  try {
    for await (const { key, value } of client.keys()) {
      found.push(`${Buffer.from(key).toString()}=${Buffer.from(value).toString()}`);
    }
  } finally {
    client.close();
  }
  assert.deepEqual(
    found,
    Array.from({ length: count }, (_, i) => `${keyOf(i)}=value ${i}`),
  );
}
