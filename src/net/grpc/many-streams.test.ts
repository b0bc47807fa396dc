/**
 * One connection with many streams: those that are not read, and the limits that hold a client
 * back.
 */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { ManualClock } from "../http/test-support/manual-clock.ts";
import { ErrorCode, FrameType, SettingId } from "../http2/frames.ts";
import {
  data,
  frame,
  headers,
  joined,
  rstStream,
  settings,
  windowUpdate,
} from "../http2/test-support/peer.ts";
import { type LogFields, silentLog } from "../../base/platform/log.ts";
import { frameMessage, messagePrefix } from "./framing.ts";
import type { Handler, MessageStream, UnaryCall } from "./handler.ts";
import { GRPC_LIMITS, type GrpcLimits } from "./limits.ts";
import { echo, grpcFixture } from "./test-support/fixture.ts";
import { RawClient } from "./test-support/raw-client.ts";

const REQUEST_MESSAGE = frameMessage(new Uint8Array(1));
const idsOf = (count: number, first = 1): number[] =>
  Array.from({ length: count }, (_, i) => first + i * 2);
const request = (id: number): Uint8Array => joined(headers(id), data(id, REQUEST_MESSAGE));

class Client {
  readonly raw: RawClient;
  readonly clock: ManualClock;
  readonly warnings: LogFields[];
  #pings = 0;

  constructor(raw: RawClient, clock: ManualClock, warnings: LogFields[]) {
    this.raw = raw;
    this.clock = clock;
    this.warnings = warnings;
  }

  /** Sends frames, and waits until the server has processed them. */
  async send(...frames: Uint8Array[]): Promise<void> {
    this.#pings++;
    this.raw.send(...frames, frame(FrameType.ping, 0, 0, new Uint8Array(8)));
    await this.raw.until(
      () => this.raw.answers.filter(({ kind }) => kind === "ping").length === this.#pings,
    );
  }

  received(id: number): Uint8Array {
    return joined(
      ...this.raw.answers.flatMap((a) => (a.kind === "data" && a.streamId === id ? [a.bytes] : [])),
    );
  }

  async resets(count: number): Promise<[id: number, code: number][]> {
    const all = (): [number, number][] =>
      this.raw.answers.flatMap((a) =>
        a.kind === "reset" ? [[a.streamId, a.code] as [number, number]] : [],
      );
    await this.raw.until(() => all().length >= count);
    return all();
  }
}

/** A client whose streams have a window of 1,000 bytes, on a connection with a large one. */
async function connect(
  t: TestContext,
  handler: Handler,
  limits: Partial<GrpcLimits>,
  streamsMax = 1_000,
): Promise<Client> {
  const clock = new ManualClock();
  const warnings: LogFields[] = [];
  const log = {
    ...silentLog,
    warn: (text: string, fields?: LogFields) => void warnings.push({ text, ...fields }),
  };
  const options = { limits: { ...GRPC_LIMITS, ...limits }, streamsMax, pingGapMsMin: 0 };
  const { port } = await grpcFixture(t, { "/t.T/Echo": handler }, { clock, log, options });
  const raw = await RawClient.connect(t, port);
  raw.send(settings([SettingId.initialWindowSize, 1_000]), windowUpdate(0, 1 << 30));
  return new Client(raw, clock, warnings);
}

const large: Handler = { kind: "unary", handle: () => new Uint8Array(100_000) };

test("unread responses hold back neither other calls of their method nor the connection", async (t) => {
  const client = await connect(t, large, { queuedBytesMax: 250_000 });
  await client.send(...idsOf(4).map(request), windowUpdate(7, 100_000));
  client.clock.advance(2 * GRPC_LIMITS.sweepMs);
  assert.equal(await client.raw.status(7), "0");
  client.clock.advance(GRPC_LIMITS.connectionStallMs + 2_000);
  await client.send(...idsOf(3).map((id) => windowUpdate(id, 100_000)));
  for (const id of idsOf(3)) assert.equal(await client.raw.status(id), "0");
  assert.deepEqual(client.warnings, []);
});

test("unread responses above their limit are reset for a call that waits, except for the largest", async (t) => {
  const client = await connect(t, large, { unreadBytesMax: 150_000 });
  await client.send(...idsOf(4).map(request));
  client.clock.advance(GRPC_LIMITS.unreadStallMs + 2_000);
  await client.send(request(9), windowUpdate(9, 100_000));
  assert.deepEqual([await client.resets(0), client.received(9).length], [[], 0]);
  client.clock.advance(GRPC_LIMITS.sweepMs);
  assert.equal(await client.raw.status(9), "0");
  assert.deepEqual(
    (await client.resets(2)).map(([, code]) => code),
    [ErrorCode.enhanceYourCalm, ErrorCode.enhanceYourCalm],
  );
  assert.deepEqual(
    client.warnings.map(({ method, streams }) => [method, streams]),
    [["/t.T/Echo", 2]],
  );
});

test("a response that is read slowly is not dropped", async (t) => {
  const client = await connect(t, large, {});
  await client.send(request(1));
  for (let i = 1; i <= 4; i++) {
    client.clock.advance(GRPC_LIMITS.answerStallMs / 2);
    await client.send(windowUpdate(1, 25_000));
    await client.raw.until(() => client.received(1).length > i * 25_000);
  }
  assert.equal(await client.raw.status(1), "0");
});

test("calls with large responses wait in order, however many streams the client opens", async (t) => {
  const calls: UnaryCall[] = [];
  const handler: Handler = {
    kind: "unary",
    hasLargeAnswers: true,
    handle: (_request, call) => void calls.push(call),
  };
  const client = await connect(t, handler, { runningCallsMax: 3 });
  await client.send(...idsOf(10).map(request), rstStream(7));
  assert.equal(calls.length, 3);
  for (const [i, id] of idsOf(10)
    .filter((each) => each !== 7)
    .entries()) {
    assert.equal(calls.length, Math.min(9, i + 3));
    calls[i]!.answer(new Uint8Array(1));
    assert.equal(await client.raw.status(id), "0");
  }
});

test("incomplete requests above their limit are rejected, and their memory is released", async (t) => {
  const client = await connect(t, echo, { requestBytesMax: 1_000 });
  const begin = (id: number): Uint8Array =>
    joined(headers(id), data(id, joined(messagePrefix(500), new Uint8Array(400)), 0));
  await client.send(...idsOf(3).map(begin));
  assert.deepEqual(await client.resets(1), [[5, ErrorCode.refusedStream]]);
  await client.send(
    data(1, new Uint8Array(100)),
    rstStream(3),
    begin(7),
    begin(9),
    data(9, new Uint8Array(100)),
  );
  assert.deepEqual([await client.raw.status(1), await client.raw.status(9)], ["0", "0"]);
  assert.deepEqual(
    client.warnings.map((fields) => fields["limit-bytes"]),
    [1_000],
  );
});

test("a client that reaches the limit of streams is logged once a minute", async (t) => {
  const client = await connect(t, echo, {}, 2);
  await client.send(headers(1));
  assert.equal(client.warnings.length, 0);
  await client.send(request(3), request(5));
  const [{ limit, flag, "remote-addr": address }] = client.warnings as [LogFields];
  assert.deepEqual([client.warnings.length, limit, flag], [1, 2, "--max-concurrent-streams"]);
  assert.match(address as string, /^127\.0\.0\.1:\d+$/);
  await client.send(rstStream(1));
  client.clock.advance(60_000);
  await client.send(headers(7), request(9));
  assert.equal(client.warnings.length, 2);
});

test("the calls of a client that leaves end over several iterations", async (t) => {
  let endedInTurn = 0;
  let endedInTurnMax = 0;
  const { promise: allEnded, resolve } = Promise.withResolvers<void>();
  let left = 3_000;
  const onClose = (): void => {
    if (endedInTurn++ === 0) {
      setImmediate(() => {
        endedInTurn = 0;
      });
    }
    endedInTurnMax = Math.max(endedInTurnMax, endedInTurn);
    if (endedInTurn % 500 === 0) client.clock.advance(GRPC_LIMITS.turnMs);
    if (--left === 0) resolve();
  };
  const handler: Handler = {
    kind: "bidirectional",
    handle: (stream) => {
      stream.onClose = onClose;
    },
  };
  const client = await connect(t, handler, {}, 100_000);
  await client.send(...idsOf(left).map((id) => headers(id)));
  client.raw.close();
  await allEnded;
  assert.ok(endedInTurnMax < 3_000, `${endedInTurnMax} ended in one turn`);
});

/** Opens streams, and sends each a repeatable message and a normal one. */
async function withRepeatable(
  t: TestContext,
  messageOf: (index: number) => Uint8Array,
): Promise<{ client: Client; repeated: number[]; lost: Set<number> }> {
  const streams: MessageStream[] = [];
  const handler: Handler = { kind: "bidirectional", handle: (stream) => void streams.push(stream) };
  const client = await connect(t, handler, { repeatableBytesMax: 250_000 });
  await client.send(...idsOf(6).map((id) => headers(id)));
  const repeated: number[] = [];
  const lost = new Set<number>();
  for (const [i, stream] of streams.entries()) {
    stream.sendRepeatable([[Uint8Array.of(i), messageOf(i)]], (then) => {
      repeated.push(i);
      const whole = joined(Uint8Array.of(i), messageOf(i));
      setImmediate(() =>
        then(lost.has(i) ? undefined : [[whole.subarray(0, 7), whole.subarray(7)]]),
      );
    });
    stream.send(Uint8Array.of(9));
    stream.end();
  }
  return { client, repeated, lost };
}

const pattern = (seed: number): Uint8Array =>
  Uint8Array.from({ length: 100_000 }, (_, at) => (at + seed) % 251);

async function readAll(client: Client, index: number, message: Uint8Array): Promise<void> {
  const id = index * 2 + 1;
  await client.send(windowUpdate(id, 1 << 20));
  assert.equal(await client.raw.status(id), "0");
  const expected = joined(
    frameMessage(joined(Uint8Array.of(index), message)),
    frameMessage(Uint8Array.of(9)),
  );
  assert.equal(Buffer.compare(client.received(id), expected), 0);
}

test("repeatable messages above their limit are generated again when they are read", async (t) => {
  const { client, repeated } = await withRepeatable(t, pattern);
  await client.raw.until(() => idsOf(6).every((id) => client.received(id).length === 1_000));
  assert.equal(repeated.length, 0);
  for (let i = 5; i >= 0; i--) await readAll(client, i, pattern(i));
  assert.deepEqual(repeated, [3, 2, 1, 0]);
});

test("a repeatable message that streams share counts once", async (t) => {
  const shared = pattern(0);
  const { client, repeated } = await withRepeatable(t, () => shared);
  for (let i = 0; i < 6; i++) await readAll(client, i, shared);
  assert.deepEqual(repeated, []);
});

test("streams that stop reading again give their memory to those that read", async (t) => {
  const { client, repeated } = await withRepeatable(t, pattern);
  await client.send(windowUpdate(1, 10), windowUpdate(3, 10), windowUpdate(5, 10));
  await client.raw.until(() => client.received(3).length === 1_010);
  assert.deepEqual(repeated, [0, 1]);
  client.clock.advance(2 * GRPC_LIMITS.sweepMs);
  for (const i of [2, 0, 1]) await readAll(client, i, pattern(i));
});

test("a message that cannot be generated again resets its stream only", async (t) => {
  const { client, lost } = await withRepeatable(t, pattern);
  lost.add(0);
  await client.send(windowUpdate(1, 1 << 20));
  assert.deepEqual((await client.resets(1))[0], [1, ErrorCode.internalError]);
  await readAll(client, 1, pattern(1));
});
