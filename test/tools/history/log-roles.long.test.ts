/**
 * The table of `wal verify` for random directories of Walnut, against a real start and purge on a
 * simulated disk.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { settle } from "../../../sim/clock.ts";
import { SimDisk } from "../../../sim/disk.ts";
import { EMPTY_BYTES } from "../../../src/base/binary/bytes.ts";
import { PURGE_INTERVAL_MS } from "../../../src/base/limits.ts";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { reportLines, type LogReport } from "../../../src/tools/wal/verify-report.ts";
import {
  DATA_DIR,
  machineOf,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  tinyOptions,
} from "../../../src/server/member/test-support/fixture.ts";
import { DB, SNAP, WAL } from "../../../src/server/member/test-support/versioned-directory.ts";
import { layoutOf } from "../../../src/storage/data-directory/layout.ts";
import { readHistory, readHistoryBySegment } from "../../../src/storage/wal/history.ts";
import { openWal } from "../../../src/storage/wal/exports.ts";
import { listLogFiles, listSnapshotFiles } from "../../../src/tools/doctor/directory/file-roles.ts";
import { judgeLog, readDatabaseBeside } from "../../../src/tools/doctor/directory/log-verdict.ts";
import {
  directoryCount,
  namesWith,
  segmentsByIndex,
  segmentsWith,
} from "../../support/log-roles.ts";
import { chooseSeed } from "../../support/random.ts";

const { segmentBytes } = tinyOptions;

const fileNames = async (disk: SimDisk, folder: string, suffix: string): Promise<string[]> =>
  (await disk.list(folder)).map(({ name }) => name).filter((name) => name.endsWith(suffix));

async function reportOf(disk: SimDisk, segmentsKept: number): Promise<LogReport> {
  const { platform } = machineOf(disk);
  const layout = layoutOf(DATA_DIR);
  const { history: log, summaries } = await readHistoryBySegment(platform, WAL, { segmentBytes });
  const verdict = await judgeLog(platform, layout, log, await readDatabaseBeside(platform, layout));
  const facts = { log, summaries, verdict, start: verdict.start, isRunning: false, segmentsKept };
  const files = await listLogFiles(disk, layout, facts);
  return {
    ...facts,
    walDir: WAL,
    files,
    snapshotFiles: await listSnapshotFiles(disk, layout, facts),
  };
}

/**
 * Leaves what a deposed leader leaves: entries that fill whole segments, of which the next leader
 * keeps only some.
 */
async function overwriteEntries(disk: SimDisk, random: SeededRandom): Promise<void> {
  const machine = machineOf(disk);
  const { snapshots, lastIndex, hardState } = await readHistory(machine.platform, WAL, {
    segmentBytes,
  });
  const { writer } = await openWal(machine.platform, WAL, snapshots.at(-1), { segmentBytes });
  const save = (term: number, first: number, count: number): Promise<void> => {
    const entries = Array.from({ length: count }, (_, i) => ({
      type: 0 as const,
      term,
      index: first + i,
      data: EMPTY_BYTES,
    }));
    return timePassesUntil(machine, writer.save({ ...hardState, term }, entries));
  };
  for (let batch = 0; batch < 4; batch++) {
    await save(hardState.term + 1, lastIndex + 1 + 100 * batch, 100);
  }
  await save(hardState.term + 2, lastIndex + 1 + random.below(200), 3);
  await timePassesUntil(machine, writer.close());
}

/** A member that was stopped or lost its power, and whose files may have had a mishap since. */
async function randomDirectory(random: SeededRandom): Promise<SimDisk> {
  const running = await startMember(machineOf(new SimDisk()), {
    snapshotCount: random.between(5, 60),
    segmentsKept: 0,
  });
  for (let puts = random.between(5, 120); puts > 0; puts--) {
    const put = putRequest(
      `key ${random.below(10)}`,
      "v".repeat(random.below(2) === 0 ? 20 : random.below(3000)),
    );
    await timePassesUntil(running, running.member.writes.put(put));
  }
  const crashed =
    random.below(2) === 0 ? running.disk.copy().crash({ mode: "any", random }) : undefined;
  await stopMember(running);
  const disk = crashed ?? running.disk;
  if (random.below(3) === 0) await overwriteEntries(disk, random);
  const newestSnapshot = (await fileNames(disk, SNAP, ".snap")).at(-1);
  const mishap = random.below(6);
  if (mishap === 0) await disk.removeFile(DB);
  if (mishap === 1 && newestSnapshot !== undefined) {
    await disk.removeFile(`${SNAP}/${newestSnapshot}`);
  }
  if (mishap === 2 && newestSnapshot !== undefined) {
    disk.writeAll(`${SNAP}/${newestSnapshot}`, Uint8Array.of(1));
  }
  return disk;
}

test("the table names the snapshot and the segments that a start uses, and those that the purge removes", async (t) => {
  const seed = chooseSeed(process.env["WALNUT_SEED"]);
  t.diagnostic(`WALNUT_SEED=${seed}`);
  const seen = new Map<string, number>();
  for (let round = 0; round < directoryCount(12); round++) {
    const where = `WALNUT_SEED=${seed}, directory ${round}`;
    const random = new SeededRandom(seed).stream(String(round));
    const disk = await randomDirectory(random);
    const segmentsKept = random.below(7);
    const { files, snapshotFiles } = await reportOf(disk, segmentsKept);
    for (const { role } of files) seen.set(role, (seen.get(role) ?? 0) + 1);
    const before = await fileNames(disk, WAL, ".wal");
    const byIndex = await segmentsByIndex(machineOf(disk).platform, WAL);

    const running = await startMember(machineOf(disk), { snapshotCount: 1_000_000, segmentsKept });
    const fieldsOf = (text: string) =>
      running.log.lines.find(({ message }) => message === text)?.fields ?? {};
    const { "first-index": first, "last-index": last } = fieldsOf("replaying WAL entries");
    assert.deepEqual(
      namesWith(files, "replayed"),
      segmentsWith(byIndex, Number(first), Number(last)),
      where,
    );
    assert.equal(
      namesWith(files, "replayed", "opened")[0],
      fieldsOf("opened the WAL")["first-segment"],
      where,
    );
    assert.equal(
      namesWith(snapshotFiles, "used")[0],
      fieldsOf("opened the WAL")["snapshot-file"],
      where,
    );

    running.clock.advance(PURGE_INTERVAL_MS);
    await settle();
    await stopMember(running); // waits for the purge
    const after = await fileNames(disk, WAL, ".wal");
    const purgeable = namesWith(files, "purgeable");
    const removed = before.filter((name) => !after.includes(name));
    // The start's own entries can begin a segment, which pushes one more out of those that
    // `--max-wals` keeps.
    const begun = after.filter((name) => !before.includes(name));
    assert.deepEqual(removed.slice(0, purgeable.length), purgeable, where);
    assert.ok(
      removed.length <= purgeable.length + begun.length,
      `${where}: ${removed.join()} were removed`,
    );
  }
  t.diagnostic([...seen].join("; "));
});

test("a long table shows its ends and counts the rest, and each other file is explained", async () => {
  const running = await startMember(machineOf(new SimDisk()), { segmentsKept: 0 });
  for (let i = 0; i < 22; i++) {
    await timePassesUntil(running, running.member.writes.put(putRequest("k", "v".repeat(4096))));
  }
  await stopMember(running);
  const [oldest] = await fileNames(running.disk, WAL, ".wal");
  for (const name of ["0.tmp", `${oldest}.broken`]) {
    running.disk.writeAll(`${WAL}/${name}`, new Uint8Array(4096));
  }
  const report = await reportOf(running.disk, 10);
  const text = reportLines(report, false).join("\n");
  assert.match(
    text,
    /\n {2}\.\.\. 13 more files \(8 purgeable, 3 kept, 1 opened, 1 replayed\); --all shows them\n/,
  );
  assert.match(text, /\.wal\.broken .* copy from before a repair/);
  assert.match(text, /\n {2}0\.tmp .* 0 B +4\.1 kB +reserved: becomes the next segment\n/);
  assert.match(text, /\.snap +21 +2 +used: a start loads it\n/);
  assert.match(
    text,
    /after the snapshot at entry 21\n +replays entries 22 to 26 from 5 segments\nverdict +whole$/,
  );
  const all = reportLines(report, true);
  assert.equal(all.filter((line) => line.includes(".wal ")).length, 23);
  assert.match(
    all.join("\n"),
    /\nsnapshots +\d+ records in the log; the one at index 0 only marks the beginning/,
  );
  assert.match(all.join("\n"), /opened: a start begins to read here, at the snapshot's entry 21,/);
  assert.equal(all.filter((line) => line.endsWith("--max-wals=10 keeps the newest 10")).length, 3);
});

test("a log that exceeds --max-wals for want of a snapshot says when the next one is due", async () => {
  const running = await startMember(machineOf(new SimDisk()), { snapshotCount: 1_000 });
  for (let i = 0; i < 8; i++) {
    await timePassesUntil(running, running.member.writes.put(putRequest("k", "v".repeat(4096))));
  }
  await stopMember(running);
  const textWith = async (segmentsKept: number): Promise<string> =>
    reportLines(await reportOf(running.disk, segmentsKept), false).join("\n");
  assert.match(
    await textWith(5),
    /purge +waits for a snapshot: .*\n.* due at entry 100?001\n.* once 128 MB of entries/,
  );
  assert.doesNotMatch(await textWith(20), /waits for a snapshot/);
});
