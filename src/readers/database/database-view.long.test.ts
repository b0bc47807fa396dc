import assert from "node:assert/strict";
import { constants, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { copyFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { gunzipSync } from "node:zlib";
import { HANG_MS } from "../../base/test-support/until.ts";
import { openBolt } from "../../storage/bolt/open.ts";
import { RangeRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { Client } from "../../client/client.ts";
import { MemberServer } from "../../host/member-server.ts";
import { revisionBytes } from "../../storage/mvcc/revisions/revision.ts";
import { nodePlatform } from "../../base/platform/node/node-platform.ts";
import { encodeKeyValue } from "../../base/proto/fast/key-value.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { DatabaseFile, Version } from "./database-file.ts";
import { openDatabase, openKeyValues } from "./open.ts";
import type { KeyValueSource } from "./key-value-source.ts";
import { oneFileDisk } from "./one-file-disk.ts";

const directory = mkdtempSync(join(tmpdir(), "database-view-"));
after(() => rmSync(directory, { recursive: true }));
const temporaryDirectory = mkdtempSync(join(directory, "temporary-"));
const platform = { ...nodePlatform({ log: { level: "error" } }), temporaryDirectory };

const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
const utf8 = (words: string): Uint8Array => new TextEncoder().encode(words);

async function keyValuesOf(source: KeyValueSource, prefix?: string): Promise<KeyValue[]> {
  const found: KeyValue[] = [];
  const options = prefix === undefined ? {} : { prefix: utf8(prefix) };
  for await (const keyValues of source.keyValues(options)) found.push(...keyValues);
  return found;
}

async function versionsOf(database: DatabaseFile, from: number): Promise<Version[]> {
  const found: Version[] = [];
  for await (const versions of database.versions({ from })) found.push(...versions);
  return found;
}

const describeKeyValue = (kv: KeyValue): string =>
  `${Buffer.from(kv.key).toString("base64")} ${Buffer.from(kv.value).toString("base64")} ` +
  `${kv.createRevision}/${kv.modRevision}/${kv.version} ${kv.lease}`;

test("a db written by real etcd has the key-values and revisions that etcd reported, also as a snapshot with its hash", async () => {
  const golden = join(import.meta.dirname, "../../storage/mvcc/test-support/golden");
  const facts = JSON.parse(readFileSync(join(golden, "etcd.json"), "utf8")) as {
    readonly revision: number;
    readonly compactRevision: number;
    readonly at: readonly { readonly revision: number; readonly pairs: readonly string[] }[];
  };
  const db = gunzipSync(readFileSync(join(golden, "etcd.db.gz")));
  const files = { db, "saved.db": Buffer.concat([db, Buffer.alloc(32, 7)]) };
  for (const [name, bytes] of Object.entries(files)) {
    const path = join(directory, name);
    writeFileSync(path, bytes);
    const database = await openDatabase(platform, { path });
    assert.equal(database.revision, facts.revision);
    assert.equal(database.compactRevision, facts.compactRevision);
    const newest = facts.at.find(({ revision }) => revision === facts.revision)!;
    assert.deepEqual((await keyValuesOf(database)).map(describeKeyValue), newest.pairs);
    const versions = await versionsOf(database, facts.compactRevision);
    const order = versions.map(({ modRevision, sub }) => modRevision * 1_000 + sub);
    assert.deepEqual(
      order,
      [...order].sort((a, b) => a - b),
    );
    assert.equal(versions.at(-1)!.modRevision, facts.revision);
    await database.close();
  }
});

/**
 * Writes a database whose keys are not in the order of their revisions; returns its key-values in
 * the order of the keys.
 */
async function writeKeyValues(path: string, count: number, pageSize: number): Promise<KeyValue[]> {
  const database = await openBolt(platform, path, { pageSize });
  const write = database.beginWrite();
  const bucket = write.createBucket(utf8("key"));
  const keyValues = Array.from({ length: count }, (_, i): KeyValue => {
    const revision = 2 + ((i * 7) % count);
    const [key, value] = [
      utf8(String(i).padStart(5, "0")),
      utf8(`${i} `.repeat(i % 100 === 99 ? 5_000 : i % 50)),
    ];
    return { key, value, createRevision: revision, modRevision: revision, version: 1, lease: 0n };
  });
  for (const keyValue of keyValues) {
    bucket.put(revisionBytes(keyValue.modRevision, 0), encodeKeyValue(keyValue));
  }
  await write.commit();
  await database.close();
  return keyValues;
}

test("key-values are read from a bucket without a page of its own, from overflow pages, and with any page size", async () => {
  for (const count of [2, 2_500]) {
    for (const pageSize of [1024, 16_384]) {
      const path = join(directory, `key-values-${count}-${pageSize}.db`);
      const expected = await writeKeyValues(path, count, pageSize);
      const database = await openDatabase(platform, { path });
      assert.deepEqual(
        (await keyValuesOf(database)).map(describeKeyValue),
        expected.map(describeKeyValue),
      );
      await database.close();
    }
  }
});

test("a file that is emptied or zeroed while its key-values are read is reported as corrupt", async () => {
  for (const size of [0, 4_000_000]) {
    const path = join(directory, `changed-${size}.db`);
    await writeKeyValues(path, 2_500, 4096);
    const database = await openDatabase(platform, { path });
    const batches = database.keyValues();
    await batches.next();
    writeFileSync(path, new Uint8Array(size));
    await assert.rejects(batches.next(), { code: "MVCC_CORRUPT" });
    await database.close();
  }
});

test("a running member is read from a clone, a copy, a snapshot or its API, and no file is left", async (t) => {
  const dataDir = join(directory, "member");
  const walnut = await MemberServer.start({ dataDir });
  const client = new Client({
    endpoints: walnut.clientUrls,
    dialTimeoutMs: HANG_MS,
    callTimeoutMs: HANG_MS,
  });
  t.after(async () => {
    client.close();
    await walnut.stop();
  });
  const plain = { lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false };
  for (let i = 0; i < 130; i++) {
    await client.put({ ...plain, key: utf8(`app/${i % 120}`), value: utf8(`value ${i}`) });
  }
  await client.put({ ...plain, key: utf8("app0"), value: utf8("another prefix") });
  await client.deleteRange({ key: utf8("app/7"), rangeEnd: new Uint8Array(0), prevKv: false });
  const endpoint = walnut.clientUrls[0]!;
  await client.defragment(endpoint); // commits what was written
  const { kvs } = await client.range(
    RangeRequest.create({ key: utf8("app/"), rangeEnd: utf8("app0") }),
  );
  const expected = kvs.map(describeKeyValue);
  assert.equal(expected.length, 119);

  const clones: string[] = [];
  const clone = async (from: string, to: string): Promise<void> => {
    clones.push(to);
    await copyFile(from, to, constants.COPYFILE_EXCL); // what a clone does, on any file system
  };
  const cannotClone = (): Promise<void> => Promise.reject(new Error("not supported"));
  const views = {
    clone: () => openDatabase({ ...platform, clone }, { path: dataDir }),
    copy: () => openDatabase({ ...platform, clone: cannotClone }, { path: dataDir }),
    snapshot: () => openDatabase(platform, { client, endpoint }),
    api: () => openKeyValues(platform, { client, endpoint }),
  };
  for (const [name, open] of Object.entries(views)) {
    const view = await open();
    assert.equal(view.revision, 133, name);
    assert.deepEqual((await keyValuesOf(view, "app/")).map(describeKeyValue), expected, name);
    assert.equal((await keyValuesOf(view)).length, 120, name);
    assert.deepEqual(readdirSync(temporaryDirectory), [], `${name}: temporary files have no name`);
    await view.close();
  }
  assert.equal(clones.length, 1);

  const database = await views.copy();
  const last = await versionsOf(database, 131);
  assert.deepEqual(
    last.map(({ key, modRevision, isDeletion }) => [text(key), modRevision, isDeletion]),
    [
      ["app/9", 131, false],
      ["app0", 132, false],
      ["app/7", 133, true],
    ],
  );
  const histories = [];
  for await (const batch of database.histories({ prefix: utf8("app/7") })) histories.push(...batch);
  const seven = histories.find(({ key }) => text(key) === "app/7")!;
  assert.deepEqual([seven.versions, seven.isDeletion, seven.main], [3, true, 133]);
  await database.close();
});

test("a member that changes its file faster than it can be copied gets one error that names the alternative", async () => {
  const path = join(directory, "busy.db");
  writeFileSync(
    path,
    gunzipSync(
      readFileSync(join(import.meta.dirname, "../../storage/mvcc/test-support/golden/etcd.db.gz")),
    ),
  );
  const { disk } = platform;
  const server = await disk.open(path, "write");
  assert.ok(server.tryLock("database"));
  const busy = {
    ...platform,
    clone: () => Promise.reject(new Error("not supported")),
    disk: Object.assign(Object.create(disk) as typeof disk, {
      open: async (name: string, mode: Parameters<typeof disk.open>[1]) => {
        const file = await disk.open(name, mode);
        if (name !== path) return file;
        const read = file.read.bind(file);
        return Object.assign(file, {
          read: async (into: Uint8Array, offset: number) => {
            if (into.length > 1_000) await commit(); // while the contents are copied
            return read(into, offset);
          },
        });
      },
    }),
  };
  const commit = async (): Promise<void> => {
    const held = { ...oneFileDisk(server), open: () => Promise.resolve(withoutLock(server)) };
    const database = await openBolt({ ...platform, disk: held }, path, { create: false });
    const write = database.beginWrite();
    write.createBucketIfNotExists(utf8("busy"));
    await write.commit();
    await database.idle();
  };
  await assert.rejects(openDatabase(busy, { path }), {
    code: "VIEW_IN_USE",
    message: /--endpoints http/,
  });
  assert.deepEqual(readdirSync(temporaryDirectory), []);
  await server.close();
});

function withoutLock<File extends object>(file: File): File {
  return new Proxy(file, {
    get: (target, name) => {
      if (name === "tryLock") return () => true;
      const value = Reflect.get(target, name) as unknown;
      return typeof value === "function" ? (value.bind(target) as unknown) : value;
    },
  });
}
