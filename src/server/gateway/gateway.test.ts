/** The gateway over real sockets, with handlers of the test: slow readers, disconnects and timeouts. */
import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import net from "node:net";
import { test, type TestContext } from "node:test";
import { WebSocket } from "ws";
import { until } from "../../base/test-support/until.ts";
import type { Call, Handler, MessageStream } from "../../net/grpc/handler.ts";
import { SharedPort } from "../../net/grpc/port.ts";
import { GRPC_SERVER_DEFAULTS, GrpcServer } from "../../net/grpc/server.ts";
import { GrpcError } from "../../net/grpc/status.ts";
import { HttpServer } from "../../net/http/server.ts";
import { testClock } from "../../net/grpc/test-support/fixture.ts";
import { RangeRequest, RangeResponse } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { LeaseKeepAliveResponse } from "../../base/proto/generated/etcdserverpb/lease.ts";
import { SnapshotResponse } from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import { WatchRequest, WatchResponse } from "../../base/proto/generated/etcdserverpb/watch.ts";
import { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import { Gateway } from "./gateway.ts";
import { GatewaySockets } from "./websocket.ts";

const WATCH = "/etcdserverpb.Watch/Watch";
const RANGE = "/etcdserverpb.KV/Range";
const SNAPSHOT = "/etcdserverpb.Maintenance/Snapshot";

interface Fixture {
  readonly port: number;
  readonly ended: (readonly [path: string, status: number])[];
}

/** @param stallMs time limit for a client that has to send or read */
async function gateway(
  t: TestContext,
  handlers: Readonly<Record<string, Handler>>,
  stallMs = 60_000,
): Promise<Fixture> {
  const ended: [string, number][] = [];
  let started = 0;
  const mapError = (error: unknown): { status: number; text: string } =>
    error instanceof GrpcError ? error : { status: 2, text: String(error) };
  const table = new Map(Object.entries(handlers));
  const observer = {
    started: () => {
      started++;
    },
    ended: (path: string, _: string, status: number) => void ended.push([path, status]),
  };
  const served = new Gateway(
    { messageBytesMax: 100_000 },
    { clock: testClock, handlers: table, mapError, observer },
  );
  const sockets = new GatewaySockets(served, testClock);
  const server = new HttpServer(
    {
      bodyBytesMax: 1_000,
      upgrade: (upgrade) => sockets.accept(upgrade),
      limits: { sweepMs: 20, requestStallMs: stallMs, answerStallMs: stallMs },
    },
    { clock: testClock, table: served },
  );
  const grpc = new GrpcServer(
    { ...GRPC_SERVER_DEFAULTS, messageBytesMax: 100_000 },
    { clock: testClock, handlers: table, mapError, plain: server },
  );
  const shared = await SharedPort.listen(
    { kind: "tcp", host: "127.0.0.1", port: 0 },
    { clock: testClock, grpc, http: server },
  );
  t.after(async () => {
    await shared.stop(1_000);
    await until(() => ended.length === started);
    assert.equal(ended.length, started, "every started call has ended");
  });
  return { port: shared.address.kind === "tcp" ? shared.address.port : 0, ended };
}

const piece = WatchResponse.encode(
  WatchResponse.create({ cancelReason: "x".repeat(10_000) }),
).finish();

/** Sends as fast as the stream accepts, and counts messages. */
class Flood {
  sent = 0;
  aborted = 0;
  readonly handler: Handler = {
    kind: "bidirectional",
    handle: (stream, call) => this.#run(stream, call),
  };

  #run(stream: MessageStream, call: Call): void {
    let isOpen = true;
    const pump = (): void => {
      while (isOpen && !call.signal.aborted) {
        this.sent++;
        isOpen = stream.send(piece);
      }
    };
    stream.onDrain = () => {
      isOpen = true;
      setImmediate(pump);
    };
    call.signal.addEventListener("abort", () => this.aborted++);
    pump();
  }
}

/** Waits until a count stops growing while other requests are served. */
async function settled(port: number, count: () => number): Promise<number> {
  for (let last = -1; ;) {
    const now = count();
    if (now === last) return now;
    assert.ok(now < BUFFERED_MESSAGES_MAX, `${now} messages`);
    last = now;
    await roundTrip(port);
  }
}

/** Sends a request of its own: the server has handled all earlier input when it is answered. */
async function roundTrip(port: number): Promise<void> {
  await (await fetch(`http://127.0.0.1:${port}/v3/nothing`)).text();
}

/** Upper bound for the messages in the buffers of the kernel, Node and the gateway: a few megabytes. */
const BUFFERED_MESSAGES_MAX = 1_500;

test("a client that does not read pauses the handler, and gets everything when it continues", async (t) => {
  const flood = new Flood();
  const { port } = await gateway(t, { [WATCH]: flood.handler });
  const request = http.request({ port, path: "/v3/watch", method: "POST" });
  request.end("{}");
  const [response] = (await once(request, "response")) as [http.IncomingMessage];
  response.pause();
  const stopped = await settled(port, () => flood.sent);
  response.resume();
  await until(() => flood.sent > stopped + 2_000);
  response.destroy();
  await until(() => flood.aborted === 1);
});

test("a client over HTTP/2 or a websocket that does not read pauses the handler, too", async (t) => {
  const flood = new Flood();
  const { port } = await gateway(t, { [WATCH]: flood.handler });
  const session = http2.connect(`http://127.0.0.1:${port}`);
  const stream = session.request({ ":path": "/v3/watch", ":method": "POST" });
  stream.end("{}");
  await once(stream, "response");
  await settled(port, () => flood.sent);
  stream.close(http2.constants.NGHTTP2_CANCEL);
  await until(() => flood.aborted === 1);
  session.destroy();

  const socket = new WebSocket(`ws://127.0.0.1:${port}/v3/watch`);
  await once(socket, "open");
  socket.pause();
  flood.sent = 0;
  socket.send("{}");
  await until(() => flood.sent > 0);
  await settled(port, () => flood.sent);
  socket.terminate();
  await until(() => flood.aborted === 2);
});

test("a generated stream produces its next message only when the client can receive it", async (t) => {
  const blob = SnapshotResponse.encode(
    SnapshotResponse.create({ blob: Buffer.alloc(8_000) }),
  ).finish();
  let made = 0;
  let returned = false;
  const endless: Handler = {
    kind: "serverStreaming",
    handle: async function* () {
      try {
        for (;;) {
          made++;
          yield await Promise.resolve(blob);
        }
      } finally {
        returned = true;
      }
    },
  };
  const { port } = await gateway(t, { [SNAPSHOT]: endless });
  const request = http.request({ port, path: "/v3/maintenance/snapshot", method: "POST" });
  request.end("{}");
  const [response] = (await once(request, "response")) as [http.IncomingMessage];
  response.pause();
  await settled(port, () => made);
  response.destroy();
  await until(() => returned);
});

test("each message of a stream, small or large, is one chunk or one message of a websocket, in the right order", async (t) => {
  const event = { kv: { key: Buffer.alloc(500, "k") } };
  const small = WatchResponse.encode(WatchResponse.create({ watchId: 1 })).finish();
  const some = WatchResponse.fromPartial({ events: Array.from({ length: 100 }, () => event) });
  const pieces = Array.from({ length: 20 }, () => WatchResponse.encode(some).finish());
  const handler: Handler = {
    kind: "bidirectional",
    handle: (stream) => {
      stream.onMessage = () => {
        const head = small.slice();
        stream.send(small);
        stream.send(small);
        stream.sendLarge(head, pieces);
        head.fill(0);
        stream.send(Buffer.concat([small, ...pieces]));
        stream.send(small);
      };
      stream.onEnd = () => stream.end();
    },
  };
  const { port } = await gateway(t, { [WATCH]: handler });
  const key = Buffer.alloc(500, "k").toString("base64");
  const large = `{"result":{"watch_id":"1","events":[${Array.from({ length: 2_000 }, () => `{"kv":{"key":"${key}"}}`).join(",")}]}}`;
  const short = '{"result":{"watch_id":"1"}}';
  const expected = [short, short, large, large, short];
  const raw = net.connect(port, "127.0.0.1").setEncoding("latin1");
  raw.write(
    "POST /v3/watch HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 2\r\n\r\n{}",
  );
  const chunks = expected.map((line) => `${(line.length + 1).toString(16)}\r\n${line}\n\r\n`);
  assert.ok((await raw.toArray()).join("").endsWith(`\r\n\r\n${chunks.join("")}0\r\n\r\n`));
  const answer = await fetch(`http://127.0.0.1:${port}/v3/watch`, { method: "POST", body: "{}" });
  assert.ok((await answer.text()) === `${expected.join("\n")}\n`);
  const socket = new WebSocket(`ws://127.0.0.1:${port}/v3/watch`);
  const messages: string[] = [];
  socket.on("message", (data: Buffer) => messages.push(data.toString()));
  await once(socket, "open");
  socket.send("{}");
  await until(() => messages.length === expected.length);
  assert.ok(messages.every((message, at) => message === expected[at]));
  socket.terminate();
});

test("a large unary response is one message of a websocket", async (t) => {
  const kvs = Array.from({ length: 1_000 }, () => ({
    ...KeyValue.create(),
    value: Buffer.alloc(1_000),
  }));
  const answer = RangeResponse.encode(RangeResponse.fromPartial({ kvs, count: 1 })).finish();
  const { port } = await gateway(t, { [RANGE]: { kind: "unary", handle: () => answer } });
  const socket = new WebSocket(`ws://127.0.0.1:${port}/v3/kv/range`);
  const messages: Buffer[] = [];
  socket.on("message", (data: Buffer) => messages.push(data));
  await once(socket, "open");
  socket.send("{}");
  await once(socket, "close");
  assert.equal(messages.length, 1);
  const { kvs: received } = JSON.parse(messages[0]!.toString()) as { kvs: unknown[] };
  assert.equal(received.length, 1_000);
});

test("a response of any size is one frame of a websocket, also while the client pings", async (t) => {
  for (const bytes of [1, 1_000, 2_000_000]) {
    const kv = { value: Buffer.alloc(bytes) };
    const range = RangeResponse.encode(RangeResponse.fromPartial({ kvs: [kv] })).finish();
    const events = WatchResponse.encode(WatchResponse.fromPartial({ events: [{ kv }] })).finish();
    const watch = (stream: MessageStream): void => {
      stream.onMessage = () => void stream.sendLarge(new Uint8Array(0), [events]);
    };
    const { port } = await gateway(t, {
      [RANGE]: { kind: "unary", handle: () => range },
      [WATCH]: { kind: "bidirectional", handle: watch },
    });
    for (const path of ["kv/range", "watch"]) {
      const socket = new WebSocket(`ws://127.0.0.1:${port}/v3/${path}`);
      const [[response]] = await Promise.all([once(socket, "upgrade"), once(socket, "open")]);
      const received: Buffer[] = [];
      (response as { socket: net.Socket }).socket.prependListener("data", (data: Buffer) => {
        received.push(data);
        if (path === "watch") socket.ping();
      });
      socket.send("{}");
      const [message] = (await once(socket, "message")) as [Buffer];
      assert.equal(received[0]![0], 0x81, "the first frame is the final one");
      assert.ok(
        JSON.stringify(JSON.parse(message.toString())).includes(kv.value.toString("base64")),
      );
      if (path === "watch") await once(socket, "pong");
      socket.terminate();
    }
  }
});

test("a paused handler gets no more messages until it resumes", async (t) => {
  const seen: bigint[] = [];
  let resume: () => void = () => undefined;
  const slow: Handler = {
    kind: "bidirectional",
    handle: (stream) => {
      stream.onMessage = (bytes) => {
        const { requestUnion } = WatchRequest.decode(bytes);
        assert.equal(requestUnion?.$case, "cancelRequest");
        seen.push(BigInt(requestUnion.value.watchId));
        stream.pause();
        resume = () => stream.resume();
      };
      stream.onEnd = () => stream.end();
    },
  };
  const { port, ended } = await gateway(t, { [WATCH]: slow });
  const cancel = (id: number): string => `{"cancel_request":{"watch_id":${id}}}`;
  const answer = fetch(`http://127.0.0.1:${port}/v3/watch`, {
    method: "POST",
    body: [1, 2, 3].map(cancel).join(" "),
  });
  for (const count of [1, 2, 3]) {
    await until(() => seen.length === count);
    await roundTrip(port);
    assert.equal(seen.length, count);
    resume();
  }
  assert.equal((await answer).status, 200);
  assert.deepEqual(ended, [[WATCH, 0]]);
});

test("a handler sees the client's headers as metadata, and that the call is from the gateway", async (t) => {
  let call: Call | undefined;
  const look: Handler = {
    kind: "unary",
    handle: (_, found) => {
      call = found;
      return RangeResponse.encode(RangeResponse.create({ count: 1 })).finish();
    },
  };
  const { port } = await gateway(t, { [RANGE]: look });
  const headers = {
    authorization: "t",
    "grpc-metadata-hasleader": "true",
    "grpc-metadata-x-bin": "AQI=",
    "user-agent": "me",
  };
  const answer = await fetch(`http://127.0.0.1:${port}/v3/kv/range`, {
    method: "POST",
    body: "{}",
    headers,
  });
  assert.equal(await answer.text(), '{"count":"1"}');
  assert.equal(call?.metadata("authorization"), "t");
  assert.equal(call.metadata("hasleader"), "true");
  assert.deepEqual(call.binaryMetadata("x-bin"), [Buffer.from([1, 2])]);
  assert.equal(call.metadata("grpcgateway-user-agent"), "me");
  assert.equal(call.metadata("user-agent"), undefined);
  assert.equal(call.metadata("grpcgateway-accept"), "*/*");
  assert.ok(call.signal.aborted);
});

test("a client that disconnects aborts its call", async (t) => {
  const signals: AbortSignal[] = [];
  const never = (_: unknown, call: Call): undefined => void signals.push(call.signal);
  const { port, ended } = await gateway(t, {
    [RANGE]: { kind: "unary", handle: never },
    [WATCH]: { kind: "bidirectional", handle: never },
  });
  for (const path of ["/v3/kv/range", "/v3/watch"]) {
    const request = http.request({ port, path, method: "POST" });
    request.on("error", () => undefined);
    request.end("{}");
    const count = signals.length + 1;
    await until(() => signals.length === count);
    assert.equal(signals.at(-1)!.aborted, false);
    request.destroy();
    await until(() => signals.at(-1)!.aborted);
  }
  await until(() => ended.length === 2);
  assert.deepEqual(ended, [
    [RANGE, 1],
    [WATCH, 1],
  ]);
});

test("a message above the limit is rejected, and so is JSON that is too long for any message", async (t) => {
  const echo: Handler = { kind: "unary", handle: () => new Uint8Array(0) };
  const { port } = await gateway(t, { [RANGE]: echo });
  const status = async (body: string): Promise<number> => {
    const answer = await fetch(`http://127.0.0.1:${port}/v3/kv/range`, { method: "POST", body });
    await answer.text();
    return answer.status;
  };
  assert.equal(await status(`{"key":"${Buffer.alloc(99_000).toString("base64")}"}`), 200);
  assert.equal(await status(`{"key":"${Buffer.alloc(100_001).toString("base64")}"}`), 429);
  assert.equal(await status(" ".repeat(400_000)), 429);
});

test("a client that does not finish a message or does not read is disconnected; a pause between messages is allowed", async (t) => {
  const flood = new Flood();
  const { port } = await gateway(
    t,
    { [WATCH]: flood.handler, [RANGE]: { kind: "unary", handle: () => new Uint8Array(0) } },
    200,
  );
  const send = (port: number, path: string, body: string): net.Socket => {
    const socket = net.connect({ port, host: "127.0.0.1" });
    socket.on("error", () => undefined);
    const head = `POST ${path} HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n`;
    socket.write(`${head}${Buffer.byteLength(body).toString(16)}\r\n${body}\r\n`);
    return socket;
  };
  const halfMessage = send(port, "/v3/kv/range", '{"key":');
  halfMessage.resume();
  await once(halfMessage, "close");
  const unread = send(port, "/v3/watch", "{}"); // its body does not end, which is allowed
  unread.pause();
  await until(() => flood.aborted === 1);
  unread.destroy();

  const keeper: Handler = {
    kind: "bidirectional",
    handle: (stream) => {
      stream.onMessage = () =>
        stream.send(LeaseKeepAliveResponse.encode(LeaseKeepAliveResponse.create()).finish());
      stream.onEnd = () => stream.end();
    },
  };
  const { port: patient } = await gateway(t, { "/etcdserverpb.Lease/LeaseKeepAlive": keeper }, 200);
  const request = http.request({ port: patient, path: "/v3/lease/keepalive", method: "POST" });
  request.write("{}");
  const [response] = (await once(request, "response")) as [http.IncomingMessage];
  let text = "";
  response.on("data", (chunk: Buffer) => {
    text += chunk.toString();
  });
  // When the timeout has ended a half message that was sent later, it has also passed for the
  // pause.
  const stalled = send(patient, "/v3/lease/keepalive", "{");
  stalled.resume();
  await once(stalled, "close");
  request.end("{}");
  await once(response, "end");
  assert.equal(text, '{"result":{}}\n{"result":{}}\n');
});

test("a request that offers an upgrade to HTTP/2 is served over HTTP/1.1, with its body", async (t) => {
  const seen: string[] = [];
  const look: Handler = {
    kind: "unary",
    handle: (bytes) => {
      seen.push(Buffer.from(RangeRequest.decode(bytes).key).toString());
      return new Uint8Array(0);
    },
  };
  const { port } = await gateway(t, { [RANGE]: look });
  const headers = {
    connection: "Upgrade, HTTP2-Settings",
    upgrade: "h2c",
    "http2-settings": "AAMAAABkAAQAoAAAAAIAAAAA",
  };
  const request = http.request({ port, path: "/v3/kv/range", method: "POST", headers });
  request.end('{"key":"Zm9v"}');
  const [response] = (await once(request, "response")) as [http.IncomingMessage];
  assert.equal(response.statusCode, 200);
  response.resume();
  await once(response, "end");
  assert.deepEqual(seen, ["foo"]);
});

test("an oversized frame closes only its websocket", async (t) => {
  const flood = new Flood();
  const { port } = await gateway(t, { [WATCH]: flood.handler });
  const socket = new WebSocket(`ws://127.0.0.1:${port}/v3/watch`);
  await once(socket, "open");
  socket.send(Buffer.alloc(1_000_000, " "));
  const [code] = (await once(socket, "close")) as [number];
  assert.equal(code, 1009);
});
