/**
 * Makes a large data directory, with a log that begins at entry 1, and an archive with the same log and a snapshot. A Walnut in this process
 * writes them.
 *
 * Each key is put once. Then two of three keys are put again with `ignore_value`, which stores the value again in `db` but not in the log: so `db`
 * has about twice the size of the log.
 */
import { createHash } from "node:crypto";
import { linkSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { saveSnapshot } from "../../src/backup/archive/save-snapshot.js";
import { Throttle } from "../../src/backup/archive/throttle.js";
import { Walnut } from "../../src/embedding/index.js";
import { silentLog } from "../../src/base/platform/log.js";
import { nodePlatform } from "../../src/base/platform/node/index.js";
import type { PutRequest } from "../../src/base/proto/generated/etcdserverpb/kv.js";
import type { MemberService } from "../../src/embedding/index.js";

const IN_FLIGHT = 1_000;
/** Sizes of the values, which are parts of a text. */
const VALUE_BYTES = { least: 200, most: 1_400 };
/** An entry's header, and the fields around key and value. */
const ENTRY_OVERHEAD = 70;
const DELETED_KEYS_MAX = 10_000;
const HOT_KEY_VERSIONS = 1_000;
const KINDS = ["pods", "events", "configmaps", "secrets", "services/endpoints", "replicasets", "jobs"];

/** What the commands are asked about. */
export interface LargeDirectory {
  readonly dataDir: string;
  readonly archive: string;
  readonly keys: number;
  /** A key with many versions. */
  readonly hotKey: string;
  /** A request that deleted many keys: its entry, and the revision that it made. */
  readonly deletion: { readonly index: number; readonly revision: number };
  /** The newest revision. */
  readonly revision: number;
}

/** Creates `data` and `archive` in a folder. @param logBytes approximate size of the log */
export async function makeLargeDirectory(folder: string, logBytes: number): Promise<LargeDirectory> {
  const [dataDir, archive] = [join(folder, "data"), join(folder, "archive")];
  mkdirSync(join(archive, "wal"), { recursive: true });
  mkdirSync(join(archive, "snapshots"));
  const walnut = await Walnut.start({ dataDir, member: { segmentsKept: 0, quotaBytes: -1 } });
  const { member } = walnut;
  const hotKey = "/registry/leases/kube-system/the-busiest-lease";
  const deletedPrefix = "/registry/deleted/";
  const text = pieceOfText();
  const sizeOf = (i: number): number =>
    VALUE_BYTES.least + ((Math.imul(i, 40_503) >>> 8) % (VALUE_BYTES.most - VALUE_BYTES.least));
  const valueOf = (i: number): Uint8Array => text.subarray(i % 10_000, (i % 10_000) + sizeOf(i));

  const keyBytes = keyOf(0).length;
  const perKey =
    keyBytes + (VALUE_BYTES.least + VALUE_BYTES.most) / 2 + ENTRY_OVERHEAD + ((keyBytes + ENTRY_OVERHEAD) * 2) / 3;
  const keys = 6 * Math.floor(logBytes / perKey / 6);
  const deletedKeys = Math.min(DELETED_KEYS_MAX, Math.floor(keys / 10));

  await putAll(member, deletedKeys, (i) => putOf(utf8(`${deletedPrefix}${i}`), valueOf(i)));
  await putAll(member, HOT_KEY_VERSIONS, (i) => putOf(utf8(hotKey), utf8(`holder ${i}`)));
  await putAll(member, keys / 2, (i) => putOf(keyOf(i), valueOf(i)));
  await member.deleteRange({ key: utf8(deletedPrefix), rangeEnd: utf8("/registry/deleted0"), prevKv: false });
  const deletion = { index: member.status().raftAppliedIndex, revision: member.header().revision };
  const d = { ...nodePlatform(), log: silentLog, sha256: () => createHash("sha256") };
  await saveSnapshot(d, archive, withChecksum((await member.snapshot()).chunks), new Throttle(d.clock, Infinity));
  await putAll(member, keys / 2, (i) => putOf(keyOf(i + keys / 2), valueOf(i)));
  await putAll(member, (keys / 3) * 2, (i) => ({ ...putOf(keyOf(i), new Uint8Array(0)), ignoreValue: true }));
  const { revision } = member.header();
  await walnut.stop();
  const wal = join(dataDir, "member", "wal");
  for (const name of readdirSync(wal).filter((each) => each.endsWith(".wal"))) {
    linkSync(join(wal, name), join(archive, "wal", name));
  }
  return { dataDir, archive, keys, hotKey, deletion, revision };
}

/** As the Maintenance API sends it. */
async function* withChecksum(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const hash = createHash("sha256");
  for await (const chunk of chunks) {
    hash.update(chunk);
    yield chunk;
  }
  yield hash.digest();
}

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

/** A different key for each `i`, in no order. */
function keyOf(i: number): Uint8Array {
  const mixed = (Math.imul(i, 2_654_435_761) >>> 0).toString(16).padStart(8, "0");
  return utf8(`/registry/${KINDS[i % KINDS.length]}/namespace-${i % 50}/object-with-a-name-${mixed}`);
}

/** Text like that of JSON objects. */
function pieceOfText(): Uint8Array {
  const fields = Array.from({ length: 1_000 }, (_, i) => `"field-${i}":"value ${i * i}"`);
  return utf8(`{${fields.join(",")}}`);
}

function putOf(key: Uint8Array, value: Uint8Array): PutRequest {
  return { key, value, lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false };
}

/** Makes `count` puts, many at a time. */
async function putAll(member: MemberService, count: number, requestOf: (i: number) => PutRequest): Promise<void> {
  let next = 0;
  const run = async (): Promise<void> => {
    while (next < count) await member.put(requestOf(next++));
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, run));
}
