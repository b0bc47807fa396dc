import assert from "node:assert/strict";
import { test } from "node:test";
import { ResponseHeader } from "../../../base/proto/generated/etcdserverpb/header.ts";
import { RangeRequest, RangeResponse } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { Chunks } from "../../../client/calls/chunks.ts";
import { readRange } from "../../print/responses/encoded-range.ts";
import { streamedRange, type RangeReader } from "./streamed-range.ts";

const PART_COUNT = 20;
const VALUE_BYTES = 100_000;
const REQUEST = RangeRequest.create({ key: Buffer.from("a"), rangeEnd: Buffer.from("b") });

/** A server that sends one pair in each part, and whose revision grows with each call. */
class Server implements RangeReader {
  readonly streamedRevisions: number[] = [];
  sentPartCount = 0;
  #revision = 10;

  range(): Promise<RangeResponse> {
    return Promise.resolve(RangeResponse.create({ header: this.#nextHeader() }));
  }

  async *rangeStream({ revision }: RangeRequest): ReturnType<RangeReader["rangeStream"]> {
    this.streamedRevisions.push(revision);
    const header = this.#nextHeader();
    this.sentPartCount = 0;
    while (this.sentPartCount < PART_COUNT) {
      this.sentPartCount++;
      const pair = KeyValue.create({
        version: this.sentPartCount,
        value: Buffer.alloc(VALUE_BYTES),
      });
      const end = this.sentPartCount === PART_COUNT ? { header, count: PART_COUNT } : {};
      yield await Promise.resolve({ rangeResponse: RangeResponse.create({ kvs: [pair], ...end }) });
    }
  }

  #nextHeader(): ResponseHeader {
    this.#revision++;
    return ResponseHeader.create({ revision: this.#revision });
  }
}

/** Checks that the response is whole. Returns what is known when its first pair is printed. */
async function readWhole(server: Server, response: Chunks): Promise<object | undefined> {
  const versions: number[] = [];
  let atFirstPair: object | undefined;
  for await (const { header, kvs, count, isLast } of readRange(response)) {
    atFirstPair ??= { revision: header?.revision, hasArrived: server.sentPartCount === PART_COUNT };
    for (const { version } of kvs) versions.push(version);
    if (isLast) assert.equal(count, PART_COUNT);
  }
  const expectedVersions = Array.from({ length: PART_COUNT }, (_, position) => position + 1);
  assert.deepEqual(versions, expectedVersions);
  return atFirstPair;
}

const fitsThreeParts = (bytes: number): boolean => bytes < 4 * VALUE_BYTES;

test("a response that fits is read once, and its header comes first", async () => {
  const server = new Server();
  const response = await streamedRange(server, REQUEST, () => true);
  assert.deepEqual(await readWhole(server, response), { revision: 11, hasArrived: true });
  assert.deepEqual(server.streamedRevisions, [0]);
});

test("a larger response is printed as it arrives, and is of the revision in its header", async () => {
  const server = new Server();
  const response = await streamedRange(server, REQUEST, fitsThreeParts);
  assert.equal(server.sentPartCount, 4, "the first attempt ends early");
  assert.deepEqual(await readWhole(server, response), { revision: 12, hasArrived: false });
  assert.deepEqual(server.streamedRevisions, [0, 12]);
});

test("a larger response keeps the revision that was asked for", async () => {
  const server = new Server();
  const response = await streamedRange(server, { ...REQUEST, revision: 5 }, fitsThreeParts);
  await readWhole(server, response);
  assert.deepEqual(server.streamedRevisions, [5, 5]);
});
