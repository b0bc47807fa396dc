import assert from "node:assert/strict";
import test from "node:test";
import * as fc from "fast-check";
import { OutgoingFields } from "./fields.ts";
import { DEFAULT_WINDOW_BYTES, ErrorCode, Flag, FrameType, PREFACE, SettingId } from "./frames.ts";
import { HTTP2_LIMITS } from "./limits.ts";
import {
  type ReceivedFrame,
  ascii,
  codeName,
  data,
  frame,
  HEAD,
  headers,
  joined,
  Recorder,
  REQUEST,
  rstStream,
  settings,
  settingsAck,
  TestPeer,
  TRAILERS,
  windowUpdate,
} from "./test-support/peer.ts";
import { REQUIREMENTS } from "./test-support/requirements.ts";

const NONE = new Uint8Array(0);
const ENDED = Flag.endHeaders | Flag.endStream;
const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");

for (const { section, what, bytes, fresh, streamsMax, verdict } of REQUIREMENTS) {
  test(`RFC 9113 ${section}: ${what}`, () => {
    const peer =
      fresh === true
        ? new TestPeer()
        : TestPeer.greeted(streamsMax === undefined ? {} : { streamsMax });
    peer.send(...bytes);
    const frames = peer.output();
    const goaway = frames.find((received) => received.kind === "goaway");
    const resets = frames.filter((received) => received.kind === "reset");
    if ("connection" in verdict) {
      assert.equal(peer.fault, verdict.connection);
      assert.equal(goaway?.code, ErrorCode[verdict.connection]);
    } else if ("stream" in verdict) {
      assert.equal(peer.fault, undefined);
      assert.deepEqual(
        resets.map(({ code }) => codeName(code)),
        [verdict.stream],
      );
    } else {
      assert.equal(peer.fault, undefined);
      assert.deepEqual(peer.events, verdict.events);
    }
  });
}

test("the server's SETTINGS contain its limits, and the connection's window is enlarged", () => {
  const peer = new TestPeer();
  const [first, window] = peer.output();
  assert.deepEqual(first, {
    kind: "settings",
    entries: {
      [SettingId.headerTableSize]: 4_096,
      [SettingId.maxConcurrentStreams]: 100_000,
      [SettingId.initialWindowSize]: 65_535,
      [SettingId.maxHeaderListSize]: 2_097_152,
    },
  });
  assert.deepEqual(window, {
    kind: "window",
    streamId: 0,
    increment: 16 * 1024 * 1024 - DEFAULT_WINDOW_BYTES,
  });
});

test("SETTINGS and PING are acknowledged in order", () => {
  const peer = TestPeer.greeted();
  peer.send(settings(), frame(FrameType.ping, 0, 0, ascii("abcdefgh")));
  assert.deepEqual(peer.output(), [
    { kind: "settingsAck" },
    { kind: "ping", ack: true, payload: ascii("abcdefgh") },
  ]);
  assert.deepEqual(peer.events, ["ping"]);
});

test("the protocol's default window applies to streams from before the acknowledgement of the server's SETTINGS", () => {
  const peer = new TestPeer({ streamWindowBytes: 32_768 });
  peer.send(PREFACE, settings(), headers(1));
  assert.equal(peer.stream(1).receiveWindow, 65_535);
  for (let i = 0; i < 3; i++) peer.send(data(1, new Uint8Array(16_384), 0));
  peer.send(settingsAck, headers(3));
  assert.equal(peer.fault, undefined);
  assert.equal(peer.stream(1).receiveWindow, 65_535 - 3 * 16_384);
  assert.deepEqual(peer.output().at(-1), {
    kind: "window",
    streamId: 1,
    increment: 65_535 - 32_768,
  });
  assert.equal(peer.stream(3).receiveWindow, 32_768);
});

test("received data is added to the connection's window again, whether or not it was read", () => {
  const peer = TestPeer.greeted({ connectionWindowBytes: 65_535 });
  for (let id = 1; id < 20; id += 2) {
    peer.send(headers(id), data(id, new Uint8Array(16_384)));
    const more = peer.output().filter((received) => received.kind === "window");
    for (const { streamId } of more) assert.equal(streamId, 0);
  }
  assert.equal(peer.fault, undefined);
  const sender = TestPeer.greeted({ connectionWindowBytes: 65_535, streamWindowBytes: 1 << 20 });
  sender.send(headers(1));
  const flood = Array.from({ length: 5 }, () => data(1, new Uint8Array(16_384), 0));
  sender.send(...flood);
  assert.equal(sender.fault, undefined, "the window is enlarged again after each half");
});

test("a response consists of HEADERS, DATA and HEADERS, and closes the stream", () => {
  const peer = TestPeer.greeted();
  peer.send(headers(1, REQUEST, ENDED));
  peer.connection.answer(peer.stream(1), HEAD, ascii("12345"), ascii("message"), TRAILERS);
  assert.deepEqual(peer.output(), [
    {
      kind: "headers",
      streamId: 1,
      fields: { ":status": "200", "content-type": "text/plain" },
      ended: false,
    },
    { kind: "data", streamId: 1, bytes: ascii("12345message"), ended: false },
    { kind: "headers", streamId: 1, fields: { "grpc-status": "0" }, ended: true },
  ]);
  assert.equal(peer.connection.streamCount, 0);
  assert.ok(peer.stream(1).closed);
});

test("nothing is sent on a stream after its end", () => {
  const peer = TestPeer.greeted();
  peer.send(headers(1));
  const stream = peer.stream(1);
  peer.connection.finish(stream, TRAILERS);
  peer.output();
  peer.connection.respond(stream, HEAD);
  assert.equal(peer.connection.send(stream, NONE, ascii("late")), false);
  peer.connection.finish(stream, TRAILERS);
  assert.deepEqual(peer.output(), []);
  peer.connection.reset(stream, ErrorCode.noError);
  peer.connection.reset(stream, ErrorCode.noError);
  assert.deepEqual(peer.output(), [{ kind: "reset", streamId: 1, code: 0 }]);
});

test("frames on a stream that the server has reset are ignored", () => {
  const peer = TestPeer.greeted();
  peer.send(headers(1));
  peer.connection.reset(peer.stream(1), ErrorCode.noError);
  peer.output();
  peer.send(data(1, ascii("a"), 0), headers(1, [["x", "y"]], ENDED), windowUpdate(1, 5));
  assert.deepEqual(peer.output(), []);
  assert.equal(peer.fault, undefined);
});

test("data waits for the client's windows, and continues when they grow", () => {
  const peer = TestPeer.greeted();
  peer.send(settings([SettingId.initialWindowSize, 10]), headers(1, REQUEST, ENDED));
  peer.output();
  peer.connection.answer(peer.stream(1), HEAD, ascii("12345"), ascii("abcdefghij"), TRAILERS);
  const sent = (): string[] =>
    peer
      .output()
      .map((received) => (received.kind === "data" ? text(received.bytes) : received.kind));
  assert.deepEqual(sent(), ["headers", "12345abcde"]);
  assert.equal(peer.connection.queued.bytes, 5);
  peer.send(windowUpdate(1, 2));
  assert.deepEqual(sent(), ["fg"]);
  peer.send(settings([SettingId.initialWindowSize, 0]), windowUpdate(1, 11));
  assert.deepEqual(sent(), ["settingsAck", "h"]);
  peer.send(settings([SettingId.initialWindowSize, 100]));
  assert.deepEqual(sent(), ["settingsAck", "ij", "headers"]);
  assert.equal(peer.connection.streamCount, 0);
});

test("a window above the maximum ends the connection, and no stream's window exceeds it", () => {
  const peer = TestPeer.greeted();
  const most = 2 ** 31 - 1;
  peer.send(
    headers(1, REQUEST, ENDED),
    headers(3, REQUEST, ENDED),
    windowUpdate(3, most - DEFAULT_WINDOW_BYTES),
  );
  const [first, second] = [peer.stream(1), peer.stream(3)];
  assert.deepEqual([first.sendWindow, second.sendWindow], [DEFAULT_WINDOW_BYTES, most]);
  peer.send(settings([SettingId.initialWindowSize, DEFAULT_WINDOW_BYTES + 1]));
  assert.equal(peer.fault, "flowControlError");
  assert.equal(second.sendWindow, most);
});

test("streams send one frame in turn", () => {
  const peer = TestPeer.greeted();
  peer.send(windowUpdate(0, 1 << 20), headers(1, REQUEST, ENDED), headers(3, REQUEST, ENDED));
  for (const id of [1, 3]) {
    peer.connection.answer(peer.stream(id), HEAD, NONE, new Uint8Array(40_000), TRAILERS);
  }
  const order = peer
    .output()
    .flatMap((received) => (received.kind === "data" ? [received.streamId] : []));
  assert.deepEqual(order, [1, 3, 1, 3, 1, 3]);
});

test("a sender is paused above the queue limit, and notified when it can continue", () => {
  const peer = TestPeer.greeted({ streamQueueMarkBytes: 1_000 });
  peer.send(settings([SettingId.initialWindowSize, 0]), headers(1));
  const stream = peer.stream(1);
  peer.connection.respond(stream, HEAD);
  assert.equal(peer.connection.send(stream, NONE, new Uint8Array(999)), true);
  assert.equal(peer.connection.send(stream, NONE, new Uint8Array(1)), false);
  peer.send(windowUpdate(1, 999));
  peer.output();
  assert.deepEqual(peer.events.slice(1), []);
  peer.send(windowUpdate(1, 1));
  peer.output();
  assert.deepEqual(peer.events.slice(1), ["drain 1"]);
});

test("above the output limit, responses wait and keep their order", () => {
  const peer = TestPeer.greeted({ outputMarkBytes: 1_000 });
  const count = 20;
  for (let i = 0; i < count; i++) {
    peer.send(headers(i * 2 + 1, REQUEST, ENDED));
    peer.connection.answer(peer.stream(i * 2 + 1), HEAD, NONE, new Uint8Array(300), TRAILERS);
  }
  assert.ok(peer.connection.outputBytes < 1_500);
  assert.ok(peer.connection.streamCount > 10);
  const frames: ReceivedFrame[] = [];
  for (let round = 0; round < count && peer.connection.streamCount > 0; round++) {
    frames.push(...peer.output());
  }
  frames.push(...peer.output());
  for (let i = 0; i < count; i++) {
    const kinds = frames.flatMap((received) =>
      "streamId" in received && received.streamId === i * 2 + 1 ? [received.kind] : [],
    );
    assert.deepEqual(kinds, ["headers", "data", "headers"]);
  }
});

test("a field block larger than a frame continues in CONTINUATION frames", () => {
  const peer = TestPeer.greeted();
  peer.send(headers(1, REQUEST, ENDED));
  const value = "~".repeat(40_000);
  peer.connection.finish(peer.stream(1), OutgoingFields.of({ name: "grpc-message", value }));
  assert.deepEqual(peer.output(), [
    { kind: "headers", streamId: 1, fields: { "grpc-message": value }, ended: true },
  ]);
});

test("a shutdown has two steps: streams in transit are served, later ones are ignored", () => {
  const peer = TestPeer.greeted();
  peer.send(headers(1));
  peer.connection.announceShutdown();
  peer.send(headers(3, REQUEST, ENDED));
  peer.connection.refuseStreams();
  peer.connection.refuseStreams();
  peer.send(headers(5), data(5, ascii("a")));
  const farewells = peer
    .output()
    .flatMap((received) => (received.kind === "goaway" ? [[received.lastId, received.code]] : []));
  assert.deepEqual(farewells, [
    [0x7fff_ffff, 0],
    [3, 0],
  ]);
  assert.deepEqual(peer.events, ["request 1 /t.T/Echo", "request 3 /t.T/Echo ended"]);
  assert.equal(peer.connection.isDrained, false);
  peer.connection.finish(peer.stream(3), TRAILERS);
  peer.send(rstStream(1));
  assert.ok(peer.connection.isDrained);
});

test("the end of a connection is reported to every stream once", () => {
  const peer = TestPeer.greeted();
  peer.send(headers(1), headers(3));
  peer.connection.close();
  peer.connection.close();
  peer.send(headers(5));
  assert.deepEqual(peer.events.slice(2), ["reset 1", "reset 3"]);
});

test("work for closed streams counts towards the limit", () => {
  const peer = TestPeer.greeted({ streamsMax: 2 });
  peer.connection.hold();
  peer.connection.hold();
  peer.send(headers(1, REQUEST, ENDED));
  assert.deepEqual(peer.output(), [{ kind: "reset", streamId: 1, code: ErrorCode.refusedStream }]);
  peer.connection.release();
  peer.send(headers(3, REQUEST, ENDED));
  assert.deepEqual(peer.events, ["request 3 /t.T/Echo ended"]);
});

test("the start time of an incomplete frame is known", () => {
  const peer = TestPeer.greeted();
  assert.equal(peer.connection.partialSince, undefined);
  peer.now = 5;
  peer.send(headers(1).subarray(0, 12));
  peer.now = 9;
  peer.send(headers(1).subarray(12, 14));
  assert.equal(peer.connection.partialSince, 5);
  peer.send(headers(1).subarray(14));
  assert.equal(peer.connection.partialSince, undefined);
  peer.now = 20;
  peer.send(frame(FrameType.headers, 0, 3, NONE));
  assert.equal(peer.connection.partialSince, 20);
});

// ---- Generated input.

const anyFrame = fc.oneof(
  fc
    .record({
      type: fc.integer({ min: 0, max: 10 }),
      flags: fc.integer({ min: 0, max: 255 }),
      streamId: fc.integer({ min: 0, max: 9 }),
      payload: fc.uint8Array({ maxLength: 20 }),
    })
    .map(({ type, flags, streamId, payload }) => frame(type, flags, streamId, payload)),
  fc.nat(6).map((i) => headers(i * 2 + 1, REQUEST, i % 2 === 0 ? ENDED : Flag.endHeaders)),
  fc.nat(6).map((i) => data(i * 2 + 1, ascii("some content"), i % 2)),
  fc.constantFrom(
    settings(),
    settings([SettingId.initialWindowSize, 3]),
    windowUpdate(0, 100),
    rstStream(1),
  ),
);

/** Responds to each completed request with its own content. */
class Echo extends Recorder {
  override onData(...[stream, bytes, start, end, ended]: Parameters<Recorder["onData"]>): void {
    super.onData(stream, bytes, start, end, ended);
    if (ended) this.peer?.connection.answer(stream, HEAD, NONE, bytes.slice(start, end), TRAILERS);
  }
  peer: TestPeer | undefined;
}

function run(pieces: readonly Uint8Array[]): {
  events: readonly string[];
  frames: ReceivedFrame[];
  fault: string | undefined;
} {
  const echo = new Echo();
  const peer = new TestPeer({}, echo);
  echo.peer = peer;
  for (const piece of pieces) peer.send(piece);
  return { events: echo.events, frames: peer.output(), fault: peer.connection.fault?.text };
}

test("the responses do not depend on how the input is split", async () => {
  const cuts = fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1, maxLength: 40 });
  await fc.assert(
    fc.property(fc.array(anyFrame, { maxLength: 25 }), cuts, (frames, cuts) => {
      const bytes = joined(PREFACE, settings(), ...frames);
      const pieces: Uint8Array[] = [];
      for (let at = 0, i = 0; at < bytes.length; i++) {
        const end = Math.min(bytes.length, at + cuts[i % cuts.length]!);
        pieces.push(bytes.slice(at, end));
        at = end;
      }
      assert.deepEqual(run(pieces), run([bytes]));
    }),
    { numRuns: 1_000 },
  );
});

test("no input causes an exception, and all output is valid HTTP/2", async () => {
  await fc.assert(
    fc.property(fc.array(fc.uint8Array({ maxLength: 200 }), { maxLength: 6 }), (pieces) => {
      run([PREFACE, settings(), ...pieces]);
      run(pieces);
    }),
    { numRuns: 1_000 },
  );
});

test("every response arrives completely and in order, whatever the client's windows", async () => {
  const plan = fc.record({
    initialWindow: fc.integer({ min: 0, max: 40_000 }),
    sizes: fc.array(fc.integer({ min: 0, max: 50_000 }), { minLength: 1, maxLength: 8 }),
    grants: fc.array(fc.integer({ min: 500, max: 30_000 }), { minLength: 3, maxLength: 12 }),
    mark: fc.constantFrom(1_000, 20_000, HTTP2_LIMITS.outputMarkBytes),
  });
  await fc.assert(
    fc.property(plan, ({ initialWindow, sizes, grants, mark }) => {
      const peer = TestPeer.greeted({ outputMarkBytes: mark });
      peer.send(settings([SettingId.initialWindowSize, initialWindow]));
      const windows = new Map<number, number>([[0, DEFAULT_WINDOW_BYTES]]);
      const got = new Map<number, number[]>();
      for (const [i, size] of sizes.entries()) {
        const id = i * 2 + 1;
        windows.set(id, initialWindow);
        peer.send(headers(id, REQUEST, ENDED));
        const body = Uint8Array.from({ length: size }, (_, at) => (at * 7 + id) & 255);
        peer.connection.answer(peer.stream(id), HEAD, NONE, body, TRAILERS);
      }
      for (let round = 0; peer.connection.streamCount > 0; round++) {
        assert.ok(round < 10_000, "it does not end");
        peer.now += 10;
        take(peer, windows, got);
        const grant = grants[round % grants.length]!;
        const streams = [0, ...sizes.map((_, i) => i * 2 + 1)];
        const id = streams[round % streams.length]!;
        windows.set(id, windows.get(id)! + grant);
        peer.send(windowUpdate(id, grant));
      }
      while (peer.connection.outputBytes > 0) take(peer, windows, got);
      for (const [i, size] of sizes.entries()) {
        const id = i * 2 + 1;
        const expected = Array.from({ length: size }, (_, at) => (at * 7 + id) & 255);
        assert.deepEqual(got.get(id) ?? [], expected);
      }
      assert.equal(peer.connection.queued.bytes, 0);
    }),
    { numRuns: 60 },
  );
});

/** Reads the new output, and checks it against the windows. */
function take(peer: TestPeer, windows: Map<number, number>, got: Map<number, number[]>): void {
  for (const received of peer.output()) {
    if (received.kind !== "data") continue;
    for (const id of [0, received.streamId]) {
      windows.set(id, windows.get(id)! - received.bytes.length);
      assert.ok(windows.get(id)! >= 0, "no more is sent than the client allows");
    }
    const bytes = got.get(received.streamId) ?? [];
    bytes.push(...received.bytes);
    got.set(received.streamId, bytes);
  }
}
