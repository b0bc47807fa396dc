/** Who gets the bytes of a member's log, and which files can be reached that way. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import test from "node:test";
import { LogDefinition } from "../../../src/base/proto/generated/walnutpb/log.ts";
import { until } from "../../../src/base/test-support/until.ts";
import type { Etcd } from "../../../src/client/exports.ts";
import { GrpcStatus } from "../../../src/net/grpc/status.ts";
import { freePort } from "../../support/ports.ts";
import { PATIENTLY, SecureSite } from "../../support/secure-site.ts";

const SECRET = "a value that was deleted";
const DENIED = { status: GrpcStatus.permissionDenied };
const { list: LIST, read: READ } = LogDefinition.methods;

const list = ({ client }: Etcd) => client.call(LogDefinition, LIST, { awaitedIndex: 0 });

async function read({ client }: Etcd, run: string, name: string): Promise<string> {
  const { data } = await client.call(LogDefinition, READ, { run, name, offset: 0, length: 1e9 });
  return Buffer.from(data).toString("latin1");
}

/** Posts to the paths at which the gateway could have the service, and expects none to exist. */
async function assertNoGatewayPath(site: SecureSite, url: string, flags = ""): Promise<void> {
  for (const path of ["/v3/log/list", "/v3/log/read", "/walnutpb.Log/List", "/walnutpb.Log/Read"]) {
    const status = await site.must(
      `curl -sS --noproxy '*' --http1.1 ${flags} -d '{}' -o /dev/null -w '%{http_code}' ${url}${path}`,
    );
    assert.equal(status, "404", path);
  }
}

test("with authentication, only the role root reads the log", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.start("m1");
  await site.must(`
    walnut certificate shop --cluster-dir prod --readwrite /shop/
    for name in ann bob; do
      walnut certificate $name --cluster-dir prod --readwrite /$name/
      walnut user grant-role $name root --cluster-dir prod
    done`);
  const [shop, ann, bob] = [site.client("shop"), site.client("ann"), site.client("bob")];
  await ann.put("/secret", SECRET);
  await ann.delete("/secret");
  const { run, files } = await list(ann);
  const segment = files[0]!.name;
  assert.match(await read(ann, run, segment), new RegExp(SECRET));

  await t.test("an application's user gets nothing, even with the name of a segment", async () => {
    const isLogged = (): boolean =>
      site.log("m1").some((line) => /denied.*"shop".*needs the role root/.test(line));
    await site.must("walnut put /shop/items/color green --cluster-dir shop");
    await site.must("walnut undo --revision 4 --prefix /shop/ --cluster-dir shop");
    await assert.rejects(list(shop), DENIED);
    assert.equal(isLogged(), false, "undo has done without the log and a snapshot");
    await assert.rejects(read(shop, run, segment), DENIED);
    await until(isLogged, "a line about the denied read");
    const certificate = "--cacert shop/ca.pem --cert shop/cert.pem --key shop/key.pem";
    await assertNoGatewayPath(site, site.urls[0]!, certificate);
  });

  await t.test("no name leads to another file", async () => {
    const member = site.path("m1/data/member");
    const outside = site.path("m1/outside");
    writeFileSync(outside, SECRET);
    const links = [
      "outcomes/000000007fffffff.outcomes",
      "wal/0000000000000000-0000000000000001.wal",
    ];
    for (const link of links) symlinkSync(outside, `${member}/${link}`);
    writeFileSync(`${member}/snap/0000000000000001-0000000000000001.snap`, SECRET);
    writeFileSync(`${member}/${segment}.broken`, SECRET);

    const listing = await list(ann);
    const served = listing.files.filter(({ size }) => size > 0).map(({ name }) => name);
    assert.deepEqual(served, [segment, "outcomes/0000000000000001.outcomes"]);
    const others = readdirSync(member, { recursive: true, encoding: "utf8" }).filter(
      (name) => !served.includes(name),
    );
    assert.ok(others.includes("snap/db") && links.every((link) => others.includes(link)));
    const paths = ["", outside, "../../outside", "wal/../snap/db", `${segment}/../../snap/db`];
    for (const name of [...others, ...paths, `${segment}\0`, `${member}/${segment}`]) {
      await assert.rejects(read(ann, run, name), { status: GrpcStatus.notFound }, name);
    }
  });

  await t.test("a withdrawn role ends a reading", async () => {
    await site.must("walnut user revoke-role ann root --cluster-dir prod");
    await assert.rejects(read(ann, run, segment), DENIED);
  });

  await t.test("a revoked certificate ends a reading, and begins no other", async () => {
    assert.match(await read(bob, run, segment), new RegExp(SECRET));
    await site.must("walnut authority revoke bob/cert.pem --cluster-dir prod");
    site.copy(["m1"]);
    const isClosed = (): boolean =>
      site.log("m1").some((line) => line.includes("whose certificate is revoked"));
    await until(isClosed, "the end of the connection", PATIENTLY);
    const request = { run, name: segment, offset: 0, length: 100 };
    await assert.rejects(bob.client.call(LogDefinition, READ, request, { timeoutMs: 1_000 }));
    await site.fails(
      `curl -sS --noproxy '*' --cacert bob/ca.pem --cert bob/cert.pem --key bob/key.pem -d '{}' ${site.urls[0]}/v3/log/list`,
      /^curl: \(/,
    );
  });
});

test("without authentication, a verified certificate reads the log, and an open port does not", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.start("m1");
  await site.must("walnut certificate shop --cluster-dir prod --readwrite /shop/");
  await site.must("walnut auth disable --cluster-dir prod");
  const { run, files } = await list(site.client("shop"));
  const segment = files[0]!.name;
  const onDisk = readFileSync(site.path("m1/data/member", segment), "latin1");
  const served = await read(site.client("shop"), run, segment);
  assert.equal(served.slice(0, files[0]!.size), onDisk.slice(0, files[0]!.size));

  const address = `127.0.0.1:${await freePort()}`;
  const peerUrl = `http://127.0.0.1:${await freePort()}`;
  await site.start("open", [
    `--listen-client-urls=http://${address}`,
    `--advertise-client-urls=http://${address}`,
    `--listen-peer-urls=${peerUrl}`,
  ]);
  const anybody = site.client(undefined, [address]);
  const wayOut = { ...DENIED, text: /enable authentication.*--client-cert-auth/ };
  await assert.rejects(list(anybody), wayOut);
  await assert.rejects(read(anybody, run, segment), wayOut);
  await assertNoGatewayPath(site, `http://${address}`);
});
