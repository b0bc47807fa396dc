/** A follower catches up with entries that its leader has applied, and therefore reads from its WAL. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MessageType } from "../../src/base/proto/raft.ts";
import type { MemberOptions } from "../../src/server/member/options.ts";
import { READ_TIMEOUT_MS } from "../../src/server/member/peers/append-loader.ts";
import { contentOf, putRequest } from "../../src/server/member/test-support/fixture.ts";
import { LOG_READ_COUNT, type Machine } from "./machine.ts";
import { runSeed } from "./run-seed.ts";
import { loadedCluster, memberOf, outcomeOf } from "./test-support/loaded-cluster.ts";

const MISSED_PUTS = 30;
const READ_FAILED = "failed to read entries for a follower";
const SNAPSHOT_SENT = "sending database snapshot";

/** Starts three members, and writes several segments while one follower is cut off. */
async function clusterWithLaggard(options: Partial<MemberOptions> = {}) {
  const loaded = await loadedCluster(3, { segmentBytes: 32_768, ...options });
  const { leader, followers, network, until, now } = loaded;
  const [laggard, other] = followers as [Machine, Machine];
  const put = async (key: string): Promise<void> => {
    const outcome = outcomeOf(memberOf(leader).writes.put(putRequest(key, key.padEnd(5_000, "."))));
    await until(() => outcome.value !== "pending");
    assert.equal(outcome.value, "ok");
  };
  for (const { name } of [leader, other]) {
    network.cut(name, laggard.name);
    network.cut(laggard.name, name);
  }
  for (let number = 0; number < MISSED_PUTS; number++) await put(`missed-${number}`);

  const hasCaughtUp = (): boolean =>
    memberOf(laggard).observe().revision === memberOf(leader).observe().revision;
  return {
    ...loaded,
    put,
    hasCaughtUp,
    segments: (): string[] =>
      [...leader.disk.sizes().keys()].filter((path) => path.endsWith(".wal")).sort(),
    catchUp: async (): Promise<void> => {
      network.mendAll();
      const deadline = now() + 20_000;
      await until(() => hasCaughtUp() || now() > deadline);
      assert.deepEqual(await contentOf(memberOf(laggard)), await contentOf(memberOf(leader)));
    },
  };
}

test("while the reads for a follower hang, the leader sends heartbeats and commits writes", async () => {
  const { leader, network, now, pass, sent, term, logged, put, hasCaughtUp, catchUp } =
    await clusterWithLaggard();
  const termBefore = term();
  const heartbeatsBefore = sent(MessageType.heartbeat);
  leader.readsHangUntil = now() + 5_000;
  network.mendAll();
  await pass(4_000);
  await put("during-the-hang");
  assert.ok(!hasCaughtUp(), "the follower needs a read");
  assert.ok(sent(MessageType.heartbeat) - heartbeatsBefore >= 2 * 39);

  await catchUp();
  assert.equal(term(), termBefore);
  assert.equal(leader.blockingReads, 0);
  assert.equal(logged(SNAPSHOT_SENT), 0);
});

test("a read that never ends is given up, so that the quorum can do without a dead follower", async () => {
  const { leader, followers, network, now, pass, logged, put, hasCaughtUp } =
    await clusterWithLaggard();
  const dead = followers[1]!;
  network.mendAll();
  for (const { name } of [leader, followers[0]!]) {
    network.cut(name, dead.name);
    network.cut(dead.name, name);
  }
  // Only the reads that begin within the next two seconds hang.
  leader.readsHangUntil = now() + 3_600_000;
  await pass(2_000);
  leader.readsHangUntil = 0;
  assert.ok(!hasCaughtUp(), "the follower needs a read");

  await pass(READ_TIMEOUT_MS + 2_000);
  await put("after-the-hang");
  assert.equal(logged(READ_FAILED, leader), 1);
  assert.equal(logged(SNAPSHOT_SENT, leader), 1);
});

test("a purge spares the segments that a follower needs, until their entries are dropped", async () => {
  const options = { segmentsKept: 1, snapshotBytes: 20_000, catchUpEntries: 60 };
  const { leader, put, logged, segments, catchUp } = await clusterWithLaggard(options);
  const [oldest] = segments();
  assert.ok(logged("triggering snapshot", leader) >= 3);
  await catchUp();
  assert.equal(logged(SNAPSHOT_SENT), 0);

  for (let number = 0; number < 80; number++) await put("later");
  assert.ok(!segments().includes(oldest!));
});

test("a leader keeps segments for a follower only while its disk has space to spare", async () => {
  const options = { segmentsKept: 2, snapshotBytes: 20_000, catchUpEntries: 1_000 };
  const { leader, put, logged, segments, catchUp } = await clusterWithLaggard(options);
  let freeBytes = 1e9;
  Object.assign(leader.disk, { space: () => Promise.resolve({ freeBytes, canCreateFiles: true }) });
  const [oldest] = segments();
  for (let number = 0; number < 30; number++) await put("with-space");
  assert.equal(segments()[0], oldest);

  freeBytes = 50_000;
  for (let number = 0; number < 30; number++) await put("without-space");
  assert.ok(segments().length <= options.segmentsKept + 1, segments().join("\n"));
  await catchUp();
  assert.equal(logged(SNAPSHOT_SENT), 1);
});

for (const [limit, workBytes] of [
  ["without", undefined],
  ["with", 50_000],
] as const) {
  test(`${limit} a memory limit, a receiver that is few but large entries behind needs no second snapshot`, async () => {
    const options = { snapshotBytes: 20_000, keptEntryBytes: 20_000, workBytes };
    const { leader, followers, network, pass, put, logged, catchUp } =
      await clusterWithLaggard(options);
    await catchUp();
    assert.equal(logged(SNAPSHOT_SENT), 1);

    // After 30 seconds, the entries are no longer kept just because of the transfer.
    await pass(31_000);
    network.cut(leader.name, followers[0]!.name);
    for (let number = 0; number < 60; number++) await put("backlog");
    await catchUp();
    assert.equal(logged(SNAPSHOT_SENT), 1);
  });
}

test("the entries for the receiver of a snapshot stay only while the leader's disk has space to spare", async () => {
  const options = {
    segmentBytes: 32_768,
    segmentsKept: 2,
    snapshotBytes: 20_000,
    catchUpEntries: 5,
  };
  const { leader, followers, network, put, until, logged, segments, catchUp } =
    await clusterWithLaggard(options);
  let freeBytes = 50 * options.segmentBytes;
  Object.assign(leader.disk, { space: () => Promise.resolve({ freeBytes, canCreateFiles: true }) });
  network.mendAll();
  await until(() => logged(SNAPSHOT_SENT) > 0);
  network.cut(leader.name, followers[0]!.name);
  const newest = segments().at(-1)!;
  for (let number = 0; number < 60; number++) await put("with-space");
  assert.ok(segments().includes(newest));
  assert.equal(logged("may need another snapshot"), 0);

  freeBytes = options.segmentBytes;
  for (let number = 0; number < 20; number++) await put("without-space");
  assert.ok(segments().length <= options.segmentsKept + 1, segments().join("\n"));
  assert.ok(logged("may need another snapshot", leader) > 0);
  await catchUp();
});

for (const [place, snapshotCount] of [
  ["after", 10_000],
  ["before", 10],
] as const) {
  test(`a damaged entry ${place} the leader's last snapshot is not sent, and the follower gets a snapshot`, async () => {
    const { leader, term, logged, segments, catchUp } = await clusterWithLaggard({ snapshotCount });
    const termBefore = term();
    const file = leader.disk.file(segments()[1]!);
    file.flipBit(8 * Buffer.from(file.bytes()).indexOf("....."));

    await catchUp();
    assert.equal(logged(READ_FAILED, leader), 1);
    assert.equal(logged(SNAPSHOT_SENT, leader), 1);
    assert.equal(term(), termBefore);
  });
}

test("a leader stops while a read for a follower hangs", async () => {
  const { leader, network, now, pass, until, logged } = await clusterWithLaggard();
  leader.readsHangUntil = now() + 3_000;
  network.mendAll();
  await pass(1_000);
  leader.process!.stopping = true;
  const stop = outcomeOf(memberOf(leader).stop());
  await until(() => stop.value !== "pending");
  await pass(3_000);

  assert.equal(stop.value, "ok");
  assert.deepEqual(leader.disk.openHandles(), []);
  assert.equal(logged(READ_FAILED), 0);
});

test("the seeds of the simulation read applied entries from the log", async () => {
  let readCount = 0;
  for (let seed = 1; seed <= 5 && readCount === 0; seed++) {
    const { counts } = await runSeed(seed);
    readCount = counts[LOG_READ_COUNT] ?? 0;
  }
  assert.ok(readCount > 0);
});
