import assert from "node:assert/strict";
import { test } from "node:test";
import { settle } from "../../../../sim/clock.ts";
import { SimDisk } from "../../../../sim/disk.ts";
import { recordingLog } from "../../../../sim/log.ts";
import { SEGMENT_BYTES, SEGMENTS_KEPT } from "../../../base/limits.ts";
import { listSegments } from "../../../storage/wal/segment-files.ts";
import {
  DATA_DIR,
  machineOf,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
} from "../test-support/fixture.ts";
import { Purger } from "./purger.ts";
import { maybeFirstAffordableIndex, segmentsKeptForBackup } from "./segment-reserve.ts";

test("by default, 128 MB of large values cause a snapshot", async () => {
  const running = await startMember(machineOf(new SimDisk()), {
    snapshotCount: undefined,
    segmentBytes: SEGMENT_BYTES,
  });
  const snapshotCount = (): number =>
    running.log.lines.filter(({ message }) => message === "triggering snapshot").length;
  const put = {
    request: { $case: "requestPut", value: putRequest("key", "x".repeat(1e6)) },
  } as const;
  // The failure branch never runs, so the log gets the value and `db` does not.
  const request = { compare: [], success: [], failure: [put] };

  for (let n = 0; n < 127; n++) await timePassesUntil(running, running.member.writes.txn(request));
  assert.equal(snapshotCount(), 0);
  for (let n = 0; n < 2; n++) await timePassesUntil(running, running.member.writes.txn(request));
  assert.equal(snapshotCount(), 1);
  await stopMember(running);
});

test("segments are purged as they are written, without waiting for the timer", async () => {
  const options = { snapshotCount: undefined, segmentBytes: 16_384, snapshotBytes: 2 * 16_384 };
  const running = await startMember(machineOf(new SimDisk()), options);
  for (let n = 0; n < 200; n++) {
    await timePassesUntil(running, running.member.writes.put(putRequest("key", "x".repeat(2_000))));
    const segments = await listSegments(running.disk, `${DATA_DIR}/member/wal`);
    assert.ok(segments.length <= SEGMENTS_KEPT + 2, `${segments.length} segments after ${n} puts`);
  }
  await stopMember(running);
});

test("a purge that writes have caused does not pause after slow removals", async () => {
  const oldSegments = ["a", "b", "c"];
  const wal = {
    purge(_keep: number, endsAtPause?: () => boolean): Promise<string[]> {
      assert.equal(endsAtPause?.(), true);
      return Promise.resolve(oldSegments.splice(0, 1));
    },
  };
  const snapshots = { purge: () => Promise.resolve([]) };
  const purger = new Purger(
    { snapshotsKept: 5, segmentsKept: 5, intervalBytes: 100 },
    {
      wal,
      snapshots,
      outcomeWriter: { purge: () => undefined },
      log: recordingLog(),
      preparePurge: () => Promise.resolve(5),
    },
  );

  purger.onApplied(101);
  await settle();
  assert.deepEqual(oldSegments, []);
});

test("a member with a backup keeps more segments, but only while its disk has space to spare", async () => {
  const segmentBytes = 16_384;
  const options = {
    snapshotCount: undefined,
    segmentBytes,
    snapshotBytes: 2 * segmentBytes,
    hasBackup: true,
  };
  let freeBytes = 1_000 * segmentBytes;
  let measure = () => Promise.resolve({ freeBytes, canCreateFiles: true });
  const disk = Object.assign(new SimDisk(), { space: () => measure() });
  const running = await startMember(machineOf(disk), options);
  const segmentsAfterPuts = async (count: number): ReturnType<typeof listSegments> => {
    for (let n = 0; n < count; n++) {
      await timePassesUntil(
        running,
        running.member.writes.put(putRequest("key", "x".repeat(2_000))),
      );
    }
    return listSegments(disk, `${DATA_DIR}/member/wal`);
  };

  assert.equal((await segmentsAfterPuts(120))[0]!.sequence, 0);
  freeBytes = 3 * segmentBytes;
  assert.ok((await segmentsAfterPuts(20)).length <= SEGMENTS_KEPT + 2);
  measure = () => Promise.reject(new Error("statfs has failed"));
  assert.ok((await segmentsAfterPuts(60)).length <= SEGMENTS_KEPT + 2);
  await stopMember(running);
});

test("segments are purged although the disk never tells its free space", async (t) => {
  const segmentBytes = 16_384;
  const space = t.mock.fn(() => new Promise<never>(() => undefined));
  const disk = Object.assign(new SimDisk(), { space });
  const options = { snapshotCount: undefined, segmentBytes, snapshotBytes: 2 * segmentBytes };
  const running = await startMember(machineOf(disk), options);
  const putMany = async (): Promise<void> => {
    for (let n = 0; n < 100; n++) {
      await timePassesUntil(
        running,
        running.member.writes.put(putRequest("key", "x".repeat(2_000))),
      );
    }
  };

  await putMany();
  const { clock } = running.platform;
  await timePassesUntil(
    running,
    new Promise<void>((resolve) => void clock.after(2_000, resolve, "process")),
  );
  await putMany();
  assert.ok((await listSegments(disk, `${DATA_DIR}/member/wal`)).length <= SEGMENTS_KEPT + 2);
  assert.equal(space.mock.callCount(), 1);
  await stopMember(running);
});

test("a backup keeps its segments while the disk is slow to tell its free space, but not for ever", async () => {
  const segmentBytes = 16_384;
  const disk = Object.assign(new SimDisk(), { space: () => new Promise<never>(() => undefined) });
  const options = {
    snapshotCount: undefined,
    segmentBytes,
    snapshotBytes: 2 * segmentBytes,
    hasBackup: true,
  };
  const running = await startMember(machineOf(disk), options);
  for (let n = 0; n < 100; n++) {
    await timePassesUntil(running, running.member.writes.put(putRequest("key", "x".repeat(2_000))));
  }
  const { clock } = running.platform;
  const segmentsAfter = async (ms: number): ReturnType<typeof listSegments> => {
    await timePassesUntil(
      running,
      new Promise<void>((resolve) => void clock.after(ms, resolve, "process")),
    );
    return listSegments(disk, `${DATA_DIR}/member/wal`);
  };

  assert.equal((await segmentsAfter(10_000))[0]!.sequence, 0);
  await segmentsAfter(30_000);
  assert.ok((await segmentsAfter(30_000)).length <= SEGMENTS_KEPT + 2);
  await stopMember(running);
});

test("a backup does not keep the segments before the last snapshot interval", () => {
  const segments = Array.from({ length: 20 }, (_, sequence) => ({ index: 100 * sequence }));
  const facts = {
    segments,
    freeBytes: 1e12,
    segmentBytes: SEGMENT_BYTES,
    segmentsKept: SEGMENTS_KEPT,
  };
  assert.equal(segmentsKeptForBackup(facts, 1_050), 10);
  assert.equal(segmentsKeptForBackup(facts, 1_850), SEGMENTS_KEPT);
});

test("the segments for other members take a third of the spare space", () => {
  /** Of 25 segments, 20 are beyond `--max-wals`. The free space is given in segments. */
  const deletedCount = (freeSize: number): number | undefined => {
    const segments = Array.from({ length: 25 }, (_, index) => ({ index }));
    const facts = { segments, freeBytes: freeSize, segmentBytes: 1, segmentsKept: 5 };
    return maybeFirstAffordableIndex(facts);
  };
  assert.equal(deletedCount(Infinity), undefined);
  assert.equal(deletedCount(44), undefined);
  assert.equal(deletedCount(29), 5);
  assert.equal(deletedCount(2), 14);
});
