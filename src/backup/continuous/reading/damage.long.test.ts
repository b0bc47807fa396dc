/**
 * Each kind of object with each kind of damage: a restore gives the whole newest state, or names
 * the object and a point that it then restores.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { before, test } from "node:test";
import { SimDisk } from "../../../../sim/disk.ts";
import { concatBytes, readUint32BE, writeUint32BE } from "../../../base/binary/bytes.ts";
import { hexOfBytes, textFromUtf8, utf8FromText } from "../../../base/binary/text.ts";
import { OWNER_SILENT_MS } from "../../service/contract.ts";
import { BackupError } from "../../service/errors.ts";
import {
  DATA_DIR,
  machineOf,
  timePassesUntil,
} from "../../../server/member/test-support/fixture.ts";
import { layoutOf } from "../../../storage/data-directory/layout.ts";
import { StateMachine } from "../../../recovery/replay/state-machine.ts";
import { Backup } from "../backup.ts";
import type { Codec } from "../codec.ts";
import type { BackupDependencies } from "../dependencies.ts";
import { encodeFrame } from "../format/frame.ts";
import { decodeFrameHeader, decodeManifest, encodeRecord } from "../format/records.ts";
import { REVISION_BUMP } from "../../../recovery/revision-bump/revision-bump.ts";
import { restoreBackup, type BackupRestoreOptions } from "../restore.ts";
import { BackupFixture, dependenciesOf } from "../test-support/fixture.ts";
import { fakeCodec, MemoryStore } from "../test-support/memory-store.ts";
import { keysOf, makeSample, type Objects, type Sample } from "../test-support/sample.ts";
import { DEFAULT_TIMING } from "../writing/options.ts";
import { Catalog } from "./catalog.ts";
import { rebuildFromBackup, type PointOptions } from "./rebuild-from-backup.ts";

const PEER_URL = "http://localhost:2380";
const BOMB = utf8FromText("bomb");

/** `BOMB` unpacks to zeros without an end. */
function codecWith(keys: Parameters<typeof fakeCodec>[0]): Codec {
  const codec = fakeCodec(keys);
  async function* unpack(
    ...[parts, isEncrypted]: Parameters<Codec["unpack"]>
  ): AsyncGenerator<Uint8Array> {
    const all: Uint8Array[] = [];
    for await (const part of parts) all.push(part);
    while (concatBytes(all).join() === BOMB.join()) yield new Uint8Array(4096);
    yield* codec.unpack(all, isEncrypted);
  }
  return { ...codec, unpack };
}

let own: Sample;
let foreign: Objects;

before(async () => {
  own = await makeSample(1);
  foreign = (await makeSample(11)).objects;
  assert.equal(keysOf(own.objects, /^snapshots\/000002.*json$/).length, 2);
  assert.equal(keysOf(own.objects, /^timelines/).length, 2);
});

/** Finds an object in a backup. The second one is what it is swapped with. */
const KINDS = {
  "the record": [/^timelines/, -1, -2],
  "the newest manifest": [/^snapshots\/000002.*json$/, -1, -2],
  "the newest snapshot": [/^snapshots\/000002.*age$/, -1, -2],
  "a single frame": [/^log\/000002/, -3, -2],
  "the newest frame": [/^log\/000002/, -1, -2],
  "a merged object": [/^merged\/000002/, -2, 0],
} as const;

const DAMAGES: Record<
  string,
  (objects: Objects, key: string, other: string, foreignKey: string) => unknown
> = {
  "is missing": (objects, key) => objects.delete(key),
  "is empty": (objects, key) => objects.set(key, new Uint8Array(0)),
  "is truncated": (objects, key) => objects.set(key, objects.get(key)!.subarray(0, -20)),
  "has a flipped byte": (objects, key) => flip(objects, key, key.endsWith(".json") ? 50 : -40),
  "is swapped with another": (objects, key, other) =>
    objects.set(key, own.objects.get(other)!).set(other, own.objects.get(key)!),
  "is from another backup": (objects, key, _, foreignKey) =>
    objects.set(key, foreign.get(foreignKey)!),
  "claims a huge size": claimHugeSize,
  "is a decompression bomb": putBomb,
};

function flip(objects: Objects, key: string, at: number): void {
  const bytes = objects.get(key)!;
  objects.set(key, bytes.with(at, bytes.at(at)! ^ 1));
}

const manifestKeyOf = (key: string): string => key.replace(/\..*/, ".json");

function claimHugeSize(objects: Objects, key: string): void {
  if (key.startsWith("timelines/")) return void objects.set(key, new Uint8Array(2 ** 21).fill(32));
  if (key.startsWith("snapshots/")) {
    const manifest = decodeManifest(objects.get(manifestKeyOf(key))!);
    const field = key.endsWith(".json") ? "bytes" : "plainBytes";
    return void objects.set(manifestKeyOf(key), encodeRecord({ ...manifest, [field]: 2 ** 50 }));
  }
  const bytes = objects.get(key)!.slice();
  writeUint32BE(bytes, 8, 0xffff_ffff);
  objects.set(key, bytes);
}

/** With the right checksums, so that it is unpacked. */
function putBomb(objects: Objects, key: string): void {
  const bytes = objects.get(key)!;
  if (key.endsWith(".json")) return void objects.set(key, utf8FromText("[".repeat(500_000)));
  if (key.startsWith("snapshots/")) {
    const manifest = decodeManifest(objects.get(manifestKeyOf(key))!);
    const sha256 = hexOfBytes(createHash("sha256").update(BOMB).digest());
    return void objects
      .set(key, BOMB)
      .set(manifestKeyOf(key), encodeRecord({ ...manifest, bytes: BOMB.length, sha256 }));
  }
  const payloadAt = 12 + readUint32BE(bytes, 4);
  const frame = encodeFrame(
    decodeFrameHeader(bytes.subarray(12, payloadAt)),
    BOMB,
    createHash("sha256"),
  );
  objects.set(key, concatBytes([frame, bytes.subarray(payloadAt + readUint32BE(bytes, 8) + 32)]));
}

/** `point` is `TIMELINE/INDEX`. */
interface Reached {
  readonly point: string;
  readonly warnings: readonly string[];
}

interface Outcome extends Reached {
  readonly revision: number;
  readonly machine: ReturnType<typeof machineOf>;
}

/** Compares with the keys that the member had at the point. */
async function assertKeys(
  d: BackupDependencies,
  path: string,
  point: string,
  revision: number,
): Promise<void> {
  const machine = await StateMachine.open(d, path);
  const { kvs, revision: found } = machine.tables.store.range({ key: "key-", end: "key." });
  const values = kvs.map(({ value }) => textFromUtf8(value)).join();
  await machine.close();
  assert.deepEqual([values, found], [own.states.get(point), revision], point);
}

/**
 * The part of a restore that reads the store. The rest copies a file of 16 MiB, which is too slow
 * for each case.
 */
async function rebuildOnly(
  objects: Objects,
  options: Partial<PointOptions> = {},
): Promise<Reached> {
  const machine = machineOf(new SimDisk(), 5);
  const d = dependenciesOf(machine, new MemoryStore(objects), codecWith({ identity: 9 }));
  const work = async (): Promise<Reached> => {
    const rebuilt = await rebuildFromBackup(d, await Catalog.open(d), {
      ...options,
      database: "/db",
    });
    const point = `${rebuilt.timeline}/${rebuilt.index}`;
    await assertKeys(d, "/db", point, rebuilt.revision);
    return { point, warnings: rebuilt.warnings };
  };
  return timePassesUntil(machine, work());
}

/** A failure leaves no file. */
async function restore(
  objects: Objects,
  options: Partial<BackupRestoreOptions> = {},
  codec = codecWith({ identity: 9 }),
): Promise<Outcome | BackupError> {
  const machine = machineOf(new SimDisk(), 5);
  const store = new MemoryStore(objects);
  const d = dependenciesOf(machine, store, codec);
  const work = async (): Promise<Outcome> => {
    const { timeline, index, warnings, revision, revisionBump } = await restoreBackup(
      d,
      await Catalog.open(d),
      {
        dataDir: DATA_DIR,
        walDir: undefined,
        name: "default",
        initialCluster: `default=${PEER_URL}`,
        initialClusterToken: "etcd-cluster",
        initialAdvertisePeerUrls: [PEER_URL],
        segmentBytes: 4096,
        ...options,
      },
    );
    const point = `${timeline}/${index}`;
    machine.disk.writeAll("/copy.db", machine.disk.readAll(layoutOf(DATA_DIR).dbPath));
    await assertKeys(d, "/copy.db", point, revision);
    assert.ok(revisionBump >= REVISION_BUMP);
    return { point, warnings, revision, machine };
  };
  const outcome = await timePassesUntil(machine, work()).catch((error: unknown) => {
    if (!(error instanceof BackupError)) throw error;
    return error;
  });
  assert.deepEqual(machine.disk.openHandles(), []);
  assert.deepEqual(
    store.requests.filter((request) => !/^(list|read) /.test(request)),
    [],
  );
  assert.equal(machine.disk.exists(DATA_DIR), !(outcome instanceof BackupError));
  assert.equal(machine.disk.exists(`${DATA_DIR}.restoring`), false);
  return outcome;
}

/** What autopilot calls. Returns the index, or the error. */
async function restoreAsAutopilot(objects: Objects): Promise<number | BackupError> {
  const machine = machineOf(new SimDisk(), 6);
  const d = dependenciesOf(
    machine,
    new MemoryStore(new Map(objects)),
    codecWith({ recipient: 9, identity: 9 }),
  );
  const backup = new Backup(d, { ...DEFAULT_TIMING, scratch: "/scratch" });
  const work = async (): Promise<number> => {
    const found = await backup.find();
    assert.ok(found.kind === "backup" && found.voters.length === 1);
    const member = {
      name: "default",
      peerUrls: [PEER_URL],
      segmentBytes: 4096,
      emulate: undefined,
    };
    const { index } = await backup.prepareRestore({
      ...member,
      end: found.end,
      dataDir: DATA_DIR,
      walDir: undefined,
    });
    assert.equal(await backup.completeRestore(), true);
    return index;
  };
  const outcome = await timePassesUntil(machine, work()).catch((error: unknown) => {
    if (!(error instanceof BackupError)) throw error;
    return error;
  });
  await timePassesUntil(machine, backup.close());
  return outcome;
}

async function assertComplete(objects: Objects, warning?: string): Promise<void> {
  const outcome = await rebuildOnly(objects);
  assert.equal(outcome.point, own.newest);
  if (warning !== undefined) {
    assert.ok(outcome.warnings.join().includes(warning), outcome.warnings.join());
  }
}

/** Restores the point that the error names. */
async function assertNamesPoint(
  objects: Objects,
  ...names: string[]
): Promise<Partial<PointOptions>> {
  const error = await restore(objects);
  assert.ok(error instanceof BackupError);
  assert.ok(
    names.some((name) => error.detail.includes(`s3://bucket/prefix/${name}`)),
    error.detail,
  );
  assert.equal(String(await restoreAsAutopilot(objects)), String(error));
  const [, timeline, index] =
    /`walnut snapshot restore \S+ --timeline (\d+) --to (\d+)`/.exec(error.detail) ?? [];
  assert.ok(index !== undefined, error.detail);
  const named = { timeline: Number(timeline), point: { index: Number(index) } };
  assert.equal((await rebuildOnly(objects, named)).point, `${timeline}/${index}`);
  const next = await restore(objects, {
    timeline: Number(timeline),
    point: { index: Number(index) + 1 },
  });
  assert.ok(next instanceof BackupError, "no later entry can be restored");
  return named;
}

for (const [kind, [pattern, nth, otherNth]] of Object.entries(KINDS)) {
  for (const [title, damage] of Object.entries(DAMAGES)) {
    test(`${kind} ${title}`, async () => {
      const objects = new Map(own.objects);
      const keys = keysOf(objects, pattern);
      const [key, other] = [keys.at(nth)!, keys.at(otherNth)!];
      damage(objects, key, other, keysOf(foreign, pattern).at(nth)!);
      const isSwap = title.includes("swapped");
      if (kind === "the newest frame" && title === "is missing") {
        // Nothing shows that it ever existed (docs/internals/formats/backup.md). The restore
        // reports the entry that it has reached.
        const [timeline, index] = own.newest.split("/");
        assert.equal((await rebuildOnly(objects)).point, `${timeline}/${Number(index) - 1}`);
      } else if (/^(log|merged)/.test(key) || (isSwap && key.startsWith("snapshots/"))) {
        await assertNamesPoint(
          objects,
          key,
          ...(isSwap ? [other] : []),
          ...(title === "is missing" ? ["log/"] : []),
        );
      } else {
        const isUnseen = kind === "the newest manifest" && title === "is missing";
        await assertComplete(objects, isUnseen ? undefined : key.replace(/\..*/, ""));
      }
    });
  }
}

const without = (pattern: RegExp): Objects =>
  new Map([...own.objects].filter(([key]) => !pattern.test(key)));

for (const [title, lost, named] of [
  ["its snapshots", /^snapshots\/000002.*age$/, "snapshots/000002/"],
  ["its manifests", /^snapshots\/000002.*json$/, "snapshots/000002/"],
  ["its record and its snapshots", /^(snapshots|timelines)\/000002/, "timelines/000002.json"],
] as const) {
  test(`a timeline that has lost ${title} names the end of the one before, whose cluster continues the backup`, async () => {
    const objects = without(lost);
    const { point, revision, machine } = (await restore(
      objects,
      await assertNamesPoint(objects, named),
    )) as Outcome;
    assert.match(point, /^1\//);
    assert.ok(revision > REVISION_BUMP + 30, "raised above the revisions of the lost timeline");
    const f = await BackupFixture.start({ machine, objects });
    await f.pass(OWNER_SILENT_MS / 1000);
    await f.write(3);
    assert.deepEqual([f.backup.state.timeline, f.problems()], [3, []]);
    await f.assertComplete();
    await f.stop();
  });
}

test("without the record and the newest snapshot, the command and autopilot restore the newest state", async () => {
  const objects = without(/^timelines\/000002/);
  objects.delete(keysOf(objects, /^snapshots\/000002.*age$/).at(-1)!);
  const { point, warnings } = (await restore(objects)) as Outcome;
  assert.deepEqual([point, warnings.length], [own.newest, 2]);
  assert.equal(`2/${String(await restoreAsAutopilot(objects))}`, own.newest);
});

test("a timeline with only its first snapshot is not taken for none", async () => {
  const second = keysOf(own.objects, /^snapshots\/000002/).slice(2);
  const objects = without(/^(timelines|log|merged)\/000002/);
  for (const key of second) objects.delete(key);
  const outcome = await rebuildOnly(objects);
  assert.match(outcome.point, /^2\//);
  assert.match(outcome.warnings.join(), /timelines\/000002\.json is missing/);
  assert.equal(`2/${String(await restoreAsAutopilot(objects))}`, outcome.point);
  assert.equal(typeof (await restoreAsAutopilot(without(/000002|^timelines|^log/))), "number");
});

test("damage in a merged object before the snapshot's frame does not matter", async () => {
  const sequence = Number(
    keysOf(own.objects, /^snapshots\/000002/)
      .at(-1)!
      .split("-")[2],
  );
  const key = keysOf(own.objects, /^merged\/000002/).find(
    (each) => Number(each.split("-")[1]) >= sequence,
  )!;
  assert.ok(Number(/(\d+)-/.exec(key)![1]) < sequence);
  for (const at of [0, 6, 30, 400]) {
    const objects = new Map(own.objects);
    flip(objects, key, at);
    await assertComplete(objects);
  }
});

test("frames that are lost at the end are noticed by a later snapshot, even if that is damaged", async () => {
  const [snapshot] = keysOf(own.objects, /^snapshots\/000002.*age$/).slice(-1);
  const objects = without(/^(log|merged)\/000002/);
  objects.delete(snapshot!);
  await assertNamesPoint(objects, "log/000002/");
});

test("keys that are no names of objects are ignored", async () => {
  const objects = new Map(own.objects);
  for (const folder of [
    "",
    "timelines/",
    "log/",
    "log/000002/",
    "log/000007/",
    "merged/000002/",
    "snapshots/000002/",
  ]) {
    for (const name of [
      "",
      "~",
      "9",
      "../x",
      "\u001b[2J",
      "000009.json.tmp",
      "1-2-3",
      "9".repeat(400),
    ]) {
      objects.set(folder + name, BOMB);
    }
  }
  await assertComplete(objects);
});

test("junk under the name of an object is passed over, or named", async () => {
  const plus = (key: string): Objects => new Map(own.objects).set(key, BOMB);
  const snapshot = keysOf(own.objects, /^snapshots\/000002.*json$/).at(-1)!;
  await assertComplete(plus("merged/000002/000000000000001-000000000000050-9"));
  await assertComplete(plus(snapshot.replace(/-\w+\.json/, "-00000000.json")));
  await assertComplete(plus(snapshot.replace("000002/", "000003/")));
  for (const [key, named] of [
    ["timelines/000009.json", "timelines/000009.json"],
    ["log/000009/000000000000001", "timelines/000009.json"],
    ["log/000002/999999999999999", "log/000002/"],
    ["merged/000002/000000000000001-999999999999999-9", "merged/000002/"],
    [snapshot.replace(/\/0(\d{14})/, "/9$1"), "log/000002/"],
  ] as const) {
    const [timeline, index] = own.newest.split("/").map(Number);
    assert.deepEqual(await assertNamesPoint(plus(key), named), { timeline, point: { index } }, key);
  }
});

test("a wrong or absent key names the object and the flag, and no point", async () => {
  for (const identity of [{ identity: 8 }, {}]) {
    const error = await restore(own.objects, {}, codecWith(identity));
    assert.match(
      (error as BackupError).message,
      /BACKUP_WRONG_KEY: \S+\/snapshots\/000002\/\S+\.age .*--backup-identity-file.*No state/,
    );
  }
});

test("the oldest timeline stays for the time to keep although its record is lost, and is then removed", async () => {
  const options = { timing: { upkeepMs: 3000, keepMs: 60_000 } };
  let f = await BackupFixture.start(options);
  const { objects } = f.store;
  const restart = async (seconds: number): Promise<void> => {
    await f.stop();
    f = await BackupFixture.start({ ...options, machine: f.running, objects });
    await f.write(seconds);
  };
  const oldest = (): string[] => keysOf(objects, /^(log|snapshots)\/000001/);
  await f.write(3);
  await f.pass(2);
  // So the next start begins a timeline.
  objects.set(f.store.keys("log/").at(-1)!, new Uint8Array(1));
  await restart(15);
  assert.equal(f.backup.state.timeline, 2);
  const before = oldest();
  assert.ok(objects.delete("timelines/000001.json") && before.length > 0);
  await restart(7);
  assert.deepEqual(oldest(), before);
  await f.pass(70);
  await restart(7);
  assert.deepEqual(oldest(), []);
  await f.stop();
});

test("a backup is restored with its WAL directory inside or beside a new data directory", async () => {
  for (const walDir of [`${DATA_DIR}/wal`, `${DATA_DIR}/member/wal`, `${DATA_DIR}-wal`]) {
    const outcome = await restore(own.objects, { walDir });
    assert.ok(!(outcome instanceof BackupError));
    assert.ok(
      outcome.machine.disk.exists(`${walDir}/0000000000000000-0000000000000000.wal`),
      walDir,
    );
  }
});
