/** Maintenance beside a client that reads a large list slowly, under a memory limit. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { settle, SimDisk } from "../../../../sim/index.js";
import { AlarmRequest_AlarmAction, AlarmType } from "../../../base/proto/generated/etcdserverpb/maintenance.js";
import { OutgoingParts } from "../../../net/grpc/outgoing-parts.js";
import { machineOf, putRequest, rangeRequest, startMember, stopMember, timePassesUntil } from "../testing/fixture.js";

const KEYS = 16;
const VALUE_BYTES = 200_000;

/** Each key is overwritten after the list has begun, so that a compaction deletes all that the list needs. */
async function besideSlowReader(hasAlarm: boolean) {
  const running = await startMember(machineOf(new SimDisk()), { workBytes: 8 << 20, segmentBytes: 1 << 20 });
  const { member, clock } = running;
  const writeAll = async (bytes: number) => {
    for (let i = 0; i < KEYS; i++)
      await timePassesUntil(running, member.writes.put(putRequest(`k${i}`, "v".repeat(bytes))));
  };
  await writeAll(VALUE_BYTES);
  const list = rangeRequest("k", { rangeEnd: Uint8Array.of(0) });
  const { pairs } = await timePassesUntil(running, member.reads.readRange(list));
  await writeAll(1);
  const alarm = { action: AlarmRequest_AlarmAction.ACTIVATE, alarm: AlarmType.NOSPACE, memberID: member.memberId };
  if (hasAlarm) await timePassesUntil(running, member.maintenance.alarm(alarm));

  const ignore = (): void => undefined;
  const parts = new OutgoingParts(
    { size: pairs.bytes, parts: () => pairs.parts() },
    { onStalled: ignore, onEnded: ignore },
  );
  let readBytes = 0;
  const read = (bytes: number): void => {
    for (const goal = readBytes + bytes; readBytes < goal;) readBytes += (parts.next().value as Uint8Array).length;
  };
  /** The client reads one value in four seconds. */
  const readWhile = async (goesOn: (passedMs: number) => boolean) => {
    for (let passedMs = 0; goesOn(passedMs); passedMs += 50) {
      if (passedMs % 4000 === 0) read(VALUE_BYTES);
      assert.ok(readBytes < pairs.bytes / 2, "the work waits for the client");
      await settle();
      clock.advance(50);
    }
  };
  return {
    member,
    running,
    compact: (physical: boolean) =>
      member.writes.compact({ revision: member.maintenance.status().header!.revision, physical }),
    readFor: (ms: number) => readWhile((passedMs) => passedMs < ms),
    /** Fails if the work does not end before the list. */
    whileReading: async (work: Promise<unknown>) => {
      let hasEnded = false;
      const ended = work.finally(() => (hasEnded = true));
      await readWhile(() => !hasEnded);
      await ended;
    },
    disconnect: () => void parts.return(),
    readRest: () => {
      for (const part of parts) readBytes += part.length;
      assert.equal(readBytes, pairs.bytes);
    },
  };
}

for (const hasAlarm of [false, true]) {
  const state = hasAlarm ? "during NOSPACE" : "without an alarm";

  test(`${state}, a defragmentation does not wait for a slow reader, and leaves it the history that it needs`, async () => {
    const { member, running, compact, whileReading, readRest } = await besideSlowReader(hasAlarm);
    await whileReading(compact(false));
    await whileReading(member.maintenance.defragment());
    readRest();
    assert.ok(running.log.lines.some(({ message }) => message.includes("a large response still needs that history")));

    await timePassesUntil(running, member.maintenance.defragment());
    assert.ok(member.maintenance.status().dbSize < VALUE_BYTES, "the next defragmentation frees the history");
    await stopMember(running);
  });

  test(`${state}, a physical compaction does not cut a slow reader off`, async () => {
    const { running, compact, readFor, readRest } = await besideSlowReader(hasAlarm);
    const compacted = compact(true);
    await readFor(10_000);
    readRest();
    await timePassesUntil(running, compacted);
    await stopMember(running);
  });
}

test("a defragmentation frees the history of a list whose client has gone", async () => {
  const { member, running, compact, readFor, disconnect } = await besideSlowReader(true);
  await readFor(50);
  disconnect();
  await timePassesUntil(running, compact(false));
  await timePassesUntil(running, member.maintenance.defragment());
  assert.ok(member.maintenance.status().dbSize < VALUE_BYTES);
  await stopMember(running);
});
