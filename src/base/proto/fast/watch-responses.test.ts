import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { concatBytes } from "../../binary/bytes.ts";
import { WatchResponse } from "../generated/etcdserverpb/watch.ts";
import { Event } from "../generated/mvccpb/kv.ts";
import { encodeKeyValue } from "./key-value.ts";
import {
  encodeEvent,
  eventFieldSize,
  type LargeWatchResponse,
  type EncodedWatchResponse,
  WatchResponseEncoder,
  writeEventField,
} from "./watch-responses.ts";

const number = fc.oneof(
  fc.maxSafeNat(),
  fc.nat(300),
  fc.constantFrom(0, 127, 128, 2 ** 31, 2 ** 32, 2 ** 53 - 1),
);
const watchId = fc.oneof(
  fc.nat(5),
  number,
  fc.maxSafeInteger(),
  fc.constantFrom(-1, -(2 ** 53 - 1)),
);
const bytes = fc.oneof(
  fc.uint8Array({ maxLength: 200 }),
  fc.constant(new Uint8Array(20_000).fill(3)),
);
const keyValue = fc.record(
  {
    key: bytes,
    createRevision: number,
    modRevision: number,
    version: number,
    value: bytes,
    lease: fc.constantFrom(0n, 7n),
  },
  { noNullPrototype: true },
);
const event = fc.record(
  { type: fc.constantFrom(0, 1), kv: keyValue, prevKv: fc.option(keyValue, { nil: undefined }) },
  { noNullPrototype: true },
);
const response = fc.record({
  revision: number,
  raftTerm: number,
  watchId,
  events: fc.array(event, { minLength: 1, maxLength: 4 }),
});

const whole = ({ head, body }: EncodedWatchResponse): Uint8Array => concatBytes([head, body]);

const encodedOf = ({
  type,
  kv,
  prevKv,
}: Pick<Event, "type" | "prevKv"> & { kv: NonNullable<Event["kv"]> }): Uint8Array =>
  encodeEvent(type === 1, encodeKeyValue(kv), prevKv && encodeKeyValue(prevKv));

test("events and watch responses are the same bytes as those of the generated codecs, regardless of earlier ones", async () => {
  const id = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });
  await fc.assert(
    fc.property(id, id, fc.array(response, { minLength: 1 }), (clusterId, memberId, responses) => {
      const encoder = new WatchResponseEncoder(clusterId, memberId);
      for (const { revision, raftTerm, watchId, events } of responses) {
        for (const each of events) assert.deepEqual(encodedOf(each), Event.encode(each).finish());
        const header = { clusterId, memberId, revision, raftTerm };
        const expected = WatchResponse.encode(
          WatchResponse.fromPartial({ header, watchId, events }),
        ).finish();
        const encoded = events.map(encodedOf);
        assert.deepEqual(whole(encoder.many(revision, raftTerm, watchId, encoded)), expected);
        assert.deepEqual(
          whole(encoder.many(revision, raftTerm, watchId, encoded)),
          expected,
          "repeated",
        );
        if (encoded.length > 1) continue;
        for (let again = 0; again < 3; again++) {
          assert.deepEqual(
            whole(encoder.one(revision, raftTerm, watchId, encoded[0]!)),
            expected,
            `call ${again}`,
          );
        }
      }
    }),
  );
});

test("watchers that receive the same events share one body", () => {
  const encoder = new WatchResponseEncoder(1n, 2n);
  const events = [1, 2, 3].map((byte) => encodeEvent(false, Uint8Array.of(byte), undefined));
  assert.equal(encoder.one(5, 2, 0, events[0]!).body, events[0]);
  assert.equal(encoder.one(5, 2, 1, events[0]!).body, events[0]);
  const repeated = encoder.one(5, 2, 1, events[0]!);
  assert.equal(repeated.head.length, 0);
  assert.equal(encoder.one(5, 2, 1, events[0]!), repeated);
  assert.equal(encoder.one(5, 2, 1, events[1]!).body, events[1]);
  const { body } = encoder.many(5, 2, 0, events);
  assert.equal(encoder.many(5, 2, 1, events).body, body);
  assert.equal(encoder.many(6, 2, 2, events).body, body);
  const part = encoder.many(6, 2, 2, events, 0, 2, true);
  assert.deepEqual(part.body, body.subarray(0, part.body.length));
  assert.ok(part.body.length < body.length);
  assert.deepEqual(encoder.many(5, 2, 0, events).body, body);
  assert.deepEqual(
    encoder.many(5, 2, 0, events.slice(1)).body,
    body.subarray(body.length - part.body.length),
  );
});

const pairOf = (length: number): Uint8Array =>
  encodeKeyValue({
    key: Uint8Array.of(1),
    createRevision: 0,
    modRevision: 0,
    version: 0,
    value: new Uint8Array(length),
    lease: 0n,
  });

test("events in blocks give the same responses and fragments as single events", async () => {
  const sizes = fc.array(fc.tuple(fc.nat(60), fc.boolean()), { minLength: 2, maxLength: 30 });
  await fc.assert(
    fc.property(sizes, fc.integer({ min: 1, max: 300 }), watchId, (events, bytesMax, id) => {
      const encoder = new WatchResponseEncoder(1n, 2n);
      const encoded = events.map(([length], i) =>
        encodeEvent(i % 2 === 1, pairOf(length), undefined),
      );
      const blocks: Uint8Array[] = [];
      for (const [i, event] of encoded.entries()) {
        const field = new Uint8Array(eventFieldSize(event.length));
        assert.equal(
          writeEventField(field, 0, i % 2 === 1, pairOf(events[i]![0]), undefined),
          field.length,
        );
        if (i === 0 || events[i]![1]) blocks.push(field);
        else blocks.push(Uint8Array.from([...blocks.pop()!, ...field]));
      }
      const joined = ({ head, pieces }: LargeWatchResponse): Uint8Array =>
        Uint8Array.from([...head, ...pieces.flatMap((piece) => [...piece])]);
      assert.deepEqual(
        joined(encoder.large(9, 2, id, blocks)),
        whole(encoder.many(9, 2, id, encoded)),
      );
      assert.deepEqual(
        Array.from(encoder.largeFragments(9, 2, id, blocks, bytesMax), joined),
        Array.from(encoder.fragments(9, 2, id, encoded, bytesMax), whole),
      );
    }),
  );
});

test("fragments are below the limit unless one event is larger, and together contain all events", async () => {
  const sizes = fc.array(fc.nat(60), { minLength: 1, maxLength: 12 });
  await fc.assert(
    fc.property(sizes, fc.integer({ min: 1, max: 200 }), (lengths, bytesMax) => {
      const encoder = new WatchResponseEncoder(1n, 2n);
      const events = lengths.map((length, i) =>
        encodeEvent(i % 2 === 1, pairOf(length), undefined),
      );
      const responses = Array.from(encoder.fragments(9, 2, 3, events, bytesMax), whole);
      const parts = responses.map((bytes) => WatchResponse.decode(bytes));
      assert.deepEqual(
        parts.flatMap(({ events }) => events.map((event) => Event.encode(event).finish())),
        WatchResponse.decode(whole(encoder.many(9, 2, 3, events))).events.map((event) =>
          Event.encode(event).finish(),
        ),
      );
      for (const [i, part] of parts.entries()) {
        assert.equal(part.fragment, i < parts.length - 1);
        assert.ok(
          part.events.length === 1 || responses[i]!.length < bytesMax,
          `${responses[i]!.length} of ${bytesMax}`,
        );
      }
    }),
  );
});
