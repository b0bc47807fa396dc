/** HTTP/1.1 connections over real sockets, with a simulated clock. */
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import net from "node:net";
import { test, type TestContext } from "node:test";
import { plainAnswer, type StreamedResponse } from "./messages.ts";
import type { ResponseStream } from "./response-stream.ts";
import type { HttpHandler, HttpServerOptions } from "./server.ts";
import { type HttpFixture, httpFixture } from "./test-support/fixture.ts";
import { until } from "../../base/test-support/until.ts";

class Client {
  readonly socket: net.Socket;
  text = "";
  #waiting: (() => void)[] = [];

  constructor(t: TestContext, port: number) {
    this.socket = net.connect(port, "127.0.0.1");
    this.socket.on("error", () => undefined);
    const wake = (): void => {
      for (const resolve of this.#waiting.splice(0)) resolve();
    };
    this.socket.on("data", (chunk: Buffer) => {
      this.text += chunk.toString("latin1");
      wake();
    });
    this.socket.on("close", wake);
    t.after(() => void this.socket.destroy());
  }

  /** Waits until this number of responses have started. */
  async responses(count: number): Promise<void> {
    while (this.text.split("HTTP/1.1 ").length <= count) {
      assert.equal(this.socket.closed, false, `the connection ended; received: ${this.text}`);
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }
}

const ASK = "GET /a HTTP/1.1\r\nHost: b\r\n\r\n";

interface Started extends HttpFixture {
  readonly client: Client;
}

async function started(
  t: TestContext,
  handler: HttpHandler<StreamedResponse> = () => plainAnswer(200, "yes"),
  options: Partial<HttpServerOptions> = {},
): Promise<Started> {
  const fixture = await httpFixture(t, { "/a": handler }, options);
  return { ...fixture, client: new Client(t, fixture.port) };
}

/**
 * Asserts that the server keeps the connection until a second before `ms` have passed, and ends it
 * then.
 */
async function closedAfter(
  client: Client,
  { clock, sockets }: HttpFixture,
  ms: number,
): Promise<void> {
  await until(() => sockets[0]?.bytesRead === client.socket.bytesWritten);
  const isOpenAfter = async (stepMs: number): Promise<boolean> => {
    clock.advance(stepMs);
    await clock.yield(); // the server reads pending input before it looks at the time
    await clock.yield();
    return sockets[0]!.writable;
  };
  assert.equal(await isOpenAfter(ms - 1_000), true, `closed before ${ms} ms`);
  assert.equal(await isOpenAfter(1_000), false, `still open after ${ms} ms`);
  await until(() => client.socket.closed);
}

test("an idle connection stays open for the next request", async (t) => {
  const { client, clock } = await started(t);
  client.socket.write(ASK);
  await client.responses(1);
  for (let hour = 0; hour < 24; hour++) clock.advance(3_600_000);
  client.socket.write(ASK);
  await client.responses(2);
});

test("an unfinished request head is closed after one minute", async (t) => {
  const { client, ...server } = await started(t);
  client.socket.write(ASK);
  await client.responses(1);
  client.socket.write("GET /a HTTP/1.1\r\nHo");
  await closedAfter(client, server, 60_000);
  assert.equal(client.text.split("HTTP/1.1 ").length, 2, "no further response was sent");
});

test("pipelined requests are answered in order, each with its own body", async (t) => {
  const { client } = await started(t, async (request) =>
    plainAnswer(200, Buffer.from(await request.body()).toString()),
  );
  const post = (body: string): string =>
    `POST /a HTTP/1.1\r\nHost: b\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
  client.socket.write(post("one") + post("two") + post("three"));
  await client.responses(3);
  assert.deepEqual(client.text.match(/one|two|three/g), ["one", "two", "three"]);
});

test("a client that has finished sending still gets its response", async (t) => {
  const { client } = await started(t, async () => {
    await new Promise((resolve) => void setImmediate(resolve));
    return plainAnswer(200, "yes");
  });
  client.socket.end(ASK);
  await once(client.socket, "close");
  assert.match(client.text, /^HTTP\/1\.1 200 OK[^]*\r\n\r\nyes\n$/);
});

test("an unread body is skipped, unless it is large", async (t) => {
  const { client } = await started(t);
  const post = (bytes: number): string =>
    `POST /a HTTP/1.1\r\nHost: b\r\nContent-Length: ${bytes}\r\n\r\n`;
  client.socket.write(post(1_000) + "x".repeat(1_000) + ASK);
  await client.responses(2);
  assert.doesNotMatch(client.text, /connection: close/i);
  client.socket.write(post(1_000_000));
  await client.responses(3);
  assert.match(client.text, /connection: close/i);
});

test("an idle connection is closed if the server has an idle timeout", async (t) => {
  const { client, ...server } = await started(t, undefined, { limits: { idleMs: 10_000 } });
  client.socket.write(ASK);
  await client.responses(1);
  await closedAfter(client, server, 10_000);
  assert.equal(client.text.split("HTTP/1.1 ").length, 2, "no further response was sent");
});

test("a connection that ends within a request head gets 400", async (t) => {
  const { client } = await started(t);
  client.socket.end("GET /a HTTP/1.1\r\nHo");
  await once(client.socket, "close");
  assert.match(client.text, /^HTTP\/1\.1 400 Bad Request\r\n[^]*\r\n\r\n400 Bad Request$/);
});

test("a client that is still sending receives the rejection", async (t) => {
  const { client } = await started(t);
  client.socket.write(`GET /a HTTP/1.1\r\nHost: b\r\nC: ${"d".repeat(8 * 2 ** 20)}`);
  await client.responses(1);
  assert.match(client.text, /^HTTP\/1\.1 431 /);
});

test("a handler gets an error for an unfinished body, and can respond", async (t) => {
  const { client, ...server } = await started(t, async (request) => {
    const why = await request.body().then(
      () => "whole",
      (error: unknown) => (error as Error).name,
    );
    return plainAnswer(400, why);
  });
  client.socket.write("POST /a HTTP/1.1\r\nHost: b\r\nContent-Length: 5\r\n\r\nabc");
  await closedAfter(client, server, 60_000);
  assert.match(client.text, /^HTTP\/1\.1 400 [^]*\r\n\r\nBodyStalled\n$/);
});

test("a streamed response is sent in parts, has flow control, and ends with its client", async (t) => {
  const begun = new EventEmitter();
  const { client } = await started(t, () => ({
    status: 200,
    begin: (stream) => {
      stream.listen({ onDrain: () => begun.emit("drain"), onClose: () => begun.emit("close") });
      begun.emit("stream", stream);
    },
  }));
  client.socket.write(ASK);
  const [stream] = (await once(begun, "stream")) as [ResponseStream];
  const sent = (piece: string): Promise<void> =>
    new Promise((resolve) => void stream.write(Buffer.from(piece), resolve));
  await Promise.all([sent("one"), sent("and another")]);
  while (!client.text.includes("another")) await once(client.socket, "data");
  assert.match(
    client.text,
    /\r\nTransfer-Encoding: chunked\r\n\r\n3\r\none\r\nb\r\nand another\r\n$/,
  );

  client.socket.pause();
  const large = Buffer.alloc(2 ** 20);
  while (stream.write(large, () => undefined));
  const drained = once(begun, "drain");
  client.socket.resume();
  await drained;

  const closed = once(begun, "close");
  client.socket.end();
  await closed;
});
