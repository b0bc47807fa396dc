import assert from "node:assert/strict";
import test from "node:test";
import * as fc from "fast-check";
import { Http2Connection } from "./connection.ts";
import type { Http2Listener } from "./listener.ts";
import { OutgoingFields } from "./fields.ts";
import { ErrorCode, Flag, FrameType, SettingId } from "./frames.ts";
import { HTTP2_LIMITS } from "./limits.ts";
import type { Http2Stream } from "./stream.ts";
import { CLIENT_REQUIREMENTS } from "./test-support/client-requirements.ts";
import {
  ascii,
  codeName,
  data,
  frame,
  headers,
  HEAD,
  joined,
  number32,
  REQUEST,
  rstStream,
  settings,
  settingsAck,
  TRAILERS,
  windowUpdate,
} from "./test-support/peer.ts";
import { REQUEST_HEAD, ServerPeer } from "./test-support/server-peer.ts";

const NONE = new Uint8Array(0);
const ENDED = Flag.endHeaders | Flag.endStream;
const OK: readonly (readonly [string, string])[] = [[":status", "200"]];
const DONE: readonly (readonly [string, string])[] = [["grpc-status", "0"]];

for (const { section, what, bytes, fresh, verdict } of CLIENT_REQUIREMENTS) {
  test(`RFC 9113 ${section}: ${what}`, () => {
    const peer = fresh === true ? new ServerPeer() : ServerPeer.greeted();
    if (fresh !== true) for (let i = 0; i < 2; i++) peer.request();
    peer.output();
    peer.send(...bytes);
    const output = peer.output();
    if ("connection" in verdict) {
      assert.equal(peer.fault, verdict.connection);
      assert.equal(output.find(({ kind }) => kind === "goaway") !== undefined, true);
    } else if ("stream" in verdict) {
      assert.equal(peer.fault, undefined);
      assert.deepEqual(
        output.flatMap((received) => (received.kind === "reset" ? [codeName(received.code)] : [])),
        [verdict.stream],
      );
      assert.equal(peer.events.at(-1), "invalid 1");
    } else {
      assert.equal(peer.fault, undefined);
      assert.deepEqual(peer.events, verdict.events);
    }
  });
}

test("a request consists of HEADERS and DATA that ends the stream; constant headers are encoded once", () => {
  const peer = ServerPeer.greeted();
  assert.ok(peer.connection.canOpen);
  const head = OutgoingFields.repeated(
    ...REQUEST.map(([name, value]) => ({ name, value, reused: true })),
  );
  const sizes: number[] = [];
  for (const id of [1, 3, 5]) {
    peer.connection.request("", head, ascii("12345"), ascii("hi"));
    sizes.push(peer.connection.outputBytes);
    assert.deepEqual(peer.output(), [
      { kind: "headers", streamId: id, fields: Object.fromEntries(REQUEST), ended: false },
      { kind: "data", streamId: id, bytes: ascii("12345hi"), ended: true },
    ]);
  }
  assert.equal(sizes[2], 9 + REQUEST.length + 9 + 7);
});

test("streams are opened after the server's SETTINGS, up to its limit, and not after a GOAWAY", () => {
  const peer = new ServerPeer();
  assert.equal(peer.connection.canOpen, false);
  peer.send(settings([SettingId.maxConcurrentStreams, 1]));
  assert.equal(peer.connection.canOpen, true);
  peer.request();
  assert.equal(peer.connection.canOpen, false);
  assert.equal(peer.connection.isOpenForStreams, true);
  peer.send(headers(1, [...OK, ...DONE], ENDED));
  assert.equal(peer.connection.canOpen, true);
  peer.send(frame(FrameType.goaway, 0, 0, new Uint8Array(8)));
  assert.equal(peer.connection.isOpenForStreams, false);
});

test("a large request waits for the server's windows, and its headers keep the order of the streams", () => {
  const peer = ServerPeer.greeted({ outputMarkBytes: 1_000 });
  peer.request("x".repeat(70_000));
  peer.request("small");
  const sent = { 1: 0, 3: 0 };
  const order: number[] = [];
  const read = (): void => {
    for (const received of peer.output()) {
      if (received.kind === "headers") order.push(received.streamId);
      if (received.kind === "data") sent[received.streamId as 1 | 3] += received.bytes.length;
    }
  };
  for (let i = 0; i < 10; i++) read();
  assert.deepEqual(order, [1, 3]);
  assert.equal(sent[1] + sent[3], 65_535);
  peer.send(windowUpdate(0, 10_000), windowUpdate(1, 10_000));
  for (let i = 0; i < 10; i++) read();
  assert.deepEqual(sent, { 1: 70_000, 3: 5 });
});

test("late frames on a stream that the client has reset are ignored, however many were reset", () => {
  const peer = ServerPeer.greeted();
  const streams = Array.from({ length: 1_000 }, () => peer.request());
  for (const stream of streams) peer.connection.reset(stream, ErrorCode.cancel);
  for (const { id } of streams) {
    peer.send(headers(id, OK), data(id, ascii("a"), 0), headers(id, DONE, ENDED));
  }
  assert.equal(peer.fault, undefined);
  assert.deepEqual(peer.events, []);
});

test("the server can send a window that was not read, and more after it was", () => {
  const peer = ServerPeer.greeted({ streamWindowBytes: 20_000, connectionWindowBytes: 65_535 });
  const stream = peer.request();
  peer.output();
  peer.send(headers(1, OK), data(1, new Uint8Array(15_000), 0));
  peer.connection.refill(stream, 15_000);
  assert.deepEqual(peer.output(), []);
  peer.connection.refill(stream, 0);
  assert.deepEqual(peer.output(), [{ kind: "window", streamId: 1, increment: 15_000 }]);
  peer.send(data(1, new Uint8Array(16_000), 0), data(1, new Uint8Array(5_000), 0));
  assert.equal(peer.events.at(-1), "invalid 1");
});

test("what follows a flood of PING or empty CONTINUATION is an end of the connection", () => {
  const pings = ServerPeer.greeted();
  const ping = frame(FrameType.ping, 0, 0, new Uint8Array(8));
  pings.send(...Array.from({ length: 10_001 }, () => ping));
  assert.equal(pings.fault, "enhanceYourCalm");
  const empty = ServerPeer.greeted();
  empty.request();
  const part = frame(FrameType.continuation, 0, 1);
  empty.send(headers(1, OK, 0), ...Array.from({ length: 100 }, () => part));
  assert.equal(empty.fault, "enhanceYourCalm");
});

test("the end of a connection is reported to every stream once", () => {
  const peer = ServerPeer.greeted();
  for (let i = 0; i < 2; i++) peer.request();
  peer.connection.close();
  peer.connection.close();
  peer.send(headers(1, OK));
  assert.deepEqual(peer.events, ["lost 1", "lost 3"]);
});

test("an unexpected server is named", () => {
  const textOf = (bytes: Uint8Array): string | undefined =>
    new ServerPeer().send(bytes).connection.fault?.text;
  assert.match(textOf(ascii("HTTP/1.0 400 Bad Request"))!, /HTTP\/1\.1 only, or needs TLS/);
  assert.equal(textOf(Uint8Array.of(0x15, 3, 1, 0, 2, 2, 70, 0, 0)), "the server needs TLS");
  assert.equal(textOf(ascii("SSH-2.0-OpenSSH_9.2p1")), "the server does not speak HTTP/2");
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
  fc.nat(3).map((i) => headers(i * 2 + 1, OK)),
  fc.nat(3).map((i) => headers(i * 2 + 1, DONE, ENDED)),
  fc.nat(3).map((i) => data(i * 2 + 1, ascii("some content"), 0)),
  fc.constantFrom(
    settings(),
    windowUpdate(0, 100),
    rstStream(1),
    frame(7, 0, 0, joined(number32(3), number32(0))),
  ),
);

function run(pieces: readonly Uint8Array[]): object {
  const peer = new ServerPeer();
  peer.send(settings(), settingsAck);
  for (let i = 0; i < 3; i++) peer.request();
  for (const piece of pieces) peer.send(piece);
  return { events: peer.events, output: peer.output(), fault: peer.connection.fault?.text };
}

test("the result does not depend on how the input is split, and no input causes an exception", async () => {
  const cuts = fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1, maxLength: 40 });
  await fc.assert(
    fc.property(fc.array(anyFrame, { maxLength: 15 }), cuts, (frames, cuts) => {
      const bytes = joined(...frames);
      const pieces: Uint8Array[] = [];
      for (let at = 0, i = 0; at < bytes.length; i++) {
        const end = Math.min(bytes.length, at + cuts[i % cuts.length]!);
        pieces.push(bytes.slice(at, end));
        at = end;
      }
      assert.deepEqual(run(pieces), run([bytes]));
    }),
    { numRuns: 500 },
  );
});

/** Responds to each completed request with its own content. */
class Echo implements Http2Listener<Uint8Array[]> {
  connection!: Http2Connection<Uint8Array[]>;
  onRequest(stream: Http2Stream<Uint8Array[]>): void {
    stream.user = [];
  }
  onData(
    stream: Http2Stream<Uint8Array[]>,
    bytes: Uint8Array,
    start: number,
    end: number,
    ended: boolean,
  ): void {
    stream.user!.push(bytes.slice(start, end));
    this.connection.allow(stream, end - start);
    if (ended) this.connection.answer(stream, HEAD, NONE, joined(...stream.user!), TRAILERS);
  }
  onTrailers(): void {
    assert.fail("a client sends no trailers");
  }
  onReset(): void {
    assert.fail("nothing is reset");
  }
  onDrain(): void {
    // The whole response is queued at once.
  }
  onPing(): void {
    // The connection responds to it.
  }
  onPong(): void {
    // None was sent.
  }
}

test("client and server understand each other: every message arrives completely, whatever the limits", async () => {
  const plan = fc.record({
    sizes: fc.array(fc.integer({ min: 0, max: 100_000 }), { minLength: 1, maxLength: 6 }),
    serverWindow: fc.integer({ min: 1_000, max: 40_000 }),
    clientWindow: fc.integer({ min: 1_000, max: 40_000 }),
    mark: fc.constantFrom(1_000, 100_000),
  });
  await fc.assert(
    fc.property(plan, ({ sizes, serverWindow, clientWindow, mark }) => {
      const echo = new Echo();
      const limits = { ...HTTP2_LIMITS, streamWindowBytes: serverWindow, outputMarkBytes: mark };
      const server = new Http2Connection<Uint8Array[]>(limits, echo, 0);
      echo.connection = server;
      const received = new Map<number, string>();
      const peer = new ServerPeer({ streamWindowBytes: clientWindow, outputMarkBytes: mark });
      const client = peer.connection;
      peer.onData = (stream, bytes, start, end) => {
        received.set(
          stream.id,
          (received.get(stream.id) ?? "") + Buffer.from(bytes.subarray(start, end)).toString(),
        );
        client.refill(stream, 0);
      };
      const exchange = (): void => {
        client.pump();
        server.receive(client.takeOutput().slice(), 0);
        server.pump();
        client.receive(server.takeOutput().slice());
      };
      exchange();
      const messages = sizes.map((size, i) => String.fromCharCode(97 + i).repeat(size));
      for (const message of messages) client.request("", REQUEST_HEAD, NONE, ascii(message));
      for (let round = 0; client.streamCount > 0; round++) {
        assert.ok(round < 10_000, "it does not end");
        exchange();
      }
      assert.deepEqual(
        messages.map((_, i) => received.get(i * 2 + 1) ?? ""),
        messages,
      );
      assert.equal(client.fault ?? server.fault, undefined);
    }),
    { numRuns: 60 },
  );
});
