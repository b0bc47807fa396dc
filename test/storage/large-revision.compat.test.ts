/**
 * Watchers receive a delete of 20,000 keys as from etcd: in one response, or in fragments if they
 * accept them.
 *
 * The responses are decoded with the project's own codec: the codec of the other tests would take a
 * minute for so many events.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import test, { type TestContext } from "node:test";
import { Client, credentials } from "@grpc/grpc-js";
import {
  WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from "../../src/base/proto/generated/etcdserverpb/watch.ts";
import { Event } from "../../src/base/proto/generated/mvccpb/kv.ts";
import { etcd, skipReason, underTest } from "../support/binaries.ts";
import { AnswerStream } from "../support/answer-stream.ts";
import { TestServers, type Server } from "../support/servers.ts";

const KEYS = 20_000;
const PUTS_PER_TXN = 100;
/** With smaller values a fragment has more events, and etcd takes much longer to fill it. */
const VALUE_BYTES = 1_000;
const ALL = { key: Buffer.from("k/"), rangeEnd: Buffer.from("k0") };
/** The revision of the deletion, on a new server. */
const DELETED_AT = 1 + KEYS / PUTS_PER_TXN + 1;

/** Requests to create watchers. The last one starts at a past revision. */
const WATCHERS = [
  { prevKv: true },
  { prevKv: true, fragment: true },
  { prevKv: true, startRevision: DELETED_AT },
];

/**
 * Describes what each watcher receives: the number and a hash of the events, and for each response
 * its revision and whether it is a fragment.
 */
async function describeWatchers({ client, address }: Server): Promise<string[]> {
  for (let at = 0; at < KEYS; at += PUTS_PER_TXN) {
    const keys = Array.from({ length: PUTS_PER_TXN }, (_, i) => Buffer.from(`k/${at + i}`));
    await client.call("Txn", {
      success: keys.map((key) => ({ request_put: { key, value: Buffer.alloc(VALUE_BYTES, key) } })),
    });
  }
  const channel = new Client(address, credentials.createInsecure(), {
    "grpc.max_receive_message_length": -1,
  });
  const encode = (request: WatchRequest): Buffer =>
    Buffer.from(WatchRequest.encode(request).finish());
  const call = channel.makeBidiStreamRequest(
    "/etcdserverpb.Watch/Watch",
    encode,
    (bytes: Buffer) => bytes,
  );
  const stream = new AnswerStream(call, (bytes) => WatchResponse.decode(bytes));
  const create = async (options: Partial<WatchCreateRequest>, number: number): Promise<void> => {
    const value = WatchCreateRequest.fromPartial({ ...ALL, ...options });
    call.write({ requestUnion: { $case: "createRequest", value } });
    await stream.until(
      (answers) => answers.filter(({ created }) => created).length === number,
      "the watcher was created",
    );
  };
  try {
    for (const [at, options] of WATCHERS.entries()) {
      if (at === WATCHERS.length - 1) {
        await client.call("DeleteRange", { key: ALL.key, range_end: ALL.rangeEnd });
      }
      await create(options, at + 1);
    }
    const eventsOf = (id: number): Event[] =>
      stream.answers.filter(({ watchId }) => watchId === id).flatMap(({ events }) => events);
    for (const id of WATCHERS.keys()) {
      await stream.until(
        () => eventsOf(id).length >= KEYS,
        `watcher ${id} has received all events`,
      );
    }
    return WATCHERS.map((_, id) => {
      const answers = stream.answers.filter(({ watchId, created }) => watchId === id && !created);
      const hash = createHash("sha256");
      for (const event of eventsOf(id)) hash.update(Event.encode(event).finish());
      const responses = answers.map(
        ({ header, fragment }) => `@${header?.revision}${fragment ? " fragment" : ""}`,
      );
      return `${eventsOf(id).length} events ${hash.digest("hex")}: ${responses.join(", ")}`;
    });
  } finally {
    call.cancel();
    channel.close();
  }
}

test(
  "watchers receive a delete of many keys in the same responses as from etcd",
  { skip: skipReason() },
  async (t: TestContext) => {
    const testServers = TestServers.for(t);
    const binaries = [etcd("newest"), underTest()];
    const [expected, found] = await Promise.all(
      binaries.map(async (binary) =>
        describeWatchers(await testServers.start(binary, await testServers.memberConfig())),
      ),
    );
    assert.deepEqual(found, expected);
    assert.match(expected![0]!, new RegExp(`^${KEYS} events [0-9a-f]{64}: @${DELETED_AT}$`));
    assert.match(expected![1]!, / fragment, @\d+$/);
  },
);
