import assert from "node:assert/strict";
import { test } from "node:test";
import { EntryParts } from "../../../base/proto/entry-parts.ts";
import { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { encodeV2Request, makeV2Request } from "../../../base/proto/v2-request.ts";
import { dateSegments } from "./file-dates.ts";
import { RequestTimes } from "./request-times.ts";
import { UTC } from "../test-support/utc.ts";
import { describeTime, timeJson } from "../time-text.ts";

const START = Date.UTC(2026, 11, 21, 14);
const MEMBER = 0x694dn << 48n;
const idAt = (ms: number, count: number): bigint =>
  MEMBER | (((BigInt(ms) % 2n ** 40n) * 256n + BigInt(count)) % 2n ** 48n);

function read(times: RequestTimes, data: Uint8Array): [source: string, ms: number] {
  const parts = new EntryParts();
  assert.ok(parts.read(data));
  times.read(parts, data);
  return [times.source, times.ms];
}

const request = (ID: bigint, fields: Partial<InternalRaftRequest> = {}): Uint8Array =>
  InternalRaftRequest.encode({
    ...InternalRaftRequest.decode(new Uint8Array(0)),
    compaction:
      fields.clusterMemberAttrSet === undefined ? { revision: 1, physical: false } : undefined,
    header: { ID, username: "", authRevision: 0 },
    ...fields,
  }).finish();

const attributes = {
  clusterMemberAttrSet: { memberID: 1n, memberAttributes: { name: "a", clientUrls: [] } },
};

test("the entry with which a process publishes its attributes tells whether its IDs have the time of the request", () => {
  const times = new RequestTimes(START);
  const v2 = (id: bigint): Uint8Array =>
    encodeV2Request(
      makeV2Request({
        id,
        method: "PUT",
        path: "/0/members/8e9e05c52164694d/attributes",
        val: "{}",
      }),
    );
  assert.deepEqual(read(times, request(idAt(START, 9))), ["unknown", START]);
  // etcd 3.5.
  assert.deepEqual(read(times, v2(idAt(START, 1))), ["counter", START]);
  assert.deepEqual(read(times, request(idAt(START, 700))), ["counter", START + 2]);
  // Walnut.
  assert.deepEqual(read(times, request(idAt(START + 60_000, 0), attributes)), [
    "clock",
    START + 60_000,
  ]);
  assert.deepEqual(read(times, request(idAt(START + 90_000, 3))), ["clock", START + 90_000]);
  // etcd 3.6.
  assert.deepEqual(read(times, request(idAt(START + 99_000, 2), attributes)), [
    "counter",
    START + 99_000,
  ]);
});

test("in a log without that entry, IDs of a clock are recognized by their jumps, and counted ones are not", () => {
  const clock = new RequestTimes(START);
  const counter = new RequestTimes(START);
  const readHeavy = new RequestTimes(START);
  for (let i = 0; i < 200; i++) {
    read(clock, request(idAt(START + i * 37, i % 3)));
    read(counter, request(idAt(START, 5 + i * 3)));
    // Thousands of linearizable reads between two writes.
    read(readHeavy, request(idAt(START, 5 + i * 5003)));
  }
  const sources = [clock, counter, readHeavy].map((times) => [...times.sources().values()].join());
  assert.deepEqual(sources, ["clock", "unknown", "unknown"]);
});

test("a segment's time bounds the next one only if it is the server's own, not that of a copy", () => {
  const names = [0, 1, 2].map((sequence) => ({
    name: `${sequence}`,
    sequence,
    index: sequence * 100,
  }));
  const since = (times: readonly (readonly [createdMs: number, modifiedMs: number])[]): number[] =>
    dateSegments(
      names,
      times.map(([createdMs, modifiedMs]) => ({ createdMs, modifiedMs })),
    ).map((segment) => segment.since);
  const [a, b, c] = [START, START + 600_000, START + 900_000];
  assert.deepEqual(since([[a - 5000, a], [a - 4000, b], [a + 1000, c]]), [0, a, b], "each was created before it was needed"); // prettier-ignore
  assert.deepEqual(since([[c, c + 300], [c + 300, c + 600], [c + 600, c + 900]]), [0, 0, 0], "copied one after another"); // prettier-ignore
  assert.deepEqual(since([[c + 9000, a], [c + 9000, b], [c + 9000, c]]), [0, a, b], "copied with their times"); // prettier-ignore
  assert.deepEqual(since([[0, a], [0, b], [0, c]]), [0, 0, 0], "the file system does not record when files are created"); // prettier-ignore
});

test("bounds are rounded outwards and never shown as a time", () => {
  const text = (after: number, before: number): string => describeTime({ after, before }, UTC);
  assert.equal(text(START + 131_900, START + 131_900), "2026-12-21 14:02:11");
  assert.equal(text(START + 131_900, START + 362_001), "2026-12-21 between 14:02 and 14:07");
  assert.equal(text(START + 131_900, START + 133_001), "2026-12-21 between 14:02:11 and 14:02:14");
  assert.equal(text(START - 86_400_000, START), "between 2026-12-20 14:00 and 2026-12-21 14:00");
  assert.equal(text(0, START + 1), "before 2026-12-21 14:01");
  assert.equal(text(START, Infinity), "after 2026-12-21 14:00");
  assert.equal(text(0, Infinity), "unknown");
  assert.deepEqual(timeJson({ after: 0, before: START }, UTC), {
    after: undefined,
    before: "2026-12-21T14:00:00.000Z",
  });
});
