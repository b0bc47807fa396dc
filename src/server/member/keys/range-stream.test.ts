import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { SimDisk } from "../../../../sim/disk.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { RangeRequest, type RangeResponse } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { rangePieces, RANGE_STREAM_MESSAGE_BYTES } from "./range-stream.ts";
import {
  bytesOf,
  putRequest,
  rangeRequest,
  type RunningMember,
  startMember,
  stopMember,
  textOf,
  timePassesUntil,
  machineOf,
} from "../test-support/fixture.ts";
import { runToCompletion, type CooperativeTask } from "../../../base/cooperative-task.ts";

const REVISION = 9;

/** Reads from a fixed list of keys, whose revision starts at 9 and increases with each read. */
function readerOf(
  keys: readonly string[],
  valueBytes = 10,
): (request: RangeRequest) => Promise<RangeResponse> {
  let revision = REVISION;
  return ({ key, rangeEnd, limit, countOnly, revision: asked }) => {
    assert.ok(
      asked === REVISION || revision === REVISION,
      "all pieces must have the revision of the first one",
    );
    const from = textOf(key);
    const end = textOf(rangeEnd);
    const found = keys.filter((each) =>
      end === "" ? each === from : each >= from && (end === "\0" || each < end),
    );
    const kvs = countOnly
      ? []
      : found.slice(0, limit > 0 ? limit : undefined).map((each) => pairOf(each, valueBytes));
    const header = { clusterId: 0n, memberId: 0n, revision: revision++, raftTerm: 0 };
    return Promise.resolve({
      header,
      kvs,
      more: !countOnly && kvs.length < found.length,
      count: found.length,
    });
  };
}

/** `rangePieces` with decoded pairs on both sides. */
async function* streamOf(
  request: RangeRequest,
  read: ReturnType<typeof readerOf>,
): AsyncGenerator<RangeResponse> {
  const pieces = rangePieces(request, async (piece) => {
    const { header, kvs, more, count } = await read(piece);
    const bytes = kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    const decode = function* (): CooperativeTask<KeyValue[]> {
      yield;
      return kvs;
    };
    const keyValues = {
      length: kvs.length,
      bytes,
      parts: () => assert.fail("the pairs are not sent"),
      decode,
    };
    return {
      revision: header!.revision,
      keyValues,
      more,
      count,
      ...(more ? { lastKey: kvs.at(-1)!.key } : {}),
    };
  });
  for await (const { keyValues, ...rest } of pieces) {
    yield { ...rest, kvs: runToCompletion(keyValues.decode()) };
  }
}

function pairOf(key: string, valueBytes: number): KeyValue {
  const value = new Uint8Array(valueBytes);
  return { key: bytesOf(key), value, createRevision: 2, modRevision: 2, version: 1, lease: 0n };
}

async function piecesOf(stream: AsyncIterable<RangeResponse>): Promise<RangeResponse[]> {
  const pieces: RangeResponse[] = [];
  for await (const piece of stream) pieces.push(piece);
  return pieces;
}

/** Combines the pieces of a stream, as a client does. */
function joined(pieces: readonly RangeResponse[]): unknown {
  const { header, more, count } = pieces.at(-1)!;
  assert.ok(
    pieces
      .slice(0, -1)
      .every((piece) => piece.header === undefined && !piece.more && piece.count === 0),
    "only the last piece may have header, more and count",
  );
  return {
    keys: pieces.flatMap(({ kvs }) => kvs.map(({ key }) => textOf(key))),
    header,
    more,
    count,
  };
}

test("the pieces of a stream contain the same as the response of a range", async () => {
  const arbitraryKeys = fc.uniqueArray(
    fc.string({ minLength: 1, maxLength: 3, unit: fc.constantFrom("a", "b", "\0") }),
    {
      maxLength: 40,
    },
  );
  const end = fc.constantFrom("", "\0", "b", "c", "ab");
  await fc.assert(
    fc.property(
      arbitraryKeys,
      end,
      fc.nat(30),
      fc.boolean(),
      async (keys, rangeEnd, limit, countOnly) => {
        const stored = [...keys].sort();
        const request = RangeRequest.create({
          key: bytesOf("a"),
          rangeEnd: bytesOf(rangeEnd),
          limit,
          countOnly,
        });
        const whole = await readerOf(stored)(request);
        assert.deepEqual(
          joined(await piecesOf(streamOf(request, readerOf(stored)))),
          joined([whole]),
        );
      },
    ),
  );
});

test("pieces grow while key-values are small, and shrink to a single key-value if it exceeds the piece size", async () => {
  const keys = Array.from({ length: 300 }, (_, i) => `k${String(i).padStart(3, "0")}`);
  const all = RangeRequest.create({ key: bytesOf("k"), rangeEnd: bytesOf("l") });
  const sizes = async (valueBytes: number): Promise<number[]> =>
    (await piecesOf(streamOf(all, readerOf(keys, valueBytes)))).map(({ kvs }) => kvs.length);
  assert.deepEqual(await sizes(10), [16, 32, 64, 128, 60]);
  const [first, ...rest] = await sizes(RANGE_STREAM_MESSAGE_BYTES);
  assert.equal(first, 16);
  assert.deepEqual(new Set(rest), new Set([1]));
});

test("pieces are read only when the client requests them", async () => {
  const read = readerOf(Array.from({ length: 100 }, (_, i) => `k${i}`));
  let reads = 0;
  const stream = streamOf(
    RangeRequest.create({ key: bytesOf("k"), rangeEnd: bytesOf("l") }),
    (piece) => {
      reads++;
      return read(piece);
    },
  );
  await stream.next();
  assert.equal(reads, 1);
  await stream.return(undefined);
  assert.equal(reads, 1);
});

async function memberWithKeys(count: number): Promise<RunningMember> {
  const m = await startMember(machineOf(new SimDisk()));
  for (let i = 0; i < count; i++) {
    await timePassesUntil(
      m,
      m.member.writes.put(putRequest(`k${String(i).padStart(3, "0")}`, "1")),
    );
  }
  return m;
}

const ALL = rangeRequest("k", { rangeEnd: bytesOf("l") });

test("a stream returns a single revision despite concurrent writes", async () => {
  const m = await memberWithKeys(40);
  const stream = m.member.reads.rangeStream(ALL);
  const pieces: RangeResponse[] = [];
  for (;;) {
    const { done, value } = await timePassesUntil(m, stream.next());
    if (done === true) break;
    pieces.push(value);
    await timePassesUntil(m, m.member.writes.put(putRequest("k039", "2")));
    await timePassesUntil(m, m.member.writes.put(putRequest(`k999${pieces.length}`, "new")));
  }
  assert.ok(pieces.length > 1, `${pieces.length} pieces`);
  const kvs = pieces.flatMap((piece) => piece.kvs);
  assert.equal(kvs.length, 40);
  assert.ok(kvs.every(({ value }) => textOf(value) === "1"));
  assert.equal(pieces.at(-1)!.header?.revision, 41);
  assert.equal(pieces.at(-1)!.header?.memberId, m.member.memberId);
  assert.equal(pieces.at(-1)!.count, 40);
  await stopMember(m);
});

test("a stream fails when its revision is compacted", async () => {
  const m = await memberWithKeys(40);
  const stream = m.member.reads.rangeStream(ALL);
  await timePassesUntil(m, stream.next());
  await timePassesUntil(m, m.member.writes.put(putRequest("k000", "2")));
  await timePassesUntil(m, m.member.writes.compact({ revision: 42, physical: false }));
  await assert.rejects(timePassesUntil(m, stream.next()), { code: "MVCC_COMPACTED" });
  await stopMember(m);
});

test("a stream ends when the member stops", async () => {
  const m = await memberWithKeys(40);
  const stream = m.member.reads.rangeStream(ALL);
  await timePassesUntil(m, stream.next());
  await stopMember(m);
  await assert.rejects(stream.next(), { code: "SERVER_STOPPED" });
});
