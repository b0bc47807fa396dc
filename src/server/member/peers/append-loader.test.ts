import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import type { Timer } from "../../../base/platform/clock.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import {
  EntryType,
  makeMessage,
  MessageType,
  type Entry,
  type Message,
} from "../../../base/proto/raft.ts";
import { FiledEntry } from "../../../storage/wal/filed-entry.ts";
import { AppendLoader } from "./append-loader.ts";

const entryOf = (index: number): Entry => ({
  type: EntryType.normal,
  term: 1,
  index,
  data: Uint8Array.of(index),
});

function appendOf(to: bigint, index: number, entries: readonly Entry[]): Message {
  return makeMessage({ type: MessageType.append, to, term: 1, index, entries });
}

/**
 * The loader reads from a segment in which each byte is its own offset. A read ends when the test
 * says so.
 */
function loaderFixture() {
  const sent: Message[] = [];
  const unreadable: number[][] = [];
  const reads: PromiseWithResolvers<void>[] = [];
  const read = async (into: Uint8Array, offset: number): Promise<number> => {
    const pending = Promise.withResolvers<void>();
    reads.push(pending);
    await pending.promise;
    into.set(into.map((_, position) => offset + position));
    return into.length;
  };
  const segment = { name: "0.wal", file: { read } as DiskFile };
  const timers = new Set<() => void>();
  const delaysMs: number[] = [];
  const after = (delayMs: number, run: () => void): Timer => {
    delaysMs.push(delayMs);
    timers.add(run);
    return { cancel: () => timers.delete(run) };
  };
  const loader = new AppendLoader({
    clock: { after },
    send: (messages) => sent.push(...messages),
    failureHandler: { fail: assert.ifError },
    onUnreadableEntries: (low, high) => unreadable.push([low, high]),
  });
  return {
    loader,
    sent,
    unreadable,
    reads,
    delaysMs,
    filedAppend: (index: number): Message =>
      appendOf(2n, index - 1, [new FiledEntry(entryOf(index), segment, index)]),
    timeOut: (): Promise<void> => {
      for (const run of timers) run();
      timers.clear();
      return settle();
    },
    endRead: (): Promise<void> => {
      reads.shift()!.resolve();
      return settle();
    },
  };
}

test("appends are read one at a time and keep their order; other messages do not wait", async () => {
  const { loader, sent, reads, filedAppend, endRead } = loaderFixture();
  const others = [
    makeMessage({ type: MessageType.heartbeat, to: 2n }),
    appendOf(3n, 2, [entryOf(3)]),
  ];
  loader.send([filedAppend(1), filedAppend(2), appendOf(2n, 2, [entryOf(3)]), ...others]);
  assert.deepEqual(sent.splice(0), others);
  assert.equal(reads.length, 1);

  await endRead();
  await endRead();
  assert.deepEqual(
    sent,
    [1, 2, 3].map((index) => appendOf(2n, index - 1, [entryOf(index)])),
  );
});

test("probes that raft repeats during a read do not pile up", async () => {
  const { loader, sent, reads, filedAppend, endRead } = loaderFixture();
  for (let count = 0; count < 100; count++) loader.send([filedAppend(1)]);
  while (reads.length > 0) await endRead();
  assert.equal(sent.length, 2);
});

test("a failed read is reported, and its append and the later ones are dropped", async () => {
  const { loader, sent, unreadable, reads, filedAppend, endRead } = loaderFixture();
  loader.send([filedAppend(1), filedAppend(2)]);
  reads.shift()!.reject(new Error("bad sector"));
  await settle();
  assert.deepEqual(unreadable, [[1, 2]]);
  assert.deepEqual(sent, []);

  loader.send([filedAppend(5)]);
  await endRead();
  assert.deepEqual(sent, [appendOf(2n, 4, [entryOf(5)])]);
});

test("a read that hangs is reported, holds up no later append, and sends nothing at its end", async () => {
  const { loader, sent, unreadable, filedAppend, timeOut, endRead } = loaderFixture();
  loader.send([filedAppend(1), filedAppend(2)]);
  await timeOut();
  assert.deepEqual(unreadable, [[1, 2]]);

  loader.send([appendOf(2n, 4, [entryOf(5)])]);
  await endRead();
  assert.deepEqual(sent, [appendOf(2n, 4, [entryOf(5)])]);
});

test("reads that hang take only two threads, and reading resumes when one of them ends", async () => {
  const { loader, sent, unreadable, reads, filedAppend, timeOut, endRead } = loaderFixture();
  for (let index = 1; index <= 5; index++) {
    loader.send([filedAppend(index)]);
    await timeOut();
  }
  assert.deepEqual([reads.length, unreadable.length], [2, 5]);

  await endRead();
  loader.send([filedAppend(6)]);
  while (reads.length > 0) await endRead();
  assert.deepEqual(sent, [appendOf(2n, 5, [entryOf(6)])]);
});

test("a disk that has proved to be only slow gets more time for its reads", async () => {
  const { loader, delaysMs, filedAppend, timeOut, endRead } = loaderFixture();
  loader.send([filedAppend(1)]);
  await timeOut();
  await endRead();
  loader.send([filedAppend(2)]);
  assert.deepEqual(delaysMs, [10_000, 60_000]);
});

test("nothing is sent or read after a stop", async () => {
  const { loader, sent, reads, filedAppend, endRead } = loaderFixture();
  loader.send([filedAppend(1), filedAppend(2)]);
  loader.stop();
  await endRead();
  assert.deepEqual([sent, reads], [[], []]);
});
