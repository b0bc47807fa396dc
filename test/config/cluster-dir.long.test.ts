/** `walnut init`, `walnut certificate` and `--cluster-dir`, with people's mistakes. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import test from "node:test";
import { parseAllDocuments } from "yaml";
import { withClusterDir } from "../../src/config/cluster-dir/server.ts";
import { parseArguments } from "../../src/config/server/arguments.ts";
import { Walnut } from "../../src/embedding/exports.ts";
import { SecureSite } from "../support/secure-site.ts";

test("init rejects bad arguments, and writes nothing then", async (t) => {
  const site = new SecureSite(t);
  for (const [words, error] of [
    ["m1=10.0.0.1 m2=10.0.0.2", /name the directory before the members/],
    ["prod 10.0.0.1", /is not NAME=HOST/],
    ["prod m1=https://10.0.0.1:2380", /without https:/],
    ["prod m1=10.0.0.1:2380", /looks like a peer port/],
    ["prod m1=10.0.0.1 m1=10.0.0.2", /m1 twice/],
    ["prod m1=10.0.0.1:1000 m2=10.0.0.1:1001", /two members would use https:..10.0.0.1:1001/],
    ["prod m1=10.0.0.1:70000", /ports from 1 to 65535/],
    ["prod m1=10.0.0.256", /10.0.0.256 is not an address/],
    ["prod m1=localhost m2=10.0.0.2", /localhost is not an address at which/],
    ["prod m1=10.0.0.1 --backup-url bucket", /BACKUP_SETTING_INVALID/],
  ] as const) {
    await site.fails(`walnut init ${words}`, error);
  }
  assert.deepEqual(readdirSync(site.folder), []);
});

test("only the owner can read what init writes, and a second init changes nothing", async (t) => {
  const site = new SecureSite(t);
  const printed = await site.must("umask 0; walnut init prod m1=fd00::1,m2=etcd.example:12379");
  const paths = readdirSync(site.path("prod")).map((name) => site.path("prod", name));
  const contents = (): string => paths.map((path) => readFileSync(path, "utf8")).join("");
  assert.deepEqual(
    [site.path("prod"), ...paths].map((path) => statSync(path).mode & 0o777),
    [0o700, ...Array<number>(9).fill(0o600)],
  );
  assert.ok(!printed.includes(readFileSync(site.path("prod/root-password"), "utf8").trim()));
  const before = contents();
  assert.match(before, /^m1=\[fd00::1\]\nm2=etcd.example:12379:12380$/m);
  await site.fails("walnut init prod m1=10.0.0.1", /prod is not empty/);
  assert.equal(contents(), before);
});

test("git stages neither the keys of init nor those of a certificate", async (t) => {
  const site = new SecureSite(t);
  const staged = await site.must(`git init -q; echo >other
    walnut init prod m1=10.0.0.1 >/dev/null
    walnut certificate m1 --etcd-member --cluster-dir prod -o member >/dev/null
    git add -A; git ls-files`);
  assert.equal(staged, "other\n");
});

test("a member and the commands take their settings from the folder", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.fails("walnut --cluster-dir prod", /set --name \(ETCD_NAME\) to m1/);
  await site.fails("walnut --cluster-dir '' --name m1", /--cluster-dir: it is empty/);
  await site.fails(
    "cd m2; cp prod/peer-ca-key.pem prod/client-ca-key.pem; walnut --cluster-dir prod --name m1",
    /is not the key of an authority in/,
  );
  await site.fails(
    "cd m3; echo 'backup_url: x' >> prod/walnut.yml; walnut --cluster-dir prod --name m1",
    /unknown key backup_url: .*backup-url/,
  );
  await site.fails(
    "cd m3; : > prod/walnut.yml; walnut --cluster-dir prod --name m1",
    /it is incomplete/,
  );
  await site.fails(
    "cd m3; rm prod/walnut.yml; walnut --cluster-dir prod --name m1",
    /must be a complete copy/,
  );
  for (const path of ["members", "walnut.yml"].map((name) => site.path("m1/prod", name))) {
    writeFileSync(
      path,
      `\ufeff${readFileSync(path, "utf8").replaceAll("\n", "  # rack 2, left\r\n")}`,
      "utf16le",
    );
  }
  await site.must("chmod -R a+rX m1/prod");
  await site.start("m1", ["--cluster-dir=prod", "--initial-cluster-token=left-over"]);
  assert.match(site.describe(), /override the cluster directory.*"initial-cluster-token"/);
  assert.match(site.describe(), /all users of this machine can read the keys/);

  await site.must(
    "ETCDCTL_ENDPOINTS=unix://none ETCDCTL_CACERT=none walnut --cluster-dir prod put a 1",
  );
  assert.equal(
    await site.must('WALNUT_CLUSTER_DIR=prod walnut get a --user "root:$(cat prod/root-password)"'),
    "a\n1\n",
  );
  // The first member is down.
  await site.must("echo m2=127.0.0.1:1:2 | cat - prod/members > list; mv list prod/members");
  assert.match(
    await site.must(
      "walnut export --cluster-dir prod; walnut snapshot save a.db --cluster-dir prod",
    ),
    /"key":"a".*Snapshot saved/s,
  );
  await site.fails("walnut doctor --cluster-dir prod --fix", /name a data directory/);

  const certificate = "walnut certificate --cluster-dir prod";
  await site.must(`${certificate} shop --read /shop/; chmod 640 shop/key.pem`);
  assert.match(
    await site.must(`${certificate} shop --force`),
    /It may read the prefix "\/shop\/"\./,
  );
  assert.equal(statSync(site.path("shop/key.pem")).mode & 0o777, 0o640);
  for (const [words, error] of [
    ["shop", /shop is not empty/],
    ["shop --force --gateway", /without a password/],
    ["shop --force -o prod", /has the keys of a cluster/],
    ["shpo", /there is no user shpo/],
    ["new --readwrite ''", /It is empty/],
    ["new --role none", /there is no role none/],
    ["new --read /a/ -o a.db", /cannot be written/],
    ["../new --read /a/", /cannot be a name/],
    ["root --read /a/", /root cannot be limited/],
  ] as const) {
    await site.fails(`${certificate} ${words}`, error);
  }
  assert.equal(await site.must("walnut user list --cluster-dir prod"), "root\nshop\n");
  const secrets = parseAllDocuments(
    await site.must(`${certificate} web --read /a/ --gateway --secret web`),
  );
  assert.deepEqual(
    secrets.map((each) => Object.keys((each.toJS() as { data: object }).data)),
    [
      ["ca.crt", "tls.crt", "tls.key"],
      ["username", "password"],
    ],
  );
});

test("a program reaches its own member, which issues its certificate", async (t) => {
  const site = new SecureSite(t);
  await site.init();
  const clientTls = {
    trustedCaFile: site.path("prod/client-ca.pem"),
    caKeyFile: site.path("prod/client-ca-key.pem"),
  };
  await using walnut = await Walnut.start({
    dataDir: site.path("data"),
    listenClientUrls: ["https://127.0.0.1:0"],
    clientTls,
  });
  await walnut.client.put("a", "1");
  assert.equal(await walnut.client.get("a"), "1");
});

test("each restore of a single member gets new IDs and the folder's wal-dir; a drill keeps its own log", async (t) => {
  const site = new SecureSite(t);
  await (
    await Walnut.start({ dataDir: site.path("source"), listenClientUrls: ["http://127.0.0.1:0"] })
  ).stop();
  await site.must(
    `walnut init prod m1=127.0.0.1; echo "wal-dir: ${site.path("log")}" >> prod/walnut.yml`,
  );
  const restore =
    "walnut snapshot restore source/member/snap/db --skip-hash-check --cluster-dir prod";
  const again = `rm -rf data log; ${restore} --name m1 --data-dir data 2>&1`;
  assert.notEqual(await site.must(again), await site.must(again));
  await site.must(`${restore} --copy --data-dir drill && ls log/*.wal drill/member/wal/*.wal`);
  const walDirOf = (dataDir: string): string | undefined => {
    const flags = [
      `--cluster-dir=${site.path("prod")}`,
      "--name=m1",
      `--data-dir=${site.path(dataDir)}`,
    ];
    return withClusterDir(parseArguments(flags).given).given.get("wal-dir");
  };
  assert.deepEqual([walDirOf("data"), walDirOf("drill")], [site.path("log"), ""]);
});
