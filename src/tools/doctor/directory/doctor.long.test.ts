/**
 * For each kind of damage: the verdict is what a start does, and a repaired directory serves, with
 * the loss that the verdict stated.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../../sim/disk.ts";
import { encodeChangeContext } from "../../../storage/membership/member.ts";
import { ConfChangeType, encodeConfChange, EntryType } from "../../../base/proto/raft.ts";
import { encodeWalMetadata } from "../../../base/proto/wal.ts";
import { createWal } from "../../../storage/wal/create.ts";
import { scanWal } from "../../../storage/wal/scan.ts";
import { encodeMembershipUpdate } from "../../../server/member/log/membership-requests.ts";
import { waysOut } from "./ways-out.ts";
import { readDirectory, type DirectoryFacts } from "../../../recovery/verdict/read-directory.ts";
import { judge } from "../../../recovery/verdict/judge.ts";
import type { Verdict, VerdictKind } from "../../../recovery/verdict/verdict.ts";
import { completeRepair, repairDirectory } from "../../../recovery/repair/repair.ts";
import {
  contentOf,
  DATA_DIR,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  tinyOptions,
  machineOf,
} from "../../../server/member/test-support/fixture.ts";
import { writeDamagedEnd } from "../../../server/member/start/damaged-end.ts";
import { layoutOf } from "../../../storage/data-directory/layout.ts";

const DB = `${DATA_DIR}/member/snap/db`;
const WAL = `${DATA_DIR}/member/wal`;
const SECTOR = 512;
const { segmentBytes } = tinyOptions;

interface Used {
  readonly disk: SimDisk;
  readonly content: ReadonlyMap<string, unknown>;
  /** `db` after the first put, and all files at that time. */
  readonly oldDb: Uint8Array;
  readonly old: SimDisk;
}

let used: Promise<Used> | undefined;

/** A member with 60 keys, several snapshots and several segments. */
async function usedDirectory(): Promise<Used> {
  used ??= (async (): Promise<Used> => {
    const first = await startMember(machineOf(new SimDisk()));
    await timePassesUntil(first, first.member.writes.put(putRequest("k0", "v")));
    await stopMember(first);
    const oldDb = first.disk.readAll(DB);
    const old = first.disk.copy();
    const running = await startMember(machineOf(first.disk));
    for (let i = 1; i < 60; i++) {
      await timePassesUntil(
        running,
        running.member.writes.put(putRequest(`k${i}`, "v".repeat(80))),
      );
    }
    const content = await contentOf(running.member);
    await stopMember(running);
    return { disk: running.disk, content, oldDb, old };
  })();
  return { ...(await used), disk: (await used).disk.copy() };
}

async function segmentsOf(disk: SimDisk): Promise<string[]> {
  const names = (await disk.list(WAL))
    .map(({ name }) => name)
    .filter((name) => name.endsWith(".wal"));
  return names.map((name) => `${WAL}/${name}`);
}

function zeroSector(disk: SimDisk, path: string, sector: number): void {
  const bytes = disk.readAll(path);
  bytes.fill(0, sector * SECTOR, (sector + 1) * SECTOR);
  disk.writeAll(path, bytes);
}

async function examine(disk: SimDisk): Promise<{ facts: DirectoryFacts; verdict: Verdict }> {
  const before = disk.tree();
  const facts = await readDirectory(machineOf(disk).platform, DATA_DIR, { segmentBytes });
  assert.deepEqual(disk.tree(), before, "reading changes nothing");
  assert.deepEqual(disk.openHandles(), []);
  return { facts, verdict: judge(facts) };
}

type Damage = (disk: SimDisk, used: Used) => Promise<unknown>;

const purge: Damage = async (disk) => disk.removeFile((await segmentsOf(disk))[0]!);

/** Replaces the log with that of another directory. */
async function replaceLog(disk: SimDisk, source: SimDisk): Promise<void> {
  await disk.removeTree(WAL);
  for (const path of await segmentsOf(source)) disk.writeAll(path, source.readAll(path));
}

/**
 * Damage, the code with which a start fails, the verdict, and the number of keys that cannot be
 * saved.
 */
const CASES: Readonly<
  Record<string, readonly [Damage, code: string | null, VerdictKind, lostKeys: number]>
> = {
  "no damage": [async () => undefined, null, "healthy", 0],
  "db removed": [(disk) => disk.removeFile(DB), null, "repairable", 0],
  "db emptied": [async (disk) => disk.writeAll(DB, new Uint8Array(0)), null, "repairable", 0],
  "an older db put back": [
    async (disk, { oldDb }) => disk.writeAll(DB, oldDb),
    null,
    "repairable",
    0,
  ],
  "a damaged db": [
    async (disk) => disk.writeAll(DB, new Uint8Array(9000).fill(7)),
    "BOLT_INVALID_META",
    "rebuildable",
    0,
  ],
  "a zeroed sector in the log before the newest snapshot": [
    async (disk) => zeroSector(disk, (await segmentsOf(disk))[1]!, 2),
    "WAL_CRC_MISMATCH",
    "rebuildable",
    0,
  ],
  "a log whose only segment has the content of an older one": [
    async (disk) => {
      const segments = await segmentsOf(disk);
      disk.writeAll(segments.at(-1)!, disk.readAll(segments[1]!));
      for (const path of segments.slice(0, -1)) await disk.removeFile(path);
    },
    "WAL_NOT_FOUND",
    "lossy",
    0,
  ],
  "a log without its last segment": [
    async (disk) => disk.removeFile((await segmentsOf(disk)).at(-1)!),
    "LOG_BEHIND_DB",
    "lossy",
    0,
  ],
  "the log removed": [(disk) => disk.removeTree(WAL), "LOG_BEHIND_DB", "lossy", 0],
  "snapshot files removed after a purge": [
    async (disk, all) => {
      await purge(disk, all);
      const names = (await disk.list(`${DATA_DIR}/member/snap`)).map(({ name }) => name);
      for (const name of names.filter((each) => each.endsWith(".snap"))) {
        await disk.removeFile(`${DATA_DIR}/member/snap/${name}`);
      }
    },
    "WAL_NOT_FOUND",
    "rebuildable",
    0,
  ],
  "the log and db of an old backup below newer snapshots": [
    async (disk, { old, oldDb }) => {
      await replaceLog(disk, old);
      disk.writeAll(DB, oldDb);
    },
    "LOG_BEHIND_DB",
    "lossy",
    59,
  ],
  "db removed, and the log of another cluster": [
    async (disk) => {
      const other = await startMember(machineOf(new SimDisk()), { initialClusterToken: "another" });
      await stopMember(other);
      await replaceLog(disk, other.disk);
      await disk.removeFile(DB);
    },
    "CLUSTER_MISMATCH",
    "lossy",
    60,
  ],
  "a damaged log and the db of another cluster": [
    async (disk) => {
      const other = await startMember(machineOf(new SimDisk()), { initialClusterToken: "another" });
      for (let i = 0; i < 60; i++) {
        await timePassesUntil(other, other.member.writes.put(putRequest(`other${i}`, "v")));
      }
      await stopMember(other);
      disk.writeAll(DB, other.disk.readAll(DB));
      zeroSector(disk, (await segmentsOf(disk))[1]!, 1);
    },
    "WAL_CRC_MISMATCH",
    "lossy",
    39,
  ],
  "the log removed, and the db of another cluster": [
    async (disk) => {
      const other = await startMember(machineOf(new SimDisk()), { initialClusterToken: "another" });
      await timePassesUntil(other, other.member.writes.put(putRequest("other", "v")));
      await stopMember(other);
      disk.writeAll(DB, other.disk.readAll(DB));
      await disk.removeTree(WAL);
    },
    "LOG_BEHIND_DB",
    "lossy",
    60,
  ],
  "an older db put back after a purge": [
    async (disk, all) => {
      await purge(disk, all);
      disk.writeAll(DB, all.oldDb);
    },
    "DB_BEHIND_SNAPSHOT",
    "lossy",
    59,
  ],
  "db removed after a purge": [
    async (disk, all) => {
      await purge(disk, all);
      await disk.removeFile(DB);
    },
    "DB_MISSING",
    "lossy",
    60,
  ],
};

for (const [name, [damage, code, kind, lostKeys]] of Object.entries(CASES)) {
  test(`${name}: ${code ?? "starts"}, ${kind}`, async () => {
    const all = await usedDirectory();
    const { disk, content } = all;
    await damage(disk, all);
    const { facts, verdict } = await examine(disk);
    assert.deepEqual(
      [verdict.refusal?.code ?? null, verdict.kind],
      [code, kind],
      verdict.refusal?.detail,
    );
    assert.equal(verdict.lost !== null, kind === "lossy", JSON.stringify(verdict.lost));
    // Without the end of the log, no file shows that db has every write. That is a possible loss,
    // and names no entry.
    if (lostKeys === 0) assert.equal(verdict.lost?.entries ?? null, null);
    if (code !== null) {
      await assert.rejects(startMember(machineOf(disk.copy())), { code });
      if (verdict.recovery === undefined) {
        assert.equal(lostKeys, content.size);
        return;
      }
      await repairDirectory(machineOf(disk).platform, facts, verdict.recovery, { segmentBytes });
      assert.ok((await examine(disk)).verdict.starts);
    }
    const running = await startMember(machineOf(disk));
    const found = await contentOf(running.member);
    assert.equal(found.size, content.size - lostKeys);
    for (const [key, value] of found) assert.deepEqual(value, content.get(key), key);
    await timePassesUntil(running, running.member.writes.put(putRequest("after", "1")));
    await stopMember(running);
  });
}

/** Damage after which the end of the log is unknown. */
const LOST_ENDS: Readonly<Record<string, (disk: SimDisk, segments: readonly string[]) => void>> = {
  "an older segment under the name of the last": (disk, segments) =>
    disk.writeAll(segments.at(-1)!, disk.readAll(segments[0]!)),
  "a last segment that was cut off": (disk, segments) => {
    const bytes = disk.readAll(segments.at(-1)!);
    disk.writeAll(segments.at(-1)!, bytes.slice(0, bytes.findLastIndex((byte) => byte !== 0) - 2));
  },
};

for (const [name, damage] of Object.entries(LOST_ENDS)) {
  test(`the db of a backup, and ${name}: the possible loss is stated, and the earlier segments are kept`, async () => {
    const { disk, oldDb, content } = await usedDirectory();
    const segments = await segmentsOf(disk);
    const inEarlierSegments = await keysBeforeLastSegment(disk.copy(), oldDb);
    damage(disk, segments);
    await disk.removeTree(`${DATA_DIR}/member/snap`);
    disk.writeAll(DB, oldDb);
    const { facts, verdict } = await examine(disk);
    assert.equal(verdict.kind, "lossy");
    if (!verdict.starts) {
      await repairDirectory(machineOf(disk).platform, facts, verdict.recovery!, { segmentBytes });
    }
    const running = await startMember(machineOf(disk));
    const found = await contentOf(running.member);
    const { size } = found;
    assert.ok(
      inEarlierSegments > 30 && size >= inEarlierSegments,
      `${size} keys, expected ${inEarlierSegments}`,
    );
    for (let i = 0; i < size; i++) {
      assert.deepEqual(found.get(`k${i}`), content.get(`k${i}`), `k${i}`);
    }
    await stopMember(running);
  });
}

/**
 * Counts the keys that a member has with an old `db` and a log without its last segment. Changes
 * the disk.
 */
async function keysBeforeLastSegment(disk: SimDisk, oldDb: Uint8Array): Promise<number> {
  await disk.removeFile((await segmentsOf(disk)).at(-1)!);
  await disk.removeTree(`${DATA_DIR}/member/snap`);
  disk.writeAll(DB, oldDb);
  const running = await startMember(machineOf(disk));
  const { size } = await contentOf(running.member);
  await stopMember(running);
  return size;
}

test("a damaged db beside a log that was cut off: the possible loss is stated before the repair, and not after it", async () => {
  const { disk } = await usedDirectory();
  const last = (await segmentsOf(disk)).at(-1)!;
  const bytes = disk.readAll(last);
  disk.writeAll(last, bytes.slice(0, bytes.findLastIndex((byte) => byte !== 0) - 2));
  disk.writeAll(DB, new Uint8Array(9000).fill(7));
  const { facts, verdict } = await examine(disk);
  assert.equal(verdict.kind, "lossy");
  await repairDirectory(machineOf(disk).platform, facts, verdict.recovery!, { segmentBytes });
  assert.equal((await examine(disk)).verdict.kind, "repairable");
});

test("a repaired log commits its entries as it goes, so that a replay need not hold them all", async () => {
  const options = { segmentBytes: 1 << 20, snapshotCount: 1000 };
  const running = await startMember(machineOf(new SimDisk()), options);
  for (let i = 0; i < 60; i++) {
    await timePassesUntil(running, running.member.writes.put(putRequest("k", "v".repeat(100_000))));
  }
  await stopMember(running);
  const { disk, platform } = machineOf(running.disk);
  await disk.removeFile(DB);
  zeroSector(disk, (await segmentsOf(disk)).at(-1)!, 2);
  const facts = await readDirectory(platform, DATA_DIR, options);
  await repairDirectory(platform, facts, judge(facts).recovery!, options);
  let [last, commit, heldMax] = [0, 0, 0];
  for await (const record of scanWal(platform, WAL)) {
    if (record.kind === "entry") last = record.entry.index;
    if (record.kind === "state") commit = record.hardState.commit;
    heldMax = Math.max(heldMax, last - commit);
  }
  assert.ok(last > 50 && heldMax < 20, `${heldMax} of ${last} entries`);
});

test("without db and snapshots, the commands for a member of a cluster have the URLs from its log", async () => {
  const disk = new SimDisk();
  const ids = [1n, 2n, 3n];
  const additions = ids.map((id) => {
    const member = {
      id,
      name: "",
      peerUrls: [`http://m${id}:2380`],
      clientUrls: [],
      isLearner: false,
    };
    const context = encodeChangeContext({ member, isPromote: false });
    const data = encodeConfChange({ id: 0n, type: ConfChangeType.addNode, nodeId: id, context });
    return { type: EntryType.confChange, data };
  });
  const publications = ids.map((memberId) => {
    const attributes = { name: `m${memberId}`, clientUrls: [`http://m${memberId}:2379`] };
    const data = encodeMembershipUpdate(
      memberId,
      { kind: "attributes", memberId, attributes },
      undefined,
    );
    return { type: EntryType.normal, data };
  });
  for (const folder of ["/data", DATA_DIR, `${DATA_DIR}/member`]) await disk.makeFolder(folder);
  const wal = await createWal(
    machineOf(disk).platform,
    WAL,
    encodeWalMetadata({ nodeId: 1n, clusterId: 7n }),
    {
      segmentBytes,
    },
  );
  const entries = [...additions, ...publications].map((entry, i) => ({
    ...entry,
    term: 2,
    index: i + 1,
  }));
  await wal.save({ term: 2, vote: 0n, commit: 6 }, entries);
  const confState = {
    voters: ids,
    learners: [],
    votersOutgoing: [],
    learnersNext: [],
    autoLeave: false,
  };
  await wal.saveSnapshot({ index: 50, term: 2, confState }); // received from the leader
  await wal.save({ term: 2, vote: 0n, commit: 50 }, []);
  await wal.close();
  const { facts, verdict } = await examine(disk);
  const ways = waysOut(facts, verdict);
  const endpoints = "--endpoints=http://m2:2379,http://m3:2379";
  assert.deepEqual(ways[0]!.commands.slice(1), [
    `walnut move-leader 2 ${endpoints}`,
    `walnut move-leader 3 ${endpoints}`,
  ]);
  assert.equal(
    ways.at(-1)!.commands.at(-1),
    `walnut member add m1 --peer-urls=http://m1:2380 ${endpoints}`,
  );
});

test("a repair that was interrupted before its last step is completed by the next one", async () => {
  const { disk, content } = await usedDirectory();
  zeroSector(disk, (await segmentsOf(disk))[0]!, 2);
  const { facts, verdict } = await examine(disk);
  disk.fail({ kinds: ["rename"], pathEnd: "/wal.repaired", nth: 1, code: "DISK_IO" });
  await assert.rejects(
    repairDirectory(machineOf(disk).platform, facts, verdict.recovery!, { segmentBytes }),
    {
      code: "DISK_IO",
    },
  );
  assert.equal(disk.faultsArmed, 0);
  assert.equal(await disk.stat(WAL), undefined);
  assert.equal(await completeRepair(disk, facts.layout), true);
  assert.equal(await completeRepair(disk, facts.layout), false);
  const running = await startMember(machineOf(disk));
  assert.deepEqual(await contentOf(running.member), content);
  await stopMember(running);
});

test("where a folder with an open file cannot be renamed, a log is replaced too, unless somebody else has it open", async () => {
  const { disk: original, content } = await usedDirectory();
  const disk = original.copy({ renamesOpenFolders: false });
  const [first] = await segmentsOf(disk);
  zeroSector(disk, first!, 2);
  const repair = async (): Promise<string[]> => {
    const facts = await readDirectory(machineOf(disk).platform, DATA_DIR, { segmentBytes });
    return repairDirectory(machineOf(disk).platform, facts, judge(facts).recovery!, {
      segmentBytes,
    });
  };
  const other = await disk.open(first!, "read");
  await assert.rejects(repair(), { code: "DISK_DENIED" });
  await other.close();
  assert.ok((await repair()).includes(`Moved ${WAL} to ${WAL}.broken.`));
  const running = await startMember(machineOf(disk));
  assert.deepEqual(await contentOf(running.member), content);
  await stopMember(running);
});

test("an old snapshot file that the user may not read is named, and is no reason to refuse", async () => {
  const { disk } = await usedDirectory();
  const folder = `${DATA_DIR}/member/snap`;
  const oldest = (await disk.list(folder)).find(({ name }) => name.endsWith(".snap"))!.name;
  disk.fail({ kinds: ["open"], pathEnd: `/${oldest}`, nth: 1, code: "DISK_DENIED" });
  const { facts, verdict } = await examine(disk);
  assert.deepEqual(
    [verdict.kind, facts.snapshots[0]!.state],
    ["healthy", "not readable by this user"],
  );
});

test("a denied segment before a gap stops doctor only if a start does not succeed without it", async () => {
  const { disk } = await usedDirectory();
  const [first, second] = await segmentsOf(disk);
  await disk.removeFile(second!);
  disk.fail({ kinds: ["open"], pathEnd: first!, nth: 1, times: Infinity, code: "DISK_DENIED" });
  assert.equal((await examine(disk)).verdict.kind, "healthy");
  const running = await startMember(machineOf(disk));
  const facts = await timePassesUntil(
    running,
    readDirectory(running.platform, DATA_DIR, { segmentBytes }),
  );
  assert.deepEqual([facts.db.state, facts.log.state], ["locked", "ok"]);
  await stopMember(running);
  await disk.removeFile(DB);
  await assert.rejects(examine(disk), { code: "DISK_DENIED" });
});

test("a repair that needs a file which the user may not read changes nothing", async () => {
  const used = await usedDirectory();
  const oldest = (await examine(used.disk)).facts.snapshots[0]!;
  const fromLog = {
    from: "without-db",
    keepsLog: true,
    index: 0,
    reach: oldest.index + 1,
    healedAt: undefined,
  } as const;
  const afterOldest = { ...fromLog, from: "db", keepsLog: false, index: oldest.index + 1 } as const;
  for (const [name, recovery] of [
    [oldest.name, fromLog],
    [oldest.name, afterOldest],
    ["damaged-end", fromLog],
  ] as const) {
    const disk = used.disk.copy();
    if (name === "damaged-end") {
      await writeDamagedEnd(disk, layoutOf(DATA_DIR), { healedAt: 1, summary: "torn" });
    }
    disk.fail({
      kinds: ["open"],
      pathEnd: `/${name}`,
      nth: 1,
      times: Infinity,
      code: "DISK_DENIED",
    });
    const [{ facts }, before] = [await examine(disk), disk.tree()];
    await assert.rejects(repairDirectory(machineOf(disk).platform, facts, recovery), {
      code: "DISK_DENIED",
    });
    assert.deepEqual(disk.tree(), before);
  }
});

test("a repair moves such a file aside if it is from after the end of the new log", async () => {
  const { disk, content } = await usedDirectory();
  const stray = `${DATA_DIR}/member/snap/0000000000000001-0000000000001000.snap`;
  disk.writeAll(stray, new Uint8Array(1));
  disk.fail({ kinds: ["open"], pathEnd: stray, nth: 1, times: Infinity, code: "DISK_DENIED" });
  await disk.removeTree(WAL);
  const { facts, verdict } = await examine(disk);
  await repairDirectory(machineOf(disk).platform, facts, verdict.recovery!, { segmentBytes });
  const running = await startMember(machineOf(disk));
  assert.deepEqual(await contentOf(running.member), content);
  await stopMember(running);
});
