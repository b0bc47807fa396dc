import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { SimDisk } from "../../../../sim/disk.ts";
import type { Bucket } from "../../../storage/bolt/bucket.ts";
import { openBolt } from "../../../storage/bolt/open.ts";
import { BUCKETS } from "../../../storage/mvcc/backend/backend.ts";
import { META_KEYS } from "../../../storage/mvcc/backend/meta-keys.ts";
import {
  mainRevisionBytes,
  revisionBytes,
  tombstoneBytes,
} from "../../../storage/mvcc/revisions/revision.ts";
import { silentLog } from "../../../base/platform/log.ts";
import { nodePlatform } from "../../../base/platform/node/node-platform.ts";
import { decodeKeyValue, encodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { DatabaseFile, Version } from "../../../readers/database/database-file.ts";
import { type DatabaseDifferences, diffDatabases } from "./diff.ts";
import { openDatabase } from "../../../readers/database/open.ts";

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
const golden = gunzipSync(
  readFileSync(join(import.meta.dirname, "../../../storage/mvcc/test-support/golden/etcd.db.gz")),
);

/** Two databases on a disk in memory, which begin as copies of a db that real etcd has written. */
async function twoDatabases(): Promise<{
  change(name: "a" | "b", edit: (rows: Bucket, meta: Bucket) => void): Promise<void>;
  diff(
    prefix?: string,
  ): Promise<{ history: DatabaseDifferences["history"]; keys: string[]; isEarlier: boolean }>;
  read<Result>(name: "a" | "b", use: (database: DatabaseFile) => Promise<Result>): Promise<Result>;
}> {
  const disk = new SimDisk();
  await disk.makeFolder("/tmp");
  for (const name of ["a", "b"]) disk.writeAll(`/${name}`, golden);
  const platform = { ...nodePlatform(), disk, log: silentLog, temporaryDirectory: "/tmp" };
  const read = async <Result>(
    name: string,
    use: (database: DatabaseFile) => Promise<Result>,
  ): Promise<Result> => {
    const database = await openDatabase(platform, { path: `/${name}` });
    try {
      return await use(database);
    } finally {
      await database.close();
    }
  };
  return {
    read,
    change: async (name, edit) => {
      const database = await openBolt(platform, `/${name}`, { create: false });
      const write = database.beginWrite();
      edit(
        write.createBucketIfNotExists(utf8(BUCKETS.key)),
        write.createBucketIfNotExists(utf8(BUCKETS.meta)),
      );
      await write.commit();
      await database.close();
    },
    diff: (prefix) =>
      read("a", (a) =>
        read("b", async (b) => {
          const { history, keys } = await diffDatabases(
            a,
            b,
            prefix === undefined ? {} : { prefix: utf8(prefix) },
          );
          const found: string[] = [];
          let isEarlier = false;
          for await (const difference of keys) {
            found.push(`${difference.kind} ${text(difference.key)}`);
            isEarlier ||= difference.isFromBeforeCompaction;
          }
          return { history, keys: found, isEarlier };
        }),
      ),
  };
}

/** The newest key-value that was last changed at or before the compaction, or after it. */
async function keyValueWhere(
  database: DatabaseFile,
  isWanted: (keyValue: KeyValue) => boolean,
): Promise<KeyValue & { sub: number }> {
  const versions: Version[] = [];
  for await (const batch of database.versions()) versions.push(...batch);
  const newest = new Map(versions.map((version) => [text(version.key), version]));
  return [...newest.values()].find(
    (version) => !version.isDeletion && version.value.length > 0 && isWanted(version),
  )!;
}

test("copies are equal; one changed value is found, with its revision", async () => {
  const databases = await twoDatabases();
  const same = await databases.diff();
  assert.deepEqual([same.history.kind, same.keys], ["same", []]);

  for (const isOld of [true, false]) {
    const changed = await twoDatabases();
    const keyValue = await changed.read("a", (a) =>
      keyValueWhere(a, ({ modRevision }) => modRevision <= a.compactRevision === isOld),
    );
    await changed.change("b", (rows) => {
      const row = revisionBytes(keyValue.modRevision, keyValue.sub);
      const value = keyValue.value.slice();
      value[0]! ^= 1;
      rows.put(row, encodeKeyValue({ ...decodeKeyValue(rows.get(row)!), value }));
    });
    const { history, keys } = await changed.diff();
    assert.deepEqual([history.kind, history.revision], ["parted", keyValue.modRevision]);
    assert.deepEqual(keys, [`value ${text(keyValue.key)}`]);
    assert.deepEqual([history.changes!.a.length, history.changes!.b.length], [1, 1]);
    const elsewhere = await changed.diff("no such prefix");
    assert.deepEqual([elsewhere.history.kind, elsewhere.keys], ["same", []]);
  }
});

test("a database with more revisions from more entries continues the other; one with other revisions has diverged from it", async () => {
  const databases = await twoDatabases();
  const next = (await databases.read("a", (a) => Promise.resolve(a.revision))) + 1;
  const put = (key: string, value: string, main: number): [Uint8Array, Uint8Array] => {
    const keyValue = {
      key: utf8(key),
      value: utf8(value),
      createRevision: main,
      modRevision: main,
      version: 1,
      lease: 0n,
    };
    return [revisionBytes(main, 0), encodeKeyValue(keyValue)];
  };
  await databases.change("b", (rows) => {
    rows.put(...put("new/one", "1", next));
    rows.put(...put("new/gone", "1", next + 1));
    rows.put(
      tombstoneBytes(next + 2, 0),
      encodeKeyValue({ ...decodeKeyValue(put("new/gone", "", 0)[1]) }),
    );
  });
  const skipped = await databases.diff();
  const index = await databases.read("a", (a) => Promise.resolve(a.applied.consistentIndex));
  assert.deepEqual(
    [skipped.history.kind, skipped.history.revision, skipped.history.sameIndex],
    ["parted", next, index],
  );

  await databases.change("b", (_, meta) =>
    meta.put(META_KEYS.consistentIndex, mainRevisionBytes(index + 3)),
  );
  const ahead = await databases.diff();
  assert.deepEqual(
    [ahead.history.kind, ahead.history.revision, ahead.keys],
    ["b-ahead", next - 1, ["only-b new/one"]],
  );

  await databases.change("a", (rows) => rows.put(...put("new/one", "2", next)));
  const parted = await databases.diff("new/");
  assert.deepEqual(
    [parted.history.kind, parted.history.revision, parted.keys],
    ["parted", next, ["value new/one"]],
  );
});

test("a compaction of one side makes no difference; a key that is lost in it does", async () => {
  const databases = await twoDatabases();
  const { revision, superseded, live } = await databases.read("a", async (a) => {
    const versions: Version[] = [];
    for await (const batch of a.versions()) versions.push(...batch);
    const newest = new Map(versions.map((version) => [text(version.key), version]));
    const isNewest = (version: (typeof versions)[number]): boolean =>
      newest.get(text(version.key)) === version;
    return {
      revision: a.revision,
      superseded: versions.filter((version) => !isNewest(version) || version.isDeletion),
      live: versions.find((version) => isNewest(version) && !version.isDeletion)!,
    };
  });
  await databases.change("b", (rows, meta) => {
    for (const { modRevision, sub, isDeletion } of superseded) {
      rows.delete(isDeletion ? tombstoneBytes(modRevision, sub) : revisionBytes(modRevision, sub));
    }
    for (const mark of ["scheduledCompactRev", "finishedCompactRev"]) {
      meta.put(utf8(mark), revisionBytes(revision, 0));
    }
  });
  const compacted = await databases.diff();
  assert.deepEqual([compacted.history.kind, compacted.keys], ["same", []]);

  await databases.change(
    "b",
    (rows) => void rows.delete(revisionBytes(live.modRevision, live.sub)),
  );
  const lost = await databases.diff();
  assert.deepEqual([lost.keys, lost.isEarlier], [[`only-a ${text(live.key)}`], true]);
});
