/** One certificate is revoked, and the other certificates of its user keep working. */
import assert from "node:assert/strict";
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import test from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import { PATIENTLY, SecureSite } from "../../support/secure-site.ts";

const DIR = "--cluster-dir prod";
const REJECTED = /^curl: \(/;

const filesOf = (name: string): string =>
  `--cacert prod/client-ca.pem --cert ${name}/cert.pem --key ${name}/key.pem`;
const version = (site: SecureSite, name: string): string =>
  `curl -sS --noproxy '*' ${filesOf(name)} ${site.urls[0]}/version`;

test("a revocation ends a certificate's watch without a restart, and outlasts a restore and a new authority", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.start("m1");
  await site.must(
    `walnut certificate shop ${DIR} --readwrite /shop/; cp -r shop old; cp -r prod stale`,
  );
  // As if an earlier release had issued it.
  await site.must(`rm prod/issued-clients.jsonl; walnut snapshot save before.db ${DIR}`);
  const renewal = await site.must(`walnut certificate shop ${DIR} --force 2>&1`);
  const events: string[] = [];
  const watch = await site.client("old").watch("/shop/a");
  const watching = (async (): Promise<void> => {
    for await (const { key } of watch) events.push(key);
  })().catch(() => undefined);
  await site.client("shop").put("/shop/a", "1");
  await until(() => events.length === 1, "the first event", PATIENTLY);

  await site.must(/still works.*`(walnut authority revoke .*)`/.exec(renewal)![1]!);
  assert.match(
    await site.must(`walnut authority list ${DIR}`),
    /^SERIAL.*\n\w+ +revoked .*CN=shop\n\w+ +valid .*CN=shop\n$/,
  );
  assert.match(
    (await site.findings()).join("\n"),
    /^revocations-missing: .* on m1, .* Copy the newest/,
  );
  site.copy(["m1"]);
  const isClosed = (): boolean =>
    site.log("m1").some((line) => line.includes("whose certificate is revoked"));
  await until(isClosed, "the end of the connection", PATIENTLY);
  await site.client("shop").put("/shop/a", "2");
  await site.fails(version(site, "old"), REJECTED);
  assert.deepEqual(await site.findings(), []);
  watch.close();
  await watching;
  assert.equal(events.length, 1);

  await site.must("rm m1/prod/revoked-clients.crl"); // m1 now has the stale folder too
  await site.fails(version(site, "old"), REJECTED);
  await site.stop("m1");
  await site.start("m1");
  await site.fails(version(site, "old"), REJECTED);
  await site.must("echo /shop/=1MiB > stale/quotas");
  const { stdout } = await site.shell("walnut doctor --cluster-dir stale --skip hashes,disks");
  assert.match(stdout, /of m1 differs from yours in quotas\./);
  assert.ok(
    site.log("m1").some((line) => /"warn".*has lost certificates.*revoked-clients\.crl/.test(line)),
  );
  await site.must(
    `${/walnut authority revoke .*/.exec(stdout)![0]}; test -s stale/revoked-clients.crl`,
  );

  await site.wipe("m1");
  await site.must(`cd m1; walnut snapshot restore ../before.db ${DIR} --name m1 --data-dir data`);
  await site.start("m1");
  await site.must(`walnut authority add --only client ${DIR}`);
  site.copy(["m1"]);
  await site.must(`for name in new lost; do walnut certificate shop ${DIR} -o $name; done`);
  await site.must(
    `${version(site, "shop")}; walnut authority revoke lost/cert.pem shop/cert.pem ${DIR}`,
  );
  for (const step of ["switch", "remove"]) {
    site.copy(["m1"]);
    for (const name of ["old", "shop", "lost"]) await site.fails(version(site, name), REJECTED);
    // A revoked certificate of the old authority holds up nothing.
    await site.must(`walnut authority ${step} ${DIR}`);
  }
  site.copy(["m1"]);
  await site.fails(version(site, "lost"), REJECTED);
  await site.must(version(site, "new"));
});

test("an idle member reads its list; certificate and revoke say what they mean for this user and for others", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.must("walnut authority revoke abcd --force --cluster-dir m1/prod");
  await site.start("m1");
  await site.must("rm m1/prod/revoked-clients.crl");
  const isNoticed = (): boolean =>
    site.log("m1").some((line) => line.includes("has lost certificates"));
  await until(isNoticed, "a reading of the list without a client", PATIENTLY);
  const output = (words: string): Promise<string> => site.must(`walnut ${words} ${DIR} 2>&1`);
  await output("certificate ten --readwrite /ten --allow-open-prefix --gateway");
  assert.match(
    await output(
      "certificate pay --readwrite /tenant2/ --read /t --read /te0 --read /teo --allow-open-prefix",
    ),
    /(?:the prefix "\/t(?:enant2\/)?" overlaps .*: ten may read and write the prefix "\/ten"\n[^"]*){2}$/,
  );
  for (const words of ["ten -o pay", "m1 --etcd-member -o ten"]) {
    await site.fails(
      `walnut certificate ${words} --force ${DIR}`,
      /has the certificate of (pay|ten), not of/,
    );
  }
  assert.match(
    await output("authority revoke pay/cert.pem"),
    /^Added [^]*no other valid certificate of pay/,
  );
  assert.match(
    await output("authority revoke pay/cert.pem"),
    /^The revocation list in prod already has/,
  );
  assert.doesNotMatch(await output("certificate pay --force"), /still work/);
  assert.match(await output("certificate pay -o second"), /earlier certificates of pay still work/);
  assert.doesNotMatch(await output("authority revoke pay/cert.pem"), /no other valid/);
});

test("revoke rejects what is no client certificate of the folder, and a damaged list", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.must(`walnut certificate m1 --etcd-member ${DIR} -o member`);
  const revoke = (words: string): string => `walnut authority revoke ${words} ${DIR}`;
  await site.fails(revoke("prod/client-ca.pem"), /is not a client certificate of/);
  await site.fails(revoke("member/peer-client-cert.pem"), /is not a client certificate of/);
  await site.fails(revoke("member"), /no certificate can be read from member/);
  await site.fails(revoke("shop"), /neither a file nor a serial number/);
  await site.fails(revoke("member/cert.pem AB:CD"), /has no certificate abcd: .* --force/);
  await site.must(`test ! -e prod/revoked-clients.crl; ${revoke("AB:CD --force")}`);
  assert.match(
    await site.must(`walnut authority list ${DIR}`),
    /^abcd +revoked.*\n\w+ +valid .*walnut-member$/m,
  );
  await site.must("truncate -s 50 prod/revoked-clients.crl");
  await site.fails(revoke("member/cert.pem"), /is damaged .* copy it again/);
});

test("the folder's list applies with certificates from elsewhere, as does one beside them; passwords stay", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.must(`walnut certificate m1 --etcd-member ${DIR} -o m1/pki`);
  const files = [
    "--trusted-ca-file=pki/ca.pem",
    "--cert-file=pki/cert.pem",
    "--key-file=pki/key.pem",
  ];
  await site.start("m1", ["--cluster-dir=prod", ...files]);
  await site.must(
    `for name in a b; do walnut certificate shop ${DIR} --gateway --read /shop/ -o $name; done`,
  );
  await site.must(`${version(site, "a")}; walnut authority revoke a/cert.pem ${DIR}`);
  site.copy(["m1"]);
  await site.fails(version(site, "a"), REJECTED);
  assert.doesNotMatch((await site.findings()).join("\n"), /revocations-/);
  await site.must(
    `walnut get /shop/a --endpoints ${site.urls[0]} ${filesOf("b")} --user "shop:$(cat a/password)"`,
  );
  await site.must(`walnut authority revoke b/cert.pem ${DIR}; cp prod/revoked-clients.crl m1/pki`);
  await site.fails(version(site, "b"), REJECTED);
});

test("a list that lies only beside the authority's key applies", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.must(
    `mkdir m1/keys; cp prod/client-ca-key.pem m1/keys; walnut certificate m1 --etcd-member ${DIR} -o a`,
  );
  await site.start("m1", ["--cluster-dir=prod", "--ca-key-file=keys/client-ca-key.pem"]);
  await site.must(
    `${version(site, "a")}; walnut authority revoke a/cert.pem ${DIR}; cp prod/*.crl m1/keys`,
  );
  await site.fails(version(site, "a"), REJECTED);
  await site.must(`walnut get a ${DIR}`);
});

test("of simultaneous commands, each that succeeds has taken effect", async (t) => {
  const site = new SecureSite(t);
  const successes = async (line: string): Promise<number> => {
    const results = await Promise.all(
      [1, 2, 3, 4].map((n) => site.shell(`n=${n}; walnut ${line}`)),
    );
    return results.filter(({ code }) => code === 0).length;
  };
  assert.equal(await successes("init prod m$n=127.0.0.1"), 1);
  assert.equal(await successes(`authority add ${DIR}`), 1);
  assert.equal(await successes(`authority revoke a$n --force ${DIR}`), 4);
  assert.equal(
    (await site.must(`walnut authority list ${DIR}`)).match(/^a\d +revoked/gm)?.length,
    4,
  );
});

test("revoke names the certificates of an etcd member that stay valid; list shows each state", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.must(`walnut certificate m1 --etcd-member ${DIR} -o member`);
  assert.match(
    await site.must(`walnut authority revoke member/cert.pem ${DIR} 2>&1`),
    /peer-client-cert\.pem stay valid.*--only peer/,
  );
  const path = site.path("prod", "issued-clients.jsonl");
  const row = JSON.parse(readFileSync(path, "utf8").split("\n")[0]!) as object;
  for (const change of [
    { serial: "01", notAfter: "2001-01-01" },
    { serial: "02", issuer: "CN=gone" },
  ]) {
    appendFileSync(path, `${JSON.stringify({ ...row, ...change })}\n`);
  }
  assert.match(
    await site.must(`walnut authority list ${DIR}`),
    / revoked .*\n01 +expired .*\n02 +untrusted /,
  );
});

test("an older copy of the folder revives no removed authority, neither at once nor after a restart", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.start("m1");
  await site.must(`walnut certificate shop --read /shop/ ${DIR}; cp -r prod older
    walnut authority add ${DIR}; cp prod/client-ca.pem shop/ca.pem`);
  await site.must(version(site, "shop"));
  // The member misses the steps between, and a further replacement has begun.
  await site.must(
    `walnut authority switch --force ${DIR}; walnut authority remove --force ${DIR}; walnut authority add ${DIR}`,
  );
  site.copy(["m1"]);
  await until(
    () => existsSync(site.path("m1/data/fixtures/removed-client-authorities")),
    "the record",
    PATIENTLY,
  );

  await site.must("cp -rT older m1/prod");
  const isNoticed = (): boolean =>
    site.log("m1").some((line) => line.includes("client-ca.pem is outdated"));
  await until(isNoticed, "the warning", PATIENTLY);
  await site.fails(version(site, "shop"), REJECTED);
  await site.stop("m1");
  await site.fails(
    "cd m1; walnut --cluster-dir prod --name m1 --data-dir data",
    /-ca.pem is outdated/,
  );

  site.copy(["m1"]);
  await site.start("m1");
  await site.must(`walnut put a 1 ${DIR}`);
  await site.stop("m1");
  await site.fails(
    "cp older/peer-* m1/prod; cd m1; walnut --cluster-dir prod --name m1 --data-dir data",
    /peer-ca.pem is outdated/,
  );
});
