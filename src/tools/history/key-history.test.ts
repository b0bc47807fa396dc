import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../sim/disk.ts";
import { textFromUtf8 } from "../../base/binary/text.ts";
import {
  bytesOf,
  DATA_DIR,
  deleteRequest,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  machineOf,
} from "../../server/member/test-support/fixture.ts";
import { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { op, txnRequest } from "../../storage/mvcc/test-support/requests.ts";
import { entry as entryOf, state, WAL_DIRECTORY } from "../../storage/wal/test-support/fixture.ts";
import { LogBuilder } from "../../storage/wal/test-support/log-builder.ts";
import { NO_STORED_VERSIONS } from "./join-versions.ts";
import { historyLines } from "./history-lines.ts";
import { readKeyHistory } from "./key-history.ts";
import { type KeyVersion, storedDeletion } from "./key-version.ts";
import { sourceOf } from "../../readers/log/log-source.ts";
import { UTC } from "../../readers/log/test-support/utc.ts";
import { describeChanges } from "./value-changes.ts";

const WAL = `${DATA_DIR}/member/wal`;

test("when the member has deleted old segments, versions since then have their requests, and older ones have none", async () => {
  const machine = machineOf(new SimDisk());
  const running = await startMember(machine);
  const expected: (string | undefined)[] = [];
  for (let i = 0; i < 70; i++) {
    const value = i % 7 === 6 ? undefined : `${i % 3}`.repeat(100); // only a few different values
    await timePassesUntil<unknown>(
      machine,
      value === undefined
        ? running.member.writes.deleteRange(deleteRequest("k"))
        : running.member.writes.put(putRequest("k", value)),
    );
    await timePassesUntil(
      machine,
      running.member.writes.put(putRequest(`other ${i}`, "x".repeat(100))),
    );
    expected.push(value);
  }
  machine.clock.advance(31_000); // old segments are deleted every 30 seconds
  await stopMember(running);

  const d = { ...machine, timesOf: () => Promise.resolve(undefined) };
  const { versions, notes } = await readKeyHistory(d, WAL, bytesOf("k"), {
    onProgress: () => undefined,
    scratch: "/data/scratch",
  });
  const valueOf = ({ value }: KeyVersion): string | undefined =>
    value === undefined ? undefined : textFromUtf8(value);
  assert.deepEqual(versions.map(valueOf), expected);
  // If the log begins with a delete, an older one can have deleted the key already.
  assert.match(notes[0] ?? "", /^The log begins at entry \d+: older requests are not known\.$/);
  const known = versions.flatMap(({ entry }, i) =>
    entry === undefined ? [] : [{ i, index: entry.index }],
  );
  assert.ok(known.length > 5 && known.length < 65, `${known.length} versions have a request`);
  assert.deepEqual(
    known.map(({ i }) => i),
    Array.from({ length: known.length }, (_, i) => 70 - known.length + i),
    "those of the newest versions, without a gap",
  );
  const [first] = known;
  for (const { i, index } of known) {
    assert.equal(index - first!.index, 2 * (i - first!.i), `entry of version ${i}`);
  }
});

test("the newest version has its request, although only a locked db shows that it is committed", async () => {
  const put = putRequest("k", "v");
  const data = InternalRaftRequest.encode(InternalRaftRequest.create({ put })).finish();
  const disk = new SimDisk();
  new LogBuilder().begin().entry(entryOf(1, data)).onto(disk);
  const version = { ...storedDeletion(2), deleted: false, version: 1, value: put.value };
  const stored = { ...NO_STORED_VERSIONS, versions: [version], consistentIndex: 1 };

  const machine = machineOf(disk);
  const d = { ...machine, timesOf: () => Promise.resolve(undefined) };
  const options = { stored, scratch: "/scratch", onProgress: () => undefined };
  const { versions } = await readKeyHistory(d, WAL_DIRECTORY, put.key, options);
  assert.deepEqual(
    versions.map((each) => each.entry?.index),
    [1],
  );
});

test("a note says why outcomes could not be worked out", async () => {
  const put = putRequest("k", "v");
  const data = InternalRaftRequest.encode(InternalRaftRequest.create({ put })).finish();
  const disk = new SimDisk();
  new LogBuilder().begin().entry(entryOf(1, data)).state(state(1, 1)).onto(disk);
  disk.writeAll("/base.db", bytesOf("no database"));

  const d = { ...machineOf(disk), timesOf: () => Promise.resolve(undefined) };
  const source = { ...sourceOf(WAL_DIRECTORY), base: "/base.db" };
  const options = { scratch: "/scratch", onProgress: () => undefined };
  const { notes } = await readKeyHistory(d, source, put.key, options);
  assert.match(notes.join("\n"), /outcomes of some requests are not known: .*base\.db/);
});

test("the changes between two values are shown by path, by line or in bytes", () => {
  const changes = (before: string, after: string): string[] =>
    describeChanges(bytesOf(before), bytesOf(after));
  assert.deepEqual(changes('{"a":{"b":[1,2]},"c":1}', '{"a":{"b":[1,3]},"d":"x"}'), [
    "a.b[1]: 2 → 3",
    "c: 1 removed",
    'd: "x" added',
  ]);
  assert.deepEqual(changes("a\nb\nc\n", "a\nB\nc\n"), ["- b", "+ B"]);
  assert.deepEqual(changes("1", "2"), []);
  assert.deepEqual(changes("1", "1"), ["the same value"]);
  for (const [old, now] of [
    ["12345678901234567890", "12345678901234567891"],
    ["0.10000000000000001", "0.10000000000000002"],
    ["1.1", "1.10"],
    ["1e400", "null"],
    ["-0", "0"],
  ]) {
    assert.deepEqual(changes(`{"n":${old}}`, `{"n":${now}}`), [`n: ${old} → ${now}`]);
  }
  assert.deepEqual(describeChanges(Uint8Array.of(0, 1), Uint8Array.of(0, 2, 3)), [
    "2 bytes became 3; they differ from byte 1 on",
  ]);
});

test("of a large transaction, the history of a key shows the operation on that key, and counts the others", () => {
  const txn = txnRequest({ success: Array.from({ length: 128 }, (_, i) => op.put(`f${i}`, "on")) });
  const request = { ...InternalRaftRequest.decode(new Uint8Array(0)), txn };
  const time = { after: 0, before: Infinity };
  const entry = {
    index: 9,
    time,
    member: { shortId: 1, id: "1", name: "m1" },
    user: "",
    isExpiry: false,
    request,
  };
  const version = {
    revision: 2,
    version: 1,
    deleted: false,
    value: bytesOf("on"),
    lease: 0n,
    entry,
    isCertain: true,
  };
  const lines = [
    ...historyLines([version], UTC, { json: false, showSecrets: false, key: bytesOf("f77") }),
  ];
  assert.equal(
    lines[2],
    '  request   through m1, entry 9: txn if true then [put "f77" "on"; 127 on other keys] else []',
  );
});

test("a key that a lease has taken with it is shown as expired, without a user", () => {
  const request = InternalRaftRequest.create({ leaseRevoke: { ID: 255n } });
  const time = { after: 0, before: Infinity };
  const entry = { index: 9, time, member: undefined, user: "", isExpiry: true, request };
  const linesOf = (json: boolean): string[] => [
    ...historyLines([{ ...storedDeletion(2), entry }], UTC, { json, showSecrets: false }),
  ];
  assert.match(linesOf(false)[2]!, /^ {2}request {3}through -, entry 9: lease 0*ff has expired$/);
  assert.match(linesOf(true)[0]!, /"expired":true/);
});

test("keys and values cannot disturb the terminal", () => {
  const value = bytesOf("\u001b[2J\u202ehidden");
  const version = {
    revision: 2,
    version: 1,
    deleted: false,
    value,
    lease: 0n,
    entry: undefined,
    isCertain: true,
  };
  const text = [...historyLines([version], UTC, { json: false, showSecrets: false })].join("\n");
  assert.doesNotMatch(text, /[^\P{C}\n]/u);
});
