import assert from "node:assert/strict";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { createSecureContext } from "node:tls";
import { gzipSync } from "node:zlib";
import { HANG_MS } from "../../base/test-support/until.ts";
import { mebibytes } from "../../base/units.ts";
import type { Handler } from "../grpc/handler.ts";
import { GrpcError, GrpcStatus } from "../grpc/status.ts";
import { messagePrefix } from "../grpc/framing.ts";
import { echo, type Fixture, grpcFixture } from "../grpc/test-support/fixture.ts";
import { OutgoingFields } from "../http2/fields.ts";
import { ErrorCode } from "../http2/frames.ts";
import { TestAuthority } from "../tls/test-support/authority.ts";
import { Channel, type ChannelOptions } from "./channel.ts";
import { monotonicNow } from "./real-time.ts";
import { HEAD, OK, rawServer } from "./test-support/raw-server.ts";

const NONE = new Uint8Array(0);
const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
const bytesOf = (value: string): Uint8Array => Buffer.from(value);

function open(t: TestContext, target: string, options: Partial<ChannelOptions> = {}): Channel {
  const channel = new Channel({ target, ...options });
  t.after(() => channel.close());
  return channel;
}

async function serve(
  t: TestContext,
  ...parts: Parameters<typeof grpcFixture> extends [unknown, ...infer Rest] ? Rest : never
): Promise<{ fixture: Fixture; channel: Channel }> {
  const fixture = await grpcFixture(t, ...parts);
  const channel = new Channel({ target: `127.0.0.1:${fixture.port}` });
  t.after(() => channel.close());
  return { fixture, channel };
}

function ask(
  channel: Channel,
  path: string,
  message: Uint8Array = NONE,
  {
    deadline = monotonicNow() + HANG_MS,
    metadata = [] as readonly (readonly [string, string])[],
  } = {},
): Promise<Uint8Array> {
  return channel.call({ path, message, metadata, deadline, decode: (bytes) => bytes }).response;
}

const failsWith = (status: number, expected: string | RegExp) => (error: unknown) => {
  assert.ok(error instanceof GrpcError, String(error));
  assert.equal(error.status, status, error.message);
  if (typeof expected === "string") assert.equal(error.text, expected);
  else assert.match(error.text, expected);
  return true;
};

const PATHS = {
  echo: "/t.T/Echo",
  describe: "/t.T/Describe",
  fail: "/t.T/Fail",
  hang: "/t.T/Hang",
  chat: "/t.T/Chat",
};

test("calls: messages of any size, metadata, errors, deadlines and cancellation", async (t) => {
  const ended: string[] = [];
  const handlers: Record<string, Handler> = {
    [PATHS.echo]: echo,
    [PATHS.describe]: {
      kind: "unary",
      handle: (_request, call) =>
        bytesOf(`${call.metadata("token")} ${call.metadata("user-agent")}`),
    },
    [PATHS.fail]: {
      kind: "unary",
      handle: () => {
        throw new Error("50 % of é\n");
      },
    },
    [PATHS.hang]: {
      kind: "unary",
      handle: (_request, call) => {
        call.signal.addEventListener("abort", () => ended.push("aborted"));
        return undefined;
      },
    },
  };
  const { channel } = await serve(t, handlers, {
    options: { messageBytesMax: 5_000_000, streamsMax: 10 },
  });
  const large = Buffer.alloc(5_000_000, "0123456789");
  const small = Array.from({ length: 50 }, (_, i) =>
    ask(channel, PATHS.echo, bytesOf(`message ${i}`)),
  );
  assert.ok(large.equals(await ask(channel, PATHS.echo, large)));
  assert.deepEqual(
    (await Promise.all(small)).map(text),
    small.map((_, i) => `message ${i}`),
  );
  assert.equal((await ask(channel, PATHS.echo)).length, 0);
  const metadata = [["token", "abc"]] as const;
  assert.equal(text(await ask(channel, PATHS.describe, NONE, { metadata })), "abc grpc-walnut");
  await assert.rejects(ask(channel, PATHS.fail), failsWith(GrpcStatus.unknown, "50 % of é\n"));
  await assert.rejects(ask(channel, "/t.T/None"), failsWith(GrpcStatus.unimplemented, /unknown/));

  const late = ask(channel, PATHS.hang, NONE, { deadline: monotonicNow() + 20 });
  await assert.rejects(late, failsWith(GrpcStatus.deadlineExceeded, "context deadline exceeded"));
  const request = {
    path: PATHS.hang,
    message: NONE,
    metadata: [],
    deadline: Infinity,
    decode: () => undefined,
  };
  const call = channel.call(request);
  const reason = new Error("changed my mind");
  call.abort(reason);
  await assert.rejects(call.response, reason);
  const last = channel.call(request);
  await ask(channel, PATHS.echo); // the call before it has arrived
  channel.close();
  await assert.rejects(
    last.response,
    failsWith(GrpcStatus.cancelled, "grpc: the client connection is closing"),
  );
  await assert.rejects(ask(channel, PATHS.echo), failsWith(GrpcStatus.cancelled, /closing/));
});

test("streams: each side waits for the other, and both learn of the end", async (t) => {
  const seen = { sent: 0, received: 0, closed: 0 };
  const size = 100_000;
  const handlers: Record<string, Handler> = {
    [PATHS.chat]: {
      kind: "bidirectional",
      handle: (stream) => {
        const fill = (): void => {
          while (seen.sent < 100) {
            seen.sent++;
            if (!stream.send(Buffer.alloc(size, seen.sent))) return;
          }
          stream.end();
        };
        stream.onMessage = () => {
          if (++seen.received === 100) fill();
        };
        stream.onDrain = fill;
        stream.onClose = () => seen.closed++;
      },
    },
    [PATHS.fail]: {
      kind: "serverStreaming",
      handle: async function* () {
        yield* [bytesOf("one"), bytesOf("two")];
        await Promise.resolve();
        throw new Error("no more");
      },
    },
  };
  const { channel, fixture } = await serve(t, handlers);
  const stream = channel.stream({ path: PATHS.chat, metadata: [], deadline: Infinity });
  let waits = 0;
  for (let i = 0; i < 100; i++) {
    if (stream.write(Buffer.alloc(size))) continue;
    waits++;
    await stream.whenWritable();
  }
  assert.ok(waits > 0, "the queue is limited");
  const first = await stream.next();
  assert.deepEqual(first.value, Buffer.alloc(size, 1));
  await ask(channel, "/t.T/None").catch(() => undefined);
  assert.ok(seen.sent < 50, `${seen.sent} messages were sent and not read`);
  let received = 1;
  for await (const message of stream) assert.deepEqual(message, Buffer.alloc(size, ++received));
  assert.equal(received, 100);

  const failing = channel.stream({ path: PATHS.fail, metadata: [], deadline: Infinity });
  failing.write(NONE);
  failing.end();
  const texts: string[] = [];
  const readAll = async (): Promise<void> => {
    for await (const message of failing) texts.push(text(message));
  };
  await assert.rejects(readAll, failsWith(GrpcStatus.unknown, "no more"));
  assert.deepEqual(texts, ["one", "two"]);
  assert.deepEqual(await failing.next(), { done: true, value: undefined });

  seen.received = 99;
  seen.sent = 0;
  const left = channel.stream({ path: PATHS.chat, metadata: [], deadline: Infinity });
  left.write(NONE);
  for await (const message of left) {
    assert.equal(message.length, size);
    break;
  }
  const canceled = channel.stream({ path: PATHS.chat, metadata: [], deadline: Infinity });
  const pending = canceled.next();
  canceled.cancel();
  await assert.rejects(pending, failsWith(GrpcStatus.cancelled, "Cancelled on client"));
  while (fixture.grpc.callCount > 0) await new Promise((resolve) => void setImmediate(resolve));
  assert.ok(seen.closed >= 2);
});

test("a request that the server did not process is sent again; one that may have been processed is not", async (t) => {
  const served: string[] = [];
  const server = await rawServer(t, (connection, stream, count, socket) => {
    served.push(`${count}:${stream.id}`);
    if (served.length === 1) return connection.reset(stream, ErrorCode.refusedStream);
    if (served.length === 2) return connection.refuseStreams(); // GOAWAY that includes the stream
    if (count === 2) return void socket.destroy();
    connection.answer(stream, HEAD, messagePrefix(2), bytesOf("hi"), OK);
  });
  const channel = open(t, server.target);
  const first = ask(channel, "/t.T/First");
  while (served.length < 2) await new Promise((resolve) => void setImmediate(resolve));
  assert.deepEqual(served, ["1:1", "1:3"]);
  await assert.rejects(
    ask(channel, "/t.T/Lost"),
    failsWith(GrpcStatus.unavailable, "Connection dropped"),
  );
  assert.equal(text(await ask(channel, "/t.T/Again")), "hi");
  assert.deepEqual(served, ["1:1", "1:3", "2:1", "3:1"]);
  server.sockets[0]!.destroy();
  await assert.rejects(first, failsWith(GrpcStatus.unavailable, "Connection dropped"));
});

test("responses that are compressed, incomplete, or not gRPC's", async (t) => {
  const gzip = OutgoingFields.constant([":status", "200"], ["grpc-encoding", "gzip"]);
  const message = gzipSync("compressed");
  const answers: Record<number, (...call: Parameters<Parameters<typeof rawServer>[1]>) => void> = {
    1: (connection, stream) =>
      connection.answer(stream, gzip, messagePrefix(message.length, true), message, OK),
    3: (connection, stream) =>
      connection.answer(stream, HEAD, messagePrefix(2, true), message.subarray(0, 2), OK),
    5: (connection, stream) =>
      connection.finish(stream, OutgoingFields.constant([":status", "503"])),
    7: (connection, stream) =>
      connection.finish(stream, OutgoingFields.constant([":status", "200"], ["grpc-status", "0"])),
    9: (connection, stream) => connection.reset(stream, ErrorCode.internalError),
  };
  const server = await rawServer(t, (connection, stream, ...rest) =>
    answers[stream.id]!(connection, stream, ...rest),
  );
  const channel = open(t, server.target);
  assert.equal(text(await ask(channel, "/t.T/Gzip")), "compressed");
  await assert.rejects(
    ask(channel, "/t.T/Unnamed"),
    failsWith(GrpcStatus.unimplemented, /compressed/),
  );
  await assert.rejects(
    ask(channel, "/t.T/Proxy"),
    failsWith(GrpcStatus.unavailable, "Received HTTP status code 503"),
  );
  await assert.rejects(
    ask(channel, "/t.T/Empty"),
    failsWith(GrpcStatus.unimplemented, "No message received"),
  );
  await assert.rejects(
    ask(channel, "/t.T/Reset"),
    failsWith(GrpcStatus.internal, /Internal server error/),
  );
});

test("a server that responds to no pings is given up while a call is running", async (t) => {
  const server = await rawServer(t, (_connection, _stream, _count, socket) => void socket.pause());
  const channel = open(t, server.target, { keepAlive: { intervalMs: 20, timeoutMs: 20 } });
  await assert.rejects(ask(channel, "/t.T/Silent"), (error: Error) => {
    assert.match((error.cause as Error).message, /does not respond to pings/);
    return failsWith(GrpcStatus.unavailable, "Connection dropped")(error);
  });
});

test("an attempt to connect is repeated until the deadline, whose error has the cause", async (t) => {
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  await new Promise((resolve) => void server.close(resolve));
  const channel = open(t, `127.0.0.1:${port}`);
  await assert.rejects(channel.whenReady(monotonicNow() + 50), (error: Error) => {
    assert.match((error.cause as Error).message, /ECONNREFUSED/);
    return failsWith(GrpcStatus.deadlineExceeded, "context deadline exceeded")(error);
  });
  const ready = channel.whenReady(Infinity);
  const sockets: Socket[] = [];
  const stranger = createServer((socket) => {
    sockets.push(socket.on("error", () => undefined));
    socket.end("HTTP/1.1 400 Bad Request\r\n\r\n");
  });
  t.after(() => stranger.close());
  await once(stranger.listen(port, "127.0.0.1"), "listening");
  while (!/HTTP\/1\.1 only/.test(channel.failure?.message ?? "")) {
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  channel.close();
  await assert.rejects(ready, failsWith(GrpcStatus.cancelled, /closing/));
  for (const socket of sockets) socket.destroy();
});

test("TLS: nothing is sent to a server that is rejected, and invalid settings end the wait", async (t) => {
  const authority = TestAuthority.for(t);
  const { certificate, key } = authority.issue({ hosts: ["localhost"] });
  const tls = { cert: readFileSync(certificate.path, "utf8"), key: readFileSync(key.path, "utf8") };
  const fixture = await grpcFixture(t, { [PATHS.echo]: echo }, { tls });
  const target = `localhost:${fixture.port}`;
  const context = createSecureContext();
  const names: (string | undefined)[] = [];
  const trusting = open(t, target, {
    security: () =>
      Promise.resolve({
        context,
        rejectionReason: (socket) =>
          void names.push(socket.getPeerX509Certificate()?.subjectAltName),
      }),
  });
  assert.equal(text(await ask(trusting, PATHS.echo, bytesOf("secret"))), "secret");
  assert.deepEqual(names, ["DNS:localhost"]);
  const strict = open(t, target, {
    security: () => Promise.resolve({ context, rejectionReason: () => "not trusted" }),
  });
  await assert.rejects(
    ask(strict, PATHS.echo),
    failsWith(GrpcStatus.unavailable, /Last error: not trusted/),
  );
  const unusable = open(t, target, { security: () => Promise.reject(new Error("no key")) });
  await assert.rejects(unusable.whenReady(Infinity), /no key/);
});

test("a proxy connects with the server, or says why not", async (t) => {
  const { port } = await grpcFixture(t, { [PATHS.echo]: echo });
  const asked: string[] = [];
  const proxy = createServer((socket) => {
    socket.once("data", (request) => {
      asked.push(request.toString().split("\r\n").slice(0, 3).join(" | "));
      if (asked.length > 1) return void socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
      const server = connect(port, "127.0.0.1", () => {
        socket.write("HTTP/1.1 200 Connection established\r\n\r\n");
        socket.pipe(server).pipe(socket);
      });
      server.on("error", () => undefined);
    });
    socket.on("error", () => undefined);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.close());
  process.env["https_proxy"] = `http://me:pass@127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  t.after(() => delete process.env["https_proxy"]);
  // A name that only the proxy could resolve.
  const channel = new Channel({ target: "etcd.invalid:2379" });
  assert.equal(text(await ask(channel, PATHS.echo, bytesOf("through"))), "through");
  channel.close();
  const authorization = `Proxy-Authorization: Basic ${Buffer.from("me:pass").toString("base64")}`;
  assert.deepEqual(asked, [
    `CONNECT etcd.invalid:2379 HTTP/1.1 | Host: etcd.invalid:2379 | ${authorization}`,
  ]);
  const refused = open(t, "etcd.invalid:2379");
  await assert.rejects(
    ask(refused, PATHS.echo),
    failsWith(GrpcStatus.unavailable, /rejected .* 403 Forbidden/),
  );
});

test("the error page of a proxy is reported with its HTTP status", async (t) => {
  const proxy = createHttp2Server((_, response) =>
    response.writeHead(413).end("<h1>Too large</h1>"),
  );
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  t.after(() => void proxy.close());
  const { port } = proxy.address() as { port: number };
  const channel = open(t, `127.0.0.1:${port}`);
  await assert.rejects(
    ask(channel, "/t.T/Put"),
    failsWith(GrpcStatus.unknown, "Received HTTP status code 413"),
  );
});

test("a large response is not copied again each time that its size doubles", async (t) => {
  const answer = Buffer.alloc(mebibytes(20), "answer");
  const server = createHttp2Server().on("stream", (stream: ServerHttp2Stream) => {
    stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    stream.resume().write(messagePrefix(answer.length));
    stream.end(answer);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => void server.close());
  const channel = open(t, `127.0.0.1:${(server.address() as AddressInfo).port}`);
  const copies = t.mock.method(Uint8Array.prototype, "set");
  assert.ok(answer.equals(await ask(channel, "/test/Large")));
  const largest = Math.max(...copies.mock.calls.map(({ arguments: [source] }) => source.length));
  assert.ok(
    largest >= mebibytes(4) && largest < mebibytes(8),
    `${largest} bytes were copied at once`,
  );
});

test("a deadline beyond the range of grpc-timeout is sent as the longest timeout", async (t) => {
  const { channel } = await serve(t, {
    [PATHS.describe]: {
      kind: "unary",
      handle: (_request, call) => bytesOf(call.metadata("grpc-timeout")!),
    },
  });
  for (const timeoutMs of [4.22e14, 4.27e14, Number.MAX_SAFE_INTEGER, Number.MAX_VALUE]) {
    const deadline = monotonicNow() + timeoutMs;
    assert.equal(text(await ask(channel, PATHS.describe, NONE, { deadline })), "99999999H");
  }
});
