/** The transport between sockets and handlers: flow control, compression, metadata and timeouts. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { test, type TestContext } from "node:test";
import { gzipSync } from "node:zlib";
import * as grpc from "@grpc/grpc-js";
import { ErrorCode, Flag, FrameType, SettingId } from "../http2/frames.ts";
import {
  data,
  frame,
  headers,
  joined,
  REQUEST,
  rstStream,
  settings,
  settingsAck,
  windowUpdate,
} from "../http2/test-support/peer.ts";
import { frameMessage, messagePrefix } from "./framing.ts";
import type { Handler, MessageStream } from "./handler.ts";
import { GRPC_LIMITS, type GrpcLimits } from "./limits.ts";
import { GrpcError, GrpcStatus } from "./status.ts";
import { echo, type Fixture, grpcFixture } from "./test-support/fixture.ts";
import { ManualClock } from "../http/test-support/manual-clock.ts";
import { RawClient } from "./test-support/raw-client.ts";

const same = (message: Buffer): Buffer => message;
/** A request's headers with another path. */
const pathOf = (path: string): (readonly [string, string])[] =>
  REQUEST.map(([name, value]) => [name, name === ":path" ? path : value] as const);
const ENDED = Flag.endHeaders | Flag.endStream;
const withLimits = (limits: Partial<GrpcLimits>): { limits: GrpcLimits } => ({
  limits: { ...GRPC_LIMITS, ...limits },
});

/** A handler that answers on command and records its calls. */
class Slow {
  readonly answers: ((answer: Uint8Array) => void)[] = [];
  readonly signals: AbortSignal[] = [];
  #waiting: (() => void)[] = [];
  readonly handler: Handler = {
    kind: "unary",
    handle: (_request, call) =>
      new Promise((resolve) => {
        this.answers.push(resolve);
        this.signals.push(call.signal);
        const waiting = this.#waiting;
        this.#waiting = [];
        for (const wake of waiting) wake();
      }),
  };

  /** Waits for this number of calls. */
  async calls(count: number): Promise<void> {
    while (this.answers.length < count) {
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }
}

interface Timed {
  readonly fixture: Fixture;
  readonly clock: ManualClock;
  readonly raw: RawClient;
}

/** A server with a simulated clock, and a raw client. */
async function timed(
  t: TestContext,
  handlers: Record<string, Handler> = { "/t.T/Echo": echo },
  parts: Parameters<typeof grpcFixture>[2] & { readonly greet?: boolean } = {},
): Promise<Timed> {
  const clock = new ManualClock();
  const fixture = await grpcFixture(t, handlers, { ...parts, clock });
  const raw = await RawClient.connect(t, fixture.port, parts.greet ?? true);
  t.after(() => raw.close());
  return { fixture, clock, raw };
}

/** Lets pending I/O finish, then advances the clock. */
async function pass(clock: ManualClock, ms: number): Promise<void> {
  for (let i = 0; i < 3; i++) await new Promise((resolve) => void setImmediate(resolve));
  clock.advance(ms);
}

// ---- Metadata, compression.

test("text and binary metadata are received, and sent with a status", async (t) => {
  const { client } = await grpcFixture(t, {
    "/t.T/Meta": {
      kind: "unary",
      handle: (_request, call) => {
        const bytes = Buffer.concat([...call.binaryMetadata("seen-bin")]);
        throw new GrpcError(GrpcStatus.notFound, call.metadata("seen") ?? "", {
          metadata: { "x-text": "ok", "x-bytes-bin": bytes },
        });
      },
    },
  });
  const metadata = new grpc.Metadata();
  metadata.set("seen", "a text");
  metadata.add("seen-bin", Buffer.from([0, 255, 1]));
  metadata.add("seen-bin", Buffer.from([2]));
  const error = await new Promise<grpc.ServiceError>((resolve) => {
    client.makeUnaryRequest("/t.T/Meta", same, same, Buffer.alloc(0), metadata, (error) =>
      resolve(error!),
    );
  });
  assert.deepEqual([error.code, error.details], [5, "a text"]);
  assert.deepEqual(error.metadata.get("x-text"), ["ok"]);
  assert.deepEqual(error.metadata.get("x-bytes-bin"), [Buffer.from([0, 255, 1, 2])]);
});

test("a message in parts arrives completely, and each part is generated when the previous one was sent", async (t) => {
  const size = 3_000_000;
  const whole = Buffer.from(Uint8Array.from({ length: size }, (_, at) => at % 251));
  let made = 0;
  /** Reuses one buffer for all parts. */
  function* parts(): Generator<Uint8Array> {
    const part = new Uint8Array(100_000);
    yield new Uint8Array(0);
    for (let at = 0; at < size; at += part.length) {
      part.set(whole.subarray(at, at + part.length));
      made++;
      yield part;
    }
  }
  const handler: Handler = {
    kind: "unary",
    handle: (_request, call) => {
      call.answerInParts({ size, parts });
      assert.ok(made < 10, "most parts are generated only when the client reads");
      return undefined;
    },
  };
  const { client, unary } = await grpcFixture(t, { "/t.T/Large": handler });
  assert.ok(whole.equals(await unary("/t.T/Large")));
  const compressing = new grpc.Client(
    client.getChannel().getTarget(),
    grpc.credentials.createInsecure(),
    GZIP,
  );
  t.after(() => compressing.close());
  const answer = await new Promise<Buffer | undefined>((resolve, reject) => {
    made = 0;
    compressing.makeUnaryRequest("/t.T/Large", same, same, Buffer.alloc(0), (error, bytes) =>
      error === null ? resolve(bytes) : reject(error),
    );
  });
  assert.ok(whole.equals(answer!), "also when compressed");
});

test("a message above 2 GiB is rejected before a part of it is generated", async (t) => {
  const size = 2 ** 32 + 5;
  const piece = new Uint8Array(2 ** 20);
  const pieces = Array.from({ length: 4096 }, () => piece);
  const { failure } = await grpcFixture(t, {
    "/t.T/Parts": {
      kind: "unary",
      handle: (_request, call) => {
        call.answerInParts({ size, parts: () => assert.fail("a part was asked for") });
        return undefined;
      },
    },
    "/t.T/Pieces": {
      kind: "bidirectional",
      handle: (stream) => void stream.sendLarge(new Uint8Array(5), pieces),
    },
  });
  const details = `grpc: trying to send message larger than max (${size} vs. 2147483647)`;
  for (const path of ["/t.T/Parts", "/t.T/Pieces"]) {
    assert.deepEqual(await failure(path, Buffer.alloc(0)), {
      code: grpc.status.RESOURCE_EXHAUSTED,
      details,
    });
  }
});

const GZIP = { "grpc.default_compression_algorithm": 2 } as const;

test("gzip works for all kinds of calls and keeps the order; if disabled, it is rejected", async (t) => {
  const handlers: Record<string, Handler> = {
    "/t.T/Echo": echo,
    "/t.T/Chat": {
      kind: "bidirectional",
      handle: (stream) => {
        stream.onMessage = (message) => void stream.send(message);
        stream.onEnd = () => stream.end();
      },
    },
  };
  const open = await grpcFixture(t, handlers);
  const closed = await grpcFixture(t, handlers, { options: { gzip: false } });
  const clientOf = ({ port }: Fixture): grpc.Client => {
    const client = new grpc.Client(`127.0.0.1:${port}`, grpc.credentials.createInsecure(), GZIP);
    t.after(() => client.close());
    return client;
  };
  const big = Buffer.alloc(300_000, "walnut ");
  const unary = (client: grpc.Client): Promise<Buffer | grpc.ServiceError> =>
    new Promise((resolve) => {
      client.makeUnaryRequest("/t.T/Echo", same, same, big, (error, answer) =>
        resolve(error ?? answer!),
      );
    });
  assert.deepEqual(await unary(clientOf(open)), big);
  const refused = (await unary(clientOf(closed))) as grpc.ServiceError;
  assert.deepEqual(
    [refused.code, refused.details],
    [12, 'grpc: Decompressor is not installed for grpc-encoding "gzip"'],
  );
  const chat = clientOf(open).makeBidiStreamRequest("/t.T/Chat", same, same);
  const sent = Array.from({ length: 30 }, (_, i) => Buffer.alloc(i % 7 === 0 ? 50_000 : i, i));
  for (const message of sent) chat.write(message);
  chat.end();
  const seen: Buffer[] = [];
  for await (const message of chat as AsyncIterable<Buffer>) seen.push(message);
  assert.deepEqual(seen, sent);
});

test("a large message in many parts is one message, compressed or not; its head can be reused immediately", async (t) => {
  const lengths = [
    [],
    [0],
    [5],
    [3, 0, 70_000, 16_384, 1],
    Array.from({ length: 300 }, (_, at) => 1_000 + at),
  ];
  const piecesOf = (each: readonly number[]): Uint8Array[] =>
    each.map((length, at) => new Uint8Array(length).fill(at));
  const { port } = await grpcFixture(t, {
    "/t.T/Large": {
      kind: "bidirectional",
      handle: (stream) => {
        stream.onEnd = () => {
          const head = new Uint8Array(40);
          for (const each of lengths) {
            stream.sendLarge(head.fill(1), piecesOf(each));
            head.fill(9);
            stream.send(Uint8Array.of(7));
          }
          stream.end();
        };
      },
    },
  });
  for (const options of [{}, GZIP]) {
    const client = new grpc.Client(`127.0.0.1:${port}`, grpc.credentials.createInsecure(), options);
    t.after(() => client.close());
    const call = client.makeBidiStreamRequest("/t.T/Large", same, same);
    call.write(Buffer.alloc(1)); // tells the server which compression the client uses
    call.end();
    const seen: Buffer[] = [];
    for await (const message of call as AsyncIterable<Buffer>) seen.push(message);
    assert.deepEqual(
      seen,
      lengths.flatMap((each) => [
        Buffer.concat([Buffer.alloc(40, 1), ...piecesOf(each)]),
        Buffer.of(7),
      ]),
    );
  }
});

test("a message in two parts is one message, compressed or not, for all sizes; the first part can be reused immediately", async (t) => {
  const sizes = [0, 1, 40, 250, 251, 252, 5_000, 70_000];
  const pieces = sizes.flatMap((first) => sizes.map((second) => [first, second] as const));
  const { port } = await grpcFixture(t, {
    "/t.T/Pieces": {
      kind: "bidirectional",
      handle: (stream) => {
        stream.onEnd = () => {
          const head = new Uint8Array(70_000);
          for (const [first, second] of pieces) {
            stream.sendPieces(head.subarray(0, first).fill(1), new Uint8Array(second).fill(2));
            head.fill(9);
          }
          stream.end();
        };
      },
    },
  });
  for (const options of [{}, GZIP]) {
    const client = new grpc.Client(`127.0.0.1:${port}`, grpc.credentials.createInsecure(), options);
    t.after(() => client.close());
    const call = client.makeBidiStreamRequest("/t.T/Pieces", same, same);
    call.write(Buffer.alloc(1)); // tells the server which compression the client uses
    call.end();
    const seen: Buffer[] = [];
    for await (const message of call as AsyncIterable<Buffer>) seen.push(message);
    assert.deepEqual(
      seen,
      pieces.map(([first, second]) =>
        Buffer.concat([Buffer.alloc(first, 1), Buffer.alloc(second, 2)]),
      ),
    );
  }
});

const ENCODED = [...REQUEST, ["grpc-encoding", "gzip"]] as const;
const compressed = (bytes: Uint8Array): Uint8Array =>
  joined(messagePrefix(bytes.length, true), bytes);

test("gzip data that is invalid, or above the limit when decompressed, is rejected with a status", async (t) => {
  const { port } = await grpcFixture(
    t,
    { "/t.T/Echo": echo },
    { options: { messageBytesMax: 100_000 } },
  );
  const raw = await RawClient.connect(t, port);
  const bad = gzipSync(Buffer.from("checked"));
  bad[bad.length - 6]! ^= 1;
  let id = -1;
  for (const [bytes, status, text] of [
    [compressed(gzipSync(Buffer.alloc(100_000))), "0", ""],
    [
      compressed(gzipSync(Buffer.alloc(100_001))),
      "8",
      "grpc: received message after decompression larger than max 100000",
    ],
    [
      compressed(Buffer.from("this is not gzip")),
      "13",
      "grpc: failed to decompress the message: gzip: invalid header",
    ],
    [compressed(Buffer.alloc(0)), "13", "grpc: failed to decompress the message: EOF"],
    [compressed(Buffer.from([31])), "13", "grpc: failed to decompress the message: unexpected EOF"],
    [
      compressed(gzipSync("cut off").subarray(0, 15)),
      "13",
      "grpc: failed to read decompressed data: unexpected EOF",
    ],
    [compressed(bad), "13", "grpc: failed to read decompressed data: gzip: invalid checksum"],
    [Uint8Array.of(2, 0, 0, 0, 1, 0), "13", "grpc: received unexpected payload format 2"],
  ] as const) {
    id += 2;
    raw.send(headers(id, ENCODED), data(id, bytes));
    assert.deepEqual(await raw.outcome(id), [status, text]);
  }
  raw.send(headers(id + 2), data(id + 2, compressed(gzipSync(Buffer.alloc(10)))));
  assert.deepEqual(await raw.outcome(id + 2), [
    "13",
    "grpc: compressed flag set with identity or empty encoding",
  ]);
});

// ---- Partial and late requests.

test("a request that ends within a message, or without one, is rejected with a status", async (t) => {
  const { port } = await grpcFixture(t, { "/t.T/Echo": echo });
  const raw = await RawClient.connect(t, port);
  raw.send(headers(1), data(1, messagePrefix(10)));
  assert.deepEqual(await raw.outcome(1), ["2", "unexpected EOF"]);
  raw.send(headers(3, REQUEST, ENDED));
  assert.deepEqual(await raw.outcome(3), ["2", "EOF"]);
  raw.send(headers(5), data(5, frameMessage(Buffer.from("a")), 0), headers(5, [["x", "y"]], ENDED));
  assert.equal(await raw.status(5), "0", "trailers end a request, too");
});

test("a message that arrives byte by byte is served normally", async (t) => {
  const { port } = await grpcFixture(t, { "/t.T/Echo": echo });
  const raw = await RawClient.connect(t, port);
  raw.send(headers(1));
  const message = frameMessage(Buffer.from("piece by piece"));
  for (const byte of message) raw.send(data(1, Uint8Array.of(byte), 0));
  raw.send(data(1, new Uint8Array(0)));
  assert.equal(await raw.status(1), "0");
  assert.deepEqual(
    raw.answers.find(({ kind }) => kind === "data"),
    {
      kind: "data",
      streamId: 1,
      bytes: Uint8Array.from(message),
      ended: false,
    },
  );
});

test("the stream of a client that keeps sending after its status is reset", async (t) => {
  const { raw, clock } = await timed(t);
  raw.send(headers(1, pathOf("/no/such")));
  assert.equal(await raw.status(1), "12");
  raw.send(data(1, new Uint8Array(100), 0));
  await pass(clock, 250);
  await raw.until(() => raw.answers.some(({ kind }) => kind === "reset"));
  assert.deepEqual(
    raw.answers.find(({ kind }) => kind === "reset"),
    { kind: "reset", streamId: 1, code: ErrorCode.noError },
  );
});

test("some errors have an HTTP status, too, as in etcd; the response repeats the request's format", async (t) => {
  const { port } = await grpcFixture(t, { "/t.T/Echo": echo });
  const raw = await RawClient.connect(t, port);
  const ask = async (
    id: number,
    fields: readonly (readonly [string, string])[],
  ): Promise<unknown> => {
    raw.send(headers(id, fields), data(id, frameMessage(new Uint8Array(0))));
    await raw.status(id);
    const [head] = raw.answers.flatMap((answer) =>
      answer.kind === "headers" && answer.streamId === id ? [answer] : [],
    );
    return [head!.fields[":status"], head!.fields["content-type"], head!.fields["grpc-message"]];
  };
  const type = (value: string): [string, string][] =>
    REQUEST.map(([name, old]) => [name, name === "content-type" ? value : old]);
  const get = REQUEST.map(([name, old]) => [name, name === ":method" ? "GET" : old] as const);
  assert.deepEqual(await ask(1, get), [
    "405",
    "application/grpc",
    'Received a HEADERS frame with :method "GET" which should be POST',
  ]);
  assert.deepEqual(await ask(3, [...REQUEST, ["grpc-timeout", "1S2"]]), [
    "400",
    "application/grpc",
    'malformed grpc-timeout: transport: timeout unit is not recognized: "1S2"',
  ]);
  assert.deepEqual(await ask(5, type("application/grpc+proto")), [
    "200",
    "application/grpc+proto",
    undefined,
  ]);
  assert.deepEqual(await ask(7, type("application/grpc;a=b")), [
    "200",
    "application/grpc+a=b",
    undefined,
  ]);
  assert.deepEqual(await ask(9, [...REQUEST, ["grpc-timeout", "1n"]]), [
    "200",
    "application/grpc",
    "context deadline exceeded",
  ]);
});

test("a malformed timeout is rejected; an expired one ends the call and aborts the handler", async (t) => {
  const slow = new Slow();
  const { raw, clock } = await timed(t, { "/t.T/Echo": slow.handler });
  raw.send(
    headers(1, [...REQUEST, ["grpc-timeout", "5x"]]),
    data(1, frameMessage(new Uint8Array(0))),
  );
  assert.equal(await raw.status(1), "13");
  raw.send(
    headers(3, [...REQUEST, ["grpc-timeout", "1S"]]),
    data(3, frameMessage(new Uint8Array(0))),
  );
  await slow.calls(1);
  await pass(clock, 999);
  assert.equal(slow.signals[0]!.aborted, false);
  await pass(clock, 150);
  assert.equal(await raw.status(3), "4");
  assert.equal(slow.signals[0]!.aborted, true);
  slow.answers[0]!(new Uint8Array(0));
});

// ---- Flow control.

test("many uploads above the window size are received one after the other", async (t) => {
  const { client } = await grpcFixture(
    t,
    { "/t.T/Echo": echo },
    { options: withLimits({ gatheredBytesMax: 1_000_000 }) },
  );
  const bodies = Array.from({ length: 40 }, (_, i) => Buffer.alloc(400_000 + i, i));
  const answers = await Promise.all(
    bodies.map(
      (body) =>
        new Promise<Buffer>((resolve, reject) => {
          client.makeUnaryRequest("/t.T/Echo", same, same, body, (error, answer) => {
            if (error === null) resolve(answer!);
            else reject(error);
          });
        }),
    ),
  );
  assert.deepEqual(answers, bodies);
});

test("large messages are granted one at a time if the budget has space for one; the next follows its end or reset", async (t) => {
  const { port } = await grpcFixture(
    t,
    { "/t.T/Echo": echo },
    { options: withLimits({ gatheredBytesMax: 500_000 }) },
  );
  const raw = await RawClient.connect(t, port);
  const begin = (id: number): void => {
    raw.send(headers(id), data(id, joined(messagePrefix(400_000), new Uint8Array(100)), 0));
  };
  const allowed = (id: number): number =>
    raw.answers.reduce(
      (sum, answer) =>
        sum + (answer.kind === "window" && answer.streamId === id ? answer.increment : 0),
      0,
    );
  for (const id of [1, 3, 5]) begin(id);
  raw.send(frame(FrameType.ping, 0, 0, new Uint8Array(8)));
  await raw.until(() => raw.answers.some(({ kind }) => kind === "ping"));
  assert.deepEqual([allowed(1) === 400_005 - 65_535, allowed(3), allowed(5)], [true, 0, 0]);
  raw.send(rstStream(1));
  await raw.until(() => allowed(3) === 400_005 - 65_535);
  assert.equal(allowed(5), 0);
  const rest = new Uint8Array(400_000 - 100);
  for (let at = 0; at < rest.length; at += 16_000) {
    const end = Math.min(rest.length, at + 16_000);
    raw.send(data(3, rest.subarray(at, end), end === rest.length ? Flag.endStream : 0));
  }
  await raw.until(() => allowed(5) === 400_005 - 65_535);
  raw.send(rstStream(5));
});

test("a handler that pauses slows its client down, and receives everything in the end", async (t) => {
  const seen: number[] = [];
  let open: MessageStream | undefined;
  const { promise: first, resolve: begun } = Promise.withResolvers<void>();
  const { client } = await grpcFixture(t, {
    "/t.T/In": {
      kind: "bidirectional",
      handle: (stream) => {
        open = stream;
        stream.onMessage = (message) => {
          seen.push(message[0]!);
          stream.pause();
          begun();
        };
        stream.onEnd = () => stream.end();
      },
    },
  });
  const call = client.makeBidiStreamRequest("/t.T/In", same, same);
  for (let i = 0; i < 100; i++) call.write(Buffer.alloc(20_000, i));
  call.end();
  await first;
  for (let i = 0; i < 20; i++) await new Promise((resolve) => void setImmediate(resolve));
  assert.deepEqual(seen, [0], "the rest is not read yet");
  call.resume();
  while (seen.length < 100) {
    open!.resume();
    await new Promise((resolve) => void setImmediate(resolve));
  }
  open!.resume();
  await once(call, "end");
  assert.deepEqual(
    seen,
    Array.from({ length: 100 }, (_, i) => i),
  );
});

test("a handler that pauses and resumes within each message is not entered again meanwhile", async (t) => {
  // A stream of lease renewals does this when it is at its limit of waiting renewals.
  const firstTaken = Promise.withResolvers<MessageStream>();
  const seen: number[] = [];
  let depth = 0;
  let depthMax = 0;
  const { port } = await grpcFixture(t, {
    "/t.T/In": {
      kind: "bidirectional",
      handle: (stream) => {
        stream.onMessage = (message) => {
          depth++;
          depthMax = Math.max(depthMax, depth);
          seen.push(message[0]!);
          stream.pause();
          // The pause after the first message lasts, so that all others are queued.
          if (seen.length === 1) firstTaken.resolve(stream);
          else stream.resume();
          depth--;
        };
        stream.onEnd = () => stream.end();
      },
    },
  });
  const sent = Array.from({ length: 200 }, (_, i) => i);
  const messages = Buffer.concat(sent.map((byte) => frameMessage(Uint8Array.of(byte))));
  const raw = await RawClient.connect(t, port);
  raw.send(headers(1, pathOf("/t.T/In")), data(1, messages, Flag.endStream));

  (await firstTaken.promise).resume();
  assert.equal(await raw.status(1), "0");
  assert.deepEqual(seen, sent);
  assert.equal(depthMax, 1);
});

test("a handler is paused while its client does not read", async (t) => {
  let sent = 0;
  const { promise: waits, resolve: full } = Promise.withResolvers<void>();
  const { port } = await grpcFixture(t, {
    "/t.T/Out": {
      kind: "bidirectional",
      handle: (stream) => {
        const fill = (): void => {
          while (sent < 100) {
            sent++;
            if (!stream.send(new Uint8Array(10_000).fill(sent))) return full();
          }
          stream.end();
        };
        stream.onDrain = fill;
        stream.onMessage = fill;
      },
    },
  });
  const raw = await RawClient.connect(t, port);
  const path = pathOf("/t.T/Out");
  raw.send(headers(1, path), data(1, frameMessage(new Uint8Array(1)), 0));
  await waits;
  assert.ok(sent < 30, `${sent} were accepted before the client read`);
  let read = 0;
  let seen = 0;
  while (read < 100 * 10_005) {
    await raw.until(() => raw.answers.length > seen);
    for (; seen < raw.answers.length; seen++) {
      const answer = raw.answers[seen]!;
      if (answer.kind !== "data") continue;
      read += answer.bytes.length;
      raw.send(windowUpdate(0, answer.bytes.length), windowUpdate(1, answer.bytes.length));
    }
  }
  assert.equal(await raw.status(1), "0");
});

test("zero windows: above the budget, requests wait and are not rejected", async (t) => {
  let calls = 0;
  const { port } = await grpcFixture(
    t,
    {
      "/t.T/Echo": {
        kind: "unary",
        handle: () => {
          calls++;
          return new Uint8Array(100_000);
        },
      },
    },
    { options: withLimits({ queuedBytesMax: 1_000_000 }) },
  );
  const raw = await RawClient.connect(t, port);
  raw.send(settings([SettingId.initialWindowSize, 0]));
  for (let i = 0; i < 100; i++) {
    raw.send(headers(i * 2 + 1), data(i * 2 + 1, frameMessage(new Uint8Array(1))));
  }
  raw.send(frame(FrameType.ping, 0, 0, new Uint8Array(8)));
  await raw.until(() => raw.answers.some(({ kind }) => kind === "ping"));
  assert.equal(calls, 10);
  raw.send(windowUpdate(0, 1 << 30), settings([SettingId.initialWindowSize, 1 << 20]));
  for (let i = 0; i < 100; i++) assert.equal(await raw.status(i * 2 + 1), "0");
  assert.equal(calls, 100);
});

test("large responses of one method do not hold back other methods, up to their share of the budget", async (t) => {
  const calls = { large: 0, small: 0 };
  const counting = (name: keyof typeof calls, size: number): Handler => ({
    kind: "unary",
    handle: () => {
      calls[name]++;
      return new Uint8Array(size);
    },
  });
  const streams: MessageStream[] = [];
  const handlers: Record<string, Handler> = {
    "/t.T/Large": counting("large", 500_000),
    "/t.T/Small": counting("small", 30_000),
    "/t.T/Events": { kind: "bidirectional", handle: (stream) => void streams.push(stream) },
  };
  const { port } = await grpcFixture(t, handlers, {
    options: withLimits({ queuedBytesMax: 1_600_000 }),
  });
  const raw = await RawClient.connect(t, port);
  raw.send(settings([SettingId.initialWindowSize, 0]), headers(1, pathOf("/t.T/Events")));
  const ids = Array.from({ length: 20 }, (_, i) => i * 2 + 3);
  for (const [i, id] of ids.entries()) {
    raw.send(
      headers(id, pathOf(i < 10 ? "/t.T/Large" : "/t.T/Small")),
      data(id, frameMessage(new Uint8Array(1))),
    );
  }
  raw.send(frame(FrameType.ping, 0, 0, new Uint8Array(8)));
  await raw.until(() => raw.answers.some(({ kind }) => kind === "ping"));
  assert.deepEqual(calls, { large: 4, small: 4 });
  const [events] = streams as [MessageStream];
  assert.equal(events.isCongested, false);
  events.send(new Uint8Array(100_000));
  assert.equal(events.isCongested, true);

  raw.send(windowUpdate(0, 1 << 30), ...ids.slice(10).map((id) => windowUpdate(id, 1 << 20)));
  for (const id of ids.slice(10)) assert.equal(await raw.status(id), "0");
  assert.deepEqual(calls, { large: 4, small: 10 });
  raw.send(settings([SettingId.initialWindowSize, 1 << 20]));
  for (const id of ids.slice(0, 10)) assert.equal(await raw.status(id), "0");
  assert.equal(events.isCongested, false);
  raw.send(rstStream(1));
});

test("other work runs while a large response is sent to a fast reader", async (t) => {
  const part = new Uint8Array(GRPC_LIMITS.http2.outputMarkBytes);
  const partCount = 16;
  let partsInTurn = 0;
  let partsInTurnMax = 0;
  function* slowParts(): Generator<Uint8Array> {
    for (let i = 0; i < partCount; i++) {
      if (partsInTurn++ === 0) {
        setImmediate(() => {
          partsInTurn = 0;
        });
      }
      partsInTurnMax = Math.max(partsInTurnMax, partsInTurn);
      clock.advance(GRPC_LIMITS.turnMs);
      yield part;
    }
  }
  const large: Handler = {
    kind: "unary",
    handle: (_request, call) => {
      call.answerInParts({ size: partCount * part.length, parts: slowParts });
      return undefined;
    },
  };
  const { raw, clock } = await timed(t, { "/t.T/Echo": large });
  raw.send(settings([SettingId.initialWindowSize, 1 << 30]), windowUpdate(0, 1 << 30));
  raw.send(headers(1), data(1, frameMessage(new Uint8Array(1))));
  assert.equal(await raw.status(1), "0");
  assert.ok(partsInTurnMax <= 3, `${partsInTurnMax} parts in one turn`);
});

// ---- Attacks on handlers, and pings.

test("rapid reset: handlers of reset streams count towards the limit", async (t) => {
  const slow = new Slow();
  const { port } = await grpcFixture(
    t,
    { "/t.T/Echo": slow.handler },
    { options: { streamsMax: 50 } },
  );
  const raw = await RawClient.connect(t, port);
  for (let i = 0; i < 300; i++) {
    const id = i * 2 + 1;
    raw.send(headers(id), data(id, frameMessage(new Uint8Array(1))), rstStream(id));
  }
  raw.send(frame(FrameType.ping, 0, 0, new Uint8Array(8)));
  await raw.until(() => raw.answers.some(({ kind }) => kind === "ping"));
  assert.equal(slow.answers.length, 50);
  assert.ok(slow.signals.every(({ aborted }) => aborted));
  for (const answer of slow.answers) answer(new Uint8Array(0));
  await new Promise((resolve) => void setImmediate(resolve));
  raw.send(headers(601), data(601, frameMessage(new Uint8Array(1))));
  await slow.calls(51);
  slow.answers[50]!(new Uint8Array(0));
  assert.equal(await raw.status(601), "0");
});

const ping = frame(FrameType.ping, 0, 0, new Uint8Array(8));

test("pings: the third one that is too early ends the connection; a response resets the count", async (t) => {
  const slow = new Slow();
  const { raw, clock } = await timed(t, { "/t.T/Echo": echo, "/t.T/Slow": slow.handler });
  const pings = (): number => raw.answers.filter(({ kind }) => kind === "ping").length;
  const pinged = async (): Promise<void> => {
    const before = pings();
    raw.send(ping);
    await raw.until(() => pings() > before);
  };
  raw.send(headers(1, pathOf("/t.T/Slow")), data(1, frameMessage(new Uint8Array(1))));
  await slow.calls(1);
  for (let i = 0; i < 5; i++) {
    await pinged();
    clock.advance(5_000);
  }
  await pinged();
  await pinged();
  await pinged();
  raw.send(headers(3), data(3, frameMessage(new Uint8Array(1))));
  await raw.status(3);
  await pinged();
  await pinged();
  await pinged();
  raw.send(ping);
  const goaway = await raw.end();
  assert.deepEqual([goaway?.code, goaway?.text], [ErrorCode.enhanceYourCalm, "too_many_pings"]);
  slow.answers[0]!(new Uint8Array(0));
});

test("pings: without a running call they are not permitted, whatever their interval", async (t) => {
  const { raw, clock } = await timed(t);
  raw.send(headers(1), data(1, frameMessage(new Uint8Array(1))));
  await raw.status(1);
  for (let i = 1; i <= 3; i++) {
    raw.send(ping);
    await raw.until(() => raw.answers.filter(({ kind }) => kind === "ping").length === i);
    clock.advance(60_000);
  }
  raw.send(ping);
  assert.equal((await raw.end())?.text, "too_many_pings");
});

test("handlers that are still running after their deadline count as calls", async (t) => {
  const slow = new Slow();
  const { raw, clock } = await timed(
    t,
    { "/t.T/Echo": slow.handler },
    { options: { streamsMax: 3 } },
  );
  const fields = [...REQUEST, ["grpc-timeout", "1S"]] as const;
  for (const id of [1, 3, 5]) {
    raw.send(headers(id, fields), data(id, frameMessage(new Uint8Array(1))));
  }
  await slow.calls(3);
  await pass(clock, 1_200);
  for (const id of [1, 3, 5]) assert.equal(await raw.status(id), "4");
  raw.send(headers(7, fields), data(7, frameMessage(new Uint8Array(1))));
  await raw.until(() =>
    raw.answers.some(
      (answer) => answer.kind === "reset" && answer.code === ErrorCode.refusedStream,
    ),
  );
  for (const answer of slow.answers.splice(0)) answer(new Uint8Array(0));
  await pass(clock, 0);
  raw.send(headers(9, fields), data(9, frameMessage(new Uint8Array(1))));
  await slow.calls(1);
  slow.answers[0]!(new Uint8Array(0));
  assert.equal(await raw.status(9), "0");
});

// ---- Timeouts.

test("greetings: a client that is silent or does not acknowledge SETTINGS is disconnected", async (t) => {
  const silent = await timed(t, {}, { greet: false });
  silent.raw.send(Buffer.from("PRI * HTTP/2.0\r\n"));
  await silent.raw.until(() => silent.raw.answers.length > 0);
  await pass(silent.clock, GRPC_LIMITS.greetingMs + 2_000);
  assert.equal((await silent.raw.end())?.code, ErrorCode.protocolError);

  const unacknowledged = await timed(t, {}, { greet: false });
  unacknowledged.raw.send(Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), settings());
  await unacknowledged.raw.until(() =>
    unacknowledged.raw.answers.some(({ kind }) => kind === "settingsAck"),
  );
  await pass(unacknowledged.clock, GRPC_LIMITS.settingsMs + 2_000);
  assert.equal((await unacknowledged.raw.end())?.code, ErrorCode.settingsTimeout);
});

test("a connection without any data is closed after a timeout", async (t) => {
  const { raw, clock } = await timed(t, {}, { greet: false });
  await pass(clock, GRPC_LIMITS.firstBytesMs);
  await raw.end();
});

test("a connection that never had a request is closed; one that had may be idle", async (t) => {
  const { raw, clock, fixture } = await timed(t);
  const idle = await RawClient.connect(t, fixture.port);
  idle.send(headers(1), data(1, frameMessage(new Uint8Array(1))));
  await idle.status(1);
  await pass(clock, GRPC_LIMITS.firstRequestMs + 2_000);
  assert.equal((await raw.end())?.code, ErrorCode.noError);
  idle.send(headers(3), data(3, frameMessage(new Uint8Array(1))));
  assert.equal(await idle.status(3), "0");
});

test("slow drip: a frame or field block that is not completed in time ends the connection", async (t) => {
  for (const bytes of [headers(1).subarray(0, 20), frame(FrameType.headers, 0, 1)]) {
    const { raw, clock } = await timed(t);
    raw.send(ping, bytes);
    await raw.until(() => raw.answers.some(({ kind }) => kind === "ping"));
    await pass(clock, GRPC_LIMITS.frameMs + 2_000);
    assert.equal((await raw.end())?.code, ErrorCode.enhanceYourCalm);
  }
});

test("a pause within a request ends the call; an idle stream stays open", async (t) => {
  const { raw, clock } = await timed(t, {
    "/t.T/Echo": echo,
    "/t.T/Chat": {
      kind: "bidirectional",
      handle: (stream) => {
        stream.onMessage = (message) => void stream.send(message);
      },
    },
  });
  const chat = pathOf("/t.T/Chat");
  raw.send(
    headers(1),
    headers(3),
    data(3, messagePrefix(9), 0),
    headers(5, chat),
    headers(7, chat),
    data(7, messagePrefix(9), 0),
    ping,
  );
  await raw.until(() => raw.answers.some(({ kind }) => kind === "ping"));
  await pass(clock, GRPC_LIMITS.requestStallMs + 10_000);
  for (const id of [1, 3, 7]) assert.equal(await raw.status(id), "1");
  raw.send(data(5, frameMessage(Buffer.from("still here")), 0));
  await raw.until(() =>
    raw.answers.some((answer) => answer.kind === "data" && answer.streamId === 5),
  );
  raw.send(rstStream(5));
});

test("an unread response is dropped after a timeout; a connection whose own window stays closed is closed", async (t) => {
  const { raw, clock, fixture } = await timed(
    t,
    { "/t.T/Echo": echo },
    { options: withLimits({ queuedBytesMax: 50_000 }) },
  );
  raw.send(
    settings([SettingId.initialWindowSize, 0]),
    headers(1),
    data(1, frameMessage(new Uint8Array(100))),
  );
  await raw.until(() => raw.answers.some(({ kind }) => kind === "headers"));
  await pass(clock, GRPC_LIMITS.answerStallMs + 10_000);
  await raw.until(() => raw.answers.some(({ kind }) => kind === "reset"));
  assert.equal(fixture.grpc.callCount, 0);
  raw.send(settings([SettingId.initialWindowSize, 65_535]));
  for (let i = 1; i < 16; i++) {
    raw.send(headers(i * 2 + 1), data(i * 2 + 1, frameMessage(new Uint8Array(10_000))));
  }
  raw.send(ping);
  await raw.until(() => raw.answers.some(({ kind }) => kind === "ping"));
  await pass(clock, GRPC_LIMITS.connectionStallMs + 2_000);
  assert.equal((await raw.end())?.code, ErrorCode.enhanceYourCalm);
});

test("keepalive: an idle connection is pinged, and closed without a response", async (t) => {
  const options = { keepAliveMs: 60_000, keepAliveTimeoutMs: 5_000 };
  const { raw, clock } = await timed(t, { "/t.T/Echo": echo }, { options });
  raw.send(headers(1), data(1, frameMessage(new Uint8Array(1))));
  await raw.status(1);
  const asked = (): number =>
    raw.answers.filter((answer) => answer.kind === "ping" && !answer.ack).length;
  await pass(clock, 61_000);
  await raw.until(() => asked() === 1);
  raw.send(frame(FrameType.ping, Flag.ack, 0, Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 1)));
  raw.send(headers(3), data(3, frameMessage(new Uint8Array(1))));
  await raw.status(3);
  await pass(clock, 10_000);
  assert.equal(raw.closed, false);
  await pass(clock, 61_000);
  await raw.until(() => asked() === 2);
  await pass(clock, 7_000);
  await raw.end();
});

test("a client that does not read from its socket is disconnected, and its calls end", async (t) => {
  const { raw, clock, fixture } = await timed(t, {
    "/t.T/Echo": { kind: "unary", handle: () => new Uint8Array(4_000_000) },
  });
  raw.pause();
  raw.send(windowUpdate(0, 1 << 30), settings([SettingId.initialWindowSize, 1 << 30]), settingsAck);
  for (let i = 0; i < 4; i++) {
    raw.send(headers(i * 2 + 1), data(i * 2 + 1, frameMessage(new Uint8Array(1))));
  }
  while (fixture.grpc.callCount < 4) await new Promise((resolve) => void setImmediate(resolve));
  for (let i = 0; i < 3; i++) await pass(clock, GRPC_LIMITS.connectionStallMs);
  assert.equal(fixture.grpc.callCount, 0);
});

test("a stop: clients have one second to acknowledge it, and their calls the whole grace period", async (t) => {
  const slow = new Slow();
  const { raw, clock, fixture } = await timed(t, { "/t.T/Echo": slow.handler });
  raw.send(headers(1), data(1, frameMessage(new Uint8Array(1))));
  await slow.calls(1);
  raw.acknowledgesShutdown = false;
  const stopped = fixture.grpc.stop(30_000);
  await raw.until(() => raw.answers.some(({ kind }) => kind === "goaway"));
  raw.send(headers(3), data(3, frameMessage(new Uint8Array(1))));
  await slow.calls(2);
  await pass(clock, 2_000);
  await raw.until(() => raw.answers.filter(({ kind }) => kind === "goaway").length === 2);
  slow.answers[0]!(new Uint8Array(0));
  assert.equal(await raw.status(1), "0");
  await pass(clock, 28_000);
  await raw.end();
  assert.ok(slow.signals[1]!.aborted);
  await stopped;
});

test("HTTP over HTTP/2: known and unknown paths, bodies and their limit", async (t) => {
  const { port } = await grpcFixture(
    t,
    { "/t.T/Echo": echo },
    {
      plain: true,
      http: {
        "/version": () => ({
          status: 200,
          headers: { "content-type": "application/json", connection: "close" },
          body: "{}",
        }),
        "/empty": () => ({ status: 200, body: "" }),
        "/body": async (request) => ({
          status: 200,
          body: `${request.method} ${request.header("host") ?? "-"} ${(await request.body()).length} ${request.query.get("q") ?? "-"}`,
        }),
      },
    },
  );
  const raw = await RawClient.connect(t, port);
  let id = -1;
  const ask = async (method: string, path: string, body?: Uint8Array): Promise<string> => {
    id += 2;
    const stream = id;
    const fields = [
      [":method", method],
      [":scheme", "http"],
      [":path", path],
      [":authority", "here"],
    ] as const;
    raw.send(headers(stream, fields, body === undefined ? ENDED : Flag.endHeaders));
    if (body !== undefined) raw.send(data(stream, body));
    const mine = (): typeof raw.answers =>
      raw.answers.filter((answer) => "streamId" in answer && answer.streamId === stream);
    await raw.until(() => mine().some((answer) => answer.kind === "headers" && answer.ended));
    return mine()
      .map((answer) => {
        if (answer.kind === "headers") return answer.fields[":status"] ?? "";
        return answer.kind === "data" ? Buffer.from(answer.bytes).toString() : "";
      })
      .join("|");
  };
  assert.equal(await ask("GET", "/version"), "200|{}|");
  assert.equal(await ask("HEAD", "/version"), "200");
  assert.equal(await ask("GET", "/empty"), "200");
  assert.equal(await ask("GET", "/nothing"), "404|404 page not found\n|");
  assert.equal(await ask("POST", "/body?q=1", new Uint8Array(1_000)), "200|POST here 1000 1|");
  assert.equal(await ask("POST", "/body", new Uint8Array(1_001)), "500|Internal Server Error\n|");
});

test("an event loop iteration processes a limited part of the input; the rest follows in later iterations, in order", async (t) => {
  const calls = 200;
  const served: string[] = [];
  /**
   * Calls that were served in one turn, or in two at most: the second one may begin before the
   * callback runs.
   */
  const perTurn: number[] = [];
  let isNewTurn = true;
  const { fixture, clock, raw } = await timed(t, {
    "/t.T/Echo": {
      kind: "unary",
      handle: (request) => {
        if (isNewTurn) {
          isNewTurn = false;
          perTurn.push(0);
          setImmediate(() => {
            isNewTurn = true;
          });
        }
        perTurn[perTurn.length - 1]!++;
        clock.advance(1);
        served.push(Buffer.from(request).toString());
        return request;
      },
    },
  });
  const other = await RawClient.connect(t, fixture.port);
  const request = (client: string, i: number): Uint8Array =>
    joined(headers(2 * i + 1), data(2 * i + 1, frameMessage(Buffer.from(`${client} ${i}`))));
  const numbers = Array.from({ length: calls }, (_, i) => i);
  raw.send(...numbers.map((i) => request("a", i)));
  other.send(...numbers.map((i) => request("b", i)));
  await Promise.all([raw.status(2 * calls - 1), other.status(2 * calls - 1)]);
  for (const client of ["a", "b"]) {
    const own = served.filter((text) => text.startsWith(client));
    assert.deepEqual(
      own,
      numbers.map((i) => `${client} ${i}`),
    );
  }
  assert.ok(Math.max(...perTurn) <= 64, `calls per turn: ${perTurn.join(" ")}`);
  // A client that leaves while the turn is over is noticed, too.
  raw.close();
  other.close();
});
