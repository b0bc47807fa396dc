import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type * as grpc from "@grpc/grpc-js";
import { until } from "../../../base/test-support/until.ts";
import { CodedError } from "../../../base/errors.ts";
import { PackedEvents } from "../../../storage/mvcc/watch/packed-events.ts";
import { Watcher, type WatchReceiver } from "../../../storage/mvcc/watch/watcher.ts";
import { WatchEvent } from "../../../storage/mvcc/watch/watch-event.ts";
import { encodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import {
  WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from "../../../base/proto/generated/etcdserverpb/watch.ts";
import { RequestError } from "../../member/errors.ts";
import { FakeMember, type FakeWatch } from "../test-support/fake-member.ts";
import { apiFixture, metadataOf, same } from "../test-support/fixture.ts";

const bytes = (text: string): Uint8Array => Buffer.from(text, "latin1");

type Stream = grpc.ClientDuplexStream<Buffer, Buffer>;

interface Fixture {
  readonly member: FakeMember;
  readonly client: grpc.Client;
  readonly stream: Stream;
  readonly watch: FakeWatch;
  readonly send: (request: WatchRequest["requestUnion"]) => void;
  readonly answer: () => Promise<WatchResponse>;
  /** "code text" of the stream's status. */
  readonly end: () => Promise<string>;
}

async function open(
  t: TestContext,
  member = new FakeMember(),
  fields: Readonly<Record<string, string>> = {},
): Promise<Omit<Fixture, "watch">> {
  const { client, beforeClose } = await apiFixture(t, member);
  const stream: Stream = client.makeBidiStreamRequest(
    "/etcdserverpb.Watch/Watch",
    same,
    same,
    metadataOf(fields),
  );
  const ended = new Promise<string>((resolve) => {
    stream.once("error", ({ code, details }: grpc.ServiceError) => resolve(`${code} ${details}`));
    stream.once("status", ({ code, details }: grpc.StatusObject) => resolve(`${code} ${details}`));
  });
  beforeClose(async () => {
    stream.cancel();
    await ended;
  });
  const answers: Buffer[] = [];
  stream.on("data", (answer: Buffer) => answers.push(answer));
  return {
    member,
    client,
    stream,
    send: (requestUnion) =>
      void stream.write(Buffer.from(WatchRequest.encode({ requestUnion }).finish())),
    answer: async () => {
      await until(() => answers.length > 0);
      return WatchResponse.decode(answers.shift()!);
    },
    end: () => ended,
  };
}

/** A stream with one watcher. */
async function openWithWatcher(
  t: TestContext,
  fields: Readonly<Record<string, string>> = {},
): Promise<Fixture> {
  const opened = await open(t, new FakeMember(), fields);
  opened.send({ $case: "createRequest", value: creation({ key: bytes("a") }) });
  await opened.answer();
  return { ...opened, watch: opened.member.opened[0]! };
}

const creation = (fields: Partial<WatchCreateRequest>): WatchCreateRequest => ({
  ...WatchCreateRequest.create(),
  ...fields,
});

const PLAIN = {
  startRevision: 0,
  withoutPuts: false,
  withoutDeletes: false,
  withPrevious: false,
  inFragments: false,
  reportsProgress: false,
};

/** Receiver of a watcher that belongs to no store. */
const NO_RECEIVER: WatchReceiver = {
  isReady: true,
  onEvents: () => undefined,
  onCompacted: () => undefined,
};

function putOf(value: Uint8Array, revision: number): WatchEvent {
  const kv = {
    key: bytes("a"),
    createRevision: 1,
    modRevision: revision,
    version: 2,
    value,
    lease: 0n,
  };
  const previous = encodeKeyValue({ ...kv, modRevision: revision - 1, version: 1 });
  return new WatchEvent("a", revision, false, encodeKeyValue(kv), false, () => previous);
}

/** Resolves when the server has received everything that was sent on this connection before. */
async function roundTrip(client: grpc.Client): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    client.makeUnaryRequest(
      "/grpc.health.v1.Health/Check",
      same,
      same,
      Buffer.alloc(0),
      (error) => {
        if (error === null) resolve();
        else reject(error);
      },
    );
  });
}

test("requests are converted and copied for the member", async (t) => {
  const { send, member, answer } = await open(t);
  const requests: Partial<WatchCreateRequest>[] = [
    { key: bytes("k"), startRevision: 9, watchId: 4, progressNotify: true },
    { key: bytes("k"), rangeEnd: bytes("l"), prevKv: true, filters: [0] },
    { key: bytes("k"), rangeEnd: bytes("\0"), fragment: true, filters: [1, 7 as 0] },
    {},
    { rangeEnd: bytes("\0") },
  ];
  for (const value of requests) send({ $case: "createRequest", value: creation(value) });
  send({ $case: "cancelRequest", value: { watchId: 4 } });
  send({ $case: "progressRequest", value: {} });
  send(undefined);
  for (const _ of requests) await answer();
  const [watch] = member.opened;
  await until(() => watch!.calls.length === 2);
  assert.deepEqual(watch!.calls, ["cancel 4", "progress"]);
  assert.deepEqual(watch!.created, [
    {
      ...PLAIN,
      span: { key: "k", end: undefined },
      startRevision: 9,
      watchId: 4,
      reportsProgress: true,
    },
    { ...PLAIN, span: { key: "k", end: "l" }, watchId: 0, withPrevious: true, withoutPuts: true },
    { ...PLAIN, span: { key: "k", end: "" }, watchId: 0, inFragments: true, withoutDeletes: true },
    { ...PLAIN, span: { key: "\0", end: undefined }, watchId: 0 },
    { ...PLAIN, span: { key: "\0", end: "" }, watchId: 0 },
  ]);
});

test("notices have the member's header with their own revision, and etcd's texts", async (t) => {
  const { watch, member, answer } = await openWithWatcher(t);
  const notice = { revision: 5, watchId: -1, created: true, canceled: true, compactRevision: 0 };
  class TestError extends CodedError<string> {
    override readonly name = "TestError";
  }
  const refusals = [
    ["WATCH_RANGE_EMPTY", "mvcc: watcher range is empty"],
    ["WATCH_ID_TAKEN", "mvcc: duplicate watch ID provided on the WatchStream"],
    ["MVCC_COMPACTED", "etcdserver: mvcc: required revision has been compacted"],
    ["ANYTHING_ELSE", "rpc error: code = PermissionDenied desc = etcdserver: permission denied"],
  ] as const;
  for (const [code, cancelReason] of refusals) {
    watch.receiver.onNotice({ ...notice, rejection: new TestError(code, "") });
    const { header, ...rest } = await answer();
    assert.deepEqual(header, { ...member.header(), revision: 5 });
    assert.deepEqual(rest, {
      watchId: -1,
      created: true,
      canceled: true,
      compactRevision: 0,
      cancelReason,
      fragment: false,
      events: [],
    });
  }
});

test("events have the options of their watcher, and are sent in fragments if it requested them", async (t) => {
  const { watch, answer } = await openWithWatcher(t);
  const span = { key: "a", end: undefined };
  const watcher = (options: Partial<typeof PLAIN>): Watcher =>
    new Watcher(3, span, NO_RECEIVER, { ...PLAIN, ...options });
  watch.receiver.onEvents(watcher({}), [putOf(bytes("1"), 7)], 8);
  const bare = await answer();
  assert.deepEqual([bare.watchId, bare.header?.revision, bare.events.length], [3, 8, 1]);
  assert.equal(bare.events[0]!.prevKv, undefined);
  watch.receiver.onEvents(watcher({ withPrevious: true }), [putOf(bytes("1"), 7)], 8);
  assert.equal((await answer()).events[0]!.prevKv?.modRevision, 6);
  const large = [1, 2, 3].map((revision) => putOf(new Uint8Array(1_000_000), 7 + revision));
  watch.receiver.onEvents(watcher({}), large, 10);
  assert.deepEqual([(await answer()).events.length], [3]);
  watch.receiver.onEvents(watcher({ inFragments: true }), large, 10);
  const parts = [await answer(), await answer()];
  assert.deepEqual(
    parts.map(({ events, fragment }) => [events.length, fragment]),
    [
      [2, true],
      [1, false],
    ],
  );
});

test("the packed events of a large revision give the same responses and fragments as single events", async (t) => {
  const { watch, answer } = await openWithWatcher(t);
  const span = { key: "a", end: undefined };
  const large = Array.from({ length: 3_500 }, (_, at) => putOf(new Uint8Array(500).fill(at), 7));
  for (const withPrevious of [false, true]) {
    const packed = new PackedEvents();
    for (const event of large) packed.add(event, withPrevious);
    for (const inFragments of [false, true]) {
      const watcher = new Watcher(3, span, NO_RECEIVER, { ...PLAIN, withPrevious, inFragments });
      const seen = [];
      for (const events of [packed, large]) {
        watch.receiver.onEvents(watcher, events, 7);
        const answers = [await answer()];
        while (answers.at(-1)!.fragment) answers.push(await answer());
        seen.push(answers);
      }
      assert.equal(seen[0]!.length, inFragments && withPrevious ? 2 : 1);
      assert.deepEqual(seen[0], seen[1]);
    }
  }
});

test("a client that does not read gets no more events until it does", async (t) => {
  const { watch, stream } = await openWithWatcher(t);
  stream.pause();
  const watcher = new Watcher(0, { key: "a", end: undefined }, NO_RECEIVER, PLAIN);
  let revision = 1;
  while (watch.receiver.isReady) {
    watch.receiver.onEvents(watcher, [putOf(new Uint8Array(50_000), ++revision)], revision);
    await new Promise((resolve) => setImmediate(resolve));
    assert.ok(revision < 1000, "the member was never paused");
  }
  assert.deepEqual(watch.calls, []);
  stream.resume();
  await until(() => watch.calls.length > 0);
  assert.deepEqual(watch.calls, ["resume"]);
  assert.ok(watch.receiver.isReady);
});

test("streams that are not read leave the others of their connection ready", async (t) => {
  const { member, client } = await open(t);
  const streams = Array.from({ length: 26 }, () => {
    const stream = client.makeBidiStreamRequest("/etcdserverpb.Watch/Watch", same, same) as Stream;
    stream.on("error", () => undefined).pause();
    return stream;
  });
  t.after(() => streams.forEach((stream) => stream.cancel()));
  await until(() => member.opened.length === streams.length + 1);
  const watcher = new Watcher(0, { key: "a", end: undefined }, NO_RECEIVER, PLAIN);
  const [idle, ...watches] = member.opened;
  for (const { receiver } of watches) {
    assert.ok(receiver.isReady);
    receiver.onEvents(watcher, [putOf(new Uint8Array(1_000_000), 2)], 2);
    assert.ok(!receiver.isReady);
  }
  assert.ok(idle!.receiver.isReady);
  let bytes = 0;
  for (const stream of streams) {
    stream
      .on("data", (answer: Buffer) => {
        bytes += answer.length;
      })
      .resume();
  }
  await until(() => bytes > 26_000_000 && watches.every(({ receiver }) => receiver.isReady));
});

test("a client that sends requests but reads no responses is paused", async (t) => {
  const { watch, stream, client, send } = await openWithWatcher(t);
  stream.pause();
  for (let i = 0; i < 6_000; i++) {
    send({ $case: "createRequest", value: creation({ key: new Uint8Array(20) }) });
  }
  await until(() => !watch.receiver.isReady);
  const before = watch.created.length;
  await roundTrip(client);
  assert.ok(watch.created.length < 6_000, `${watch.created.length} were read`);
  assert.equal(watch.created.length, before);
  stream.resume();
  await until(() => watch.created.length === 6_001);
});

test("a stream ends with its call, not when the client has finished sending", async (t) => {
  const { watch, stream, answer } = await openWithWatcher(t);
  stream.end();
  watch.receiver.onNotice({
    revision: 1,
    watchId: 1,
    created: false,
    canceled: false,
    compactRevision: 0,
    rejection: undefined,
  });
  await answer();
  assert.deepEqual(watch.calls, []);
  stream.cancel();
  await until(() => watch.calls.length > 0);
  assert.deepEqual(watch.calls, ["close"]);
});

test("the end of the member's stream is reported with etcd's text", async (t) => {
  const { watch, end } = await openWithWatcher(t, { hasleader: "true" });
  assert.deepEqual(watch.options, { requiresLeader: true });
  watch.receiver.onEnd(new RequestError("SERVER_NO_LEADER", "nobody leads"));
  assert.equal(await end(), "14 etcdserver: no leader");
});

test("an invalid message ends the stream and releases it", async (t) => {
  const { watch, stream, end } = await openWithWatcher(t);
  stream.write(Buffer.from("0a0501", "hex"));
  assert.match(await end(), /^13 grpc: failed to unmarshal the received message/);
  await until(() => watch.calls.length > 0);
  assert.deepEqual(watch.calls, ["close"]);
});

test("a learner rejects watches, and so does a member without a leader if the client requires one", async (t) => {
  const learner = new FakeMember();
  learner.learner = true;
  assert.equal(
    await (await open(t, learner)).end(),
    "14 etcdserver: rpc not supported for learner",
  );
  const leaderless = new FakeMember();
  leaderless.leadership.leader = 0n;
  assert.equal(
    await (await open(t, leaderless, { hasleader: "true" })).end(),
    "14 etcdserver: no leader",
  );
  assert.deepEqual([learner.opened, leaderless.opened], [[], []]);
});
