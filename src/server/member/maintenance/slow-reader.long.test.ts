/** Maintenance beside a client that reads a large list slowly, under a memory limit. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { settle } from "../../../../sim/clock.ts";
import { SimDisk } from "../../../../sim/disk.ts";
import {
  AlarmRequest_AlarmAction,
  AlarmType,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { MessageInParts, UnaryCall } from "../../../net/grpc/handler.ts";
import { OutgoingParts } from "../../../net/grpc/outgoing-parts.ts";
import {
  sendDeleteRange,
  sendRange,
  sendReadTxn,
  sendWriteTxn,
} from "../../api/services/kv-responses.ts";
import type { ServiceDependencies } from "../../api/request-handling.ts";
import {
  deleteRequest,
  machineOf,
  putRequest,
  rangeRequest,
  startMember,
  stopMember,
  timePassesUntil,
  txnRequest,
} from "../test-support/fixture.ts";

const KEYS = 40;
const VALUE_BYTES = 200_000;
const LIST = rangeRequest("k", { rangeEnd: Uint8Array.of(0x6c) });
const LIST_OPERATION = { request: { $case: "requestRange", value: LIST } } as const;

const DELETION = deleteRequest("k", { rangeEnd: LIST.rangeEnd, prevKv: true });

type Ask = (service: ServiceDependencies, call: UnaryCall) => unknown;

const oneList: Ask = ({ member }, call) => sendRange(member, call, LIST);
const twoLists: Ask = ({ member }, call) =>
  sendReadTxn(member, call, txnRequest({ success: [LIST_OPERATION, LIST_OPERATION] }));
const deletion: Ask = (service, call) =>
  sendDeleteRange(service, call, service.member.writes.deleteRange(DELETION));
const listAndDeletion: Ask = async (service, call) => {
  const success = [
    LIST_OPERATION,
    { request: { $case: "requestDeleteRange", value: { ...DELETION, prevKv: false } } } as const,
  ];
  sendWriteTxn(service, call, await service.member.writes.txn(txnRequest({ success })));
};

/**
 * A member with the keys of the list, as many other keys, and a client that has been sent nothing
 * of its response yet.
 */
async function besideSlowReader({
  hasAlarm = false,
  ask = oneList,
  replaced = "k",
  quotaBytes = 0,
} = {}) {
  const running = await startMember(machineOf(new SimDisk()), {
    workBytes: 8 << 20,
    segmentBytes: 1 << 20,
    quotaBytes,
  });
  const { member, clock } = running;
  const put = (key: string, bytes: number) =>
    timePassesUntil(running, member.writes.put(putRequest(key, "v".repeat(bytes))));
  const putAll = async (prefix: string, bytes: number) => {
    for (let i = 0; i < KEYS; i++) await put(`${prefix}${10 + i}`, bytes);
  };
  for (const prefix of new Set(["k", replaced])) await putAll(prefix, VALUE_BYTES);
  const answered = new Promise<MessageInParts>((answerInParts, fail) => {
    const call = { peer: "10.0.0.1:1", metadata: () => undefined, answerInParts, fail };
    ask({ member, clock } as unknown as ServiceDependencies, call as unknown as UnaryCall);
  });
  const message = await timePassesUntil(running, answered);
  await putAll(replaced, 1);
  const alarm = {
    action: AlarmRequest_AlarmAction.ACTIVATE,
    alarm: AlarmType.NOSPACE,
    memberID: member.memberId,
  };
  if (hasAlarm) await timePassesUntil(running, member.maintenance.alarm(alarm));

  const parts = new OutgoingParts(message, {
    onStalled: () => assert.fail("stalled"),
    onEnded: () => message.room?.release(),
  });
  let readBytes = 0;
  const read = (bytes: number): void => {
    for (const goal = readBytes + bytes; readBytes < goal;) {
      readBytes += (parts.next().value as Uint8Array).length;
    }
  };
  /** The client reads one value in four seconds. */
  const readWhile = async (goesOn: (passedMs: number) => boolean) => {
    for (let passedMs = 0; goesOn(passedMs); passedMs += 50) {
      if (passedMs % 4000 === 0) read(VALUE_BYTES);
      assert.ok(readBytes < 0.75 * message.size, "the work waits for the client");
      await settle();
      clock.advance(50);
    }
  };
  const compact = (physical: boolean) =>
    member.writes.compact({ revision: member.maintenance.status().header!.revision, physical });
  return {
    member,
    running,
    put,
    compact,
    valuesInFile: () => Math.floor(member.maintenance.status().dbSize / VALUE_BYTES),
    pauseFor: async (ms: number) => {
      for (let passedMs = 0; passedMs < ms; passedMs += 50) {
        await settle();
        clock.advance(50);
      }
    },
    readFor: (ms: number) => readWhile((passedMs) => passedMs < ms),
    /** Fails if the work does not end before the list. */
    whileReading: async (work: Promise<unknown>) => {
      let hasEnded = false;
      const ended = work.finally(() => {
        hasEnded = true;
      });
      await readWhile(() => !hasEnded);
      await ended;
    },
    /** The time that a physical compaction takes, on the simulated clock. */
    compactionMs: async () => {
      const began = clock.now();
      await timePassesUntil(running, compact(true));
      return clock.now() - began;
    },
    disconnect: () => void parts.return(),
    readRest: () => {
      for (const part of parts) readBytes += part.length;
      assert.equal(readBytes, message.size);
    },
  };
}

for (const hasAlarm of [false, true]) {
  const state = hasAlarm ? "during NOSPACE" : "without an alarm";

  test(`${state}, a defragmentation frees the history beside a slow list, which arrives whole`, async () => {
    const { member, running, compact, whileReading, readRest, valuesInFile } =
      await besideSlowReader({
        hasAlarm,
        replaced: "other",
      });
    await whileReading(compact(false));
    await whileReading(member.maintenance.defragment());
    assert.ok(valuesInFile() < 1.2 * KEYS);
    readRest();
    await stopMember(running);
  });

  test(`${state}, a physical compaction does not cut a slow reader off`, async () => {
    const { running, compact, readFor, readRest } = await besideSlowReader({ hasAlarm });
    const compacted = compact(true);
    await readFor(10_000);
    readRest();
    await timePassesUntil(running, compacted);
    await stopMember(running);
  });
}

test("a person's defragmentation frees the history that a slow list still needs, and that list fails", async () => {
  const { member, running, compact, whileReading, readRest, valuesInFile } = await besideSlowReader(
    { hasAlarm: true },
  );
  await whileReading(compact(false));
  await whileReading(member.maintenance.defragment());
  assert.equal(valuesInFile(), 0);
  assert.throws(readRest, { code: "MVCC_COMPACTED" });
  await stopMember(running);
});

for (const [write, ask] of [
  ["a deletion", deletion],
  ["a writing transaction", listAndDeletion],
] as const) {
  test(`the response of ${write} outlasts a defragmentation, a pause of its client, and a compaction's minute`, async () => {
    const { member, running, compact, whileReading, pauseFor, readFor, readRest, valuesInFile } =
      await besideSlowReader({ ask });
    await whileReading(compact(false));
    const defragmented = member.maintenance.defragment();
    await pauseFor(20_000);
    await readFor(60_000);
    readRest();
    await timePassesUntil(running, defragmented);
    assert.equal(valuesInFile(), 0);
    await stopMember(running);
  });
}

test("a nearly full database waits a minute for the response of a write, and then frees the history", async () => {
  const quotaBytes = 1.25 * KEYS * VALUE_BYTES;
  const { member, running, compact, whileReading, readRest, valuesInFile } = await besideSlowReader(
    {
      ask: deletion,
      quotaBytes,
    },
  );
  const began = running.clock.now();
  await whileReading(compact(false));
  await whileReading(member.maintenance.defragment());
  assert.ok(running.clock.now() - began >= 60_000);
  assert.equal(valuesInFile(), 0);
  assert.throws(readRest, { code: "MVCC_COMPACTED" });
  await stopMember(running);
});

test("a nearly full database does not wait for a client that has stopped reading the response of its write", async () => {
  const quotaBytes = 1.25 * KEYS * VALUE_BYTES;
  const { running, pauseFor, compactionMs } = await besideSlowReader({ ask: deletion, quotaBytes });
  await pauseFor(5_000);
  assert.ok((await compactionMs()) < 2_000);
  await stopMember(running);
});

test("a client that never reads the response of its write delays a compaction only for a minute", async () => {
  const { running, pauseFor, compactionMs } = await besideSlowReader({ ask: deletion });
  await pauseFor(60_000);
  assert.ok((await compactionMs()) < 2_000);
  await stopMember(running);
});

test("an automatic defragmentation waits for a slow list, and then frees its history", async () => {
  const { member, running, compact, whileReading, readFor, readRest, valuesInFile } =
    await besideSlowReader();
  await whileReading(compact(false));
  const defragmented = member.maintenance.defragment({ isAutomatic: true });
  await readFor(10_000);
  readRest();
  await timePassesUntil(running, defragmented);
  assert.equal(valuesInFile(), 0);
  await stopMember(running);
});

for (const isForced of [false, true]) {
  const first = isForced ? "a defragmentation" : "its minute";

  test(`after the first compaction has stopped waiting because of ${first}, a second one does not wait again`, async () => {
    const { member, running, put, compact, whileReading, readFor, compactionMs, readRest } =
      await besideSlowReader({
        replaced: "other",
      });
    await whileReading(compact(!isForced));
    if (isForced) await whileReading(member.maintenance.defragment());
    await put("other", 1);
    await readFor(50);
    assert.ok(
      (await compactionMs()) < 2_000,
      "the history would grow for as long as the client reads",
    );
    readRest();
    await stopMember(running);
  });
}

test("frequent compactions do not queue up behind a slow list, which arrives whole", async () => {
  const { running, put, compact, whileReading, readRest } = await besideSlowReader({
    replaced: "other",
  });
  const compactions = [];
  for (let i = 0; i < 6; i++) {
    await put("other", 1);
    compactions.push(compact(true));
  }
  await whileReading(Promise.all(compactions));
  readRest();
  await stopMember(running);
});

for (const [when, ask, readMs] of [
  ["before the first byte of a list", oneList, 0],
  ["during a list", oneList, 50],
  ["during the first of a transaction's two lists", twoLists, 50],
  ["before the first byte of a deletion's response", deletion, 0],
  ["during the response of a writing transaction", listAndDeletion, 50],
] as const) {
  test(`a client that leaves ${when} delays no compaction`, async () => {
    const { running, readFor, disconnect, compactionMs } = await besideSlowReader({ ask });
    await readFor(readMs);
    disconnect();
    assert.ok(
      (await compactionMs()) < 2_000,
      "the compaction has waited as for a client that pauses",
    );
    await stopMember(running);
  });
}
