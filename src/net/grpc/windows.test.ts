/** A client that obeys flow control can always finish its request, in few round trips. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { Duplex } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { ManualClock } from "../http/test-support/manual-clock.ts";
import { DEFAULT_WINDOW_BYTES, Flag, PREFACE } from "../http2/frames.ts";
import {
  FrameReader,
  data,
  headers,
  joined,
  REQUEST,
  rstStream,
  settings,
  settingsAck,
} from "../http2/test-support/peer.ts";
import { frameMessage, messagePrefix } from "./framing.ts";
import type { Handler } from "./handler.ts";
import type { HttpCallHandler } from "./calls/http-call.ts";
import { GRPC_LIMITS } from "./limits.ts";
import { GRPC_SERVER_DEFAULTS, GrpcServer } from "./server.ts";
import { echo } from "./test-support/fixture.ts";

const sink: Handler = { kind: "bidirectional", handle: () => undefined };
const message = (bytes: number): Uint8Array => frameMessage(new Uint8Array(bytes));
const PLAIN = REQUEST.filter(([name]) => name.startsWith(":"));

/** A new connection, whose client reads the server's SETTINGS only after its first flight on stream 1. */
function connect(
  t: TestContext,
  serve: Handler | HttpCallHandler,
  streamWindowBytes = DEFAULT_WINDOW_BYTES,
) {
  const isPlain = typeof serve === "function";
  const limits = {
    ...GRPC_LIMITS,
    gatheredBytesMax: 1,
    http2: { ...GRPC_LIMITS.http2, streamWindowBytes },
  };
  const server = new GrpcServer(
    { ...GRPC_SERVER_DEFAULTS, messageBytesMax: 2e6, limits },
    {
      clock: new ManualClock(),
      handlers: new Map(isPlain ? [] : [["/t.T/Echo", serve]]),
      mapError: (error) => assert.fail(String(error)),
      plain: isPlain ? { bodyBytesMax: 2e6, answer: serve } : undefined,
    },
  );
  t.after(() => server.destroy());
  const reader = new FrameReader();
  let window = DEFAULT_WINDOW_BYTES;
  let isNew = true;
  const socket = new Duplex({
    read: () => undefined,
    write: (chunk: Uint8Array, _, done) => {
      for (const answer of reader.read(chunk)) {
        if (answer.kind === "window" && answer.streamId === 1) window += answer.increment;
      }
      done();
    },
  });
  server.accept(socket);
  socket.push(joined(PREFACE, settings(), headers(1, isPlain ? PLAIN : REQUEST)));
  const send = async (...frames: Uint8Array[]): Promise<void> => {
    socket.push(joined(...frames));
    for (let turn = 0; turn < 10 || socket.isPaused(); turn++) await setImmediate();
  };
  /** Returns the number of round trips. */
  const upload = async (body: Uint8Array, padding = 0): Promise<number> => {
    let trips = 0;
    for (let at = 0; at < body.length; trips++) {
      assert.ok(window > 0, `both ends wait after ${at} of ${body.length} bytes`);
      const frames: Uint8Array[] = [];
      while (window > 0 && at < body.length) {
        const pad = window > padding ? padding : 0;
        const part = body.subarray(at, at + Math.min(16_384, window) - pad);
        const payload =
          pad === 0 ? part : joined(Uint8Array.of(pad - 1), part, new Uint8Array(pad - 1));
        frames.push(data(1, payload, pad === 0 ? 0 : Flag.padded));
        at += part.length;
        window -= payload.length;
      }
      await send(...frames, ...(isNew ? [settingsAck] : []));
      if (isNew) window += streamWindowBytes - DEFAULT_WINDOW_BYTES;
      isNew = false;
    }
    return trips;
  };
  return { send, upload };
}

for (const window of [32_768, DEFAULT_WINDOW_BYTES, 100_000]) {
  test(`requests that begin before the SETTINGS with a window of ${window} are completed`, async (t) => {
    for (const bytes of [65_530, 65_531, 80_000, 95_000, 131_065, 131_066, 1_500_000]) {
      assert.equal(await connect(t, echo, window).upload(message(bytes)), bytes > 65_530 ? 2 : 1);
    }
    await connect(t, sink, window).upload(
      joined(...Array.from({ length: 5_000 }, () => message(30))),
    );
  });
}

test("padding does not close a window", async (t) => {
  const { send, upload } = connect(t, echo);
  const body = message(1_000_000);
  await upload(body.subarray(0, 10));
  await send();
  for (let at = 10; at < 410; at++) await upload(body.subarray(at, at + 1), 256);
  await upload(body.subarray(410), 256);
});

test("a stream whose message has overtaken a large one can send a large one itself", async (t) => {
  const { send, upload } = connect(t, sink);
  await send(headers(3), data(3, messagePrefix(1_000_000), 0));
  await upload(message(120_000));
  await send(rstStream(3));
  await upload(message(1_000_000));
});

for (const reads of ["all", "one piece"]) {
  test(`an HTTP body of 1 MB takes two round trips if its handler reads ${reads}`, async (t) => {
    const { upload } = connect(t, async (_, request) => {
      let bytes = 0;
      for await (const { length } of request.pieces(() => true)) {
        if (reads !== "all") break;
        bytes += length;
        if (bytes === 1_000_000) break;
      }
      return { status: 200, body: "" };
    });
    assert.equal(await upload(new Uint8Array(1_000_000)), 2);
  });
}
