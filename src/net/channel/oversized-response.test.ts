import assert from "node:assert/strict";
import { once } from "node:events";
import { constants, createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { HANG_MS, until } from "../../base/test-support/until.ts";
import { mebibytes } from "../../base/units.ts";
import { messagePrefix } from "../grpc/framing.ts";
import { GrpcStatus } from "../grpc/status.ts";
import { Channel } from "./channel.ts";
import { monotonicNow } from "./real-time.ts";

const RESPONSE = Buffer.alloc(mebibytes(20), "an answer");
const HALF = RESPONSE.subarray(0, RESPONSE.length / 2);

type Chunks = AsyncIterable<Uint8Array>;

/**
 * Makes a call whose response does not fit, and returns both of its ends. The server has announced
 * `RESPONSE`, and sent nothing of it.
 */
async function begin(
  t: TestContext,
  status = "0",
): Promise<{ chunks: Chunks; stream: ServerHttp2Stream; channel: Channel }> {
  const streams: ServerHttp2Stream[] = [];
  const server = createServer({ maxSessionMemory: 100 }).on(
    "stream",
    (stream: ServerHttp2Stream) => {
      const isFirst = streams.push(stream) === 1;
      stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
      stream.on("wantTrailers", () =>
        stream.sendTrailers({ "grpc-status": isFirst ? status : "0" }),
      );
      stream.on("error", () => undefined); // some tests reset it
      stream.resume().write(messagePrefix(isFirst ? RESPONSE.length : 0));
      if (!isFirst) stream.end();
    },
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  const channel = new Channel({ target: `127.0.0.1:${(server.address() as AddressInfo).port}` });
  t.after(() => {
    channel.close();
    server.close();
  });
  const chunks = await call(channel);
  assert.ok(chunks !== "held");
  return { chunks, stream: streams[0]!, channel };
}

function call(channel: Channel): Promise<Chunks | "held"> {
  return channel.call<Chunks | "held">({
    path: "/test/Large",
    message: new Uint8Array(0),
    metadata: [],
    deadline: monotonicNow() + HANG_MS,
    decode: () => "held",
    oversize: { fits: () => false, take: (chunks) => chunks },
  }).response;
}

test("a response that does not fit arrives whole, and only as fast as it is read", async (t) => {
  const { chunks, stream, channel } = await begin(t);
  stream.end(RESPONSE);
  // Each of these round trips would let the server send another window.
  for (let trip = 0; trip < 40; trip++) assert.equal(await call(channel), "held");
  const sent = stream.session!.socket.bytesWritten;
  assert.ok(sent < mebibytes(3), `${sent} bytes were sent`);
  assert.ok(RESPONSE.equals(await buffer(chunks)));
});

test("its chunks fail if the call fails after the whole message", async (t) => {
  const { chunks, stream } = await begin(t, String(GrpcStatus.unavailable));
  stream.end(RESPONSE);
  await assert.rejects(buffer(chunks), { status: GrpcStatus.unavailable });
});

test("its chunks fail if the message is shorter or longer than its prefix says", async (t) => {
  const short = await begin(t);
  short.stream.end(HALF);
  await assert.rejects(buffer(short.chunks), { text: "No message received" });
  const long = await begin(t);
  long.stream.end(Buffer.concat([RESPONSE, messagePrefix(0)]));
  await assert.rejects(buffer(long.chunks), { text: "Too many responses received" });
});

test("its chunks fail if the connection was lost before anybody read them", async (t) => {
  const { chunks, stream, channel } = await begin(t);
  stream.session!.destroy();
  await until(
    async () => (await call(channel).catch(() => "failed")) === "held",
    "a new connection",
  );
  await assert.rejects(buffer(chunks), { name: "GrpcError" });
});

test("a reader that leaves its loop cancels the call", async (t) => {
  const { chunks, stream } = await begin(t);
  stream.write(HALF);
  const closed = once(stream, "close");
  for await (const chunk of chunks) if (chunk.length > 0) break;
  await closed;
  assert.equal(stream.rstCode, constants.NGHTTP2_CANCEL);
});
