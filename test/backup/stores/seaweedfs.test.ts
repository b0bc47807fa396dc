import assert from "node:assert/strict";
import test, { after, before, type TestContext } from "node:test";
import { mebibytes } from "../../../src/base/units.js";
import { S3Store } from "../../../src/tools/backup/node/s3/s3-store.js";
import { useS3Environment } from "../../support/s3-environment.js";
import { S3Proxy } from "../../support/s3-proxy.js";
import { Seaweedfs, skipWithoutSeaweedfs } from "../../support/seaweedfs.js";
import { contentOf, create, fails, keysIn, noise, operationsOf, testConformance, textOf } from "./conformance.js";

const skip = skipWithoutSeaweedfs();
let server: Seaweedfs | undefined;
before(async () => void (server = skip === false ? await Seaweedfs.start() : undefined));
after(() => server?.stop());

function open(t: TestContext, name: string, env = server!.env, bucket: string = server!.bucket): S3Store {
  useS3Environment(env);
  const store = new S3Store({ url: `s3://${bucket}/${name}`, bucket, prefix: `${name}/` }, 60_000);
  t.after(() => store.close());
  return store;
}

async function behindProxy(t: TestContext, name: string): Promise<{ store: S3Store; proxy: S3Proxy }> {
  const proxy = await S3Proxy.start(server!);
  t.after(() => proxy.close());
  return { store: open(t, name, proxy.env), proxy };
}

testConformance("SeaweedFS", open, { skip });

test("wrong credentials and a missing bucket are not an empty backup", { skip }, async (t) => {
  const wrongSecret = open(t, "x", { ...server!.env, AWS_SECRET_ACCESS_KEY: "not-the-secret" });
  for (const operation of operationsOf(wrongSecret))
    await fails(operation(), "BACKUP_DENIED", /SignatureDoesNotMatch.*correct the credentials/);
  const noBucket = open(t, "x", server!.env, "no-such-bucket");
  for (const operation of operationsOf(noBucket)) await fails(operation(), "BACKUP_DENIED", /s3:\/\/no-such-bucket\/x/);
});

test("1,001 objects are listed in two pages, and removed with two requests", { skip }, async (t) => {
  const keys = Array.from({ length: 1001 }, (_, index) => `a/${String(index).padStart(4, "0")}`);
  const writer = open(t, "many");
  for (let at = 0; at < keys.length; at += 20)
    await Promise.all(keys.slice(at, at + 20).map((key) => writer.write(key, [], 0)));
  const { store, proxy } = await behindProxy(t, "many");
  for await (const _ of store.list("a/")) break;
  assert.deepEqual(proxy.counts, { ListObjectsV2: 1 });
  assert.deepEqual(await keysIn(store, "a/"), keys);
  await store.remove([...keys, "a/missing"]);
  assert.deepEqual(proxy.counts, { ListObjectsV2: 3, DeleteObjects: 2 });
  assert.deepEqual(await keysIn(store, "a/"), []);
});

test("a create whose response is lost finds its own object", { skip }, async (t) => {
  const { store, proxy } = await behindProxy(t, "lost");
  proxy.set(() => (proxy.total === 1 ? { kind: "response-lost" } : undefined));
  assert.deepEqual([await create(store, "a/1"), await textOf(store, "a/1")], [false, "a/1"]);
});

test("a read goes on where its connection broke, unless the object has been replaced", { skip }, async (t) => {
  const { store, proxy } = await behindProxy(t, "cut");
  const bytes = noise(250_000);
  await store.create("a/1", bytes);
  proxy.set({ kind: "cut", afterBytes: 100_000 });
  assert.ok((await contentOf(store, "a/1"))?.equals(bytes));

  const parts = (await store.read("a/1"))!;
  await store.write("a/1", [Buffer.alloc(bytes.length)], bytes.length);
  await fails(store.write("a/2", parts, bytes.length), "BACKUP_UNREACHABLE", /cannot read .*after \d+ bytes/);
});

test("an upload whose part fails is aborted, and nothing appears", { skip }, async (t) => {
  const { store, proxy } = await behindProxy(t, "aborted");
  proxy.set(({ query }) =>
    query.get("partNumber") === "2" ? { kind: "failing", status: 403, code: "AccessDenied" } : undefined,
  );
  await fails(store.write("a/1", [Buffer.alloc(mebibytes(8) + 1)], 0), "BACKUP_DENIED", /s3:PutObject/);
  assert.equal(proxy.counts.AbortMultipartUpload, 1);
  assert.deepEqual(await keysIn(store, "a/"), []);
});
