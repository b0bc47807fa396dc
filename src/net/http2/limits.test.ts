/** Tests each limit in `limits.ts`: what is allowed, and what ends the connection or the stream. */
import assert from "node:assert/strict";
import test from "node:test";
import { HeaderMemory } from "../../base/header-memory.ts";
import { ErrorCode, Flag, FrameType, SettingId } from "./frames.ts";
import { Budget, ControlCost } from "./flood-guard.ts";
import { HTTP2_LIMITS } from "./limits.ts";
import {
  ascii,
  codeName,
  data,
  frame,
  HEAD,
  headers,
  hex,
  joined,
  literalBlock,
  REQUEST,
  rstStream,
  settings,
  settingsAck,
  TestPeer,
  TRAILERS,
  windowUpdate,
} from "./test-support/peer.ts";

const ENDED = Flag.endHeaders | Flag.endStream;
const NONE = new Uint8Array(0);

/**
 * How often a client can send this at the same time, without reading responses, before the
 * connection ends.
 */
function roundsUntilFault(
  peer: TestPeer,
  bytes: (round: number) => Uint8Array,
  most = 100_000,
): number {
  for (let round = 0; round < most; round++) {
    peer.send(bytes(round));
    if (peer.fault !== undefined) return round;
  }
  return most;
}

test("a budget allows a burst, then its rate; refunds are limited to the burst", () => {
  const budget = new Budget(3, 10, 0);
  assert.deepEqual(
    [1, 2, 3, 4].map(() => budget.spend(1, 0)),
    [true, true, true, false],
  );
  assert.equal(budget.spend(1, 200), true, "overdrawn by one, two were added since");
  assert.equal(budget.spend(1, 250), false);
  budget.refund(1_000);
  assert.deepEqual(
    [1, 2, 3, 4].map(() => budget.spend(1, 250)),
    [true, true, true, false],
  );
});

test("rapid reset: a burst of streams that the client resets is allowed, then the connection ends", () => {
  const peer = TestPeer.greeted();
  const count = roundsUntilFault(peer, (i) => joined(headers(i * 2 + 1), rstStream(i * 2 + 1)));
  assert.equal(count, HTTP2_LIMITS.resetsBurst);
  assert.equal(peer.fault, "enhanceYourCalm");
  assert.equal(peer.events.filter((event) => event.startsWith("request")).length, count + 1);
});

test("answered requests compensate for canceled ones", () => {
  const peer = TestPeer.greeted();
  for (let i = 0; i < 5_000; i++) {
    const id = i * 4 + 1;
    peer.send(headers(id, REQUEST, ENDED));
    peer.connection.answer(peer.stream(id), HEAD, NONE, NONE, TRAILERS);
    peer.send(headers(id + 2), rstStream(id + 2));
    peer.output();
  }
  assert.equal(peer.fault, undefined);
});

test("a stream that is canceled after its first response does not count as reset", () => {
  const peer = TestPeer.greeted();
  for (let id = 1; id < 10_000; id += 2) {
    peer.send(headers(id));
    peer.connection.respond(peer.stream(id), HEAD);
    peer.connection.send(peer.stream(id), NONE, ascii("a"));
    peer.output();
    peer.send(rstStream(id), windowUpdate(0, 1));
  }
  assert.equal(peer.fault, undefined);
});

for (const [what, bytes] of [
  ["WINDOW_UPDATE by 0", (id: number) => joined(headers(id), windowUpdate(id, 0))],
  ["a window that overflows", (id: number) => joined(headers(id), windowUpdate(id, 0x7fff_ffff))],
  [
    "DATA beyond the window",
    (id: number) =>
      joined(
        headers(id),
        data(id, new Uint8Array(16_384), 0),
        data(id, new Uint8Array(16_384), 0),
        data(id, new Uint8Array(16_384), 0),
        data(id, new Uint8Array(16_384), 0),
        data(id, ascii("a"), 0),
      ),
  ],
  ["second HEADERS without END_STREAM", (id: number) => joined(headers(id), headers(id))],
  ["DATA after the end", (id: number) => joined(headers(id, REQUEST, ENDED), data(id, ascii("a")))],
  ["an invalid request", (id: number) => headers(id, [["a", "b"]])],
] as const) {
  test(`MadeYouReset: ${what} causes at most a burst of resets by the server`, () => {
    const peer = TestPeer.greeted({ connectionWindowBytes: 1 << 30 });
    const count = roundsUntilFault(peer, (i) => bytes(i * 2 + 1));
    assert.equal(count, HTTP2_LIMITS.resetsBurst);
    assert.equal(peer.fault, "enhanceYourCalm");
    const resets = peer.output().filter((received) => received.kind === "reset");
    assert.equal(resets.length, count + 1);
  });
}

for (const [what, bytes, cost] of [
  ["PING", () => frame(FrameType.ping, 0, 0, new Uint8Array(8)), 5],
  [
    "unsolicited PING acknowledgements",
    () => frame(FrameType.ping, Flag.ack, 0, new Uint8Array(8)),
    5,
  ],
  ["SETTINGS", () => settings([SettingId.initialWindowSize, 1]), 20],
  ["acknowledgements of SETTINGS", () => settingsAck, 20],
  ["PRIORITY", () => frame(FrameType.priority, 0, 1, new Uint8Array(5)), 1],
  ["WINDOW_UPDATE", () => windowUpdate(0, 1), 1],
  ["frames of an unknown type", () => frame(0x77, 0, 0), 1],
  ["GOAWAY", () => frame(FrameType.goaway, 0, 0, new Uint8Array(8)), 20],
  ["empty DATA", () => data(1, NONE, 0), 1],
  ["RST_STREAM of a closed stream", () => rstStream(3), 1],
] as const) {
  test(`a flood of ${what} ends the connection, and its output is limited`, () => {
    const peer = TestPeer.greeted();
    peer.send(headers(1), headers(3), rstStream(3));
    const count = roundsUntilFault(peer, bytes);
    // The first SETTINGS have a cost, too.
    assert.equal(count, Math.floor((HTTP2_LIMITS.controlsBurst - ControlCost.settings) / cost));
    assert.equal(peer.fault, "enhanceYourCalm");
    assert.ok(peer.connection.outputBytes < 200_000);
  });
}

test("WINDOW_UPDATEs that acknowledge sent data are unlimited", () => {
  const peer = TestPeer.greeted();
  peer.send(headers(1));
  const stream = peer.stream(1);
  peer.connection.respond(stream, HEAD);
  for (let i = 0; i < 20_000; i++) {
    peer.connection.send(stream, NONE, new Uint8Array(1_000));
    peer.output();
    peer.send(windowUpdate(0, 1_000), windowUpdate(1, 1_000));
  }
  assert.equal(peer.fault, undefined);
});

test("a PING and a WINDOW_UPDATE after each response, as grpc-go sends them, are unlimited; further PINGs are not", () => {
  const roundsWith = (pings: number): number => {
    const peer = TestPeer.greeted();
    peer.send(headers(1));
    const stream = peer.stream(1);
    peer.connection.respond(stream, HEAD);
    let rounds = 0;
    for (; rounds < 5_000 && peer.fault === undefined; rounds++) {
      peer.connection.send(stream, NONE, new Uint8Array(10));
      peer.output();
      peer.send(
        windowUpdate(0, 10),
        ...Array.from({ length: pings }, () => frame(FrameType.ping, 0, 0, new Uint8Array(8))),
      );
    }
    return rounds;
  };
  assert.equal(roundsWith(1), 5_000);
  assert.ok(roundsWith(2) < 1_100);
});

test("CONTINUATION flood: empty frames are limited by number, full ones by size", () => {
  const empty = TestPeer.greeted();
  empty.send(frame(FrameType.headers, 0, 1));
  assert.equal(
    roundsUntilFault(empty, () => frame(FrameType.continuation, 0, 1)),
    HTTP2_LIMITS.continuationsMax,
  );
  assert.equal(empty.fault, "enhanceYourCalm");
  const full = TestPeer.greeted();
  full.send(frame(FrameType.headers, 0, 1));
  assert.equal(
    roundsUntilFault(full, () => frame(FrameType.continuation, 0, 1, new Uint8Array(16_384))),
    HTTP2_LIMITS.headerBlockBytesMax / 16_384,
  );
  assert.equal(full.fault, "enhanceYourCalm");
  const small = TestPeer.greeted();
  small.send(frame(FrameType.headers, 0, 1));
  const count = roundsUntilFault(small, () =>
    frame(FrameType.continuation, 0, 1, new Uint8Array(1_024)),
  );
  assert.ok(count < 2 * HTTP2_LIMITS.continuationsMax, `${count} nearly empty frames`);
});

const resetsOf = (peer: TestPeer): string[] =>
  peer.output().flatMap((received) => (received.kind === "reset" ? [codeName(received.code)] : []));

test("header bomb: one large value that is referenced repeatedly", () => {
  const value = "b".repeat(4_000);
  const entry = joined(hex("40"), literalBlock(["x", value]).subarray(1));
  const bomb = (times: number): Uint8Array =>
    joined(literalBlock(...REQUEST), entry, new Uint8Array(times).fill(0xbe));
  const peer = TestPeer.greeted();
  peer.send(frame(FrameType.headers, ENDED, 1, bomb(60)));
  assert.deepEqual(resetsOf(peer), ["enhanceYourCalm"]);
  assert.deepEqual(peer.events, []);
  const count = roundsUntilFault(peer, (i) => frame(FrameType.headers, ENDED, i * 2 + 3, bomb(60)));
  assert.equal(count, HTTP2_LIMITS.resetsBurst / 20 - 1);
  const worse = TestPeer.greeted();
  worse.send(frame(FrameType.headers, ENDED, 1, bomb(10_000)));
  assert.equal(worse.fault, "enhanceYourCalm", "decoding stops far above the limit");
});

test("header bomb: tiny fields", () => {
  const tiny = (count: number): Uint8Array =>
    joined(literalBlock(...REQUEST), ...Array.from({ length: count }, () => hex("40 01 61 01 62")));
  const peer = TestPeer.greeted({ headerFieldsMax: 256 });
  peer.send(frame(FrameType.headers, ENDED, 1, tiny(300)));
  assert.deepEqual(resetsOf(peer), ["enhanceYourCalm"]);
  peer.send(frame(FrameType.headers, ENDED, 3, joined(literalBlock(...REQUEST), hex("be"))));
  assert.deepEqual(peer.events, ["request 3 /t.T/Echo ended"], "the table contains them anyway");
  peer.send(frame(FrameType.headers, ENDED, 5, tiny(1_100)));
  assert.equal(peer.fault, "enhanceYourCalm");
});

test("header bomb: cookie crumbs", () => {
  const peer = TestPeer.greeted({ headerFieldsMax: 256 });
  const crumbs = Array.from({ length: 250 }, (_, i) => ["cookie", `c${i}=1`] as const);
  peer.send(headers(1, [...REQUEST, ...crumbs], ENDED));
  assert.deepEqual(resetsOf(peer), []);
  peer.send(headers(3, [...REQUEST, ...crumbs, ["cookie", "one too many"]], ENDED));
  assert.deepEqual(resetsOf(peer), ["enhanceYourCalm"]);
});

test("large field lists use the shared memory of all connections, and release it with their streams", () => {
  const memory = new HeaderMemory(500_000);
  const [one, other] = [
    TestPeer.greeted({}, undefined, memory),
    TestPeer.greeted({}, undefined, memory),
  ];
  const large = (id: number): Uint8Array => {
    const block = literalBlock(...REQUEST, ["x", "a".repeat(200_000)]);
    const frames = [frame(FrameType.headers, Flag.endStream, id, block.subarray(0, 16_384))];
    for (let at = 16_384; at < block.length; at += 16_384) {
      const flags = at + 16_384 < block.length ? 0 : Flag.endHeaders;
      frames.push(frame(FrameType.continuation, flags, id, block.subarray(at, at + 16_384)));
    }
    return joined(...frames);
  };
  one.send(large(1));
  assert.ok(memory.freeBytes < 300_000);
  other.send(large(1).subarray(0, 150_000));
  one.send(headers(3, REQUEST, ENDED));
  assert.deepEqual(one.events, ["request 1 /t.T/Echo ended", "request 3 /t.T/Echo ended"]);
  one.send(large(5));
  assert.equal(one.fault, "enhanceYourCalm", "there is no memory for the block");
  one.connection.close();
  other.connection.close();
  assert.equal(memory.freeBytes, 500_000);
});

test("memory that a handler still uses for a reset stream remains counted", () => {
  const memory = new HeaderMemory(50_000);
  const peer = TestPeer.greeted({}, undefined, memory);
  const large = [...REQUEST, ["x", "a".repeat(16_100)], ["y", "a".repeat(10)]] as const;
  for (const id of [1, 3, 5]) {
    peer.send(headers(id, large));
    if (id === 5) break;
    peer.send(rstStream(id));
    peer.connection.hold(peer.stream(id));
  }
  assert.deepEqual(resetsOf(peer), ["refusedStream"]);
  peer.connection.release(peer.stream(1));
  peer.send(headers(7, large, ENDED));
  assert.equal(peer.events.at(-1), "request 7 /t.T/Echo ended");
});

test("the number of settings in a frame is limited", () => {
  const peer = TestPeer.greeted();
  const entries = Array.from(
    { length: HTTP2_LIMITS.settingsMax },
    () => [SettingId.maxFrameSize, 16_384] as const,
  );
  peer.send(settings(...entries));
  assert.equal(peer.fault, undefined);
  peer.send(settings(...entries, [SettingId.enablePush, 0]));
  assert.equal(peer.fault, "enhanceYourCalm");
});

test("zero windows: waiting data is counted, but not written", () => {
  const peer = TestPeer.greeted();
  peer.send(settings([SettingId.initialWindowSize, 0]));
  peer.output();
  for (let i = 0; i < 100; i++) {
    peer.send(headers(i * 2 + 1, REQUEST, ENDED));
    peer.connection.answer(peer.stream(i * 2 + 1), HEAD, NONE, new Uint8Array(1_000), TRAILERS);
  }
  assert.equal(peer.connection.queued.bytes, 100_000);
  assert.equal(peer.connection.queuedBytes, 100_000);
  assert.equal(peer.connection.queuedBytesOf(peer.stream(1).group), 100_000);
  assert.equal(peer.connection.queuedBytesOf("another"), 0);
  assert.ok(peer.connection.outputBytes < 5_000);
  peer.send(...Array.from({ length: 100 }, (_, i) => rstStream(i * 2 + 1)));
  assert.equal(peer.connection.queued.bytes, 0);
});

test("output that is not read ends the connection", () => {
  const peer = TestPeer.greeted({ outputBytesMax: 1_000, controlsBurst: 1e9 });
  const count = roundsUntilFault(peer, () => frame(FrameType.ping, 0, 0, new Uint8Array(8)));
  assert.equal(count, Math.ceil(1_000 / 17));
  assert.equal(peer.fault, "enhanceYourCalm");
  assert.equal(peer.connection.fault?.code, ErrorCode.enhanceYourCalm);
});
