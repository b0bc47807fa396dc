import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { SimDisk } from "../../../sim/disk.ts";
import { textFromUtf8 } from "../../base/binary/text.ts";
import { encodePutEntry } from "../../base/proto/fast/put.ts";
import { EntryType, type Entry } from "../../base/proto/raft.ts";
import { requestIdOf } from "../../base/proto/request-id.ts";
import {
  bytesOf,
  DATA_DIR,
  deleteRequest,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  txnRequest,
  machineOf,
  type RunningMember,
} from "../../server/member/test-support/fixture.ts";
import { compare, op } from "../../storage/mvcc/test-support/requests.ts";
import { LogBuilder } from "../../storage/wal/test-support/log-builder.ts";
import { parseSegmentName } from "../../storage/wal/segment-names.ts";
import { state, WAL_DIRECTORY, WalFixture } from "../../storage/wal/test-support/fixture.ts";
import { indexAtTime } from "../../readers/log/times/index-at-time.ts";
import { type LogSource, sourceOf } from "../../readers/log/log-source.ts";
import { UTC } from "../../readers/log/test-support/utc.ts";
import { LogPrinter, type OpenedLog } from "./log-lines.ts";
import { readLog } from "./test-support/read-log.ts";

const WAL = `${DATA_DIR}/member/wal`;

test("entries of Walnut have the time of their request, also after a restart", async () => {
  const machine = machineOf(new SimDisk());
  const expected: string[] = [];
  for (const round of [1, 2]) {
    const running = await startMember(machine);
    for (let i = 0; i < 12; i++) {
      machine.clock.advance(2_000);
      expected.push(`${UTC.local(machine.clock.wallNow())}  put "a/${i % 3}" "${round}-${i}"`);
      await timePassesUntil(
        machine,
        running.member.writes.put(putRequest(`a/${i % 3}`, `${round}-${i}`)),
      );
    }
    await stopMember(running);
  }
  const { lines, notes, damaged } = await readLog(machine, WAL);
  const puts = lines.filter((line) => line.includes("put "));
  assert.deepEqual(
    puts.map((line) => line.replace(/^\d+  \d+  (.*?)  \S+  -  /, "$1  ")),
    expected.slice(-puts.length),
  );
  assert.ok(puts.length > 12, `${puts.length} puts are left in the log`);
  assert.deepEqual([notes, damaged], [[], false]);

  const timesOf = (): Promise<undefined> => Promise.resolve(undefined);
  const json = (await readLog(machine, WAL, { json: true })).lines.map(
    (line) => JSON.parse(line) as Dated,
  );
  for (const { index, time } of json.slice(-5)) {
    assert.deepEqual(await indexAtTime({ ...machine, timesOf }, WAL, Date.parse(time) + 1), {
      low: index,
      high: index,
    });
  }
});

test("a request whose ID is far ahead of its arrival in an archive has the time of the arrival", async () => {
  const machine = machineOf(new SimDisk());
  const at = machine.clock.wallNow();
  machine.clock.jumpWall(400 * 24 * 3600 * 1000);
  const running = await startMember(machine);
  await timePassesUntil(machine, running.member.writes.put(putRequest("a", "1")));
  await stopMember(running);
  const arrivals = [{ first: 1, last: 99, after: at, before: at }];
  const { lines } = await readLog(
    machine,
    { ...sourceOf(WAL), arrivalsOf: () => Promise.resolve(arrivals) },
    { key: "a", toMs: at + 1000 },
  );
  assert.match(lines.join(), new RegExp(`${UTC.local(at)} .*put "a"`));
});

interface Dated {
  readonly index: number;
  readonly time: string;
}

test("filters show each request that can change a key, in transactions and ranges, too", async () => {
  const machine = machineOf(new SimDisk());
  const running = await startMember(machine, { snapshotCount: 1000, segmentBytes: 1_000_000 });
  const { member } = running;
  const run = async <Value>(promise: Promise<Value>): Promise<Value> => {
    const value = await timePassesUntil(machine, promise);
    machine.clock.advance(1_500);
    return value;
  };
  const put = (key: string): ReturnType<typeof txnRequest>["success"][number] => ({
    request: { $case: "requestPut", value: putRequest(key, "1") },
  });
  const { ID } = await run(member.leases.leaseGrant({ ID: 0n, TTL: 100 }));
  await run(member.writes.put(putRequest("app/a", "1", { lease: ID })));
  await run(member.writes.put(putRequest("app/b", "1")));
  const inner = txnRequest({ success: [put("app/a")], failure: [put("app/c")] });
  await run(
    member.writes.txn(
      txnRequest({ success: [{ request: { $case: "requestTxn", value: inner } }] }),
    ),
  );
  await run(member.writes.deleteRange(deleteRequest("app/", { rangeEnd: bytesOf("app0") })));
  await run(member.writes.deleteRange(deleteRequest("app/b", { rangeEnd: bytesOf("app/z") })));
  await run(member.leases.leaseRevoke({ ID }));
  await stopMember(running);

  const kinds = async (options: Parameters<typeof readLog>[2]): Promise<string[]> =>
    (await readLog(machine, WAL, options)).lines.map((line) => line.replace(/^.*?  -  /, ""));
  const lease = ID.toString(16).padStart(16, "0");
  const ofA = [
    `put "app/a" "1" lease=${lease}`,
    'txn if true then [txn if true then [put "app/a" "1"] else [put "app/c" "1"]] else []',
    'delete ["app/", "app0")  [2 keys deleted]',
    `revoke lease ${lease} and delete its keys  [0 keys deleted]`,
  ];
  assert.deepEqual(await kinds({ key: "app/a" }), ofA);
  assert.deepEqual(await kinds({ key: "app/c" }), [
    ofA[1],
    ofA[2],
    'delete ["app/b", "app/z")  [0 keys deleted]',
  ]);
  assert.deepEqual(await kinds({ lease: ID }), [`grant lease ${lease} for 100 s`, ofA[0], ofA[3]]);
  assert.deepEqual(await kinds({ user: "ann" }), []);
  const all = await readLog(machine, WAL, { json: true });
  const json = all.lines.map((text) => JSON.parse(text) as Dated);
  const at = json.find(({ index }) => index === 6)!;
  const window = await readLog(machine, WAL, {
    json: true,
    fromMs: Date.parse(at.time),
    toMs: Date.parse(at.time),
  });
  assert.deepEqual(
    window.lines,
    all.lines.filter((text) => text.includes(at.time)),
  );
  const part = await readLog(machine, WAL, { json: true, fromIndex: 6, toIndex: 8 });
  assert.deepEqual(part.lines, all.lines.slice(json.indexOf(at), json.indexOf(at) + 3));
});

const put = (index: number, key: string, term = 1): Entry => ({
  type: EntryType.normal,
  term,
  index,
  data: encodePutEntry(requestIdOf(0x694d_0000_0000_0100n + BigInt(index)), putRequest(key, "x")),
});

/** The log of a member that is known to have applied the entries up to an index. */
const appliedTo = (index: number): LogSource => ({
  ...sourceOf(WAL_DIRECTORY),
  committedTo: () => index,
});

/** Lets the simulated clock run while the test does. */
function runClock(t: TestContext, { clock }: WalFixture): void {
  const running = setInterval(() => clock.advance(100), 1);
  t.after(() => clearInterval(running));
}

test("an entry that a new leader replaces did not happen; a followed log says so", async (t) => {
  const fixture = new WalFixture();
  runClock(t, fixture);
  const wal = await fixture.create({ segmentBytes: 600 });
  await wal.save({ term: 1, vote: 1n, commit: 1 }, [put(1, "a"), put(2, "b"), put(3, "lost")]);
  const keys = (lines: readonly string[]): string[] =>
    lines.map((line) => /put "(.*?)"/.exec(line)?.[1] ?? line);

  const seen: string[][] = [];
  const following = readLog(fixture, WAL_DIRECTORY, { follow: true }, (lines) => {
    seen.push(keys(lines));
    return !lines.at(-1)!.includes('"last"');
  });
  while (seen.at(-1)?.at(-1) !== "lost") await new Promise((resolve) => setImmediate(resolve));
  await wal.save({ term: 2, vote: 1n, commit: 2 }, [put(3, "kept", 2), put(4, "d", 2)]);
  for (let i = 5; i < 40; i++) {
    await wal.save({ term: 2, vote: 1n, commit: i - 1 }, [put(i, `k${i}`, 2)]);
  }
  await wal.save({ term: 2, vote: 1n, commit: 40 }, [put(40, "last", 2)]);
  const followed = await following;
  const later = Array.from({ length: 35 }, (_, i) => `k${i + 5}`);
  assert.deepEqual(keys(followed.lines), ["a", "b", "lost", "kept", "d", ...later, "last"]);
  assert.deepEqual(followed.notes, [
    "entries 3 to 3 were not committed and had no effect: a new leader replaced them",
  ]);
  await wal.close();
  assert.ok((await fixture.names()).length > 2, "the log was followed across segments");
  const { lines, notes } = await readLog(fixture, WAL_DIRECTORY);
  assert.deepEqual(keys(lines), ["a", "b", "kept", "d", ...later, "last"]);
  assert.deepEqual(notes, []);
  fixture.assertClean();
});

test("a replaced entry is not shown in place of its successor, although the member has applied that index", async (t) => {
  const fixture = new WalFixture();
  runClock(t, fixture);
  const wal = await fixture.create({ segmentBytes: 600 });
  await wal.save({ term: 1, vote: 1n, commit: 1 }, [put(1, "a"), put(2, "lost")]);
  await wal.save({ term: 2, vote: 1n, commit: 1 }, [put(2, "kept", 2), put(3, "c", 2)]);
  await wal.close();
  const { lines, notes } = await readLog(fixture, appliedTo(3));
  assert.deepEqual(
    lines.map((line) => /put "(.*?)"/.exec(line)?.[1]),
    ["a", "kept", "c"],
  );
  assert.deepEqual(notes, []);
});

test("an entry that is not committed has a mark and no outcome, except in a followed log", async (t) => {
  const fixture = new WalFixture();
  runClock(t, fixture);
  const wal = await fixture.create({ segmentBytes: 600 });
  await wal.save({ term: 1, vote: 1n, commit: 2 }, [put(1, "a"), put(2, "b"), put(3, "c")]);
  await wal.close();
  for (const follow of [false, true]) {
    const read = async (json: boolean): Promise<readonly string[]> =>
      (await readLog(fixture, WAL_DIRECTORY, { follow, json }, (lines) => lines.length < 3)).lines;
    assert.deepEqual(
      (await read(false)).map((line) => line.replace(/^.*put /, "")),
      ['"a" "x"', '"b" "x"', follow ? '"c" "x"' : '"c" "x"  [not committed in this log]'],
    );
    assert.deepEqual(
      (await read(true)).map((line) => line.endsWith(',"outcome":"unknown","uncommitted":true}')),
      [false, false, !follow],
    );
  }
});

test("a note says where the log begins or ends, if the first wanted point is outside of it", async () => {
  const machine = machineOf(new SimDisk());
  const running = await startMember(machine, { segmentsKept: 0 });
  const began = machine.clock.wallNow();
  for (let i = 0; i < 120; i++) {
    machine.clock.advance(2_000);
    await timePassesUntil(machine, running.member.writes.put(putRequest("k", "v")));
  }
  await stopMember(running);
  const notesOf = async (options: Parameters<typeof readLog>[2]): Promise<readonly string[]> =>
    (await readLog(machine, WAL, options)).notes;
  assert.deepEqual(await notesOf({ fromMs: began - 1000 }), []);
  const [oldest, next] = (await machine.disk.list(WAL))
    .map(({ name }) => name)
    .filter(parseSegmentName)
    .sort();
  await machine.disk.removeFile(`${WAL}/${oldest}`);
  const first = parseSegmentName(next!)!.index;
  for (const options of [{ fromIndex: first - 1 }, { fromMs: began }]) {
    assert.deepEqual(await notesOf(options), [
      `the log begins at entry ${first}: older requests are not known`,
    ]);
  }
  for (const options of [
    {},
    { fromIndex: first },
    { fromIndex: first + 3 },
    { fromMs: began + 200_000 },
  ]) {
    assert.deepEqual(await notesOf(options), []);
  }
  assert.match(
    (await notesOf({ fromIndex: 2150 })).join(),
    /^the log ends at entry \d+, before entry 2150$/,
  );
});

test("an older segment under the name of a later one is damage, and its requests are printed once", async (t) => {
  const fixture = new WalFixture();
  runClock(t, fixture);
  const wal = await fixture.create({ segmentBytes: 1024 });
  for (let i = 1; i <= 60; i++) await wal.save({ term: 1, vote: 1n, commit: i }, [put(i, `k${i}`)]);
  await wal.close();
  const names = await fixture.names();
  const { lines: all } = await readLog(fixture, WAL_DIRECTORY);
  const [from, to] = [names[2]!, names[3]!].map((name) => parseSegmentName(name)!.index);
  fixture.disk.writeAll(
    `${WAL_DIRECTORY}/${names[2]}`,
    fixture.disk.readAll(`${WAL_DIRECTORY}/${names[1]}`),
  );
  const { lines, notes, damaged } = await readLog(fixture, WAL_DIRECTORY);
  assert.deepEqual(lines, [...all.slice(0, from! - 1), ...all.slice(to! - 1)]);
  assert.equal(damaged, true);
  assert.equal(notes.at(-1), `entries ${from} to ${to! - 1} are missing`);
});

test("a torn end is not damage, a damaged record is", async (t) => {
  const fixture = new WalFixture();
  runClock(t, fixture);
  const wal = await fixture.create({ segmentBytes: 100_000 });
  for (let i = 1; i < 20; i++) await wal.save({ term: 1, vote: 1n, commit: i }, [put(i, `k${i}`)]);
  await wal.save({ term: 1, vote: 1n, commit: 20 }, [put(20, "k20".padEnd(3000, "-"))]);
  await wal.close();
  const file = await fixture.disk.open(`${WAL_DIRECTORY}/${(await fixture.names())[0]}`, "write");
  const bytes = new Uint8Array(await file.size());
  await file.read(bytes, 0);
  const offsetOf = (text: string): number => new TextDecoder("latin1").decode(bytes).indexOf(text);
  const middle = offsetOf("k20") + 1000;
  await file.write([new Uint8Array(bytes.length - middle)], middle);
  const torn = await readLog(fixture, WAL_DIRECTORY);
  assert.deepEqual([torn.lines.length, torn.damaged, torn.notes], [19, false, []]);

  await file.write([bytes.subarray(middle)], middle);
  await file.write([Uint8Array.of(1, 2, 3)], offsetOf("k10"));
  const damaged = await readLog(fixture, WAL_DIRECTORY);
  assert.equal(damaged.damaged, true);
  assert.match(damaged.notes.join("\n"), /bytes are damaged, entries are missing here/);
  assert.deepEqual(
    damaged.notes.slice(1),
    ["entries 10 to 10 are missing"],
    "no snapshot is blamed for the gap",
  );
  assert.deepEqual([damaged.lines.length, damaged.lines.at(-1)?.includes("k20")], [19, true]);
  await file.close();
  fixture.assertClean();
});

/** Starts a member whose log stays in one segment. `run` waits for a call to it. */
async function startScene(): Promise<{
  readonly machine: ReturnType<typeof machineOf>;
  readonly running: RunningMember;
  readonly run: <Value>(promise: Promise<Value>) => Promise<Value>;
}> {
  const machine = machineOf(new SimDisk());
  const running = await startMember(machine, { snapshotCount: 1000, segmentBytes: 1_000_000 });
  return { machine, running, run: (promise) => timePassesUntil(machine, promise) };
}

const withoutColumns = (lines: readonly string[]): string[] =>
  lines.map((line) => line.replace(/^.*?  -  /, ""));

test("changes compare a put with the value that its key really had, and mask credentials", async () => {
  const { machine, running, run } = await startScene();
  const { writes } = running.member;
  const json = (replicas: number): string => `{"spec":{"replicas":${replicas}}}`;
  const secret = (password: string): string =>
    JSON.stringify({ apiVersion: "v1", kind: "Secret", type: password.length, data: { password } });
  const absent = compare(0, 0, { $case: "version", value: 0 }, "web");

  await run(writes.put(putRequest("web", json(1))));
  await run(writes.put(putRequest("/registry/secrets/a/b", secret("horse"))));
  const fromIndex = running.member.maintenance.status().raftAppliedIndex + 1;
  await run(writes.txn(txnRequest({ compare: [absent], success: [op.put("web", json(2))] })));
  await run(writes.txn(txnRequest({ success: [op.put("web", json(3))] })));
  await run(writes.deleteRange(deleteRequest("w", { rangeEnd: bytesOf("x") })));
  await run(writes.put(putRequest("web", json(4))));
  await run(writes.put(putRequest("web", json(4))));
  await run(writes.put(putRequest("/registry/secrets/a/b", secret("battery"))));
  await stopMember(running);

  const { lines, notes } = await readLog(machine, WAL, { fromIndex, showsChanges: true });
  assert.deepEqual(
    lines.map((line) => (/^\d/.test(line) ? "request" : utf8Of(line))),
    [
      "request",
      "request",
      '"web"  spec.replicas: 1 → 3',
      "request",
      "request",
      "request",
      "the same value",
      "request",
      "type: 5 → 7",
    ],
  );
  assert.deepEqual(notes, []);
  const asJson = await readLog(machine, WAL, { fromIndex, showsChanges: true, json: true });
  assert.deepEqual((JSON.parse(utf8Of(asJson.lines[1]!)) as { values: unknown }).values, [
    { key: btoa("web"), changes: ["spec.replicas: 1 → 3"] },
  ]);
  assert.doesNotMatch([...lines, ...asJson.lines].join(), /horse|battery/);
});

const utf8Of = (line: string): string => Buffer.from(line, "latin1").toString();

test("a followed log has the outcome of each new request, and tells an expiry from a revocation", async () => {
  const { machine, running, run } = await startScene();
  const { writes, leases } = running.member;
  // A member shows that it records with its first block.
  await run(new Promise<void>((resolve) => void machine.clock.after(1000, resolve)));
  let seen: readonly string[] = [];
  const following = readLog(machine, WAL, { follow: true, key: "k" }, (lines) => {
    seen = withoutColumns(lines);
    return lines.length < 3;
  });

  await run(leases.leaseGrant({ ID: 7n, TTL: 2 }));
  await run(writes.put(putRequest("k", "1", { lease: 7n })));
  const absent = compare(0, 0, { $case: "version", value: 0 }, "k");
  await run(writes.txn(txnRequest({ compare: [absent], success: [op.delete("k")] })));
  await run(following);
  assert.deepEqual(seen, [
    'put "k" "1" lease=0000000000000007',
    'txn if version("k") = 0 then [delete "k"] else []  [conditions not met]',
    "lease 0000000000000007 has expired  [1 key deleted]",
  ]);
  await stopMember(running);
});

/** Makes a log in which each of these entries puts a key, such as `k1`. */
function logWith(t: TestContext, indexes: readonly number[], keyPrefix = "k"): OpenedLog {
  const fixture = new WalFixture();
  runClock(t, fixture);
  const log = new LogBuilder().begin();
  for (const index of indexes) log.entry(put(index, `${keyPrefix}${index}`)).state(state(1, index));
  log.onto(fixture.disk);
  const timesOf = (): Promise<undefined> => Promise.resolve(undefined);
  const { disk, clock } = fixture;
  return { dependencies: { disk, clock, timesOf }, source: sourceOf(WAL_DIRECTORY) };
}

/** Makes a printer that adds the key of each line, and each note, to `events`. */
function printerInto(events: string[]): LogPrinter {
  return new LogPrinter(
    {},
    {
      timeText: UTC,
      write: (bytes) => Promise.resolve(events.push(...textFromUtf8(bytes).match(/k\d/g)!) > 0),
      note: (text) => events.push(text),
      progress: () => undefined,
    },
  );
}

test("a printer does not go on in a log with another history", async (t) => {
  const events: string[] = [];
  const printer = printerInto(events);
  await printer.print(logWith(t, [1, 2]));
  await printer.print(logWith(t, [1, 2]));
  await assert.rejects(printer.print(logWith(t, [1, 2, 3], "other/k")), {
    code: "LOG_OTHER_HISTORY",
  });
  assert.deepEqual(events, ["k1", "k2"]);
});

test("another member's log supplies the entries that a log lacks", async (t) => {
  const others = [logWith(t, [1, 2, 3, 7]), logWith(t, [5, 6]), logWith(t, [3, 4, 6, 7, 8])];
  const otherLogs: OpenedLog["otherLogs"] = async (read) => {
    for (const other of others) await read(other);
  };

  const events: string[] = [];
  const printer = printerInto(events);
  await printer.print({ ...logWith(t, [1, 2, 7, 8]), otherLogs });
  await printer.print(logWith(t, [7, 8, 9]));
  assert.deepEqual(events, [
    "k1",
    "k2",
    "k3",
    "k4",
    "entries 5 to 6 are missing",
    "k7",
    "k8",
    "k9",
  ]);
});
