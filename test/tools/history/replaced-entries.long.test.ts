/**
 * A former leader's log keeps entries that were never committed. No reader may take them for the
 * cluster's.
 */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { readArchivedLog } from "../../../src/backup/archive/read-log.ts";
import { CommittedLog } from "../../../src/backup/continuous/writing/log/committed-log.ts";
import { InternalRaftRequest } from "../../../src/base/proto/generated/etcdserverpb/raft_internal.ts";
import type { Entry } from "../../../src/base/proto/raft.ts";
import { readCommitted } from "../../../src/recovery/replay/committed-entries.ts";
import { replayTo } from "../../../src/recovery/replay/replay-to.ts";
import { readEffects } from "../../../src/server/member/start/keys-against-log/entry-effects.ts";
import {
  machineOf,
  putRequest,
  timePassesUntil,
} from "../../../src/server/member/test-support/fixture.ts";
import { readHistory } from "../../../src/storage/wal/history.ts";
import { salvageHistory } from "../../../src/storage/wal/history/salvage-history.ts";
import { scanWal } from "../../../src/storage/wal/exports.ts";
import {
  entry,
  WAL_DIRECTORY,
  ORIGIN,
  state,
  WalFixture,
} from "../../../src/storage/wal/test-support/fixture.ts";
import { LogBuilder } from "../../../src/storage/wal/test-support/log-builder.ts";
import { readFinalEntries } from "../../../src/readers/log/entries/final-entries.ts";
import type { LogEntry } from "../../../src/readers/log/entries/log-entry.ts";
import { sourceOf } from "../../../src/readers/log/log-source.ts";
import { readLog } from "../../../src/tools/history/test-support/read-log.ts";
import { walnut } from "../../support/binaries.ts";
import { TestServers } from "../../support/servers.ts";
import { run } from "../../support/tools.ts";

const VOTERS = [1n, 2n, 3n].map((id) => id << 60n);
const MEMBERS = {
  voters: VOTERS,
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};

/**
 * `3-5@2` are puts with the indexes 3 to 5 and term 2, `commit 4` is a hard state, and `snapshot
 * 9@2` the record of a snapshot.
 */
function logOf(records: string): WalFixture {
  const [fixture, log] = [new WalFixture(), new LogBuilder().begin()];
  for (const record of records.split(", ")) {
    const [first, second, term] = record.match(/\d+/g)!.map(Number) as [number, number, number];
    if (record.startsWith("commit")) log.state(state(3, first));
    else if (record.startsWith("snapshot")) log.snapshot(first, second, MEMBERS);
    else {
      const request = { header: { ID: 1n }, put: putRequest("key", `term ${term}`) };
      const data = InternalRaftRequest.encode(InternalRaftRequest.fromPartial(request)).finish();
      for (let index = first; index <= second; index++) log.entry(entry(index, data, term));
    }
  }
  log.onto(fixture.disk);
  return fixture;
}

async function replayed(log: WalFixture, after = ORIGIN): Promise<string> {
  const batches = readCommitted(log, WAL_DIRECTORY, { after, committedTo: 1003 });
  const entries: Entry[] = [];
  let next = await batches.next();
  for (; next.done !== true; next = await batches.next()) entries.push(...next.value);
  const runs = [2, 3]
    .map((term) => entries.filter((each) => each.term === term))
    .filter((each) => each.length > 0);
  const texts = runs.map((each) => `${each[0]!.index}-${each.at(-1)!.index}@${each[0]!.term}`);
  return [...texts, Object.values(next.value.end).join(" ")].join(", ");
}

/** The final entries of a member that has applied entry 1003. */
async function finalEntriesOf(log: WalFixture): Promise<LogEntry[]> {
  const found: LogEntry[] = [];
  const source = { ...sourceOf(WAL_DIRECTORY), committedTo: () => 1003 };
  const onEntries = (entries: readonly LogEntry[]): void => void found.push(...entries);
  await readFinalEntries(machineOf(log.disk), source, {}, { onEntries });
  return found;
}

/** etcd saves the record last if committed entries arrive with the snapshot. */
const ORDERS = [
  "snapshot 1000@3, commit 1000, 1001-1002@3, commit 1001",
  "snapshot 1000@3, 1001-1002@3, commit 1000",
  "1001-1002@3, commit 1001, snapshot 1000@3",
];

for (const ownLast of [700, 1000, 1100]) {
  for (const order of ORDERS) {
    test(`a leader's snapshot replaces the uncommitted entries up to ${ownLast}: ${order}`, async () => {
      const log = logOf(`1-${ownLast}@2, commit 2, ${order}, 1003-1003@3`);
      assert.equal(await replayed(log), "1-2@2, gap 3 1000");
      assert.equal(await replayed(log, { index: 500, term: 3 }), "gap 501 1000");
      assert.equal(await replayed(log, { index: 1000, term: 3 }), "1001-1003@3, end");
      const { ranges } = await readHistory(log, WAL_DIRECTORY);
      assert.deepEqual(
        ranges.filter(({ high }) => high > 2),
        [{ low: 1001, high: 1003 }],
      );
      assert.deepEqual(
        (await finalEntriesOf(log)).map(({ index }) => index),
        [1, 2, 1001, 1002, 1003],
      );
      assert.equal(
        (await readEffects(log, WAL_DIRECTORY, 1001, { wanted: "applied" })).applied.length,
        1,
      );
      assert.match(
        (await readLog(log, WAL_DIRECTORY)).notes[0]!,
        /^entries 3 to 1000 are not in this log: the member got their effects as a snapshot$/,
      );
      const { parts } = await readArchivedLog(log.disk, dirname(WAL_DIRECTORY), () => undefined);
      assert.deepEqual(
        parts.map(({ first, last }) => `${first}-${last}`),
        ["1-2", "1001-1003"],
      );
      const backup = new CommittedLog(log.disk, WAL_DIRECTORY, 3);
      assert.equal(await backup.read({ appliedIndex: 1003, term: 3 }, Infinity), "missing");
      await backup.close();
    });
  }
}

test("entries up to one of the snapshot's term are those of its leader, and stay", async () => {
  for (const order of ORDERS) {
    const log = logOf(`1-5@2, commit 2, 6-7@3, ${order}`);
    assert.equal(await replayed(log), "1-5@2, 6-7@3, gap 8 1000");
    assert.deepEqual((await readHistory(log, WAL_DIRECTORY)).ranges[0], { low: 1, high: 7 });
  }
});

test("the index of db commits no entry that a later record replaces", async () => {
  for (const crash of ["", "snapshot 1000@3, "]) {
    const log = logOf(`1-700@2, commit 2, ${crash}3-1003@3`);
    assert.equal(await replayed(log), "1-2@2, 3-1003@3, end");
    assert.equal((await finalEntriesOf(log))[2]!.term, 3);
  }
  assert.equal(await replayed(logOf("1-700@2, commit 2, snapshot 1000@3")), "1-2@2, end");
});

test("the index of a database that a leader has sent commits no entry", async () => {
  const reaches = async (name: string): Promise<boolean> => {
    const machine = machineOf(logOf("1-700@2, commit 2").disk);
    const point = {
      consistentIndex: 1000,
      term: 3,
      revision: 1000,
      storedRevision: 1000,
      compactRevision: 0,
    };
    const found = [{ ...point, name, path: name }];
    const options = { database: "/replayed.db", to: { index: 500 }, mayStartThere: true };
    const sources = { walDir: WAL_DIRECTORY, snapDir: undefined };
    const replaying = replayTo(machine.platform, sources, { found, unusable: [] }, options);
    return (await timePassesUntil(machine, replaying)).replayed !== undefined;
  };
  assert.deepEqual([await reaches("db"), await reaches("00000000000003e8.snap.db")], [true, false]);
});

test("a recovery applies the entries after the commit index, unless they may be replaced", async () => {
  const recovered = async (records: string): Promise<(number | undefined)[]> => {
    const machine = machineOf(logOf(records).disk);
    const options = { database: "/replayed.db", to: undefined, mayStartThere: true };
    const sources = { walDir: WAL_DIRECTORY, snapDir: undefined };
    const replaying = replayTo(machine.platform, sources, { found: [], unusable: [] }, options);
    const { replayed: result } = await timePassesUntil(machine, replaying);
    return [result?.index, result?.uncommitted?.count ?? 0];
  };
  assert.deepEqual(await recovered("1-5@2, commit 2"), [5, 3]);
  assert.deepEqual(await recovered("1-5@2, commit 2, 3-4@3"), [4, 2]);
  assert.deepEqual(await recovered("1-5@2, commit 2, snapshot 9@3"), [2, 0]);
  assert.deepEqual(await recovered("1-5@2, commit 2, 10-11@3"), [2, 0]);
});

test("damage in the snapshot's record commits none of the entries that it replaced", async () => {
  const log = logOf(`1-1100@2, commit 2, ${ORDERS[0]}, 1003-1003@3`);
  const path = `${WAL_DIRECTORY}/${(await log.names())[0]}`;
  const bytes = log.disk.readAll(path);
  for await (const record of scanWal(log, WAL_DIRECTORY)) {
    if (record.kind === "snapshot" && record.snapshot.index > 0) bytes[record.offset + 12]! ^= 1;
  }
  log.disk.writeAll(path, bytes);
  assert.match(await replayed(log), /^1-2@2, damaged /);
  assert.deepEqual((await salvageHistory(log, WAL_DIRECTORY)).history.ranges, [
    { low: 1, high: 2 },
    { low: 1001, high: 1003 },
  ]);
});

test("wal verify accepts a gap only if a snapshot covers it", async (t) => {
  const folder = join(TestServers.for(t).folder, "member", "wal");
  mkdirSync(folder, { recursive: true });
  const verify = async (records: string): Promise<string> => {
    const log = logOf(records);
    for (const name of await log.names()) {
      writeFileSync(join(folder, name), log.disk.readAll(`${WAL_DIRECTORY}/${name}`));
    }
    const { stdout, stderr } = await run(process.execPath, [
      ...walnut().command.slice(1),
      "wal",
      "verify",
      folder,
    ]);
    return stdout + stderr;
  };
  assert.match(await verify("1-5@2, 10-11@3, commit 10, snapshot 9@3"), /verdict +whole/);
  assert.match(
    await verify("1-5@2, 10-11@3, commit 10"),
    /WAL_SLICE_OUT_OF_RANGE.*entry 10 follows index 5/,
  );
});
