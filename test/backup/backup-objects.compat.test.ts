/**
 * The objects in a real bucket: other programs restore a snapshot without Walnut, and with a
 * recipient they give nothing away.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import test from "node:test";
import { constants, gunzipSync } from "node:zlib";
import { nodePlatform } from "../../src/base/platform/node/exports.ts";
import { until } from "../../src/base/test-support/until.ts";
import { Walnut } from "../../src/embedding/exports.ts";
import { openBackupDependencies } from "../../src/backup/continuous/node/dependencies.ts";
import { etcd, skipReason } from "../support/binaries.ts";
import { hashAt } from "../support/noted-hashes.ts";
import { runWalnut } from "../support/recovered.ts";
import { useS3Environment } from "../support/s3-environment.ts";
import { Seaweedfs, skipWithoutSeaweedfs } from "../support/seaweedfs.ts";
import { TestServers } from "../support/servers.ts";
import { run, skipWithout } from "../support/tools.ts";

const skip = skipReason() || skipWithoutSeaweedfs() || skipWithout("age", "age");
/** The first three are only in the snapshot, the others only in the log. */
const WORDS = [
  "key-in-snapshot",
  "value-in-snapshot",
  "user-in-snapshot",
  "key-in-log",
  "value-in-log",
  "user-in-log",
];
const GZIP_MAGIC = Buffer.from([0x1f, 0x8b, 0x08]);

async function objectsAt(url: string): Promise<Map<string, Buffer>> {
  const { store } = await openBackupDependencies({ url }, nodePlatform({ log: { level: "warn" } }));
  const objects = new Map<string, Buffer>();
  try {
    for await (const { key } of store.list("")) {
      const parts: Uint8Array[] = [];
      for await (const part of (await store.read(key)) ?? []) parts.push(part);
      objects.set(key, Buffer.concat(parts));
    }
  } finally {
    store.close();
  }
  return objects;
}

/** The words in the names of the objects, in their bytes, or in any part that gunzip accepts. */
function wordsIn(objects: ReadonlyMap<string, Buffer>): string[] {
  const texts = [...objects].flatMap(([key, bytes]) => [
    Buffer.from(key),
    bytes,
    ...gunzipped(bytes),
  ]);
  return WORDS.filter((word) => texts.some((text) => text.includes(word)));
}

function* gunzipped(bytes: Buffer): Generator<Buffer> {
  for (let at = bytes.indexOf(GZIP_MAGIC); at >= 0; at = bytes.indexOf(GZIP_MAGIC, at + 1)) {
    // A frame ends with 32 bytes that are not gzip.
    for (const end of [bytes.length, bytes.length - 32]) {
      try {
        yield gunzipSync(bytes.subarray(at, end), { finishFlush: constants.Z_SYNC_FLUSH });
      } catch {
        // Those three bytes were chance.
      }
    }
  }
}

/** Returns the revision and the hash of the snapshot. */
async function backUp(
  dataDir: string,
  url: string,
  recipients: string[],
): Promise<{ revision: number; hash: number }> {
  const member = { emulate: "3.5", segmentBytes: 64 * 1024 } as const;
  const write = async (server: Walnut, place: string): Promise<void> => {
    await server.client.put(`key-in-${place}`, `value-in-${place}`);
    const added = await runWalnut(
      "user",
      "add",
      `user-in-${place}`,
      "--no-password",
      `--endpoints=${server.clientUrls[0]!}`,
    );
    assert.equal(added.code, 0, added.stderr);
  };
  const first = await Walnut.start({ dataDir, member });
  const { hash, header } = await (async () => {
    try {
      await write(first, "snapshot");
      return await first.client.client.hashKv(first.clientUrls[0]!, 0);
    } finally {
      await first.stop();
    }
  })();
  const second = await Walnut.start({ dataDir, member, backup: { url, recipients } });
  try {
    await until(async () => (await objectsAt(url)).has("timelines/000001.json"), "a timeline", {
      everyMs: 100,
    });
    await write(second, "log");
  } finally {
    await second.stop();
  }
  return { revision: header!.revision, hash };
}

test(
  "age, gzip and etcdutl restore a snapshot, and no key, value or user is in the bucket",
  { skip },
  async (t) => {
    const servers = TestServers.for(t);
    const config = await servers.memberConfig("default");
    const { dataDir, peerPort } = config;
    const bucket = await Seaweedfs.start();
    t.after(() => bucket.stop());
    useS3Environment(bucket.env);
    const shell = async (script: string, ...args: string[]): Promise<string> => {
      const { code, stdout, stderr } = await run("sh", ["-ec", script, "sh", ...args]);
      assert.equal(code, 0, stderr);
      return stdout.trim();
    };
    const recipient = await shell('age-keygen -o "$1.key"; age-keygen -y "$1.key"', dataDir);
    const [{ revision, hash }] = await Promise.all([
      backUp(`${dataDir}-closed`, bucket.url("closed"), [recipient]),
      backUp(`${dataDir}-open`, bucket.url("open"), ["none"]),
    ]);
    const objects = await objectsAt(bucket.url("closed"));
    assert.deepEqual(wordsIn(await objectsAt(bucket.url("open"))), WORDS);
    assert.deepEqual(wordsIn(objects), []);
    const listed = await runWalnut(
      "log",
      bucket.url("closed"),
      `--backup-identity-file=${dataDir}.key`,
    );
    assert.match(listed.stdout, /"key-in-log" "value-in-log"[^]*user-in-log/, listed.stderr);

    writeFileSync(
      `${dataDir}.db.gz.age`,
      [...objects].find(([key]) => key.endsWith(".db.gz.age"))![1],
    );
    await shell('age -d -i "$1.key" "$1.db.gz.age" | gzip -d > "$1.db"', dataDir);
    const script =
      '"$1" snapshot restore "$2.db" --data-dir="$2" --initial-cluster="default=$3" --initial-advertise-peer-urls="$3"';
    await shell(script, etcd("newest").etcdutl, dataDir, `http://127.0.0.1:${peerPort}`);
    const server = await servers.start(etcd("newest"), config);
    assert.equal((await hashAt(server.client, revision)).hash, hash);
  },
);
